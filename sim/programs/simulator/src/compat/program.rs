//! The released [`ProgramSpec`], which stores its host's options among its environment variables.

use crate::spec::HostOptions;
use crate::spec::programs::{self as engine, ClaimSpec};
use zabsim_engine::internal::environment::setup_error::SetupError;
use zabsim_engine::internal::spec::RequiredHolder;
use zabsim_types::internal::released::{Released, all_to_engine};

/// The key in `ProgramSpec::environment` under which [`HostOptions`] are stored as JSON. No real
/// variable can have this name. `ProgramSpec` was released with only public fields, so it cannot
/// gain a field for the options.
const HOST_OPTIONS_KEY: &str = "=host";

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
}

impl Released for ProgramSpec {
    type Engine = engine::ProgramSpec;

    fn to_engine(&self) -> engine::ProgramSpec {
        engine::ProgramSpec {
            name: self.name.clone(),
            run: self.run.clone(),
            copies: self.copies,
            environment: self.variables(),
            restart_us: self.restart_us,
            claims: self.claims.clone(),
            host: self.host(),
        }
    }

    fn from_engine(engine: &engine::ProgramSpec) -> ProgramSpec {
        let engine::ProgramSpec {
            name,
            run,
            copies,
            environment,
            restart_us,
            claims,
            host,
            ..
        } = engine.clone();
        let mut program = ProgramSpec {
            name,
            run,
            copies,
            environment,
            restart_us,
            claims,
        };
        program.store_host(&host);
        program
    }
}

impl ProgramSpec {
    /// Returns the settings of the program's hosts.
    ///
    /// # Panics
    /// Panics if the entry that [`set_host`](Self::set_host) added to `environment` is damaged.
    pub fn host(&self) -> HostOptions {
        self.decode_host().unwrap_or_else(|error| panic!("{error}"))
    }

    pub(super) fn decode_host(&self) -> Result<HostOptions, String> {
        let mut variables = self.environment.iter();
        let Some((_, json)) = variables.find(|(name, _)| name == HOST_OPTIONS_KEY) else {
            return Ok(HostOptions::default());
        };
        serde_json::from_str(json).map_err(|error| {
            format!(
                "invalid host options in the environment of {}: {error}\n\
                 hint: use `ProgramSpec::set_host` to change them",
                self.name
            )
        })
    }

    /// Replaces the settings of the program's hosts.
    pub fn set_host(&mut self, host: &HostOptions) {
        self.environment = self.variables();
        let mut program = self.to_engine();
        program.set_host(host.clone());
        self.store_host(&program.host);
    }

    fn store_host(&mut self, host: &HostOptions) {
        if *host != HostOptions::default() {
            let json = serde_json::to_string(host).expect("the options contain no maps");
            self.environment.push((HOST_OPTIONS_KEY.to_string(), json));
        }
    }

    /// Returns `environment` without the entry that [`set_host`](Self::set_host) adds.
    pub fn variables(&self) -> Vec<(String, String)> {
        let variables = self
            .environment
            .iter()
            .filter(|(name, _)| name != HOST_OPTIONS_KEY);
        variables.cloned().collect()
    }

    /// Checks that `name` is a valid program name, and returns the reason if it is not.
    pub fn check_name(name: &str) -> Result<(), String> {
        engine::ProgramSpec::check_name(name)
    }

    /// Whether `name` is the name of the program or of one of its copies.
    pub fn matches_name(&self, name: &str) -> bool {
        self.to_engine().matches_name(name)
    }

    /// Returns the name of each copy.
    pub fn names(&self) -> Vec<String> {
        self.to_engine().names()
    }

    /// Returns the names of all copies of all programs, in order.
    pub fn all_names(programs: &[ProgramSpec]) -> Vec<String> {
        engine::ProgramSpec::all_names(&all_to_engine(programs))
    }

    /// Returns the resources that must have a holder once all faults have ended. A claim requires
    /// that by setting `within`, the time limit for finding a holder.
    pub fn held(&self) -> impl Iterator<Item = RequiredHolder> {
        Vec::from_iter(self.to_engine().held()).into_iter()
    }

    /// Whether one of the program's rules can claim the resource `what`.
    pub fn may_claim(&self, what: &str) -> bool {
        self.to_engine().may_claim(what)
    }

    /// The same as [`check_setup`](Self::check_setup), with the error as text.
    pub fn check_path(&self) -> Result<(), String> {
        self.check_setup().map_err(|error| error.to_string())
    }

    /// Checks that the program can be started: its placeholders are known, its executable is found,
    /// and its working directory can be created.
    ///
    /// # Errors
    /// The first problem that was found.
    pub fn check_setup(&self) -> Result<(), SetupError> {
        ProgramSpec::check_all(std::slice::from_ref(self))
    }

    /// Like [`check_setup`](Self::check_setup), for programs that may refer to each other.
    ///
    /// # Errors
    /// The first problem that was found.
    pub fn check_all(programs: &[ProgramSpec]) -> Result<(), SetupError> {
        engine::ProgramSpec::check_all(&all_to_engine(programs))
    }

    /// Escapes the braces in an argument that would be rejected as unknown placeholders, such as
    /// awk's `{print}`. Placeholders and likely typos of them are unchanged.
    pub fn escape_braces(argument: &str) -> String {
        engine::ProgramSpec::escape_braces(argument)
    }
}
