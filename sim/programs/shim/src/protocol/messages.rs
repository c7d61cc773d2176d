//! The inputs and outputs of a program.

use super::codec::{Field, encode_enum};
use super::files::FileEvent;
use super::preemption::{Preemption, ScriptedPreemption};
use super::standby::Invocation;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, SocketAddrV6};

/// The part of [`WINDOW`](super::WINDOW) that is the receiver's buffer, in bytes. The rest waits in
/// the sender's buffer.
pub const RECEIVE_WINDOW: usize = 160 << 10;

/// The duration of TCP's `TIME_WAIT` state on Linux, in nanoseconds.
pub const TIME_WAIT_NS: u64 = 60_000_000_000;

/// An input from the simulator to a program.
///
/// The program assigns connection IDs below 2^31 ([`Output::Connect`]), and the simulator assigns
/// the others ([`Input::Incoming`]).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Input {
    /// The peer accepted the connection.
    Accepted {
        /// The connection ID.
        connection: u32,
    },
    /// The peer refused the connection.
    Refused {
        /// The connection ID.
        connection: u32,
    },
    /// Data arrived.
    Received {
        /// The connection ID.
        connection: u32,
        /// The data.
        bytes: Vec<u8>,
    },
    /// The peer shut down its sending side.
    Ended {
        /// The connection ID.
        connection: u32,
    },
    /// The connection was reset, so reads and writes fail.
    Reset {
        /// The connection ID.
        connection: u32,
    },
    /// The peer read data. Without this input, writes block after [`WINDOW`](super::WINDOW) bytes.
    Taken {
        /// The connection ID.
        connection: u32,
        /// The number of bytes read.
        bytes: u32,
    },
    /// A peer connects to a port on which the program listens.
    Incoming {
        /// The ID of the new connection, at least 2^31.
        connection: u32,
        /// The local port.
        port: u16,
        /// The peer's address.
        from: SocketAddrV4,
    },
    /// Replaces the host names that the program can resolve.
    Names {
        /// All names, with their addresses.
        names: Vec<(String, Ipv4Addr)>,
    },
    /// Changes the behavior of the disk. Requires a [`DiskSetup`](super::DiskSetup).
    Disk {
        /// Minimum additional duration of `fsync`, in nanoseconds.
        extra_least: u64,
        /// Maximum additional duration of `fsync`, in nanoseconds.
        extra_most: u64,
        /// If nonzero, the next `fsync` fails with `EIO`.
        fails_next: u32,
        /// If nonzero, writes fail with `ENOSPC`.
        is_full: u32,
    },
}
encode_enum!(Input {
    0 Accepted { connection }
    1 Refused { connection }
    2 Received { connection bytes }
    3 Ended { connection }
    4 Reset { connection }
    5 Taken { connection bytes }
    6 Incoming { connection port from }
    7 Names { names }
    8 Disk { extra_least extra_most fails_next is_full }
});

/// An action of a program. Paths are absolute paths on the machine.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Output {
    /// The program connects to another host. The simulator responds with [`Input::Accepted`], with
    /// [`Input::Refused`], or not at all.
    Connect {
        /// The ID of the new connection.
        connection: u32,
        /// The local address.
        from: SocketAddrV4,
        /// The destination.
        to: SocketAddrV4,
    },
    /// The program started listening on a TCP port.
    Listen {
        /// The port.
        port: u16,
    },
    /// The program stopped listening on a TCP port.
    Unlisten {
        /// The port.
        port: u16,
    },
    /// The program sent data.
    Send {
        /// The connection ID.
        connection: u32,
        /// The data.
        bytes: Vec<u8>,
    },
    /// The program read data, which frees space in the peer's window.
    Taken {
        /// The connection ID.
        connection: u32,
        /// The number of bytes read.
        bytes: u32,
    },
    /// The program shut down its sending side and may continue to read.
    End {
        /// The connection ID.
        connection: u32,
    },
    /// The program closed the connection.
    Close {
        /// The connection ID.
        connection: u32,
    },
    /// The program printed text. By default, the caller receives one line at a time, and only the
    /// last line can lack a newline.
    Text {
        /// 1 for stdout, 2 for stderr, and 3 or more for a file whose writes are reported as text.
        stream: u32,
        /// The text.
        bytes: Vec<u8>,
    },
    /// The first process exited, which ends the program.
    Exited {
        /// The exit code.
        code: i32,
    },
    /// The first process was killed by a signal, which ends the program.
    Killed {
        /// The signal number.
        signal: i32,
    },
    /// The shim cannot continue, because of a limitation of zabsim or of the machine.
    Unknown {
        /// The reason.
        call: String,
    },
    /// A thread exceeded the CPU time limit without making a system call.
    Hung {
        /// The thread's name.
        thread: String,
    },
    /// The program exceeded the virtual time limit without blocking.
    Busy {
        /// The name of the running thread.
        thread: String,
    },
    /// The stack of a stalled thread. It follows `Hung` or `Busy` in a separate report, because
    /// unwinding a stack can crash.
    Stack {
        /// The thread's functions, innermost first.
        stack: String,
    },
    /// The program wrote to a file or changed its size.
    Wrote {
        /// The file's inode number on the machine.
        file: u64,
        /// The offset of the change.
        at: u64,
        /// The number of bytes changed.
        length: u64,
        /// The previous size of the file.
        size: u64,
        /// The previous contents of the range, without trailing zeros.
        old: Vec<u8>,
    },
    /// The program created a file.
    Made {
        /// The file's path.
        path: Vec<u8>,
    },
    /// The program renamed a file.
    Moved {
        /// The old path.
        from: Vec<u8>,
        /// The new path.
        to: Vec<u8>,
        /// The number that names the replaced file in the `kept` directory of `DiskSetup`, or 0 if
        /// no file was preserved.
        kept: u32,
    },
    /// The program removed a file.
    Removed {
        /// The file's path.
        path: Vec<u8>,
        /// The number that names the file in the `kept` directory of `DiskSetup`, or 0 if the file
        /// was not preserved.
        kept: u32,
    },
    /// A file or directory became durable.
    Synced {
        /// Its inode number on the machine, or 0 for all files.
        file: u64,
        /// The last component of its path.
        name: String,
    },
}
encode_enum!(Output {
    0 Connect { connection from to }
    1 Listen { port }
    2 Unlisten { port }
    3 Send { connection bytes }
    4 Taken { connection bytes }
    5 End { connection }
    6 Close { connection }
    7 Text { stream bytes }
    8 Exited { code }
    9 Killed { signal }
    10 Unknown { call }
    11 Hung { thread }
    12 Busy { thread }
    13 Stack { stack }
    14 Wrote { file at length size old }
    15 Made { path }
    16 Moved { from to kept }
    17 Removed { path kept }
    18 Synced { file name }
});

/// An input to a program that [`Input`] does not cover.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Control {
    /// A UDP datagram arrived. It is dropped if no socket has room for it.
    Datagram {
        /// The sender's address.
        from: SocketAddrV4,
        /// The destination.
        to: SocketAddrV4,
        /// The data.
        bytes: Vec<u8>,
    },
    /// A datagram from the program reached a closed port. A connected socket gets `ECONNREFUSED`.
    PortUnreachable {
        /// The sender's address.
        from: SocketAddrV4,
        /// The destination.
        to: SocketAddrV4,
    },
    /// A connection or connection attempt fails with `ETIMEDOUT`. See [`Event::TcpTimeouts`].
    TimedOut {
        /// The connection ID.
        connection: u32,
    },
    /// A connection attempt fails with `EHOSTUNREACH`.
    HostUnreachable {
        /// The connection ID.
        connection: u32,
    },
    /// Like [`Input::Incoming`], for a peer that connects by IPv6.
    Ipv6Incoming {
        /// The ID of the new connection, at least 2^31.
        connection: u32,
        /// The local port.
        port: u16,
        /// The peer's address.
        from: SocketAddrV6,
    },
    /// Like [`Control::Datagram`], between the IPv6 addresses of dual-stack hosts.
    Ipv6Datagram {
        /// The sender's IPv4 address and port.
        from: SocketAddrV4,
        /// The destination's IPv4 address and port.
        to: SocketAddrV4,
        /// The data.
        bytes: Vec<u8>,
    },
    /// Like [`Control::PortUnreachable`], for an [`Event::Ipv6Datagram`].
    Ipv6PortUnreachable {
        /// The sender's IPv4 address and port.
        from: SocketAddrV4,
        /// The destination's IPv4 address and port.
        to: SocketAddrV4,
    },
    /// A socket of an earlier process is in `TIME_WAIT`, so binding its address can fail.
    TimeWait {
        /// The socket's local address.
        address: SocketAddr,
        /// Whether the socket had `SO_REUSEADDR` or `SO_REUSEPORT`.
        is_reusable: bool,
        /// The time until the address is free.
        remaining_ns: u64,
    },
    /// Sends a signal to the first process. Invalid numbers are ignored.
    Signal {
        /// The signal number.
        signal: i32,
    },
    /// Makes one read of a file that the host has written return too little or the wrong data.
    BadRead {
        /// The number of such reads that succeed first.
        skipped: u32,
    },
    /// Delays every write to a file. Requires a [`DiskSetup`](super::DiskSetup).
    WriteDelay {
        /// The minimum delay.
        min_ns: u64,
        /// The maximum delay, or 0 for none.
        max_ns: u64,
    },
    /// Changes the host's IP address. Sockets bound to the old address move to the new one.
    Address {
        /// The new address.
        address: Ipv4Addr,
    },
    /// Changes the seed of all later scheduling decisions, disk latencies and random bytes.
    Reseed {
        /// The new seed.
        seed: u64,
        /// The new number of preemptions per 1,000 system calls.
        switches: u32,
    },
    /// Lets the seed preempt threads for some virtual time.
    #[doc(hidden)]
    RandomPreemptions {
        /// The maximum total duration of the preemptions in each second, or 0 for none.
        budget_ns: u64,
    },
    /// Preempts a thread once.
    #[doc(hidden)]
    Preempt {
        /// The thread, the site and the duration of the preemption.
        script: ScriptedPreemption,
    },
    /// Cancels all random and scripted preemptions, and resumes the preempted threads.
    #[doc(hidden)]
    EndPreemptions {},
    /// Cancels the failure of the next `fsync`.
    #[doc(hidden)]
    CancelSyncError {},
    /// Resets the next TCP connection to another host that the program sends on, before that send.
    #[doc(hidden)]
    FailNextSend {
        /// `false` cancels the request.
        is_wanted: bool,
    },
    /// Replaces the names in `/etc/hosts`.
    #[doc(hidden)]
    Names {
        /// Each host name and its address.
        names: Vec<(String, Ipv4Addr)>,
    },
    /// Replaces the TCP destinations that lead elsewhere.
    #[doc(hidden)]
    Forwards {
        /// Each destination with one of its targets, which take turns. A target with port 0 refuses
        /// connections. A destination on loopback applies unless this host listens there.
        forwards: Vec<(SocketAddrV4, SocketAddrV4)>,
    },
    /// Stops the thread that completes a line on stdout or stderr, or that queues a request, so
    /// that its stack can be read.
    #[doc(hidden)]
    Hold {
        /// The time from which lines or requests count.
        from_ns: u64,
        /// The number of those to pass first.
        skipped: u32,
        /// Whether to count the requests that ZooKeeper's Java client queues, instead of lines. The
        /// threads of all later requests stop too.
        is_request: bool,
    },
    /// Stops the first thread that changes or syncs a file, so that its stack can be read.
    #[doc(hidden)]
    HoldAtFile {
        /// The time from which changes count.
        from_ns: u64,
        /// The start of the file's name, without its directory.
        name: Vec<u8>,
    },
    /// Changes the contents of `/etc/machine-id`.
    #[doc(hidden)]
    MachineId {
        /// The two halves of the ID.
        id: (u64, u64),
    },
}
encode_enum!(Control {
    0 Datagram { from to bytes }
    1 PortUnreachable { from to }
    2 TimedOut { connection }
    30 HostUnreachable { connection }
    31 Ipv6Incoming { connection port from }
    32 TimeWait { address is_reusable remaining_ns }
    33 Ipv6Datagram { from to bytes }
    34 Ipv6PortUnreachable { from to }
    3 Signal { signal }
    7 BadRead { skipped }
    4 WriteDelay { min_ns max_ns }
    5 Address { address }
    6 Reseed { seed switches }
    40 RandomPreemptions { budget_ns }
    41 Preempt { script }
    42 EndPreemptions {}
    43 CancelSyncError {}
    44 Names { names }
    45 Forwards { forwards }
    46 FailNextSend { is_wanted }
    47 MachineId { id }
    48 Hold { from_ns skipped is_request }
    49 HoldAtFile { from_ns name }
});

/// An action of a program that [`Output`] does not cover, or a diagnostic.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Event {
    /// The program sent a UDP datagram to another host.
    Datagram {
        /// The sender's address.
        from: SocketAddrV4,
        /// The destination.
        to: SocketAddrV4,
        /// The data.
        bytes: Vec<u8>,
    },
    /// The [`Output::Close`] with the same time resets the connection, because data was unread or
    /// `SO_LINGER` was zero.
    Aborted {
        /// The connection ID.
        connection: u32,
    },
    /// The program changed a connection's timeouts. The simulator knows whether the peer is
    /// reachable, so it runs the timers and sends [`Control::TimedOut`].
    TcpTimeouts {
        /// The connection ID.
        connection: u32,
        /// The timeout for connecting. The default is 127 seconds.
        connect_ns: u64,
        /// `TCP_USER_TIMEOUT`, or 0 if it is not set.
        user_ns: u64,
        /// The idle time before the first keepalive probe, or 0 if keepalive is off.
        keepalive_idle_ns: u64,
        /// The time between probes.
        keepalive_interval_ns: u64,
        /// The number of unanswered probes after which the connection fails.
        keepalive_probes: u32,
    },
    /// The listeners that other hosts can reach on a port have changed. The shim queues every
    /// incoming connection, so the simulator enforces the backlog.
    Backlog {
        /// The port.
        port: u16,
        /// Whether this concerns connections by IPv6 instead of IPv4.
        is_ipv6: bool,
        /// The number of connections that can wait for `accept`, or 0 if no socket listens.
        capacity: u32,
        /// Whether the listeners have `SO_REUSEADDR` or `SO_REUSEPORT`.
        is_reusable: bool,
    },
    /// A connection from another host no longer waits for `accept`.
    Dequeued {
        /// The local port.
        port: u16,
        /// Whether the connection uses IPv6.
        is_ipv6: bool,
    },
    /// A connection within the host has left a socket in `TIME_WAIT`.
    TimeWait {
        /// The socket's local address.
        address: SocketAddr,
        /// Whether the socket had `SO_REUSEADDR` or `SO_REUSEPORT`.
        is_reusable: bool,
    },
    /// The [`Output::Connect`] with the same time connects the IPv6 addresses of the two hosts.
    UsesIpv6 {
        /// The connection ID.
        connection: u32,
    },
    /// Like [`Event::Datagram`], between the IPv6 addresses of dual-stack hosts.
    Ipv6Datagram {
        /// The sender's IPv4 address and port.
        from: SocketAddrV4,
        /// The destination's IPv4 address and port.
        to: SocketAddrV4,
        /// The data.
        bytes: Vec<u8>,
    },
    /// A [`Control::Ipv6Datagram`] reached a closed port.
    Ipv6PortUnreachable {
        /// The sender's IPv4 address and port.
        from: SocketAddrV4,
        /// The destination's IPv4 address and port.
        to: SocketAddrV4,
    },
    /// A system call failed because the shim does not implement it. Reported once per name.
    Unsupported {
        /// The name of the call.
        call: String,
    },
    /// The program changed a file outside its own and shared directories. Reported once per path.
    WroteOutside {
        /// The file's path.
        path: Vec<u8>,
    },
    /// The program changed a file in a shared directory. Reported once per path, and only if the
    /// reporting of reads is enabled.
    WroteShared {
        /// The file's path.
        path: Vec<u8>,
    },
    /// The program read or executed a file outside its own directories. Reported once per path.
    Read {
        /// The file's path.
        path: Vec<u8>,
    },
    /// The program listed a directory outside its own. Reported once per path and contents.
    Listed {
        /// The directory's path.
        path: Vec<u8>,
        /// A digest of the names in it.
        digest: u64,
    },
    /// The run may not reproduce, or may differ from a run on a real host. For example, the machine
    /// restricts the shim, or the program reached a limit.
    Warning {
        /// The cause and its effect.
        message: String,
    },
    /// A system call failed because of one of zabsim's limits.
    LimitReached {
        /// A noun phrase that names the limit.
        limit: String,
    },
    /// A file operation, for zabsim's own disk model. Other callers receive an [`Output`] instead.
    #[doc(hidden)]
    File {
        /// The operation.
        event: FileEvent,
    },
    /// An fsync returned the error that [`Input::Disk`] requested.
    SyncFailed {
        /// The file's native inode number, or 0 for `sync` and `syncfs`.
        file: u64,
    },
    /// The [`Output::Synced`] with the same time refers to a directory.
    DirectorySynced {
        /// The directory's native path at that time, without symbolic links.
        path: Vec<u8>,
    },
    /// The program listens on a TCP port of a loopback address.
    LocalListen {
        /// The port.
        port: u16,
    },
    /// A [`Control::Datagram`] reached a closed port.
    PortUnreachable {
        /// The datagram's sender.
        from: SocketAddrV4,
        /// The datagram's destination.
        to: SocketAddrV4,
    },
    /// The step ends here, because the program is about to access the path before which it must
    /// pause. Reported at most once.
    Paused {},
    /// A thread stops for some virtual time.
    #[doc(hidden)]
    Preempted {
        /// The thread, the site and the duration.
        preemption: Preemption,
    },
    /// Threads have reached preemption sites for the first time.
    #[doc(hidden)]
    Reached {
        /// The IDs of the sites, which are the same in all runs of the same code.
        sites: Vec<u64>,
    },
    /// A process's code has preemption sites. Reported once per method.
    #[doc(hidden)]
    Instrumented {
        /// The mechanism and its version, such as `JVM agent 1`.
        method: String,
    },
    /// Threads wait for each other.
    #[doc(hidden)]
    Deadlock {
        /// A description of the threads and their locks.
        threads: String,
        /// Whether each thread waits for a lock that the next one holds. Otherwise all threads wait
        /// without a timeout, so only a signal can wake the program.
        is_cycle: bool,
    },
    /// A thread of the last [`Event::Deadlock`] continues after all.
    #[doc(hidden)]
    DeadlockEnded {},
    /// The following [`Event::ClassLoaded`]s come from the JVM of this command.
    #[doc(hidden)]
    LoadsClasses {
        /// The command.
        invocation: Box<Invocation>,
    },
    /// A JVM has loaded a class of the JDK or of its class path.
    #[doc(hidden)]
    ClassLoaded {
        /// The binary name, as in `java.util.Map$Entry`.
        name: String,
        /// The size of the class file.
        bytes: u32,
    },
    /// The host's own DNS server has found no address for a name.
    #[doc(hidden)]
    UnknownName {
        /// The name, in lowercase.
        name: String,
    },
    /// A program that has yet to pause has looked up a path.
    #[doc(hidden)]
    LookedUp {
        /// The native path, which need not exist.
        path: Vec<u8>,
    },
    /// The totals of all processes have changed since the previous step.
    Resources {
        /// The number of threads.
        threads: u32,
        /// The number of open descriptors.
        descriptors: u32,
    },
    /// The program has accepted a connection and read all data that has arrived on it. Only
    /// zabsim's own simulator receives this event.
    #[doc(hidden)]
    Drained {
        /// The connection ID.
        connection: u32,
    },
    /// The unsupported call that would explain a failure of the program has changed.
    #[doc(hidden)]
    Suspected {
        /// The call, and the number of nanoseconds for which it stays suspected. `None` if the
        /// program has continued without each of its unsupported calls.
        call: Option<(String, u64)>,
    },
    /// An instruction has caused a signal that ends its process.
    #[doc(hidden)]
    Crashed {
        /// The native stack of the thread.
        stack: String,
    },
    /// The program has locked or unlocked a file that other hosts may share.
    #[doc(hidden)]
    Locked {
        /// The file's path.
        path: Vec<u8>,
        /// `false` if the program has released a lock.
        is_acquired: bool,
    },
    /// A pod's probe has reached one of its thresholds.
    #[doc(hidden)]
    Probed {
        /// `STARTUP`, `READINESS` or `LIVENESS`.
        probe: u32,
        /// The output of the last attempt if the probe has failed, and otherwise `None`.
        failure: Option<String>,
    },
    /// One attempt of a startup or liveness probe has failed within its time limit.
    #[doc(hidden)]
    ProbeRefused {
        /// The number of consecutive failures, including this one.
        failures: u32,
        /// The output of the attempt.
        output: String,
    },
    /// A process in an image listens on a TCP port. Needs `Setup::reports_listeners`.
    #[doc(hidden)]
    Listener {
        /// The port.
        port: u16,
        /// The arguments of the process, as consecutive C strings.
        arguments: Vec<u8>,
        /// Its environment, in the same form.
        environment: Vec<u8>,
        /// The path and the text of each of its configuration files.
        files: Vec<(String, String)>,
    },
    /// A thread repeats a failing system call. [`Output::Busy`] follows.
    #[doc(hidden)]
    Spins {
        /// The call and its result.
        call: String,
    },
}
encode_enum!(Event {
    0 Datagram { from to bytes }
    1 Aborted { connection }
    2 TcpTimeouts {
        connection connect_ns user_ns keepalive_idle_ns keepalive_interval_ns keepalive_probes
    }
    30 Backlog { port is_ipv6 capacity is_reusable }
    31 Dequeued { port is_ipv6 }
    32 TimeWait { address is_reusable }
    33 UsesIpv6 { connection }
    34 Ipv6Datagram { from to bytes }
    35 Ipv6PortUnreachable { from to }
    36 Drained { connection }
    3 Unsupported { call }
    4 WroteOutside { path }
    20 WroteShared { path }
    5 Read { path }
    8 Listed { path digest }
    14 File { event }
    9 SyncFailed { file }
    10 DirectorySynced { path }
    6 Warning { message }
    11 LimitReached { limit }
    7 LocalListen { port }
    12 PortUnreachable { from to }
    13 Paused {}
    40 Preempted { preemption }
    41 Reached { sites }
    42 Instrumented { method }
    43 Deadlock { threads is_cycle }
    44 DeadlockEnded {}
    45 Resources { threads descriptors }
    46 ClassLoaded { name bytes }
    47 LookedUp { path }
    48 Suspected { call }
    49 Probed { probe failure }
    50 Locked { path is_acquired }
    51 LoadsClasses { invocation }
    52 UnknownName { name }
    53 Spins { call }
    54 Crashed { stack }
    55 ProbeRefused { failures output }
    56 Listener { port arguments environment files }
});
