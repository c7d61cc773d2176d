//! Implements `execve`. Every new executable runs under the shim: either the dynamic linker
//! preloads the shim, or the shim starts first and loads the executable.

use super::sanitizers::add_default_options;
use crate::preload::calls::fs::path::{Path, file_name};
use crate::preload::calls::signal::{DEFAULT, IGNORE};
use crate::preload::kernel::exec::{PendingExec, StringArray};
use crate::preload::kernel::preemption::instrumentation::Instrumentation;
use crate::preload::kernel::process::Image;
use crate::preload::prelude::*;
use crate::preload::sys::context::Action;
use crate::preload::sys::elf::Executable;
use crate::preload::sys::{adapter, arch, fs};
use crate::protocol::LINKER;
use crate::protocol::inspection::JAVA_OPTION_VARIABLE;

/// Disables restartable sequences, with which Linux would write the real CPU number into the
/// program's memory.
const TUNABLES: &[u8] = b"GLIBC_TUNABLES=glibc.pthread.rseq=0";
/// Limits glibc to the baseline CPU, because it reads `cpuid` before the shim starts.
const BASELINE_TUNABLE: &[u8] =
    b":glibc.cpu.hwcaps=-AVX512F,-AVX512BW,-AVX512CD,-AVX512DQ,-AVX512VL,-ERMS,-FMA4,-RTM";
/// The maximum number of `#!` lines that one `execve` follows.
const MAX_NESTED_SCRIPTS: usize = 5;
/// The maximum size of the arguments, and separately of the environment, including pointers.
const MAX_ARGUMENT_BYTES: usize = 2 << 20;

/// A list of arguments or environment entries, without their terminators.
type Strings = Vec<Vec<u8>>;

/// Reads the null-terminated array of C strings at address `at`, such as `argv`.
fn read_strings(at: usize) -> SysResult<Strings> {
    let (mut strings, mut size) = (Vec::new(), 0);
    for pointer in user::pointers(at)? {
        let string = user::string(pointer)?;
        size += string.len() + 1 + size_of::<usize>();
        if size > MAX_ARGUMENT_BYTES {
            return Err(E2BIG);
        }
        strings.push(string);
    }
    Ok(strings)
}

/// Returns the interpreter of a script and its optional argument.
fn parse_shebang(head: &[u8]) -> Option<Strings> {
    let line = head
        .strip_prefix(b"#!")?
        .split(|byte| matches!(byte, b'\n' | 0))
        .next()?
        .trim_ascii();
    let command_line = line
        .splitn(2, u8::is_ascii_whitespace)
        .map(|word| word.trim_ascii().to_vec());
    (!line.is_empty()).then(|| command_line.collect())
}

/// Returns the last value of the variable with `prefix` (`NAME=`), or an empty value.
fn variable<'a>(environment: &'a Strings, prefix: &[u8]) -> &'a [u8] {
    environment
        .iter()
        .rev()
        .find_map(|entry| entry.strip_prefix(prefix))
        .unwrap_or_default()
}

/// Returns the definition of `LD_PRELOAD` that adds `library`.
fn preloading(library: &[u8], environment: &Strings) -> Vec<u8> {
    [
        b"LD_PRELOAD=",
        library,
        b":",
        variable(environment, b"LD_PRELOAD="),
    ]
    .concat()
}

/// Returns the definition of `GLIBC_TUNABLES` to add to `environment`.
fn tunables(environment: &Strings) -> Vec<u8> {
    let mut explicit = variable(environment, b"GLIBC_TUNABLES=").split(|it| *it == b':');
    match explicit.any(|it| it.starts_with(b"glibc.cpu.hwcaps=")) {
        true => TUNABLES.to_vec(),
        false => [TUNABLES, BASELINE_TUNABLE].concat(),
    }
}

impl Task {
    /// Searches `PATH` for an executable, unless its `name` has a slash.
    pub fn find_command(&mut self, name: &[u8], environment: &Strings) -> SysResult<Vec<u8>> {
        if name.contains(&b'/') {
            return Ok(name.to_vec());
        }
        let directories = variable(environment, b"PATH=").split(|byte| *byte == b':');
        let found = directories.map(|it| [it, b"/", name].concat()).find(|it| {
            let stat = self.resolve(AT_FDCWD, it).and_then(|path| path.stat(0));
            stat.is_ok_and(|stat| stat.is(S_IFREG) && stat.mode & 0o111 != 0)
        });
        found.ok_or(ENOENT)
    }

    /// Like [`Task::prepare_exec`], after [`Task::find_command`].
    pub fn prepare_command(&mut self, command: Strings, environment: Strings) -> SysResult<()> {
        let name = self.find_command(command.first().ok_or(EINVAL)?, &environment)?;
        let path = self.resolve(AT_FDCWD, &name)?;
        self.prepare_exec(path, name, command, environment)
    }

    /// Returns the environment with which the running process was executed.
    pub fn environment(&mut self) -> Strings {
        let variables = self.process().image.environment.split(|byte| *byte == 0);
        Vec::from_iter(variables.filter(|it| !it.is_empty()).map(<[u8]>::to_vec))
    }

    /// Replaces the running process with `command`, in the same environment. Returns on failure.
    pub fn execute_command(&mut self, command: Strings) -> Errno {
        let environment = self.environment();
        let prepared = self.prepare_command(command, environment);
        prepared.err().unwrap_or_else(|| self.commit_exec())
    }

    pub fn execveat(
        &mut self,
        directory: i32,
        name: usize,
        arguments: usize,
        environment: usize,
        flags: usize,
    ) -> SysResult {
        let path = self.path_at(directory, name, flags)?;
        if flags & AT_SYMLINK_NOFOLLOW != 0 && path.stat(flags)?.is(S_IFLNK) {
            return Err(ELOOP);
        }
        let mut name = user::string(name)?;
        if directory != AT_FDCWD && !name.starts_with(b"/") {
            let separator = if name.is_empty() { "" } else { "/" };
            name.splice(..0, format!("/dev/fd/{directory}{separator}").into_bytes());
        }
        self.prepare_exec(
            path,
            name,
            read_strings(arguments)?,
            read_strings(environment)?,
        )?;
        Err(self.commit_exec())
    }

    /// Follows `#!` lines to an ELF file, and inserts the interpreters into `arguments`. Returns
    /// the ELF file and its path.
    fn find_executable(
        &mut self,
        mut path: Path,
        mut name: Vec<u8>,
        arguments: &mut Strings,
    ) -> SysResult<(Executable, Path)> {
        for _ in 0..=MAX_NESTED_SCRIPTS {
            if !path.stat(0)?.is(S_IFREG) {
                return Err(EACCES);
            }
            native!(faccessat, path.directory, path.pointer(), X_OK)
                .inspect_err(|_| fs::abort_if_executable_is_noexec(path.open(O_PATH, 0)))?;
            let file = path.open(O_RDONLY, 0)?;
            self.report_read(&path.visible);
            let head = fs::read_at(file.0, 0, 256)?;
            if head.starts_with(b"\x7fELF\x01") {
                return self.unsupported("execve of a 32-bit executable", ENOEXEC);
            }
            let Some(command_line) = parse_shebang(&head) else {
                return Ok((Executable::parse(file)?, path));
            };
            path = self.resolve(AT_FDCWD, &command_line[0])?;
            arguments[0] = std::mem::replace(&mut name, command_line[0].clone());
            arguments.splice(..0, command_line);
        }
        Err(ELOOP)
    }

    /// Returns whether the dynamic linker will preload the shim and find the other libraries.
    fn can_preload(&mut self, executable: &Executable, environment: &Strings) -> SysResult<bool> {
        let Some(linker) = executable.interpreter() else {
            return Ok(false);
        };
        self.resolve(AT_FDCWD, &linker)?.stat(0)?;
        // `LD_PRELOAD` is ignored for privileged executables. The shim's loader runs them without
        // their privileges.
        let fd = executable.file.0;
        let is_privileged = fs::fstat(fd)?.mode & (S_ISUID | S_ISGID) != 0
            || native!(fgetxattr, fd, c"security.capability".as_ptr()).is_ok();
        let lists = [
            variable(environment, b"LD_LIBRARY_PATH="),
            variable(environment, b"LD_PRELOAD="),
        ];
        let mut paths = lists
            .iter()
            .flat_map(|list| list.split(|byte| *byte == b':'));
        Ok(linker == LINKER.as_bytes()
            && !self.has_copies()
            && !is_privileged
            && paths.all(|path| self.native_path(path) == path))
    }

    /// Checks the executable, and stores the native call for `commit_exec`. `name` is the path as
    /// the program spelled it.
    pub fn prepare_exec(
        &mut self,
        path: Path,
        name: Vec<u8>,
        mut arguments: Strings,
        mut environment: Strings,
    ) -> SysResult<()> {
        if arguments.is_empty() {
            arguments.push(Vec::new());
        }
        let given_arguments = arguments.len();
        let (executable, path) = self.find_executable(path, name.clone(), &mut arguments)?;
        let native_path = path.standalone();
        let canonical = match path.node {
            None if self.has_copies() => path.visible,
            _ => self.visible_path(&fs::read_link(
                AT_FDCWD,
                &fs::descriptor_path(executable.file.0),
            )?),
        };
        let java_option = variable(&environment, format!("{JAVA_OPTION_VARIABLE}=").as_bytes());
        let is_jvm = file_name(&canonical) == b"java";
        let mut invocation = (is_jvm && arguments.len() == given_arguments)
            .then(|| self.invocation(&name, &arguments, &environment))
            .flatten();
        // Add `java_option` only once, because `java` may execute itself with the same arguments.
        if is_jvm
            && !java_option.is_empty()
            && arguments.iter().all(|argument| argument != java_option)
        {
            arguments.insert(1, java_option.to_vec());
        }
        let is_sanitized = self.is_sanitized(&executable, variable(&environment, b"LD_PRELOAD="));
        if is_sanitized {
            add_default_options(&mut environment);
        }
        self.relocate_libraries(&mut environment);
        let is_preloaded = self.can_preload(&executable, &environment)? && !is_sanitized;
        let is_dynamic = executable.interpreter().is_some() && !is_sanitized;
        if is_jvm {
            invocation = self.add_jvm_options(&mut arguments, &environment, is_dynamic, invocation);
        }
        let mut exec = PendingExec {
            image: Image {
                executable: canonical,
                arguments: StringArray::new(&arguments).bytes,
                environment: StringArray::new(&environment).bytes,
                is_sanitized,
                instrumentation: Instrumentation::new(is_jvm),
                invocation,
                ..Image::default()
            },
            name: file_name(&name).to_vec(),
            argument_count: arguments.len(),
            ..PendingExec::default()
        };
        let shim = format!("/proc/self/fd/{}", reserved::LIBRARY).into_bytes();
        if is_preloaded {
            // Append a new `LD_PRELOAD`, because the dynamic linker uses the last definition.
            environment.push(preloading(&shim, &environment));
            exec.native_path = fs::nul_terminated(&native_path);
            if self.visible_path(&native_path) != native_path {
                // Execute through a descriptor. Linux copies the path to the stack, and the native
                // path's length varies between runs, which would shift addresses.
                native!(fcntl, executable.file.0, F_SETFD, FD_CLOEXEC)?;
                let fd = *exec.inherited.insert(executable.file.into_raw());
                exec.native_path = fs::nul_terminated(&fs::descriptor_path(fd));
            }
        } else {
            if is_dynamic {
                // musl uses the first definition of a variable, and glibc the last.
                let added = [
                    preloading(adapter::PATH.as_bytes(), &environment),
                    tunables(&environment),
                ];
                environment = [&added, &environment[..], &added].concat();
            }
            // Pass the environment as arguments, so that it does not affect loading the shim.
            let fd = *exec.inherited.insert(executable.file.into_raw());
            arguments.splice(..0, [LINKER.into(), shim, fd.to_string().into(), name]);
            arguments.append(&mut environment);
            exec.native_path = fs::nul_terminated(LINKER.as_bytes());
        }
        environment.push(tunables(&environment));
        exec.native_arguments = StringArray::new(&arguments);
        exec.native_environment = StringArray::new(&environment);
        self.exec = Some(exec);
        Ok(())
    }

    /// Performs the native `execve` that `prepare_exec` stored. Returns only if the call fails.
    pub fn commit_exec(&mut self) -> Errno {
        self.yield_to_standby();
        let Some(exec) = &self.exec else {
            return EINVAL;
        };
        // Stop trapping `rdtsc`, because the new executable's dynamic linker uses that instruction
        // before the shim can emulate it.
        let _ = arch::trap_rdtsc(false);
        let (arguments, environment) = (
            &exec.native_arguments.pointers,
            &exec.native_environment.pointers,
        );
        let result = native!(
            execve,
            exec.native_path.as_ptr(),
            arguments.as_ptr(),
            environment.as_ptr()
        );
        let _ = arch::trap_rdtsc(true);
        self.cancel_exec();
        result.err().unwrap_or(EINVAL)
    }

    /// Discards the call that `prepare_exec` stored.
    pub fn cancel_exec(&mut self) {
        let inherited = self.exec.take().and_then(|exec| exec.inherited);
        drop(inherited.map(fs::OwnedFd));
    }

    /// Completes an `execve` from inside the new executable: removes the other threads, and resets
    /// signal handlers, timers and close-on-exec descriptors. Returns the number of arguments.
    pub fn finish_exec(&mut self) -> usize {
        let exec = self.exec.take().unwrap_or_default();
        let (tid, pid) = (self.tid, self.pid);
        let mut thread = self.threads.remove(&tid).unwrap_or_default();
        for other in self.thread_ids() {
            self.remove_thread(other);
        }
        // The caller becomes the main thread.
        (thread.clear_tid, thread.alternate_stack) = Default::default();
        self.threads.insert(pid, thread);
        self.tid = pid;
        self.record_native_ids();
        self.set_thread_name(pid, &exec.name);
        let thread = self.thread();
        (thread.is_named, thread.is_in_jvm) = (false, exec.image.instrumentation.is_jvm());
        self.resume_vfork_parent();
        // Delete the POSIX timers. Built-in timers, which have negative IDs, survive `execve`.
        self.timers
            .retain(|(owner, id), _| *owner != pid || *id < 0);
        let process = self.process();
        (process.address_space, process.image) = (pid, exec.image);
        process.attributes.credentials.after_exec();
        for action in &mut process.actions {
            let handler = if action.handler == IGNORE {
                IGNORE
            } else {
                DEFAULT
            };
            *action = Action {
                handler,
                ..Action::default()
            };
        }
        for fd in process.descriptors.clone().into_keys() {
            if native!(fcntl, fd, F_GETFD).is_err() {
                self.forget_descriptor(fd);
            }
        }
        self.destroy_unused_segments();
        self.publish_progress();
        exec.argument_count
    }
}
