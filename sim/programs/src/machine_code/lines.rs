//! Maps addresses to source locations.

use super::go;
use gimli::{Dwarf, EndianArcSlice, LittleEndian};
use object::{Object, ObjectSection};
use std::sync::Mutex;
use zabsim_shim::protocol::source_location;

/// The parts of the paths of Rust's and C++'s standard libraries, whose code is often inlined.
const STANDARD_LIBRARIES: [&str; 3] = ["/rustc/", "/library/", "/usr/include/"];

/// The line tables of a file.
pub(super) struct Lines {
    go: Option<go::Table>,
    dwarf: Option<Mutex<addr2line::Context<EndianArcSlice<LittleEndian>>>>,
}

impl Lines {
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        let file = object::File::parse(bytes).ok()?;
        let dwarf = Dwarf::load(|id| {
            // A compressed section counts as missing.
            let section = file.section_by_name(id.name());
            let data = section.and_then(|it| it.uncompressed_data().ok());
            Ok::<_, ()>(EndianArcSlice::new(
                data.unwrap_or_default().into(),
                LittleEndian,
            ))
        });
        Some(Self {
            go: go::Table::find(&file),
            dwarf: addr2line::Context::from_dwarf(dwarf.ok()?)
                .ok()
                .map(Mutex::new),
        })
    }

    /// Returns a location such as `src/cache.rs:42`, with at most one directory.
    pub(super) fn locate(&self, address: u64) -> Option<String> {
        let in_go = self.go.as_ref().and_then(|table| table.locate(address));
        let (path, line) = in_go.or_else(|| self.locate_in_dwarf(address))?;
        Some(source_location(&path, line as usize))
    }

    /// Returns the innermost location outside the standard libraries, or else the outermost one.
    fn locate_in_dwarf(&self, address: u64) -> Option<(String, u32)> {
        let context = self.dwarf.as_ref()?.lock().ok()?;
        let mut frames = context.find_frames(address).skip_all_loads().ok()?;
        let mut found = None;
        while let Ok(Some(frame)) = frames.next() {
            if let Some((path, line)) = frame.location.and_then(|it| it.file.zip(it.line)) {
                found = Some((path.to_string(), line));
                if !STANDARD_LIBRARIES.iter().any(|part| path.contains(part)) {
                    break;
                }
            }
        }
        found
    }
}
