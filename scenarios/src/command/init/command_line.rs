//! Adapts a command that works in the user's shell to a simulated host, for `zabsim init`. Local
//! paths get the placeholder `{here}`, and local ZooKeeper addresses become `{servers}`.

use super::configuration::Configuration;
use regex::Regex;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;
use zabsim_simulator::ProgramSpec;
use zabsim_simulator::spec::secrets::Secrets;
use zabsim_types::text::quoted;

/// Extensions of files that name a program better than their interpreter does.
const SCRIPT_EXTENSIONS: [&str; 6] = [".jar", ".java", ".js", ".py", ".rb", ".sh"];

/// A connection string that starts with ZooKeeper's default address and has only local servers.
static LOCAL_ENSEMBLE: LazyLock<Regex> = LazyLock::new(|| {
    let host = r"(?:localhost|127\.0\.0\.1|\[::1\])";
    Regex::new(&format!(
        r"(?<before>^|[^\w.-]){host}:2181\b(?:,{host}:[0-9]+)*"
    ))
    .expect("the pattern is valid")
});

/// Derives a valid program name from the script or the executable.
pub(super) fn program_name(command: &[String]) -> String {
    let is_script = |word: &&String| SCRIPT_EXTENSIONS.iter().any(|end| word.ends_with(end));
    let file = command.iter().find(is_script).or(command.first());
    let stem = file.and_then(|file| Path::new(file).file_stem()?.to_str());
    let name = stem.unwrap_or_default().to_ascii_lowercase();
    let name = name.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
    let name = name.trim_matches('-');
    ProgramSpec::check_name(name)
        .map_or("app", |()| name)
        .to_string()
}

/// Formats a `[[program]]` table with the keys `name`, `run` and `environment`. Also returns the
/// configuration files with a ZooKeeper address that the table refers to. Only a path that
/// `may_copy` accepts counts as such a file.
pub(super) fn program_table(
    name: &str,
    command: &[String],
    environment: &[(String, String)],
    may_copy: &dyn Fn(&str) -> bool,
) -> (String, Vec<Configuration>) {
    let mut files = Vec::new();
    let to_toml = |text: &str| quoted(&ProgramSpec::escape_braces(text));
    // The executable needs no `{here}`, because zabsim resolves its relative path.
    let arguments = command.iter().enumerate().map(|(index, word)| match index {
        0 => to_toml(word),
        _ => to_toml(&insert_placeholders(word, may_copy, &mut files)),
    });
    let run = arguments.collect::<Vec<_>>().join(", ");
    let mut table = format!("[[program]]\nname = \"{name}\"\nrun = [{run}]\n");
    let mut variables = String::new();
    for (name, value) in environment.iter().cloned().collect::<BTreeMap<_, _>>() {
        let value = insert_placeholders(&value, may_copy, &mut files);
        let is_exported = std::env::var_os(&name).is_some_and(|it| *it == *value);
        let value = if is_exported && has_secret(&name, &value) {
            variables += &format!("{} = {{}}\n", quoted(&name));
            quoted(&format!("{{variable:{name}}}"))
        } else {
            to_toml(&value)
        };
        table += &format!("environment.{} = {value}\n", quoted(&name));
    }
    if !variables.is_empty() {
        table =
            format!("# Each run reads these from the shell.\n[variables]\n{variables}\n{table}");
    }
    (table, files)
}

/// Whether a variable is a credential, or contains one.
fn has_secret(name: &str, value: &str) -> bool {
    let mut secrets = Secrets::default();
    secrets.examine(name, value);
    !secrets.into_mask(&[], None).is_empty()
}

/// Replaces local ZooKeeper addresses and relative paths in an argument with placeholders. Adds
/// the configuration files that it names to `files`.
fn insert_placeholders(
    argument: &str,
    may_copy: &dyn Fn(&str) -> bool,
    files: &mut Vec<Configuration>,
) -> String {
    let argument = LOCAL_ENSEMBLE.replace_all(argument, "${before}{servers}");
    // A path can follow `option=`, or the `@` of a Java argument file.
    let value_start = match argument.find('=') {
        _ if is_local_path(&argument) => 0,
        Some(equals) => equals + 1,
        None => usize::from(argument.starts_with('@')),
    };
    let (prefix, value) = argument.split_at(value_start);
    // A class path has several entries.
    let entries = value.split(':').map(|entry| {
        match Configuration::read(entry).filter(|_| may_copy(entry)) {
            Some(file) => {
                let path = file.path_on_host();
                files.retain(|other| other.path_on_host() != path);
                files.push(file);
                format!("{{host.directory}}/{path}")
            }
            None if is_local_path(entry) => format!("{{here}}/{}", entry.trim_start_matches("./")),
            None => entry.to_string(),
        }
    });
    format!("{prefix}{}", entries.collect::<Vec<_>>().join(":"))
}

/// Whether `text` is an existing relative path. A directory counts only if `text` contains `/` or
/// `.`, because a bare word such as `server` is more likely a subcommand.
fn is_local_path(text: &str) -> bool {
    let path = Path::new(text.strip_suffix("/*").unwrap_or(text));
    path.is_relative() && (path.is_file() || path.is_dir() && text.contains(['/', '.']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_and_local_addresses_become_placeholders() {
        for (word, adapted) in [
            ("Cargo.toml", "{here}/Cargo.toml"),
            ("--config=./Cargo.toml", "--config={here}/Cargo.toml"),
            ("src/*:/opt/a.jar", "{here}/src/*:/opt/a.jar"),
            ("config=Cargo.toml", "config={here}/Cargo.toml"),
            ("@Cargo.toml", "@{here}/Cargo.toml"),
            ("src", "src"),
            ("missing.py", "missing.py"),
            ("zk://localhost:2181/app", "zk://{servers}/app"),
            ("localhost:2181,localhost:2182/app", "{servers}/app"),
            ("a 127.0.0.1:2181; b [::1]:2181", "a {servers}; b {servers}"),
            ("my-localhost:2181", "my-localhost:2181"),
            ("localhost:21810", "localhost:21810"),
        ] {
            assert_eq!(
                insert_placeholders(word, &|_| true, &mut Vec::new()),
                adapted
            );
        }
    }

    #[test]
    fn the_name_is_always_valid() {
        for (command, name) in [
            ("python3 a/My_Worker.py", "my-worker"),
            ("bin/etcd", "etcd"),
            ("./s1", "app"),
        ] {
            let command: Vec<String> = command.split(' ').map(String::from).collect();
            assert_eq!(program_name(&command), name);
        }
    }
}
