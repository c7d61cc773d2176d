//! Group membership and service discovery, with a [`Ring`] that assigns keys to members.
//!
//! # Guarantees
//!
//! - **Membership is ephemeral.** A member's node is deleted when its session ends or its
//!   [`GroupMember`] is dropped. A member never adopts a node left by an expired session.
//! - **Views converge.** Once changes stop, all clients see the same members and data (see
//!   [`tree_cache`](super::tree_cache)), and route each key to the same member.
//! - **Few keys move** when a member joins or leaves. See [`ring`](super::ring).
//!
//! A crashed member stays visible, with its last published data, until its session expires.
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::group::GroupMembership;
//!
//! let client = sim.connect().await;
//! let printers = GroupMembership::new(&client, "/services/printer");
//! let ann = printers.join("ann", "ready").await?;
//! let bob = printers.join("bob", "ready").await?;
//!
//! let mut members = printers.members();
//! members.refresh().await?;
//! assert_eq!(members.names().collect::<Vec<_>>(), ["ann", "bob"]);
//!
//! bob.set_data("out of paper").await?;
//! members.changed().await?;
//! let ready = members.iter().filter(|(_, data)| data.as_deref() == Some(&b"ready"[..]));
//! assert_eq!(ready.map(|(name, _)| name).collect::<Vec<_>>(), ["ann"]);
//! let healthy = members.route_among(4711, |data| data.as_deref() == Some(b"ready"));
//! assert!(healthy.expect("ann is ready").ends_with("ann"));
//!
//! ann.leave().await?;
//! members.refresh().await?;
//! assert_eq!(members.route(4711), Some("bob"));
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::ephemeral_node::EphemeralNode;
use super::retry::{list_children, wait_for_read_write};
use super::ring::Ring;
use super::tree_cache::{Node, TreeCache};
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::port::child_path;
use crate::{Client, ClientError};
use std::sync::Arc;
use zabsim_collections::SortedMap;
use zabsim_types::{Data, ErrorCode, RecipeStep, ZPath};

/// The text between the GUID and the member's name in a node name.
const MARKER: &str = "-member-";

/// A handle to the group at a path. It is cheap to create and reusable.
#[derive(Clone)]
pub struct GroupMembership {
    client: Client,
    path: ZPath,
}

impl GroupMembership {
    /// Returns a handle to the group at `path`.
    pub fn new(client: &Client, path: impl IntoPath) -> GroupMembership {
        GroupMembership {
            client: client.clone(),
            path: path.into_path(),
        }
    }

    /// Joins the group as `name`, which must not contain `/`, and publishes `data`, such as an
    /// address or health status. Fails with [`ClientError::SessionExpired`] if the session ends
    /// first.
    pub async fn join(
        &self,
        name: &str,
        data: impl AsRef<[u8]>,
    ) -> Result<GroupMember, ClientError> {
        let (label, data) = (format!("{MARKER}{name}"), Some(Arc::from(data.as_ref())));
        let same_name_node = match self.client.bugs().joins_with_own_node() {
            true => None,
            false => self.same_name_node(&label).await?,
        };
        let own_node = match same_name_node {
            Some(own_node) => own_node,
            None => EphemeralNode::create_under(&self.client, &self.path, &label, data).await?,
        };
        let token = own_node.token();
        self.client
            .record_step(&self.path, RecipeStep::MemberJoined { token });
        Ok(GroupMember {
            group: self.clone(),
            own_node,
        })
    }

    /// For an injected bug: adopts an existing node whose name ends with `label`, which contains
    /// the member name.
    async fn same_name_node(&self, label: &str) -> Result<Option<EphemeralNode>, ClientError> {
        let names = list_children(&self.client, &self.path, false).await?;
        let Some(name) = names.iter().find(|name| name.ends_with(label)) else {
            return Ok(None);
        };
        let path = child_path(&self.path, name);
        let read = self.client.get_data(path.clone()).await;
        let token = read.ok().map(|(_, stat)| stat.czxid);
        Ok(token.map(|token| EphemeralNode::adopt(&self.client, &self.path, path, token)))
    }

    /// Returns a view of the group's members. The view survives session changes.
    pub fn members(&self) -> Members {
        Members {
            client: self.client.clone(),
            view: TreeCache::new(&self.client, self.path.clone(), 1),
            ring: Ring::default(),
            ring_revision: 0,
        }
    }
}

/// This client's membership in a group. Dropping it leaves the group.
pub struct GroupMember {
    group: GroupMembership,
    own_node: EphemeralNode,
}

impl GroupMember {
    /// Replaces the data that this member publishes.
    pub async fn set_data(&self, data: impl AsRef<[u8]>) -> Result<(), ClientError> {
        loop {
            if self.own_node.is_over() {
                return Err(ClientError::SessionExpired);
            }
            let set = self
                .group
                .client
                .set_data(self.own_node.path().clone(), &data, -1);
            match set.await {
                Ok(_) => return Ok(()),
                Err(ClientError::ConnectionLoss { .. }) => {}
                Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                    wait_for_read_write(&self.group.client).await;
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Leaves the group, and waits until the member's node is deleted or its session has ended.
    pub async fn leave(self) -> Result<(), ClientError> {
        let token = self.own_node.token();
        let is_gone = match self.group.client.bugs().leaves_by_deleting() {
            true => self.own_node.leave().await?,
            false => !self.own_node.is_over(),
        };
        if is_gone {
            self.group
                .client
                .record_step(&self.group.path, RecipeStep::MemberLeft { token });
        }
        Ok(())
    }
}

/// A cached view of a group's members.
pub struct Members {
    client: Client,
    view: TreeCache,
    ring: Ring,
    /// The revision of `view` that `ring` was built from.
    ring_revision: u64,
}

impl Members {
    /// Waits until the members or their data change. See [`TreeCache::changed`].
    pub async fn changed(&mut self) -> Result<(), ClientError> {
        self.view.changed().await
    }

    /// Updates the view with all changes made before this call. See [`TreeCache::refresh`].
    pub async fn refresh(&mut self) -> Result<(), ClientError> {
        self.view.refresh().await
    }

    /// Iterates over the members' names and data, sorted by name. If two nodes have the same member
    /// name, the newer one wins, because the older one is left over from an earlier session.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Data)> {
        self.by_name()
            .into_iter()
            .map(|(name, (_, node))| (name, &node.data))
    }

    /// Iterates over the members' names in sorted order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.by_name().into_keys()
    }

    /// Returns the node of the member that owns `key`, skipping members whose data does not satisfy
    /// `fits`. Skipping a member does not move the other members' keys. Returns `None` if no member
    /// fits.
    pub fn route_among(&mut self, key: u64, fits: impl Fn(&Data) -> bool) -> Option<&ZPath> {
        self.rebuild_ring();
        let members = self.by_name();
        let mut order = self.ring.members_from(key);
        order.find_map(|name| {
            let (path, node) = members.get(name)?;
            fits(&node.data).then_some(*path)
        })
    }

    /// Rebuilds the ring if the cache has changed.
    fn rebuild_ring(&mut self) {
        if self.ring_revision != self.view.revision() {
            let ring = match self.client.bugs().places_members_by_name() {
                true => Ring::of(self.names()),
                false => Ring::from_seeds((0..).zip(self.names().map(Arc::from))),
            };
            self.ring = ring;
            self.ring_revision = self.view.revision();
        }
    }

    /// Returns the name of the member that owns `key`, or `None` if the group is empty.
    pub fn route(&mut self, key: u64) -> Option<&str> {
        self.rebuild_ring();
        let mut members = self.by_name();
        let member = match self.client.bugs().routes_by_ring() {
            true => self.ring.member_for(key)?,
            false => {
                let index = key.checked_rem(members.len() as u64)?;
                members.keys().copied().nth(index as usize)?
            }
        };
        let (node, _) = members.remove(member)?;
        let view = self.view.id();
        self.view.record(node, RecipeStep::KeyRouted { view, key });
        Some(member)
    }

    /// Returns each member's path and node, by member name. The newest node wins if names collide.
    fn by_name(&self) -> SortedMap<&str, (&ZPath, &Node)> {
        let mut members: SortedMap<&str, (&ZPath, &Node)> = SortedMap::new();
        for (path, node) in self.view.iter() {
            let Some((_, name)) = path
                .rsplit('/')
                .next()
                .and_then(|name| name.split_once(MARKER))
            else {
                continue;
            };
            let member = members.entry(name).or_insert((path, node));
            if member.1.stat.czxid < node.stat.czxid {
                *member = (path, node);
            }
        }
        members
    }
}
