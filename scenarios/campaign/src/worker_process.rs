//! The supervisor's handle to one worker process: starts it, exchanges requests with it under a
//! watchdog, and diagnoses its exit.

use super::control_file;
use super::cpu_wait::CpuWait;
use super::record::HUNG;
use super::spec::CampaignScenario;
use super::stop::Stop;
use super::test_failure::TestFailure;
use super::worker::{Request, Response, executable};
use std::io::{BufRead, BufReader, Read, Write};
use std::path::PathBuf;
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};
use zabsim_format::format::duration_text;
use zabsim_runner::run::fingerprint::{EnsemblePhase, Fingerprint};
use zabsim_runner::version::COMMIT;
use zabsim_support::clock;
use zabsim_types::cause::{Cause, Code};
use zabsim_types::run::Verdict;
use zabsim_types::{Error, Time, error};

/// The interval at which a supervisor thread polls for a stop request. The caller of
/// `Pool::run_all` receives a tick at the same interval.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The time limit for a worker to start.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(60);

/// The longest backoff between attempts to start a worker. The supervisor gives up once the backoff
/// would exceed this limit.
const BACKOFF_MAX: Duration = Duration::from_secs(10);

/// How long in-flight runs may continue after a stop request. It is short because the sender of a
/// SIGTERM usually follows up with SIGKILL.
const GRACE: Duration = Duration::from_secs(5);

/// The number of times that a request is tried if the machine keeps disturbing it.
const ATTEMPTS: u32 = 5;

/// The most time that one poll counts toward a run's limit. A longer poll means that the campaign
/// was suspended.
const POLL_TIME_MAX: Duration = Duration::from_millis(300);

/// The number of trailing bytes kept of a worker's stderr.
const STDERR_TAIL_BYTES: usize = 4_096;

/// The words with which Rust's runtime reports a failed allocation, before it aborts. A process has
/// no other way to report one.
const ALLOCATION_FAILED: &str = "memory allocation of";

/// The configuration and limits of the workers.
#[derive(Clone, Debug)]
pub(super) struct WorkerConfig {
    /// The scenarios, in the order of the journal's header.
    pub(super) scenarios: Vec<CampaignScenario>,
    /// The corpus directory for fully generated scenarios, if any.
    pub(super) corpus: Option<PathBuf>,
    /// The number of workers.
    pub(super) jobs: usize,
    /// The wall-clock limit of one run.
    pub(super) watchdog: Duration,
    /// The address space limit of each worker, in MiB.
    pub(super) memory_mib: u64,
    /// Worker failures that zabsim's own tests inject.
    pub(super) test_failures: Vec<TestFailure>,
    /// Whether runs with real processes may continue from checkpoints.
    pub(super) has_checkpoints: bool,
    /// Whether a run fails unless a host reports that its test started.
    pub(super) hosts_report_progress: bool,
}

/// The failure of a run that hung or aborted its worker. Such a run has no report.
pub(super) struct WorkerFailure {
    /// The name of the run's verdict.
    pub(super) verdict: &'static str,
    pub(super) fingerprint: Fingerprint,
    pub(super) message: String,
}

/// Describes a run that exceeded the `watchdog` limit.
pub(super) fn timeout_failure(watchdog: Duration) -> WorkerFailure {
    let message = format!(
        "the run did not finish within {} of wall-clock time, so its worker was killed",
        duration_text(Time::micros(watchdog))
    );
    WorkerFailure {
        verdict: HUNG,
        fingerprint: Fingerprint::of_cause(
            "watchdog",
            &Cause::new(Code::Timeout),
            EnsemblePhase::Unknown,
        ),
        message,
    }
}

/// Describes a run that exhausted the address space of its worker. The programs have their own
/// processes, so that is no result for them.
fn memory_failure(memory_mib: u64) -> WorkerFailure {
    let cause = Cause::new(Code::OutOfMemory);
    WorkerFailure {
        verdict: Verdict::Undecided.word(),
        fingerprint: Fingerprint::of_cause("process", &cause, EnsemblePhase::Unknown),
        message: format!(
            "zabsim ran out of memory, with a limit of {memory_mib} MiB for each worker\n\
             hint: raise --memory, or shorten the scenario's `duration`"
        ),
    }
}

/// The outcome of a request to a worker.
pub(super) enum Outcome {
    Response(Response),
    /// The time limit passed.
    TimedOut,
    /// The worker crashed or exited.
    Exited(WorkerFailure),
    /// A stop was requested, and the worker did not finish within the grace period.
    Stopped,
}

/// The supervisor's handle to a worker process.
pub(super) struct Worker {
    process: Child,
    /// The limit of its address space, in MiB.
    memory_mib: u64,
    /// The TOML of the shrink candidate that the worker last received.
    pub(super) candidate: String,
    /// The worker's stdin. `None` once it is closed, which makes the worker exit.
    requests: Option<ChildStdin>,
    /// The lines of the worker's stdout.
    responses: Receiver<String>,
    /// The last [`STDERR_TAIL_BYTES`] bytes of the worker's stderr.
    stderr_tail: Arc<Mutex<Vec<u8>>>,
    /// The thread that fills `stderr_tail`. `None` once it has been joined.
    stderr_reader: Option<thread::JoinHandle<()>>,
}

impl Worker {
    /// Lets `call` make a request to the worker in `slot`, which is started if there is none. If
    /// the machine disturbs the request, repeats it with a new worker, and eventually fails with
    /// the cause. The slot keeps its worker only after a response.
    pub(super) fn call_until_undisturbed(
        slot: &mut Option<Worker>,
        config: &WorkerConfig,
        stop: &Stop,
        call: impl Fn(&mut Worker) -> Outcome,
    ) -> Result<Outcome, Error> {
        let mut problem = String::new();
        for attempt in 0..ATTEMPTS {
            thread::sleep(POLL_INTERVAL * attempt * attempt);
            let mut worker = match slot
                .take()
                .map_or_else(|| Worker::spawn_with_retry(config, stop), Ok)
            {
                Err(_) if stop.is_set() => return Ok(Outcome::Stopped),
                worker => worker?,
            };
            match call(&mut worker) {
                Outcome::Response(Response::Disturbed(_)) | Outcome::Exited(_) if stop.is_set() => {
                    return Ok(Outcome::Stopped);
                }
                Outcome::Response(Response::Disturbed(reason)) => problem = reason,
                outcome @ Outcome::Response(_) => {
                    *slot = Some(worker);
                    return Ok(outcome);
                }
                outcome => {
                    worker.kill();
                    return Ok(outcome);
                }
            }
        }
        Err(error!(
            "a problem of this machine stopped a run {ATTEMPTS} times: {problem}"
        ))
    }

    /// Starts a worker, retrying with exponential backoff so that a temporary shortage of processes
    /// or memory does not end the campaign.
    fn spawn_with_retry(config: &WorkerConfig, stop: &Stop) -> Result<Worker, Error> {
        let mut wait = POLL_INTERVAL;
        loop {
            match Worker::spawn(config) {
                Err(_) if wait <= BACKOFF_MAX && !stop.is_set() => thread::sleep(wait),
                active => return active,
            }
            wait *= 2;
        }
    }

    /// Starts a worker, sends it the scenarios and the corpus, and waits until it is ready.
    fn spawn(config: &WorkerConfig) -> Result<Worker, Error> {
        let describe_error = |error| error!("cannot start a worker: {error}");
        let mut command = Command::new(executable().map_err(describe_error)?);
        command.arg("worker");
        command.args(["--memory-mib", &config.memory_mib.to_string()]);
        if let Some(path) = control_file::path() {
            command.args(["--controls", &path]);
        }
        // Reserved address space counts toward the worker's limit. By default, mimalloc reserves
        // 1 GiB before `main`, and glibc reserves 64 MiB for each thread.
        command.envs([
            ("MIMALLOC_ARENA_RESERVE", "32MiB"),
            ("MALLOC_ARENA_MAX", "1"),
        ]);
        for test_failure in &config.test_failures {
            command.args(["--plant", &test_failure.to_string()]);
        }
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        // Ctrl-C signals the terminal's foreground process group. Put the worker in its own group,
        // so that it can finish its run.
        #[cfg(unix)]
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        let mut process = command.spawn().map_err(describe_error)?;
        let (requests, output) = (process.stdin.take(), process.stdout.take());
        let errors = process.stderr.take();
        let (sender, responses) = mpsc::channel();
        thread::spawn(move || {
            for line in output
                .into_iter()
                .flat_map(|out| BufReader::new(out).lines())
            {
                let Ok(line) = line else { return };
                if sender.send(line).is_err() {
                    return;
                }
            }
        });
        let stderr_tail = Arc::new(Mutex::new(Vec::new()));
        let captured = stderr_tail.clone();
        let stderr_reader = thread::spawn(move || {
            if let Some(errors) = errors {
                capture_tail(errors, &captured);
            }
        });
        let mut worker = Worker {
            process,
            memory_mib: config.memory_mib,
            candidate: String::new(),
            requests,
            responses,
            stderr_tail,
            stderr_reader: Some(stderr_reader),
        };
        for subject in &config.scenarios {
            worker.send(&Request::Subject(subject.clone()));
        }
        if let Some(corpus) = &config.corpus {
            worker.send(&Request::Corpus(corpus.clone()));
        }
        if config.hosts_report_progress {
            worker.send(&Request::ExpectProgress);
        }
        worker.handshake()?;
        Ok(worker)
    }

    /// Waits for the worker to start and verifies its build. A failure here is an error of the
    /// campaign, not a result for a seed.
    fn handshake(&mut self) -> Result<(), Error> {
        match self.call(&Request::Begin, STARTUP_TIMEOUT, None) {
            Outcome::Response(Response::Ready(commit)) if commit == COMMIT => Ok(()),
            Outcome::Response(Response::Ready(commit)) => Err(error!(
                "the zabsim executable was replaced during the campaign: its commit is {commit}, \
                 expected {COMMIT}"
            )
            .hint("restore the original build, then pass --resume")),
            Outcome::Exited(WorkerFailure { message, .. })
            | Outcome::Response(Response::Disturbed(message)) => {
                Err(error!("cannot start a worker: {message}"))
            }
            _ => {
                self.kill();
                Err("cannot start a worker: it does not respond".into())
            }
        }
    }

    /// Sends a request. Ignores write errors, because waiting for the response detects a worker
    /// that has exited.
    pub(super) fn send(&mut self, request: &Request) {
        let Ok(mut text) = serde_json::to_vec(request) else {
            return;
        };
        text.push(b'\n');
        if let Some(requests) = &mut self.requests {
            let _ = requests.write_all(&text);
        }
    }

    /// Sends a request and waits up to `limit` for the response, or up to [`GRACE`] once `stop` is
    /// set.
    pub(super) fn call(
        &mut self,
        request: &Request,
        limit: Duration,
        stop: Option<&Stop>,
    ) -> Outcome {
        self.send(request);
        self.receive(limit, stop)
    }

    fn receive(&mut self, limit: Duration, stop: Option<&Stop>) -> Outcome {
        let (mut polled_at, mut elapsed) = (clock::now(), Duration::ZERO);
        let mut cpu_wait = CpuWait::start(self.process.id());
        let mut stop_seen_at: Option<Instant> = None;
        loop {
            match self.responses.recv_timeout(POLL_INTERVAL) {
                Ok(line) => match serde_json::from_str(&line) {
                    Ok(Response::Progress) => elapsed = cpu_wait.waited(),
                    Ok(response) => return Outcome::Response(response),
                    // Ignore stray output. It does not extend the time limit.
                    Err(_) => {}
                },
                Err(RecvTimeoutError::Disconnected) => return self.diagnose_exit(),
                Err(RecvTimeoutError::Timeout) => cpu_wait.update(),
            }
            elapsed += polled_at.elapsed().min(POLL_TIME_MAX);
            polled_at = clock::now();
            // Time spent waiting for a CPU does not count toward the limit.
            if elapsed.saturating_sub(cpu_wait.waited()) >= limit {
                return Outcome::TimedOut;
            }
            if stop.is_some_and(Stop::is_set)
                && stop_seen_at.get_or_insert_with(clock::now).elapsed() >= GRACE
            {
                return Outcome::Stopped;
            }
        }
    }

    /// Kills the process and waits for it.
    fn kill(&mut self) {
        self.requests = None;
        let _ = self.process.kill();
        let _ = self.process.wait();
    }

    /// Determines why the worker exited, from its exit status and stderr.
    fn diagnose_exit(&mut self) -> Outcome {
        self.requests = None;
        let status = self.process.wait();
        if let Some(stderr_reader) = self.stderr_reader.take() {
            let _ = stderr_reader.join();
        }
        let text = self
            .stderr_tail
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let text = without_thread_ids(String::from_utf8_lossy(&text).trim());
        let status_text = match &status {
            Ok(status) => describe_status(*status),
            Err(error) => format!("unknown status: {error}"),
        };
        if status.as_ref().is_ok_and(|it| is_killed_from_outside(*it)) {
            return Outcome::Response(Response::Disturbed(format!(
                "{status_text} killed a worker; check the machine's free memory, or lower --jobs"
            )));
        }
        // This is EAGAIN, with which a run panics if the machine refuses its thread.
        if text.contains("Resource temporarily unavailable") {
            let problem = "a worker cannot start a thread; lower --jobs, or raise --memory";
            return Outcome::Response(Response::Disturbed(problem.into()));
        }
        if text.contains(ALLOCATION_FAILED) {
            return Outcome::Exited(memory_failure(self.memory_mib));
        }
        let cause = if text.contains("has overflowed its stack") {
            Cause::new(Code::StackOverflow)
        } else {
            exit_cause(status.ok())
        };
        let message = match text.as_str() {
            "" => format!("the worker crashed ({status_text}) without any output"),
            text => format!("the worker crashed ({status_text}); stderr: {text}"),
        };
        Outcome::Exited(WorkerFailure {
            verdict: Verdict::Crashed.word(),
            fingerprint: Fingerprint::of_cause("process", &cause, EnsemblePhase::Unknown),
            message,
        })
    }
}

/// Closes the worker's stdin, which makes it exit even in the middle of a run.
impl Drop for Worker {
    fn drop(&mut self) {
        self.requests = None;
        // A worker that was killed or has crashed could not remove its hosts' files.
        if !self.process.wait().is_ok_and(|status| status.success()) {
            zabsim_simulator::remove_abandoned_run_directories();
        }
    }
}

/// Whether a signal that no crash raises has ended the process, such as the OOM killer's SIGKILL.
#[cfg(unix)]
fn is_killed_from_outside(status: ExitStatus) -> bool {
    use signal_hook::consts::{SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP};
    let signal = std::os::unix::process::ExitStatusExt::signal(&status);
    signal.is_some_and(|it| ![SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP].contains(&it))
}

#[cfg(not(unix))]
fn is_killed_from_outside(_: ExitStatus) -> bool {
    false
}

#[cfg(unix)]
fn describe_status(status: ExitStatus) -> String {
    use std::os::unix::process::ExitStatusExt;
    match (status.signal(), status.code()) {
        (Some(signal), _) => format!("signal {signal}"),
        (None, Some(code)) => format!("exit code {code}"),
        (None, None) => "unknown status".to_string(),
    }
}

#[cfg(not(unix))]
fn describe_status(status: ExitStatus) -> String {
    status.to_string()
}

/// The cause of a worker's exit, with its signal or exit code if that is known.
fn exit_cause(status: Option<ExitStatus>) -> Cause {
    let cause = Cause::new(Code::WorkerDied);
    #[cfg(unix)]
    if let Some(signal) = status
        .as_ref()
        .and_then(std::os::unix::process::ExitStatusExt::signal)
    {
        return cause.with("signal", signal);
    }
    match status.and_then(|status| status.code()) {
        Some(code) => cause.with("status", code),
        None => cause,
    }
}

/// Removes OS thread IDs from panic messages, because they differ between executions of the same
/// seed.
fn without_thread_ids(text: &str) -> String {
    let mut parts = text.split("thread '");
    let mut out = parts.next().unwrap_or_default().to_string();
    for part in parts {
        out.push_str("thread '");
        let numbered = part.split_once("' (").and_then(|(name, rest)| {
            let (number, rest) = rest.split_once(')')?;
            let is_number = number.bytes().all(|b| b.is_ascii_digit());
            is_number.then_some((name, rest))
        });
        match numbered {
            Some((name, rest)) => out.extend([name, "'", rest]),
            None => out.push_str(part),
        }
    }
    out
}

/// Reads `from` to its end, keeping the last [`STDERR_TAIL_BYTES`] bytes. Ignores the output after
/// a failed allocation, because a long backtrace would displace that report.
fn capture_tail(mut from: impl Read, stderr_tail: &Mutex<Vec<u8>>) {
    let mut bytes = [0; 1_024];
    loop {
        match from.read(&mut bytes) {
            Ok(0) | Err(_) => return,
            Ok(length) => {
                let mut text = stderr_tail.lock().unwrap_or_else(PoisonError::into_inner);
                if String::from_utf8_lossy(&text).contains(ALLOCATION_FAILED) {
                    continue;
                }
                text.extend_from_slice(&bytes[..length]);
                let excess = text.len().saturating_sub(STDERR_TAIL_BYTES);
                text.drain(..excess);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_backtrace_does_not_hide_a_failed_allocation() {
        let lines = "a line of output\n".repeat(STDERR_TAIL_BYTES);
        let stderr = format!("{lines}memory allocation of 8 bytes failed\n{lines}");
        let tail = Mutex::default();
        capture_tail(stderr.as_bytes(), &tail);
        let tail = String::from_utf8(tail.into_inner().expect("no panic")).expect("valid UTF-8");
        assert!(tail.contains(ALLOCATION_FAILED) && tail.len() <= STDERR_TAIL_BYTES);
    }

    #[test]
    fn thread_ids_are_removed_from_panic_messages() {
        let stderr = "\n\
            thread 'zabsim run' (17998) has overflowed its stack\n\
            thread '<unknown>' (3) panicked at x.rs:1: thread 'a' (b)";
        assert_eq!(
            without_thread_ids(stderr),
            "\n\
             thread 'zabsim run' has overflowed its stack\n\
             thread '<unknown>' panicked at x.rs:1: thread 'a' (b)"
        );
    }
}
