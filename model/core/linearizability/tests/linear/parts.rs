//! Tests the checking of partitioned histories against brute force on each part.

use super::*;

/// Checks that the combined verdict matches the verdicts of the parts under any budget, and that a
/// sufficient budget always yields a verdict.
fn check_parts_against_brute_force(
    histories: Vec<History<RegisterAction>>,
    effort: Option<u64>,
) -> Result<(), TestCaseError> {
    let mut parts: Vec<_> = (histories.into_iter())
        .map(|history| (Register { values: 3 }, history))
        .collect();
    let legal: Vec<bool> = parts
        .iter_mut()
        .map(|(spec, history)| brute_force(spec, history))
        .collect();
    let all_legal = legal.iter().all(|legal| *legal);
    match check_parts(&mut parts, effort.map_or_else(Effort::default, Effort)) {
        None => prop_assert!(all_legal, "accepted: {legal:?}"),
        Some((at, Outcome::Illegal(refutation))) => {
            prop_assert!(!legal[at], "part {at} was rejected: {refutation:?}");
        }
        Some((_, Outcome::Legal(_))) => {
            prop_assert!(false, "a linearizable part must not be reported")
        }
        Some((_, Outcome::Unknown { .. })) => prop_assert!(effort.is_some(), "undecided"),
    }
    Ok(())
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn the_combined_verdict_matches_brute_force_on_each_part(
        all in proptest::collection::vec((operations(register_action(3)), 2usize..5), 1..4),
        effort in proptest::option::of(0u64..20),
    ) {
        let histories = all.into_iter().map(|(actions, clients)| schedule(actions, clients));
        check_parts_against_brute_force(histories.collect(), effort)?;
    }
}
