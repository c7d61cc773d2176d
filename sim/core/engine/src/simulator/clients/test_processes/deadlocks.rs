//! Finds the processes that wait for locks forever, whatever the faults did.
//!
//! A standby also waits forever, so a wait alone proves nothing. A *deadlock* is a set of waits in
//! which every holder of a wanted lock has itself started one of these waits while holding it. A
//! holder that acts under a claim and watches for the loss of its lock is a working leader, even if
//! it stands by for another role.

use crate::simulator::clients::Clients;
use crate::simulator::recorder::Recorder;
use zabsim_client::Locks;
use zabsim_types::cause::{Diagnosis, without_copy_number};
use zabsim_types::phrases::CLAUSE_SEPARATOR;
use zabsim_types::{HistoryKind, Time, ZPath, diagnosis};

/// The maximum number of waits that a message describes.
const WAITS_MAX: usize = 4;

/// The index of a process, the path that it waits for, and the start of the wait.
type LockWait<'a> = (usize, &'a ZPath, Time);

impl Clients {
    /// Returns what all clients of a process hold and wait for.
    fn locks_of(&self, index: usize) -> Locks {
        let mut all = Locks::default();
        for client in &self.test_processes.all[index].clients {
            let locks = self[*client].port.locks();
            all.held.extend(locks.held);
            all.wanted.extend(locks.wanted);
            all.watches_loss |= locks.watches_loss;
        }
        all
    }

    /// Describes a deadlock among the waits that began by the time `before`, if there is one.
    pub(super) fn deadlock(&self, before: Time) -> Option<Diagnosis> {
        let all = &self.test_processes.all;
        let locks = Vec::from_iter((0..all.len()).map(|index| self.locks_of(index)));
        let holds = || {
            (locks.iter().enumerate())
                .flat_map(|(index, own)| own.held.iter().map(move |(path, at)| (index, path, *at)))
        };
        let holds = Vec::from_iter(holds());
        let holders =
            |wanted: &'_ ZPath| Vec::from_iter(holds.iter().filter(|(_, path, _)| *path == wanted));
        let waits = (locks.iter().enumerate())
            .flat_map(|(index, own)| own.wanted.iter().map(move |(path, at)| (index, path, *at)));
        let mut waits: Vec<LockWait<'_>> = waits.filter(|(.., since)| *since <= before).collect();
        loop {
            let is_stuck = |(holder, _, acquired_at): &&LockWait<'_>| {
                let is_working = locks[*holder].watches_loss && !all[*holder].claims.is_empty();
                !is_working
                    && waits
                        .iter()
                        .any(|(index, _, since)| index == holder && since >= acquired_at)
            };
            let remaining = Vec::from_iter(waits.iter().copied().filter(|(_, path, _)| {
                let holders = holders(path);
                !holders.is_empty() && holders.iter().all(is_stuck)
            }));
            if std::mem::replace(&mut waits, remaining).len() == waits.len() {
                break;
            }
        }
        // The waits of the holders form the cycle. The others only queue behind it.
        waits.sort_by_key(|(index, _, since)| (locks[*index].held.is_empty(), *since));
        let name = |index: usize| self.programs()[index].name();
        let clauses = Vec::from_iter(waits.iter().take(WAITS_MAX).map(|(index, path, since)| {
            let (holder, _, acquired_at) = *holders(path)[0];
            let holder = if holder == *index { "it" } else { name(holder) };
            format!("{} has waited for {path} since {since}, which {holder} has held since {acquired_at}", name(*index))
        }));
        let (index, path, since) = *waits.first()?;
        Some(
            diagnosis!(Deadlock, "deadlock: {}", clauses.join(CLAUSE_SEPARATOR))
                .about_host(name(index))
                .about_path(path)
                .with("program", without_copy_number(name(index)))
                .with_progress(since)
                .with_presentation(|shown| {
                    shown.condensed = Some(format!("deadlock\n  {}", clauses.join("\n  ")))
                }),
        )
    }

    /// Whether the `contenders` for a claim can no longer obtain it: one has been waiting since
    /// `since`, and each of the others too, or holds a lock without any sign of life.
    pub(super) fn are_all_blocked(
        &self,
        recorder: &Recorder,
        contenders: &[usize],
        since: Time,
    ) -> bool {
        let is_waiting = |index: usize| {
            self.locks_of(index)
                .wanted
                .iter()
                .any(|(_, start)| *start <= since)
                || self
                    .process_wait(recorder, index)
                    .is_some_and(|wait| wait.is_polling && wait.since <= since)
        };
        let has_leaked = |index: usize| {
            let locks = self.locks_of(index);
            let mut recent = recorder
                .history()
                .iter()
                .rev()
                .take_while(|event| event.time >= since);
            !locks.held.is_empty()
                && !locks.watches_loss
                && self.test_processes.all[index].claims.is_empty()
                && !recent.any(|event| {
                    matches!(event.kind, HistoryKind::Invoke { .. })
                        && self[event.process.0 as usize - 1].test_process == Some(index)
                })
        };
        let mut all = contenders.iter().copied();
        all.clone().any(is_waiting) && all.all(|index| is_waiting(index) || has_leaked(index))
    }
}
