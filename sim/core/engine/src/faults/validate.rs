//! Validates a plan before it runs, rejecting errors such as a nonexistent server, an unknown
//! packet type or an empty group. Each message names the fault, the value found and the allowed
//! values.

mod actions;
mod configuration;
mod rules;

pub use rules::SERVERS_MAX;

use super::aimed::check_site;
use super::pattern::{DISK_OPS, FILE_PREFIXES, MESSAGES, NOTES, PROGRAM_DISK_OPS};
use crate::spec::fields::Field;
use crate::spec::limits::FLAP_CYCLES_MAX;
use crate::spec::{Action, EventPattern, Fault, HostTarget, Plan, Target, Trigger};
use configuration::{check_ensemble, check_environment, check_settings};
use rules::{AllowedTargets, CheckResult, Scope, check_range, require};
use zabsim_collections::Lookup;
use zabsim_types::{Error, error};

/// A validation error and its location in the plan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Invalid {
    /// The invalid fault or operation, or `None` if the error is in the plan's settings.
    pub entry: Option<PlanEntry>,
    /// The error message. It names the fault or operation, the value found and the allowed values.
    pub message: Error,
}

/// Identifies a part of a fault or scripted operation in a plan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlanEntry {
    /// An index into [`Plan::faults`], and the invalid part.
    Fault(usize, Part),
    /// An index into [`Plan::ops`], and the invalid part.
    Op(usize, Part),
}

/// A part of a fault or scripted operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Part {
    /// The fault's label.
    Label,
    /// The trigger of the fault or operation.
    Trigger,
    /// The fault's action.
    Action,
    /// The fault's duration.
    Lasts,
    /// The operation's client.
    Client,
}

/// Returns a function that attaches `part` to an error message.
fn in_part(part: Part) -> impl Fn(Error) -> (Part, Error) {
    move |problem| (part, problem)
}

/// Checks that a plan can run, and returns a message for the first error.
pub fn validate(plan: &Plan) -> Result<(), Error> {
    validate_entries(plan).map_err(|invalid| invalid.message)
}

/// Checks that a plan can run, and returns the first error with its location.
pub fn validate_entries(plan: &Plan) -> Result<(), Invalid> {
    let plan_error = |message| Invalid {
        entry: None,
        message,
    };
    // A plan without servers or simulated clients is valid, because its programs may implement
    // their own consensus.
    if plan.ensemble.servers() > 0 || plan.clients > 0 || plan.ensemble.real_servers.is_some() {
        check_ensemble(&plan.ensemble).map_err(plan_error)?;
    }
    check_settings(plan).map_err(plan_error)?;
    check_environment(&plan.environment).map_err(plan_error)?;
    // By default, servers grant no timeout below two ticks. A client that assumes a shorter
    // timeout times out on every connection.
    let min_ms = plan.ensemble.tick_ms.saturating_mul(2);
    let (granted_min_ms, _) = plan.ensemble.session_timeouts_ms();
    if plan.clients > 0 && plan.session_timeout_ms < min_ms.min(granted_min_ms) {
        return Err(plan_error(error!(
            "the session timeout is {} ms, but the minimum is two ticks ({min_ms} ms)",
            plan.session_timeout_ms
        )));
    }
    let named = &plan.read_only_clients;
    if !named.is_empty() && !plan.ensemble.read_only_mode {
        let problem = error!("read-only clients require servers with read-only mode")
            .hint("set `read_only_mode = true`");
        return Err(plan_error(problem));
    }
    if let Some(client) = named.iter().find(|c| !(1..=plan.clients).contains(*c)) {
        return Err(plan_error(error!(
            "read-only client {client} does not exist; there are {} clients, numbered from 1",
            plan.clients
        )));
    }
    let fault_error = |index, part, message| Invalid {
        entry: Some(PlanEntry::Fault(index, part)),
        message,
    };
    let labels = index_labels(&plan.faults)
        .map_err(|(index, problem)| fault_error(index, Part::Label, problem))?;
    let scope = Scope {
        plan,
        clients: plan.clients,
        labels: &labels,
    };
    for (index, fault) in plan.faults.iter().enumerate() {
        // A test creates its clients during the run, and only scripts may name them.
        let clients = match plan.has_test_clients && !fault.generated {
            true => u32::MAX,
            false => scope.clients,
        };
        (Scope { clients, ..scope })
            .check_fault(fault)
            .map_err(|(part, problem)| {
                fault_error(index, part, error!("fault `{}`: {problem}", fault.label))
            })?;
    }
    check_no_cycles(&plan.faults, &labels)
        .map_err(|(index, problem)| fault_error(index, Part::Trigger, problem))?;
    check_flap_cycles(plan)
        .map_err(|(index, problem)| fault_error(index, Part::Action, problem))?;
    for (index, op) in plan.ops.iter().enumerate() {
        scope
            .check_client(op.client)
            .map_err(in_part(Part::Client))
            .and_then(|()| {
                scope
                    .check_operation_trigger(&op.at)
                    .map_err(in_part(Part::Trigger))
            })
            .map_err(|(part, problem)| Invalid {
                entry: Some(PlanEntry::Op(index, part)),
                message: Error::from(format!("operation {}: {problem}", index + 1)),
            })?;
    }
    Ok(())
}

/// Validates a fault that is injected during a run that currently has `clients` clients.
pub fn validate_command(
    plan: &Plan,
    clients: u32,
    action: &Action,
    lasts_us: Option<u64>,
) -> Result<(), Error> {
    let scope = Scope {
        plan,
        clients,
        labels: &Lookup::new(),
    };
    let fault = Fault {
        label: "command".into(),
        trigger: Trigger::At(zabsim_types::Time(0)),
        action: action.clone(),
        lasts_us,
        generated: false,
        aim: None,
    };
    scope.check_fault(&fault).map_err(|(_, problem)| problem)
}

fn check_one_of(what: &str, found: &str, allowed: &[&str]) -> CheckResult {
    require(allowed.contains(&found), || {
        error!("unknown {what} `{found}`").hint(format!("use one of {}", allowed.join(", ")))
    })
}

/// Maps labels to fault indexes. Fails with the index of an empty or duplicate label.
fn index_labels(faults: &[Fault]) -> Result<Lookup<&str, usize>, (usize, Error)> {
    let mut labels = Lookup::new();
    for (index, fault) in faults.iter().enumerate() {
        if fault.label.is_empty() {
            return Err((
                index,
                Error::from(format!("fault {} has an empty label", index + 1)),
            ));
        }
        if labels.insert(fault.label.as_str(), index).is_some() {
            let problem = format!("two faults have the label `{}`", fault.label);
            return Err((index, problem.into()));
        }
    }
    Ok(labels)
}

/// Rejects triggers that wait for each other. Fails with the index of a fault in the cycle.
fn check_no_cycles(faults: &[Fault], labels: &Lookup<&str, usize>) -> Result<(), (usize, Error)> {
    // Each walk follows the chain of triggers from one fault, `start`. This records which walk
    // visited each fault, so that no fault is visited twice.
    let mut visited_from = vec![None; faults.len()];
    for start in 0..faults.len() {
        let mut next = Some(start);
        while let Some(index) = next {
            match visited_from[index] {
                None => visited_from[index] = Some(start),
                Some(walk) if walk == start => {
                    let label = &faults[index].label;
                    return Err((index, error!("fault `{label}` waits for itself")));
                }
                Some(_) => break,
            }
            next = faults[index]
                .trigger
                .predecessor()
                .map(|label| labels[label]);
        }
    }
    Ok(())
}

/// Rejects flapping links that would go down and up so many times that the run would not finish.
/// Fails with the index of the fault that exceeds the limit.
fn check_flap_cycles(plan: &Plan) -> Result<(), (usize, Error)> {
    let mut cycles = 0u64;
    for (index, fault) in plan.faults.iter().enumerate() {
        let Action::Flap { down_us, up_us, .. } = fault.action else {
            continue;
        };
        let remaining_us = match fault.trigger {
            Trigger::At(at) => plan.safety_us - at.0,
            _ => plan.safety_us,
        };
        let lasts_us = fault.lasts_us.unwrap_or(u64::MAX).min(remaining_us);
        cycles = cycles.saturating_add(lasts_us / down_us.saturating_add(up_us));
        if cycles > FLAP_CYCLES_MAX {
            let label = &fault.label;
            return Err((
                index,
                error!(
                    "fault `{label}`: links would flap {cycles} times, and the limit is \
                     {FLAP_CYCLES_MAX}"
                )
                .hint("increase `down` and `up`, or set a shorter `for`"),
            ));
        }
    }
    Ok(())
}

impl Scope<'_> {
    fn check_fault(&self, fault: &Fault) -> Result<(), (Part, Error)> {
        self.check_trigger(&fault.trigger)
            .map_err(in_part(Part::Trigger))?;
        // Decide whether the fault may use the targets `Sender` and `Receiver`. Every event has a
        // sender, which may be just the server where it occurred. Only messages and notes (server
        // events) can have a receiver.
        let (sender, receiver) = match &fault.trigger {
            Trigger::On { event, .. } => (
                true,
                !matches!(
                    event,
                    EventPattern::Disk { .. }
                        | EventPattern::Site { .. }
                        | EventPattern::Reply { .. }
                        | EventPattern::Notified { .. }
                ),
            ),
            _ => (false, false),
        };
        let context = AllowedTargets {
            sender,
            receiver,
            rest: false,
            programs: true,
            is_sender_a_program: self.waits_for_programs(&fault.trigger),
        };
        self.check_action(&fault.action, context)
            .map_err(in_part(Part::Action))?;
        Self::check_duration(fault).map_err(in_part(Part::Lasts))
    }

    fn check_duration(fault: &Fault) -> CheckResult {
        match fault.lasts_us {
            None => Ok(()),
            Some(0) => Err("`for` must be greater than zero".into()),
            Some(_) => require(fault.action.lasts(), || {
                error!(
                    "`{}` is instantaneous and cannot have a duration",
                    fault.action.kind()
                )
                .hint("remove `for`")
            }),
        }
    }

    fn check_trigger(&self, trigger: &Trigger) -> CheckResult {
        match trigger {
            Trigger::At(at) => require(at.0 <= self.plan.safety_us, || {
                let end = zabsim_types::Time(self.plan.safety_us);
                error!("it is scheduled at {at}, but fault injection ends at {end}")
                    .hint("schedule it earlier, or increase `duration`")
            }),
            Trigger::After { label, .. } => self.check_label(label),
            Trigger::On {
                event, nth, after, ..
            } => {
                require(*nth > 0, || "`nth` must be at least 1")?;
                after
                    .as_deref()
                    .map_or(Ok(()), |label| self.check_label(label))?;
                match event {
                    EventPattern::Disk { op, at, .. } if self.waits_for_programs(trigger) => {
                        check_one_of("disk operation of a program", op, PROGRAM_DISK_OPS)?;
                        self.check_program_filter(at.as_ref())
                    }
                    _ => self.check_pattern(event),
                }
            }
        }
    }

    fn check_operation_trigger(&self, trigger: &Trigger) -> CheckResult {
        require(!self.waits_for_programs(trigger), || {
            error!("an operation cannot wait for a program").hint("wait for a `mark` that does")
        })?;
        self.check_trigger(trigger)
    }

    fn waits_for_programs(&self, trigger: &Trigger) -> bool {
        trigger.waits_for_programs(self.plan.ensemble.servers() > 0)
    }

    /// Checks the `server` filter of a trigger that waits for programs.
    fn check_program_filter(&self, filter: Option<&Target>) -> CheckResult {
        let is_valid = |it: &Target| it.is_programs() || *it == Target::All;
        require(filter.is_none_or(is_valid), || {
            error!("`server` selects servers, but the trigger waits for programs")
                .hint("name only programs, or only servers")
        })
    }

    fn check_label(&self, label: &str) -> CheckResult {
        require(self.labels.contains_key(label), || {
            let labels: Vec<&str> = self.labels.in_order().map(|(label, _)| *label).collect();
            error!("no fault has the label `{label}`")
                .hint(format!("the labels are {}", labels.join(", ")))
        })
    }

    fn check_pattern(&self, pattern: &EventPattern) -> CheckResult {
        let without_event = AllowedTargets {
            sender: false,
            receiver: false,
            rest: false,
            programs: false,
            is_sender_a_program: false,
        };
        let check_filter = |target: &Option<Target>| {
            target
                .as_ref()
                .map_or(Ok(()), |target| self.check_target(target, without_event))
        };
        match pattern {
            EventPattern::Send { message, from, to }
            | EventPattern::Receive { message, from, to } => {
                check_one_of("packet type", message, MESSAGES)?;
                check_filter(from)?;
                check_filter(to)
            }
            EventPattern::Disk { op, file, at } => {
                check_one_of("disk operation", op, DISK_OPS)?;
                file.as_deref().map_or(Ok(()), check_file_prefix)?;
                check_filter(at)
            }
            EventPattern::Site {
                site,
                is_before,
                at,
            } => {
                check_site(site, *is_before)?;
                self.check_program_filter(at.as_ref())
            }
            EventPattern::Note { note, at } => {
                check_note_or_mark(note)?;
                check_filter(at)
            }
            EventPattern::Reply { client } | EventPattern::Notified { client } => {
                client.map_or(Ok(()), |client| self.check_client(client))
            }
        }
    }

    fn check_client(&self, client: u32) -> CheckResult {
        require((1..=self.clients).contains(&client), || {
            match self.clients {
                0 => format!("client {client} does not exist; there are no clients"),
                u32::MAX => format!("client {client} does not exist; clients are numbered from 1"),
                clients => {
                    format!("client {client} does not exist; the clients are 1 to {clients}")
                }
            }
        })
    }

    fn check_clients(&self, clients: &[u32]) -> CheckResult {
        require(self.clients > 0, || "there are no clients")?;
        clients
            .iter()
            .try_for_each(|&client| self.check_client(client))
    }

    fn check_target(&self, target: &Target, context: AllowedTargets) -> CheckResult {
        let ensemble = &self.plan.ensemble;
        let (voters, observers) = (ensemble.voters, ensemble.observers);
        let servers = ensemble.servers() as u8;
        match target {
            Target::Hosts(HostTarget::Client(client)) if context.programs => {
                self.check_client(*client)
            }
            Target::Hosts(_) => require(
                context.programs,
                || "only `disk` and `site` events can be filtered by programs",
            ),
            Target::Sender if context.is_sender_a_program => Ok(()),
            _ if servers == 0
                && !matches!(target, Target::All | Target::Rest | Target::Several(_)) =>
            {
                Err(error!("the target is a server, but there are none").hint("name a program"))
            }
            Target::Server(id) => require((1..=servers).contains(&id.0), || {
                format!("{id} does not exist; the servers are s1 to s{servers}")
            }),
            Target::Follower(n) => require((1..voters).contains(n), || match voters {
                1 => format!("follower {n} does not exist; the ensemble has only one voter"),
                _ => format!(
                    "follower {n} does not exist; the followers are numbered 1 to {}",
                    voters - 1
                ),
            }),
            Target::AnyFollower | Target::Learner | Target::Deposed => require(
                servers > 1,
                || "an ensemble with one server has no followers",
            ),
            Target::Observer(n) => require((1..=observers).contains(n), || match observers {
                0 => format!("observer {n} does not exist; there are no observers"),
                _ => format!(
                    "observer {n} does not exist; the observers are numbered 1 to {observers}"
                ),
            }),
            Target::Random(n) => require((1..=servers).contains(n), || {
                format!("invalid target random-{n}: the ensemble has {servers} servers")
            }),
            Target::Sender => require(
                context.sender,
                || "`sender` is valid only in the action of a fault that an event triggers",
            ),
            Target::Receiver => require(
                context.receiver,
                || "`receiver` is valid only in the action of a fault that a message triggers",
            ),
            Target::Rest => require(
                context.rest,
                || "`rest` is valid only as a group of a partition or as one end of a link",
            ),
            Target::Several(targets) => {
                require(!targets.is_empty(), || "the list of targets is empty")?;
                targets
                    .iter()
                    .try_for_each(|target| self.check_target(target, context))
            }
            Target::Leader | Target::Majority | Target::Minority | Target::All => Ok(()),
        }
    }

    fn check_action(&self, action: &Action, context: AllowedTargets) -> CheckResult {
        let name = action.key();
        self.check_requirements(action, context)?;
        for keyed in action.clone().fields() {
            let key = keyed.key;
            match keyed.field {
                Field::Servers(target) | Field::MaybeServers(Some(target)) => {
                    self.check_target(target, context)?;
                }
                Field::OtherEnd(target) => {
                    let rest = true;
                    self.check_target(target, AllowedTargets { rest, ..context })?;
                }
                Field::Groups(groups) => self.check_partition(groups, context)?,
                Field::Clients(clients, _) => self.check_clients(clients)?,
                Field::Micros(0) | Field::Millis(0) => {
                    return Err(error!("`{key}` must be greater than zero")
                        .hint("use a duration such as \"1s\""));
                }
                Field::Range(ends) => check_range(name, *ends)?,
                Field::Number(number, bounds) => require(bounds.contains(&number.get()), || {
                    let (found, min, max) = (number.get(), bounds.start(), bounds.end());
                    format!("`{key}` is {found}; expected {min} to {max}")
                })?,
                Field::Word(value, allowed) => check_one_of(key, value.word(), allowed)?,
                // A program's files can have any name.
                Field::File(_)
                    if self.plan.ensemble.servers() == 0
                        || context.is_sender_a_program
                        || !action.host_targets().is_empty() => {}
                Field::File(Some(prefix)) => check_file_prefix(prefix)?,
                Field::MaybeServers(None)
                | Field::Programs(_)
                | Field::Micros(_)
                | Field::Millis(_)
                | Field::MaybeMillis(_)
                | Field::Flag(_)
                | Field::Unsynced(_)
                | Field::File(None)
                | Field::Date(_)
                | Field::Text(_) => {}
            }
        }
        require(!matches!(action, Action::ClockDrift { ppm: 0, .. }), || {
            error!("the clock drift is 0 ppm")
                .hint("use 1 to 500,000, or a negative value for a slow clock")
        })
    }

    fn check_partition(&self, groups: &[Vec<Target>], context: AllowedTargets) -> CheckResult {
        require(groups.len() > 1, || {
            format!(
                "a partition needs at least 2 groups, but this one has {}",
                groups.len()
            )
        })?;
        let rest = groups
            .iter()
            .filter(|group| group.contains(&Target::Rest))
            .count();
        require(rest <= 1, || "only one group of a partition can be `rest`")?;
        for (number, group) in (1..).zip(groups) {
            require(!group.is_empty(), || {
                format!("group {number} of the partition is empty")
            })?;
            for target in group {
                let rest = true;
                self.check_target(target, AllowedTargets { rest, ..context })
                    .map_err(|problem| error!("group {number} of the partition: {problem}"))?;
            }
        }
        // Random targets in different groups must be distinct, so there must be enough servers.
        let random_count: u32 = groups.iter().flatten().map(random_server_count).sum();
        let servers = self.plan.ensemble.servers();
        require(random_count <= servers, || {
            format!(
                "the partition selects {random_count} random servers, but the ensemble has {servers}"
            )
        })
    }
}

/// Returns how many servers the `Random` parts of `target` select.
fn random_server_count(target: &Target) -> u32 {
    match target {
        Target::Random(n) => u32::from(*n),
        Target::Several(targets) => targets.iter().map(random_server_count).sum(),
        _ => 0,
    }
}

/// Checks that some file on a server's disk can have a name that starts with `prefix`.
fn check_file_prefix(prefix: &str) -> CheckResult {
    let fits = |file: &&str| {
        file.starts_with(prefix) || (file.ends_with('.') && prefix.starts_with(*file))
    };
    require(!prefix.is_empty() && FILE_PREFIXES.iter().any(fits), || {
        error!("no file name starts with `{prefix}`")
            .hint(format!("use one of {}", FILE_PREFIXES.join(", ")))
    })
}

/// Accepts the name of a known note (server event) or any kebab-case word. Any such word may name a
/// coverage mark, because there is no fixed list of marks.
fn check_note_or_mark(name: &str) -> CheckResult {
    let in_kebab_case = !name.is_empty()
        && name
            .bytes()
            .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-');
    require(NOTES.contains(&name) || in_kebab_case, || {
        error!("unknown note `{name}`").hint(format!(
            "use the name of a coverage mark, or one of {}",
            NOTES.join(", ")
        ))
    })
}
