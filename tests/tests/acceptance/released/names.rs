//! Tests that the released names of types and modules are aliases of the current ones.

use zabsim::recipes;
use zabsim_scenarios::shrink::{Hands, Runner};

/// Fails to compile unless both sides of each `old => new` name the same type.
macro_rules! assert_same_types {
    ($($old:ty => $new:ty;)+) => { $(const _: fn($old) -> $new = |it| it;)+ };
}

assert_same_types! {
    zab::Planted => zab::InjectedBugs;
    zabsim_bugs::Planted => zabsim_bugs::InjectedBugs;
    zabsim_bugs::Room => zabsim_bugs::Component;
    zabsim::Wire => zabsim::RawConnection;
    zabsim::plan::Climate => zabsim::plan::Environment;
    recipes::barrier::Barrier => recipes::double_barrier::DistributedDoubleBarrier;
    recipes::commitment::Transaction => recipes::two_phase_commit::TwoPhaseCommit;
    recipes::config::Config => recipes::node_cache::NodeCache;
    recipes::counter::Counter => recipes::atomic_long::DistributedAtomicLong;
    recipes::gate::Gate => recipes::distributed_barrier::DistributedBarrier;
    recipes::group::Group => recipes::group::GroupMembership;
    recipes::group::Member => recipes::group::GroupMember;
    recipes::numbers::Numbers => recipes::id_generator::IdGenerator;
    recipes::view::View => recipes::tree_cache::TreeCache;
    zabsim_types::picture::Picture => zabsim_types::recording::Recording;
    zabsim_model::Witness => zabsim_model::CommittedLog;
    zabsim_model::znode::Fill => zabsim_model::znode::SearchResult;
    zabsim_model::znode::fill::Fill => zabsim_model::znode::SearchResult;
    zabsim_scenarios::campaign::Charter => zabsim_scenarios::campaign::CampaignSpec;
    zabsim_scenarios::campaign::Subject => zabsim_scenarios::campaign::CampaignScenario;
    zabsim_scenarios::campaign::Plant => zabsim_scenarios::campaign::TestFailure;
    zabsim_scenarios::shrink::Shown => zabsim_scenarios::shrink::FailingRun;
    zabsim_scenarios::shrink::Tried => zabsim_scenarios::shrink::Attempt;
    zabsim_scenarios::fingerprint::Fingerprint => zabsim_types::fingerprint::Fingerprint;
    zabsim_scenarios::format::Scenario => zabsim_scenarios::scenario::format::Scenario;
    zabsim_scenarios::corpus::Corpus => zabsim_scenarios::scenario::corpus::Corpus;
    zabsim_scenarios::library::Entry => zabsim_scenarios::scenario::library::Entry;
    zabsim_scenarios::runner::Finished => zabsim_scenarios::run::Finished;
}

// `Hands` is the released name of the trait `Runner`.
const _: fn(&dyn Hands) -> &dyn Runner = |it| it;

/// Calls the recipes' methods by their released names.
#[expect(dead_code, reason = "it only has to compile")]
async fn old_methods(client: &zabsim::client::Client) -> Result<(), zabsim::client::ClientError> {
    let gate = recipes::gate::Gate::new(client, "/gate");
    gate.close().await?;
    gate.open().await?;
    gate.pass().await?;
    recipes::config::Config::new(client, "/config")
        .newest()
        .await?;
    let group = recipes::group::Group::new(client, "/group");
    group.join("one", "up").await?.say("down").await?;
    let lock = recipes::reentrant::ReentrantLock::new(client, "/lock");
    lock.demand().await?.asked_back().await
}

#[test]
fn released_module_paths_export_the_same_functions() {
    let us = 1_500_000;
    assert_eq!(zabsim_types::spell::duration(us), "1500ms");
    let doubled = zabsim_scenarios::spread::spread(&[1, 2, 3], 2, |seed| seed * 2);
    assert_eq!(doubled, [2, 4, 6]);
}
