//! TCP's segments, and the routes that they take.

/// A unit of transmission on a connection.
pub(super) enum Segment {
    Syn,
    SynAck,
    /// One or more packets of data that arrive together. Without data, it is a probe.
    Data(Vec<u8>),
    /// A window update: the sender's application has read this many more bytes.
    Window(u32),
    Fin,
    Reset,
}

/// The kind of endpoint at a connection's destination address.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    /// Another host.
    Direct,
    /// The client port of a server (see `gateway.rs`).
    Gateway,
    /// No host has the address.
    Nowhere,
}
