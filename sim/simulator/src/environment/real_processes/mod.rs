//! Processes of the operating system in a run, which `zabsim-programs` starts: what users' programs and real servers share. Their
//! folders, addresses, commands and times.

mod folder;

use crate::environment::external::ProgramEnd;
pub(crate) use folder::Folder;
use std::collections::VecDeque;
use std::net::Ipv4Addr;
use std::path::Path;
use zabsim_programs::{End, Launch};
use zabsim_types::Time;

/// Where servers listen, each on its own machine.
pub(crate) const PORT: u16 = 2181;

/// The address of a server, counted from 1.
pub(crate) fn server_address(server: u32) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 0, server as u8)
}

/// Where a server moves to: after 10.0.0.3 comes 10.1.0.3.
pub(crate) fn next_address(address: Ipv4Addr) -> Ipv4Addr {
    let [net, moves, group, id] = address.octets();
    Ipv4Addr::new(net, moves % u8::MAX + 1, group, id)
}

/// Gives it an environment variable, in the place of one with that name.
pub(crate) fn set(launch: &mut Launch, name: String, value: String) {
    launch.environment.retain(|(known, _)| *known != name);
    launch.environment.push((name, value));
}

/// A text with each place that it has filled in.
pub(crate) fn filled_in(text: &str, places: &[(&str, String)]) -> String {
    let fill = |text: String, (place, value): &(&str, String)| text.replace(place, value);
    places.iter().fold(text.to_string(), fill)
}

/// The words of the command, with everything filled in. A path is one from where zabsim was started: the program's own folder is empty.
pub(crate) fn command(words: &[String], places: &[(&str, String)], here: &Path) -> Vec<String> {
    let mut words: Vec<String> = words.iter().map(|word| filled_in(word, places)).collect();
    if let Some(program) = words.first_mut()
        && program.contains('/')
    {
        *program = here.join(&*program).display().to_string();
    }
    words
}

/// Takes out what comes first, if its time has come.
pub(crate) fn due<T>(queue: &mut VecDeque<(Time, T)>, now: Time) -> Option<T> {
    let (at, _) = queue.front()?;
    let is_due = *at <= now;
    is_due.then(|| queue.pop_front())?.map(|(_, what)| what)
}

/// The world's time at which something of a program happens: not before it did.
pub(crate) fn time(nanoseconds: u64) -> Time {
    Time(nanoseconds.div_ceil(1_000))
}

pub(crate) fn nanoseconds(time: Time) -> u64 {
    time.0.saturating_mul(1_000)
}

pub(crate) fn in_words(end: End) -> ProgramEnd {
    match end {
        End::Exited(code) => ProgramEnd::Exited(code),
        End::Killed(signal) => ProgramEnd::Killed(signal),
        End::Unknown(call) => ProgramEnd::Failed(format!(
            "cannot go on: it made a system call that is not simulated, {call}"
        )),
        End::Flooded => ProgramEnd::Failed("was ended: it prints without end".to_string()),
        End::Blocked(call) => ProgramEnd::Hung(format!(
            "waits for what no simulated time can bring, in {call}"
        )),
        End::Hung { thread, stack } => ProgramEnd::Hung(format!(
            "computes without end: its thread {thread} asks for nothing any more{}",
            functions(&stack)
        )),
        End::Busy { thread, stack } => ProgramEnd::Hung(format!(
            "never waits: its thread {thread} goes on without end{}",
            functions(&stack)
        )),
    }
}

/// The functions of a stack on one line, without where they stand in their sources; nothing where no name is known.
fn functions(stack: &str) -> String {
    let lines = stack.lines().map(str::trim);
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with("at "));
    let names = lines.map(|line| line.split_once(": ").map_or(line, |(_, name)| name));
    let names: Vec<&str> = names.filter(|name| *name != "<unknown>").collect();
    match names.is_empty() {
        true => String::new(),
        false => format!(", in {}", names.join(" < ")),
    }
}
