//! Reads the values of a scenario's variables from the shell and from files.

use super::Variables;
use crate::format::compose::Machine;
use crate::format::tree::without_here;
use std::collections::BTreeMap;
use std::path::Path;
use zabsim_compose::{
    Context, EnvFiles, Source, Variable, escape_braces, read_env_files, read_secrets,
};
use zabsim_simulator::spec::secrets::Secrets;
use zabsim_types::{Error, error};

/// The maximum number of variables that refer to each other in a chain.
const DEPTH_MAX: usize = 40;
/// The maximum size of all inserted values.
const BYTES_MAX: usize = 64 << 20;

/// The syntax of a text that refers to variables.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Syntax {
    /// The text is used as it is.
    Plain,
    /// The text has other placeholders, so the braces in a value are escaped.
    Placeholders,
    /// A regular expression, in which a reference is `\{variable:NAME\}` and matches literally.
    Pattern,
}

/// Looks up variables, and collects the secrets among them.
pub(super) struct Lookup<'a> {
    variables: &'a Variables,
    /// The contents of the files that have been read.
    files: BTreeMap<&'a EnvFiles, BTreeMap<String, String>>,
    inserted_bytes: usize,
    depth: usize,
    pub(super) secrets: Secrets,
}

impl<'a> Lookup<'a> {
    pub(super) fn new(variables: &'a Variables) -> Self {
        let (files, inserted_bytes, depth, secrets) = Default::default();
        Lookup {
            variables,
            files,
            inserted_bytes,
            depth,
            secrets,
        }
    }

    /// Replaces the references in `text`. Without `[variables]`, a scenario has no references.
    pub(super) fn expand(&mut self, mut text: &str, syntax: Syntax) -> Result<String, Error> {
        let (open, close) = match syntax {
            Syntax::Pattern => (r"\{variable:", r"\}"),
            _ => ("{variable:", "}"),
        };
        let mut out = String::new();
        while !self.variables.is_empty()
            && let Some((before, rest)) = text.split_once(open)
            && let Some((key, rest)) = rest.split_once(close)
        {
            let value = self.value(key)?;
            self.inserted_bytes += value.len();
            if self.inserted_bytes > BYTES_MAX {
                return Err(
                    error!("the variables expand to more than {} MiB", BYTES_MAX >> 20)
                        .hint("pass large values in files"),
                );
            }
            out += before;
            out += &match syntax {
                Syntax::Plain => value,
                Syntax::Placeholders => escape_braces(&value),
                Syntax::Pattern => regex_syntax::escape(&value),
            };
            text = rest;
        }
        Ok(out + text)
    }

    /// Returns the value of the entry `key`.
    pub(super) fn value(&mut self, key: &str) -> Result<String, Error> {
        let Variable {
            name,
            source,
            files,
            is_secret,
            ..
        } = self.variables.get(key).ok_or_else(|| {
            error!("unknown variable in {{variable:{key}}}").hint("add it to [variables]")
        })?;
        let in_shell = Machine.variable(name);
        let value = match (source, &files.paths[..]) {
            (Source::File, [path]) => Some(read_file(path).map_err(|reason| {
                error!("{path}: {reason}").hint(format!("the variable {name} needs this file"))
            })?),
            (Source::Manifest, paths) => {
                if !self.files.contains_key(files) {
                    let paths =
                        Vec::from_iter(paths.iter().map(|it| without_here(it).to_string().into()));
                    let secrets = read_secrets(&paths, &Machine).map_err(|it| it.to_string())?;
                    self.files.insert(files, secrets);
                }
                let missing = || {
                    error!("{} has no Secret value {name}", paths.join(", "))
                        .hint("restore that manifest")
                };
                Some(self.files[files].get(name).cloned().ok_or_else(missing)?)
            }
            (Source::Dotenv, _) if in_shell.is_some() => in_shell,
            _ => self.contents(files)?.get(name).cloned().or(in_shell),
        };
        let value = value.ok_or_else(|| {
            let file = files.paths.last().map(|it| format!(", or set it in {it}"));
            error!("the variable {name} is not set").hint(format!(
                "zabsim does not store its value, so export it{}",
                file.unwrap_or_default()
            ))
        })?;
        match is_secret {
            true => self.secrets.declare(name, &value),
            false => self.secrets.examine(name, &value),
        }
        Ok(value)
    }

    fn contents(&mut self, files: &'a EnvFiles) -> Result<&BTreeMap<String, String>, Error> {
        if !self.files.contains_key(files) {
            if self.depth == DEPTH_MAX {
                return Err(error!("the variables refer to each other")
                    .hint("remove the cycle from `with`"));
            }
            let mut resolved = files.clone();
            self.depth += 1;
            let expanded = resolved
                .with
                .values_mut()
                .try_for_each(|text| self.expand(text, Syntax::Plain).map(|it| *text = it));
            self.depth -= 1;
            expanded?;
            for path in resolved.paths.iter_mut().chain(&mut resolved.raw) {
                *path = without_here(path).to_string();
            }
            let contents = read_env_files(&resolved, &Machine).map_err(|it| it.to_string())?;
            // A referenced value may be built from another one in the same file.
            contents
                .iter()
                .for_each(|(name, value)| self.secrets.examine(name, value));
            self.files.insert(files, contents);
        }
        Ok(&self.files[files])
    }
}

/// Reads a text file that a scenario names. Only a regular file can be read again for each run.
pub(super) fn read_file(path: &str) -> Result<String, Error> {
    let path = without_here(path).to_string();
    match Path::new(&path) {
        path if path.exists() && !path.is_file() => Err("not a regular file".into()),
        path => Machine.read(path),
    }
}
