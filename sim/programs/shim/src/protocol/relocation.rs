//! The description of how a replay's files differ from those of the saved run.

use super::codec::{Field, encode_struct};

/// Makes another checkout look like the one in which a run was saved. The default changes nothing.
/// Paths are absolute, have no trailing slash, and are those of the saved run unless noted.
#[derive(Clone, Debug, Default)]
pub struct Relocation {
    /// The directories that have moved, each with its path on this machine.
    pub moves: Vec<(Vec<u8>, Vec<u8>)>,
    /// The real user and group that saved the run. `None` means the current ones.
    pub owner: Option<(u32, u32)>,
    /// Files with the modification times to show, in nanoseconds since 1970. Sorted by path.
    pub modified_ns: Vec<(Vec<u8>, u64)>,
    /// The directory in which `bytecode` replaces all of Python's caches, if any.
    pub checkout: Option<Vec<u8>>,
    /// Python's cache files, each with its offset and length in `bytecode_file`. Sorted by path.
    pub bytecode: Vec<(Vec<u8>, (u64, u64))>,
    /// A path on this machine.
    pub bytecode_file: Vec<u8>,
}
encode_struct!(Relocation { moves owner modified_ns checkout bytecode bytecode_file });

/// Replaces the directory `from` at the start of `path` with `to`. If `to` is inside `from`, a path
/// in `to` is already translated.
fn translate(path: &[u8], from: &[u8], to: &[u8]) -> Option<Vec<u8>> {
    let is_boundary = |rest: &&[u8]| matches!(rest, [] | [b'/', ..]);
    let below = |directory: &[u8]| path.strip_prefix(directory).filter(is_boundary);
    let rest = below(from).filter(|_| to.len() < from.len() || below(to).is_none())?;
    Some([to, rest].concat())
}

impl Relocation {
    /// Returns this machine's path for a path of the saved run, or `None` if it has not moved.
    pub fn current_path(&self, saved: &[u8]) -> Option<Vec<u8>> {
        (self.moves.iter()).find_map(|(old, new)| translate(saved, old, new))
    }

    /// Returns the saved run's path for a path on this machine.
    pub fn saved_path(&self, current: &[u8]) -> Vec<u8> {
        let saved = (self.moves.iter()).find_map(|(old, new)| translate(current, new, old));
        saved.unwrap_or_else(|| current.to_vec())
    }
}
