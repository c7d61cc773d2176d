//! Gives a bug one identity in all programs that run the same code.

use super::Examination;
use crate::spec::programs::{ProgramSpec, regex};
use zabsim_types::internal::behavior::Behavior;

fn stem(program: &str) -> &str {
    program.trim_end_matches(|letter: char| letter.is_ascii_digit())
}

impl Examination<'_> {
    /// Returns the text of `behavior`, with one name for the program at its start and its replicas.
    pub(super) fn for_all_replicas(&self, behavior: &Behavior) -> String {
        let (own, rest) = behavior.text.split_once(' ').unwrap_or_default();
        if self.is_numbered(own) {
            return format!("{}* {rest}", stem(own));
        }
        let twins = self.twins(own);
        // One command can select its code by its name, so weak evidence may be of two bugs.
        if twins.len() < 2 || behavior.is_weak {
            return behavior.text.clone();
        }
        let names = Vec::from_iter(twins.iter().map(|name| regex::escape(name))).join("|");
        let rest = regex(&format!("([/'])(?:{names})($|[/' ])")).replace_all(rest, "$1*$2");
        format!("{} {rest}", twins.join(" or "))
    }

    /// Whether another program's name differs only in its number, as with the pods `web-0` and `web-1`.
    fn is_numbered(&self, own: &str) -> bool {
        let mut others = self.hosts.iter().map(|host| &*host.program);
        stem(own) != own
            && others.any(|other| other != own && stem(other) != other && stem(other) == stem(own))
    }

    /// Returns the programs that start like `own`, apart from the names of programs, in alphabetical
    /// order. They include `own`.
    fn twins(&self, own: &str) -> Vec<&str> {
        let find = |name: &str| self.programs.iter().find(|program| program.name == name);
        let words = |program: &ProgramSpec| {
            let variables = (program.environment.iter()).flat_map(|(name, value)| [name, value]);
            let words = program.run.iter().chain(variables);
            Vec::from_iter(words.map(|word| find(word).is_none().then(|| word.clone())))
        };
        let is_twin = |program: &&ProgramSpec| {
            find(own).is_some_and(|own| {
                let (one, other) = (&own.host, &program.host);
                own.run.first() == program.run.first()
                    && words(own) == words(program)
                    && (&one.files, &one.layers) == (&other.files, &other.layers)
            })
        };
        let twins = self.programs.iter().filter(is_twin);
        let mut names = Vec::from_iter(twins.map(|program| &*program.name));
        names.sort_unstable();
        names
    }
}
