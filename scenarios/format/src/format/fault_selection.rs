//! Reads and writes the keys of `[random]` that restrict and steer the faults aimed at programs.

use super::duration_text;
use super::reader::{FormatError, Table, Value};
use zabsim_simulator::spec::{ALL_SERVERS, FaultGoal, FaultSelection, NameFilter, Plan};
use zabsim_simulator::{AIMED_KINDS, ProgramSpec, check_site};
use zabsim_types::error;
use zabsim_types::fault_coverage::ANY_TIME;
use zabsim_types::text::quoted;

/// The keys for the included and the excluded names.
type FilterKeys = [&'static str; 2];

const KINDS: FilterKeys = ["kinds", "exclude_kinds"];
const TARGETS: FilterKeys = ["targets", "exclude_targets"];
const MAX_FAILURES: &str = "max_failures";
const GOALS: &str = "goals";
const DESTRUCTIVE: &str = "destructive";

/// The maximum number of goals. A run compares each with every site that it reaches.
const GOALS_MAX: usize = 100;

/// Reads the selection. Its keys are errors unless the scenario `aims_faults`.
pub(super) fn read(
    table: &Table<'_>,
    (plan, programs): (&Plan, &[ProgramSpec]),
    aims_faults: bool,
) -> Result<FaultSelection, FormatError> {
    let mut keys = KINDS
        .into_iter()
        .chain(TARGETS)
        .chain([MAX_FAILURES, GOALS, DESTRUCTIVE]);
    if !aims_faults && let Some(value) = keys.find_map(|key| table.get(key)) {
        return Err(value.error(
            error!("this key applies only to the faults that are aimed at programs").hint(
                "add a [[program]], set profile = \"standard\", and do not set `generate_all`",
            ),
        ));
    }
    let kinds = Vec::from_iter(AIMED_KINDS.iter().map(|kind| kind.name.to_string()));
    let replicated = programs.iter().filter(|program| program.copies > 1);
    let mut targets = Vec::from_iter(replicated.map(|program| program.name.clone()));
    targets.extend(ProgramSpec::all_names(programs));
    let listed = super::optional_list(table, GOALS)?;
    if let Some(excess) = listed.get(GOALS_MAX) {
        return Err(excess.error(format!("a scenario can have at most {GOALS_MAX} goals")));
    }
    let goals = listed.iter().map(|it| read_goal(it, &kinds, &targets));
    let goals = goals.collect::<Result<_, _>>()?;
    targets.extend((plan.ensemble.servers() > 0).then(|| ALL_SERVERS.to_string()));
    targets.extend((1..=plan.ensemble.servers()).map(|id| format!("s{id}")));
    let failures_max = table.get(MAX_FAILURES).map(|it| it.int(1, 1_000));
    Ok(FaultSelection {
        kinds: read_filter(table, KINDS, "fault kind", &kinds)?,
        targets: read_filter(table, TARGETS, "target", &targets)?,
        failures_max: failures_max.transpose()?,
        goals,
        is_destructive: table.get(DESTRUCTIVE).map_or(Ok(false), |it| it.bool())?,
    })
}

fn read_goal(
    value: &Value<'_>,
    kinds: &[String],
    hosts: &[String],
) -> Result<FaultGoal, FormatError> {
    let table = value.table("a goal")?;
    let site = table.require("site")?;
    let goal = FaultGoal {
        after_us: table.require("after")?.duration_us()?,
        target: read_name(&table.require("target")?, "target", hosts)?,
        site: site.str()?.into(),
        kind: read_name(&table.require("kind")?, "fault kind", kinds)?,
    };
    if goal.site != ANY_TIME {
        check_site(&goal.site, false).map_err(|reason| site.error(reason))?;
    }
    table.finish().map(|()| goal)
}

fn read_name(value: &Value<'_>, noun: &str, allowed: &[String]) -> Result<String, FormatError> {
    let name = value.str()?.to_string();
    if !allowed.contains(&name) {
        let (name, allowed) = (quoted(&name), allowed.join(", "));
        return Err(value.error(error!("unknown {noun} {name}").hint(format!("use {allowed}"))));
    }
    Ok(name)
}

fn read_filter(
    table: &Table<'_>,
    keys: FilterKeys,
    noun: &str,
    allowed: &[String],
) -> Result<NameFilter, FormatError> {
    let read_names = |key| {
        let Some(list) = table.get(key) else {
            return Ok(Vec::new());
        };
        let mut names = Vec::new();
        for value in list.list()? {
            names.push(read_name(&value, noun, allowed)?);
        }
        match names.is_empty() && key == keys[0] {
            true => Err(list.error(
                error!("`{key}` is empty")
                    .hint("remove it to allow all, or set profile = \"none\""),
            )),
            false => Ok(names),
        }
    };
    Ok(NameFilter {
        included: read_names(keys[0])?,
        excluded: read_names(keys[1])?,
    })
}

/// Formats the lines that [`read`] accepts.
pub(super) fn write(selection: &FaultSelection) -> String {
    let mut out = String::new();
    for (keys, filter) in [(KINDS, &selection.kinds), (TARGETS, &selection.targets)] {
        for (key, names) in keys.into_iter().zip([&filter.included, &filter.excluded]) {
            if !names.is_empty() {
                out += &format!("{key} = {names:?}\n");
            }
        }
    }
    out.extend((selection.failures_max).map(|max| format!("{MAX_FAILURES} = {max}\n")));
    out.extend((selection.is_destructive).then(|| format!("{DESTRUCTIVE} = true\n")));
    let goals = selection.goals.iter().map(|goal| {
        let after = duration_text(goal.after_us);
        let [after, target, site, kind] =
            [&after, &goal.target, &goal.site, &goal.kind].map(|it| quoted(it));
        format!("  {{ after = {after}, target = {target}, site = {site}, kind = {kind} }},\n")
    });
    if !selection.goals.is_empty() {
        out += &format!("{GOALS} = [\n{}]\n", goals.collect::<String>());
    }
    out
}
