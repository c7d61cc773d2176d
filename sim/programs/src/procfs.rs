//! Parses the descriptors and memory mappings of a process. `proc(5)` describes the formats.

use rustix::fs::OFlags;
use std::ffi::OsStr;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::{fs, io};
use zabsim_shim::protocol::{HEAP_ADDRESS, LockCall, Restore};

/// The `mmap` protection flag that allows writing.
const PROT_WRITE: u32 = 2;

/// The state of an open file.
pub struct Descriptor {
    /// The flags of `open`, including `O_CLOEXEC`.
    pub flags: OFlags,
    /// The file offset, in bytes.
    pub position: u64,
    /// The instructions with which a branch of a checkpoint takes the file's locks again.
    pub locks: Vec<Restore>,
}

/// A range of mapped addresses.
pub struct Mapping {
    pub range: Range<u64>,
    /// The `PROT_` flags.
    protection: u32,
    /// The position in the file.
    pub offset: u64,
    /// The inode number of the mapped file, or 0 if there is no file.
    pub inode: u64,
    /// The path of the mapped file. Without a file, it is empty or a label such as `[stack]`.
    pub path: PathBuf,
    /// Whether the mapping is `MAP_SHARED`, instead of `MAP_PRIVATE`.
    pub is_shared: bool,
    /// Whether a private mapping has pages that the process has changed.
    pub has_own_pages: bool,
}

/// Returns the error for a file in `/proc` that has an unexpected format.
fn invalid(file: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("cannot parse {file}"))
}

/// Reads the state of descriptor `fd` in the process of the native thread `id`.
pub fn descriptor(id: i32, fd: i32) -> io::Result<Descriptor> {
    let file = format!("/proc/{id}/fdinfo/{fd}");
    let text = fs::read_to_string(&file)?;
    let values = |name| text.lines().filter_map(move |line| line.strip_prefix(name));
    let parse = || {
        let flags = u32::from_str_radix(values("flags:").next()?.trim(), 8).ok()?;
        let locks = values("lock:").map(|line| parse_lock(fd, line));
        Some(Descriptor {
            flags: OFlags::from_bits_retain(flags),
            position: values("pos:").next()?.trim().parse().ok()?,
            locks: locks.collect::<Option<_>>()?,
        })
    };
    parse().ok_or_else(|| invalid(&file))
}

/// Parses a line such as `1: POSIX ADVISORY WRITE 12 fe:00:34 0 EOF` into the instruction that
/// takes the same lock on `fd`. Returns `None` for an unknown format or kind of lock.
fn parse_lock(fd: i32, line: &str) -> Option<Restore> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let [_, kind, _, access, _, _, first, last] = words[..] else {
        return None;
    };
    let start: u64 = first.parse().ok()?;
    let call = match kind {
        "FLOCK" => LockCall::Flock {},
        "POSIX" | "OFDLCK" => LockCall::Range {
            is_of_description: kind == "OFDLCK",
            start,
            length: last.parse().map_or(0, |last: u64| last + 1 - start),
        },
        _ => return None,
    };
    Some(Restore::Lock {
        fd,
        is_exclusive: access == "WRITE",
        call,
    })
}

/// Lists the mappings of files and shared memory in the process of the native thread `id`, except
/// the shim's heap.
pub fn mappings(id: i32) -> io::Result<Vec<Mapping>> {
    let file = format!("/proc/{id}/smaps");
    let mut mappings: Vec<Mapping> = Vec::new();
    for line in fs::read(&file)?.split(|byte| *byte == b'\n') {
        let first = line.split(|byte| *byte == b' ').next().unwrap_or_default();
        match (first, mappings.last_mut()) {
            (b"Anonymous:" | b"Swap:", Some(last)) => {
                last.has_own_pages |= !line.ends_with(b" 0 kB")
            }
            _ if first.is_empty() || first.ends_with(b":") => {}
            _ => mappings.push(parse_mapping(line).ok_or_else(|| invalid(&file))?),
        }
    }
    mappings.retain(|it| it.path.is_absolute() && it.range.start != HEAP_ADDRESS as u64);
    Ok(mappings)
}

/// Parses a line of `/proc/PID/maps`, such as
/// `7f00-7f10 rw-s 00000000 00:01 34 /dev/zero (deleted)`. Only `smaps` shows changed pages, so
/// `has_own_pages` is false.
pub fn parse_mapping(line: &[u8]) -> Option<Mapping> {
    let fields: Vec<&[u8]> = line.splitn(6, |byte| *byte == b' ').collect();
    let [range, access, offset, _device, inode, path] = fields[..] else {
        return None;
    };
    let text = |bytes| str::from_utf8(bytes).ok();
    let hex = |digits| u64::from_str_radix(digits, 16).ok();
    let (start, end) = text(range)?.split_once('-')?;
    // `PROT_READ`, `PROT_WRITE` and `PROT_EXEC` are the bits 0 to 2.
    let bits = (0..3).filter(|bit| access.get(*bit) != Some(&b'-'));
    Some(Mapping {
        range: hex(start)?..hex(end)?,
        protection: bits.map(|bit| 1 << bit).sum(),
        offset: hex(text(offset)?)?,
        inode: text(inode)?.parse().ok()?,
        is_shared: access.ends_with(b"s"),
        has_own_pages: false,
        path: OsStr::from_bytes(path.trim_ascii_start()).into(),
    })
}

impl Mapping {
    pub fn is_writable(&self) -> bool {
        self.protection & PROT_WRITE != 0
    }

    /// Whether `memfd_create` created the mapped file.
    pub fn is_memfd(&self) -> bool {
        self.path.as_os_str().as_bytes().starts_with(b"/memfd:")
    }

    /// Whether the mapped file has been deleted or never had a name.
    pub fn is_deleted(&self) -> bool {
        self.path.as_os_str().as_bytes().ends_with(b" (deleted)")
    }

    /// Returns the instruction that replaces this mapping with the same range of another file.
    pub fn instruction(&self) -> Restore {
        Restore::Mapping {
            start: self.range.start,
            length: self.range.end - self.range.start,
            protection: self.protection,
            offset: self.offset,
            is_shared: self.is_shared,
        }
    }
}

/// Returns the value of the line `NAME: VALUE kB` of a file, in bytes.
pub fn size_in(file: &str, name: &str) -> Option<u64> {
    let text = std::fs::read_to_string(file).ok()?;
    let value = text
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
    Some(value.strip_suffix("kB")?.trim().parse::<u64>().ok()? << 10)
}

/// Returns the modified memory that the process of thread `id` shares with no other, or 0 if Linux
/// does not report it.
pub fn private_bytes(id: i32) -> u64 {
    size_in(&format!("/proc/{id}/smaps_rollup"), "Private_Dirty").unwrap_or(0)
}
