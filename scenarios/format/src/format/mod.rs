//! The TOML scenario format. A scenario defines the ensemble, the workloads, the faults and the
//! expectations. Faults fire at a time or on a protocol event, and use symbolic targets such as
//! `leader`.
//!
//! [`Scenario::parse`] reads a file. Each error gives the file, the line, the value found and the
//! values allowed. [`Scenario::to_toml`] writes a scenario so that it parses to an equal one.
//! [`Scenario::generate`] resolves the random parts for one seed into a concrete scenario, which
//! can be written out too.

mod acl;
#[cfg(test)]
mod alias_tests;
mod branching;
mod claims;
mod client_options;
mod command;
mod compose;
mod expect;
mod extends;
mod fault_origin;
mod fault_selection;
mod former_defaults;
mod hints;
mod host;
mod java_properties;
pub(crate) mod key_names;
mod layers;
mod limits;
#[cfg(test)]
mod listing;
mod names;
mod op;
mod outcome;
mod pod;
mod program;
mod properties;
mod schema;
mod server;
mod source_locations;
pub mod spelling;
#[cfg(test)]
mod test_support;
mod texts;
mod tree;
mod tree_conflicts;
pub mod tree_file;
mod variables;
mod write;
mod zoo_cfg;

pub use action::ACTIONS;
pub use command::{read_command, read_fault, write_fault};
pub use compose::is_deployment;
pub use expect::{Expect, ExpectedNode, FaultOutcome, HoldOutcome};
pub use op::{OPS, is_expressible};
pub use outcome::{Allowed, OUTCOMES, unmet as unmet_outcomes, wrong_outcomes};
pub use reader::{FormatError, not_toml, time_span_us};
pub use schema::json_schema;
pub use target::TARGETS;
pub use tree::{LoadedTree, is_tree_file};
pub use variables::Variables;
pub use zabsim_compose::{RunningServer, RunningServers, zookeeper_workload};
pub use zabsim_simulator::RequiredHolder;
pub use zoo_cfg::parse_zoo_cfg;

use reader::{Source, Table, Value};
use source_locations::{SourceLocations, in_table};
use std::collections::{BTreeMap, BTreeSet};
use toml::de::DeTable;
use zab::InjectedBugs;
use zabsim_bugs::Bug;
use zabsim_driver::syntax::{accept, action, fault, field, reader, target, trigger};
use zabsim_simulator::ProgramSpec;
use zabsim_simulator::spec::settings::{ENVIRONMENT, SETTINGS};
use zabsim_simulator::spec::{Ensemble, Fault, FaultSelection, Plan, ScriptedOp, aims_faults};
use zabsim_support::suggest::did_you_mean;
use zabsim_types::circumstances::Acceptance;
use zabsim_types::release::Release;
pub use zabsim_types::text::duration as duration_text;
use zabsim_types::text::quoted;
use zabsim_types::{Error, ServerId, SyncMode, error};
use zabsim_workloads::{ClaimKeys, Hold, MIXED, Recipe, Workload, WorkloadKind};

/// The maximum size of a scenario file. A generated scenario with hundreds of faults is about 100
/// KB.
pub const BYTES_MAX: u64 = 4 << 20;
/// The maximum number of servers. Production ensembles typically have 3 to 7.
pub const SERVERS_MAX: i64 = 21;
/// The maximum number of clients in a scenario.
pub const CLIENTS_MAX: i64 = 500;

/// The parser's warnings. They do not affect a run, so scenarios are equal whatever their warnings.
#[derive(Clone, Debug, Default)]
pub struct ParserWarnings(pub Vec<String>);

impl PartialEq for ParserWarnings {
    fn eq(&self, _: &ParserWarnings) -> bool {
        true
    }
}

/// Whether a scenario was read from a deployment's own files, such as a Compose file. The command
/// then completes it by a trial run. It is not stored, and does not affect equality.
#[derive(Clone, Copy, Debug, Default)]
pub struct IsTranslated(pub bool);

impl PartialEq for IsTranslated {
    fn eq(&self, _: &IsTranslated) -> bool {
        true
    }
}

/// A parsed scenario file.
#[derive(Clone, PartialEq, Debug)]
pub struct Scenario {
    /// The simulator's plan: the ensemble, the environment, and the scripted faults and operations.
    pub plan: Plan,
    /// The workloads that the clients run.
    pub workloads: Vec<Workload>,
    /// The scripted locks, elections and claims (`[[hold]]`).
    pub holds: Vec<Hold>,
    /// The `claims`, `releases` and `as_holder_of` keys of the explicit operations (`[[op]]`), by
    /// index in `plan.ops`. They state which resources a client assumes that it holds.
    pub op_claims: BTreeMap<usize, ClaimKeys>,
    /// The unmodified programs that run in the simulator (`[[program]]`).
    pub programs: Vec<ProgramSpec>,
    /// The profile for random faults. `None` means that only scripted faults fire.
    pub random: Option<String>,
    /// The restrictions on random faults that are aimed at programs.
    pub fault_selection: FaultSelection,
    /// Whether the scenario is fully generated: the seed also determines the ensemble, environment,
    /// clients and workloads.
    pub generate_all: bool,
    /// The expectations that a run must meet.
    pub expect: Expect,
    /// The default seed, if any. It lets a saved failure reproduce from its file alone.
    pub seed: Option<u64>,
    /// The path of the data that the servers start with, or `None` if they start empty.
    pub tree: Option<String>,
    /// The warnings about the file that the scenario was parsed from.
    pub warnings: ParserWarnings,
    /// Whether that file is a Compose file, or extends one.
    pub is_translated: IsTranslated,
    /// The `strict` key, or `None` if it is absent. See [`Scenario::is_strict`]. An explicit `true`
    /// also requires a connection and a fault of every test, and restarts no deployment's service.
    pub strict: Option<bool>,
    /// The violations that do not fail a run (`[[accept]]`).
    pub accepted: Vec<Acceptance>,
    /// The sources of the values that processes receive, but that the scenario does not store.
    pub variables: Variables,
}

impl Scenario {
    /// Parses and validates a scenario. `file` is the name to use in errors.
    pub fn parse(file: &str, text: &str) -> Result<Scenario, FormatError> {
        Scenario::parse_observed(file, text, &RunningServers::new())
    }

    /// Whether a hidden failure fails the test, and an untested part leaves it undecided.
    pub fn is_strict(&self) -> bool {
        self.strict != Some(false)
    }

    /// Like [`Scenario::parse`], for the text in a saved run or a campaign. zabsim never writes a
    /// key that makes the parser read another file, so such a key is an error.
    pub fn parse_saved(file: &str, text: &str) -> Result<Scenario, FormatError> {
        let document = DeTable::parse(text).ok();
        let mut keys = document.iter().flat_map(|top| top.get_ref().keys());
        if let Some(key) = keys.find(|key| ["zoo_cfg", "extends"].contains(&&**key.get_ref())) {
            return Err(FormatError {
                file: file.into(),
                line: 0,
                message: error!("a saved scenario cannot have `{key}`").hint("save the run again"),
            });
        }
        Scenario::parse(file, text)
    }

    /// Like [`Scenario::parse`], for a deployment whose earlier run has shown these `servers`.
    pub fn parse_observed(
        file: &str,
        text: &str,
        servers: &RunningServers,
    ) -> Result<Scenario, FormatError> {
        if text.trim().is_empty() {
            return Err(FormatError {
                file: file.into(),
                line: 0,
                message: "the scenario is empty".into(),
            });
        }
        let mut source = Source::new(file, text);
        #[cfg(test)]
        {
            source.on_request = test_support::record_key;
        }
        let own = source.parse(text)?;
        let bases = extends::load(&source, &own, servers)?;
        source.bases = &bases;
        let document = extends::merge(&source, own)?;
        let top = Table::new(&source, &document, 0..0, "the scenario");
        top.get("extends");
        top.get("upgrade");
        top.get("namespace");
        let mut scenario = read_scenario(&top)?;
        scenario
            .warnings
            .0
            .extend(bases.iter().flat_map(|it| it.warnings.clone()));
        let locations = SourceLocations {
            file,
            faults: optional_list(&top, "fault")?,
            ops: optional_list(&top, "op")?,
            workloads: optional_list(&top, "workload")?,
            holds: optional_list(&top, "hold")?,
        };
        fault_origin::read(&top, &mut scenario.plan.faults)?;
        tree::read(&top, &mut scenario)?;
        names::read(&top, &mut scenario)?;
        scenario.is_translated.0 = bases.iter().any(|it| !it.origins.is_empty());
        branching::read(&top, &mut scenario)?;
        top.finish()?;
        program::expand_program_names(&mut scenario, &locations)?;
        scenario.validate(&locations)?;
        Ok(scenario)
    }

    /// Keeps only the explicit operations for which `keep` returns true, with their expectations.
    pub fn retain_ops(&mut self, keep: impl Fn(usize, &ScriptedOp) -> bool) {
        let mut op_claims = std::mem::take(&mut self.op_claims);
        let mut outcomes = std::mem::take(&mut self.expect.outcomes).into_iter();
        let (mut index, mut kept) = (0, 0);
        self.plan.ops.retain(|op| {
            let is_kept = keep(index, op);
            let allowed = outcomes.next().unwrap_or_default();
            if is_kept {
                self.expect.outcomes.push(allowed);
                let claim = op_claims.remove(&index);
                self.op_claims.extend(claim.map(|claim| (kept, claim)));
                kept += 1;
            }
            index += 1;
            is_kept
        });
        self.remove_dangling_claim_keys();
    }

    /// Keeps only the holds for which `keep` returns true, with their expectations.
    pub fn retain_holds(&mut self, keep: impl Fn(usize, &Hold) -> bool) {
        let mut expected = std::mem::take(&mut self.expect.holds);
        for (index, hold) in std::mem::take(&mut self.holds).into_iter().enumerate() {
            if keep(index, &hold) {
                if let Some(allowed) = expected.remove(&index) {
                    self.expect.holds.insert(self.holds.len(), allowed);
                }
                self.holds.push(hold);
            }
        }
    }

    /// Checks the constraints that span several tables. For example, every server, client and label
    /// that is referred to must exist, and faults must not conflict.
    fn validate(&self, locations: &SourceLocations<'_>) -> Result<(), FormatError> {
        zabsim_simulator::validate_entries(&self.plan).map_err(|invalid| {
            locations.error(invalid.entry, invalid.message.to_string().into())
        })?;
        limits::validate(self, locations)?;
        claims::validate(self, locations)?;
        for (hold, location) in self.holds.iter().zip(&locations.holds) {
            if hold.client > self.plan.clients {
                return Err(in_table(location, "[[hold]]", "client").error(format!(
                    "a hold names client {}; there are {} clients, numbered from 1",
                    hold.client, self.plan.clients
                )));
            }
            if hold.at_us > self.plan.safety_us {
                return Err(in_table(location, "[[hold]]", "at").error(
                    error!(
                        "the hold starts at {}, after the fault period ends at {}",
                        duration_text(hold.at_us),
                        duration_text(self.plan.safety_us)
                    )
                    .hint(
                        "start it \
                     earlier or increase `duration`",
                    ),
                ));
            }
        }
        for (workload, location) in self.workloads.iter().zip(&locations.workloads) {
            if self.plan.clients == 0 {
                let reason = "a workload needs clients, but `clients` is 0";
                return Err(in_table(location, "[[workload]]", "kind").error(reason));
            }
            if let Some(client) = workload.clients.iter().find(|c| **c > self.plan.clients) {
                return Err(in_table(location, "[[workload]]", "clients").error(format!(
                    "a workload names client {client}; there are {} clients, numbered from 1",
                    self.plan.clients
                )));
            }
        }
        Ok(())
    }
}

/// Returns the elements of the list under `key`, or an empty list if the key is absent.
fn optional_list<'a>(top: &Table<'a>, key: &'static str) -> Result<Vec<Value<'a>>, FormatError> {
    top.get(key).map_or(Ok(Vec::new()), |list| list.list())
}

/// The keys that a fully generated scenario must not set. The keys in `SETTINGS` and
/// `[environment]` are forbidden too.
const GENERATED_KEYS: &[&str] = &[
    "servers",
    "observers",
    "clients",
    "duration",
    "read_only_clients",
    "wire",
    "varied_clients",
    "groups",
    "weights",
    "names",
    "networks",
    "published_ports",
    "service",
    "client_ports",
    "tree",
    "zoo_cfg",
    "workload",
    "hold",
    "fault",
    "op",
];

/// Reads the top-level table, except for `tree`. Does not check the constraints that span several
/// tables.
fn read_scenario(top: &Table<'_>) -> Result<Scenario, FormatError> {
    let name = top.require("name")?;
    let mut expect = Expect::default();
    let (ops, op_claims) = read_ops(top, &mut expect)?;
    let defaults = Plan::of(3, 3);
    // Read the programs first, because faults can name them.
    let programs = program::read(top)?;
    let mut warnings = ParserWarnings::default();
    let mut plan = Plan {
        name: match name.str()? {
            "" => return Err(name.error("`name` is empty")),
            name => name.into(),
        },
        about: top.get("about").map_or(Ok(""), |v| v.str())?.into(),
        ensemble: read_ensemble(top, &mut warnings)?,
        clients: match top.get("clients") {
            Some(clients) => clients.int(0, CLIENTS_MAX)?,
            // A scenario with only programs needs no built-in clients.
            None if has_only_programs(top) => 0,
            None => defaults.clients,
        },
        safety_us: top
            .get("duration")
            .map_or(Ok(defaults.safety_us), |v| v.duration_us())?,
        faults: read_faults(top, &mut expect)?,
        ops,
        read_only_clients: top
            .get("read_only_clients")
            .map_or(Ok(Vec::new()), |v| read_clients(&v))?,
        bugs: top
            .get("bugs")
            .map_or(Ok(InjectedBugs::NONE), |v| read_bugs(&v))?,
        ..defaults
    };
    if top.has("zoo_cfg") {
        // The tick from `zoo_cfg` may be long. Raise the default session timeout to at least two
        // ticks, as a real server would.
        plan.session_timeout_ms = plan.session_timeout_ms.max(2 * plan.ensemble.tick_ms);
    }
    field::read_settings(top, SETTINGS, &mut plan)?;
    if let Some(release) = top.optional("release", read_release)? {
        plan.ensemble.rules.release = release;
    }
    plan.deployment.client_ports =
        server::read_ports(top, "client_ports", plan.ensemble.servers())?;
    plan.client_options = client_options::read(top)?;
    let environment = top.get_with_alias("environment", "climate")?;
    if let Some(value) = environment {
        read_environment(value.table("[environment]")?, &mut plan)?;
    }
    validate_read_only_clients(top, &plan)?;
    let workloads = match top.get("workload") {
        None => Vec::new(),
        Some(list) => list
            .list()?
            .iter()
            .map(|v| read_workload(v.table("[[workload]]")?))
            .collect::<Result<_, _>>()?,
    };
    let mut fault_selection = FaultSelection::default();
    // The profile `none` is stored under its former name, `calm`.
    let (random, whole) = match top.get("random") {
        None => (None, false),
        Some(value) => {
            let table = value.table("[random]")?;
            let words: Vec<(&'static str, &'static str)> = zabsim_simulator::PROFILES
                .iter()
                .map(|(name, _)| (*name, *name))
                .chain([("none", "calm")])
                .collect();
            let profile = table.require("profile")?.word(&words)?;
            let whole = table
                .get_with_alias("generate_all", "whole")?
                .map_or(Ok(false), |v| v.bool())?;
            let is_aimed = !whole && aims_faults(profile, &ProgramSpec::outlines(&programs));
            fault_selection = fault_selection::read(&table, (&plan, &programs), is_aimed)?;
            table.finish()?;
            let settings = SETTINGS.iter().map(|setting| setting.key);
            let mut generated = GENERATED_KEYS.iter().copied().chain(settings);
            if whole
                && let Some(conflict) =
                    environment.or_else(|| generated.find_map(|key| top.get(key)))
            {
                return Err(conflict.error(
                    error!("this key cannot be set in a fully generated scenario").hint(
                        "remove it, or \
                 remove `generate_all` (or `whole`) from [random]",
                    ),
                ));
            }
            (Some(profile.to_string()), whole)
        }
    };
    let mut scenario = Scenario {
        plan,
        workloads,
        holds: read_holds(top, &mut expect)?,
        op_claims,
        tree: None,
        warnings,
        is_translated: IsTranslated::default(),
        programs,
        random,
        fault_selection,
        generate_all: whole,
        expect,
        seed: top.optional("seed", Value::seed)?,
        variables: variables::read(top)?,
        accepted: accept::read(top)?,
        strict: top.optional("strict", Value::bool)?,
    };
    if let Some(value) = top.get("expect") {
        expect::read(value.table("[expect]")?, &mut scenario)?;
    }
    Ok(scenario)
}

/// Whether the scenario has programs, and nothing that needs a built-in client.
fn has_only_programs(top: &Table<'_>) -> bool {
    top.has("program") && !["workload", "hold", "op"].iter().any(|key| top.has(key))
}

fn read_ensemble(top: &Table<'_>, warnings: &mut ParserWarnings) -> Result<Ensemble, FormatError> {
    let number =
        |key, default: i64, min, max| top.get(key).map_or(Ok(default), |v| v.int::<i64>(min, max));
    let (defaults, found) = match top.get("zoo_cfg") {
        Some(file) => zoo_cfg::read(tree::without_here(file.str()?).as_ref())
            .map_err(|reason| file.error(reason))?,
        None => (Ensemble::of(3), Vec::new()),
    };
    warnings.0.extend(found);
    // A scenario with only programs may have no servers, because programs can implement their own
    // consensus.
    let voters = number(
        "servers",
        defaults.voters.into(),
        i64::from(!has_only_programs(top)),
        SERVERS_MAX,
    )? as u8;
    let observers = number(
        "observers",
        defaults.observers.into(),
        0,
        SERVERS_MAX - i64::from(voters),
    )? as u8;
    let members = i64::from(voters) + i64::from(observers);
    let joiners = number("joiners", 0, 0, SERVERS_MAX - members)? as u8;
    let voter = |value: &Value<'_>| -> Result<ServerId, FormatError> {
        let text = value.str()?;
        text.strip_prefix('s')
            .and_then(|n| n.parse().ok())
            .filter(|n| (1..=voters).contains(n))
            .map(ServerId)
            .ok_or_else(|| {
                value.error(format!(
                    "invalid voter \"{text}\"; allowed: s1 to s{voters}"
                ))
            })
    };
    // The groups and weights from a `zoo_cfg` apply only if the scenario keeps its number of
    // voters.
    let has_same_voters = voters == defaults.voters;
    let groups = match top.get("groups") {
        None if has_same_voters => defaults.groups.clone(),
        None => Vec::new(),
        Some(value) => value
            .list()?
            .iter()
            .map(|group| group.list()?.iter().map(&voter).collect())
            .collect::<Result<Vec<Vec<_>>, _>>()?,
    };
    let mut weights = BTreeMap::new();
    if has_same_voters && !top.has("weights") {
        weights.clone_from(&defaults.weights);
    }
    if let Some(value) = top.get("weights") {
        for pair in value.list()? {
            match pair.list()?.as_slice() {
                [server, weight] => weights.insert(voter(server)?, weight.int(0, 1_000)?),
                _ => {
                    return Err(pair.error(
                        error!("invalid weight")
                            .hint("use a server and a number, as in [\"s1\", 2]"),
                    ));
                }
            };
        }
    }
    Ok(Ensemble {
        voters,
        observers,
        joiners,
        groups,
        weights,
        real_servers: server::read(top, (voters + observers + joiners).into())?,
        ..defaults
    })
}

/// Reads the ZooKeeper release that the built-in servers follow.
fn read_release(value: &Value<'_>) -> Result<Release, FormatError> {
    let version = value.str()?;
    let is_known =
        |release: &Release| *release >= Release::BASELINE && !release.is_newer_than_known();
    Release::parse(version).filter(is_known).ok_or_else(|| {
        let (oldest, latest) = (Release::BASELINE, Release::LATEST);
        value.error(
            error!(
                "the built-in servers cannot follow ZooKeeper {}",
                quoted(version)
            )
            .hint(format!(
                "use a release from {oldest} to {latest}, or run real servers"
            )),
        )
    })
}

fn read_environment(table: Table<'_>, plan: &mut Plan) -> Result<(), FormatError> {
    field::read_settings(&table, ENVIRONMENT, plan)?;
    if let Some(link) = table.get("client_link")
        && plan.environment.client_link_us.0 < 1_000
    {
        return Err(link.error(
            "`client_link` must be at least \"1ms\", the resolution of the client runtime's clock",
        ));
    }
    table.finish()
}

/// Reads a list of 1-based client numbers.
fn read_clients(value: &Value<'_>) -> Result<Vec<u32>, FormatError> {
    let list = value.list()?;
    list.iter().map(|v| v.int(1, CLIENTS_MAX)).collect()
}

fn read_bugs(value: &Value<'_>) -> Result<InjectedBugs, FormatError> {
    let mut bugs = InjectedBugs::NONE;
    for name in value.list()? {
        bugs = bugs.with(bug_named(name.str()?).map_err(|reason| name.error(reason))?);
    }
    Ok(bugs)
}

/// Looks up a bug by its ID or alias. The error suggests similar names.
pub fn bug_named(name: &str) -> Result<Bug, Error> {
    let unknown = || {
        let entries = Bug::ALL.iter().map(|bug| bug.entry());
        let hint = did_you_mean(name, entries.flat_map(|entry| [entry.id, entry.alias]));
        error!("unknown bug `{name}`{hint}").hint("run `zabsim list bugs`")
    };
    Bug::by_name(name).ok_or_else(unknown)
}

/// Validates `read_only_clients`, the clients that accept a read-only server.
fn validate_read_only_clients(top: &Table<'_>, plan: &Plan) -> Result<(), FormatError> {
    let Some(value) = top.get("read_only_clients") else {
        return Ok(());
    };
    if !plan.ensemble.read_only_mode {
        let reason = "`read_only_clients` needs `read_only_mode = true`";
        return Err(value.error(reason));
    }
    match plan.read_only_clients.iter().find(|c| **c > plan.clients) {
        Some(client) => Err(value.error(format!(
            "`read_only_clients` names client {client}; there are {} clients, numbered from 1",
            plan.clients
        ))),
        None => Ok(()),
    }
}

fn read_workload(table: Table<'_>) -> Result<Workload, FormatError> {
    let kinds: Vec<(&'static str, WorkloadKind)> = WorkloadKind::ALL
        .iter()
        .map(|kind| (kind.name(), *kind))
        .collect();
    let clients = table
        .get("clients")
        .map_or(Ok(Vec::new()), |v| read_clients(&v))?;
    let defaults = Workload::of(table.require("kind")?.word(&kinds)?);
    let (think, every) = (table.get("think"), table.get("every"));
    if let (Some(_), Some(every)) = (&think, &every) {
        return Err(every.error("`think` and `every` cannot be used together"));
    }
    let pause = think.as_ref().or(every.as_ref());
    let workload = Workload {
        kind: defaults.kind,
        keys: table
            .get("keys")
            .map_or(Ok(defaults.keys), |v| v.int(1, 10_000))?,
        clients,
        think_us: pause.map_or(Ok(defaults.think_us), |v| v.range_us())?,
        is_open: every.is_some(),
        hold_us: table
            .get("hold")
            .map_or(Ok(defaults.hold_us), |v| v.range_us())?,
        sync: table.get("sync").map_or(Ok(defaults.sync), |v| {
            v.word(&[("leader", SyncMode::Leader), ("quorum", SyncMode::Quorum)])
        })?,
        ops: match table.get("ops") {
            None => Vec::new(),
            Some(list) => {
                let kind = |v: &Value<'_>| v.word(MIXED);
                list.list()?.iter().map(kind).collect::<Result<_, _>>()?
            }
        },
    };
    if workload.kind != WorkloadKind::Mixed
        && let Some(ops) = table.get("ops")
    {
        return Err(ops.error("`ops` applies only to a workload of kind `mixed`"));
    }
    table.finish()?;
    Ok(workload)
}

/// Reads the `[[hold]]` tables, and stores their `expect` keys in `expect`.
fn read_holds(top: &Table<'_>, expect: &mut Expect) -> Result<Vec<Hold>, FormatError> {
    let mut holds = Vec::new();
    for value in optional_list(top, "hold")? {
        let table = value.table("[[hold]]")?;
        let words = Recipe::ALL.map(Recipe::word);
        let given: Vec<&str> = words.into_iter().filter(|word| table.has(word)).collect();
        let [recipe] = given[..] else {
            return Err(table.exactly_one_error("[[hold]]", &given, "recipe", &words));
        };
        let recipe = Recipe::ALL.into_iter().find(|known| known.word() == recipe);
        let recipe = recipe.expect("the key names a recipe");
        let path = table.require(recipe.word())?;
        let text = path.str()?;
        if recipe == Recipe::Claim {
            claims::name(&path)?;
        } else if !text.starts_with('/') || text.len() < 2 || text.ends_with('/') {
            return Err(path.error(
                error!("invalid lock or election path")
                    .hint("use an absolute path, such as \"/locks/l0\""),
            ));
        }
        holds.push(Hold {
            client: table.require("client")?.int(1, CLIENTS_MAX)?,
            at_us: table.require("at")?.duration_us()?,
            recipe,
            path: path.str()?.to_string(),
            for_us: table.require("for")?.duration_us()?,
        });
        if let Some(allowed) = expect::read_hold(&table)? {
            expect.holds.insert(holds.len() - 1, allowed);
        }
        table.finish()?;
    }
    Ok(holds)
}

/// Reads the `[[fault]]` tables, and stores their `expect` keys in `expect`.
fn read_faults(top: &Table<'_>, expect: &mut Expect) -> Result<Vec<Fault>, FormatError> {
    let Some(list) = top.get("fault") else {
        return Ok(Vec::new());
    };
    let mut faults: Vec<Fault> = Vec::new();
    let mut labels = BTreeSet::new();
    for (index, value) in list.list()?.iter().enumerate() {
        let table = value.table("[[fault]]")?;
        let fault = fault::read(&table, format!("fault-{}", index + 1))?;
        if labels.contains(&fault.label) {
            let reason = format!("two faults have the label \"{}\"", fault.label);
            let label = table.get("label");
            return Err(label.map_or_else(|| table.error(&*reason), |label| label.error(&*reason)));
        }
        if let Some(label) = fault.trigger.predecessor()
            && !labels.contains(label)
        {
            return Err(trigger::after(&table)?.error(format!(
                "`after` refers to \"{label}\", but no fault before this one has that label"
            )));
        }
        if let Some(outcome) = expect::read_fault(&table)? {
            expect.faults.insert(fault.label.clone(), outcome);
        }
        table.finish()?;
        labels.insert(fault.label.clone());
        faults.push(fault);
    }
    Ok(faults)
}

/// Reads the `[[op]]` tables, and stores their `expect` keys in `expect`. Returns the operations,
/// and the claim keys of each operation that has some, by index.
fn read_ops(
    top: &Table<'_>,
    expect: &mut Expect,
) -> Result<(Vec<ScriptedOp>, BTreeMap<usize, ClaimKeys>), FormatError> {
    let (mut ops, mut op_claims) = (Vec::new(), BTreeMap::new());
    for value in optional_list(top, "op")? {
        let table = value.table("[[op]]")?;
        let scripted = ScriptedOp {
            client: table.require("client")?.int(1, CLIENTS_MAX)?,
            at: trigger::read(&table)?,
            op: op::read(table.require("do")?.table("`do`")?)?,
        };
        let allowed = table.get("expect");
        let allowed = allowed
            .map(|v| outcome::read(&v, &scripted.op))
            .transpose()?;
        expect.outcomes.push(allowed.unwrap_or_default());
        let claim = claims::read(&table, &scripted.op)?;
        if claim != ClaimKeys::default() {
            op_claims.insert(ops.len(), claim);
        }
        table.finish()?;
        ops.push(scripted);
    }
    Ok((ops, op_claims))
}

#[cfg(test)]
mod tests;
