//! The `zabsim` command: argument parsing and output for each subcommand.
//!
//! The work is done by the crates in the directories next to `src`. This crate re-exports them
//! under their released paths. This crate has two modules of its own, and the first depends on the
//! second:
//!
//! | directory | contents |
//! | --- | --- |
//! | [`command`] | one file for each subcommand |
//! | `bug_catalog` | measurements of the injected bugs, and the scripts that expose them |

mod bug_catalog;
pub mod command;

pub use zabsim_campaign as campaign;
pub use zabsim_conformance as conform;
pub use zabsim_format as scenario;
pub use zabsim_runner::{run, shrink};
pub use zabsim_support as support;
pub use zabsim_workloads as workload;

/// Runs `zabsim verify` on a failure or a directory of them, as a regression test.
///
/// # Panics
/// Unless every failure is fixed.
#[track_caller]
pub fn verify(failures: impl AsRef<std::path::Path>) {
    let (mut out, mut err) = (Vec::new(), Vec::new());
    let words = ["zabsim", "verify", "--"].map(Into::into).into_iter();
    let arguments = words.chain([failures.as_ref().into()]);
    let code = command::run_with(arguments, &mut command::Output::new(&mut out, &mut err));
    assert!(
        code == 0,
        "{}",
        String::from_utf8_lossy(&[out, err].concat())
    );
}

// Paths of the first release.
#[doc(hidden)]
pub use run as runner;
#[doc(hidden)]
pub use run::fingerprint;
#[doc(hidden)]
pub use scenario::{corpus, format, library, situations};
#[doc(hidden)]
pub use support::parallel as spread;
