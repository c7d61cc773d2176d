//! A group: members that come and go, seen by all; with it, service discovery, and a [`Ring`] that spreads work over the members.
//!
//! # What it guarantees
//!
//! - **A member is one for as long as it lives and wants to be.** Its node is ephemeral and goes with its session, or with the
//!   [`GroupMember`] that stands for it; what a dead session left behind is nobody's own.
//! - **Every view converges.** When all is quiet all see the same members, with what these last said of themselves; see
//!   [`tree_cache`](super::tree_cache). Each then sends the same key to the same member.
//! - **Only what must move moves** when a member comes or goes: see [`ring`](super::ring).
//!
//! A member that died is seen until its session expires. What it said of its health is by then as old as that.
//!
//! ```
//! # zabsim::check([1], |sim| async move {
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
//! let ready = members.iter().filter(|(_, said)| said.as_deref() == Some(&b"ready"[..]));
//! assert_eq!(ready.map(|(name, _)| name).collect::<Vec<_>>(), ["ann"]);
//! let well = members.route_among(4711, |said| said.as_deref() == Some(b"ready")).expect("one is");
//! assert!(well.ends_with("ann"));
//!
//! ann.leave().await?;
//! members.refresh().await?;
//! assert_eq!(members.route(4711), Some("bob"));
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::after_lost_reply::{past_read_only, settled_children};
use super::presence::Presence;
use super::ring::Ring;
use super::tree_cache::{Node, TreeCache};
use crate::bugs::BreakableRules;
use crate::port::child;
use crate::{Client, ClientError};
use std::collections::BTreeMap;
use std::sync::Arc;
use zabsim_types::{Data, ErrorCode, RecipeStep, ZPath};

/// Stands between the GUID and the member's name in that of its node.
const MARKER: &str = "-member-";

/// A group, named by a path. Cheap to make, and may be used again and again.
#[derive(Clone)]
pub struct GroupMembership {
    client: Client,
    path: ZPath,
}

impl GroupMembership {
    /// The group at `path`, for this client.
    pub fn new(client: &Client, path: impl Into<ZPath>) -> GroupMembership {
        GroupMembership {
            client: client.clone(),
            path: path.into(),
        }
    }

    /// Becomes a member of that name, which has no `/` in it, and says something of itself: its address, its health. Fails with
    /// [`ClientError::SessionExpired`] if the session ends first.
    pub async fn join(
        &self,
        name: &str,
        said: impl AsRef<[u8]>,
    ) -> Result<GroupMember, ClientError> {
        let (label, said) = (format!("{MARKER}{name}"), Some(Arc::from(said.as_ref())));
        let namesake = match self.client.bugs().joins_with_own_node() {
            true => None,
            false => self.namesake(&label).await?,
        };
        let presence = match namesake {
            Some(presence) => presence,
            None => Presence::appear(&self.client, &self.path, &label, said).await?,
        };
        let token = presence.token();
        self.client
            .note(&self.path, RecipeStep::MemberJoined { token });
        Ok(GroupMember {
            group: self.clone(),
            presence,
        })
    }

    /// A node that has that name already.
    async fn namesake(&self, label: &str) -> Result<Option<Presence>, ClientError> {
        let names = settled_children(&self.client, &self.path, false).await?;
        let Some(name) = names.iter().find(|name| name.ends_with(label)) else {
            return Ok(None);
        };
        let path = child(&self.path, name);
        let read = self.client.get_data(path.clone()).await;
        let token = read.ok().map(|(_, stat)| stat.czxid);
        Ok(token.map(|token| Presence::found(&self.client, &self.path, path, token)))
    }

    /// Follows who is a member. It outlives the client's sessions.
    pub fn members(&self) -> Members {
        Members {
            client: self.client.clone(),
            view: TreeCache::new(&self.client, self.path.clone(), 1),
            ring: (0, Ring::default()),
        }
    }
}

/// A membership. Dropped, it ends.
pub struct GroupMember {
    group: GroupMembership,
    presence: Presence,
}

impl GroupMember {
    /// Says something else of itself from now on.
    pub async fn set_data(&self, said: impl AsRef<[u8]>) -> Result<(), ClientError> {
        loop {
            if self.presence.is_over() {
                return Err(ClientError::SessionExpired);
            }
            let set = self
                .group
                .client
                .set_data(self.presence.path().clone(), &said, -1);
            match set.await {
                Ok(_) => return Ok(()),
                Err(ClientError::ConnectionLoss { .. }) => {}
                Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                    past_read_only(&self.group.client).await;
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Is a member no longer. Done when that is certain.
    pub async fn leave(self) -> Result<(), ClientError> {
        let token = self.presence.token();
        let is_gone = match self.group.client.bugs().leaves_by_deleting() {
            true => self.presence.leave().await?,
            false => !self.presence.is_over(),
        };
        if is_gone {
            self.group
                .client
                .note(&self.group.path, RecipeStep::MemberLeft { token });
        }
        Ok(())
    }
}

/// Who is a member, as far as this client knows.
pub struct Members {
    client: Client,
    view: TreeCache,
    /// The ring of the members that the view's edition of that number shows.
    ring: (u64, Ring),
}

impl Members {
    /// Waits until something has changed: see [`TreeCache::changed`].
    pub async fn changed(&mut self) -> Result<(), ClientError> {
        self.view.changed().await
    }

    /// Knows all that has happened by now: see [`TreeCache::refresh`].
    pub async fn refresh(&mut self) -> Result<(), ClientError> {
        self.view.refresh().await
    }

    /// The members by their names, with what each says of itself. Of two with the same name it is the later one: the other is what a
    /// dead session left behind.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Data)> {
        self.by_name()
            .into_iter()
            .map(|(name, (_, node))| (name, &node.data))
    }

    /// Their names, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.by_name().into_keys()
    }

    /// The node of whom a key belongs to among those that say something which `fits`: a member that is not well, say, is passed over, and
    /// the keys of all others stay where they are.
    pub fn route_among(&mut self, key: u64, fits: impl Fn(&Data) -> bool) -> Option<&ZPath> {
        self.turn_ring();
        let members = self.by_name();
        let mut order = self.ring.1.members_from(key);
        order.find_map(|name| {
            let (path, node) = members.get(name)?;
            fits(&node.data).then_some(*path)
        })
    }

    /// Sees to it that the ring is that of the members.
    fn turn_ring(&mut self) {
        if self.ring.0 != self.view.edition() {
            let ring = match self.client.bugs().places_members_by_name() {
                true => Ring::of(self.names()),
                false => Ring::with((0..).zip(self.names().map(Arc::from))),
            };
            self.ring = (self.view.edition(), ring);
        }
    }

    /// To whom a key belongs; `None` where there is no member.
    pub fn route(&mut self, key: u64) -> Option<&str> {
        self.turn_ring();
        let mut members = self.by_name();
        let member = match self.client.bugs().routes_by_ring() {
            true => self.ring.1.member_for(key)?,
            false => {
                let place = key.checked_rem(members.len() as u64)?;
                members.keys().copied().nth(place as usize)?
            }
        };
        let (node, _) = members.remove(member)?;
        let view = self.view.name();
        self.view.record(node, RecipeStep::KeyRouted { view, key });
        Some(member)
    }

    fn by_name(&self) -> BTreeMap<&str, (&ZPath, &Node)> {
        let mut members: BTreeMap<&str, (&ZPath, &Node)> = BTreeMap::new();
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

#[doc(hidden)]
pub use {GroupMember as Member, GroupMembership as Group};

/// Names of the first release.
#[doc(hidden)]
impl GroupMember {
    pub async fn say(&self, said: impl AsRef<[u8]>) -> Result<(), ClientError> {
        self.set_data(said).await
    }
}
