//! Stores the parts of a plan that have no field, because [`Plan`] is in the released API and
//! cannot gain one.
//!
//! Each such *extension* is a line `KEY=JSON` at the start of `Rules::first_configuration`, the
//! string that otherwise holds the ensemble's initial configuration. An extension with its default
//! value has no line, so equal plans have equal text. The simulator removes the lines before any
//! server reads the configuration.

use super::Plan;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The extensions, in the order of their lines.
#[derive(Clone, Copy)]
pub(super) enum Extension {
    Branching,
    ClientOptions,
}

/// The start of each extension's line, indexed by [`Extension`].
const PREFIXES: [&str; 2] = ["branching=", "client_options="];

/// The JSON of each extension that has a line, indexed by [`Extension`].
type Values<'a> = [Option<&'a str>; PREFIXES.len()];

impl Plan {
    /// Returns `Rules::first_configuration` without the branching and the client options.
    pub fn first_configuration(&self) -> Option<&str> {
        self.split_extensions().1
    }

    /// Sets `Rules::first_configuration`, and keeps the branching and the client options.
    pub fn set_first_configuration(&mut self, configuration: Option<&str>) {
        let joined = join(self.split_extensions().0, configuration);
        self.ensemble.rules.first_configuration = joined.map(Into::into);
    }

    /// Returns the value of an extension, or its default if the plan has none.
    pub(super) fn extension<T: DeserializeOwned + Default>(&self, extension: Extension) -> T {
        let json = self.split_extensions().0[extension as usize];
        let parsed = json.and_then(|json| serde_json::from_str(json).ok());
        parsed.unwrap_or_default()
    }

    /// Replaces the value of an extension.
    pub(super) fn set_extension<T>(&mut self, extension: Extension, value: &T)
    where
        T: Serialize + Default + PartialEq,
    {
        let json = (*value != T::default())
            .then(|| serde_json::to_string(value).expect("numbers and flags can be serialized"));
        let (mut values, configuration) = self.split_extensions();
        values[extension as usize] = json.as_deref();
        let joined = join(values, configuration);
        self.ensemble.rules.first_configuration = joined.map(Into::into);
    }

    /// Returns the extensions and the configuration that follows them.
    fn split_extensions(&self) -> (Values<'_>, Option<&str>) {
        let mut rest = self.ensemble.rules.first_configuration.as_deref();
        let values = PREFIXES.map(|prefix| {
            let mut parts = rest?.strip_prefix(prefix)?.splitn(2, '\n');
            let json = parts.next();
            rest = parts.next();
            json
        });
        (values, rest)
    }
}

/// Returns the text that stores `values` and `configuration`, or `None` if all are absent.
fn join(values: Values<'_>, configuration: Option<&str>) -> Option<String> {
    let line = |(prefix, json): (&str, Option<&str>)| Some(format!("{prefix}{}", json?));
    let lines = PREFIXES.into_iter().zip(values).filter_map(line);
    let lines: Vec<String> = lines.chain(configuration.map(str::to_owned)).collect();
    (!lines.is_empty()).then(|| lines.join("\n"))
}
