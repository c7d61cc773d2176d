//! The messages about preemptions. A *preemption* stops one thread for some virtual time at a
//! *site*, which is a place in the program's code.

use super::codec::{Field, encode_enum, encode_struct};

/// A preemption that the simulator requests. It happens once.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ScriptedPreemption {
    /// The number with which the shim reports the preemption.
    pub id: u32,
    /// The name or the source location of the site, or `None` for any site.
    pub site: Option<String>,
    /// The name of the thread, or `None` for any thread.
    pub thread: Option<String>,
    /// The number of times that a matching thread first passes a matching site.
    pub skip: u32,
    /// The time for which the thread stops, in nanoseconds.
    pub duration_ns: u64,
}
encode_struct!(ScriptedPreemption { id site thread skip duration_ns });

/// A preemption that has begun.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Preemption {
    /// A [`ScriptedPreemption`] with this `site`, `thread`, `skip` and `duration_ns` has the same
    /// effect if it is sent `armed_for_ns` before the preemption.
    pub script: ScriptedPreemption,
    /// Whether the seed chose the preemption. Otherwise `script` has the ID of the request.
    pub is_random: bool,
    /// The time for which the shim has counted passes of the site, in nanoseconds.
    pub armed_for_ns: u64,
    /// The name of the thread, or its ID if the program has not named it.
    pub thread: String,
    /// The source location of the site, or an empty string if it is unknown.
    pub location: String,
}
encode_struct!(Preemption { script is_random armed_for_ns thread location });

/// A question about an ELF file, which the shim asks during a step. Paths are native.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "each variant describes its fields")]
pub enum Query {
    /// Asks for the [`CodeSites`] of the code that is mapped from `offset` in the file.
    Sites { path: String, offset: u64 },
    /// Asks for the [`SiteName`] of a virtual address in the file.
    Name { path: String, address: u64 },
    /// Asks for the `.pyc` file that the executable `python` would load for the source file at
    /// `path`. The response is empty if there is none.
    Bytecode { python: String, path: String },
}
encode_enum!(Query {
    0 Sites { path offset }
    1 Name { path address }
    2 Bytecode { python path }
});

/// The sites in the machine code of an ELF file. Addresses are the file's virtual addresses.
#[derive(Clone, Debug, Default)]
pub struct CodeSites {
    /// The address of the offset in the query.
    pub start: u64,
    /// The sites, in order of address.
    pub sites: Vec<CodeSite>,
}
encode_struct!(CodeSites { start sites });

/// The response to [`Query::Sites`].
#[derive(Clone, Debug, Default)]
pub struct Analysis {
    /// The sites.
    pub code: CodeSites,
    /// The virtual addresses of the `pause` instructions that only waste time.
    pub pauses: Vec<u64>,
}
encode_struct!(Analysis { code pauses });

/// An instruction that synchronizes with other threads. Execution continues after it.
#[derive(Clone, Copy, Debug)]
pub struct CodeSite {
    /// The virtual address in the file.
    pub address: u64,
    /// The hash of the function's name.
    pub function: u64,
    /// The offset in the function.
    pub offset: u32,
    /// The length of the instruction, in bytes.
    pub length: u16,
    /// Whether the instruction is in a loop that may wait for another thread.
    pub may_spin: bool,
}
encode_struct!(CodeSite { address function offset length may_spin });

/// How a scenario and a report refer to a site.
#[derive(Clone, Debug, Default)]
pub struct SiteName {
    /// The unique name, such as `Cache.start+17`. It is empty for an unknown address.
    pub name: String,
    /// The source location, such as `Cache.java:42`, or an empty string if it is unknown.
    pub location: String,
}
encode_struct!(SiteName { name location });

/// Returns the FNV-1a hash of a name.
pub fn hash_name(name: &[u8]) -> u64 {
    name.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3)
    })
}

/// Returns a location with the file's name and its directory, which is usually the package.
pub fn source_location(path: &str, line: usize) -> String {
    let start = path.rmatch_indices('/').nth(1).map_or(0, |(at, _)| at + 1);
    format!("{}:{line}", &path[start..])
}
