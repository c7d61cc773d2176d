//! Serves an ensemble over TCP with virtual time that advances only on request.

pub use crate::engine::served::Served;

use zabsim_runner::run::Finished;
use zabsim_simulator::internal::spec;
use zabsim_simulator::plan::Plan;
use zabsim_types::internal::released::{Released, expect_exactly};

/// Serves three servers while `client` runs, using the defaults of `zabsim serve` as modified by
/// `change`. Returns the client's result and the finished run.
pub fn serve_in_steps<T>(
    change: impl FnOnce(&mut Plan),
    seed: u64,
    client: impl FnOnce(&Served) -> T,
) -> Result<(T, Finished), String> {
    let change = |plan: &mut spec::Plan| {
        let mut released = expect_exactly(&*plan);
        change(&mut released);
        *plan = released.to_engine();
    };
    let (result, finished) = crate::engine::served::serve_in_steps(change, seed, client)?;
    Ok((result, finished.into()))
}
