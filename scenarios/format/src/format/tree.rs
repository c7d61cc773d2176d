//! The `tree` key, which names the data that the servers start with: a real server's data
//! directory, a history file with an initial tree, or a TOML file of nodes.
//!
//! Parsing stores only the path, so a saved run opens even if the directory is gone.

use super::reader::{FormatError, Table};
use super::{Scenario, tree_file};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::File;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use zabsim_datadir::{Directory, is_server_data, recover};
use zabsim_model::{InitialTree, znode};
use zabsim_simulator::StartingTree;
use zabsim_store::has_extension;
use zabsim_types::{CONFIG_NODE, Error, error};

/// A tree that has been read.
#[non_exhaustive]
pub struct LoadedTree {
    /// The nodes and sessions, ready for a run.
    pub start: StartingTree,
    /// Reasons why the tree may lack committed transactions.
    pub warnings: Vec<String>,
}

impl Scenario {
    /// Reads the tree that the `tree` key names, or returns `None` without that key. A process
    /// reads each path once, and all later runs share the result.
    pub fn load_tree(&self) -> Result<Option<Arc<LoadedTree>>, Error> {
        static LOADED: Mutex<BTreeMap<(String, usize), Arc<LoadedTree>>> =
            Mutex::new(BTreeMap::new());
        let Some(path) = self.tree.as_deref() else {
            return Ok(None);
        };
        if self.plan.ensemble.real_servers.is_some() {
            return Err(
                error!("`tree` cannot be used with real servers, which start empty")
                    .hint("remove `tree`, or use the built-in servers"),
            );
        }
        let mut loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
        let frame_bytes_max = self.plan.ensemble.rules.frame_bytes_max;
        let tree = match loaded.entry((path.to_owned(), frame_bytes_max)) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(Arc::new(load(Path::new(path), frame_bytes_max)?)),
        };
        Ok(Some(Arc::clone(tree)))
    }
}

/// Whether `path` is read as a TOML file of nodes, because it is neither a history nor a server's
/// data.
pub fn is_tree_file(path: &Path) -> bool {
    !path.is_dir() && !has_extension(path, "jsonl") && !is_server_data(path)
}

/// Reads the tree from a history file (`.jsonl`), a TOML file or a server's data directory.
fn load(path: &Path, frame_bytes_max: usize) -> Result<LoadedTree, Error> {
    let (tree, warnings) = if has_extension(path, "jsonl") {
        (read_history(path)?, Vec::new())
    } else if path.exists() && is_tree_file(path) {
        let nodes = tree_file::read(path, frame_bytes_max)?;
        (tree_file::to_initial_tree(nodes)?, Vec::new())
    } else {
        let recovered = Directory::open(path).and_then(|directory| recover(&directory));
        let recovered = recovered.map_err(|error| error.to_string())?;
        (recovered.tree, recovered.warnings)
    };
    let start = StartingTree::new(tree);
    Ok(LoadedTree { start, warnings })
}

/// Reads the initial tree of a history file.
fn read_history(path: &Path) -> Result<InitialTree, Error> {
    let invalid = |reason: &dyn std::fmt::Display| format!("{}: {reason}", path.display());
    let file = File::open(path).map_err(|error| invalid(&error))?;
    let tree = znode::read_initial_tree(file).map_err(|fault| invalid(&fault))?;
    let tree = tree.ok_or_else(|| invalid(&"the history has no initial tree"))?;
    if tree.node(CONFIG_NODE).is_none() {
        return Ok(tree);
    }
    // Drop the configuration node. It lists the recorded ensemble's members, and the built-in
    // servers must list their own.
    let nodes = tree.nodes().iter().filter(|it| &*it.path != CONFIG_NODE);
    let (zxid, sessions) = (tree.zxid(), tree.sessions().clone());
    InitialTree::new(zxid, sessions, nodes.cloned().collect())
        .map_err(|error| invalid(&error))
        .map_err(Error::from)
}

/// Removes a leading `{here}/`, the placeholder for zabsim's working directory. The placeholder
/// is redundant, because a relative path already starts at that directory.
pub(super) fn without_here(path: &str) -> &str {
    path.strip_prefix("{here}/").unwrap_or(path)
}

/// Reads the `tree` key, if present, and stores its path in `scenario`.
pub(super) fn read(top: &Table<'_>, scenario: &mut Scenario) -> Result<(), FormatError> {
    if let Some(value) = top.get("tree") {
        match value.str()? {
            "" => {
                return Err(value.error(error!("`tree` is empty").hint("specify a data directory")));
            }
            path => scenario.tree = Some(without_here(path).to_owned()),
        }
    }
    Ok(())
}
