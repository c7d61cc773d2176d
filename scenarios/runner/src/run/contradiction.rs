//! Explains a consistency violation by a minimal set of client observations that no order of
//! operations can satisfy.
//!
//! The check that failed the run uses the servers' log, and stops at the first response that does
//! not match the log. This module also runs the history checker (`zabsim check`), which needs no
//! log and reports which observations contradict each other.

use serde::Deserialize;
use std::io;
use zabsim_model::znode::{self, Conflict, Settings};
use zabsim_model::{SentenceParts, sentence_parts};
use zabsim_types::recording::{Evidence, Place, Recording};
use zabsim_types::{ProcessId, Time};

/// Maximum number of transactions that the history checker may replay, about a second of work.
const EFFORT: u64 = 200_000;

/// Histories with more operations than this are not searched, because the search needs two more
/// copies of the history in memory. Such runs keep the evidence that the failed check supplied.
const OPERATIONS_MAX: usize = 150_000;

/// Adds the contradiction in the run's history to `run_recording`, if there is one. `write`
/// serializes the history in its saved format.
pub(crate) fn add_evidence(
    run_recording: &mut Recording,
    write: &dyn Fn(&mut Vec<u8>) -> io::Result<()>,
) {
    if run_recording.operations.len() > OPERATIONS_MAX {
        return;
    }
    let mut text = Vec::new();
    if write(&mut text).is_err() {
        return;
    }
    let settings = Settings {
        effort: EFFORT,
        ..Settings::default()
    };
    let recording = znode::read(text.as_slice(), &mut |_| {});
    let checked = recording.and_then(|recording| znode::check_recording(&recording, &settings));
    // If the checker fails or finds no conflict, the original violation is reported alone.
    if let Ok(checked) = &checked
        && let Some(conflict) = &checked.conflict
    {
        let lines: Vec<&[u8]> = text.split(|byte| *byte == b'\n').collect();
        run_recording.evidence = evidence(conflict, run_recording, &lines);
        run_recording.contradiction = Some(describe_conflict(conflict, sentence_parts(checked)));
    }
}

/// Converts the parts of a conflict to evidence for the report. `lines` is the serialized history.
fn evidence(conflict: &Conflict, recording: &Recording, lines: &[&[u8]]) -> Vec<Evidence> {
    // Skip process 0, which is not a client and has no lane in the diagram. The violation's message
    // still mentions it.
    let parts = conflict.parts.iter();
    let parts = parts.filter(|part| part.process != ProcessId(0));
    let parts = parts.map(|part| {
        let is_this_call = |id: u64| Some(id) == part.call;
        let operation =
            (recording.operations.iter()).position(|operation| is_this_call(operation.id.0));
        Evidence {
            at: time_of(lines, part.line.max(part.answer_line)),
            client: part.process,
            operation: operation.map(|index| index as Place),
            text: part.asked.clone(),
        }
    });
    parts.collect()
}

/// Returns the time of the event on a 1-based line of the history.
fn time_of(lines: &[&[u8]], line: u64) -> Time {
    // Reading a whole `HistoryEvent` would compile its large deserializer into this crate too.
    #[derive(Deserialize)]
    struct Timed {
        time_us: Time,
    }
    let line = lines.get((line as usize).saturating_sub(1));
    let event = line.and_then(|line| serde_json::from_slice::<Timed>(line).ok());
    event.map_or(Time::ZERO, |event| event.time_us)
}

/// Describes the conflict, referring to its parts by number, as in `(2)`.
fn describe_conflict(conflict: &Conflict, sentence: &SentenceParts) -> String {
    match conflict.culprit {
        Some(culprit) if !conflict.differences.is_empty() => {
            describe_wrong_response(conflict, culprit, &sentence.caveat)
        }
        _ => with_part_numbers(conflict, sentence),
    }
}

/// Describes the actual and the expected response of the operation `conflict.parts[culprit]`, and
/// lists the operations that precede it.
fn describe_wrong_response(conflict: &Conflict, culprit: usize, caveat: &str) -> String {
    let differences = conflict.differences.iter().map(|(what, actual, expected)| {
        let what = match what.as_str() {
            "answer" => String::new(),
            what => format!("{what} "),
        };
        format!("{what}{actual}, expected {expected}")
    });
    let differences: Vec<String> = differences.collect();
    // Order the preceding operations by the zxids of their responses.
    let zxid = |index: usize| conflict.parts[index].zxid;
    let mut before: Vec<usize> = (0..conflict.parts.len())
        .filter(|index| zxid(*index).is_some() && zxid(*index) < zxid(culprit))
        .collect();
    before.sort_by_key(|index| zxid(*index));
    let before: Vec<String> = before
        .iter()
        .map(|index| format!("({})", index + 1))
        .collect();
    let after = match before.as_slice() {
        [] => String::new(),
        before => format!("after {}, ", before.join(" ")),
    };
    format!(
        "{after}operation ({}) received an impossible response{caveat}: {}",
        culprit + 1,
        differences.join("; ")
    )
}

/// Returns the checker's message with its references replaced by part numbers. The report shows
/// each request next to its number.
fn with_part_numbers(conflict: &Conflict, sentence: &SentenceParts) -> String {
    let mut text = conflict.sentence.clone();
    for reference in sentence.references.iter().rev() {
        let operation = format!("operation ({})", reference.part + 1);
        text.replace_range(reference.span.clone(), &operation);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_model::Reference;
    use zabsim_model::znode::Operation;
    use zabsim_types::{ProcessId, SessionId, Zxid};

    fn operation(call: u64, counter: u32, request: &str) -> Operation {
        Operation {
            line: 2 * call,
            answer_line: 2 * call + 1,
            call: Some(call),
            process: ProcessId(2),
            session: SessionId(7),
            zxid: Some(Zxid::new(1, counter)),
            asked: request.to_string(),
            answered: None,
        }
    }

    fn conflict(sentence: &str) -> Conflict {
        Conflict {
            check: "linearizable-writes".to_string(),
            sentence: sentence.to_string(),
            parts: vec![
                operation(4, 9, "{ get = \"/a\" }"),
                operation(5, 8, "{ delete = \"/a\" }"),
            ],
            culprit: None,
            differences: Vec::new(),
            prefix: 0,
        }
    }

    #[test]
    fn messages_refer_to_operations_by_number() {
        let references = [(0..6, 1), (18..24, 0)].map(|(span, part)| Reference { span, part });
        let sentence = SentenceParts {
            references: references.into(),
            ..SentenceParts::default()
        };
        assert_eq!(
            describe_conflict(&conflict("call 5 came after call 4"), &sentence),
            "operation (2) came after operation (1)"
        );
    }

    #[test]
    fn a_wrong_response_is_shown_with_the_expected_one_and_its_predecessors() {
        let mut conflict = conflict("any wording");
        let sentence = SentenceParts {
            caveat: ", in any log".to_string(),
            ..SentenceParts::default()
        };
        conflict.culprit = Some(0);
        conflict.differences = vec![(
            "answer".to_string(),
            "\"x\"".to_string(),
            "NoNode".to_string(),
        )];
        assert_eq!(
            describe_conflict(&conflict, &sentence),
            "after (2), operation (1) received an impossible response, in any log: \"x\", \
             expected NoNode"
        );
    }
}
