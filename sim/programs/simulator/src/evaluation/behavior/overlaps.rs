//! Identifies the bug that gave a resource too many holders.
//!
//! A correct holder owns an ephemeral node, its *lock node*. The holder at fault is the one without
//! it, and the way in which it lost or never got that node is its behavior.

use super::Examination;
use super::examination::{Reply, describe_op, time_of};
use super::stable_text::contains_word;
use crate::evaluation::index::activity::{Call, Node};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_model::TxnKind;
use zabsim_model::holders::{Term, terms};
use zabsim_types::behavior::{Behavior, Site, Step};
use zabsim_types::run::Finding;
use zabsim_types::{HistoryKind, Op, SessionChange, Time};

/// The time in which a holder counts as reacting to a notice, in microseconds.
const REACTION_US: u64 = 5_000_000;

/// The time that a client library takes to pass on a notice, in microseconds.
const DELIVERY_US: u64 = 100_000;

/// The time before an overlap in which an exception may have caused it, in microseconds.
const EXCEPTION_US: u64 = 60_000_000;

/// The number of terms from which a claim's lock is determined.
const TERMS_MAX: usize = 32;

const FENCE: &str = "protect the resource with fencing tokens (docs/concepts/claims.md)";

/// The nodes with which hosts contend for one claim: a path, or the start of sequential ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Lock<'a> {
    pub(super) path: &'a str,
    pub(super) is_queue: bool,
}

impl<'a> Lock<'a> {
    /// Returns the lock for which a request creates a node, if it creates an ephemeral one.
    pub(super) fn of(op: &'a Op) -> Option<Lock<'a>> {
        let Op::Create { path, mode, .. } = op else {
            return None;
        };
        let is_queue = mode.is_sequential();
        let path = if is_queue {
            &path[..=path.rfind('/')?]
        } else {
            &**path
        };
        mode.is_ephemeral().then_some(Lock { path, is_queue })
    }

    pub(super) fn has(self, node: &Node<'_>) -> bool {
        let rest = node.path.strip_prefix(self.path);
        node.owner.is_some()
            && rest.is_some_and(|rest| rest.is_empty() || self.is_queue && !rest.contains('/'))
    }
}

/// The relation of a holder to its lock node, the most suspect first.
enum Standing<'a, 'b> {
    /// It had none when it began to claim.
    Unfounded,
    /// A request of this call's session has deleted it.
    Deleted(&'b Call<'a>),
    /// It has ended with its session.
    Expired,
    Owned,
}

/// A host that holds the claim at the time of a violation.
struct Holder<'a, 'b> {
    host: usize,
    term: &'b Term,
    standing: Standing<'a, 'b>,
}

impl<'a> Examination<'a> {
    /// Returns the lock for which hosts contend before they claim `what`.
    pub(super) fn lock_of(&self, what: &str) -> Option<Lock<'a>> {
        // For each lock, the hosts that have tried it, and the number of terms that it directly preceded.
        let mut tried = BTreeMap::<Lock<'a>, (BTreeSet<usize>, usize)>::new();
        for term in terms(self.activity.history, what).iter().take(TERMS_MAX) {
            let Some(host) = self.host_named(&term.who) else {
                continue;
            };
            let calls = self.calls_until(host, term.from).rev();
            let creations = calls.filter(|call| call.ops().iter().any(|op| Lock::of(op).is_some()));
            for (age, call) in creations.enumerate() {
                for lock in call.ops().iter().filter_map(Lock::of) {
                    let (hosts, terms) = tried.entry(lock).or_default();
                    hosts.insert(host);
                    *terms += usize::from(age == 0);
                }
            }
        }
        // A host may take the locks of several claims before it announces any.
        let name = what.rsplit([' ', '-', '/']).next().unwrap_or(what);
        let best = tried.into_iter().max_by_key(|(lock, (hosts, terms))| {
            (hosts.len() > 1, contains_word(lock.path, name), *terms)
        });
        Some(best?.0)
    }

    pub(super) fn overlap(&self, finding: &Finding) -> Option<Behavior> {
        let what = self
            .claim_of(finding)
            .or_else(|| self.latest_claim(finding))?;
        let (from, at) = (Time::from_ms(finding.at.as_ms()), time_of(finding));
        let (all, lock, named) = (
            terms(self.activity.history, &what),
            self.lock_of(&what),
            self.named_hosts(finding),
        );
        let active = all
            .iter()
            .filter(|term| term.from <= at && term.until.is_none_or(|until| until >= from));
        let holders = Vec::from_iter(active.filter_map(|term| {
            let host = self
                .host_named(&term.who)
                .filter(|host| named.contains(host))?;
            let standing = lock.map_or(Standing::Owned, |lock| self.standing(host, term, lock, at));
            Some(Holder {
                host,
                term,
                standing,
            })
        }));
        let rank = |holder: &&Holder<'_, '_>| match holder.standing {
            Standing::Unfounded => 0,
            Standing::Deleted(_) => 1,
            Standing::Expired => 2,
            Standing::Owned
                if self.resumption(holder.host, holder.term, at).is_some() && lock.is_none() =>
            {
                3
            }
            Standing::Owned => 4,
        };
        let holder = holders.iter().min_by_key(rank)?;
        let (label, hides_name) = self.claim_label(&what);
        let (host, names) = (holder.host, [what.rsplit(' ').next().unwrap_or(&what)]);
        let names = if hides_name { &names[..] } else { &[] };
        let program = self.program(host);
        let mut behavior = match holder.standing {
            Standing::Unfounded => {
                let is_about_lock = |call: &&Call<'_>| {
                    let mut paths = call.ops().iter().filter_map(Op::path);
                    paths.any(|path| {
                        lock.is_some_and(|lock| path.starts_with(lock.path.trim_end_matches('/')))
                    })
                };
                // A request with the time of the claim has no result yet, so it is not its reason.
                let last = (self.calls_until(host, holder.term.from))
                    .filter(|call| call.at < holder.term.from)
                    .rfind(is_about_lock);
                let after = last.map(|call| {
                    format!(
                        " after {} {}",
                        describe_op(call.request, names),
                        Reply::of(call).describe()
                    )
                });
                Behavior {
                    site: last.and_then(|call| self.site_of_call(call)),
                    ..Behavior::new(format!(
                        "{program} took {label} without owning its node{}",
                        after.unwrap_or_default()
                    ))
                }
            }
            Standing::Deleted(call)
                if call
                    .txn
                    .is_some_and(|txn| txn.what == TxnKind::CloseSession)
                    && self.owner(call.session) == Some(host) =>
            {
                Behavior {
                    former_text: Some(format!(
                        "{program} kept {label} after it had deleted its node"
                    )),
                    site: self.site_of_holder(holder, finding.at),
                    remedy: Some("end the claim before you close the session".into()),
                    ..Behavior::new(format!(
                        "{program} kept {label} after it had closed its session"
                    ))
                }
            }
            Standing::Deleted(call) => {
                let deleter = self.owner(call.session)?;
                let (text, remedy) = match deleter == host {
                    true => (
                        format!("{program} kept {label} after it had deleted its node"),
                        Some("end the claim before you release the lock".into()),
                    ),
                    false => (
                        format!(
                            "{} deleted the node of the host that held {label}",
                            self.program(deleter)
                        ),
                        None,
                    ),
                };
                Behavior {
                    site: self.site_of_call(call),
                    remedy,
                    ..Behavior::new(text)
                }
            }
            _ if rank(&holder) < 4 => Behavior {
                site: self.site_of_holder(holder, finding.at),
                ..self.stale_holder(holder, &label, at)
            },
            _ => {
                let newest = holders.last()?;
                // Without a lock, nothing shows which of the holders is at fault.
                let programs =
                    BTreeSet::from_iter(holders.iter().map(|holder| self.program(holder.host)));
                let text = match lock {
                    Some(_) => format!(
                        "{} took {label} while another host held it and owned its node",
                        self.program(newest.host)
                    ),
                    None => format!(
                        "hosts of {} held {label} concurrently",
                        Vec::from_iter(programs).join(" and ")
                    ),
                };
                Behavior {
                    is_weak: lock.is_none(),
                    site: self.site_of_claim(newest.host, newest.term),
                    ..Behavior::new(text)
                }
            }
        };
        let window = (
            holder
                .term
                .from
                .max(Time(at.0.saturating_sub(EXCEPTION_US))),
            at.plus(REACTION_US),
        );
        behavior = self
            .unhandled_exception(host, at, window)
            .unwrap_or(behavior);
        behavior.site = behavior
            .site
            .or_else(|| self.site_of_claim(host, holder.term));
        let end = |holder: &Holder<'_, '_>| holder.term.until.unwrap_or(self.index.end);
        // A stale holder is a danger until it stops, however briefly the others hold the claim.
        let until = match holder.standing {
            Standing::Owned => holders.iter().map(end).min()?,
            _ => end(holder),
        };
        behavior.duration_us = Some(until.since(from));
        let is_open = |holder: &Holder<'_, '_>| holder.term.until.is_none();
        behavior.may_last_longer = self.has_ended_early()
            && match holder.standing {
                Standing::Owned => holders.iter().all(is_open),
                _ => is_open(holder),
            };
        behavior.claims.extend(hides_name.then_some(what));
        Some(behavior)
    }

    /// Returns the claim that a host of `finding` has taken last before it.
    fn latest_claim(&self, finding: &Finding) -> Option<String> {
        let (events, hosts) = (
            self.activity.history.iter().rev(),
            self.named_hosts(finding),
        );
        let mut earlier = events.skip_while(|event| event.time.as_ms() > finding.at.as_ms());
        earlier.find_map(|event| match &event.kind {
            HistoryKind::Claim(claim)
                if claim.held && hosts.contains(&self.host_named(&claim.who)?) =>
            {
                Some(claim.what.to_string())
            }
            _ => None,
        })
    }

    fn standing<'b>(
        &'b self,
        host: usize,
        term: &Term,
        lock: Lock<'_>,
        at: Time,
    ) -> Standing<'a, 'b> {
        let (claimed, start) = (
            self.zxid_at(term.from),
            self.start_of_process(host, term.from),
        );
        let incarnation = self.hosts[host]
            .starts
            .partition_point(|other| *other <= start);
        let is_own = |node: &&Node<'_>| {
            let session = node
                .owner
                .and_then(|owner| self.activity.sessions.get(&owner));
            lock.has(node)
                && node.created <= claimed
                && session.is_some_and(|session| {
                    (session.host, session.incarnation) == (host, incarnation)
                })
        };
        let own = self.activity.nodes().filter(is_own);
        let Some(node) = own.max_by_key(|node| (node.outlives(claimed), node.created)) else {
            return Standing::Unfounded;
        };
        let Some(removal) = node.removal.filter(|_| !node.outlives(self.zxid_at(at))) else {
            return Standing::Owned;
        };
        let is_removal = |call: &&Call<'_>| call.txn.is_some_and(|txn| txn.zxid == removal.zxid);
        let deletion = self.activity.calls.iter().find(is_removal);
        // A host that has seen a later transaction could have known that its node was gone.
        let has_seen = |call: &Call<'_>| {
            call.end.is_some_and(|end| {
                end.time <= term.from
                    && matches!(end.kind, HistoryKind::Ok { zxid, .. } | HistoryKind::Fail { zxid, .. } if zxid >= removal.zxid)
            })
        };
        match deletion {
            Some(call) if self.owner(call.session) != Some(host) => Standing::Deleted(call),
            _ if self.calls_until(host, term.from).any(has_seen) => Standing::Unfounded,
            Some(call) => Standing::Deleted(call),
            None => Standing::Expired,
        }
    }

    /// Returns the end of the last pause of `host` that has affected `term` by the time `at`.
    fn resumption(&self, host: usize, term: &Term, at: Time) -> Option<Time> {
        let pauses = self.circumstances.pauses(host, at);
        let end = pauses.map(|(_, end)| end).max()?;
        (end.plus(DELIVERY_US) >= term.from && at.since(end) <= REACTION_US).then_some(end)
    }

    /// Describes a holder that has kept its claim after its session, by what it had been told.
    fn stale_holder(&self, holder: &Holder<'_, '_>, label: &str, at: Time) -> Behavior {
        let (host, term) = (holder.host, holder.term);
        let (until, resumed) = (
            term.until.unwrap_or(self.index.end),
            self.resumption(host, term, at),
        );
        let (mut disconnected, mut expired) = (None, None);
        // A host can lose its connection between getting the lock and announcing its claim.
        let start = self.start_of_process(host, term.from);
        let changes = self
            .session_changes(host)
            .filter(|(time, ..)| (start..=until).contains(time));
        for (time, _, change) in changes {
            match change {
                SessionChange::Disconnected => _ = disconnected.get_or_insert(time.max(term.from)),
                SessionChange::Connected { reattached, .. } if *reattached || time < term.from => {
                    disconnected = None
                }
                SessionChange::Connected { .. } | SessionChange::Expired if time >= term.from => {
                    _ = expired.get_or_insert(time)
                }
                _ => {}
            }
        }
        // A paused process gets its notices when it resumes.
        let has_ignored = |notice: Option<Time>| {
            notice.is_some_and(|time| until.since(time.max(resumed.unwrap_or(time))) > REACTION_US)
        };
        // A pause is no excuse if the holder had time to react before it.
        let was_told = disconnected.is_some_and(|time| match resumed {
            None => time.plus(DELIVERY_US) < at,
            Some(resumed) => {
                time < resumed
                    && (self.circumstances.pauses(host, at))
                        .all(|(from, until)| until < time || from.since(time) > REACTION_US)
            }
        });
        let (when, remedy) = match () {
            () if has_ignored(expired) => ("after it had learned that its session expired", "end the claim when the session expires".into()),
            () if was_told || has_ignored(disconnected) => (
                "after it had lost its connection",
                "interrupt the work and end the claim at the disconnection (SUSPENDED), because a client learns of an expiry only when it reconnects".into(),
            ),
            () if resumed.is_some() && !has_ignored(resumed) => (
                "briefly after a pause",
                format!("a paused process cannot notice its loss. If the delay is harmless, raise the claim's `grace`. Otherwise, {FENCE}"),
            ),
            () if resumed.is_some() => ("long after a pause", FENCE.into()),
            () => (
                "because its client had not noticed the lost connection",
                format!("a client must detect a silent connection before the session expires. If yours cannot, {FENCE}"),
            ),
        };
        Behavior {
            remedy: Some(remedy),
            ..Behavior::new(format!("{} kept {label} {when}", self.program(host)))
        }
    }

    /// Returns the moment `at` of a holder that should have ended its claim by then.
    fn site_of_holder(&self, holder: &Holder<'_, '_>, at: Time) -> Option<Site> {
        let claim = self.site_of_claim(holder.host, holder.term)?;
        // A host that takes its claim too late waits nowhere yet.
        Some(match claim.at < at {
            true => Site {
                host: claim.host.clone(),
                at,
                step: Step::Holding(claim.into()),
            },
            false => claim,
        })
    }

    /// Returns the line with which a host began a term.
    pub(super) fn site_of_claim(&self, host: usize, term: &Term) -> Option<Site> {
        let line = self
            .activity
            .history
            .iter()
            .find_map(|event| match &event.kind {
                HistoryKind::Claim(claim) if event.time == term.from && *claim.who == *term.who => {
                    claim.line.as_deref()
                }
                _ => None,
            });
        let is_claim =
            |printed: &str| line.is_some_and(|line| printed.contains(line.trim_end_matches('…')));
        (self.site_of_line(host, term.from, is_claim)).or_else(|| self.last_step(host, term.from))
    }
}
