//! Estimates how long a worker and its child processes were runnable but waiting for a CPU. The
//! watchdog subtracts this time, so that a busy machine does not make a healthy run look hung. The
//! estimate uses `/proc`, and is zero on systems other than Linux.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};
use zabsim_support::clock;

/// The minimum sampling interval for a worker with child processes, which may have hundreds of
/// threads.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(2);

/// Tracks the CPU wait time of one worker by sampling.
pub(super) struct CpuWait {
    /// The worker's PID.
    process: u32,
    sampled_at: Instant,
    /// The CPU time used at the last sample. `None` before the first sample, which most runs do not
    /// reach.
    cpu_time: Option<Duration>,
    /// The estimated total time spent waiting for a CPU.
    waited: Duration,
    /// Whether the worker had child processes at the last sample.
    had_children: bool,
}

impl CpuWait {
    /// Starts tracking the process with this PID.
    pub(super) fn start(process: u32) -> CpuWait {
        CpuWait {
            process,
            sampled_at: clock::now(),
            cpu_time: None,
            waited: Duration::ZERO,
            had_children: false,
        }
    }

    /// Takes a sample. If the worker is runnable now, the estimate assumes that it was runnable for
    /// the whole time since the last sample. Call this often to keep the error small.
    pub(super) fn update(&mut self) {
        let elapsed = self.sampled_at.elapsed();
        if self.had_children && elapsed < SAMPLE_INTERVAL {
            return;
        }
        let sample = take_sample(Path::new("/proc"), self.process);
        if sample.is_runnable
            && let Some(before) = self.cpu_time
        {
            self.waited += elapsed.saturating_sub(sample.cpu_time.saturating_sub(before));
        }
        (self.sampled_at, self.cpu_time) = (clock::now(), Some(sample.cpu_time));
        self.had_children = sample.has_children;
    }

    /// Returns the estimated time spent waiting for a CPU, up to the last sample.
    pub(super) fn waited(&self) -> Duration {
        self.waited
    }
}

/// One sample of a process and all of its descendants.
#[derive(Default)]
struct Sample {
    /// The total CPU time of their threads.
    cpu_time: Duration,
    /// Whether any of their threads is running or runnable.
    is_runnable: bool,
    has_children: bool,
}

/// Samples `process` and its descendants in the procfs that is mounted at `procfs`.
fn take_sample(procfs: &Path, process: u32) -> Sample {
    let mut sample = Sample::default();
    let mut processes = vec![process];
    while let Some(process) = processes.pop() {
        let stat = fs::read_to_string(procfs.join(format!("{process}/stat")));
        sample.cpu_time += exited_children_cpu_time(&stat.unwrap_or_default());
        let threads = fs::read_dir(procfs.join(format!("{process}/task")));
        for thread in threads.into_iter().flatten().flatten() {
            let read = |name| fs::read_to_string(thread.path().join(name)).unwrap_or_default();
            sample.cpu_time += cpu_time(&read("schedstat"));
            sample.is_runnable |= is_runnable(&read("stat"));
            processes.extend(
                read("children")
                    .split_whitespace()
                    .flat_map(str::parse::<u32>),
            );
        }
        sample.has_children |= !processes.is_empty();
    }
    sample
}

/// Parses the CPU time of exited children from `/proc/PID/stat`. Fields 16 and 17 (`cutime` and
/// `cstime`) hold it, in hundredths of a second. Counting starts after field 2, the process name,
/// which may contain spaces.
fn exited_children_cpu_time(stat: &str) -> Duration {
    let fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
    let ticks: u64 = fields.skip(13).take(2).flat_map(str::parse::<u64>).sum();
    Duration::from_millis(ticks * 10)
}

/// Parses the CPU time from `schedstat`, whose first field is in nanoseconds.
fn cpu_time(schedstat: &str) -> Duration {
    let first = schedstat.split_whitespace().next();
    let nanoseconds = first.and_then(|number| number.parse().ok());
    Duration::from_nanos(nanoseconds.unwrap_or(0))
}

/// Whether `stat` shows a runnable thread. The state follows the name, which may contain any
/// character.
fn is_runnable(stat: &str) -> bool {
    let state = stat.rsplit(") ").next();
    state.is_some_and(|state| state.starts_with('R'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_stat_and_schedstat_are_parsed() {
        assert_eq!(cpu_time("217399707 1500000000 1272\n").as_millis(), 217);
        assert_eq!(cpu_time(""), Duration::ZERO);
        assert!(is_runnable("12 (a) S (b) R 1 12 12"));
        assert!(!is_runnable("12 (a) R (b) S 1 12 12") && !is_runnable(""));
    }

    #[test]
    fn cpu_time_includes_exited_children() {
        let stat = "12 (a) b) S 1 12 12 0 -1 0 5 6 7 8 100 200 30 4 20 0 1";
        assert_eq!(exited_children_cpu_time(stat).as_millis(), 340);
    }

    #[test]
    fn a_worker_is_runnable_while_a_descendant_is() {
        for (grandchild, expected) in [("R", true), ("S", false)] {
            let procfs = tempfile::tempdir().expect("a temporary directory");
            for (pid, state, children) in [(1, "S", "2 "), (2, "S", "3 "), (3, grandchild, "")] {
                let thread = procfs.path().join(format!("{pid}/task/{pid}"));
                fs::create_dir_all(&thread).expect("the directory is created");
                let stat = format!("{pid} (sh) {state} 0");
                for (name, text) in [
                    ("stat", &*stat),
                    ("children", children),
                    ("schedstat", "5 0 0"),
                ] {
                    fs::write(thread.join(name), text).expect("the write succeeds");
                }
            }
            let sample = take_sample(procfs.path(), 1);
            assert!(sample.has_children);
            assert_eq!(
                (sample.is_runnable, sample.cpu_time.as_nanos()),
                (expected, 15)
            );
        }
    }

    /// The test's thread is always running while it reads its own state, so a single sample must
    /// show a runnable thread.
    #[test]
    #[cfg(target_os = "linux")]
    fn the_real_procfs_shows_this_thread_and_its_child() {
        use std::process::{Command, Stdio};
        let mut child = Command::new("cat")
            .stdin(Stdio::piped())
            .spawn()
            .expect("cat starts");
        let sample = take_sample(Path::new("/proc"), std::process::id());
        child.wait().expect("cat exits when its stdin closes");
        assert!(sample.has_children && sample.is_runnable);
    }

    #[test]
    fn a_process_that_is_not_runnable_has_no_wait_time() {
        let mut missing = CpuWait::start(u32::MAX);
        missing.update();
        assert_eq!(missing.waited(), Duration::ZERO);
    }
}
