//! The faults in which an *operator* sends requests: deleting a node, and reconfiguring. Each starts
//! a built-in client, so its requests are in the history. It is the superuser of built-in servers, if
//! they have one.

use super::{FaultContext, FaultOutcome, NextStep, Undo};
use crate::environment::program::{Program, ProgramContext, Stopping};
use crate::faults::aimed::matches_name;
use crate::simulator::Injector;
use crate::spec::Target;
use std::sync::Arc;
use std::time::Duration;
use zabsim_client::{Client, ClientError, Reconfig};
use zabsim_types::ErrorCode;
use zabsim_types::authentication::VERIFIED_DIGEST;
use zabsim_types::sequential_names::SEQUENCE_DIGITS;

/// The time before an operator repeats a failed request, or looks whether the faults have ended.
const RETRY: Duration = Duration::from_millis(200);

/// The number of nodes after which a deletion ends, because the application may keep adding some.
const DELETIONS_MAX: usize = 10_000;

/// The session of an operator.
struct Operator {
    context: ProgramContext,
    /// The digest of the superuser, if there is one.
    digest: Option<Arc<str>>,
}

impl Injector<'_> {
    pub(super) fn delete_node(&mut self, context: FaultContext, path: Arc<str>) -> Option<String> {
        let description = format!("deletes {path} as an operator");
        self.start_operator(context, move |operator| async move {
            let mut found = None;
            while !operator.context.stopping() {
                let attempt = async {
                    let client = operator.log_in().await?;
                    if found.is_none() {
                        found = find(client, &path).await?;
                    }
                    delete_all(client, Vec::from_iter(found.clone())).await
                };
                if !operator.should_retry(attempt.await).await {
                    break;
                }
            }
            operator
        });
        Some(description)
    }

    /// Removes the target servers from the ensemble, and adds them again when the fault ends.
    pub(super) fn reconfigure(
        &mut self,
        context: FaultContext,
        target: &Target,
    ) -> Option<FaultOutcome> {
        let servers = self.resolve(context, target);
        servers.first()?;
        let Some(all) = self.plan.ensemble.rules.first_configuration.clone() else {
            let reason = "reconfiguration is disabled; set `reconfig_enabled = true`";
            return Some(FaultOutcome::refused(reason.into()));
        };
        let leaving = servers.iter().map(|it| (it + 1).to_string());
        let removal = leaving.fold(Reconfig::new(), |change, id| change.leave(&id));
        let members = all.lines().filter(|it| !it.starts_with("version="));
        let addition = members.fold(Reconfig::new(), Reconfig::member);
        let end = Stopping::default();
        (self.faults.reconfigurations).insert(context.injection, end.clone());
        self.faults.undo_later(context, Undo::EndReconfiguration);
        self.start_operator(context, move |operator| async move {
            operator.reconfigure(&removal, Some(&end)).await;
            while !end.is_set() {
                operator.context.client.sleep(RETRY).await;
            }
            operator.reconfigure(&addition, None).await;
            operator
        });
        let names = self.target_hosts(context, &servers);
        Some(FaultOutcome::applied(format!(
            "removes {names} from the ensemble for a while"
        )))
    }

    /// Starts an operator that does `work`, and then closes its session.
    fn start_operator<Work: Future<Output = Operator> + Send>(
        &mut self,
        context: FaultContext,
        work: impl FnOnce(Operator) -> Work + Send + 'static,
    ) {
        let ensemble = &self.plan.ensemble;
        let digest =
            (ensemble.rules.super_digest.clone()).filter(|_| ensemble.real_servers.is_none());
        let program: Program = Box::new(move |context| {
            Box::pin(async move {
                let operator = work(Operator { context, digest }).await;
                let _ = operator.context.client.close().await;
            })
        });
        // The fault may have fired in the middle of another client's step.
        self.continue_after(context.injection, NextStep::Operator(program), 0);
    }
}

impl Operator {
    async fn log_in(&self) -> Result<&Client, ClientError> {
        let client = &self.context.client;
        client.open().await;
        if let Some(digest) = &self.digest {
            client.add_auth(VERIFIED_DIGEST, digest.clone()).await?;
        }
        Ok(client)
    }

    /// Repeats a reconfiguration until it has a final result, or until `end` if there is one.
    async fn reconfigure(&self, change: &Reconfig, end: Option<&Stopping>) {
        while !end.is_some_and(Stopping::is_set) {
            let attempt = async { self.log_in().await?.reconfig(change.clone()).await };
            if !self.should_retry(attempt.await.map(drop)).await {
                return;
            }
        }
    }

    /// Waits and returns `true` if a later attempt can have another result.
    async fn should_retry(&self, result: Result<(), ClientError>) -> bool {
        let is_temporary = match result {
            Ok(()) | Err(ClientError::AuthFailed) => false,
            Err(ClientError::Service(code)) => matches!(
                code,
                ErrorCode::ReconfigInProgress | ErrorCode::NewConfigNoQuorum
            ),
            Err(_) => true,
        };
        if is_temporary {
            self.context.client.sleep(RETRY).await;
        }
        is_temporary
    }
}

/// Returns the oldest node that matches `pattern`, if there is one.
async fn find(client: &Client, pattern: &str) -> Result<Option<String>, ClientError> {
    let mut path = String::new();
    for wanted in pattern.split('/').skip(1) {
        let names = client
            .get_children(if path.is_empty() { "/" } else { &path })
            .await?;
        let matching = names.iter().filter(|name| matches_name(wanted, name));
        let sequence = |name: &str| {
            Some(
                name.get(name.len().checked_sub(SEQUENCE_DIGITS)?..)?
                    .to_owned(),
            )
        };
        match matching.min_by_key(|name| (&***name != wanted, sequence(name), *name)) {
            Some(name) => path = format!("{path}/{name}"),
            None => return Ok(None),
        }
    }
    Ok(Some(path))
}

/// Deletes the nodes in `pending` with their descendants.
async fn delete_all(client: &Client, mut pending: Vec<String>) -> Result<(), ClientError> {
    for _ in 0..DELETIONS_MAX {
        let Some(path) = pending.pop() else { break };
        match client.delete(&*path, -1).await {
            Ok(()) | Err(ClientError::Service(ErrorCode::NoNode)) => {}
            Err(ClientError::Service(ErrorCode::NotEmpty)) => {
                let names = client.get_children(&*path).await?;
                pending.push(path.clone());
                pending.extend(names.iter().map(|name| format!("{path}/{name}")));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
