//! Emulates System V shared memory. Each segment is backed by an anonymous file. The file is kept
//! in the *stash*, a store of open files from which any process of the host can fetch a descriptor.

use crate::preload::kernel::ipc::Segment;
use crate::preload::kernel::ipc::table::{IPC_PRIVATE, IPC_RMID, IPC_SET, IPC_STAT};
use crate::preload::kernel::memory::Backing;
use crate::preload::prelude::*;
use crate::preload::sys::{PAGE, fs, stash};

// From `linux/shm.h`.
const SHM_HUGETLB: usize = 0o4000;
const SHM_RDONLY: usize = 0o10000;
const SHM_RND: usize = 0o20000;

impl Task {
    pub fn shmget(&mut self, key: i32, size: usize, flags: usize) -> SysResult {
        let (owner, ticket, creator) = (self.owner(), self.next_serial(), self.pid);
        let create = || {
            if size == 0 || flags & SHM_HUGETLB != 0 {
                return Err(EINVAL);
            }
            let file = fs::memory_file(&[])?;
            native!(ftruncate, file.0, size).or(Err(EINVAL))?;
            stash::put(ticket, file.0).or(Err(ENOSPC))?;
            Ok(Segment {
                ticket,
                size,
                creator,
                removed: false,
            })
        };
        self.ipc
            .segments
            .open(key, flags, owner, |segment| size <= segment.size, create)
    }

    pub fn shmat(&mut self, id: i32, at: usize, flags: usize) -> SysResult {
        let segment = self.ipc.segments.get(id)?.value;
        let at = if flags & SHM_RND != 0 {
            at & !(PAGE - 1)
        } else {
            at
        };
        let protection = PROT_READ
            | if flags & SHM_RDONLY == 0 {
                PROT_WRITE
            } else {
                0
            };
        let placement = if at == 0 { 0 } else { MAP_FIXED_NOREPLACE };
        let file = stash::get(segment.ticket)?;
        let (size, flags) = (segment.size, MAP_SHARED | placement);
        let mapped = self.map_memory([at, size, protection, flags, file.0 as usize, 0]);
        let start = mapped.or(Err(EINVAL))?;
        self.record_mapping(start, size, Some((Backing::Segment(id), 0)));
        Ok(start)
    }

    pub fn shmdt(&mut self, at: usize) -> SysResult {
        let (Backing::Segment(id), 0) = self.locate_memory(at, true) else {
            return Err(EINVAL);
        };
        let size = self.ipc.segments.get(id)?.value.size;
        self.munmap(at, size)?;
        self.destroy_unused_segments();
        Ok(0)
    }

    /// Returns the stash tickets of all segments.
    pub fn segment_tickets(&self) -> Vec<u64> {
        let objects = self.ipc.segments.objects.values();
        objects.map(|object| object.value.ticket).collect()
    }

    /// Counts the mappings of segment `id` in all processes.
    fn attachments(&self, id: i32) -> u64 {
        let mappings = self
            .processes
            .values()
            .flat_map(|process| &process.image.shared_mappings);
        mappings
            .filter(|mapping| mapping.backing == Backing::Segment(id))
            .count() as u64
    }

    /// Destroys the removed segments that are no longer attached.
    pub fn destroy_unused_segments(&mut self) {
        let mut objects = std::mem::take(&mut self.ipc.segments.objects);
        // Taking the backing file out of the stash closes it. If that fails, the segment stays
        // until the next call.
        objects.retain(|id, object| {
            !object.value.removed
                || self.attachments(*id) > 0
                || stash::take(object.value.ticket).is_err()
        });
        self.ipc.segments.objects = objects;
    }

    pub fn shmctl(&mut self, id: i32, command: usize, at: usize) -> SysResult {
        let attachments = self.attachments(id);
        let object = self.ipc.segments.get(id)?;
        match command {
            // The fields of `struct shmid_ds`: the size, three timestamps, the creator and the
            // number of attachments.
            IPC_STAT => object.stat(
                at,
                &[
                    object.value.size as u64,
                    0,
                    0,
                    0,
                    object.value.creator as u64,
                    attachments,
                ],
            ),
            IPC_SET => object.set(at),
            IPC_RMID => {
                (object.value.removed, object.permissions.key) = (true, IPC_PRIVATE);
                self.destroy_unused_segments();
                Ok(0)
            }
            _ => self.unsupported(&format!("shmctl command {command}"), EINVAL),
        }
    }
}
