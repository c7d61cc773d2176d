//! The resources of the real machine that optional checkpoints may use.

use rustix::process::{Resource, getrlimit};
use std::fs;

const BYTES_MAX: u64 = 2 << 30;

/// The files with the memory limit of a container, for cgroup v2 and v1.
const LIMIT_FILES: [&str; 2] = [
    "/sys/fs/cgroup/memory.max",
    "/sys/fs/cgroup/memory/memory.limit_in_bytes",
];

/// Returns the memory for the checkpoints of one worker: a quarter of one CPU's share. Call it
/// before confining the thread to one CPU.
pub fn memory_bytes() -> u64 {
    let limits = LIMIT_FILES
        .iter()
        .filter_map(|it| fs::read_to_string(it).ok()?.trim().parse().ok());
    let total = limits
        .chain(crate::procfs::size_in("/proc/meminfo", "MemAvailable"))
        .min();
    let cpus = std::thread::available_parallelism().map_or(1, |it| it.get() as u64);
    // The worker's own address space holds the copies of the files.
    let address_space = getrlimit(Resource::As).current.unwrap_or(u64::MAX);
    (total.unwrap_or(0) / cpus / 4)
        .min(address_space / 2)
        .min(BYTES_MAX)
}

/// Whether this process uses less than half of its descriptors. Each frozen process needs one.
pub fn has_spare_descriptors() -> bool {
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    fs::read_dir("/proc/self/fd").is_ok_and(|open| (open.count() as u64) < limit / 2)
}
