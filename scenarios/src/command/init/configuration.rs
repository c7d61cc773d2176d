//! Finds ZooKeeper addresses in a command's configuration files, for `zabsim init`.
//!
//! Each such file gets a template with `{servers}`, from which every host receives its own copy.
//! The template is a separate file with the original's permissions, because it may hold passwords.
//! If Git ignores the original, it ignores the template too.

use super::ignored::{create_ignored_directory, may_be_ignored};
use regex::Regex;
use std::fs;
use std::path::{Component, Path, PathBuf};
use std::sync::LazyLock;
use zabsim_driver::outputs;
use zabsim_store::read_bounded;
use zabsim_types::text::quoted;
use zabsim_types::{Error, error};

const EXTENSIONS: [&str; 11] = [
    "cfg",
    "conf",
    "config",
    "env",
    "ini",
    "json",
    "properties",
    "toml",
    "xml",
    "yaml",
    "yml",
];

/// The directories in which programs look for a configuration file that no argument names.
const DIRECTORIES: [&str; 3] = [".", "conf", "config"];

/// The directory for the templates of ignored files.
const PRIVATE: &str = ".zabsim-private";

/// The size above which a file is taken to be data.
const BYTES_MAX: u64 = 256 << 10;

/// A connection string that starts with ZooKeeper's default port. The host has a dot or a letter,
/// which excludes the port mapping `2181:2181`.
static ENSEMBLE: LazyLock<Regex> = LazyLock::new(|| {
    let host = r"(?:\[[0-9a-fA-F:]+\]|\b[0-9]*[A-Za-z.][\w.-]*)";
    Regex::new(&format!(r"{host}:2181\b(?:, ?{host}:[0-9]+)*")).expect("the pattern is valid")
});

/// Text that a template would expand as a placeholder.
static BRACED: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\{([A-Za-z][\w.:-]*\})").expect("the pattern is valid"));

/// A configuration file with a ZooKeeper address.
#[derive(Clone)]
pub(super) struct Configuration {
    /// The path as the command spells it.
    pub(super) path: String,
    /// Whether the file must stay out of version control.
    pub(super) is_private: bool,
    template: String,
}

impl Configuration {
    /// Returns `None` unless `path` is a configuration file with an address.
    pub(super) fn read(path: &str) -> Option<Configuration> {
        let extension = path.rsplit_once('.')?.1.to_ascii_lowercase();
        if !EXTENSIONS.contains(&extension.as_str()) || !Path::new(path).is_file() {
            return None;
        }
        let text = read_bounded(Path::new(path), BYTES_MAX, "configuration").ok()?;
        let template = to_template(&text)?;
        Some(Configuration {
            path: path.into(),
            is_private: may_be_ignored(path.as_ref()),
            template,
        })
    }

    /// Returns the files with an address in the usual directories, except for scenarios.
    pub(super) fn find_usual() -> Vec<Configuration> {
        let entries = DIRECTORIES
            .iter()
            .flat_map(fs::read_dir)
            .flatten()
            .flatten();
        let files = entries.filter_map(|entry| Configuration::read(entry.path().to_str()?));
        let mut files = Vec::from_iter(files.filter(|it| !it.template.contains("[[program]]")));
        files.sort_by(|one, other| one.path.cmp(&other.path));
        files
    }

    /// The path of a host's copy, relative to the host's directory.
    pub(super) fn path_on_host(&self) -> String {
        let parts = Path::new(&self.path).components();
        let names = parts.filter(|part| matches!(part, Component::Normal(_)));
        PathBuf::from_iter(names).display().to_string()
    }

    /// The path of the template for the program `name`, relative to the current directory.
    pub(super) fn template_path(&self, name: &str) -> String {
        let file = format!("{name}.{}.in", self.path_on_host().replace('/', "."));
        if self.is_private {
            format!("{PRIVATE}/{file}")
        } else {
            file
        }
    }

    /// Replaces the contents with spaces. The size on a host of a trial run stays the same.
    pub(super) fn blank(&mut self) {
        let expanded = self
            .template
            .replace("{servers}", "s1:2181,s2:2181,s3:2181");
        self.template = " ".repeat(expanded.replace("{lbrace}", "{").len());
    }

    /// The line of `[[program]]` for a trial run, before the template is written.
    pub(super) fn inline_entry(&self) -> String {
        format!(
            "files.{} = {}\n",
            quoted(&self.path_on_host()),
            quoted(&self.template)
        )
    }

    /// Fails if the template's path has a file with other contents. A template has no mark, because
    /// its format is the application's, so zabsim never replaces one.
    pub(super) fn require_free_path(&self, name: &str) -> Result<(), Error> {
        let path = self.template_path(name);
        let is_same = || {
            Path::new(&path).is_file()
                && fs::read(&path).is_ok_and(|bytes| bytes == self.template.as_bytes())
        };
        match outputs::exists(path.as_ref()) && !is_same() {
            true => Err(error!("{path} already exists")
                .hint("move or delete it, or choose another name with --name")),
            false => Ok(()),
        }
    }

    /// Writes the template, and returns the line of `[[program]]` that uses it.
    pub(super) fn write_template(&self, name: &str) -> Result<String, Error> {
        let path = self.template_path(name);
        let write = |temporary: &Path| {
            if self.is_private {
                create_ignored_directory(PRIVATE.as_ref())?;
            }
            let mut file = fs::File::create_new(temporary)?;
            file.set_permissions(fs::metadata(&self.path)?.permissions())?;
            std::io::Write::write_all(&mut file, self.template.as_bytes())
        };
        if !outputs::exists(path.as_ref()) {
            outputs::replace_atomically(path.as_ref(), |temporary| {
                let hint = "hint: run this in a writable directory";
                write(temporary).map_err(|error| error!("{error}\n{hint}"))
            })?;
        }
        let (key, path) = (
            quoted(&self.path_on_host()),
            quoted(&format!("{{here}}/{path}")),
        );
        Ok(format!("files.{key} = {{ template = {path} }}\n"))
    }
}

/// Replaces the addresses in `text` with `{servers}`. Returns `None` if it has none.
fn to_template(text: &str) -> Option<String> {
    let marked = ENSEMBLE
        .is_match(text)
        .then(|| ENSEMBLE.replace_all(text, "\0"))?;
    Some(
        BRACED
            .replace_all(&marked, "{lbrace}$1")
            .replace('\0', "{servers}"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_become_placeholders() {
        for (text, template) in [
            (
                "zk=zk-1.prod:2181, zk-2.prod:2182/app\r\n",
                Some("zk={servers}/app\r\n"),
            ),
            (
                "<value>10.0.0.1:2181</value>",
                Some("<value>{servers}</value>"),
            ),
            ("a: ${ZK:localhost:2181}", Some("a: ${ZK:{servers}}")),
            (
                "${name} zk://[::1]:2181",
                Some("${lbrace}name} zk://{servers}"),
            ),
            ("ports: ['2181:2181']", None),
            ("db = localhost:21810", None),
        ] {
            assert_eq!(to_template(text).as_deref(), template);
        }
    }
}
