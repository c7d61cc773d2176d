//! Mistakes in locks, elections, queues and counters, each with a fixed twin. A model that had not
//! read the fault generator wrote them. `second.rs` was held out while the shrinker was tuned.

mod common;
mod first;
mod second;

use std::time::Duration;
use zabsim::Sim;

/// Runs a variant with the faults of `profile`.
#[track_caller]
fn run(
    profile: &str,
    last_seed: u64,
    test: impl AsyncFn(Sim) -> zabsim::Result + Sync + Copy + 'static,
) {
    let setup = zabsim::ensemble(3).faults(profile, Duration::from_secs(60));
    setup.simulate(1..=last_seed, |sim| async move { test(sim).await });
}

/// Checks that `test` fails, and that its script has at most two faults. The second entry of a lost
/// reply is not a fault of its own.
fn assert_found(test: fn()) {
    let panic = std::panic::catch_unwind(test).expect_err("the mistake is found");
    let message = panic.downcast::<String>().unwrap();
    let faults = message.matches("do = ").count() - message.matches("-then\" }").count();
    assert!((1..=2).contains(&faults), "{message}");
}

/// Defines the tests of each named function.
macro_rules! mistakes {
    ($($name:ident),* $(,)?) => {$(
        mod $name {
            use crate::{assert_found, run};

            #[test]
            #[ignore = "runs in the nightly script"]
            fn flawed() {
                run("calm", 2, async |sim| super::$name(sim, false).await);
                assert_found(|| run("standard", 50, async |sim| super::$name(sim, false).await));
            }

            #[test]
            #[ignore = "runs in the nightly script"]
            fn fixed() {
                run("standard", 50, async |sim| super::$name(sim, true).await);
            }
        }
    )*};
}
pub(crate) use mistakes;
