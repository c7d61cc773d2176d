//! The state of the scenario's unmodified programs: their provisioning, supervision and observed
//! behavior. Each copy of a program runs on its own simulated machine, a *host*.

mod claims;
mod connections;
mod deadlocks;
mod ending;
mod gateways;
mod health;
mod launch;
mod line_buffers;
mod observation;
mod output;
mod output_filter;
mod placeholders;
mod policy;
mod provisioning;
mod report;
mod security;
mod taps;
mod traffic;
mod triggers;

pub(crate) use output::STDERR;
pub(crate) use placeholders::Placeholders;
pub(crate) use report::Report;
pub(crate) use security::load_security;
pub(crate) use taps::Tap;

use super::zookeeper::EnsembleConnection;
use crate::spec::programs::{ProgramSpec, regex};
use crate::spec::{HostOptions, Readiness};
use regex::Regex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use zabsim_collections::Lookup;
use zabsim_engine::environment::external::ConnectionId;
use zabsim_engine::spec::{Platform, ProcessSettings, streams};
use zabsim_machine::supervisor::Supervisor;
use zabsim_machine::{HostId, Stream};
use zabsim_types::Time;

/// The length of a start slot, in microseconds. Each copy gets its own slot and starts in the first
/// half of it. No two copies therefore start in the same millisecond, so random generators that are
/// seeded from the clock differ between copies.
const STAGGER_US: u64 = 2_000;

/// The programs of a run.
#[derive(Default)]
pub(crate) struct Programs {
    pub(crate) specs: Vec<ProgramSpec>,
    /// The copies of all programs, in the order of their hosts.
    pub(crate) instances: Vec<Instance>,
    /// The life cycle of each copy, in the same order.
    pub(crate) supervisor: Supervisor,
    /// The copies that stay down if they keep failing to start.
    pub(crate) unstartable: BTreeSet<usize>,
    /// The host and socket number of each connection to the ensemble.
    pub(crate) sockets: Lookup<ConnectionId, (HostId, u32)>,
    /// The host and number of each socket on which a fault delays the response to a FIN or to one
    /// of ZooKeeper's four-letter admin commands.
    pub(crate) delayed_responses: BTreeSet<(HostId, u32)>,
    /// The connections that the programs have opened to other hosts.
    pub(crate) peer_connections: connections::PeerConnections,
    /// Whether the event queue holds an `Event::DeliverToPrograms`.
    pub(crate) is_delivery_scheduled: bool,
}

/// The settings and the observed behavior of one copy of a program.
pub(crate) struct Instance {
    /// The copy's hostname.
    pub(crate) name: String,
    /// The program's index in `Programs::specs`.
    pub(crate) spec: usize,
    /// The copy's one-based number.
    index: u32,
    pub(crate) options: Arc<HostOptions>,
    /// The copy's settings, followed by those after an upgrade if there is one.
    versions: Vec<ProcessSettings>,
    pub(crate) health: health::HealthReader,
    /// Whether the host has changed its address since its files were rendered.
    pub(crate) has_moved: bool,
    /// Whether a request has exceeded the servers' frame limit.
    pub(crate) has_sent_oversized_request: bool,
    /// The delay between a start and the first instruction, in microseconds.
    pub(crate) stagger_us: u64,
    /// The numbers of lines and of bytes of assertion SDK output, history and poll results so far,
    /// counted to enforce a limit.
    tapped: (usize, usize),
    pub(crate) output_filter: output_filter::OutputFilter,
    pub(crate) line_buffers: line_buffers::LineBuffers,
    claims: claims::ClaimReader,
    /// The copy's connections to the ensemble, by socket number.
    pub(crate) connections: BTreeMap<u32, EnsembleConnection>,
    /// The accounts and certificates for those connections.
    security: zabsim_security::Security,
    traffic: traffic::Traffic,
    /// The faults that the copy's file operations have triggered, by index in the plan, each with
    /// the number of effects that precede it.
    triggered: Vec<(usize, u32)>,
    /// Whether a fault has fired at a site, and must take effect before the copy's next effect.
    pub(crate) has_site_fault: bool,
    /// The `bit_rot` faults that take effect at the next start, by index in the plan.
    pub(crate) bit_rot: Vec<usize>,
    /// The warnings that were already reported.
    warnings: BTreeSet<String>,
    /// The start and the description of the processes' current deadlock, if they have one.
    deadlock: Option<(Time, String)>,
    /// The warnings to report at the end of the run.
    pub(crate) late_warnings: Vec<String>,
    /// The pattern of the output line that signals readiness, or `None` if no line does.
    ready_line: Option<Regex>,
    /// The last recorded numbers of threads and descriptors, with their time.
    resources: (Time, (u32, u32)),
}

impl Programs {
    /// Creates the state of every copy. The `seed` determines the order in which they start.
    pub(crate) fn new(specs: Vec<ProgramSpec>, seed: u64, platform: Platform) -> Programs {
        let options: Vec<_> = specs
            .iter()
            .map(|spec| Arc::new(spec.host.clone()))
            .collect();
        let claims = specs
            .iter()
            .zip(&options)
            .flat_map(|(spec, host)| spec.claims.iter().zip(&host.claims));
        let overlapping = claims
            .filter(|(_, options)| options.allows_overlap())
            .map(|(claim, _)| claim.what.as_deref())
            .collect();
        let mut instances = Vec::new();
        let mut stream = Stream::new(seed, streams::PROGRAM_START, 0);
        let mut slots: Vec<u64> =
            (0..specs.iter().map(|spec| u64::from(spec.copies)).sum()).collect();
        stream.shuffle(&mut slots);
        let mut slots = slots.into_iter();
        for (number, (spec, options)) in specs.iter().zip(&options).enumerate() {
            let names = spec.names();
            let ready_line = match &options.ready {
                Some(Readiness::Line(pattern)) => Some(regex(pattern)),
                _ => None,
            };
            let output_filter = output_filter::OutputFilter::new(spec, &specs, ready_line.as_ref());
            instances.extend(
                (1..=spec.copies)
                    .zip(&mut slots)
                    .map(|(index, slot)| Instance {
                        name: names[index as usize - 1].clone(),
                        spec: number,
                        index,
                        options: options.clone(),
                        versions: spec.versions(index),
                        health: health::HealthReader::default(),
                        has_moved: false,
                        has_sent_oversized_request: false,
                        stagger_us: slot * STAGGER_US + stream.below(STAGGER_US / 2),
                        triggered: Vec::new(),
                        has_site_fault: false,
                        bit_rot: Vec::new(),
                        tapped: (0, 0),
                        output_filter: output_filter.clone(),
                        line_buffers: line_buffers::LineBuffers::default(),
                        claims: claims::ClaimReader::new(&spec.claims, options, &overlapping),
                        connections: BTreeMap::new(),
                        security: zabsim_security::Security::default(),
                        traffic: traffic::Traffic::default(),
                        warnings: BTreeSet::new(),
                        deadlock: None,
                        late_warnings: Vec::new(),
                        ready_line: ready_line.clone(),
                        resources: Default::default(),
                    }),
            );
        }
        Programs {
            supervisor: Supervisor::new(policy::policies(&specs, platform)),
            specs,
            instances,
            ..Programs::default()
        }
    }
}
