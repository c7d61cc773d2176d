//! Finds and names the preemption sites in executables and shared libraries, for the shim.
//!
//! The results are a function of a file's contents, so caching them cannot change a run.

mod functions;
mod go;
mod lines;
mod sites;
mod spin_loops;

use functions::Symbols;
use lines::Lines;
use object::{Object, ObjectSegment};
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use zabsim_shim::protocol::{Analysis, CodeSite, CodeSites, PAGE_BYTES, SiteName};

/// The starts of the names of the files that get no sites. The C and C++ runtimes implement the
/// locks themselves. Cryptographic libraries keep data in their code, and may verify its checksum.
const SKIPPED_FILES: [&str; 12] = [
    "ld-",
    "libc-",
    "libc.",
    "libc++",
    "libcrypto",
    "libgcc_s",
    "libm.",
    "libnss",
    "libpthread",
    "libssl",
    "libstdc++",
    "memfd:",
];

/// The section with which ClickHouse verifies the checksum of its code.
const CHECKSUM_SECTION: &str = ".clickhouse.hash";

/// The maximum number of files in the cache.
const CACHED_FILES_MAX: usize = 64;

/// The device, inode, size and modification time of a file.
type FileKey = (u64, u64, u64, i64, i64);

/// An analyzed ELF file.
struct Module {
    /// The file offset, the virtual address and the size of each segment.
    segments: Vec<(u64, u64, u64)>,
    symbols: Symbols,
    sites: Vec<CodeSite>,
    pauses: Vec<u64>,
    /// The names that have been requested, by address. Every run asks for them again.
    names: Mutex<BTreeMap<u64, Option<SiteName>>>,
    /// The source locations, which are read when the first site is named.
    lines: OnceLock<Option<Lines>>,
}

/// Returns the sites of the code that is mapped from `offset` in a file, if it has any.
pub(crate) fn sites(path: &str, offset: u64) -> Option<Analysis> {
    let module = module(path)?;
    Some(Analysis {
        code: module.sites_at(offset)?,
        pauses: module.pauses.clone(),
    })
}

/// Names the site or the variable at a virtual address in a file.
pub(crate) fn name(path: &str, address: u64) -> Option<SiteName> {
    let module = module(path)?;
    let mut names = module.names.lock().unwrap_or_else(PoisonError::into_inner);
    let name = names.entry(address);
    name.or_insert_with(|| module.name(path, address)).clone()
}

/// Returns the analysis of the file at `path`, or `None` if the file gets no sites.
fn module(path: &str) -> Option<Arc<Module>> {
    type Entry = (FileKey, Option<Arc<Module>>);
    static CACHE: Mutex<Vec<Entry>> = Mutex::new(Vec::new());
    let name = path.rsplit('/').next()?;
    if SKIPPED_FILES.iter().any(|start| name.starts_with(start)) {
        return None;
    }
    let it = std::fs::metadata(path).ok()?;
    let key = (it.dev(), it.ino(), it.len(), it.mtime(), it.mtime_nsec());
    let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    let module = match cache.iter().position(|(known, _)| *known == key) {
        Some(position) => cache.remove(position).1,
        None => Module::parse(&std::fs::read(path).ok()?, name).map(Arc::new),
    };
    cache.truncate(CACHED_FILES_MAX - 1);
    cache.insert(0, (key, module.clone()));
    module
}

impl Module {
    fn parse(bytes: &[u8], file_name: &str) -> Option<Self> {
        let file = object::File::parse(bytes).ok()?;
        if file.section_by_name(CHECKSUM_SECTION).is_some() {
            return None;
        }
        let symbols = Symbols::read(&file, file_name);
        let segments = file.segments().map(|segment| {
            let (offset, size) = segment.file_range();
            (offset, segment.address(), size)
        });
        Some(Self {
            segments: segments.collect(),
            sites: sites::find(&file, &symbols),
            pauses: sites::find_pauses(&file, &symbols),
            names: Mutex::default(),
            symbols,
            lines: OnceLock::new(),
        })
    }

    /// Returns the sites for a mapping that starts at the file offset `offset`.
    fn sites_at(&self, offset: u64) -> Option<CodeSites> {
        // Segments can share a page of the file, so look for the one with the code.
        let site = self.sites.first()?.address;
        let mut segments = self.segments.iter();
        let (start, address, size) = *segments.find(|it| (it.1..it.1 + it.2).contains(&site))?;
        let is_mapped = (start - start % PAGE_BYTES..start + size).contains(&offset);
        is_mapped.then(|| CodeSites {
            start: address.wrapping_add(offset).wrapping_sub(start),
            sites: self.sites.clone(),
        })
    }

    /// Names the site or the variable at a virtual address.
    fn name(&self, path: &str, address: u64) -> Option<SiteName> {
        let Some(function) = self.symbols.function_at(address) else {
            return Some(SiteName {
                name: self.symbols.variable_at(address)?.describe(address, false),
                location: String::new(),
            });
        };
        let lines = (self.lines).get_or_init(|| Lines::read(&std::fs::read(path).ok()?));
        Some(SiteName {
            name: function.describe(address, true),
            location: (lines.as_ref().and_then(|it| it.locate(address))).unwrap_or_default(),
        })
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_analyzed_once() {
        let analyze = || module("/bin/sh").expect("the shell is an ELF file");
        assert!(Arc::ptr_eq(&analyze(), &analyze()));
    }
}
