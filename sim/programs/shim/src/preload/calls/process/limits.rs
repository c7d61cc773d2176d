//! Implements resource limits (`prlimit`). Their initial values do not depend on the limits of the
//! simulator's own process.

use crate::preload::prelude::*;

const UNLIMITED: u64 = u64::MAX;
/// The limits that Linux enforces. The shim itself enforces the limits on descriptors, threads, CPU
/// time and queued signals.
const NATIVE_LIMITS: [usize; 4] = [RLIMIT_DATA, RLIMIT_FSIZE, RLIMIT_STACK, RLIMIT_AS];

/// Sets a native soft limit. Returns `false` if the machine's hard limit is lower.
fn set_native(process: i32, resource: usize, soft: u64) -> bool {
    // Add the size of the shim's heap, which must not count toward the program's limit.
    let soft = match resource {
        RLIMIT_AS => soft.saturating_add(crate::protocol::HEAP_BYTES as u64),
        _ => soft,
    };
    let mut limit = [0u64; 2];
    native!(prlimit64, process, resource, 0, &raw mut limit).is_ok() && {
        limit[0] = soft.min(limit[1]);
        native!(prlimit64, process, resource, &raw const limit).is_ok() && limit[0] == soft
    }
}

impl Task {
    /// Returns the initial soft and hard limit. Not even root can raise the hard limit further.
    fn initial_limit(&self, resource: usize) -> [u64; 2] {
        match resource {
            RLIMIT_DATA => [self.setup.memory_bytes; 2],
            RLIMIT_FSIZE => [self.setup.file_bytes; 2],
            RLIMIT_STACK => [8 << 20, UNLIMITED],
            RLIMIT_CORE => [0, UNLIMITED],
            RLIMIT_NOFILE => [reserved::END; 2],
            RLIMIT_NPROC => [self.setup.threads.into(); 2],
            RLIMIT_SIGPENDING => [4096; 2],
            _ => [UNLIMITED; 2],
        }
    }

    /// Whether the running process has zabsim's limit on the size of files, and not its own.
    pub fn has_default_size_limit(&mut self) -> bool {
        self.process().attributes.limits[RLIMIT_FSIZE][0] == self.setup.file_bytes
    }

    /// Sets the limits of the first process, and warns if the real machine's limits are lower.
    pub fn initialize_limits(&mut self) {
        self.process().attributes.limits =
            std::array::from_fn(|resource| self.initial_limit(resource));
        set_native(0, RLIMIT_CORE, 0);
        // Each letter is the `ulimit` option for its resource.
        for (resource, flag) in NATIVE_LIMITS.into_iter().zip(['d', 'f', 's', 'v']) {
            if !set_native(0, resource, self.initial_limit(resource)[0]) {
                let message =
                    format!("`ulimit -H{flag}` is below the simulated limit, so results may vary");
                self.queue_event(Event::Warning { message });
            }
        }
    }

    pub fn prlimit(&mut self, id: Pid, resource: usize, new: usize, old: usize) -> SysResult {
        let previous = *self
            .target(id)?
            .attributes
            .limits
            .get(resource)
            .ok_or(EINVAL)?;
        if let Some([soft, hard]) = user::read_optional::<[u64; 2]>(new)? {
            if soft > hard {
                return Err(EINVAL);
            }
            // Start scripts often raise a limit and fail if they cannot, so a request beyond the
            // host's capacity is clamped.
            let ceiling = self.initial_limit(resource)[1];
            let [soft, hard] = [soft.min(ceiling), hard.min(ceiling)];
            if hard > previous[1] && !self.credentials().can(CAP_SYS_RESOURCE) {
                return Err(EPERM);
            }
            let process = self.target(id)?;
            process.attributes.limits[resource] = [soft, hard];
            if NATIVE_LIMITS.contains(&resource) && !process.zombie {
                set_native(process.native_id, resource, soft);
            } else if resource == RLIMIT_CPU {
                self.apply_cpu_limit(self.target_pid(id));
            }
        }
        user::write_optional(old, previous)
    }
}
