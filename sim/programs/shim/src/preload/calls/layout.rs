//! Chooses the addresses of a program's mappings and of its `brk` heap.
//!
//! Linux would derive them from a random base if a container keeps zabsim from disabling ASLR. The
//! shim always chooses them, so that a run is the same inside and outside such a container. Linux
//! still places the main stack, the executable and the libraries that load before the shim.
//!
//! The address of a mapping is only a hint, so Linux picks another one if the range is in use.

use crate::preload::kernel::memory::Layout;
use crate::preload::prelude::*;
use crate::preload::sys::{PAGE, arch};
use std::ops::Range;

/// The addresses of the `brk` heap. Even with 32 bits of ASLR, Linux puts executables below them.
pub const BREAK: Range<usize> = 0x6600_0000_0000..0x6700_0000_0000;
/// The addresses of mappings, which are used from the top. Linux puts libraries above them.
pub const MAPPINGS: Range<usize> = BREAK.end..0x6f00_0000_0000;
/// The space that Linux keeps free below a mapping with `MAP_GROWSDOWN`.
const STACK_GAP: usize = 1 << 20;
const HUGE_PAGE: usize = 2 << 20;

impl Task {
    /// Returns the layout of the running process, or `None` if Linux must choose its addresses. A
    /// sanitizer accepts only the ranges that Linux uses.
    fn layout(&mut self) -> Option<&mut Layout> {
        let owner = self.process().address_space;
        let image = &mut self.processes.get_mut(&owner)?.image;
        (!image.is_sanitized).then_some(&mut image.layout)
    }

    /// Calls the native `mmap`, and chooses the address if the arguments leave it open.
    pub fn map_memory(&mut self, mut arguments: [usize; 6]) -> SysResult {
        let [at, length, _, flags, ..] = arguments;
        let is_open = at == 0
            && flags & (MAP_FIXED | MAP_FIXED_NOREPLACE | MAP_32BIT) == 0
            && length <= MAPPINGS.len() / 2;
        let Some(layout) = self.layout().filter(|_| is_open) else {
            return arch::syscall(nr::mmap, arguments);
        };
        if layout.used_bytes + length > MAPPINGS.len() {
            layout.used_bytes = 0;
        }
        let is_huge = length.is_multiple_of(HUGE_PAGE);
        let alignment = if is_huge { HUGE_PAGE } else { PAGE };
        let used_bytes = (layout.used_bytes + length).next_multiple_of(alignment);
        arguments[0] = MAPPINGS.end - used_bytes;
        let start = arch::syscall(nr::mmap, arguments)?;
        layout.used_bytes = used_bytes + STACK_GAP * usize::from(flags & MAP_GROWSDOWN != 0);
        Ok(start)
    }

    /// Maps private anonymous memory, with these additional `flags`.
    pub fn map_anonymous(&mut self, length: usize, protection: usize, flags: usize) -> SysResult {
        let flags = flags | MAP_PRIVATE | MAP_ANONYMOUS;
        self.map_memory([0, length, protection, flags, usize::MAX, 0])
    }

    /// Calls the native `munmap`. The addresses are used again if they were the latest.
    pub fn unmap_memory(&mut self, at: usize, length: usize) -> SysResult {
        native!(munmap, at, length)?;
        if let Some(layout) = self
            .layout()
            .filter(|it| at + it.used_bytes == MAPPINGS.end)
        {
            layout.used_bytes = (layout.used_bytes).saturating_sub(length.next_multiple_of(PAGE));
        }
        Ok(0)
    }

    /// Calls the native `mremap`, and chooses the new address if the mapping must move.
    pub fn remap_memory(&mut self, arguments: [usize; 6]) -> SysResult {
        let [at, old_length, length, flags, ..] = arguments;
        if flags == MREMAP_MAYMOVE && self.layout().is_some() {
            if let Ok(start) = native!(mremap, at, old_length, length, 0) {
                return Ok(start);
            }
            if let Ok(to) = self.map_anonymous(length, PROT_NONE, 0) {
                native!(munmap, to, length)?;
                if native!(mremap, at, old_length, length, flags | MREMAP_FIXED, to).is_ok() {
                    return Ok(to);
                }
            }
        }
        arch::syscall(nr::mremap, arguments)
    }

    pub fn brk(&mut self, wanted: usize) -> SysResult {
        // A program that does not ask for the break first has got it before the shim started.
        let is_emulated = |it: &&mut Layout| wanted == 0 || it.program_break.is_some();
        let Some(layout) = self.layout().filter(is_emulated) else {
            return native!(brk, wanted);
        };
        let current = layout.program_break.get_or_insert(BREAK.start);
        if BREAK.contains(&wanted) {
            let [old, new] = [*current, wanted].map(|end| end.next_multiple_of(PAGE));
            let flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE;
            let resized = match new.checked_sub(old) {
                Some(0) => Ok(0),
                Some(added) => native!(mmap, old, added, PROT_READ | PROT_WRITE, flags, -1i32),
                None => native!(munmap, new, old - new),
            };
            if resized.is_ok() {
                *current = wanted;
            }
        }
        Ok(*current)
    }
}
