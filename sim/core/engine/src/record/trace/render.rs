//! Renders trace entries as text. An arrow marks an input (`←`) or output (`→`) of a process, and
//! payloads appear as a length and a checksum.

use super::Entry;
use crate::environment::external::{ProgramEnd, ProgramEvent};
use crate::environment::host_event::HostEvent;
use crate::spec::lines::readable_line;
use std::fmt::Write;
use xxhash_rust::xxh3::xxh3_64;
use zab::Message;
use zabsim_types::text::{self, short};
use zabsim_types::{ClientFrame, ServerFrame};

/// Renders a trace entry.
pub(super) fn describe(entry: &Entry<'_>) -> String {
    match entry {
        Entry::ServerInput(input) => describe_server_input(input),
        Entry::ServerEffect(effect) => describe_server_effect(effect),
        Entry::ClientInput(input) => describe_client_input(input),
        Entry::ClientEffect(effect) => describe_client_effect(effect),
        Entry::Command(command) => format!("program: {command:?}"),
        Entry::Woken(sleeper) => format!("program: sleeper {sleeper} wakes"),
        Entry::Process(event) => event.verb().to_string(),
        Entry::Fault { label, text, .. } => format!("fault {label}: {text}"),
        Entry::Program(event) => program_event(event),
        Entry::Claim(claim) => format!("{} {}", claim.who, text::claim(claim)),
        Entry::Bytes {
            link,
            is_sent,
            bytes,
        } => {
            let arrow = if *is_sent { '→' } else { '←' };
            format!("{arrow} l{link} {}", describe_bytes(bytes))
        }
        Entry::Packet {
            link,
            is_sent,
            peer: _,
            name,
            zxid,
        } => {
            let arrow = if *is_sent { '→' } else { '←' };
            format!("{arrow} l{link} {name} {zxid}")
        }
    }
}

/// Renders an unmodified program's event for the timeline.
pub fn program_event(event: &ProgramEvent) -> String {
    match event {
        ProgramEvent::Host(event) => host_event(event),
        ProgramEvent::Starts(_) => "starts".to_string(),
        ProgramEvent::Prints(line) => format!("prints: {}", short(readable_line(line), LINE_MAX)),
        ProgramEvent::PrintsError(line) => {
            format!("stderr: {}", short(readable_line(line), LINE_MAX))
        }
        ProgramEvent::Misses(address) => {
            format!("cannot connect to {address}: no simulated host has that address")
        }
        ProgramEvent::Claims { what, .. } => format!("holds {}", text::quoted(what)),
        ProgramEvent::Releases(what) => format!("no longer holds {}", text::quoted(what)),
        ProgramEvent::Ends(end) => program_end(end),
        // Shells and the JVM exit with this code when they shut down cleanly on SIGTERM.
        ProgramEvent::Stops(ProgramEnd::Exited(143)) => {
            "exited with code 143 (SIGTERM) and will restart".into()
        }
        ProgramEvent::Stops(end) => format!("{} and will restart", program_end(end)),
    }
}

/// Renders an event of a program's host, as a sentence without its subject.
fn host_event(event: &HostEvent) -> String {
    match event {
        HostEvent::Declared { program, .. } => format!("is a host of {program}"),
        HostEvent::HintLevels(_) => "has its own hint levels".into(),
        HostEvent::Listening(port) => format!("listens on port {port}"),
        HostEvent::SetUp => "finishes its setup".into(),
        HostEvent::Ready => "is ready".into(),
        HostEvent::AllReady => "all programs are ready; fault times count from here".into(),
        HostEvent::Terminating => "receives SIGTERM".into(),
        HostEvent::Stopping(signal) => format!("receives its stop signal ({signal})"),
        HostEvent::Connected(to) => format!("connects to {to} for the first time"),
        HostEvent::PeerConnections(period) => {
            format!("has connections to {}:{}", period.peer, period.port)
        }
        HostEvent::Contacted => "is contacted for the first time".into(),
        HostEvent::PowerLost(disk) => format!("loses power ({disk})"),
        HostEvent::Traffic { bytes, digest } => {
            format!("sent {bytes} bytes to other hosts, with hash {digest:08x}")
        }
        HostEvent::Limitation(reason) => format!("cannot be simulated: {reason}"),
        HostEvent::Warning(text) => format!("warning: {text}"),
        HostEvent::Assertion(line) | HostEvent::CutAssertion(line) => {
            format!("reports through its SDK: {line}")
        }
        HostEvent::Operation(text) => format!("adds to its history: {}", text.trim_end()),
        HostEvent::UnfinishedLine { text, .. } => format!("has printed without a newline: {text}"),
        HostEvent::Triggered(label) => format!("triggers the fault {label}"),
        HostEvent::Abandoned => {
            "cannot start without random faults either, so it stays down".into()
        }
        HostEvent::EndedEarly => "the run ends early, because it has failed".into(),
        HostEvent::SharesMachine(_) => "shares the machine of another program".into(),
        HostEvent::Upgraded(true) => "is upgraded".into(),
        HostEvent::Upgraded(false) => "is rolled back".into(),
        HostEvent::Crashed(_) => "has the stack of a crash".into(),
        HostEvent::MasksSecrets => "has masked output".into(),
        HostEvent::Infers => "is compared with a fault-free run".into(),
        HostEvent::Inferred(it) => format!("has {} inferred properties", it.properties.len()),
        HostEvent::AimsFaults => "gets aimed faults".into(),
        HostEvent::Aimed(aim) => format!("gets an aimed fault: {}", aim.kind),
        HostEvent::Resources {
            threads,
            descriptors,
        } => format!("has {threads} threads and {descriptors} descriptors"),
        HostEvent::Damaged(damage) => format!("has a damaged disk: {damage}"),
        HostEvent::ClockFault => "has a faulty clock".into(),
        HostEvent::ClockOffset(us) => format!("has a clock that is {us} µs ahead"),
        HostEvent::NewAddress => "gets a new address".into(),
        HostEvent::Preempted(preemption) => format!("is preempted {preemption}"),
        HostEvent::Instrumented(method) => format!("gets preemption sites ({method})"),
        HostEvent::Deadlocked { since, threads } => {
            format!("has been deadlocked since {since}: {threads}")
        }
        HostEvent::Claim(change) => format!("matches its claim {}", change.rule.saturating_add(1)),
        HostEvent::Committed(zxid) => format!("the ensemble has committed {zxid}"),
        HostEvent::NeverReady => "never became ready".into(),
        HostEvent::NotRunning => "is a service, but is not running steadily at the end".into(),
        HostEvent::NotFinished => "has not finished at the end".into(),
        HostEvent::Unhealthy(output) => format!("is unhealthy; {}", failed_check(output)),
        HostEvent::ProbeFailed { probe, output } => match output.is_empty() {
            true => format!("fails its {probe} probe"),
            false => format!("fails its {probe} probe: {output}"),
        },
        HostEvent::Healthy => "is healthy again".into(),
        HostEvent::StaysUnhealthy(output) => {
            format!("stays unhealthy until the end; {}", failed_check(output))
        }
        HostEvent::NeverListened(port) => {
            format!("publishes port {port}, but quit without ever listening")
        }
    }
}

/// Renders the last output of a failed health check.
fn failed_check(output: &str) -> String {
    match short(readable_line(output), LINE_MAX) {
        output if output.is_empty() => "its health check last failed without output".into(),
        output => format!("its health check last printed: {output}"),
    }
}

/// Renders how a program ended, as a sentence without its subject.
fn program_end(end: &ProgramEnd) -> String {
    match end {
        ProgramEnd::Exited(0) => "has finished".to_string(),
        ProgramEnd::Exited(code) => format!("failed with exit code {code}"),
        ProgramEnd::Killed(signal) => format!("was killed by signal {signal}"),
        ProgramEnd::Failed(reason) => reason.clone(),
        ProgramEnd::Hung(reason) => reason.clone(),
    }
}

/// Maximum displayed length of a line that a program prints.
const LINE_MAX: usize = 1_000;

fn describe_server_input(input: &zabsim_server::Input) -> String {
    use zabsim_server::Input;
    match input {
        Input::Zab(input) => describe_zab_input(input),
        Input::Timer(timer) => format!("timer {timer:?}"),
        Input::Run(stage) => format!("run {stage:?}"),
        Input::ClientOpened { conn } => format!("← l{} client opened", conn.0),
        Input::ClientFrame { conn, frame } => {
            format!("← l{} {}", conn.0, describe_client_frame(frame))
        }
        Input::ClientClosed { conn } => format!("← l{} client closed", conn.0),
        Input::ExpireSession { session } => format!("an operator expires session {session}"),
    }
}

fn describe_server_effect(effect: &zabsim_server::Effect) -> String {
    use zabsim_server::Effect;
    match effect {
        Effect::Zab(effect) => describe_zab_effect(effect),
        Effect::SetTimer { timer, at } => format!("set {timer:?} at {}", at.0),
        Effect::Schedule(stage) => format!("schedule {stage:?}"),
        Effect::Frame { conn, frame } => format!("→ l{} {}", conn.0, describe_server_frame(frame)),
        Effect::CloseClient { conn } => format!("→ l{} close", conn.0),
        Effect::Note(note) => format!("note {note:?}"),
    }
}

fn describe_zab_input(input: &zab::Input) -> String {
    use zab::Input;
    match input {
        Input::Message { link, message } => format!("← l{} {}", link.0, describe_message(message)),
        Input::Notification { from, notification } => {
            format!("← {from} {}", describe_notification(notification))
        }
        Input::LinkOpened {
            link,
            peer,
            outgoing,
        } => format!(
            "← l{} opened {} {peer}",
            link.0,
            if *outgoing { "to" } else { "by" }
        ),
        Input::LinkBroken { link } => format!("← l{} broken", link.0),
        Input::ReadDone { ticket, data } => match data {
            zab::DiskData::Files(files) => {
                let names: Vec<String> = files.iter().map(|file| file.to_string()).collect();
                format!("disk {}: files {}", ticket.0, names.join(" "))
            }
            zab::DiskData::Bytes(None) => format!("disk {}: no such file", ticket.0),
            zab::DiskData::Bytes(Some(read)) => {
                format!("disk {}: {}", ticket.0, describe_bytes(read))
            }
        },
        Input::DiskDone { ticket } => format!("disk {}: done", ticket.0),
        other => format!("{other:?}"),
    }
}

fn describe_zab_effect(effect: &zab::Effect) -> String {
    use zab::Effect;
    match effect {
        Effect::Send { link, message } => format!("→ l{} {}", link.0, describe_message(message)),
        Effect::Notify { to, notification } => {
            format!("→ {to} {}", describe_notification(notification))
        }
        Effect::Connect { peer } => format!("→ {peer} connect"),
        Effect::CloseLink { link } => format!("→ l{} close", link.0),
        Effect::Disk(op) => describe_disk_op(op),
        Effect::Note(zab::Note::ConfigurationPending(config)) => {
            format!("note ConfigurationPending {config}")
        }
        Effect::Note(zab::Note::ConfigurationActive(config)) => {
            format!("note ConfigurationActive {config}")
        }
        Effect::Note(zab::Note::Proposed { txn }) => format!("note Proposed {}", txn.zxid),
        Effect::Note(note) => format!("note {note:?}"),
        Effect::RoleChanged(role) => {
            let mut line = format!("{:?} in {:?}, epoch {}", role.state, role.phase, role.epoch);
            if let Some(leader) = role.leader {
                let _ = write!(line, ", leader {leader}");
            }
            line
        }
        Effect::Fatal { reason } => format!("fatal: {reason}"),
        other => format!("{other:?}"),
    }
}

fn describe_disk_op(op: &zab::DiskOp) -> String {
    use zab::DiskOp;
    match op {
        DiskOp::Append { file, bytes } => format!("disk append {file} {}", describe_bytes(bytes)),
        DiskOp::Sync { file, ticket } => format!("disk {} sync {file}", ticket.0),
        DiskOp::Replace {
            file,
            bytes,
            ticket,
        } => format!("disk {} replace {file} {}", ticket.0, describe_bytes(bytes)),
        DiskOp::Rename { from, to, ticket } => {
            format!("disk {} rename {from} to {to}", ticket.0)
        }
        DiskOp::Truncate { file, len, ticket } => {
            format!("disk {} truncate {file} to {len}", ticket.0)
        }
        DiskOp::Delete { file, ticket } => format!("disk {} delete {file}", ticket.0),
        DiskOp::List { ticket } => format!("disk {} list", ticket.0),
        DiskOp::Read { file, ticket } => format!("disk {} read {file}", ticket.0),
    }
}

pub(crate) fn describe_notification(notification: &zab::Notification) -> String {
    let vote = &notification.vote;
    format!(
        "vote ({} {} e{}) round {} {:?}",
        vote.leader, vote.zxid, vote.peer_epoch, notification.round, notification.state
    )
}

pub(crate) fn describe_message(message: &Message) -> String {
    let name = message.name();
    match message {
        Message::LearnerInfo {
            accepted, blank, ..
        } => format!("{name} {accepted:?}{}", if *blank { " blank" } else { "" }),
        Message::LeaderInfo { epoch }
        | Message::NewLeader { epoch }
        | Message::AckNewLeader { epoch } => format!("{name} {epoch:?}"),
        Message::AckEpoch {
            last,
            current,
            floor,
        } => format!("{name} {last} current {current:?} floor {floor}"),
        Message::Diff { to } | Message::Trunc { to } => format!("{name} {to}"),
        Message::Snap { zxid, membership } => format!("{name} {zxid} under {membership}"),
        Message::CommitAndActivate { zxid, leader } => format!("{name} {zxid} leader {leader}"),
        Message::InformAndActivate { txn, leader } => {
            format!("{name} {} leader {leader}", txn.zxid)
        }
        Message::Commit { zxid } | Message::Ack { zxid } => {
            format!("{name} {zxid}")
        }
        Message::SnapChunk { bytes, last } => {
            format!(
                "{name} {}{}",
                describe_bytes(bytes),
                if *last { " last" } else { "" }
            )
        }
        Message::Proposal(txn) | Message::Inform(txn) => {
            format!(
                "{name} {} after {} {}",
                txn.zxid,
                txn.prev,
                describe_bytes(&txn.record)
            )
        }
        Message::UpToDate => name.to_string(),
        Message::Ping { round } | Message::Pong { round } => format!("{name} {round}"),
        Message::Request(payload) | Message::App(payload) => {
            format!("{name} {}", describe_bytes(payload))
        }
        Message::Sync { id, quorum } => {
            format!("{name} {}{}", id.0, if *quorum { " quorum" } else { "" })
        }
        Message::Synced { id } => format!("{name} {}", id.0),
    }
}

fn describe_client_frame(frame: &ClientFrame) -> String {
    match frame {
        ClientFrame::Connect(request) => format!(
            "connect session {} seen {} timeout {} ms",
            request.session, request.last_zxid_seen, request.timeout_ms
        ),
        ClientFrame::Request { xid, op } => format!("request {} {op:?}", xid.0),
        ClientFrame::Ping => "ping".to_string(),
        ClientFrame::SetWatches { .. } => format!("{frame:?}"),
    }
}

fn describe_server_frame(frame: &ServerFrame) -> String {
    match frame {
        ServerFrame::Connected(reply) => format!(
            "connected session {} timeout {} ms",
            reply.session, reply.timeout_ms
        ),
        ServerFrame::Reply { xid, zxid, result } => {
            format!("reply {} at {zxid}: {result:?}", xid.0)
        }
        ServerFrame::Event { zxid, event } => {
            format!("event {zxid:?} {:?} {}", event.kind, event.path)
        }
        ServerFrame::Pong { zxid } => format!("pong {zxid}"),
        ServerFrame::WatchesSet { zxid } => format!("watches set at {zxid}"),
    }
}

fn describe_client_input(input: &zabsim_client::Input) -> String {
    match input {
        zabsim_client::Input::Frame(frame) => format!("← {}", describe_server_frame(frame)),
        zabsim_client::Input::TrialFrame(frame) => {
            format!("← trial: {}", describe_server_frame(frame))
        }
        zabsim_client::Input::Submit { call, op } => format!("submit #{} {op:?}", call.0),
        other => format!("{other:?}"),
    }
}

fn describe_client_effect(effect: &zabsim_client::Effect) -> String {
    match effect {
        zabsim_client::Effect::Connect { server } => format!("→ {server} connect"),
        zabsim_client::Effect::Send(frame) => format!("→ {}", describe_client_frame(frame)),
        zabsim_client::Effect::Try { server } => format!("→ {server} trial"),
        zabsim_client::Effect::TrialSend(frame) => {
            format!("→ trial: {}", describe_client_frame(frame))
        }
        zabsim_client::Effect::Complete { call, outcome } => {
            format!("complete #{} {outcome:?}", call.0)
        }
        other => format!("{other:?}"),
    }
}

fn describe_bytes(bytes: &[u8]) -> String {
    format!("[{} bytes #{:08x}]", bytes.len(), xxh3_64(bytes) as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exit_on_sigterm_before_a_restart_is_not_called_a_failure() {
        let stop = |code| program_event(&ProgramEvent::Stops(ProgramEnd::Exited(code)));
        assert_eq!(stop(143), "exited with code 143 (SIGTERM) and will restart");
        assert_eq!(stop(1), "failed with exit code 1 and will restart");
    }
}
