//! Situations: what an ensemble is seldom in, and where mistakes hide. Each is a scenario file in `scenarios/situations`, with settings,
//! load and faults that only matter together; drawn apart from each other, as the rest of `swarm` is, they would meet in one run of
//! thousands. Some seeds of `swarm` begin with one of them and change a few things in it.
//!
//! The marks that a situation is there for stand under `reach` in its file.

use super::format::Scenario;
use super::variation;
use crate::streams;
use std::sync::LazyLock;
use zabsim::plan::Trigger;
use zabsim::{RANDOM_PREFIX, Stream};

include!(concat!(env!("OUT_DIR"), "/situations.rs"));

/// Of 1,000 seeds in which everything is drawn, those that begin with one situation; twice as many if it is there for a mark.
const EACH_PER_MILLE: u32 = 20;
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

/// The scenario of a seed that begins with a situation; `None` for the others.
pub(super) fn draw(scenario: &Scenario, seed: u64) -> Option<Scenario> {
    let all: Vec<&Scenario> = AS_DRAWN.iter().collect();
    // Not every run of a situation comes to the rare mark that it is for: those that have one come twice as often.
    let for_a_mark = all.iter().filter(|one| !one.expect.reach.is_empty());
    let all_and_more: Vec<&Scenario> = all.iter().chain(for_a_mark).copied().collect();
    let mut stream = Stream::new(seed, streams::SWARM_SITUATION, 0);
    if !stream.per_mille(EACH_PER_MILLE * all_and_more.len() as u32) {
        return None;
    }
    let situation = *stream.pick(&all_and_more);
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
    use crate::run::run_scenario;
    use crate::scenario::library;
    use std::collections::BTreeMap;
    use zabsim_types::{ErrorCode, HistoryEvent, HistoryKind};

    /// Each in about one run of 50, and a quarter of the runs without any.
    #[test]
    fn each_situation_comes_by_and_a_quarter_of_the_seeds_have_none() {
        let swarm = library::find(library::GENERATOR).expect("the library has it");
        let drawn = (0..2_000).filter_map(|seed| draw(&swarm, seed));
        let mut found: BTreeMap<String, u32> = BTreeMap::new();
        for scenario in drawn {
            *found.entry(scenario.plan.about).or_default() += 1;
        }
        let abouts = all().iter().map(|situation| &situation.plan.about);
        for about in abouts {
            assert!(
                found.get(about).is_some_and(|n| *n >= 26),
                "{about}: {found:?}"
            );
        }
        assert!(found.values().sum::<u32>() < 1_500, "{found:?}");
    }

    #[test]
    fn nothing_is_left_to_draw_in_a_situation() {
        for situation in all() {
            let name = &situation.plan.name;
            assert!(!situation.whole && situation.random.is_none(), "{name}");
            assert!(!situation.plan.about.is_empty(), "{name}");
            zabsim::validate(&situation.plan).unwrap_or_else(|why| panic!("{name}: {why}"));
        }
    }
    /// A limit whose name the service does not know would limit nothing. There are never as many nodes as the other limit allows.
    #[test]
    fn the_limit_of_bytes_is_met() {
        let name = "limits-of-bytes";
        let situation = all().iter().find(|one| one.plan.name == name);
        let history = run_scenario(situation.expect(name), name, 1, false).history;
        let is_refused = |event: &HistoryEvent| matches!(&event.kind, HistoryKind::Fail { error, .. } if *error == ErrorCode::QuotaExceeded);
        assert!(history.iter().any(is_refused));
    }
}
