//! The state of a start that can become an image. `preload/images` has the behavior.

use super::ids::Pid;
use super::process::{Process, Thread};
use crate::protocol::{self, Invocation};
use std::collections::BTreeMap;

/// The progress of a host's start.
#[derive(Default)]
pub struct Startup {
    /// `None` unless the command is Python, and has yet to pause.
    pub python: Option<PythonStartup>,
    /// The standby that is loading its classes, if any.
    pub loading: Option<Standby>,
    /// The standbys that wait for their commands.
    pub standbys: Vec<Standby>,
    /// The JVMs of each probe's current command, by the probe's ID, until a command succeeds.
    pub probe_jvms: BTreeMap<Pid, Vec<protocol::Standby>>,
    /// The number of preloaded classes that the agent has taken.
    pub taken_classes: usize,
    /// The process whose classes were reported last, or 0.
    pub reporting_jvm: Pid,
    /// The standby that is replacing a process, and that process's umask.
    pub takeover: Option<(Standby, usize)>,
}

/// The values that Python's standard library has stored during its imports.
#[derive(Default)]
pub struct PythonStartup {
    /// The address of the globals of `logging`, once it has read the clock.
    pub logging: Option<usize>,
    /// The address of the globals of `random`, and the position of its seed in the entropy stream.
    pub random: Option<(usize, u64)>,
    /// Whether an extension outside the standard library may have been loaded.
    pub has_extension: bool,
    /// Whether the interpreter has been initialized. It may have been finalized since.
    pub has_run: bool,
}

/// A JVM that has started before its command.
#[derive(Default)]
pub struct Standby {
    pub invocation: Invocation,
    pub pid: Pid,
    /// Whether it starts after the host's pause, so that no start image depends on it.
    pub is_late: bool,
    /// The classes to load, as in `Setup::preloaded_classes`. Empty once they are loaded.
    pub classes: Vec<(String, u32)>,
    /// The thread that has loaded the classes, or `None` until it has finished.
    pub loader: Option<Pid>,
    /// The process and its threads, while they are not in the kernel's tables.
    pub hidden: Option<(Process, Vec<(Pid, Thread)>)>,
    /// The results of the JVM's path lookups.
    pub lookups: BTreeMap<Lookup, Found>,
    /// The text that the JVM has written to descriptors 1 and 2.
    pub output: Vec<(i32, Vec<u8>)>,
}

/// A path argument of a system call.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Lookup {
    /// The path, which may be relative to the working directory.
    pub name: Vec<u8>,
    pub flags: usize,
    pub is_opened: bool,
}

/// The part of a lookup's result on which a starting JVM can depend.
#[derive(PartialEq, Eq)]
pub enum Found {
    Nothing,
    Generated,
    /// A directory that was not opened, with its visible path.
    Directory(Vec<u8>),
    /// The native path and the modification time.
    File(Vec<u8>, [i64; 2]),
}
