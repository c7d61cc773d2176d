//! Supplies the bytecode of the machine's Python modules whose `.pyc` file is missing or stale.
//! Programs cannot write those files, so each start would otherwise compile the modules again.

use super::path::{Node, Path, file_name, join, parent};
use crate::preload::prelude::*;
use crate::preload::sys::fs;
use crate::protocol::Query;

/// Whether Python code may define a loader that compiles modules in its own way, but would use
/// ordinary bytecode if it found any.
fn compiles_modules_itself(code: &str) -> bool {
    code.contains("source_to_code")
        && !code.contains("get_code")
        && !code.contains("cache_from_source")
}

/// Returns the source file of `DIRECTORY/__pycache__/NAME.cpython-VERSION.pyc`. Returns `None` for
/// any other path, including the files of `python -O` and of import hooks.
fn source_of(cache: &[u8]) -> Option<Vec<u8>> {
    let name = str::from_utf8(file_name(cache.strip_suffix(b".pyc")?)).ok()?;
    let (module, version) = name.rsplit_once(".cpython-")?;
    (version.parse::<u32>().is_ok() && file_name(parent(cache)) == b"__pycache__")
        .then(|| join(parent(parent(cache)), format!("{module}.py").as_bytes()))
}

/// Whether Python would accept the file `cache` for a source file with this metadata (PEP 552).
fn is_current(cache: &Path, source: &fs::Stat) -> bool {
    let header = cache
        .open(O_RDONLY, 0)
        .and_then(|file| fs::read_at(file.0, 4, 12));
    let expected = [0, source.modified[0] as u32, source.size as u32].map(u32::to_le_bytes);
    // A file with flags is validated by a hash instead.
    header.is_ok_and(|it| it.first() > Some(&0) || it == expected.as_flattened())
}

impl Task {
    /// Whether creating `path` would add to a bytecode cache among the machine's files. Python
    /// never syncs its caches, so a power loss could tear a private one and break a correct
    /// program. This does not apply in an image, or if the program compiles explicitly.
    pub(super) fn adds_machine_bytecode(&self, path: &Path) -> bool {
        // Python writes `NAME.pyc.NUMBER`, and then renames it.
        let is_new_bytecode = || file_name(&path.visible).windows(5).any(|it| it == b".pyc.");
        self.setup.root.is_none()
            && !self.fs.python.compiles_explicitly
            && path.is_in_python_cache()
            && (self.is_lower(path.area) || self.is_copy(path.native()))
            && (!self.has_copies() || is_new_bytecode())
    }

    /// Whether supplied bytecode might bypass one of the program's import hooks.
    fn has_import_hook(&mut self) -> bool {
        for source in std::mem::take(&mut self.fs.python.unexamined) {
            let code = fs::read_text(&String::from_utf8_lossy(&self.native_path(&source)));
            self.fs.python.has_import_hook |= code.is_ok_and(|it| compiles_modules_itself(&it));
        }
        self.fs.python.has_import_hook
            || compiles_modules_itself(&String::from_utf8_lossy(&self.process().image.arguments))
    }

    /// Makes `path` a generated file if Python is opening it for bytecode that it would not find.
    pub(super) fn supply_bytecode(&mut self, path: &mut Path) {
        let source = source_of(&path.visible);
        if source.is_none() && !path.visible.ends_with(b".py") {
            return;
        }
        let python = self.process().image.executable.clone();
        let is_opened = self.setup.has_simulator
            && self
                .link
                .call
                .is_some_and(|it| matches!(it as usize, nr::open | nr::openat));
        if !is_opened || !file_name(&python).starts_with(b"python") {
            return;
        }
        let module = source.clone().unwrap_or_else(|| path.visible.clone());
        self.fs.python.compiles_explicitly |= file_name(&module) == b"py_compile.py";
        self.fs.python.unexamined.insert(module);
        let is_supplied = path.node.is_none()
            && (path.area.is_outside() || self.is_copy(path.native()))
            && self.area_of(&python).is_outside();
        let Some(source) = source.filter(|_| is_supplied) else {
            return;
        };
        let Ok(file) = self.resolve(AT_FDCWD, &source) else {
            return;
        };
        if self.is_copy(file.native())
            || !self
                .stat(&file, 0)
                .is_ok_and(|stat| stat.is(S_IFREG) && !is_current(path, &stat))
            || self.has_import_hook()
        {
            return;
        }
        let [python, native] = [&python, &file.visible]
            .map(|it| String::from_utf8_lossy(&self.native_path(it)).into_owned());
        let bytecode: Vec<u8> = self.ask(Query::Bytecode {
            python,
            path: native,
        });
        if !bytecode.is_empty() {
            self.report_read(&source);
            path.node = Some(Node::Contents(bytecode));
        }
    }
}
