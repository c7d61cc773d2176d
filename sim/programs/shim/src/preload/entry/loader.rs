//! Loads executables into which the shim cannot be preloaded, such as static ones.
//!
//! The dynamic linker starts the shim as the executable. The shim then maps the program into the
//! same process, and builds the initial stack that Linux would have provided.

use crate::preload::preemption::jvm_exports;
use crate::preload::prelude::*;
use crate::preload::sys::adapter;
use crate::preload::sys::elf::Executable;
use crate::preload::sys::fs::OwnedFd;

/// Maps the program and returns its entry point and stack pointer.
///
/// `stack` is the address of the shim's own initial stack. The command line there consists of the
/// shim's path, the executable's descriptor, the executable's path, the program's `argument_count`
/// arguments, and the program's environment.
pub fn load(task: &mut Task, stack: usize, argument_count: usize) -> SysResult<(usize, usize)> {
    let argv = user::pointers(stack + 8)?;
    let [_, fd, path, strings @ ..] = &argv[..] else {
        return Err(EINVAL);
    };
    let (arguments, environment) = strings.split_at_checked(argument_count).ok_or(EINVAL)?;
    let fd = String::from_utf8_lossy(&user::string(*fd)?)
        .parse()
        .or(Err(EINVAL))?;
    let executable = Executable::parse(OwnedFd(fd))?;
    let program = executable.map(|length| task.map_anonymous(length, PROT_NONE, 0))?;
    task.process().image.load_bias = Some(program.bias);
    let linker = match executable.interpreter() {
        Some(path) => {
            let linker = Executable::parse(task.resolve(AT_FDCWD, &path)?.open(O_RDONLY, 0)?)?;
            Some(linker.map(|length| task.map_anonymous(length, PROT_NONE, 0))?)
        }
        None => None,
    };

    let mut initial = [&[argument_count], arguments, &[0], environment, &[0]].concat();
    let native_environment = stack + 8 * (argv.len() + 2);
    let mut auxiliary = native_environment + 8 * (user::pointers(native_environment)?.len() + 1);
    let [uid, gid] = task.owner();
    loop {
        let [kind, native]: [usize; 2] = user::read(auxiliary)?;
        let value = match kind {
            AT_PHDR => program.segments,
            AT_PHNUM => program.segment_count,
            AT_BASE => linker.as_ref().map_or(0, |linker| linker.bias),
            AT_ENTRY => program.entry,
            AT_EXECFN => *path,
            AT_UID | AT_EUID => uid as usize,
            AT_GID | AT_EGID => gid as usize,
            _ => native,
        };
        initial.extend([kind, value]);
        if kind == AT_NULL {
            break;
        }
        auxiliary += 16;
    }
    // The program's initial stack is shorter than the shim's, so it fits in the same space even
    // after alignment.
    let stack = stack.next_multiple_of(16);
    user::write_slice(stack, &initial)?;
    Ok((linker.unwrap_or(program).entry, stack))
}

/// Exchanges symbols with the adapter, and hides the variables that made the program load it.
pub fn connect_adapter(task: &mut Task, imports: usize, exports: usize) -> SysResult {
    adapter::connect(imports);
    let next_value = super::random_device::next_value as *const () as usize;
    user::write_slice(exports, &[&jvm_exports()[..], &[next_value]].concat())?;
    let stack = task.process().image.stack_start.next_multiple_of(16);
    let environment = stack + 8 * (user::read::<usize>(stack)? + 2);
    let [_, _, own @ .., _, _] = &user::pointers(environment)?[..] else {
        return Err(EINVAL);
    };
    // The auxiliary vector must directly follow the environment.
    user::write_slice(
        environment,
        &[own, &[0, AT_IGNORE, 0, AT_IGNORE, 0]].concat(),
    )
}
