//! The API for a test's processes. `simulator/clients/test_processes.rs` runs them.

use super::sim::Sim;
use crate::environment::executor::BoxFuture;
use crate::simulator::test_requests::{ProcessEnd, ProcessExit, TestChannel, TestRequest};
use crate::spec::{Action, HostTarget, ProgramFault, Target, process_address};
use send_wrapper::SendWrapper;
use std::future::Future;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;
use zabsim_client::{Client, Result};
use zabsim_types::cause::without_copy_number;

/// The maximum number of processes of a test.
const PROCESSES_MAX: usize = 1_000;

/// The maximum length of a process's name, which is also its host name.
const NAME_BYTES_MAX: usize = 63;

impl Sim {
    /// Starts a process, which opens a session and calls `main` with its client.
    ///
    /// Faults pause a process, cut it off, expire its session, lose its requests and replies, and
    /// stop or crash it. A pause stops all its tasks. A graceful stop drops them and closes the
    /// session. A crash runs no destructor before the run has its verdict. A restart calls `main`
    /// again with a new client. Variables that `main` captures survive, like a disk.
    /// The process can use the clock and the timers of its client, of
    /// [`Sim::current`] or of madsim, which all behave the same.
    ///
    /// | Result of `main` | Effect |
    /// | --- | --- |
    /// | `Ok` | The process closes its session and ends |
    /// | A lost connection or session, a timeout or an I/O error, after a fault | It closes its session, and restarts after 1 s |
    /// | Any other error, or a panic | The test fails |
    ///
    /// The error of a [detached task](Self::spawn) counts like that of `main`.
    ///
    /// Processes keep running after the test's body has returned, until the faults have ended. They
    /// must then stop returning errors, and each of their [claims](Client::claim) must get a holder
    /// again. Then zabsim stops them, so await [`ProcessHandle::finished`] if a process must reach
    /// its end. A process is one holder, even with several clients. Names that differ only in a
    /// final number, such as `worker-1` and `worker-2`, are copies of one program.
    ///
    /// # Panics
    /// If `name` is in use, or is not a valid host name.
    #[track_caller]
    pub fn process<F, Fut>(&self, name: impl Into<String>, main: F) -> ProcessHandle
    where
        F: Fn(Client) -> Fut + 'static,
        Fut: Future<Output = Result> + 'static,
    {
        self.start_process(name.into(), true, main)
    }

    /// Starts a process. Unless `opens_session` is set, its client serves only for claims and clocks.
    #[track_caller]
    pub(super) fn start_process<F, Fut>(
        &self,
        name: String,
        opens_session: bool,
        main: F,
    ) -> ProcessHandle
    where
        F: Fn(Client) -> Fut + 'static,
        Fut: Future<Output = Result> + 'static,
    {
        self.require_run_thread();
        if let Err(problem) = check_name(&name, &self.channel.names()) {
            panic!("cannot start the process {name:?}: {problem}");
        }
        let (main, channel) = (SendWrapper::new(Rc::new(main)), self.channel.clone());
        let code = Box::new(move |client: Client| -> BoxFuture {
            let main = Rc::clone(&main);
            let guard = ExitGuard {
                channel: channel.clone(),
                client: client.clone(),
                end: ProcessEnd::Killed,
            };
            Box::pin(SendWrapper::new(async move {
                if opens_session {
                    client.open().await;
                }
                guard.finish(main(client).await);
            }))
        });
        ProcessHandle {
            index: self.channel.add_process(name.clone(), code),
            sim: self.clone(),
            name,
        }
    }
}

/// Checks that faults, scripts and reports can tell `name` from the `existing` names and from those
/// of servers and clients.
fn check_name(name: &str, existing: &[String]) -> std::result::Result<(), String> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    let is_first = |first: char| first.is_ascii_alphabetic();
    if !name.starts_with(is_first) || name.len() > NAME_BYTES_MAX || !name.bytes().all(is_allowed) {
        return Err(format!(
            "invalid name\nhint: start with a letter, and use at most {NAME_BYTES_MAX} letters, \
             digits, `-`, `_` and `.`"
        ));
    }
    let is_number = |rest: &str| rest.parse::<u32>().is_ok();
    if name == "zookeeper" || name.strip_prefix(['s', 'c']).is_some_and(is_number) {
        return Err("the name belongs to a server or a client\nhint: use another name".into());
    }
    if existing.iter().any(|other| other == name) {
        return Err("it exists\nhint: start each process once, from the test's body".into());
    }
    let stem = without_copy_number(name);
    let selects = |other: &&String| {
        [name, stem].contains(&other.as_str()) || without_copy_number(other) == name
    };
    if let Some(other) = existing.iter().find(selects) {
        return Err(format!(
            "{other:?} exists\nhint: number all copies, as in format!(\"{stem}-{{n}}\")"
        ));
    }
    match existing.len() < PROCESSES_MAX {
        true => Ok(()),
        false => Err(format!("a test can have at most {PROCESSES_MAX} processes")),
    }
}

/// Reports the end of a process's main task when it is dropped, even if madsim has killed the task.
struct ExitGuard {
    channel: TestChannel,
    client: Client,
    end: ProcessEnd,
}

impl ExitGuard {
    fn finish(mut self, result: Result) {
        self.end = match result {
            Ok(()) => ProcessEnd::Returned,
            Err(error) => ProcessEnd::failed(&error),
        };
    }
}

impl Drop for ExitGuard {
    fn drop(&mut self) {
        // A panic is reported by itself.
        if !std::thread::panicking() {
            self.channel.report_exit(ProcessExit {
                client: Some(self.client.clone()),
                end: std::mem::replace(&mut self.end, ProcessEnd::Killed),
            });
        }
    }
}

/// A test's handle to one of its processes, from [`Sim::process`]. Dropping it lets the process
/// run.
///
/// The methods that inject a fault return immediately, and the fault ends by itself.
#[derive(Clone)]
pub struct ProcessHandle {
    sim: Sim,
    name: String,
    index: usize,
}

impl ProcessHandle {
    /// Returns the address of the process's madsim node. Its name resolves to that address.
    pub fn address(&self) -> IpAddr {
        process_address(self.index).into()
    }

    /// Waits until the process has returned `Ok`.
    pub async fn finished(&self) {
        self.sim
            .channel
            .request(TestRequest::Finished(self.index))
            .await;
    }

    /// Stops all tasks of the process for `duration`, as a long garbage collection would.
    pub async fn pause(&self, duration: Duration) {
        self.inject(ProgramFault::Pause, Some(duration)).await;
    }

    /// Partitions the process from the servers and from the other processes for `duration`.
    pub async fn isolate(&self, duration: Duration) {
        let groups = vec![
            vec![HostTarget::Program(self.name.clone()).into()],
            vec![Target::Rest],
        ];
        self.sim
            .inject(Action::Partition { groups }, Some(duration), None)
            .await;
    }

    /// Crashes the process, and restarts it after `downtime`. Its session remains until it expires.
    pub async fn crash(&self, downtime: Duration) {
        self.inject(ProgramFault::Crash, Some(downtime)).await;
    }

    /// Waits for a leader, and makes it expire the process's session, as an administrator can.
    pub async fn expire_session(&self) {
        self.sim.leader().await;
        self.inject(ProgramFault::Expire, None).await;
    }

    async fn inject(&self, fault: ProgramFault, lasts: Option<Duration>) {
        let programs = vec![self.name.clone()];
        self.sim
            .inject(Action::Program { programs, fault }, lasts, None)
            .await;
    }
}

#[cfg(test)]
mod tests {
    use super::check_name;

    #[test]
    fn a_name_must_select_one_process() {
        let existing = ["worker-1".to_string(), "store".to_string()];
        for name in ["worker-2", "store-client", "s", "leader"] {
            assert_eq!(check_name(name, &existing), Ok(()), "{name}");
        }
        for name in [
            "worker-1", "worker", "store", "store-2", "s1", "c12", "", "7", "a b", "a:1",
        ] {
            assert!(check_name(name, &existing).is_err(), "{name}");
        }
    }
}
