//! Parses the commands of the control API of `zabsim serve`. Faults use the scenario syntax
//! (`crash = "leader"`), and other commands are space-separated words.

use std::sync::Arc;
use std::time::Duration;
use zabsim_format::format::{read_command, time_span_us};
use zabsim_simulator::ExternalInput;
use zabsim_simulator::spec::{Action, ProgramFault};
use zabsim_types::{ClaimEnd, Error, SessionId, Time, ZPath, error};

/// The default timeout of a command that waits.
pub(crate) const DEFAULT_WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// The list of commands for error messages.
const COMMANDS: &str = "\n\
    \x20 a fault in scenario syntax, such as crash = \"leader\", optionally with a second line \
    for = \"5s\"\n\
    \x20 expire_session CLIENT\n\
    \x20 claim RESOURCE HOLDER [for 5s | session CLIENT] [grace 2s]\n\
    \x20 release RESOURCE HOLDER\n\
    \x20 reset\n\
    \x20 wait leader | wait fault-free | wait session-gone ID\n\
    \x20 begin NAME\n\
    \x20 end\n\
    CLIENT is a session ID or the path of an ephemeral node, also in faults such as client_cut";

/// A parsed control command.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Command {
    /// Injects a fault, for a limited time if a duration is given.
    Fault(Action, Option<Duration>),
    /// Injects a fault into clients that are identified by session or by ephemeral node, for a
    /// limited time if a duration is given.
    ClientFault(Vec<Client>, ProgramFault, Option<Duration>),
    /// Expires the client's session.
    Expire(Client),
    /// Starts a claim, which records that a holder assumes it holds a resource. The duration is the
    /// holder's grace period after a pause, or `None` for the default.
    Claim(ClaimKey, ClaimExpiry, Option<Duration>),
    /// Ends a claim.
    Release(ClaimKey),
    /// Ends all faults, claims and sessions, and restores the initial tree.
    Reset,
    /// Waits until the condition holds. The duration is the timeout.
    Wait(Condition, Duration),
    /// Starts a test with this name.
    Begin(String),
    /// Ends the current test and reports its verdict.
    End,
}

/// The resource and the holder of a claim.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct ClaimKey {
    /// The name of the resource.
    pub(crate) what: Arc<str>,
    /// The name of the holder.
    pub(crate) who: Arc<str>,
}

impl ClaimKey {
    /// Returns the simulator input that starts this claim, or that releases it if `end` is `None`.
    pub(crate) fn input(&self, end: Option<ClaimEnd>, grace: Option<Duration>) -> ExternalInput {
        let ClaimKey { what, who } = self.clone();
        ExternalInput::Claim {
            what,
            who,
            end,
            grace_us: grace.map(Time::micros),
        }
    }
}

/// When a claim ends unless it is released earlier.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ClaimExpiry {
    /// The claim lasts until its holder releases it.
    OnRelease,
    /// The claim is a lease of this duration.
    For(Duration),
    /// The claim ends with this client's session.
    Session(Client),
}

/// A client, identified by its session or by an ephemeral node that it owns.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Client {
    Session(SessionId),
    /// The client whose session owns the ephemeral node at this path.
    Owner(ZPath),
}

/// A condition that `wait` accepts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Condition {
    /// The ensemble has a leader.
    Leader,
    /// No fault is active, and all servers have recovered.
    FaultFree,
    /// This session has ended.
    SessionGone(SessionId),
}

/// Parses a command. The error is a message for the user.
pub(crate) fn parse(text: &str) -> Result<Command, Error> {
    // The arguments of these commands may contain `=`, which otherwise indicates a fault.
    let first = text.split_whitespace().next().unwrap_or_default();
    let is_fault = !["expire_session", "begin", "claim", "release"].contains(&first);
    if is_fault && text.contains('=') {
        let (action, duration_us) = read_command(text).map_err(|error| error.to_string())?;
        let fault_duration = duration_us.map(Duration::from_micros);
        return match action {
            // `serve` runs no programs, so the names identify external clients.
            Action::Program { programs, fault } => {
                parse_client_fault(&programs, fault, fault_duration)
            }
            action => Ok(Command::Fault(action, fault_duration)),
        };
    }
    let words: Vec<&str> = text.split_whitespace().collect();
    let unknown = || {
        error!("unknown command \"{}\"", text.trim())
            .hint(format!("use one of these commands:{COMMANDS}"))
    };
    Ok(match words[..] {
        ["expire_session", client] => Command::Expire(parse_client(client)?),
        ["claim", what, who, ref mode @ ..] => {
            let (mode, grace) = match mode {
                [mode @ .., "grace", time] => (mode, Some(parse_duration(time)?)),
                mode => (mode, None),
            };
            let expiry = match mode {
                [] => ClaimExpiry::OnRelease,
                ["for", time] => ClaimExpiry::For(parse_duration(time)?),
                ["session", client] => ClaimExpiry::Session(parse_client(client)?),
                _ => return Err(unknown()),
            };
            Command::Claim(claim_key(what, who), expiry, grace)
        }
        ["release", what, who] => Command::Release(claim_key(what, who)),
        ["reset"] => Command::Reset,
        ["wait", ref what @ ..] => {
            let (what, timeout) = match what {
                [what @ .., "for", time] => (what, parse_duration(time)?),
                what => (what, DEFAULT_WAIT_TIMEOUT),
            };
            let condition = match what {
                ["leader"] => Condition::Leader,
                ["fault-free" | "calm"] => Condition::FaultFree,
                ["session-gone", id] => Condition::SessionGone(parse_session(id)?),
                _ => return Err(unknown()),
            };
            Command::Wait(condition, timeout)
        }
        ["begin", ref name @ ..] if !name.is_empty() => Command::Begin(name.join(" ")),
        ["end"] => Command::End,
        _ => return Err(unknown()),
    })
}

/// Builds the command that injects `fault` into the clients in `names`. Each name is a session ID
/// or the path of an ephemeral node.
fn parse_client_fault(
    names: &[String],
    fault: ProgramFault,
    duration: Option<Duration>,
) -> Result<Command, Error> {
    let clients: Result<Vec<Client>, Error> = names.iter().map(|name| parse_client(name)).collect();
    match (fault, clients?) {
        (ProgramFault::Expire, mut clients) if clients.len() == 1 => {
            Ok(Command::Expire(clients.remove(0)))
        }
        (ProgramFault::Expire, _) => Err(error!("`client_expire` accepts only one session")
            .hint("send `expire_session ID` once for each session")),
        (ProgramFault::ClockJump { .. }, _) => {
            Err(error!("cannot change the clock of an external client")
                .hint("use `clock_jump` on a server"))
        }
        (fault, clients) => Ok(Command::ClientFault(clients, fault, duration)),
    }
}

fn claim_key(what: &str, who: &str) -> ClaimKey {
    ClaimKey {
        what: what.into(),
        who: who.into(),
    }
}

fn parse_client(text: &str) -> Result<Client, Error> {
    match text.starts_with('/') {
        true => Ok(Client::Owner(text.into())),
        false => parse_session(text).map(Client::Session).map_err(|reason| {
            error!("{reason}, or the path of an ephemeral node that the session owns")
        }),
    }
}

fn parse_duration(text: &str) -> Result<Duration, Error> {
    let us =
        time_span_us(text).map_err(|reason| error!("invalid duration \"{text}\": {reason}"))?;
    Ok(Duration::from_micros(us))
}

/// Parses a session ID as clients and logs print it: `0x` and hexadecimal digits, or a signed
/// decimal.
fn parse_session(text: &str) -> Result<SessionId, Error> {
    let id = match text.strip_prefix("0x") {
        Some(hex) => u64::from_str_radix(hex, 16).ok().map(|id| id as i64),
        None => text.parse().ok(),
    };
    id.map(SessionId).ok_or_else(|| {
        error!("invalid session \"{text}\"").hint("use an ID such as 0x100000a1b2c0000")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_simulator::spec::Target;

    #[test]
    fn commands_are_parsed() {
        let wait = |condition, secs| Ok(Command::Wait(condition, Duration::from_secs(secs)));
        assert_eq!(parse("wait leader"), wait(Condition::Leader, 30));
        assert_eq!(parse(" wait calm for 5s\n"), wait(Condition::FaultFree, 5));
        assert_eq!(parse("wait fault-free"), wait(Condition::FaultFree, 30));
        let gone = Condition::SessionGone(SessionId(-256));
        assert_eq!(
            parse("wait session-gone 0xffffffffffffff00"),
            wait(gone, 30)
        );
        assert_eq!(
            parse("begin a test"),
            Ok(Command::Begin("a test".to_string()))
        );
        let target = Target::Leader;
        assert_eq!(
            parse("pause = \"leader\"\nfor = \"2s\""),
            Ok(Command::Fault(
                Action::Pause { target },
                Some(Duration::from_secs(2))
            ))
        );
        let owner = Client::Owner("/locks/l-1".into());
        assert_eq!(
            parse("expire_session /locks/l-1"),
            Ok(Command::Expire(owner))
        );
    }

    #[test]
    fn claims_are_parsed() {
        let office = || claim_key("office", "one");
        let claims = [
            ("claim office one", ClaimExpiry::OnRelease),
            (
                "claim office one for 5s",
                ClaimExpiry::For(Duration::from_secs(5)),
            ),
            (
                "claim office one session 0x10",
                ClaimExpiry::Session(Client::Session(SessionId(16))),
            ),
            (
                "claim\noffice\none\nsession\n/latch/n=1",
                ClaimExpiry::Session(Client::Owner("/latch/n=1".into())),
            ),
        ];
        for (text, expiry) in claims {
            let with_grace = format!("{text} grace 2s");
            let claim = |grace| Ok(Command::Claim(office(), expiry.clone(), grace));
            assert_eq!(parse(text), claim(None), "{text}");
            assert_eq!(parse(&with_grace), claim(Some(Duration::from_secs(2))));
        }
        assert_eq!(parse("release office one"), Ok(Command::Release(office())));
    }

    #[test]
    fn clients_are_identified_by_session_or_node() {
        let parsed = |text: &str| parse(text).expect(text);
        let session = Client::Session(SessionId(16));
        let owner = Client::Owner("/latch/n=1".into());
        let cut = Command::ClientFault(vec![session.clone(), owner], ProgramFault::Cut, None);
        assert_eq!(parsed("client_cut = [\"0x10\", \"/latch/n=1\"]"), cut);
        assert_eq!(parsed("client_expire = \"0x10\""), Command::Expire(session));
        let clients = Vec::new();
        let stall = Command::Fault(Action::ClientStall { clients }, None);
        assert_eq!(parsed("client_stall = \"any\""), stall);
    }

    /// Longer durations could overflow time arithmetic.
    #[test]
    fn durations_above_a_year_are_rejected() {
        let forever = "99999999999999999999h";
        for text in [
            format!("wait leader for {forever}"),
            format!("claim office one for {forever}"),
            format!("claim office one for 5s grace {forever}"),
            format!("pause = \"leader\"\nfor = \"{forever}\""),
            format!("client_delay = [1]\nextra = \"{forever}\""),
        ] {
            let reason = parse(&text).expect_err(&text);
            assert!(
                reason.to_string().contains("at most a year"),
                "{text}: {reason}"
            );
        }
    }

    #[test]
    fn an_unknown_command_lists_the_known_ones() {
        for bad in [
            "",
            "crash leader",
            "wait",
            "wait rain",
            "begin",
            "reset all",
            "claim office",
            "claim office one until noon",
            "release office",
        ] {
            let reason = parse(bad).expect_err(bad);
            assert!(
                reason.to_string().contains("wait fault-free"),
                "{bad}: {reason}"
            );
        }
        let reason = parse("expire_session me").expect_err("the session ID is invalid");
        assert!(reason.to_string().contains("0x100000a1b2c0000"), "{reason}");
        assert!(
            parse("wait calm for long")
                .expect_err("the duration is invalid")
                .to_string()
                .contains("as in 90s")
        );
    }
}
