//! The steps that recipes (locks, elections, queues and other patterns built on ZooKeeper) record
//! in a history, so that checks can verify them. A step's *object* is the path of the lock,
//! election or other structure that the step concerns.
//!
//! Each row of `steps!` defines a step's numeric tag, fields and description. The tag is part of
//! the trace hash, so it must never change. Callers append the object's path to the description.
//! The macro accepts only one line of documentation per field.

use crate::Zxid;
use serde::{Deserialize, Serialize};

macro_rules! steps {
    ($(
        $(#[$doc:meta])+
        $number:literal $step:ident $({ $(#[$field_doc:meta] $field:ident: $type:ty,)+ })? => $words:expr;
    )+) => {
        /// A step that a client performs in a recipe. The enclosing `RecipeEvent` names the object.
        #[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case", tag = "step")]
        pub enum RecipeStep {
            $($(#[$doc])+ $step $({ $(#[$field_doc] $field: $type),+ })?,)+
        }

        impl RecipeStep {
            pub(crate) fn description(self) -> String {
                match self {
                    $(RecipeStep::$step $({ $($field),+ })? => {
                        $($(_ = $field;)+)?
                        $words
                    })+
                }
            }

            /// Appends the step's tag and fields in the encoding of the trace hash.
            #[doc(hidden)]
            pub fn append_to(self, out: &mut Vec<u8>) {
                match self {
                    $(RecipeStep::$step $({ $($field),+ })? => {
                        out.push($number);
                        $($($field.append_to(out);)+)?
                    })+
                }
            }
        }
    };
}

steps! {
    /// The client starts waiting for the lock.
    0 LockWanted => "requests the lock".into();
    /// The client assumes that it holds the lock from now on.
    1 LockAcquired {
        /// The fencing token: the zxid that created the contender's node.
        token: Zxid,
    } => format!("acquired, with token {token}, the lock");
    /// The client released the lock and no longer acts as its holder.
    2 LockReleased {
        /// The token of the hold.
        token: Zxid,
    } => format!("released, with token {token}, the lock");
    /// The client stopped acting as the holder because of a disconnect or expiry.
    3 LockLost {
        /// The token of the hold.
        token: Zxid,
    } => format!("abandoned, with token {token}, the lock");
    /// A side effect under the lock reached the guarded resource.
    4 FencedWrite {
        /// The write's fencing token.
        token: Zxid,
        /// Whether the resource accepted the write.
        accepted: bool,
    } => {
        let outcome = if accepted { "accepted" } else { "rejected" };
        format!("wrote with token {token} ({outcome}) under the lock")
    };
    /// The client enters the election.
    5 ElectionEntered => "enters the election".into();
    /// The client assumes that it is the leader from now on.
    6 LeaderElected {
        /// The term: the zxid that created the candidate's node.
        term: Zxid,
    } => format!("leads, in term {term}, the election");
    /// The client stopped leading, voluntarily or because of a disconnect.
    7 LeaderResigned {
        /// The term that ends.
        term: Zxid,
    } => format!("resigns, in term {term}, from the election");
    /// The client starts waiting for a resource that may have several holders.
    8 ShareWanted => "requests".into();
    /// The client assumes that it holds the shared resource from now on.
    9 ShareHeld {
        /// The zxid that identifies this hold.
        token: Zxid,
        /// Maximum number of concurrent holders, including this one. `None` is unlimited.
        most: Option<u32>,
    } => match most {
        Some(1) => format!("holds, with token {token},"),
        Some(most) => format!("holds, with token {token} (holder limit {most}),"),
        None => format!("holds, with token {token} (shared),"),
    };
    /// The client released or lost the shared resource and no longer acts as a holder.
    10 ShareEnded {
        /// The token of the hold.
        token: Zxid,
    } => format!("releases, with token {token},");
    /// The client took an element from the queue for its exclusive use.
    11 ItemTaken {
        /// The zxid that created the element.
        item: Zxid,
        /// The zxid of the state in which the client saw the element at the head of the queue.
        seen: Zxid,
    } => format!("dequeued element {item} from");
    /// The client has processed an element and is about to remove it from the queue.
    12 ItemDone {
        /// The zxid that created the element.
        item: Zxid,
    } => format!("finished processing element {item} of");
    /// The client intends to add an amount to the counter, exactly once.
    13 AddWanted {
        /// The amount to add.
        by: i64,
    } => format!("starts adding {by} to");
    /// The client completed an addition to the counter.
    14 Added {
        /// The counter's value after the addition.
        to: i64,
    } => format!("wrote the sum {to} to");
    /// The client arrived at the barrier and waits for others.
    15 BarrierReached => "arrives at the barrier".into();
    /// The client passed the barrier and starts its work.
    16 BarrierEntered {
        /// The zxid that created the client's node.
        token: Zxid,
        /// The number of clients required, including this one.
        size: u32,
        /// The barrier's round. Clients with the same round entered together.
        round: u32,
    } => format!("enters, with token {token} and at least {size} participants, the barrier");
    /// The client finished its work inside the barrier.
    17 BarrierDone {
        /// The token with which the client entered.
        token: Zxid,
    } => format!("finishes, with token {token}, inside the barrier");
    /// The client left the barrier because all clients of its round have finished.
    18 BarrierLeft {
        /// The token with which the client entered.
        token: Zxid,
    } => format!("leaves, with token {token}, the barrier");
    /// The client starts a *visit*, which is one attempt to pass, close or open a gate. A gate is a
    /// node that blocks clients while it is closed.
    32 GateReached {
        /// Identifies the visit among those of this client.
        visit: u64,
    } => "arrives at the gate".into();
    /// The client ends its visit, and reports a state that the gate had at some point during the
    /// visit. If the gate was open, a waiting client has passed.
    33 GateFound {
        /// The visit that ends.
        visit: u64,
        /// Whether the gate was closed.
        closed: bool,
    } => format!("observes the {} gate", if closed { "closed" } else { "open" });
    /// The client assumes that it is a member of the group from now on.
    34 MemberJoined {
        /// The zxid that created the member's node.
        token: Zxid,
    } => format!("joins, with token {token}, the group");
    /// The client has left the group, and its node is gone.
    35 MemberLeft {
        /// The token with which the client joined.
        token: Zxid,
    } => format!("leaves, with token {token}, the group");
    /// The client starts a cached view of the subtree at the object's path.
    19 ViewBegun {
        /// Identifies the view among those of this client.
        view: u64,
        /// The number of levels below the path that the view includes.
        levels: u32,
    } => format!("watches, {levels} levels deep,");
    /// A view now shows a version of the node at the object's path.
    20 ViewShown {
        /// The view's ID.
        view: u64,
        /// The zxid of the node's last change, or 0 if the node does not exist.
        version: Zxid,
    } => format!("caches version {version} of");
    /// The client asks a view to catch up with everything that has happened so far.
    21 ViewAsked {
        /// The view's ID.
        view: u64,
    } => "starts refreshing its view of".into();
    /// A view reports that it has caught up, as requested by `ViewAsked`.
    22 ViewFresh {
        /// The view's ID.
        view: u64,
    } => "has an up-to-date view of".into();
    /// The client reads the object's node from a view, as a configuration value.
    36 SettingRead {
        /// The view's ID.
        view: u64,
        /// The zxid that set the value, or 0 if there is no value.
        version: Zxid,
    } => format!("uses cached version {version} of");
    /// The client obtained a unique number.
    24 NumberDrawn {
        /// Identifies the number's generator among those of this client.
        source: u64,
        /// The number obtained.
        number: i64,
    } => format!("receives ID {number} from");
    /// A participant in a two-phase commit votes on the transaction. The object is the
    /// participant's node.
    25 VoteCast {
        /// Whether the participant votes to commit.
        yes: bool,
    } => format!("votes {} as", if yes { "yes" } else { "no" });
    /// The client learned a transaction's outcome.
    26 OutcomeLearned {
        /// Whether the transaction was committed.
        committed: bool,
        /// The number of participants.
        of: u32,
    } => match committed {
        true => "observes the commit of".into(),
        false => "observes the abort of".into(),
    };
    /// The client routes a key to the member at the object's path.
    23 KeyRouted {
        /// The view of the group's members that the client used.
        view: u64,
        /// The routed key.
        key: u64,
    } => format!("routes key {key} to");
    /// The object's task had its irreversible effect outside ZooKeeper.
    27 TookEffect {
        /// The fencing token with which the effect was accepted.
        token: Zxid,
    } => format!("executed, with token {token},");
    /// The client stored or deleted a document outside ZooKeeper.
    29 Stored {
        /// The document's new version: the zxid that requested the change.
        version: Zxid,
    } => format!("stored version {version} of");
    /// The client calls the service instance at the object's path.
    30 Called => "calls".into();
    /// The client has installed the software release that the object's node describes.
    31 Installed {
        /// The zxid that wrote the release.
        change: Zxid,
    } => format!("installs version {change} of");
    /// The client uses this version of the configuration from now on.
    28 Follows {
        /// The zxid that wrote the version.
        change: Zxid,
    } => format!("uses version {change} of");
    /// The client holds this lock as part of a set of locks. The steps for one set are consecutive
    /// in the history, in order of acquisition.
    37 HeldInSet {
        /// Identifies the set among those of this client.
        set: u64,
        /// The token of the hold.
        token: Zxid,
    } => format!("holds, with token {token} and as part of a set, the lock");
}

/// A field of a step, with its encoding in the trace hash.
trait StepField {
    fn append_to(self, out: &mut Vec<u8>);
}

/// Implements `StepField` for each type, as the little-endian bytes of the given integer.
macro_rules! little_endian {
    ($($type:ty: |$value:ident| $integer:expr;)+) => {
        $(impl StepField for $type {
            fn append_to(self, out: &mut Vec<u8>) {
                let $value = self;
                out.extend_from_slice(&$integer.to_le_bytes());
            }
        })+
    };
}

little_endian! {
    u32: |number| number;
    u64: |number| number;
    i64: |number| number;
    bool: |flag| u8::from(flag);
    Zxid: |zxid| zxid.0;
}

impl StepField for Option<u32> {
    fn append_to(self, out: &mut Vec<u8>) {
        self.is_some().append_to(out);
        if let Some(number) = self {
            number.append_to(out);
        }
    }
}
