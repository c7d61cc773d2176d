//! Selects the host and the process that a tool examines, and gives the tool access to them.

use super::tool::failed;
use zabsim_format::format::Scenario;
use zabsim_simulator::ProgramSpec;
use zabsim_simulator::debugger::programs::{Inspector, Process};
use zabsim_simulator::debugger::{HostState, StoppedRun};
use zabsim_types::{Error, Time, error};

/// The timeout of [`Target::wait_for`], in microseconds of virtual time.
const WAIT_US_MAX: u64 = 600_000_000;

/// Returns the host to examine. `named` is the value of `--host`, and must name a host of the
/// scenario. Without a name, the result is `None` if `is_required` is false, and otherwise the
/// run's only host.
pub(super) fn select_host(
    scenario: &Scenario,
    named: Option<&str>,
    is_required: bool,
) -> Result<Option<String>, Error> {
    let ensemble = &scenario.plan.ensemble;
    let servers = (1..=ensemble.servers()).filter(|_| ensemble.real_servers.is_some());
    let mut hosts: Vec<String> = servers.map(|id| format!("s{id}")).collect();
    hosts.extend(scenario.programs.iter().flat_map(ProgramSpec::names));
    let hint = format!("pass --host with one of {}", hosts.join(", "));
    match (named, &hosts[..]) {
        (Some(name), _) if hosts.iter().any(|host| host == name) => Ok(Some(name.to_string())),
        (Some(name), _) => Err(error!("no program or real server is named \"{name}\"").hint(&hint)),
        (None, _) if !is_required => Ok(None),
        (None, [only]) => Ok(Some(only.clone())),
        (None, _) => Err(error!("the run has several hosts").hint(&hint)),
    }
}

/// The host that a tool examines.
#[derive(Clone)]
pub(super) struct Target {
    /// The host's name, such as `s1` or `worker-2`.
    pub(super) host: String,
    /// The value of `--pid`.
    pid: Option<i32>,
    /// The host's process group on the real machine at the first access, or `None` before that
    /// access. A different group later means that the host has restarted.
    group: Option<i32>,
}

impl Target {
    pub(super) fn new(host: String, pid: Option<i32>) -> Target {
        let group = None;
        Target { host, pid, group }
    }

    /// Returns access to the host's processes, or `None` once they have ended. A restart counts as
    /// their end.
    pub(super) fn try_inspect<'a>(&mut self, run: &'a mut dyn StoppedRun) -> Option<Inspector<'a>> {
        let program = run.program(&self.host)?;
        (*self.group.get_or_insert(program.group()) == program.group())
            .then_some(Inspector(program))
    }

    /// Returns access to the processes, or an error once they have ended.
    pub(super) fn inspect<'a>(
        &mut self,
        run: &'a mut dyn StoppedRun,
    ) -> Result<Inspector<'a>, Error> {
        let (host, now) = (self.host.clone(), run.now());
        self.try_inspect(run).ok_or_else(|| {
            error!("the program of {host} ended at about {now}, before the debugger had finished")
                .hint("choose an earlier time with --at")
        })
    }

    /// Lists the processes. Fails if there are none.
    pub(super) fn processes(&mut self, run: &mut dyn StoppedRun) -> Result<Vec<Process>, Error> {
        let listed = self
            .try_inspect(run)
            .map(|mut inspector| inspector.processes());
        let processes = listed.transpose().map_err(failed("list the processes"))?;
        if let Some(processes) = processes.filter(|processes| !processes.is_empty()) {
            return Ok(processes);
        }
        let (host, now) = (&self.host, run.now());
        Err(
            match run.hosts().contains(&(host.clone(), HostState::Exiting)) {
                true => error!("the program of {host} is already exiting at {now}")
                    .hint("choose a slightly earlier time with --at"),
                false => error!("{host} is not running at {now}").hint(
                    "choose another time with --at; `zabsim report` shows when each host runs",
                ),
            },
        )
    }

    /// Returns the process that `--pid` selects from `processes`, or else the first one that
    /// `is_suitable`.
    pub(super) fn select<'a>(
        &self,
        processes: &'a [Process],
        is_suitable: impl Fn(&Process) -> bool,
    ) -> Option<&'a Process> {
        let is_selected = |process: &&Process| self.pid.is_none_or(|pid| pid == process.pid);
        (processes.iter().filter(is_selected)).find(|process| is_suitable(process))
    }

    /// Like [`Target::select`], for the host's current processes. `kind` describes a suitable
    /// process in the error, as in "Java process".
    pub(super) fn process(
        &mut self,
        run: &mut dyn StoppedRun,
        kind: &str,
        is_suitable: impl Fn(&Process) -> bool,
    ) -> Result<Process, Error> {
        let processes = self.processes(run)?;
        self.select(&processes, is_suitable)
            .cloned()
            .ok_or_else(|| {
                let describe = |process: &Process| {
                    let name = process.executable.file_name().unwrap_or_default();
                    format!("{} ({})", process.pid, name.display())
                };
                error!(
                    "{} has no {kind}{} at {}",
                    self.host,
                    self.pid
                        .map_or(String::new(), |pid| format!(" with ID {pid}")),
                    run.now()
                )
                .hint(format!(
                    "its processes are {}",
                    processes
                        .iter()
                        .map(describe)
                        .collect::<Vec<_>>()
                        .join(", ")
                ))
            })
    }

    /// Whether `--pid` was given.
    pub(super) fn has_pid(&self) -> bool {
        self.pid.is_some()
    }

    /// Lets the host react to the debugger's input, without advancing virtual time.
    pub(super) fn step(&self, run: &mut dyn StoppedRun) {
        run.wake(&self.host);
        run.advance(run.now());
    }

    /// Advances virtual time from event to event, until `attempt` returns a value. `what` names the
    /// awaited event in the error.
    pub(super) fn wait_for<T>(
        &mut self,
        run: &mut dyn StoppedRun,
        what: &str,
        mut attempt: impl FnMut(&mut Target, &mut dyn StoppedRun) -> Result<Option<T>, Error>,
    ) -> Result<T, Error> {
        let deadline = run.now().plus(WAIT_US_MAX);
        self.step(run);
        loop {
            if let Some(value) = attempt(self, run)? {
                return Ok(value);
            }
            let Some(next) = run.next_event_at().filter(|next| *next <= deadline) else {
                return Err(error!(
                    "gave up waiting for {what} after {} of virtual time",
                    Time(WAIT_US_MAX)
                )
                .hint(format!(
                    "check with --stacks whether {} is paused or blocked at this time",
                    self.host
                )));
            };
            run.advance(next);
        }
    }
}
