//! Applies `--bug` and `--zookeeper` to a scenario, and points out settings that have no effect.

use super::{Output, survey};
use std::ffi::OsStr;
use zabsim_bugs::{Bug, Component};
use zabsim_campaign::CampaignScenario;
use zabsim_format::format::{Scenario, bug_named};
use zabsim_simulator::find_servers;
use zabsim_simulator::spec::{Action, Fault, Plan, RealServerSettings, ServerProgram};
use zabsim_types::Error;

/// The options with which a campaign or search prepares a scenario for its workers.
pub(super) struct WorkerSetup<'a> {
    /// The values of `--bug`.
    pub(super) bugs: &'a [String],
    /// The value of `--zookeeper`.
    pub(super) zookeeper: Option<&'a str>,
    /// The note to print if the scenario gets a warm-up. `None` adds no warm-up.
    pub(super) warm_up_note: Option<&'a str>,
}

impl WorkerSetup<'_> {
    /// Loads a library scenario or file, applies the options, and prints its [`remarks`] as notes.
    pub(super) fn load(
        &self,
        name: &OsStr,
        output: &mut Output<'_>,
    ) -> Result<CampaignScenario, Error> {
        let mut scenario = survey::load(name, output)?;
        let name = name.to_string_lossy().into_owned();
        inject_bugs(&mut scenario, self.bugs)?;
        select_servers(&mut scenario, self.zookeeper)?;
        if let Some(note) = self.warm_up_note
            && scenario.benefits_from_warm_up()
        {
            scenario.add_warm_up(None);
            output.note(&format!("{name}: {note}"));
        }
        for warning in &scenario.warnings.0 {
            output.warning(warning);
        }
        remarks(&scenario).for_each(|remark| output.note(&format!("{name}: {remark}")));
        scenario.pin_variables()?;
        let toml = scenario.to_toml();
        Ok(CampaignScenario::new(name, toml))
    }
}

/// Adds the bugs with these IDs or aliases to those that the scenario already injects.
pub(super) fn inject_bugs(scenario: &mut Scenario, names: &[String]) -> Result<(), Error> {
    for name in names {
        scenario.plan.bugs = scenario.plan.bugs.with(bug_named(name)?);
    }
    Ok(())
}

/// Switches the scenario to real servers if `zookeeper` is given. Fails if the scenario needs real
/// servers that cannot be found, or has a workload that conflicts with its starting tree.
pub(super) fn select_servers(
    scenario: &mut Scenario,
    zookeeper: Option<&str>,
) -> Result<(), Error> {
    let real_server = &mut scenario.plan.ensemble.real_servers;
    if let Some(home) = zookeeper {
        let program = ServerProgram::ZooKeeper(home.to_string());
        match real_server {
            Some(real_server) if !real_server.layers.has_image() => real_server.program = program,
            other => *other = Some(RealServerSettings::new(program)),
        }
        // Validate again, because real servers support fewer features than simulated ones.
        zabsim_simulator::validate(&scenario.plan)?;
    }
    if let Some(loaded) = scenario.load_tree()?.filter(|_| !scenario.generate_all)
        && let Some(conflict) = scenario.tree_conflicts(loaded.start.tree()).pop()
    {
        return Err(conflict);
    }
    scenario.check_resolved(|resolved| {
        zabsim_simulator::ProgramSpec::check_all(&resolved.programs)
            .map_err(|error| error.to_string())?;
        let real_server = resolved.plan.ensemble.real_servers.as_ref();
        real_server.map_or(Ok(()), find_servers)
    })
}

/// Warns if `scenario`, which has been written to `file` for version control, has credentials.
pub(super) fn warn_of_credentials(scenario: &Scenario, file: &str, output: &mut Output<'_>) {
    let names = Vec::from_iter(scenario.stored_credentials().names()).join(", ");
    if !names.is_empty() {
        output.warning(&format!(
            "{file} contains the values of: {names}\n\
             hint: if they are real, replace them with references (docs/guides/secrets.md)"
        ));
    }
}

/// Returns warnings about the scenario that do not prevent it from running.
pub(super) fn remarks(scenario: &Scenario) -> impl Iterator<Item = String> {
    let all = [
        even_voters_warning,
        client_crash_duration_warning,
        ignored_settings_warning,
        newer_release_warning,
        late_branch_warning,
        undeclared_variable_warning,
    ]
    .map(|remark| remark(scenario));
    let loaded = scenario.load_tree().ok().flatten();
    let tree_warnings = loaded.map_or(Vec::new(), |loaded| {
        [
            loaded.warnings.clone(),
            scenario
                .tree_conflicts(loaded.start.tree())
                .iter()
                .map(Error::to_string)
                .collect(),
        ]
        .concat()
    });
    all.into_iter().flatten().chain(tree_warnings)
}

/// Warns if real servers run a release whose changes zabsim cannot know.
fn newer_release_warning(scenario: &Scenario) -> Option<String> {
    let releases = zabsim_simulator::server_releases(scenario.plan.ensemble.real_servers.as_ref()?);
    releases.into_iter().find_map(|release| release?.warning())
}

/// Warns about a reference in a scenario without `[variables]`, where it is ordinary text.
fn undeclared_variable_warning(scenario: &Scenario) -> Option<String> {
    (scenario.variables.is_empty()
        && scenario.has_processes()
        && scenario.to_toml().contains("{variable:"))
    .then(|| "{variable:…} is passed on literally\nhint: list its name in [variables]".into())
}

/// Warns if the last branch point (`[[branch]]`) is at or after the end of `duration`. A run
/// switches to its own seed only at that point, so the seed would change neither faults nor
/// workloads.
fn late_branch_warning(scenario: &Scenario) -> Option<String> {
    let last = scenario.plan.branching.points.last()?;
    (last.at_us >= scenario.plan.safety_us).then(|| {
        "the last [[branch]] is not before the end of `duration`, so seeds differ only in the \
         recovery, if at all"
            .to_string()
    })
}

/// Warns about settings that have no effect on real servers.
fn ignored_settings_warning(scenario: &Scenario) -> Option<String> {
    let (configured, defaults) = (&scenario.plan.ensemble, Plan::of(1, 1).ensemble);
    configured.real_servers.as_ref()?;
    let client_components = [Component::Client, Component::Recipe, Component::Application];
    let is_server_bug = |bug: Bug| !client_components.contains(&bug.entry().room);
    // Each setting, and whether the scenario uses it.
    let keys = [
        (
            "release",
            configured.rules.release != defaults.rules.release,
        ),
        (
            "snap_retain",
            configured.snap_retain != defaults.snap_retain,
        ),
        (
            "disk_diff_bytes_max",
            configured.disk_diff_bytes_max != defaults.disk_diff_bytes_max,
        ),
        (
            "counter_max",
            configured.counter_max != defaults.counter_max,
        ),
        (
            "first_sequence",
            configured.rules.first_sequence != defaults.rules.first_sequence,
        ),
        (
            "first_version",
            configured.rules.first_version != defaults.rules.first_version,
        ),
        (
            "first_epoch",
            configured.first_epoch != defaults.first_epoch,
        ),
        (
            "connections_max",
            configured.rules.connections_max != defaults.rules.connections_max,
        ),
        (
            "read_only_mode without local_sessions",
            configured.read_only_mode && !configured.local_sessions,
        ),
        (
            "bugs injected into servers",
            scenario.plan.bugs.members().any(is_server_bug),
        ),
    ];
    let keys: Vec<&str> = keys.iter().filter(|key| key.1).map(|key| key.0).collect();
    (!keys.is_empty()).then(|| {
        format!(
            "these settings have no effect on real servers: {}",
            keys.join(", ")
        )
    })
}

/// Warns that `for` has no effect on the crash of a built-in client. zabsim cannot restart the
/// client when the `for` duration ends, because scenarios saved by zabsim 0.1.0 contain such
/// crashes and their runs must not change.
fn client_crash_duration_warning(scenario: &Scenario) -> Option<String> {
    let expects_restart = |fault: &&Fault| {
        matches!(fault.action, Action::ClientCrash { .. })
            && fault.lasts_us.is_some()
            && !fault.generated
    };
    let label = &scenario.plan.faults.iter().find(expects_restart)?.label;
    Some(format!(
        "`for` has no effect on `{label}`, because only a [[program]] restarts after a client \
         crash\n\
         hint: model the new process as another client, with operations `after` that fault"
    ))
}

/// Warns that an even number of voters tolerates no more failures than one voter fewer would. This
/// applies only to majority quorums, so groups and weights suppress the warning.
fn even_voters_warning(scenario: &Scenario) -> Option<String> {
    let ensemble = &scenario.plan.ensemble;
    (ensemble.voters > 0
        && ensemble.voters.is_multiple_of(2)
        && ensemble.groups.is_empty()
        && ensemble.weights.is_empty())
    .then(|| {
        format!(
            "{} voters tolerate no more failures than {}\nhint: use an odd number of voters",
            ensemble.voters,
            ensemble.voters - 1
        )
    })
}
