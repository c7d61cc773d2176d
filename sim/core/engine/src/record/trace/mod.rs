//! The trace of a run: always a hash, and readable lines on request.
//!
//! The hash covers the time, process, kind and payload of every input and effect, in the encoding
//! of `encode.rs`. Two runs with the same hash behaved identically. The lines help to find the
//! first event in which two runs differ, or the cause of a violation.
//!
//! Encoded events accumulate in a buffer. When the buffer is full, its contents are replaced by
//! their hash, and later events are appended to that hash.

mod encode;
mod render;
#[cfg(test)]
pub(crate) mod test_support;

use crate::environment::external::ProgramEvent;
use crate::spec::Action;
use crate::spec::limits::{Capture, TRACE_CHECKPOINT_EVENTS};
use encode::Encode;
pub use render::program_event as describe_program_event;
pub(crate) use render::{describe_message, describe_notification};
use std::collections::VecDeque;
use xxhash_rust::xxh3::xxh3_64;
use zabsim_types::visible::shown;
use zabsim_types::{ClaimEvent, Time, Zxid};

/// The process in which an event occurred.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Actor {
    /// The simulator itself, for faults and phases.
    Simulator,
    /// The server with this ID.
    Server(u8),
    /// The client with this ID.
    Client(u32),
    /// The unmodified program with this ID.
    Program(u32),
}

impl std::fmt::Display for Actor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Actor::Simulator => write!(f, "--"),
            Actor::Server(id) => write!(f, "s{id}"),
            Actor::Client(id) => write!(f, "c{id}"),
            Actor::Program(id) => write!(f, "p{id}"),
        }
    }
}

/// An event in the trace.
#[derive(Debug)]
pub enum Entry<'a> {
    /// A server receives an input.
    ServerInput(&'a zabsim_server::Input),
    /// A server's effect is performed.
    ServerEffect(&'a zabsim_server::Effect),
    /// A client's session receives an input.
    ClientInput(&'a zabsim_client::Input),
    /// A session's effect is performed.
    ClientEffect(&'a zabsim_client::Effect),
    /// A client program issues a command that does not go to its session.
    Command(&'a zabsim_client::Command),
    /// A client program wakes from the sleep with this ID.
    Woken(u64),
    /// A process starts, crashes, pauses or resumes.
    Process(ProcessEvent),
    /// A fault is injected or ends.
    Fault {
        /// The fault's label.
        label: &'a str,
        /// The fault's action.
        action: &'a Action,
        /// Whether the fault was injected or ended.
        stage: FaultStage,
        /// A description for readers, which is not hashed. The fault's effects appear in later
        /// events.
        text: &'a str,
    },
    /// An event of an unmodified program, other than its traffic with servers.
    Program(&'a ProgramEvent),
    /// A claim (a statement of holding a resource, such as a lock) is made or released.
    Claim(&'a ClaimEvent),
    /// A real server sends bytes to another server or receives some.
    Bytes {
        /// The connection's link number.
        link: u32,
        /// Whether the bytes are sent rather than received.
        is_sent: bool,
        /// The transferred bytes.
        bytes: &'a [u8],
    },
    /// A ZooKeeper packet that was parsed from the bytes between real servers.
    Packet {
        /// The connection's link number.
        link: u32,
        /// The server at the other end.
        peer: zabsim_types::ServerId,
        /// Whether the packet is sent rather than received.
        is_sent: bool,
        /// The packet type.
        name: &'static str,
        /// The packet's zxid.
        zxid: Zxid,
    },
}

/// A change in the state of a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProcessEvent {
    /// The process starts.
    Starts,
    /// The process crashes or is killed.
    Crashes,
    /// The process is paused.
    Pauses,
    /// The process resumes after a pause.
    Resumes,
}

impl ProcessEvent {
    /// Returns the verb that describes the event.
    pub(crate) const fn verb(self) -> &'static str {
        match self {
            ProcessEvent::Starts => "starts",
            ProcessEvent::Crashes => "crashes",
            ProcessEvent::Pauses => "pauses",
            ProcessEvent::Resumes => "resumes",
        }
    }
}

/// The start or end of a fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(
    missing_docs,
    reason = "each variant's documentation covers its fields"
)]
pub enum FaultStage {
    /// The fault was injected. `now` counts the effects that were applied immediately, `later`
    /// those that were deferred until a server crashes, and `refused` those that were refused.
    Applied { now: u32, later: u32, refused: u32 },
    /// The fault was undone.
    Over,
}

impl Entry<'_> {
    /// Returns the entry's tag in the hashed encoding.
    #[inline]
    fn tag(&self) -> u8 {
        match self {
            Entry::ServerInput(_) => 0,
            Entry::ServerEffect(_) => 1,
            Entry::ClientInput(_) => 2,
            Entry::ClientEffect(_) => 3,
            Entry::Command(_) => 4,
            Entry::Woken(_) => 5,
            Entry::Process(_) => 6,
            Entry::Fault { .. } => 7,
            Entry::Program(_) => 8,
            Entry::Claim(_) => 9,
            Entry::Bytes { .. } => 10,
            Entry::Packet { .. } => 11,
        }
    }
}

/// A line of a readable trace.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TraceLine {
    /// The virtual time of the event.
    pub at: Time,
    /// The process, such as `s1` or `c2`, or `--` for the simulator.
    pub who: String,
    /// A description of the event.
    pub what: String,
}

impl std::fmt::Display for TraceLine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{:>4}.{:06} {:<3} {}",
            self.at.0 / 1_000_000,
            self.at.0 % 1_000_000,
            self.who,
            self.what
        )
    }
}

/// The trace of a run.
#[derive(Debug)]
pub struct Trace {
    /// The running hash in the first eight bytes, followed by encodings that are not hashed yet.
    buffer: Vec<u8>,
    /// The number of events so far.
    events: u64,
    /// The readable lines, or `None` if only the hash is computed.
    lines: Option<VecDeque<TraceLine>>,
    /// Which lines to keep.
    pub capture: Capture,
}

/// The buffer is hashed when it reaches this many bytes.
const BUFFER_BYTES: usize = 8 * 1024;

impl Trace {
    /// Creates an empty trace. If `keep` is set, it also keeps readable lines.
    pub(crate) fn new(keep: bool) -> Trace {
        let mut buffer = Vec::with_capacity(BUFFER_BYTES * 2);
        0u64.encode(&mut buffer);
        Trace {
            buffer,
            events: 0,
            lines: keep.then(VecDeque::new),
            capture: Capture::default(),
        }
    }

    /// Adds an event. Inlining removes the `match`, because each caller passes one kind of entry.
    #[inline(always)]
    pub(crate) fn record(&mut self, at: Time, actor: Actor, entry: &Entry<'_>) {
        self.events += 1;
        let out = &mut self.buffer;
        out.extend_from_slice(&event_header(at, actor, entry.tag()));
        match entry {
            Entry::ServerInput(input) => input.encode(out),
            Entry::ServerEffect(effect) => effect.encode(out),
            Entry::ClientInput(input) => input.encode(out),
            Entry::ClientEffect(effect) => effect.encode(out),
            Entry::Command(command) => command.encode(out),
            Entry::Woken(sleeper) => sleeper.encode(out),
            Entry::Process(what) => what.encode(out),
            Entry::Claim(claim) => claim.encode(out),
            Entry::Fault {
                label,
                action,
                stage,
                text: _,
            } => {
                label.encode(out);
                action.encode(out);
                stage.encode(out);
            }
            Entry::Program(event) => event.encode(out),
            Entry::Bytes {
                link,
                is_sent,
                bytes,
            } => {
                link.encode(out);
                is_sent.encode(out);
                bytes.encode(out);
            }
            Entry::Packet {
                link,
                is_sent,
                peer: _,
                name,
                zxid,
            } => {
                link.encode(out);
                is_sent.encode(out);
                name.encode(out);
                zxid.encode(out);
            }
        }
        if out.len() >= BUFFER_BYTES {
            self.hash_buffer();
        }
        if self.lines.is_some() {
            self.keep_line(at, actor, entry);
        }
    }

    /// Appends the readable line of an event, within the limits of `capture`. Also records the
    /// periodic hash checkpoints.
    #[cold]
    #[inline(never)]
    fn keep_line(&mut self, at: Time, actor: Actor, entry: &Entry<'_>) {
        let (Some(lines), capture) = (&mut self.lines, &self.capture) else {
            return;
        };
        if self.events.is_multiple_of(TRACE_CHECKPOINT_EVENTS) {
            let hash = xxh3_64(&self.buffer);
            capture.update(|captured| captured.trace_checkpoints.push(hash));
        }
        if self.events > capture.trace_end {
            return;
        }
        lines.push_back(TraceLine {
            at,
            who: actor.to_string(),
            what: shown(&render::describe(entry).replace('\n', "\\n")),
        });
        if lines.len() > capture.trace_lines_max {
            lines.pop_front();
            capture.update(|captured| captured.trace_lines_skipped += 1);
        }
    }

    /// Replaces the buffer's contents with their hash.
    #[cold]
    fn hash_buffer(&mut self) {
        #[cfg(test)]
        test_support::record_hashed(&self.buffer);
        let hash = xxh3_64(&self.buffer);
        self.buffer.clear();
        hash.encode(&mut self.buffer);
    }

    /// Returns the number of events so far.
    pub(crate) fn events(&self) -> u64 {
        self.events
    }

    /// Returns a hash of the events so far. It differs from the hash that `finish` would return.
    pub fn hash_so_far(&self) -> u64 {
        xxh3_64(&self.buffer)
    }

    /// Returns the trace hash, and the lines if they were kept.
    pub(crate) fn finish(mut self) -> (u64, Option<Vec<TraceLine>>) {
        self.events.encode(&mut self.buffer);
        (xxh3_64(&self.buffer), self.lines.map(Vec::from))
    }
}

/// Encodes the time, process and tag that start every event, so that they are appended in one copy.
#[inline]
fn event_header(at: Time, actor: Actor, tag: u8) -> [u8; 14] {
    let (kind, number) = match actor {
        Actor::Simulator => (0, 0),
        Actor::Server(id) => (1, u32::from(id)),
        Actor::Client(id) => (2, id),
        Actor::Program(id) => (3, id),
    };
    let mut head = [0; 14];
    head[..8].copy_from_slice(&at.0.to_le_bytes());
    head[8] = kind;
    head[9..13].copy_from_slice(&number.to_le_bytes());
    head[13] = tag;
    head
}

#[cfg(test)]
mod tests {
    use super::*;
    use ProcessEvent::{Crashes, Starts};

    fn hash_of(events: &[(u64, Actor, ProcessEvent)]) -> u64 {
        let mut trace = Trace::new(false);
        for (at, actor, what) in events {
            trace.record(Time(*at), *actor, &Entry::Process(*what));
        }
        assert_eq!(trace.events(), events.len() as u64);
        trace.finish().0
    }

    #[test]
    fn the_hash_covers_time_process_payload_and_order() {
        let (s1, s2, c1) = (Actor::Server(1), Actor::Server(2), Actor::Client(1));
        let base = hash_of(&[(1, s1, Starts), (2, s2, Starts)]);
        assert_eq!(base, hash_of(&[(1, s1, Starts), (2, s2, Starts)]));
        for other in [
            &[(2, s1, Starts), (2, s2, Starts)][..],
            &[(1, c1, Starts), (2, s2, Starts)],
            &[(1, s1, Starts), (2, s2, Crashes)],
            &[(2, s2, Starts), (1, s1, Starts)],
            &[(1, s1, Starts)],
        ] {
            assert_ne!(base, hash_of(other), "{other:?}");
        }
    }

    #[test]
    fn a_long_trace_hashes_its_first_event_too() {
        let long = |first| {
            let mut events = vec![(first, Actor::Simulator, Starts)];
            events.extend((0..10_000).map(|at| (at, Actor::Server(1), Starts)));
            hash_of(&events)
        };
        assert_eq!(long(0), long(0));
        assert_ne!(long(0), long(1));
    }

    #[test]
    fn a_faults_action_is_hashed_but_not_its_text() {
        let hash = |label, text, stage| {
            let mut trace = Trace::new(false);
            let action = &Action::Heal;
            let fault = Entry::Fault {
                label,
                action,
                stage,
                text,
            };
            trace.record(Time(1), Actor::Simulator, &fault);
            trace.finish().0
        };
        let applied = |now| FaultStage::Applied {
            now,
            later: 0,
            refused: 0,
        };
        let base = hash("split", "cuts s1 | s2", applied(1));
        assert_eq!(base, hash("split", "separates s1 from s2", applied(1)));
        assert_ne!(base, hash("other", "cuts s1 | s2", applied(1)));
        assert_ne!(base, hash("split", "cuts s1 | s2", applied(2)));
        assert_ne!(base, hash("split", "cuts s1 | s2", FaultStage::Over));
    }

    #[test]
    fn lines_are_kept_on_request() {
        let mut trace = Trace::new(true);
        let sent = zabsim_server::Effect::Zab(zab::Effect::Send {
            link: zab::LinkId(4),
            message: zab::Message::Commit {
                zxid: zab::Zxid::new(zab::Epoch(1), 7),
            },
        });
        trace.record(
            Time(1_500_000),
            Actor::Server(2),
            &Entry::ServerEffect(&sent),
        );
        trace.record(
            Time(2_000_001),
            Actor::Simulator,
            &Entry::Fault {
                label: "split",
                action: &Action::Heal,
                stage: FaultStage::Over,
                text: "cuts s1 | s2",
            },
        );
        let lines = trace.finish().1.unwrap_or_default();
        let text: Vec<String> = lines.iter().map(TraceLine::to_string).collect();
        assert_eq!(
            text,
            [
                "   1.500000 s2  → l4 COMMIT ⟨1,7⟩",
                "   2.000001 --  fault split: cuts s1 | s2",
            ]
        );
    }
}
