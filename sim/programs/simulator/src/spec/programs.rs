//! The description and validation of a run's unmodified programs. Each copy of a program runs on
//! its own simulated machine, a *host*. A program can make *claims*: statements in its output that
//! it holds a resource, such as a lock or leadership.

use super::host_options::{HostOptions, ProgramKind, RestartPolicy};
use super::patterns::PatternBudget;
use super::properties::{validate_claim, validate_host};
use regex::Regex;
use zabsim_collections::Lookup;
use zabsim_engine::spec::host_target::HostTarget;
use zabsim_engine::spec::process::ProcessSettings;
use zabsim_engine::spec::{
    Action, Fault, Lapse, PodChange, ProgramOutline, RequiredHolder, Target,
};
use zabsim_properties::Expectation;
use zabsim_types::text::quoted;
use zabsim_types::{Error, error};

/// Maximum number of copies of one program.
pub const COPIES_MAX: u32 = 50;

/// Maximum length of a program's name, which is also its hostname.
const NAME_MAX: usize = 50;

/// An unmodified program: a `[[program]]` entry of a scenario.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProgramSpec {
    /// The program's name, which is also the prefix of its copies' names.
    pub name: String,
    /// The command and its arguments, with placeholders such as `{servers}`.
    pub run: Vec<String>,
    /// Number of copies to start.
    pub copies: u32,
    /// Additional environment variables. Values can contain the same placeholders as `run`.
    pub environment: Vec<(String, String)>,
    /// Delay before a restart after a failure, in microseconds. With `None`, a failure fails the
    /// run.
    pub restart_us: Option<u64>,
    /// The rules that derive claims from the program's output.
    pub claims: Vec<ClaimSpec>,
    /// The settings of the program's hosts.
    pub host: HostOptions,
}

impl ProgramSpec {
    /// Checks that `name` is a valid program name, and returns the reason if it is not.
    pub fn check_name(name: &str) -> Result<(), Error> {
        let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
        let is_host = name.starts_with(is_plain)
            && name.ends_with(is_plain)
            && name.chars().all(|letter| is_plain(letter) || letter == '-');
        if !is_host || name.len() > NAME_MAX {
            return Err(error!(
                "it must be a hostname of at most {NAME_MAX} lowercase letters, digits and hyphens, such as \"scheduler\""
            ));
        }
        // Names such as `s1` and `c1` are reserved for servers and clients.
        let rest = name.trim_start_matches(|letter: char| letter.is_ascii_lowercase());
        let is_reserved = name.len() - rest.len() <= 1 && rest.chars().all(|c| c.is_ascii_digit());
        match is_reserved || ["fault", "script"].contains(&name) {
            true => {
                let reason = "that name is reserved; use a longer one, such as \"scheduler\"";
                Err(reason.to_string().into())
            }
            false => Ok(()),
        }
    }

    /// Replaces the settings of the program's hosts. A check command is always protected.
    pub fn set_host(&mut self, mut host: HostOptions) {
        host.protected |= host.kind == Some(ProgramKind::Check);
        self.host = host;
    }

    /// Returns the settings of the copy with this one-based number, followed by those after an
    /// upgrade if there is one.
    pub fn versions(&self, copy: u32) -> Vec<ProcessSettings> {
        let base = ProcessSettings {
            run: Some(self.run.clone()),
            environment: self.environment.clone(),
            files: self.host.files.clone(),
            volumes: self.host.volumes.clone(),
            user: self.host.user.map(|id| id.to_string()),
            ..ProcessSettings::default()
        };
        self.host.layers.versions(base, copy)
    }

    /// Whether the program starts only when a rollout adds it, or when the final state is checked.
    pub(crate) fn starts_late(&self) -> bool {
        self.host.kind == Some(ProgramKind::Check)
            || self.host.layers.common.pod_change() == Some(&PodChange::Adds)
    }

    /// For each copy of each program, returns the index of the copy whose machine it runs on.
    pub fn machines(programs: &[ProgramSpec]) -> Vec<usize> {
        let machines = programs.iter().flat_map(|program| {
            let owner = program.host.shared_with.as_ref().unwrap_or(&program.name);
            let earlier = programs
                .iter()
                .take_while(|it| it.name != *owner || it.copies != program.copies);
            (earlier.map(|it| it.copies as usize).sum()..).take(program.copies as usize)
        });
        machines.collect()
    }

    /// Whether `name` is the name of the program or of one of its copies.
    pub fn matches_name(&self, name: &str) -> bool {
        name == self.name
            || name.starts_with(&self.name) && self.names().iter().any(|copy| copy == name)
    }

    /// Returns the name of each copy.
    pub fn names(&self) -> Vec<String> {
        match self.copies {
            1 => vec![self.name.clone()],
            copies => (1..=copies)
                .map(|copy| format!("{}-{copy}", self.name))
                .collect(),
        }
    }

    /// Whether the program is restarted after any failure.
    pub(crate) fn restarts_after_failure(&self) -> bool {
        let policy = self.host.restart_on;
        self.restart_us.is_some()
            && matches!(policy, RestartPolicy::Failure | RestartPolicy::Always)
    }

    /// Returns the outline of each program.
    pub fn outlines(programs: &[ProgramSpec]) -> Vec<ProgramOutline> {
        Vec::from_iter(programs.iter().map(|program| ProgramOutline {
            name: program.name.clone(),
            copies: program.names(),
            is_protected: program.host.protected,
            restarts: program.restarts_after_failure(),
        }))
    }

    /// Returns the names of all copies of all programs, in order.
    pub fn all_names(programs: &[ProgramSpec]) -> Vec<String> {
        programs.iter().flat_map(ProgramSpec::names).collect()
    }

    /// Returns the resources that must have a holder once all faults have ended. A claim requires
    /// that by setting `within`, the time limit for finding a holder.
    pub fn held(&self) -> impl Iterator<Item = RequiredHolder> {
        self.claims.iter().filter_map(|claim| {
            Some(RequiredHolder {
                what: claim.what.clone()?,
                within_us: claim.within_us?,
            })
        })
    }

    /// Whether one of the program's rules can claim the resource `what`.
    pub fn may_claim(&self, what: &str) -> bool {
        let mut claims = self.claims.iter();
        claims.any(|claim| claim.what.as_deref().is_none_or(|held| held == what))
    }
}

/// The name of the capture group that identifies the claimed resource.
pub const WHAT: &str = "what";

/// A rule that turns output lines into claims: one entry in the `claims` of a `[[program]]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClaimSpec {
    /// The claimed resource, or `None` to take it from the patterns' `what` group.
    pub what: Option<String>,
    /// A regular expression for lines that start the claim.
    pub from: String,
    /// A regular expression for lines that release the claim. It takes precedence over `from`. With
    /// `None`, no line releases the claim.
    pub until: Option<String>,
    /// The condition that ends the claim without a matching line, if any.
    pub lapse: Option<Lapse>,
    /// Time allowed for the program to notice that it lost the claim, in microseconds. `None` means
    /// the default.
    pub grace_us: Option<u64>,
    /// How long the resource may have no holder after all faults end, in microseconds. `None` means
    /// no limit.
    pub within_us: Option<u64>,
}

/// Compiles a pattern. Panics if it is invalid, so the user's patterns must first pass
/// `PatternBudget::admit`.
pub(crate) fn regex(pattern: &str) -> Regex {
    super::patterns::compiled(pattern).expect("the pattern was validated")
}

/// A program's settings are inconsistent.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{message}")]
#[non_exhaustive]
pub struct InvalidProgram {
    /// The program's index in the list.
    pub index: usize,
    /// The scenario key of the invalid setting.
    pub key: &'static str,
    /// The problem, with a hint.
    pub message: Error,
}

/// Checks the programs' host options and their start order.
///
/// # Errors
/// The first problem that was found.
pub fn validate_programs(programs: &[ProgramSpec]) -> Result<(), InvalidProgram> {
    let indexes: Lookup<&str, usize> = programs
        .iter()
        .map(|program| program.name.as_str())
        .zip(0..)
        .collect();
    let mut dependencies = Vec::new();
    let mut budget = PatternBudget::default();
    let is_check = |program: &ProgramSpec| program.host.kind == Some(ProgramKind::Check);
    let checks: Vec<bool> = programs.iter().map(is_check).collect();
    for (index, program) in programs.iter().enumerate() {
        let invalid = |key, message| InvalidProgram {
            index,
            key,
            message,
        };
        let host = &program.host;
        for copy in host.layers.copies.keys().chain([&1, &program.copies]) {
            ProcessSettings::validate(&program.versions(*copy))
                .map_err(|(key, message)| invalid(key, message))?;
        }
        if let Some(name) = &host.shared_with {
            let owner = indexes.get(name.as_str()).map(|index| &programs[*index]);
            let owner =
                owner.ok_or_else(|| invalid("host", unknown_program_message(name, programs)))?;
            let is_alike = owner.copies == program.copies && owner.host.protected == host.protected;
            if !is_alike || owner.host.shared_with.is_some() {
                let hint = match checks[index] {
                    true => "a check command is protected, so remove its `host`",
                    false => {
                        "name a program without `host`, and with the same `copies` and `protected`"
                    }
                };
                return Err(invalid(
                    "host",
                    error!("cannot share the hosts of {name}").hint(hint),
                ));
            }
        }
        if host.restart_on != RestartPolicy::Failure && program.restart_us.is_none() {
            let message =
                error!("`restart_on` requires a restart delay").hint("add restart = \"1s\"");
            return Err(invalid("restart_on", message));
        }
        if !host.deliberate_exits.is_empty() && program.restart_us.is_none() {
            let message =
                error!("`deliberate_exits` requires a restart delay").hint("add restart = \"1s\"");
            return Err(invalid("deliberate_exits", message));
        }
        let repeats = matches!(
            host.restart_on,
            RestartPolicy::Always | RestartPolicy::Success
        );
        if repeats && matches!(host.kind, Some(ProgramKind::Job | ProgramKind::Check)) {
            let message = error!("a job that restarts after success never finishes")
                .hint("remove `restart_on`");
            return Err(invalid("restart_on", message));
        }
        validate_host(host, &mut budget).map_err(|(key, message)| invalid(key, message))?;
        for (claim, options) in program.claims.iter().zip(&host.claims) {
            validate_claim(options, &claim.from, claim.until.is_some(), &mut budget)
                .map_err(|message| invalid("claims", message))?;
        }
        for expectation in &host.expectations {
            if let Expectation::Items {
                processed_by: Some(name),
                ..
            } = expectation
                && !indexes.contains_key(name.as_str())
            {
                return Err(invalid("expect", unknown_program_message(name, programs)));
            }
        }
        let find = |name: &String| {
            let found = indexes.get(name.as_str()).copied();
            if found.is_some_and(|index| checks[index]) {
                return Err(invalid(
                    "after",
                    error!("{name} is a check, which starts last").hint("remove it from `after`"),
                ));
            }
            found.ok_or_else(|| invalid("after", unknown_program_message(name, programs)))
        };
        dependencies.push(host.after.iter().map(find).collect::<Result<Vec<_>, _>>()?);
    }
    match first_blocked(&dependencies) {
        None => Ok(()),
        Some(index) => Err(InvalidProgram {
            index,
            key: "after",
            message: error!(
                "{} can never start, because `after` forms a cycle",
                programs[index].name
            )
            .hint("remove a dependency"),
        }),
    }
}

/// Returns the first node that is in a cycle or depends on one, or `None` if the graph is acyclic.
/// `dependencies` lists the nodes that each node depends on.
fn first_blocked(dependencies: &[Vec<usize>]) -> Option<usize> {
    let mut dependents = vec![Vec::new(); dependencies.len()];
    for (node, needs) in dependencies.iter().enumerate() {
        needs.iter().for_each(|need| dependents[*need].push(node));
    }
    let mut missing: Vec<usize> = dependencies.iter().map(Vec::len).collect();
    let mut free: Vec<usize> = (0..missing.len())
        .filter(|node| missing[*node] == 0)
        .collect();
    while let Some(node) = free.pop() {
        for &dependent in &dependents[node] {
            missing[dependent] -= 1;
            free.extend((missing[dependent] == 0).then_some(dependent));
        }
    }
    missing.iter().position(|count| *count > 0)
}

fn unknown_program_message(name: &str, programs: &[ProgramSpec]) -> Error {
    let known: Vec<&str> = programs.iter().map(|program| &*program.name).collect();
    let hint = match known.is_empty() {
        true => "add a [[program]]".to_string(),
        false => format!("the programs are {}", known.join(", ")),
    };
    error!("unknown program {}", quoted(name)).hint(hint)
}

/// A fault names a host that it can never affect.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
#[non_exhaustive]
pub struct InvalidTarget(Error);

/// Checks the hosts that a fault's action and trigger name, like [`validate_host_targets`].
///
/// # Errors
/// The first problem that was found.
pub fn validate_fault_hosts(
    fault: &Fault,
    programs: &[ProgramSpec],
    has_clients: bool,
) -> Result<(), InvalidTarget> {
    if let Some(filter) = fault.trigger.clone().program_filter_mut() {
        // A trigger may name any host that a network fault may name.
        let (between, and) = (filter.clone(), Target::All);
        validate_host_targets(&Action::Stall { between, and }, programs, false)?;
    }
    validate_host_targets(&fault.action, programs, has_clients)
}

/// Checks that the hosts which `action` names exist and are not protected from it. `has_clients` is
/// whether there are built-in clients, which can hold anything.
///
/// # Errors
/// The first problem that was found.
pub fn validate_host_targets(
    action: &Action,
    programs: &[ProgramSpec],
    has_clients: bool,
) -> Result<(), InvalidTarget> {
    let targets = action.named_hosts();
    let mut affects_machine = action.machine_target().is_some();
    if let Action::Program { fault, .. } = action {
        affects_machine = fault.affects_machine();
    }
    let problem = |target: &HostTarget| match target {
        HostTarget::Program(name) | HostTarget::AnyCopy(name) => {
            match programs.iter().find(|program| program.matches_name(name)) {
                None => Some(unknown_program_message(name, programs)),
                Some(program)
                    if action.upgrades().is_some() && program.host.layers.upgrade.is_none() =>
                {
                    Some(
                        error!("{name} has no second version")
                            .hint("add `upgrade` to its [[program]]"),
                    )
                }
                Some(program) => (affects_machine && program.host.protected).then(|| {
                    error!("{name} is protected").hint("use a network fault, or remove `protected`")
                }),
            }
        }
        HostTarget::Holder(_) if has_clients && action.applies_to_clients() => None,
        HostTarget::Holder(what) if !programs.iter().any(|program| program.may_claim(what)) => {
            Some(error!("no program claims {}", quoted(what)).hint("add it to `claims`"))
        }
        HostTarget::Programs if programs.is_empty() => {
            Some(error!("there are no programs").hint("add a [[program]]"))
        }
        _ => None,
    };
    targets
        .iter()
        .find_map(problem)
        .map(InvalidTarget)
        .map_or(Ok(()), Err)
}

/// Whether the user has declared a claim for one of `programs`. A run in which it is never held
/// needs no advice to add one. A test framework adds a rule to every program, which does not count.
pub fn declares_claims(programs: &[ProgramSpec]) -> bool {
    let declares =
        |it: &ProgramSpec| (0..it.claims.len()).any(|rule| !it.host.claim(rule).framework);
    programs.iter().any(declares)
}

#[cfg(test)]
mod tests {
    use super::regex;
    use proptest::prelude::*;
    use zabsim_engine::spec::lines::without_escapes;

    /// The grammar of ECMA-48's control sequences, control strings and short sequences.
    const ESCAPES: &str = concat!(
        r"(?:\x1b\[|\x9b)[0-?]*[ -/]*[@-~]",
        r"|\x1b[\]PX^_][^\x07\x1b]*(?:\x07|\x1b\\)",
        r"|\x1b[ -/]*[0-~]|[\x0e\x0f]",
        r"|^\x{feff}",
    );

    proptest! {
        #[test]
        fn escape_sequences_are_removed_as_their_grammar_specifies(
            line in r"(\x1b|\x1b\[|\x1b\]|\x1b\\|[\x07\x0e\x9b\x{feff}é1; (mP\n]){0,16}"
        ) {
            prop_assert_eq!(without_escapes(&line), regex(ESCAPES).replace_all(&line, ""));
        }
    }
}
