//! Reads and writes `inputs.jsonl`, which records a run's input from external clients and programs.
//! The seed does not determine that input, so reproducing the run requires this file.
//!
//! The first line has the settings, each following line has one input with its virtual time, and
//! the last line has the end time. A file without that last line is truncated.

use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use zabsim_format::format::{read_fault, write_fault};
use zabsim_model::intake::json_lines::{JsonLines, is_surrounding_text};
use zabsim_model::intake::{json, json_error_message};
use zabsim_simulator::{
    ConnectionId, ExternalInput, ExternalSettings, HostEvent, ProgramEvent, RecordedInputs,
};
use zabsim_store::read_bounded;
use zabsim_types::{ClaimEnd, ClientFrame, Error, ProgramId, ServerId, SessionId, Time, error};

/// The file name in the directory of a saved run.
pub const FILE: &str = "inputs.jsonl";

/// The format version that this build writes. Version 1 has the same lines, but is from a run whose
/// programs could change real files.
const SCHEMA: u32 = 2;

/// The maximum file size, in bytes.
const BYTES_MAX: u64 = 4 << 30;

/// One line of the file. Apart from `Settings` and `End`, each variant stores an [`ExternalInput`]
/// and its virtual time.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "type")]
enum Line {
    /// The first line, with the format version and the settings for external clients.
    Settings {
        schema: u32,
        #[serde(flatten)]
        settings: ExternalSettings,
    },
    /// An external client opens a connection.
    Open { at_us: u64, server: ServerId },
    /// A client sends a frame on a connection.
    Frame {
        at_us: u64,
        connection: ConnectionId,
        frame: ClientFrame,
    },
    /// A client closes a connection.
    Close {
        at_us: u64,
        connection: ConnectionId,
    },
    /// A fault in the syntax of the scenario format.
    Fault { at_us: u64, fault: String },
    /// A control command expires a session.
    Expire { at_us: u64, session: SessionId },
    /// A message for the run's timeline, such as the start of a test.
    Note { at_us: u64, text: String },
    /// A program opens a connection.
    Connect {
        at_us: u64,
        program: ProgramId,
        server: ServerId,
    },
    /// An event of a program that is not a [`HostEvent`], such as a line of output.
    Program {
        at_us: u64,
        program: ProgramId,
        event: ProgramEvent,
    },
    /// An event of the simulated host that a program runs on.
    Host {
        at_us: u64,
        program: ProgramId,
        event: HostEvent,
    },
    /// The holder `who` starts a claim on the resource `what`, or releases the claim if `end` is
    /// `None`. `grace_us` is the holder's grace period after a pause, or `None` for the default.
    Claim {
        at_us: u64,
        what: Arc<str>,
        who: Arc<str>,
        end: Option<ClaimEnd>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        grace_us: Option<u64>,
    },
    /// All faults end.
    Heal { at_us: u64 },
    /// The last line, with the virtual time at which the run ended.
    End { at_us: u64 },
}

impl Line {
    /// Converts an input that arrived at the virtual time `at` to its line.
    fn of(at: Time, input: &ExternalInput) -> Line {
        let at_us = at.0;
        match input {
            ExternalInput::Open(server) => Line::Open {
                at_us,
                server: *server,
            },
            ExternalInput::Frame(connection, frame) => Line::Frame {
                at_us,
                connection: *connection,
                frame: frame.clone(),
            },
            ExternalInput::Close(connection) => Line::Close {
                at_us,
                connection: *connection,
            },
            ExternalInput::Fault(action, duration) => {
                let duration_us = duration.map(Time::micros);
                let fault = write_fault(action, duration_us);
                Line::Fault { at_us, fault }
            }
            ExternalInput::Expire(session) => Line::Expire {
                at_us,
                session: *session,
            },
            ExternalInput::Note(text) => Line::Note {
                at_us,
                text: text.clone(),
            },
            ExternalInput::Connect(program, server) => Line::Connect {
                at_us,
                program: *program,
                server: *server,
            },
            ExternalInput::Program(program, event) => match event {
                ProgramEvent::Host(event) => Line::Host {
                    at_us,
                    program: *program,
                    event: event.clone(),
                },
                _ => Line::Program {
                    at_us,
                    program: *program,
                    event: event.clone(),
                },
            },
            ExternalInput::Claim {
                what,
                who,
                end,
                grace_us,
            } => Line::Claim {
                at_us,
                what: what.clone(),
                who: who.clone(),
                end: *end,
                grace_us: *grace_us,
            },
            ExternalInput::Heal => Line::Heal { at_us },
        }
    }
}

/// Writes `recorded` as JSON Lines.
pub(crate) fn write(out: &mut dyn Write, recorded: &RecordedInputs) -> io::Result<()> {
    let mut add = |line: Line| {
        serde_json::to_writer(&mut *out, &line)?;
        out.write_all(b"\n")
    };
    add(Line::Settings {
        schema: SCHEMA,
        settings: recorded.settings.clone(),
    })?;
    for (at, input) in &recorded.inputs {
        add(Line::of(*at, input))?;
    }
    let at_us = recorded.end.0;
    add(Line::End { at_us })
}

/// Reads an input file. Fails unless it has `count` inputs, the number in the run's report.
pub fn read(file: &Path, count: u64) -> Result<RecordedInputs, Error> {
    Ok(read_with_schema(file, count)?.0)
}

/// Like [`read`], but also returns the file's format version.
pub fn read_with_schema(file: &Path, count: u64) -> Result<(RecordedInputs, u32), Error> {
    let name = file.display();
    let text = read_bounded(file, BYTES_MAX, "input recording").map_err(|reason| {
        error!("{name}: {reason}").hint(
            "the run had external input and needs this file, so copy the run's whole \
             directory",
        )
    })?;
    parse(&text, count).map_err(|(line, reason)| error!("{name}:{line}: {reason}"))
}

/// Converts the text back to one object per line if another tool reformatted it.
fn to_json_lines(text: &str) -> io::Result<Cow<'_, str>> {
    let mut lines = JsonLines::new(text.as_bytes());
    if !lines.is_changed()? {
        return Ok(Cow::Borrowed(text));
    }
    let mut changed = String::new();
    lines.read_to_string(&mut changed)?;
    Ok(Cow::Owned(changed))
}

fn read_line(line: &str) -> serde_json::Result<Line> {
    // Try `serde_json` first, because files are large. Only a line that another tool rewrote needs
    // the lenient `json::parse`.
    serde_json::from_str(line).or_else(|_| serde_json::from_value(json::parse(line.as_bytes())?))
}

/// Parses a file that must have `count` inputs. An error has a line number and a message.
fn parse(text: &str, count: u64) -> Result<(RecordedInputs, u32), (usize, String)> {
    let text = to_json_lines(text).map_err(|error| (0, error.to_string()))?;
    let mut lines = (1..)
        .zip(text.lines())
        .filter(|(_, line)| !is_surrounding_text(line.as_bytes()));
    let mut next = |expected: &str| -> Result<(usize, Line), (usize, String)> {
        let (number, line) = lines.next().ok_or_else(|| {
            (
                text.lines().count(),
                format!("the file is truncated: expected {expected}"),
            )
        })?;
        let line = read_line(line).map_err(|error| {
            let reason = json_error_message(&error);
            (number, format!("invalid recorded input: {reason}"))
        })?;
        Ok((number, line))
    };
    let (schema, settings) = match next("a line of type `settings`")? {
        (_, Line::Settings { schema, settings }) if (1..=SCHEMA).contains(&schema) => {
            (schema, settings)
        }
        (number, Line::Settings { schema, .. }) => {
            let reason =
                format!("written with schema {schema}; this build reads schemas 1 to {SCHEMA}");
            return Err((number, reason));
        }
        (number, _) => {
            return Err((
                number,
                "the first line must have the type `settings`".into(),
            ));
        }
    };
    let mut inputs = Vec::new();
    loop {
        let (number, line) = next("a line of type `end`")?;
        let (at_us, input) = match line {
            Line::Open { at_us, server } => (at_us, ExternalInput::Open(server)),
            Line::Frame {
                at_us,
                connection,
                frame,
            } => (at_us, ExternalInput::Frame(connection, frame)),
            Line::Close { at_us, connection } => (at_us, ExternalInput::Close(connection)),
            Line::Fault { at_us, fault } => {
                let (action, duration_us) =
                    read_fault(&fault).map_err(|error| (number, error.to_string()))?;
                let duration = duration_us.map(Duration::from_micros);
                (at_us, ExternalInput::Fault(action, duration))
            }
            Line::Expire { at_us, session } => (at_us, ExternalInput::Expire(session)),
            Line::Note { at_us, text } => (at_us, ExternalInput::Note(text)),
            Line::Connect {
                at_us,
                program,
                server,
            } => (at_us, ExternalInput::Connect(program, server)),
            Line::Program {
                at_us,
                program,
                event,
            } => (at_us, ExternalInput::Program(program, event)),
            Line::Host {
                at_us,
                program,
                event,
            } => (at_us, ExternalInput::Program(program, event.into())),
            Line::Claim {
                at_us,
                what,
                who,
                end,
                grace_us,
            } => {
                let claim = ExternalInput::Claim {
                    what,
                    who,
                    end,
                    grace_us,
                };
                (at_us, claim)
            }
            Line::Heal { at_us } => (at_us, ExternalInput::Heal),
            Line::End { at_us } if inputs.len() as u64 == count => {
                let end = Time(at_us);
                let recorded = RecordedInputs {
                    settings,
                    inputs,
                    end,
                };
                return Ok((recorded, schema));
            }
            Line::End { .. } => {
                let found = inputs.len();
                let reason = format!(
                    "the file belongs to another run: it has {found} inputs, expected {count}"
                );
                return Err((number, reason));
            }
            Line::Settings { .. } => {
                return Err((
                    number,
                    "only the first line may have the type `settings`".into(),
                ));
            }
        };
        inputs.push((Time(at_us), input));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_simulator::spec::{Action, Target};
    use zabsim_types::{ConnectRequest, Op, SessionId, Xid, Zxid};

    fn claim(end: Option<ClaimEnd>) -> ExternalInput {
        ExternalInput::Claim {
            what: "office".into(),
            who: "one".into(),
            grace_us: end.map(|_| 2_000_000),
            end,
        }
    }

    fn text_of(recorded: &RecordedInputs) -> String {
        let mut text = Vec::new();
        write(&mut text, recorded).expect("a write to memory succeeds");
        String::from_utf8(text).expect("JSON is text")
    }

    fn recorded() -> RecordedInputs {
        let connection = ConnectionId(1);
        let connect = ClientFrame::Connect(ConnectRequest {
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: 4_000,
            session: SessionId::NONE,
            password: [7; 16],
            read_only: false,
        });
        let request = ClientFrame::Request {
            xid: Xid(3),
            op: Op::SetData {
                path: "/a".into(),
                data: Some([0, 255, 10].into()),
                version: -1,
            },
        };
        let inputs = vec![
            ExternalInput::Open(ServerId(2)),
            ExternalInput::Frame(connection, connect),
            ExternalInput::Frame(connection, request),
            ExternalInput::Frame(connection, ClientFrame::Ping),
            ExternalInput::Fault(
                Action::Pause {
                    target: Target::Leader,
                },
                Some(Duration::from_secs(2)),
            ),
            ExternalInput::Close(connection),
            claim(Some(ClaimEnd::After(5_000_000))),
            claim(None),
            ExternalInput::Heal,
        ];
        RecordedInputs {
            settings: ExternalSettings {
                link_us: (0, 0),
                session_timeout_ms: Some((1_000, 60_000)),
                clock_start_us: None,
                first_configuration: Some("server.1=a:1:2:participant;b:3".into()),
                record_bytes_max: 1 << 30,
            },
            inputs: (1..).map(Time).zip(inputs).collect(),
            end: Time(99),
        }
    }

    #[test]
    fn inputs_round_trip() {
        let recorded = recorded();
        let text = text_of(&recorded);
        assert_eq!(parse(&text, 9), Ok((recorded, SCHEMA)));
    }

    #[test]
    fn reformatted_inputs_are_read() {
        let recorded = recorded();
        let text = text_of(&recorded);
        let list = format!("[\n{}\n]\n", text.trim_end().replace('\n', ",\n"));
        for saved in [
            list,
            format!("```json\n{text}```\n"),
            format!("// Of Monday\n\n{text}"),
            text.replace("\"schema\":2,", "\"schema\":2.0,"),
            text.replace('\n', "\r\n"),
        ] {
            assert_eq!(parse(&saved, 9), Ok((recorded.clone(), SCHEMA)), "{saved}");
        }
    }

    #[test]
    fn truncated_or_mismatched_inputs_are_rejected() {
        let text = text_of(&recorded());
        let (_, reason) = parse(&text, 5).expect_err("the number of inputs differs");
        assert!(
            reason.to_string().contains("9 inputs, expected 5"),
            "{reason}"
        );
        let cut = text
            .rsplit_once("{\"type\":\"end\"")
            .expect("the text has an end line")
            .0;
        let (line, reason) = parse(cut, 9).expect_err("the end line is missing");
        assert_eq!(line, 10);
        assert!(reason.to_string().contains("truncated"), "{reason}");
        let (_, reason) = parse("", 0).expect_err("the text is empty");
        assert!(reason.to_string().contains("`settings`"), "{reason}");
    }
}
