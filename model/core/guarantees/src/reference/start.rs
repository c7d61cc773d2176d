//! The state in which servers start, apart from their [`Settings`].

use super::initial_tree::InitialTree;
use super::model::Model;
use super::settings::Settings;
use zabsim_types::access::AccessControl;

/// The servers' initial tree and access control settings.
#[derive(Clone, Copy, Debug, Default)]
pub struct Start<'a> {
    /// The initial tree. `None` is an empty database.
    pub tree: Option<&'a InitialTree>,
    /// Whether ACLs are enforced, and which schemes they may use.
    pub access: AccessControl,
}

impl<'a> Start<'a> {
    /// Returns the start from `tree` with the default access control settings.
    pub fn from_tree(tree: Option<&'a InitialTree>) -> Start<'a> {
        let access = AccessControl::default();
        Start { tree, access }
    }

    /// Returns the model before the first transaction.
    pub fn model(self, settings: &Settings) -> Model {
        let mut model = match self.tree {
            Some(tree) => Model::with_tree(settings.clone(), tree),
            None => Model::with(settings.clone()),
        };
        model.access = self.access;
        model
    }
}
