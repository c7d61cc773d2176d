//! Generates the files from which runtimes read a container's limits (cgroup v2). The shim does not
//! enforce these limits.

use crate::preload::prelude::*;

/// The period of the CPU quota, in microseconds.
const CPU_PERIOD_US: u32 = 100_000;

impl Task {
    /// Whether the host has a limit. Otherwise, the control group is not mounted, which saves each
    /// JVM the cost of examining it.
    pub(super) fn has_cgroup(&self) -> bool {
        let mut container = self.setup.container.iter();
        container.any(|it| it.memory_bytes.is_some() || it.millicpus.is_some())
    }

    /// Returns the text of a control group's file, or `None` if there is no such file.
    pub(super) fn cgroup_file(&self, name: &str) -> Option<String> {
        let container = self.setup.container.as_ref();
        let or_max = |limit: Option<u64>| limit.map_or("max".into(), |it| it.to_string());
        Some(match name {
            "/sys/fs/cgroup/memory.max" => or_max(container.and_then(|it| it.memory_bytes)),
            "/sys/fs/cgroup/cpu.max" => {
                let millicpus = container.and_then(|it| it.millicpus);
                let quota_us = millicpus.map(|it| u64::from(it) * u64::from(CPU_PERIOD_US / 1_000));
                format!("{} {CPU_PERIOD_US}", or_max(quota_us))
            }
            _ if !self.has_cgroup() => return None,
            "/sys/fs/cgroup/memory.current" | "/sys/fs/cgroup/memory.swap.max" => "0".into(),
            "/proc/cgroups" => ["cpuset", "cpu", "cpuacct", "memory"].iter().fold(
                "#subsys_name\thierarchy\tnum_cgroups\tenabled".into(),
                |all: String, controller| format!("{all}\n{controller}\t0\t1\t1"),
            ),
            _ => return None,
        })
    }
}
