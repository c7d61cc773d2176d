//! Resolves the commands of a scenario's programs and real servers before a run, and pins them so
//! that a saved run can be reproduced from another shell.

use crate::environment::setup_error::SetupError;
use crate::spec::RealServerSettings;
use crate::spec::programs::ProgramSpec;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The executables that a scenario starts, and the environment that selected them.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ResolvedCommands {
    /// The variables that processes inherit from the user's shell. A process inherits none of them
    /// if the scenario sets its `PATH`.
    pub environment: BTreeMap<String, String>,
    /// One entry for each command of each copy of a program, and one for the real servers.
    pub commands: Vec<ResolvedCommand>,
}

/// The executable of one process.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ResolvedCommand {
    /// The name of the program's copy, or `[server]` for the real servers.
    pub process: String,
    /// The path that is executed.
    pub path: PathBuf,
    /// The same path with symbolic links resolved, which usually shows the version.
    pub target: PathBuf,
}

/// Resolves the commands as the user's shell would.
///
/// # Errors
/// If an executable or its interpreter is missing or cannot be simulated.
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
pub fn resolve_commands(
    programs: &[ProgramSpec],
    servers: Option<&RealServerSettings>,
) -> Result<ResolvedCommands, SetupError> {
    use crate::simulator::hosts::launch::{environment, resolve};
    use crate::simulator::hosts::programs::{Placeholders, placed_executable};
    let mut resolved = ResolvedCommands::default();
    let mut add = |process: String, path: PathBuf, explicit: &[(String, String)]| {
        resolved
            .environment
            .extend(environment::inherited(explicit).iter().cloned());
        let target = path.canonicalize().unwrap_or_else(|_| path.clone());
        resolved.commands.push(ResolvedCommand {
            process,
            path,
            target,
        });
    };
    for program in programs {
        let (host, variables) = (&program.host, &program.environment);
        let polls = host.poll_commands();
        let commands = [program.run.first(), host.setup.first()]
            .into_iter()
            .chain(polls.iter().map(|poll| poll.first()))
            .flatten();
        // Skip executables in the host's own directory, because they do not exist until the run
        // starts.
        for command in commands.filter(|command| {
            placed_executable(command, host).is_none()
                && !["{host.directory}", "/host/"]
                    .iter()
                    .any(|own| command.starts_with(own))
        }) {
            for (index, name) in (1..).zip(program.names()) {
                let values = Placeholders::before_run(programs, (&name, index)).values;
                let path = resolve(&format!("the program {name}"), command, variables, &values)?;
                add(name, path, variables);
            }
        }
    }
    if let Some(servers) = servers
        && let Some(path) = crate::simulator::hosts::zookeeper::executable(servers)?
    {
        add("[server]".to_string(), path, &servers.environment);
    }
    Ok(resolved)
}

/// Resolves nothing, because this platform cannot run programs.
///
/// # Errors
/// Never.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
pub fn resolve_commands(
    _: &[ProgramSpec],
    _: Option<&RealServerSettings>,
) -> Result<ResolvedCommands, SetupError> {
    Ok(ResolvedCommands::default())
}

/// Adds the `resolved` environment to each program and to the servers, so that they inherit
/// nothing from the current shell. Skips any of them that already sets `PATH`, because such a
/// process inherits nothing anyway.
pub fn pin_commands(
    resolved: &ResolvedCommands,
    programs: &mut [ProgramSpec],
    servers: Option<&mut RealServerSettings>,
) {
    let of_programs = programs.iter_mut().map(|program| &mut program.environment);
    for explicit in of_programs.chain(servers.map(|servers| &mut servers.environment)) {
        if explicit.iter().all(|(name, _)| name != "PATH") {
            explicit.splice(..0, resolved.environment.clone());
        }
    }
}

impl ProgramSpec {
    /// Checks that the programs can be started: their placeholders are known, their executables are
    /// found, and their working directories can be created.
    ///
    /// # Errors
    /// The first problem that was found.
    pub fn check_all(programs: &[ProgramSpec]) -> Result<(), SetupError> {
        #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
        for program in programs {
            use crate::simulator::hosts::directory::RunDirectory;
            use crate::simulator::hosts::programs::{Placeholders, check_files, load_security};
            let (owner, host) = (format!("the program {}", program.name), &program.host);
            let (variables, names) = (&program.environment, program.names());
            for (index, name) in (1..).zip(&names) {
                let placeholders = Placeholders::before_run(programs, (name, index));
                let values = variables.iter().map(|(_, value)| value);
                let polls = host.poll_commands().concat();
                for text in program
                    .run
                    .iter()
                    .chain(&host.setup)
                    .chain(values)
                    .chain(&polls)
                    .chain(&host.logs)
                {
                    placeholders.check(&owner, text)?;
                }
                check_files(&owner, host, &placeholders)?;
            }
            load_security(host)?;
            let hint = "set TMPDIR to a writable directory";
            RunDirectory::take()
                .map_err(|reason| SetupError::new(format!("{owner} {reason}"), hint))?;
        }
        resolve_commands(programs, None).map(drop)
    }

    /// Escapes the braces in an argument that would be rejected as unknown placeholders, such as
    /// awk's `{print}`. Placeholders and likely typos of them are unchanged.
    pub fn escape_braces(argument: &str) -> String {
        #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
        {
            use crate::simulator::hosts::{launch::escape_unknown, programs::Placeholders};
            escape_unknown(argument, &Placeholders::before_run(&[], ("", 1)).values)
        }
        #[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
        argument.to_string()
    }
}
