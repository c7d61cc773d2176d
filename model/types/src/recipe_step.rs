//! The table of the steps that recipes record in a history, for their checks.
//!
//! A row has a step's number in the trace hash, which stays for good, its fields, and its words, which the path of its object follows.

use crate::Zxid;
use serde::{Deserialize, Serialize};

macro_rules! steps {
    ($(
        $(#[$doc:meta])+
        $number:literal $step:ident $({ $(#[$field_doc:meta] $field:ident: $type:ty,)+ })? => $words:expr;
    )+) => {
        /// The steps that the recipes' checks know.
        #[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case", tag = "step")]
        pub enum RecipeStep {
            $($(#[$doc])+ $step $({ $(#[$field_doc] $field: $type),+ })?,)+
        }

        impl RecipeStep {
            pub(crate) fn words(self) -> String {
                match self {
                    $(RecipeStep::$step $({ $($field),+ })? => {
                        $($(_ = $field;)+)?
                        $words
                    })+
                }
            }

            /// Appends its number and its fields, as the trace hash takes them in.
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
    /// Wants the lock.
    0 LockWanted => "wants the lock".into();
    /// Holds the lock from now on, as far as it knows.
    1 LockAcquired {
        /// The fencing token: the creating transaction of the contender's node.
        token: Zxid,
    } => format!("acquired, with token {token}, the lock");
    /// Gave it back: from now on it does not act as the holder.
    2 LockReleased {
        /// The token of the hold.
        token: Zxid,
    } => format!("released, with token {token}, the lock");
    /// Learned that it may hold it no longer (disconnected, expired): stopped acting as the holder.
    3 LockLost {
        /// The token of the hold.
        token: Zxid,
    } => format!("gave up, with token {token}, the lock");
    /// A side effect under the lock reached the guarded resource.
    4 FencedWrite {
        /// The token that came with it.
        token: Zxid,
        /// Whether the resource took it.
        accepted: bool,
    } => {
        let came = if accepted { "taken" } else { "refused" };
        format!("wrote with token {token}, and it was {came}, under the lock")
    };
    /// Stands for election.
    5 ElectionEntered => "stands for election at".into();
    /// Leads from now on, as far as it knows.
    6 LeaderElected {
        /// The term: the creating transaction of the candidate's node.
        term: Zxid,
    } => format!("leads, in term {term}, by");
    /// Leads no longer, by its own will or because it lost touch.
    7 LeaderResigned {
        /// The term that ends.
        term: Zxid,
    } => format!("leads no longer, in term {term}, by");
    /// Wants to hold something that several may hold at once, as far as each of them allows it.
    8 ShareWanted => "wants a hold of".into();
    /// Holds it from now on, as far as it knows.
    9 ShareHeld {
        /// Tells the hold from others: the transaction that stands for it.
        token: Zxid,
        /// How many may hold it beside each other while this one does, itself included; `None`: any number.
        most: Option<u32>,
    } => match most {
        Some(most) => format!("holds, with token {token} and as one of {most} at most,"),
        None => format!("holds, with token {token} and as one of many,"),
    };
    /// Gave it back, or learned that it may hold it no longer: from now on it does not act as a holder.
    10 ShareEnded {
        /// The token of the hold.
        token: Zxid,
    } => format!("holds no longer, with token {token},");
    /// Took an element off the queue: it is this client's alone.
    11 ItemTaken {
        /// The element: the transaction that put it there.
        item: Zxid,
        /// The state in which it was the first, as far as its taker knows.
        seen: Zxid,
    } => format!("took element {item} off");
    /// Is through with an element that it worked on, and is about to remove it from the queue.
    12 ItemDone {
        /// The element: the transaction that put it there.
        item: Zxid,
    } => format!("is through with element {item} of");
    /// Wants to add so much to a counter, once.
    13 AddWanted {
        /// How much.
        by: i64,
    } => format!("wants to add {by} to");
    /// Added it.
    14 Added {
        /// What the counter came to.
        to: i64,
    } => format!("added, which made {to} of");
    /// Has come to a barrier, and waits for others.
    15 BarrierReached => "has come to the barrier".into();
    /// Goes on behind the barrier.
    16 BarrierEntered {
        /// Tells it from others: the transaction that made its node.
        token: Zxid,
        /// With how many others at least, itself included.
        size: u32,
        /// Which time the barrier opened: those with the same number went in together.
        round: u32,
    } => format!("goes on, with token {token} and with {size} at least, behind");
    /// Is through with what it did behind the barrier.
    17 BarrierDone {
        /// Its token.
        token: Zxid,
    } => format!("is through, with token {token}, behind");
    /// Has waited until all who went in with it are through.
    18 BarrierLeft {
        /// Its token.
        token: Zxid,
    } => format!("knows that all are through, with token {token}, behind");
    /// Has come to a gate, to go through, to close it or to open it.
    32 GateReached {
        /// Tells it from others of the same client.
        visit: u64,
    } => "has come to the gate".into();
    /// The gate has been so since this one came, if only for a moment. Where it was open whoever wanted to go through has done that.
    33 GateFound {
        /// Which time.
        visit: u64,
        /// Whether closed; else open.
        closed: bool,
    } => format!("found {} since it came", if closed { "closed" } else { "open" });
    /// Is a member of a group from now on, as far as it knows.
    34 MemberJoined {
        /// The transaction that made its node.
        token: Zxid,
    } => format!("is a member, with token {token}, of");
    /// Is a member no longer, and its node is gone.
    35 MemberLeft {
        /// Its token.
        token: Zxid,
    } => format!("is, with token {token}, no member any more of");
    /// Shows from now on what is at a path, and so many levels below it.
    19 ViewBegun {
        /// Tells it from others of the same client.
        view: u64,
        /// How many levels.
        levels: u32,
    } => format!("follows, {levels} levels deep,");
    /// Shows a node, which is what this is about, as it was at its last change.
    20 ViewShown {
        /// Which view.
        view: u64,
        /// The transaction of that change; 0: there is no such node.
        version: Zxid,
    } => format!("shows what {version} made of");
    /// Is to show everything that has happened by now.
    21 ViewAsked {
        /// Which view.
        view: u64,
    } => "wants to show the newest of".into();
    /// Shows it.
    22 ViewFresh {
        /// Which view.
        view: u64,
    } => "shows the newest of".into();
    /// Returns what a view shows of the node that this is about, as the value of a configuration.
    36 SettingRead {
        /// Which view.
        view: u64,
        /// The transaction that set the value; 0: there is none.
        version: Zxid,
    } => format!("goes by what {version} made of");
    /// Has a number that is nobody else's.
    24 NumberDrawn {
        /// From which source: tells it from others of the same client.
        source: u64,
        /// The number.
        number: i64,
    } => format!("has number {number} of");
    /// Votes on a transaction, as the participant that this is about.
    25 VoteCast {
        /// Whether it can do its part.
        yes: bool,
    } => format!("votes {} as", if yes { "yes" } else { "no" });
    /// Knows what became of a transaction.
    26 OutcomeLearned {
        /// Whether it was committed.
        committed: bool,
        /// How many participants it has.
        of: u32,
    } => match committed {
        true => "knows of the commit of".into(),
        false => "knows of the end without effect of".into(),
    };
    /// Sends what has this key to the member that this is about, which a view of the members shows.
    23 KeyRouted {
        /// Which view.
        view: u64,
        /// The key.
        key: u64,
    } => format!("sends key {key} to");
    /// What the object stands for has taken effect outside of the service, where nothing takes it back.
    27 TookEffect {
        /// The token by which it was let in.
        token: Zxid,
    } => format!("brought into effect, with token {token},");
    /// Stored a document outside of the service, or deleted it there.
    29 Stored {
        /// Its version from now on: the transaction that asked for the change.
        version: Zxid,
    } => format!("stored, as of {version},");
    /// Calls the instance of a service that this is about.
    30 Called => "calls".into();
    /// Runs the release from now on that a node held at its last change.
    31 Installed {
        /// The transaction of that change.
        change: Zxid,
    } => format!("installs the release as of {change} of");
    /// Goes by that state of a configuration from now on.
    28 Follows {
        /// The transaction that made it.
        change: Zxid,
    } => format!("goes by the state of {change} of");
    /// Holds this lock together with the others of a set, whose steps follow one another in the order in which they were taken.
    37 HeldInSet {
        /// Tells the set from others of the same client.
        set: u64,
        /// The token of the hold.
        token: Zxid,
    } => format!("holds, with token {token} and as part of a set, the lock");
}

/// The type of a step's field, with its bytes in the trace.
trait StepField {
    fn append_to(self, out: &mut Vec<u8>);
}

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
