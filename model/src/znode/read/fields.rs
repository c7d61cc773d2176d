//! Typed access to the fields of one JSON line of a history. Each accessor fails with an
//! `InputError` that states the line number, the field's actual value and the expected type.

use crate::intake::InputError;
use serde_json::{Map, Value};
use zabsim_types::{Error, ErrorCode, SessionId, ZPath, Zxid};

/// A JSON object and its line number.
#[derive(Clone, Copy)]
pub(crate) struct Fields<'a> {
    map: &'a Map<String, Value>,
    line: u64,
}

impl<'a> Fields<'a> {
    pub fn new(value: &'a Value, line: u64) -> Result<Fields<'a>, InputError> {
        match value {
            Value::Object(map) => Ok(Fields { map, line }),
            other => Err(InputError::new(
                line,
                format!("expected an object {{…}}, found {}", brief(other)),
            )),
        }
    }

    /// An error at this line.
    pub fn fail<T>(&self, what: impl Into<Error>) -> Result<T, InputError> {
        Err(InputError::new(self.line, what))
    }

    /// The field's value. `None` if it is absent or null.
    pub fn get(&self, name: &str) -> Option<&'a Value> {
        self.map.get(name).filter(|value| !value.is_null())
    }

    /// Whether the field is present and null.
    pub fn is_null(&self, name: &str) -> bool {
        self.map.get(name).is_some_and(Value::is_null)
    }

    /// Returns an error that the field `name` is missing or invalid. `allowed` describes the
    /// expected values.
    fn type_error<T>(&self, name: &str, allowed: &str) -> Result<T, InputError> {
        let found = match self.map.get(name) {
            None => "is missing".to_owned(),
            Some(value) => format!("is {}", brief(value)),
        };
        self.fail(format!("`{name}` {found}; expected {allowed}"))
    }

    pub fn text(&self, name: &str) -> Result<&'a str, InputError> {
        match self.map.get(name) {
            Some(Value::String(text)) => Ok(text),
            _ => self.type_error(name, "a string"),
        }
    }

    pub fn u64(&self, name: &str) -> Result<u64, InputError> {
        match self.map.get(name).and_then(Value::as_u64) {
            Some(number) => Ok(number),
            None => self.type_error(name, "a non-negative integer"),
        }
    }

    pub fn i64(&self, name: &str) -> Result<i64, InputError> {
        match self.map.get(name).and_then(Value::as_i64) {
            Some(number) => Ok(number),
            None => self.type_error(name, "an integer"),
        }
    }

    pub fn u32(&self, name: &str) -> Result<u32, InputError> {
        match u32::try_from(self.u64(name)?) {
            Ok(number) => Ok(number),
            Err(_) => self.type_error(name, "a 32-bit integer"),
        }
    }

    pub fn i32(&self, name: &str) -> Result<i32, InputError> {
        match i32::try_from(self.i64(name)?) {
            Ok(number) => Ok(number),
            Err(_) => self.type_error(name, "a 32-bit integer"),
        }
    }

    /// A Boolean field that defaults to false.
    pub fn flag(&self, name: &str) -> Result<bool, InputError> {
        match self.get(name) {
            None => Ok(false),
            Some(Value::Bool(flag)) => Ok(*flag),
            Some(_) => self.type_error(name, "true or false"),
        }
    }

    pub fn list(&self, name: &str) -> Result<&'a [Value], InputError> {
        match self.map.get(name) {
            Some(Value::Array(list)) => Ok(list),
            _ => self.type_error(name, "a list […]"),
        }
    }

    pub fn object(&self, name: &str) -> Result<Fields<'a>, InputError> {
        match self.map.get(name) {
            Some(Value::Object(map)) => Ok(Fields {
                map,
                line: self.line,
            }),
            _ => self.type_error(name, "an object {…}"),
        }
    }

    /// Wraps `value`, an object nested in this line, so that its errors have the same line number.
    pub fn element(&self, value: &'a Value) -> Result<Fields<'a>, InputError> {
        Fields::new(value, self.line)
    }

    pub fn path(&self, name: &str) -> Result<ZPath, InputError> {
        Ok(self.text(name)?.into())
    }

    /// A path field in which null means the empty string, as it does for servers.
    pub fn path_or_null(&self, name: &str) -> Result<ZPath, InputError> {
        match self.is_null(name) {
            true => Ok("".into()),
            false => self.path(name),
        }
    }

    pub fn zxid(&self, name: &str) -> Result<Zxid, InputError> {
        Ok(Zxid(self.u64(name)?))
    }

    /// The hexadecimal `session` field.
    pub fn session(&self) -> Result<SessionId, InputError> {
        let text = self.text("session")?;
        let number = text
            .strip_prefix("0x")
            .map(|hex| u64::from_str_radix(hex, 16));
        match number {
            Some(Ok(number)) => Ok(SessionId(number as i64)),
            _ => self.type_error("session", "a hexadecimal number such as \"0x1000a\""),
        }
    }

    /// The error code whose name is in the field `name`. If there is a `code` field, it must hold
    /// the same error's number.
    pub fn error(&self, name: &str) -> Result<ErrorCode, InputError> {
        let text = self.text(name)?;
        let named = (-200..=0).find_map(|number| {
            let code = ErrorCode::from_code(number)?;
            (code.name() == text).then_some((code, number))
        });
        let Some((code, number)) = named else {
            return self.type_error(name, "the name of a ZooKeeper error");
        };
        match self.get("code") {
            Some(other) if other.as_i64() != Some(number.into()) => {
                let allowed = format!("{number}, the code of {text}");
                self.type_error("code", &allowed)
            }
            _ => Ok(code),
        }
    }
}

/// Formats a value for a message, truncated to 60 characters.
pub(crate) fn brief(value: &Value) -> String {
    zabsim_types::text::short(value.to_string(), 60)
}
