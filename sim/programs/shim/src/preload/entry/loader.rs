//! Loads executables into which the shim cannot be preloaded, such as static ones.
//!
//! The dynamic linker starts the shim as the executable. The shim then maps the program into the
//! same process, and builds the initial stack that Linux would have provided.

use crate::preload::prelude::*;
use crate::preload::sys::elf::Executable;
use crate::preload::sys::fs::{self, OwnedFd};

/// Maps the program and returns its entry point and stack pointer.
///
/// `stack` is the address of the shim's own initial stack. The command line there consists of the
/// shim's path, the executable's descriptor, the executable's path, the program's `argument_count`
/// arguments, and the program's environment.
pub fn load(mut task: Task, stack: usize, argument_count: usize) -> SysResult<(usize, usize)> {
    let argv = user::pointers(stack + 8)?;
    let [_, fd, path, strings @ ..] = &argv[..] else {
        return Err(EINVAL);
    };
    let (arguments, environment) = strings.split_at_checked(argument_count).ok_or(EINVAL)?;
    let fd = String::from_utf8_lossy(&user::string(*fd)?)
        .parse()
        .or(Err(EINVAL))?;
    let executable = Executable::parse(OwnedFd(fd))?;
    let program = executable.map()?;
    task.process().image.load_bias = Some(program.bias);
    let linker = match executable.interpreter() {
        Some(path) => {
            Some(Executable::parse(fs::open(&task.native_path(&path), O_RDONLY)?)?.map()?)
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
