//! The node data of the service discovery application, shared by its instances and its check.

/// The znode data of a service instance that accepts calls. With any other data, or none, the
/// instance does not accept calls.
pub const READY: &str = "ready";
