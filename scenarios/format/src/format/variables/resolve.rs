//! Gives a scenario's processes the values of its variables.

use super::lookup::{Lookup, Syntax, read_file};
use crate::format::Scenario;
use crate::format::compose::Machine;
use std::collections::BTreeSet;
use zabsim_compose::{WORDS, split_command};
use zabsim_simulator::spec::secrets::{Mask, Secrets};
use zabsim_simulator::spec::{
    Expectation, FileSource, Layers, PodChange, PollSource, ProcessSettings, Readiness, Relocation,
    ServerProgram, current_source,
};
use zabsim_simulator::{ProgramSpec, validate_programs};
use zabsim_types::{Error, error};

impl Scenario {
    /// Returns the scenario with the current values of its variables, and the mask for its secrets.
    /// The returned scenario is for executing a run, and must never be saved.
    ///
    /// # Errors
    /// Names each variable that is missing.
    pub fn resolve(&self) -> Result<(Scenario, Mask), Error> {
        let mut resolved = self.clone();
        resolved.variables.clear();
        let mut resolver = Resolver {
            lookup: Lookup::new(&self.variables),
            errors: BTreeSet::new(),
        };
        for (key, _) in self.variables.iter().filter(|(_, it)| it.is_secret) {
            // A secret without a reference is only masked, and may be a binary file.
            _ = resolver.lookup.value(key);
        }
        resolved
            .programs
            .iter_mut()
            .for_each(|it| resolver.program(it));
        if let Some(servers) = &mut resolved.plan.ensemble.real_servers {
            if let ServerProgram::Command(command) = &mut servers.program {
                resolver.command(command);
            }
            for value in servers.configuration.values_mut() {
                resolver.text(value, Syntax::Plain);
            }
            resolver.environment(&mut servers.environment);
            resolver.layers(&mut servers.layers);
        }
        if !resolver.errors.is_empty() {
            return Err(Vec::from_iter(resolver.errors).join("\nerror: ").into());
        }
        let servers = resolved.plan.ensemble.real_servers.as_ref();
        let mask = resolver
            .lookup
            .secrets
            .into_mask(&resolved.programs, servers);
        if !self.variables.is_empty() {
            validate_programs(&resolved.programs)
                .map_err(|it| mask.apply(&it.to_string()).into_owned())?;
        }
        Ok((resolved, mask))
    }

    /// Calls `check` with the [resolved](Scenario::resolve) scenario, and masks its error.
    pub fn check_resolved<T, E: ToString>(
        &self,
        check: impl FnOnce(&Scenario) -> Result<T, E>,
    ) -> Result<T, Error> {
        let (resolved, mask) = self.resolve()?;
        check(&resolved)
            .map_err(|error| mask.apply(&error.to_string()).into_owned())
            .map_err(Error::from)
    }

    /// Returns the mask for the credentials that are written in the scenario itself. Reads no
    /// variable or file.
    pub fn stored_credentials(&self) -> Mask {
        Secrets::default().into_mask(&self.programs, self.plan.ensemble.real_servers.as_ref())
    }

    /// Stores a checksum of each variable that has no secret, so that campaigns with different
    /// settings have different scenarios. A checksum is too short to identify a value. Returns the
    /// result of [`Scenario::resolve`].
    ///
    /// # Errors
    /// If a variable is missing, or no longer has its stored checksum.
    pub fn pin_variables(&mut self) -> Result<(Scenario, Mask), Error> {
        let ((resolved, mask), variables) = (self.resolve()?, self.variables.clone());
        let mut lookup = Lookup::new(&variables);
        for (key, variable) in self.variables.iter_mut().filter(|(_, it)| !it.is_secret) {
            let value = lookup.value(key).ok().filter(|it| mask.apply(it) == *it);
            let current = value.map(|it| xxhash_rust::xxh3::xxh3_64(it.as_bytes()) as u16);
            if variable.checksum.is_some() && variable.checksum != current {
                return Err(error!(
                    "the variable {} has changed since the campaign started",
                    variable.name
                )
                .hint("restore its value, or start a new campaign"));
            }
            variable.checksum = current;
        }
        Ok((resolved, mask))
    }

    /// Points the files of a saved scenario's variables at the current checkout.
    pub fn relocate_variables(&mut self, relocation: &Relocation) {
        for files in self.variables.values_mut().map(|it| &mut it.files) {
            for path in files.paths.iter_mut().chain(&mut files.raw) {
                *path = current_source(relocation, path);
            }
        }
    }
}

/// Whether a file's name suggests settings, as opposed to code or data.
fn is_configuration(path: &str) -> bool {
    const EXTENSIONS: &str = "cfg cnf conf config env ini json properties toml xml yaml yml";
    let name = path.rsplit('/').next().unwrap_or(path).to_ascii_lowercase();
    name.split('.')
        .skip(1)
        .any(|part| EXTENSIONS.split(' ').any(|it| it == part))
}

/// Visits the texts that can refer to variables.
struct Resolver<'a> {
    lookup: Lookup<'a>,
    errors: BTreeSet<String>,
}

impl Resolver<'_> {
    fn program(&mut self, program: &mut ProgramSpec) {
        let host = &mut program.host;
        self.command(&mut program.run);
        self.command(&mut host.setup);
        self.environment(&mut program.environment);
        self.files(&mut host.files);
        self.layers(&mut host.layers);
        if let Some(Readiness::Command { run, .. }) = &mut host.ready {
            self.command(run);
        }
        for poll in host.claims.iter_mut().flat_map(|it| &mut it.poll) {
            match &mut poll.source {
                PollSource::Command(command) => self.command(command),
                PollSource::Http(url) => self.text(url, Syntax::Placeholders),
                _ => {}
            }
        }
        for expectation in &mut host.expectations {
            if let Expectation::Prints { pattern, .. } | Expectation::NeverPrints(pattern) =
                expectation
            {
                self.text(pattern, Syntax::Pattern);
            }
        }
    }

    fn layers(&mut self, layers: &mut Layers) {
        layers.iter_mut().for_each(|it| self.process(it));
    }

    fn process(&mut self, settings: &mut ProcessSettings) {
        for command in [&mut settings.entrypoint, &mut settings.run]
            .into_iter()
            .flatten()
        {
            self.command(command);
        }
        self.environment(&mut settings.environment);
        self.files(&mut settings.files);
        if let Some(pod) = &mut settings.pod {
            pod.probes_mut().for_each(|it| self.command(&mut it.run));
            pod.init.iter_mut().for_each(|it| self.process(it));
            if let Some(PodChange::Updates(next)) = &mut pod.rollout {
                self.process(next);
            }
        }
    }

    fn environment(&mut self, variables: &mut [(String, String)]) {
        for (_, value) in variables {
            self.text(value, Syntax::Placeholders);
        }
    }

    fn files(&mut self, files: &mut [(String, FileSource)]) {
        for (_, source) in files {
            match source {
                FileSource::Text(text) => self.text(text, Syntax::Placeholders),
                FileSource::Template(path) => {
                    // The host reports a file that it cannot read.
                    let written = read_file(path).unwrap_or_default();
                    let mut text = written.clone();
                    self.text(&mut text, Syntax::Placeholders);
                    self.lookup.secrets.scan(&text);
                    if text != written {
                        *source = FileSource::Text(text);
                    }
                }
                FileSource::Copy(path) if is_configuration(path) => {
                    self.lookup
                        .secrets
                        .scan(&read_file(path).unwrap_or_default());
                }
                _ => {}
            }
        }
    }

    fn command(&mut self, command: &mut Vec<String>) {
        for written in std::mem::take(command) {
            let mut word = written.clone();
            self.text(&mut word, Syntax::Placeholders);
            let line = word.strip_prefix(WORDS).filter(|_| word != written);
            match line.map(|it| split_command(it, &Machine)) {
                None => command.push(word),
                Some(Some(words)) => command.extend(words),
                Some(None) => _ = self.errors.insert(format!(
                    "the command {written:?} has unbalanced quotes\nhint: check the values of its variables"
                )),
            }
        }
    }

    fn text(&mut self, text: &mut String, syntax: Syntax) {
        match self.lookup.expand(text, syntax) {
            Ok(expanded) => *text = expanded,
            Err(error) => _ = self.errors.insert(error.to_string()),
        }
    }
}
