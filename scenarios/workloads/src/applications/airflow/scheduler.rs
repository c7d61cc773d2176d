//! The scheduler. It plans due runs, queues ready tasks and marks finished workflows.
//!
//! All of its state is in the tree, apart from a cache of finished runs. Each pass finds and does
//! the missing work, so a new scheduler continues wherever its predecessor crashed.

use super::{CONFIG, HostPart, ROOT, TASKS, WorkflowSpec, unless_session_over};
use crate::SessionOver;
use crate::applications::bugs::BreakableRules;
use std::collections::BTreeSet;
use std::time::Duration;
use zabsim_client::recipes::election::Election;
use zabsim_client::recipes::queue::Queue;
use zabsim_client::{Multi, MultiRead};
use zabsim_types::workflow::Workflow;
use zabsim_types::{CreateMode, OpResult, Reply, ZPath};

/// The queue of tasks that are ready to run.
pub(super) const QUEUE: &str = "/airflow/queue";

/// The state of a task that has not been queued yet. A task's node stores its state as text.
const WAITING: &str = "waiting";
/// The state of a task that a scheduler has put on the queue.
const QUEUED: &str = "queued";
/// The state of a task that a worker has finished.
pub(super) const DONE: &str = "done";

/// Host number N enters the election at the virtual time `ELECTION_START + N * ELECTION_STAGGER`.
const ELECTION_START: Duration = Duration::from_secs(1);
const ELECTION_STAGGER: Duration = Duration::from_millis(100);

/// Enters the election and schedules while this host is the leader.
pub(super) async fn schedule(part: &mut HostPart) -> Result<(), SessionOver> {
    let name = format!("host {}", part.host_number);
    let election = Election::new(&part.client, format!("{ROOT}/scheduler"), name);
    // Stagger the hosts, so that a scenario's author can predict which host leads first.
    let start = ELECTION_START + ELECTION_STAGGER * part.host_number;
    let now = Duration::from_micros(part.client.now().0);
    part.client.sleep(start.saturating_sub(now)).await;
    loop {
        let Some(leadership) = unless_session_over(election.campaign().await)? else {
            part.think().await;
            continue;
        };
        let elected_at_ms = part.client.now().as_ms();
        let mut finished_runs = BTreeSet::new();
        while !leadership.is_over() {
            // A disconnected leader may regain its leadership, so it stays in this loop but does no
            // work until it reconnects.
            if leadership.is_certain() {
                for spec in &part.workflows {
                    scheduling_pass(part, spec, elected_at_ms, &mut finished_runs).await?;
                }
            }
            part.think().await;
        }
    }
}

/// Plans the due runs of one workflow, queues their ready tasks, and marks the workflow as over
/// when its last run is done. Skips the runs in `finished_runs`, and adds newly finished ones.
async fn scheduling_pass(
    part: &HostPart,
    spec: &WorkflowSpec,
    elected_at_ms: u64,
    finished_runs: &mut BTreeSet<ZPath>,
) -> Result<(), SessionOver> {
    let Some((mut workflow, stat)) = part.read_workflow(spec).await? else {
        return Ok(());
    };
    let path = &spec.path;
    let Some(names) = unless_session_over(part.client.get_children(path.clone()).await)? else {
        return Ok(());
    };
    if workflow.over {
        return Ok(());
    }
    let mut due_times_s: Vec<u64> = workflow.due_times(part.client.now().as_ms()).collect();
    if !part.bugs.catches_up_on_due_runs() {
        due_times_s.retain(|due_s| *due_s >= elected_at_ms / 1_000);
    }
    if !part.bugs.follows_schedules() {
        due_times_s = (0..=part.client.now().as_ms() / 1_000).collect();
    }
    let mut has_unfinished_run = false;
    for due_s in due_times_s {
        let run: ZPath = format!("{path}/{due_s}").into();
        if finished_runs.contains(&run) {
            continue;
        }
        let is_planned = names.iter().any(|name| **name == *due_s.to_string());
        if !is_planned {
            plan_run(part, &run).await?;
            has_unfinished_run = true;
        } else if queue_ready_tasks(part, &run, &workflow).await? {
            finished_runs.insert(run);
        } else {
            has_unfinished_run = true;
        }
    }
    if !has_unfinished_run && workflow.until_ms.is_some() {
        workflow.over = true;
        let text = workflow.to_string();
        unless_session_over(part.client.set_data(path.clone(), text, stat.version).await)?;
    }
    Ok(())
}

/// Atomically creates a run with all of its tasks, provided that the host's configuration is
/// current. Does nothing if the host has not read a configuration yet.
async fn plan_run(part: &HostPart, run: &ZPath) -> Result<(), SessionOver> {
    let Some(config) = part.configuration.newest() else {
        return Ok(());
    };
    let mode = CreateMode::Persistent;
    let mut multi = match part.bugs.plans_by_current_configuration() {
        true => Multi::new().check(CONFIG, config.version),
        false => Multi::new(),
    };
    multi = multi.create(run.clone(), config.zxid.0.to_string(), mode);
    for (task, _) in TASKS {
        multi = multi.create(format!("{run}/{task}"), WAITING, mode);
    }
    // This fails if another scheduler planned the run or the configuration changed. The next pass
    // handles both.
    unless_session_over(part.client.multi(multi).await)?;
    Ok(())
}

/// Queues the ready tasks of a run. Returns whether all of its tasks are done.
async fn queue_ready_tasks(
    part: &HostPart,
    run: &ZPath,
    workflow: &Workflow,
) -> Result<bool, SessionOver> {
    let paths = workflow
        .tasks
        .iter()
        .map(|task| format!("{run}/{}", task.name));
    let paths: Vec<ZPath> = paths.map(ZPath::from).collect();
    let reads = paths.iter().cloned();
    let reads = reads.fold(MultiRead::new(), MultiRead::get_data);
    let Some(responses) = unless_session_over(part.client.multi_read(reads).await)? else {
        return Ok(false);
    };
    let nodes: Vec<TaskNode<'_>> = responses.iter().filter_map(task_node).collect();
    if nodes.len() < paths.len() {
        return Ok(false); // The server is lagging and lacks some of the tasks.
    }
    let has_state = |index: usize, state: &str| nodes[index].state == state.as_bytes();
    let is_done = |name: &String| {
        let mut names = workflow.tasks.iter().map(|task| &task.name);
        names
            .position(|other| other == name)
            .is_some_and(|index| has_state(index, DONE))
    };
    for (index, task) in workflow.tasks.iter().enumerate() {
        let may_run = match part.bugs.waits_for_all_dependencies() {
            true => task.after.iter().all(is_done),
            false => task.after.is_empty() || task.after.iter().any(is_done),
        };
        if has_state(index, WAITING) && may_run {
            enqueue_task(part, &paths[index], nodes[index].version).await?;
        }
    }
    Ok((0..paths.len()).all(|index| has_state(index, DONE)))
}

/// Queues a task and then marks it as queued. After a crash between the two steps, the task is
/// queued a second time, which is harmless. In the opposite order, a crash would lose the task.
async fn enqueue_task(part: &HostPart, task: &ZPath, version: i32) -> Result<(), SessionOver> {
    let queue = Queue::new(&part.client, QUEUE);
    let marks_first = !part.bugs.queues_before_marking();
    if marks_first {
        unless_session_over(part.client.set_data(task.clone(), QUEUED, version).await)?;
    }
    let is_queued = unless_session_over(queue.put(task.as_bytes()).await)?.is_some();
    if is_queued && !marks_first {
        // A version conflict means that a worker has already finished the task.
        unless_session_over(part.client.set_data(task.clone(), QUEUED, version).await)?;
    }
    Ok(())
}

/// The contents of a task's node.
struct TaskNode<'a> {
    /// [`WAITING`], [`QUEUED`] or [`DONE`], as bytes.
    state: &'a [u8],
    version: i32,
}

/// Decodes the result of reading a task's node. Returns `None` if the read failed.
fn task_node(response: &OpResult) -> Option<TaskNode<'_>> {
    match response {
        Ok(Reply::Data { data, stat }) => Some(TaskNode {
            state: data.as_deref().unwrap_or_default(),
            version: stat.version,
        }),
        _ => None,
    }
}
