//! Names of the random streams of a run. **Changing one changes every run.**
//!
//! A [`Stream`](crate::Stream) is keyed by its name, so that a name is data and no prose: it stays as it is, whatever becomes of the code
//! around it. Hashed in the same way, as the index of a stream, and therefore frozen too: the names of random faults (`KINDS` in
//! `faults/draw/templates.rs`) and the labels of faults.

/// Time that a message takes; the index is the path.
pub(crate) const LINK_LATENCY: &str = "link latency";
/// Election messages that are lost or repeated.
pub(crate) const ELECTION_LOSS: &str = "election loss";
/// The part of what was under way that a broken connection still delivers.
pub(crate) const LOST_TAIL: &str = "lost tail";
/// Durations of a server's disk operations.
pub(crate) const DISK: &str = "disk";
/// What becomes of a disk's unsynced writes in a crash. The seed is drawn from the disk's stream.
pub(crate) const DISK_FATE: &str = "disk fate";
/// Offset and drift of a server's clock.
pub(crate) const CLOCK: &str = "clock";
/// Time until a crashed server starts again.
pub(crate) const RESTART: &str = "restart";
/// Transactions between two snapshots of a server.
pub(crate) const SNAP_COUNT: &str = "snap count";
/// Salt of the passwords of sessions.
pub(crate) const PASSWORDS: &str = "passwords";
/// Order in which a client tries the servers.
pub(crate) const CLIENT_SERVERS: &str = "client servers";
/// Unique parts of the node names that a client's recipes create.
pub(crate) const CLIENT_GUID: &str = "client guid";
/// Everything that a client's program draws.
pub(crate) const WORKLOAD: &str = "workload";
/// Threads and random numbers of a user's program; the index is its place among all of them.
pub(crate) const PROGRAM: &str = "program";
/// The same of a server that is a program; the index is its place.
pub(crate) const FOREIGN: &str = "foreign server";
/// What of its unsynced changes survives a crash; the index is its place.
pub(crate) const FOREIGN_DISK: &str = "foreign disk";
/// Server and lifetime of a client's duplicate connection; the index is the hash of the fault's label.
pub(crate) const GHOST: &str = "ghost";

/// Delays of the first stage of a server's pipeline. Scenario files name the stages so, too.
pub(crate) const PREPARE: &str = "prepare";
/// Delays of the second.
pub(crate) const APPLY: &str = "apply";
/// Delays of the third.
pub(crate) const SNAPSHOT: &str = "snapshot";

/// How frequent faults are in a seed of the profile `any`.
pub(crate) const NEMESIS_WEATHER: &str = "nemesis weather";
/// Times of the bursts of faults.
pub(crate) const NEMESIS_STORMS: &str = "nemesis storms";
/// Whether a seed has a kind of fault at all; the index is the hash of the kind's name.
pub(crate) const NEMESIS_SWARM: &str = "nemesis swarm";
/// A fault of one kind in one burst; the index is the hash of the kind's name plus the burst's number.
pub(crate) const NEMESIS_FAULTS: &str = "nemesis faults";
/// Servers for targets such as `random-2`; the index is the hash of the fault's label, here and below.
pub(crate) const NEMESIS_TARGETS: &str = "nemesis targets";
/// Servers for the target `majority`.
pub(crate) const NEMESIS_MAJORITY: &str = "nemesis majority";
/// Servers for `random-2` in the event that a fault waits for.
pub(crate) const NEMESIS_PATTERN: &str = "nemesis pattern";
