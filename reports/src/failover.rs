//! Renders a run's first failover as SVG diagrams, one per ZAB phase.
//!
//! Each server is a horizontal lane, and time runs from left to right. The time axis is nonlinear,
//! so that close events have room for their labels and long waits stay compact.

use crate::leader_terms::{Term, terms};
use crate::server_status::StateCursor;
use crate::visible;
use maud::{Html, html};
use std::collections::BTreeMap;
use zabsim_types::recording::{Lane, Message, OperationOutcome, Recording};
use zabsim_types::{Error, ServerId, Time, error};

/// The phase of a failover that a diagram shows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Scene {
    /// The last write that the old leader commits.
    Write,
    /// The period from the loss of the old leader to the election of a new one.
    Election,
    /// The new leader learns the latest epoch and proposes the next one.
    Discovery,
    /// The followers adopt the new leader's history, and a quorum acknowledges it.
    Synchronization,
    /// The old leader rejoins as a follower.
    Return,
}

impl Scene {
    /// All phases, in chronological order.
    pub const ALL: [Scene; 5] = [
        Scene::Write,
        Scene::Election,
        Scene::Discovery,
        Scene::Synchronization,
        Scene::Return,
    ];

    /// Returns the phase's name in commands and file names.
    pub fn name(self) -> &'static str {
        match self {
            Scene::Write => "write",
            Scene::Election => "election",
            Scene::Discovery => "discovery",
            Scene::Synchronization => "synchronization",
            Scene::Return => "return",
        }
    }

    /// Whether this phase's diagram includes messages of type `kind`.
    fn shows(self, kind: &str) -> bool {
        match self {
            Scene::Write => WRITE_MESSAGES.contains(&kind),
            Scene::Election => kind == "NOTIFICATION",
            Scene::Discovery => kind == "OBSERVERINFO" || DISCOVERY_MESSAGES.contains(&kind),
            Scene::Synchronization => SYNC_MESSAGES.contains(&kind),
            Scene::Return => DISCOVERY_MESSAGES.contains(&kind) || SYNC_MESSAGES.contains(&kind),
        }
    }
}

/// The message types in the diagram of a write. Lowercase names are a client's messages.
const WRITE_MESSAGES: &[&str] = &["request", "REQUEST", "PROPOSAL", "ACK", "COMMIT", "reply"];

/// The message types with which a new leader and its followers agree on the next epoch.
const DISCOVERY_MESSAGES: &[&str] = &["FOLLOWERINFO", "LEADERINFO", "ACKEPOCH"];

/// The message types with which a leader brings a follower up to date.
const SYNC_MESSAGES: &[&str] = &[
    "DIFF",
    "TRUNC",
    "SNAP",
    "PROPOSAL",
    "COMMIT",
    "NEWLEADER",
    "ACKNEWLEADER",
    "UPTODATE",
];

/// Renders one phase of the first failover. Fails if the run has no failover or lacks that phase.
pub fn render_failover(recording: &Recording, scene: Scene) -> Result<String, Error> {
    let terms = terms(recording);
    let failover = terms.windows(2).find_map(|pair| match pair {
        [old, new] if old.server != new.server => Some((old, new, old.until?)),
        _ => None,
    });
    let (old, new, lost_at) = failover.ok_or("this run has no failover")?;
    let diagram = match scene {
        Scene::Write => last_write_diagram(recording, old, lost_at),
        Scene::Election | Scene::Discovery | Scene::Synchronization => {
            let elected = recording.roles.iter().find(|role| {
                role.server == new.server && role.at >= lost_at && role.state == "leading"
            });
            let elected = elected.map_or(new.since, |role| role.at);
            let (from, until) = match scene {
                Scene::Election => (lost_at, elected),
                _ => (elected, new.since),
            };
            Some(Diagram::new(recording, scene, from, until, None))
        }
        Scene::Return => rejoin_diagram(recording, old, new, lost_at),
    };
    let diagram = diagram.filter(|diagram| !diagram.arrows.is_empty());
    let diagram = diagram.ok_or_else(|| error!("this run has no {} to show", scene.name()))?;
    Ok(diagram.svg().into_string())
}

/// Builds the diagram of the last write that completed before the old leader's term ended at
/// `lost_at`. Returns `None` if there is no such write.
fn last_write_diagram<'a>(
    recording: &'a Recording,
    old: &Term,
    lost_at: Time,
) -> Option<Diagram<'a>> {
    let mut operations = recording.operations.iter().rev();
    let write = operations.find(|operation| {
        operation.kind.is_update()
            && operation.outcome == OperationOutcome::Ok
            && operation.since >= old.since
            && operation.until.is_some_and(|until| until < lost_at)
    })?;
    let commit_received = recording.messages.iter().filter(|message| {
        message.kind == "COMMIT" && message.zxid == write.zxid && message.sent_at < lost_at
    });
    let commit_received = commit_received
        .filter_map(|message| message.received_at)
        .max();
    let until = write.until.max(commit_received)?;
    let client = Lane::Client(write.client);
    Some(Diagram::new(
        recording,
        Scene::Write,
        write.since,
        until,
        Some(client),
    ))
}

/// Builds the diagram from the old leader's FOLLOWERINFO until it is synchronized. Returns `None`
/// if it never rejoins.
fn rejoin_diagram<'a>(
    recording: &'a Recording,
    old: &Term,
    new: &Term,
    lost_at: Time,
) -> Option<Diagram<'a>> {
    let (old, new) = (Lane::Server(old.server), Lane::Server(new.server));
    let follower_info = recording.messages.iter().find(|message| {
        message.kind == "FOLLOWERINFO"
            && (message.from, message.to) == (old, new)
            && message.sent_at > lost_at
    })?;
    let follows = recording.roles.iter().find(|role| {
        Lane::Server(role.server) == old
            && role.at > follower_info.sent_at
            && role.phase == "broadcast"
    })?;
    let mut diagram = Diagram::new(
        recording,
        Scene::Return,
        follower_info.sent_at,
        follows.at,
        None,
    );
    (diagram.arrows).retain(|arrow| [arrow.message.from, arrow.message.to].contains(&old));
    Some(diagram)
}

/// The width of a diagram. All dimensions are in pixels.
const WIDTH: f64 = 860.0;
const LEFT_MARGIN: f64 = 58.0;
const RIGHT_MARGIN: f64 = 22.0;
const TOP_MARGIN: f64 = 30.0;
const LANE_HEIGHT: f64 = 96.0;

/// Estimates the maximum width of `text` in pixels, for any font.
fn text_width(text: &str) -> f64 {
    let char_width = |c: char| if c.is_ascii_uppercase() { 8.4 } else { 6.6 };
    text.chars().map(char_width).sum()
}

/// The lanes, time range and messages of one diagram.
struct Diagram<'a> {
    recording: &'a Recording,
    lanes: Vec<Lane>,
    from: Time,
    until: Time,
    arrows: Vec<Arrow<'a>>,
}

/// A message with its displayed send and receive times.
struct Arrow<'a> {
    message: &'a Message,
    sent: Time,
    received: Time,
}

/// Returns an arrow for each delivered message. Messages that a process sends or receives at the
/// same time are offset by 1 µs each, so that their arrows do not overlap.
fn staggered<'a>(messages: impl Iterator<Item = &'a Message>) -> Vec<Arrow<'a>> {
    let mut arrows: Vec<Arrow<'a>> = Vec::new();
    for message in messages {
        // Omit messages that never arrived.
        let Some(received) = message.received_at else {
            continue;
        };
        let simultaneous = |time: fn(&Message) -> Option<Time>, lane_of: fn(&Message) -> Lane| {
            let others = arrows.iter().filter(|other| {
                time(other.message) == time(message) && lane_of(other.message) == lane_of(message)
            });
            others.count() as u64
        };
        let sent = message
            .sent_at
            .plus(simultaneous(|m| Some(m.sent_at), |m| m.from));
        let received = received.plus(simultaneous(|m| m.received_at, |m| m.to));
        arrows.push(Arrow {
            message,
            sent,
            received,
        });
    }
    arrows
}

/// Whether the sender of `message` was a follower when it sent it.
fn is_from_follower(recording: &Recording, message: &Message) -> bool {
    let mut roles = recording.roles.iter().rev();
    let role =
        roles.find(|role| Lane::Server(role.server) == message.from && role.at <= message.sent_at);
    role.is_some_and(|role| role.state == "following")
}

/// The area that a label occupies, in pixels.
#[derive(Clone, Copy)]
struct LabelBox {
    center_x: f64,
    baseline_y: f64,
    half_width: f64,
}

/// A stretch of a server's lane in which the server stays in one state.
struct StateBar {
    state_name: String,
    epoch: u32,
    start_x: f64,
}

impl<'a> Diagram<'a> {
    /// Builds a diagram of the messages of `scene` that were sent between `from` and `until`. If
    /// `client` is given, it gets a lane above the servers.
    fn new(
        recording: &'a Recording,
        scene: Scene,
        from: Time,
        until: Time,
        client: Option<Lane>,
    ) -> Diagram<'a> {
        let servers = (1..=recording.servers).map(|id| Lane::Server(ServerId(id)));
        let lanes: Vec<Lane> = client.into_iter().chain(servers).collect();
        let messages = recording.messages.iter().filter(|message| {
            (from..=until).contains(&message.sent_at)
                && scene.shows(&message.kind)
                && lanes.contains(&message.from)
                && lanes.contains(&message.to)
                // Omit the old vote that a follower repeats until it detects the leader's failure.
                && !(scene == Scene::Election && is_from_follower(recording, message))
        });
        let arrows = staggered(messages);
        // An election starts at the loss of the leader, and other phases at their first message.
        let first = arrows.iter().map(|arrow| arrow.sent).min();
        let from = match scene {
            Scene::Election => from,
            _ => first.unwrap_or(from),
        };
        Diagram {
            recording,
            from,
            until,
            arrows,
            lanes,
        }
    }

    /// Returns the x coordinate of each event time.
    fn positions(&self) -> BTreeMap<Time, f64> {
        let shown = |at: &Time| (self.from..=self.until).contains(at);
        let liveness_spans = self.recording.lives.iter();
        let liveness_spans = liveness_spans.filter(|liveness| self.lanes.contains(&liveness.lane));
        let roles = self.recording.roles.iter().map(|role| role.at);
        let arrow = self.arrows.iter();
        let arrow = arrow.flat_map(|arrow| [arrow.sent, arrow.received]);
        let mut times: Vec<Time> = (liveness_spans
            .map(|liveness| liveness.at)
            .chain(roles)
            .filter(shown))
        .chain(arrow)
        .chain([self.from, self.until])
        .collect();
        times.sort_unstable();
        times.dedup();
        // Gaps grow logarithmically with the time between events.
        let gap = |since: Time, until: Time| 1.0 + (1.0 + until.since(since) as f64 / 50.0).ln();
        let gaps = times.windows(2).map(|pair| gap(pair[0], pair[1]));
        let total_gap: f64 = gaps.clone().sum::<f64>().max(1.0);
        let available_width = WIDTH - LEFT_MARGIN - RIGHT_MARGIN - 40.0;
        let mut x = LEFT_MARGIN + 12.0;
        let mut positions = BTreeMap::new();
        let gaps = gaps
            .map(|gap| gap / total_gap * available_width)
            .chain([0.0]);
        for (at, gap) in times.iter().zip(gaps) {
            positions.insert(*at, x);
            x += gap;
        }
        positions
    }

    /// Returns the y coordinate of a lane's center.
    fn lane_y(&self, lane: Lane) -> f64 {
        let index = self.lanes.iter().position(|other| *other == lane);
        TOP_MARGIN + LANE_HEIGHT * (index.unwrap_or(0) as f64 + 0.5)
    }

    fn svg(&self) -> Html {
        let positions = self.positions();
        let height = TOP_MARGIN + LANE_HEIGHT * self.lanes.len() as f64;
        let x = |at: Time| {
            let previous = positions.range(..=at).next_back();
            previous.map_or(LEFT_MARGIN, |(_, x)| *x)
        };
        let mut labels = Vec::new();
        let lanes: Vec<Html> = (self.lanes.iter())
            .map(|lane| self.render_lane(*lane, &positions, &mut labels))
            .collect();
        let arrows: Vec<Html> = (self.arrows.iter())
            .map(|arrow| self.render_arrow(arrow, &x, &mut labels))
            .collect();
        html! {
            svg xmlns="http://www.w3.org/2000/svg" viewBox=(format!("0 0 {WIDTH} {height}")) role="img" data-generator="zabsim" {
                style { (Html::from_already_escaped_const(STYLE)) }
                rect.sheet x="0" y="0" width=(WIDTH) height=(height) rx="6" {}
                (self.render_time_axis(&positions, height))
                @for (lane, rendered_lane) in self.lanes.iter().zip(&lanes) {
                    text.name x="12" y=(coordinate(self.lane_y(*lane) + 4.0)) { (lane) }
                    (rendered_lane)
                }
                @for arrow in &arrows { (arrow) }
            }
        }
    }

    /// Renders the time axis, skipping labels that would overlap.
    fn render_time_axis(&self, positions: &BTreeMap<Time, f64>, height: f64) -> Html {
        let (mut next_free_x, mut last) = (0.0, String::new());
        let shown = positions.iter().filter_map(|(at, x)| {
            let text = at.to_string();
            let is_shown = *x >= next_free_x && text != last;
            is_shown.then(|| {
                next_free_x = x + text_width(&text) + 12.0;
                last.clone_from(&text);
                (text, *x)
            })
        });
        html! {
            @for (at, x) in shown {
                line.tick x1=(coordinate(x)) x2=(coordinate(x)) y1="22" y2=(coordinate(height - 6.0)) {}
                text.time x=(coordinate(x)) y="15" { (at) }
            }
        }
    }

    /// Renders a lane: a server's successive states, or a plain line for a client. Adds its
    /// captions to `labels`, so that message labels can avoid them.
    fn render_lane(
        &self,
        lane: Lane,
        positions: &BTreeMap<Time, f64>,
        labels: &mut Vec<LabelBox>,
    ) -> Html {
        let (y, end) = (self.lane_y(lane), WIDTH - RIGHT_MARGIN);
        let Lane::Server(server) = lane else {
            return html! { line.client x1=(coordinate(LEFT_MARGIN)) x2=(coordinate(end)) y1=(coordinate(y)) y2=(coordinate(y)) {} };
        };
        let mut cursor = StateCursor::new(self.recording);
        let mut bars: Vec<StateBar> = Vec::new();
        for (at, x) in positions {
            cursor.advance_to(*at);
            let Some(status) = cursor.servers.get(&server) else {
                continue;
            };
            let epoch = status.role.map_or(0, |role| role.epoch);
            let state_name = status.state_name();
            let is_same = bars.last().is_some_and(|last| {
                last.state_name == state_name && (last.epoch == epoch || state_name != "leading")
            });
            if !is_same {
                bars.push(StateBar {
                    state_name: state_name.to_string(),
                    epoch,
                    start_x: *x,
                });
            }
        }
        let ends = bars.iter().skip(1).map(|bar| bar.start_x).chain([end]);
        let ends: Vec<f64> = ends.collect();
        let mut rendered_bars = Vec::new();
        for (index, (bar, end)) in bars.iter().zip(ends).enumerate() {
            let StateBar {
                state_name,
                epoch,
                start_x,
            } = bar;
            let from = if index == 0 { LEFT_MARGIN } else { *start_x };
            let caption = match state_name.as_str() {
                "leading" => format!("leads epoch {epoch}"),
                "elected" => "is elected".to_string(),
                "following" => "follows".to_string(),
                "joining" => "joins".to_string(),
                "looking" => "looks for a leader".to_string(),
                "starting" => "reads its disk".to_string(),
                other => format!("is {other}"),
            };
            // The label goes inside a leader's bar, and below any other bar.
            let caption_offset = match state_name.as_str() {
                "leading" => 4.0,
                "elected" => 24.0,
                _ => 18.0,
            };
            let caption_width = text_width(&caption);
            let fits = caption_width < end - from - 8.0;
            if fits {
                labels.push(LabelBox {
                    center_x: from + 8.0 + caption_width / 2.0,
                    baseline_y: y + caption_offset,
                    half_width: caption_width / 2.0,
                });
            }
            rendered_bars.push(html! {
                line class=(state_name) x1=(coordinate(from)) x2=(coordinate(end)) y1=(coordinate(y)) y2=(coordinate(y)) {}
                @if state_name == "down" && index > 0 {
                    path.death d=(format!("M{0} {1}l10 10m0 -10l-10 10", coordinate(start_x - 5.0), coordinate(y - 5.0))) {}
                }
                @if fits {
                    text class=(format!("does {state_name}-word")) x=(coordinate(from + 8.0)) y=(coordinate(y + caption_offset)) { (caption) }
                }
            });
        }
        html! { @for bar in &rendered_bars { (bar) } }
    }

    /// Renders a message arrow. Places its label where it overlaps the lanes and the existing
    /// `labels` least, and adds it to `labels`.
    fn render_arrow(
        &self,
        arrow: &Arrow<'_>,
        x: &dyn Fn(Time) -> f64,
        labels: &mut Vec<LabelBox>,
    ) -> Html {
        let message = arrow.message;
        let (from, to) = (self.lane_y(message.from), self.lane_y(message.to));
        let direction = (to - from).signum();
        let (x1, y1) = (x(arrow.sent), from + direction * 11.0);
        let (x2, y2) = (x(arrow.received), to - direction * 11.0);
        let name = message_label(message);
        let half_width = text_width(&name) / 2.0;
        let label_at = |fraction: f64| {
            let (x, y) = (x1 + (x2 - x1) * fraction, y1 + (y2 - y1) * fraction);
            LabelBox {
                center_x: x.clamp(LEFT_MARGIN + half_width, WIDTH - RIGHT_MARGIN - half_width),
                baseline_y: y + 4.0,
                half_width,
            }
        };
        let overlap_cost = |label: &LabelBox| {
            let others = labels.iter().filter(|other| {
                let min_distance = label.half_width + other.half_width + 4.0;
                (label.baseline_y - other.baseline_y).abs() < 13.0
                    && (label.center_x - other.center_x).abs() < min_distance
            });
            let center_y = label.baseline_y - 4.0;
            let lanes = self.lanes.iter();
            let lanes = lanes.filter(|lane| (self.lane_y(**lane) - center_y).abs() < 16.0);
            others.count() * 3 + lanes.count() * 2
        };
        // The candidate positions are fractions of the arrow's length, from its middle outward.
        let candidates = [0.5, 0.38, 0.62, 0.26, 0.74, 0.16, 0.84].map(label_at);
        let label = candidates
            .into_iter()
            .min_by_key(overlap_cost)
            .unwrap_or(label_at(0.5));
        labels.push(label);
        let (angle, head_length) = ((y2 - y1).atan2(x2 - x1), 8.0);
        let arrowhead_corner = |side: f64| {
            let corner_angle = angle + side;
            format!(
                "L{} {}",
                coordinate(x2 - head_length * corner_angle.cos()),
                coordinate(y2 - head_length * corner_angle.sin())
            )
        };
        html! {
            path.said d=(format!("M{0} {1}L{2} {3}{4}M{2} {3}{5}", coordinate(x1), coordinate(y1), coordinate(x2), coordinate(y2), arrowhead_corner(0.4), arrowhead_corner(-0.4))) {}
            text.label x=(coordinate(label.center_x)) y=(coordinate(label.baseline_y)) { (visible(&name)) }
        }
    }
}

/// Returns a message's label, including its vote, epoch or zxid where relevant.
fn message_label(message: &Message) -> String {
    let kind = message.kind.as_ref();
    match (kind, message.zxid) {
        ("NOTIFICATION", _) => {
            let vote = message.text.strip_prefix("vote (").unwrap_or_default();
            let vote: Vec<&str> = vote.split(' ').take(2).collect();
            format!("votes for {}", vote.join(" "))
        }
        ("FOLLOWERINFO" | "LEADERINFO", _) => {
            format!("{kind} {}", message.text.replacen('e', "epoch ", 1))
        }
        ("PROPOSAL" | "ACK" | "COMMIT" | "ACKEPOCH", Some(zxid)) => format!("{kind} {zxid}"),
        _ => kind.to_string(),
    }
}

/// Formats an SVG coordinate with at most one decimal.
fn coordinate(number: f64) -> String {
    format!("{:.1}", number).trim_end_matches(".0").to_string()
}

/// The light and dark themes. States differ in shape as well as color.
const STYLE: &str = "\
text{font:12px system-ui,'Noto Sans','DejaVu Sans',sans-serif;fill:#1f2328}\
.sheet{fill:#fff;stroke:#dedad2}.name{font-weight:600;font-size:13px}.time{fill:#5c6370;font-size:11px;text-anchor:middle}\
.tick{stroke:#dedad2}.does{fill:#5c6370;paint-order:stroke;stroke:#fff;stroke-width:4px}.label{text-anchor:middle;paint-order:stroke;stroke:#fff;stroke-width:4px;fill:#8a3b00}\
.leading,.elected{stroke:#0067a3;stroke-width:20}.following,.joining{stroke:#0067a3;stroke-width:6;opacity:.55}\
.elected,.joining{stroke-dasharray:5 3}.looking{stroke:#8a8780;stroke-width:3;stroke-dasharray:3 4}\
.client{stroke:#a09d96;stroke-width:2}.leading-word{fill:#fff;font-weight:600;stroke:none}\
.said,.death{fill:none;stroke:#b84300;stroke-width:1.4}.death{stroke-width:2.4}\
@media(prefers-color-scheme:dark){text{fill:#e6e4df}.sheet{fill:#1b1e22;stroke:#34383e}.time,.does{fill:#a2a6ad}.tick{stroke:#34383e}\
.label,.does{stroke:#1b1e22}.label{fill:#ff9359}.leading,.elected,.following,.joining{stroke:#6cb8ea}.leading-word{fill:#15171a;stroke:none}\
.said,.death{stroke:#ff9359}}";
