//! Tests the explanation of a violation against the definition of linearizability.
//!
//! An explanation has a *core*, which is a minimal set of conflicting calls, and the longest
//! linearizable *prefix*. Calls outside the core are *relaxed*: a read-only call is dropped, and
//! any other call gets an unknown outcome.

use super::*;

/// Relaxes all calls except `kept`. This is an independent implementation of the definition.
pub(super) fn relax_except<S: Spec>(
    spec: &S,
    history: &History<S::Action>,
    kept: &[u32],
    others: Others,
) -> History<S::Action> {
    let calls = history.calls().iter().enumerate();
    let relaxed = calls.filter_map(|(at, call)| {
        if kept.contains(&(at as u32)) {
            return Some(call.clone());
        }
        let changed_something = !spec.is_pure(&call.action, call.known);
        changed_something.then(|| Call {
            known: false,
            ret: match others {
                Others::AtAnyTime if call.known => NEVER,
                _ => call.ret,
            },
            ..call.clone()
        })
    });
    History::new(relaxed.collect())
}

/// Finds the core and the prefix of an illegal history, and verifies both by brute force.
pub(super) fn verify_core<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
    refutation: &Refutation,
) -> Result<(), TestCaseError>
where
    S::Action: std::fmt::Debug,
{
    let found = core(spec, history, refutation, Effort(1_000_000));
    let is_legal = |spec: &mut S, kept: &[u32], others| {
        let history = relax_except(spec, history, kept, others);
        brute_force(spec, &history)
    };
    prop_assert!(
        !is_legal(spec, &found.calls, found.others),
        "no core: {found:?}"
    );
    prop_assert!(found.is_minimal, "a core this small is always minimal");
    for without in &found.calls {
        let others = found.calls.iter().filter(|at| *at != without);
        let others: Vec<u32> = others.copied().collect();
        prop_assert!(
            is_legal(spec, &others, found.others),
            "without {without}: {found:?}"
        );
    }

    let mut returned: Vec<u32> = (0..history.len() as u32)
        .filter(|at| history.calls()[*at as usize].known)
        .collect();
    returned.sort_by_key(|at| history.calls()[*at as usize].ret);
    let Prefix {
        returned: count,
        last,
        next,
        is_longest,
        order,
    } = &found.prefix;
    prop_assert!(*is_longest);
    prop_assert_eq!(count.checked_sub(1).map(|last| returned[last]), *last);
    prop_assert_eq!(returned[*count], *next);
    prop_assert!(is_legal(spec, &returned[..*count], Others::AtAnyTime));
    prop_assert!(!is_legal(spec, &returned[..=*count], Others::AtAnyTime));
    prop_assert!(found.calls.contains(next), "wrong location: {found:?}");
    // A relaxed call has no result to contradict, and may be omitted from the order.
    let calls = history.calls().iter().enumerate();
    let calls = calls.map(|(at, call)| {
        let is_kept = returned[..*count].contains(&(at as u32));
        Call {
            known: is_kept,
            ret: if is_kept || !call.known {
                call.ret
            } else {
                NEVER
            },
            ..call.clone()
        }
    });
    let open = History::new(calls.collect());
    let _ = spec.foresee(open.calls());
    // Only completions have changed, so the calls keep their indexes and `order` still applies.
    prop_assert_eq!(order::replay_order(spec, &open, order), Ok(()));
    Ok(())
}

/// A read of an overwritten value is stale only if no other call wrote that value again, so the
/// core must include all writers of that value.
#[test]
fn a_stale_read_is_shown_with_every_writer_of_its_value() {
    use RegisterAction::{Read, Write};
    let calls = vec![
        call(0, 3, Write(1)),
        call(1, 2, Write(1)),
        call(4, 5, Write(2)),
        call(6, 7, Read(1)),
    ];
    let history = History::new(calls);
    let register = &mut Register { values: 3 };
    let Outcome::Illegal(refutation) = check(register, &history, Effort::default()) else {
        panic!("the read is stale");
    };
    let found = core(register, &history, &refutation, Effort::default());
    assert_eq!(found.calls, [0, 1, 2, 3]);
    assert!(found.is_minimal);
    assert_eq!((found.prefix.returned, found.prefix.next), (3, 3));
}

/// Element 20 is lost. The dequeue of element 21 already proves the loss, so the core needs none of
/// the other dequeues.
#[test]
fn the_core_of_a_lost_element_omits_unrelated_dequeues() {
    use QueueAction::{Dequeue, Enqueue};
    let lost = 20;
    let puts = (0..40).map(|at| call(4 * at, 4 * at + 2, Enqueue(at)));
    let takes = (0..40).filter(|at| *at != lost);
    let takes = takes.map(|at| call(4 * at + 21, 4 * at + 27, Dequeue(at)));
    let mut calls: Vec<_> = puts.chain(takes).collect();
    calls.sort_by_key(|call| call.call);
    let history = History::new(calls);
    let queue = &mut Queue::new(40);
    let Outcome::Illegal(refutation) = check(queue, &history, Effort::default()) else {
        panic!("a lost element must be a violation");
    };
    let found = core(queue, &history, &refutation, Effort(1_000_000));
    assert!(found.is_minimal && found.prefix.is_longest);
    let shown = found.calls.iter();
    let shown: Vec<_> = shown
        .map(|at| history.calls()[*at as usize].action)
        .collect();
    assert_eq!(shown, [Enqueue(20), Dequeue(21)]);
}

/// Look-ahead stops the search long before the contradiction is complete, so the core must include
/// later calls.
#[test]
fn a_core_may_include_calls_that_the_search_never_reached() {
    use RegisterAction::{Read, Swap, Write};
    let calls = vec![
        call(0, 1, Write(1)),
        call(2, 3, Swap(1, 2)),
        call(4, 5, Read(2)),
        // This swap needs the value 1 again, but no remaining call writes that value.
        call(6, 7, Swap(1, 3)),
        call(8, 9, Read(3)),
    ];
    let history = History::new(calls);
    let register = &mut Register { values: 4 };
    let Outcome::Illegal(refutation @ Refutation::Exhausted { reached, .. }) =
        search::search(register, &history, &mut Budget::new(Effort::default()))
    else {
        panic!("the history is not linearizable");
    };
    let found = core(register, &history, &refutation, Effort::default());
    assert!(reached < history.calls()[found.prefix.next as usize].ret);
    assert_eq!((found.prefix.returned, found.prefix.next), (3, 3));
    assert!(found.prefix.is_longest && found.is_minimal);
    assert_eq!(found.calls, [1, 3]);
}

/// If the budget runs out, the core is still not linearizable, and it is not reported as minimal.
#[test]
fn an_exhausted_budget_yields_a_valid_core_not_marked_minimal() {
    let (mut generated, values) = generate::generate(&generate::Shape {
        operations: 200,
        clients: 5,
        keys: 1,
        unknown_ppm: 0,
        domain: None,
        seed: 1,
    });
    generate::make_stale(&mut generated);
    let calls = generated.into_iter().map(|done| done.call).collect();
    let history = History::new(calls);
    let register = &mut Register { values };
    let Outcome::Illegal(refutation) =
        search::search(register, &history, &mut Budget::new(Effort::default()))
    else {
        panic!("the read is stale");
    };
    let whole = core(register, &history, &refutation, Effort::default());
    assert!(whole.is_minimal && whole.prefix.is_longest);
    assert!(whole.calls.len() <= 4, "{:?}", whole.calls);
    let none = core(register, &history, &refutation, Effort(0));
    assert!(!none.is_minimal && !none.prefix.is_longest);
    assert!(none.prefix.returned <= whole.prefix.returned);
    let kept = relax_except(register, &history, &none.calls, none.others);
    assert!(matches!(
        check(register, &kept, Effort::default()),
        Outcome::Illegal(_)
    ));
}
