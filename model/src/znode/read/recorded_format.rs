//! Parses the lines of a history that a third-party recorder wrote alongside real ZooKeeper
//! clients. Each line has a `type` and a timestamp in `time_ns`, and the first and last lines have
//! the type `meta`.

use super::fields::Fields;
use super::{CLOCK_SLACK_MS, Reader, operations};
use crate::intake::InputError;
use serde_json::Value;
use zabsim_types::{
    Acl, CallId, ErrorCode, HistoryEvent, HistoryKind, Op, ProcessId, ServerId, SessionChange,
    SessionId, Time, WatchEvent, Xid, Zxid, error,
};

impl Reader {
    /// Parses one line, and appends the event that it describes, if any.
    pub(super) fn parse_recorded_line(&mut self, fields: &Fields<'_>) -> Result<(), InputError> {
        if self.ended {
            return self.fail("unexpected line after the end marker (`meta` with `event: end`)");
        }
        if fields.get("i").is_some() {
            let index = fields.u64("i")?;
            if let Some(last) = self.index.filter(|last| index <= *last) {
                return self.fail(format!(
                    "index {index} (`i`) follows index {last}: a line is duplicated or out of \
                     order"
                ));
            }
            self.index = Some(index);
        }
        let since = self.advance_clock(fields.u64("time_ns")?, 1_000_000, CLOCK_SLACK_MS)?;
        let time = Time(since / 1_000);
        let kind = fields.text("type")?;
        if self.lines == 1 && kind != "meta" {
            return self.fail(
                error!("the first line has type `{kind}`; expected `meta`").hint(
                    "use the complete \
                 history, because the check needs to see each node's creation",
                ),
            );
        }
        if kind == "meta" {
            return self.parse_meta(fields);
        }
        let process = ProcessId(fields.u32("process")?);
        let rseq = match fields.get("rseq") {
            Some(_) => fields.u64("rseq")?,
            None => 0,
        };
        let kind = match kind {
            "invoke" => {
                let id = CallId(fields.u64("id")?);
                let request = operations::parse_op(fields)?;
                let op_name = self.intern_op_name(fields.text("op")?);
                self.record_invocation(id, process, op_name, operations::has_null_acl(fields))?;
                HistoryKind::Invoke { id, request }
            }
            "ok" | "fail" | "info" => self.parse_completion(kind, fields, process)?,
            "watch" => self.parse_notification(fields, process)?,
            "claim" => HistoryKind::Claim(operations::parse_claim(fields, process)?),
            "session" => match self.parse_session_change(fields, process)? {
                Some(change) => HistoryKind::Session { change },
                None => return Ok(()),
            },
            other => {
                return self.fail(format!(
                    "unknown line type `{other}`; expected one of meta, invoke, ok, fail, info, \
                     watch, session, claim, nemesis"
                ));
            }
        };
        let session = match fields.get("session") {
            Some(_) => fields.session()?,
            None => SessionId::NONE,
        };
        let event = HistoryEvent {
            time,
            process,
            session,
            kind,
        };
        self.push(event, rseq);
        Ok(())
    }

    /// Returns the index of `op_name` in `op_names`, and adds the name if it is new.
    fn intern_op_name(&mut self, op_name: &str) -> u32 {
        let known = self.op_names.iter().position(|known| known == op_name);
        let place = known.unwrap_or_else(|| {
            self.op_names.push(op_name.to_owned());
            self.op_names.len() - 1
        });
        place as u32
    }

    /// Checks that a completion names the same operation as its invocation.
    fn matches_invocation(&self, id: CallId, op_name: &str) -> Result<(), InputError> {
        let invocation = self.calls.get(&id.0).expect("the call was invoked");
        let invoked_name = &self.op_names[invocation.op_name as usize];
        match invoked_name == op_name {
            true => Ok(()),
            false => self.fail(format!(
                "call {} completes as `{op_name}`, but line {} invokes it as `{invoked_name}`",
                id.0, invocation.line
            )),
        }
    }

    fn parse_notification(
        &self,
        fields: &Fields<'_>,
        process: ProcessId,
    ) -> Result<HistoryKind, InputError> {
        if fields.get("session").is_some() {
            let session = fields.session()?;
            if !self.sessions.contains(&(process, session)) {
                return self.fail(format!(
                    "the notification is for session {session}, which process {} never had",
                    process.0
                ));
            }
        }
        if fields.get("state").is_some() && fields.text("state")? != operations::WATCH_STATE {
            return self.fail(format!(
                "the notification has `state` {}; expected {}",
                fields.text("state")?,
                operations::WATCH_STATE
            ));
        }
        Ok(HistoryKind::Watch {
            zxid: u64::try_from(fields.i64("zxid")?).ok().map(Zxid),
            conn: fields.u32("conn")?,
            event: WatchEvent {
                kind: operations::parse_watch_kind(fields)?,
                path: fields.path("path")?,
            },
        })
    }

    /// Parses a `meta` line: the description of the servers on the first line, or the end marker.
    /// Other `meta` lines are only counted.
    fn parse_meta(&mut self, fields: &Fields<'_>) -> Result<(), InputError> {
        if fields.get("event").and_then(Value::as_str) == Some("end") {
            self.ended = true;
            return Ok(());
        }
        if self.lines > 1 {
            *self.notes.entry("meta".to_owned()).or_default() += 1;
            return Ok(());
        }
        let version = fields.get("server").and_then(Value::as_str);
        let nodes = fields.get("nodes").and_then(Value::as_u64);
        self.alone = nodes == Some(1);
        self.server = match (version, nodes) {
            (Some(version), Some(1)) => Some(format!("one server of version {version}")),
            (Some(version), Some(nodes)) => Some(format!("{nodes} servers of version {version}")),
            (Some(version), None) => Some(format!("servers of version {version}")),
            (None, Some(1)) => Some("one server".to_owned()),
            (None, Some(nodes)) => Some(format!("{nodes} servers")),
            (None, None) => None,
        };
        Ok(())
    }

    /// Parses a line that completes a call. `kind` is the line's type: `ok`, `fail`, or `info` for
    /// an unknown outcome.
    fn parse_completion(
        &mut self,
        kind: &str,
        fields: &Fields<'_>,
        process: ProcessId,
    ) -> Result<HistoryKind, InputError> {
        let id = CallId(fields.u64("id")?);
        let at = self.record_completion(id, process)?;
        if fields.get("op").is_some() {
            self.matches_invocation(id, fields.text("op")?)?;
        }
        let HistoryKind::Invoke { request, .. } = &mut self.events[at as usize].kind else {
            unreachable!("calls are indexed by their invocations");
        };
        if let (Op::Multi { ops }, "ok") = (&mut *request, kind) {
            operations::omit_stats_missing_in_json(ops, &fields.object("result")?);
        }
        let failure_code = match kind {
            "fail" => fields.object("result")?.error("error").ok(),
            _ => None,
        };
        // A null ACL in the invocation may mean that the client sent null, or that the recorder
        // omitted the ACL. An `InvalidACL` or `MarshallingError` response shows that the client
        // sent null.
        let has_null_acl = self
            .calls
            .get(&id.0)
            .is_some_and(|invocation| invocation.has_null_acl);
        match (failure_code, &mut *request) {
            (Some(ErrorCode::InvalidACL), Op::Create { acl, .. }) if has_null_acl => {
                *acl = Acl::new(Vec::new());
            }
            // The server could not parse the request, so it had no effect.
            (Some(error @ ErrorCode::MarshallingError), _) if has_null_acl => {
                return Ok(HistoryKind::Info {
                    id,
                    error,
                    sent: false,
                    xid: Some(Xid(fields.i32("xid")?)),
                });
            }
            _ => {}
        }
        if kind == "info" {
            return Ok(HistoryKind::Info {
                id,
                error: fields.error("error").unwrap_or(ErrorCode::ConnectionLoss),
                // Assume that the request was sent unless the line says otherwise.
                sent: fields.get("sent").and_then(Value::as_bool) != Some(false),
                xid: fields
                    .get("xid")
                    .map(|_| fields.i32("xid"))
                    .transpose()?
                    .map(Xid),
            });
        }
        let zxid = fields.zxid("zxid")?;
        let xid = Xid(fields.i32("xid")?);
        let conn = match fields.get("conn") {
            Some(_) => fields.u32("conn")?,
            None => self.conns.get(&process).map_or(0, |(_, conn)| *conn),
        };
        if kind == "fail" && !matches!(request, Op::Multi { .. }) {
            return Ok(HistoryKind::Fail {
                id,
                zxid,
                xid,
                conn,
                error: fields.object("result")?.error("error")?,
            });
        }
        if kind == "fail" {
            let result = fields.object("result")?;
            if result.get("results").is_none() {
                return Ok(HistoryKind::Fail {
                    id,
                    zxid,
                    xid,
                    conn,
                    error: result.error("error")?,
                });
            }
        }
        let result = if *request == Op::CloseSession {
            zabsim_types::Reply::Closed
        } else {
            operations::parse_reply(request, &fields.object("result")?)?
        };
        Ok(HistoryKind::Ok {
            id,
            zxid,
            xid,
            conn,
            result,
        })
    }

    /// Parses a `session` line. Returns `None` for a refused connection, which is only counted.
    fn parse_session_change(
        &mut self,
        fields: &Fields<'_>,
        process: ProcessId,
    ) -> Result<Option<SessionChange>, InputError> {
        Ok(Some(match fields.text("event")? {
            "connected" => {
                let session = fields.session()?;
                let conn = fields.u32("conn")?;
                let before = self.conns.insert(process, (session, conn));
                self.sessions.insert((process, session));
                let server = fields.get("server").and_then(Value::as_str).unwrap_or("");
                if server.starts_with("127.") || server.starts_with("localhost") {
                    self.local = true;
                } else {
                    self.remote = true;
                }
                SessionChange::Connected {
                    server: ServerId(server_number(server)),
                    conn,
                    timeout_ms: fields.get("timeout").and_then(Value::as_u64).unwrap_or(0) as u32,
                    reattached: before.is_some_and(|(other, _)| other == session),
                    // This format has no read-only connections.
                    read_only: false,
                }
            }
            "disconnected" => SessionChange::Disconnected,
            "expired" => SessionChange::Expired,
            "closed" => SessionChange::Closed,
            "refused" => {
                *self
                    .notes
                    .entry("refused connections".to_owned())
                    .or_default() += 1;
                return Ok(None);
            }
            other => {
                return self.fail(format!(
                    "unknown session event `{other}`; expected one of connected, disconnected, \
                     expired, refused, closed"
                ));
            }
        }))
    }
}

/// Derives a server number from the last digit of its port, which distinguishes servers on one
/// machine.
fn server_number(address: &str) -> u8 {
    address
        .bytes()
        .last()
        .map_or(0, |digit| digit.wrapping_sub(b'0'))
}
