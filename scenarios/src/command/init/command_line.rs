//! Adapts a command that works in the user's shell to a simulated host.

use std::collections::BTreeMap;
use std::path::Path;
use zabsim_simulator::ProgramSpec;
use zabsim_types::text::quoted;

/// Extensions of files that name a program better than their interpreter does.
const SCRIPT_EXTENSIONS: [&str; 6] = [".jar", ".java", ".js", ".py", ".rb", ".sh"];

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

/// Formats the start of the `[[program]]` table.
pub(super) fn program_table(
    name: &str,
    command: &[String],
    environment: &[(String, String)],
) -> String {
    // zabsim resolves the first word itself.
    let words = command.iter().enumerate().map(|(index, word)| match index {
        0 => quoted(word),
        _ => quoted(&adapt(word)),
    });
    let run = words.collect::<Vec<_>>().join(", ");
    let mut table = format!("[[program]]\nname = \"{name}\"\nrun = [{run}]\n");
    for (name, value) in environment.iter().cloned().collect::<BTreeMap<_, _>>() {
        table += &format!(
            "environment.{} = {}\n",
            quoted(&name),
            quoted(&adapt(&value))
        );
    }
    table
}

/// Replaces a local ZooKeeper address and relative paths with placeholders.
fn adapt(word: &str) -> String {
    if let Some((option, value)) = word.split_once('=').filter(|_| word.starts_with('-')) {
        return format!("{option}={}", adapt_value(value));
    }
    adapt_value(word)
}

fn adapt_value(value: &str) -> String {
    for address in ["localhost:2181", "127.0.0.1:2181"] {
        if let Some((before, after)) = value.split_once(address)
            && !after.starts_with(|c: char| c.is_ascii_digit())
        {
            return format!("{before}{{servers}}{after}");
        }
    }
    // A class path has several entries.
    let entries = value.split(':').map(|entry| match is_local_path(entry) {
        true => format!("{{here}}/{}", entry.trim_start_matches("./")),
        false => entry.to_string(),
    });
    entries.collect::<Vec<_>>().join(":")
}

/// A bare word such as `server` is more likely a subcommand than the directory of that name.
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
            ("src", "src"),
            ("missing.py", "missing.py"),
            ("zk://localhost:2181/app", "zk://{servers}/app"),
            ("localhost:21810", "localhost:21810"),
        ] {
            assert_eq!(adapt(word), adapted);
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
