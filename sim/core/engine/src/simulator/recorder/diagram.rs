//! Feeds the simulator's events and state to the recorder, which collects the data for the run's
//! diagram. A run has a recorder only if a diagram was requested.

use crate::environment::network::Net;
use crate::environment::network::{Datagram, Node};
use crate::record::recording::RecorderLinks;
use crate::record::trace::{Actor, Entry};
use crate::simulator::ServerContext;
use crate::simulator::clients::Clients;
use crate::simulator::recorder::Recorder;
use crate::simulator::servers::Servers;
use zabsim_types::Time;

impl Recorder {
    /// Passes a trace entry to the recorder.
    #[inline(never)]
    pub(in crate::simulator) fn feed_recorder(
        &mut self,
        now: Time,
        net: &Net,
        servers: &Servers,
        clients: &Clients,
        actor: Actor,
        entry: &Entry<'_>,
    ) {
        let (session_link, probe_link) = match actor {
            Actor::Client(id) => {
                let client = &clients[id as usize - 1];
                (client.link, client.probe)
            }
            _ => (None, None),
        };
        let links = RecorderLinks {
            net,
            session_link,
            probe_link,
            servers: servers.len() as u32,
        };
        if let Some(recorder) = &mut self.diagram {
            recorder.record(now, actor, entry, &links);
        }
    }

    /// Records the arrival of an election message, unless the receiver is down.
    pub(in crate::simulator) fn record_vote_arrival(
        &mut self,
        servers: &Servers,
        datagram: &Datagram,
    ) {
        if let Some(recorder) = &mut self.diagram
            && servers[datagram.to as usize].is_up()
        {
            recorder.vote_arrives(datagram.to, datagram.number);
        }
    }
}

impl ServerContext<'_> {
    /// Records each server's zxids and epochs, and the blocked network paths. Call it after each
    /// event.
    #[inline]
    pub(in crate::simulator) fn record_server_states(&mut self) {
        if self.recorder.diagram.is_some() {
            self.feed_server_states();
        }
    }

    #[inline(never)]
    fn feed_server_states(&mut self) {
        let Some(recorder) = &mut self.recorder.diagram else {
            return;
        };
        let (backend, hosts) = (self.servers.backend(), self.hosts.as_deref());
        for server in self.servers.iter() {
            recorder.state(
                self.now,
                server.id,
                backend.progress(self.checks, hosts, server),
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
        let net = &*self.net;
        let cut = pairs
            .filter(|&(from, to)| from != to && (from < servers || to < servers))
            .filter(|&(from, to)| net.is_cut(from, to));
        recorder.cuts(self.now, servers, cut);
    }
}
