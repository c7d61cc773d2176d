//! Writes a scenario that extends a Compose file or manifests with its default workloads, for
//! editing.

use super::{Arguments, write};
use crate::command::scenario_setup::warn_of_credentials;
use crate::command::{Output, survey};
use std::path::{Path, PathBuf};
use zabsim_format::format::is_deployment;
use zabsim_format::library;
use zabsim_runner::run::shell_word;
use zabsim_types::text::quoted;
use zabsim_types::{Error, error};

pub(super) fn init(
    source: &Path,
    arguments: &Arguments,
    output: &mut Output<'_>,
) -> Result<u8, Error> {
    if !is_deployment(source) {
        return Err(error!(
            "{} is neither a Compose file nor a manifest",
            source.display()
        )
        .hint("put a command after `--`, as in zabsim init -- ./app"));
    }
    let file = (arguments.out.clone()).unwrap_or_else(|| source.with_extension("toml"));
    arguments.require_new(&file)?;
    let scenario = library::find_named(source.as_os_str()).map_err(|it| it.to_string())?;
    let workloads = match survey::survey(source.as_os_str(), &mut |note| output.note(note)) {
        Ok(found) => {
            for warning in &found.scenario.warnings.0 {
                output.warning(warning);
            }
            // The user can now repair the workloads that could not start.
            found.workloads + &found.idle_workloads
        }
        Err(error) => {
            output.warning(&format!("the workloads are untested, because {error}"));
            survey::untried_workloads(&scenario)?
        }
    };
    let head = format!(
        "# Written by `zabsim init`.\nextends = {}\n",
        quoted(&reference(source, &file))
    );
    write(&file, &(head + &workloads))?;
    let name = shell_word(&file);
    output.print(&format!("Wrote      {name}\n"));
    let mut written = library::find_named(file.as_os_str()).map_err(|it| it.to_string())?;
    written.programs.drain(..scenario.programs.len());
    written.plan.ensemble.real_servers = None;
    warn_of_credentials(&written, &name, output);
    if workloads.is_empty() {
        output.note("it has no workload, because none fits or the file declares its own property");
    }
    output.print(&format!(
        "Next       edit it, then: zabsim campaign {name}\n"
    ));
    Ok(0)
}

/// Returns the path of `source` as the scenario `file` must name it.
fn reference(source: &Path, file: &Path) -> String {
    let directory = file.parent().unwrap_or(Path::new(""));
    let path = match source.strip_prefix(directory) {
        Ok(relative) => relative.into(),
        Err(_) if source.is_absolute() => PathBuf::from(source),
        Err(_) => Path::new("{here}").join(source),
    };
    path.display().to_string()
}
