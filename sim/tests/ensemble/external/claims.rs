//! Tests claims that external clients make through control commands. A *claim* is a client's
//! statement that it holds a resource exclusively.

use super::*;

/// Claims the resource `office` for `who`, or releases the claim if `end` is `None`. Returns the
/// simulator's confirmation, or `None` if the simulator refused.
fn claim(clients: &mut Clients<'_, '_>, who: &str, end: Option<ClaimEnd>) -> Option<String> {
    let claim = ExternalInput::Claim {
        what: "office".into(),
        who: who.into(),
        end,
        grace_us: None,
    };
    match clients.live.input(Time::ZERO, claim)? {
        Injected::Applied(text) => Some(text),
        Injected::Refused(_) => None,
    }
}

/// A claimant can request a longer grace period in which to notice that its session ended.
#[test]
fn a_claim_gets_its_requested_grace_period() {
    let run = |grace_us| {
        run_and_replay(move |clients| {
            let (_, one) = clients.connect(1, None);
            let claim = |who: &str, end, grace_us| ExternalInput::Claim {
                what: "office".into(),
                who: who.into(),
                end,
                grace_us,
            };
            let until_released = Some(ClaimEnd::ByWord);
            let first = claim("one", until_released, grace_us);
            clients.live.input(Time::ZERO, first);
            let expire = ExternalInput::Expire(one.session);
            clients.live.input(Time::ZERO, expire);
            clients.advance_ms(200);
            clients
                .live
                .input(Time::ZERO, claim("two", until_released, None));
            clients.advance_ms(200);
            clients.live.input(Time::ZERO, claim("one", None, None));
        })
    };
    assert_eq!(
        run(None).report.verdict,
        Verdict::Fail,
        "the default grace period of 100 ms has passed"
    );
    assert_passes(&run(Some(1_000_000)));
}

#[test]
fn overlapping_claims_are_reported_with_their_times() {
    let outcome = run_and_replay(|clients| {
        let done = claim(clients, "one", Some(ClaimEnd::ByWord));
        assert_eq!(done.as_deref(), Some("one holds \"office\""));
        clients.advance_ms(1_000);
        claim(clients, "two", Some(ClaimEnd::ByWord));
        clients.advance_ms(500);
        assert!(claim(clients, "one", None).is_some());
        assert_eq!(
            claim(clients, "one", None),
            None,
            "the claim was already released"
        );
    });
    assert_eq!(outcome.report.verdict, Verdict::Fail);
    let violation = outcome.report.violation.expect("the claims overlap");
    assert_eq!(violation.check, "one-holder");
    let message = violation.message;
    assert!(
        message.starts_with("one and two both hold \"office\" from "),
        "{message}"
    );
}

/// A claim ends with its session, even before the claimant is notified.
#[test]
fn a_claim_ends_with_its_session() {
    let outcome = run_and_replay(|clients| {
        let (_, one) = clients.connect(1, None);
        claim(clients, "one", Some(ClaimEnd::WithSession(one.session)));
        clients
            .live
            .input(Time::ZERO, ExternalInput::Expire(one.session));
        clients.advance_ms(200);
        claim(clients, "two", Some(ClaimEnd::After(1_000_000)));
        clients.advance_ms(1_001);
        claim(clients, "three", Some(ClaimEnd::ByWord));
        assert_eq!(
            claim(clients, "one", None),
            None,
            "the claim ended with its session"
        );
    });
    assert_passes(&outcome);
    let checks = &outcome.report.checks;
    let check = checks.iter().find(|check| check.name == "one-holder");
    assert_eq!(check.expect("the check ran").examined, 3);
}
