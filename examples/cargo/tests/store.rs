//! A fenced store of ticket numbers. Its madsim nodes elect their primary through ZooKeeper.
//!
//! The primary caches the last number, and writes each new one to the storage node. The storage
//! node refuses a primary that is older than the newest one that it has seen.
#![cfg(madsim)]

use madsim::net::Endpoint;
use madsim::time::sleep;
use std::{cell::Cell, rc::Rc, time::Duration};
use zabsim::model::{History, Model};
use zabsim::recipes::election::Election;
use zabsim::{Result, Sim, client::Client, rand::Rng};

/// The reference model: each ticket has the next number.
#[derive(Clone, PartialEq, Debug)]
struct Tickets(u64);

#[derive(PartialEq, Debug)]
struct Take;

impl Model for Tickets {
    type Op = Take;
    type Output = u64;

    fn apply(&mut self, _: &Take) -> u64 {
        self.0 += 1;
        self.0
    }
}

/// `disk` has the newest term and the last number. It survives a crash.
async fn storage(disk: Rc<Cell<(u64, u64)>>, is_fenced: bool) -> Result {
    let (endpoint, mut buffer) = (Endpoint::bind("0.0.0.0:7000").await?, [0; 100]);
    loop {
        let (length, primary) = endpoint.recv_from(0, &mut buffer).await?;
        let (tag, term, number): (u64, u64, u64) = serde_json::from_slice(&buffer[..length])?;
        let (newest, last) = disk.get();
        if term >= newest || !is_fenced {
            disk.set((term, last.max(number)));
            let reply = disk.get().1.to_le_bytes();
            endpoint.send_to(primary, tag, &reply).await?;
        }
    }
}

/// Raises the stored number to `number`, and returns the stored number. A refused write times out.
async fn write(term: u64, number: u64) -> Result<u64> {
    let (sim, endpoint) = (Sim::current(), Endpoint::bind("0.0.0.0:0").await?);
    let (tag, mut reply) = (sim.rng().next_u64(), [0; 8]);
    let request = serde_json::to_vec(&(tag, term, number))?;
    endpoint.send_to("storage:7000", 0, &request).await?;
    let response = endpoint.recv_from(tag, &mut reply);
    sim.timeout(Duration::from_secs(2), response).await??;
    Ok(u64::from_le_bytes(reply))
}

/// Serves as the primary until a write fails. The process then restarts.
async fn node(client: Client, history: History<Tickets>) -> Result {
    let leadership = Election::new(&client, "/primary", "").campaign().await?;
    let term = leadership.term().0;
    let mut last = write(term, 0).await?;
    loop {
        last += 1;
        let take = async { write(term, last).await.map(|_| last) };
        history.call(Take, take).await?;
        sleep(Duration::from_millis(500)).await;
    }
}

fn test(is_fenced: bool) {
    let setup = zabsim::ensemble(3).faults("standard", Duration::from_secs(60));
    setup.simulate(1..=20, |sim| async move {
        let (disk, history) = (Rc::default(), History::new("tickets", Tickets(0)));
        sim.process("storage", move |_| storage(Rc::clone(&disk), is_fenced));
        sleep(Duration::from_secs(3)).await;
        for name in ["node-1", "node-2"] {
            let history = history.clone();
            sim.process(name, move |client| node(client, history.clone()));
        }
        sim.after_faults().await;
        Ok(())
    });
}

#[test]
fn correct() {
    test(true);
}

/// The storage node accepts the writes of a deposed primary.
#[test]
#[should_panic = "not linearizable"]
fn flawed() {
    test(false);
}
