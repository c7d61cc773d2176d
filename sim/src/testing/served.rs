//! Runs `zabsim serve` for the duration of a test, so that real client libraries can connect.
//!
//! The ensemble is a separate process because this crate uses neither sockets nor the wall clock
//! for simulation.

use serde_json::Value;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

/// Starts a three-server ensemble that real clients can connect to over TCP.
///
/// Dropping the result stops the ensemble and checks the run. The test fails if a response broke
/// one of ZooKeeper's guarantees, or if two [claims](Served::claim) overlapped.
///
/// The `zabsim` command must be on the `PATH`, or the `ZABSIM` variable must contain its path.
///
/// ```no_run
/// let ensemble = zabsim::serve();
/// let hosts = ensemble.connect(); // pass this to your client library
/// ensemble.control("crash = \"leader\"");
/// ```
///
/// # Panics
/// If `zabsim serve` cannot be started.
pub fn serve() -> Served {
    serve_with(&[])
}

/// Like [`serve`], with extra options for `zabsim serve`, such as `["--servers", "5"]`.
///
/// # Panics
/// If `zabsim serve` cannot be started.
pub fn serve_with(options: &[&str]) -> Served {
    let program = zabsim_command();
    let dir = unused_dir();
    let started = Command::new(&program)
        .args(["serve", "--port", "0", "--json", "--until-stdin-closes"])
        .arg("--out")
        .arg(&dir)
        .args(options)
        // `zabsim serve` stops when this pipe closes. That happens when this process exits, even if
        // no destructor runs.
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn();
    let mut process = started.unwrap_or_else(|error| {
        panic!(
            "cannot start {}: {error}\n\
             hint: install the zabsim command, or set {PROGRAM} to its path",
            program.display()
        )
    });
    let mut ready = String::new();
    let stdout = process.stdout.take().expect("stdout is piped");
    let read = BufReader::new(stdout).read_line(&mut ready);
    let ready: Value = read
        .ok()
        .and_then(|_| serde_json::from_str(&ready).ok())
        .unwrap_or_default();
    let text = |key: &str| ready[key].as_str().unwrap_or_default().to_owned();
    let served = Served {
        process,
        dir,
        connect: text("connect"),
        control: text("control"),
        is_started: ready.is_object(),
    };
    assert!(
        ready.is_object(),
        "{} serve failed to start; see its error message above",
        program.display()
    );
    served.control("begin test");
    served
}

/// The environment variable with the path of the `zabsim` command.
const PROGRAM: &str = "ZABSIM";

#[expect(
    clippy::disallowed_methods,
    reason = "the environment is read before a run, never during one"
)]
fn zabsim_command() -> PathBuf {
    std::env::var(PROGRAM).map_or_else(|_| "zabsim".into(), PathBuf::from)
}

/// Returns a unique output directory for one ensemble.
fn unused_dir() -> PathBuf {
    use std::sync::atomic::{AtomicU32, Ordering};
    static STARTED: AtomicU32 = AtomicU32::new(0);
    let number = STARTED.fetch_add(1, Ordering::Relaxed);
    let name = format!("zabsim-served-{}-{number}", std::process::id());
    std::env::temp_dir().join(name)
}

/// A running ensemble, which is stopped and checked when dropped. See [`serve`].
#[derive(Debug)]
pub struct Served {
    process: Child,
    /// The temporary directory for the output of `zabsim serve`.
    dir: PathBuf,
    /// The connection string for clients.
    connect: String,
    /// The address of the control API.
    control: String,
    /// Whether the ensemble started successfully. If so, dropping it requests the run's verdict.
    is_started: bool,
}

impl Served {
    /// Returns the connection string, such as `127.0.0.1:2181,127.0.0.1:2182,127.0.0.1:2183`.
    pub fn connect(&self) -> &str {
        &self.connect
    }

    /// Sends a command of `zabsim control`, such as a fault in the syntax of a scenario's `do` key.
    ///
    /// # Panics
    /// If the command is rejected.
    pub fn control(&self, command: &str) {
        let response = self.request(command);
        if let Some(problem) = response["error"].as_str() {
            panic!("`{command}`: {problem}");
        }
    }

    /// Records that the holder `who` has acquired the resource `what`. The test fails if a resource
    /// has two holders at the same time.
    pub fn claim(&self, what: &str, who: &str) {
        self.control(&format!("claim {what} {who}"));
    }

    /// Records that `who` no longer holds `what`.
    pub fn release(&self, what: &str, who: &str) {
        self.control(&format!("release {what} {who}"));
    }

    /// Posts a command to the control API and returns the JSON response.
    fn request(&self, command: &str) -> Value {
        let send = || {
            let mut socket = TcpStream::connect(&self.control)?;
            write!(
                socket,
                "POST / HTTP/1.1\r\nHost: {}\r\nContent-Type: application/toml\r\nZabsim-Control: \
                 1\r\nContent-Length: {}\r\n\r\n{command}",
                self.control,
                command.len()
            )?;
            let mut response = String::new();
            socket.read_to_string(&mut response).map(|_| response)
        };
        let response: std::io::Result<String> = send();
        let response =
            response.unwrap_or_else(|error| panic!("cannot reach zabsim serve: {error}"));
        let body = response.split_once("\r\n\r\n").map_or("", |(_, body)| body);
        serde_json::from_str(body).unwrap_or_default()
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        // Skip the verdict if the test is already panicking. A failed verdict would panic again,
        // which would abort the test process.
        let verdict = (self.is_started && !std::thread::panicking()).then(|| self.request("end"));
        let _ = (self.process.kill(), self.process.wait());
        let _ = std::fs::remove_dir_all(&self.dir);
        if let Some(verdict) = verdict.filter(|verdict| verdict["verdict"] != "pass") {
            let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            let violation = &verdict["violation"];
            match violation["check"].as_str() {
                Some(check) => panic!("{check}: {}", text(&violation["message"])),
                None => panic!("{}: {}", text(&verdict["verdict"]), text(&verdict["why"])),
            }
        }
    }
}
