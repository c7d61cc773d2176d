//! The numbers of the agents' pseudo system calls, which `agent.rs` handles. Each thread has its
//! own *buffer* in the shim.

/// The maximum number of sites that have a flag.
pub const FLAGS_MAX: usize = 1 << 22;

/// Maps the flags if necessary, and returns their address.
pub const FLAGS: usize = 0x7a10;
/// Passes the site with this index, and returns the duration of its preemption or 0.
pub const PASS: usize = 0x7a11;
/// Stops the thread for the duration that `PASS` returned.
pub const PREEMPT: usize = 0x7a12;
/// Accounts for a long computation.
pub const COMPUTE: usize = 0x7a13;
/// Appends a C string to the agent's buffer.
pub const APPEND: usize = 0x7a14;
/// Moves the agent's buffer to an address.
pub const TAKE: usize = 0x7a15;
/// Instruments a class file into the agent's buffer. Returns its length, or 0 for no change.
pub const INSTRUMENT_CLASS: usize = 0x7a16;
/// Puts the class that reads the flags into the agent's buffer, and returns its length.
pub const SITES_CLASS: usize = 0x7a17;
/// Reports whether the JVM's agent works.
pub const JVM_STARTED: usize = 0x7a18;
/// Waits for a while, and returns 0 unless the shim needs the stack of a stalled thread. The result
/// is then the thread's CPU time in nanoseconds if it is in a system call, and otherwise 1.
pub const WAIT: usize = 0x7a19;
/// Reports the deadlock that the agent's buffer describes. An empty buffer retracts it.
pub const DEADLOCK: usize = 0x7a1a;
/// Ends the stalled program. The agent's buffer has the stack.
pub const STALLED: usize = 0x7a1b;
/// Returns the index of the site at a file name and a line, or `FLAGS_MAX` if there is none.
pub const PYTHON_SITE: usize = 0x7a1c;
/// Ends the `WAIT` of the process's agent.
pub const WAKE: usize = 0x7a1d;
/// Reports the name and the size of a class that a built-in class loader defines.
pub const CLASS_LOADED: usize = 0x7a1e;
/// Writes the name of the next class to preload to an address, given the capacity there.
/// Returns 0 if no class is left.
pub const NEXT_CLASS: usize = 0x7a1f;
/// Reports that preloading is complete. Returns 1 if the JVM was a standby, and has taken over.
pub const PRELOADED: usize = 0x7a20;
/// Returns the wall clock in milliseconds, or the monotonic clock if the argument is 1.
pub const CLOCK_MS: usize = 0x7a21;
