//! References to values from the shell and env files, which a scenario stores instead of the
//! values because they may be secrets.

use std::collections::BTreeMap;

/// Starts an argument that is split like a Compose `command` once its variables are resolved.
pub const WORDS: &str = "{words}";

/// Returns the placeholder for the entry `key` of a scenario's `[variables]`.
pub fn placeholder(key: &str) -> String {
    format!("{{variable:{key}}}")
}

/// An entry of a scenario's `[variables]`: where to find a value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Variable {
    /// The name in the shell and in `files`.
    pub name: String,
    /// How the shell and `files` supply the value.
    pub source: Source,
    /// The files to read.
    pub files: EnvFiles,
    /// Whether the value is a secret, whatever its name.
    pub is_secret: bool,
    /// The checksum of the value with which a campaign started. `None` elsewhere, and for a secret.
    pub checksum: Option<u16>,
}

/// The places in which a [`Variable`] is looked up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Source {
    /// The shell, and then the files.
    #[default]
    Dotenv,
    /// The files, and then the shell.
    EnvFile,
    /// The whole contents of the first file.
    File,
    /// A Secret in the Kubernetes manifests. The name is `NAMESPACE/SECRET/KEY`.
    Manifest,
}

impl Source {
    /// All sources.
    pub const ALL: [Source; 4] = [
        Source::Dotenv,
        Source::EnvFile,
        Source::File,
        Source::Manifest,
    ];

    /// Returns the scenario key that lists the files.
    pub fn key(self) -> &'static str {
        match self {
            Source::Dotenv => "dotenv",
            Source::EnvFile => "env_file",
            Source::File => "file",
            Source::Manifest => "manifest",
        }
    }
}

/// Files of `NAME=value` lines, of which the last definition applies.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EnvFiles {
    /// The paths, in the order in which they are read.
    pub paths: Vec<String>,
    /// Those of `paths` whose values have no quotes and no interpolation.
    pub raw: Vec<String>,
    /// The values for `${NAME}` in the files. They can contain a [`placeholder`].
    pub with: BTreeMap<String, String>,
}

/// A part of a value, as a scenario stores it.
#[derive(Clone)]
pub enum Piece {
    Text(String),
    /// The value of the variable with this key.
    Variable(String),
}

impl Piece {
    /// Returns the variable's key, or `None` for text.
    pub fn key(&self) -> Option<&str> {
        match self {
            Piece::Text(_) => None,
            Piece::Variable(key) => Some(key),
        }
    }
}

/// Joins `pieces`, with the result of `refer` for each variable's key.
pub fn join(pieces: &[Piece], refer: fn(&str) -> String) -> String {
    String::from_iter(pieces.iter().map(|piece| match piece {
        Piece::Text(text) => text.clone(),
        Piece::Variable(key) => refer(key),
    }))
}
