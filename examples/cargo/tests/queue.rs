//! proptest generates operations on a queue together with faults and an ensemble, and shrinks them.

use proptest::prelude::*;
use zabsim::client::{Client, ClientError};
use zabsim::strategy::{self, Fault};
use zabsim::types::CreateMode;

#[derive(Clone, Debug)]
enum Step {
    Put,
    Inject(Fault),
}

/// Repeats a request until a server answers it.
async fn retry<T, F>(client: &Client, request: impl Fn() -> F) -> Result<T, ClientError>
where
    F: IntoFuture<Output = Result<T, ClientError>>,
{
    loop {
        client.open().await;
        match request().await {
            Err(ClientError::ConnectionLoss { .. } | ClientError::SessionExpired) => {}
            result => return result,
        }
    }
}

fn test(is_correct: bool) {
    let step = prop_oneof![Just(Step::Put), strategy::faults().prop_map(Step::Inject)];
    let steps = prop::collection::vec(step, 1..20);
    strategy::check(
        1..=100,
        strategy::ensembles(),
        steps,
        |sim, steps| async move {
            let (client, mut count) = (sim.connect().await, 0);
            retry(&client, || client.ensure_path("/queue")).await?;
            let mode = match is_correct {
                true => CreateMode::Persistent,
                false => CreateMode::PersistentSequential,
            };
            for step in steps {
                match step {
                    Step::Inject(fault) => fault.inject(&sim).await,
                    Step::Put => {
                        count += 1;
                        // If the node exists, an earlier attempt has created it.
                        _ = retry(&client, || {
                            client.create(format!("/queue/{count}-"), "", mode)
                        })
                        .await;
                    }
                }
            }
            sim.after_faults().await;
            retry(&client, || client.sync("/queue", Default::default())).await?;
            let items = retry(&client, || client.get_children("/queue")).await?;
            assert_eq!(items.len(), count, "items in the queue");
            Ok(())
        },
    );
}

#[test]
fn correct() {
    test(true);
}

/// A sequential create is repeated after its reply was lost, so the item is in the queue twice.
#[test]
#[should_panic = "items in the queue"]
fn flawed() {
    test(false);
}
