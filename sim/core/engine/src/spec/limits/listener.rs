//! A server process in an image, as it really runs.

/// A process at the moment when it began to listen. Its texts can contain secrets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Listener {
    /// The name of its host, such as `s1` or `kafka-0`.
    pub host: String,
    /// The TCP port.
    pub port: u16,
    /// Its command line.
    pub arguments: Vec<String>,
    /// Its variables, as `NAME=value`.
    pub environment: Vec<String>,
    /// The path and the text of each file that an argument names, followed by the files that those name.
    pub files: Vec<(String, String)>,
}

impl Listener {
    /// Iterates over the options that a JVM takes from its variables, and then over the arguments.
    pub fn java_options(&self) -> impl DoubleEndedIterator<Item = &str> {
        let variables = self.environment.iter().filter_map(|variable| {
            let (name, value) = variable.split_once('=')?;
            ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS"]
                .contains(&name)
                .then_some(value)
        });
        (variables.flat_map(str::split_whitespace)).chain(self.arguments.iter().map(String::as_str))
    }
}
