//! Parses the settings of a ZooKeeper server. Keys are in lowercase without punctuation, so `tickTime`
//! and `TICK_TIME` are both `ticktime`.

use crate::node::Node;

/// The settings of a server whose configuration omits them.
pub const DEFAULTS: &str = "tickTime=3000 initLimit=10 syncLimit=5";

/// Normalizes the name of a setting.
pub fn key(name: &str) -> String {
    name.trim()
        .trim_start_matches("zookeeper.")
        .replace(['.', '_'], "")
        .to_lowercase()
}

/// Applies lines of the form `key=value`. A comment yields a key that starts with `#`.
pub fn assign<'a>(settings: &mut Node, lines: impl Iterator<Item = &'a str>, at: &Node) {
    for (name, value) in lines.filter_map(|line| line.trim().split_once(['=', ':', ' ', '\t'])) {
        let value = at.new_text(value.trim().trim_start_matches(['=', ':']).trim());
        settings.set(
            &key(name),
            Node {
                key: name.into(),
                ..value
            },
        );
    }
}
