//! Rolling upgrades and rollbacks of servers. The next server stops once the previous one serves
//! clients again. Built-in servers have only one version, so they just restart.

use super::{FaultContext, NextStep, Order};
use crate::simulator::Injector;
use crate::simulator::servers::ServerOrder;
use crate::spec::Target;

/// The interval at which the operator checks the previous server, in microseconds.
const CHECK_US: u64 = 500_000;

/// The progress of one `upgrade` or `rollback` fault.
pub(super) struct ServerUpgrade {
    /// The servers that have yet to stop, last first.
    remaining: Vec<usize>,
    /// The previous server, and its incarnation once it has stopped.
    previous: Option<(usize, u32)>,
}

impl Injector<'_> {
    pub(super) fn upgrade(
        &mut self,
        context: FaultContext,
        target: &Target,
        verb: &str,
    ) -> Option<String> {
        let mut remaining = self.resolve(context, target);
        let description = self.describe_hosts(context, &remaining, verb)?;
        remaining.reverse();
        let upgrade = ServerUpgrade {
            remaining,
            previous: None,
        };
        // The fault may have fired in the middle of a server's step.
        self.continue_after(context.injection, NextStep::Upgrade(upgrade), 0);
        Some(description)
    }

    /// Stops the next server if the previous one has recovered.
    pub(super) fn continue_upgrade(&mut self, injection: usize, mut upgrade: ServerUpgrade) {
        let fault = self.faults.injections[injection].fault;
        if self.faults.are_healed() {
            let names = upgrade
                .remaining
                .iter()
                .rev()
                .map(|it| self.servers[*it].id.to_string());
            let names = Vec::from_iter(names).join(", ");
            return self.log_refusal(
                fault,
                &format!("its remaining servers ({names}) had no turn before the faults ended"),
            );
        }
        let has_recovered = |(server, incarnation): (usize, u32)| {
            self.servers[server].incarnation >= incarnation && self.servers[server].serves()
        };
        if upgrade.previous.is_none_or(has_recovered)
            && let Some(server) = upgrade.remaining.pop()
        {
            let is_up = self.servers[server].is_up();
            upgrade.previous = Some((server, self.servers[server].incarnation + u32::from(is_up)));
            let is_upgraded = self.plan.faults[fault].action.upgrades() == Some(true);
            self.orders.push(Order::Server(
                server,
                ServerOrder::SelectVersion { is_upgraded },
            ));
            self.restart_gracefully(server);
        }
        if !upgrade.remaining.is_empty() {
            self.continue_after(injection, NextStep::Upgrade(upgrade), CHECK_US);
        }
    }
}
