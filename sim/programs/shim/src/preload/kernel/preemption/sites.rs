//! The sites that a host's processes have reported.

use crate::preload::kernel::ids::Pid;
use crate::preload::kernel::random::Random;
use crate::protocol::SiteName;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Index, IndexMut};
use std::rc::Rc;

/// The position of a site in [`Sites`].
pub type SiteIndex = usize;

/// How likely a race is at a site, relative to other sites.
#[derive(Clone, Copy, PartialEq)]
pub enum Weight {
    /// A system call, or code that shows no sign of concurrency.
    Low = 1,
    /// An access to shared data.
    Medium = 2,
    /// A lock or an atomic operation.
    High = 4,
}

/// Where a site is. Most sites never need a name, so names are derived on demand.
pub enum Place {
    /// A system call of the threads with one name.
    Call { name: SiteName, thread: String },
    /// An instruction at a virtual address of an ELF file.
    Native { path: Rc<str>, address: u64 },
    /// A bytecode instruction. `line` is 0 if it is unknown.
    Java {
        method: Rc<str>,
        file: Rc<str>,
        offset: u16,
        line: u16,
    },
    /// A site whose name is known.
    Named(SiteName),
}

/// A place at which a thread can be preempted.
pub struct Site {
    /// Identifies the site in all runs of the same code.
    pub id: u64,
    /// Identifies the site's class, source file or native function.
    pub group: u64,
    pub weight: Weight,
    pub place: Place,
    /// Whether a thread has passed the site.
    pub is_reached: bool,
    pub is_armed: bool,
    /// Whether threads have passed the site many times within one selection.
    is_hot: bool,
    /// The number of selections in which the site has preempted a thread, plus those in which it
    /// was hot again.
    pub trials: u64,
    /// The seed's plan for the site, or `None` if it is not selected.
    pub choice: Option<Choice>,
}

impl Site {
    pub fn is_call(&self) -> bool {
        matches!(self.place, Place::Call { .. })
    }

    /// Returns the name. For code, it is known only after `Task::resolve_site_name`.
    pub fn name(&self) -> Option<&SiteName> {
        match &self.place {
            Place::Call { name, .. } | Place::Named(name) => Some(name),
            Place::Native { .. } | Place::Java { .. } => None,
        }
    }

    /// Whether `wanted` is the site's name or its location, which may lack the directory.
    pub fn has_name(&self, wanted: &str) -> bool {
        self.name().is_some_and(|name| {
            let directory = name.location.strip_suffix(wanted);
            name.name == wanted || directory.is_some_and(|it| it.is_empty() || it.ends_with('/'))
        })
    }
}

/// Statistics on the passes of the sites with one [`Site::group`].
#[derive(Clone, Copy, Default)]
pub struct Group {
    /// The last thread that was seen in the group, or 0.
    last_thread: Pid,
    /// Whether several threads were seen in it.
    pub is_shared: bool,
    pub hot_sites: u64,
}

/// All known sites of a host.
#[derive(Default)]
pub struct Sites {
    all: Vec<Site>,
    by_id: BTreeMap<u64, SiteIndex>,
    groups: BTreeMap<u64, Group>,
    /// The sites that were armed or disarmed, in order.
    pub changes: Vec<SiteIndex>,
    /// The reached sites in loops that may wait for another thread.
    pub spinning: BTreeSet<SiteIndex>,
    /// The site that ZooKeeper's Java client passes once for each request, if it is loaded.
    pub request_site: Option<SiteIndex>,
    /// The total weight of the reached sites, apart from system calls.
    pub reached_weight: u64,
    /// The IDs of the reached sites that the simulator has not received yet.
    pub newly_reached: Vec<u64>,
}

impl Sites {
    pub fn len(&self) -> usize {
        self.all.len()
    }

    /// Returns the site at `position` in the function with the hash `function`. A new site is
    /// armed.
    pub fn register(
        &mut self,
        (function, position): (u64, u64),
        group: u64,
        weight: Weight,
        place: impl FnOnce() -> Place,
    ) -> SiteIndex {
        let id = Random::mix(function, position);
        *self.by_id.entry(id).or_insert_with(|| {
            self.all.push(Site {
                id,
                group,
                weight,
                place: place(),
                is_reached: false,
                is_armed: true,
                is_hot: false,
                trials: 0,
                choice: None,
            });
            self.all.len() - 1
        })
    }

    /// Records that thread `tid` passes a site. Returns whether this is the site's first pass.
    pub fn reach(&mut self, index: SiteIndex, tid: Pid) -> bool {
        let site = &mut self.all[index];
        let is_first = !std::mem::replace(&mut site.is_reached, true);
        if !site.is_call() {
            let group = self.groups.entry(site.group).or_default();
            let last = std::mem::replace(&mut group.last_thread, tid);
            group.is_shared |= last != 0 && last != tid;
            if is_first {
                self.reached_weight += site.weight as u64;
                self.newly_reached.push(site.id);
            }
        }
        is_first
    }

    pub fn group(&self, site: &Site) -> Group {
        self.groups.get(&site.group).copied().unwrap_or_default()
    }

    pub fn mark_hot(&mut self, index: SiteIndex) {
        let site = &mut self.all[index];
        match std::mem::replace(&mut site.is_hot, true) {
            true => site.trials += 1,
            false => self.groups.entry(site.group).or_default().hot_sites += 1,
        }
    }

    pub fn set_armed(&mut self, index: SiteIndex, is_armed: bool) {
        let site = &mut self.all[index];
        if std::mem::replace(&mut site.is_armed, is_armed) != is_armed && !site.is_call() {
            self.changes.push(index);
        }
    }
}

impl Index<SiteIndex> for Sites {
    type Output = Site;
    fn index(&self, index: SiteIndex) -> &Site {
        &self.all[index]
    }
}

impl IndexMut<SiteIndex> for Sites {
    fn index_mut(&mut self, index: SiteIndex) -> &mut Site {
        &mut self.all[index]
    }
}

/// The state of a selected site.
#[derive(Clone, Copy)]
pub struct Choice {
    /// The time since which the site has been armed.
    pub armed_ns: u64,
    pub passes: u32,
    /// The number of passes that remain until the site is disarmed.
    pub passes_left: u32,
    pub preemptions: u32,
    /// Whether the site was first reached in this period.
    pub is_new: bool,
}
