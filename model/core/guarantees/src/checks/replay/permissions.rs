//! Determines the permissions with which the replay of the committed log executes a request. Also
//! validates *sweeps*: the leader's removals of container and TTL nodes.
//!
//! Source: ZooKeeper 3.9 `PrepRequestProcessor` (ACLs come from the applied tree, so an in-flight
//! setACL does not count), `ContainerManager`.

use super::history::{Call, History};
use super::system_nodes::is_read_without_config;
use crate::reference::{AccessContext, Life, Model, Stamp};
use zabsim_types::facts::{Facts, Subject};
use zabsim_types::{ErrorCode, Id, Op, OpResult, Reply, Stat, ZPath, Zxid};

/// A transaction or response that contradicts the model.
#[derive(Clone, PartialEq, Debug)]
pub struct Mismatch {
    /// The index of the call involved, or `None` if no call matches the transaction.
    pub call: Option<u32>,
    pub zxid: Zxid,
    /// The model's result, as text for the violation's message.
    pub expected: String,
    /// The actual result, as text for the violation's message.
    pub observed: String,
    /// The kinds of the expected and the observed result, for the violation's structured fields.
    /// Each kind is the name of an error, `children` or `value`.
    pub kinds: (&'static str, &'static str),
    /// The values that `observed` and then `expected` name.
    pub facts: Box<Facts>,
}

/// The entry in [`Mismatch::kinds`] for a successful result, unless both results are lists of
/// children that differ.
pub(crate) const VALUE: &str = "value";

/// The [`Mismatch::kinds`] of two results that differ.
pub(crate) fn result_kinds(
    expected: &OpResult,
    observed: Result<&Reply, ErrorCode>,
) -> (&'static str, &'static str) {
    if let (
        Ok(Reply::Children {
            names: expected_names,
            ..
        }),
        Ok(Reply::Children { names, .. }),
    ) = (expected, observed)
        && !(expected_names.iter().all(|name| names.contains(name))
            && names.iter().all(|name| expected_names.contains(name)))
    {
        return ("children", "children");
    }
    let kind = |error: Option<ErrorCode>| error.map_or(VALUE, ErrorCode::name);
    (kind(expected.as_ref().err().copied()), kind(observed.err()))
}

/// The [`Mismatch::facts`] of two results that differ: the paths of both, and the zxids and owners
/// in which their `Stat`s differ.
pub(crate) fn differing_facts(expected: &OpResult, observed: Result<&Reply, ErrorCode>) -> Facts {
    fn parts(reply: Option<&Reply>) -> Vec<Option<&Reply>> {
        match reply {
            Some(Reply::Multi { results }) => results.iter().map(Some).collect(),
            Some(Reply::MultiRead { results }) => {
                results.iter().map(|part| part.as_ref().ok()).collect()
            }
            reply => vec![reply],
        }
    }
    let (expected, observed) = (expected.as_ref().ok(), observed.ok());
    let mut facts = Facts::of((observed, expected));
    for (own, other) in [(observed, expected), (expected, observed)] {
        let pairs = parts(own).into_iter().zip(parts(other));
        for (own, other) in pairs.filter_map(|(own, other)| own?.stat().zip(other?.stat())) {
            let zxids = |stat: &Stat| [stat.czxid, stat.mzxid, stat.pzxid];
            for (own, other) in zxids(own).into_iter().zip(zxids(other)) {
                (own != other).then_some(own).add_to(&mut facts);
            }
            if own.ephemeral_owner != other.ephemeral_owner {
                own.ephemeral_owner.add_to(&mut facts);
            }
        }
    }
    facts
}

/// Applies the leader's removal of a container or TTL node, and checks that the tree allows it.
/// Does not check that a TTL has expired, because a real leader may remove a TTL node that was just
/// updated. The server invariant `sweeps` checks TTLs instead.
pub(crate) fn sweep(model: &mut Model, path: &ZPath, stamp: Stamp) -> Result<(), Mismatch> {
    let life = model.life_of_node(path);
    let creates = model.creates(path).map_or(0, |(_, creates)| creates);
    let unused_ms = i64::from(model.settings().unused_container_ms);
    let idle_ms = model.mtime(path).map_or(0, |mtime| stamp.time_ms - mtime);
    let is_overdue = unused_ms > 0 && idle_ms > unused_ms;
    if life == Some(Life::Container) && creates == 0 && !is_overdue {
        return Err(Mismatch {
            call: None,
            zxid: stamp.zxid,
            expected: format!(
                "{path} to remain, because it is a container that has never had a child"
            ),
            observed: "a deletion by the servers".into(),
            kinds: (VALUE, VALUE),
            facts: Box::new(Facts::of(path)),
        });
    }
    let result = model.write(&Op::DeleteContainer { path: path.clone() }, stamp);
    let is_sweepable = life.is_some_and(|life| life != Life::Unbound);
    if is_sweepable && result.is_ok() {
        return Ok(());
    }
    Err(Mismatch {
        call: None,
        zxid: stamp.zxid,
        expected: match result {
            Err(error) => format!("{path} to remain ({error})"),
            Ok(_) => format!("{path} to remain, because it is neither a container nor a TTL node"),
        },
        observed: "a deletion by the servers".into(),
        kinds: (VALUE, VALUE),
        facts: Box::new(Facts::of(path)),
    })
}

/// Executes the write `call` on `model` with its client's permissions, and returns the result.
///
/// The permissions can be uncertain, because the leader may not have applied a new ACL yet, and an
/// `addAuth` may overtake the request. Among the possible permissions, this function chooses ones
/// under which the result satisfies `is_expected`.
pub fn write_with_permissions(
    model: &mut Model,
    history: &History<'_>,
    call: &Call<'_>,
    stamp: Stamp,
    is_expected: impl Fn(&OpResult) -> bool,
) -> OpResult {
    // Try the current ACLs first, because their result almost always satisfies `is_expected`.
    let current_rights = AccessContext {
        ids: history.identities(call).0,
        as_of: None,
    };
    match model.write_if(call.op(), stamp, current_rights, &is_expected) {
        Ok(done) => done,
        Err(_) => {
            let rights = choose_rights(model, history, call, stamp, is_expected);
            model.write_as(call.op(), stamp, rights)
        }
    }
}

/// Whether a server in the model's state could have returned `observed` for this read.
pub fn could_return(
    model: &Model,
    history: &History<'_>,
    call: &Call<'_>,
    observed: Result<&Reply, ErrorCode>,
) -> bool {
    let (ids_min, ids_max) = history.identities(call);
    let would_return = |ids: &[Id]| {
        let rights = AccessContext { ids, as_of: None };
        let is_correct = |result: Result<&Reply, ErrorCode>| {
            model.read_as_matches(call.op(), call.session, rights, result)
        };
        is_correct(observed)
            || history.may_lack_config
                && model.has_config_node()
                && is_read_without_config(call.op(), observed, &|it| is_correct(Ok(it)))
    };
    would_return(ids_min) || (ids_min != ids_max && would_return(ids_max))
}

/// Chooses among the identities, ACL versions and releases that could have applied to the write
/// `call`, so that its result satisfies `is_expected`. If no choice does, returns the confirmed
/// identities with the current ACLs. Sets the model's release, but does not change the tree.
pub(crate) fn choose_rights<'h>(
    model: &mut Model,
    history: &'h History<'_>,
    call: &Call<'_>,
    stamp: Stamp,
    is_expected: impl Fn(&OpResult) -> bool,
) -> AccessContext<'h> {
    if model.settings().releases.len() > 1 {
        for release in model.settings().releases.clone() {
            model.release = release;
            let rights = choose_in_release(model, history, call, stamp, &is_expected);
            if is_expected(&model.probe_as(call.op(), stamp, rights)) {
                return rights;
            }
        }
    }
    choose_in_release(model, history, call, stamp, &is_expected)
}

/// Like [`choose_rights`], for the model's current release.
fn choose_in_release<'h>(
    model: &mut Model,
    history: &'h History<'_>,
    call: &Call<'_>,
    stamp: Stamp,
    is_expected: &dyn Fn(&OpResult) -> bool,
) -> AccessContext<'h> {
    let (ids_min, ids_max) = history.identities(call);
    let current_rights = AccessContext {
        ids: ids_min,
        as_of: None,
    };
    let mut former = model.former_states(call.op());
    former.retain(|state| stamp.zxid.0.saturating_sub(state.0) <= IN_FLIGHT_MAX);
    if former.is_empty() && ids_min == ids_max {
        return current_rights;
    }
    let all = if ids_min == ids_max {
        &[ids_min][..]
    } else {
        &[ids_min, ids_max]
    };
    let mut try_rights = |ids, as_of| {
        let rights = AccessContext { ids, as_of };
        is_expected(&model.probe_as(call.op(), stamp, rights)).then_some(rights)
    };
    if let Some(rights) = all.iter().find_map(|ids| try_rights(ids, None)) {
        return rights;
    }
    // The leader may still use the old ACL after a response has shown the new ACL, because a
    // follower may apply the change before the leader does.
    let former_rights = all.iter().find_map(|ids| {
        former
            .iter()
            .find_map(|state| try_rights(ids, Some(*state)))
    });
    former_rights.unwrap_or(current_rights)
}

/// An upper bound on a leader's in-flight transactions, and thus on the age of an ACL that the
/// leader may still use. `zookeeper.globalOutstandingLimit` defaults to 1,000.
const IN_FLIGHT_MAX: u64 = 4_096;

#[cfg(test)]
mod tests {
    use crate::checks::testing::{Run, TestEnsemble, create, delete, get, report, set, watch};
    use zabsim_types::{
        Acl, AddWatchMode, CreateMode, ErrorCode, HistoryKind, Op, Perms, Reply, WatcherType,
    };

    fn add_auth(credential: &str) -> Op {
        Op::AddAuth {
            scheme: "digest".into(),
            auth: credential.into(),
        }
    }

    fn create_with(path: &str, mode: CreateMode, acl: Acl) -> Op {
        Op::Create {
            path: path.into(),
            data: None,
            mode,
            with_stat: true,
            acl,
        }
    }

    fn set_acl(path: &str, acl: Acl) -> Op {
        Op::SetAcl {
            path: path.into(),
            acl,
            version: -1,
        }
    }

    fn get_acl(path: &str) -> Op {
        Op::GetAcl { path: path.into() }
    }

    fn creator_only_acl() -> Acl {
        Acl::one(Perms::ALL, "auth", "")
    }

    #[track_caller]
    fn assert_accepted(run: &Run) {
        for report in run.reports() {
            assert!(report.ok(), "{}: {}", report.name, report.detail);
        }
    }

    fn has_violation(run: &Run) -> bool {
        run.reports().iter().any(|report| !report.ok())
    }

    /// An ensemble in which both clients access a node that only client 1 has permission to use.
    fn ensemble_with_private_node() -> TestEnsemble {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, add_auth("me:secret"));
        ensemble.execute(
            1,
            create_with("/m", CreateMode::Persistent, creator_only_acl()),
        );
        ensemble.execute(1, set("/m", "1"));
        ensemble.execute(2, set("/m", "2"));
        ensemble.execute(2, get("/m"));
        ensemble.execute(2, get_acl("/m"));
        ensemble.execute(1, get_acl("/m"));
        ensemble
    }

    #[test]
    fn permissions_follow_each_clients_identities() {
        assert_accepted(&ensemble_with_private_node().finish());
        let mut run = ensemble_with_private_node().finish();
        // Remove the authentication from the history.
        let is_auth_event = |kind: &HistoryKind| match kind {
            HistoryKind::Invoke { request, .. } => matches!(request, Op::AddAuth { .. }),
            HistoryKind::Ok { result, .. } => *result == Reply::AuthAdded,
            _ => false,
        };
        run.history.retain(|event| !is_auth_event(&event.kind));
        assert!(has_violation(&run));
    }

    #[test]
    fn a_sasl_acl_admits_only_its_user() {
        let ensemble = || {
            let mut ensemble = TestEnsemble::new(2, 1);
            let acl = Acl::one(Perms::ALL, "sasl", "app");
            ensemble.execute(1, zabsim_types::authentication::sasl_login("app"));
            ensemble.execute(1, create_with("/m", CreateMode::Persistent, acl));
            ensemble.execute(1, set("/m", "1"));
            ensemble
        };
        let mut denied = ensemble();
        denied.execute(2, set("/m", "2"));
        assert_accepted(&denied.finish());
        let mut admitted = ensemble();
        admitted.grant_identity(2, "super");
        admitted.execute(2, set("/m", "2"));
        assert!(has_violation(&admitted.finish()));
    }

    #[test]
    fn a_response_without_permission_is_found() {
        let mut run = ensemble_with_private_node().finish();
        let returned_acl = run
            .history
            .iter_mut()
            .rev()
            .find_map(|event| match &mut event.kind {
                HistoryKind::Ok {
                    result: Reply::Acl { acl, .. },
                    ..
                } => Some(acl),
                _ => None,
            });
        *returned_acl.expect("the last call is a getACL") = Acl::OPEN;
        assert!(!report(&run, "snapshot-reads").ok());
        let mut run = ensemble_with_private_node().finish();
        for event in &mut run.history {
            if let HistoryKind::Fail { error, .. } = &mut event.kind {
                *error = ErrorCode::NoNode;
            }
        }
        assert!(has_violation(&run));
    }

    /// The leader has proposed the new ACL but not applied it yet.
    #[test]
    fn an_in_flight_acl_may_not_apply_yet() {
        let read_only_acl = || Acl::one(Perms::READ, "world", "anyone");
        let mut ensemble = TestEnsemble::new(2, 1);
        let before = ensemble.execute(1, create("/a"));
        ensemble.execute(1, set_acl("/a", read_only_acl()));
        ensemble.acls_as_of = Some(before);
        ensemble.execute(2, set("/a", "late"));
        assert_accepted(&ensemble.finish());
        // The node never had an open ACL, so no older ACL can explain the write.
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(
            1,
            create_with("/a", CreateMode::Persistent, read_only_acl()),
        );
        ensemble.grant_identity(2, "super");
        ensemble.execute(2, set("/a", "never"));
        assert!(has_violation(&ensemble.finish()));
    }

    /// The leader has proposed a create or a delete, but not applied it yet.
    #[test]
    fn only_a_real_leader_may_check_a_quota_against_its_former_usage() {
        let with_data = |path: &str, data: &str| Op::Create {
            path: path.into(),
            data: Some(data.as_bytes().into()),
            mode: CreateMode::Persistent,
            with_stat: false,
            acl: Acl::OPEN,
        };
        for (setup, in_flight) in [
            (get("/a"), create("/a/x")),
            (create("/a/x"), delete("/a/x")),
        ] {
            let settings = crate::Settings {
                enforce_quota: true,
                ..Default::default()
            };
            let mut ensemble = TestEnsemble::with(settings, 1);
            ensemble.execute(1, create("/a"));
            ensemble.execute(1, create("/zookeeper/quota/a"));
            ensemble.execute(
                1,
                with_data("/zookeeper/quota/a/zookeeper_limits", "countHardLimit=2"),
            );
            ensemble.execute(
                1,
                with_data("/zookeeper/quota/a/zookeeper_stats", "count=0,bytes=0"),
            );
            ensemble.execute(1, setup);
            let applied = ensemble.execute(1, create("/other"));
            ensemble.execute(1, in_flight);
            ensemble.acls_as_of = Some(applied);
            ensemble.execute(1, create("/a/y"));
            let mut run = ensemble.finish();
            assert_accepted(&run);
            run.options.own_writes_first = true;
            assert!(has_violation(&run));
        }
    }

    #[test]
    fn the_servers_remove_only_containers_and_ttl_nodes() {
        let mut ensemble = TestEnsemble::new(1, 1);
        let ttl = CreateMode::PersistentWithTtl { ttl_ms: 10 };
        ensemble.execute(1, create_with("/c", CreateMode::Container, Acl::OPEN));
        ensemble.execute(1, create_with("/t", ttl, Acl::OPEN));
        ensemble.execute(1, create("/c/x"));
        ensemble.sweep("/t");
        // The container has a child, so the sweep fails. The failure still consumes a zxid.
        ensemble.sweep("/c");
        ensemble.execute(1, delete("/c/x"));
        ensemble.sweep("/c");
        ensemble.execute(1, get("/c"));
        assert_accepted(&ensemble.finish());
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/plain"));
        ensemble.sweep("/plain");
        ensemble.execute(1, get("/plain"));
        assert!(has_violation(&ensemble.finish()));
        // A container that never had a child must stay.
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create_with("/c", CreateMode::Container, Acl::OPEN));
        ensemble.sweep("/c");
        ensemble.execute(1, get("/c"));
        assert!(has_violation(&ensemble.finish()));
    }

    #[test]
    fn ephemeral_lists_child_counts_and_multi_reads_are_checked() {
        let sample_run = || {
            let mut ensemble = TestEnsemble::new(1, 1);
            ensemble.execute(1, create_with("/e", CreateMode::Ephemeral, Acl::OPEN));
            ensemble.execute(1, Op::GetEphemerals { prefix: "/".into() });
            ensemble.execute(1, Op::GetAllChildrenNumber { path: "/".into() });
            let ops = vec![get("/e"), get("/none")];
            ensemble.execute(1, Op::MultiRead { ops });
            ensemble.finish()
        };
        assert_accepted(&sample_run());
        let corrupt: [fn(&mut Reply); 3] = [
            |reply| {
                if let Reply::Ephemerals { paths } = reply {
                    paths.clear();
                }
            },
            |reply| {
                if let Reply::ChildrenNumber { number } = reply {
                    *number += 1;
                }
            },
            |reply| {
                if let Reply::MultiRead { results } = reply {
                    results.swap(0, 1);
                }
            },
        ];
        for corrupt in corrupt {
            let mut run = sample_run();
            for event in &mut run.history {
                if let HistoryKind::Ok { result, .. } = &mut event.kind {
                    corrupt(result);
                }
            }
            assert!(!report(&run, "snapshot-reads").ok());
        }
    }

    #[test]
    fn persistent_watches_fire_again_and_removed_ones_never() {
        let watched = |removed: bool| {
            let mut ensemble = TestEnsemble::new(2, 1);
            ensemble.execute(1, create("/a"));
            let (path, mode) = ("/a".into(), AddWatchMode::PersistentRecursive);
            ensemble.execute(1, Op::AddWatch { path, mode });
            ensemble.execute(2, set("/a", "1"));
            ensemble.execute(2, create("/a/b"));
            ensemble.execute(1, get("/a"));
            let mut run = ensemble.finish();
            if removed {
                for event in &mut run.history {
                    if let HistoryKind::Invoke { request, .. } = &mut event.kind
                        && matches!(request, Op::AddWatch { .. })
                    {
                        *request = Op::CheckWatches {
                            path: "/a".into(),
                            kind: WatcherType::Any,
                        };
                    }
                }
            }
            run
        };
        assert_accepted(&watched(false));
        assert!(!report(&watched(true), "watches").ok());
    }

    /// The watch is consumed without an event.
    #[test]
    fn no_event_is_due_without_read_permission() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, watch("/a"));
        ensemble.execute(2, add_auth("me:secret"));
        ensemble.execute(2, set_acl("/a", creator_only_acl()));
        ensemble.execute(2, set("/a", "secret"));
        ensemble.execute(1, get("/a"));
        assert_accepted(&ensemble.finish());
    }
}
