//! Syntax examples for `zabsim list` and the manual: a file with every key, and a line for each
//! fault, trigger and operation. Tests verify that each example parses as described.

/// A commented scenario that shows every key.
pub const EVERY_KEY: &str = include_str!("../../format.toml");

/// Each kind of fault, with example lines for a `[[fault]]`.
pub const FAULTS: &[(&str, &str)] = zabsim_simulator::spec::Action::EXAMPLES;

/// An example of each kind of trigger, with its description.
pub const TRIGGERS: &[(&str, &str)] = &[
    (r#"at = "5s""#, "at this virtual time"),
    (
        r#"after = "label""#,
        "when the fault with this label fires; add `delay = \"500ms\"` to fire later",
    ),
    (
        r#"when = { send = "NEWLEADER" }"#,
        "a server sends this message; filter with `from` and `to`",
    ),
    (
        r#"when = { receive = "ACK" }"#,
        "a server is about to receive this message; filter with `from` and `to`",
    ),
    (
        r#"when = { disk = "sync" }"#,
        "a server or program does this disk operation; filter with `file` (a name prefix) and `server`",
    ),
    (
        r#"when = { note = "established" }"#,
        "a server reports this event or coverage mark (`zabsim list marks`); filter with `server`",
    ),
    (
        "when = { reply = 1 }",
        "this client gets a reply; 0 means any client",
    ),
    (
        "when = { notification = 1 }",
        "this client gets a watch notification; 0 means any client",
    ),
    (
        r#"when = { site = "create /locks/*", before = true }"#,
        "a program reaches this site; `server` selects the programs",
    ),
    (
        r#"when = { send = "COMMIT", nth = 3 }"#,
        "the third matching event; valid in any `when`",
    ),
    (
        r#"when = { send = "COMMIT", not_before = "5s" }"#,
        "ignores events before this time; valid in any `when`",
    ),
    (
        r#"when = { send = "COMMIT", after = "label" }"#,
        "ignores events until this fault has fired; valid in any `when`",
    ),
];

/// An example of each operation for an `[[op]]`, with its description.
pub const OPERATIONS: &[(&str, &str)] = &[
    (
        r#"do = { create = "/a", data = "x", mode = "ephemeral", acl = ["world:anyone:r"] }"#,
        "creates a node; modes: persistent (default), ephemeral, persistent_sequential, ephemeral_sequential, container, \
         container_sequential, persistent_with_ttl, persistent_sequential_with_ttl (these two with ttl); acl: default open to all",
    ),
    (
        r#"do = { delete = "/a", version = 0 }"#,
        "deletes a node if its version matches (default: any version)",
    ),
    (
        r#"do = { set = "/a", data = "y", version = 0 }"#,
        "sets a node's data if its version matches (default: any version)",
    ),
    (
        r#"do = { get = "/a", watch = true }"#,
        "reads a node's data, and optionally sets a watch",
    ),
    (
        r#"do = { exists = "/a", watch = true }"#,
        "checks whether a node exists",
    ),
    (
        r#"do = { children = "/a", watch = true }"#,
        "lists a node's children",
    ),
    (
        r#"do = { sync = "/", mode = "quorum" }"#,
        "waits for the server to catch up; modes: leader (default), quorum (linearizable)",
    ),
    (
        r#"do = { multi = [{ check = "/a", version = 0 }, { delete = "/a" }] }"#,
        "applies several operations atomically",
    ),
    (
        r#"do = { check = "/a", version = 0 }"#,
        "fails the enclosing multi if the node's version differs",
    ),
    ("do = { close_session = true }", "closes the session"),
    (r#"do = { get_acl = "/a" }"#, "reads a node's ACL"),
    (
        r#"do = { set_acl = "/a", acl = ["world:anyone:cdrwa"], version = 0 }"#,
        "replaces a node's ACL if the ACL version matches (default: any version)",
    ),
    (
        r#"do = { add_auth = "digest", auth = "user:password" }"#,
        "authenticates the client; a failure ends the session",
    ),
    ("do = { who_am_i = true }", "lists the client's identities"),
    (
        r#"do = { add_watch = "/a", mode = "persistent_recursive" }"#,
        "sets a persistent watch; modes: persistent (default), persistent_recursive",
    ),
    (
        r#"do = { remove_watches = "/a", kind = "any" }"#,
        "removes watches; kinds: any (default), data, children, persistent, persistent_recursive",
    ),
    (
        r#"do = { check_watches = "/a", kind = "data" }"#,
        "checks whether a watch of this kind is set",
    ),
    (
        r#"do = { multi_read = [{ get = "/a" }, { children = "/" }] }"#,
        "performs several reads, each with its own result",
    ),
    (
        r#"do = { ephemerals = "/" }"#,
        "lists the session's ephemeral nodes under a path",
    ),
    (
        r#"do = { all_children_number = "/" }"#,
        "counts a node's descendants",
    ),
    (
        r#"do = { reconfig = { joining = "server.4=…", leaving = "2" } }"#,
        "adds and removes members, or replaces them all (new_members); from_config is the \
         required configuration version",
    ),
];

/// The other keys of an `[[op]]`, with their descriptions. See [`super::OUTCOMES`] for the outcome
/// keywords.
pub const BESIDE_OPERATIONS: &[(&str, &str)] = &[
    (r#"expect = { data = "x" }"#, "a `get` returned this data"),
    (
        r#"expect = { children = ["a", "b"] }"#,
        "`children` returned these names, in any order",
    ),
    (
        r#"claims = "leadership""#,
        "on success, the client claims this resource; overlapping claims fail the run",
    ),
    (
        r#"claims = { what = "ledger", when_first = true, for = "5s", until = "disconnected" }"#,
        "the claim starts when the new node has the lowest sequence number, and ends after \
         `for` or when the client is disconnected (or expired)",
    ),
    (
        r#"releases = "leadership""#,
        "the claim ends when the client sends the request",
    ),
    (
        r#"as_holder_of = "leadership""#,
        "the operation must not succeed after another client has claimed this resource",
    ),
];
