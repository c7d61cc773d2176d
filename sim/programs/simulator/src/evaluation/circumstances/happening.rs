//! The things that can happen to a program, and their texts.
//!
//! Users' `[[accept]]` entries and campaigns store these texts, so they must never change.

use zabsim_types::{ErrorCode, OpKind};

/// The kinds of events, the most telling first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Kind {
    DiskDamage,
    PowerLoss,
    Crash,
    Shutdown,
    Pause,
    Expiry,
    NoReply,
    Disconnection,
    ClockJump,
    Restart,
    OtherHostFault,
    /// A fault of some kind, whatever its target.
    Fault,
    ErrorReply,
    Line,
    Request,
}

/// A request: its kind, and the shape of its path.
pub(super) type Request = (OpKind, String);

/// Something that happened to a host, or a fault of the whole run.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum Happening {
    DiskLost,
    DiskFull,
    SyncFailed,
    DataCorrupted,
    PowerLost,
    Killed,
    Upgraded,
    ShutDown,
    ProbeFailed(String),
    Paused,
    SessionLost,
    ConnectionLost,
    ConnectionLostAgain,
    SendFailed,
    ClockJumped,
    Restarted,
    DiskSlowed,
    AddressChanged,
    /// A fault of this kind fired, whatever its target.
    Fault(String),
    Sent(Request),
    Unanswered(Request),
    Refused(Request, ErrorCode),
    /// The host printed a line with this normalized text.
    Printed(String),
}

impl Happening {
    /// Returns the kind, and the text for a host of `program`.
    pub(super) fn describe(&self, program: &str) -> (Kind, String) {
        use Happening::*;
        let request = |(kind, path): &Request| format!("{} {path}", kind.name());
        let (kind, predicate) = match self {
            DiskLost => (Kind::DiskDamage, "lost its disk"),
            DiskFull => (Kind::DiskDamage, "had a full disk"),
            SyncFailed => (Kind::DiskDamage, "had an fsync error"),
            DataCorrupted => (Kind::DiskDamage, "had corrupted data"),
            PowerLost => (Kind::PowerLoss, "lost power"),
            Killed => (Kind::Crash, "was killed"),
            Upgraded => (Kind::Crash, "was upgraded"),
            ShutDown => (Kind::Shutdown, "was shut down"),
            ProbeFailed(probe) => (Kind::Shutdown, &*format!("failed its {probe} probe")),
            Paused => (Kind::Pause, "was paused"),
            SessionLost => (Kind::Expiry, "lost its session"),
            ConnectionLost => (Kind::Disconnection, "lost its connection"),
            ConnectionLostAgain => (
                Kind::Disconnection,
                "lost its connection just after reconnecting",
            ),
            SendFailed => (Kind::Disconnection, "had a failed send"),
            ClockJumped => (Kind::ClockJump, "had a clock jump"),
            Restarted => (Kind::Restart, "restarted"),
            DiskSlowed => (Kind::OtherHostFault, "had a slow disk"),
            AddressChanged => (Kind::OtherHostFault, "got a new address"),
            Fault(kind) => return (Kind::Fault, format!("the fault {kind} fired")),
            Sent(sent) => (Kind::Request, &*format!("sent {}", request(sent))),
            Unanswered(sent) => (
                Kind::NoReply,
                &*format!("got no reply to {}", request(sent)),
            ),
            Refused(sent, error) => (
                Kind::ErrorReply,
                &*format!("got {} for {}", error.name(), request(sent)),
            ),
            Printed(line) => (Kind::Line, &*format!("printed '{line}'")),
        };
        (kind, format!("{program} {predicate}"))
    }
}

#[cfg(test)]
mod tests {
    use super::Happening::*;
    use super::*;

    #[test]
    fn the_released_texts_are_unchanged() {
        let request = |kind| (kind, "/a/*".to_string());
        for (happening, text) in [
            (DiskLost, "app lost its disk"),
            (DiskFull, "app had a full disk"),
            (SyncFailed, "app had an fsync error"),
            (DataCorrupted, "app had corrupted data"),
            (PowerLost, "app lost power"),
            (Killed, "app was killed"),
            (Upgraded, "app was upgraded"),
            (ShutDown, "app was shut down"),
            (
                ProbeFailed("liveness".into()),
                "app failed its liveness probe",
            ),
            (Paused, "app was paused"),
            (SessionLost, "app lost its session"),
            (ConnectionLost, "app lost its connection"),
            (
                ConnectionLostAgain,
                "app lost its connection just after reconnecting",
            ),
            (SendFailed, "app had a failed send"),
            (ClockJumped, "app had a clock jump"),
            (Restarted, "app restarted"),
            (DiskSlowed, "app had a slow disk"),
            (AddressChanged, "app got a new address"),
            (Fault("crash".into()), "the fault crash fired"),
            (Sent(request(OpKind::SetData)), "app sent setData /a/*"),
            (
                Unanswered(request(OpKind::Multi)),
                "app got no reply to multi /a/*",
            ),
            (
                Refused(request(OpKind::GetChildren), ErrorCode::NoNode),
                "app got NoNode for getChildren /a/*",
            ),
            (Printed("ready".into()), "app printed 'ready'"),
        ] {
            assert_eq!(happening.describe("app").1, text);
        }
    }
}
