//! The methods of [`Programs`] that configure hosts and scripted faults. A *host* is the simulated
//! machine on which one copy of a program runs. Host settings apply to the program that was added
//! last.

use super::Programs;
use std::time::Duration;
use zabsim_core::harness::SetupInternals;
use zabsim_driver::cargo::parse_accepted;
use zabsim_simulator::spec::{
    Action, DeliberateExit, Fault, FileSource, Hint, HintLevel, HostOptions, ProgramKind,
    Readiness, RestartPolicy, Signal, Trigger,
};
use zabsim_types::Time;

impl Programs {
    /// Changes any setting of the program's hosts, including those without a method of their own.
    pub fn host(mut self, change: impl FnOnce(&mut HostOptions)) -> Programs {
        let mut host = std::mem::take(&mut self.last().host);
        change(&mut host);
        self.last().set_host(host);
        self
    }

    /// Places a file at the relative `path` in each copy's directory before the first start.
    pub fn file(self, path: &str, source: FileSource) -> Programs {
        self.host(|host| host.files.push((path.to_string(), source)))
    }

    /// Runs a command on each host before the program's first start, and again after a fault wipes
    /// the host's disk.
    pub fn setup<S: Into<String>>(self, command: impl IntoIterator<Item = S>) -> Programs {
        self.host(|host| host.setup = command.into_iter().map(Into::into).collect())
    }

    /// Starts the program only when all copies of `program` are ready.
    pub fn after(self, program: &str) -> Programs {
        self.host(|host| host.after.push(program.to_string()))
    }

    /// Makes the program ready once it listens on `port`. Faults begin when all programs are ready.
    pub fn ready_on_port(self, port: u16) -> Programs {
        self.host(|host| host.ready = Some(Readiness::Port(port)))
    }

    /// Makes the program ready once it prints a line that matches `pattern`.
    ///
    /// # Panics
    /// If the pattern is invalid, or the patterns of this test exceed the limits on their size.
    pub fn ready_on_line(mut self, pattern: &str) -> Programs {
        if let Err(problem) = self.patterns.admit(pattern) {
            panic!("invalid readiness pattern: {problem}");
        }
        self.host(|host| host.ready = Some(Readiness::Line(pattern.to_string())))
    }

    /// Selects the kinds of exit after which [`restart`](Self::restart) restarts the program.
    pub fn restart_on(self, policy: RestartPolicy) -> Programs {
        self.host(|host| host.restart_on = policy)
    }

    /// Declares an exit as deliberate, so that it is not a failure if a [`restart`](Self::restart)
    /// follows. The exit must have this `code`, and the program's last output must have a line that
    /// matches the pattern `prints`. Either can be `None`. See [`DeliberateExit`].
    ///
    /// ```no_run
    /// zabsim::programs()
    ///     .start("worker", 2, ["target/debug/worker", "{servers}"])
    ///     .restart(std::time::Duration::from_secs(1))
    ///     .deliberate_exit(Some(1), Some("session expired"))
    ///     .run();
    /// ```
    ///
    /// # Panics
    /// If the pattern is invalid, or the patterns of this test exceed the limits on their size.
    pub fn deliberate_exit(mut self, code: Option<u8>, prints: Option<&str>) -> Programs {
        if let Some(Err(problem)) = prints.map(|it| self.patterns.admit(it)) {
            panic!("invalid pattern for a deliberate exit: {problem}");
        }
        self.host(|host| {
            host.deliberate_exits
                .push(DeliberateExit::new(code, prints))
        })
    }

    /// Accepts violations of any program, so that they do not fail the test. `entries` has the
    /// `[[accept]]` tables that `zabsim explain` prints for a failure.
    ///
    /// ```no_run
    /// zabsim::programs()
    ///     .start("app", 2, ["target/debug/app", "{servers}"])
    ///     .claims("leader", "became leader", "stepped down")
    ///     .accept(
    ///         r#"
    ///         [[accept]]
    ///         property = "one-holder"
    ///         when = "app was paused, and released its claim soon after resuming"
    ///         reason = "The store checks fencing tokens."
    ///         "#,
    ///     )
    ///     .run();
    /// ```
    ///
    /// # Panics
    /// If the text is invalid.
    #[track_caller]
    pub fn accept(mut self, entries: &str) -> Programs {
        match parse_accepted(entries) {
            Ok(entries) => self.accepted.extend(entries),
            Err(problem) => panic!("invalid [[accept]] entries: {problem}"),
        }
        self
    }

    /// Requires the program to be running and ready at the end of the run.
    pub fn service(self) -> Programs {
        self.host(|host| host.kind = Some(ProgramKind::Service))
    }

    /// Requires the program to exit with code 0. Programs that start [`after`](Self::after) this
    /// one wait for its exit.
    pub fn job(self) -> Programs {
        self.host(|host| host.kind = Some(ProgramKind::Job))
    }

    /// Adds a directory that is shared with every program that has a volume of the same name.
    pub fn volume(self, name: &str) -> Programs {
        self.host(|host| host.volumes.push(name.to_string()))
    }

    /// Exempts the program from all faults except those of the network.
    pub fn protected(self) -> Programs {
        self.host(|host| host.protected = true)
    }

    /// Sets the level of the given hints, which flag questionable uses of ZooKeeper. By default, a
    /// hint prints a warning. `hints(Hint::ALL, HintLevel::Error)` fails the test on any misuse.
    pub fn hints(self, hints: &[Hint], level: HintLevel) -> Programs {
        self.host(|host| host.hints.extend(hints.iter().map(|hint| (*hint, level))))
    }

    /// Sets the level of a property that zabsim infers from a fault-free run, such as
    /// `lost-port:8080`, or of all properties of a signal, such as `lost-port`.
    ///
    /// # Panics
    /// Panics if `name` does not start with the name of a signal.
    pub fn inferred(self, name: &str, level: HintLevel) -> Programs {
        assert!(
            Signal::of(name).is_some(),
            "invalid inferred property {name:?}\nhint: the signals are {}",
            Signal::ALL.map(Signal::name).join(", ")
        );
        match Hint::ALL.iter().find(|it| it.name() == name) {
            Some(hint) => self.hints(&[*hint], level),
            None => self.host(|host| {
                host.inferred_levels.retain(|it| it.0 != name);
                host.inferred_levels.push((name.into(), level));
            }),
        }
    }

    /// Runs the programs without any ZooKeeper server.
    pub fn without_zookeeper(mut self) -> Programs {
        let ensemble = &mut self.setup.0.plan_mut().ensemble;
        (ensemble.voters, ensemble.observers, ensemble.joiners) = (0, 0, 0);
        self
    }

    /// Starts the wall clocks at `date`, such as `2027-03-01` or `2027-03-01T12:00:00Z`, instead of
    /// January 1, 2026.
    ///
    /// # Panics
    /// Panics if `date` is invalid.
    pub fn start_date(mut self, date: &str) -> Programs {
        let date = date.parse().unwrap_or_else(|reason| panic!("{reason}"));
        self.setup.0.plan_mut().start_date = Some(date);
        self
    }

    /// Turns off the random preemptions of all programs' threads, and leaves their code unchanged.
    pub fn without_preemptions(mut self) -> Programs {
        self.setup.0.plan_mut().has_random_preemptions = false;
        self
    }

    /// Injects a fault at the virtual time `at`, in addition to the random faults. The fault is
    /// reverted after `lasts`. With `None`, it is reverted when the period of random faults ends,
    /// if it can be undone. Use [`HostTarget`](crate::plan::HostTarget) to target programs.
    pub fn fault(mut self, at: Duration, action: Action, lasts: Option<Duration>) -> Programs {
        let faults = &mut self.setup.0.plan_mut().faults;
        faults.push(Fault {
            label: format!("fault-{}", faults.len() + 1),
            trigger: Trigger::At(Time(Time::micros(at))),
            action,
            generated: false,
            lasts_us: lasts.map(Time::micros),
            aim: None,
        });
        self
    }
}
