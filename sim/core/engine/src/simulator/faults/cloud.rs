//! The faults of a cloud network: failures of DNS, middleboxes, and the new address of a restarted
//! pod. Host indexes number the servers first, then the programs.

use super::targets::format_range;
use super::{FaultContext, FaultOutcome, Undo};
use crate::environment::host_event::{CloudFault, NetworkOrder};
use crate::simulator::Injector;
use crate::simulator::clients::Clients;
use crate::simulator::faults::Faults;
use crate::simulator::servers::Servers;
use crate::spec::{Plan, Target};
use zabsim_types::run::Topic;
use zabsim_types::text::rounded_duration;

impl Faults {
    /// If hosts are pods, makes `host` get a new address when it next starts. Call it when a
    /// machine crashes or an operator restarts it. A pod whose process fails keeps its address.
    pub fn replace_pod(&mut self, plan: &Plan, servers: &Servers, clients: &Clients, host: usize) {
        if plan.deployment.has_pods() {
            self.replaced_pods.insert(clients.machine_of(servers, host));
        }
    }
}

impl Injector<'_> {
    /// Disturbs the lookups of the target hosts. `mode` is one of `DNS_MODES`.
    pub(super) fn disturb_dns(
        &mut self,
        context: FaultContext,
        target: &Target,
        mode: &str,
        extra_us: (u64, u64),
    ) -> Option<FaultOutcome> {
        let fault = match mode {
            "slow" => CloudFault::DnsSlow(extra_us),
            "stale" => CloudFault::DnsStale,
            _ => CloudFault::DnsUnreachable,
        };
        self.inject_cloud_fault(context, target, fault)
    }

    /// Applies `fault` to the target hosts. Returns `None` if there are none.
    pub(super) fn inject_cloud_fault(
        &mut self,
        context: FaultContext,
        target: &Target,
        fault: CloudFault,
    ) -> Option<FaultOutcome> {
        let servers = self.servers.len();
        let mut hosts = self.resolve_hosts(context, target);
        hosts.first()?;
        // A built-in server makes no lookups, but programs can look it up and connect to it.
        let reaches_programs = !self.clients.programs().is_empty()
            && matches!(fault, CloudFault::DnsMissing | CloudFault::DropIdle { .. });
        if self.plan.ensemble.real_servers.is_none() && !reaches_programs {
            hosts.retain(|host| *host >= servers);
        }
        if hosts.is_empty() {
            return Some(FaultOutcome::refused(
                "this fault applies only to programs and real servers".into(),
            ));
        }
        self.apply_cloud_fault(context, &hosts, fault);
        let names = self.target_hosts(context, &hosts);
        Some(FaultOutcome::applied(match fault {
            CloudFault::DnsUnreachable => format!("drops the DNS queries of {names}"),
            CloudFault::DnsSlow(us) => {
                format!("delays the DNS queries of {names} by {}", format_range(us))
            }
            CloudFault::DnsStale => format!("serves stale DNS records to {names}"),
            CloudFault::DnsMissing => format!("removes {names} from DNS"),
            CloudFault::DropIdle { idle_us, resets } => format!(
                "{} the connections of {names} that are idle for {}",
                if resets { "resets" } else { "drops" },
                rounded_duration(idle_us)
            ),
        }))
    }

    /// Applies `fault` to `hosts` until the injection ends.
    pub(super) fn apply_cloud_fault(
        &mut self,
        context: FaultContext,
        hosts: &[usize],
        fault: CloudFault,
    ) {
        self.order_network(NetworkOrder::Cloud {
            injection: context.injection as u32,
            hosts,
            fault,
        });
        self.faults.undo_later(context, Undo::RestoreHostPaths);
    }

    /// Moves a host that is about to start if its pod was replaced, and returns whether it moved.
    pub fn move_replaced_pod(&mut self, host: usize) -> bool {
        let host = self.clients.machine_of(self.servers, host);
        let is_replaced = self.faults.replaced_pods.remove(&host);
        if is_replaced {
            self.order_network(NetworkOrder::Move(host));
            if let Some(server) = self.servers.get(host) {
                self.recorder.log_text(
                    self.now,
                    Topic::Process,
                    server.id,
                    "gets a new address".to_string(),
                );
            }
        }
        is_replaced
    }
}
