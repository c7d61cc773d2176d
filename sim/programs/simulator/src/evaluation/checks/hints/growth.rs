//! Detects amounts that grow with time, with or without faults: a process's sessions, threads,
//! descriptors, watches and rate of output, and a node's children and data.
//!
//! A run cannot show that an amount has no bound. The detector therefore requires growth in every
//! part of a long period, at an undiminished rate, up to the end of the run.

use super::misuse::{Detected, Misuse};
use super::series::Series;
use super::usage::{Usage, remaining_nodes};
use crate::evaluation::index::activity::Activity;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_model::{Life, TxnKind};
use zabsim_types::text::quoted;
use zabsim_types::{Op, Time, grouped, parent_of};

/// The shortest period that can show growth, in microseconds.
const PERIOD_US_MIN: u64 = 45_000_000;

/// The number of equal parts into which the period is divided.
const PARTS: usize = 6;

/// The smallest growth that is reported, as a number of items and in bytes.
const ITEMS_MIN: u64 = 10;
const BYTES_MIN: u64 = 200;

/// The smallest final rate of output that is reported, in bytes per second.
const OUTPUT_RATE_MIN: u64 = 500;

/// The maximum number of amounts in the message about one host.
const LISTED_MAX: usize = 3;

/// The limits that a process has unless an operator raises them.
const CONNECTIONS_LIMIT: (&str, u64) = ("the default maxClientCnxns", 60);
const DESCRIPTORS_LIMIT: (&str, u64) = ("the usual ulimit -n", 1_024);

/// An amount that has grown throughout a period.
struct Growth {
    /// The amount at the end of the run.
    last: u64,
    /// The increase in the last half of the period.
    added: u64,
    /// The length of that half, in microseconds.
    during_us: u64,
}

impl Growth {
    /// Returns the growth of `series` from `since` to `end`, if it is steady and at least `least`.
    fn of(series: &Series, (since, end): (Time, Time), least: u64) -> Option<Growth> {
        let bounds = part_bounds(since, end)?;
        let lowest: [u64; PARTS] =
            std::array::from_fn(|it| series.lowest(bounds[it], bounds[it + 1]));
        // An amount that has leveled off has gone without a new peak for longer than it used to.
        let peaks = Vec::from_iter(series.peaks().filter(|at| *at >= bounds[PARTS / 2]));
        let longest_us = peaks.windows(2).map(|it| it[1].since(it[0])).max()?;
        let is_growing = end.since(*peaks.last()?) <= longest_us + longest_us / 2;
        (is_growing && rises_steadily(&lowest) && lowest[PARTS - 1] - lowest[0] >= least).then(
            || Growth {
                last: series.last(),
                added: lowest[PARTS - 1] - lowest[PARTS / 2 - 1],
                during_us: end.since(bounds[PARTS / 2]),
            },
        )
    }

    fn per_minute(&self) -> String {
        let rate = (self.added * 60_000_000 + self.during_us / 2) / self.during_us;
        match rate {
            0 => "less than 1".into(),
            _ => grouped(rate),
        }
    }

    /// Describes when the amount reaches the limit `value`, which has the name `limit`.
    fn forecast(&self, (limit, value): (&str, u64)) -> String {
        let left = u128::from(value.saturating_sub(self.last));
        let time = match left * u128::from(self.during_us) / u128::from(self.added) / 1_000_000 {
            0 => return format!(", and has reached {limit} ({})", grouped(value)),
            seconds @ ..120 => format!("{seconds} s"),
            seconds @ ..7_200 => format!("{} min", seconds / 60),
            seconds @ ..172_800 => format!("{} h", seconds / 3_600),
            seconds => format!("{} days", seconds / 86_400),
        };
        format!(", and reaches {limit} ({}) in about {time}", grouped(value))
    }
}

/// Divides a period into [`PARTS`]. Returns `None` if it is too short.
fn part_bounds(since: Time, end: Time) -> Option<[Time; PARTS + 1]> {
    let length_us = end.since(since);
    let bound = |part: usize| since.plus(length_us * part as u64 / PARTS as u64);
    (length_us >= PERIOD_US_MIN).then(|| std::array::from_fn(bound))
}

/// Whether each value exceeds the previous one, and the last rise is not much smaller than any
/// other. The first rise may be larger, because it includes the startup.
fn rises_steadily(values: &[u64; PARTS]) -> bool {
    let rises = Vec::from_iter(values.windows(2).map(|it| it[1].saturating_sub(it[0])));
    let last = rises[PARTS - 2];
    // One more item in a part can be an effect of where its bounds fall.
    !rises.contains(&0) && rises[1..].iter().all(|rise| 3 * (rise - 1) <= 4 * last)
}

/// Reports what grows for each host. A request or reply cannot exceed `frame_bytes_max`.
pub(super) fn detect<'a>(
    activity: &Activity<'a>,
    usages: &[Usage<'_>],
    frame_bytes_max: usize,
) -> Detected<'a> {
    let limit = ("jute.maxbuffer", frame_bytes_max as u64);
    let nodes = Nodes::of(activity);
    let growing_nodes = nodes.growing(activity.end, limit);
    let mut detected = Detected::default();
    for (host, usage) in usages.iter().enumerate() {
        if !activity.had_time_to_restore(host, Time::ZERO) {
            continue;
        }
        let own = growing_nodes.iter().filter(|it| it.host == host);
        let path = own.clone().next().map_or("/", |it| it.path);
        let mut parts = Vec::from_iter(own.map(|it| it.message.clone()));
        if let Some(since) = usage
            .since
            .filter(|it| part_bounds(*it, activity.end).is_some())
        {
            detected.examined += 1;
            parts.extend(growing_in_process(usage, (since, activity.end)));
        }
        parts.truncate(LISTED_MAX);
        if !parts.is_empty() {
            detected.misuses.push(Misuse {
                host,
                at: activity.end,
                path,
                message: parts.join("; "),
            });
        }
    }
    detected
}

/// Describes the amounts of one process that grow in `period`.
fn growing_in_process(usage: &Usage<'_>, period: (Time, Time)) -> impl Iterator<Item = String> {
    let amounts = [
        ("sessions", &usage.sessions, Some(CONNECTIONS_LIMIT)),
        ("threads", &usage.threads, None),
        ("descriptors", &usage.descriptors, Some(DESCRIPTORS_LIMIT)),
        ("watches", &usage.watches, None),
    ];
    let amounts = amounts
        .into_iter()
        .filter_map(move |(name, series, limit)| {
            let growth = Growth::of(series, period, ITEMS_MIN)?;
            let (last, rate) = (grouped(growth.last), growth.per_minute());
            let forecast = limit.map(|it| growth.forecast(it)).unwrap_or_default();
            Some(format!(
                "has {last} {name}, keeps adding {rate} per minute{forecast}"
            ))
        });
    amounts.chain(growing_output(&usage.output_bytes, period))
}

/// Describes output whose rate keeps rising. Output at any constant rate is not reported.
fn growing_output(total_bytes: &Series, (since, end): (Time, Time)) -> Option<String> {
    let totals = part_bounds(since, end)?.map(|at| total_bytes.before(at));
    let part_us = end.since(since) / PARTS as u64;
    let rates: [u64; PARTS] =
        std::array::from_fn(|it| (totals[it + 1] - totals[it]) * 1_000_000 / part_us);
    // The first part may have the messages of the startup.
    let mut steady = rates;
    steady[0] = 0;
    let (early, last) = (rates[1], rates[PARTS - 1]);
    (rises_steadily(&steady) && last >= OUTPUT_RATE_MIN.max(2 * early)).then(|| {
        let [early, last] = [early, last].map(grouped);
        format!("logs more and more, from {early} to {last} bytes per second")
    })
}

/// The history of a node's children or data.
#[derive(Default)]
struct Size {
    /// The time of the first write, if any.
    since: Option<Time>,
    /// The host of the last write.
    host: usize,
    /// The size of the data, or of the list of children in a reply.
    bytes: Series,
    children: Series,
}

impl Size {
    fn record_write(&mut self, at: Time, host: usize) -> &mut Size {
        self.since.get_or_insert(at);
        self.host = host;
        self
    }
}

/// The nodes that the programs only ever enlarged.
#[derive(Default)]
struct Nodes<'a> {
    parents: BTreeMap<&'a str, Size>,
    data: BTreeMap<&'a str, Size>,
}

impl<'a> Nodes<'a> {
    fn of(activity: &Activity<'a>) -> Nodes<'a> {
        let mut nodes = Nodes::default();
        // A queue is exempt if a child was ever deleted, or if a reader is down at the end.
        let deleted = activity
            .nodes()
            .filter(|node| (node.removal).is_some_and(|txn| txn.what != TxnKind::CloseSession));
        let mut queues = BTreeSet::from_iter(deleted.filter_map(|node| parent_of(node.path)));
        let mut shrunk = BTreeSet::new();
        for call in &activity.calls {
            let host = activity.sessions[&call.session].host;
            if let Op::GetChildren { path, .. } = call.request
                && !activity.had_time_to_restore(host, Time::ZERO)
            {
                queues.insert(path);
            }
            for effect in remaining_nodes(activity, call) {
                // The servers remove containers and TTL nodes, possibly after the run.
                if let TxnKind::Create {
                    path,
                    life: Life::Unbound,
                    ..
                } = effect
                    && let Some((parent, (_, name))) = parent_of(path).zip(path.rsplit_once('/'))
                {
                    let size = nodes
                        .parents
                        .entry(parent)
                        .or_default()
                        .record_write(call.at, host);
                    size.children.add(call.at, 1);
                    // A reply has a 4-byte length before each name.
                    size.bytes.add(call.at, 4 + name.len() as u64);
                }
            }
            for (_, effect) in call.effects() {
                if let TxnKind::SetData { path, data } = effect {
                    let size = nodes
                        .data
                        .entry(path)
                        .or_default()
                        .record_write(call.at, host);
                    let bytes = data.as_ref().map_or(0, |it| it.len() as u64);
                    if bytes < size.bytes.last() / 2 {
                        shrunk.insert(&**path);
                    }
                    size.bytes.set(call.at, bytes);
                }
            }
        }
        nodes.parents.retain(|path, _| !queues.contains(path));
        nodes.data.retain(|path, _| !shrunk.contains(path));
        nodes
    }

    /// Describes the nodes that grow until `end`, each for its last writer.
    fn growing(&self, end: Time, limit: (&str, u64)) -> Vec<Misuse<'a>> {
        let misuse = |path, size: &Size, message| Misuse {
            host: size.host,
            at: end,
            path,
            message,
        };
        let parents = self.parents.iter().filter_map(|(path, size)| {
            let period = (size.since?, end);
            let children = Growth::of(&size.children, period, ITEMS_MIN)?;
            let list = Growth::of(&size.bytes, period, 0).map(|it| it.forecast(limit));
            let message = format!(
                "adds children to {} throughout the run, and none is ever deleted: the list has \
                 {}, gains {} per minute{}",
                quoted(path),
                grouped(children.last),
                children.per_minute(),
                list.unwrap_or_default()
            );
            Some(misuse(*path, size, message))
        });
        let data = self.data.iter().filter_map(|(path, size)| {
            let growth = Growth::of(&size.bytes, (size.since?, end), BYTES_MIN)?;
            let message = format!(
                "enlarges {} throughout the run: its data has {} bytes, gains {} per minute{}",
                quoted(path),
                grouped(growth.last),
                growth.per_minute(),
                growth.forecast(limit)
            );
            Some(misuse(*path, size, message))
        });
        parents.chain(data).collect()
    }
}
