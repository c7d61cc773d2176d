//! The fault that stops one thread, and the record of the threads that stopped. Host indexes number
//! the servers first, then the programs.

use super::{FaultContext, FaultOutcome};
use crate::simulator::ClientContext;
use crate::simulator::Injector;
use crate::spec::Target;
use crate::spec::limits::PREEMPTION_BUDGET_US_MAX;
use std::sync::Arc;
use zabsim_types::run::Topic;
use zabsim_types::timeline::{Preemption, TimelineEvent};

impl Injector<'_> {
    /// Makes each target host preempt a thread when it reaches `site`.
    pub(super) fn preempt(
        &mut self,
        context: FaultContext,
        target: &Target,
        site: Option<&str>,
    ) -> Option<FaultOutcome> {
        let servers = self.servers.len();
        let mut hosts = self.resolve_hosts(context, target);
        hosts.first()?;
        hosts.retain(|host| match host.checked_sub(servers) {
            Some(program) => !self.clients.programs()[program].is_protected,
            None => self.plan.ensemble.real_servers.is_some(),
        });
        if hosts.is_empty() {
            let reason = "this fault applies only to real servers and unprotected programs";
            return Some(FaultOutcome::refused(reason.into()));
        }
        if let Some(all) = &mut self.hosts {
            for host in &hosts {
                all.script_preemption(self.plan, *host, context.fault);
            }
        }
        let names = self.target_hosts(context, &hosts);
        let site = site.map_or(String::new(), |site| format!(" at {site}"));
        Some(FaultOutcome::applied(format!(
            "waits to preempt {names}{site}"
        )))
    }
}

impl ClientContext<'_> {
    /// Records that a thread of the host `name` stops.
    pub fn log_preemption(&mut self, name: Arc<str>, preemption: Preemption) {
        // The heal resumes the thread.
        let heal = (self.faults.origin().unwrap_or_default()).plus(self.plan.safety_us);
        let until = self
            .now
            .plus(preemption.duration_us)
            .min(heal.max(self.now));
        // A longer stop can make a session expire, like a pause.
        let is_long = preemption.duration_us > PREEMPTION_BUDGET_US_MAX;
        if is_long {
            self.faults.periods.record_span(self.now, until);
        }
        self.clients
            .excuse_preemption(self.now, name.clone(), until, is_long);
        self.recorder.log_event(
            self.now,
            Topic::Process,
            name,
            &TimelineEvent::Preempted(preemption),
        );
    }
}
