//! Reads and writes the application properties of a `[[program]]`: its expectations (`expect`), the
//! model for its history (`history`), and the options of its claims. The simulator validates the
//! values.

use super::reader::{FormatError, Table, Value};
use super::{duration_text, quoted};
use zabsim_simulator::spec::{
    ClaimOptions, Expectation, HistorySpec, HostOptions, Poll, PollSource, ViewedPart,
};

/// The default of an expectation's `within`, in microseconds.
const DEFAULT_WITHIN_US: u64 = 20_000_000;

fn read_flag(table: &Table<'_>, key: &'static str) -> Result<bool, FormatError> {
    table.get(key).map_or(Ok(false), |value| value.bool())
}

fn read_duration_us(table: &Table<'_>, key: &'static str) -> Result<Option<u64>, FormatError> {
    table.optional(key, Value::duration_us)
}

fn read_count(table: &Table<'_>, key: &'static str, min: i64) -> Result<Option<u32>, FormatError> {
    table.optional(key, |value| value.int(min, 1_000_000))
}

/// Reads `expect` and `history`.
pub(super) fn read(program: &Table<'_>, host: &mut HostOptions) -> Result<(), FormatError> {
    if let Some(expect) = program.get("expect") {
        host.expectations = expect.one_or_more(read_expectation)?;
    }
    if let Some(history) = program.get("history") {
        let table = history.table("`history`")?;
        let mut spec = HistorySpec::new(table.require("model")?.str()?);
        (spec.initial, spec.permits) = (
            table.optional("initial", Value::string)?,
            read_count(&table, "permits", 1)?,
        );
        table.finish()?;
        host.history = Some(spec);
    }
    Ok(())
}

fn read_expectation(value: &Value<'_>) -> Result<Expectation, FormatError> {
    const KINDS: [&str; 5] = ["prints", "never_prints", "znode", "view", "submitted"];
    let table = value.table("[[program.expect]]")?;
    let given: Vec<_> = KINDS.into_iter().filter(|key| table.has(key)).collect();
    let [kind] = given[..] else {
        return Err(table.error(format!(
            "each expectation needs exactly one of these keys: {}",
            KINDS.join(", ")
        )));
    };
    let subject = table.require(kind)?.str()?.to_string();
    let within_us = || read_duration_us(&table, "within").map(|us| us.unwrap_or(DEFAULT_WITHIN_US));
    let expectation = match kind {
        "prints" => Expectation::Prints {
            pattern: subject,
            each: read_flag(&table, "each")?,
            every_us: read_duration_us(&table, "every")?,
        },
        "never_prints" => Expectation::NeverPrints(subject),
        "znode" => Expectation::Znode {
            path: subject,
            children: read_count(&table, "children", 0)?,
            within_us: within_us()?,
        },
        "view" => {
            let (path, of) = match (
                table.optional("data_of", Value::string)?,
                table.optional("children_of", Value::string)?,
            ) {
                (Some(path), None) => (path, ViewedPart::Data),
                (None, Some(path)) => (path, ViewedPart::Children),
                _ => return Err(table.error("`view` needs either `data_of` or `children_of`")),
            };
            Expectation::View {
                pattern: subject,
                path,
                of,
                within_us: within_us()?,
            }
        }
        _ => Expectation::Items {
            submitted: subject,
            processed: table.require("processed")?.str()?.to_string(),
            processed_by: table.optional("processed_by", Value::string)?,
            exactly_once: read_flag(&table, "exactly_once")?,
            within_us: within_us()?,
        },
    };
    table.finish()?;
    Ok(expectation)
}

/// Reads the keys that make a claim counted, shared, reentrant, fenced or polled.
pub(super) fn read_claim_options(claim: &Table<'_>) -> Result<ClaimOptions, FormatError> {
    let mut options = ClaimOptions::default();
    options.holders = read_count(claim, "holders", 1)?;
    options.shared = read_flag(claim, "shared")?;
    options.reentrant = read_flag(claim, "reentrant")?;
    options.fencing = read_flag(claim, "fencing")?;
    options.framework = read_flag(claim, "framework")?;
    options.poll = claim.optional("poll", read_poll)?;
    Ok(options)
}

/// Reads `poll`: the command (`run`) or URL (`http`) to query, and the interval (`every`).
fn read_poll(value: &Value<'_>) -> Result<Poll, FormatError> {
    let table = value.table("`poll`")?;
    let (run, http, every_us) = (
        table.get("run"),
        table.optional("http", Value::string)?,
        read_duration_us(&table, "every")?,
    );
    table.finish()?;
    let mut poll = Poll::new(match (run, http) {
        (Some(run), None) => {
            let arguments = run
                .list()?
                .into_iter()
                .map(|word| word.str().map(String::from));
            PollSource::Command(arguments.collect::<Result<_, _>>()?)
        }
        (None, Some(url)) => PollSource::Http(url),
        _ => return Err(value.error("`poll` needs either `run` or `http`")),
    });
    poll.every_us = every_us.unwrap_or(poll.every_us);
    Ok(poll)
}

/// A builder for the `key = value` pairs of an inline table. Each method appends one pair, unless
/// the value is `None` or false.
#[derive(Default)]
struct Pairs(Vec<String>);

impl Pairs {
    /// Appends `value` without quotes.
    fn raw(mut self, key: &str, value: Option<impl std::fmt::Display>) -> Pairs {
        self.0.extend(value.map(|value| format!("{key} = {value}")));
        self
    }

    fn text<'a>(self, key: &str, value: impl Into<Option<&'a String>>) -> Pairs {
        self.raw(key, value.into().map(|value| quoted(value)))
    }

    fn flag(self, key: &str, is_set: bool) -> Pairs {
        self.raw(key, is_set.then_some(true))
    }

    fn time(self, key: &str, us: Option<u64>) -> Pairs {
        self.text(key, &us.map(duration_text))
    }

    /// Formats the pairs as an inline table.
    fn table(self) -> String {
        format!("{{ {} }}", self.0.join(", "))
    }
}

pub(super) fn write_history(spec: &HistorySpec) -> String {
    Pairs::default()
        .text("model", &spec.model)
        .text("initial", &spec.initial)
        .raw("permits", spec.permits)
        .table()
}

/// Formats the value of `expect`, or returns `None` if there are no expectations.
pub(super) fn write_expectations(all: &[Expectation]) -> Option<String> {
    let tables: Vec<String> = all.iter().map(write_expectation).collect();
    (!all.is_empty()).then(|| format!("[\n    {},\n]", tables.join(",\n    ")))
}

fn write_expectation(expectation: &Expectation) -> String {
    let pairs = Pairs::default();
    let pairs = match expectation {
        Expectation::Prints {
            pattern,
            each,
            every_us,
        } => {
            return pairs
                .text("prints", pattern)
                .flag("each", *each)
                .time("every", *every_us)
                .table();
        }
        Expectation::NeverPrints(pattern) => pairs.text("never_prints", pattern),
        Expectation::Znode { path, children, .. } => {
            pairs.text("znode", path).raw("children", *children)
        }
        Expectation::View {
            pattern, path, of, ..
        } => {
            let key = if *of == ViewedPart::Data {
                "data_of"
            } else {
                "children_of"
            };
            pairs.text("view", pattern).text(key, path)
        }
        Expectation::Items {
            submitted,
            processed,
            processed_by,
            exactly_once,
            ..
        } => pairs
            .text("submitted", submitted)
            .text("processed", processed)
            .text("processed_by", processed_by)
            .flag("exactly_once", *exactly_once),
        other => unreachable!("{other:?} has no scenario syntax"),
    };
    pairs.time("within", expectation.deadline_us()).table()
}

/// Formats the `key = value` pairs of the options that are set.
pub(super) fn write_claim_options(options: &ClaimOptions) -> Vec<String> {
    let poll = options.poll.as_ref().map(|poll| {
        let arguments: Vec<String> = poll.command().iter().map(|word| quoted(word)).collect();
        let source = match &poll.source {
            PollSource::Http(url) => Pairs::default().text("http", url),
            _ => Pairs::default().raw("run", Some(format!("[{}]", arguments.join(", ")))),
        };
        source.time("every", Some(poll.every_us)).table()
    });
    let pairs = Pairs::default()
        .raw("holders", options.holders)
        .flag("shared", options.shared)
        .flag("reentrant", options.reentrant)
        .flag("fencing", options.fencing)
        .flag("framework", options.framework);
    pairs.raw("poll", poll).0
}
