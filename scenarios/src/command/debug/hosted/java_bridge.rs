//! Relays JDWP packets between a Java debugger on this machine's loopback interface and a JVM in
//! a host.
//!
//! The bridge suspends the JVM and reports a `VM_START` event, so the debugger behaves as for a JVM
//! that was started with `suspend=y`. It then tracks the suspend and resume packets, and freezes
//! virtual time while the JVM is suspended and no reply is pending.

use super::console::Console;
use super::java_agent;
use super::target::Target;
use super::tool::{Next, Tool, failed, require, wait_for_exit};
use std::ffi::OsString;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::process::{Child, Command};
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::time::Duration;
use zabsim_simulator::debugger::StoppedRun;
use zabsim_simulator::debugger::programs::Channel;
use zabsim_types::{Error, error};

/// The text that each side sends first.
const HANDSHAKE: &[u8; 14] = b"JDWP-Handshake";
/// The size of a packet's header: its length, ID and flags, and a command or an error code.
const HEADER_BYTES: usize = 11;
/// The maximum size of a valid packet.
const PACKET_BYTES_MAX: usize = 64 << 20;

// The JDWP commands that matter to the bridge, each as a command set and a number. Only the JVM
// sends `EVENTS` (`Event.Composite`), and that command gets no reply.
const ALL_THREADS: [u8; 2] = [1, 4];
const SUSPEND_ALL: [u8; 2] = [1, 8];
const RESUME_ALL: [u8; 2] = [1, 9];
const SUSPEND_THREAD: [u8; 2] = [11, 2];
const RESUME_THREAD: [u8; 2] = [11, 3];
const EVENTS: [u8; 2] = [64, 100];

// The suspend policies, which specify whether an event has suspended its own thread or all threads.
// The first byte of an `EVENTS` command is its policy.
const POLICY_THREAD: u8 = 1;
const POLICY_ALL: u8 = 2;

/// A complete JDWP packet.
struct Packet(Vec<u8>);

impl Packet {
    /// Builds a command packet whose ID and flags, five bytes in total, are zero.
    fn new(command: [u8; 2], data: &[u8]) -> Packet {
        let length = (HEADER_BYTES + data.len()) as u32;
        Packet([&length.to_be_bytes()[..], &[0; 5], &command, data].concat())
    }

    /// Reads the next packet.
    fn read(from: &mut impl Read) -> io::Result<Packet> {
        let mut bytes = vec![0; 4];
        from.read_exact(&mut bytes)?;
        let length = u32::from_be_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]) as usize;
        if !(HEADER_BYTES..=PACKET_BYTES_MAX).contains(&length) {
            return Err(ErrorKind::InvalidData.into());
        }
        bytes.resize(length, 0);
        from.read_exact(&mut bytes[4..]).map(|()| Packet(bytes))
    }

    /// Removes the first packet from `buffer`, or returns `None` if it is incomplete.
    fn take(buffer: &mut Vec<u8>) -> Option<Packet> {
        let packet = Packet::read(&mut buffer.as_slice()).ok()?;
        buffer.drain(..packet.0.len());
        Some(packet)
    }

    /// Returns the command, or `None` if the packet is a reply. Byte 8 holds the flags, and the
    /// flag 0x80 marks a reply.
    fn command(&self) -> Option<[u8; 2]> {
        (self.0[8] & 0x80 == 0).then_some([self.0[9], self.0[10]])
    }

    /// Returns the bytes after the header.
    fn data(&self) -> &[u8] {
        &self.0[HEADER_BYTES..]
    }
}

/// Tracks from the relayed packets whether the simulation must wait for the debugger.
#[derive(Default)]
struct Suspensions {
    /// The number of suspensions of the whole JVM. Suspensions nest, so each needs its own resume.
    all: u32,
    /// The number of suspensions of single threads.
    threads: u32,
    /// The number of the debugger's commands that await a reply.
    pending_replies: u32,
}

impl Suspensions {
    /// Observes a packet in either direction.
    fn observe(&mut self, packet: &Packet) {
        let Some(command) = packet.command() else {
            self.pending_replies = self.pending_replies.saturating_sub(1);
            return;
        };
        self.pending_replies += u32::from(command != EVENTS);
        match (command, packet.data().first()) {
            (SUSPEND_ALL, _) | (EVENTS, Some(&POLICY_ALL)) => self.all += 1,
            (SUSPEND_THREAD, _) | (EVENTS, Some(&POLICY_THREAD)) => self.threads += 1,
            (RESUME_ALL, _) => (self.all, self.threads) = (self.all.saturating_sub(1), 0),
            (RESUME_THREAD, _) if self.threads > 0 => self.threads -= 1,
            // The debugger resumed one thread of a fully suspended JVM. That thread may need
            // virtual time to advance, so stop treating the JVM as suspended.
            (RESUME_THREAD, _) => self.all = 0,
            _ => {}
        }
    }

    /// Whether virtual time must stop, because the JVM or a thread is suspended and owes the
    /// debugger no reply.
    fn is_frozen(&self) -> bool {
        self.all + self.threads > 0 && self.pending_replies == 0
    }
}

/// The two connections of a bridge.
struct Connections {
    /// The connection to the JVM's debugging agent.
    jvm: Channel,
    /// The start of the JVM's next packet.
    from_jvm: Vec<u8>,
    /// The connection to the debugger. This handle is not used for reading.
    debugger: TcpStream,
    /// The debugger's packets, which another thread reads.
    from_debugger: Receiver<Packet>,
    suspensions: Suspensions,
}

/// The tool that connects jdb or an IDE to a JVM.
pub(super) struct Bridge {
    target: Target,
    console: Console,
    /// The socket to which the debugger connects.
    listener: TcpListener,
    /// The user's arguments for jdb, or `None` if the user connects a debugger.
    jdb_arguments: Option<Vec<OsString>>,
    /// The jdb process, if it has started.
    jdb: Option<Child>,
    /// The connections, or `None` before the first stop.
    connections: Option<Connections>,
}

impl Bridge {
    /// Listens on `port` of the loopback interface, or on a free port if it is 0.
    pub(super) fn new(
        target: Target,
        port: u16,
        jdb_arguments: Option<Vec<OsString>>,
        console: Console,
    ) -> Result<Bridge, Error> {
        if jdb_arguments.is_some() {
            require("jdb", "-version", "a JDK")?;
        }
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(|error| {
            error!("cannot listen on 127.0.0.1:{port}: {error}").hint("pass another port to --jdwp")
        })?;
        Ok(Bridge {
            target,
            console,
            listener,
            jdb_arguments,
            jdb: None,
            connections: None,
        })
    }

    /// Performs the handshake with the agent and suspends the JVM. Returns the `VM_START` event for
    /// the JVM's oldest thread.
    fn suspend(&mut self, run: &mut dyn StoppedRun, jvm: Channel) -> Result<Packet, Error> {
        /// The kind of the event `VM_START`.
        const VM_START: u8 = 90;
        let commands = [SUSPEND_ALL, ALL_THREADS].map(|command| Packet::new(command, &[]).0);
        let request = [HANDSHAKE.to_vec(), commands.concat()].concat();
        let written = self.target.inspect(run)?.write(jvm, &request);
        written.map_err(failed("suspend the JVM"))?;
        let mut received = Vec::new();
        let threads = self
            .target
            .wait_for(run, "the JVM to suspend", |target, run| {
                let read = target.inspect(run)?.read(jvm);
                received.extend(read.map_err(failed("suspend the JVM"))?.0);
                let mut rest = received.get(HANDSHAKE.len()..).unwrap_or_default();
                let packets = std::iter::from_fn(|| Packet::read(&mut rest).ok());
                // The second reply is the one to `ALL_THREADS`.
                Ok(packets.filter(|packet| packet.command().is_none()).nth(1))
            })?;
        // The reply is a count and the threads' IDs, which have 8 bytes in HotSpot.
        let thread = threads
            .data()
            .get(4..12)
            .ok_or("the JVM reported no threads")?;
        // The event command has a policy and an event count. The event itself has a kind, the ID of
        // the request that caused it, and a thread.
        let (one_event, no_request) = (1_u32.to_be_bytes(), 0_u32.to_be_bytes());
        let data = [
            &[POLICY_ALL][..],
            &one_event,
            &[VM_START],
            &no_request,
            thread,
        ];
        Ok(Packet::new(EVENTS, &data.concat()))
    }

    /// Starts jdb if the user asked for it, and waits for a debugger's handshake. Returns `None` if
    /// jdb exits first.
    fn accept(&mut self) -> io::Result<Option<TcpStream>> {
        let address = self.listener.local_addr()?;
        match &self.jdb_arguments {
            Some(arguments) => {
                let mut jdb = Command::new("jdb");
                self.jdb = Some(
                    jdb.args(arguments)
                        .args(["-attach", &address.to_string()])
                        .spawn()?,
                );
            }
            None => {
                (self.console).remark(format!("note: waiting for a Java debugger on {address}"))
            }
        }
        self.listener.set_nonblocking(true)?;
        loop {
            match self.listener.accept() {
                Ok((mut stream, _)) => {
                    // An IDE may probe the port before it connects.
                    let mut greeting = [0; HANDSHAKE.len()];
                    stream.set_read_timeout(Some(Duration::from_secs(10)))?;
                    if stream.read_exact(&mut greeting).is_ok() && greeting == *HANDSHAKE {
                        stream.set_read_timeout(None)?;
                        stream.set_nodelay(true)?;
                        return stream.write_all(HANDSHAKE).map(|()| Some(stream));
                    }
                }
                Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error),
                Err(_) => std::thread::sleep(Duration::from_millis(10)),
            }
            if let Some(jdb) = &mut self.jdb
                && jdb.try_wait()?.is_some()
            {
                return Ok(None);
            }
        }
    }

    /// Relays packets until the run must continue. Returns `false` once either side is gone.
    fn relay(&mut self, run: &mut dyn StoppedRun) -> io::Result<bool> {
        let connections = self.connections.as_mut().expect("the debugger is attached");
        while let Some(mut inspector) = self.target.try_inspect(run) {
            let (bytes, is_closed) = inspector.read(connections.jvm)?;
            connections.from_jvm.extend(&bytes);
            while let Some(packet) = Packet::take(&mut connections.from_jvm) {
                connections.suspensions.observe(&packet);
                connections.debugger.write_all(&packet.0)?;
            }
            let packet = match connections.suspensions.is_frozen() {
                _ if is_closed => break,
                true => (connections.from_debugger.recv()).or(Err(TryRecvError::Disconnected)),
                false => connections.from_debugger.try_recv(),
            };
            match packet {
                Ok(packet) => {
                    connections.suspensions.observe(&packet);
                    inspector.write(connections.jvm, &packet.0)?;
                }
                // The agent may be blocked on a full buffer in the middle of a large packet. The
                // read above has made room, so let the host run again.
                Err(TryRecvError::Empty) if !bytes.is_empty() => {}
                Err(TryRecvError::Empty) => return Ok(true),
                Err(TryRecvError::Disconnected) => break,
            }
            self.target.step(run);
        }
        Ok(false)
    }
}

/// Reads the debugger's packets on a new thread, until the connection ends.
fn read_packets(mut debugger: TcpStream) -> Receiver<Packet> {
    let (sender, packets) = mpsc::sync_channel(16);
    std::thread::spawn(move || {
        while Packet::read(&mut debugger).is_ok_and(|packet| sender.send(packet).is_ok()) {}
    });
    packets
}

impl Tool for Bridge {
    fn attach(&mut self, run: &mut dyn StoppedRun) -> Result<Next, Error> {
        let jvm = java_agent::connect(&mut self.target, run)?;
        let start = self.suspend(run, jvm)?;
        let failure = failed("connect the Java debugger");
        let Some(mut debugger) = self.accept().map_err(&failure)? else {
            return self.finish().map(Next::Exit);
        };
        let mut suspensions = Suspensions::default();
        suspensions.observe(&start);
        debugger.write_all(&start.0).map_err(&failure)?;
        self.connections = Some(Connections {
            jvm,
            from_jvm: Vec::new(),
            from_debugger: read_packets(debugger.try_clone().map_err(&failure)?),
            debugger,
            suspensions,
        });
        self.resume(run)
    }

    fn resume(&mut self, run: &mut dyn StoppedRun) -> Result<Next, Error> {
        // An error means that one side has closed its connection.
        if self.relay(run).unwrap_or(false) {
            return Ok(Next::after_next_event(run));
        }
        let code = self.finish()?;
        (self.console).remark(format!("note: the debugger disconnected at {}", run.now()));
        Ok(Next::Exit(code))
    }

    fn finish(&mut self) -> Result<u8, Error> {
        if let Some(connections) = self.connections.take() {
            let _ = connections.debugger.shutdown(Shutdown::Both);
        }
        self.jdb.as_mut().map_or(Ok(0), wait_for_exit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_is_frozen_only_while_a_suspended_jvm_owes_no_reply() {
        let reply = || Packet(vec![0, 0, 0, 11, 0, 0, 0, 0, 0x80, 0, 0]);
        let event = |policy| Packet::new(EVENTS, &[policy]);
        let command = |command| Packet::new(command, &[]);
        let mut suspensions = Suspensions::default();
        for (index, (packet, is_frozen)) in [
            (event(0), false),
            (event(POLICY_ALL), true),
            (command(ALL_THREADS), false),
            (reply(), true),
            (event(POLICY_ALL), true),
            (command(RESUME_ALL), false),
            (reply(), true),
            (command(RESUME_ALL), false),
            (reply(), false),
            (event(POLICY_THREAD), true),
            (command(RESUME_THREAD), false),
            (reply(), false),
        ]
        .into_iter()
        .enumerate()
        {
            suspensions.observe(&packet);
            assert_eq!(suspensions.is_frozen(), is_frozen, "packet {index}");
        }
    }
}
