//! Parses conformance cases from JSON Lines. A case is a sequence of client actions, each with the
//! reply and watch events that a real ZooKeeper server produced.

use super::request::{Request, parse_request, string_field, string_list};
use crate::intake::json_lines::is_surrounding_text;
use crate::intake::{InputError, json, json_error_message};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt;
use zabsim_types::release::Release;
use zabsim_types::text::op as format_op;

/// A recorded case.
#[derive(Clone, PartialEq, Debug)]
pub struct Case {
    /// The case's ID, such as `seq-basic`.
    pub id: String,
    /// A short description of the case.
    pub title: String,
    /// The release of the recorded server. It is the latest one if the case names none.
    pub release: Release,
    /// The server settings that differ from the defaults, or `None` if there are none.
    pub config: Option<Value>,
    /// Whether the case sleeps or restarts the server.
    pub timing: bool,
    /// Whether the recorded outcome depended on a race.
    pub racy: bool,
    /// Whether the case applies only to a standalone server, because an ensemble may correctly
    /// respond differently.
    pub standalone_only: bool,
    /// The actions and their recorded outcomes, in order.
    pub steps: Vec<Step>,
}

impl Case {
    /// All requests that the case sends.
    pub fn requests(&self) -> impl Iterator<Item = &Request> {
        let sent = self.steps.iter().flat_map(Step::sent);
        sent.map(|(_, request)| request)
    }
}

/// One action of a case, with its recorded outcome.
#[derive(Clone, PartialEq, Debug)]
pub struct Step {
    /// The connection's name, such as `A`. Empty for a sleep or restart.
    pub conn: String,
    /// The action to perform.
    pub action: Action,
    /// The recorded reply.
    pub reply: Value,
    /// The watch events that the connection received before the reply.
    pub events_before_reply: Vec<Value>,
    /// The watch events and connection closes that arrived after the reply, by connection name.
    pub events: BTreeMap<String, Vec<Value>>,
}

impl Step {
    /// Returns the recorded notifications of the connection `name` in this step, except for
    /// `events_before_reply`. Includes those that arrived between the replies of a `Together` step.
    pub fn events_of(&self, name: &str) -> Vec<Value> {
        let events = self.events.get(name).into_iter().flatten();
        let among_replies = match self.action {
            Action::Together(_) => self.stream(name),
            _ => &[],
        };
        let among_replies = among_replies.iter().filter(|item| item["kind"] == "event");
        among_replies.chain(events).cloned().collect()
    }

    /// Returns the recorded replies and notifications of a connection in a pipelined step.
    pub fn stream(&self, name: &str) -> &[Value] {
        let stream = match name == self.conn {
            true => &self.reply["stream"],
            false => &self.reply["streams"][name],
        };
        stream.as_array().map_or(&[], Vec::as_slice)
    }

    /// The requests that the step sends, in order, each with its connection.
    pub fn sent(&self) -> impl Iterator<Item = (&str, &Request)> {
        let (own, with_conns): (&[Request], &[(String, Request)]) = match &self.action {
            Action::Request(request) => (std::slice::from_ref(request), &[]),
            Action::Pipeline(requests) => (requests, &[]),
            Action::Together(requests) => (&[], requests),
            _ => (&[], &[]),
        };
        let own = own.iter().map(|request| (&*self.conn, request));
        own.chain(with_conns.iter().map(|(conn, request)| (&**conn, request)))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |request: &Request| match request {
            Request::Op(op) => format_op(op),
            Request::Ping => "ping".to_owned(),
            Request::SetWatches(_) => "setWatches".to_owned(),
            Request::Unreadable(request) => format!("{} with a null", request.name),
        };
        let what = match &self.action {
            Action::Connect(_) => "connect".to_owned(),
            Action::Drop => "drop".to_owned(),
            Action::Restart => "restart".to_owned(),
            Action::Sleep { ms, .. } => format!("sleep {ms} ms"),
            Action::Request(request) => name(request),
            Action::Pipeline(requests) => {
                let names: Vec<String> = requests.iter().map(name).collect();
                format!("pipeline of {}", names.join(", "))
            }
            Action::Together(requests) => {
                let each = requests
                    .iter()
                    .map(|(conn, sent)| format!("{conn}: {}", name(sent)));
                format!("together {}", each.collect::<Vec<_>>().join(", "))
            }
        };
        // Truncate, because a request can be a megabyte long.
        let what: String = what.chars().take(160).collect();
        match &*self.conn {
            "" => write!(f, "{what}"),
            conn => write!(f, "{conn}: {what}"),
        }
    }
}

/// The action that a step performs.
#[derive(Clone, PartialEq, Debug)]
pub enum Action {
    /// Opens the connection, with a new or resumed session.
    Connect(Connect),
    /// Drops the connection without closing the session.
    Drop,
    /// Lets time pass.
    Sleep {
        /// The duration, in milliseconds.
        ms: u64,
        /// The connections that send no pings during the sleep.
        silent: Vec<String>,
    },
    /// Kills the server and restarts it with its data.
    Restart,
    /// Sends a request and awaits its reply.
    Request(Request),
    /// Sends several requests on one connection before reading any reply.
    Pipeline(Vec<Request>),
    /// Sends requests on several connections before reading any reply.
    Together(Vec<(String, Request)>),
}

/// The parameters of a connect request.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Connect {
    /// The requested session timeout in milliseconds, or `None` for the default.
    pub timeout_ms: Option<i64>,
    /// The session to resume, or `None` for a new one.
    pub resume: Option<Resume>,
    /// The highest zxid that the client has seen.
    pub last_zxid: u64,
    /// Whether the request omits the read-only flag, as old clients do.
    pub without_read_only: bool,
}

impl Connect {
    /// The session timeout that the recorded clients requested by default, in milliseconds.
    pub const DEFAULT_TIMEOUT_MS: i64 = 4_000;
}

/// The session that a connection resumes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Resume {
    /// The session of another connection.
    Of {
        /// That connection's name.
        conn: String,
        /// Whether the request has the correct password.
        password_fits: bool,
    },
    /// A session ID that no server issued.
    Unknown(i64),
}

/// Parses one case per line, skipping blank lines and comments. Stops at the first error.
pub fn parse(text: &str) -> Result<Vec<Case>, InputError> {
    parse_each(text).collect()
}

/// Like [`parse`], but yields a separate result for each case.
pub fn parse_each(text: &str) -> impl Iterator<Item = Result<Case, InputError>> {
    let lines = text.lines().enumerate();
    lines
        .filter(|(_, line)| !is_surrounding_text(line.as_bytes()))
        .map(|(at, line)| {
            let fail = |what: String| InputError::new(at as u64 + 1, what);
            let value = json::parse(line.as_bytes()).map_err(|error| {
                let what = "invalid case: expected one JSON object per line";
                fail(format!("{what} ({})", json_error_message(&error)))
            })?;
            parse_case(&value).map_err(fail)
        })
}

fn parse_case(value: &Value) -> Result<Case, String> {
    let flag = |key: &str| value[key].as_bool().unwrap_or(false);
    let id = string_field(value, "id").map_err(|why| format!("invalid case: {why}"))?;
    let steps = value["steps"]
        .as_array()
        .ok_or(format!("case {id}: `steps` must be a list"))?;
    Ok(Case {
        title: string_field(value, "title")?,
        release: (value["server"].as_str().and_then(Release::parse)).unwrap_or(Release::LATEST),
        config: value.get("config").cloned(),
        timing: flag("timing"),
        racy: flag("racy"),
        standalone_only: flag("standalone_only"),
        steps: steps
            .iter()
            .enumerate()
            .map(|(at, value)| {
                parse_step(value).map_err(|e| format!("case {id}, step {}: {e}", at + 1))
            })
            .collect::<Result<_, _>>()?,
        id,
    })
}

fn parse_step(value: &Value) -> Result<Step, String> {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let by_conn = value["events"].as_object();
    let conn = value["c"].as_str().unwrap_or_default();
    Ok(Step {
        conn: conn.to_owned(),
        action: parse_action(conn, &string_field(value, "op")?, &value["args"])?,
        reply: value["reply"].clone(),
        events_before_reply: list(&value["events_before_reply"]),
        events: by_conn
            .into_iter()
            .flatten()
            .map(|(conn, events)| (conn.clone(), list(events)))
            .collect(),
    })
}

fn parse_action(conn: &str, name: &str, args: &Value) -> Result<Action, String> {
    Ok(match name {
        "connect" => Action::Connect(parse_connect(args)?),
        "drop" => Action::Drop,
        "restart" => Action::Restart,
        "sleep" => Action::Sleep {
            ms: args["ms"].as_u64().ok_or("sleep: `ms` must be a number")?,
            silent: string_list(&args["noping"]),
        },
        "pipeline" => {
            let ops = args["ops"]
                .as_array()
                .ok_or("pipeline: `ops` must be a list")?;
            let read = |args: &Value| parse_request(args["op"].as_str().unwrap_or(""), args);
            if ops.iter().all(|args| args["c"].is_null()) {
                Action::Pipeline(ops.iter().map(read).collect::<Result<_, _>>()?)
            } else {
                let with_conns = ops.iter().map(|args| {
                    let conn = args["c"].as_str().unwrap_or(conn).to_owned();
                    Ok((conn, read(args)?))
                });
                Action::Together(with_conns.collect::<Result<_, String>>()?)
            }
        }
        _ => Action::Request(parse_request(name, args)?),
    })
}

fn parse_connect(args: &Value) -> Result<Connect, String> {
    let mut connect = Connect::default();
    let (mut resumed_name, mut number, mut password_fits) = (None, None, true);
    for (key, value) in args.as_object().into_iter().flatten() {
        match key.as_str() {
            "timeout" => connect.timeout_ms = value.as_i64(),
            "resume" => resumed_name = value.as_str(),
            "passwd" => password_fits = false,
            "sessionId" => number = value.as_i64(),
            "lastZxid" => {
                connect.last_zxid = value
                    .as_u64()
                    .ok_or("connect: `lastZxid` must be a number")?;
            }
            "omitReadOnly" => connect.without_read_only = value == true,
            // Ignore these keys: `late` mattered only to the recorder, and a server with a quorum
            // ignores `readOnly`.
            "late" | "readOnly" => {}
            other => return Err(format!("connect: unsupported `{other}`")),
        }
    }
    connect.resume = match (resumed_name, number) {
        (Some(session), _) => Some(Resume::Of {
            conn: session.trim_start_matches("S:").to_owned(),
            password_fits,
        }),
        (None, number) => number.map(Resume::Unknown),
    };
    Ok(connect)
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::{Acl, CreateMode, Op, Perms};

    #[test]
    fn a_case_lists_its_requests() {
        let line = r#"{"id":"x","title":"t","steps":[
            {"c":"A","op":"create","args":{"path":"/a","data":"x","mode":"ephemeral"},"reply":{"err":0}},
            {"c":"A","op":"setACL","args":{"path":"/a","acl":[[1,"world","anyone"]],"version":-1},"reply":{"err":0}}]}"#
            .replace('\n', " ");
        let cases = parse(&line).expect("the case is valid");
        let sent: Vec<_> = cases[0].requests().collect();
        let Request::Op(Op::Create { mode, acl, .. }) = sent[0] else {
            panic!("{:?}", sent[0]);
        };
        assert_eq!((*mode, acl), (CreateMode::Ephemeral, &Acl::OPEN));
        let Request::Op(Op::SetAcl { acl, .. }) = sent[1] else {
            panic!("{:?}", sent[1]);
        };
        assert_eq!(*acl, Acl::one(Perms::READ, "world", "anyone"));
    }

    #[test]
    fn unsupported_input_is_named_in_the_error() {
        let line = r#"{"id":"x","title":"t","steps":[{"op":"fly","args":{}}]}"#;
        let error = parse(line).expect_err("an unknown operation is rejected");
        assert_eq!(error.what, "case x, step 1: unknown operation `fly`".into());
    }

    #[test]
    fn errors_report_the_invalid_line() {
        let error = parse("\n{\"id\": 3}\n").expect_err("an invalid case is rejected");
        assert_eq!(
            error.to_string(),
            "line 2: invalid case: `id` must be a string"
        );
        assert_eq!(parse("{").expect_err("invalid JSON is rejected").line, 1);
        let text = r#"{"id":"x","title":"t","steps":[{"op":"delete","args":{"path":"/a","version":"3"}}]}"#;
        let error = parse(text).expect_err("a quoted version is rejected");
        assert!(
            error.what.to_string().contains("`version` is \"3\""),
            "{error}"
        );
        let error = parse(r#"{"id":"x","title":"t","steps":[{"op":"sleep","args":{}}]}"#);
        assert_eq!(
            error.expect_err("a step without `ms` is rejected").what,
            "case x, step 1: sleep: `ms` must be a number".into()
        );
    }
}
