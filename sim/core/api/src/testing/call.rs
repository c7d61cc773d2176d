//! Identifies a call of `check` or `run`, so that another process can find it again.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use zabsim_driver::Deadline;
use zabsim_driver::cargo::TestCall;

/// The calls that a test has made.
#[derive(Default)]
struct Calls {
    count: u32,
    locations: Vec<&'static Location<'static>>,
    /// The calls that have not returned, because they panicked.
    unfinished: Vec<u32>,
    /// The indexes of the locations at which a seed has been executed twice.
    repeated: BTreeSet<u32>,
    /// The warnings that have been printed.
    warnings: Vec<String>,
    /// The end of the search at each location, by the index of that location.
    deadlines: BTreeMap<u32, Deadline>,
    /// The latest failure at each location, by the index of that location.
    failures: BTreeMap<u32, SavedFailure>,
}

/// A failure that a call has reported.
pub(super) struct SavedFailure {
    /// The violated check.
    pub(super) check: String,
    /// The directory of its run, if it was saved.
    pub(super) directory: Option<PathBuf>,
}

thread_local! {
    /// Rust's test harness gives each test its own thread.
    static CALLS: RefCell<Calls> = RefCell::default();
}

#[expect(
    clippy::disallowed_methods,
    reason = "the harness names the thread after the test; no run reads it"
)]
pub(super) fn thread_name() -> Option<String> {
    std::thread::current().name().map(String::from)
}

/// Describes the running test, without the position of a call in it.
pub(super) fn identify() -> TestCall {
    static FEATURES: OnceLock<Option<Vec<String>>> = OnceLock::new();
    let program = std::env::current_exe().unwrap_or_default();
    let stem = program.file_stem().unwrap_or_default().to_string_lossy();
    let (target, _) = stem.rsplit_once('-').unwrap_or_default();
    let output = output_directory().unwrap_or_default();
    TestCall {
        features: FEATURES.get_or_init(|| features(&program)).clone(),
        package: env_var("CARGO_PKG_NAME").unwrap_or_default(),
        target: target.into(),
        name: thread_name()
            .filter(|name| name != "main")
            .unwrap_or_default(),
        profile: output
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into(),
        call: 0,
        location: 0,
        failed_calls: Vec::new(),
        input: None,
    }
}

/// Begins a call at `location`. It counts as failed unless `end` follows.
pub fn begin(location: &'static Location<'static>) -> TestCall {
    CALLS.with_borrow_mut(|calls| {
        if !calls.locations.contains(&location) {
            calls.locations.push(location);
        }
        let call = TestCall {
            call: calls.count,
            location: calls
                .locations
                .iter()
                .take_while(|known| **known != location)
                .count() as u32,
            failed_calls: calls.unfinished.clone(),
            ..identify()
        };
        calls.unfinished.push(calls.count);
        calls.count += 1;
        call
    })
}

/// Returns whether no earlier call at the location of `call` has repeated a seed.
pub(super) fn must_repeat(call: &TestCall) -> bool {
    CALLS.with_borrow_mut(|calls| calls.repeated.insert(call.location))
}

/// Returns the places at which the test has made calls.
pub(super) fn locations() -> Vec<&'static Location<'static>> {
    CALLS.with_borrow(|calls| calls.locations.clone())
}

/// Ends the latest call without a failure.
pub(super) fn end() {
    CALLS.with_borrow_mut(|calls| calls.unfinished.pop());
}

/// Returns whether the test has not had `warning` before. proptest makes hundreds of calls.
pub(super) fn is_new_warning(warning: &str) -> bool {
    CALLS.with_borrow_mut(|calls| {
        let is_new = !calls.warnings.iter().any(|known| known == warning);
        calls.warnings.extend(is_new.then(|| warning.into()));
        is_new
    })
}

/// Returns the deadline of the first call at the location of `call`, which is `own` for that call.
pub(super) fn shared_deadline(call: &TestCall, own: Deadline) -> Deadline {
    CALLS.with_borrow_mut(|calls| *calls.deadlines.entry(call.location).or_insert(own))
}

/// Records the failure of `call`, and returns the previous one at its location.
pub(super) fn replace_failure(call: &TestCall, failure: SavedFailure) -> Option<SavedFailure> {
    CALLS.with_borrow_mut(|calls| calls.failures.insert(call.location, failure))
}

/// Returns a directory such as `target/debug`, or `None` if the executable is elsewhere, as for a
/// doctest.
pub(super) fn output_directory() -> Option<PathBuf> {
    let program = std::env::current_exe().ok()?;
    // The executable is in `build/PACKAGE/HASH/out`.
    let build = program.ancestors().nth(4)?;
    let is_cargos = program.parent()?.ends_with("out") && build.ends_with("build");
    build.parent().filter(|_| is_cargos).map(PathBuf::from)
}

/// Reads the test's features from Cargo's notes on its build, because no variable has them. Cargo
/// may change those files, and a rerun then has the default features.
fn features(program: &Path) -> Option<Vec<String>> {
    let notes = program.parent()?.with_file_name("fingerprint");
    let mut files = fs::read_dir(notes).ok()?.flatten().map(|it| it.path());
    let file = files.find(|it| it.extension().is_some_and(|it| it == "json"))?;
    let notes: serde_json::Value = fs::read_to_string(file).ok()?.parse().ok()?;
    serde_json::from_str(notes["features"].as_str()?).ok()
}

/// Returns the value of an environment variable, or `None` if it is unset or not UTF-8.
#[expect(
    clippy::disallowed_methods,
    reason = "the environment is read before a run, never during one"
)]
pub fn env_var(name: &str) -> Option<String> {
    std::env::var(name).ok()
}
