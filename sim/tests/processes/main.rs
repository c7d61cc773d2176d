//! End-to-end tests of a test's own processes, models and strategies.

mod accidents;
mod holders;
mod life_cycle;
mod messages;
mod models;
#[cfg(madsim)]
mod nodes;
mod ordinary_rust;
mod random_faults;
mod scripts;
#[cfg(feature = "proptest")]
mod strategies;

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::time::Duration;
use zabsim::client::{Client, ClientError, select};
use zabsim::types::{CreateMode, ErrorCode};
use zabsim::{Result, Sim};

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Returns the message with which `test` fails.
#[track_caller]
fn failure(test: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(test)).expect_err("the test fails");
    let literal = panic.downcast_ref::<&str>().map(|text| text.to_string());
    literal.unwrap_or_else(|| *panic.downcast().expect("the message is a string"))
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in:\n{text}");
    }
}

/// A counter that the body shares with its processes.
#[derive(Clone, Default)]
struct Count(Rc<Cell<u32>>);

impl Count {
    fn add(&self) {
        self.0.set(self.get() + 1);
    }

    fn get(&self) -> u32 {
        self.0.get()
    }
}

/// Whether a node exists, according to a new client.
async fn exists(sim: &Sim, path: &str) -> Result<bool> {
    let client = sim.connect().await;
    client.sync("/", Default::default()).await?;
    Ok(client.exists(path).await?.is_some())
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Mistake {
    None,
    /// Keeps working after it has lost its connection.
    IgnoresLoss,
    /// Takes its own node for a rival's after a lost reply.
    Orphan,
}

/// Takes a lock again and again.
async fn worker(client: Client, mistake: Mistake) -> Result {
    loop {
        match client.create("/lock", "", CreateMode::Ephemeral).await {
            Ok(_) => {}
            Err(error @ ClientError::ConnectionLoss { .. }) if mistake != Mistake::Orphan => {
                return Err(error.into());
            }
            Err(
                ClientError::Service(ErrorCode::NodeExists) | ClientError::ConnectionLoss { .. },
            ) => {
                client.sleep(ms(300)).await;
                continue;
            }
            Err(error) => return Err(error.into()),
        }
        let (claim, work) = (client.claim("lock"), client.sleep(ms(8_000)));
        if mistake == Mistake::IgnoresLoss {
            work.await;
        } else {
            select(work, client.until(|state| !state.is_connected())).await;
        }
        drop(claim);
        client.delete("/lock", -1).await?;
    }
}

fn start_workers(sim: &Sim, mistake: Mistake) {
    for name in ["worker-1", "worker-2"] {
        sim.process(name, move |client| worker(client, mistake));
    }
}
