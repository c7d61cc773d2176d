//! Validates the rules that apply only to some actions.

use super::rules::{AllowedTargets, CheckResult, Scope, require};
use crate::spec::{Action, HostTarget, Target, is_deletable};
use zabsim_types::error;
use zabsim_types::text::quoted;

impl Scope<'_> {
    /// Checks what `action` needs of the plan, apart from valid fields.
    pub(super) fn check_requirements(
        &self,
        action: &Action,
        context: AllowedTargets,
    ) -> CheckResult {
        let name = action.key();
        let mut hosts = action.host_targets().into_iter();
        if let Some(client) = hosts.find(|host| matches!(host, HostTarget::Client(_))) {
            require(action.applies_to_clients(), || {
                error!("`{name}` does not apply to the built-in client {client}")
                    .hint("crash or pause the client, or use a network fault")
            })?;
        }
        if action.needs_servers() {
            require(self.plan.ensemble.servers() > 0, || {
                format!("`{name}` requires ZooKeeper servers")
            })?;
            require(action.host_targets().is_empty(), || {
                format!("`{name}` does not apply to programs")
            })?;
        }
        if let Action::Crash {
            after_effects: 1.., ..
        } = action
        {
            require(
                action.host_targets().is_empty() || context.is_sender_a_program,
                || {
                    error!("`after_effects` applies to programs only after one of their disk operations").hint("add a trigger, as in when = { disk = \"sync\", server = \"db\" }")
                },
            )?;
        }
        if let Action::Dns { .. } | Action::DnsMissing { .. } = action {
            require(self.plan.deployment.has_dns(), || {
                error!("`{name}` has no effect, because all names are in /etc/hosts")
                    .hint("set platform = \"cloud\" or \"kubernetes\"")
            })?;
        }
        if let Action::Dns { mode, extra_us, .. } = action {
            require((mode == "slow") == (extra_us.1 > 0), || {
                error!("the mode `slow` needs `extra`, and the other modes do not accept it")
                    .hint("for example, mode = \"slow\", extra = \"2s\"")
            })?;
        }
        match action {
            Action::End { label } => self.check_ended(label.as_deref().unwrap_or_default()),
            Action::DeleteNode { path } => check_deleted(path.as_deref().unwrap_or_default()),
            Action::Overload { .. } | Action::Reconfig { .. } => {
                let has_programs = action
                    .host_targets()
                    .iter()
                    .any(|it| *it != HostTarget::Servers);
                require(self.plan.ensemble.servers() > 0 && !has_programs, || {
                    format!("`{name}` applies only to ZooKeeper servers")
                })
            }
            Action::FailSend { target } | Action::ExpireCertificate { target } => {
                let is_sender = *target == Target::Sender && context.is_sender_a_program;
                require(
                    target.is_programs() || *target == Target::All || is_sender,
                    || error!("`{name}` applies only to programs").hint("name a program"),
                )
            }
            _ => Ok(()),
        }
    }

    fn check_ended(&self, label: &str) -> CheckResult {
        self.check_label(label)?;
        let ended = &self.plan.faults[self.labels[label]].action;
        require(ended.lasts(), || {
            error!(
                "`{label}` cannot be ended, because `{}` is instantaneous",
                ended.key()
            )
            .hint("name a fault that accepts `for`")
        })
    }
}

fn check_deleted(path: &str) -> CheckResult {
    require(is_deletable(path), || {
        error!("an operator cannot delete {}", quoted(path))
            .hint("name a node of the application, as in \"/locks/*\"")
    })
}
