//! Shrinks a non-linearizable history to a small counterexample, and finds its longest linearizable
//! prefix.
//!
//! Deleting operations is unsound, because a read without its write is always illegal (not
//! linearizable). Instead, an operation is *relaxed*: a read-only operation is dropped, and any
//! other gets an unknown outcome. Relaxing preserves linearizability, so if the relaxed history is
//! illegal, so is the original.
//!
//! A *core* is a set of operations that is illegal even if all others are relaxed. A core is
//! minimal if relaxing any one of its operations makes it legal. [`Others`] specifies when the
//! relaxed operations may take effect. The core is a stronger proof if they may take effect at any
//! time after their invocation. That freedom can make the core large if several writes have the
//! same value. Any of those writes, once relaxed, could take effect late and explain a stale read,
//! so all of them must join the core. To keep such a core small, the shrinker lets each relaxed
//! operation take effect only within its original interval.
//!
//! A *prefix* keeps the operations that complete first, relaxes the operations that are still in
//! flight, and drops the rest. Every prefix of a legal prefix is legal, so bisection finds the
//! longest legal one.
//!
//! Each candidate core or prefix needs its own search. The original search does not reveal the
//! longest legal prefix, because it looks ahead to later operations and can therefore stop at a
//! prefix that is still legal. If the effort runs out, `is_minimal` or `is_longest` is false in the
//! result. The reduction follows Zeller and Hildebrandt, "Simplifying and Isolating
//! Failure-Inducing Input", 2002.

use super::budget::{Budget, Effort};
use super::history::{Call, History, NEVER, Position};
use super::refute::{Certificate, refute};
use super::{Outcome, Refutation, Spec, check_within};

/// The smallest counterexample that was found.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Core {
    /// The indexes, in ascending order, of calls that are illegal even if all others are relaxed.
    pub calls: Vec<u32>,
    /// Whether relaxing any one of `calls` is known to make them legal.
    pub is_minimal: bool,
    /// When the relaxed calls may take effect.
    pub others: Others,
    /// A short proof of the violation, if there is one. The proof may also name a relaxed call,
    /// such as a write that was invoked after the read of its value.
    pub certificate: Option<Certificate>,
    /// The longest linearizable prefix that was found.
    pub prefix: Prefix,
}

/// When a relaxed operation may take effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Others {
    /// At any time after its invocation.
    AtAnyTime,
    /// Between its invocation and its completion.
    InTheirTime,
}

/// A linearizable prefix of an illegal history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Prefix {
    /// The number of completed calls in the prefix.
    pub returned: usize,
    /// The last call to complete in the prefix. `None` if the prefix is empty.
    pub last: Option<u32>,
    /// The first call to complete after the prefix.
    pub next: u32,
    /// Whether adding `next` is known to be illegal. False if the effort ran out first.
    pub is_longest: bool,
    /// A linearization of the prefix, including any in-flight calls that it needs. Empty if the
    /// effort ran out.
    pub order: Vec<u32>,
}

impl Prefix {
    /// Renumbers the prefix's calls. `new_index` maps each old index to its new one.
    pub fn told(self, new_index: impl Fn(u32) -> u32) -> Prefix {
        Prefix {
            last: self.last.map(&new_index),
            next: new_index(self.next),
            order: self.order.into_iter().map(&new_index).collect(),
            ..self
        }
    }
}

/// Finds a core and the longest prefix, spending at most half of `effort` on the prefix.
///
/// # Panics
/// If the history has no call with known outcome, in which case it cannot be illegal.
pub fn core<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
    refutation: &Refutation,
    effort: Effort,
) -> Core {
    find_core(spec, history, refutation, effort, Start::Search)
}

/// The first means by which a core is narrowed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Start {
    /// The search.
    Search,
    /// The polynomial checks of [`Spec::foresee`], which also work if the search is too slow.
    Analysis,
}

/// Like [`core()`], with a choice of the first means.
pub fn find_core<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
    refutation: &Refutation,
    effort: Effort,
    start: Start,
) -> Core {
    let events = history.events().iter();
    let returned = events
        .filter(|event| *event & 1 == 1)
        .map(|event| event >> 1);
    let mut shrinker = Shrinker {
        returned: returned
            .filter(|at| history.calls()[*at as usize].known)
            .collect(),
        support: match refutation {
            Refutation::Certificate(certificate) => certificate.support(spec, history),
            Refutation::Exhausted { .. } => Vec::new(),
        },
        shortest_illegal: 0,
        full_history: &mut FullHistory { spec, history },
    };
    let mut budget = Budget::new(effort);
    let half = budget.left() / 2;
    let prefix = budget.with_sub_budget(half, |budget| {
        shrinker.longest_legal_prefix(refutation, budget)
    });
    shrinker.core(prefix, start, &mut budget)
}

/// Replaces `core` with a core made from `calls`, a set that the caller expects to conflict and can
/// explain better. Returns `core` unchanged if `calls` turn out to be linearizable.
pub fn replace_core<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
    core: Core,
    calls: &[u32],
    effort: Effort,
) -> Core {
    core_from_calls(&mut FullHistory { spec, history }, core, calls, effort)
}

/// The non-generic body of `replace_core`.
fn core_from_calls(
    full_history: &mut dyn RelaxableHistory,
    core: Core,
    calls: &[u32],
    effort: Effort,
) -> Core {
    let mut budget = Budget::new(effort);
    let mut shrinker = Shrinker {
        returned: Vec::new(),
        support: Vec::new(),
        shortest_illegal: 0,
        full_history,
    };
    for others in [Others::AtAnyTime, Others::InTheirTime] {
        let answer = shrinker.is_illegal(calls, others, &mut budget);
        if answer == Some(false) {
            continue;
        }
        let mut calls = calls.to_vec();
        let is_minimal = answer.is_some() && shrinker.minimize(&mut calls, others, &mut budget);
        calls.sort_unstable();
        return Core {
            calls,
            is_minimal,
            others,
            certificate: None,
            prefix: core.prefix,
        };
    }
    core
}

/// The state of the search for a core and a prefix.
struct Shrinker<'a> {
    full_history: &'a mut dyn RelaxableHistory,
    /// The calls with known outcome, in completion order.
    returned: Vec<u32>,
    /// The calls that the short proof of the violation depends on. Empty if there is no such proof.
    support: Vec<u32>,
    /// The length of the shortest prefix that is known to be illegal.
    shortest_illegal: usize,
}

impl Shrinker<'_> {
    /// The completion position of call `at`.
    fn ret(&self, at: u32) -> Position {
        self.full_history.ret(at)
    }

    /// The number of calls that completed before `position`.
    fn returned_before(&self, position: Position) -> usize {
        self.returned.partition_point(|at| self.ret(*at) < position)
    }

    /// Finds the longest legal prefix by bisection, and sets `shortest_illegal`. `refutation`
    /// supplies a bound to start from.
    fn longest_legal_prefix(&mut self, refutation: &Refutation, budget: &mut Budget) -> Prefix {
        // The prefix of length `low` is legal, and that of length `high` is not.
        let (mut low, mut high) = (0, self.returned.len());
        let mut order = Vec::new();
        match refutation {
            Refutation::Certificate(_) => {
                let last = self.support.iter().map(|at| self.ret(*at)).max();
                high =
                    self.returned_before(last.expect("a certificate cites at least one call") + 1);
            }
            // The search linearized everything before this event.
            Refutation::Exhausted { reached, .. } => low = self.returned_before(*reached),
        }
        // The longest legal prefix is usually close to the bound that the refutation supplied.
        // Probe from that bound with doubling strides before bisecting.
        let from_below = matches!(refutation, Refutation::Exhausted { .. });
        let (first_low, first_high) = (low, high);
        let mut stride = 1;
        while low + 1 < high {
            let is_still_probing = if from_below {
                high == first_high
            } else {
                low == first_low
            };
            let at = match (is_still_probing, from_below) {
                (true, true) => (low + stride).min(high - 1),
                (true, false) => high.saturating_sub(stride).max(low + 1),
                (false, _) => low + (high - low) / 2,
            };
            stride *= 2;
            match self.decide_prefix(at, budget) {
                Outcome::Legal(found) => (low, order) = (at, found),
                Outcome::Illegal(_) => high = at,
                Outcome::Unknown { .. } => break,
            }
        }
        self.shortest_illegal = high;
        if order.is_empty()
            && low > 0
            && let Outcome::Legal(found) = self.decide_prefix(low, budget)
        {
            order = found;
        }
        Prefix {
            returned: low,
            last: low.checked_sub(1).map(|last| self.returned[last]),
            next: self.returned[low],
            is_longest: low + 1 == high,
            order,
        }
    }

    /// Checks the prefix of `count` completions. A resulting order uses the original indexes.
    fn decide_prefix(&mut self, count: usize, budget: &mut Budget) -> Outcome {
        let mut known = self.returned[..count].to_vec();
        known.sort_unstable();
        let (outcome, original_indexes) = self.decide(&known, Others::AtAnyTime, budget);
        match outcome {
            Outcome::Legal(order) => Outcome::Legal(
                order
                    .iter()
                    .map(|at| original_indexes[*at as usize])
                    .collect(),
            ),
            other => other,
        }
    }

    /// Finds a small core within the shortest illegal prefix.
    fn core(&mut self, prefix: Prefix, start: Start, budget: &mut Budget) -> Core {
        // A core of this size is small enough to read.
        const READABLE_CORE_CALLS: usize = 4;
        // The number of search steps to spend on finding a smaller core once one is known.
        const RETRY_EFFORT: u64 = 200_000;
        let (mut calls, mut others) = match self.core_from_certificate(budget) {
            Some(support) => (support, Others::AtAnyTime),
            None => {
                let analyzed = (start == Start::Analysis).then(|| self.core_from_analysis());
                let calls = analyzed.flatten();
                let calls = calls.unwrap_or_else(|| self.initial_core(budget));
                (calls, Others::InTheirTime)
            }
        };
        let mut is_minimal = self.minimize(&mut calls, others, budget);
        if others == Others::AtAnyTime && calls.len() > READABLE_CORE_CALLS {
            // Letting relaxed calls take effect at any time can inflate a core. For example, two
            // consecutive releases of a lock may need seven earlier acquisitions. Try again with
            // the original intervals.
            let (bounded_core, is_bounded_minimal) =
                budget.with_sub_budget(RETRY_EFFORT, |budget| {
                    let mut bounded_core = self.initial_core(budget);
                    let is_bounded_minimal =
                        self.minimize(&mut bounded_core, Others::InTheirTime, budget);
                    (bounded_core, is_bounded_minimal)
                });
            if bounded_core.len() < calls.len() {
                (calls, others, is_minimal) =
                    (bounded_core, Others::InTheirTime, is_bounded_minimal);
            }
        }
        if self.is_illegal(&calls, Others::AtAnyTime, budget) == Some(true) {
            // Report the stronger proof. A minimal core stays minimal, because a legal subset stays
            // legal if the relaxed calls may take effect later.
            others = Others::AtAnyTime;
        }
        calls.sort_unstable();
        let refuted = self.full_history.refute(&calls, others, NEVER);
        Core {
            certificate: refuted.map(|(certificate, _)| certificate),
            calls,
            is_minimal,
            others,
            prefix,
        }
    }

    /// Looks for a certificate (a short proof of the violation) in the shortest illegal prefix, and
    /// returns the calls that it depends on. Returns `None` unless those calls form a small core.
    fn core_from_certificate(&mut self, budget: &mut Budget) -> Option<Vec<u32>> {
        /// The size above which a certificate's supporting calls are too many to serve as the core.
        const SUPPORT_CALLS_MAX: usize = 8;
        let mut known = self.returned[..self.shortest_illegal].to_vec();
        let until = self.ret(known[known.len() - 1]);
        known.sort_unstable();
        let (_, support) = self.full_history.refute(&known, Others::AtAnyTime, until)?;
        (support.len() <= SUPPORT_CALLS_MAX
            && self.is_illegal(&support, Others::AtAnyTime, budget) == Some(true))
        .then_some(support)
    }

    /// Finds a core without a search, in completion order. It is illegal if the relaxed calls keep
    /// their intervals. Returns `None` unless the analysis refutes the shortest illegal prefix.
    ///
    /// Each bisection finds one call of the core: the last one that the anomaly needs, and then the
    /// others from first to last. The work is not charged to the effort, so that even the smallest
    /// effort yields a readable explanation.
    fn core_from_analysis(&mut self) -> Option<Vec<u32>> {
        /// The number of bisections, after which the remaining candidates all stay in the core.
        const BISECTIONS_MAX: usize = 32;
        let all = self.returned[..self.shortest_illegal].to_vec();
        let mut is_refuted = |parts: [&[u32]; 3]| {
            let mut known = parts.concat();
            known.sort_unstable();
            let until = known.iter().map(|at| self.ret(*at)).max().unwrap_or(0);
            self.full_history.fails_analysis(&known, until)
        };
        if !is_refuted([&all, &[], &[]]) {
            return None;
        }
        let length = bisect(all.len(), |count| is_refuted([&all[..count], &[], &[]]));
        let (mut candidates, last) = all[..length].split_at(length - 1);
        let mut core = Vec::new();
        for _ in 0..BISECTIONS_MAX {
            if candidates.is_empty() || is_refuted([&core, &[], last]) {
                return Some([&core, last].concat());
            }
            let suffix = |count: usize| &candidates[candidates.len() - count..];
            let count = bisect(candidates.len(), |it| is_refuted([&core, suffix(it), last]));
            core.push(suffix(count)[0]);
            candidates = suffix(count - 1);
        }
        Some([&core, candidates, last].concat())
    }

    /// Returns a core to start minimizing from, in completion order. It is illegal if the relaxed
    /// calls keep their intervals.
    fn initial_core(&mut self, budget: &mut Budget) -> Vec<u32> {
        let mut base = self.returned[..self.shortest_illegal].to_vec();
        // The last few calls of the illegal prefix usually suffice, so try suffixes of doubling
        // length.
        let mut count = 4;
        while count < base.len() {
            let last = &base[base.len() - count..];
            match self.is_illegal(last, Others::InTheirTime, budget) {
                Some(true) => {
                    base.drain(..base.len() - count);
                    break;
                }
                Some(false) => count *= 2,
                None => break,
            }
        }
        base
    }

    /// Removes chunks of decreasing size from `core`. Returns whether the result is known to be
    /// minimal.
    fn minimize(&mut self, core: &mut Vec<u32>, others: Others, budget: &mut Budget) -> bool {
        let mut chunk = core.len().div_ceil(2);
        let mut is_minimal = true;
        while chunk > 0 {
            is_minimal = true;
            let mut from = 0;
            while from < core.len() {
                if budget.left() == 0 {
                    return false;
                }
                let to = (from + chunk).min(core.len());
                let rest = [&core[..from], &core[to..]].concat();
                match self.is_illegal(&rest, others, budget) {
                    Some(true) => *core = rest,
                    // This chunk is needed. It stays needed when other calls are removed, so it is
                    // not tried again.
                    Some(false) => from = to,
                    None => (from, is_minimal) = (to, false),
                }
            }
            chunk /= 2;
        }
        is_minimal
    }

    /// Whether `known` is illegal with all other calls relaxed. `None` if the budget ran out.
    fn is_illegal(&mut self, known: &[u32], others: Others, budget: &mut Budget) -> Option<bool> {
        let mut known = known.to_vec();
        known.sort_unstable();
        match self.decide(&known, others, budget).0 {
            Outcome::Legal(_) => Some(false),
            Outcome::Illegal(_) => Some(true),
            Outcome::Unknown { .. } => None,
        }
    }

    /// Checks the history in which all calls except `known` are relaxed. `known` must be sorted.
    /// Also returns the original index of each call in that history.
    fn decide(
        &mut self,
        known: &[u32],
        others: Others,
        budget: &mut Budget,
    ) -> (Outcome, Vec<u32>) {
        let until = known.iter().map(|at| self.ret(*at)).max().unwrap_or(0);
        self.full_history.decide(known, others, until, budget)
    }
}

/// Returns a count that `suffices` while the next lower one does not. `high` must suffice, and 0
/// must not.
fn bisect(mut high: usize, mut suffices: impl FnMut(usize) -> bool) -> usize {
    let mut low = 0;
    while low + 1 < high {
        let middle = low + (high - low) / 2;
        match suffices(middle) {
            true => high = middle,
            false => low = middle,
        }
    }
    high
}

/// Checks relaxed versions of a history. The trait hides the model's type, so that the shrinker is
/// compiled only once. The parameters have the same meaning as in [`relaxed`].
trait RelaxableHistory {
    /// The completion position of call `at`.
    fn ret(&self, at: u32) -> Position;

    /// Looks for a certificate (a short proof) that the relaxed history is illegal. Returns the
    /// certificate and the calls that it depends on, both with indexes into the original history.
    fn refute(
        &mut self,
        known: &[u32],
        others: Others,
        until: Position,
    ) -> Option<(Certificate, Vec<u32>)>;

    /// Whether [`Spec::foresee`] refutes the history in which relaxed calls keep their intervals.
    fn fails_analysis(&mut self, known: &[u32], until: Position) -> bool;

    /// Checks the relaxed history. Also returns the original index of each call.
    fn decide(
        &mut self,
        known: &[u32],
        others: Others,
        until: Position,
        budget: &mut Budget,
    ) -> (Outcome, Vec<u32>);
}

/// The original history and its specification.
struct FullHistory<'a, S: Spec> {
    spec: &'a mut S,
    history: &'a History<S::Action>,
}

impl<S: Spec> RelaxableHistory for FullHistory<'_, S> {
    fn ret(&self, at: u32) -> Position {
        self.history.calls()[at as usize].ret
    }

    fn refute(
        &mut self,
        known: &[u32],
        others: Others,
        until: Position,
    ) -> Option<(Certificate, Vec<u32>)> {
        let (history, original_indexes) = relaxed(self.spec, self.history, known, others, until);
        let certificate = refute(self.spec, &history)?;
        let support = certificate.support(self.spec, &history);
        Some(with_original_indexes(
            certificate,
            &support,
            &original_indexes,
        ))
    }

    fn fails_analysis(&mut self, known: &[u32], until: Position) -> bool {
        let (history, _) = relaxed(self.spec, self.history, known, Others::InTheirTime, until);
        self.spec.foresee(history.calls()).is_err()
    }

    fn decide(
        &mut self,
        known: &[u32],
        others: Others,
        until: Position,
        budget: &mut Budget,
    ) -> (Outcome, Vec<u32>) {
        // The effort for one attempt, so that a hard one cannot starve the others.
        const ATTEMPT_EFFORT: u64 = 2_000_000;
        // The number of calls that can be copied in the time of one search step.
        const CALLS_PER_STEP: u64 = 4;
        let (history, original_indexes) = relaxed(self.spec, self.history, known, others, until);
        budget.spend(1 + history.len() as u64 / CALLS_PER_STEP);
        let attempt = ATTEMPT_EFFORT + 4 * history.len() as u64;
        let spec = &mut *self.spec;
        let outcome =
            budget.with_sub_budget(attempt, |budget| check_within(spec, &history, budget));
        (outcome, original_indexes)
    }
}

/// Converts a certificate and its supporting calls from the indexes of a relaxed history to the
/// indexes of the original history, which `original_indexes` holds.
fn with_original_indexes(
    certificate: Certificate,
    support: &[u32],
    original_indexes: &[u32],
) -> (Certificate, Vec<u32>) {
    let new_index = |at: u32| original_indexes[at as usize];
    (
        certificate.map(new_index),
        support.iter().copied().map(new_index).collect(),
    )
}

/// Relaxes all calls except `known`, which must be sorted, and drops the calls invoked after
/// position `until`. Also returns the original index of each remaining call.
fn relaxed<S: Spec>(
    spec: &S,
    history: &History<S::Action>,
    known: &[u32],
    others: Others,
    until: Position,
) -> (History<S::Action>, Vec<u32>) {
    let mut calls = Vec::new();
    let mut original_indexes = Vec::new();
    let mut kept = known.iter().peekable();
    for (at, call) in history.calls().iter().enumerate() {
        if call.call > until {
            break;
        }
        let is_kept = kept.next_if_eq(&&(at as u32)).is_some();
        if !is_kept && spec.is_pure(&call.action, call.known) {
            continue;
        }
        original_indexes.push(at as u32);
        calls.push(Call {
            known: is_kept,
            ret: match others {
                Others::AtAnyTime if !is_kept && call.known => NEVER,
                _ => call.ret,
            },
            ..call.clone()
        });
    }
    (History::new(calls), original_indexes)
}
