//! A minimal ZooKeeper server for the tests of unmodified clients. It supports what locks and
//! elections need: nodes, watches, and sessions that never expire.

use crate::harness::{Client, Responses, Server};
use std::collections::BTreeMap;

// ZooKeeper's error codes.
const UNIMPLEMENTED: i32 = -6;
const NO_NODE: i32 = -101;
const NODE_EXISTS: i32 = -110;

#[derive(Default)]
struct Node {
    data: Vec<u8>,
    /// The zxid of the node's creation.
    created: i64,
    /// The number of children ever created, which is the next sequence number.
    children: i32,
    /// The session that owns an ephemeral node, or 0 for a persistent node.
    owner: i64,
}

/// The state of the service.
#[derive(Default)]
pub struct ZooKeeper {
    nodes: BTreeMap<String, Node>,
    last_zxid: i64,
    /// The session ID of each client that has completed its handshake.
    sessions: BTreeMap<Client, i64>,
    /// The bytes received so far of each client's incomplete request.
    partial_requests: BTreeMap<Client, Vec<u8>>,
    /// The watches that have not fired, as (path, whether it is a child watch, client).
    watches: Vec<(String, bool, Client)>,
}

/// Encodes values in the wire format.
#[derive(Default)]
struct Writer(Vec<u8>);

impl Writer {
    fn int(mut self, value: i32) -> Self {
        self.0.extend(value.to_be_bytes());
        self
    }
    fn long(mut self, value: i64) -> Self {
        self.0.extend(value.to_be_bytes());
        self
    }
    fn bytes(self, value: &[u8]) -> Self {
        let mut writer = self.int(value.len() as i32);
        writer.0.extend(value);
        writer
    }
    /// Returns the encoded values with a length prefix.
    fn frame(self) -> Vec<u8> {
        Self::default().bytes(&self.0).0
    }
}

/// Reads a 32-bit integer and advances `from`.
fn int(from: &mut &[u8]) -> i32 {
    let (value, rest) = from
        .split_first_chunk()
        .expect("the request has four more bytes");
    *from = rest;
    i32::from_be_bytes(*value)
}

/// Reads a length-prefixed buffer and advances `from`.
fn bytes(from: &mut &[u8]) -> Vec<u8> {
    let length = int(from).max(0) as usize;
    let (value, rest) = from.split_at(length);
    *from = rest;
    value.to_vec()
}

/// Reads a path and advances `from`. The root is represented by an empty string.
fn path(from: &mut &[u8]) -> String {
    let path = String::from_utf8(bytes(from)).expect("the path is UTF-8");
    if path == "/" { String::new() } else { path }
}

/// Returns the parent's path. For the root, returns a string that is not a valid path.
fn parent(path: &str) -> &str {
    path.rfind('/').map_or("none", |at| &path[..at])
}

impl Server for ZooKeeper {
    fn accepts(&mut self, port: u16) -> bool {
        port == 2181
    }

    fn receive(&mut self, from: Client, bytes: &[u8]) -> Option<Responses> {
        let mut all = self.partial_requests.remove(&from).unwrap_or_default();
        all.extend(bytes);
        let mut responses = Vec::new();
        while let Some((length, rest)) = all.split_first_chunk() {
            let length = i32::from_be_bytes(*length) as usize;
            let Some(message) = rest.get(..length) else {
                break;
            };
            let message = message.to_vec();
            all.drain(..4 + length);
            responses.extend(self.response(from, &message));
        }
        self.partial_requests.insert(from, all);
        Some(responses)
    }
}

impl ZooKeeper {
    fn children(&self, path: &str) -> Vec<&str> {
        let own = self
            .nodes
            .keys()
            .filter(|other| *other != path && parent(other) == path);
        own.map(|child| &child[path.len() + 1..]).collect()
    }

    /// Encodes the `Stat` of the node at `path`.
    fn stat(&self, path: &str) -> Vec<u8> {
        let node = &self.nodes[path];
        let stat = Writer::default()
            .long(node.created)
            .long(node.created)
            .long(0)
            .long(0)
            .int(0)
            .int(node.children)
            .int(0);
        let stat = stat
            .long(node.owner)
            .int(node.data.len() as i32)
            .int(self.children(path).len() as i32);
        stat.long(node.created).0
    }

    /// Fires the watches on `path`: the child watches if `children` is true, or else the data
    /// watches. `kind` is the event type: 1 (created), 2 (deleted) or 4 (children changed).
    fn notify(&mut self, kind: i32, path: &str, children: bool, responses: &mut Responses) {
        for watch in std::mem::take(&mut self.watches) {
            if watch.0 == path && watch.1 == children {
                // The fields are the xid of a watch event (-1), no zxid, no error, the event type,
                // the state `SyncConnected` (3) and the path.
                let event = Writer::default()
                    .int(-1)
                    .long(-1)
                    .int(0)
                    .int(kind)
                    .int(3)
                    .bytes(path.as_bytes());
                responses.push((watch.2, event.frame()));
            } else {
                self.watches.push(watch);
            }
        }
    }

    /// Deletes the node at `path`, and adds the resulting watch events to `responses`.
    fn remove(&mut self, path: &str, responses: &mut Responses) {
        self.last_zxid += 1;
        self.nodes.remove(path);
        self.notify(2, path, false, responses);
        self.notify(4, parent(path), true, responses);
    }

    /// Handles one request, and returns the watch events and the reply.
    fn response(&mut self, client: Client, message: &[u8]) -> Responses {
        let mut responses = Vec::new();
        let Some(&session) = self.sessions.get(&client) else {
            let session = self.sessions.len() as i64 + 1;
            self.sessions.insert(client, session);
            // The fields are the protocol version, the timeout in milliseconds, the session ID, the
            // password and the read-only flag.
            let mut handshake = Writer::default()
                .int(0)
                .int(6000)
                .long(session)
                .bytes(&[7; 16]);
            handshake.0.push(0);
            return vec![(client, handshake.frame())];
        };
        self.nodes.entry(String::new()).or_default();
        let message = &mut &*message;
        let (xid, operation) = (int(message), int(message));
        let reply = match operation {
            // create, create2, createContainer
            1 | 15 | 19 => self.create(session, operation, message, &mut responses),
            // delete
            2 => match path(message) {
                path if self.nodes.contains_key(&path) => {
                    self.remove(&path, &mut responses);
                    Ok(Vec::new())
                }
                _ => Err(NO_NODE),
            },
            // exists, getData, getChildren, getChildren2
            3 | 4 | 8 | 12 => self.read_node(client, operation, message),
            // sync
            9 => Ok(Writer::default().bytes(&bytes(message)).0),
            // closeSession
            -11 => {
                let own = self
                    .nodes
                    .iter()
                    .filter(|(_, node)| node.owner == session)
                    .map(|(path, _)| path.clone());
                for path in own.collect::<Vec<_>>() {
                    self.remove(&path, &mut responses);
                }
                Ok(Vec::new())
            }
            // ping, setWatches and other requests that need no result
            11 | 17 | 18 | 101 | 105 => Ok(Vec::new()),
            _ => Err(UNIMPLEMENTED),
        };
        let (error, body) = reply.map_or_else(|error| (error, Vec::new()), |body| (0, body));
        let mut reply = Writer::default().int(xid).long(self.last_zxid).int(error);
        reply.0.extend(body);
        responses.push((client, reply.frame()));
        responses
    }

    /// Handles `create` (1), `create2` (15) and `createContainer` (19). Returns the body of the
    /// reply, or an error code.
    fn create(
        &mut self,
        session: i64,
        operation: i32,
        message: &mut &[u8],
        responses: &mut Responses,
    ) -> Result<Vec<u8>, i32> {
        const EPHEMERAL: i32 = 1;
        const SEQUENTIAL: i32 = 2;
        let (mut path, data) = (path(message), bytes(message));
        for _ in 0..int(message) {
            let _acl_entry = (int(message), bytes(message), bytes(message));
        }
        let flags = int(message);
        let parent_path = parent(&path).to_owned();
        let directory = self.nodes.get_mut(&parent_path).ok_or(NO_NODE)?;
        if flags & SEQUENTIAL != 0 && operation != 19 {
            path = format!("{path}{:010}", directory.children);
        }
        if self.nodes.contains_key(&path) {
            return Err(NODE_EXISTS);
        }
        self.last_zxid += 1;
        if let Some(directory) = self.nodes.get_mut(&parent_path) {
            directory.children += 1;
        }
        let owner = if flags & EPHEMERAL != 0 { session } else { 0 };
        self.nodes.insert(
            path.clone(),
            Node {
                data,
                created: self.last_zxid,
                children: 0,
                owner,
            },
        );
        self.notify(1, &path, false, responses);
        self.notify(4, &parent_path, true, responses);
        let mut status = Writer::default().bytes(path.as_bytes());
        if operation != 1 {
            status.0.extend(self.stat(&path));
        }
        Ok(status.0)
    }

    /// Handles `exists` (3), `getData` (4), `getChildren` (8) and `getChildren2` (12).
    fn read_node(
        &mut self,
        client: Client,
        operation: i32,
        message: &mut &[u8],
    ) -> Result<Vec<u8>, i32> {
        let path = path(message);
        let exists = self.nodes.contains_key(&path);
        if message.first() == Some(&1) && (exists || operation == 3) {
            self.watches.push((path.clone(), operation > 4, client));
        }
        if !exists {
            return Err(NO_NODE);
        }
        let mut found = Writer::default();
        if operation == 4 {
            found = found.bytes(&self.nodes[&path].data);
        }
        if operation > 4 {
            let children = self.children(&path);
            found = found.int(children.len() as i32);
            for child in children {
                found = found.bytes(child.as_bytes());
            }
        }
        if operation != 8 {
            found.0.extend(self.stat(&path));
        }
        Ok(found.0)
    }
}
