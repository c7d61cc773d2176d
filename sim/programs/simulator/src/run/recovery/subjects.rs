//! Turns paths and the names of claims into *subjects*, which are the same in every run.
//!
//! Roles move between hosts, and nodes get new numbers. A subject therefore has `*` for each part
//! that contains a digit, and `{host}` for the name of a host.

use crate::evaluation::index::activity::path_shape;

const HOST: &str = "{host}";

/// The names of the hosts that a subject must hide.
#[derive(Default)]
pub(super) struct Subjects {
    /// The names without a digit, the longest first. A role cannot move if there is only one.
    names: Vec<String>,
}

impl Subjects {
    pub(super) fn new(hosts: impl IntoIterator<Item = String>) -> Subjects {
        let mut names = Vec::from_iter(hosts);
        names.retain(|name| !name.contains(|c: char| c.is_ascii_digit()));
        names.sort_by_key(|name| std::cmp::Reverse(name.len()));
        if names.len() < 2 {
            names.clear();
        }
        Subjects { names }
    }

    pub(super) fn of_path(&self, path: &str) -> String {
        self.without_hosts(path_shape(path))
    }

    /// Like [`Subjects::of_path`], for each word of a claim's name.
    pub(super) fn of_claim(&self, what: &str) -> String {
        self.without_hosts(Vec::from_iter(what.split(' ').map(path_shape)).join(" "))
    }

    fn without_hosts(&self, mut text: String) -> String {
        let is_inside = |c: char| c.is_alphanumeric() || "{}".contains(c);
        for name in &self.names {
            let matches = Vec::from_iter(text.rmatch_indices(name).map(|it| it.0));
            for start in matches {
                let end = start + name.len();
                if !text[..start].ends_with(is_inside) && !text[end..].starts_with(is_inside) {
                    text.replace_range(start..end, HOST);
                }
            }
        }
        text
    }
}

/// Removes the numbered components from the end of a subject.
pub(super) fn directory(shape: &str) -> &str {
    let directory = shape.trim_end_matches("/*");
    if directory.is_empty() { "/" } else { directory }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_hides_numbers_and_whole_host_names() {
        let subjects = Subjects::new(["db", "db-backup", "host", "app-1"].map(String::from));
        for (path, subject) in [
            ("/live/app-1/state", "/live/*/state"),
            ("/db/leader-db-backup", "/{host}/leader-{host}"),
            ("/dbs/hostel", "/dbs/hostel"),
        ] {
            assert_eq!(subjects.of_path(path), subject);
        }
        assert_eq!(subjects.of_claim("shard 7 of db"), "shard * of {host}");
        assert_eq!(Subjects::new(["db".into()]).of_path("/db"), "/db");
    }
}
