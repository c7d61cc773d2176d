//! Describes a live process, and detects its language from its executable and mapped libraries.

use crate::procfs::{Mapping, parse_mapping};
use std::fs::{self, File};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use zabsim_shim::protocol::inspection::ProcessInfo;

/// The shim's file name as a debugger sees it. It is the number of the descriptor from which each
/// process loads the shim.
pub const SHIM_FILE_NAME: &str = "4092";

/// The runtime of a process, which determines how to read its stacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    /// A HotSpot JVM.
    Java,
    /// CPython.
    Python,
    /// A Go executable.
    Go,
    /// Any other executable.
    Native,
}

/// A live process of a program.
#[derive(Clone, Debug)]
pub struct Process {
    /// The process ID that the program sees.
    pub pid: i32,
    /// The process ID on the machine.
    pub native_id: i32,
    /// The executable's path on the machine.
    pub executable: PathBuf,
    /// The arguments, separated by spaces.
    pub command_line: String,
    /// The executable's load bias if the shim mapped it, as it does for a static executable. `None`
    /// if Linux loaded the executable.
    pub load_bias: Option<u64>,
    /// The runtime.
    pub language: Language,
    /// The address at which the shim is loaded, or `None` if it cannot be determined.
    pub shim_address: Option<u64>,
    /// The paths of the mapped files.
    mapped_files: Vec<PathBuf>,
}

impl Process {
    /// Completes the shim's description of a process with data from `/proc`.
    pub(super) fn of(info: ProcessInfo) -> Process {
        let directory = PathBuf::from(format!("/proc/{}", info.native_id));
        let maps = fs::read(directory.join("maps")).unwrap_or_default();
        let lines = maps.split(|byte| *byte == b'\n');
        let mappings = lines.filter_map(parse_mapping);
        let files: Vec<Mapping> = mappings.filter(|it| it.path.is_absolute()).collect();
        let shim = fs::metadata(directory.join("fd").join(SHIM_FILE_NAME));
        let shim_address = shim.ok().and_then(|shim| {
            let is_shim = |it: &&Mapping| it.is_memfd() && it.inode == shim.ino();
            Some(files.iter().find(is_shim)?.range.start)
        });
        let mut process = Process {
            pid: info.pid,
            native_id: info.native_id,
            executable: info.executable.into(),
            command_line: info.command_line,
            load_bias: info.load_bias,
            language: Language::Native,
            shim_address,
            mapped_files: files.into_iter().map(|it| it.path).collect(),
        };
        if process.library("libjvm.so").is_some() {
            process.language = Language::Java;
        } else if process
            .library("libpython3")
            .or(process.library("python3"))
            .is_some()
        {
            process.language = Language::Python;
        } else if has_go_sections(&process.executable) == Some(true) {
            process.language = Language::Go;
        }
        process
    }

    /// Returns the path of a mapped file whose name starts with `prefix`.
    pub fn library(&self, prefix: &str) -> Option<&Path> {
        self.mapped_files.iter().map(PathBuf::as_path).find(|path| {
            let name = path.file_name().unwrap_or_default();
            name.as_encoded_bytes().starts_with(prefix.as_bytes())
        })
    }
}

/// Whether the ELF file at `path` has Go's build information. `None` if the file cannot be read.
fn has_go_sections(path: &Path) -> Option<bool> {
    const SECTION: &[u8] = b".go.buildinfo\0";
    let file = File::open(path).ok()?;
    // Reads a little-endian integer of `size` bytes at `offset`.
    let number = |offset: u64, size: usize| {
        let mut bytes = [0; 8];
        file.read_exact_at(&mut bytes[..size], offset).ok()?;
        Some(u64::from_le_bytes(bytes))
    };
    // The file header has the offset of the 64-byte section headers at byte 40, and the index of
    // the section of names at byte 62. A section header has its offset at 24 and its size at 32.
    let header = number(40, 8)?.checked_add(64 * number(62, 2)?)?;
    let mut names = vec![0; number(header.checked_add(32)?, 8)?.min(1 << 16) as usize];
    file.read_exact_at(&mut names, number(header + 24, 8)?)
        .ok()?;
    Some(names.windows(SECTION.len()).any(|name| name == SECTION))
}
