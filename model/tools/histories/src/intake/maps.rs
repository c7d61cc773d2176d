//! Converts EDN maps and JSON objects into entries, accepting the field names of many test tools.
//!
//! An operation is usually two entries: an invocation and a completion. Porcupine and etcd's
//! robustness tests instead write one entry with a start and an end time.

use super::calls::steps;
use super::entry::{Entry, Kind, Whole, brief};
use super::error::InputError;
use super::fields::{
    CALL, END, ERROR, ETCD, INPUT, KIND, OPERATION, OUTPUT, PROCESS, RETURNED, SUCCESS, VALUE,
    operation,
};
use super::json::integer;
use super::required_fields::{self, PresentFields};
use super::status;
use serde_json::{Map, Number, Value};
use zabsim_collections::CompactCollect;
use zabsim_types::error;

/// The fields of an entry, with their names in lower case.
struct Fields(Map<String, Value>);

impl Fields {
    fn new(map: Map<String, Value>) -> Fields {
        let is_lower = |name: &String| !name.bytes().any(|byte| byte.is_ascii_uppercase());
        Fields(match map.keys().all(is_lower) {
            true => map,
            false => (map.into_iter())
                .map(|(name, value)| (name.to_ascii_lowercase(), value))
                .compact_collect(),
        })
    }

    /// Removes and returns the first non-null field among `names`.
    fn take(&mut self, names: &[&str]) -> Option<Value> {
        let mut values = names.iter().filter_map(|name| self.0.remove(*name));
        values.find(|value| !value.is_null())
    }

    /// Whether any field among `names` is present, even with a null value.
    fn has(&self, names: &[&str]) -> bool {
        names.iter().any(|name| self.0.contains_key(*name))
    }

    /// Which of `ret` and `return` hold a result in this entry. An entry with a start time may use
    /// `return` for its end time instead.
    fn return_fields(&self) -> &'static [&'static str] {
        let is_other_end = |name: &&str| *name != "return" && self.0.contains_key(*name);
        match self.has(CALL) {
            true if END.iter().any(is_other_end) => RETURNED,
            true if self.has(END) => &["ret"],
            true => &[],
            false => RETURNED,
        }
    }

    /// Which of the required fields are present.
    fn present_fields(&self) -> PresentFields {
        let is_single_entry = self.has(CALL);
        let has_result = self.has(VALUE) || self.has(OUTPUT) || self.has(self.return_fields());
        let mut has = PresentFields {
            argument: self.has(VALUE) || self.has(INPUT) || !is_single_entry && has_result,
            result: has_result || !is_single_entry && self.has(INPUT),
            end: !is_single_entry || self.has(END),
            names: Vec::new(),
        };
        if !(has.argument && has.result && has.end) {
            has.names = self.0.keys().cloned().collect();
        }
        has
    }

    /// Takes the argument of an invocation or the result of a completion.
    fn take_value(&mut self, kind: Kind, f: &str) -> Option<Value> {
        let is_invocation = kind == Kind::Invoke;
        // The result of an update, such as `"result": "OK"`, matters only if it reports a
        // rejection.
        if !is_invocation && !required_fields::returns_value(f) {
            let result = self.take(OUTPUT).or_else(|| self.take(RETURNED));
            let rejection = result.filter(|result| status::is_rejection(f, result));
            return rejection.or_else(|| self.take(VALUE));
        }
        if is_invocation && self.has(VALUE) {
            return self.take(VALUE);
        }
        let (has_input, result_fields) = (self.has(INPUT), [VALUE, OUTPUT, RETURNED]);
        let has_result = result_fields.iter().any(|names| self.has(names));
        match is_invocation && has_input || !has_result {
            true => self.take(INPUT),
            false => result_fields.iter().find_map(|names| self.take(names)),
        }
    }

    /// Whether the argument or result is a list of micro-operations, alone or paired with a key.
    /// This identifies a transaction in the histories of Elle (Jepsen's transaction checker), which
    /// may omit `:f :txn`.
    fn has_transaction(&self) -> bool {
        let names = [VALUE, INPUT, OUTPUT].into_iter().flatten();
        names.filter_map(|name| self.0.get(*name)).any(|value| {
            steps::is_step_list(value)
                || matches!(
                    value.as_array().map(Vec::as_slice),
                    Some([_, txn]) if steps::is_step_list(txn)
                )
        })
    }

    /// Removes fields such as `ok` and `status`, and returns the outcome that they report, or
    /// `None` if they report none. If `is_strict` is set, an unrecognized value is an error,
    /// because it might mean failure.
    fn take_outcome(&mut self, is_strict: bool, line: u64) -> Result<Option<Kind>, InputError> {
        let mut outcome = None;
        for name in KIND.iter().chain(SUCCESS) {
            let Some(value) = self.take(&[name]).filter(|value| value != "") else {
                continue;
            };
            let is_flag = SUCCESS.contains(name);
            let reported = match is_flag {
                true => status::outcome_of_flag(&value),
                false => status::outcome_of_status(&value),
            };
            let reported = match (reported, self.error()) {
                // The error decides the outcome. For example, `"ok": false` after a timeout does
                // not mean that the operation had no effect.
                (Some(Kind::Fail), Some(error)) if is_flag || value == false => {
                    status::outcome_of_error(error)
                }
                (Some(kind), _) => kind,
                // Some recorders put the operation's name in `type`.
                (None, _) if *name == "type" || !is_strict => continue,
                (None, _) => {
                    let what = error!("unrecognized `{name}`: {}", brief(&value))
                        .hint("use ok, fail (no effect) or info (unknown outcome)");
                    return Err(InputError::new(line, what));
                }
            };
            if outcome.is_none_or(|kind| kind == Kind::Ok) {
                outcome = Some(reported);
            }
        }
        Ok(outcome)
    }

    /// The error that the entry reports. An empty string and `false` mean that there is none.
    fn error(&self) -> Option<&Value> {
        let mut errors = ERROR.iter().filter_map(|name| self.0.get(*name));
        errors.find(|error| !error.is_null() && *error != "" && **error != false)
    }

    /// Removes the colon from keywords that kept it when EDN was converted to JSON, as in
    /// `":invoke"`.
    fn drop_colons(&mut self) {
        let is_keyword = |name: &&str| self.0.get(*name).is_some_and(has_colon);
        if self.0.keys().any(|name| name.starts_with(':'))
            || KIND.iter().chain(OPERATION).any(is_keyword)
        {
            self.0 = (std::mem::take(&mut self.0).into_iter())
                .map(|(name, value)| (without_colon(name), without_colons(value)))
                .compact_collect();
        }
    }
}

fn has_colon(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.starts_with(':'))
}

fn without_colon(text: String) -> String {
    match text.strip_prefix(':') {
        Some(name) if !name.is_empty() => name.to_owned(),
        _ => text,
    }
}

/// Strips the leading colon from every string and map key in `value`, recursively.
fn without_colons(value: Value) -> Value {
    match value {
        Value::String(text) => Value::String(without_colon(text)),
        Value::Array(items) => items.into_iter().map(without_colons).collect(),
        Value::Object(map) => Value::Object(
            (map.into_iter())
                .map(|(name, value)| (without_colon(name), without_colons(value)))
                .compact_collect(),
        ),
        other => other,
    }
}

/// Converts a map or vector into an entry, and reports which fields it had.
pub(super) fn entry(value: Value, line: u64) -> Result<(Entry, PresentFields), InputError> {
    let mut fields = match value {
        Value::Object(map) => Fields::new(map),
        Value::Array(items) if (3..=5).contains(&items.len()) => fields_from_vector(items),
        value => {
            let what = format!("invalid entry `{}`; expected a map", brief(&value));
            return Err(InputError::new(line, what));
        }
    };
    fields.drop_colons();
    let has = fields.present_fields();
    entry_from_fields(fields, line).map(|entry| (entry, has))
}

/// Builds the entry on `line`. Fails if the process, or the type or operation name that a client
/// entry needs, is missing or invalid.
fn entry_from_fields(mut fields: Fields, line: u64) -> Result<Entry, InputError> {
    let Some(process) = fields.take(PROCESS) else {
        let found = brief(&Value::Object(fields.0));
        let mut what = format!("the entry has no `process`: {found}");
        if found.contains("\"time_ns\"") || found.contains("\"time_us\"") {
            what.push_str(
                "\nhint: a ZooKeeper history must have one JSON object per line and no other text",
            );
        }
        return Err(InputError::new(line, what));
    };
    let process = integer(&process).map_or(process, Value::from);
    // Only client entries are validated, because a nemesis may use any type.
    let is_non_client = process.as_i64().is_none_or(|number| number < 0);
    let kind = match fields.0.get("type").and_then(Value::as_str) {
        Some(name) => Kind::by_name(name),
        None => None,
    };
    if fields.has(CALL) && kind != Some(Kind::Invoke) && !is_non_client {
        return single_entry_operation(fields, process, line);
    }
    let found = fields.take(&["type"]);
    let kind = match kind {
        Some(kind) => kind,
        None if is_non_client => Kind::Info,
        None => {
            let found = match found {
                None => "nothing".to_owned(),
                Some(Value::String(found)) => format!("`{found}`"),
                Some(other) => format!("`{}`", brief(&other)),
            };
            return Err(InputError::new(
                line,
                format!("invalid `type`: expected invoke, ok, fail or info, found {found}"),
            ));
        }
    };
    let kind = match kind {
        Kind::Ok => fields.take_outcome(false, line)?.unwrap_or(kind),
        _ => kind,
    };
    let f = match fields.take(OPERATION) {
        Some(Value::String(f)) => operation(&f),
        Some(other) => brief(&other),
        None if is_non_client || matches!(kind, Kind::Info | Kind::Fail) => String::new(),
        None if fields.has_transaction() => "txn".to_owned(),
        None => {
            return Err(InputError::new(line, "the entry has no operation name `f`"));
        }
    };
    let value = fields.take_value(kind, &f).unwrap_or(Value::Null);
    Ok(Entry {
        line,
        process,
        kind,
        f,
        key: fields.take(&["key"]),
        error: fields.take(ERROR),
        index: fields.take(&["index"]).as_ref().and_then(integer),
        time: fields.take(&["time"]).as_ref().and_then(integer),
        value,
        whole: None,
    })
}

/// Names the elements of a positional entry such as `[0 :invoke :write 3]`.
fn fields_from_vector(items: Vec<Value>) -> Fields {
    let names = ["process", "type", "f", "value", "error"];
    let named = names.iter().map(|name| (*name).to_owned()).zip(items);
    Fields(named.compact_collect())
}

/// Converts an operation that is recorded as a single entry.
fn single_entry_operation(
    mut fields: Fields,
    process: Value,
    line: u64,
) -> Result<Entry, InputError> {
    let time = |value: Option<Value>, what: &str| match value {
        None => Ok(None),
        Some(value) => match parse_time(&value) {
            Some(at) => Ok(Some(at)),
            None => {
                let what = format!("invalid {what} time `{}`; expected a number", brief(&value));
                Err(InputError::new(line, what))
            }
        },
    };
    let names = fields.return_fields();
    let returned = fields.take(names);
    let call = time(fields.take(CALL), "start")?;
    let end = time(fields.take(END), "end")?;
    let Some(call) = call else {
        return Err(InputError::new(line, "the operation has no start time"));
    };
    if end.is_some_and(|end| end < call) {
        return Err(InputError::new(line, "an operation ends before it starts"));
    }
    let error = fields.error().cloned();
    let is_transaction = fields.has_transaction();
    // A recognized `type` determines the outcome. Other fields can override the outcome only if the
    // type is `ok`.
    let has_type = (fields.0.get("type").and_then(status::outcome_of_status)).is_some();
    let reported_outcome = fields.take_outcome(!has_type && end.is_some(), line)?;
    let input = fields.take(INPUT);
    let mut output = fields.take(OUTPUT).or(returned);
    let mut entry = Entry {
        line,
        process,
        kind: Kind::Ok,
        f: String::new(),
        key: fields.take(&["key"]),
        value: Value::Null,
        error,
        index: None,
        time: None,
        whole: None,
    };
    // Read the outcome from the output now, because the code below replaces a missing output with
    // the argument.
    let outcome_in_output = output.as_ref().and_then(status::outcome_of_result_map);
    let mut f = fields.take(OPERATION);
    match input {
        Some(Value::Object(input)) if is_etcd(&input) => {
            let error_text = output.as_ref().and_then(|output| output.get("Error"));
            let error_text = error_text.and_then(Value::as_str).unwrap_or_default();
            entry.error = (!error_text.is_empty()).then(|| error_text.into());
            f = Some(ETCD.into());
            entry.value = Value::Object(input);
        }
        Some(Value::Object(input)) => {
            let mut input = Fields::new(input);
            f = f.or(input.take(OPERATION)).or(input.take(&["type"]));
            entry.key = entry.key.or(input.take(&["key"]));
            entry.value = (input.take(VALUE)).unwrap_or_else(|| match input.0.is_empty() {
                true => Value::Null,
                false => Value::Object(input.0),
            });
        }
        Some(input) => entry.value = input,
        None => {
            // As in Jepsen's completions, one value serves as both argument and result.
            entry.value = fields.take(VALUE).unwrap_or(Value::Null);
            output = output.or_else(|| Some(entry.value.clone()));
        }
    }
    let Some(Value::String(f)) = f.or_else(|| is_transaction.then(|| "txn".into())) else {
        return Err(InputError::new(line, "the entry has no operation name `f`"));
    };
    entry.f = operation(&f);
    entry.kind = match reported_outcome {
        _ if end.is_none() => Kind::Info,
        Some(kind) => kind,
        None => entry
            .error
            .as_ref()
            .map_or(Kind::Ok, status::outcome_of_error),
    };
    // A read may return stored data that has an `ok` field. The `ok` in a read's output therefore
    // counts as the outcome only if the output also has a `value` field.
    let is_wrapper =
        |output: &Value| !required_fields::returns_value(&entry.f) || output.get("value").is_some();
    if entry.kind == Kind::Ok && entry.f != ETCD && output.as_ref().is_some_and(is_wrapper) {
        entry.kind = outcome_in_output.unwrap_or(Kind::Ok);
    }
    let result = match output {
        Some(Value::Object(mut output)) if entry.f != ETCD && output.contains_key("value") => {
            output.remove("value").unwrap_or(Value::Null)
        }
        other => other.unwrap_or(Value::Null),
    };
    entry.whole = Some(Whole { call, end, result });
    Ok(entry)
}

/// Whether `input` is a request of etcd's robustness tests.
fn is_etcd(input: &Map<String, Value>) -> bool {
    let kinds = ["Txn", "Range", "LeaseGrant", "LeaseRevoke", "Defragment"];
    input.contains_key("Type") && kinds.iter().any(|kind| input.contains_key(*kind))
}

/// Converts a time to billionths of its unit, so that fractional seconds keep nanosecond precision.
fn parse_time(value: &Value) -> Option<i128> {
    /// The number of billionths in one unit.
    const UNIT: i128 = 1_000_000_000;
    let of_number = |number: &Number| match number.as_i64() {
        Some(whole) => Some(i128::from(whole) * UNIT),
        None => number.as_f64().map(|number| {
            // Parse the float's decimal form instead of multiplying the float. The float nearest to
            // `1.79523E+18` does not end in zeros, and those zeros are how rounded times are
            // detected.
            let whole = (number.fract() == 0.0).then(|| number.to_string().parse::<i128>().ok());
            let whole = whole.flatten().and_then(|whole| whole.checked_mul(UNIT));
            whole.unwrap_or((number * UNIT as f64) as i128)
        }),
    };
    match value {
        Value::Number(number) => of_number(number),
        Value::String(text) => match integer(value) {
            Some(whole) => Some(i128::from(whole) * UNIT),
            None => of_number(&Number::from_f64(text.trim().parse().ok()?)?),
        },
        _ => None,
    }
}
