//! Shows a replay the files of the current checkout as the saved run saw them: at the same paths,
//! with the same modification times, and with the same Python bytecode caches.

use super::path::{Node, Path, file_name, parent, strip_directory};
use crate::preload::kernel::Kernel;
use crate::preload::prelude::*;
use crate::preload::sys::fs;

/// Finds `path` in a table that is sorted by path.
fn find<T: Copy>(table: &[(Vec<u8>, T)], path: &[u8]) -> Option<T> {
    let index = table.binary_search_by(|(known, _)| known[..].cmp(path));
    Some(table[index.ok()?].1)
}

impl Kernel {
    /// Returns the moved directory that contains a visible path.
    pub(super) fn moved_directory(&self, visible: &[u8]) -> Option<&Vec<u8>> {
        let mut directories = self.setup.relocation.moves.iter().map(|(old, _)| old);
        directories.find(|old| strip_directory(visible, old).is_some())
    }

    /// Returns the modification time that a file had in the saved run, if it differs now.
    pub(super) fn saved_time(&self, visible: &[u8]) -> Option<[i64; 2]> {
        let time = find(&self.setup.relocation.modified_ns, visible)?;
        Some([(time / SECOND) as i64, (time % SECOND) as i64])
    }

    /// Redirects a path outside the host if only the saved run's machine has its file.
    pub(super) fn supply_saved_file(&self, path: &mut Path) -> SysResult<()> {
        let relocation = &self.setup.relocation;
        let Some(checkout) = &relocation.checkout else {
            return Ok(());
        };
        // `realpath` examines each parent of a moved directory, so any directory must stand in.
        let mut moves = relocation.moves.iter();
        if moves.any(|(old, _)| strip_directory(parent(old), &path.visible).is_some())
            && !(path.stat(AT_SYMLINK_NOFOLLOW)).is_ok_and(|stat| stat.is(S_IFDIR))
        {
            path.redirect(b"/");
        }
        if path.visible.ends_with(b".pyc")
            && file_name(parent(&path.visible)) == b"__pycache__"
            && strip_directory(&path.visible, checkout).is_some()
        {
            let Some((offset, length)) = find(&relocation.bytecode, &path.visible) else {
                // No file has an empty name.
                path.redirect(b"");
                return Ok(());
            };
            let file = fs::open(&relocation.bytecode_file, O_RDONLY)?;
            let bytes = fs::read_at(file.0, offset as usize, length as usize)?;
            path.node = Some(Node::Contents(bytes));
        }
        Ok(())
    }

    /// Points the dynamic linker's variables at the current checkout, because the linker opens
    /// libraries before the shim can translate paths.
    pub fn relocate_libraries(&self, environment: &mut [Vec<u8>]) {
        let current = |path: &[u8]| {
            (self.setup.relocation.current_path(path)).unwrap_or_else(|| path.to_vec())
        };
        for entry in environment {
            for name in [&b"LD_LIBRARY_PATH="[..], b"LD_PRELOAD="] {
                if let Some(list) = entry.strip_prefix(name) {
                    let paths: Vec<_> = list.split(|byte| *byte == b':').map(current).collect();
                    *entry = [name, &paths.join(&b':')].concat();
                }
            }
        }
    }
}

impl Task {
    /// Ends the program if the dynamic linker has loaded `library` from the old checkout.
    pub fn reject_old_library(&mut self, library: &[u8]) {
        if self.setup.relocation.current_path(library).is_some() {
            self.fail(&format!(
                "it is linked to {}, which is in another checkout; build it again",
                String::from_utf8_lossy(library)
            ));
        }
    }
}
