//! Steps a peer (one server's ZAB state machine) and performs its effects in order. A random crash
//! can follow any effect, and discards the remaining ones.

use super::app::Queued;
use super::links::Arrival;
use super::{Bus, Event, decode, describe_effect};
use zab::{Effect, Input, LinkId, PeerId, Time};

impl Bus {
    /// Adds the result of `line` to the transcript, if a transcript is being recorded.
    fn record_line(&mut self, line: impl FnOnce() -> Option<String>) {
        if let Some(lines) = &mut self.transcript {
            lines.extend(line());
        }
    }

    /// Passes an input to a peer and performs the resulting effects.
    pub fn step(&mut self, id: PeerId, input: Input) {
        let node = self.nodes.get_mut(&id).expect("the server exists");
        let Some(peer) = &mut node.peer else { return };
        let mut effects = Vec::new();
        peer.step(Time(self.now), input, &mut effects);
        let incarnation = node.incarnation;
        for effect in effects {
            let node = &self.nodes[&id];
            if node.incarnation != incarnation || node.peer.is_none() {
                return;
            }
            self.perform(id, incarnation, effect);
            if self.rng.one_in(self.faults.crash) {
                self.crash(id);
                let wipes = !self.wiped && self.rng.one_in(self.faults.wipe);
                if wipes {
                    self.wiped = true;
                    self.wipe(id);
                }
                // Restart the server within 1.5 seconds.
                let at = self.now + self.rng.below(1_500_000);
                self.schedule(at, Event::Start { server: id });
                return;
            }
        }
    }

    /// Performs one effect of server `id`. Events that it schedules carry `incarnation`, so they
    /// are ignored after a restart.
    fn perform(&mut self, id: PeerId, incarnation: u64, effect: Effect) {
        if self.transcript.is_some() {
            let peer_of = |link: LinkId| {
                let link = self.links.get(&link)?;
                let other = usize::from(link.ends[0].0 == id);
                Some(link.ends[other].0)
            };
            let line = describe_effect(id, &effect, peer_of);
            if self.verbose && line.is_some() {
                eprintln!("{:>9} {}", self.now, line.clone().unwrap_or_default());
            }
            self.record_line(|| line);
        }
        match effect {
            Effect::Notify { to, notification } => {
                if self.nodes.contains_key(&to)
                    && !self.is_partitioned(id, to)
                    && !self.rng.one_in(self.faults.loss)
                {
                    let at = self.now + self.sample_latency_us(1_000);
                    self.schedule(
                        at,
                        Event::Datagram {
                            to,
                            from: id,
                            notification,
                        },
                    );
                }
            }
            Effect::Connect { peer } => {
                let at = self.now + self.sample_latency_us(1_000);
                self.schedule(
                    at,
                    Event::Connect {
                        server: id,
                        incarnation,
                        to: peer,
                    },
                );
            }
            Effect::Send { link, message } => self.send(id, link, Arrival::Message(message)),
            Effect::CloseLink { link } => {
                let end = self.end_of(id, link);
                self.close_end(link, end);
            }
            Effect::Disk(op) => {
                let latency = self.sample_latency_us(100);
                let node = self.nodes.get_mut(&id).expect("the server exists");
                node.disk_queue.push_back(op);
                let at = node.disk_free_at_us.max(self.now) + latency / 2;
                node.disk_free_at_us = at;
                self.schedule(
                    at,
                    Event::Disk {
                        server: id,
                        incarnation,
                    },
                );
            }
            Effect::SetTimer { timer, at } => {
                let node = self.nodes.get_mut(&id).expect("the server exists");
                node.timers.insert(timer, at);
                self.schedule(
                    at.0,
                    Event::Timer {
                        server: id,
                        incarnation,
                        timer,
                        deadline: at,
                    },
                );
            }
            Effect::Deliver { txn, delivery } => {
                self.nodes
                    .get_mut(&id)
                    .expect("the server exists")
                    .app
                    .queue
                    .push_back(Queued::Txn(txn, delivery));
                let at = self.now + self.sample_latency_us(10);
                self.schedule(
                    at,
                    Event::Apply {
                        server: id,
                        incarnation,
                    },
                );
            }
            Effect::SyncDone { id: sync } => {
                self.nodes
                    .get_mut(&id)
                    .expect("the server exists")
                    .app
                    .queue
                    .push_back(Queued::SyncDone(sync));
                let at = self.now + self.sample_latency_us(10);
                self.schedule(
                    at,
                    Event::Apply {
                        server: id,
                        incarnation,
                    },
                );
            }
            Effect::SyncLost { .. } => {}
            Effect::Restore { zxid, chunks } => {
                let app = &mut self.nodes.get_mut(&id).expect("the server exists").app;
                app.queue.clear();
                app.state = decode(&chunks);
                self.oracle.on_restore(id, zxid, &app.state);
            }
            Effect::BeginSnapshot { snapshot, .. } => {
                self.nodes
                    .get_mut(&id)
                    .expect("the server exists")
                    .app
                    .snapshots
                    .insert(snapshot, 0);
                let at = self.now + self.sample_latency_us(200);
                self.schedule(
                    at,
                    Event::Chunk {
                        server: id,
                        incarnation,
                        snapshot,
                    },
                );
            }
            Effect::AbandonSnapshot { snapshot } => {
                self.nodes
                    .get_mut(&id)
                    .expect("the server exists")
                    .app
                    .snapshots
                    .remove(&snapshot);
            }
            Effect::RequestReceived { .. }
            | Effect::FromLearner { .. }
            | Effect::FromLeader { .. } => {}
            Effect::RoleChanged(_) => {
                self.nodes.get_mut(&id).expect("the server exists").proposed = 0
            }
            Effect::Fatal { reason } => panic!("{id} stopped: {reason}"),
            Effect::Note(note) => {
                let node = &self.nodes[&id];
                self.oracle.on_note(node, &note);
            }
        }
    }
}
