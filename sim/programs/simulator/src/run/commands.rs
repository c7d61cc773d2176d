//! Resolves the commands of a scenario's programs and real servers before a run, and pins them so
//! that a saved run can be reproduced from another shell.

use crate::spec::programs::ProgramSpec;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;
use zabsim_engine::spec::RealServerSettings;
use zabsim_types::{Error, error};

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
) -> Result<ResolvedCommands, Error> {
    use crate::hosts::launch::{environment, files, image, resolve};
    use crate::hosts::programs::Placeholders;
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
        let (host, polls) = (&program.host, program.host.poll_commands());
        for (index, name) in (1..).zip(program.names()) {
            let placeholders = Placeholders::before_run(programs, (&name, index));
            for version in &program.versions(index) {
                if version.image.is_some() {
                    let expand = &|text: &str| placeholders.expand(text);
                    for container in version.containers() {
                        image::resolve(container, expand)?;
                        files::check_sources(&name, container, expand)?;
                    }
                    continue;
                }
                let commands = [version.command(), &host.setup]
                    .into_iter()
                    .chain(polls.iter().map(Vec::as_slice));
                // Skip executables in the host's own directory, because they do not exist until the
                // run starts.
                for command in commands.filter_map(|it| it.first()).filter(|command| {
                    files::placed_executable(command, version).is_none()
                        && !["{host.directory}", "/host/"]
                            .iter()
                            .any(|own| command.starts_with(own))
                }) {
                    let path = resolve(
                        &format!("the program {name}"),
                        command,
                        &version.environment,
                        &placeholders.values,
                    )?;
                    add(name.clone(), path, &version.environment);
                }
            }
        }
    }
    if let Some(servers) = servers {
        for path in crate::hosts::zookeeper::executables(servers)? {
            add("[server]".to_string(), path, &servers.environment);
        }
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
) -> Result<ResolvedCommands, Error> {
    Ok(ResolvedCommands::default())
}

/// Adds the `resolved` environment to each program and to the servers, so that they inherit
/// nothing from the current shell. Skips any of them that has an image or sets `PATH`, because
/// such a process inherits nothing anyway.
pub fn pin_commands(
    resolved: &ResolvedCommands,
    programs: &mut [ProgramSpec],
    servers: Option<&mut RealServerSettings>,
) {
    let of_programs = programs
        .iter_mut()
        .filter(|it| !it.host.layers.has_image())
        .map(|it| &mut it.environment);
    let servers = servers.filter(|it| !it.layers.has_image());
    for explicit in of_programs.chain(servers.map(|servers| &mut servers.environment)) {
        if explicit.iter().all(|(name, _)| name != "PATH") {
            explicit.splice(..0, resolved.environment.clone());
        }
    }
}

/// Returns the configuration of an image, or `None` if it cannot be opened on this machine.
pub fn image_configuration(reference: &str) -> Option<zabsim_images::Config> {
    #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
    if let Ok(image) = crate::hosts::launch::image_cache::open_image(reference) {
        return Some(image.config.clone());
    }
    _ = reference;
    None
}

impl ProgramSpec {
    /// Checks that the programs can be started: their placeholders are known, their executables are
    /// found, and their working directories can be created.
    ///
    /// # Errors
    /// The first problem that was found.
    pub fn check_all(programs: &[ProgramSpec]) -> Result<(), Error> {
        #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
        for program in programs {
            use crate::hosts::directory::RunDirectory;
            use crate::hosts::launch::files;
            use crate::hosts::programs::{Placeholders, load_security};
            let (owner, host) = (format!("the program {}", program.name), &program.host);
            let others = [
                host.poll_commands().concat(),
                host.setup.clone(),
                host.logs.clone(),
            ]
            .concat();
            for (index, name) in (1..).zip(&program.names()) {
                let placeholders = Placeholders::before_run(programs, (name, index));
                let expand = &|text: &str| placeholders.expand(text);
                for version in program.versions(index) {
                    let templates = files::check_sources(&owner, &version, expand)?;
                    for text in version.texts().chain(&others).chain(&templates) {
                        placeholders.check(&owner, text)?;
                    }
                }
            }
            load_security(host)?;
            let hint = "set TMPDIR to a writable directory";
            RunDirectory::take().map_err(|reason| error!("{owner} {reason}").hint(hint))?;
        }
        resolve_commands(programs, None).map(drop)
    }

    /// Escapes the braces in an argument that would be rejected as unknown placeholders, such as
    /// awk's `{print}`. Placeholders and likely typos of them are unchanged.
    pub fn escape_braces(argument: &str) -> String {
        #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
        {
            use crate::hosts::launch::escape_unknown;
            use crate::hosts::programs::Placeholders;
            escape_unknown(argument, &Placeholders::before_run(&[], ("", 1)).values)
        }
        #[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
        argument.to_string()
    }
}
