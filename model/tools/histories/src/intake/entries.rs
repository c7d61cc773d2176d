//! Detects the format of a history from its beginning, and streams its entries.

use super::csv_rows::Header;
use super::edn::Reader;
use super::error::InputError;
use super::fast_entries::FastEntryParser;
use super::fast_values::FastParser;
use super::required_fields::{PresentFields, RequiredFields};
use super::source::Source;
use super::{fields, jepsen_lines, maps};
use serde_json::Value;

pub use super::entry::{Entry, Format, Kind, Whole};

/// A minimal history, shown when a file has an unrecognized format.
pub const EXAMPLE: &str = "\
{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value 1}";

/// The keys under which a wrapper map may hold the history, as in `{"history": […]}`.
const HISTORY_KEYS: &[&str] = &["history", "operations", "ops", "events", "entries"];

/// A streaming reader of history entries.
pub struct Entries<'s, 'a> {
    source: &'s mut Source<'a>,
    format: Format,
    /// Whether the reader is inside a vector that holds all entries.
    in_vector: bool,
    /// Whether the vector of entries is inside a wrapper map, as in `{"history": […]}`.
    in_map: bool,
    /// The first entry and its line, if format detection had to parse it.
    first_entry: Option<(Value, u64)>,
    /// Whether the history ends with a closing bracket, which makes truncation detectable.
    marks_end: bool,
    /// Whether a line-based file has yielded an entry yet.
    has_entry: bool,
    /// The CSV header, if there is one.
    header: Option<Header>,
    /// Detects a required field, such as the value, that is missing from the whole file.
    required_fields: RequiredFields,
    fast_parser: FastEntryParser,
}

/// The maximum number of unrelated log lines before the first entry.
const PREAMBLE_LINES_MAX: u64 = 100_000;
/// The maximum number of title lines before a CSV header or the first map.
const TITLE_LINES_MAX: u64 = 100;

impl<'s, 'a> Entries<'s, 'a> {
    /// Detects the format of the history in `source`.
    pub fn new(source: &'s mut Source<'a>) -> Result<Entries<'s, 'a>, InputError> {
        let mut entries = Entries {
            source,
            format: Format::Log,
            in_vector: false,
            in_map: false,
            first_entry: None,
            marks_end: false,
            has_entry: false,
            header: None,
            required_fields: RequiredFields::default(),
            fast_parser: FastEntryParser::default(),
        };
        let mut has_comment = false;
        loop {
            // Check for a CSV header that starts with a separator first, because the EDN reader
            // would skip the separator as whitespace.
            if entries.source.has_line(Header::is_indented)? {
                break;
            }
            let Some(next) = Reader::new(entries.source, false).skip()? else {
                return Err(match has_comment {
                    true => {
                        InputError::new(entries.source.line(), "the file contains only comments")
                    }
                    false => InputError::new(0, "the file is empty"),
                });
            };
            // Skip a comment such as `# Exported on Monday`, but not a tag such as
            // `#jepsen.history.Op{`.
            if next != b'#' || entries.source.has_tag()? {
                break;
            }
            entries.source.take_raw_line()?;
            has_comment = true;
        }
        if entries.source.has_maps()? {
            entries.begin_maps()?;
        }
        Ok(entries)
    }

    /// Detects whether the maps are EDN or JSON, and whether a vector or map wraps them.
    fn begin_maps(&mut self) -> Result<(), InputError> {
        self.format = match self.source.looks_like_json()? {
            true => Format::Json,
            false => Format::Edn,
        };
        let mut reader = Reader::new(self.source, self.format == Format::Json);
        let first = reader.skip()?;
        let line = reader.line();
        match first {
            Some(b'{') => {
                reader.take()?;
                self.first_entry = reader
                    .map_or_history(HISTORY_KEYS)?
                    .map(|entry| (entry, line));
                self.in_map = self.first_entry.is_none();
                self.in_vector = self.in_map;
            }
            Some(b'[' | b'(') => {
                reader.take()?;
                // A vector that starts with a process is a single entry: `[0 :invoke :read nil]`.
                match reader.skip()? {
                    Some(next) if !b"{[(#])".contains(&next) => {
                        self.first_entry = Some((reader.rest_of_vector()?, line));
                    }
                    _ => self.in_vector = true,
                }
            }
            _ => {}
        }
        self.marks_end = self.in_vector;
        Ok(())
    }

    /// The detected format. For line-based formats it is final only after the first entry.
    pub fn format(&self) -> Format {
        self.format
    }

    /// Whether truncation of the file would be detected. That is true for a vector of entries,
    /// which has a closing bracket, and false for a plain sequence of entries.
    pub fn marks_end(&self) -> bool {
        self.marks_end
    }

    /// Whether a CSV header has been read.
    pub fn has_csv_header(&self) -> bool {
        self.header.is_some()
    }

    /// The number of bytes read so far.
    pub fn read(&self) -> u64 {
        self.source.read()
    }

    /// Reads the next entry. `None` at the end of the history.
    pub fn read_next(&mut self) -> Result<Option<Entry>, InputError> {
        let is_maps =
            matches!(self.format, Format::Edn | Format::Json) && self.first_entry.is_none();
        if is_maps && self.source.consume_line_end_before(b'{') {
            return self.next_map(self.source.line());
        }
        let entry = self.next_entry()?;
        if entry.is_none() {
            self.required_fields.check()?;
        }
        Ok(entry)
    }

    /// Reads the next entry in any format. This is the slow path of `read_next`.
    fn next_entry(&mut self) -> Result<Option<Entry>, InputError> {
        if matches!(self.format, Format::Log | Format::Text | Format::Table) {
            return self.next_line();
        }
        if let Some((value, line)) = self.first_entry.take() {
            return self.entry(value, line);
        }
        let mut reader = Reader::new(self.source, self.format != Format::Edn);
        let next = reader.skip()?;
        let line = reader.line();
        match next {
            Some(b']' | b')') if self.in_vector => {
                self.in_vector = false;
                reader.take()?;
                if std::mem::take(&mut self.in_map) {
                    reader.rest_of_map()?;
                }
                match Reader::new(self.source, false).skip()? {
                    None => Ok(None),
                    Some(_) => Err(InputError::new(
                        self.source.line(),
                        "unexpected text after the end of the history",
                    )),
                }
            }
            None if self.in_vector => Err(InputError::new(
                line,
                "the file ends before the history's closing `]`",
            )),
            None => Ok(None),
            Some(_) => self.next_map(line),
        }
    }

    /// Parses the next map as an entry, trying the fast parser first.
    fn next_map(&mut self, line: u64) -> Result<Option<Entry>, InputError> {
        let json = self.format != Format::Edn;
        let mut cursor = FastParser::new(self.source.lookahead()?, json);
        if let Some(entry) = self.fast_parser.entry(&mut cursor, line) {
            let length = cursor.taken();
            self.source.consume_within_line(length);
            self.required_fields.push(&entry, &PresentFields::ALL);
            return Ok(Some(entry));
        }
        match Reader::new(self.source, json).value()? {
            Some(value) => self.entry(value, line),
            None => Ok(None),
        }
    }

    /// Converts a parsed value into an entry, and records which required fields it has.
    fn entry(&mut self, value: Value, line: u64) -> Result<Option<Entry>, InputError> {
        let (entry, present_fields) = maps::entry(value, line)?;
        self.required_fields.push(&entry, &present_fields);
        if entry.f == fields::ETCD && entry.whole.is_some() {
            self.format = Format::Etcd;
        }
        Ok(Some(entry))
    }

    /// Reads the next entry of a line-based format, skipping lines that contain none.
    fn next_line(&mut self) -> Result<Option<Entry>, InputError> {
        loop {
            let line = self.source.line();
            // A file of EDN or JSON maps may start with title lines, so switch formats at the first
            // map.
            if !self.has_entry && line <= TITLE_LINES_MAX && self.source.has_entry_map()? {
                self.begin_maps()?;
                return self.next_entry();
            }
            // A lone carriage return ends a CSV row, but in a log it is part of a value.
            let bytes = match self.has_entry && self.header.is_none() {
                true => self.source.take_raw_line()?,
                false => self.source.take_csv_line()?,
            };
            let Some(bytes) = bytes else {
                return Ok(None);
            };
            if let Some((entry, format)) = self.parse_line(&bytes, line)? {
                if !std::mem::replace(&mut self.has_entry, true) {
                    self.format = format;
                }
                return Ok(Some(entry));
            }
            if !self.has_entry && self.header.is_none() && line <= TITLE_LINES_MAX {
                self.header = Header::of(&bytes);
            }
            if !self.has_entry && line > PREAMBLE_LINES_MAX {
                let what =
                    format!("no history entry found in the first {PREAMBLE_LINES_MAX} lines");
                return Err(InputError::new(line, what));
            }
        }
    }

    /// Parses a line as a CSV row, or as a line of `history.txt` or a log. Returns the entry and
    /// the file format that the line indicates, or `None` if the line has no entry.
    fn parse_line(
        &mut self,
        bytes: &[u8],
        line: u64,
    ) -> Result<Option<(Entry, Format)>, InputError> {
        if self.header.is_none() {
            self.header = Header::implied_by(bytes);
        }
        let header = self.header.as_mut();
        let Some(header) = header else {
            return jepsen_lines::entry(bytes.trim_ascii_end(), line);
        };
        if !header.is_row(bytes) {
            let entry = jepsen_lines::entry(bytes.trim_ascii_end(), line)?;
            if entry.is_some() || header.is_implied() {
                return Ok(entry);
            }
        }
        let Some((entry, present_fields, format)) = header.entry(bytes, line, self.source)? else {
            return Ok(None);
        };
        self.required_fields.push(&entry, &present_fields);
        Ok(Some((entry, format)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::intake::calls::{Calls, RawCall};

    /// The number of entries in `text`.
    fn count(text: &str) -> Result<usize, InputError> {
        let mut source = Source::new(text.as_bytes())?;
        let mut entries = Entries::new(&mut source)?;
        let mut count = 0;
        while entries.read_next()?.is_some() {
            count += 1;
        }
        Ok(count)
    }

    #[test]
    fn truncation_reports_its_line() {
        let entry = "{:process 0, :type :invoke, :f :read}";
        assert_eq!(count(&format!("{entry}\n{entry}")), Ok(2));
        assert_eq!(count(&format!("{{:history [{entry}]}}")), Ok(1));
        for (text, line, what) in [
            ("{:process 0,\n :type", 2, "before the `}`"),
            ("{:process 0,\n :type :ok", 2, "before the `}`"),
            ("{:process 0\n :type}", 2, "a key without a value"),
            ("{:a 1 :history [\n", 2, "closing `]`"),
            ("{:history []\n", 2, "before the `}`"),
        ] {
            let input_error = count(text).expect_err(what);
            assert!(
                input_error.line == line && input_error.what.to_string().contains(what),
                "{text}: {input_error}"
            );
        }
    }

    /// The description of each call in `text`.
    fn describe(text: &str) -> Result<Vec<String>, InputError> {
        let mut source = Source::new(text.as_bytes())?;
        let mut entries = Entries::new(&mut source)?;
        let mut calls = Calls::default();
        while let Some(entry) = entries.read_next()? {
            calls.push(entry)?;
        }
        calls.finish()?;
        Ok(calls.calls.iter().map(RawCall::words).collect())
    }

    /// Converts a CSV table to JSON Lines.
    fn as_json(table: &str) -> String {
        let mut lines = table.lines().map(|line| line.split(','));
        let names: Vec<&str> = lines
            .next()
            .expect("the table has a valid header")
            .collect();
        let object = |cells: std::str::Split<'_, char>| {
            let cell = |(name, cell): (&&str, &str)| match cell.parse::<f64>() {
                Ok(_) => format!("\"{name}\": {cell}"),
                Err(_) if cell.is_empty() => format!("\"{name}\": null"),
                Err(_) => format!("\"{name}\": \"{cell}\""),
            };
            let fields: Vec<String> = names.iter().zip(cells).map(cell).collect();
            format!("{{{}}}\n", fields.join(", "))
        };
        lines.map(object).collect()
    }

    /// Asserts that a table and its JSON equivalent contain these operations.
    #[track_caller]
    fn assert_calls(table: &str, expected: &[&str]) {
        let expected: Vec<String> = expected.iter().map(ToString::to_string).collect();
        for text in [as_json(table), table.to_owned()] {
            assert_eq!(describe(&text), Ok(expected.clone()), "{text}");
        }
    }

    /// CSV rows in which process 0 writes 1, and process 1 then reads 2.
    const WRITE_THEN_READ: &str = "0,invoke,write,1\n0,ok,write,1\n1,invoke,read,\n1,ok,read,2\n";

    #[test]
    fn known_value_columns_are_read_and_unknown_ones_rejected() {
        for name in ["value", "Values", "arg", "ret", "return", "result"] {
            let table = format!("process,type,f,{name}\n{WRITE_THEN_READ}");
            assert_calls(&table, &["write 1", "read → 2"]);
        }
        for (header, line, lost) in [
            ("process,type,f,Wert", 1, "no `write` has a value"),
            ("process,type,f,data", 1, "no `write` has a value"),
        ] {
            let table = format!("{header}\n{WRITE_THEN_READ}");
            for (text, line) in [(as_json(&table), line), (table, line + 1)] {
                let input_error = describe(&text).expect_err(header);
                let named = header
                    .rsplit(',')
                    .next()
                    .expect("the header has a column")
                    .to_lowercase();
                assert!(
                    input_error.line == line
                        && input_error.what.to_string().contains(lost)
                        && input_error.what.to_string().contains(&named)
                        && input_error.what.to_string().contains("value, val, values"),
                    "{text}: {input_error}"
                );
            }
        }
        // The argument has a recognized name, but the result does not.
        let apart = "process,type,f,value,seen\n0,invoke,write,1,\n0,ok,write,1,\n1,invoke,read,,\n1,ok,read,,2\n";
        let apart = as_json(apart).replace("\"value\": null, ", "");
        let input_error = describe(&apart).expect_err("an unrecognized result column is rejected");
        assert!(
            input_error
                .what
                .to_string()
                .contains("no `read` has a result"),
            "{input_error}"
        );
        // A status such as "OK" is not a value.
        let done = r#"{"process":0,"type":"invoke","f":"write","value":1}{"process":0,"type":"ok","f":"write","result":"OK"}"#;
        assert_eq!(describe(done), Ok(vec!["write 1".into()]));
        // A write may have a nil argument, and a read may omit its nil result.
        let nil = "{:process 0, :type :invoke, :f :write, :value nil}";
        assert_eq!(describe(nil), Ok(vec!["write → outcome unknown".into()]));
        let read = "{:process 0, :type :invoke, :f :read}{:process 0, :type :ok, :f :read}";
        assert_eq!(describe(read), Ok(vec!["read → nil".into()]));
    }

    #[test]
    fn return_is_a_result_if_another_column_has_the_end_time() {
        let rows = "0,write,1,10,20,\n1,read,,30,40,1\n";
        let read = |end| describe(&format!("process,f,arg,start,{end},return\n{rows}"));
        assert!(read("end").is_ok());
        for end in ["completed", "return_time", "finish-time", "stop_time"] {
            assert_eq!(read(end), read("end"), "{end}");
        }
    }

    #[test]
    fn known_end_columns_are_read_and_unknown_ones_rejected() {
        let rows = "0,write,1,10,20\n1,read,2,30,40\n";
        for name in ["end", "stop", "Finish", "return"] {
            let table = format!("process,f,value,start,{name}\n{rows}");
            assert_calls(&table, &["write 1", "read 2"]);
        }
        for name in ["ret", "duration", "Ende"] {
            let table = format!("process,f,value,start,{name}\n{rows}");
            for text in [as_json(&table), table] {
                let input_error = describe(&text).expect_err(name);
                let all = [
                    &*name.to_lowercase(),
                    "no operation has an end time",
                    "stop",
                ];
                assert!(
                    all.iter()
                        .all(|part| input_error.what.to_string().contains(part)),
                    "{text}: {input_error}"
                );
            }
        }
        // An empty `end` column states that no operation completed.
        let open = "process,f,value,start,end\n0,write,1,10,\n";
        assert_calls(open, &["write 1 → outcome unknown"]);
        // If there is an `end` column, `return` holds the result.
        for name in ["ret", "return"] {
            let table =
                format!("process,f,arg,start,end,{name}\n0,write,1,10,20,\n1,read,,30,40,2\n");
            assert_calls(&table, &["write 1", "read → 2"]);
        }
    }

    #[test]
    fn times_that_a_spreadsheet_has_rounded_are_rejected() {
        let table = |times: [&str; 4]| {
            let [a, b, c, d] = times;
            format!("process,f,value,start,end\n0,write,1,{a},{b}\n0,read,2,{c},{d}\n")
        };
        for times in [
            ["1.79523E+18"; 4],
            ["1.79523000012345E+18"; 4],
            ["1.79523E+12"; 4],
            // Times in nanoseconds. The next case has times in microseconds.
            [
                "1795230000123450000",
                "1795230000123460000",
                "1795230000123450000",
                "1795230000123460000",
            ],
            [
                "1795230000123450",
                "1795230000123460",
                "1795230000123450",
                "1795230000123460",
            ],
        ] {
            for text in [as_json(&table(times)), table(times)] {
                let input_error = describe(&text).expect_err(times[0]);
                assert!(
                    input_error
                        .what
                        .to_string()
                        .contains("a spreadsheet has rounded them"),
                    "{input_error}"
                );
            }
        }
        for times in [
            [
                "1795230000123456789",
                "1795230000123456999",
                "1795230000123457789",
                "1795230000123457999",
            ],
            [
                "1.7952300001234568e+18",
                "1.795230000123458e+18",
                "1.7952300001234588e+18",
                "1.795230000123459e+18",
            ],
            [
                "1795230000123000000",
                "1795230000124000000",
                "1795230000125000000",
                "1795230000126000000",
            ],
            ["0", "10", "10", "20"],
            ["10", "10", "10", "10"],
        ] {
            for text in [as_json(&table(times)), table(times)] {
                assert!(describe(&text).is_ok(), "{text}: {:?}", describe(&text));
            }
        }
    }

    #[test]
    fn an_unnamed_column_is_ignored() {
        let expected = Ok(vec!["write 1".into(), "read → 2".into()]);
        for mark in [",", ";", "\t", "|"] {
            for (header, before, after) in [
                (",process,type,f,value", "7,", ""),
                ("process,type,f,value,", "", ",7"),
                (",process,type,f,value,", "7,", ",8"),
                ("\n\n,process,type,f,value", "7,", ""),
            ] {
                let rows = WRITE_THEN_READ
                    .lines()
                    .map(|row| format!("{before}{row}{after}\n"));
                let text = format!("{header}\n{}", rows.collect::<String>()).replace(',', mark);
                assert_eq!(describe(&text), expected, "{text}");
            }
        }
    }
}
