//! Reads and checks histories of objects other than znodes, such as registers, queues and locks,
//! for `zabsim check`.

mod render;

use super::super::Output;
use super::super::input::Input;
use super::model::{self, Model};
use super::{Arguments, Checked, Progress, at, hints, html, now};
use serde_json::Value;
use std::collections::BTreeMap;
use zabsim_model::intake::bind::Object;
use zabsim_model::intake::calls::Calls;
use zabsim_model::intake::edn::Reader;
use zabsim_model::intake::entries::{EXAMPLE, Entries, Entry, Format};
use zabsim_model::intake::leftovers::left_behind;
use zabsim_model::intake::source::Source;
use zabsim_model::intake::verdict::Verdict;
use zabsim_model::intake::{InputError, Pairs, part_keys};
use zabsim_model::linear::Effort;
use zabsim_types::text::short;
use zabsim_types::{Error, error, run};

/// A parsed history.
struct History {
    /// The paths as the user passed them.
    file: String,
    /// The name to use in messages.
    name: String,
    format: Format,
    /// Whether the format has an end marker, such as a closing bracket, so that truncation would be
    /// detected.
    marks_end: bool,
    model: Model,
    /// The object whose operations and keys `model` uses.
    object: Object,
    /// Why this model was selected.
    model_reason: &'static str,
    calls: Calls,
    /// The numbers of operations that succeeded, failed and have an unknown outcome.
    counts: [usize; 3],
}

/// The files of one history.
pub(super) type Inputs = Vec<Input>;

/// Checks one history and prints the result. If `model` is `None`, infers it from the operations.
pub(super) fn check(
    inputs: Inputs,
    arguments: &Arguments,
    model: Option<Model>,
    initial: Option<&Value>,
    output: &mut Output<'_>,
) -> Result<Checked, Error> {
    let start = now();
    let name = inputs.first().map_or(String::new(), Input::name);
    if arguments.without_log {
        return Err(
            error!("{name}: --without-log applies only to ZooKeeper histories")
                .hint("omit it for this file"),
        );
    }
    let mut history = read(inputs, model, output)?;
    history.calls.initial = initial.cloned();
    let translated = history
        .model
        .translate(&history.calls, initial)
        .map_err(at(&history.name))?;
    let never_dequeued = left_behind(&history.calls, history.object).map_err(at(&history.name))?;
    if !arguments.json {
        output.print(&history.summary());
    }
    let effort = arguments.effort.map_or_else(Effort::default, Effort);
    let found = translated.decide(&history.calls, effort);
    let hint = match &found {
        Verdict::Illegal(reason) => hints::alternative(
            &history.calls,
            history.model,
            model.is_none(),
            reason,
            effort,
        ),
        _ => None,
    };
    let is_legal = matches!(found, Verdict::Legal { .. });
    let doubt = is_legal
        .then(|| hints::doubt(&history.calls, history.object))
        .flatten();
    // A linearizable history can still have lost elements, or verify nothing.
    let (verdict, objection) = match doubt {
        _ if is_legal && !never_dequeued.is_empty() => (
            run::Verdict::Fail,
            Some(history.format_never_dequeued(&never_dequeued)),
        ),
        Some(doubt) => (run::Verdict::Undecided, Some(hints::undecided(doubt))),
        None => (run_verdict(&found), None),
    };
    let assumption = hints::assumption(&history.calls, history.object);
    let note = (assumption.as_ref()).map_or(String::new(), |text| format!("  note: {text}\n"));
    let wall_ms = start.elapsed().as_secs_f64() * 1_000.0;
    if !arguments.json {
        output.print(&format!(
            "{} ({wall_ms:.1} ms)\n{}{}",
            objection.as_ref().map_or_else(
                || history.format_verdict(&found),
                |text| format!("  {text}")
            ),
            hint.as_ref()
                .map_or(String::new(), |hint| format!("  hint: {hint}\n")),
            note
        ));
    }
    let mut json = history.as_json(&found, wall_ms);
    json["verdict"] = verdict.word().into();
    if !never_dequeued.is_empty() {
        json["never_dequeued"] = never_dequeued
            .iter()
            .map(|left| history.never_dequeued_json(left))
            .collect();
    }
    if let Some(hint) = &hint {
        json["hint"] = hint.as_str().into();
    }
    if let Some(doubt) = doubt {
        json["warning"] = doubt.into();
    }
    if let Some(assumption) = &assumption {
        json["assumption"] = assumption.as_str().into();
    }
    if let Some(permits) = history.model.permits() {
        json["permits"] = permits.into();
    }
    let page = arguments.html.as_ref().map(|_| {
        let part = match &found {
            // Omit the label, because the diagram already shows which registers are involved.
            _ if history.object == Object::MultiRegister => "",
            Verdict::Legal { .. } => "",
            Verdict::Illegal(reason) => &reason.part,
            Verdict::Unknown { part, .. } => part,
        };
        html::render_object_report(
            &history.name,
            &history.summary(),
            &history.calls,
            (&found, objection.as_deref().map(|text| (verdict, text))),
            &history.part_label(part),
            hint.into_iter().chain(assumption).collect(),
        )
    });
    Ok(Checked {
        verdict,
        json,
        page,
    })
}

/// Converts to the verdict type that all commands share.
fn run_verdict(verdict: &Verdict) -> run::Verdict {
    match verdict {
        Verdict::Legal { .. } => run::Verdict::Pass,
        Verdict::Illegal(_) => run::Verdict::Fail,
        Verdict::Unknown { .. } => run::Verdict::Undecided,
    }
}

/// Parses the files, merges them by time if there are several, and selects the model.
fn read(inputs: Inputs, model: Option<Model>, output: &mut Output<'_>) -> Result<History, Error> {
    let files: Vec<String> = inputs.iter().map(Input::name).collect();
    let paths = inputs.iter().map(|input| input.file().to_string_lossy());
    let file = paths.collect::<Vec<_>>().join(", ");
    let name = files.join(", ");
    let (mut calls, mut pairs) = (Calls::default(), Pairs::new(model.map(Model::object)));
    let (mut format, mut marks_end) = (Format::Edn, true);
    // The entries of all files, each with a sort time and its file's index. An entry's sort time is
    // the highest time in its file so far, so sorting preserves the order within each file.
    let mut timed: Vec<(i64, usize, Entry)> = Vec::new();
    let is_single_file = inputs.len() == 1;
    for (file_index, input) in inputs.into_iter().enumerate() {
        let file = &files[file_index];
        let input_error = |input_error: InputError, has_entries: bool| match has_entries {
            true => input_error.in_file(file),
            false => input_error.in_file(file).hint(example_hint()),
        };
        let file_start = first_line(&input);
        let mut source = Source::new(input.into_read()).map_err(at(file))?;
        let mut entries = Entries::new(&mut source).map_err(|reason| input_error(reason, false))?;
        let mut progress = Progress::new(file, output);
        let (mut has_entries, mut latest) = (false, i64::MIN);
        if !is_single_file {
            calls.begin_file(file);
        }
        while let Some(entry) = entries
            .read_next()
            .map_err(|reason| input_error(reason, has_entries))?
        {
            has_entries = true;
            progress.read(entries.read());
            if is_single_file || entry.whole.is_some() {
                pairs.push(&mut calls, entry).map_err(at(file))?;
                if is_single_file {
                    let pushed =
                        pairs.push_all(&mut calls, &mut entries, &mut |bytes| progress.read(bytes));
                    pushed.map_err(at(file))?;
                    break;
                }
                continue;
            }
            let Some(time) = entry.time else {
                return Err(error!("{file}:{}: the entry has no `time`", entry.line)
                    .hint("--together merges files by time, so every entry needs one"));
            };
            latest = latest.max(time);
            timed.push((latest, file_index, entry));
        }
        progress.done();
        format = entries.format();
        marks_end &= entries.marks_end();
        if !has_entries {
            return Err(error!(
                "{file}: unrecognized history format; expected EDN, JSON, a Jepsen log, or CSV \
                 with a header such as `process,type,f,value`. The file begins with \
                 `{file_start}`"
            )
            .hint(example_hint()));
        }
    }
    timed.sort_by_key(|(time, ..)| *time);
    let mut last = None;
    for (_, file_index, entry) in timed {
        if last.replace(file_index) != Some(file_index) {
            calls.begin_file(&files[file_index]);
        }
        pairs
            .push(&mut calls, entry)
            .map_err(at(&files[file_index]))?;
    }
    pairs.finish(&mut calls).map_err(at(&name))?;
    if model.is_none_or(|model| model.object() == Object::MultiRegister) {
        calls.name_transactions();
    }
    if calls.calls.is_empty()
        && let Some((line, process)) = &calls.first_stranger
    {
        return Err(error!(
            "{name}: no client operations found ({}, {} other entries); the process on line \
             {line} is {process}",
            format.name(),
            calls.notes
        )
        .hint("identify clients by non-negative integers, because other processes are ignored"));
    }
    let (object, reason) = match model {
        // The history has only non-client entries, such as those of Jepsen's fault injector.
        None if calls.calls.is_empty() => (
            Object::Register,
            "the default, because there are no client operations",
        ),
        Some(model) => (model.object(), "selected with --model"),
        None => match Object::guess_with_reason(&calls) {
            Some(found) => found,
            None => return Err(no_matching_model_error(&calls).within(&name)),
        },
    };
    part_keys(&mut calls, object).map_err(at(&name))?;
    Ok(History {
        file,
        name,
        format,
        marks_end,
        model: model.unwrap_or(Model::Object(object)),
        object,
        model_reason: reason,
        counts: calls.counts(),
        calls,
    })
}

/// The first non-blank line, shortened for an error message.
fn first_line(input: &Input) -> String {
    let line = Source::new(input.head()).and_then(|mut source| {
        source.skip_while(|byte| byte.is_ascii_whitespace())?;
        source.take_line()
    });
    short(line.ok().flatten().unwrap_or_default(), 60)
}

/// A hint with a sample history.
fn example_hint() -> String {
    let lines = EXAMPLE.replace('\n', "\n  ");
    format!("a history looks like this (see `zabsim check --help` for other formats):\n  {lines}")
}

/// Parses the value of `--initial` as JSON or EDN.
pub(super) fn parse_initial(text: &str) -> Result<Value, Error> {
    // Try JSON first, because EDN would read `{"x":0}` as a map to the keyword `:0`.
    if let Ok(value) = serde_json::from_str(text) {
        return Ok(value);
    }
    let read = || {
        let mut source = Source::new(text.as_bytes())?;
        let mut reader = Reader::new(&mut source, false);
        let value = reader.value()?;
        Ok((value, reader.skip()?))
    };
    match read() {
        Ok((Some(value), None)) => Ok(value),
        Ok(_) => Err(error!(
            "invalid value `{text}` for --initial: expected exactly one EDN or JSON value"
        )),
        Err::<_, zabsim_model::intake::InputError>(input_error) => Err(error!(
            "invalid value `{text}` for --initial: {}",
            input_error.what
        )),
    }
}

/// Returns the error for a history whose operations fit no single model.
fn no_matching_model_error(calls: &Calls) -> Error {
    // Each operation name with the line of its first invocation.
    let mut found: BTreeMap<&str, u64> = BTreeMap::new();
    for call in &calls.calls {
        found.entry(&call.f).or_insert(call.line);
    }
    let found: Vec<String> = found
        .iter()
        .map(|(f, line)| format!("{f} (line {line})"))
        .collect();
    error!(
        "no model supports all of the operations {}",
        found.join(", ")
    )
    .hint(format!(
        "use the operations of one model:\n{}",
        model::table("  --model ")
    ))
}
