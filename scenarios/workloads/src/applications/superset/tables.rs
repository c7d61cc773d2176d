//! The SQLite database of one process, which mirrors the tree. It does not talk to ZooKeeper.

use rusqlite::{Connection, MAIN_DB, OptionalExtension, Result, params};
use std::collections::BTreeMap;
use zabsim_client::recipes::tree_cache::Node;
use zabsim_types::{ZPath, Zxid, parent_of};

/// An in-memory database with the schema in `tables.sql`.
pub(super) struct Tables {
    connection: Connection,
    /// The number of the last change that [`Tables::update_rows`] returned.
    last_event: i64,
}

/// A write requested through SQL.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Write {
    /// The key of the write's row in the `writes` table.
    pub(super) number: i64,
    pub(super) path: ZPath,
    pub(super) op: WriteOp,
}

/// The ZooKeeper operation that a write corresponds to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum WriteOp {
    Create { data: String },
    Set { data: String, version: i32 },
    Delete { version: i32 },
}

/// A node that was created, changed or deleted.
pub(super) struct NodeChange {
    pub(super) path: ZPath,
    /// The node's new `mzxid`. A deletion has [`Zxid::ZERO`], as it does in the history.
    pub(super) mzxid: Zxid,
}

impl Tables {
    pub(super) fn new() -> Result<Tables> {
        let connection = Connection::open_in_memory()?;
        connection.execute_batch(include_str!("tables.sql"))?;
        Ok(Tables {
            connection,
            last_event: 0,
        })
    }

    /// Executes a user's statement with `path` as its parameter. Returns the number of writes that
    /// it queued.
    pub(super) fn execute(&mut self, statement: &str, path: &str) -> Result<u32> {
        let count = "SELECT ifnull(max(number), 0) FROM writes";
        let mut count = self.connection.prepare_cached(count)?;
        let before: u32 = count.query_row([], |row| row.get(0))?;
        self.connection.prepare_cached(statement)?.execute([path])?;
        let now: u32 = count.query_row([], |row| row.get(0))?;
        Ok(now - before)
    }

    /// Returns the oldest write without an outcome.
    pub(super) fn next_write(&mut self) -> Result<Option<Write>> {
        let mut statement = self.connection.prepare_cached(
            "SELECT number, path, operation, data, version FROM writes WHERE outcome IS NULL ORDER BY number LIMIT 1",
        )?;
        let write = statement.query_row([], |row| {
            let path: String = row.get("path")?;
            let operation: String = row.get("operation")?;
            let data = || {
                row.get::<_, Option<String>>("data")
                    .map(Option::unwrap_or_default)
            };
            Ok(Write {
                number: row.get("number")?,
                path: path.into(),
                op: match &*operation {
                    "create" => WriteOp::Create { data: data()? },
                    "set" => WriteOp::Set {
                        data: data()?,
                        version: row.get("version")?,
                    },
                    _ => WriteOp::Delete {
                        version: row.get("version")?,
                    },
                },
            })
        });
        write.optional()
    }

    /// Records the outcome of a write.
    pub(super) fn record_outcome(&mut self, write: &Write, outcome: &str) -> Result<()> {
        let sql = "UPDATE writes SET outcome = ?2 WHERE number = ?1";
        self.connection
            .execute(sql, params![write.number, outcome])?;
        Ok(())
    }

    /// For an injected bug: overwrites a row's data, regardless of the state in ZooKeeper.
    pub(super) fn overwrite_row(&mut self, path: &str, data: &str) -> Result<()> {
        let sql = "UPDATE mirror SET data = ?2, version = version + 1 WHERE path = ?1";
        self.connection.execute(sql, params![path, data])?;
        Ok(())
    }

    /// Updates the rows to match `nodes` in one transaction. If `drops_deleted` is set, deletes the
    /// rows whose nodes are not in `nodes`. Returns the changes since the last call, in order.
    pub(super) fn update_rows<'a>(
        &mut self,
        nodes: impl Iterator<Item = (&'a ZPath, &'a Node)>,
        now_ms: u64,
        drops_deleted: bool,
    ) -> Result<Vec<NodeChange>> {
        let transaction = self.connection.transaction()?;
        transaction
            .prepare_cached("UPDATE clock SET now_ms = ?1")?
            .execute([now_ms as i64])?;
        let mut rows: BTreeMap<String, i64> = transaction
            .prepare_cached("SELECT path, mzxid FROM mirror")?
            .query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?
            .collect::<Result<_>>()?;
        for (path, Node { data, stat }) in nodes {
            let mzxid = stat.mzxid.0 as i64;
            if rows.remove(&**path) == Some(mzxid) {
                continue;
            }
            let parent = parent_of(path).unwrap_or_default();
            let data = data.as_deref().map(String::from_utf8_lossy);
            let czxid = stat.czxid.0 as i64;
            let put = "INSERT INTO mirror VALUES (?1, ?2, ?3, ?4, ?5, ?6) ON CONFLICT (path) DO UPDATE \
                       SET data = excluded.data, version = excluded.version, czxid = excluded.czxid, mzxid = excluded.mzxid";
            let values = params![&**path, parent, data, stat.version, czxid, mzxid];
            transaction.prepare_cached(put)?.execute(values)?;
        }
        if drops_deleted {
            for path in rows.keys() {
                transaction.execute("DELETE FROM mirror WHERE path = ?1", [path])?;
            }
        }
        let changes: Vec<(i64, NodeChange)> = transaction
            .prepare_cached(
                "SELECT number, path, ifnull(mzxid, 0) FROM events WHERE number > ?1 ORDER BY number",
            )?
            .query_map([self.last_event], |row| {
                let (path, mzxid): (String, i64) = (row.get(1)?, row.get(2)?);
                let (path, mzxid) = (path.into(), Zxid(mzxid as u64));
                Ok((row.get(0)?, NodeChange { path, mzxid }))
            })?
            .collect::<Result<_>>()?;
        transaction.commit()?;
        self.last_event = changes
            .last()
            .map_or(self.last_event, |(number, _)| *number);
        Ok(changes.into_iter().map(|(_, change)| change).collect())
    }

    /// Serializes the database to the bytes of a SQLite file.
    pub(super) fn serialize(&mut self) -> Result<Vec<u8>> {
        Ok(self.connection.serialize(MAIN_DB)?.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use zabsim_types::Stat;

    /// Returns a node that was last changed by the zxid `changed`.
    fn node(data: &str, version: i32, changed: u64) -> Node {
        let mzxid = Zxid(changed);
        let stat = Stat {
            version,
            mzxid,
            ..Stat::default()
        };
        Node {
            data: Some(Arc::from(data.as_bytes())),
            stat,
        }
    }

    /// Updates the tables and returns the changed paths with their zxids.
    fn update_rows(tables: &mut Tables, nodes: &[(&str, Node)]) -> Vec<(String, u64)> {
        let nodes: Vec<(ZPath, &Node)> = nodes.iter().map(|(p, n)| ((*p).into(), n)).collect();
        let nodes = nodes.iter().map(|(path, node)| (path, *node));
        let changes = tables.update_rows(nodes, 0, true).expect("valid SQL");
        let changes = changes.into_iter();
        changes
            .map(|change| (change.path.to_string(), change.mzxid.0))
            .collect()
    }

    #[test]
    fn a_statement_queues_a_write_with_the_version_of_its_row() {
        let mut tables = Tables::new().expect("a valid schema");
        update_rows(&mut tables, &[("/a", node("5", 3, 9))]);
        let set = "UPDATE znodes SET data = data + 1 WHERE path = ?1";
        assert_eq!(tables.execute(set, "/a").expect("valid SQL"), 1);
        assert_eq!(tables.execute(set, "/b").expect("valid SQL"), 0);
        let write = tables
            .next_write()
            .expect("valid SQL")
            .expect("a pending write");
        let op = WriteOp::Set {
            data: "6".into(),
            version: 3,
        };
        assert_eq!((&*write.path, &write.op), ("/a", &op));
        tables
            .record_outcome(&write, "BadVersion")
            .expect("valid SQL");
        assert_eq!(tables.next_write().expect("valid SQL"), None);
        let read = "SELECT data FROM znodes";
        let data: String = tables
            .connection
            .query_row(read, [], |row| row.get(0))
            .expect("a row");
        assert_eq!(data, "5", "a rejected write leaves the row unchanged");
    }

    #[test]
    fn rows_follow_the_nodes_and_each_change_is_an_event() {
        let mut tables = Tables::new().expect("a valid schema");
        let changes = update_rows(
            &mut tables,
            &[("/a", node("1", 0, 1)), ("/b", node("1", 0, 2))],
        );
        assert_eq!(changes, [("/a".to_owned(), 1), ("/b".to_owned(), 2)]);
        assert!(
            update_rows(
                &mut tables,
                &[("/a", node("1", 0, 1)), ("/b", node("1", 0, 2))]
            )
            .is_empty()
        );
        let changes = update_rows(&mut tables, &[("/b", node("2", 1, 3))]);
        assert_eq!(changes, [("/b".to_owned(), 3), ("/a".to_owned(), 0)]);
    }
}
