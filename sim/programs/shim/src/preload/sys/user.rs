//! Access to the program's memory. An invalid address causes `EFAULT`, as on Linux.
//!
//! A value that is read must be [`Plain`]. A value that is written must have no padding.
#![allow(unsafe_code, reason = "system calls pass raw addresses")]

use super::SysResult;
use super::arch::{zabsim_copy, zabsim_strlen};
use super::plain::{Plain, plain};
use crate::abi::errno::{E2BIG, EFAULT, EINVAL};
use std::mem::MaybeUninit;

/// Copies `length` bytes from address `from` to address `to`.
pub fn copy(to: usize, from: usize, length: usize) -> SysResult<()> {
    // SAFETY: the fault handler recovers from invalid addresses, and no other thread is running.
    match unsafe { zabsim_copy(to, from, length) } {
        0 => Ok(()),
        _ => Err(EFAULT),
    }
}

pub fn read<T: Plain>(at: usize) -> SysResult<T> {
    let mut value = MaybeUninit::<T>::uninit();
    copy(value.as_mut_ptr() as usize, at, size_of::<T>())?;
    // SAFETY: all bytes were written, and every bit pattern is valid for plain data.
    Ok(unsafe { value.assume_init() })
}

/// Reads a value unless `at` is null.
pub fn read_optional<T: Plain>(at: usize) -> SysResult<Option<T>> {
    if at == 0 {
        Ok(None)
    } else {
        read(at).map(Some)
    }
}

/// Writes a value to address `at`. Returns 0, so that a system call handler can return the result
/// as its own.
pub fn write<T>(at: usize, value: T) -> SysResult {
    copy(at, &raw const value as usize, size_of::<T>())?;
    Ok(0)
}

/// Writes a value unless `at` is null.
pub fn write_optional<T>(at: usize, value: T) -> SysResult {
    if at == 0 { Ok(0) } else { write(at, value) }
}

/// Reads `count` values. The caller must bound `count`.
pub fn read_slice<T: Plain>(at: usize, count: usize) -> SysResult<Vec<T>> {
    let mut values = Vec::<T>::with_capacity(count);
    copy(values.as_mut_ptr() as usize, at, count * size_of::<T>())?;
    // SAFETY: as in `read`.
    unsafe { values.set_len(count) };
    Ok(values)
}

/// Writes values and returns their number.
pub fn write_slice<T>(at: usize, values: &[T]) -> SysResult {
    copy(at, values.as_ptr() as usize, size_of_val(values))?;
    Ok(values.len())
}

/// Writes at most `capacity` bytes and returns their number.
pub fn write_truncated(at: usize, capacity: usize, bytes: &[u8]) -> SysResult {
    write_slice(at, &bytes[..bytes.len().min(capacity)])
}

/// Reads a C string, without its terminator. Fails with `E2BIG` at 128 KiB, which is Linux's limit
/// for one argument of `execve`.
pub fn string(at: usize) -> SysResult<Vec<u8>> {
    // SAFETY: as in `copy`.
    match unsafe { zabsim_strlen(at) } {
        ..0 => Err(EFAULT),
        length @ 0..0x20000 => read_slice(at, length as usize),
        _ => Err(E2BIG),
    }
}

/// Reads a null-terminated array of pointers, without the terminator. A null `at` gives no
/// pointers.
pub fn pointers(at: usize) -> SysResult<Vec<usize>> {
    let mut all = Vec::new();
    while let Some(pointer @ 1..) = read_optional::<usize>(at + all.len() * 8)? {
        all.push(pointer);
    }
    Ok(all)
}

/// The buffers of a read or write, as an array of `struct iovec`.
pub struct Buffers {
    /// The address and length of each buffer.
    pub parts: Vec<[usize; 2]>,
    /// The total length of the buffers, in bytes.
    pub length: usize,
}

impl Buffers {
    pub fn single(at: usize, length: usize) -> Self {
        Self {
            parts: vec![[at, length]],
            length,
        }
    }

    /// Reads an array of `count` `struct iovec` at address `at`.
    pub fn vector(at: usize, count: usize) -> SysResult<Self> {
        // Linux's `IOV_MAX`.
        if count > 1024 {
            return Err(EINVAL);
        }
        let parts: Vec<[usize; 2]> = read_slice(at, count)?;
        let length = parts
            .iter()
            .try_fold(0isize, |sum, part| sum.checked_add_unsigned(part[1]));
        Ok(Self {
            length: length.ok_or(EINVAL)? as usize,
            parts,
        })
    }

    /// Treats the buffers as one byte sequence, and visits up to `length` bytes from offset `skip`.
    /// Calls `visit(address, bytes visited so far, byte count)` once per buffer. Returns the total
    /// number of bytes visited.
    fn pieces(
        &self,
        mut skip: usize,
        length: usize,
        visit: impl Fn(usize, usize, usize) -> SysResult<()>,
    ) -> SysResult {
        let mut done = 0;
        for &[at, size] in &self.parts {
            let count = size.saturating_sub(skip).min(length - done);
            visit(at.wrapping_add(skip), done, count)?;
            skip = skip.saturating_sub(size);
            done += count;
        }
        Ok(done)
    }

    /// Reads at most `limit` bytes, starting at `offset`.
    pub fn gather(&self, offset: usize, limit: usize) -> SysResult<Vec<u8>> {
        let mut bytes = vec![0u8; limit.min(self.length - offset)];
        let to = bytes.as_mut_ptr() as usize;
        self.pieces(offset, bytes.len(), |at, done, count| {
            copy(to + done, at, count)
        })?;
        Ok(bytes)
    }

    /// Writes as much of `bytes` as fits after `offset`, and returns that length.
    pub fn scatter(&self, offset: usize, bytes: &[u8]) -> SysResult {
        let from = bytes.as_ptr() as usize;
        self.pieces(offset, bytes.len(), |at, done, count| {
            copy(at, from + done, count)
        })
    }
}

plain! {
    /// `struct msghdr`.
    #[repr(C)]
    #[derive(Clone, Copy, Default)]
    pub struct MessageHeader {
        pub name: usize,
        pub name_length: u32,
        pub padding: u32,
        pub parts: usize,
        pub part_count: usize,
        pub control: usize,
        pub control_length: usize,
        pub flags: usize,
    }
}

plain! {
    /// `struct cmsghdr`.
    #[repr(C)]
    #[derive(Clone, Copy)]
    pub struct ControlHeader {
        pub length: usize,
        pub level: u32,
        pub kind: u32,
    }
}
