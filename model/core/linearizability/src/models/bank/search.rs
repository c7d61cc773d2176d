//! The search for a linearization of a bank history that has uncertain transfers (transfers with
//! unknown outcome). All other calls are *successful*.
//!
//! Transfers commute and never fail, so a linearization is determined by the order of the reads and
//! by the *set* of transfers before each read. To *place* a call is to append it to the
//! linearization. Level `n` of the search holds prefixes that end with their `n`th read.
//!
//! To extend a prefix by a read, the search picks an account whose balance differs from the read,
//! and tries each transfer that moves that balance in the right direction. Every valid set contains
//! such a transfer. Once the read matches, any further transfer can wait until after the read.
//!
//! Many sets can explain one read, so this is a beam search: each level examines a limited number
//! of sets, its *width*, and starts with those that use the fewest uncertain transfers. If a level
//! ends up empty, the search widens it and the levels before it, and repeats them. The history is
//! illegal only if no level omitted a set, or if [`impossible_read`] refutes it. The widths and
//! priorities therefore affect the running time, but cannot cause a wrong verdict.

use super::bounds::impossible_read;
use super::{BankAction, Transfer};
use crate::{Budget, Call, History, Limit, NEVER, Outcome, Position, Refutation};
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::rc::Rc;
use zabsim_collections::{CompactSort, Lookup, LookupSet};

/// The width of a level until a dead end widens it.
const FIRST_WIDTH: u64 = 16;

/// The cost of allocating an attempt or its progress, as a number of scanned items.
const ALLOCATION_COST: usize = 16;

/// Stands for the empty sequence where an index into `Search::trail` is expected.
const NO_CALLS: u32 = u32::MAX;

/// The start of a linearization. It is empty or ends with a read.
#[derive(Clone)]
struct Prefix {
    balances: Vec<i128>,
    /// The first completion of an unplaced read, or [`NEVER`] if all reads are placed. Only calls
    /// invoked before this position can precede the next read.
    horizon: Position,
    /// The number of calls invoked before `horizon`.
    invoked: usize,
    /// The unplaced successful calls among those, in invocation order.
    open: Vec<u32>,
    /// For each pool, the number of its transfers that are placed.
    used: Rc<[u32]>,
    /// The number of uncertain transfers that are placed.
    cost: u32,
    /// The index in `Search::trail` of the last placed call.
    last: u32,
}

impl Prefix {
    /// The approximate memory use in bytes.
    fn bytes(&self) -> usize {
        size_of::<Prefix>()
            + size_of_val(&*self.balances)
            + size_of_val(&*self.open)
            + size_of_val(&*self.used)
    }
}

/// An attempt to extend a prefix by a read.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Attempt {
    /// The index of the prefix in its level.
    prefix: usize,
    read: u32,
    /// The transfers chosen to precede the read, in invocation order.
    chosen: Vec<u32>,
}

/// The effect of an attempt's transfers.
struct Progress {
    /// The last invocation among the attempt's calls.
    now: Position,
    /// The chosen transfers, and the successful transfers that completed before `now`.
    transfers: Vec<u32>,
    balances: Vec<i128>,
    /// The number of uncertain transfers, including those in the prefix.
    cost: u32,
}

/// The prefixes with the same number of reads.
struct Level {
    reads: usize,
    prefixes: Vec<Prefix>,
    /// Whether neither this level nor an earlier one omitted an attempt.
    is_complete: bool,
    /// The approximate memory use of `prefixes` in bytes.
    bytes: usize,
}

/// The state of one search.
struct Search<'a> {
    calls: &'a [Call<BankAction>],
    /// The groups of identical uncertain transfers, each in invocation order.
    /// The transfers of a pool are interchangeable, so they are placed in that order.
    pools: Vec<(Transfer, Vec<u32>)>,
    /// For each call, the index of its pool. `None` if it is in none.
    pool_of: Vec<Option<u32>>,
    /// For each account, the pools that debit it and those that credit it, by first invocation.
    pools_by_account: Vec<[Vec<u32>; 2]>,
    /// The largest amount of any transfer.
    amount_max: i128,
    /// The placed calls of all prefixes, each with the index of the preceding entry.
    trail: Vec<(u32, u32)>,
    /// The furthest horizon of any prefix.
    reached: Position,
    /// The number of calls, pools and balances that were examined.
    scanned: u64,
}

/// Searches for a linearization, and deducts the steps used from `budget`. No balance may wrap
/// around, and no uncertain transfer may have a deadline.
pub(super) fn search(
    initial: &[i64],
    history: &History<BankAction>,
    budget: &mut Budget,
) -> Outcome {
    let impossible = impossible_read(initial, history);
    let mut search = Search::new(history.calls(), initial.len());
    // A refuted history is still searched up to the impossible read, to report a legal prefix.
    let end = impossible.map_or(NEVER, |read| history.calls()[read as usize].ret);
    let result = search.run(initial, end, budget);
    budget.spend(search.steps());
    let reached = search.reached;
    match (result, impossible) {
        (Ok(Some(order)), _) => Outcome::Legal(order),
        (_, Some(call)) => Outcome::Illegal(Refutation::Exhausted { reached, call }),
        (Ok(None), None) => Outcome::Illegal(Refutation::Exhausted {
            reached,
            call: history.events()[reached as usize] >> 1,
        }),
        (Err(limit), None) => Outcome::Unknown {
            reached,
            of: history.span(),
            limit,
        },
    }
}

impl<'a> Search<'a> {
    fn new(calls: &'a [Call<BankAction>], accounts: usize) -> Search<'a> {
        let mut search = Search {
            calls,
            pools: Vec::new(),
            pool_of: vec![None; calls.len()],
            pools_by_account: vec![Default::default(); accounts],
            amount_max: 1,
            trail: Vec::new(),
            reached: 0,
            scanned: 0,
        };
        let mut indexes: Lookup<Transfer, u32> = Lookup::new();
        for (at, call) in (0u32..).zip(calls) {
            let Some(transfer) = Transfer::of(&call.action) else {
                continue;
            };
            search.amount_max = search.amount_max.max(transfer.amount);
            if call.known {
                continue;
            }
            let pool = indexes.get(&transfer).copied().unwrap_or_else(|| {
                let pool = search.pools.len() as u32;
                indexes.insert(transfer, pool);
                search.pools.push((transfer, Vec::new()));
                search.pools_by_account[transfer.from][0].push(pool);
                search.pools_by_account[transfer.to][1].push(pool);
                pool
            });
            search.pools[pool as usize].1.push(at);
            search.pool_of[at as usize] = Some(pool);
        }
        search
    }

    /// The steps used so far. As in the general search, a step is worth eight scanned items.
    fn steps(&self) -> u64 {
        self.scanned / 8
    }

    /// Returns a linearization, or `None` if there is none. `end` is the completion of a read that
    /// is known to be impossible, or [`NEVER`].
    fn run(
        &mut self,
        initial: &[i64],
        end: Position,
        budget: &Budget,
    ) -> Result<Option<Vec<u32>>, Limit> {
        let mut empty = Prefix {
            balances: initial.iter().copied().map(i128::from).collect(),
            horizon: NEVER,
            invoked: 0,
            open: Vec::new(),
            used: vec![0; self.pools.len()].into(),
            cost: 0,
            last: NO_CALLS,
        };
        self.advance_horizon(&mut empty);
        let mut levels = vec![Level {
            reads: 0,
            bytes: empty.bytes(),
            prefixes: vec![empty],
            is_complete: true,
        }];
        // The width with which each level is extended.
        let mut widths = vec![FIRST_WIDTH; self.calls.len()];
        loop {
            let level = levels.last().expect("a complete level is always kept");
            if level.prefixes[0].horizon == NEVER {
                return Ok(Some(self.order(&level.prefixes[0])));
            }
            if self.reached >= end {
                return Ok(None);
            }
            let reads = level.reads;
            let bytes = levels.iter().map(|level| level.bytes).sum();
            let next = self.extend(level, widths[reads], bytes, budget)?;
            if next.is_complete && !next.prefixes.is_empty() {
                levels = vec![next];
            } else if !next.prefixes.is_empty() {
                // Keep a logarithmic number of levels to resume from, with growing gaps.
                let first = levels[0].reads;
                levels.retain(|kept| {
                    kept.reads == first || (reads - kept.reads) >> kept.reads.trailing_zeros() < 2
                });
                levels.push(next);
            } else if next.is_complete {
                return Ok(None);
            } else {
                // The wrong choice is most likely recent, so a level's share of the new width is
                // inversely proportional to its distance.
                let width = widths[reads].saturating_mul(2);
                let mut resume = reads;
                for distance in 1..=(width / FIRST_WIDTH).min(reads as u64 + 1) {
                    let earlier = reads + 1 - distance as usize;
                    if widths[earlier] < width / distance {
                        (widths[earlier], resume) = (width / distance, earlier);
                    }
                }
                let kept = levels.partition_point(|level| level.reads <= resume);
                levels.truncate(kept.max(1));
            }
        }
    }

    /// Computes the level after `level` from its `width` most promising attempts. `bytes` is the
    /// memory that the stored levels use.
    fn extend(
        &mut self,
        level: &Level,
        width: u64,
        mut bytes: usize,
        budget: &Budget,
    ) -> Result<Level, Limit> {
        let mut queue = BinaryHeap::new();
        for (index, prefix) in level.prefixes.iter().enumerate() {
            for read in self.next_reads(prefix) {
                self.check_limits(bytes, budget)?;
                let attempt = Attempt {
                    prefix: index,
                    read,
                    chosen: Vec::new(),
                };
                let progress = self.progress(prefix, &attempt);
                queue.push(Reverse((self.priority(&progress, read, None), attempt)));
            }
        }
        let mut examined = LookupSet::new();
        let mut extended = Vec::new();
        while (examined.len() as u64) < width
            && let Some(Reverse((_, attempt))) = queue.pop()
        {
            self.check_limits(bytes, budget)?;
            if !examined.insert(attempt.clone()) {
                continue;
            }
            let prefix = &level.prefixes[attempt.prefix];
            let progress = self.progress(prefix, &attempt);
            let Some(candidates) = self.corrections(prefix, &attempt, &progress) else {
                let longer = self.place(prefix, attempt.read, &progress);
                bytes += longer.bytes();
                extended.push(longer);
                continue;
            };
            for at in candidates {
                let index = attempt.chosen.partition_point(|other| *other < at);
                let (before, after) = attempt.chosen.split_at(index);
                let chosen = [before, &[at], after].concat();
                // The attempt is stored in the queue, and later in `examined`.
                bytes += 2 * (size_of::<((i128, i128), Attempt)>() + size_of_val(&*chosen));
                self.scanned += (ALLOCATION_COST + chosen.len()) as u64;
                let priority = self.priority(&progress, attempt.read, Some(at));
                queue.push(Reverse((priority, Attempt { chosen, ..attempt })));
            }
        }
        let prefixes = self.without_dominated(extended, budget)?;
        Ok(Level {
            reads: level.reads + 1,
            bytes: prefixes.iter().map(Prefix::bytes).sum(),
            prefixes,
            is_complete: level.is_complete && queue.is_empty(),
        })
    }

    /// Fails if the search has exceeded `budget`. `bytes` is its memory use apart from `trail`.
    fn check_limits(&self, bytes: usize, budget: &Budget) -> Result<(), Limit> {
        let bytes = bytes + size_of_val(&*self.trail);
        budget
            .exceeded_limit(self.steps(), bytes)
            .map_or(Ok(()), Err)
    }

    /// The accounts and balances that call `at` returned. `None` if it is a transfer.
    fn seen(&self, at: u32) -> Option<&'a [(u32, i64)]> {
        match &self.calls[at as usize].action {
            BankAction::Read(seen) => Some(seen),
            BankAction::Transfer { .. } => None,
        }
    }

    /// For each account that `read` lists, its index and the amount that must be added to its entry
    /// in `balances` to match the read.
    fn shortfalls<'b>(
        &self,
        read: u32,
        balances: &'b [i128],
    ) -> impl Iterator<Item = (usize, i128)> + use<'a, 'b> {
        let seen = self.seen(read).unwrap_or_default().iter();
        seen.map(|(account, balance)| {
            let account = *account as usize;
            (account, i128::from(*balance) - balances[account])
        })
    }

    /// The reads to try after `prefix`. If a read can follow the prefix immediately, placing it
    /// loses no linearization, so it is the only one.
    fn next_reads(&self, prefix: &Prefix) -> Vec<u32> {
        let open = prefix.open.iter().copied();
        let first_completion = open.clone().map(|at| self.calls[at as usize].ret).min();
        let reads = open.filter(|at| self.seen(*at).is_some());
        let immediate = reads.clone().find(|read| {
            Some(self.calls[*read as usize].call) < first_completion
                && (self.shortfalls(*read, &prefix.balances)).all(|(_, amount)| amount == 0)
        });
        immediate.map_or_else(|| reads.collect(), |read| vec![read])
    }

    /// Applies the chosen transfers of `attempt`, and those that real time orders before its calls.
    fn progress(&mut self, prefix: &Prefix, attempt: &Attempt) -> Progress {
        let last_invoked = attempt
            .read
            .max(attempt.chosen.last().copied().unwrap_or(0));
        let now = self.calls[last_invoked as usize].call;
        let mut transfers = attempt.chosen.clone();
        transfers.extend(prefix.open.iter().filter(|at| {
            let call = &self.calls[**at as usize];
            call.ret < now && attempt.chosen.binary_search(at).is_err()
        }));
        transfers.sort_unstable();
        let (mut balances, mut cost) = (prefix.balances.clone(), prefix.cost);
        for call in transfers.iter().map(|at| &self.calls[*at as usize]) {
            cost += u32::from(!call.known);
            if let Some(transfer) = Transfer::of(&call.action) {
                balances[transfer.from] -= transfer.amount;
                balances[transfer.to] += transfer.amount;
            }
        }
        self.scanned +=
            (ALLOCATION_COST + prefix.open.len() + transfers.len() + balances.len()) as u64;
        Progress {
            now,
            transfers,
            balances,
            cost,
        }
    }

    /// The priority of an attempt to place `read` after `progress` and the transfer `added`, with
    /// a tie-breaker. Lower values are tried first. As in A* search, the priority is the cost plus
    /// an estimate of the rest. Its unit is one credit or debit, so a transfer counts twice.
    fn priority(&mut self, progress: &Progress, read: u32, added: Option<u32>) -> (i128, i128) {
        let added = added.map(|at| &self.calls[at as usize]);
        let transfer = added.and_then(|call| Transfer::of(&call.action));
        let cost = progress.cost + u32::from(added.is_some_and(|call| !call.known));
        let mut distance = 0;
        for (account, shortfall) in self.shortfalls(read, &progress.balances) {
            let left = shortfall - transfer.map_or(0, |transfer| transfer.change(account));
            distance += (left.abs() + self.amount_max - 1) / self.amount_max;
            self.scanned += 1;
        }
        (2 * i128::from(cost) + distance, distance)
    }

    /// Transfers of which `attempt` needs at least one more, or `None` if its read already matches.
    /// They correct the mismatched account that has the fewest such transfers. The list is empty if
    /// the available transfers are too small to correct some account.
    fn corrections(
        &mut self,
        prefix: &Prefix,
        attempt: &Attempt,
        progress: &Progress,
    ) -> Option<Vec<u32>> {
        let mut fewest: Option<Vec<u32>> = None;
        let shortfalls = self.shortfalls(attempt.read, &progress.balances);
        for (account, shortfall) in shortfalls.filter(|(_, shortfall)| *shortfall != 0) {
            let (mut candidates, mut supply) = (Vec::new(), 0);
            for at in prefix.open.iter().copied() {
                if let Some(transfer) = Transfer::of(&self.calls[at as usize].action)
                    && transfer.change(account).signum() == shortfall.signum()
                    && progress.transfers.binary_search(&at).is_err()
                {
                    candidates.push(at);
                    supply += transfer.amount;
                }
            }
            self.scanned += prefix.open.len() as u64;
            for pool in &self.pools_by_account[account][usize::from(shortfall > 0)] {
                let (transfer, members) = &self.pools[*pool as usize];
                let invoked = members.partition_point(|at| (*at as usize) < prefix.invoked);
                if invoked == 0 {
                    break;
                }
                let mut unused = &members[prefix.used[*pool as usize] as usize..invoked];
                while let [first, rest @ ..] = unused
                    && attempt.chosen.binary_search(first).is_ok()
                {
                    unused = rest;
                }
                candidates.extend(unused.first());
                supply += transfer.amount * unused.len() as i128;
                self.scanned += 1;
            }
            if supply < shortfall.abs() {
                return Some(Vec::new());
            }
            if fewest
                .as_ref()
                .is_none_or(|fewest| candidates.len() < fewest.len())
            {
                fewest = Some(candidates);
            }
        }
        let fewest = fewest?;
        let calls = fewest.iter().map(|at| &self.calls[*at as usize]);
        let successful: Vec<_> = calls.filter(|call| call.known).collect();
        self.scanned += (fewest.len() * successful.len()) as u64;
        // Two identical transfers can swap places, so try only the one that completes first, unless
        // its later invocation would force other transfers before the read.
        let has_urgent_twin = |at: &u32| {
            let call = &self.calls[*at as usize];
            successful.iter().any(|twin| {
                twin.action == call.action
                    && twin.ret < call.ret
                    && twin.call <= progress.now.max(call.call)
            })
        };
        Some(
            fewest
                .into_iter()
                .filter(|at| !has_urgent_twin(at))
                .collect(),
        )
    }

    /// Returns `prefix`, followed by the transfers of `progress` and then `read`.
    fn place(&mut self, prefix: &Prefix, read: u32, progress: &Progress) -> Prefix {
        let mut longer = prefix.clone();
        longer.balances.clone_from(&progress.balances);
        longer.cost = progress.cost;
        for at in progress.transfers.iter().copied().chain([read]) {
            self.trail.push((at, longer.last));
            longer.last = self.trail.len() as u32 - 1;
            if let Some(pool) = self.pool_of[at as usize] {
                Rc::make_mut(&mut longer.used)[pool as usize] += 1;
            }
        }
        (longer.open).retain(|at| *at != read && progress.transfers.binary_search(at).is_err());
        self.advance_horizon(&mut longer);
        longer
    }

    /// Recomputes the horizon of `prefix`, and opens the calls that are invoked before it.
    fn advance_horizon(&mut self, prefix: &mut Prefix) {
        let reads = prefix.open.iter().filter(|at| self.seen(**at).is_some());
        let completions = reads.map(|read| self.calls[*read as usize].ret);
        prefix.horizon = completions.min().unwrap_or(NEVER);
        while let Some(call) = self.calls.get(prefix.invoked)
            && call.call < prefix.horizon
        {
            let at = prefix.invoked as u32;
            prefix.invoked += 1;
            if call.known {
                prefix.open.push(at);
            }
            if call.known && self.seen(at).is_some() {
                prefix.horizon = prefix.horizon.min(call.ret);
            }
            self.scanned += 1;
        }
        if prefix.horizon != NEVER {
            self.reached = self.reached.max(prefix.horizon);
        }
    }

    /// Drops each prefix that differs from another only by using more transfers from the pools.
    fn without_dominated(
        &mut self,
        mut prefixes: Vec<Prefix>,
        budget: &Budget,
    ) -> Result<Vec<Prefix>, Limit> {
        prefixes.compact_sort_by_key(|prefix| prefix.cost);
        let mut kept: Vec<Prefix> = Vec::new();
        for prefix in prefixes {
            self.check_limits(0, budget)?;
            self.scanned += kept.len() as u64;
            let is_dominated = kept.iter().any(|other| {
                other.invoked == prefix.invoked
                    && other.open == prefix.open
                    && other.balances == prefix.balances
                    && {
                        self.scanned += other.used.len() as u64;
                        (other.used.iter().zip(&*prefix.used)).all(|(fewer, more)| fewer <= more)
                    }
            });
            if !is_dominated {
                kept.push(prefix);
            }
        }
        Ok(kept)
    }

    /// The linearization that consists of `prefix`, which must contain all reads, and the remaining
    /// successful transfers.
    fn order(&self, prefix: &Prefix) -> Vec<u32> {
        let entry = |index: u32| self.trail.get(index as usize);
        let placed = std::iter::successors(entry(prefix.last), |(_, previous)| entry(*previous));
        let mut order: Vec<u32> = placed.map(|(at, _)| *at).collect();
        order.reverse();
        order.extend(&prefix.open);
        order
    }
}
