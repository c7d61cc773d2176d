//! The messages with which a debugger examines a program between two steps.
//!
//! The simulator sends a [`Request`] inside an [`Inspect`](super::Request::Inspect). The
//! shim sends one [`Reply`] and then waits for the next request, so no thread is scheduled and
//! virtual time does not advance.
//!
//! A *channel* is the ID of an emulated pipe end or socket that the debugger owns.

use super::codec::{Field, encode_enum, encode_struct};

/// The environment variable whose value the shim adds to the options of every `java` command.
/// `JAVA_TOOL_OPTIONS` would change the run, because the JVM prints that variable.
pub const JAVA_OPTION_VARIABLE: &str = "ZABSIM_JAVA_OPTION";

/// A debugger's request. Process IDs are the simulated ones.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "each variant describes its fields")]
pub enum Request {
    /// Lists the live processes.
    Processes,
    /// Returns the native stack of each thread of a process, as text.
    Backtraces { pid: i32 },
    /// Lets the simulator's descendants trace a process, even if Yama restricts `ptrace`.
    AllowTracing { pid: i32 },
    /// Stops all processes except `pid`, and resumes `pid`.
    Isolate { pid: i32 },
    /// Redirects a process's stdout and stderr to those of the host, and sends it `SIGQUIT`.
    Quit { pid: i32 },
    /// Starts a command with the first process's environment. Returns one channel for each of the
    /// descriptors 0 to 3, of which the command reads only the first.
    Spawn { command: Vec<Vec<u8>> },
    /// Runs Python code in a new thread of a CPython process. The code finds two descriptors in the
    /// variables `INPUT` and `OUTPUT`. Returns their channels in that order.
    RunPython { pid: i32, code: String },
    /// Connects a stream socket of a process to a local `struct sockaddr`. Returns its channel.
    Connect { pid: i32, address: Vec<u8> },
    /// Takes the data that has arrived on a channel.
    Read { channel: u64 },
    /// Sends data on a channel.
    Write { channel: u64, bytes: Vec<u8> },
    /// Closes a channel.
    Close { channel: u64 },
    /// Returns whether a thread waits for data from a channel that is a pipe.
    Demand { channel: u64 },
}
encode_enum!(Request {
    0 Processes {}
    1 Backtraces { pid }
    2 AllowTracing { pid }
    3 Isolate { pid }
    4 Quit { pid }
    5 Spawn { command }
    6 RunPython { pid code }
    7 Connect { pid address }
    8 Read { channel }
    9 Write { channel bytes }
    10 Close { channel }
    11 Demand { channel }
});

/// The result of a [`Request`].
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "each variant describes its fields")]
pub enum Reply {
    /// The request succeeded and has no result.
    Done,
    /// The request failed with a Linux error number.
    Failed { errno: i32 },
    /// The live processes, lowest ID first.
    Processes { processes: Vec<ProcessInfo> },
    /// The new channels.
    Channels { channels: Vec<u64> },
    /// Text or a channel's data. `is_last` means that no more data will follow.
    Data { bytes: Vec<u8>, is_last: bool },
    /// Whether a thread waits for the channel, and whether it waits for no other file.
    Demand { is_polled: bool, is_blocked: bool },
}
// The tags differ from the first byte of a `Report`, which the shim sends instead if it crashes.
encode_enum!(Reply {
    200 Done {}
    201 Failed { errno }
    202 Processes { processes }
    203 Channels { channels }
    204 Data { bytes is_last }
    205 Demand { is_polled is_blocked }
});

/// A live process of a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessInfo {
    /// The process ID that the program sees.
    pub pid: i32,
    /// The process ID on the machine.
    pub native_id: i32,
    /// The executable's path on the machine.
    pub executable: String,
    /// The arguments, separated by spaces.
    pub command_line: String,
    /// The executable's load bias if the shim mapped it, as it does for a static executable. `None`
    /// if the dynamic linker preloaded the shim.
    pub load_bias: Option<u64>,
}
encode_struct!(ProcessInfo { pid native_id executable command_line load_bias });
