//! Reads and writes `[[program]]`, an unmodified program that runs in the simulator.

use super::reader::{FormatError, Table, Value};
use super::source_locations::{SourceLocations, in_table};
use super::{Scenario, action, duration_text, host, layers, properties, quoted};
use std::collections::BTreeSet;
use std::mem::take;
use zabsim_simulator::spec::HostTarget;
use zabsim_simulator::spec::limits::{PROCESSES_MAX, RESTART_US_MIN};
use zabsim_simulator::spec::{Action, ClaimOptions, PatternBudget, PatternError};
use zabsim_simulator::{
    COPIES_MAX, ClaimSpec, Lapse, Part, PlanEntry, ProgramSpec, WHAT, validate_fault_hosts,
    validate_programs,
};
use zabsim_types::{Error, error};

/// Reads and validates all `[[program]]` tables. Also declares the programs' names, so that faults
/// can use them as targets.
pub(super) fn read(top: &Table<'_>) -> Result<Vec<ProgramSpec>, FormatError> {
    let (mut programs, mut names) = (Vec::new(), BTreeSet::new());
    let mut budget = PatternBudget::default();
    let entries = super::optional_list(top, "program")?;
    for value in &entries {
        let table = value.table("[[program]]")?;
        let name = read_name(&table.require("name")?)?;
        let copies = table
            .get("copies")
            .map_or(Ok(1), |v| v.int(1, COPIES_MAX.into()))?;
        let mut layers = layers::read(&table, copies, false)?;
        if layers.common.image.is_none() {
            table.require("run")?;
        }
        let mut program = ProgramSpec {
            name,
            run: layers.common.run.take().unwrap_or_default(),
            copies,
            environment: take(&mut layers.common.environment),
            restart_us: table.optional("restart", read_restart)?,
            claims: Vec::new(),
            host: Default::default(),
        };
        let claims = table
            .get("claims")
            .map_or(Ok(Vec::new()), |v| read_claims(v, &mut budget))?;
        let mut host = host::read(&table, &mut budget)?;
        (host.files, host.volumes) = (
            take(&mut layers.common.files),
            take(&mut layers.common.volumes),
        );
        let id = |user: &str| user.parse().ok().filter(|id| *id <= 65_534);
        host.user = layers
            .common
            .user
            .take_if(|it| id(it).is_some())
            .and_then(|it| id(&it));
        host.layers = layers;
        (program.claims, host.claims) = claims.into_iter().unzip();
        // Store no options if every claim has the defaults, so that the program equals one that was
        // built without host options.
        if host
            .claims
            .iter()
            .all(|options| *options == ClaimOptions::default())
        {
            host.claims.clear();
        }
        program.set_host(host);
        table.finish()?;
        for name in program.names() {
            if !names.insert(name.clone()) {
                let name_of = in_table(value, "[[program]]", "name");
                return Err(name_of.error(format!("two programs have the name \"{name}\"")));
            }
        }
        if names.len() > PROCESSES_MAX {
            return Err(value.error(format!(
                "the programs and their copies exceed the limit of {PROCESSES_MAX} processes"
            )));
        }
        programs.push(program);
    }
    validate_programs(&programs).map_err(|invalid| {
        in_table(&entries[invalid.index], "[[program]]", invalid.key).error(invalid.message)
    })?;
    names.extend(programs.iter().map(|program| program.name.clone()));
    top.declare_hosts(names);
    Ok(programs)
}

/// Expands each program name in a fault to the names of its copies, and rejects unknown names. If
/// the scenario has programs, `"any"` refers to them rather than to clients.
pub(super) fn expand_program_names(
    scenario: &mut Scenario,
    locations: &SourceLocations<'_>,
) -> Result<(), FormatError> {
    let programs = &scenario.programs;
    let all = ProgramSpec::all_names(programs);
    for (index, fault) in scenario.plan.faults.iter_mut().enumerate() {
        // Make the target "any" select a program, not a client. Skip randomly generated faults,
        // which must still target clients when a generated scenario is parsed again. A generated
        // session expiry is the exception, because the generator emits that fault only for
        // programs.
        let is_generated = fault.generated && !matches!(fault.action, Action::ClientExpire { .. });
        if let Some(program_action) = action::retarget_to_any_program(&fault.action)
            && !is_generated
            && !all.is_empty()
        {
            fault.action = program_action;
        }
        let Action::Program {
            programs: named, ..
        } = &mut fault.action
        else {
            continue;
        };
        if named.is_empty() && all.is_empty() {
            let entry = PlanEntry::Fault(index, Part::Action);
            return Err(locations.error(
                Some(entry),
                "this fault targets programs, but the scenario has none".into(),
            ));
        }
        let mut names = Vec::new();
        for name in named.iter() {
            match programs.iter().find(|program| program.name == *name) {
                Some(program) => names.extend(program.names()),
                None if all.contains(name)
                    || matches!(HostTarget::of_entry(name), HostTarget::Holder(_)) =>
                {
                    names.push(name.clone())
                }
                None if name == "all" && !all.is_empty() => {
                    let unprotected = programs.iter().filter(|program| !program.host.protected);
                    names.extend(unprotected.flat_map(ProgramSpec::names));
                }
                None => {
                    let known = match all.is_empty() {
                        true => "the scenario has no programs".to_string(),
                        false => format!("allowed: {}", all.join(", ")),
                    };
                    let reason = format!("unknown program {}; {known}", quoted(name));
                    let entry = PlanEntry::Fault(index, Part::Action);
                    return Err(locations.error(Some(entry), reason.into()));
                }
            }
        }
        *named = names;
    }
    for (index, fault) in scenario.plan.faults.iter().enumerate() {
        let entry = PlanEntry::Fault(index, Part::Action);
        let servers = scenario.plan.ensemble.real_servers.as_ref();
        if let Action::Upgrade { target } | Action::Rollback { target } = &fault.action
            && !target.is_programs()
            && servers.is_some_and(|it| it.layers.upgrade.is_none())
        {
            let reason =
                error!("the servers have no second version").hint("add `upgrade` to [server]");
            return Err(locations.error(Some(entry), reason));
        }
        validate_fault_hosts(fault, programs, scenario.plan.clients > 0)
            .map_err(|reason| locations.error(Some(entry), reason.to_string().into()))?;
    }
    Ok(())
}

impl Scenario {
    /// Returns this scenario with the settings that `other` has for the same programs and for real
    /// servers. The numbers of copies stay, because the faults name them.
    pub fn with_processes_of(mut self, other: &Scenario) -> Result<Scenario, Error> {
        if self.programs.is_empty() && other.plan.ensemble.real_servers.is_none() {
            return Err(error!(
                "{} has no programs or real servers of the failed run",
                other.plan.name
            )
            .hint("to test other settings, edit the failure's minimal.toml"));
        }
        for program in &mut self.programs {
            let found = other.programs.iter().find(|it| it.name == program.name);
            let missing = || {
                error!("{} has no program {}", other.plan.name, program.name)
                    .hint("pass the file that the failure came from")
            };
            *program = ProgramSpec {
                copies: program.copies,
                ..found.ok_or_else(missing)?.clone()
            };
        }
        if let Some(servers) = &other.plan.ensemble.real_servers {
            self.plan.ensemble.real_servers = Some(servers.clone());
        }
        self.variables.extend(other.variables.clone());
        self.accepted.clone_from(&other.accepted);
        validate_programs(&self.programs)
            .map_err(|error| error!("{error}"))
            .and(Ok(self))
    }
}

fn read_name(value: &Value<'_>) -> Result<String, FormatError> {
    let name = value.str()?;
    ProgramSpec::check_name(name)
        .map_err(|reason| value.error(format!("`name` is \"{name}\"; {reason}")))?;
    Ok(name.to_string())
}

fn read_restart(value: &Value<'_>) -> Result<u64, FormatError> {
    match value.duration_us()? {
        RESTART_US_MIN.. => value.duration_us(),
        _ => Err(value.error("`restart` must be at least 100ms")),
    }
}

/// Reads `claims`, which is one table or a list of them.
fn read_claims(
    value: Value<'_>,
    budget: &mut PatternBudget,
) -> Result<Vec<(ClaimSpec, ClaimOptions)>, FormatError> {
    match value.is_list() {
        true => value
            .list()?
            .iter()
            .map(|v| read_claim(v, budget))
            .collect(),
        false => Ok(vec![read_claim(&value, budget)?]),
    }
}

/// Reads one claim. A claim uses the program's output to detect the periods in which the program
/// assumes that it holds a resource. `from` matches the line that starts the claim, and `until` the
/// line that ends it.
fn read_claim(
    value: &Value<'_>,
    budget: &mut PatternBudget,
) -> Result<(ClaimSpec, ClaimOptions), FormatError> {
    let table = value.table("`claims`")?;
    let what = table.get("what");
    let from = table.require("from")?;
    let has_group = pattern_groups(&from, budget)?
        .iter()
        .any(|name| name == WHAT);
    match &what {
        None if !has_group => {
            return Err(
                table.error(error!("`claims` does not name a resource").hint(
                    "add what = \"leadership\", or \
                 capture the name in `from`, as in '^I lead (?<what>.+)$'",
                )),
            );
        }
        Some(what) if has_group => {
            return Err(what.error(
                error!("both `what` and a capture group in `from` name the resource").hint(
                    "remove \
                 one of them",
                ),
            ));
        }
        Some(what) if what.str()?.trim().is_empty() => {
            return Err(what.error(
                error!("the claim's name is empty").hint("name the resource, as in \"leadership\""),
            ));
        }
        _ => {}
    }
    let within = table.get("within");
    if let (None, Some(within)) = (&what, &within) {
        return Err(within.error(
            "`within` needs `what`, because a resource named by a capture group may be \
             released permanently",
        ));
    }
    let until = table.get("until");
    if let Some(until) = &until {
        pattern_groups(until, budget)?;
    }
    let claim = ClaimSpec {
        what: what.map(|what| what.str().map(String::from)).transpose()?,
        from: from.str()?.to_string(),
        until: until
            .map(|until| until.str().map(String::from))
            .transpose()?,
        lapse: read_expiry(&table)?,
        grace_us: table.optional("grace", Value::duration_us)?,
        within_us: within.map(|v| v.duration_us()).transpose()?,
    };
    let options = properties::read_claim_options(&table)?;
    table.finish()?;
    Ok((claim, options))
}

/// Reads when a claim ends by itself: after the lease `for`, or with its session.
fn read_expiry(table: &Table<'_>) -> Result<Option<Lapse>, FormatError> {
    let with_session = table.get("with_session").map_or(Ok(false), |v| v.bool())?;
    let Some(lease) = table.get("for") else {
        return Ok(with_session.then_some(Lapse::WithSession));
    };
    match (lease.duration_us()?, with_session) {
        (_, true) => Err(lease.error("`for` and `with_session` cannot be used together")),
        (0, _) => Err(lease.error(
            error!("`for` must be positive").hint("specify the lease duration, such as \"5s\""),
        )),
        (us, _) => Ok(Some(Lapse::AfterUs(us))),
    }
}

/// Validates a claim pattern and returns the names of its capture groups.
fn pattern_groups(
    value: &Value<'_>,
    budget: &mut PatternBudget,
) -> Result<Vec<String>, FormatError> {
    budget.admit(value.str()?).map_err(|error| match error {
        PatternError::Syntax(_) => value.error(
            error!("{error}")
                .hint("use single quotes to avoid TOML escapes, as in '^shard \\d+ is mine$'"),
        ),
        _ => value.error(error.to_string()),
    })
}

pub(super) fn write(program: &ProgramSpec) -> String {
    let mut out = format!("\n[[program]]\nname = {}\n", quoted(&program.name));
    if !program.run.is_empty() {
        out += &format!("run = {}\n", super::texts::write_list(&program.run));
    }
    out += &layers::write(&program.host.layers);
    if program.copies != 1 {
        out.push_str(&format!("copies = {}\n", program.copies));
    }
    out.push_str(&layers::write_environment(&program.environment));
    let host = &program.host;
    out.push_str(&host::write(host));
    if let Some(restart_us) = program.restart_us {
        out.push_str(&format!("restart = \"{}\"\n", duration_text(restart_us)));
    }
    let claims: Vec<String> = program
        .claims
        .iter()
        .enumerate()
        .map(|(index, claim)| write_claim(claim, host.claim(index)))
        .collect();
    match &claims[..] {
        [] => {}
        [claim] => out.push_str(&format!("claims = {claim}\n")),
        claims => out.push_str(&format!("claims = [{}]\n", claims.join(", "))),
    }
    out
}

fn write_claim(claim: &ClaimSpec, options: &ClaimOptions) -> String {
    let text = |key: &str, value: &Option<String>| {
        let value = value.as_ref()?;
        Some(format!("{key} = {}", quoted(value)))
    };
    let [grace, within] = [claim.grace_us, claim.within_us].map(|us| us.map(duration_text));
    let keys = [
        text("what", &claim.what),
        text("from", &Some(claim.from.clone())),
        text("until", &claim.until),
        claim.lapse.map(|lapse| match lapse {
            Lapse::AfterUs(us) => format!("for = {}", quoted(&duration_text(us))),
            Lapse::WithSession => "with_session = true".to_string(),
        }),
        text("grace", &grace),
        text("within", &within),
    ];
    let keys: Vec<String> = keys
        .into_iter()
        .flatten()
        .chain(properties::write_claim_options(options))
        .collect();
    format!("{{ {} }}", keys.join(", "))
}
