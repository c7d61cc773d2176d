//! Checks the expectations about ZooKeeper's tree, by replaying the committed log.

use crate::evaluation::{Evaluation, excerpt};
use crate::observed::Observed;
use crate::spec::{VIEW, ViewOf};
use regex::Regex;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_model::{CommittedTxn, TxnKind};
use zabsim_types::text::duration;
use zabsim_types::{SessionId, Time, diagnosis, parent_of};

const NO_LOG: &str = "not checked: ZooKeeper's committed log is not available";

/// One node and its children. An ephemeral node has an owner.
struct Node<'a> {
    path: &'a str,
    /// `None` if the node does not exist.
    data: Option<&'a [u8]>,
    owner: Option<SessionId>,
    children: BTreeMap<&'a str, Option<SessionId>>,
}

impl<'a> Node<'a> {
    fn after(path: &'a str, txns: &'a [CommittedTxn]) -> Node<'a> {
        let mut node = Node {
            path,
            data: None,
            owner: None,
            children: BTreeMap::new(),
        };
        if path == "/" {
            node.data = Some(&[]);
            node.children.insert("zookeeper", None);
        }
        txns.iter()
            .for_each(|txn| node.apply(txn.session, &txn.what));
        node
    }

    fn apply(&mut self, session: SessionId, txn: &'a TxnKind) {
        let own = self.path;
        let child = |path: &'a str| {
            path.rsplit('/')
                .next()
                .filter(|_| parent_of(path) == Some(own))
        };
        match txn {
            TxnKind::Create {
                path,
                data,
                ephemeral,
                ..
            } => {
                let owner = ephemeral.then_some(session);
                if **path == *own {
                    (self.data, self.owner) = (Some(data.as_deref().unwrap_or_default()), owner);
                }
                self.children.extend(child(path).map(|name| (name, owner)));
            }
            TxnKind::SetData { path, data } if **path == *own => {
                self.data = Some(data.as_deref().unwrap_or_default())
            }
            TxnKind::Delete { path } if **path == *own => self.data = None,
            TxnKind::Delete { path } => {
                if let Some(name) = child(path) {
                    self.children.remove(name);
                }
            }
            TxnKind::CloseSession => self.expire(|owner| owner == session),
            TxnKind::Multi { parts } => parts.iter().for_each(|part| self.apply(session, part)),
            _ => {}
        }
    }

    fn expire(&mut self, has_ended: impl Fn(SessionId) -> bool) {
        self.children
            .retain(|_, owner| !owner.is_some_and(&has_ended));
        if self.owner.is_some_and(has_ended) {
            self.data = None;
        }
    }

    /// Returns the correct view, in the form of [`normalized`]. A missing node has an empty view.
    fn view(&self, of: ViewOf) -> String {
        match of {
            ViewOf::Data => String::from_utf8_lossy(self.data.unwrap_or_default())
                .trim()
                .to_string(),
            ViewOf::Children => Vec::from_iter(self.children.keys().copied()).join(" "),
        }
    }
}

/// Trims data, and sorts child names. It accepts lists as Python, Java, Go and Rust print them.
fn normalized(view: &str, of: ViewOf) -> String {
    match of {
        ViewOf::Data => view.trim().to_string(),
        ViewOf::Children => {
            let list = view.trim().trim_matches(['[', ']', '{', '}']);
            let names = list
                .split([' ', '\t', ','])
                .map(|name| name.trim_matches(['"', '\'']));
            let mut names: Vec<&str> = names.filter(|name| !name.is_empty()).collect();
            names.sort_unstable();
            names.join(" ")
        }
    }
}

/// Returns the transactions that were committed by `at`, or by the end of the faults if later.
fn committed<'a>(run: &Observed<'a>, at: Time) -> Option<&'a [CommittedTxn]> {
    let known = run.commits.partition_point(|(time, _)| *time <= at);
    let (log, (_, zxid)) = (run.log?, run.commits.get(known.saturating_sub(1))?);
    Some(&log.txns[..log.count_upto(*zxid)])
}

fn expand(template: &str, name: &str, number: u32) -> String {
    template
        .replace("{name}", name)
        .replace("{host.index}", &number.to_string())
}

pub(crate) fn exists(
    run: &Observed<'_>,
    program: &str,
    template: &str,
    children: Option<u32>,
    due: Time,
) -> Evaluation {
    let Some(txns) = committed(run, due) else {
        return Evaluation::new(0, NO_LOG);
    };
    let copies = run.copies_of(program).zip(1..);
    let paths: BTreeSet<String> = copies
        .map(|((_, copy), number)| expand(template, &copy.name, number))
        .collect();
    let failure = paths.iter().find_map(|path| {
        let (mut node, mut when) = (
            Node::after(path, txns),
            format!("at {due}, after the faults ended"),
        );
        if run.end < due {
            // The run stopped early, and no process is left to keep a session alive.
            node.expire(|_| true);
            when = "after every program has exited".to_string();
        }
        let count = node.children.len();
        let found = match (node.data, children) {
            (None, _) => diagnosis!("missing-znode", "{path} does not exist {when}"),
            (_, Some(wanted)) if count != wanted as usize => diagnosis!(
                if count < wanted as usize {
                    "too-few-children"
                } else {
                    "too-many-children"
                },
                "the number of children of {path} is {count} instead of {wanted} {when}: {}",
                excerpt(&node.view(ViewOf::Children))
            ),
            _ => return None,
        };
        Some((due.min(run.end), found.with("path", template)))
    });
    Evaluation::new(paths.len(), format!("nodes at {template}")).failing(failure)
}

pub(crate) fn views(
    run: &Observed<'_>,
    program: &str,
    pattern: &Regex,
    (template, of): (&str, ViewOf),
    within_us: u64,
) -> Evaluation {
    let oldest = Time(run.end.0.saturating_sub(within_us));
    let (Some(settled), Some(all)) = (committed(run, oldest), committed(run, run.end)) else {
        return Evaluation::new(0, NO_LOG);
    };
    let (mut examined, mut failures) = (0, Vec::new());
    for ((index, copy), number) in run.copies_of(program).zip(1..) {
        let Some(since) = copy.running_since else {
            continue;
        };
        let mut own = run
            .output
            .iter()
            .rev()
            .filter(|line| (line.instance, line.start) == (index, copy.starts));
        let last = own
            .find_map(|line| Some((line.at, pattern.captures(&line.text)?.name(VIEW)?.as_str())));
        examined += usize::from(last.is_some());
        let view = normalized(last.map_or("", |(_, view)| view), of);
        let path = expand(template, &copy.name, number);
        let mut node = Node::after(&path, settled);
        let is_recent = node.view(of) == view
            || all[settled.len()..].iter().any(|txn| {
                node.apply(txn.session, &txn.what);
                node.view(of) == view
            });
        // A copy that restarted late has not had its time to catch up.
        if is_recent || since > oldest {
            continue;
        }
        let (who, actual) = (&copy.name, excerpt(&node.view(of)));
        let found = match last {
            None => diagnosis!(
                "no-view",
                "{who} printed no view of {path} since it started at {since}; the tree has {actual}"
            ),
            Some((at, _)) => diagnosis!(
                "stale-view",
                "{who}'s last view of {path} is {}, printed at {at}; the tree has {actual}, and \
                 has differed from that view for at least {}",
                excerpt(&view),
                duration(within_us)
            ),
        };
        failures.push((run.end, found.with("path", template)));
    }
    Evaluation::new(examined, format!("views of {template}")).failing(failures)
}
