//! Replaces the secrets in a history with tokens, without changing the result of any check.
//!
//! Equal values get equal tokens, and different values different ones. A token is the secret's name
//! and the order of its first appearance, so it reveals nothing that could confirm a guess. In the
//! data of a znode, it also has the value's length, because stats and quotas count bytes.

use super::contents::Visitor;
use std::collections::BTreeMap;
use std::sync::Arc;
use zabsim_guarantees::reference::{InitialTree, InvalidTree};
use zabsim_types::redaction::{Redactor, Span, replaced};
use zabsim_types::{Data, HistoryKind, ZPath};

/// The tokens of one history.
#[derive(Default)]
pub struct Tokens {
    redactor: Redactor,
    labels: Labels,
}

#[derive(Default)]
struct Labels {
    /// The label of each value, such as `password-2`, and its number among the values of its
    /// length. `None` if the value must remain.
    by_value: BTreeMap<Vec<u8>, Option<(String, usize)>>,
    counts_by_name: BTreeMap<String, usize>,
    counts_by_length: BTreeMap<usize, usize>,
}

impl Labels {
    fn token(&mut self, value: &[u8], name: &str, keeps_length: bool) -> Vec<u8> {
        let length = value.len();
        let label = self.by_value.entry(value.into()).or_insert_with(|| {
            let of_name = self.counts_by_name.entry(name.into()).or_default();
            let of_length = self.counts_by_length.entry(length).or_default();
            (*of_name, *of_length) = (*of_name + 1, *of_length + 1);
            Some(match *of_name {
                1 => (name.into(), *of_length),
                count => (format!("{name}-{count}"), *of_length),
            })
        });
        match label {
            None => value.into(),
            Some((label, _)) if !keeps_length => format!("***{label}***").into(),
            Some((label, _)) if label.len() + 6 <= length => {
                format!("{:*<length$}", format!("***{label}")).into()
            }
            Some((_, number)) => format!("{:*<length$}", format!("*{number}")).into(),
        }
    }

    fn name(&mut self, name: &str, spans: Vec<Span<'_>>) -> String {
        let masked = replaced(name.as_bytes(), spans, |value, name| {
            self.token(value, name, false)
        });
        String::from_utf8_lossy(&masked).into_owned()
    }
}

impl Tokens {
    pub(crate) fn new(redactor: Redactor) -> Tokens {
        Tokens {
            redactor,
            labels: Labels::default(),
        }
    }

    /// Leaves the secrets of a starting tree as they are, because a replay starts from that tree.
    pub(crate) fn keep(&mut self, tree: &InitialTree) {
        for node in tree.nodes() {
            let data = node.data.as_deref().unwrap_or_default();
            let names = node
                .path
                .split('/')
                .map(|name| (name.as_bytes(), self.redactor.find_in_name(name)));
            for (text, spans) in names.chain([(data, self.redactor.find(data))]) {
                (self.labels.by_value).extend(
                    spans
                        .into_iter()
                        .map(|(range, _)| (text[range].into(), None)),
                );
            }
        }
    }

    /// Returns the tree that precedes the history, with its secrets replaced.
    ///
    /// # Errors
    /// Fails if a token equals the name of another node.
    pub fn apply_to_tree(&mut self, tree: &InitialTree) -> Result<InitialTree, InvalidTree> {
        let mut nodes = tree.nodes().to_vec();
        for node in &mut nodes {
            self.path(&mut node.path);
            self.data(&mut node.data);
        }
        InitialTree::new(tree.zxid(), tree.sessions().clone(), nodes)
    }

    /// Replaces the secrets in the next event of the history.
    pub fn apply(&mut self, event: &mut HistoryKind) {
        self.event(event);
    }
}

impl Visitor for Tokens {
    fn path(&mut self, path: &mut ZPath) {
        // A list of children has single names, which must get the same tokens.
        let names = path
            .split('/')
            .map(|name| self.labels.name(name, self.redactor.find_in_name(name)));
        *path = Vec::from_iter(names).join("/").into();
    }

    fn data(&mut self, data: &mut Data) {
        let Some(bytes) = data else { return };
        let spans = self.redactor.find(bytes);
        if !spans.is_empty() {
            *bytes = replaced(bytes, spans, |value, name| {
                self.labels.token(value, name, true)
            })
            .into();
        }
    }

    fn login(&mut self, scheme: &mut Arc<str>, auth: &mut Arc<str>) {
        if super::hash_login(scheme, auth).is_none() && !super::names_identity(scheme) {
            self.claim(auth);
        }
    }

    fn claim(&mut self, what: &mut Arc<str>) {
        *what = self
            .labels
            .name(what, self.redactor.find(what.as_bytes()))
            .into();
    }

    fn text(&mut self, text: &mut String) {
        self.redactor.edit(text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_equal_data_gets_equal_tokens_of_its_length() {
        let mut tokens = Tokens::default();
        let values = [
            "qzM1",
            "qzM2",
            "qzMarker-long-value-1",
            "qzMarker-long-value-2",
            "qzM1",
        ];
        let masked = values.map(|value| {
            let mut data: Data = Some(format!("password={value}").into_bytes().into());
            tokens.data(&mut data);
            String::from_utf8_lossy(&data.unwrap()["password=".len()..]).into_owned()
        });
        let expected = [
            "*1**",
            "*2**",
            "***password-3********",
            "***password-4********",
            "*1**",
        ];
        assert_eq!(masked, expected);
    }

    #[test]
    fn a_sequential_node_keeps_its_requested_name_and_its_number() {
        let mut tokens = Tokens::default();
        let masked = [
            "/a/secret=qzM1",
            "/a/secret=qzM10000000007",
            "secret=qzM10000000007",
        ]
        .map(|path| {
            let mut path = path.into();
            tokens.path(&mut path);
            path.replace("secret=***secret***", "x")
        });
        assert_eq!(masked, ["/a/x", "/a/x0000000007", "x0000000007"]);
    }
}
