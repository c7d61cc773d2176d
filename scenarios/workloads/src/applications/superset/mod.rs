//! SQL access to the tree, modeled on a BI tool such as Apache Superset. Each process mirrors the
//! tree into SQLite tables through watches, and its users read and write those tables.
//!
//! | SQL | ZooKeeper equivalent |
//! | --- | --- |
//! | `SELECT data FROM znodes WHERE path = …` | `getData`, as of the last change seen |
//! | `SELECT path FROM znodes WHERE parent = …` | `getChildren` |
//! | `INSERT INTO znodes (path, data) VALUES …` | `create` |
//! | `UPDATE znodes SET data = … WHERE path = …` | `setData` with the row's version |
//! | `DELETE FROM znodes WHERE path = …` | `delete` with the row's version |
//! | `SELECT * FROM writes` | the outcomes of those writes |
//! | `SELECT * FROM events` | every change seen |
//!
//! The tree has one node per chart, which stores how often users have visited the chart.
//!
//! # Guarantees
//!
//! Each guarantee is followed by the name of the check that verifies it.
//!
//! - **The tables converge to the tree, rows never go back in time, and every event is a real
//!   change**: `convergence`, which checks the actual table contents.
//! - **Of two concurrent updates to a row one is rejected, so no update is lost**:
//!   `no-lost-update`.

mod tables;

use crate::applications::bugs::BreakableRules;
use crate::cache_listener::listen;
use crate::{ANY_VERSION, Actor, SessionOver, unless_session_over};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tables::{NodeChange, Tables, Write, WriteOp};
use zabsim_client::recipes::tree_cache::TreeCache;
use zabsim_client::{Client, ClientError};
use zabsim_types::{CreateMode, RecipeEvent, RecipeStep, ZPath};

const ROOT: &str = "/superset";

/// The ID under which the history records the tables, so that they are checked like a [`View`]. A
/// client's actual views are numbered from 1.
const TABLES_VIEW_ID: u64 = 0;

/// The number of attempts at an update that conflicts with other writers.
const ATTEMPTS_MAX: u32 = 5;

/// Increments the visit count of a chart.
const COUNT_VISIT: &str = "UPDATE znodes SET data = data + 1 WHERE path = ?1";
/// Creates a chart.
const CREATE_CHART: &str = "INSERT INTO znodes (path, data) VALUES (?1, '0')";
/// Deletes a chart.
const DELETE_CHART: &str = "DELETE FROM znodes WHERE path = ?1";

/// The database of one process.
pub(crate) struct Database {
    client: Client,
    tables: Tables,
    /// A cache of the tree, kept current by watches. The tables are copied from it.
    view: TreeCache,
    /// Whether the rows of deleted nodes are removed. It is false only with an injected bug.
    drops_deleted: bool,
}

/// Serves users for one session. After the stop signal, refreshes the tables and saves the
/// database.
pub(crate) async fn superset(actor: &mut Actor) -> Result<(), SessionOver> {
    let saved_database = actor.caches.database.get_mut();
    let saved_database = saved_database
        .unwrap_or_else(PoisonError::into_inner)
        .take();
    let mut database = saved_database.unwrap_or_else(|| Database::new(actor));
    let mut outcome = serve(actor, &mut database).await;
    if outcome.is_ok() {
        outcome = database.refresh().await;
    }
    if outcome.is_ok() {
        let name = format!("superset-{}.sqlite", actor.client_number);
        actor
            .external_resources
            .output_files
            .put(name, unwrap_sqlite(database.tables.serialize()));
    }
    actor.caches.database = Mutex::new(Some(database));
    outcome
}

/// Executes random user statements until the stop signal.
async fn serve(actor: &mut Actor, database: &mut Database) -> Result<(), SessionOver> {
    unless_session_over(actor.client.ensure_path(ROOT).await)?;
    while !actor.stopping.is_set() {
        let chart = actor.random_path("/superset/chart-");
        match actor.stream.below(10) {
            0 => database.execute(actor, DELETE_CHART, &chart).await?,
            1..=2 => database.execute(actor, CREATE_CHART, &chart).await?,
            3 => database.refresh().await?,
            _ => database.count_visit(actor, &chart).await?,
        }
        let pause = Duration::from_micros(actor.stream.range(actor.workload.think_us));
        listen(&actor.client, &mut database.view, pause).await?;
        database.copy_view_to_tables();
    }
    Ok(())
}

impl Database {
    fn new(actor: &Actor) -> Database {
        let database = Database {
            client: actor.client.clone(),
            tables: unwrap_sqlite(Tables::new()),
            view: TreeCache::new(&actor.client, ROOT, 1),
            drops_deleted: actor.bugs.drops_deleted_rows(),
        };
        let (view, levels) = (TABLES_VIEW_ID, 1);
        database.record(ROOT.into(), RecipeStep::ViewBegun { view, levels });
        database
    }

    /// Increments a chart's visit count, retrying on version conflicts.
    async fn count_visit(&mut self, actor: &Actor, chart: &ZPath) -> Result<(), SessionOver> {
        for _ in 0..ATTEMPTS_MAX {
            self.record(chart.clone(), RecipeStep::AddWanted { by: 1 });
            if unwrap_sqlite(self.tables.execute(COUNT_VISIT, chart)) == 0 {
                break; // The chart does not exist.
            }
            if !self.flush_writes(actor).await? {
                break;
            }
            // The row was stale.
            self.refresh().await?;
        }
        Ok(())
    }

    /// Executes a SQL statement for `chart` and sends the resulting writes to ZooKeeper.
    async fn execute(
        &mut self,
        actor: &Actor,
        statement: &str,
        chart: &ZPath,
    ) -> Result<(), SessionOver> {
        unwrap_sqlite(self.tables.execute(statement, chart));
        self.flush_writes(actor).await?;
        Ok(())
    }

    /// Sends the pending SQL writes to ZooKeeper. Returns whether any failed with a version
    /// conflict.
    async fn flush_writes(&mut self, actor: &Actor) -> Result<bool, SessionOver> {
        let mut had_conflict = false;
        while let Some(write) = unwrap_sqlite(self.tables.next_write()) {
            let outcome = self.send_write(actor, &write).await;
            let outcome_text = match &outcome {
                Ok(()) => "done".to_owned(),
                Err(ClientError::Service(error)) => format!("{error:?}"),
                // The write may have taken effect, in which case the rows will show it.
                Err(_) => "unknown".to_owned(),
            };
            had_conflict |= outcome_text == "BadVersion";
            unwrap_sqlite(self.tables.record_outcome(&write, &outcome_text));
            unless_session_over(outcome)?;
        }
        Ok(had_conflict)
    }

    /// Sends one SQL write to ZooKeeper.
    async fn send_write(&mut self, actor: &Actor, write: &Write) -> Result<(), ClientError> {
        let path = write.path.clone();
        match &write.op {
            WriteOp::Create { data } => {
                let created = self.client.create(path, data, CreateMode::Persistent);
                created.await.map(drop)
            }
            WriteOp::Delete { version } => self.client.delete(path, *version).await,
            WriteOp::Set { data, version } => {
                let version = match actor.bugs.updates_by_version() {
                    true => *version,
                    false => ANY_VERSION,
                };
                if !actor.bugs.shows_only_answered_writes() {
                    unwrap_sqlite(self.tables.overwrite_row(&path, data));
                }
                self.client.set_data(path.clone(), data, version).await?;
                let to = data.parse().unwrap_or_default();
                self.record(path, RecipeStep::Added { to });
                Ok(())
            }
        }
    }

    /// Refreshes the view from ZooKeeper, and copies it to the tables.
    async fn refresh(&mut self) -> Result<(), SessionOver> {
        let view = TABLES_VIEW_ID;
        self.record(ROOT.into(), RecipeStep::ViewAsked { view });
        if unless_session_over(self.view.refresh().await)?.is_some() {
            self.copy_view_to_tables();
            self.record(ROOT.into(), RecipeStep::ViewFresh { view });
        }
        Ok(())
    }

    /// Copies the view's state to the tables and records the changes in the history.
    fn copy_view_to_tables(&mut self) {
        let (nodes, now) = (self.view.iter(), self.client.now().as_ms());
        let changes = self.tables.update_rows(nodes, now, self.drops_deleted);
        for NodeChange { path, mzxid } in unwrap_sqlite(changes) {
            let (view, version) = (TABLES_VIEW_ID, mzxid);
            self.record(path, RecipeStep::ViewShown { view, version });
        }
    }

    fn record(&self, object: ZPath, step: RecipeStep) {
        self.client.record(RecipeEvent { object, step });
    }
}

/// Unwraps a SQLite result. The database is in memory and the statements are fixed, so an error is
/// a bug.
fn unwrap_sqlite<T>(outcome: rusqlite::Result<T>) -> T {
    outcome.unwrap_or_else(|error| panic!("SQLite failed: {error}"))
}
