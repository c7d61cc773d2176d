//! Generates `/proc/PID` for simulated processes and threads.

use super::path::{Node, Path};
use crate::preload::calls::layout::{BREAK, MAPPINGS};
use crate::preload::calls::signal::{DEFAULT, IGNORE, bit};
use crate::preload::kernel::clock::TICK;
use crate::preload::kernel::credentials::Id;
use crate::preload::prelude::*;
use crate::preload::sys::user::Buffers;
use crate::preload::sys::{PAGE, fs};
use crate::protocol::HEAP_ADDRESS;

/// The regular files that a listing of `/proc/PID` shows, separated by spaces.
const FILES: &str =
    "auxv cgroup cmdline comm environ limits maps mountinfo mounts stat statm status";
/// The memory size that every process reports, in pages. The real size depends on the machine.
const PAGES: usize = 16384;
/// The rows of `/proc/PID/limits`, as (resource, name, unit).
const LIMITS: [(usize, &str, &str); 7] = [
    (RLIMIT_CPU, "cpu time", "seconds"),
    (RLIMIT_FSIZE, "file size", "bytes"),
    (RLIMIT_DATA, "data size", "bytes"),
    (RLIMIT_STACK, "stack size", "bytes"),
    (RLIMIT_NPROC, "processes", "processes"),
    (RLIMIT_NOFILE, "open files", "files"),
    (RLIMIT_AS, "address space", "bytes"),
];

impl Task {
    /// Returns what `name` refers to if it leads through `/proc/PID/root` or `/proc/PID/cwd`. The
    /// native links would bypass the host's mounts.
    pub(super) fn follow_process_link(&self, name: &[u8]) -> Option<Vec<u8>> {
        let mut parts = (name.strip_prefix(b"/proc/")?).splitn(3, |byte| *byte == b'/');
        let (id, link, rest) = (parts.next()?, parts.next()?, parts.next()?);
        let pid = match id {
            b"self" | b"thread-self" => self.pid,
            _ => (std::str::from_utf8(id).ok()?.parse().ok()).filter(|id| *id > 0)?,
        };
        let process = self.processes.get(&pid).filter(|it| !it.zombie)?;
        match link {
            b"root" => Some([b"/", rest].concat()),
            b"cwd" => Some([&process.attributes.directory[..], b"/", rest].concat()),
            _ => None,
        }
    }

    /// Returns the generated file at `/proc/{id}/{components}`, or `None` if Linux provides the
    /// file. `id` is a process or thread ID. Also redirects `path` to the corresponding native
    /// file.
    pub(super) fn process_node(
        &mut self,
        path: &mut Path,
        id: Pid,
        components: &[&str],
    ) -> SysResult<Option<Node>> {
        let pid = self.target_pid(id);
        let process = self.processes.get(&pid).filter(|_| id != 0).ok_or(ENOENT)?;
        // The main thread may have exited, so use any live one.
        let native = format!(
            "/proc/{}",
            self.threads_of(pid)
                .next()
                .map_or(0, |(_, thread)| thread.native_id)
        );
        path.redirect(format!("{native}/{}", components.join("/")).as_bytes());
        let text = |text: String| Node::Contents((text + "\n").into());
        let node = match *components {
            [] => {
                let groups = [
                    (FILES, S_IFREG),
                    ("cwd exe root", S_IFLNK),
                    ("fd task", S_IFDIR),
                ];
                Node::Directory(
                    groups
                        .iter()
                        .flat_map(|(names, kind)| names.split(' ').map(|name| (name.into(), *kind)))
                        .collect(),
                )
            }
            ["task"] => Node::Directory(
                self.threads_of(pid)
                    .map(|(tid, _)| (tid.to_string(), S_IFDIR))
                    .collect(),
            ),
            ["task", name, ..] => {
                let (tid, _) = self
                    .threads_of(pid)
                    .find(|(tid, _)| name.parse() == Ok(*tid))
                    .ok_or(ENOENT)?;
                // Only a process has threads.
                return match (
                    self.process_node(path, tid, &components[2..])?,
                    components.get(2),
                ) {
                    (_, Some(&"task")) => Err(ENOENT),
                    (Some(Node::Directory(mut entries)), None) => {
                        entries.retain(|(name, _)| name != "task");
                        Ok(Some(Node::Directory(entries)))
                    }
                    (node, _) => Ok(node),
                };
            }
            ["stat"] => text(self.process_stat(id)),
            ["status"] => text(self.process_status(id)),
            ["statm"] => text(format!("{PAGES} {PAGES} 0 0 0 0 0")),
            ["comm"] => Node::ThreadName(id),
            ["cmdline"] => Node::Contents(process.image.arguments.clone()),
            ["environ"] => Node::Contents(process.image.environment.clone()),
            ["cgroup"] => text("0::/".into()),
            ["mountinfo"] => text(self.mount_table(true)),
            ["mounts"] | ["net", _] => text(
                self.machine_file(&format!("/proc/{}", components.join("/")))
                    .ok_or(ENOENT)?,
            ),
            ["limits"] => text(limits(&process.attributes.limits)),
            ["fd"] => Node::Directory(
                process
                    .descriptors
                    .keys()
                    .map(|fd| (fd.to_string(), S_IFLNK))
                    .collect(),
            ),
            _ if process.zombie => return Err(ENOENT),
            ["maps"] => Node::Contents(self.memory_map(&native)?),
            ["root"] => Node::Link(b"/".to_vec()),
            ["cwd"] => Node::Link(process.attributes.directory.clone()),
            ["exe"] => {
                let executable = process.image.executable.clone();
                if process.image.load_bias.is_some() {
                    path.redirect(&self.native_path(&executable));
                }
                Node::Link(executable)
            }
            ["fd", fd] => {
                let file = *fd
                    .parse()
                    .ok()
                    .and_then(|fd| process.descriptors.get(&fd))
                    .ok_or(ENOENT)?;
                match &self.files[&file].kind {
                    Kind::Native(file) => Node::Link(file.identity.path.clone()),
                    _ => Node::Emulated(file),
                }
            }
            ["auxv"] | ["fd" | "cwd" | "root", ..] => return Ok(None),
            _ => return Err(ENOENT),
        };
        if let Node::Directory(_) = node {
            path.redirect(b"/proc");
        }
        Ok(Some(node))
    }

    /// Returns the contents of the `comm` file of thread `tid`.
    pub(super) fn comm(&self, tid: Pid) -> Vec<u8> {
        let name = self.threads.get(&tid).map(|thread| &thread.name[..]);
        [name.unwrap_or_default(), b"\n"].concat()
    }

    /// Renames thread `tid`, whose `comm` file is open as `fd`. This is how `pthread_setname_np`
    /// names another thread than its caller.
    pub(super) fn write_comm(&mut self, fd: i32, tid: Pid, buffers: &Buffers) -> SysResult {
        if self.descriptor(fd)?.flags & O_ACCMODE == O_RDONLY {
            return Err(EBADF);
        }
        let bytes = buffers.gather(0, PAGE)?;
        if self.threads.get(&tid).ok_or(ESRCH)?.pid != self.pid {
            return Err(EINVAL);
        }
        let name = bytes.split(|byte| *byte == 0).next();
        self.set_thread_name(tid, name.unwrap_or_default());
        let contents = self.comm(tid);
        native!(pwrite64, fd, contents.as_ptr(), contents.len(), 0)?;
        native!(ftruncate, fd, contents.len())?;
        Ok(buffers.length)
    }

    /// Returns a thread's name and its state as `/proc/PID/status` shows them.
    fn name_and_state(&self, id: Pid) -> (String, &'static str) {
        let Some(thread) = self.threads.get(&id) else {
            return (String::new(), "Z (zombie)");
        };
        let state = match thread.wait {
            _ if self.processes[&thread.pid].stopped => "T (stopped)",
            Wait::Runnable => "R (running)",
            _ => "S (sleeping)",
        };
        (String::from_utf8_lossy(&thread.name).into_owned(), state)
    }

    /// Formats `/proc/PID/stat` for a process or thread.
    fn process_stat(&self, id: Pid) -> String {
        let pid = self.target_pid(id);
        let (process, (name, state)) = (&self.processes[&pid], self.name_and_state(id));
        let clock = if id == pid {
            Clock::ProcessCpu(id)
        } else {
            Clock::ThreadCpu(id)
        };
        // The indexes are the field numbers in proc_pid_stat(5).
        let mut fields = [0i64; 53];
        fields[4] = self.visible_parent(pid).into();
        fields[5] = process.attributes.group.into();
        fields[6] = process.attributes.session.into();
        fields[8] = -1;
        fields[14] = (self.read_clock(clock) / TICK) as i64;
        fields[16] = (process.children_cpu / TICK) as i64;
        fields[19] = process.attributes.nice.into();
        fields[18] = 20 + fields[19];
        fields[20] = self.threads_of(pid).count() as i64;
        fields[22] = (process.started / TICK) as i64;
        fields[23] = (PAGES * PAGE) as i64;
        fields[24] = PAGES as i64;
        fields[28] = process.image.stack_start as i64;
        fields[4..]
            .iter()
            .fold(format!("{id} ({name}) {}", &state[..1]), |line, field| {
                format!("{line} {field}")
            })
    }

    /// Formats `/proc/PID/status` for a process or thread.
    fn process_status(&self, id: Pid) -> String {
        let pid = self.target_pid(id);
        let (name, state) = self.name_and_state(id);
        let [users, groups] = [Id::User, Id::Group].map(|kind| {
            let [real, effective, saved] = self.processes[&pid].attributes.credentials.get(kind);
            format!("{real}\t{effective}\t{saved}\t{effective}")
        });
        let (parent, threads, size) = (
            self.visible_parent(pid),
            self.threads_of(pid).count(),
            PAGES * PAGE / 1024,
        );
        let joined = self.processes[&pid].attributes.credentials.groups.iter();
        let joined = String::from_iter(joined.map(|group| format!("{group} ")));
        let signals_with = |handler: usize| {
            let actions = (1..=64).zip(&self.processes[&pid].actions[1..]);
            actions
                .filter(|(_, action)| action.handler == handler)
                .fold(0, |set, (signal, _)| set | bit(signal))
        };
        let ignored = signals_with(IGNORE);
        // A JVM attaches to another one only if that catches SIGQUIT.
        let caught = !(ignored | signals_with(DEFAULT));
        let blocked = self.threads.get(&id).map_or(0, |thread| thread.mask);
        format!(
            "Name:\t{name}\nState:\t{state}\nTgid:\t{pid}\nPid:\t{id}\nPPid:\t{parent}\n\
             TracerPid:\t0\nUid:\t{users}\nGid:\t{groups}\nGroups:\t{joined}\nVmSize:\t{size} kB\n\
             VmRSS:\t{size} kB\nThreads:\t{threads}\nSigBlk:\t{blocked:016x}\nSigIgn:\t{ignored:016x}\n\
             SigCgt:\t{caught:016x}\nvoluntary_ctxt_switches:\t0\nnonvoluntary_ctxt_switches:\t0"
        )
    }

    /// Returns the native memory map with visible paths, and without device and inode numbers.
    fn memory_map(&self, native: &str) -> SysResult<Vec<u8>> {
        let mut bytes = Vec::new();
        for line in fs::read_text(&format!("{native}/maps"))?.lines() {
            if let [range, access, offset, _, _, path] = line.splitn(6, ' ').collect::<Vec<_>>()[..]
                // The libraries that the shim itself uses are those of the machine.
                && (self.image().is_none() || path.ends_with("[stack]") || !is_placed_by_linux(range))
            {
                bytes.extend(format!("{range} {access} {offset} 00:00 0 ").into_bytes());
                bytes.extend(self.visible_path(path.as_bytes().trim_ascii_start()));
                bytes.push(b'\n');
            }
        }
        Ok(bytes)
    }
}

/// Whether a range in a memory map is one that the program did not map itself.
fn is_placed_by_linux(range: &str) -> bool {
    let start = usize::from_str_radix(range.split('-').next().unwrap_or_default(), 16);
    start.is_ok_and(|it| it >= MAPPINGS.end || (HEAP_ADDRESS..BREAK.start).contains(&it))
}

/// Formats `/proc/PID/limits`.
fn limits(values: &[[u64; 2]]) -> String {
    let header = format!("{:26}{:21}{:21}Units", "Limit", "Soft Limit", "Hard Limit");
    LIMITS.iter().fold(header, |text, (resource, name, unit)| {
        let [soft, hard] = values[*resource].map(|value| {
            if value == u64::MAX {
                "unlimited".into()
            } else {
                value.to_string()
            }
        });
        format!("{text}\nMax {name:22}{soft:21}{hard:21}{unit}")
    })
}
