//! A workflow scheduler modeled on Apache Airflow. Hosts plan workflow runs when they are due and
//! execute their tasks.
//!
//! Each client is one *host*. A host consists of several concurrent *parts*, which share its
//! session. The main parts are a scheduler and the workers. Hosts coordinate through these nodes:
//!
//! | node | purpose |
//! | --- | --- |
//! | `/airflow/scheduler` | the election of the active scheduler |
//! | `/airflow/flow-0`, … | a workflow, its runs and their tasks: [`zabsim_types::workflow`] |
//! | `/airflow/queue` | a locking queue of the tasks that are ready |
//! | `/airflow/config` | the configuration, which a task of each run rewrites |
//! | `/airflow/hosts` | the group of hosts, which that task counts |
//! | `/airflow/attempts` | a counter of all task attempts |
//!
//! Tasks take effect in a [`Warehouse`] outside ZooKeeper.
//!
//! # Guarantees
//!
//! Each guarantee is followed by the name of the check that verifies it.
//!
//! - **No task takes effect twice**, even if it is queued and executed more than once:
//!   `effective-once`.
//! - **No task runs before its dependencies**: `dependencies-first`.
//! - **Every due run executes**, even if it became due while there was no leader: `every-due-run`.
//! - **A host never returns to an older configuration**: `configuration-forward`.
//!
//! A deposed scheduler that has not noticed yet does no harm. It writes only what any scheduler
//! would write, such as that a run is due, and each such write can succeed only once.

mod configuration;
mod scheduler;
mod warehouse;
mod worker;

pub(crate) use configuration::Configuration;
pub(crate) use warehouse::Warehouse;

use crate::{Actor, SessionOver, boxed_part, unless_session_over};
use std::time::Duration;
use zab::InjectedBugs;
use zabsim_client::{Client, Either, join_all, select};
use zabsim_simulator::{Stopping, Stream};
use zabsim_support::streams;
use zabsim_types::workflow::{Schedule, Task, Workflow};
use zabsim_types::{CreateMode, Stat, ZPath};

const ROOT: &str = "/airflow";
const HOSTS: &str = "/airflow/hosts";
const CONFIG: &str = "/airflow/config";

/// The cron-style schedules of the workflows, in seconds. They are reused in order if there are
/// more than three workflows.
const SCHEDULES: [&str; 3] = ["*/3", "1-59/4", "0,5,17-23/2,40,52"];

/// The tasks of each workflow, with their dependencies.
const TASKS: [(&str, &[&str]); 5] = [
    ("extract", &[]),
    ("clean", &["extract"]),
    ("enrich", &["extract"]),
    ("load", &["clean", "enrich"]),
    (TUNE_TASK, &["load"]),
];

/// The name of the task that rewrites the configuration.
const TUNE_TASK: &str = "tune";

/// The maximum number of tasks that a host processes concurrently.
const WORKERS_MAX: u32 = 2;

/// Runs a host for one session, or until all workflows have finished after the stop signal.
pub(crate) async fn airflow(actor: &mut Actor) -> Result<(), SessionOver> {
    let mut new_part = || HostPart::for_actor(actor);
    let (mut shutdown, mut scheduler, mut config_watcher) = (new_part(), new_part(), new_part());
    let workers: Vec<HostPart> = (0..WORKERS_MAX).map(|_| new_part()).collect();
    let workers = workers
        .into_iter()
        .zip(0..)
        .map(|(mut part, number)| boxed_part(async move { worker::work(&mut part, number).await }));
    let scheduler = boxed_part(scheduler::schedule(&mut scheduler));
    let config_watcher = boxed_part(configuration::follow(&mut config_watcher));
    let service = join_all(workers.chain([scheduler, config_watcher]));
    match select(wait_until_done(&mut shutdown), service).await {
        Either::First(outcome) => outcome,
        Either::Second(_) => Err(SessionOver),
    }
}

/// A workflow that every host knows of from the start.
struct WorkflowSpec {
    path: ZPath,
    /// The schedule with which a host creates the workflow if it does not exist yet.
    schedule: &'static str,
}

/// One part of a host, such as its scheduler or a worker.
struct HostPart {
    client: Client,
    stream: Stream,
    stopping: Stopping,
    /// The 1-based number of the host, which equals its client number.
    host_number: u32,
    /// The pause between two steps, as a range in microseconds.
    think_us: (u64, u64),
    /// The duration of a task, as a range in microseconds.
    work_us: (u64, u64),
    warehouse: Warehouse,
    configuration: Configuration,
    workflows: Vec<WorkflowSpec>,
    bugs: InjectedBugs,
}

impl HostPart {
    /// Creates one part of the host that `actor` runs, with its own random stream.
    fn for_actor(actor: &mut Actor) -> HostPart {
        let workflows = 0..actor.workload.keys;
        HostPart {
            client: actor.client.clone(),
            stream: Stream::new(actor.stream.next_u64(), streams::AIRFLOW, 0),
            stopping: actor.stopping.clone(),
            host_number: actor.client_number,
            think_us: actor.workload.think_us,
            work_us: actor.workload.hold_us,
            warehouse: actor.external_resources.warehouse.clone(),
            configuration: actor.configuration.clone(),
            workflows: workflows
                .map(|number| ZPath::from(format!("{ROOT}/flow-{number}")))
                .zip(SCHEDULES.into_iter().cycle())
                .map(|(path, schedule)| WorkflowSpec { path, schedule })
                .collect(),
            bugs: actor.bugs,
        }
    }

    /// Sleeps for the workload's random pause between two steps.
    async fn think(&mut self) {
        let micros = self.stream.range(self.think_us);
        self.client.sleep(Duration::from_micros(micros)).await;
    }

    /// Reads and parses the workflow at `path`. If the read fails, tries to create the workflow
    /// with `schedule` and returns `None`.
    async fn read_workflow(
        &self,
        WorkflowSpec { path, schedule }: &WorkflowSpec,
    ) -> Result<Option<(Workflow, Stat)>, SessionOver> {
        let read = self.client.get_data(path.clone()).await;
        if let Some((data, stat)) = unless_session_over(read)? {
            let workflow = Workflow::parse(data.as_deref().unwrap_or_default());
            return Ok(workflow.map(|workflow| (workflow, stat)));
        }
        let tasks = TASKS.iter().map(|(name, after)| Task {
            name: (*name).to_owned(),
            after: after.iter().map(|name| (*name).to_owned()).collect(),
        });
        let workflow = Workflow {
            schedule: Schedule::parse(schedule).expect("a valid schedule"),
            until_ms: None,
            over: false,
            tasks: tasks.collect(),
        };
        unless_session_over(self.client.ensure_path(ROOT).await)?;
        let mode = CreateMode::Persistent;
        let created = self.client.create(path.clone(), workflow.to_string(), mode);
        unless_session_over(created.await)?;
        Ok(None)
    }
}

/// How often a host checks whether it is done.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Waits for the stop signal, sets an end time on every workflow and waits until all runs due by
/// then are done.
async fn wait_until_done(part: &mut HostPart) -> Result<(), SessionOver> {
    while !part.stopping.is_set() {
        part.client.sleep(POLL_INTERVAL).await;
    }
    loop {
        let mut unfinished = 0;
        for spec in &part.workflows {
            match part.read_workflow(spec).await? {
                Some((workflow, _)) if workflow.over => continue,
                Some((mut workflow, stat)) if workflow.until_ms.is_none() => {
                    workflow.until_ms = Some(part.client.now().as_ms());
                    let (path, text) = (spec.path.clone(), workflow.to_string());
                    unless_session_over(part.client.set_data(path, text, stat.version).await)?;
                }
                _ => {}
            }
            unfinished += 1;
        }
        if unfinished == 0 {
            return Ok(());
        }
        part.client.sleep(POLL_INTERVAL).await;
    }
}
