//! Resolves symbolic fault targets, such as the leader, to servers.
//!
//! Each fault uses its own random stream, so removing another fault does not change its choices.
//! `Majority` and `Minority` shuffle the voters with a stream that is recreated for each use. Both
//! therefore see the same order, and are always complementary.

use super::pattern::Ends;
use crate::spec::{Action, Fault, HostTarget, Target, streams};
use std::collections::BTreeSet;
use xxhash_rust::xxh3::xxh3_64;
use zabsim_collections::CompactSort;
use zabsim_random::Stream;
use zabsim_types::ServerId;

/// The state of the ensemble from which the fault injector resolves targets.
pub trait View {
    /// Returns the voters in ID order.
    fn voters(&self) -> &[ServerId];
    /// Returns the observers in ID order.
    fn observers(&self) -> &[ServerId];
    /// Returns the running established leader with the highest epoch, or else the prospective
    /// leader. Returns `None` if there is neither.
    fn leader(&self) -> Option<ServerId>;
    /// Whether a server is leading or trying to lead. This includes a deposed leader that has not
    /// stepped down.
    fn is_leading(&self, server: ServerId) -> bool {
        self.leader() == Some(server)
    }
    /// Returns the established leaders that have been replaced but have not stepped down.
    fn deposed(&self) -> Vec<ServerId> {
        Vec::new()
    }
    /// Whether the server's process is running.
    fn is_up(&self, server: ServerId) -> bool;
    /// Returns the learners that are being synchronized.
    fn synchronizing(&self) -> Vec<ServerId>;
    /// Whether these voters are a quorum.
    fn is_quorum(&self, servers: &BTreeSet<ServerId>) -> bool;
}

/// Resolves the targets of one fault.
#[derive(Debug)]
pub(super) struct Resolver {
    seed: u64,
    /// The hash of the fault's label, which is independent of the fault's position in the plan.
    label_hash: u64,
    /// The fault's own random stream.
    stream: Stream,
    /// Whether random targets should prefer servers that are down.
    prefers_down_servers: bool,
}

impl Resolver {
    pub(super) fn new(seed: u64, fault: &Fault) -> Resolver {
        let label_hash = xxh3_64(fault.label.as_bytes());
        Resolver {
            seed,
            label_hash,
            stream: Stream::new(seed, streams::NEMESIS_TARGETS, label_hash),
            prefers_down_servers: matches!(fault.action, Action::Restart { .. }),
        }
    }

    /// Samples a number below `n` from the fault's stream.
    pub(super) fn below(&mut self, n: u64) -> u64 {
        self.stream.below(n)
    }

    /// Resolves a target to distinct servers that are not in `taken`. `ends` has the sender and
    /// receiver of the event that triggered the fault. The result is empty if no server matches,
    /// for example when there is no leader.
    pub(super) fn resolve(
        &mut self,
        target: &Target,
        view: &dyn View,
        ends: Ends,
        taken: &BTreeSet<ServerId>,
    ) -> Vec<ServerId> {
        let mut servers = self.resolve_with_duplicates(target, view, ends, taken);
        let mut seen = taken.clone();
        servers.retain(|&server| seen.insert(server));
        servers
    }

    /// Like `resolve`, but the result may contain duplicates and servers in `taken`.
    fn resolve_with_duplicates(
        &mut self,
        target: &Target,
        view: &dyn View,
        ends: Ends,
        taken: &BTreeSet<ServerId>,
    ) -> Vec<ServerId> {
        let one = |server: Option<ServerId>| server.into_iter().collect();
        let free = |server: &ServerId| !taken.contains(server);
        match target {
            Target::Server(id) => vec![*id],
            Target::Leader => one(view.leader()),
            Target::Deposed => one(view.deposed().into_iter().find(free)),
            Target::Follower(n) => one(follower(*n, view)),
            Target::AnyFollower => {
                let learners = all_servers(view)
                    .into_iter()
                    .filter(|&s| view.leader() != Some(s));
                self.sample(1, learners.filter(free).collect(), view)
            }
            Target::Observer(n) => one(nth(view.observers(), *n)),
            Target::Learner => {
                let learners = view.synchronizing().into_iter().filter(free).collect();
                self.sample(1, learners, view)
            }
            Target::Sender => one(ends.sender),
            Target::Receiver => one(ends.receiver),
            Target::Majority => self.majority(view).into_iter().collect(),
            Target::Minority => {
                let majority = self.majority(view);
                let voters = view.voters().iter().copied();
                voters.filter(|voter| !majority.contains(voter)).collect()
            }
            Target::All | Target::Rest => all_servers(view),
            Target::Random(n) => self.sample(
                *n,
                all_servers(view).into_iter().filter(free).collect(),
                view,
            ),
            // A `Several` can encode a `HostTarget`. `HostTarget::Servers` selects all servers, and
            // the other host targets select none.
            Target::Hosts(HostTarget::Servers) => all_servers(view),
            Target::Hosts(_) => Vec::new(),
            Target::Several(targets) => {
                let mut taken = taken.clone();
                let mut servers = Vec::new();
                for target in targets {
                    let more = self.resolve(target, view, ends, &taken);
                    taken.extend(&more);
                    servers.extend(more);
                }
                servers
            }
        }
    }

    /// Picks `count` random servers and sorts them by ID. Prefers running servers, or stopped ones
    /// if the fault is a restart.
    fn sample(&mut self, count: u8, mut from: Vec<ServerId>, view: &dyn View) -> Vec<ServerId> {
        self.stream.shuffle(&mut from);
        from.compact_sort_by_key(|&server| view.is_up(server) == self.prefers_down_servers);
        from.truncate(usize::from(count));
        from.compact_sort();
        from
    }

    /// Returns a quorum that is filled with the leader first, then running voters, then the other
    /// voters. Ties follow a random order that is fixed for the fault.
    fn majority(&self, view: &dyn View) -> BTreeSet<ServerId> {
        let mut voters = view.voters().to_vec();
        Stream::new(self.seed, streams::NEMESIS_MAJORITY, self.label_hash).shuffle(&mut voters);
        voters.compact_sort_by_key(|&voter| (view.leader() != Some(voter), !view.is_up(voter)));
        let mut majority = BTreeSet::new();
        for voter in voters {
            if view.is_quorum(&majority) {
                break;
            }
            majority.insert(voter);
        }
        majority
    }

    /// Resolves the groups of a partition. A server can be in several groups, and `Rest` means the
    /// servers that no group names.
    pub(super) fn resolve_groups(
        &mut self,
        groups: &[Vec<Target>],
        view: &dyn View,
        ends: Ends,
    ) -> Vec<Vec<ServerId>> {
        let mut named = BTreeSet::new();
        let mut resolved = vec![Vec::new(); groups.len()];
        // Resolve fixed targets first and pick random ones from the remainder. Otherwise a randomly
        // picked server could be in two groups and bridge the partition unintentionally.
        for random in [false, true] {
            for (group, servers) in groups.iter().zip(&mut resolved) {
                let targets = group.iter().filter(|target| **target != Target::Rest);
                for target in targets.filter(|target| is_random(target) == random) {
                    let taken = match random {
                        true => named.clone(),
                        false => servers.iter().copied().collect(),
                    };
                    let more = self.resolve(target, view, ends, &taken);
                    named.extend(more.iter().copied());
                    servers.extend(more);
                }
            }
        }
        for (group, servers) in groups.iter().zip(&mut resolved) {
            if group.contains(&Target::Rest) {
                servers.extend(all_servers(view).into_iter().filter(|s| !named.contains(s)));
            }
        }
        resolved
    }

    /// Resolves the two ends of a link fault to disjoint sets, so "leader to all" means all other
    /// servers. A fixed end is resolved before a random one, so that the random pick avoids it.
    pub(super) fn resolve_ends(
        &mut self,
        between: &Target,
        and: &Target,
        view: &dyn View,
        ends: Ends,
    ) -> (Vec<ServerId>, Vec<ServerId>) {
        let no_servers = BTreeSet::new();
        let selects_all = matches!(and, Target::All | Target::Rest);
        if is_random(between) && !is_random(and) && !selects_all {
            let second = self.resolve(and, view, ends, &no_servers);
            let first = self.resolve(between, view, ends, &second.iter().copied().collect());
            return (first, second);
        }
        let first = self.resolve(between, view, ends, &no_servers);
        let second = self.resolve(and, view, ends, &first.iter().copied().collect());
        (first, second)
    }

    /// Whether the `target` of an event pattern includes `server`. `Random` selects the same
    /// servers throughout a run.
    pub(super) fn includes(&self, target: &Target, server: ServerId, view: &dyn View) -> bool {
        match target {
            Target::Server(id) => *id == server,
            // Match any leading server, because NEWLEADER is sent before the leader is established.
            Target::Leader => view.is_leading(server),
            Target::Deposed => view.deposed().contains(&server),
            Target::Follower(n) => follower(*n, view) == Some(server),
            Target::AnyFollower => !view.is_leading(server),
            Target::Observer(n) => nth(view.observers(), *n) == Some(server),
            Target::Learner => view.synchronizing().contains(&server),
            Target::Majority => self.majority(view).contains(&server),
            Target::Minority => {
                view.voters().contains(&server) && !self.majority(view).contains(&server)
            }
            Target::All => true,
            Target::Random(n) => {
                let mut servers = all_servers(view);
                Stream::new(self.seed, streams::NEMESIS_PATTERN, self.label_hash)
                    .shuffle(&mut servers);
                servers.iter().take(usize::from(*n)).any(|&s| s == server)
            }
            Target::Several(targets) => targets.iter().any(|t| self.includes(t, server, view)),
            Target::Hosts(hosts) => *hosts == HostTarget::Servers,
            // Validation rejects these in a pattern, because they depend on the matched event.
            Target::Sender | Target::Receiver | Target::Rest => false,
        }
    }
}

/// Whether resolving `target` consumes the fault's random stream.
fn is_random(target: &Target) -> bool {
    match target {
        Target::Random(_) | Target::AnyFollower | Target::Learner => true,
        Target::Several(targets) => targets.iter().any(is_random),
        _ => false,
    }
}

fn all_servers(view: &dyn View) -> Vec<ServerId> {
    [view.voters(), view.observers()].concat()
}

/// Returns the `n`th server, counting from 1.
fn nth(servers: &[ServerId], n: u8) -> Option<ServerId> {
    servers.get(usize::from(n).checked_sub(1)?).copied()
}

/// Returns the `n`th voter that is not the leader, counting from 1.
fn follower(n: u8, view: &dyn View) -> Option<ServerId> {
    let followers = view.voters().iter().copied();
    followers
        .filter(|&voter| view.leader() != Some(voter))
        .nth(usize::from(n).checked_sub(1)?)
}
