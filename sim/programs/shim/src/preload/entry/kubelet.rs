//! Runs a pod's probes and its `preStop` hook, each in a fork of the first process, as `probes.rs`
//! does. The simulator decides what follows from their results.

use super::calls::call;
use super::probe_requests::request;
use super::probes::{detach, execute, exit, sleep};
use super::standbys::Repetition;
use crate::preload::kernel::signal::StopHook;
use crate::preload::prelude::*;
use crate::protocol::{Kubelet, LIVENESS, PodProbe, Probe, READINESS, STARTUP};
use std::mem::ManuallyDrop;

/// Forks a process that does `work` and exits. Returns its ID.
fn spawn(task: &mut Task, work: impl FnOnce(&mut Task)) -> Pid {
    match call(task, nr::fork, [0; 3]) {
        Ok(0) => {
            work(task);
            exit(task, 0)
        }
        Ok(pid) => {
            detach(task, pid as Pid);
            pid as Pid
        }
        Err(_) => task.fail("the shim cannot start a probe"),
    }
}

/// Starts the kubelet's processes, unless an earlier executable has started them.
pub fn start(task: &mut Task) {
    // The heap is shared with the forks.
    let kubelet = ManuallyDrop::new(task.setup.kubelet.take());
    let Some(kubelet) = &*kubelet else { return };
    if !kubelet.pre_stop.is_empty() || kubelet.pre_stop_ns > 0 {
        let pid = spawn(task, |task| run_hook(task, kubelet));
        task.stop_hook = Some(StopHook { pid, signal: None });
    }
    let started_at = task.now;
    spawn(task, |task| {
        if let Some(probe) = &kubelet.startup
            && !watch(task, STARTUP, probe, started_at)
        {
            return;
        }
        if let Some(probe) = &kubelet.liveness {
            spawn(task, |task| _ = watch(task, LIVENESS, probe, started_at));
        }
        match &kubelet.readiness {
            Some(probe) => _ = watch(task, READINESS, probe, started_at),
            None => report(task, READINESS, None),
        }
    });
}

fn run_hook(task: &mut Task, kubelet: &Kubelet) {
    let signal = loop {
        match task.stop_hook.and_then(|it| it.signal) {
            Some(signal) => break signal,
            None => {
                let own = task.pid as usize;
                _ = call(task, nr::kill, [own, SIGSTOP as usize, 0]);
            }
        }
    };
    sleep(task, kubelet.pre_stop_ns);
    if !kubelet.pre_stop.is_empty() {
        _ = run_command(task, &kubelet.pre_stop, None);
    }
    _ = call(task, nr::kill, [INIT as usize, signal as usize, 0]);
}

fn report(task: &mut Task, probe: u32, failure: Option<String>) {
    task.queue_event(Event::Probed { probe, failure });
}

/// Repeats a probe of this `kind` and reports its thresholds. Returns `true` when a startup probe
/// succeeds, and `false` when the container must be restarted.
fn watch(task: &mut Task, kind: u32, probe: &PodProbe, started_at: u64) -> bool {
    let (mut due, mut failures, mut successes) = (started_at + probe.delay_ns, 0, 0);
    let mut repetition = Repetition::default();
    loop {
        sleep(task, due.saturating_sub(task.now));
        let began = task.now;
        due = began + probe.every_ns;
        let run = |task: &mut Task| run_command(task, &probe.command, Some(probe.timeout_ns));
        let result = match probe.command.is_empty() {
            true => request(task, probe),
            false if kind == STARTUP => run(task),
            false => repetition.run(task, run),
        };
        (failures, successes) = match result {
            Ok(()) => (0, successes + 1),
            Err(_) => (failures + 1, 0),
        };
        if let Err(output) = &result
            && kind != READINESS
            && task.now < began + probe.timeout_ns - MILLISECOND
        {
            let output = output.clone();
            task.queue_event(Event::ProbeRefused { failures, output });
        }
        match result {
            Ok(()) if kind == STARTUP => {
                report(task, kind, None);
                return true;
            }
            Ok(()) if successes == probe.successes => report(task, kind, None),
            Err(output) if failures == probe.failures => {
                report(task, kind, Some(output));
                if kind != READINESS {
                    return false;
                }
            }
            _ => {}
        }
    }
}

/// Runs a command, and returns its output if it fails.
fn run_command(
    task: &mut Task,
    command: &[Vec<u8>],
    timeout_ns: Option<u64>,
) -> Result<(), String> {
    let probe = Probe {
        command: command.to_vec(),
        stream: 0,
        every_ns: 0,
        timeout_ns,
    };
    let mut output = Vec::new();
    match execute(task, &probe, &mut output) {
        Ok(0) => Ok(()),
        _ => Err(String::from_utf8_lossy(&output).into()),
    }
}
