//! The models that a history can be checked against.

use super::fields;

/// The type of object that a history describes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Object {
    /// A register: read, write.
    Register,
    /// A register with compare-and-set.
    Cas,
    /// A key-value store: get, put, append.
    Kv,
    /// A counter: add, read.
    Counter,
    /// A set: add, remove, contains, read.
    Set,
    /// A FIFO queue: enqueue, dequeue, and drain, which returns a list of dequeued elements.
    Queue,
    /// A queue that may deliver its elements in any order.
    UnorderedQueue,
    /// A lock: acquire, release. Numbers returned by acquisitions are fencing tokens.
    Mutex,
    /// A lock that any process may release.
    OwnerlessMutex,
    /// Registers that transactions read and write atomically.
    MultiRegister,
    /// Bank accounts: transfers, and reads of all balances.
    Bank,
    /// etcd, as its robustness tests use it.
    Etcd,
}

impl Object {
    /// All variants, in the order in which model inference tries them.
    pub const ALL: [Object; 12] = [
        Object::Register,
        Object::Cas,
        Object::Kv,
        Object::Counter,
        Object::Set,
        Object::Queue,
        Object::UnorderedQueue,
        Object::Mutex,
        Object::OwnerlessMutex,
        Object::MultiRegister,
        Object::Bank,
        Object::Etcd,
    ];

    /// The name that `--model` accepts.
    pub fn name(self) -> &'static str {
        match self {
            Object::Register => "register",
            Object::Cas => "cas",
            Object::Kv => "kv",
            Object::Counter => "counter",
            Object::Set => "set",
            Object::Queue => "queue",
            Object::UnorderedQueue => "unordered-queue",
            Object::Mutex => "mutex",
            Object::OwnerlessMutex => "ownerless-mutex",
            Object::MultiRegister => "multi-register",
            Object::Bank => "bank",
            Object::Etcd => "etcd",
        }
    }

    /// The name for use in a sentence, after "a".
    pub fn title(self) -> &'static str {
        match self {
            Object::Cas => "compare-and-set register",
            Object::Kv => "key-value store",
            Object::Queue => "FIFO queue",
            Object::UnorderedQueue => "queue with unordered delivery",
            Object::OwnerlessMutex => "mutex that any process may release",
            Object::MultiRegister => "multi-register",
            Object::Etcd => "store with revisions (etcd)",
            other => other.name(),
        }
    }

    /// The names of the supported operations.
    #[inline]
    pub fn operations(self) -> &'static [&'static str] {
        match self {
            Object::Register => &["read", "write"],
            Object::Cas => &["read", "write", "cas"],
            Object::Kv => &["get", "put", "append"],
            Object::Counter => &["read", "add", "inc", "dec"],
            Object::Set => &["read", "add", "remove", "contains"],
            Object::Queue | Object::UnorderedQueue => &["enqueue", "dequeue", "drain"],
            Object::Mutex | Object::OwnerlessMutex => &["acquire", "release"],
            Object::MultiRegister => &["txn"],
            Object::Bank => &["read", "transfer"],
            Object::Etcd => &[fields::ETCD],
        }
    }

    /// Whether the model supports operation `f`.
    #[inline]
    pub(super) fn supports(self, f: &str) -> bool {
        // Compare bytes inline, because `==` calls `memcmp`, which is slower for short names.
        let is_match = |known: &&str| known.len() == f.len() && known.bytes().eq(f.bytes());
        self.operations().iter().any(is_match)
    }
}
