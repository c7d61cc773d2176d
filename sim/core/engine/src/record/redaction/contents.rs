//! Visits the names and data that clients have put into histories, logs and recorded inputs.

use crate::environment::external::{ExternalInput, ProgramEvent};
use crate::environment::host_event::HostEvent;
use std::sync::Arc;
use zabsim_guarantees::CommittedLog;
use zabsim_types::committed_log::TxnKind;
use zabsim_types::{ClientFrame, Data, HistoryKind, Op, Reply, SessionChange, ZPath};

/// Reads or replaces each value that may contain a secret.
pub(crate) trait Visitor {
    /// Receives the path or the name of a znode.
    fn path(&mut self, path: &mut ZPath);
    /// Receives the data of a znode.
    fn data(&mut self, data: &mut Data);
    /// Receives the arguments of `addAuth`.
    fn login(&mut self, scheme: &mut Arc<str>, auth: &mut Arc<str>);
    /// Receives the name of a claimed resource.
    fn claim(&mut self, what: &mut Arc<str>);
    /// Receives a text that no check of a history reads, such as a line of output.
    fn text(&mut self, text: &mut String);

    /// Like [`Visitor::text`], for a shared text.
    fn shared_text(&mut self, shared: &mut Arc<str>) {
        let mut text = shared.to_string();
        self.text(&mut text);
        *shared = text.into();
    }

    /// Receives a znode that a client writes.
    fn node(&mut self, path: &mut ZPath, data: &mut Data) {
        self.path(path);
        self.data(data);
    }

    fn op(&mut self, op: &mut Op) {
        match op {
            Op::Create { path, data, .. } | Op::SetData { path, data, .. } => self.node(path, data),
            Op::Delete { path, .. }
            | Op::DeleteContainer { path }
            | Op::GetData { path, .. }
            | Op::Exists { path, .. }
            | Op::GetChildren { path, .. }
            | Op::Sync { path, .. }
            | Op::Check { path, .. }
            | Op::GetAcl { path }
            | Op::SetAcl { path, .. }
            | Op::AddWatch { path, .. }
            | Op::RemoveWatches { path, .. }
            | Op::CheckWatches { path, .. }
            | Op::GetEphemerals { prefix: path }
            | Op::GetAllChildrenNumber { path } => self.path(path),
            Op::Multi { ops } | Op::MultiRead { ops } => ops.iter_mut().for_each(|op| self.op(op)),
            Op::AddAuth { scheme, auth } => self.login(scheme, auth),
            Op::CloseSession | Op::WhoAmI | Op::Reconfig { .. } => {}
        }
    }

    fn reply(&mut self, reply: &mut Reply) {
        match reply {
            Reply::Created { path, .. } | Reply::Synced { path } => self.path(path),
            Reply::Data { data, .. } => self.data(data),
            Reply::Children { names: paths, .. } | Reply::Ephemerals { paths } => {
                self.paths([paths])
            }
            Reply::Multi { results } => results.iter_mut().for_each(|part| self.reply(part)),
            Reply::MultiRead { results } => results
                .iter_mut()
                .flatten()
                .for_each(|part| self.reply(part)),
            _ => {}
        }
    }

    fn paths<const N: usize>(&mut self, lists: [&mut Vec<ZPath>; N]) {
        lists.into_iter().flatten().for_each(|path| self.path(path));
    }

    fn event(&mut self, event: &mut HistoryKind) {
        match event {
            HistoryKind::Invoke { request, .. } => self.op(request),
            HistoryKind::Ok { result, .. } => self.reply(result),
            HistoryKind::Watch { event, .. } => self.path(&mut event.path),
            HistoryKind::Session {
                change: SessionChange::WatchesNamed(named),
            } => self.paths([
                &mut named.data,
                &mut named.exists,
                &mut named.child,
                &mut named.persistent,
                &mut named.recursive,
            ]),
            HistoryKind::Recipe(recipe) => self.path(&mut recipe.object),
            HistoryKind::Claim(claim) => {
                self.claim(&mut claim.what);
                claim
                    .line
                    .iter_mut()
                    .for_each(|line| self.shared_text(line));
            }
            HistoryKind::Fail { .. } | HistoryKind::Info { .. } | HistoryKind::Session { .. } => {}
        }
    }

    fn log(&mut self, log: &mut CommittedLog) {
        (log.txns.iter_mut()).for_each(|txn| self.transaction(&mut txn.what));
    }

    fn transaction(&mut self, txn: &mut TxnKind) {
        match txn {
            TxnKind::Create { path, data, .. } | TxnKind::SetData { path, data } => {
                self.path(path);
                self.data(data);
            }
            TxnKind::SetAcl { path, .. } | TxnKind::Delete { path } | TxnKind::Check { path } => {
                self.path(path)
            }
            TxnKind::Multi { parts } => parts.iter_mut().for_each(|part| self.transaction(part)),
            TxnKind::CreateSession { .. } | TxnKind::CloseSession | TxnKind::Error { .. } => {}
        }
    }

    fn input(&mut self, input: &mut ExternalInput) {
        match input {
            ExternalInput::Frame(_, ClientFrame::Request { op, .. }) => self.op(op),
            ExternalInput::Frame(
                _,
                ClientFrame::SetWatches {
                    data,
                    exists,
                    child,
                    persistent,
                    recursive,
                    ..
                },
            ) => {
                self.paths([data, exists, child, persistent, recursive]);
            }
            ExternalInput::Program(_, ProgramEvent::Claims { what, line, .. }) => {
                self.claim(what);
                self.shared_text(line);
            }
            ExternalInput::Program(_, ProgramEvent::Releases(what)) => self.claim(what),
            ExternalInput::Program(_, ProgramEvent::Host(HostEvent::Claim(change))) => {
                let mut what = change.what.as_str().into();
                self.claim(&mut what);
                change.what = what.to_string();
                change.token.iter_mut().for_each(|token| self.text(token));
            }
            ExternalInput::Program(_, ProgramEvent::Misses(text)) | ExternalInput::Note(text) => {
                self.text(text)
            }
            ExternalInput::Program(_, event) => super::text_of(event)
                .into_iter()
                .for_each(|text| self.text(text)),
            _ => {}
        }
    }
}
