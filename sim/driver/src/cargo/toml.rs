//! Parses the part of TOML that scripts use: tables, arrays, one-line strings, integers and
//! Booleans. A TOML library would lengthen the first build of every user's test.

use serde_json::{Map, Value};

/// The maximum nesting of arrays and tables.
const DEPTH_MAX: u32 = 16;

type Parsed<T> = Result<T, &'static str>;

/// Parses a document. An error names its line.
pub(super) fn parse(text: &str) -> Result<Value, String> {
    let mut parser = Parser(text);
    parser.document().map_err(|problem| {
        let line = text[..text.len() - parser.0.len()].split('\n').count();
        format!("line {line}: {problem}")
    })
}

/// The remaining text.
struct Parser<'a>(&'a str);

impl<'a> Parser<'a> {
    fn document(&mut self) -> Parsed<Value> {
        let mut top = self.section()?;
        while self.accept("[") {
            let (is_array, key) = (self.accept("["), self.word()?);
            if !self.accept(if is_array { "]]" } else { "]" }) {
                return Err("expected `]`");
            }
            let table = Value::Object(self.section()?);
            match top.get_mut(key) {
                Some(Value::Array(tables)) if is_array => tables.push(table),
                Some(_) => return Err("duplicate table"),
                None if is_array => _ = top.insert(key.into(), Value::Array(vec![table])),
                None => _ = top.insert(key.into(), table),
            }
        }
        Ok(Value::Object(top))
    }

    fn section(&mut self) -> Parsed<Map<String, Value>> {
        let mut table = Map::new();
        while self.peek().is_some_and(|it| it != '[') {
            self.entry(&mut table, 0)?;
        }
        Ok(table)
    }

    fn entry(&mut self, table: &mut Map<String, Value>, depth: u32) -> Parsed<()> {
        let key = self.word()?;
        if !self.accept("=") {
            return Err("expected `=`");
        }
        let previous = table.insert(key.into(), self.value(depth + 1)?);
        previous.map_or(Ok(()), |_| Err("duplicate key"))
    }

    fn value(&mut self, depth: u32) -> Parsed<Value> {
        if depth > DEPTH_MAX {
            Err("the values are nested too deeply")
        } else if self.accept("{") {
            let mut table = Map::new();
            self.items("}", &mut |it| it.entry(&mut table, depth))?;
            Ok(Value::Object(table))
        } else if self.accept("[") {
            let mut array = Vec::new();
            self.items("]", &mut |it| {
                it.value(depth + 1).map(|item| array.push(item))
            })?;
            Ok(Value::Array(array))
        } else if self.accept("'") {
            let text;
            (text, self.0) = self.0.split_once('\'').ok_or("the string has no end")?;
            Ok(text.into())
        } else if self.peek() == Some('"') {
            // JSON has the same escapes.
            let mut strings = serde_json::Deserializer::from_str(self.0).into_iter();
            let text: String = strings
                .next()
                .and_then(Result::ok)
                .ok_or("invalid string")?;
            self.0 = &self.0[strings.byte_offset()..];
            Ok(text.into())
        } else {
            let value = self.word()?.replace('_', "").parse();
            value.map_err(|_| "expected a number, a Boolean or a quoted string")
        }
    }

    fn items(&mut self, end: &str, item: &mut dyn FnMut(&mut Self) -> Parsed<()>) -> Parsed<()> {
        while !self.accept(end) {
            item(self)?;
            if !self.accept(",") && !self.0.starts_with(end) {
                return Err("expected a comma or a closing bracket");
            }
        }
        Ok(())
    }

    fn word(&mut self) -> Parsed<&'a str> {
        self.peek();
        let end = self
            .0
            .find(|it: char| !it.is_ascii_alphanumeric() && !"_-".contains(it));
        let word;
        (word, self.0) = self.0.split_at(end.unwrap_or(self.0.len()));
        Some(word)
            .filter(|it| !it.is_empty())
            .ok_or("expected a key or a value")
    }

    /// Consumes `token` if it comes next.
    fn accept(&mut self, token: &str) -> bool {
        self.peek();
        self.0
            .strip_prefix(token)
            .map(|rest| self.0 = rest)
            .is_some()
    }

    /// Skips spaces and comments, and returns the next character.
    fn peek(&mut self) -> Option<char> {
        self.0 = self.0.trim_start();
        while self.0.starts_with('#') {
            self.0 = self.0.split_once('\n').map_or("", |it| it.1).trim_start();
        }
        self.0.chars().next()
    }
}
