//! A test's raw connections. They are external connections whose other end is a task of the test,
//! so their inputs follow from the seed and are not recorded.

use super::External;
use crate::environment::external::{ConnectionId, ExternalOutput, ExternalSettings};
use crate::environment::protocol::SaslRelay;
use crate::faults::aimed::Site;
use crate::simulator::clients::Clients;
use crate::simulator::clients::test_requests::Mailbox;
use crate::simulator::{ClientContext, Simulator};
use zabsim_types::{ClientFrame, Op, OpResult, ProgramId, ServerFrame, ServerId};

/// The built-in servers get no SASL tokens.
struct NoSasl;

impl SaslRelay for NoSasl {
    fn token(&self, _: &Op) -> Option<Vec<u8>> {
        None
    }

    fn attempted_login(&self, _: &[u8]) -> Option<Op> {
        None
    }

    fn login_result(&self, result: &OpResult) -> OpResult {
        result.clone()
    }
}

impl Clients {
    fn client_of_connection(&mut self, id: ConnectionId) -> Option<usize> {
        Some(self.external_mut().connections.get(&id)?.client)
    }

    /// Whether the external connections are a test's raw ones.
    pub(super) fn are_raw(&self) -> bool {
        self.external
            .as_ref()
            .is_some_and(|external| external.is_raw)
    }

    /// Passes `output` of the connection `id` to its mailbox or to the driver. `None` stands for the
    /// server's acceptance, which only a mailbox receives.
    pub(super) fn emit(&mut self, id: ConnectionId, output: Option<ExternalOutput>) {
        if !self.are_raw() {
            return self.external_mut().outputs.extend(output);
        }
        if let Some(mailbox) = self.external_mut().mailboxes.get(&id) {
            mailbox.put(output);
            self.has_runnable_tasks = true;
        }
    }
}

impl ClientContext<'_> {
    fn observe_raw_handshake(&mut self, client: usize, timeout_ms: u32) {
        let process = &self.clients[client];
        let is_first = process
            .external
            .as_ref()
            .is_some_and(|external| external.connections == 1);
        match process.test_process {
            Some(index) => self
                .clients
                .observe_handshake(self.faults, index, timeout_ms),
            None if is_first => self.faults.add_test_client(client as u32 + 1),
            None => {}
        }
    }
}

impl Simulator {
    /// Connects to `server`, for the test's body or for the process with the index `owner`.
    pub(in crate::simulator::clients) fn open_raw_connection(
        &mut self,
        server: ServerId,
        owner: Option<usize>,
    ) -> Mailbox {
        let settings = ExternalSettings {
            link_us: self.plan.environment.client_link_us,
            session_timeout_ms: None,
            clock_start_us: None,
            first_configuration: None,
            record_bytes_max: u64::MAX,
        };
        let create = || {
            Box::new(External {
                is_raw: true,
                ..External::new(settings, &NoSasl)
            })
        };
        self.clients.external.get_or_insert_with(create);
        self.open_external(server, owner.map(|index| ProgramId(index as u32 + 1)));
        let mailbox = Mailbox::new(self.clients.last_external_connection());
        let external = self.clients.external_mut();
        external.mailboxes.insert(mailbox.id, mailbox.clone());
        let client = external.connections[&mailbox.id].client;
        self.clients.processes[client].test_process = owner;
        mailbox
    }

    pub(in crate::simulator::clients) fn send_raw_frame(
        &mut self,
        id: ConnectionId,
        frame: ClientFrame,
    ) {
        let site = Site::of_request(&frame);
        self.at_raw_site(id, site, |simulator| {
            simulator.client_context().receive_frame(id, frame)
        });
    }

    pub(in crate::simulator::clients) fn close_raw_connection(&mut self, id: ConnectionId) {
        self.clients.external_mut().mailboxes.remove(&id);
        self.client_context().close_external(id);
    }

    /// Passes a server's frame to the client's end of the connection `id`.
    pub(super) fn deliver_frame(&mut self, id: ConnectionId, mut frame: ServerFrame) {
        let site = match &mut frame {
            _ if !self.clients.are_raw() => None,
            ServerFrame::Event { event, .. } => Some(Site::of_notification(&event.path)),
            ServerFrame::Reply {
                result: Ok(reply), ..
            } => {
                reply.shift_times(self.client_context().date_shift_ms());
                None
            }
            ServerFrame::Connected(reply) if reply.timeout_ms > 0 => {
                if let Some(client) = self.clients.client_of_connection(id) {
                    self.client_context()
                        .observe_raw_handshake(client, reply.timeout_ms);
                }
                None
            }
            _ => None,
        };
        let output = ExternalOutput::Frame(id, frame);
        self.at_raw_site(id, site, |simulator| {
            simulator.clients.emit(id, Some(output))
        });
    }

    /// Calls `perform`. If a process owns the connection, fires the faults around `site`.
    fn at_raw_site(
        &mut self,
        id: ConnectionId,
        site: Option<Site>,
        perform: impl FnOnce(&mut Simulator),
    ) {
        let client = site
            .as_ref()
            .and_then(|_| self.clients.client_of_connection(id));
        match client.filter(|client| self.clients[*client].test_process.is_some()) {
            Some(client) => self.at_process_site(client, site, perform),
            None => perform(self),
        }
    }
}
