//! Describes the JVMs that a host starts in advance. `preload/images/standby.rs` explains them.

use super::codec::{Field, encode_struct};

/// A `java` command, with the attributes of its process that a starting JVM reads. The default
/// stands for the host's own command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Invocation {
    /// The path that was passed to `execve`.
    pub executable: Vec<u8>,
    /// The arguments, including the command's name.
    pub arguments: Vec<Vec<u8>>,
    /// The variables, as `NAME=VALUE`.
    pub environment: Vec<Vec<u8>>,
    /// The working directory.
    pub directory: Vec<u8>,
    /// The user and the group.
    pub owner: (u32, u32),
    /// The soft and hard limits, indexed by resource.
    pub limits: Vec<(u64, u64)>,
    /// The CPU affinity mask.
    pub affinity: u64,
    /// The set of blocked signals.
    pub blocked: u64,
    /// The numbers of the ignored signals.
    pub ignored: Vec<u32>,
}
encode_struct!(Invocation {
    executable arguments environment directory owner limits affinity blocked ignored
});

/// A class that a JVM loads only for a Java agent, which may transform later classes.
pub const AGENT_CLASS: &str = "sun.instrument.InstrumentationImpl";

/// A JVM that loads its classes before the host's command starts.
#[derive(Clone, Debug, Default)]
pub struct Standby {
    /// The command that the JVM replaces.
    pub invocation: Invocation,
    /// The names and sizes of the classes, sorted by name.
    pub classes: Vec<(String, u32)>,
}
encode_struct!(Standby { invocation classes });
