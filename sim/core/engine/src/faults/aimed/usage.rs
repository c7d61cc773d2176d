//! Tracks the resources that programs use, which determine the faults that can affect them. A
//! *copy* is identified by its index among the copies of all programs.

use super::kinds::{AIMED_KINDS, AimedKind, Scope, Trait};
use super::load::Load;
use super::script::fires_before;
use super::site::{Class, Site, hash};
use crate::spec::limits::opportunity::Recovery;
use crate::spec::{
    ALL_SERVERS, FaultSelection, Plan, ProgramOutline, STOP_TIMEOUT_US, is_deletable,
};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::ServerId;
use zabsim_types::cause::without_copy_number;
use zabsim_types::fault_coverage::{ANY_TIME, FaultCoverage, SITES_MAX, SiteCoverage, Trial};

/// The maximum number of timeouts of a copy, if they come from leases.
const TIMEOUTS_MAX: usize = 3;

/// The resources that one copy has used.
pub struct CopyUsage {
    pub(super) name: String,
    /// The index of its program.
    pub(super) program: usize,
    /// The index of the first program whose copies are replicas of this one.
    pub(super) group: usize,
    pub traits: BTreeSet<Trait>,
    /// The copies with which it has exchanged data.
    pub(super) peers: BTreeSet<usize>,
    /// Its session timeouts and leases, in microseconds.
    pub(super) timeouts_us: BTreeSet<u64>,
    /// The time from SIGTERM to SIGKILL, in microseconds.
    pub(super) stop_timeout_us: u64,
    /// The sites that it has reached since its latest start or handshake.
    familiar: BTreeSet<String>,
    has_started: bool,
    /// The time of its first request for a session since its latest start, in microseconds.
    first_session_us: Option<u64>,
    /// The latest event from which it has had to recover, and the requests that it has sent since.
    recovery: Option<(Recovery, BTreeSet<String>)>,
    /// Set if its latest site is a request that it had not sent since that event.
    pub(super) first_in: Option<Recovery>,
    /// The site of its latest request.
    pub(super) latest_request: String,
    /// The time of that request in microseconds.
    pub(super) requested_us: u64,
    /// The hashes of its previous and its latest site.
    pub(super) latest_sites: [u64; 2],
    /// The time of its latest update of ZooKeeper in microseconds, or zero.
    updated_us: u64,
}

impl CopyUsage {
    /// Creates a copy that has no traits and has done nothing.
    fn new(name: String, program: usize, group: usize) -> CopyUsage {
        CopyUsage {
            name,
            program,
            group,
            traits: BTreeSet::new(),
            peers: BTreeSet::new(),
            timeouts_us: BTreeSet::new(),
            stop_timeout_us: STOP_TIMEOUT_US,
            familiar: BTreeSet::new(),
            has_started: false,
            first_session_us: None,
            recovery: None,
            first_in: None,
            latest_request: String::new(),
            requested_us: 0,
            latest_sites: [0; 2],
            updated_us: 0,
        }
    }

    /// Records that the copy has reached `site`, and updates [`Self::first_in`].
    fn track_recovery(&mut self, site: &Site, now_us: u64) {
        // Sessions that open together belong to several clients, and replace no session.
        const STARTUP_US: u64 = 1_000_000;
        if site.opens_session()
            && now_us > *self.first_session_us.get_or_insert(now_us) + STARTUP_US
        {
            self.recovery = Some((Recovery::NewSession, BTreeSet::new()));
        }
        let recovery = self.recovery.as_mut().filter(|_| site.is_operation());
        self.first_in = recovery.and_then(|(event, sent)| {
            (sent.len() < SITES_MAX && sent.insert(site.name.clone())).then_some(*event)
        });
    }
}

/// Returns the traits that every copy has because of the servers.
fn ensemble_traits(plan: &Plan) -> impl Iterator<Item = Trait> {
    let ensemble = &plan.ensemble;
    let is_built_in = ensemble.real_servers.is_none();
    // Without these conditions, nothing limits the loss of disks.
    let is_redundant = ensemble.voters >= 3
        && ensemble.groups.is_empty()
        && ensemble.weights.is_empty()
        && !ensemble.is_opaque()
        && plan.heals_completely();
    let traits = [
        is_built_in.then_some(Trait::BuiltIn),
        is_redundant.then_some(Trait::Redundant),
        (is_built_in && is_redundant && ensemble.reconfig_enabled).then_some(Trait::Reconfigurable),
    ];
    traits.into_iter().flatten()
}

/// The history of one site of a program.
pub(super) struct SiteUsage {
    pub(super) class: Class,
    /// The times of the previous and the latest occurrence, in microseconds. The previous one is
    /// zero until the site recurs on the same connection.
    pub(super) times_us: (u64, u64),
    /// For an update, the requests that have directly preceded it.
    predecessors: BTreeSet<String>,
    /// The kinds of the faults that fired here.
    pub(super) tried: Vec<&'static str>,
}

impl SiteUsage {
    pub(super) fn new(class: Class, now_us: u64) -> SiteUsage {
        SiteUsage {
            class,
            times_us: (0, now_us),
            predecessors: BTreeSet::new(),
            tried: Vec::new(),
        }
    }
}

/// How unusual an occurrence of a site is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Novelty {
    Routine,
    /// The copy has not reached the site since its latest start or handshake.
    Fresh,
    /// No copy of the program has reached the site before, or not after the same request. Error
    /// handling often sends an ordinary update, and only its predecessor reveals the other path.
    New,
}

/// The usage of all programs.
pub struct Usage {
    pub(super) selection: FaultSelection,
    /// The usage of each copy.
    pub copies: Vec<CopyUsage>,
    /// The name and the sites of each program.
    pub(super) programs: Vec<(String, BTreeMap<String, SiteUsage>)>,
    /// The servers that the selection allows as targets.
    pub(super) servers: Vec<ServerId>,
    /// Whether those are all servers.
    has_all_servers: bool,
    allows_preemptions: bool,
    pub(super) load: Load,
    /// The sites at which a fault could end, by the index of their program and their name.
    pub(super) endings: BTreeMap<(usize, String), SiteUsage>,
    /// Likewise, the first requests of recoveries, by their qualified names.
    recoveries: BTreeMap<(usize, String), SiteUsage>,
}

/// What is known about an unmodified program before it runs.
pub struct DeclaredUsage {
    /// Its name, its copies and the faults that it may get.
    pub outline: ProgramOutline,
    /// The index of the first program whose copies are replicas of this one's.
    pub group: usize,
    /// The traits that follow from the settings of its hosts.
    pub traits: Vec<Trait>,
    /// The durations of its leases, in microseconds.
    pub leases_us: BTreeSet<u64>,
    /// The time from SIGTERM to SIGKILL, in microseconds.
    pub stop_timeout_us: u64,
}

impl Usage {
    pub(super) fn new(plan: &Plan, selection: FaultSelection) -> Usage {
        let servers = (1..=plan.ensemble.servers() as u8).map(ServerId);
        let is_allowed = |id: &ServerId| selection.targets.allows(&[ALL_SERVERS, &id.to_string()]);
        Usage {
            has_all_servers: servers.clone().all(|it| is_allowed(&it)),
            allows_preemptions: plan.has_random_preemptions,
            load: Load::default(),
            endings: BTreeMap::new(),
            recoveries: BTreeMap::new(),
            copies: Vec::new(),
            programs: Vec::new(),
            servers: servers.filter(is_allowed).collect(),
            selection,
        }
    }

    /// Adds the copies of the next unmodified program.
    pub fn add_program(&mut self, plan: &Plan, declared: DeclaredUsage) {
        let (outline, program) = (declared.outline, self.programs.len());
        let traits = [
            Some(Trait::Kernel),
            Some(Trait::WallClock),
            (!outline.is_protected).then_some(Trait::Machine),
            outline.restarts.then_some(Trait::Restarts),
            (plan.clients > 0).then_some(Trait::Ensemble),
            plan.deployment.has_dns().then_some(Trait::Cloud),
            plan.deployment.has_pods().then_some(Trait::Pods),
            plan.ensemble.has_pods().then_some(Trait::ServerPods),
        ];
        let traits = traits.into_iter().flatten().chain(declared.traits);
        let traits = BTreeSet::from_iter(traits.chain(ensemble_traits(plan)));
        self.copies
            .extend(outline.copies.into_iter().map(|name| CopyUsage {
                traits: traits.clone(),
                timeouts_us: declared.leases_us.clone(),
                stop_timeout_us: declared.stop_timeout_us,
                ..CopyUsage::new(name, program, declared.group)
            }));
        self.programs.push((outline.name, BTreeMap::new()));
    }

    /// Adds a test's process as the next copy. Names that differ only in their final number belong
    /// to one program.
    pub(crate) fn add_process(&mut self, plan: &Plan, name: &str) {
        let stem = without_copy_number(name);
        let known = self
            .programs
            .iter()
            .position(|(program, _)| program == stem);
        let program = known.unwrap_or(self.programs.len());
        (self.programs).extend(known.is_none().then(|| (stem.into(), BTreeMap::new())));
        self.copies.push(CopyUsage {
            traits: ensemble_traits(plan)
                .chain([Trait::Machine, Trait::Ensemble])
                .collect(),
            ..CopyUsage::new(name.into(), program, program)
        });
    }

    /// Records that `copy` has claimed a resource for a limited time.
    pub(crate) fn observe_lease(&mut self, copy: usize, lease_us: u64) {
        let timeouts_us = &mut self.copies[copy].timeouts_us;
        // A holder may compute each lease from the time that remains.
        if timeouts_us.len() < TIMEOUTS_MAX {
            timeouts_us.insert(lease_us);
        }
    }

    /// Records that `copy` has started or restarted.
    pub fn observe_start(&mut self, copy: usize) {
        let copy = &mut self.copies[copy];
        copy.familiar.clear();
        copy.first_session_us = None;
        if std::mem::replace(&mut copy.has_started, true) {
            copy.recovery = Some((Recovery::Restart, BTreeSet::new()));
        }
        let sites = &mut self.programs[copy.program].1;
        sites
            .entry(ANY_TIME.into())
            .or_insert(SiteUsage::new(Class::Timed, 0));
    }

    /// Records a server's response to a handshake. A timeout of zero reports an expired session.
    pub fn observe_handshake(&mut self, copy: usize, timeout_ms: u32) {
        let copy = &mut self.copies[copy];
        copy.familiar.clear();
        (copy.timeouts_us).extend((timeout_ms > 0).then_some(u64::from(timeout_ms) * 1_000));
    }

    /// Records a response of this size to `copy`.
    pub fn observe_response(&mut self, now_us: u64, copy: usize, bytes: usize) {
        let is_burst = self.load.add(now_us, bytes);
        (self.copies[copy].traits).extend(is_burst.then_some(Trait::Load));
    }

    /// Records the number of threads of `copy`.
    pub fn observe_threads(&mut self, copy: usize, threads: u32) {
        let may_hold = threads > 1 && self.allows_preemptions;
        (self.copies[copy].traits).extend(may_hold.then_some(Trait::Threads));
    }

    /// Records that two copies have exchanged data.
    pub fn observe_peers(&mut self, one: usize, other: usize) {
        for (copy, peer) in [(one, other), (other, one)] {
            self.copies[copy].traits.insert(Trait::Peers);
            self.copies[copy].peers.insert(peer);
        }
    }

    /// Notes that a test's process has read its wall clock.
    pub(crate) fn observe_wall_clock(&mut self, copy: usize) {
        self.copies[copy].traits.insert(Trait::WallClock);
    }

    /// Records an occurrence of `site`. Returns `None` if the program has too many other sites.
    pub(super) fn observe(&mut self, now_us: u64, copy: usize, site: &Site) -> Option<Novelty> {
        let copy = &mut self.copies[copy];
        let sites = &mut self.programs[copy.program].1;
        let mut is_new = !sites.contains_key(&site.name);
        if is_new && sites.len() < SITES_MAX {
            sites.insert(site.name.clone(), SiteUsage::new(site.class, now_us));
        }
        copy.track_recovery(site, now_us);
        let known = sites.get_mut(&site.name)?;
        if let Some(recovery) = copy.first_in {
            let entry = self
                .recoveries
                .entry((copy.program, recovery.qualify(&site.name)));
            entry.or_insert_with(|| SiteUsage::new(site.class, now_us));
        }
        if matches!(site.class, Class::Update | Class::Read) {
            let previous = std::mem::replace(&mut copy.latest_request, site.name.clone());
            copy.requested_us = now_us;
            if site.class == Class::Update {
                is_new |= known.predecessors.insert(previous);
                copy.updated_us = now_us;
            }
        }
        copy.latest_sites = [copy.latest_sites[1], hash(&site.name)];
        let is_fresh = copy.familiar.insert(site.name.clone());
        if !is_fresh {
            known.times_us = (known.times_us.1, now_us);
        }
        Some(match (is_new, is_fresh) {
            (true, _) => Novelty::New,
            (false, true) => Novelty::Fresh,
            (false, false) => Novelty::Routine,
        })
    }

    /// Records that a fault of `kind` has fired at the latest `site` of `copy`, or at a time. Returns
    /// `None` if the site is unknown.
    pub(super) fn mark_tried(
        &mut self,
        copy: usize,
        site: Option<&Site>,
        kind: &AimedKind,
    ) -> Option<()> {
        let CopyUsage {
            program, first_in, ..
        } = self.copies[copy];
        let known = match site.zip(first_in) {
            Some((site, recovery)) => self
                .recoveries
                .get_mut(&(program, recovery.qualify(&site.name))),
            None => (self.programs[program].1).get_mut(site.map_or(ANY_TIME, |site| &site.name)),
        };
        known?.tried.push(kind.name);
        Some(())
    }

    /// Returns the paths of the application's nodes that the program of `copy` has named.
    pub(super) fn paths(&self, copy: usize) -> Vec<&str> {
        let sites = self.programs[self.copies[copy].program].1.iter();
        let requests = sites.filter(|it| matches!(it.1.class, Class::Update | Class::Read));
        let paths =
            requests.filter_map(|(name, _)| Some(name.split_once(' ')?.1.trim_end_matches('/')));
        let paths = BTreeSet::from_iter(paths.filter(|it| is_deletable(it)));
        Vec::from_iter(paths)
    }

    /// Whether `copy` updated ZooKeeper later than its program's other copies. Without claims, that
    /// is the best sign of a leader.
    pub(super) fn is_latest_writer(&self, copy: &CopyUsage) -> bool {
        let mut siblings = self.copies.iter().filter(|it| it.group == copy.group);
        copy.updated_us > 0 && siblings.all(|it| it.updated_us <= copy.updated_us)
    }

    /// Whether `copy` is a ZooKeeper client that uses another store at `site`. Only a fencing token
    /// can stop that once the client has lost its session.
    pub(super) fn needs_fencing(&self, copy: usize, site: Option<&Site>) -> bool {
        site.is_some_and(Site::uses_store) && self.copies[copy].traits.contains(&Trait::Ensemble)
    }

    /// Whether the selection allows faults to be injected into `copy`.
    pub(super) fn is_target(&self, copy: usize) -> bool {
        let CopyUsage { name, program, .. } = &self.copies[copy];
        (self.selection.targets).allows(&[name, &self.programs[*program].0])
    }

    /// Iterates over the allowed kinds that can affect `copy` at a site of `class`.
    pub(super) fn kinds(
        &self,
        copy: usize,
        class: Class,
    ) -> impl Iterator<Item = &'static AimedKind> {
        AIMED_KINDS.iter().filter(move |kind| {
            let own = &self.copies[copy];
            let siblings = self.copies.iter().filter(|it| it.group == own.group);
            let has_target = match kind.scope {
                Scope::Host | Scope::Links => self.is_target(copy),
                Scope::Replicas | Scope::Copies => self.is_target(copy) && siblings.count() > 1,
                Scope::Programs => self.is_target(copy) && self.copies.len() > 1,
                Scope::Server | Scope::Follower | Scope::Leader | Scope::Quorum => {
                    !self.servers.is_empty()
                }
                Scope::Ensemble => self.has_all_servers,
                Scope::Fault => false,
            };
            // The network drops the datagrams of all hosts alike.
            let is_global = kind.needs.contains(&Trait::Datagrams);
            let has_several = matches!(kind.scope, Scope::Copies | Scope::Programs | Scope::Quorum);
            let is_too_wide = match self.selection.failures_max {
                Some(max) => is_global || has_several && max == 1,
                None => is_global && self.selection.targets != Default::default(),
            };
            has_target
                && !is_too_wide
                && kind.weight(class) > 0
                && kind.needs.iter().all(|need| match need {
                    Trait::Destructive => self.selection.allows_destructive(kind.name),
                    _ => own.traits.contains(need),
                })
                && kind.is_allowed(&self.selection.kinds)
        })
    }

    /// Iterates over the allowed kinds that can end a fault at a step of `copy`.
    pub(super) fn endings(
        &self,
        copy: usize,
        class: Class,
    ) -> impl Iterator<Item = &'static AimedKind> {
        AIMED_KINDS.iter().filter(move |kind| {
            // An ending that precedes the step delays it.
            kind.scope == Scope::Fault
                && kind.weight(class) > 0
                && (self.is_target(copy) || !fires_before(kind.name))
                && kind.is_allowed(&self.selection.kinds)
        })
    }

    /// Returns the coverage of the run with `seed`.
    pub fn coverage(&self, seed: u64) -> FaultCoverage {
        let mut coverage = FaultCoverage::default();
        for (index, copy) in self.copies.iter().enumerate() {
            let (program, sites) = &self.programs[copy.program];
            let mut add = |name: &String, site: &SiteUsage, kind: &AimedKind| {
                let row = coverage.0.entry(program.clone()).or_default();
                let row = row.entry(name.clone()).or_insert(SiteCoverage {
                    first_seed: seed,
                    faults: BTreeMap::new(),
                });
                let trial = match site.tried.contains(&kind.name) {
                    true => Trial::Tried(seed),
                    false => Trial::Untried,
                };
                row.faults.insert(kind.name.into(), trial);
            };
            let recoveries = self
                .recoveries
                .iter()
                .filter(|((of, _), _)| *of == copy.program);
            for (name, site) in sites
                .iter()
                .chain(recoveries.map(|((_, name), site)| (name, site)))
            {
                self.kinds(index, site.class)
                    .for_each(|kind| add(name, site, kind));
            }
            for ((_, name), site) in self.endings.iter().filter(|it| it.0.0 == copy.program) {
                self.endings(index, site.class)
                    .for_each(|kind| add(name, site, kind));
            }
        }
        coverage
    }
}
