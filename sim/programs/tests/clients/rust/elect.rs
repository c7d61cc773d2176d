//! A leader election in an ordinary tokio program, with no dependency on zabsim. The client tests
//! run it under the shim. It acquires and releases `/leader` three times.

use std::time::Duration;
use zookeeper_client::{Acls, Client, CreateMode, Error};

#[tokio::main(worker_threads = 2)]
async fn main() -> Result<(), Error> {
    let name = std::env::args().next_back().unwrap_or_default();
    let client = Client::connector().with_session_timeout(Duration::from_secs(6)).connect("zookeeper:2181").await?;
    for _ in 0..3 {
        let options = CreateMode::Ephemeral.with_acls(Acls::anyone_all());
        while let Err(error) = client.create("/leader", name.as_bytes(), &options).await {
            assert_eq!(error, Error::NodeExists);
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        println!("{name} leads");
        let work = std::thread::spawn(|| std::thread::sleep(Duration::from_millis(700)));
        tokio::time::sleep(Duration::from_millis(900)).await;
        work.join().expect("the worker does not panic");
        client.delete("/leader", None).await?;
    }
    Ok(())
}
