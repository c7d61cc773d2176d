//! Reads files and images, limits the total size of the input, and collects warnings.

use super::sources::Sources;
use crate::node::{Node, Value};
use crate::reference::Piece;
use crate::running_server::RunningServers;
use crate::{Context, ImageFacts, Result};
use indexmap::{IndexMap, IndexSet};
use std::cell::{Cell, RefCell};
use std::path::Path;

/// The maximum nesting of values, variable references, `extends` and `include`.
const DEPTH_MAX: usize = 32;
/// The maximum size of all values, including copies. Without it, a small file could grow
/// exponentially through aliases or variables.
const BYTES_MAX: usize = 64 << 20;
/// The maximum number of ignored keys that the warning names.
const NAMED_MAX: usize = 30;

pub struct Inputs<'a> {
    pub context: &'a dyn Context,
    pub sources: Sources,
    pub servers: RunningServers,
    used_bytes: Cell<usize>,
    images: RefCell<IndexMap<String, Option<ImageFacts>>>,
    warnings: RefCell<IndexSet<String>>,
    /// The first position of each ignored key.
    ignored: RefCell<IndexMap<String, Node>>,
}

impl<'a> Inputs<'a> {
    /// `key_suffix` ends the key of each variable in `sources`.
    pub fn new(context: &'a dyn Context, key_suffix: &str) -> Self {
        let (used_bytes, images, warnings, ignored) = Default::default();
        Inputs {
            context,
            sources: Sources::new(key_suffix),
            servers: RunningServers::new(),
            used_bytes,
            images,
            warnings,
            ignored,
        }
    }

    /// Counts `bytes` toward the size limit, and checks the nesting `depth`.
    pub fn admit(&self, at: &Node, bytes: usize, depth: usize) -> Result<()> {
        self.used_bytes.update(|used| used + bytes);
        let problem = if depth > DEPTH_MAX {
            format!("`{}` is nested more than {DEPTH_MAX} levels deep", at.key)
        } else if self.used_bytes.get() > BYTES_MAX {
            format!("the project expands to more than {} MiB", BYTES_MAX >> 20)
        } else {
            return Ok(());
        };
        Err(at.error(problem + "\nhint: look for cycles and repeated references"))
    }

    /// Checks that a copy of `node` at `depth` stays within the limits.
    pub fn admit_copy(&self, node: &Node, depth: usize) -> Result<()> {
        let bytes = size_of::<Node>() + node.key.len() + node.as_str().map_or(0, str::len);
        self.admit(node, bytes + node.pieces.len() * size_of::<Piece>(), depth)?;
        match &node.value {
            Value::List(items) => items
                .iter()
                .try_for_each(|it| self.admit_copy(it, depth + 1)),
            _ => node
                .entries()
                .try_for_each(|it| self.admit_copy(it.1, depth + 1)),
        }
    }

    /// Reads the file that the value `at` refers to.
    pub fn read(&self, path: &Path, at: &Node) -> Result<String> {
        let text = self.context.read(path).map_err(|reason| match at.line {
            0 => at.error(reason),
            _ => at.error(format!(
                "`{}` refers to {}: {reason}",
                at.key,
                path.display()
            )),
        })?;
        self.admit(at, text.len(), 0).map(|()| text)
    }

    pub fn image(&self, reference: &str) -> Option<ImageFacts> {
        let mut images = self.images.borrow_mut();
        let entry = images.entry(reference.into());
        entry
            .or_insert_with(|| self.context.image(reference))
            .clone()
    }

    pub fn warn(&self, at: &Node, message: impl Into<zabsim_types::Error>) {
        self.warnings
            .borrow_mut()
            .insert(at.error(message).to_string());
    }

    /// Adds `what` to the single warning about ignored keys.
    pub fn ignore(&self, at: &Node, what: &str) {
        self.ignored
            .borrow_mut()
            .entry(what.into())
            .or_insert(at.with(Value::Null));
    }

    /// Returns all warnings. `file` is the first Compose file.
    pub fn take_warnings(&self, file: &str) -> Vec<String> {
        let mut keys =
            Vec::from_iter(
                self.ignored
                    .take()
                    .iter()
                    .map(|(what, at)| match &*at.file == file {
                        true => format!("{what} (line {})", at.line),
                        false => format!("{what} ({}:{})", at.file, at.line),
                    }),
            );
        if let Some(more @ 1..) = keys.len().checked_sub(NAMED_MAX) {
            keys.splice(NAMED_MAX.., [format!("and {more} more")]);
        }
        let ignored = (!keys.is_empty())
            .then(|| format!("{file}: the simulation ignores {}", keys.join(", ")));
        self.warnings.take().into_iter().chain(ignored).collect()
    }
}
