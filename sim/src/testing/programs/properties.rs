//! The methods of [`Programs`] that declare what an application must do. Each applies to the
//! program that was added last. Assertions that a program makes through an Antithesis SDK need no
//! declaration.

use super::Programs;
use zabsim_simulator::spec::{
    ClaimOptions, Expectation, HistorySpec, Poll, ProgramKind, Readiness,
};

impl Programs {
    /// Adds a requirement on the program's output or on ZooKeeper's tree.
    pub fn expect(self, expectation: Expectation) -> Programs {
        self.host(|host| host.expectations.push(expectation))
    }

    /// Checks the program's operations against `model`, such as `register`. The models are those of
    /// the command `zabsim check`. The program must append its operations to the file that the
    /// environment variable `ZABSIM_HISTORY` names.
    pub fn history(self, model: &str) -> Programs {
        self.history_with(HistorySpec::new(model))
    }

    /// Like [`history`](Self::history), for a model with an initial state or a number of permits.
    pub fn history_with(self, spec: HistorySpec) -> Programs {
        self.host(|host| host.history = Some(spec))
    }

    /// Treats the lines that the program writes to the file `path` as its output.
    pub fn log(self, path: &str) -> Programs {
        self.host(|host| host.logs.push(path.to_string()))
    }

    /// Starts the program only after the faults have ended and the other programs have had time to
    /// recover. The program must exit with code 0.
    pub fn final_check(self) -> Programs {
        self.host(|host| host.kind = Some(ProgramKind::Check))
    }

    /// Makes the program ready once it calls `setup_complete` of an Antithesis SDK.
    pub fn ready_on_setup_complete(self) -> Programs {
        self.host(|host| host.ready = Some(Readiness::Sdk))
    }

    /// Changes the [`ClaimOptions`] of the last claim, for example to allow several holders or to
    /// require increasing fencing tokens.
    ///
    /// # Panics
    /// If the program has no claim.
    pub fn claim_options(mut self, change: impl FnOnce(&mut ClaimOptions)) -> Programs {
        let count = self.last().claims.len();
        self.host(|host| {
            host.claims.resize(count, ClaimOptions::default());
            change(
                host.claims
                    .last_mut()
                    .expect("no claim to configure: call `claims` first"),
            );
        })
    }

    /// Declares that the program holds the resource `what` while the results of the periodic query
    /// `poll` match `pattern`.
    ///
    /// # Panics
    /// Under the same conditions as [`claims`](Self::claims).
    pub fn polled_claim(self, what: &str, pattern: &str, poll: Poll) -> Programs {
        self.add_claim(what, pattern, None)
            .claim_options(|claim| claim.poll = Some(poll))
    }
}

#[cfg(all(test, target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod tests {
    use super::*;
    use std::time::Duration;
    use zabsim_simulator::spec::PollSource;

    fn workers(script: &str) -> Programs {
        let test = crate::programs().faults("calm", Duration::from_secs(2));
        test.seeds(1..=2).start("worker", 3, ["sh", "-c", script])
    }

    #[test]
    fn a_counted_claim_allows_its_number_of_holders() {
        for (limit, expected) in [(3, None), (2, Some("holders"))] {
            let test = workers("echo in; sleep 1").claims("pool", "in", "out");
            let outcome = test
                .claim_options(|claim| claim.holders = Some(limit))
                .outcome(1);
            assert_eq!(
                outcome.report.violation.map(|found| found.check).as_deref(),
                expected
            );
        }
    }

    #[test]
    fn a_final_check_decides_the_verdict() {
        for (command, passes) in [("true", true), ("false", false)] {
            let test = workers("sleep 1").start("audit", 1, [command]);
            assert_eq!(test.final_check().outcome(1).report.as_expected(), passes);
        }
    }

    #[test]
    fn a_polled_claim_is_held_while_its_pattern_matches() {
        for (role, passes) in [("standby", true), ("primary", false)] {
            let poll = Poll::new(PollSource::Command(vec!["echo".into(), role.into()]));
            let test = workers("sleep 5").polled_claim("database", "primary", poll);
            assert_eq!(test.outcome(1).report.violation.is_none(), passes, "{role}");
        }
    }

    #[test]
    #[should_panic(expected = "the property history:register examined nothing")]
    fn a_property_that_examines_nothing_fails_the_test() {
        workers("true").history("register").run();
    }
}
