//! Tests the supervisor with a caller whose commands always start.

use super::*;
use ProgramEnd::{Exited, Hung, Killed};

const SECOND: u64 = 1_000_000;

/// A service that restarts one second after a failure.
fn service(program: &str) -> Policy {
    Policy {
        program: program.into(),
        after: Vec::new(),
        goal: Some(Goal::Service),
        unhealthy_after_us: None,
        attempts: None,
        retries_in_new_pod: false,
        liveness_us: None,
        is_sidecar: false,
        has_setup: false,
        ready_when: ReadyWhen::Observed,
        health_retries: None,
        restart: Some(Restart {
            delay_us: SECOND,
            backoff: None,
            only_after_faults: false,
            after_success: false,
            after_error: true,
            after_signal: true,
        }),
        start_timeout_us: 60 * SECOND,
        stop_timeout_us: 10 * SECOND,
        shares_machine: false,
        pod: None,
        lifetime: Lifetime::Whole,
    }
}

struct Caller {
    supervisor: Supervisor,
    at: Progress,
}

impl Caller {
    fn new(policies: Vec<Policy>) -> Caller {
        let at = Progress {
            now: Time::ZERO,
            have_faults_begun: false,
            has_fault_fired: false,
            have_faults_ended: false,
        };
        Caller {
            supervisor: Supervisor::new(policies),
            at,
        }
    }

    /// Starts the units and makes them ready.
    fn ready(policies: Vec<Policy>) -> Caller {
        let mut caller = Caller::new(policies);
        caller.send(Input::Begin);
        for id in 0..caller.supervisor.units.len() {
            caller.send(Input::Ready(id));
        }
        assert!(caller.at.have_faults_begun);
        caller
    }

    fn perform(&mut self, input: Input, seen: &mut Vec<String>) {
        for (id, effect) in self.supervisor.step(self.at, input) {
            self.at.have_faults_begun |= effect == Effect::AllReady;
            match effect {
                Effect::SetTimer => {}
                Effect::Resume(next) => self.perform(Input::Resume(id, next), seen),
                Effect::Launch => {
                    self.perform(Input::Prepared(id), seen);
                    self.perform(Input::Launched(id), seen);
                }
                effect => seen.push(format!("{id}:{effect:?}")),
            }
        }
    }

    /// Passes an input and then all timers. Lists the effects that need no response.
    fn send(&mut self, input: Input) -> String {
        let mut seen = Vec::new();
        self.perform(input, &mut seen);
        for id in 0..self.supervisor.units.len() {
            self.perform(Input::Timer(id), &mut seen);
        }
        seen.join(" ")
    }

    fn wait(&mut self, us: u64) -> String {
        self.at.now = self.at.now.plus(us);
        self.send(Input::Timer(0))
    }

    fn restart(&mut self, unit: UnitId, id: u32, upgrades: Option<bool>) -> String {
        self.send(Input::QueueRestart {
            at_once: 1,
            unit,
            id,
            upgrades,
        })
    }
}

#[test]
fn a_unit_waits_for_every_copy_of_its_dependency() {
    let mut web = service("web");
    (web.after, web.ready_when) = (vec!["db".into()], ReadyWhen::Started);
    let mut caller = Caller::new(vec![service("db"), service("db"), web]);
    assert_eq!(caller.send(Input::Begin), "0:Starting 1:Starting");
    for _ in 0..2 {
        assert_eq!(caller.send(Input::Ready(0)), "0:Ready");
        caller.send(Input::Unready(0));
    }
    assert_eq!(
        caller.send(Input::Ready(1)),
        "1:Ready 2:Starting 2:AllReady"
    );
}

#[test]
fn an_awaited_job_must_succeed() {
    for (code, result) in [(0, "1:Starting"), (1, "0:NeverReady")] {
        let (mut job, mut web) = (service("migrate"), service("web"));
        (job.ready_when, job.restart) = (ReadyWhen::Succeeded, None);
        web.after.push("migrate".into());
        let mut caller = Caller::new(vec![job, web]);
        assert_eq!(caller.send(Input::Begin), "0:Starting");
        let expected = format!("0:Kill(Kept) 0:Ended(Exited({code})) {result}");
        assert_eq!(caller.send(Input::Exited(0, Exited(code))), expected);
    }
}

#[test]
fn the_start_timeout_spans_restarts() {
    let mut caller = Caller::new(vec![service("db")]);
    caller.send(Input::Begin);
    caller.send(Input::Exited(0, Exited(1)));
    assert_eq!(caller.wait(60 * SECOND - 1), "0:Starting");
    assert_eq!(caller.wait(1), "0:NeverReady");
    assert!(!caller.supervisor.has_live_units());
}

#[test]
fn the_setup_runs_again_only_after_a_wipe() {
    let mut caller = Caller::new(vec![Policy {
        has_setup: true,
        ..service("db")
    }]);
    caller.send(Input::Begin);
    assert_eq!(caller.send(Input::Ready(0)), "");
    assert_eq!(
        caller.send(Input::Exited(0, Exited(0))),
        "0:Kill(Kept) 0:SetUp"
    );
    for phase in [Phase::Running, Phase::SettingUp] {
        caller.send(Input::Crash(0, Unsynced::Lost));
        caller.send(Input::Recover(0));
        assert_eq!(caller.supervisor.units[0].phase, phase);
        caller.send(Input::Wipe(0));
    }
}

#[test]
fn the_policy_selects_the_exits_that_restart() {
    let backoff = Phase::Backoff(Time(SECOND));
    for (end, phase) in [
        (Exited(0), Phase::Exited),
        (Exited(1), backoff),
        (Killed(11), backoff),
        (Hung(String::new()), Phase::Exited),
    ] {
        let mut caller = Caller::ready(vec![service("db")]);
        caller.send(Input::Exited(0, end));
        assert_eq!(caller.supervisor.units[0].phase, phase);
    }
}

#[test]
fn a_crashed_unit_stays_down_and_can_still_lose_power() {
    let mut caller = Caller::ready(vec![service("db")]);
    let mut crash = |unsynced| caller.send(Input::Crash(0, unsynced));
    assert_eq!(crash(Unsynced::Kept), "0:Kill(Kept) 0:Stopped(Killed(9))");
    assert_eq!(crash(Unsynced::Lost), "0:Kill(Lost) 0:ReleaseMachine");
    assert_eq!(crash(Unsynced::Kept), "");
    assert_eq!(caller.wait(100 * SECOND), "");
    assert_eq!(caller.send(Input::Recover(0)), "0:Starting");
    assert!(caller.supervisor.units[0].is_restarting());
}

#[test]
fn a_rolling_restart_waits_for_readiness_and_ends_with_the_faults() {
    let mut caller = Caller::ready(vec![service("db"); 3]);
    let effects = [0, 1, 2].map(|unit| caller.restart(unit, 7, Some(true)));
    assert_eq!(effects, ["0:SelectVersion(true) 0:Terminate", "", ""]);
    assert_eq!(caller.wait(10 * SECOND - 1), "");
    assert_eq!(
        caller.wait(1),
        "0:Kill(Kept) 0:ReleaseMachine 0:Stopped(Killed(9)) 0:Starting"
    );
    assert_eq!(
        caller.send(Input::Ready(0)),
        "0:Ready 1:SelectVersion(true) 1:Terminate"
    );
    caller.at.have_faults_ended = true;
    caller.send(Input::Exited(1, Exited(0)));
    assert_eq!(caller.send(Input::Ready(1)), "1:Ready");
    assert_eq!(caller.supervisor.queued_restarts(), [(7, 2)]);
}

#[test]
fn rolling_restarts_do_not_wait_for_each_other() {
    let mut caller = Caller::ready(vec![service("db"); 2]);
    assert_eq!(caller.restart(0, 1, None), "0:Terminate");
    assert_eq!(caller.restart(1, 2, None), "1:Terminate");
    assert_eq!(caller.restart(1, 3, None), "");
}

#[test]
fn three_unexcused_failures_after_the_faults_are_a_crash_loop() {
    let mut caller = Caller::ready(vec![service("db")]);
    caller.at.have_faults_ended = true;
    caller.send(Input::ExcuseFailuresUntil(Time(6 * SECOND)));
    for is_loop in [false, false, false, true] {
        caller.wait(5 * SECOND);
        caller.send(Input::Exited(0, Exited(1)));
        caller.wait(SECOND);
        let (supervisor, now) = (&caller.supervisor, caller.at.now);
        assert_eq!(supervisor.has_crash_loop(), is_loop);
        assert_eq!(supervisor.unmet_goal(0, true).is_some(), is_loop);
        let twice_the_uptime = (!is_loop).then_some(now.plus(10 * SECOND));
        assert_eq!(supervisor.probation_end(now), twice_the_uptime);
    }
}

#[test]
fn an_overdue_service_gets_its_start_timeout() {
    let mut caller = Caller::ready(vec![service("db")]);
    caller.send(Input::Exited(0, Exited(1)));
    caller.send(Input::EndRecovery);
    let supervisor = &caller.supervisor;
    assert_eq!(supervisor.overdue_deadline(Time::ZERO), Time(61 * SECOND));
    assert_eq!(supervisor.unmet_goal(0, false), Some(Goal::Service));
    assert_eq!(supervisor.unmet_goal(0, true), None);
    caller.wait(SECOND);
    caller.send(Input::Ready(0));
    assert!(!caller.supervisor.has_restarting_services());
}

#[test]
fn a_check_starts_last_and_must_finish() {
    let check = Policy {
        goal: Some(Goal::Check),
        ..service("audit")
    };
    let mut caller = Caller::ready(vec![service("db"), check]);
    assert_eq!(caller.send(Input::StartChecks), "1:Starting");
    assert_eq!(caller.supervisor.unmet_goal(1, false), Some(Goal::Check));
    caller.send(Input::Exited(1, Exited(0)));
    assert!(!caller.supervisor.has_running_checks());
    assert_eq!(caller.supervisor.unmet_goal(1, false), None);
}

#[test]
fn a_job_fails_after_its_attempts_unless_the_last_one_met_a_fault() {
    for (has_fault_fired, last) in [(false, "0:Ended"), (true, "0:Stopped")] {
        let job = Policy {
            goal: Some(Goal::Job),
            attempts: Some(2),
            ..service("migrate")
        };
        let mut caller = Caller::ready(vec![job, service("db")]);
        caller.at.has_fault_fired = has_fault_fired;
        caller.send(Input::Exited(0, Exited(1)));
        assert_eq!(caller.wait(SECOND), "0:Starting");
        assert!(caller.supervisor.has_restarting_services());
        assert_eq!(
            caller.send(Input::Exited(0, Exited(1))),
            format!("0:Kill(Kept) {last}(Exited(1))")
        );
        assert_eq!(caller.wait(SECOND), "");
        assert!(!caller.supervisor.has_restarting_services());
    }
}

fn pod_with_sidecars() -> Caller {
    let container = |is_sidecar| Policy {
        pod: Some(0),
        is_sidecar,
        ..service("app")
    };
    Caller::ready(vec![container(false), container(true), container(true)])
}

#[test]
fn sidecars_stop_after_the_other_containers_in_reverse_order() {
    let mut caller = pod_with_sidecars();
    assert_eq!(caller.restart(0, 1, None), "0:Terminate");
    for (exits, next) in [(0, "2:Terminate"), (2, "1:Terminate"), (1, "2:Starting")] {
        let effects = caller.send(Input::Exited(exits, Exited(0)));
        assert!(effects.ends_with(next), "{effects}");
    }
}

#[test]
fn sidecars_end_with_a_pod_that_has_finished() {
    let mut caller = pod_with_sidecars();
    assert!(
        caller
            .send(Input::Exited(0, Exited(0)))
            .ends_with("1:Terminate 2:Terminate")
    );
    caller.send(Input::Exited(1, Killed(15)));
    assert_eq!(caller.supervisor.unmet_goal(1, false), None);
}

#[test]
fn failed_checks_end_a_startup_only_after_their_period() {
    let db = Policy {
        health_retries: Some(2),
        unhealthy_after_us: Some(5 * SECOND),
        ..service("db")
    };
    let mut caller = Caller::new(vec![db]);
    caller.send(Input::Begin);
    for expected in ["", "", "0:NeverReady"] {
        caller.wait(2 * SECOND);
        assert_eq!(caller.send(Input::CheckFailed(0)), expected);
    }
}
