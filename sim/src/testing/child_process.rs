//! Child processes that run a test's own code. Each child executes the test binary again, and
//! reports its claims on stdout. A *claim* declares that the process holds a named resource
//! exclusively.

use std::cell::Cell;
use std::error::Error;
use std::future::Future;
use std::process;
use zabsim_core::harness::call::env_var;

/// The environment variable that tells a child process which of the test's `Programs::processes`
/// calls started it, counting from 0.
pub(super) const PROCESS: &str = "ZABSIM_PROCESS";
/// The environment variable with a child process's connection string.
pub(super) const SERVERS: &str = "ZABSIM_SERVERS";
/// The environment variable with a child process's name.
pub(super) const NAME: &str = "ZABSIM_NAME";

/// The prefix of the output line with which a child process starts a claim.
pub(super) const HOLDS: &str = "holds";
/// The prefix of the output line with which a child process releases a claim.
pub(super) const RELEASES: &str = "gives up";

thread_local! {
    /// The number of `Programs::processes` calls that this test has made. Rust's test harness gives
    /// each test its own thread, so the count is per test.
    pub(super) static CALL_COUNT: Cell<u32> = const { Cell::new(0) };
}

/// Returns the command that runs the calling test again.
///
/// # Panics
/// If the path of the running executable is unknown.
#[expect(
    clippy::disallowed_methods,
    reason = "the harness names the thread after the test"
)]
pub(super) fn this_test() -> Vec<String> {
    let program = std::env::current_exe().expect("the test's program has a path");
    let mut command = vec![program.display().to_string()];
    let thread = std::thread::current();
    // Outside the test harness, the caller is `main` and needs no arguments.
    if let Some(test) = thread.name().filter(|name| *name != "main") {
        let options = ["--exact", "--include-ignored", "--nocapture", "--quiet"];
        command.push(test.to_string());
        command.extend(options.map(String::from));
        command.push("--test-threads=1".to_string());
    }
    command
}

/// Runs `code` on a tokio runtime, and exits the process with code 0 on success or 1 on error.
pub(super) fn run_process<F, Fut>(code: F) -> !
where
    F: FnOnce(Process) -> Fut,
    Fut: Future<Output = Result<(), Box<dyn Error + Send + Sync>>>,
{
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime
        .enable_all()
        .build()
        .expect("cannot start the tokio runtime");
    match runtime.block_on(code(Process(()))) {
        Ok(()) => process::exit(0),
        Err(error) => {
            #[expect(clippy::print_stderr, reason = "as Rust's `main` does")]
            {
                eprintln!("Error: {error:?}");
            }
            process::exit(1)
        }
    }
}

/// A process that [`Programs::processes`](super::Programs::processes) started.
#[derive(Clone, Debug)]
pub struct Process(());

impl Process {
    /// Returns the connection string, such as `s1:2181,s2:2181,s3:2181`.
    pub fn servers(&self) -> String {
        env_var(SERVERS).unwrap_or_default()
    }

    /// Returns the name of this process, such as `process-1`.
    pub fn name(&self) -> String {
        env_var(NAME).unwrap_or_default()
    }

    /// Claims the resource `what` until the returned guard is dropped. The test fails if two
    /// processes hold the same resource at the same time.
    ///
    /// # Panics
    /// If `what` is empty or contains a newline.
    pub fn claim(&self, what: &str) -> Held {
        let is_line = !what.is_empty() && !what.contains('\n');
        assert!(
            is_line,
            "invalid claim name {what:?}: expected one nonempty line"
        );
        print_claim(HOLDS, what);
        Held(what.to_string())
    }
}

/// A claim from [`Process::claim`]. Dropping it releases the claim.
#[derive(Debug)]
#[must_use = "the claim is released when this is dropped"]
pub struct Held(String);

impl Drop for Held {
    fn drop(&mut self) {
        print_claim(RELEASES, &self.0);
    }
}

#[expect(
    clippy::print_stdout,
    reason = "the simulator reads claims from stdout"
)]
fn print_claim(prefix: &str, what: &str) {
    println!("{prefix} {what}");
}
