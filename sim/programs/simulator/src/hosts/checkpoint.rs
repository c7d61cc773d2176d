//! A checkpoint of all hosts of a run: their tapes, frozen processes, files and unsynced changes. A
//! host's [`Tape`] records its responses to the simulator up to the checkpoint. A *branch* is a
//! running copy of the frozen processes and files.
//!
//! The run that takes a checkpoint also continues from a branch of it. Frozen processes therefore
//! never see a later change, and that run executes the same code as the runs that reuse the
//! checkpoint.

use super::directory::RunDirectory;
use super::guest::FrozenGuest;
use super::tape::{Recording, Tape};
use super::{Host, Hosts, StartImages};
use std::sync::Arc;
use zabsim_collections::Lookup;
use zabsim_machine::{Disk, renumber};
use zabsim_programs::files::FileEvent;
use zabsim_programs::{Snapshot, checkpoint_budget};
use zabsim_types::{Error, error};

/// The state of the hosts at one time of a run.
pub(crate) struct HostsCheckpoint {
    /// The hosts that have real processes, in order.
    hosts: Vec<FrozenHost>,
    files: Snapshot,
    /// The directory that every branch must use. It is the last field, so that it is removed after
    /// the processes are killed.
    directory: Arc<RunDirectory>,
}

/// One host in a checkpoint.
struct FrozenHost {
    tape: Recording,
    guest: FrozenGuest,
    disk: Disk,
    /// See [`Host::disk_history`].
    disk_history: u64,
    /// The file operations that the disk has not seen yet. A tape has them too, but possibly with
    /// the inode numbers of another branch.
    pending: Vec<FileEvent>,
    /// The memory that the tape does not share with an earlier checkpoint.
    tape_bytes: u64,
}

impl HostsCheckpoint {
    /// Estimates the memory that dropping the checkpoint would free.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let hosts = self.hosts.iter().map(|host| match &host.guest {
            FrozenGuest::Running(processes) => host.tape_bytes + processes.memory_bytes(),
            _ => host.tape_bytes,
        });
        self.files.memory_bytes() + hosts.sum::<u64>()
    }
}

/// How the hosts of an execution begin.
#[derive(Clone, Default)]
pub(crate) enum CheckpointUse {
    /// The run uses no checkpoint.
    #[default]
    None,
    /// The hosts record their tapes, in the directory of this other checkpoint if there is one.
    Take(Option<Arc<HostsCheckpoint>>),
    /// The hosts play the tapes of these checkpoints, which have the same directory.
    Restore(Vec<Arc<HostsCheckpoint>>),
}

impl CheckpointUse {
    /// Returns an empty directory for the hosts.
    pub(super) fn directory(
        &self,
        images: Option<&StartImages>,
    ) -> Result<Arc<RunDirectory>, Error> {
        match self {
            CheckpointUse::Take(Some(other)) => other.directory.reuse(),
            CheckpointUse::Restore(candidates) => candidates[0].directory.reuse(),
            _ => match images.and_then(StartImages::reuse_directory) {
                Some(directory) => Ok(directory),
                None => RunDirectory::take().map(Arc::new),
            },
        }
    }

    /// Returns the tape of the host that is number `index` among those with real processes.
    fn tape(&self, index: usize) -> Tape {
        match self {
            CheckpointUse::None => Tape::Off,
            CheckpointUse::Take(_) => Tape::Recording(Vec::new()),
            CheckpointUse::Restore(candidates) => {
                let hosts = candidates.iter().filter_map(|it| it.hosts.get(index));
                Tape::Playing(hosts.map(|it| it.tape.clone()).collect(), 0)
            }
        }
    }
}

impl Hosts {
    /// Assigns a tape to each newly added host. `first` is the ID of the first new host.
    pub(crate) fn assign_tapes(&mut self, first: usize, checkpoint_use: &CheckpointUse) {
        let earlier = self.machines[..first].iter().flatten().count();
        for (index, host) in self.machines_mut().enumerate().skip(earlier) {
            host.guest.tape = checkpoint_use.tape(index);
            host.add_files_to_tape();
        }
    }

    /// Freezes the hosts, whose tapes must be recording. They can then continue only through
    /// [`Hosts::restore`]. An error explains why they cannot be frozen, and leaves the hosts
    /// unusable.
    pub(crate) fn freeze(&mut self) -> Result<HostsCheckpoint, Error> {
        self.machines_mut().for_each(|it| it.guest.finish_step());
        let files = Snapshot::take(self.directory.path()).map_err(|error| error.to_string())?;
        let hosts = self.machines_mut().map(|host| {
            let frozen = host.freeze(&files);
            frozen.map_err(|reason| error!("on {}, {reason}", host.launch.host))
        });
        Ok(HostsCheckpoint {
            hosts: hosts.collect::<Result<_, _>>()?,
            files,
            directory: Arc::clone(&self.directory),
        })
    }

    /// Whether nothing is known to prevent [`Hosts::freeze`].
    pub(crate) fn may_freeze(&mut self) -> bool {
        let is_fit = |it: &mut Host| {
            matches!(it.guest.tape, Tape::Recording(_))
                && it.outside_files.first_written().is_none()
        };
        self.machines_mut().all(is_fit) && checkpoint_budget::has_spare_descriptors()
    }

    /// Stops recording the tapes, because the run will take no further checkpoint.
    pub(crate) fn discard_tapes(&mut self) {
        self.machines_mut().for_each(|it| it.guest.tape = Tape::Off);
    }

    /// Whether `checkpoint` has recorded all requests that the hosts have received.
    pub(crate) fn may_reach(&mut self, checkpoint: &HostsCheckpoint) -> bool {
        let mut pairs = self.machines_mut().zip(&checkpoint.hosts);
        pairs.all(|(host, frozen)| host.guest.tape.remaining_in(&frozen.tape).is_some())
    }

    /// Whether the hosts have received exactly the requests that `checkpoint` has recorded.
    pub(crate) fn has_reached(&mut self, checkpoint: &HostsCheckpoint) -> bool {
        self.machines_mut().for_each(|it| it.guest.finish_step());
        self.machines_mut().count() == checkpoint.hosts.len()
            && self
                .machines_mut()
                .zip(&checkpoint.hosts)
                .all(|(host, frozen)| {
                    host.guest.tape.remaining_in(&frozen.tape) == Some(0)
                        && host.disk_history == frozen.disk_history
                })
    }

    /// Replaces the files and processes with a branch of `checkpoint`.
    pub(crate) fn restore(&mut self, checkpoint: &HostsCheckpoint) -> Result<(), Error> {
        let mut copies = checkpoint.files.restore().map_err(|it| it.to_string())?;
        for (host, frozen) in self.machines_mut().zip(&checkpoint.hosts) {
            let thawed = host.guest.thaw(&frozen.guest, &mut copies);
            thawed.map_err(|error| error!("{} cannot be restored ({error})", host.launch.host))?;
        }
        let mut inodes = Lookup::new();
        for (original, copy) in copies.inodes() {
            inodes.insert(original, copy);
        }
        for (host, frozen) in self.machines_mut().zip(&checkpoint.hosts) {
            host.disk = frozen.disk.clone();
            host.guest.tape = Tape::Recording(frozen.tape.to_vec());
            host.disk.renumber_inodes(&inodes);
            for (event, saved) in host.pending_file_events().zip(&frozen.pending) {
                event.clone_from(saved);
                renumber(event, &inodes);
            }
        }
        Ok(())
    }
}

impl Host {
    /// Adds the contents of the host's directory to its tape, so that a run with other
    /// configuration files cannot use the checkpoint. Call it after the simulator has filled that
    /// directory.
    pub(crate) fn add_files_to_tape(&mut self) {
        if !matches!(self.guest.tape, Tape::Off) {
            let files = Snapshot::take(&self.launch.folder).ok();
            self.guest.tape.exchange(files, || ());
        }
    }

    /// Moves the host's tape and processes into a checkpoint whose files are `files`. Fails if a
    /// process has written outside the host's directories or cannot be frozen.
    fn freeze(&mut self, files: &Snapshot) -> Result<FrozenHost, Error> {
        if let Some(report) = self.guest.early_report() {
            (report.events.iter()).for_each(|(_, event)| self.outside_files.observe(event));
        }
        // A checkpoint does not save files outside the host's directories, so each branch would see
        // the changes of the previous one.
        if let Some(path) = self.outside_files.first_written() {
            return Err(error!(
                "a process wrote to {path}, outside the host's directories"
            ));
        }
        let tape = (self.guest.tape.take_recording()).ok_or("its steps were not recorded")?;
        Ok(FrozenHost {
            tape_bytes: self.guest.recent_bytes + size_of_val(&*tape) as u64,
            tape,
            disk_history: self.disk_history,
            pending: self.pending_file_events().map(|it| it.clone()).collect(),
            guest: self.guest.freeze(files).map_err(|it| it.to_string())?,
            disk: self.disk.clone(),
        })
    }
}
