//! Serves an ensemble over TCP with virtual time that advances only on request. Responses do not
//! depend on the speed of the machine, so tests can compare them exactly.

use super::drive;
use super::setup::{self, Overrides, Setup};
use crate::serve::RECORD_BYTES_MAX;
use crate::serve::sockets::Sockets;
use crate::serve::stepped_clock::SteppedClock;
use crate::serve::tree::{self, Nodes};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::Duration;
use zabsim_runner::run::{Finished, InputSource, RunSettings, run_as};
use zabsim_simulator::spec::Plan;
use zabsim_simulator::{ExternalSettings, Live};
use zabsim_support::clock;
use zabsim_types::{Error, Time};

/// A handle to an ensemble that is served with stepped time.
pub struct Served {
    /// The client address of each server.
    pub servers: Vec<SocketAddr>,
    /// The address of the control API.
    pub control: SocketAddr,
    steps: Arc<SteppedClock>,
}

impl Served {
    /// Advances virtual time by `time`. Returns once everything that clients have sent is
    /// processed.
    pub fn pass(&self, time: Duration) {
        self.steps.pass(time);
    }

    /// Returns the virtual time that has passed since serving began.
    pub fn now(&self) -> Time {
        Time(Time::micros(self.steps.passed()))
    }
}

/// Ends the run when dropped, even if the `client` function of `serve_in_steps` panics.
struct EndOnDrop<'a>(&'a SteppedClock);

impl Drop for EndOnDrop<'_> {
    fn drop(&mut self) {
        self.0.end();
    }
}

/// Serves three servers while `client` runs, using the defaults of `zabsim serve` as modified by
/// `change`. Returns the client's result and the finished run.
pub fn serve_in_steps<T>(
    change: impl FnOnce(&mut Plan),
    seed: u64,
    client: impl FnOnce(&Served) -> T,
) -> Result<(T, Finished), Error> {
    serve_tree_in_steps(Nodes::default(), change, seed, client)
}

/// The same as [`serve_in_steps`], with these initial nodes.
pub(crate) fn serve_tree_in_steps<T>(
    nodes: Nodes,
    change: impl FnOnce(&mut Plan),
    seed: u64,
    client: impl FnOnce(&Served) -> T,
) -> Result<(T, Finished), Error> {
    let Setup {
        mut scenario,
        link_us,
    } = setup::read(None, Overrides::default())?;
    change(&mut scenario.plan);
    let any_port = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
    let mut sockets = Sockets::open(&[any_port; 3], any_port)?;
    let steps = sockets.use_stepped_clock()?;
    let served = Served {
        servers: sockets.addresses()?,
        control: sockets.control().unwrap_or(any_port),
        steps: steps.clone(),
    };
    let settings = ExternalSettings {
        link_us,
        session_timeout_ms: None,
        clock_start_us: None,
        first_configuration: None,
        record_bytes_max: RECORD_BYTES_MAX + tree::record_bytes(&nodes),
    };
    let (sender, receiver) = channel();
    let began = clock::now();
    let loop_steps = steps.clone();
    let drive = move |mut live: Live<'_>| {
        let is_over = |_: Duration| loop_steps.is_over();
        drive(&mut live, sockets, nodes, &is_over, began, |ready| {
            drop(sender.send(ready))
        });
        // If the run ended by itself, unblock the thread that runs `client`.
        loop_steps.end();
    };
    let options = RunSettings {
        input: Some(InputSource::Live(settings, Box::new(drive))),
        ..RunSettings::default()
    };
    std::thread::scope(|scope| {
        let run = scope.spawn(|| run_as(&scenario, "serve", seed, options));
        let end = EndOnDrop(&steps);
        match receiver.recv() {
            Ok(ready) => ready.map(drop)?,
            _ => return Err("the run ended before the ensemble was ready".into()),
        }
        let result = client(&served);
        drop(end);
        match run.join() {
            Ok(finished) => Ok((result, finished)),
            Err(panic) => std::panic::resume_unwind(panic),
        }
    })
}
