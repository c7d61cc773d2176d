//! Feeds the simulator's events and state to the recorder, which collects the data for the run's
//! diagram. A run has a recorder only if a diagram was requested.

use crate::environment::network::{Datagram, Node};
use crate::record::recording::{Recorder, RecorderLinks};
use crate::record::trace::{Actor, Entry};
use crate::simulator::Simulator;

impl Simulator {
    /// Passes a trace entry to the recorder.
    #[inline(never)]
    pub(in crate::simulator) fn feed_recorder(&mut self, actor: Actor, entry: &Entry<'_>) {
        let (session_link, probe_link) = match actor {
            Actor::Client(id) => {
                let client = &self.clients[id as usize - 1];
                (client.link, client.probe)
            }
            _ => (None, None),
        };
        let links = RecorderLinks {
            net: &self.net,
            session_link,
            probe_link,
            servers: self.servers.len() as u32,
        };
        if let Some(recorder) = &mut self.recorder.diagram {
            recorder.record(self.now, actor, entry, &links);
        }
    }

    /// Records the arrival of an election message, unless the receiver is down.
    pub(in crate::simulator) fn record_vote_arrival(&mut self, datagram: &Datagram) {
        if let Some(recorder) = &mut self.recorder.diagram
            && self.servers[datagram.to as usize].is_up()
        {
            recorder.vote_arrives(datagram.to, datagram.number);
        }
    }

    /// Records each server's zxids and epochs, and the blocked network paths. Call it after each
    /// event.
    #[inline]
    pub(in crate::simulator) fn record_server_states(&mut self) {
        if let Some(mut recorder) = self.recorder.diagram.take() {
            self.feed_server_states(&mut recorder);
            self.recorder.diagram = Some(recorder);
        }
    }

    #[inline(never)]
    fn feed_server_states(&mut self, recorder: &mut Recorder) {
        for (index, server) in self.servers.iter().enumerate() {
            recorder.state(
                self.now,
                server.id,
                self.servers.backend().progress(self, index),
            );
        }
        // Scan the paths only if one has changed. With many clients, the scan would otherwise
        // dominate the cost of an event.
        if !self.net.take_cuts_changed() {
            return;
        }
        let servers = self.servers.len() as Node;
        let nodes = servers + self.clients.len() as Node;
        let pairs = (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to)));
        let net = &self.net;
        let cut = pairs
            .filter(|&(from, to)| from != to && (from < servers || to < servers))
            .filter(|&(from, to)| net.is_cut(from, to));
        recorder.cuts(self.now, servers, cut);
    }
}
