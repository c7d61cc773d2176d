//! Tracks the roles and the progress that servers report, and adds them to the timeline. A *note*
//! reports an event inside a server. `server` is a zero-based index.

use crate::faults::sync_marks;
use crate::simulator::ServerContext;
use crate::simulator::Simulator;
use crate::simulator::checks::StepChecks;
use crate::simulator::recorder::Recorder;
use crate::simulator::servers::Servers;
use zab::Note;
use zabsim_types::run::Topic;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{ServerId, Time};

impl Servers {
    /// Stores a server's new role and adds it to the timeline.
    pub fn role_changed(
        &mut self,
        now: Time,
        checks: &mut StepChecks,
        recorder: &mut Recorder,
        server: usize,
        role: zab::Role,
    ) {
        let process = &mut self.processes[server];
        let (id, before) = (process.id, process.role);
        process.role = role;
        checks.record_disturbance(now);
        if role.state != zab::PeerState::Leading {
            process.established = None;
            process.synchronizing.clear();
        }
        if role.phase == zab::Phase::Broadcast {
            process.failed_starts = 0;
        }
        // Skip the timeline entry if a step-down has just added one, which includes the reason.
        let is_logged = recorder.records().timeline.last().is_some_and(|line| {
            line.at == now && line.topic == Topic::Role && line.who == id.to_string()
        });
        let is_logged = is_logged && role.state == zab::PeerState::Looking;
        if role.state != before.state && !is_logged {
            let event = match (role.state, role.leader.map(|leader| ServerId(leader.0))) {
                (zab::PeerState::Looking, _) => TimelineEvent::Looking { reason: None },
                (zab::PeerState::Leading, _) => TimelineEvent::Elected,
                (zab::PeerState::Following, Some(leader)) => TimelineEvent::Following { leader },
                (zab::PeerState::Observing, Some(leader)) => TimelineEvent::Observing { leader },
                (state, None) => {
                    return recorder.log_text(now, Topic::Role, id, format!("{state:?}"));
                }
            };
            recorder.log_event(now, Topic::Role, id, &event);
        }
    }

    /// Applies a note of the server `by` to the membership, and returns whether that changed it.
    pub fn update_membership(
        &mut self,
        now: Time,
        checks: &mut StepChecks,
        recorder: &mut Recorder,
        by: ServerId,
        note: &Note,
    ) -> bool {
        if !self.memberships.observe(note) {
            return false;
        }
        checks.record_disturbance(now);
        self.update_voters();
        let what = match note {
            Note::ConfigurationPending(config) => format!("proposes the configuration {config}"),
            Note::ConfigurationActive(config) => format!("activates the configuration {config}"),
            _ => format!(
                "discards the pending configuration and keeps {}",
                self.memberships.active()
            ),
        };
        recorder.log_text(now, Topic::Leader, by, what);
        true
    }
}

impl Simulator {
    /// Updates the applied zxid, coverage and timeline from a note of the service layer.
    pub(super) fn handle_service_note(&mut self, server: usize, note: &zabsim_server::Note) {
        let id = self.servers[server].id;
        match note {
            zabsim_server::Note::Applied { zxid, .. } | zabsim_server::Note::Restored { zxid } => {
                self.servers.set_applied(server, *zxid);
            }
            zabsim_server::Note::SessionExpiring { session } => {
                self.recorder.count_mark("session-expired");
                if self.hosts.is_some() {
                    self.clients.observe_expiry(*session);
                }
                let event = TimelineEvent::LeaderExpiredSession {
                    session: *session,
                    owner: None,
                    superseded: false,
                };
                self.recorder
                    .log_event(self.now, Topic::Session, id, &event);
            }
            zabsim_server::Note::RefusedFromFuture { .. } => {
                self.recorder.count_mark("refused-from-future")
            }
            zabsim_server::Note::SessionMoved { .. } => self.recorder.count_mark("session-moved"),
            zabsim_server::Note::Mark(name) => self.recorder.count_mark(name),
        }
    }
}

impl ServerContext<'_> {
    /// Updates the damage budget, membership, committed log, coverage and timeline from a ZAB note.
    pub(super) fn handle_zab_note(&mut self, server: usize, note: &Note) {
        let id = self.servers[server].id;
        self.faults.observe_note(id, note);
        self.servers
            .update_membership(self.now, self.checks, self.recorder, id, note);
        if self.servers[server].role.state == zab::PeerState::Leading {
            // The invariant checks have already seen this note, so reuse the transactions that they
            // decoded.
            self.checks.pass_decoded(&mut self.servers.log);
            self.servers.log.observe(note);
        }
        match note {
            Note::Established { epoch, .. } => {
                self.servers.establish(server, *epoch);
                self.mark_resynchronized(server);
                self.recorder.count_election();
                self.recorder.log_event(
                    self.now,
                    Topic::Leader,
                    id,
                    &TimelineEvent::LeaderEstablished { epoch: epoch.0 },
                );
            }
            Note::SyncChosen {
                learner,
                kind,
                source,
                ..
            } => {
                let (name, from_disk) = sync_marks(*kind, *source);
                self.recorder.count_mark(name);
                if let Some(mark) = from_disk {
                    self.recorder.count_mark(mark);
                }
                self.servers.begin_sync(server, ServerId(learner.0));
                self.recorder.log_text(
                    self.now,
                    Topic::Recovery,
                    ServerId(learner.0),
                    // Omit the prefix `sync-` of the mark's name.
                    format!("synchronizes with {id}: {}", &name[5..]),
                );
            }
            Note::LearnerUpToDate { learner } => {
                self.servers.end_sync(server, ServerId(learner.0));
                self.mark_resynchronized(usize::from(learner.0) - 1);
            }
            Note::SteppedDown { reason } => {
                self.checks.record_step_down(self.now, reason);
                let reason = reason.to_string();
                let event = match self.servers[server].role.state {
                    zab::PeerState::Leading => TimelineEvent::SteppedDown { reason },
                    _ => TimelineEvent::Looking {
                        reason: Some(reason),
                    },
                };
                self.recorder.log_event(self.now, Topic::Role, id, &event);
            }
            Note::Truncated { to } => {
                self.recorder.log_text(
                    self.now,
                    Topic::Recovery,
                    id,
                    format!("truncates its log to {to}"),
                );
            }
            Note::Recovered {
                last, torn_bytes, ..
            } => {
                let torn = match torn_bytes {
                    0 => String::new(),
                    bytes => format!(", discarding {bytes} torn bytes"),
                };
                self.recorder.log_text(
                    self.now,
                    Topic::Recovery,
                    id,
                    format!("recovers from disk up to {last}{torn}"),
                );
            }
            Note::SnapshotInstalled { .. } => self.recorder.count_mark("snapshot-installed"),
            Note::SnapshotTaken { .. } => self.recorder.count_mark("snapshot-taken"),
            // A server that started with a blank disk has been synchronized.
            Note::Mark("blank-ready") => {
                self.recorder.count_mark("blank-ready");
                self.mark_resynchronized(server);
            }
            Note::Mark(name) => self.recorder.count_mark(name),
            _ => {}
        }
    }
}
