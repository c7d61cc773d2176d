//! Clock faults of servers. A jump is permanent, and a drift ends with its fault. Each handler
//! returns a description of its effect, or `None` if it had no target.

use super::{FaultContext, Order};
use crate::simulator::Injector;
use crate::simulator::servers::ServerOrder;
use crate::spec::Target;
use zabsim_types::text::rounded_duration;

impl Injector<'_> {
    /// Moves the clocks of the target servers forward by `by_us`.
    pub(super) fn clock_jump(
        &mut self,
        context: FaultContext,
        target: &Target,
        by_us: u64,
    ) -> Option<String> {
        let servers = self.resolve(context, target);
        // A jump of a server's clock can expire a session before its client can notice, so the
        // mutual exclusion check tolerates the resulting overlap of two lock holders. A jump of a
        // program's clock expires no session, so it gets no such tolerance.
        if !servers.is_empty() {
            self.orders.push(Order::ExpectEarlyExpiries);
        }
        let set = self.order_servers(
            context,
            &servers,
            "sets the clock of",
            (ServerOrder::JumpClock { by_us }, None),
        )?;
        Some(format!("{set} ahead by {}", rounded_duration(by_us)))
    }

    /// Makes the clocks of the target servers drift by `ppm` parts per million. A negative value
    /// slows them.
    pub(super) fn clock_drift(
        &mut self,
        context: FaultContext,
        target: &Target,
        ppm: i32,
    ) -> Option<String> {
        let servers = self.resolve(context, target);
        let injection = context.injection as u32;
        let orders = (
            ServerOrder::Drift { injection, ppm },
            Some(ServerOrder::ClearDrift(injection)),
        );
        let drifts = self.order_servers(context, &servers, "runs the clock of", orders)?;
        let direction = if ppm < 0 { "slow" } else { "fast" };
        let share = match ppm.unsigned_abs() {
            few @ 0..1_000 => format!("{few} ppm"),
            many => format!("{}.{} %", many / 10_000, many % 10_000 / 1_000),
        };
        Some(format!("{drifts} {share} too {direction}"))
    }
}
