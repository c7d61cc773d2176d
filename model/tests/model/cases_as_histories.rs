//! Tests the history checker on the conformance cases, which were recorded from a real server.
//! Converts each case into a client history, which the checker must parse and accept.

use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use zabsim_model::znode::{self, CheckedHistory, Settings};
use zabsim_types::run::Verdict;

/// The recorded conformance cases, one JSON object per line.
const FILES: [&str; 3] = [
    include_str!("../../../tests/data/conformance/cases.jsonl"),
    include_str!("../../../tests/data/conformance/random.jsonl"),
    include_str!("../../../tests/data/conformance/gaps.jsonl"),
];

/// A lower bound on the number of cases that can be converted. A history cannot express the other
/// cases, for example because they restart the server or re-register watches explicitly.
const CONVERTED_MIN: usize = 190;

/// The ID of a case's first session. Cases refer to sessions only by name, so the conversion
/// assigns the IDs.
const FIRST_SESSION: i64 = 0x100;

/// A connection of a case.
struct Conn {
    process: usize,
    session: i64,
    /// The number of this connection within its session, counting from 1.
    number: u32,
    /// The xid of the last request.
    xid: u32,
    open: bool,
}

/// Writes a case as a history.
#[derive(Default)]
struct Recorder {
    lines: Vec<Value>,
    time_ns: u64,
    /// The last call ID assigned.
    calls: u64,
    conns: BTreeMap<String, Conn>,
    /// The ID assigned to each session name in the case.
    sessions: BTreeMap<String, i64>,
    /// The number of messages that each process has received, which numbers the next one (`rseq`).
    received: BTreeMap<usize, u64>,
}

impl Recorder {
    /// Appends a line, with a timestamp 1 ms after the previous line's.
    fn write_line(&mut self, mut line: Value) {
        self.time_ns += 1_000_000;
        line["time_ns"] = self.time_ns.into();
        self.lines.push(line);
    }

    /// Writes an event on the connection `name`. Set `is_received` for a message from the server,
    /// which gets a receive sequence number.
    fn write_conn_line(&mut self, name: &str, mut line: Value, is_received: bool) {
        let conn = &self.conns[name];
        line["process"] = conn.process.into();
        line["session"] = format!("{:#x}", conn.session).into();
        line["conn"] = conn.number.into();
        if is_received {
            let received = self.received.entry(conn.process).or_default();
            *received += 1;
            line["rseq"] = (*received).into();
        }
        self.write_line(line);
    }

    /// Converts one step. Returns `None` if a history cannot express it.
    fn step(&mut self, step: &Value) -> Option<()> {
        let name = step["c"].as_str().unwrap_or_default();
        let (args, reply) = (&step["args"], &step["reply"]);
        match step["op"].as_str()? {
            "connect" => self.connect(name, args, reply)?,
            "drop" => self.close_connection(name, "disconnected"),
            "sleep" => self.time_ns += args["ms"].as_u64()? * 1_000_000,
            "restart" => return None,
            "pipeline" => {
                let invoked: Option<Vec<_>> = (args["ops"].as_array()?.iter())
                    .map(|args| match args["c"] {
                        Value::Null => self.write_invocation(name, args["op"].as_str()?, args),
                        _ => None,
                    })
                    .collect();
                let mut invoked = invoked?.into_iter();
                for item in reply["stream"].as_array()? {
                    match item["kind"].as_str()? {
                        "reply" => self.write_response(name, invoked.next()?, item)?,
                        _ => self.write_event(name, item),
                    }
                }
            }
            op => {
                let invoked = self.write_invocation(name, op, args)?;
                for event in step["events_before_reply"].as_array().into_iter().flatten() {
                    self.write_event(name, event);
                }
                self.write_response(name, invoked, reply)?;
            }
        }
        for (name, events) in step["events"].as_object().into_iter().flatten() {
            for event in events.as_array()? {
                self.write_event(name, event);
            }
        }
        Some(())
    }

    /// Converts a connect step. Returns `None` if a history cannot express it.
    fn connect(&mut self, name: &str, args: &Value, reply: &Value) -> Option<()> {
        let known = ["timeout", "resume", "late", "readOnly"];
        if !args.as_object()?.keys().all(|key| known.contains(&&**key)) {
            return None;
        }
        let session_name = reply["sessionId"].as_str()?;
        let (process, number) = match self.sessions.get(session_name) {
            None => (self.sessions.len(), 1),
            // A history cannot express a session that resumes while its old connection is open.
            Some(session) => {
                let mut before = self.conns.values().filter(|conn| conn.session == *session);
                let last = before.by_ref().max_by_key(|conn| conn.number)?;
                (!last.open).then_some((last.process, last.number + 1))?
            }
        };
        let next = FIRST_SESSION + self.sessions.len() as i64;
        let session = *self.sessions.entry(session_name.to_owned()).or_insert(next);
        let conn = Conn {
            process,
            session,
            number,
            xid: 0,
            open: true,
        };
        self.conns.insert(name.to_owned(), conn);
        let line = json!({"type": "session", "event": "connected", "server": "127.0.0.1:2181"});
        self.write_conn_line(name, line, true);
        Some(())
    }

    /// Writes the session event `event`, unless the connection is already closed.
    fn close_connection(&mut self, name: &str, event: &str) {
        if std::mem::take(&mut self.conns.get_mut(name).expect("the client connected").open) {
            self.write_conn_line(name, json!({"type": "session", "event": event}), false);
        }
    }

    /// Writes a watch event, or a disconnect if the server closed the connection.
    fn write_event(&mut self, name: &str, event: &Value) {
        if event["kind"] == "closed" {
            return self.close_connection(name, "disconnected");
        }
        let line = json!({"type": "watch", "event": event["type"], "path": event["path"], "zxid": event["zxid"]});
        self.write_conn_line(name, line, true);
    }

    /// Writes an invocation, and returns its call ID, xid and operation name. Returns `None` if a
    /// history cannot express the request.
    fn write_invocation(
        &mut self,
        name: &str,
        op: &str,
        args: &Value,
    ) -> Option<(u64, u32, String)> {
        let is_recorded = !["ping", "setWatches", "setWatches2"].contains(&op);
        // A history cannot specify the super user that the recorded server was configured with.
        let is_known = args["auth"] != "super:test";
        let mut line = (is_recorded && is_known).then(|| request_fields(args))??;
        self.calls += 1;
        line["type"] = "invoke".into();
        line["id"] = self.calls.into();
        line["op"] = op.into();
        self.write_conn_line(name, line, false);
        let conn = self.conns.get_mut(name)?;
        conn.xid += 1;
        Some((self.calls, conn.xid, op.to_owned()))
    }

    /// Writes the completion of the call that `write_invocation` returned as `invoked`. Returns
    /// `None` if a history cannot express the reply.
    fn write_response(
        &mut self,
        name: &str,
        invoked: (u64, u32, String),
        reply: &Value,
    ) -> Option<()> {
        let (id, xid, op) = invoked;
        let line = |kind: &str| json!({"type": kind, "id": id, "op": op, "xid": xid});
        if reply["closed"] == true {
            self.write_conn_line(name, line("info"), false);
            self.close_connection(name, "disconnected");
            return Some(());
        }
        let body = self.resolve_symbols(reply)?;
        let is_error = reply["err"] != 0;
        let mut parts = body["results"].as_array().into_iter().flatten();
        let has_failed = op == "multi" && parts.any(|part| part["type"] == "error");
        let mut line = line(if is_error || has_failed { "fail" } else { "ok" });
        line["zxid"] = reply["zxid"].as_u64()?.into();
        line["result"] = match is_error {
            true => json!({"error": reply["name"], "code": reply["err"]}),
            false => body,
        };
        self.write_conn_line(name, line, true);
        if op == "closeSession" {
            self.close_connection(name, "closed");
        }
        Some(())
    }

    /// Replaces session names and symbolic times in a reply with numbers. Returns `None` for
    /// truncated text or a path that is not a string.
    fn resolve_symbols(&self, value: &Value) -> Option<Value> {
        Some(match value {
            Value::String(text) => match text.strip_prefix("t@") {
                Some(zxid) => (1_700_000_000_000 + zxid.parse::<i64>().ok()?).into(),
                None => (self.sessions.get(text)).map_or_else(|| value.clone(), |id| (*id).into()),
            },
            Value::Array(all) => all
                .iter()
                .map(|one| self.resolve_symbols(one))
                .collect::<Option<_>>()?,
            Value::Object(all)
                if all.contains_key("head") || all.get("path").is_some_and(Value::is_object) =>
            {
                return None;
            }
            Value::Object(all) => {
                let converted = all
                    .iter()
                    .map(|(key, one)| Some((key.clone(), self.resolve_symbols(one)?)));
                Value::Object(converted.collect::<Option<Map<_, _>>>()?)
            }
            _ => value.clone(),
        })
    }
}

/// Converts a request's arguments to the history format, or returns `None` if it cannot.
fn request_fields(args: &Value) -> Option<Value> {
    let mut entries = Map::new();
    for (key, value) in args.as_object()? {
        let value = match (key.as_str(), value) {
            ("ops", Value::Array(parts)) => {
                parts.iter().map(request_fields).collect::<Option<_>>()?
            }
            // A history cannot express numeric flags, repeated text or binary data.
            ("mode", Value::Number(_)) | ("path" | "data", Value::Object(_)) => return None,
            ("type", Value::Number(kind)) => {
                let kinds = [
                    "children",
                    "data",
                    "any",
                    "persistent",
                    "persistentRecursive",
                ];
                (*kinds.get(kind.as_u64()? as usize - 1)?).into()
            }
            _ => value.clone(),
        };
        let key = if key == "type" { "kind" } else { key };
        entries.insert(key.to_owned(), value);
    }
    Some(entries.into())
}

/// Converts a case to a history in JSON Lines. Returns `None` if a history cannot express it.
fn case_to_history(case: &Value) -> Option<String> {
    let mut recorder = Recorder::default();
    recorder.write_line(json!({"type": "meta", "nodes": 1, "server": "3.9.5"}));
    for step in case["steps"].as_array()? {
        recorder.step(step)?;
    }
    recorder.write_line(json!({"type": "meta", "event": "end"}));
    let lines = recorder.lines.iter().map(Value::to_string);
    Some(lines.collect::<Vec<_>>().join("\n"))
}

fn check_history(history: &str) -> Result<CheckedHistory, String> {
    znode::check(history.as_bytes(), &Settings::default(), &mut |_| {})
        .map_err(|fault| format!("{fault}"))
}

fn cases() -> impl Iterator<Item = Value> {
    let lines = FILES.into_iter().flat_map(str::lines);
    let cases = lines.map(|line| serde_json::from_str(line).expect("the case is valid"));
    // Skip cases with non-default settings, which a history cannot express.
    cases.filter(|case: &Value| case["config"].is_null())
}

#[test]
fn recorded_cases_are_legal_histories() {
    let (mut converted_count, mut wrong) = (0, Vec::new());
    for case in cases() {
        let Some(history) = case_to_history(&case) else {
            continue;
        };
        converted_count += 1;
        match check_history(&history) {
            Ok(checked) if checked.verdict() == Verdict::Pass => {}
            Ok(checked) => wrong.push(format!("{}: {:?}", case["id"], checked.conflict)),
            Err(fault) => wrong.push(format!("{}: {fault}", case["id"])),
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(converted_count > CONVERTED_MIN, "{converted_count}");
}

/// A read that was sent after a closeSession, but before its reply, may still succeed.
#[test]
fn a_read_in_flight_during_a_close_may_succeed() {
    let verdict_of = |args: Value, result: Value| {
        let mut recorder = Recorder::default();
        recorder.write_line(json!({"type": "meta", "nodes": 3}));
        let connected = json!({"sessionId": "S:A"});
        let mut step = |op: &str, args: Value, reply: Value| {
            let step = json!({"c": "A", "op": op, "args": args, "reply": reply});
            recorder.step(&step).expect("the case can be converted");
        };
        step("connect", json!({}), connected);
        let close = json!({"kind": "reply", "err": 0, "zxid": 2});
        let mut after = json!({"kind": "reply", "err": 0, "zxid": 3});
        if !args["op"]
            .as_str()
            .is_some_and(|op| op.starts_with("create"))
        {
            after["zxid"] = 2.into();
        }
        for (key, value) in result.as_object().expect("the result is a JSON object") {
            after[key] = value.clone();
        }
        let ops = json!({"ops": [{"op": "closeSession"}, args]});
        step("pipeline", ops, json!({"stream": [close, after]}));
        recorder.write_line(json!({"type": "meta", "event": "end"}));
        let lines = recorder.lines.iter().map(Value::to_string);
        let checked = check_history(&lines.collect::<Vec<_>>().join("\n"));
        checked.expect("the history is valid").verdict()
    };
    for (args, result) in [
        (json!({"op": "sync", "path": "/"}), json!({"path": "/"})),
        (
            json!({"op": "getChildren", "path": "/"}),
            json!({"children": ["zookeeper"]}),
        ),
        (
            json!({"op": "whoAmI"}),
            json!({"clientInfo": [["ip", "127.0.0.1"]]}),
        ),
    ] {
        assert_eq!(verdict_of(args.clone(), result), Verdict::Pass, "{args}");
    }
    let create = json!({"op": "create", "path": "/a", "data": "x"});
    assert_eq!(verdict_of(create, json!({"path": "/a"})), Verdict::Fail);
}
