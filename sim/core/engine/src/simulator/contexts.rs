//! The parts of the simulator that each group of handlers borrows.
//!
//! A context cannot reach the event loop, step a server or fire a fault, so its handlers never nest.
//! A handler that needs at most a few parts is instead a method of the state that it changes.

use super::Simulator;
use super::checks::StepChecks;
use super::clients::Clients;
use super::control::Control;
use super::faults::{Faults, Order};
use super::host_interface::HostSet;
use super::recorder::Recorder;
use super::servers::Servers;
use crate::environment::event_queue::Queue;
use crate::environment::network::Net;
use crate::spec::Plan;
use zabsim_types::Time;

/// Injects and undoes faults. It changes the network and the hosts itself, and gives orders for the
/// servers and the clients. [`Simulator::inject`] creates one.
pub struct Injector<'a> {
    pub(super) plan: &'a mut Plan,
    pub(super) seed: u64,
    pub(super) now: Time,
    pub(super) faults: &'a mut Faults,
    pub(super) queue: &'a mut Queue,
    pub(super) net: &'a mut Net,
    pub(super) hosts: &'a mut Option<Box<dyn HostSet>>,
    pub(super) checks: &'a mut StepChecks,
    pub(super) recorder: &'a mut Recorder,
    pub(super) servers: &'a Servers,
    pub(super) clients: &'a Clients,
    pub(super) orders: Vec<Order>,
}

/// Performs the effects of clients. It returns any event that can trigger a fault.
pub struct ClientContext<'a> {
    pub(super) plan: &'a Plan,
    pub(super) seed: u64,
    pub(super) now: Time,
    pub(super) clients: &'a mut Clients,
    pub(super) queue: &'a mut Queue,
    pub(super) net: &'a mut Net,
    pub(super) hosts: &'a mut Option<Box<dyn HostSet>>,
    pub(super) faults: &'a mut Faults,
    pub(super) checks: &'a mut StepChecks,
    pub(super) recorder: &'a mut Recorder,
    pub(super) control: &'a mut Control,
    pub(super) servers: &'a Servers,
}

/// Changes a server's disk, host or role without stepping it. The backends of servers use it.
pub struct ServerContext<'a> {
    /// The plan.
    pub plan: &'a Plan,
    /// The virtual time.
    pub now: Time,
    /// The ensemble.
    pub servers: &'a mut Servers,
    /// The machines of real servers and programs, if the run has any.
    pub hosts: &'a mut Option<Box<dyn HostSet>>,
    /// The pending events.
    pub queue: &'a mut Queue,
    /// The network between the servers and their clients.
    pub net: &'a mut Net,
    /// The failures that have halted the run.
    pub control: &'a mut Control,
    /// The trace, history and timeline so far.
    pub recorder: &'a mut Recorder,
    /// The pending and active faults.
    pub faults: &'a mut Faults,
    pub(super) checks: &'a mut StepChecks,
    /// The clients.
    pub clients: &'a Clients,
}

/// Passes the servers' events to the step checks, and halts the run at a violation.
pub struct Checker<'a> {
    pub(super) plan: &'a Plan,
    pub(super) now: Time,
    pub(super) checks: &'a mut StepChecks,
    pub(super) control: &'a mut Control,
    pub(super) servers: &'a mut Servers,
    pub(super) clients: &'a Clients,
    pub(super) faults: &'a Faults,
    pub(super) net: &'a Net,
    pub(super) queue: &'a Queue,
    pub(super) recorder: &'a Recorder,
}

/// Adds to the trace, the diagram and the landmarks.
pub struct Observer<'a> {
    pub(super) plan: &'a Plan,
    pub(super) now: Time,
    pub(super) recorder: &'a mut Recorder,
    pub(super) servers: &'a Servers,
    pub(super) clients: &'a Clients,
    pub(super) faults: &'a Faults,
    pub(super) net: &'a Net,
    pub(super) hosts: &'a Option<Box<dyn HostSet>>,
}

/// Decides whether a run has finished, explains why it has not, and checks its history. It changes
/// nothing.
pub struct Inspector<'a> {
    /// The plan.
    pub plan: &'a Plan,
    /// The virtual time.
    pub now: Time,
    /// The ensemble.
    pub servers: &'a Servers,
    /// The clients.
    pub clients: &'a Clients,
    /// The pending and active faults.
    pub faults: &'a Faults,
    /// The network between the servers and their clients.
    pub net: &'a Net,
    /// The machines of real servers and programs, if the run has any.
    pub hosts: &'a Option<Box<dyn HostSet>>,
    /// The trace, history and timeline so far.
    pub recorder: &'a Recorder,
}

impl Simulator {
    /// Borrows what the handlers of clients use.
    #[inline(always)]
    pub fn client_context(&mut self) -> ClientContext<'_> {
        ClientContext {
            plan: &self.plan,
            seed: self.seed,
            now: self.now,
            clients: &mut self.clients,
            queue: &mut self.queue,
            net: &mut self.net,
            hosts: &mut self.hosts,
            faults: &mut self.faults,
            checks: &mut self.checks,
            recorder: &mut self.recorder,
            control: &mut self.control,
            servers: &self.servers,
        }
    }

    /// Borrows what the backends of servers use.
    #[inline(always)]
    pub fn server_context(&mut self) -> ServerContext<'_> {
        ServerContext {
            plan: &self.plan,
            now: self.now,
            servers: &mut self.servers,
            hosts: &mut self.hosts,
            queue: &mut self.queue,
            net: &mut self.net,
            control: &mut self.control,
            recorder: &mut self.recorder,
            faults: &mut self.faults,
            checks: &mut self.checks,
            clients: &self.clients,
        }
    }

    /// Borrows what the step checks use.
    #[inline(always)]
    pub fn checker(&mut self) -> Checker<'_> {
        Checker {
            plan: &self.plan,
            now: self.now,
            checks: &mut self.checks,
            control: &mut self.control,
            servers: &mut self.servers,
            clients: &self.clients,
            faults: &self.faults,
            net: &self.net,
            queue: &self.queue,
            recorder: &self.recorder,
        }
    }

    /// Borrows what recording uses.
    #[inline(always)]
    pub fn observer(&mut self) -> Observer<'_> {
        Observer {
            plan: &self.plan,
            now: self.now,
            recorder: &mut self.recorder,
            servers: &self.servers,
            clients: &self.clients,
            faults: &self.faults,
            net: &self.net,
            hosts: &self.hosts,
        }
    }

    /// Borrows what a diagnosis reads.
    #[inline(always)]
    pub fn inspector(&self) -> Inspector<'_> {
        Inspector {
            plan: &self.plan,
            now: self.now,
            servers: &self.servers,
            clients: &self.clients,
            faults: &self.faults,
            net: &self.net,
            hosts: &self.hosts,
            recorder: &self.recorder,
        }
    }
}

impl ClientContext<'_> {
    /// Borrows what recording uses.
    #[inline(always)]
    pub(super) fn observer(&mut self) -> Observer<'_> {
        Observer {
            plan: self.plan,
            now: self.now,
            recorder: self.recorder,
            servers: self.servers,
            clients: self.clients,
            faults: self.faults,
            net: self.net,
            hosts: self.hosts,
        }
    }
}

impl Injector<'_> {
    /// Borrows what recording uses.
    #[inline(always)]
    pub(super) fn observer(&mut self) -> Observer<'_> {
        Observer {
            plan: self.plan,
            now: self.now,
            recorder: self.recorder,
            servers: self.servers,
            clients: self.clients,
            faults: self.faults,
            net: self.net,
            hosts: self.hosts,
        }
    }
}

impl ServerContext<'_> {
    /// Borrows what the step checks use.
    #[inline(always)]
    pub(super) fn checker(&mut self) -> Checker<'_> {
        Checker {
            plan: self.plan,
            now: self.now,
            checks: self.checks,
            control: self.control,
            servers: self.servers,
            clients: self.clients,
            faults: self.faults,
            net: self.net,
            queue: self.queue,
            recorder: self.recorder,
        }
    }
}
