//! Chooses random faults during a run, from what its programs do. This file decides *when*.
//!
//! A run is a sequence of *episodes*. An episode's first fault fires at a random time, or at a
//! recurring *site* (`site.rs`). Sites are sampled by name and not by frequency, so a rare request
//! is as likely as a constant one. Further faults can then fire at the sites that the recovery
//! reaches. The startup counts as a recovery. Injecting faults by request, and again in the error
//! handling that this reveals, follows Filibuster (Meiklejohn et al., SoCC 2021). A lasting fault can
//! end at a site too (`ending.rs`), and some faults have a follow-up (`follow_up.rs`).
//!
//! Episodes start within the scenario's duration or `TIMEOUTS_PER_RUN`, and the last one may
//! outlast both.
//!
//! Each choice is an [`Aim`], which the run records as an input. A saved run therefore replays
//! without this module, and the shrinker can list the faults. Times are in microseconds since the
//! faults began.

mod choice;
mod commands;
mod ending;
mod enumeration;
mod follow_up;
mod kinds;
mod load;
mod odds;
mod script;
mod site;
mod steering;
mod usage;

pub use choice::{CopyState, Situation};
pub(crate) use enumeration::Enumeration;
pub use kinds::{AIMED_KINDS, Trait};
pub(crate) use script::aimed_kind;
pub(crate) use site::matches_name;
pub use site::{Site, check_site, file_of_site};
pub use usage::{DeclaredUsage, Usage};

use crate::spec::limits::opportunity::Opportunity;
use crate::spec::{Aim, FaultSelection, Plan, SiteOccurrence, streams};
use choice::{Chooser, Victim, take_weighted};
use ending::OpenFault;
use follow_up::FollowUp;
use kinds::{AimedKind, Length, Scope, Severity};
use odds::Odds;
use site::Class;
use std::collections::BTreeSet;
use std::ops::Range;
use steering::{Moment, Steering};
use usage::{Novelty, SiteUsage};
use zabsim_collections::SortedMap;
use zabsim_random::Stream;

/// The maximum number of faults in an episode.
const EPISODE_FAULTS_MAX: u32 = 3;

/// In a run that is shorter than this many timeouts, a long fault does not count toward the
/// duration. It would otherwise be the run's only fault.
const TIMEOUTS_PER_RUN: u64 = 3;

/// The usual range of the time between two episodes.
const GAP_US: (u64, u64) = (200_000, 3_000_000);

/// The time after the end of a fault in which the recovery is expected to start.
const REACTION_US: u64 = 2_000_000;

/// The longest time that an episode waits for its site. It then fires a timed fault.
const PATIENCE_US_MAX: u64 = 15_000_000;

/// The starting odds of the sites that are new in an episode. They may never recur.
const NEW_SITE_ODDS: Odds = Odds(8);

/// The recurring site that an episode waits for.
struct Wanted {
    /// The index of the program.
    program: usize,
    name: String,
    /// The number of occurrences that pass first.
    skips: u64,
}

/// The state of a run's aimed faults.
pub struct Aimer {
    /// The resources that the programs have used so far.
    pub usage: Usage,
    stream: Stream,
    /// The time after which no episode starts.
    duration_us: u64,
    /// The labels of the plan's own faults.
    listed: BTreeSet<String>,
    /// The number in the latest fault's label.
    count: u32,
    /// The number of faults that the episode may still inject.
    remaining: u32,
    wanted: Option<Wanted>,
    /// The odds of the sites of the current recovery, or `None` if it is left undisturbed.
    recovery: Option<Odds>,
    new_sites: Odds,
    /// Whether this is the first episode, which covers the startup.
    is_starting: bool,
    /// The start of the episode.
    episode_us: u64,
    /// The label of the episode's latest fault, if it has one.
    previous: Option<String>,
    /// The occurrences of each copy's sites since the episode's start or its latest fault.
    occurrences: SortedMap<(usize, String), u32>,
    /// The time at which [`Self::poll`] next acts. `None` before its first call.
    due_us: Option<u64>,
    /// The time until which each host is faulty.
    faulty_until_us: SortedMap<Victim, u64>,
    steering: Steering,
    /// The kind that the fault that is being aimed must have, because of a goal or an ending.
    goal: Option<&'static AimedKind>,
    open: Option<OpenFault>,
    follow_up: FollowUp,
    /// The kind that the fault that is being aimed must have, because it is a follow-up.
    follow_up_kind: Option<&'static AimedKind>,
    /// The severity of the latest goal's fault, if any. A more severe fault could hide its damage.
    severity_max: Option<Severity>,
}

impl Aimer {
    /// Creates the state before any program or process has been added.
    pub fn new(plan: &Plan, seed: u64, selection: FaultSelection) -> Aimer {
        let mut steering = Steering::default();
        steering.goals.clone_from(&selection.goals);
        Aimer {
            steering,
            goal: None,
            open: None,
            follow_up: FollowUp::new(seed),
            follow_up_kind: None,
            severity_max: None,
            usage: Usage::new(plan, selection),
            stream: Stream::new(seed, streams::AIMED_FAULTS, 0),
            duration_us: plan.safety_us,
            listed: plan.faults.iter().map(|it| it.label.clone()).collect(),
            count: 0,
            remaining: 0,
            wanted: None,
            recovery: None,
            is_starting: true,
            new_sites: NEW_SITE_ODDS,
            episode_us: 0,
            previous: None,
            occurrences: SortedMap::new(),
            due_us: None,
            faulty_until_us: SortedMap::new(),
        }
    }

    /// Returns the time from which the caller should call [`Self::poll`].
    pub fn due_us(&self) -> u64 {
        self.due_us.unwrap_or(0)
    }

    /// Takes the run's opportunities for faults.
    pub fn take_opportunities(&mut self) -> Vec<Opportunity> {
        std::mem::take(&mut self.steering.opportunities)
    }

    /// Reports an opportunity, and returns whether a goal is due there.
    fn reaches_goal(&mut self, at: Moment<'_>) -> bool {
        self.steering.report(&self.usage, at, None);
        self.goal = self.steering.take_goal(&self.usage, at, self.duration_us);
        self.goal.is_some()
    }

    /// Starts an episode, or ends its wait for a site. Returns the timed fault to inject, if any.
    pub fn poll(&mut self, now_us: u64, situation: &Situation<'_>) -> Option<Aim> {
        if now_us >= self.duration_us {
            self.due_us = Some(u64::MAX);
            return None;
        }
        let gap_us = self.gap_us();
        if self.due_us.replace(now_us + gap_us).is_none() {
            self.begin_episode(now_us);
            self.await_recovery(900);
            return None;
        }
        for (copy, state) in situation.copies.iter().enumerate() {
            if state.is_running
                && self.reaches_goal(Moment::new(now_us, (copy, !state.claims.is_empty()), None))
            {
                self.is_starting = false;
                self.begin_episode(now_us);
                return self.aim(now_us, copy, None, situation);
            }
        }
        if let Some((copy, kind)) = self.follow_up.take_silence(now_us) {
            (self.is_starting, self.follow_up_kind) = (false, Some(kind));
            self.begin_episode(now_us);
            return self.aim(now_us, copy, None, situation);
        }
        // A system that never finishes restarting does no work that a fault could disturb.
        if situation.copies.iter().any(|it| it.is_restarting) && self.stream.per_mille(750) {
            return None;
        }
        self.is_starting = false;
        let has_waited = self.wanted.is_some();
        self.begin_episode(now_us);
        // A holder may be idle, so that only a timed fault reaches it.
        let site_per_mille = if situation.has_holder() { 400 } else { 600 };
        if !has_waited && self.stream.per_mille(site_per_mille) && self.await_site(now_us).is_some()
        {
            return None;
        }
        let copy = self.chooser(now_us, situation).copy()?;
        self.aim(now_us, copy, None, situation)
    }

    /// Records that `copy` has reached `site`, and returns whether a fault should fire there.
    /// `has_fired` tells that of the fault with a label.
    pub fn observe(
        &mut self,
        now_us: u64,
        (copy, is_holder): (usize, bool),
        site: &Site,
        has_fired: impl Fn(&str) -> bool,
    ) -> bool {
        let novelty =
            (!site.only_ends_faults()).then(|| self.usage.observe(now_us.max(1), copy, site));
        let may_fire = self.due_us.is_some()
            && now_us >= self.episode_us
            && self.previous.as_deref().is_none_or(&has_fired);
        for name in site.names().filter(|_| may_fire) {
            *self.occurrences.entry((copy, name.into())).or_default() += 1;
        }
        let at = Moment::new(now_us, (copy, is_holder), Some(site));
        if self.open.as_ref().is_some_and(|it| has_fired(&it.label)) {
            self.goal = self.choose_ending(at, site);
            if self.goal.is_some() {
                return true;
            }
        }
        let Some(novelty) = novelty.flatten().filter(|_| may_fire) else {
            return false;
        };
        if site.is_claim() {
            self.steering.report_grant(&self.usage, copy);
        }
        if self.reaches_goal(at) {
            return true;
        }
        self.follow_up_kind = self.follow_up.choose(&self.usage, copy, site);
        if self.follow_up_kind.is_some() {
            return true;
        }
        if self.remaining == 0 {
            return false;
        }
        if let Some(wanted) = &mut self.wanted
            && (wanted.program, &wanted.name) == (self.usage.copies[copy].program, &site.name)
        {
            let skips = wanted.skips;
            wanted.skips = skips.saturating_sub(1);
            return skips == 0;
        }
        let odds = match novelty {
            Novelty::Routine => None,
            // All sites of the startup are new, so novelty says nothing there.
            Novelty::New if !self.is_starting => Some(&mut self.new_sites),
            Novelty::New | Novelty::Fresh => self.recovery.as_mut(),
        };
        odds.is_some_and(|odds| odds.selects(site.class.weight(), &mut self.stream))
    }

    /// Returns the kind with which the open fault ends at `site`, or `None` if it continues.
    fn choose_ending(&mut self, mut at: Moment<'_>, site: &Site) -> Option<&'static AimedKind> {
        let (open, own) = (self.open.as_mut()?, &self.usage.copies[at.copy]);
        open.observe(at.now_us, at.copy, site, own.latest_sites[0])
            .then_some(())?;
        at.ending = Some((open.kind.index(), open.origin));
        let key = (own.program, site.name.clone());
        let sampled = open.sample((&self.usage, at.copy), site, &mut self.stream);
        self.reaches_goal(at);
        let is_allowed = |kind: &&AimedKind| {
            (self.usage.endings(at.copy, site.class)).any(|it| it.name == kind.name)
        };
        let kind = self.goal.filter(is_allowed).or(sampled);
        self.steering
            .report(&self.usage, at, kind.map(|it| (it, 0)));
        let known = self.usage.endings.entry(key);
        let known = known.or_insert_with(|| SiteUsage::new(site.class, at.now_us));
        known.tried.extend(kind.map(|it| it.name));
        kind
    }

    /// Ends the open fault at the site that `copy` has just reached.
    fn end(&mut self, now_us: u64, copy: usize, site: &Site, kind: &AimedKind) -> Option<Aim> {
        let (subjects, occurrence) = self.open.take()?.into_ending(copy, site);
        let next_us = now_us + REACTION_US + self.gap_us();
        self.due_us = self.due_us.map(|due_us| due_us.min(next_us));
        self.steering.busy_until_us = self.steering.busy_until_us.min(now_us + REACTION_US);
        let name_of = |copy: usize| self.usage.copies[copy].name.clone();
        let aim = Aim {
            number: 0,
            kind: kind.name.into(),
            at_us: 0,
            site: Some(occurrence),
            host: name_of(copy),
            holds: None,
            peers: Vec::from_iter(site.peer.map(name_of)),
            servers: Vec::new(),
            lasts_us: 0,
            variant: 0,
            subjects,
            period_us: self.duration_us,
        };
        Some(self.numbered(aim))
    }

    /// Gives `aim` the next number. The plan can list the aimed faults of an earlier run, whose
    /// labels must stay unique.
    fn numbered(&mut self, mut aim: Aim) -> Aim {
        while aim.number == 0 || self.listed.contains(&aim.label()) {
            self.count += 1;
            aim.number = self.count;
        }
        aim
    }

    /// Chooses a fault for `copy`, at the site that it has just reached or else at the start of the
    /// episode. Returns `None` if no fault is possible.
    pub fn aim(
        &mut self,
        now_us: u64,
        copy: usize,
        site: Option<&Site>,
        situation: &Situation<'_>,
    ) -> Option<Aim> {
        let (goal, follow_up) = (self.goal.take(), self.follow_up_kind.take());
        if let Some(kind) = goal.filter(|it| it.scope == Scope::Fault) {
            return self.end(now_us, copy, site?, kind);
        }
        situation.copies[copy].is_running.then_some(())?;
        let mut chooser = self.chooser(now_us, situation);
        if goal.is_some() {
            chooser.severity_max = Some(Severity::Process);
        }
        let choice = chooser.fault(copy, site, goal.or(follow_up))?;
        let (kind, timeout_us) = (choice.kind, chooser.timeout_us(copy));
        let tests_fencing =
            goal.is_some_and(AimedKind::is_pause) && chooser.usage.needs_fencing(copy, site);
        let length = if tests_fencing {
            Length::Expiry
        } else if follow_up.is_some() && site.is_none() {
            // A postponed deadline shows only in a silence that is much longer than the deadline.
            Length::Storm
        } else {
            kind.length
        };
        let lasts_us = chooser.duration_us(length, timeout_us);
        let silence_us = match kind.name {
            "clock-jump" if chooser.allows_expiry() => self.plan_silence(now_us, copy, timeout_us),
            _ => None,
        };
        let lasts_us = silence_us.as_ref().map_or(lasts_us, |it| it.end - now_us);
        let disrupts_us = match kind.length {
            Length::Background => 0,
            _ => lasts_us,
        };
        let is_holder = !situation.copies[copy].claims.is_empty();
        let at = Moment::new(now_us, (copy, is_holder), site);
        self.steering
            .report(&self.usage, at, Some((kind, lasts_us)));
        if goal.is_some() {
            let expiry = (disrupts_us > timeout_us).then_some(Severity::Session);
            self.severity_max = expiry.max(Some(kind.severity));
            self.steering.busy_until_us = now_us + disrupts_us + REACTION_US;
        }
        if disrupts_us > timeout_us || kind.severity > Severity::Connection {
            self.follow_up.await_recovery();
        }
        if disrupts_us > timeout_us / 2 {
            let extended_us = (self.duration_us + disrupts_us).min(TIMEOUTS_PER_RUN * timeout_us);
            self.duration_us = self.duration_us.max(extended_us);
        }
        let settles_us = match kind.length {
            Length::Shutdown => self.usage.copies[copy].stop_timeout_us,
            _ => disrupts_us + REACTION_US.min(self.duration_us),
        };
        let is_exclusive = |what: &&String| {
            let copies = situation.copies.iter();
            site.is_none() && copies.filter(|it| it.claims.contains(what)).count() == 1
        };
        let name_of = |copy: &usize| self.usage.copies[*copy].name.clone();
        let mut aim = Aim {
            number: 0,
            kind: kind.name.into(),
            at_us: self.episode_us,
            site: site.map(|site| SiteOccurrence {
                name: site.name.clone(),
                nth: self.occurrences[&(copy, site.name.clone())],
                after: self.previous.clone(),
            }),
            host: name_of(&copy),
            holds: situation.copies[copy]
                .claims
                .iter()
                .find(is_exclusive)
                .cloned(),
            peers: choice.peers.iter().map(name_of).collect(),
            servers: choice.servers,
            lasts_us,
            variant: match kind.length {
                Length::Storm => self.usage.load.sample_request_us(now_us, &mut self.stream) as u32,
                _ => self.stream.next_u64() as u32,
            },
            subjects: Vec::from_iter(choice.path),
            period_us: (now_us + settles_us).max(self.duration_us),
        };
        // A tear keeps all other writes, so away from a file operation it rarely loses anything.
        if at.place().1 != Class::Disk {
            aim.lose_instead_of_tearing();
        }
        let aim = self.numbered(aim);
        // A short fault must not keep a long one from ending.
        if kind.is_endable()
            && self
                .open
                .as_ref()
                .is_none_or(|it| it.until_us < now_us + lasts_us)
        {
            let target = (
                copy,
                self.usage.copies[copy].traits.contains(&Trait::Ensemble),
            );
            let times_us = (now_us, timeout_us);
            self.open = Some(OpenFault::new(
                (&aim, kind),
                target,
                times_us,
                &mut self.stream,
            ));
        }
        self.usage.mark_tried(copy, site, kind)?;
        for victim in choice.victims {
            let until_us = self.faulty_until_us.entry(victim).or_default();
            *until_us = (now_us + lasts_us + REACTION_US).max(*until_us);
        }
        self.previous = Some(aim.label());
        self.continue_episode(now_us, disrupts_us, timeout_us);
        if let Some(times_us) = silence_us {
            (self.remaining, self.due_us) = (0, Some(times_us.start));
        }
        // Another fault would hide whether the overload sustains itself.
        if kind.length == Length::Storm {
            (self.remaining, self.due_us) = (0, Some(now_us + lasts_us + REACTION_US));
        }
        Some(aim)
    }

    /// Plans the follow-up of a clock jump as the next episode, if one can still start.
    fn plan_silence(&mut self, now_us: u64, copy: usize, timeout_us: u64) -> Option<Range<u64>> {
        let start_us = now_us + self.gap_us();
        (start_us < self.duration_us).then_some(())?;
        (self.follow_up).plan_silence(&self.usage, copy, start_us, timeout_us)
    }

    fn chooser<'a>(&'a mut self, now_us: u64, situation: &'a Situation<'a>) -> Chooser<'a> {
        self.faulty_until_us
            .retain(|_, until_us| *until_us > now_us);
        let restarting = situation.copies.iter().enumerate();
        let restarting =
            restarting.filter_map(|(at, it)| (it.is_restarting || it.will_fail).then_some(at));
        let down = self
            .usage
            .servers
            .iter()
            .filter(|it| !situation.servers.contains(it));
        let faulty = self.faulty_until_us.keys().copied();
        let faulty = faulty.chain(down.copied().map(Victim::Server));
        Chooser {
            usage: &self.usage,
            situation,
            failed: faulty.chain(restarting.map(Victim::Copy)).collect(),
            severity_max: self.severity_max,
            stream: &mut self.stream,
        }
    }

    /// Samples the time between two episodes. Even a short run gets several.
    fn gap_us(&mut self) -> u64 {
        (self.stream.range(GAP_US)).min(self.duration_us.div_ceil(4))
    }

    fn begin_episode(&mut self, now_us: u64) {
        // The events at `now_us` have passed, so a trigger must not count them.
        (self.episode_us, self.remaining) = (now_us + 1, EPISODE_FAULTS_MAX);
        (self.previous, self.wanted, self.new_sites) = (None, None, NEW_SITE_ODDS);
        self.occurrences.clear();
    }

    /// Plans what follows a fault that disrupts a host with this timeout for `lasts_us`.
    fn continue_episode(&mut self, now_us: u64, lasts_us: u64, timeout_us: u64) {
        self.occurrences.clear();
        self.remaining = match now_us < self.duration_us {
            true => self.remaining.saturating_sub(1),
            false => 0,
        };
        self.wanted = None;
        self.await_recovery(if self.is_starting { 300 } else { 700 });
        let wait_us = match self.stream.below(10) {
            // The next fault overlaps this one.
            0..=2 => self.stream.range((0, lasts_us)),
            // An abandoned session expires first.
            3 => lasts_us.max(timeout_us),
            _ => lasts_us,
        };
        self.due_us = Some(now_us + wait_us + self.gap_us());
    }

    /// Waits for the sites of a recovery, with this probability.
    fn await_recovery(&mut self, per_mille: u32) {
        let odds = *self.stream.pick(&[3, 8, 16]);
        self.recovery = self.stream.per_mille(per_mille).then_some(Odds(odds));
    }

    /// Selects a recurring site to wait for. Returns `None` if there is none.
    fn await_site(&mut self, now_us: u64) -> Option<()> {
        // Sample a class first, so that hundreds of files do not outweigh a few requests.
        let mut classes = SortedMap::<_, Vec<_>>::new();
        for (program, (_, sites)) in self.usage.programs.iter().enumerate() {
            for (name, site) in sites {
                let (previous_us, _) = site.times_us;
                if previous_us > 0 && now_us <= previous_us + 2 * PATIENCE_US_MAX {
                    let weight = 60_u64.div_ceil(1 + site.tried.len() as u64);
                    let class = classes.entry(site.class).or_default();
                    class.push((weight, (program, name, previous_us)));
                }
            }
        }
        let classes = classes.into_iter().map(|(class, it)| (class.weight(), it));
        let mut sites = take_weighted(&mut self.stream, &mut classes.collect())?;
        let (program, name, previous_us) = take_weighted(&mut self.stream, &mut sites)?;
        self.wanted = Some(Wanted {
            program,
            name: name.clone(),
            // Consecutive steps can share a name, such as two writes to one file.
            skips: *self.stream.pick(&[0, 0, 0, 1, 1, 2]),
        });
        let patience_us = (GAP_US.1 + now_us.saturating_sub(previous_us)).min(PATIENCE_US_MAX);
        self.due_us = Some(now_us + patience_us.min(self.duration_us.div_ceil(8)));
        Some(())
    }
}
