//! Emulates System V message queues, with Linux's default limits.

use crate::preload::kernel::ipc::Queue;
use crate::preload::kernel::ipc::table::{IPC_NOWAIT, IPC_RMID, IPC_SET, IPC_STAT};
use crate::preload::prelude::*;

// From `linux/msg.h`.
const MSG_NOERROR: usize = 0o10000;
const MSG_EXCEPT: usize = 0o20000;
/// The maximum size of one message, in bytes (`MSGMAX`).
const MAX_MESSAGE: usize = 8192;
/// The maximum number of bytes in a queue (`MSGMNB`). It also limits the number of messages.
const CAPACITY: usize = 16384;

impl Task {
    pub fn msgget(&mut self, key: i32, flags: usize) -> SysResult {
        let owner = self.owner();
        self.ipc
            .queues
            .open(key, flags, owner, |_| true, || Ok(Queue::default()))
    }

    pub fn msgsnd(&mut self, id: i32, at: usize, length: usize, flags: usize) -> SysResult {
        let kind: i64 = user::read(at)?;
        if kind <= 0 || length > MAX_MESSAGE {
            return Err(EINVAL);
        }
        self.ipc.queues.get(id)?;
        self.wait_for_ipc(None, |task| {
            let queue = &mut task.ipc.queues.get(id).or(Err(EIDRM))?.value;
            if queue.bytes + length > CAPACITY || queue.messages.len() == CAPACITY {
                return if flags & IPC_NOWAIT != 0 {
                    Err(EAGAIN)
                } else {
                    Ok(None)
                };
            }
            // The message text follows the 8-byte type.
            queue
                .messages
                .push((kind, user::read_slice(at + 8, length)?));
            queue.bytes += length;
            Ok(Some(0))
        })
    }

    pub fn msgrcv(
        &mut self,
        id: i32,
        to: usize,
        capacity: usize,
        wanted: i64,
        flags: usize,
    ) -> SysResult {
        self.ipc.queues.get(id)?;
        self.wait_for_ipc(None, |task| {
            let queue = &mut task.ipc.queues.get(id).or(Err(EIDRM))?.value;
            let mut kinds = queue.messages.iter().map(|(kind, _)| *kind).zip(0..);
            // `wanted` is `msgtyp`. Zero selects the oldest message, a positive value selects by
            // type, and a negative value selects the lowest type up to its absolute value.
            let found: Option<(i64, usize)> = match wanted {
                0 => kinds.next(),
                1.. => kinds.find(|(kind, _)| (*kind == wanted) == (flags & MSG_EXCEPT == 0)),
                _ => kinds.filter(|(kind, _)| -kind >= wanted).min(),
            };
            let Some((kind, index)) = found else {
                return if flags & IPC_NOWAIT != 0 {
                    Err(ENOMSG)
                } else {
                    Ok(None)
                };
            };
            if queue.messages[index].1.len() > capacity && flags & MSG_NOERROR == 0 {
                return Err(E2BIG);
            }
            let (_, text) = queue.messages.remove(index);
            queue.bytes -= text.len();
            user::write(to, kind)?;
            user::write_truncated(to + 8, capacity, &text).map(Some)
        })
    }

    pub fn msgctl(&mut self, id: i32, command: usize, at: usize) -> SysResult {
        let object = self.ipc.queues.get(id)?;
        match command {
            // The fields of `struct msqid_ds`: three times, the queued bytes and messages, the
            // capacity, and the last sender's and receiver's IDs.
            IPC_STAT => object.stat(
                at,
                &[
                    0,
                    0,
                    0,
                    object.value.bytes as u64,
                    object.value.messages.len() as u64,
                    CAPACITY as u64,
                    0,
                ],
            ),
            IPC_SET => object.set(at),
            IPC_RMID => {
                self.ipc.queues.objects.remove(&id);
                self.wake_all(Wait::Ipc);
                Ok(0)
            }
            _ => self.unsupported(&format!("msgctl command {command}"), EINVAL),
        }
    }
}
