//! The released [`Plan`].
//!
//! It has no fields for the branching and the client options. Each such *extension* is a line
//! `KEY=JSON` at the start of `Rules::first_configuration`. An extension with its default value has
//! no line, so equal plans have equal text.

use super::ensemble::{Ensemble, Environment};
use super::faults::{Fault, ScriptedOp};
use serde::Serialize;
use serde::de::DeserializeOwned;
use zabsim_engine::internal::spec as engine;
use zabsim_engine::internal::spec::{Branching, ClientOptions};
use zabsim_types::CallId;
use zabsim_types::internal::released::Released;

/// The complete description of a run, apart from its seed and client programs.
#[derive(Clone, PartialEq, Debug)]
pub struct Plan {
    /// The scenario's name.
    pub name: String,
    /// A one-sentence description of the scenario.
    pub about: String,
    /// The servers and their settings.
    pub ensemble: Ensemble,
    /// Latencies and clock behavior in the absence of faults.
    pub climate: Environment,
    /// Number of client processes.
    pub clients: u32,
    /// The session timeout that clients request, in milliseconds.
    pub session_timeout_ms: u32,
    /// Length of the safety phase (the workload under faults), in microseconds. All faults are
    /// healed afterward.
    pub safety_us: u64,
    /// The faults. Those that are due simultaneously fire in this order.
    pub faults: Vec<Fault>,
    /// Scripted operations, which run in addition to the clients' programs.
    pub ops: Vec<ScriptedOp>,
    /// Whether faults may destroy more data than any protocol can survive
    /// (`[expect] data_loss = true`).
    pub data_loss_allowed: bool,
    /// Whether servers stay down or paused after fault injection ends, provided that a quorum
    /// remains.
    pub leave_broken: bool,
    /// One-based numbers of the clients that accept a read-only server. Empty means all clients, if
    /// the ensemble has read-only mode.
    pub read_only_clients: Vec<u32>,
    /// The bugs to inject into servers and clients.
    pub bugs: zab::InjectedBugs,
}

impl Released for Plan {
    type Engine = engine::Plan;

    fn to_engine(&self) -> engine::Plan {
        let mut ensemble = self.ensemble.to_engine();
        ensemble.rules.first_configuration = self.first_configuration().map(Into::into);
        engine::Plan {
            name: self.name.clone(),
            about: self.about.clone(),
            clients: self.clients,
            session_timeout_ms: self.session_timeout_ms,
            safety_us: self.safety_us,
            data_loss_allowed: self.data_loss_allowed,
            leave_broken: self.leave_broken,
            read_only_clients: self.read_only_clients.clone(),
            bugs: self.bugs,
            ensemble,
            environment: self.climate.to_engine(),
            faults: self.faults.to_engine(),
            ops: self.ops.to_engine(),
            branching: self.branching(),
            client_options: self.client_options(),
            deployment: Default::default(),
            has_random_preemptions: true,
            start_date: None,
            relocation: Default::default(),
            claim_grace_us: Vec::new(),
            has_test_clients: false,
        }
    }

    fn from_engine(engine: &engine::Plan) -> Plan {
        let mut plan = Plan {
            name: engine.name.clone(),
            about: engine.about.clone(),
            clients: engine.clients,
            session_timeout_ms: engine.session_timeout_ms,
            safety_us: engine.safety_us,
            data_loss_allowed: engine.data_loss_allowed,
            leave_broken: engine.leave_broken,
            read_only_clients: engine.read_only_clients.clone(),
            bugs: engine.bugs,
            ensemble: Released::from_engine(&engine.ensemble),
            climate: Released::from_engine(&engine.environment),
            faults: Released::from_engine(&engine.faults),
            ops: Released::from_engine(&engine.ops),
        };
        plan.set_branching(&engine.branching);
        plan.set_client_options(engine.client_options);
        plan
    }
}

impl Plan {
    /// Returns the default plan for `voters` servers and `clients` clients: 30 s without faults.
    pub fn of(voters: u8, clients: u32) -> Plan {
        Plan::from_engine(&engine::Plan::of(voters, clients))
    }

    /// Returns the history call ID of the scripted operation at the zero-based index `op`. Use it
    /// to look up the operation's outcome.
    ///
    /// # Panics
    /// Panics if `op` is out of range.
    pub fn op_call(&self, op: usize) -> CallId {
        engine::history_id(self.ops[op].client, engine::scripted_call(op))
    }

    /// Enables reconfiguration for clients that have write access to the configuration node.
    pub fn reconfigurable(self) -> Plan {
        Plan::from_engine(&self.to_engine().reconfigurable())
    }
}

/// The extensions, in the order of their lines.
#[derive(Clone, Copy)]
enum Extension {
    Branching,
    ClientOptions,
}

/// The start of each extension's line, indexed by [`Extension`].
const PREFIXES: [&str; 2] = ["branching=", "client_options="];

/// The JSON of each extension that has a line, indexed by [`Extension`].
type Values<'a> = [Option<&'a str>; PREFIXES.len()];

impl Plan {
    /// Returns `Rules::first_configuration` without the branching and the client options.
    pub fn first_configuration(&self) -> Option<&str> {
        self.split_extensions().1
    }

    /// Sets `Rules::first_configuration`, and keeps the branching and the client options.
    pub fn set_first_configuration(&mut self, configuration: Option<&str>) {
        let joined = join(self.split_extensions().0, configuration);
        self.ensemble.rules.first_configuration = joined.map(Into::into);
    }

    /// Returns the warm-up and the branch points.
    pub fn branching(&self) -> Branching {
        self.extension(Extension::Branching)
            .unwrap_or_else(|error| panic!("{error}"))
    }

    /// Replaces the warm-up and the branch points.
    pub fn set_branching(&mut self, branching: &Branching) {
        self.set_extension(Extension::Branching, branching);
    }

    /// Returns the options of the built-in clients.
    pub fn client_options(&self) -> ClientOptions {
        self.extension(Extension::ClientOptions)
            .unwrap_or_else(|error| panic!("{error}"))
    }

    /// Replaces the options of the built-in clients.
    pub fn set_client_options(&mut self, options: ClientOptions) {
        self.set_extension(Extension::ClientOptions, &options);
    }

    /// Checks that the lines of the extensions are intact. The other methods panic if they are not.
    pub(super) fn check_extensions(&self) -> Result<(), String> {
        self.extension::<Branching>(Extension::Branching)?;
        self.extension::<ClientOptions>(Extension::ClientOptions)
            .map(drop)
    }

    /// Returns the value of an extension, or its default if the plan has none.
    fn extension<T: DeserializeOwned + Default>(&self, extension: Extension) -> Result<T, String> {
        let Some(json) = self.split_extensions().0[extension as usize] else {
            return Ok(T::default());
        };
        serde_json::from_str(json).map_err(|error| {
            format!(
                "invalid line `{}` in `first_configuration`: {error}\n\
                 hint: use `Plan::set_first_configuration` to change that field",
                PREFIXES[extension as usize]
            )
        })
    }

    /// Replaces the value of an extension.
    fn set_extension<T>(&mut self, extension: Extension, value: &T)
    where
        T: Serialize + Default + PartialEq,
    {
        let json = (*value != T::default())
            .then(|| serde_json::to_string(value).expect("numbers and flags can be serialized"));
        let (mut values, configuration) = self.split_extensions();
        values[extension as usize] = json.as_deref();
        let joined = join(values, configuration);
        self.ensemble.rules.first_configuration = joined.map(Into::into);
    }

    /// Returns the extensions and the configuration that follows them.
    fn split_extensions(&self) -> (Values<'_>, Option<&str>) {
        let mut rest = self.ensemble.rules.first_configuration.as_deref();
        let values = PREFIXES.map(|prefix| {
            let mut parts = rest?.strip_prefix(prefix)?.splitn(2, '\n');
            let json = parts.next();
            rest = parts.next();
            json
        });
        (values, rest)
    }
}

/// Returns the text that stores `values` and `configuration`, or `None` if all are absent.
fn join(values: Values<'_>, configuration: Option<&str>) -> Option<String> {
    let line = |(prefix, json): (&str, Option<&str>)| Some(format!("{prefix}{}", json?));
    let lines = PREFIXES.into_iter().zip(values).filter_map(line);
    let lines: Vec<String> = lines.chain(configuration.map(str::to_owned)).collect();
    (!lines.is_empty()).then(|| lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_engine::internal::spec::WarmUp;

    #[test]
    fn the_options_the_branching_and_the_configuration_do_not_overwrite_each_other() {
        let mut options = ClientOptions::default();
        options.wire = true;
        options.varied = false;
        let mut branching = Branching::default();
        branching.warm_up = Some(WarmUp::default());
        branching.points = Vec::new();
        let expected = Plan::of(3, 1).reconfigurable();
        let mut plan = Plan::of(3, 1);
        plan.set_client_options(options);
        assert_eq!(plan.first_configuration(), None);
        let mut plan = plan.reconfigurable();
        plan.set_branching(&branching);
        assert_eq!(plan.client_options(), options);
        assert_eq!(plan.branching(), branching);
        assert_eq!(plan.first_configuration(), expected.first_configuration());
        plan.set_client_options(ClientOptions::default());
        assert_eq!(plan.branching(), branching);
        plan.set_branching(&Branching::default());
        assert_eq!(plan, expected);
    }
}
