//! The shim's heap, which all processes of a program map at the same address.
//!
//! Sharing lets the shim's emulated kernel survive `fork` and `execve`. The shim could not use the
//! program's allocator anyway, because that allocator may be the caller of the intercepted system
//! call.
#![allow(unsafe_code, reason = "an allocator at a fixed address")]

use super::{PAGE, SysResult, abort_with_flag, fs, native, reserved};
use crate::abi::*;
use std::alloc::{GlobalAlloc, Layout};
use std::sync::atomic::AtomicI32;

/// The address of the heap. The first page holds the words that the simulator's watchdog reads and
/// writes, the allocator's state, and the `Kernel` struct.
const START: usize = crate::protocol::HEAP_ADDRESS;
/// The address of the allocator's state, which follows 64 bytes for the watchdog's words.
const STATE: *mut State = (START + 64) as *mut State;
/// The address of the `Kernel` struct.
pub const KERNEL: usize = (START + 64 + size_of::<State>()).next_multiple_of(64);
/// The number of bytes that are reserved for the `Kernel` struct.
pub const KERNEL_SIZE: usize = START + PAGE - KERNEL;
const SIZE: usize = crate::protocol::HEAP_BYTES;

/// The allocator's state.
#[repr(C)]
struct State {
    /// The offset of the first byte that has never been allocated.
    used: usize,
    /// A linked list of free blocks for each power of two.
    free: [usize; 64],
}

/// Returns the base-2 logarithm of the block size for `layout`. The smallest block has 16 bytes.
fn size_class(layout: Layout) -> usize {
    (((layout.size() - 1) | (layout.align() - 1) | 15).ilog2() + 1) as usize
}

/// An allocator that rounds each block up to a power of two, and never merges free blocks.
struct SharedHeap;

#[cfg_attr(preloaded, global_allocator)]
#[allow(dead_code, reason = "only the shared library uses this allocator")]
static HEAP: SharedHeap = SharedHeap;

// SAFETY: blocks are disjoint and aligned to their size, and only the scheduled thread allocates.
unsafe impl GlobalAlloc for SharedHeap {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let class = size_class(layout);
        // SAFETY: the heap is mapped before the first allocation.
        let state = unsafe { &mut *STATE };
        let block = state.free[class];
        if block != 0 {
            // SAFETY: a free block starts with the address of the next one.
            state.free[class] = unsafe { *(block as *const usize) };
            return block as *mut u8;
        }
        let size = 1 << class;
        let offset = state.used.max(PAGE).next_multiple_of(size);
        if offset.saturating_add(size) > SIZE {
            abort_with_flag(crate::protocol::watch::HEAP_FULL);
        }
        state.used = offset + size;
        (START + offset) as *mut u8
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let class = size_class(layout);
        // SAFETY: every block can hold an address.
        unsafe {
            *block.cast::<usize>() = (*STATE).free[class];
            (*STATE).free[class] = block as usize;
        }
    }
}

/// Creates the file that backs the heap.
pub fn create() -> SysResult {
    let file = fs::memory_file(&[])?;
    native!(ftruncate, file.0, SIZE)?;
    native!(dup2, file.0, reserved::HEAP)
}

/// Maps the heap into the calling process.
pub fn map() -> SysResult {
    let flags = MAP_SHARED | MAP_FIXED | MAP_NORESERVE;
    native!(
        mmap,
        START,
        SIZE,
        PROT_READ | PROT_WRITE,
        flags,
        reserved::HEAP
    )
}

/// Returns a word that is shared with the simulator's watchdog. `offset` is a constant from
/// [`crate::protocol::watch`].
pub fn watch_word(offset: usize) -> &'static AtomicI32 {
    // SAFETY: the offsets are aligned and precede the allocator's state.
    unsafe { &*((START + offset) as *const AtomicI32) }
}
