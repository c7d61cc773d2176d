//! The placeholders in the command and environment of a real server.

use std::env;
use std::path::Path;
use zabsim_engine::spec::ProcessSettings;

/// Returns the placeholders and their values for the server with the zero-based index `server`,
/// which runs in `directory`. `{here}` is zabsim's own working directory.
pub(super) fn placeholders(directory: &Path, server: usize) -> [(&'static str, String); 4] {
    let here = env::current_dir().unwrap_or_default();
    [
        (
            "{configuration}",
            directory.join("zoo.cfg").display().to_string(),
        ),
        ("{folder}", directory.display().to_string()),
        ("{id}", (server + 1).to_string()),
        ("{here}", here.display().to_string()),
    ]
}

/// Whether a server refers to the configuration that zabsim writes for it.
pub(super) fn uses_own_directory(settings: &ProcessSettings) -> bool {
    settings
        .texts()
        .any(|it| it.contains("{configuration}") || it.contains("{folder}"))
}
