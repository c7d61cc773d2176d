//! A server's process as the world sees it: what it did and has not happened yet, what has come for it, and its connections.

use super::disk::Disk;
use crate::environment::external::ProgramEnd;
use crate::environment::real_processes::{due, in_words, nanoseconds, next_address, time};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::net::Ipv4Addr;
use zabsim_programs::{Error, Input, Launch, Output, Program};
use zabsim_types::{Time, Zxid};
use zabsim_wire::{ClientConnection, QuorumStream};

/// From this number on connections are those that others have opened.
const INCOMING: u32 = 1 << 31;

pub(crate) struct Process {
    launch: Launch,
    pub(crate) disk: Disk,
    /// The last transaction that it is known to have had, and in which epoch.
    pub(crate) reached: (Zxid, u32),
    /// Whether it has served, in any of its lives.
    pub(crate) has_served: bool,
    starts: u64,
    program: Option<Program>,
    /// What it did and the world has not seen, in order.
    outputs: VecDeque<(Time, Doing)>,
    /// What has arrived for it.
    inputs: Vec<Input>,
    /// What it will learn when it runs next.
    notes: Vec<Input>,
    /// When it wants to run; nothing: when something arrives.
    wake: Option<Time>,
    /// When the world looks at it next.
    pub(crate) scheduled: Option<Time>,
    connections: BTreeMap<u32, End>,
    by_link: BTreeMap<u32, u32>,
    accepted: u32,
    /// Where it listens.
    pub(crate) ports: BTreeSet<u16>,
    /// What it said last that may say why it ends.
    words: Words,
}

/// What it did.
pub(crate) enum Doing {
    Output(Output),
    End(ProgramEnd),
}

/// Its end of a connection.
pub(crate) struct End {
    pub(crate) link: u32,
    pub(crate) speaks: Speaks,
    /// Bytes that it has read and the other end has not been told of.
    pub(crate) read: u32,
    /// The other end is gone.
    pub(crate) is_over: bool,
}

/// Who is at the other end.
pub(crate) enum Speaks {
    /// A client of the world, in words.
    Client(Box<ClientConnection>),
    /// Another server, which listens or has connected to this port: what was sent and what has arrived.
    Server {
        port: u16,
        sent: QuorumStream,
        heard: QuorumStream,
    },
}

impl Process {
    pub(crate) fn new(launch: Launch, disk: Disk) -> Process {
        Process {
            launch,
            disk,
            reached: (Zxid::ZERO, 0),
            has_served: false,
            starts: 0,
            program: None,
            outputs: VecDeque::new(),
            inputs: Vec::new(),
            notes: Vec::new(),
            wake: None,
            scheduled: None,
            connections: BTreeMap::new(),
            by_link: BTreeMap::new(),
            accepted: 0,
            ports: BTreeSet::new(),
            words: Words::default(),
        }
    }

    /// Starts it, for the first time or again: then with other random numbers, and in the folder that it had.
    pub(crate) fn start(&mut self, now: Time) -> Result<(), Error> {
        let mut launch = self.launch.clone();
        launch.seed = launch.seed.wrapping_add(self.starts);
        self.starts += 1;
        self.words = Words::default();
        self.program = Some(Program::start(&launch)?);
        self.wake = Some(now);
        Ok(())
    }

    /// Ends it, and all that was between it and the world. What it did ahead of the world has not happened.
    pub(crate) fn kill(&mut self) -> io::Result<()> {
        self.program = None;
        let ahead = std::mem::take(&mut self.outputs).into_iter();
        let ahead = ahead.filter_map(|(_, doing)| match doing {
            Doing::Output(output) => Some(output),
            Doing::End(_) => None,
        });
        self.disk.forget(ahead.collect())?;
        self.inputs.clear();
        self.notes.clear();
        self.wake = None;
        self.scheduled = None;
        self.connections.clear();
        self.by_link.clear();
        self.ports.clear();
        Ok(())
    }

    // ---- time ----

    /// The next thing that it did by now.
    pub(crate) fn next_doing(&mut self, now: Time) -> Option<Doing> {
        due(&mut self.outputs, now)
    }

    /// Whether it is its turn.
    pub(crate) fn is_due(&self, now: Time) -> bool {
        let is_awake = self.wake.is_some_and(|wake| wake <= now);
        self.program.is_some() && (is_awake || !self.inputs.is_empty())
    }

    /// When there is something to do about it, if nothing reaches it before.
    pub(crate) fn next_at(&self) -> Option<Time> {
        let output = self.outputs.front().map(|(at, _)| *at);
        output.into_iter().chain(self.wake).min()
    }

    /// Whether nobody can reach it before it does something.
    pub(crate) fn is_alone(&self) -> bool {
        self.connections.is_empty() && self.ports.is_empty()
    }

    /// Lets it run with all that has come for it; nothing else reaches it before `until`. Its calendar shows `calendar_us` at the world's
    /// beginning.
    pub(crate) fn step(&mut self, now: Time, until: Time, calendar_us: u64) {
        let mut inputs = std::mem::take(&mut self.notes);
        inputs.append(&mut self.inputs);
        let Some(program) = &mut self.program else {
            return;
        };
        program.set_calendar(calendar_us.saturating_mul(1_000));
        let step = match program.step(nanoseconds(now), nanoseconds(until), &inputs) {
            Ok(step) => step,
            Err(error) => {
                let end = ProgramEnd::Failed(format!("cannot go on: {error}"));
                return self.end(now, end);
            }
        };
        for (at, output) in step.outputs {
            self.outputs.push_back((time(at), Doing::Output(output)));
        }
        self.wake = step.wake.map(time);
        if let Some(end) = step.end {
            self.end(time(step.now), in_words(end));
        }
    }

    fn end(&mut self, at: Time, end: ProgramEnd) {
        let last = self.outputs.back().map_or(Time::ZERO, |(at, _)| *at);
        self.outputs.push_back((at.max(last), Doing::End(end)));
        (self.program, self.wake) = (None, None);
    }

    /// It says something of itself.
    pub(crate) fn says(&mut self, line: &[u8]) {
        self.words.hear(&String::from_utf8_lossy(line));
    }

    /// What it said last, if that may say why it ends.
    pub(crate) fn last_words(&self) -> String {
        self.words.last()
    }

    // ---- addresses ----

    pub(crate) fn address(&self) -> Ipv4Addr {
        self.launch.address
    }

    /// The place of the server that has this address now: the names that it can look up are theirs, in their order.
    pub(crate) fn server_at(&self, address: Ipv4Addr) -> Option<usize> {
        self.launch.names.iter().position(|(_, at)| *at == address)
    }

    /// The server in that place gets its next address.
    pub(crate) fn server_moves(&mut self, server: usize, is_itself: bool) {
        let (_, address) = &mut self.launch.names[server];
        *address = next_address(*address);
        if is_itself {
            self.launch.address = *address;
        }
        let names = self.launch.names.clone();
        self.notes(Input::Names { names });
    }

    // ---- connections ----

    /// It has opened a connection, to which it gave that number.
    pub(crate) fn opens(&mut self, number: u32, link: u32, port: u16) {
        self.add(number, link, server(port));
    }

    /// Somebody has opened a connection to it. Returns its number.
    pub(crate) fn accepts(&mut self, link: u32, speaks: Speaks) -> u32 {
        let number = INCOMING + self.accepted;
        self.accepted += 1;
        self.add(number, link, speaks);
        number
    }

    fn add(&mut self, number: u32, link: u32, speaks: Speaks) {
        let end = End {
            link,
            speaks,
            read: 0,
            is_over: false,
        };
        self.connections.insert(number, end);
        self.by_link.insert(link, number);
    }

    /// Its number for a connection.
    pub(crate) fn number(&self, link: u32) -> Option<u32> {
        self.by_link.get(&link).copied()
    }

    pub(crate) fn connection(&mut self, number: u32) -> Option<&mut End> {
        self.connections.get_mut(&number)
    }

    /// It has closed a connection, or never had it.
    pub(crate) fn forget(&mut self, number: u32) -> Option<End> {
        let end = self.connections.remove(&number)?;
        self.by_link.remove(&end.link);
        Some(end)
    }

    /// Whether others have opened that connection.
    pub(crate) fn is_incoming(number: u32) -> bool {
        number >= INCOMING
    }

    /// Something arrives, and wakes it.
    pub(crate) fn arrives(&mut self, input: Input) {
        self.inputs.push(input);
    }

    /// Something arrives that need not wake it.
    pub(crate) fn notes(&mut self, input: Input) {
        self.notes.push(input);
    }
}

/// Another server at the other end.
pub(crate) fn server(port: u16) -> Speaks {
    Speaks::Server {
        port,
        sent: QuorumStream::default(),
        heard: QuorumStream::default(),
    }
}

/// Why a server says that it ends: its last error, and the cause of that, as Java's programs write them.
#[derive(Debug, Default)]
struct Words {
    line: String,
    cause: Option<String>,
}

impl Words {
    fn hear(&mut self, line: &str) {
        let line = line.trim();
        if let Some(cause) = line.strip_prefix("Caused by: ") {
            self.cause = Some(cause.to_string());
        } else if !line.is_empty() && !line.starts_with("at ") && !line.starts_with("... ") {
            self.line = line.to_string();
        }
    }

    fn last(&self) -> String {
        match &self.cause {
            Some(cause) => format!("{}, because of {cause}", self.line),
            None => self.line.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_a_stack_trace_the_cause_is_told() {
        let mut words = Words::default();
        let lines = [
            "java.lang.RuntimeException: Unable to run quorum server",
            "\tat org.apache.zookeeper.server.quorum.QuorumPeer.run(QuorumPeer.java:1509)",
            "Caused by: java.io.IOException: Unsupported Txn with type=%d13",
            "\t... 4 more",
            "",
        ];
        lines.iter().for_each(|line| words.hear(line));
        let told = "java.lang.RuntimeException: Unable to run quorum server, because of java.io.IOException: Unsupported Txn with type=%d13";
        assert_eq!(words.last(), told);
    }
}
