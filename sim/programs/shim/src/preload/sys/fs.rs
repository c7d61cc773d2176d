//! File operations for the shim's own use. They go directly to Linux, so paths are not translated
//! and metadata is not virtual.

use super::{SysResult, native};
use crate::abi::*;
pub use crate::protocol::InodeKey;

/// A native descriptor that is closed on drop.
pub struct OwnedFd(pub i32);

impl OwnedFd {
    /// Takes ownership of the descriptor that a native system call returned.
    pub fn new(result: SysResult) -> SysResult<Self> {
        result.map(|fd| Self(fd as i32))
    }

    pub fn into_raw(self) -> i32 {
        std::mem::ManuallyDrop::new(self).0
    }
}

impl Drop for OwnedFd {
    fn drop(&mut self) {
        let _ = native!(close, self.0);
    }
}

/// `struct stat`.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct Stat {
    pub device: u64,
    pub inode: u64,
    pub links: u64,
    pub mode: u32,
    pub owner: [u32; 2],
    pub padding: u32,
    pub special_device: u64,
    pub size: u64,
    pub block_size: u64,
    pub blocks: u64,
    pub accessed: [i64; 2],
    pub modified: [i64; 2],
    pub changed: [i64; 2],
    pub unused: [i64; 3],
}

impl Stat {
    /// Whether the file has the type `file_type`, such as `S_IFDIR`.
    pub fn is(&self, file_type: u32) -> bool {
        self.mode & S_IFMT == file_type
    }
}

/// Appends the terminator of a C string.
pub fn nul_terminated(text: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(text.len() + 1);
    bytes.extend_from_slice(text);
    bytes.push(0);
    bytes
}

pub fn open(path: &[u8], flags: usize) -> SysResult<OwnedFd> {
    let path = nul_terminated(path);
    OwnedFd::new(native!(open, path.as_ptr(), flags))
}

/// Returns a path in `/proc` through which the native descriptor `fd` can be reopened.
pub fn descriptor_path(fd: i32) -> Vec<u8> {
    format!("/proc/thread-self/fd/{fd}").into_bytes()
}

pub fn fstat(fd: i32) -> SysResult<Stat> {
    let mut stat = Stat::default();
    native!(fstat, fd, &raw mut stat)?;
    Ok(stat)
}

/// Ends the program if `fd` is on a `noexec` mount. Call it after Linux has refused to execute that
/// file, because the program must not take the blame.
pub fn abort_if_noexec(fd: i32) {
    const FLAGS: usize = 10;
    const ST_NOEXEC: u64 = 8;
    let mut statfs = [0u64; 15];
    if native!(fstatfs, fd, statfs.as_mut_ptr()).is_ok() && statfs[FLAGS] & ST_NOEXEC != 0 {
        super::abort_with_flag(crate::protocol::NOEXEC);
    }
}

/// Like [`abort_if_noexec`], but only if the mode of `file` lets it be executed.
pub fn abort_if_executable_is_noexec(file: SysResult<OwnedFd>) {
    if let Ok(file) = file
        && fstat(file.0).is_ok_and(|it| it.is(S_IFREG) && it.mode & 0o111 != 0)
    {
        abort_if_noexec(file.0);
    }
}

pub fn stat_at(directory: i32, path: &[u8], flags: usize) -> SysResult<Stat> {
    let (path, mut stat) = (nul_terminated(path), Stat::default());
    native!(newfstatat, directory, path.as_ptr(), &raw mut stat, flags)?;
    Ok(stat)
}

pub fn read_link(directory: i32, path: &[u8]) -> SysResult<Vec<u8>> {
    let (path, mut target) = (nul_terminated(path), [0u8; PATH_MAX]);
    let length = native!(
        readlinkat,
        directory,
        path.as_ptr(),
        target.as_mut_ptr(),
        PATH_MAX
    )?;
    Ok(target[..length].to_vec())
}

/// Reads at most `length` bytes.
pub fn read_at(fd: i32, offset: usize, length: usize) -> SysResult<Vec<u8>> {
    let mut bytes = vec![0u8; length];
    let length = native!(pread64, fd, bytes.as_mut_ptr(), length, offset)?;
    bytes.truncate(length);
    Ok(bytes)
}

/// Reads a whole file, replacing invalid UTF-8.
pub fn read_text(path: &str) -> SysResult<String> {
    let (file, mut bytes) = (open(path.as_bytes(), O_RDONLY)?, Vec::new());
    loop {
        let part = read_at(file.0, bytes.len(), 1 << 14)?;
        if part.is_empty() {
            return Ok(String::from_utf8_lossy(&bytes).into_owned());
        }
        bytes.extend_from_slice(&part);
    }
}

/// Creates an anonymous file.
pub fn memory_file(contents: &[u8]) -> SysResult<OwnedFd> {
    let file = OwnedFd::new(native!(memfd_create, c"zabsim".as_ptr()))?;
    let write = || native!(pwrite64, file.0, contents.as_ptr(), contents.len());
    if !contents.is_empty() && write() != Ok(contents.len()) {
        // The program's file size limit must not apply to the shim's own files.
        without_size_limit(write)?;
    }
    Ok(file)
}

/// Runs `action` without the soft limit on the size of files.
pub fn without_size_limit(action: impl FnOnce() -> SysResult) -> SysResult {
    let mut limit = [0u64; 2];
    native!(getrlimit, RLIMIT_FSIZE, &raw mut limit)?;
    let lifted = [limit[1]; 2];
    native!(setrlimit, RLIMIT_FSIZE, &raw const lifted)?;
    let result = action();
    native!(setrlimit, RLIMIT_FSIZE, &raw const limit).and(result)
}

/// Whether a directory entry exists at a native path.
pub fn exists(native: &[u8]) -> bool {
    stat_at(AT_FDCWD, native, AT_SYMLINK_NOFOLLOW).is_ok()
}
