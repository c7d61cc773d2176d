//! Turns the losses that a system documents for its settings into `[[accept]]` entries.
//!
//! A system's survey prints `loss SERVER EVENT WINDOW REASON` for each. `SERVER` is an address, or
//! `all`. `WINDOW` is the greatest age of a lost item at the event in seconds, `writeback` for the
//! time in which the kernel writes unsynced data, or `-` if the system documents none.

use super::candidate::Candidate;
use std::collections::BTreeMap;
use zabsim_simulator::unsynced_us_max;
use zabsim_types::circumstances::Acceptance;
use zabsim_types::machine::FileSystem;

/// The event after which a system documents a loss.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Event {
    PowerLoss,
    /// A power loss or SIGKILL.
    Crash,
    /// Any end of the process.
    Restart,
    /// The workload has printed `failover`, because it saw another server take over. The window
    /// then ends at the next fault.
    Failover,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Loss<'a> {
    event: Event,
    window_us: Option<u64>,
    reason: &'a str,
}

impl Loss<'_> {
    /// Parses a line of a survey of servers with this file system. Returns the server and its loss.
    pub(super) fn parse(line: &str, file_system: FileSystem) -> Option<(&str, Loss<'_>)> {
        let ["loss", server, event, window, reason] = Vec::from_iter(line.splitn(5, ' '))[..]
        else {
            return None;
        };
        let event = match event {
            "power-loss" => Event::PowerLoss,
            "crash" => Event::Crash,
            "restart" => Event::Restart,
            "failover" => Event::Failover,
            _ => return None,
        };
        let window_us = match window {
            "writeback" => unsynced_us_max(file_system),
            seconds => seconds
                .parse::<u64>()
                .ok()
                .map(|seconds| seconds.saturating_mul(1_000_000)),
        };
        Some((
            server,
            Loss {
                event,
                window_us,
                reason,
            },
        ))
    }
}

/// Returns an entry for each loss in the `output` of a candidate's survey.
pub(super) fn accepted(candidate: &Candidate, output: &[String]) -> String {
    let mut losses = BTreeMap::<_, Vec<_>>::new();
    let file_system = candidate.servers[0].file_system;
    for (address, loss) in output
        .iter()
        .filter_map(|line| Loss::parse(line, file_system))
    {
        let own = candidate
            .servers
            .iter()
            .filter(|server| ["all", &server.address()].contains(&address));
        losses
            .entry(loss)
            .or_default()
            .extend(own.map(|server| server.host.clone()));
    }
    let entries = losses.into_iter().map(|(loss, hosts)| {
        let (name, hosts, predicates): (_, _, &[_]) = match loss.event {
            Event::PowerLoss => ("a power loss", hosts, &["lost power"]),
            Event::Crash => ("a crash", hosts, &["lost power", "was killed"]),
            Event::Restart => (
                "a restart",
                hosts,
                &["lost power", "was killed", "restarted"],
            ),
            Event::Failover => (
                "a failover",
                vec![candidate.writer()],
                &["printed 'failover'"],
            ),
        };
        let texts = hosts
            .iter()
            .flat_map(|host| predicates.iter().map(move |text| format!("{host} {text}")));
        let entry = Acceptance {
            property: format!("items:{}", candidate.writer()),
            violation: [("code".into(), "never-processed".into())].into(),
            behavior: None,
            at_most_us: loss.window_us,
            when: None,
            explained_by: texts.collect(),
            reason: format!("documented loss after {name}: {}", loss.reason),
        };
        format!("\n{}", entry.to_toml())
    });
    entries.collect()
}
