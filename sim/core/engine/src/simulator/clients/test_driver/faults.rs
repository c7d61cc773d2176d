//! Injects the faults that a test's code requests.

use crate::environment::external::Injected;
use crate::simulator::clients::Clients;
use crate::simulator::clients::test_requests::Caller;
use crate::simulator::{ClientContext, Simulator};
use crate::spec::{Action, ProgramFault, TEST_FAULT_PREFIX};
use zabsim_client::Client;
use zabsim_types::ServerId;
use zabsim_types::run::{FaultRecord, Topic};

/// Formats a place in the test's source code, as a panic message does.
fn place(caller: Caller) -> String {
    caller.map_or("the test".into(), |at| {
        format!("{}:{}", at.file(), at.line())
    })
}

impl Clients {
    /// Returns the one-based number by which faults refer to a test's client, or `None` if the
    /// client is not part of this run.
    pub(in crate::simulator::clients) fn client_number(&self, client: &Client) -> Option<u32> {
        let mut clients = (1..).zip(self.iter());
        let found = clients.find(|(_, process)| client.belongs_to(&process.port));
        found.map(|(number, _)| number)
    }

    fn is_control_run(&self) -> bool {
        (self.test_driver.as_ref()).is_some_and(|driver| driver.mode.is_control)
    }

    /// Returns the label of the fault that the test has requested last.
    pub(in crate::simulator::clients) fn latest_test_label(&mut self) -> String {
        format!(
            "{TEST_FAULT_PREFIX}{}",
            self.test_driver().requested_fault_count
        )
    }
}

impl ClientContext<'_> {
    /// Returns whether all `servers` exist. Otherwise fails the test at the line of the `caller`.
    pub(super) fn require_servers(&mut self, servers: Vec<ServerId>, caller: Caller) -> bool {
        let known = self.servers.ids();
        let Some(unknown) = servers.into_iter().find(|id| !known.contains(id)) else {
            return true;
        };
        let (count, place) = (known.len(), place(caller));
        self.fail_test(&format!(
            "{unknown} does not exist; the servers are s1 to s{count} ({place})"
        ));
        false
    }
}

impl Simulator {
    /// Like [`Self::inject_for_test`], and notes a partition from the `caller` that separates
    /// nothing.
    pub(super) fn inject_requested(
        &mut self,
        action: Action,
        lasts_us: Option<u64>,
        caller: Caller,
    ) -> Option<String> {
        let is_partition = matches!(action, Action::Partition { .. });
        let effect = self.inject_for_test(action, lasts_us);
        if is_partition && effect.is_none() && caller.is_some() {
            self.clients
                .test_driver()
                .record
                .idle_partitions
                .push(place(caller));
        }
        effect
    }

    /// Injects a fault into a client, and so into its process if it has one.
    pub(super) fn inject_into_client(
        &mut self,
        client: &Client,
        fault: ProgramFault,
        lasts_us: Option<u64>,
    ) -> Option<String> {
        // Give an unknown client a number that matches no target. An empty list would instead
        // select other clients.
        let number = self
            .clients
            .client_number(client)
            .unwrap_or(self.clients.len() as u32 + 1);
        self.inject_for_test(fault.on_clients(vec![number])?, lasts_us)
    }

    /// Injects a fault into the process that `number` selects, or without processes into a client.
    /// Such a client could not restart, so a crash only breaks its connection.
    pub(super) fn inject_by_number(
        &mut self,
        number: usize,
        fault: ProgramFault,
        lasts_us: Option<u64>,
    ) -> Option<String> {
        let action = match number.checked_rem(self.clients.programs().len()) {
            Some(index) => Action::Program {
                programs: vec![self.clients.programs()[index].name().to_string()],
                fault,
            },
            None => {
                let clients = vec![number.checked_rem(self.clients.len())? as u32 + 1];
                match fault {
                    ProgramFault::Crash => ProgramFault::Reset.on_clients(clients)?,
                    fault => fault.on_clients(clients)?,
                }
            }
        };
        let lasts_us = lasts_us.filter(|_| action.lasts());
        self.inject_for_test(action, lasts_us)
    }

    /// Expires a client's session. Returns a description, or `None` if that is not possible now.
    pub(super) fn expire_for_test(&mut self, client: &Client) -> Option<String> {
        let number = self
            .clients
            .client_number(client)
            .filter(|_| !self.clients.is_control_run())?;
        let what = self.expire_session_now(client.session())?;
        self.recorder.add_fault(FaultRecord {
            at_ms: self.now.as_ms(),
            kind: "client-expire".to_string(),
            what: what.clone(),
        });
        self.recorder
            .log_text(self.now, Topic::Fault, "", format!("{what} of c{number}"));
        Some(what)
    }

    /// Injects a test's fault. Returns its effect or the reason for a refusal, or `None` if it had
    /// no target.
    pub(in crate::simulator::clients) fn inject_for_test(
        &mut self,
        action: Action,
        lasts_us: Option<u64>,
    ) -> Option<String> {
        if self.clients.is_control_run() {
            return Some("is skipped in a control run".into());
        }
        let test_driver = self.clients.test_driver();
        test_driver.requested_fault_count += 1;
        test_driver.needs_heal = true;
        let label = self.clients.latest_test_label();
        let (Injected::Applied(text) | Injected::Refused(text)) =
            self.inject_unplanned(label, action, lasts_us)?;
        Some(text)
    }
}
