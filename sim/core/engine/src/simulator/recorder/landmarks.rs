//! Collects a run's landmarks for a guided campaign. A *site* is a kind of event, a *state* is a
//! site in a context, and a [`Landmark`] is the first occurrence of a state. Collecting never
//! changes the run.
//!
//! Sites and states omit IDs, zxids and counts, so that runs with different ensembles share them.
//! An event has up to three states, one for each of these contexts:
//!
//! - the roles of the other servers, as a set, and how far this server lags
//! - the server's last disk operation before its latest crash, because the damage shows only later
//! - the previous *notable* event of the same process, so that pairs of such events count
//!
//! A server's notable events are its coverage marks and its notes other than [`ROUTINE_NOTES`]. A
//! client's notable events are its requests with an unknown outcome.

use super::disk_step::DiskStep;
use crate::environment::server_process::ServerProcess;
use crate::faults::{EventKind, file_prefix};
use crate::simulator::Observer;
use crate::simulator::faults::Faults;
use crate::simulator::recorder::Recorder;
use crate::simulator::servers::Servers;
use crate::spec::limits::{LANDMARKS_MAX, Landmark, LandmarkEvent, Process};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64_with_seed;
use zab::{PeerState, Phase};
use zabsim_collections::{Lookup, LookupSet};
use zabsim_types::{HistoryKind, ServerId, Time};

/// The notes that a server emits for every transaction. They would hide the previous notable event.
const ROUTINE_NOTES: [&str; 4] = ["proposed", "logged", "committed", "applied"];

/// The number of words of a line that determine its [`template`].
const TEMPLATE_WORDS: usize = 32;

/// The number of a client's later events that have its latest notable event as their context.
const CLIENT_CONTEXT_EVENTS: u8 = 6;

/// The landmarks of a run so far.
#[derive(Default)]
pub(crate) struct Landmarks {
    found: Vec<Landmark>,
    /// The hashes of the states in `found`.
    states: LookupSet<u64>,
    /// The names of the servers' disk steps, by site.
    disk_steps: BTreeMap<u64, String>,
    pasts: Lookup<Process, Past>,
    /// The time of the latest protocol event.
    instant: Time,
    /// The hashes of the protocol events at `instant`, which include their servers.
    events_at_instant: Vec<u64>,
}

/// Hashes of one process's earlier events, which are the context of its later ones. A hash of 0
/// means that no such event has occurred.
#[derive(Default)]
struct Past {
    /// The latest disk operation.
    disk_step: u64,
    /// A server's latest disk operation, with its place in their sequence.
    sequence: DiskStep,
    /// The server's incarnation at its latest event. A different number reveals a restart.
    incarnation: u32,
    /// The value of `disk_step` when the server last crashed.
    crash_step: u64,
    /// The server's latest synchronization: its mode (DIFF, TRUNC or SNAP), and whether
    /// it included proposals. It is reset when the server serves, leads, restarts or contacts
    /// the next leader.
    synchronization: Option<(&'static str, bool)>,
    /// The latest notable event.
    notable: u64,
    /// The number of a client's next events that have `notable` as their context.
    notable_for: u8,
    /// A client's latest request.
    request: u64,
}

impl Past {
    /// Returns the name of the latest disk step of `server`.
    fn step_name(&self, server: &ServerProcess) -> String {
        let role = format!("{:?}, {:?}", server.role.state, server.role.phase).to_lowercase();
        match self.synchronization {
            Some((mode, true)) => format!("{role}, {mode} with proposals: {}", self.sequence),
            Some((mode, false)) => format!("{role}, {mode}: {}", self.sequence),
            None => format!("{role}: {}", self.sequence),
        }
    }

    /// Updates `synchronization` for an event of `server`.
    fn track_synchronization(&mut self, server: &ServerProcess, event: EventKind<'_>) {
        match event {
            EventKind::Receive(mode @ ("DIFF" | "TRUNC" | "SNAP")) => {
                self.synchronization = Some((mode, false));
            }
            EventKind::Receive("PROPOSAL") if self.synchronization.is_some() => {
                self.synchronization = self.synchronization.map(|(mode, _)| (mode, true));
            }
            // With these packets, the server contacts its next leader. The role cannot reveal that
            // step for a real server, whose role stays the same from its election until UPTODATE.
            EventKind::Send("FOLLOWERINFO" | "OBSERVERINFO") => self.synchronization = None,
            _ if server.serves() || server.role.state == PeerState::Leading => {
                self.synchronization = None;
            }
            _ if server.role.phase == Phase::Recovery => self.synchronization = None,
            _ => {}
        }
    }
}

/// An event whose states are ready to be recorded. Fields without a comment are as in [`Landmark`].
struct Occurrence {
    process: Process,
    peer: Option<ServerId>,
    nth: u32,
    site: u64,
    /// The hashes of the contexts that the module's header lists. `None` means that the event has
    /// no state for that context.
    contexts: [Option<u64>; 3],
}

impl Landmarks {
    /// Returns the position of the event with this hash among the equal events at `now`.
    fn count_at_instant(&mut self, now: Time, event: u64) -> u32 {
        if std::mem::replace(&mut self.instant, now) != now {
            self.events_at_instant.clear();
        }
        self.events_at_instant.push(event);
        let equal = self.events_at_instant.iter().filter(|it| **it == event);
        equal.count() as u32
    }
}

impl Servers {
    /// Returns the process on a host. Host IDs number the servers first, and then the programs.
    fn process_on(&self, host: usize) -> Process {
        match self.get(host) {
            Some(server) => Process::Server(server.id),
            None => Process::Program((host - self.len()) as u32),
        }
    }
}

impl Recorder {
    /// Records an event that no event trigger matches, so that a fault can target it only by its
    /// time.
    fn record_timed_landmark(
        &mut self,
        now: Time,
        faults: &Faults,
        process: Process,
        site: u64,
        context: u64,
        event: LandmarkEvent,
    ) {
        let occurrence = Occurrence {
            process,
            peer: None,
            nth: 1,
            site,
            contexts: [Some(context), None, None],
        };
        self.record_landmarks(now, faults, &occurrence, || event.clone());
    }

    /// Adds a landmark for each new state of `occurrence`, if a fault may fire now.
    fn record_landmarks(
        &mut self,
        now: Time,
        faults: &Faults,
        occurrence: &Occurrence,
        event: impl Fn() -> LandmarkEvent,
    ) {
        let (Some(landmarks), Some(origin)) = (&mut self.landmarks, faults.origin()) else {
            return;
        };
        let at_us = now.since(origin);
        if faults.are_healed() || Some(at_us) < self.trace.capture.landmarks_from_us {
            return;
        }
        for (index, context) in (0..).zip(occurrence.contexts) {
            let Some(context) = context else { continue };
            let state = mix(mix(occurrence.site, index), context);
            if landmarks.found.len() < LANDMARKS_MAX && landmarks.states.insert(state) {
                landmarks.found.push(Landmark {
                    site: occurrence.site,
                    state,
                    at_us,
                    events_before: self.trace.events(),
                    process: occurrence.process,
                    peer: occurrence.peer,
                    event: event(),
                    nth: occurrence.nth,
                });
            }
        }
    }
}

impl Observer<'_> {
    /// Stores the landmarks in the run's `Capture`, from which the caller of the run takes them.
    /// Call it at the end of the run.
    pub(crate) fn capture_landmarks(&mut self) {
        let Some(Landmarks {
            mut found,
            disk_steps,
            ..
        }) = self.recorder.landmarks.take().map(|it| *it)
        else {
            return;
        };
        self.recorder.trace.capture.update(|captured| {
            let code = std::mem::take(&mut captured.reached_code).into_iter();
            let code = code.filter_map(|(at, host, site)| self.code_landmark(at, &host, site));
            found.extend(code.take(LANDMARKS_MAX - found.len()));
            found.sort_by_key(|it| it.at_us);
            (captured.landmarks, captured.disk_steps) = (found, disk_steps);
        });
    }

    /// Returns the landmark for the first execution of some code, if a fault could fire then.
    fn code_landmark(&self, at: Time, host: &str, site: u64) -> Option<Landmark> {
        let at_us = at.0.checked_sub(self.faults.origin()?.0)?;
        let period_us = self.recorder.trace.capture.landmarks_from_us?..self.plan.safety_us;
        let servers = self.servers.iter().map(|it| it.id.to_string());
        let mut hosts = servers.chain(
            self.clients
                .programs()
                .iter()
                .map(|program| program.name().to_string()),
        );
        period_us.contains(&at_us).then_some(Landmark {
            site,
            state: site,
            at_us,
            // Hosts run ahead of the simulator, so estimate the number from the time.
            events_before: self.recorder.trace.events().saturating_mul(at.0) / self.now.0.max(1),
            process: self
                .servers
                .process_on(hosts.position(|name| name == host)?),
            peer: None,
            event: LandmarkEvent::Other,
            nth: 1,
        })
    }

    /// Records the states of an event that a fault trigger can match.
    #[inline(never)]
    pub(in crate::simulator) fn observe_protocol_landmark(
        &mut self,
        server: usize,
        peer: Option<ServerId>,
        kind: EventKind<'_>,
    ) {
        let is_aiming = self.hosts.as_ref().is_some_and(|it| it.is_aiming());
        let (Some(landmarks), Some(name)) = (&mut self.recorder.landmarks, event_hash(kind)) else {
            return;
        };
        let own = &self.servers[server];
        let ends = u64::from(own.id.0) << 8 | u64::from(peer.map_or(0, |id| id.0));
        let nth = landmarks.count_at_instant(self.now, mix(name, ends));
        let process = Process::Server(own.id);
        let past = landmarks.pasts.entry(process).or_default();
        if std::mem::replace(&mut past.incarnation, own.incarnation) != own.incarnation {
            past.crash_step = std::mem::take(&mut past.disk_step);
            past.sequence = DiskStep::default();
        }
        past.track_synchronization(own, kind);
        let role = (own.role.state as u64) << 8 | own.role.phase as u64;
        let synchronization = past.synchronization.map_or(0, |(mode, has_proposals)| {
            named(mode, 0) & !1 | u64::from(has_proposals)
        });
        let mut site = mix(mix(name, role), synchronization);
        let mut contexts = [Some(ensemble_context(self.servers, server)), None, None];
        match kind {
            EventKind::Disk { op, file } => {
                site = mix(site, std::mem::replace(&mut past.disk_step, name));
                // A search that aims at programs does not enumerate the servers' disk steps.
                if !is_aiming {
                    past.sequence = past.sequence.then((op, file.map_or("", file_prefix)));
                    site = mix(site, past.sequence.position.into());
                    landmarks
                        .disk_steps
                        .entry(site)
                        .or_insert_with(|| past.step_name(own));
                }
            }
            EventKind::Note(note) if !ROUTINE_NOTES.contains(&note) => {
                contexts[1] = Some(past.crash_step);
                contexts[2] = Some(std::mem::replace(&mut past.notable, name));
            }
            _ => {}
        }
        let occurrence = Occurrence {
            process,
            peer,
            nth,
            site,
            contexts,
        };
        self.recorder
            .record_landmarks(self.now, self.faults, &occurrence, || landmark_event(kind));
    }

    /// Records the states of an event in a client's history.
    #[inline(never)]
    pub(in crate::simulator) fn observe_client_landmark(
        &mut self,
        client: usize,
        kind: &HistoryKind,
    ) {
        let process = match self.clients[client].external.as_ref().map(|it| it.program) {
            Some(Some(program)) => Process::Program(program.0 - 1),
            None if client < self.plan.clients as usize => Process::Client(client as u32 + 1),
            _ => return,
        };
        let Some(landmarks) = &mut self.recorder.landmarks else {
            return;
        };
        let past = landmarks.pasts.entry(process).or_default();
        let (site, is_notable) = match kind {
            HistoryKind::Invoke { request, .. } => {
                let path = request.path().map_or("", |path| &**path);
                let top_level = path.split('/').nth(1).unwrap_or_default();
                past.request = mix(template(top_level.as_bytes()), request.kind() as u64);
                (past.request, false)
            }
            HistoryKind::Ok { .. } => (mix(past.request, 0), false),
            HistoryKind::Fail { error, .. } => (mix(past.request, *error as u64), false),
            HistoryKind::Info { error, sent, .. } => {
                let outcome = mix(*error as u64, u64::from(*sent));
                (mix(past.request, outcome), true)
            }
            HistoryKind::Watch { event, .. } => (named("watch", event.kind as u64), false),
            HistoryKind::Session { change } => (named("session", variant(change)), false),
            HistoryKind::Recipe(event) => (named("recipe", variant(&event.step)), false),
            HistoryKind::Claim(_) => return,
        };
        let context = if past.notable_for > 0 {
            past.notable
        } else {
            0
        };
        past.notable_for = past.notable_for.saturating_sub(1);
        if is_notable {
            (past.notable, past.notable_for) = (site, CLIENT_CONTEXT_EVENTS);
        }
        self.recorder.record_timed_landmark(
            self.now,
            self.faults,
            process,
            site,
            context,
            LandmarkEvent::Other,
        );
    }

    /// Records the state of a line that a real process has printed, logged or passed to an SDK.
    pub fn observe_line_landmark(&mut self, host: usize, line: &[u8]) {
        if self.recorder.landmarks.is_some() {
            let (process, site) = (self.servers.process_on(host), named("line", template(line)));
            let context = u64::from(self.faults.any_active());
            self.recorder.record_timed_landmark(
                self.now,
                self.faults,
                process,
                site,
                context,
                LandmarkEvent::Other,
            );
        }
    }

    /// Records the state of a program's disk operation `op` on the file with this path.
    pub fn observe_program_disk_landmark(&mut self, host: usize, op: &str, path: &[u8]) {
        let process = self.servers.process_on(host);
        let Some(landmarks) = &mut self.recorder.landmarks else {
            return;
        };
        let name = path.rsplit(|byte| *byte == b'/').next().unwrap_or_default();
        let step = named(op, template(name));
        let past = landmarks.pasts.entry(process).or_default();
        let site = mix(step, std::mem::replace(&mut past.disk_step, step));
        self.recorder.record_timed_landmark(
            self.now,
            self.faults,
            process,
            site,
            0,
            LandmarkEvent::ProgramDisk,
        );
    }
}

/// Combines two hashes.
fn mix(first: u64, second: u64) -> u64 {
    xxh3_64_with_seed(&second.to_le_bytes(), first)
}

/// Combines a name with a hash.
fn named(name: &str, hash: u64) -> u64 {
    xxh3_64_with_seed(name.as_bytes(), hash)
}

/// Returns a hash of the variant of an enum value.
fn variant<T>(value: &T) -> u64 {
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
    BuildHasherDefault::<DefaultHasher>::default().hash_one(std::mem::discriminant(value))
}

/// Returns a hash of the first words of `text`. Words with a digit are omitted, because they are
/// usually times, counts or IDs.
fn template(text: &[u8]) -> u64 {
    let words = text.split(|byte| !byte.is_ascii_alphanumeric());
    let words = words.filter(|word| !word.is_empty() && !word.iter().any(u8::is_ascii_digit));
    (words.take(TEMPLATE_WORDS)).fold(0, |hash, word| xxh3_64_with_seed(word, hash))
}

/// Returns a hash of an event's type and name. It is `None` for a client's event, which is observed
/// in the history instead.
fn event_hash(kind: EventKind<'_>) -> Option<u64> {
    Some(match kind {
        EventKind::Send(name) => named(name, 0),
        EventKind::Receive(name) => named(name, 1),
        EventKind::Note(name) => named(name, 2),
        EventKind::Disk { op, file } => named(op, named(file.map_or("", file_prefix), 3)),
        EventKind::Reply { .. } | EventKind::Notified { .. } => return None,
    })
}

/// Converts an event to the form that a [`Landmark`] stores.
fn landmark_event(kind: EventKind<'_>) -> LandmarkEvent {
    match kind {
        EventKind::Send(name) => LandmarkEvent::Send(name.to_string()),
        EventKind::Receive(name) => LandmarkEvent::Receive(name.to_string()),
        EventKind::Note(name) => LandmarkEvent::Note(name.to_string()),
        EventKind::Disk { op, file } => LandmarkEvent::Disk {
            op: op.to_string(),
            file: file.map(|file| file_prefix(file).to_string()),
        },
        EventKind::Reply { .. } | EventKind::Notified { .. } => LandmarkEvent::Other,
    }
}

/// Summarizes the servers other than `server` as a bit set. Bits 0 to 6 are conditions, such as
/// down or leading, and each is set if any other server is in that condition. One higher bit is set
/// if any other server has a newer epoch. Three more apply only while `server` is not serving. They
/// are set if another server's last applied zxid is higher, is lower, or has a newer epoch.
fn ensemble_context(servers: &[ServerProcess], server: usize) -> u64 {
    let own = &servers[server];
    let others = servers.iter().filter(|other| other.id != own.id);
    others.fold(0, |bits, other| {
        let is_serving = other.role.phase == Phase::Broadcast;
        let condition = match other.role.state {
            _ if !other.is_up() => 0,
            _ if other.pause_count > 0 => 1,
            PeerState::Looking => 2,
            PeerState::Leading if is_serving => 3,
            PeerState::Leading => 4,
            PeerState::Following | PeerState::Observing if is_serving => 5,
            PeerState::Following | PeerState::Observing => 6,
        };
        let comparisons = [
            other.role.epoch > own.role.epoch,
            !own.serves() && other.applied > own.applied,
            !own.serves() && other.applied < own.applied,
            !own.serves() && other.applied.epoch() > own.applied.epoch(),
        ];
        let comparisons = comparisons
            .iter()
            .fold(0, |all, it| all << 1 | u64::from(*it));
        bits | 1 << condition | comparisons << 7
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_differ_only_in_numbers_and_ids_share_a_template() {
        let expiry = template(b"12:00:01.5 INFO session 0x1f3a expired after 4000ms\n");
        assert_eq!(
            expiry,
            template(b"09:10:11.0 INFO session 0x7 expired after 9ms")
        );
        assert_ne!(
            expiry,
            template(b"12:00:01.5 INFO session 0x1f3a closed after 4000ms")
        );
    }
}
