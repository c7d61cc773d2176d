//! Translates a session's frames to the bytes of one connection, without I/O.
//!
//! A session gets exactly one reply for each frame, in order. Real servers need a few translations
//! to behave like that:
//!
//! - They reply to credentials out of turn, so those are sent alone. A SASL login is several
//!   requests, which the session sees as one.
//! - They have no quorum sync. A multi that only checks the root passes through the quorum too.
//! - Before 3.9.3, a bare `check` corrupts their transaction log, so it is sent in a multi.
//! - They limit the size of a request, so many watches are registered in several.

use crate::{chroot, clock};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use zabsim_types::{
    ClientFrame, ErrorCode, Op, OpResult, Reply, ServerFrame, ServerId, SyncMode, Time, Xid, ZPath,
    Zxid,
};
use zabsim_wire::{ClientConnection, DecodeError, sasl};

/// The scheme of the credentials that stand for a SASL login.
pub(crate) const SASL_SCHEME: &str = "sasl";

/// The size at which a registration of watches continues in another request, in bytes.
const WATCH_BYTES_MAX: usize = 128 * 1024;

/// The maximum number of sent requests without a reply. The others wait here, so that their replies
/// extend the lease from a recent time.
const PENDING_MAX: usize = 1_000;

/// The settings that all connections of a client share.
pub(crate) struct Settings {
    pub(crate) root: Option<ZPath>,
    /// The user and the password of the SASL login, if there is one.
    pub(crate) account: Option<(String, String)>,
    pub(crate) reply_bytes_max: usize,
}

/// The protocol state of one connection.
pub(crate) struct Protocol {
    pub(crate) wire: ClientConnection,
    settings: Arc<Settings>,
    /// The frames that wait for earlier replies.
    held: VecDeque<ClientFrame>,
    /// The frames that await their replies, each with the time at which it was sent.
    pending: VecDeque<(Time, Expected)>,
    /// The time at which each unanswered ping was sent.
    pings: VecDeque<Time>,
    /// The time at which the latest answered frame was sent. The server has heard from the client
    /// since then.
    pub(crate) confirmed_at: Time,
    /// The error that ends the connection after the current frame.
    failure: Option<DecodeError>,
}

/// The treatment of a reply.
enum Expected {
    Unchanged,
    /// Like `Unchanged`, for a read whose reply can exceed the limit.
    Read(Xid),
    Credentials,
    /// The challenge of a SASL login.
    Challenge,
    /// The end of a SASL login, which must have this token.
    Confirmation(Vec<u8>),
    /// The multi that stands for a quorum sync of this path.
    Barrier(ZPath),
    /// The multi around a `check`.
    Check,
    /// A registration of watches that continues in the next request.
    PartOfWatches,
    /// Nothing was sent, because the protocol cannot express the request.
    Rejection(Xid),
}

impl Protocol {
    pub(crate) fn new(server: ServerId, settings: Arc<Settings>) -> Protocol {
        Protocol {
            wire: ClientConnection::new(server).with_frame_bytes_max(settings.reply_bytes_max),
            settings,
            held: VecDeque::new(),
            pending: VecDeque::new(),
            pings: VecDeque::new(),
            confirmed_at: Time::ZERO,
            failure: None,
        }
    }

    pub(crate) fn send(&mut self, now: Time, frame: ClientFrame) {
        match self.held.is_empty() && self.may_send(&frame) {
            true => self.translate(now, frame),
            false => self.held.push_back(frame),
        }
    }

    fn may_send(&self, frame: &ClientFrame) -> bool {
        match self.pending.front() {
            None => true,
            Some(_) if self.pending.len() >= PENDING_MAX => false,
            Some((_, Expected::Credentials | Expected::Challenge | Expected::Confirmation(_))) => {
                false
            }
            Some(_) => !matches!(
                frame,
                ClientFrame::Request {
                    op: Op::AddAuth { .. },
                    ..
                }
            ),
        }
    }

    fn translate(&mut self, now: Time, mut frame: ClientFrame) {
        if let Some(root) = &self.settings.root {
            chroot::add_root(root, &mut frame);
        }
        while let Some(part) = split_watches(&mut frame) {
            self.write(now, &part, Expected::PartOfWatches);
        }
        let mut expected = Expected::Unchanged;
        if let ClientFrame::Request { op, xid } = &mut frame {
            let alone = |op| Op::Multi { ops: vec![op] };
            match op {
                Op::AddAuth { scheme, .. }
                    if &**scheme == SASL_SCHEME && self.settings.account.is_some() =>
                {
                    (*op, expected) = (sasl::token_request(&[]), Expected::Challenge);
                }
                Op::AddAuth { .. } => expected = Expected::Credentials,
                Op::Sync {
                    path,
                    mode: SyncMode::Quorum,
                } => {
                    expected = Expected::Barrier(path.clone());
                    *op = alone(Op::Check {
                        path: "/".into(),
                        version: -1,
                    });
                }
                Op::Check { .. } => (*op, expected) = (alone(op.clone()), Expected::Check),
                Op::GetData { .. }
                | Op::GetChildren { .. }
                | Op::GetEphemerals { .. }
                | Op::MultiRead { .. } => expected = Expected::Read(*xid),
                _ => {}
            }
        }
        self.write(now, &frame, expected);
    }

    fn write(&mut self, now: Time, frame: &ClientFrame, expected: Expected) {
        match (self.wire.send(frame), frame) {
            (Err(_), ClientFrame::Request { xid, .. }) => {
                self.pending.push_back((now, Expected::Rejection(*xid)))
            }
            (_, ClientFrame::Ping) => self.pings.push_back(now),
            _ => self.pending.push_back((now, expected)),
        }
    }

    /// Returns the session's next frame, or `None` until more bytes arrive.
    pub(crate) fn next_frame(&mut self, now: Time) -> io::Result<Option<ServerFrame>> {
        if let Some(error) = self.failure.take() {
            return Err(io::Error::other(error));
        }
        loop {
            let rejection = self
                .pending
                .pop_front_if(|(_, expected)| matches!(expected, Expected::Rejection(_)));
            let frame = match rejection {
                Some((_, Expected::Rejection(xid))) => Some(ServerFrame::Reply {
                    xid,
                    zxid: Zxid::ZERO,
                    result: Err(ErrorCode::BadArguments),
                }),
                _ => match self.wire.poll_frame() {
                    Ok(Some(frame)) => self.interpret(now, frame)?,
                    Ok(None) => return Ok(None),
                    Err(error) => return self.fail_read(error).map(Some),
                },
            };
            while self.held.front().is_some_and(|frame| self.may_send(frame))
                && let Some(frame) = self.held.pop_front()
            {
                self.translate(now, frame);
            }
            if let Some(mut frame) = frame {
                if let Some(root) = &self.settings.root {
                    chroot::strip_root(root, &mut frame);
                }
                return Ok(Some(frame));
            }
        }
    }

    /// Fails the read whose reply is unusable, because its caller would retry a lost connection
    /// forever. The next call of `next_frame` then returns the error.
    fn fail_read(&mut self, error: DecodeError) -> io::Result<ServerFrame> {
        let Some((_, Expected::Read(xid))) = self.pending.pop_front() else {
            return Err(io::Error::other(error));
        };
        self.failure = Some(error);
        Ok(ServerFrame::Reply {
            xid,
            zxid: Zxid::ZERO,
            result: Err(ErrorCode::MarshallingError),
        })
    }

    /// Returns the frame as the session expects it, or `None` if the session must not see it.
    fn interpret(&mut self, now: Time, frame: ServerFrame) -> io::Result<Option<ServerFrame>> {
        let answered = match frame {
            ServerFrame::Event { .. } => return Ok(Some(frame)),
            ServerFrame::Pong { .. } => self.pings.pop_front().map(|at| (at, Expected::Unchanged)),
            _ => self.pending.pop_front(),
        };
        let (sent_at, expected) =
            answered.ok_or_else(|| io::Error::other("a reply has no request"))?;
        self.confirmed_at = self.confirmed_at.max(sent_at);
        let ServerFrame::Reply { xid, zxid, result } = frame else {
            return Ok((!matches!(expected, Expected::PartOfWatches)).then_some(frame));
        };
        let result = match (expected, result) {
            (Expected::Barrier(path), Ok(_)) => Ok(Reply::Synced { path }),
            (Expected::Check, Ok(Reply::MultiFailed { errors })) => {
                Err(errors.first().copied().unwrap_or(ErrorCode::BadArguments))
            }
            (Expected::Check, Ok(_)) => Ok(Reply::Checked),
            (Expected::Challenge, result) => match self.respond(&result) {
                Some((token, confirmation)) => {
                    let request = ClientFrame::Request {
                        xid,
                        op: sasl::token_request(&token),
                    };
                    self.write(now, &request, Expected::Confirmation(confirmation));
                    return Ok(None);
                }
                None => Err(ErrorCode::AuthFailed),
            },
            (Expected::Confirmation(wanted), result) if token_of(&result) == Some(&wanted) => {
                Ok(Reply::AuthAdded)
            }
            (Expected::Confirmation(_), _) => Err(ErrorCode::AuthFailed),
            (_, result) => result,
        };
        Ok(Some(ServerFrame::Reply { xid, zxid, result }))
    }

    /// Returns the response to a SASL challenge, and the confirmation that must follow.
    fn respond(&self, challenge: &OpResult) -> Option<(Vec<u8>, Vec<u8>)> {
        let (user, password) = self.settings.account.as_ref()?;
        let nonce = u128::from(clock::random()) << 64 | u128::from(clock::random());
        sasl::respond(token_of(challenge)?, user, password, nonce)
    }
}

fn token_of(result: &OpResult) -> Option<&[u8]> {
    match result {
        Ok(Reply::Data { data, .. }) => data.as_deref(),
        _ => None,
    }
}

/// If `frame` registers too many watches, moves some of them to a frame that must precede it.
fn split_watches(frame: &mut ClientFrame) -> Option<ClientFrame> {
    let ClientFrame::SetWatches {
        relative,
        data,
        exists,
        child,
        persistent,
        recursive,
    } = frame
    else {
        return None;
    };
    let (lists, size) = (
        [data, exists, child, persistent, recursive],
        |path: &ZPath| 4 + path.len(),
    );
    if lists
        .iter()
        .flat_map(|list| list.iter().map(size))
        .sum::<usize>()
        <= WATCH_BYTES_MAX
    {
        return None;
    }
    let mut bytes = 0;
    let [data, exists, child, persistent, recursive] = lists.map(|list| {
        let mut taken = Vec::new();
        while bytes < WATCH_BYTES_MAX
            && let Some(path) = list.pop()
        {
            bytes += size(&path);
            taken.push(path);
        }
        taken
    });
    Some(ClientFrame::SetWatches {
        relative: *relative,
        data,
        exists,
        child,
        persistent,
        recursive,
    })
}
