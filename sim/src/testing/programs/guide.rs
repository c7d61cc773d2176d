//! Guides a test's search with the planner of `zabsim campaign`.

use crate::testing::seeds::{BRANCH_VARIABLE, SEED_VARIABLE, env_var};
use std::sync::{Arc, Mutex};
use zabsim_simulator::internal::guide::{
    Feedback, Move, Planner, Strategy, branch_at, replace_goals,
};
use zabsim_simulator::internal::spec::{BranchPoint, FaultGoal};
use zabsim_simulator::internal::{AIMED_KINDS, RunOutcome};
use zabsim_types::internal::run::Verdict;
use zabsim_types::visible::visible_json;

/// The guide's choices for one run. With the seed, they reproduce it. The default has none.
#[derive(Clone, Default, PartialEq, Debug)]
pub(super) struct Branch {
    pub(super) points: Vec<BranchPoint>,
    pub(super) goals: Vec<FaultGoal>,
}

/// The JSON form of a [`Branch`]. It has no field names, because it appears in a command.
type Encoded = (Vec<(u64, u64)>, Vec<(u64, String, String, String)>);

impl Branch {
    /// Returns the branch that the environment selects.
    ///
    /// # Panics
    /// If the variable is invalid, or no seed is selected.
    pub(super) fn selected() -> Branch {
        let Some(text) = env_var(BRANCH_VARIABLE) else {
            return Branch::default();
        };
        let hint = "hint: copy the whole command that the failure printed";
        assert!(
            env_var(SEED_VARIABLE).is_some(),
            "{BRANCH_VARIABLE} requires {SEED_VARIABLE}\n{hint}"
        );
        Branch::parse(&text).unwrap_or_else(|it| panic!("invalid {BRANCH_VARIABLE}: {it}\n{hint}"))
    }

    pub(super) fn parse(text: &str) -> Result<Branch, String> {
        let (points, goals): Encoded = serde_json::from_str(text).map_err(|it| it.to_string())?;
        if !points.is_sorted_by(|earlier, later| earlier.0 < later.0) {
            return Err("its times are out of order".into());
        }
        if let Some(goal) = goals
            .iter()
            .find(|goal| AIMED_KINDS.iter().all(|it| it.name != goal.3))
        {
            return Err(format!("unknown kind of fault {:?}", goal.3));
        }
        let point = |(at_us, seed)| BranchPoint::new(at_us, seed);
        let goal = |(after_us, target, site, kind)| FaultGoal {
            after_us,
            target,
            site,
            kind,
        };
        Ok(Branch {
            points: points.into_iter().map(point).collect(),
            goals: goals.into_iter().map(goal).collect(),
        })
    }

    /// Returns the variable's value, which is safe in single quotes. `None` for the default.
    pub(super) fn text(&self) -> Option<String> {
        self.points.first()?;
        let points = self.points.iter().map(|it| (it.at_us, it.parent_seed));
        let goals = self
            .goals
            .iter()
            .map(|it| (it.after_us, &it.target, &it.site, &it.kind));
        let json = serde_json::json!([Vec::from_iter(points), Vec::from_iter(goals)]);
        Some(visible_json(&json.to_string()).replace('\'', "\\u0027"))
    }
}

/// A run's seed and branch.
type Run = Arc<(u64, Branch)>;

/// Returns the branch that follows `parent` up to `at_us`.
fn follow(parent: &Run, at_us: u64) -> Option<Branch> {
    let mut branch = parent.1.clone();
    branch_at(&mut branch.points, &mut branch.goals, parent.0, at_us)?;
    Some(branch)
}

/// Performs a move of [`Strategy::AIMING`].
fn derive(chosen: Move<Run>) -> Option<Branch> {
    match chosen {
        Move::Branch(at) => follow(&at.parent, at.landmark.at_us),
        Move::Steer(parent, goals) => {
            let at_us = goals.first()?.after_us;
            let mut branch = follow(&parent, at_us)?;
            replace_goals(&mut branch.goals, at_us, goals);
            Some(branch)
        }
        _ => None,
    }
}

/// The planner that the threads of a search share.
pub(super) struct Guide(Mutex<Planner<Run>>);

impl Guide {
    pub(super) fn new(first_seed: u64) -> Guide {
        Guide(Mutex::new(Planner::new(
            Strategy::AIMING.into(),
            true,
            first_seed,
        )))
    }

    /// Chooses the branch for `seed`, passes it to `execute`, and learns from the outcome.
    pub(super) fn run(&self, seed: u64, execute: impl FnOnce(&Branch) -> RunOutcome) -> RunOutcome {
        let planner = || self.0.lock().expect("the mutex is not poisoned");
        let (choice, run) = planner()
            .plan(|it| Some(Arc::new((seed, derive(it)?))))
            .unzip();
        let run = run.unwrap_or_else(|| Arc::new((seed, Branch::default())));
        let mut outcome = execute(&run.1);
        let has_passed = outcome.report.verdict == Verdict::Pass;
        let feedback = Feedback::take(&mut outcome.captured, outcome.report.events, has_passed);
        planner().learn(seed, choice, feedback, || Some(run));
        outcome
    }
}

#[cfg(all(test, target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod tests {
    use super::*;
    use crate::testing::reporter::Reporter;
    use std::time::Duration;
    use zabsim_simulator::internal::RunContext;
    use zabsim_simulator::internal::spec::limits::Capture;

    #[test]
    fn a_damaged_branch_is_rejected() {
        for (text, problem) in [
            ("[[[1,2]]", "EOF"),
            ("[[[2,1],[1,1]],[]]", "out of order"),
            (r#"[[[1,1]],[[1,"app","connect","kil"]]]"#, "unknown kind"),
        ] {
            assert!(
                Branch::parse(text).expect_err(text).contains(problem),
                "{text}"
            );
        }
    }

    #[test]
    fn a_derived_run_reproduces_from_the_printed_command() {
        let test = crate::programs()
            .without_zookeeper()
            .faults("standard", Duration::from_secs(5))
            .start(
                "writer",
                1,
                ["sh", "-c", "while sleep 1; do echo >>\"it's\"; done"],
            );
        let execute = |seed, branch: &Branch| {
            test.execute(
                seed,
                branch,
                RunContext::default().capturing(Capture::default().landmarks(0)),
            )
        };
        let endless = crate::testing::Seeds::Search {
            seeds: 1..=u64::MAX,
            time: None,
        };
        let (guide, mut derived) = (test.guide(&endless).expect("a guide"), Vec::new());
        for seed in 1..=34 {
            guide.run(seed, |branch| {
                let outcome = execute(seed, branch);
                let hash = outcome.report.trace_hash.clone();
                derived.extend(branch.text().map(|text| (seed, text, hash)));
                outcome
            });
        }
        assert!(
            derived.iter().any(|it| it.1.contains("write it")),
            "{derived:?}"
        );
        let reporter = Reporter::of_this_test(|_, _| true);
        for (seed, text, hash) in derived {
            let mut plain = execute(seed, &Branch::default());
            assert_ne!(plain.report.trace_hash, hash);
            plain.report.verdict = Verdict::Fail;
            let failed = reporter.run_with_hosts(seed, Some(text), |_| plain);
            let message = reporter.failure(&failed, seed).line;
            let (_, value) = message.split_once("ZABSIM_BRANCH='").expect("a branch");
            let branch = Branch::parse(value.split('\'').next().expect("a value"));
            assert_eq!(
                execute(seed, &branch.expect("valid JSON"))
                    .report
                    .trace_hash,
                hash
            );
        }
    }
}
