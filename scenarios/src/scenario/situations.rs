//! Situations: what an ensemble is seldom in, and where mistakes hide. Each is a scenario file in `scenarios/situations`, with settings,
//! load and faults that only matter together; drawn apart from each other, as the rest of `swarm` is, they would meet in one run of
//! thousands. Some seeds of `swarm` begin with one of them and change a few things in it.
//!
//! The marks that a situation is there for stand under `reach` in its file.

use super::format::Scenario;
use super::variation;
use crate::streams;
use std::sync::LazyLock;
use zabsim_simulator::plan::Trigger;
use zabsim_simulator::{RANDOM_PREFIX, Stream};

include!(concat!(env!("OUT_DIR"), "/situations.rs"));

/// Of 1,000 seeds in which everything is drawn, those that begin with one situation: more than one in 50, for a change may undo it.
const EACH_PER_MILLE: u32 = 24;
/// The same for one that is there for a rare mark, which not each of its runs comes to.
const FOR_A_MARK_PER_MILLE: u32 = 36;
/// How many things are changed in one: seldom so many that it is another one.
const CHANGES: [u64; 5] = [0, 0, 0, 1, 2];
/// Of 1,000 situations, those that random faults strike besides.
const RANDOM_FAULTS_PER_MILLE: u32 = 200;

/// All of them, in the order of their names.
pub fn all() -> &'static [Scenario] {
    &ALL
}

static ALL: LazyLock<Vec<Scenario>> = LazyLock::new(|| {
    let read = |(name, text): &(&str, &str)| Scenario::parse(name, text);
    let all = SITUATIONS.iter().map(read);
    all.map(|situation| situation.expect("tested to be right"))
        .collect()
});

/// The same with the labels of drawn faults: one that never strikes is no script gone wrong.
static AS_DRAWN: LazyLock<Vec<Scenario>> = LazyLock::new(|| {
    let mut all = ALL.clone();
    for fault in all.iter_mut().flat_map(|one| &mut one.plan.faults) {
        let before = match &mut fault.trigger {
            Trigger::After { label, .. } => Some(label),
            Trigger::On { after, .. } => after.as_mut(),
            Trigger::At(_) => None,
        };
        for label in [Some(&mut fault.label), before].into_iter().flatten() {
            label.insert_str(0, RANDOM_PREFIX);
        }
    }
    all
});

fn share(situation: &Scenario) -> u32 {
    match situation.expect.reach.is_empty() {
        true => EACH_PER_MILLE,
        false => FOR_A_MARK_PER_MILLE,
    }
}

/// The scenario of a seed that begins with a situation; `None` for the others.
pub(super) fn draw(scenario: &Scenario, seed: u64) -> Option<Scenario> {
    let all: Vec<&Scenario> = AS_DRAWN.iter().collect();
    let mut stream = Stream::new(seed, streams::SWARM_SITUATION, 0);
    let (place, mut end) = (stream.below(1_000) as u32, 0);
    let situation = all.iter().find(|one| {
        end += share(one);
        place < end
    })?;
    let from = variation::begin(situation, scenario);
    let changes = *stream.pick(&CHANGES);
    let varied = variation::change(from, &all, changes, &mut stream);
    let mut out = variation::finish(varied, scenario, seed);
    out.plan.about.clone_from(&situation.plan.about);
    let faults_besides = stream.per_mille(RANDOM_FAULTS_PER_MILLE);
    out.random = scenario.random.clone().filter(|_| faults_besides);
    Some(out)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{Finished, run_scenario};
    use crate::scenario::library;
    use std::collections::{BTreeMap, BTreeSet};
    use zabsim_types::{CallId, ErrorCode, HistoryEvent, HistoryKind, Op, ProcessId};

    /// What nobody has thought of is in the other seeds alone.
    #[test]
    fn a_fifth_of_the_seeds_have_no_situation() {
        assert!(all().iter().map(share).sum::<u32>() <= 800);
    }

    #[test]
    fn each_situation_comes_by_as_often_as_its_share_says() {
        let swarm = library::find(library::GENERATOR).expect("the library has it");
        let mut found: BTreeMap<String, u32> = BTreeMap::new();
        for scenario in (0..10_000).filter_map(|seed| draw(&swarm, seed)) {
            *found.entry(scenario.plan.about).or_default() += 1;
        }
        for situation in all() {
            let (drawn, due) = (found[&situation.plan.about], 10 * share(situation));
            assert!(
                drawn.abs_diff(due) < due / 5,
                "{}: {drawn}",
                situation.plan.name
            );
        }
    }

    #[test]
    fn nothing_is_left_to_draw_in_a_situation() {
        for situation in all() {
            let name = &situation.plan.name;
            assert!(!situation.whole && situation.random.is_none(), "{name}");
            assert!(!situation.plan.about.is_empty(), "{name}");
            zabsim_simulator::validate(&situation.plan)
                .unwrap_or_else(|why| panic!("{name}: {why}"));
        }
    }

    /// Of the first seeds that begin with a situation, changed as they draw it, so many are in its state that this is one run of 50.
    fn assert_comes_about(name: &str, is_so: impl Fn(&Finished) -> bool) {
        let swarm = library::find(library::GENERATOR).expect("the library has it");
        let situation = all().iter().find(|one| one.plan.name == name).expect(name);
        let begins_so = |seed: &u64| {
            draw(&swarm, *seed).is_some_and(|drawn| drawn.plan.about == situation.plan.about)
        };
        let seeds = (1..).filter(begins_so).take(share(situation) as usize);
        let per_mille = seeds
            .filter(|seed| is_so(&run_scenario(&swarm, library::GENERATOR, *seed, false)))
            .count();
        assert!(per_mille >= 20, "{name}: {per_mille} runs of 1,000");
    }

    fn is_refused(run: &Finished, code: ErrorCode) -> bool {
        let mut kinds = run.history.iter().map(|event| &event.kind);
        kinds.any(|kind| matches!(kind, HistoryKind::Fail { error, .. } if *error == code))
    }

    fn has_struck(run: &Finished, kind: &str) -> bool {
        run.report.faults.iter().any(|fault| fault.kind == kind)
    }

    /// The most requests of a kind that wait for their answers at once, of the clients that `group` takes together.
    fn most_at_once(
        run: &Finished,
        is_of_kind: fn(&Op) -> bool,
        group: fn(ProcessId) -> u32,
    ) -> usize {
        let (mut open, mut most) = (BTreeMap::<u32, BTreeSet<CallId>>::new(), 0);
        for event in &run.history {
            let open = open.entry(group(event.process)).or_default();
            match &event.kind {
                HistoryKind::Invoke { id, request } if is_of_kind(request) => {
                    open.insert(*id);
                }
                HistoryKind::Ok { id, .. }
                | HistoryKind::Fail { id, .. }
                | HistoryKind::Info { id, .. } => {
                    open.remove(id);
                }
                _ => {}
            }
            most = most.max(open.len());
        }
        most
    }

    /// A limit whose name the service does not know would limit nothing. There are never as many nodes as the other limit allows.
    #[test]
    fn the_limit_of_bytes_is_met() {
        assert_comes_about("limits-of-bytes", |run| {
            is_refused(run, ErrorCode::QuotaExceeded)
        });
    }

    #[test]
    fn ten_writes_are_under_way_at_once() {
        assert_comes_about("busy-clients", |run| {
            most_at_once(run, Op::is_update, |_| 0) >= 10
        });
    }

    #[test]
    fn a_client_sends_a_sync_behind_another() {
        let is_sync = |op: &Op| matches!(op, Op::Sync { .. });
        assert_comes_about("requests-under-way", |run| {
            most_at_once(run, is_sync, |client| client.0) >= 2
        });
    }

    #[test]
    fn directories_are_removed_while_they_are_filled() {
        assert_comes_about("directories-go", |run| {
            is_refused(run, ErrorCode::NotEmpty) && is_refused(run, ErrorCode::NoNode)
        });
    }

    #[test]
    fn clients_fall_silent_behind_a_synchronization() {
        assert_comes_about("silence", |run| has_struck(run, "client-pause"));
    }

    #[test]
    fn versions_run_over() {
        let has_run_over = |event: &HistoryEvent| matches!(&event.kind, HistoryKind::Ok { result, .. } if result.stat().is_some_and(|stat| stat.version < -1));
        assert_comes_about("numbers-run-over", |run| {
            run.history.iter().any(has_run_over)
        });
    }

    #[test]
    fn a_disk_fails_once() {
        assert_comes_about("disks-fail-once", |run| has_struck(run, "disk-error-once"));
    }
}
