//! A data pipeline modeled on Apache Beam. Sources write elements to the tree, and workers
//! aggregate them in time windows. A worker writes its results together with a checkpoint.
//!
//! | node | purpose |
//! | --- | --- |
//! | `/beam/flow-0/source` | the elements, which every client adds to |
//! | `/beam/flow-0/worker` | the lock that admits one worker at a time |
//! | `/beam/flow-0/window-3`, `…/checkpoint` | results and progress: [`zabsim_types::pipeline`] |
//!
//! # Guarantees
//!
//! **The results equal those of a sequential run**, however often workers crash. The check
//! `exactly-once` verifies this. One transaction writes a batch's results and the checkpoint,
//! conditional on the checkpoint that the worker read. After a lost response, the worker only needs
//! to read the checkpoint again.
//!
//! Windows never close, so a late element updates its window's result.

use crate::applications::bugs::BreakableRules;
use crate::{Actor, SessionOver, unless_session_over};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use zabsim_client::recipes::lock::{Guard, Lock};
use zabsim_client::{ClientError, Either, Multi, MultiRead, select};
use zabsim_types::pipeline::{Aggregate, Checkpoint, Element};
use zabsim_types::{CreateMode, Data, ErrorCode, OpResult, Reply, Stat, SyncMode};

/// The length of an aggregation window.
const WINDOW_MS: u64 = 2_000;

/// The maximum number of elements that a worker processes in one transaction.
const BATCH_SIZE_MAX: usize = 8;

/// The timeout when waiting for the lock or for new elements.
const WAIT_TIMEOUT: Duration = Duration::from_millis(500);

/// Produces and processes elements until the stop signal. Then keeps processing until the results
/// include every element.
pub(crate) async fn beam(actor: &mut Actor) -> Result<(), SessionOver> {
    // After the stop signal, this client writes no more elements. It is done once it has found
    // every pipeline fully processed, one after another.
    let mut pipeline = actor.random_key();
    let mut drained_in_a_row = 0;
    while drained_in_a_row < actor.workload.keys {
        let root = format!("/beam/flow-{pipeline}");
        if !actor.stopping.is_set() {
            produce_element(actor, &root).await?;
            actor.think().await;
            if actor.stream.per_mille(850) {
                continue;
            }
        }
        let lock = Lock::new(&actor.client, format!("{root}/worker"));
        let guard = match select(lock.acquire(), actor.client.sleep(WAIT_TIMEOUT)).await {
            Either::First(guard) => unless_session_over(guard)?,
            Either::Second(()) => None,
        };
        let is_drained = match guard {
            Some(guard) => process_pipeline(actor, &root, guard).await?,
            None => false,
        };
        drained_in_a_row = if is_drained { drained_in_a_row + 1 } else { 0 };
        pipeline = (pipeline + 1) % actor.workload.keys;
    }
    Ok(())
}

/// Writes one element. A lost response needs no retry, because the results are valid with or
/// without the element.
async fn produce_element(actor: &mut Actor, root: &str) -> Result<(), SessionOver> {
    let element = Element {
        value: actor.stream.range((1, 99)),
        at_ms: actor.client.now().as_ms(),
    };
    let (path, mode) = (
        format!("{root}/source/e-"),
        CreateMode::PersistentSequential,
    );
    let created = actor.client.create(path, element.to_string(), mode).await;
    if let Err(ClientError::Service(ErrorCode::NoNode)) = created {
        let source = format!("{root}/source");
        let created = actor.client.ensure_path(&source).await;
        unless_session_over(created)?;
        return Ok(());
    }
    unless_session_over(created)?;
    Ok(())
}

/// Processes the pipeline at `root` for a random time, and then releases its lock, `guard`. Returns
/// true if the client is stopping and no work remains.
async fn process_pipeline(
    actor: &mut Actor,
    root: &str,
    guard: Guard,
) -> Result<bool, SessionOver> {
    let hold_us = actor.stream.range(actor.workload.hold_us);
    let until = actor.client.now().plus(hold_us);
    let mut is_drained = false;
    let mut worker = Worker::default();
    while guard.is_certain() && !is_drained && actor.client.now() < until {
        is_drained = match worker.step(actor, root).await? {
            Progress::Advanced => false,
            Progress::CaughtUp => actor.stopping.is_set(),
            Progress::Unknown => {
                actor.think().await;
                false
            }
        };
    }
    let released = guard.release().await;
    unless_session_over(released)?;
    Ok(is_drained)
}

/// The outcome of one step of a worker.
enum Progress {
    /// New elements were added to the results.
    Advanced,
    /// All elements are already in the results.
    CaughtUp,
    /// The step failed or its outcome is unknown.
    Unknown,
}

/// A worker's state between steps. Only injected bugs use it.
#[derive(Default)]
struct Worker {
    /// A batch whose response was lost, which an injected bug writes again unconditionally.
    retry_batch: Option<Vec<Element>>,
    /// Whether the worker has listed the elements since it acquired the lock.
    has_listed_elements: bool,
}

impl Worker {
    /// Adds the next batch of elements to the results.
    async fn step(&mut self, actor: &mut Actor, root: &str) -> Result<Progress, SessionOver> {
        // Sync first. A lagging server could show a stale checkpoint, which would make the
        // conditional write fail. It could also omit the latest elements.
        let synced = actor.client.sync(root, SyncMode::Quorum).await;
        if unless_session_over(synced)?.is_none() {
            return Ok(Progress::Unknown);
        }
        let path = format!("{root}/checkpoint");
        let read = actor.client.get_data(&*path).await;
        let Some((data, stat)) = unless_session_over(read)? else {
            let initial = Checkpoint {
                next: 0,
                window_ms: WINDOW_MS,
            };
            let mode = CreateMode::Persistent;
            let created = actor.client.create(path, initial.to_string(), mode).await;
            unless_session_over(created)?;
            return Ok(Progress::Unknown);
        };
        let Some(mut checkpoint) = Checkpoint::parse(data.as_deref().unwrap_or_default()) else {
            return Ok(Progress::Unknown);
        };
        let source = format!("{root}/source");
        let listed = actor.client.get_children_watch(&*source).await;
        if let Err(ClientError::Service(ErrorCode::NoNode)) = listed {
            // No element has been written yet, so there is nothing to process.
            return Ok(Progress::CaughtUp);
        }
        let Some((mut names, new_elements)) = unless_session_over(listed)? else {
            return Ok(Progress::Unknown);
        };
        names.sort_unstable();
        if !self.has_listed_elements && !actor.bugs.resumes_at_checkpoint() {
            checkpoint.next = checkpoint.next.max(names.len().saturating_sub(1) as u64);
        }
        self.has_listed_elements = true;
        let names = names.get(checkpoint.next as usize..).unwrap_or_default();
        let names = &names[..names.len().min(BATCH_SIZE_MAX)];
        if names.is_empty() && self.retry_batch.is_none() {
            if !actor.stopping.is_set() {
                select(new_elements, actor.client.sleep(WAIT_TIMEOUT)).await;
            }
            return Ok(Progress::CaughtUp);
        }
        let Some(mut elements) = read_elements(actor, &source, names).await? else {
            return Ok(Progress::Unknown);
        };
        checkpoint.next += elements.len() as u64;
        elements.extend(self.retry_batch.take().into_iter().flatten());
        self.write_batch(actor, root, checkpoint, stat.version, elements)
            .await
    }

    /// Adds `elements` to the results of their windows and stores `checkpoint`, in one transaction.
    /// The transaction fails unless the checkpoint node still has `checkpoint_version`.
    async fn write_batch(
        &mut self,
        actor: &mut Actor,
        root: &str,
        checkpoint: Checkpoint,
        checkpoint_version: i32,
        elements: Vec<Element>,
    ) -> Result<Progress, SessionOver> {
        let mut changes: BTreeMap<u64, Aggregate> = BTreeMap::new();
        for element in &elements {
            let change = changes.entry(element.window(WINDOW_MS)).or_default();
            *change = change.with(element);
        }
        let paths = changes
            .keys()
            .map(|window| format!("{root}/window-{window}"));
        let paths: Vec<String> = paths.collect();
        let reads = paths.iter().map(String::as_str);
        let reads = reads.fold(MultiRead::new(), MultiRead::get_data);
        let read = actor.client.multi_read(reads).await;
        let Some(results) = unless_session_over(read)? else {
            return Ok(Progress::Unknown);
        };
        let mut multi = Multi::new();
        for ((path, change), result) in paths.iter().zip(changes.values()).zip(&results) {
            multi = match data_and_stat(result) {
                Some((data, stat)) => {
                    let before = Aggregate::parse(data.as_deref().unwrap_or_default());
                    let before = before.unwrap_or_default();
                    let after = Aggregate {
                        sum: before.sum + change.sum,
                        count: before.count + change.count,
                    };
                    multi.set_data(&**path, after.to_string(), stat.version)
                }
                None => multi.create(&**path, change.to_string(), CreateMode::Persistent),
            };
        }
        let (path, text) = (format!("{root}/checkpoint"), checkpoint.to_string());
        if !actor.bugs.writes_checkpoint_with_results() {
            let written = actor.client.multi(multi).await;
            if unless_session_over(written)?.is_none() {
                return Ok(Progress::Unknown);
            }
            multi = Multi::new();
        }
        let multi = multi.set_data(path, text, checkpoint_version);
        match actor.client.multi(multi).await {
            Ok(_) => Ok(Progress::Advanced),
            Err(error) => {
                if error.is_ambiguous() && !actor.bugs.rereads_after_lost_answer() {
                    self.retry_batch = Some(elements);
                }
                unless_session_over(Err::<(), _>(error))?;
                Ok(Progress::Unknown)
            }
        }
    }
}

/// Reads the named children of the node `source`. Returns `None` unless the server has all of them.
async fn read_elements(
    actor: &Actor,
    source: &str,
    names: &[Arc<str>],
) -> Result<Option<Vec<Element>>, SessionOver> {
    let paths = names.iter().map(|name| format!("{source}/{name}"));
    let reads = paths.fold(MultiRead::new(), MultiRead::get_data);
    let read = actor.client.multi_read(reads).await;
    let responses = unless_session_over(read)?.unwrap_or_default();
    let elements = responses.iter().filter_map(data_and_stat);
    let elements = elements.filter_map(|(data, _)| Element::parse(data.as_deref()?));
    let elements: Vec<Element> = elements.collect();
    Ok((elements.len() == names.len()).then_some(elements))
}

fn data_and_stat(response: &OpResult) -> Option<(&Data, &Stat)> {
    match response {
        Ok(Reply::Data { data, stat }) => Some((data, stat)),
        _ => None,
    }
}
