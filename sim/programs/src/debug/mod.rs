//! Examines a running program for `zabsim debug`. This module is not part of the supported API.
//!
//! Use an [`Inspector`] only between two steps (see [`Program::step`]). It runs none of the
//! program's code, so a command or thread that it starts makes progress only in later steps.
//! Listing processes or threads and allowing a tracer leave the program unchanged. After any other
//! operation, the rest of the run may differ from a run without a debugger.

mod process;
mod stacks;

pub use process::{Language, Process, SHIM_FILE_NAME};
pub use stacks::stacks;
pub use zabsim_shim::protocol::ThreadState;
pub use zabsim_shim::protocol::inspection::JAVA_OPTION_VARIABLE;

use crate::program::Program;
use std::io;
use std::net::Ipv4Addr;
use zabsim_shim::protocol;
use zabsim_shim::protocol::inspection::{Reply, Request};

/// Returns the contents of the shim's shared library, or an empty slice on an unsupported platform.
pub fn shim() -> &'static [u8] {
    zabsim_shim::library().unwrap_or_default()
}

/// The debugger's end of a pipe or connection inside a host.
#[derive(Clone, Copy, Debug)]
pub struct Channel(u64);

/// The channels of a command that [`Inspector::spawn`] has started.
#[derive(Clone, Copy, Debug)]
pub struct Spawned {
    /// The command's standard input.
    pub stdin: Channel,
    /// The command's standard output.
    pub stdout: Channel,
    /// The command's standard error.
    pub stderr: Channel,
    /// Delivers the command's exit code as a line of decimal text, and then closes.
    pub status: Channel,
}

/// Whether a program waits for data from a channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demand {
    /// No thread waits for the channel.
    None,
    /// A thread waits for the channel or for other files.
    Polled,
    /// A thread waits for the channel alone.
    Blocked,
}

/// Access to a program between two steps. Process IDs are those that the program sees.
#[derive(Debug)]
pub struct Inspector<'a>(pub &'a mut Program);

/// Returns the error for a reply that does not match its request.
fn unexpected() -> io::Error {
    io::Error::other("the shim sent an unexpected reply")
}

impl Inspector<'_> {
    /// Sends a request to the shim, and returns its reply. A failure reply becomes an error.
    fn request(&mut self, request: Request) -> io::Result<Reply> {
        let reply = self.0.inspect(&protocol::Request::Inspect { request });
        match reply.map_err(io::Error::other)? {
            Reply::Failed { errno } => Err(io::Error::from_raw_os_error(errno)),
            reply => Ok(reply),
        }
    }

    /// Sends a request that opens `N` channels.
    fn open<const N: usize>(&mut self, request: Request) -> io::Result<[Channel; N]> {
        let Reply::Channels { channels } = self.request(request)? else {
            return Err(unexpected());
        };
        let channels: [u64; N] = channels.try_into().map_err(|_| unexpected())?;
        Ok(channels.map(Channel))
    }

    /// Sends a request that returns data. Returns the data, and whether no more will follow.
    fn data(&mut self, request: Request) -> io::Result<(Vec<u8>, bool)> {
        match self.request(request)? {
            Reply::Data { bytes, is_last } => Ok((bytes, is_last)),
            _ => Err(unexpected()),
        }
    }

    /// Lists the live processes, lowest ID first. There are none before the first step.
    pub fn processes(&mut self) -> io::Result<Vec<Process>> {
        match self.request(Request::Processes)? {
            Reply::Processes { processes } => Ok(processes.into_iter().map(Process::of).collect()),
            _ => Err(unexpected()),
        }
    }

    /// Lists the threads of all processes.
    pub fn threads(&mut self) -> io::Result<Vec<ThreadState>> {
        let threads = self.0.inspect(&protocol::Request::Threads {});
        threads.map_err(io::Error::other)
    }

    /// Lets a debugger that this process starts attach to process `pid`.
    pub fn allow_tracing(&mut self, pid: i32) -> io::Result<()> {
        self.request(Request::AllowTracing { pid }).map(drop)
    }

    /// Starts `command` in the host's directory, with the user and environment of the first
    /// process. A shell finds the executable, so a missing one results in exit code 127.
    pub fn spawn(&mut self, command: &[impl AsRef<[u8]>]) -> io::Result<Spawned> {
        // The shell runs the command without descriptor 3, and then writes the exit code there.
        let shell = ["/bin/sh", "-c", r#"(exec "$@") 3>&-; echo $? >&3"#, "sh"];
        let words = shell.into_iter().map(str::as_bytes);
        let words = words.chain(command.iter().map(AsRef::as_ref));
        let command = words.map(<[u8]>::to_vec).collect();
        let [stdin, stdout, stderr, status] = self.open(Request::Spawn { command })?;
        Ok(Spawned {
            stdin,
            stdout,
            stderr,
            status,
        })
    }

    /// Runs `code` in a new thread of the CPython process `pid`. The code reads from the descriptor
    /// `INPUT` and writes to `OUTPUT`. Returns their channels in that order.
    pub fn run_python(&mut self, pid: i32, code: &str) -> io::Result<[Channel; 2]> {
        let code = code.to_string();
        self.open(Request::RunPython { pid, code })
    }

    /// Connects process `pid` to a TCP port of the host's loopback address.
    pub fn connect_tcp(&mut self, pid: i32, port: u16) -> io::Result<Channel> {
        const AF_INET: u16 = 2;
        let (family, loopback) = (AF_INET.to_le_bytes(), Ipv4Addr::LOCALHOST.octets());
        let address = [&family[..], &port.to_be_bytes(), &loopback, &[0; 8]].concat();
        let [channel] = self.open(Request::Connect { pid, address })?;
        Ok(channel)
    }

    /// Connects process `pid` to the Unix socket at `path` in the host's file system.
    pub fn connect_unix(&mut self, pid: i32, path: &str) -> io::Result<Channel> {
        const AF_UNIX: u16 = 1;
        let address = [&AF_UNIX.to_le_bytes(), path.as_bytes(), &[0]].concat();
        let [channel] = self.open(Request::Connect { pid, address })?;
        Ok(channel)
    }

    /// Takes the data that has arrived on a channel. Also returns whether the other end is closed.
    pub fn read(&mut self, Channel(channel): Channel) -> io::Result<(Vec<u8>, bool)> {
        self.data(Request::Read { channel })
    }

    /// Sends data on a channel. The buffer is unbounded.
    pub fn write(&mut self, Channel(channel): Channel, bytes: &[u8]) -> io::Result<()> {
        let bytes = bytes.to_vec();
        self.request(Request::Write { channel, bytes }).map(drop)
    }

    /// Closes a channel, so that its reader sees the end of file.
    pub fn close(&mut self, Channel(channel): Channel) -> io::Result<()> {
        self.request(Request::Close { channel }).map(drop)
    }

    /// Returns whether the program waits for more data from a pipe that the debugger writes to.
    pub fn demand(&mut self, Channel(channel): Channel) -> io::Result<Demand> {
        match self.request(Request::Demand { channel })? {
            Reply::Demand {
                is_blocked: true, ..
            } => Ok(Demand::Blocked),
            Reply::Demand {
                is_polled: true, ..
            } => Ok(Demand::Polled),
            Reply::Demand { .. } => Ok(Demand::None),
            _ => Err(unexpected()),
        }
    }
}
