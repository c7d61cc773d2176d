//! What passes between a server and its clients, for the checks of what clients are owed.

use super::{Checks, answers_in_order, calm, nothing_forgotten, prompt_reads};
use zab::Message;
use zabsim_server::{ConnId, Timer};
use zabsim_types::{ClientFrame, ErrorCode, ProcessId, ServerFrame, ServerId, SessionId};

/// One thing between a server and its clients, or about them.
#[derive(Clone, Copy, Debug)]
pub(crate) enum AtClients<'a> {
    /// A client's frame reaches the server.
    Asks(ConnId, &'a ClientFrame),
    /// The server sends a frame to a client.
    Answers(ConnId, &'a ServerFrame),
    /// The server closes a connection; `true`: for no reason outside of it.
    Closes(ConnId, bool),
    /// The server refuses to change the members now; `true`: for no reason outside of it.
    RefusesMembers(ConnId, ErrorCode, bool),
    /// The server has a connection, and nothing is under way in the whole ensemble.
    Idles(ConnId),
    /// The server learns that a connection is gone.
    Gone(ConnId),
    /// A message about clients reaches the server from another one.
    Told(&'a Message),
    /// A timer of the server fires.
    Wakes(Timer),
    /// An operator ends a session.
    Ends(SessionId),
    /// A client gives up its connection to the server over a frame that it got, and why.
    GivenUp(ProcessId, &'a str),
}

impl Checks {
    /// What the clock of `server` reads at the step that follows.
    #[inline]
    pub(crate) fn steps(&mut self, server: ServerId, clock: zab::Time) {
        let server = self.ensemble.server_mut(server);
        server.clock = clock;
        server.steps += 1;
    }

    /// `server` asks for a turn of the stage that applies and answers (`true`), or has it.
    #[inline]
    pub(crate) fn awaits_turn(&mut self, server: ServerId, awaits: bool) {
        self.ensemble.server_mut(server).awaits_turn = awaits;
    }

    pub(super) fn at_clients(&mut self, server: ServerId, what: &AtClients<'_>) {
        let (m, d) = (&self.ensemble, &mut self.check_log);
        let timeout = &mut self.session_timeout;
        match *what {
            AtClients::Asks(conn, frame) => {
                let clock = m.server(server).clock;
                if let Some(connection) = self.connections.asked(server, clock, conn, frame) {
                    connection.may_lack_quorum |= calm::may_lack_quorum(m, frame);
                    timeout.on_frame(m, server, connection, frame);
                }
            }
            AtClients::Answers(conn, frame) => {
                if let Some(connection) = self.connections.get(conn) {
                    answers_in_order::on_answer(d, server, connection, frame);
                    timeout.on_answer(server, connection, frame);
                }
                self.connections.answers(conn, frame);
            }
            AtClients::Closes(conn, quiet) => {
                timeout.on_closing(m, d, &self.connections, server, conn);
                if self.connections.get(conn).is_none() {
                    self.readers_served.on_turned_away(m, d, server);
                }
                if let Some(connection) = self.connections.over(conn)
                    && let Some(session) = connection.session
                {
                    let quiet = quiet && !connection.may_close && !timeout.is_excused(session);
                    calm::on_restless(d, server, calm::Restless::ClosesClient, quiet);
                }
            }
            AtClients::RefusesMembers(conn, code, quiet) => {
                let has_reason = code == ErrorCode::NewConfigNoQuorum
                    && (self.connections.get(conn)).is_none_or(|asker| asker.may_lack_quorum);
                let what = calm::Restless::RefusesMembers(code);
                calm::on_restless(d, server, what, quiet && !has_reason);
            }
            AtClients::Idles(conn) => {
                if let Some(connection) = self.connections.get(conn) {
                    nothing_forgotten::on_idle(d, server, connection);
                }
            }
            AtClients::Gone(conn) => drop(self.connections.over(conn)),
            AtClients::Told(Message::App(payload)) => timeout.on_told(m, server, payload),
            AtClients::Told(_) => {}
            AtClients::Wakes(timer) => {
                prompt_reads::on_timer(m, d, &self.connections, server);
                match timer {
                    Timer::Sessions => timeout.on_sweep(m, d, &self.connections, server),
                    Timer::ReadOnly => self.readers_served.on_grace_over(m, d, server),
                    Timer::Zab(_) => {}
                }
            }
            AtClients::Ends(session) => timeout.excuse(session),
            AtClients::GivenUp(client, why) => {
                answers_in_order::on_given_up(d, server, client, why);
            }
        }
    }
}
