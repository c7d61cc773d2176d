//! Reads CSV histories, as spreadsheets and data frames export them.
//!
//! The header names the columns in any order. It needs a process, an operation, and either an entry
//! type or a start time. Without a header, the columns are those of Jepsen's `history.txt`.

use super::csv::{Cell, Parser};
use super::entry::{Entry, Format, Kind};
use super::error::InputError;
use super::fields::{
    CALL, END, ERROR, INPUT, OPERATION, OUTPUT, PROCESS, RETURNED, SUCCESS, VALUE, operation,
};
use super::required_fields::{self, PresentFields};
use super::source::Source;
use super::thousands::Spellings;
use super::{cell_values, maps, status};
use serde_json::{Map, Value};

/// The candidate separators, in the order in which header detection tries them.
const SEPARATORS: [u8; 4] = *b",;\t|";

/// Columns that hold an operation's argument or result.
const DATA: &[&[&str]] = &[VALUE, INPUT, OUTPUT, RETURNED];

/// Additional names for the process column.
const PROCESS_COLUMNS: &[&str] = &["pid", "process_id", "processid", "thread", "worker"];
/// Columns that may hold the entry type (invoke, ok, fail or info).
const TYPE_COLUMNS: &[&str] = &[
    "type", "kind", "event", "status", "state", "phase", "outcome",
];
/// Columns that may hold the operation's name. A column such as `type` is also in `TYPE_COLUMNS`,
/// and the cell's content then decides its meaning.
const OPERATION_COLUMNS: &[&str] = &[
    "f",
    "op",
    "operation",
    "function",
    "action",
    "command",
    "type",
    "kind",
    "event",
];

/// The header of a table, and the state for reading its rows.
#[derive(Debug)]
pub(super) struct Header {
    parser: Parser,
    /// The column names in lower case, with underscores for spaces.
    columns: Vec<String>,
    /// Whether the file has no header row and these are the columns of `history.txt`.
    is_implied: bool,
    /// How the file spells null inside quotes, or `None` if the spelling is not known yet. The
    /// spelling is learned from the argument of a read, because that argument is always null.
    null_marker: Option<String>,
    numbers: Spellings,
}

/// Whether any of the lists in `names` contains `name`.
fn is_one_of(names: &[&[&str]], name: &str) -> bool {
    names.iter().any(|names| names.contains(&name))
}

/// The text of a cell that holds a name, without the colon of an EDN keyword.
fn keyword_text(cell: &Cell) -> &str {
    cell.trimmed().trim_start_matches(':')
}

/// The separator of a line that starts like a row of `history.txt`, as in `0,:invoke,`. `None` for
/// any other line.
fn separator_before_keyword(line: &[u8]) -> Option<u8> {
    let at = line.iter().position(|byte| SEPARATORS.contains(byte))?;
    let (process, separator) = (&line[..at], line[at]);
    let kind = line[at + 1..].split(|byte| *byte == separator).next()?;
    let kind = std::str::from_utf8(kind).ok()?.trim().trim_matches('"');
    let is_entry = Kind::by_name(kind.strip_prefix(':')?).is_some();
    (is_entry && !process.trim_ascii().contains(&b' ')).then_some(separator)
}

/// The non-empty cells of a row, each with the name of its column.
struct Row<'r>(Vec<(&'r str, &'r Cell)>);

impl<'r> Row<'r> {
    /// The cells in the columns `names`, in the order of `names`.
    fn all(&self, names: &[&[&str]]) -> impl Iterator<Item = (&'r str, &'r Cell)> {
        let names = names.iter().copied().flatten();
        names.filter_map(|name| self.0.iter().find(|(column, _)| column == name).copied())
    }

    /// The cell in the first of the columns `names` that has content in this row.
    fn first(&self, names: &[&[&str]]) -> Option<&'r Cell> {
        self.all(names).next().map(|(_, cell)| cell)
    }
}

impl Header {
    /// Parses `line` as a header. Returns `None` if the line does not name the required columns.
    pub fn of(line: &[u8]) -> Option<Header> {
        let line = String::from_utf8_lossy(line);
        let parse_with = |separator: u8| {
            let mut parser = Parser::new(separator);
            let cells = parser.record(line.as_bytes(), 0, None).ok()?;
            let name = |cell| keyword_text(cell).to_lowercase().replace(' ', "_");
            let columns: Vec<String> = cells.iter().map(name).collect();
            let has = |names: &[&[&str]]| columns.iter().any(|name| is_one_of(names, name));
            // A name such as `type` can mean either the operation or the entry type, so require two
            // such columns. One is enough if there is a value column, because the value of a
            // transaction identifies its operation.
            let type_or_operation = columns
                .iter()
                .filter(|name| is_one_of(&[TYPE_COLUMNS, OPERATION, OPERATION_COLUMNS], name));
            let has_type = has(&[TYPE_COLUMNS]) && (type_or_operation.count() > 1 || has(&[VALUE]));
            let has_operation = has(&[OPERATION, OPERATION_COLUMNS]) || has(&[VALUE]);
            let is_header =
                has(&[PROCESS, PROCESS_COLUMNS]) && has_operation && (has_type || has(&[CALL]));
            is_header.then_some(Header {
                parser,
                columns,
                is_implied: false,
                null_marker: None,
                numbers: Spellings::default(),
            })
        };
        let present = |separator: &u8| line.as_bytes().contains(separator);
        SEPARATORS.into_iter().filter(present).find_map(parse_with)
    }

    /// Returns the columns of `history.txt` if `line` comes from a `history.txt` that a spreadsheet
    /// saved as CSV.
    pub fn implied_by(line: &[u8]) -> Option<Header> {
        let separator = separator_before_keyword(line)?;
        // A line with tabs and without CSV quoting is an unmodified `history.txt`, whose values are
        // EDN.
        let has_open_cell = || {
            let quotes = line.iter().filter(|byte| **byte == b'"').count();
            let value = line.split(|byte| *byte == b'\t').nth(3);
            quotes % 2 == 1 && value.is_some_and(|value| value.starts_with(b"\""))
        };
        let is_csv = separator != b'\t'
            || line.starts_with(b"\"")
            || has_open_cell() && !line.contains(&b'\\');
        is_csv.then(|| Header {
            parser: Parser::new(separator),
            columns: ["process", "type", "f", "value", "error"]
                .map(String::from)
                .into(),
            is_implied: true,
            null_marker: None,
            numbers: Spellings::default(),
        })
    }

    /// Whether the file has no header row. If so, unrelated lines may occur between the rows.
    pub fn is_implied(&self) -> bool {
        self.is_implied
    }

    /// Whether `line` is a header that starts with a separator, so that its first column has no
    /// name.
    pub fn is_indented(line: &str) -> bool {
        let line = line.as_bytes();
        line.first().is_some_and(|first| SEPARATORS.contains(first)) && Header::of(line).is_some()
    }

    /// Whether `line` starts a row of this table, as opposed to a line of `history.txt` or a log.
    pub fn is_row(&self, line: &[u8]) -> bool {
        let separator = self.parser.separator();
        let is_keyword_row = separator_before_keyword(line) == Some(separator);
        let has_edn_escape = || line.windows(2).any(|pair| pair == b"\\\"");
        match is_keyword_row {
            true => separator != b'\t' || !has_edn_escape(),
            false => !self.is_implied && line.contains(&separator),
        }
    }

    /// Reads the row whose first line is `first`, taking more lines from `rest` if a cell spans
    /// them. Returns the entry, the required fields that the row has, and the file format that the
    /// row indicates. Returns `None` if the row is empty.
    pub fn entry(
        &mut self,
        first: &[u8],
        line: u64,
        rest: &mut Source<'_>,
    ) -> Result<Option<(Entry, PresentFields, Format)>, InputError> {
        let mut cells = self.parser.record(first, line, Some(rest))?;
        if cells.iter().all(|cell| cell.trimmed().is_empty()) {
            return Ok(None);
        }
        self.join_split_lists(&mut cells);
        let named_cells = self.columns.iter().map(String::as_str).zip(&cells);
        let has_content = |(name, cell): &(&str, &Cell)| match *name {
            // Data frames write their row numbers in a column without a name.
            "" => false,
            // Keep a key that looks like a null marker, because `NA` is a valid key in a store.
            "key" => cell.is_quoted || !cell.text.is_empty(),
            name if is_one_of(DATA, name) => !cell_values::is_missing(cell),
            _ => !cell.trimmed().is_empty() && !cell_values::is_null_marker(cell.trimmed()),
        };
        let row = Row(named_cells.filter(has_content).collect());
        if self.parser.separator() != b',' {
            for (_, cell) in row.all(&[CALL, END]) {
                self.numbers.add_time(cell.trimmed(), line)?;
            }
        }
        if self.parser.separator() == b';' {
            for (_, cell) in row
                .all(&[VALUE, INPUT, OUTPUT])
                .filter(|(_, cell)| !cell.is_quoted)
            {
                self.numbers.add(&cell.text, line)?;
            }
        }
        let typed = (row.all(&[TYPE_COLUMNS])).find_map(|(column, cell)| {
            Kind::by_name(keyword_text(cell)).map(|kind| (column, cell, kind))
        });
        let kind = typed.map(|(.., kind)| kind);
        let is_not_type_column =
            |(column, _): &(&str, &Cell)| typed.is_none_or(|typed| typed.0 != *column);
        let operation_column = row
            .all(&[OPERATION, OPERATION_COLUMNS])
            .find(is_not_type_column);
        let f = operation_column.map(|(_, cell)| operation(keyword_text(cell)));
        let is_single_entry = row.first(&[CALL]).is_some();
        let is_store = matches!(f.as_deref(), Some("get" | "put" | "append"));
        // An operation's name never needs quotes. If the name is quoted anyway, the exporting
        // program must quote all text.
        let name_cell = operation_column
            .map(|(_, cell)| cell)
            .or(typed.map(|typed| typed.1));
        let quotes_all_text = name_cell.is_some_and(|cell| cell.is_quoted);
        if matches!(f.as_deref(), Some("read" | "get" | "dequeue")) {
            let argument = match kind {
                Some(Kind::Invoke) => row.first(DATA),
                _ => row.first(&[INPUT]).filter(|_| is_single_entry),
            };
            if let Some(cell) = argument.filter(|cell| cell_values::is_null_marker(&cell.text)) {
                self.null_marker = Some(cell.text.clone());
            }
        }
        let has_key = row.first(&[&["key"]]).is_some();
        let data = |cell: &Cell| match cell.is_quoted {
            false => cell_values::unquoted(&cell.text),
            true if quotes_all_text => {
                cell_values::always_quoted(&cell.text, self.null_marker.as_deref())
            }
            // A store holds strings, even if they look like lists.
            true if is_store && has_key => cell.text.as_str().into(),
            true => cell_values::quoted(&cell.text),
        };
        let value = |name: &str, cell: &Cell| match name {
            "key" => match data(cell) {
                Value::Null if is_store && !cell.text.is_empty() => cell.text.as_str().into(),
                key => key,
            },
            // Without another column for the end time, `return` holds that time and not a result.
            "return" if is_single_entry && !self.has_other_end() => {
                cell_values::unquoted(cell.trimmed())
            }
            name if is_one_of(DATA, name) => data(cell),
            _ => cell_values::unquoted(cell.trimmed()),
        };
        let mut map = Map::new();
        let is_metadata = |name: &str| {
            is_one_of(
                &[
                    ERROR,
                    SUCCESS,
                    &["key", "index", "time", "status", "outcome"],
                ],
                name,
            )
        };
        for (name, cell) in &row.0 {
            let is_operation_column = operation_column.is_some_and(|(column, _)| column == *name);
            if !is_operation_column && (is_single_entry || is_metadata(name)) {
                map.insert((*name).to_owned(), value(name, cell));
            }
        }
        if let Some(process) = row.first(&[PROCESS, PROCESS_COLUMNS]) {
            map.insert(
                "process".to_owned(),
                cell_values::unquoted(process.trimmed()),
            );
        }
        map.extend(f.clone().map(|f| ("f".to_owned(), f.into())));
        let f = f.unwrap_or_default();
        // If no cell holds a recognized entry type, pass on the first candidate so that the error
        // message can quote it.
        let type_cell = typed.map(|typed| typed.1);
        let type_cell =
            type_cell.or_else(|| row.first(&[TYPE_COLUMNS]).filter(|_| !is_single_entry));
        map.extend(type_cell.map(|cell| ("type".to_owned(), keyword_text(cell).into())));
        if !is_single_entry {
            let columns: &[&[&str]] = match kind {
                Some(Kind::Invoke) => DATA,
                _ if required_fields::returns_value(&f) => &[OUTPUT, RETURNED, VALUE, INPUT],
                _ => &[OUTPUT, VALUE, INPUT],
            };
            let returned = row.first(&[RETURNED]).filter(|_| kind == Some(Kind::Ok));
            let rejection = returned
                .map(data)
                .filter(|result| status::is_rejection(&f, result));
            let found = rejection.or_else(|| row.first(columns).map(data));
            map.extend(found.map(|found| ("value".to_owned(), found)));
        }
        // Treat an empty cell as nil. The exception is the argument of a write, which counts as
        // missing unless the cell spells out nil.
        let needs_argument = required_fields::needs_argument(&f) && !self.is_implied;
        for (at, name) in self.columns.iter().enumerate() {
            let has_text = cells.get(at).is_some_and(|cell| !cell.text.is_empty());
            let is_value = is_one_of(DATA, name) && (has_text || !needs_argument);
            if is_value && !is_single_entry {
                map.entry("value").or_insert(Value::Null);
            } else if is_value || is_single_entry && is_one_of(&[END], name) {
                map.entry(name.as_str()).or_insert(Value::Null);
            }
        }
        let (entry, mut has) = maps::entry(Value::Object(map), line)?;
        if entry.client().is_some() && matches!(entry.kind, Kind::Invoke | Kind::Ok) {
            self.check_width(&cells, line)?;
        }
        if !has.names.is_empty() {
            has.names.clone_from(&self.columns);
        }
        let format = match separator_before_keyword(first) {
            Some(separator) if self.is_implied || separator == b'\t' => Format::Text,
            _ => Format::Table,
        };
        Ok(Some((entry, has, format)))
    }

    /// Whether a column other than `return` holds the end time.
    fn has_other_end(&self) -> bool {
        (self.columns.iter()).any(|name| name != "return" && is_one_of(&[END], name))
    }

    /// Rejoins a list or map that was split at its commas because it lacks quotes, as in `[1, 2]`.
    fn join_split_lists(&self, cells: &mut Vec<Cell>) {
        let depth = |text: &str| {
            text.matches(['[', '{', '(']).count() as i64
                - text.matches([']', '}', ')']).count() as i64
        };
        for (at, name) in self.columns.iter().enumerate() {
            let is_open = |cell: &Cell| {
                !cell.is_quoted
                    && cell.text.starts_with(['[', '{', '(', '#'])
                    && depth(&cell.text) > 0
            };
            if !is_one_of(DATA, name) || !cells.get(at).is_some_and(is_open) {
                continue;
            }
            let mut open = 0;
            let closing = cells[at..].iter().position(|cell| {
                open += depth(&cell.text);
                open <= 0
            });
            let Some(length) = closing else { continue };
            let rest: Vec<Cell> = cells.drain(at + 1..=at + length).collect();
            for cell in rest {
                let quote = if cell.is_quoted { "\"" } else { "" };
                let separator = char::from(self.parser.separator());
                cells[at].text += &format!("{separator}{quote}{}{quote}", cell.text);
            }
        }
    }

    /// Rejects a row whose last value spills into cells beyond the header's last column, as an
    /// unquoted `1,500` does.
    fn check_width(&self, cells: &[Cell], line: u64) -> Result<(), InputError> {
        let ends_with_data = self
            .columns
            .last()
            .is_some_and(|name| is_one_of(DATA, name));
        let mut extra = cells.iter().skip(self.columns.len());
        // Jepsen adds an unnamed column for errors to tab-separated files.
        if !ends_with_data || self.parser.separator() == b'\t' || extra.all(cell_values::is_missing)
        {
            return Ok(());
        }
        let what = format!(
            "the row has {} cells, but the header has {}\nhint: put quotes around a value that contains `{}`",
            cells.len(),
            self.columns.len(),
            char::from(self.parser.separator())
        );
        Err(InputError::new(line, what))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_period_is_an_error_only_if_it_may_separate_thousands() {
        for (separator, values, is_ambiguous) in [
            (";", ["1.500", "1500"], true),
            (";", ["-12500", "-12.500"], true),
            (";", ["1.500", "1.500"], false),
            (";", ["1.50", "150"], false),
            (";", ["01.500", "1500"], false),
            (",", ["1.500", "1500"], false),
        ] {
            let names = ["process", "type", "f", "value"].join(separator);
            let mut header = Header::of(names.as_bytes()).expect("the table has a valid header");
            let mut rest = Source::new(&b""[..]).expect("empty input is readable");
            let errors = values.map(|value| {
                let row = ["0", "invoke", "write", value].join(separator);
                header.entry(row.as_bytes(), 2, &mut rest).is_err()
            });
            assert_eq!(errors, [false, is_ambiguous], "{values:?}");
        }
    }

    #[test]
    fn the_header_identifies_columns() {
        let read = |header: &str, line: &str| {
            let mut header = Header::of(header.as_bytes()).expect("the table has a valid header");
            let mut rest = Source::new(&b""[..]).expect("empty input is readable");
            let (entry, ..) = header
                .entry(line.as_bytes(), 2, &mut rest)
                .expect("the input has a valid entry")
                .expect("the row is not empty");
            (entry.process, entry.kind, entry.f, entry.value)
        };
        let write = (Value::from(3), Kind::Ok, "write".to_owned(), Value::from(7));
        for (header, line) in [
            ("process,type,f,value", "3,ok,write,7"),
            ("value;f;type;process", "7;:write;:ok;3"),
            ("Client\tOp\tType\tVal", "3\tWrite\tOK\t7.0"),
            ("time,client,status,operation,argument", "12,3,ok,write,7"),
            ("client|event|type|value", "3|ok|write|7"),
            (
                "\"Process\", \"Type\", \"Operation\", \"Value\"",
                "\"3\", \"ok\", \"write\", \"7\"",
            ),
        ] {
            assert_eq!(read(header, line), write, "{header}");
        }
        let (_, _, _, cas) = read("f,process,value,type", "cas,1,\"[1, 2]\",invoke");
        assert_eq!(cas, serde_json::json!([1, 2]));
        for other in [
            "process,value",
            "0,:invoke,:write,1",
            "type of process and operation",
            "",
        ] {
            assert!(Header::of(other.as_bytes()).is_none(), "{other}");
        }
    }
}
