//! Resolves fault targets to server and client indexes, records them for reports, and formats them
//! for descriptions.

use super::{FaultContext, Order, Undo};
use crate::environment::network::Node;
use crate::simulator::Injector;
use crate::simulator::faults::Faults;
use crate::simulator::servers::ServerOrder;
use crate::spec::{HostTarget, Target};
use std::collections::BTreeSet;
use zabsim_collections::CompactSort;
use zabsim_types::recording::Lane;
use zabsim_types::text::rounded_duration;
use zabsim_types::{ProgramId, ServerId};

/// The host index of the first built-in client. Clients come far after the programs, because a test
/// can add processes during a run.
pub(super) const FIRST_CLIENT_HOST: usize = 1 << 24;

/// Returns the client index of a host, or `None` for a server or a program.
pub(super) fn client_of_host(host: usize) -> Option<usize> {
    host.checked_sub(FIRST_CLIENT_HOST)
}

impl Faults {
    /// Records processes as targets of the current firing of a fault. A [`Lane`] identifies a
    /// server, client or program in reports.
    pub(super) fn add_targets(
        &mut self,
        context: FaultContext,
        lanes: impl IntoIterator<Item = Lane>,
    ) {
        self.injections[context.injection].targets.extend(lanes);
    }
}

impl Injector<'_> {
    /// Resolves `target` to server indexes.
    pub(super) fn resolve(&mut self, context: FaultContext, target: &Target) -> Vec<usize> {
        to_indexes(
            self.faults
                .nemesis
                .resolve(context.fault, target, self.servers, context.ends),
        )
    }

    /// Returns the indexes of the running built-in clients that belong to no process of a test.
    pub(super) fn built_in_clients(&self) -> impl Iterator<Item = usize> {
        (0..self.clients.len()).filter(|index| {
            let client = &self.clients[*index];
            client.is_fault_target() && client.external.is_none() && client.owner().is_none()
        })
    }

    /// Returns the indexes of the built-in clients that `hosts` select, if the fault applies to them.
    pub(super) fn resolve_clients(
        &self,
        context: FaultContext,
        hosts: &[HostTarget],
    ) -> Vec<usize> {
        if hosts.is_empty() || !self.plan.faults[context.fault].action.applies_to_clients() {
            return Vec::new();
        }
        let is_selected = |client: &usize| {
            hosts.iter().any(|host| match host {
                HostTarget::Client(number) => *number as usize == client + 1,
                HostTarget::Holder(what) => self.clients.client_holds(self.now, *client, what),
                _ => false,
            })
        };
        self.built_in_clients().filter(is_selected).collect()
    }

    /// Returns the host indexes of the built-in clients that `target` names.
    pub(super) fn resolve_client_hosts(
        &self,
        context: FaultContext,
        target: &Target,
    ) -> Vec<usize> {
        let hosts = Vec::from_iter(
            target
                .members()
                .into_iter()
                .filter_map(Target::as_hosts)
                .cloned(),
        );
        let clients = self.resolve_clients(context, &hosts).into_iter();
        clients.map(|client| FIRST_CLIENT_HOST + client).collect()
    }

    /// Resolves both ends of a link fault to host indexes, which number the servers first, then the
    /// programs, and then the built-in clients.
    pub(super) fn resolve_ends(
        &mut self,
        context: FaultContext,
        between: &Target,
        and: &Target,
    ) -> (Vec<usize>, Vec<usize>) {
        let (from, to) = self.faults.nemesis.resolve_ends(
            context.fault,
            between,
            and,
            self.servers,
            context.ends,
        );
        let near = self.resolve_programs(context, between, &BTreeSet::new());
        let far = self.resolve_programs(context, and, &near);
        let hosts = |target, servers, programs: BTreeSet<usize>| {
            let programs = programs
                .into_iter()
                .map(|program| self.servers.len() + program);
            let clients = self.resolve_client_hosts(context, target);
            to_indexes(servers)
                .into_iter()
                .chain(programs)
                .chain(clients)
                .collect()
        };
        (hosts(between, from, near), hosts(and, to, far))
    }

    /// Resolves `target` to the servers that are running.
    pub(super) fn resolve_up(&mut self, context: FaultContext, target: &Target) -> Vec<usize> {
        let mut servers = self.resolve(context, target);
        servers.retain(|&server| self.servers[server].is_up());
        servers
    }

    /// Returns the network paths between two targets in both directions, each as (source,
    /// destination). Also returns a description of the two ends. Returns `None` if there are no
    /// paths.
    pub(super) fn resolve_paths(
        &mut self,
        context: FaultContext,
        between: &Target,
        and: &Target,
    ) -> Option<(Vec<(Node, Node)>, String)> {
        let (from, to) = self.resolve_ends(context, between, and);
        let mut both: Vec<(Node, Node)> = paths_between(&from, &to);
        both.extend(paths_between(&to, &from));
        both.compact_sort();
        both.dedup();
        let description = format!(
            "{} – {}",
            self.target_hosts(context, &from),
            self.target_hosts(context, &to)
        );
        (!both.is_empty()).then_some((both, description))
    }

    /// Records the hosts with these indexes as targets, and joins their names.
    pub(super) fn target_hosts(&mut self, context: FaultContext, hosts: &[usize]) -> String {
        let mut names = Vec::new();
        for &host in hosts {
            let (lane, name) = match host.checked_sub(self.servers.len()) {
                _ if let Some(client) = client_of_host(host) => {
                    let client = &self.clients[client];
                    (Lane::Client(client.id), client.name())
                }
                None => {
                    let id = self.servers[host].id;
                    (Lane::Server(id), id.to_string())
                }
                Some(index) => (
                    Lane::Program(ProgramId(index as u32 + 1)),
                    self.clients.programs()[index].name().to_string(),
                ),
            };
            self.faults.add_targets(context, Some(lane));
            names.push(name);
        }
        names.join(" ")
    }

    /// Gives `order` to each server, and `undo` when the injection ends. Returns `what` followed by
    /// their names, or `None` if there are no servers.
    pub(super) fn order_servers(
        &mut self,
        context: FaultContext,
        servers: &[usize],
        what: &str,
        (order, undo): (ServerOrder, Option<ServerOrder>),
    ) -> Option<String> {
        for &server in servers {
            self.orders.push(Order::Server(server, order));
            if let Some(undo) = undo {
                self.faults.undo_later(context, Undo::Server(server, undo));
            }
        }
        self.describe_hosts(context, servers, what)
    }

    /// Records the hosts as targets. Returns `what` followed by their names, or `None` if there are
    /// no hosts.
    pub(super) fn describe_hosts(
        &mut self,
        context: FaultContext,
        hosts: &[usize],
        what: &str,
    ) -> Option<String> {
        (!hosts.is_empty()).then(|| format!("{what} {}", self.target_hosts(context, hosts)))
    }

    /// Calls `act` for each client. Returns `what` followed by their names, or `None` if there are
    /// no clients.
    pub(super) fn apply_to_clients(
        &mut self,
        context: FaultContext,
        clients: &[usize],
        what: &str,
        act: impl Fn(&mut Self, usize),
    ) -> Option<String> {
        for &client in clients {
            act(self, client);
        }
        (!clients.is_empty()).then(|| format!("{what} {}", self.target_clients(context, clients)))
    }

    /// Records the clients with these indexes as targets, and joins their names.
    pub(super) fn target_clients(&mut self, context: FaultContext, clients: &[usize]) -> String {
        for &client in clients {
            self.faults
                .add_targets(context, Some(Lane::Client(self.clients[client].id)));
        }
        let names = clients.iter().map(|&client| self.clients[client].name());
        join_names(names.collect(), self.clients.len(), "clients")
    }

    /// Returns the indexes of the clients that the fault selects, by their numbers or as hosts.
    fn named_clients(&mut self, context: FaultContext) -> Vec<usize> {
        let numbers = self.faults.nemesis.clients(context.fault).into_iter();
        let hosts = self.plan.faults[context.fault].action.named_hosts();
        let indexes = numbers.map(|number| number as usize - 1);
        indexes
            .chain(self.resolve_clients(context, &hosts))
            .collect()
    }

    /// Returns the indexes of the target clients of a network fault. An external client counts
    /// while its session is open, even between connections.
    pub(super) fn pick_clients_for_network_fault(&mut self, context: FaultContext) -> Vec<usize> {
        let mut clients = self.named_clients(context);
        clients.retain(|&client| {
            self.clients.get(client).is_some_and(|client| {
                let is_external = client.external.is_some();
                client.is_fault_target()
                    || is_external && self.servers.is_session_open(client.session_id())
            })
        });
        clients
    }

    /// Returns the indexes of the target clients that are alive and, if external, connected.
    pub(super) fn pick_clients(&mut self, context: FaultContext) -> Vec<usize> {
        let indexes = self.named_clients(context).into_iter();
        indexes
            .filter(|&client| {
                self.clients
                    .get(client)
                    .is_some_and(|c| c.is_fault_target())
            })
            .collect()
    }
}

/// Joins names for a description. `all` is the number of processes of this kind, and `what` is
/// their plural noun. A long list that includes every process is shortened, as in `all 8 clients`.
pub(super) fn join_names(names: Vec<String>, all: usize, what: &str) -> String {
    match names.len() {
        many if many > LISTED_MAX && many == all => format!("all {many} {what}"),
        _ => names.join(" "),
    }
}

/// The longest list of names that is never shortened.
const LISTED_MAX: usize = 5;

/// Formats a range of microseconds, such as `5 to 82 ms`.
pub(super) fn format_range((min, max): (u64, u64)) -> String {
    let (min, max) = (rounded_duration(min), rounded_duration(max));
    if min == max {
        return max;
    }
    // The unit includes its leading space, so that "s" does not match the end of "ms".
    let unit = &max[max.rfind(' ').unwrap_or_default()..];
    let min = min.strip_suffix(unit).unwrap_or(&min);
    format!("{min} to {max}")
}

/// Whether two different hosts can exchange traffic. A built-in client talks only to the servers, of
/// which there are `servers`.
pub(super) fn has_path(a: usize, b: usize, servers: usize) -> bool {
    a != b && (client_of_host(a.max(b)).is_none() || a.min(b) < servers)
}

/// Returns the paths from each host in `from` to each other host in `to`.
pub(super) fn paths_between(from: &[usize], to: &[usize]) -> Vec<(Node, Node)> {
    let mut paths = Vec::new();
    for &a in from {
        for &b in to {
            if a != b {
                paths.push((a as Node, b as Node));
            }
        }
    }
    paths
}

/// Converts server IDs to zero-based indexes.
pub(super) fn to_indexes(ids: Vec<ServerId>) -> Vec<usize> {
    ids.into_iter().map(|id| usize::from(id.0) - 1).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_omits_its_first_unit_only_if_both_are_equal() {
        assert_eq!(format_range((5_000, 82_000)), "5 to 82 ms");
        assert_eq!(format_range((189_000, 1_800_000)), "189 ms to 1.8 s");
    }
}
