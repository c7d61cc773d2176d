//! Checkpoints: programs that are frozen between two steps, and from which any number of identical
//! *branches* can continue.
//!
//! To take a checkpoint of several programs and their files:
//!
//! 1. Complete the current step of every program.
//! 2. Copy their directory with [`Snapshot::take`].
//! 3. Freeze each program with [`Program::into_checkpoint`].
//!
//! To branch, drop the previous branch, call [`Snapshot::restore`], and then [`Checkpoint::branch`]
//! for each program. Programs remember absolute paths, so only one branch can run at a time.
//!
//! A branch is a `fork` of each frozen process. It gets its own copy of everything that `fork`
//! would share: open files, file locks, shared memory and the shim's heap. Files outside the
//! snapshot are not copied, so a program that has one open for writing cannot be frozen.

pub mod budget;
mod channel;
mod contents;
mod resources;
mod snapshot;

pub use snapshot::{Copies, Snapshot};

use crate::program::Program;
use channel::Channel;
use contents::Contents;
use resources::{ProcessResources, Resources};
use rustix::process::Pid;
use std::fs::File;
use std::io;
use std::os::unix::net::{UnixDatagram, UnixStream};
use zabsim_shim::protocol::{Freezing, Request, Restore, watch};

/// A frozen program. Its processes are killed when it is dropped or the caller exits.
#[derive(Debug)]
pub struct Checkpoint {
    /// The original program. It owns the frozen processes.
    frozen: Program,
    /// The contents of the shim's heap.
    heap: Contents,
    /// The open files and shared memory that the processes share.
    resources: Resources,
    /// The processes, starting with the program's first process.
    processes: Vec<FrozenProcess>,
    /// The memory that only the frozen processes used when they were frozen.
    private_bytes: u64,
}

/// One process of a checkpoint.
#[derive(Debug)]
struct FrozenProcess {
    /// The socket on which the process receives requests to fork.
    control: UnixStream,
    resources: ProcessResources,
}

impl Program {
    /// Freezes the program, which must be between two steps. `files` must be a snapshot from after
    /// the last step, and contain every directory that the program writes to.
    ///
    /// # Errors
    /// Fails with [`io::ErrorKind::Unsupported`] if the program's state cannot be copied, for
    /// example between `vfork` and `execve`. The message is a clause that names the obstacle. The
    /// program is killed after any error.
    pub fn into_checkpoint(self, files: &Snapshot) -> io::Result<Checkpoint> {
        let mut link = Channel::new(self.link())?;
        link.watch(self.group());
        link.send(&Request::Freeze {})?;
        let (listed, segments) = match link.receive()? {
            Freezing::Refused { reason } => return Err(unsupported(reason)),
            Freezing::Started {
                processes,
                segments,
            } => (processes, segments),
        };
        let mut resources = Resources::default();
        for _ in 0..segments {
            let (ticket, file) = link.receive_file()?;
            resources.add_segment(ticket, &file.into(), files)?;
        }
        let controls = listed.iter().map(|_| link.receive_file());
        let mut controls = controls.collect::<io::Result<Vec<_>>>()?;
        controls.sort_by_key(|(pid, _)| *pid);
        link.receive_status()?;

        let first = listed.first().ok_or(io::ErrorKind::InvalidData)?;
        let heap = File::open(format!("/proc/{}/fd/{}", first.native_thread, watch::FILE))?;
        let inspected = resources.inspect(&listed, files)?;
        let processes = controls.into_iter().zip(inspected);
        let processes = processes.map(|((_, control), resources)| FrozenProcess {
            control: control.into(),
            resources,
        });
        Ok(Checkpoint {
            heap: Contents::read(&heap)?,
            processes: processes.collect(),
            private_bytes: listed
                .iter()
                .map(|it| crate::procfs::private_bytes(it.native_thread))
                .sum(),
            resources,
            frozen: self,
        })
    }
}

impl Checkpoint {
    /// Estimates the memory that dropping the checkpoint would free.
    #[doc(hidden)]
    pub fn memory_bytes(&self) -> u64 {
        self.private_bytes + (self.heap.stored_bytes() + self.resources.stored_bytes()) as u64
    }

    /// Starts a program that continues exactly as the frozen one would have. `copies` is the result
    /// of restoring the snapshot that the checkpoint was taken with. If the program has deleted
    /// files open, this method copies them and adds them to `copies`.
    pub fn branch(&self, copies: &mut Copies) -> io::Result<Program> {
        let heap = self.heap.to_memory_file()?;
        let files = self.resources.reopen(copies)?;
        let (socket, shim_socket) = UnixStream::pair()?;
        // The *lifeline* is the pipe whose closing kills the branch. The *stash* is the socket pair
        // in which the shim stores open files for all processes.
        let (shim_lifeline, lifeline) = io::pipe()?;
        let stash = UnixDatagram::pair()?;
        let mut link = Channel::new(&socket)?;
        link.watch(self.frozen.group());
        // The program is created as soon as its first process exists, so that dropping it after an
        // error kills and reaps the processes.
        let mut lifeline = Some(lifeline);
        let mut branch: Option<Program> = None;
        for (index, process) in self.processes.iter().enumerate() {
            let group = branch.as_ref().map_or(0, Program::group);
            Channel::new(&process.control)?.send_file(group as u64, &shim_socket)?;
            let forked = Pid::from_raw(link.receive_status()?).ok_or(io::ErrorKind::InvalidData)?;
            if let Some(lifeline) = lifeline.take() {
                link.watch(forked.as_raw_nonzero().get());
                branch = Some(
                    self.frozen
                        .continued_by(forked, socket.try_clone()?, lifeline),
                );
            }
            crate::affinity::share_with(forked);
            link.send_file(0, &heap)?;
            link.send(&Restore::Stash {})?;
            link.send_file(0, &stash.0)?;
            link.send_file(0, &stash.1)?;
            if index == 0 {
                files.restore_shared(&link)?;
            }
            files.restore_process(&process.resources, &link)?;
            let is_last = index + 1 == self.processes.len();
            link.send(&Restore::Finish { is_last })?;
            link.send_file(0, &shim_lifeline)?;
            link.receive_status()?;
        }
        let mut branch = branch.ok_or(io::ErrorKind::InvalidData)?;
        branch.watch_heap(heap);
        Ok(branch)
    }
}

/// Returns the error for a state that a checkpoint cannot contain.
fn unsupported(reason: String) -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, reason)
}
