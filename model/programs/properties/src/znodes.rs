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

/// Checks the views that each running copy of `program` printed. A view is the node's data or
/// children, as the copy saw them. At the end of the run, and at each change of the node after the
/// faults, the copy's latest view must have been correct at some time in the last `within_us`.
pub(crate) fn check_views(
    run: &Observed<'_>,
    program: &str,
    pattern: &Regex,
    (template, of): (&str, ViewedPart),
    within_us: u64,
) -> Evaluation {
    let (mut examined, mut failures) = (0, Vec::new());
    for ((index, copy), number) in run.copies_of(program).zip(1..) {
        let Some(since) = copy.running_since else {
            continue;
        };
        let path = expand_path(template, &copy.name, number);
        let Some(contents) = contents_over_time(run, &path, of) else {
            return Evaluation::new(0, NO_LOG);
        };
        let own =
            (run.output.iter()).filter(|line| (line.instance, line.start) == (index, copy.starts));
        let views =
            own.filter_map(|line| Some((line.at, normalized(line.capture(pattern, VIEW)?, of))));
        let views = Vec::from_iter(views);
        let content_at = |at: Time| {
            contents
                .partition_point(|(from, _)| *from <= at)
                .saturating_sub(1)
        };
        // A later change can make a frozen view correct again, so look just before each change too.
        let changes = contents[1..]
            .iter()
            .map(|(at, _)| Time(at.0.saturating_sub(1)));
        let changes = changes.filter(|at| contents[0].0.plus(within_us) <= *at);
        let mut has_examined = false;
        let stale = changes.chain([run.end]).find_map(|now| {
            let oldest = Time(now.0.saturating_sub(within_us));
            let last = views[..views.partition_point(|(at, _)| *at <= now)].last();
            let view = last.map_or("", |(_, view)| view);
            let recent = &contents[content_at(oldest)..=content_at(now)];
            let is_recent = recent.iter().any(|(_, content)| content == view);
            has_examined |= last.is_some() && (is_recent || since <= oldest);
            // A copy that restarted less than `within_us` ago may still be catching up.
            (!is_recent && since <= oldest).then_some((now, last))
        });
        examined += usize::from(has_examined);
        let Some((now, last)) = stale else { continue };
        let (who, actual) = (&copy.name, excerpt(&contents[content_at(now)].1));
        let found = match last {
            None => diagnosis!(
                NoView,
                "{who} printed no view of {path} since it started at {since}; the tree has {actual}"
            ),
            Some((at, view)) => diagnosis!(
                StaleView,
                "{who}'s last view of {path} is {}, printed at {at}; the tree has {actual}, and \
                 has differed from that view for at least {}",
                excerpt(view),
                duration(within_us)
            ),
        };
        let found = found.about_host(who).about_path(&path);
        failures.push((now, found.with("path", template)));
    }
    Evaluation::new(examined, format!("views of {template}")).failing(failures)
}

/// Returns the correct view of `path` when the faults ended, and after each later change, with the
/// times. `None` if the log is not available.
fn contents_over_time(
    run: &Observed<'_>,
    path: &str,
    of: ViewedPart,
) -> Option<Vec<(Time, String)>> {
    let start = run.commits.first()?.0;
    let mut applied = txns_committed_by(run, start)?;
    let mut node = Node::after(run, path, applied);
    let mut contents = vec![(start, node.view(of))];
    for (at, _) in run.commits.iter().filter(|(at, _)| *at <= run.end) {
        let committed = txns_committed_by(run, *at)?;
        for txn in committed.iter().skip(applied.len()) {
            node.apply(txn.session, &txn.what);
            let content = node.view(of);
            if contents.last().is_some_and(|(_, last)| *last != content) {
                contents.push((*at, content));
            }
        }
        applied = committed;
    }
    Some(contents)
}
