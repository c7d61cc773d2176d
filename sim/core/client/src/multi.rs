//! Builders for compound requests: multi, multiRead and reconfig.

use crate::IntoPath;
use crate::api::to_data;
use zabsim_types::{Acl, CreateMode, Op};

/// A list of writes and version checks that succeed or fail together, under one zxid.
///
/// ```
/// use zabsim_client::Multi;
/// use zabsim_types::CreateMode;
///
/// let transfer = Multi::new()
///     .check("/accounts", 7)
///     .set_data("/accounts/a", b"90", -1)
///     .set_data("/accounts/b", b"110", -1)
///     .create("/transfers/t-", b"10", CreateMode::PersistentSequential);
/// assert_eq!(transfer.ops().len(), 4);
/// ```
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Multi {
    ops: Vec<Op>,
}

impl Multi {
    /// Returns an empty multi.
    pub fn new() -> Multi {
        Multi::default()
    }

    /// Adds a `create` with an open ACL.
    pub fn create(self, path: impl IntoPath, data: impl AsRef<[u8]>, mode: CreateMode) -> Multi {
        self.create_acl(path, data, mode, Acl::OPEN)
    }

    /// Adds a `create` with the given ACL.
    pub fn create_acl(
        self,
        path: impl IntoPath,
        data: impl AsRef<[u8]>,
        mode: CreateMode,
        acl: Acl,
    ) -> Multi {
        self.with_op(Op::Create {
            path: path.into_path(),
            data: to_data(data),
            mode,
            with_stat: false,
            acl,
        })
    }

    /// Adds a `delete`. A version of −1 matches any.
    pub fn delete(self, path: impl IntoPath, version: i32) -> Multi {
        self.with_op(Op::Delete {
            path: path.into_path(),
            version,
        })
    }

    /// Adds a `setData`. A version of −1 matches any.
    pub fn set_data(self, path: impl IntoPath, data: impl AsRef<[u8]>, version: i32) -> Multi {
        self.with_op(Op::SetData {
            path: path.into_path(),
            data: to_data(data),
            version,
        })
    }

    /// Adds a check that the node exists and has `version`.
    pub fn check(self, path: impl IntoPath, version: i32) -> Multi {
        self.with_op(Op::Check {
            path: path.into_path(),
            version,
        })
    }

    fn with_op(mut self, op: Op) -> Multi {
        self.ops.push(op);
        self
    }

    /// Returns the operations, in order.
    pub fn ops(&self) -> &[Op] {
        &self.ops
    }
}

impl From<Multi> for Op {
    fn from(multi: Multi) -> Op {
        Op::Multi { ops: multi.ops }
    }
}

/// A list of reads that see one state of the server. Each read has its own result.
///
/// ```
/// use zabsim_client::MultiRead;
///
/// let both = MultiRead::new().get_data("/a").get_children("/a");
/// assert_eq!(both.ops().len(), 2);
/// ```
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MultiRead {
    ops: Vec<Op>,
}

impl MultiRead {
    /// Returns an empty list of reads.
    pub fn new() -> MultiRead {
        MultiRead::default()
    }

    /// Adds a `getData`.
    pub fn get_data(self, path: impl IntoPath) -> MultiRead {
        self.with_op(Op::GetData {
            path: path.into_path(),
            watch: false,
        })
    }

    /// Adds a `getChildren`.
    pub fn get_children(self, path: impl IntoPath) -> MultiRead {
        self.with_op(Op::GetChildren {
            path: path.into_path(),
            watch: false,
            with_stat: false,
        })
    }

    fn with_op(mut self, op: Op) -> MultiRead {
        self.ops.push(op);
        self
    }

    /// Returns the reads, in order.
    pub fn ops(&self) -> &[Op] {
        &self.ops
    }
}

impl From<MultiRead> for Op {
    fn from(reads: MultiRead) -> Op {
        Op::MultiRead { ops: reads.ops }
    }
}

/// A change to the ensemble's membership.
///
/// ```
/// use zabsim_client::Reconfig;
///
/// let exchange = Reconfig::new()
///     .join("server.4=s4:2888:3888:participant;2181")
///     .leave("2")
///     .from_config(7);
/// ```
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reconfig {
    /// The comma-separated configuration lines of the servers to add or update, if any.
    joining: Option<String>,
    /// The comma-separated IDs of the servers to remove, if any.
    leaving: Option<String>,
    /// The comma-separated configuration lines that replace the whole membership, if any.
    new_members: Option<String>,
    /// The required configuration version, or −1 for any.
    from_config: i64,
}

impl Default for Reconfig {
    fn default() -> Reconfig {
        Reconfig {
            joining: None,
            leaving: None,
            new_members: None,
            from_config: -1,
        }
    }
}

impl Reconfig {
    /// Returns an empty change that applies to any configuration version.
    pub fn new() -> Reconfig {
        Reconfig::default()
    }

    /// Adds or updates a server. `server` is a configuration line, such as
    /// `server.4=s4:2888:3888;2181`.
    pub fn join(mut self, server: &str) -> Reconfig {
        append_comma_separated(&mut self.joining, server);
        self
    }

    /// Removes the server with this ID, such as `"2"`.
    pub fn leave(mut self, server: &str) -> Reconfig {
        append_comma_separated(&mut self.leaving, server);
        self
    }

    /// Adds a configuration line to a list that replaces the whole membership. Cannot be combined
    /// with `join` or `leave`.
    pub fn member(mut self, server: &str) -> Reconfig {
        append_comma_separated(&mut self.new_members, server);
        self
    }

    /// Applies the change only if the current configuration has `version`.
    pub fn from_config(mut self, version: i64) -> Reconfig {
        self.from_config = version;
        self
    }
}

fn append_comma_separated(list: &mut Option<String>, item: &str) {
    match list {
        None => *list = Some(item.to_owned()),
        Some(list) => {
            list.push(',');
            list.push_str(item);
        }
    }
}

impl From<Reconfig> for Op {
    fn from(change: Reconfig) -> Op {
        Op::Reconfig {
            joining: change.joining.map(Into::into),
            leaving: change.leaving.map(Into::into),
            new_members: change.new_members.map(Into::into),
            from_config: change.from_config,
        }
    }
}
