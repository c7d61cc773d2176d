//! A workflow scheduler modeled on Apache Airflow. Hosts plan workflow runs when they are due and
//! execute their tasks.
//!
//! Each host runs a scheduler and workers in one session. They coordinate through these nodes:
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

use crate::{Actor, SessionOver, boxed, unless_session_over};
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
    (TUNE, &["load"]),
];

/// The name of the task that rewrites the configuration.
const TUNE: &str = "tune";

/// The maximum number of tasks that a host processes concurrently.
const WORKERS: u32 = 2;

/// Runs a host for one session, or until all workflows have finished after the stop signal.
pub(crate) async fn airflow(actor: &mut Actor) -> Result<(), SessionOver> {
    let mut part = || Host::for_actor(actor);
    let (mut end, mut scheduler, mut member) = (part(), part(), part());
    let workers: Vec<Host> = (0..WORKERS).map(|_| part()).collect();
    let workers = workers.into_iter().zip(0..).map(|(mut host, number)| {
        boxed(async move {
            // Ignore the error. It means that the session has ended, which the host's other
            // concurrent parts detect too.
            let _: Result<(), SessionOver> = worker::work(&mut host, number).await;
        })
    });
    let scheduler = boxed(async {
        let _: Result<(), SessionOver> = scheduler::schedule(&mut scheduler).await;
    });
    let member = boxed(async {
        let _: Result<(), SessionOver> = configuration::follow(&mut member).await;
    });
    let service = join_all(workers.chain([scheduler, member]));
    match select(wait_until_done(&mut end), service).await {
        Either::First(outcome) => outcome,
        Either::Second(_) => Err(SessionOver),
    }
}

/// The state of one concurrent part of a host, such as its scheduler or a worker.
struct Host {
    client: Client,
    stream: Stream,
    stopping: Stopping,
    /// The 1-based client number.
    process: u32,
    /// The pause between two steps, as a range in microseconds.
    think_us: (u64, u64),
    /// The duration of a task, as a range in microseconds.
    work_us: (u64, u64),
    warehouse: Warehouse,
    configuration: Configuration,
    /// The path and initial schedule of each workflow.
    workflows: Vec<(ZPath, &'static str)>,
    bugs: InjectedBugs,
}

impl Host {
    /// Creates the state for one part of the host that `actor` runs, with its own random stream.
    fn for_actor(actor: &mut Actor) -> Host {
        let workflows = 0..actor.workload.keys;
        Host {
            client: actor.client.clone(),
            stream: Stream::new(actor.stream.next_u64(), streams::AIRFLOW, 0),
            stopping: actor.stopping.clone(),
            process: actor.process,
            think_us: actor.workload.think_us,
            work_us: actor.workload.hold_us,
            warehouse: actor.external_resources.warehouse.clone(),
            configuration: actor.configuration.clone(),
            workflows: workflows
                .map(|number| format!("{ROOT}/flow-{number}").into())
                .zip(SCHEDULES.into_iter().cycle())
                .collect(),
            bugs: actor.bugs,
        }
    }

    /// Sleeps for a random time in the given range of microseconds.
    async fn pause(&mut self, (min_us, max_us): (u64, u64)) {
        let micros = self.stream.range((min_us, max_us));
        self.client.sleep(Duration::from_micros(micros)).await;
    }

    /// Sleeps for the workload's random pause between two steps.
    async fn think(&mut self) {
        self.pause(self.think_us).await;
    }

    /// Reads and parses the workflow at `path`. If the read fails, tries to create the workflow
    /// with `schedule` and returns `None`.
    async fn read_workflow(
        &self,
        (path, schedule): &(ZPath, &str),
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
async fn wait_until_done(host: &mut Host) -> Result<(), SessionOver> {
    while !host.stopping.is_set() {
        host.client.sleep(POLL_INTERVAL).await;
    }
    loop {
        let mut unfinished = 0;
        for flow in &host.workflows {
            match host.read_workflow(flow).await? {
                Some((workflow, _)) if workflow.over => continue,
                Some((mut workflow, stat)) if workflow.until_ms.is_none() => {
                    workflow.until_ms = Some(host.client.now().as_ms());
                    let (path, text) = (flow.0.clone(), workflow.to_string());
                    unless_session_over(host.client.set_data(path, text, stat.version).await)?;
                }
                _ => {}
            }
            unfinished += 1;
        }
        if unfinished == 0 {
            return Ok(());
        }
        host.client.sleep(POLL_INTERVAL).await;
    }
}
