//! Serves a debugger's requests between two steps. See [`crate::protocol::inspection`].
//!
//! The thread that waits for the next step handles most requests itself. A request that needs the
//! memory or descriptors of a particular process becomes a *remote call* for one of its threads.

mod channels;
pub mod hold;
mod python;
pub mod remote_call;
mod spawn;

use crate::preload::kernel::signal::SignalInfo;
use crate::preload::prelude::*;
use crate::preload::task::link;
use crate::protocol::ThreadState;
use crate::protocol::inspection::{ProcessInfo, Reply, Request};

impl Task {
    /// Serves a debugger's request, and sends the reply.
    pub fn inspect(&mut self, request: &Request) {
        let failed = |Errno(errno)| Reply::Failed { errno };
        link::send(&self.serve(request).unwrap_or_else(failed));
    }

    /// Performs a request, or passes it to a thread as a remote call, and returns the reply.
    fn serve(&mut self, request: &Request) -> SysResult<Reply> {
        match *request {
            Request::Processes => {
                let processes = self.describe_processes();
                return Ok(Reply::Processes { processes });
            }
            // The first process has no signal handlers yet, so it cannot run a remote call.
            _ if !self.link.started => return Err(ESRCH),
            Request::Backtraces { pid } => return Ok(self.backtraces(pid)),
            Request::Spawn { .. } => return self.send_remote_call_to_process(INIT, request),
            Request::AllowTracing { pid }
            | Request::RunPython { pid, .. }
            | Request::Connect { pid, .. } => {
                return self.send_remote_call_to_process(pid, request);
            }
            Request::Read { channel } => return self.read_channel(channel),
            Request::Demand { channel } => return self.channel_demand(channel),
            Request::Write { channel, ref bytes } => self.write_channel(channel, bytes)?,
            Request::Close { channel } => self.release(channel),
            Request::Isolate { pid } => {
                for (other, process) in &mut self.processes {
                    process.stopped = *other != pid;
                }
            }
            Request::Quit { pid } => {
                for fd in [1, 2] {
                    let console = self.create_file(Kind::Console(fd as u32), O_WRONLY);
                    let process = self.processes.get_mut(&pid).ok_or(ESRCH)?;
                    // Keep the replaced file open, so that its reader sees no end of file.
                    process.descriptors.insert(fd, console);
                }
                self.send_signal(pid, None, SignalInfo::new(SIGQUIT, SI_USER));
            }
        }
        Ok(Reply::Done)
    }

    /// Lists the live processes. There are none before the first step.
    fn describe_processes(&mut self) -> Vec<ProcessInfo> {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let mut processes = Vec::new();
        for pid in self.select_processes(|_, process| self.link.started && !process.zombie) {
            let executable = self.native_path(&self.processes[&pid].image.executable.clone());
            let process = &self.processes[&pid];
            let arguments = text(&process.image.arguments);
            processes.push(ProcessInfo {
                pid,
                native_id: process.native_id,
                executable: text(&executable),
                command_line: arguments.trim_end_matches('\0').replace('\0', " "),
                load_bias: process.image.load_bias.map(|bias| bias as u64),
            });
        }
        processes
    }

    /// Lists the threads of the application.
    pub fn describe_threads(&self) -> Vec<ThreadState> {
        let threads = self.threads.iter();
        let own = threads
            .filter(|(tid, thread)| thread.wait != Wait::Agent && !self.is_runtime_thread(**tid));
        let states = own.map(|(tid, thread)| ThreadState {
            id: *tid,
            is_held: self.held_thread() == Some(*tid),
            pid: thread.pid,
            name: match thread.is_named {
                true => String::from_utf8_lossy(&thread.name).into_owned(),
                false => String::new(),
            },
            age_ns: self.now.saturating_sub(thread.started_ns),
            wait_ns: thread.untimed_ns(self.now),
            longest_wait_ns: thread.longest_untimed_ns.max(thread.untimed_ns(self.now)),
        });
        states.collect()
    }

    /// Returns the name and native stack of each thread of process `pid`.
    fn backtraces(&mut self, pid: Pid) -> Reply {
        let mut text = Vec::new();
        let threads: Vec<Pid> = self.threads_of(pid).map(|(tid, _)| tid).collect();
        for tid in threads {
            let name = String::from_utf8_lossy(&self.threads[&tid].name);
            text.extend(format!("Thread {tid} \"{name}\":\n").bytes());
            match self.send_remote_call(tid, &Request::Backtraces { pid }) {
                Ok(Reply::Data { bytes, .. }) => text.extend(bytes),
                _ => text.extend(b"  (the stack cannot be read)"),
            }
            text.extend(b"\n\n");
        }
        Reply::Data {
            bytes: text,
            is_last: true,
        }
    }
}
