//! Checks the expectations about ZooKeeper's tree, by replaying the committed log.

use crate::evaluation::{Evaluation, excerpt};
use crate::observed::Observed;
use crate::spec::{VIEW, ViewedPart};
use regex::Regex;
use std::collections::BTreeMap;
use zabsim_model::{CommittedTxn, TxnKind};
use zabsim_types::cause::{Code, Diagnosis};
use zabsim_types::text::duration;
use zabsim_types::{SessionId, Time, diagnosis, parent_of};

/// The explanation to report if a check is skipped because the log is missing.
const NO_LOG: &str = "not checked: ZooKeeper's committed log is not available";

/// The state of one node and its children.
struct Node<'a> {
    path: &'a str,
    /// `None` if the node does not exist.
    data: Option<&'a [u8]>,
    /// The session that owns the node, or `None` if it is persistent.
    owner: Option<SessionId>,
    /// The name and the owner of each child.
    children: BTreeMap<&'a str, Option<SessionId>>,
}

impl<'a> Node<'a> {
    /// Returns the state of `path` after the run's starting tree and the transactions `txns`.
    fn after(run: &Observed<'a>, path: &'a str, txns: &'a [CommittedTxn]) -> Node<'a> {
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
        for initial in run.starting_tree.iter().flat_map(|tree| tree.nodes()) {
            let owner = Some(initial.owner).filter(|owner| *owner != SessionId::NONE);
            node.add(&initial.path, initial.data.as_deref(), owner);
        }
        txns.iter()
            .for_each(|txn| node.apply(txn.session, &txn.what));
        node
    }

    /// Records that `path` exists. A path other than the node or its child has no effect.
    fn add(&mut self, path: &'a str, data: Option<&'a [u8]>, owner: Option<SessionId>) {
        if path == self.path {
            (self.data, self.owner) = (Some(data.unwrap_or_default()), owner);
        } else {
            self.children
                .extend(self.child_name(path).map(|name| (name, owner)));
        }
    }

    /// Returns the last component of `path` if that is a child of the node.
    fn child_name(&self, path: &'a str) -> Option<&'a str> {
        path.rsplit('/')
            .next()
            .filter(|_| parent_of(path) == Some(self.path))
    }

    /// Updates the node with a transaction of `session`. Transactions on unrelated paths have no
    /// effect.
    fn apply(&mut self, session: SessionId, txn: &'a TxnKind) {
        let own = self.path;
        match txn {
            TxnKind::Create {
                path,
                data,
                ephemeral,
                ..
            } => self.add(path, data.as_deref(), ephemeral.then_some(session)),
            TxnKind::SetData { path, data } if **path == *own => {
                self.data = Some(data.as_deref().unwrap_or_default())
            }
            TxnKind::Delete { path } if **path == *own => self.data = None,
            TxnKind::Delete { path } => {
                if let Some(name) = self.child_name(path) {
                    self.children.remove(name);
                }
            }
            TxnKind::CloseSession => self.expire(|owner| owner == session),
            TxnKind::Multi { parts } => parts.iter().for_each(|part| self.apply(session, part)),
            _ => {}
        }
    }

    /// Removes the ephemeral nodes of the sessions that have ended.
    fn expire(&mut self, has_ended: impl Fn(SessionId) -> bool) {
        self.children
            .retain(|_, owner| !owner.is_some_and(&has_ended));
        if self.owner.is_some_and(has_ended) {
            self.data = None;
        }
    }

    /// Whether the node exists and has this number of children. `None` allows any number.
    fn exists_with(&self, children: Option<u32>) -> bool {
        self.data.is_some() && children.is_none_or(|count| count as usize == self.children.len())
    }

    /// Returns what a program should print for this node, in the form that [`normalized`] produces.
    /// The result is empty for a missing node.
    fn view(&self, of: ViewedPart) -> String {
        match of {
            ViewedPart::Data => String::from_utf8_lossy(self.data.unwrap_or_default())
                .trim()
                .to_string(),
            ViewedPart::Children => Vec::from_iter(self.children.keys().copied()).join(" "),
        }
    }
}

/// Converts a view that a program printed to a canonical form: trimmed data, or sorted child names.
/// Accepts lists as Python, Java, Go and Rust print them.
fn normalized(view: &str, of: ViewedPart) -> String {
    match of {
        ViewedPart::Data => view.trim().to_string(),
        ViewedPart::Children => {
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

/// Returns the transactions that were committed by time `at`, or by the end of the faults if that
/// is later. `None` if the log is not available.
fn txns_committed_by<'a>(run: &Observed<'a>, at: Time) -> Option<&'a [CommittedTxn]> {
    let known = run.commits.partition_point(|(time, _)| *time <= at);
    let (log, (_, zxid)) = (run.log?, run.commits.get(known.saturating_sub(1))?);
    Some(&log.txns[..log.count_upto(*zxid)])
}

/// Fills in a path template with a program copy's name and its number, counted from 1.
fn expand_path(template: &str, name: &str, number: u32) -> String {
    template
        .replace("{name}", name)
        .replace("{host.index}", &number.to_string())
}

/// Checks the nodes that the path `template` expands to for the copies of `program`. After
/// `healed`, the time when the faults ended, no node may be missing for longer than `within_us`.
/// Each node must also exist at the end of the run. A node with the wrong number of `children`
/// counts as missing.
pub(crate) fn check_exists(
    run: &Observed<'_>,
    program: &str,
    (template, children): (&str, Option<u32>),
    healed: Time,
    within_us: u64,
) -> Evaluation {
    let Some(initial) = txns_committed_by(run, healed) else {
        return Evaluation::new(0, NO_LOG);
    };
    let first_deadline = healed.plus(within_us);
    // A program copy may remove its node when it exits. If the copy exits at or after
    // `first_deadline`, require its node only until that deadline.
    let mut required_until = BTreeMap::new();
    for ((_, copy), number) in run.copies_of(program).zip(1..) {
        let until = required_until
            .entry(expand_path(template, &copy.name, number))
            .or_insert(run.end);
        if copy.exited_at.is_some_and(|exit| exit >= first_deadline) {
            *until = first_deadline;
        }
    }
    let failures = required_until.iter().filter_map(|(path, &until)| {
        let (mut node, mut applied) = (Node::after(run, path, initial), initial.len());
        let mut missing_since = (!node.exists_with(children)).then_some(healed);
        for &(at, _) in run.commits.iter().take_while(|(at, _)| *at <= until) {
            if missing_since.is_some_and(|since| since.plus(within_us) < at) {
                break;
            }
            for txn in txns_committed_by(run, at)?.iter().skip(applied) {
                node.apply(txn.session, &txn.what);
                applied += 1;
            }
            missing_since = (!node.exists_with(children)).then(|| missing_since.unwrap_or(at));
        }
        let at = missing_since.map_or(until, |since| until.min(since.plus(within_us)));
        let mut when = format!("at {at}, after the faults ended");
        if missing_since.is_none() && run.end < first_deadline {
            // The run stopped early because all programs exited. Their sessions would have expired
            // by the deadline, so remove their ephemeral nodes.
            node.expire(|_| true);
            when = "after every program has exited".to_string();
        }
        (!node.exists_with(children)).then(|| {
            let mut found = describe_missing(&node, children, &when).about_path(path);
            // Name the copy whose node is missing, unless all copies share one path.
            let mut copies = run.copies_of(program).zip(1..);
            let owner = copies
                .find(|((_, copy), number)| expand_path(template, &copy.name, *number) == *path);
            if let Some(((_, copy), _)) = owner.filter(|_| required_until.len() > 1) {
                found = found.about_host(&copy.name);
            }
            (at, found.with("path", template))
        })
    });
    Evaluation::new(required_until.len(), format!("nodes at {template}")).failing_first(failures)
}

/// Describes a node that is missing or has the wrong number of `children`. `when` is the phrase
/// that gives the time in the message.
fn describe_missing(node: &Node<'_>, children: Option<u32>, when: &str) -> Diagnosis {
    let (path, count) = (node.path, node.children.len());
    let (Some(_), Some(wanted)) = (node.data, children) else {
        return diagnosis!(MissingZnode, "{path} does not exist {when}");
    };
    let code = match count < wanted as usize {
        true => Code::TooFewChildren,
        false => Code::TooManyChildren,
    };
    Diagnosis::new(
        code,
        format!(
            "the number of children of {path} is {count} instead of {wanted} {when}: {}",
            excerpt(&node.view(ViewedPart::Children))
        ),
    )
}

/// Checks the last view that each running copy of `program` printed. A view is the node's data or
/// children, as the copy saw them. The view must have been correct at some time in the last
/// `within_us` of the run.
pub(crate) fn check_views(
    run: &Observed<'_>,
    program: &str,
    pattern: &Regex,
    (template, of): (&str, ViewedPart),
    within_us: u64,
) -> Evaluation {
    let oldest = Time(run.end.0.saturating_sub(within_us));
    let (Some(settled), Some(all)) = (
        txns_committed_by(run, oldest),
        txns_committed_by(run, run.end),
    ) else {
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
        let last = own.find_map(|line| Some((line.at, line.capture(pattern, VIEW)?)));
        let view = normalized(last.map_or("", |(_, view)| view), of);
        let path = expand_path(template, &copy.name, number);
        let mut node = Node::after(run, &path, settled);
        let is_recent = node.view(of) == view
            || all[settled.len()..].iter().any(|txn| {
                node.apply(txn.session, &txn.what);
                node.view(of) == view
            });
        examined += usize::from(last.is_some() && (is_recent || since <= oldest));
        // A copy that restarted less than `within_us` ago may still be catching up.
        if is_recent || since > oldest {
            continue;
        }
        let (who, actual) = (&copy.name, excerpt(&node.view(of)));
        let found = match last {
            None => diagnosis!(
                NoView,
                "{who} printed no view of {path} since it started at {since}; the tree has {actual}"
            ),
            Some((at, _)) => diagnosis!(
                StaleView,
                "{who}'s last view of {path} is {}, printed at {at}; the tree has {actual}, and \
                 has differed from that view for at least {}",
                excerpt(&view),
                duration(within_us)
            ),
        };
        let found = found.about_host(who).about_path(&path);
        failures.push((run.end, found.with("path", template)));
    }
    Evaluation::new(examined, format!("views of {template}")).failing(failures)
}
