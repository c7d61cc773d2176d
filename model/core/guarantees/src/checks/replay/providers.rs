//! Infers from a history whether the servers have the `sasl` and `x509` authentication providers.
//!
//! A real server has these providers only if its configuration adds them. Without a provider, the
//! server rejects ACLs that use the provider's scheme, so one rejection shows that the provider is
//! missing. The replay of the committed log then expects every other ACL with that scheme to be
//! rejected too.

use super::call::{Call, Outcome};
use crate::reference::{missing_provider, needed_providers};
use zabsim_types::{ErrorCode, Id, Op, Reply};

/// Returns a [`missing_provider`] identity for each provider that a rejection shows to be missing.
pub(super) fn missing_providers(calls: &[Call<'_>]) -> Vec<Id> {
    let mut missing = Vec::new();
    for op in calls.iter().filter_map(rejected_for_its_acl) {
        if let Op::Create { acl, .. } | Op::SetAcl { acl, .. } = op
            // Skip an ACL that needs both providers, because either could be missing.
            && let [scheme] = needed_providers(acl)[..]
            && !missing.contains(&missing_provider(scheme))
        {
            missing.push(missing_provider(scheme));
        }
    }
    missing
}

/// Returns the call's operation, or the part of its multi, that failed with `InvalidACL`.
fn rejected_for_its_acl<'a>(call: &Call<'a>) -> Option<&'a Op> {
    if call.is_ok() && !matches!(call.op(), Op::Multi { .. }) {
        return None;
    }
    match (call.op(), call.outcome()) {
        (op, Outcome::Fail(ErrorCode::InvalidACL)) => Some(op),
        (Op::Multi { ops }, Outcome::Ok(Reply::MultiFailed { errors })) => {
            ops.get(errors.iter().position(|e| *e == ErrorCode::InvalidACL)?)
        }
        _ => None,
    }
}
