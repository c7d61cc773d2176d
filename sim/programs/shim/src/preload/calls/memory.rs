//! Handles memory mappings. Linux implements them. The shim tracks which ranges are shared, so that
//! it can identify a futex that processes map at different addresses.

use crate::preload::kernel::memory::{Backing, Location, SharedMapping};
use crate::preload::prelude::*;
use crate::preload::sys::PAGE;
use crate::preload::sys::context::Stack;
use crate::protocol::{HEAP_ADDRESS, HEAP_BYTES, MEMORY_LIMIT};

/// The size of the stack on which the shim handles one thread's system calls, in bytes.
const SHIM_STACK_SIZE: usize = 256 << 10;

impl Task {
    /// Returns the location of address `at` in the running process. If `may_be_shared` is false,
    /// treats the address as private even if it is in a shared mapping.
    pub fn locate_memory(&self, at: usize, may_be_shared: bool) -> Location {
        let process = &self.processes[&self.pid];
        let mut mappings = process.image.shared_mappings.iter();
        if may_be_shared
            && let Some(mapping) =
                mappings.find(|mapping| (mapping.start..mapping.end).contains(&at))
        {
            return (mapping.backing, mapping.offset + at - mapping.start);
        }
        (Backing::Private(process.address_space), at)
    }

    /// Records that a range of addresses now maps the location `shared`. `None` means that the
    /// range is private or unmapped.
    pub fn record_mapping(&mut self, start: usize, length: usize, shared: Option<Location>) {
        let end = start + length.next_multiple_of(PAGE);
        let mappings = &mut self.process().image.shared_mappings;
        while let Some(index) = mappings
            .iter()
            .position(|old| old.start < end && start < old.end)
        {
            let old = mappings.swap_remove(index);
            if old.start < start {
                mappings.push(SharedMapping { end: start, ..old });
            }
            if old.end > end {
                mappings.push(SharedMapping {
                    start: end,
                    offset: old.offset + end - old.start,
                    ..old
                });
            }
        }
        if let Some((backing, offset)) = shared {
            mappings.push(SharedMapping {
                start,
                end,
                backing,
                offset,
            });
        }
    }

    pub fn mmap(
        &mut self,
        [at, length, protection, mut flags, fd, offset]: [usize; 6],
    ) -> SysResult {
        // Always refuse huge pages, because their availability depends on the machine.
        if flags & MAP_HUGETLB != 0 {
            return Err(ENOMEM);
        }
        let covers_heap =
            at < HEAP_ADDRESS + HEAP_BYTES && at.saturating_add(length) > HEAP_ADDRESS;
        if covers_heap && flags & MAP_FIXED != 0 {
            let is_sanitized = self.process().image.is_sanitized;
            self.fail(match is_sanitized {
                true => "its sanitizer needs the addresses of the shim's heap",
                false => "it maps memory at the addresses of the shim's heap",
            });
        }
        let backing = if flags & MAP_ANONYMOUS == 0 {
            let Kind::Native(file) = &self.descriptor(fd as i32)?.kind else {
                return Err(ENODEV);
            };
            Backing::File(file.identity.key)
        } else if flags & MAP_SHARED != 0 {
            Backing::Anonymous(self.next_serial())
        } else {
            // Thread stacks and a sanitizer's shadow memory are mostly unused, so they must not
            // count toward the memory limit. `MAP_GROWSDOWN` exempts a mapping from that limit,
            // `RLIMIT_DATA`.
            let is_shadow = flags & (MAP_FIXED | MAP_NORESERVE) == MAP_FIXED | MAP_NORESERVE
                && self.process().image.is_sanitized;
            if is_shadow || flags & MAP_STACK != 0 && protection == PROT_NONE {
                flags |= MAP_GROWSDOWN;
            }
            Backing::Private(self.pid)
        };
        let start = self
            .map_memory([at, length, protection, flags, fd, offset])
            .inspect_err(|error| {
                if *error == EPERM && protection & PROT_EXEC != 0 {
                    crate::preload::sys::fs::abort_if_noexec(fd as i32);
                }
                if *error == ENOMEM && protection & PROT_WRITE != 0 {
                    self.report_memory_limit();
                }
            })?;
        self.record_mapping(
            start,
            length,
            (flags & MAP_SHARED != 0).then_some((backing, offset)),
        );
        self.on_unmapped(start..start + length);
        if protection & PROT_EXEC != 0 && flags & MAP_ANONYMOUS == 0 {
            self.on_code_mapped();
        }
        if flags & (MAP_SHARED | MAP_ANONYMOUS) == MAP_SHARED {
            self.note_mapping(fd as i32)?;
            if protection & PROT_WRITE != 0 {
                self.report_writable_mappings(start, length);
            }
        }
        Ok(start)
    }

    pub fn mprotect(&mut self, at: usize, length: usize, protection: usize) -> SysResult {
        native!(mprotect, at, length, protection)?;
        if protection & PROT_WRITE != 0 {
            self.report_writable_mappings(at, length);
        }
        Ok(0)
    }

    /// Reports that an allocation has failed. Each failure has its own event, because a program may
    /// recover from one and fail after the next.
    pub fn report_memory_limit(&mut self) {
        let limits = self.process().attributes.limits;
        if limits[RLIMIT_DATA][0] < self.setup.memory_bytes || limits[RLIMIT_AS][0] < u64::MAX {
            return self.warn_of_limit(&format!("{MEMORY_LIMIT} or a `ulimit`"));
        }
        self.warn_of_limit(MEMORY_LIMIT);
        let limit = MEMORY_LIMIT.into();
        self.queue_event(Event::LimitReached { limit });
    }

    pub fn munmap(&mut self, at: usize, length: usize) -> SysResult {
        self.unmap_memory(at, length)?;
        self.on_unmapped(at..at + length);
        self.record_mapping(at, length, None);
        Ok(0)
    }

    pub fn mremap(&mut self, arguments @ [at, old_length, length, ..]: [usize; 6]) -> SysResult {
        let location = self.locate_memory(at, true);
        let start = self.remap_memory(arguments)?;
        self.record_mapping(at, old_length, None);
        self.record_mapping(
            start,
            length,
            (!matches!(location.0, Backing::Private(_))).then_some(location),
        );
        Ok(start)
    }

    /// Reports every mapped page as resident, because real residency depends on the page cache.
    pub fn mincore(&self, at: usize, length: usize, to: usize) -> SysResult {
        native!(mincore, at, length, to)?;
        user::write_slice(to, &vec![1u8; length.div_ceil(PAGE)]).and(Ok(0))
    }

    /// Returns a stack with a guard page, on which the shim handles the calls of one thread.
    pub fn allocate_shim_stack(&mut self) -> SysResult<Stack> {
        if let Some(stack) = self.process().image.free_stacks.pop() {
            return Ok(stack);
        }
        let flags = MAP_STACK | MAP_GROWSDOWN;
        let base = PAGE + self.map_anonymous(PAGE + SHIM_STACK_SIZE, PROT_NONE, flags)?;
        native!(mprotect, base, SHIM_STACK_SIZE, PROT_READ | PROT_WRITE)?;
        Ok(Stack {
            base,
            flags: 0,
            size: SHIM_STACK_SIZE,
        })
    }
}
