//! Helpers for the acceptance tests: running the `zabsim` command in-process, a browser driver and
//! fuzz targets.

pub mod browser;
pub mod readers;
pub mod security;
pub mod wire;

use std::ffi::OsString;
use zabsim_scenarios::command::{Output, run_with};

pub use zabsim_support::parallel::spread;

/// The result of a command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Ran {
    /// The exit code: 0 for success, 1 for a violation, 2 for invalid input, 3 for a stuck run, 4
    /// for a replay that diverged, 5 for a crash, and 6 for an undecided result.
    pub code: u8,
    /// The text written to stdout.
    pub out: String,
    /// The text written to stderr.
    pub err: String,
}

/// Calls `zabsim` with these arguments, in this process.
pub fn zabsim<A: Into<OsString>>(arguments: impl IntoIterator<Item = A>) -> Ran {
    let (mut out, mut err) = (Vec::new(), Vec::new());
    let arguments = arguments.into_iter().map(Into::into);
    let code = run_with(
        std::iter::once(OsString::from("zabsim")).chain(arguments),
        &mut Output::new(&mut out, &mut err),
    );
    let text = |bytes| String::from_utf8(bytes).expect("the command writes text");
    Ran {
        code,
        out: text(out),
        err: text(err),
    }
}
