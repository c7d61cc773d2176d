//! Compiles Python modules for the shim, outside the simulation.
//!
//! Each module is compiled by a new process that runs none of the program's code. The result is a
//! function of the interpreter and the source, so caching it cannot change a run.

use super::Program;
use crate::machine_problem;
use crate::{End, Launch, Options, Output, Root, cache, platform, remove_directory};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, Stdio};
use xxhash_rust::xxh3::{xxh3_64, xxh3_128_with_seed};

/// Converts the source on stdin to an unchecked `.pyc` file (PEP 552), whose file name Python
/// corrects when it loads it. Prints nothing for invalid code, or before Python 3.7.
const SCRIPT: &str = r"
import _frozen_importlib_external as importer, marshal, sys
try:
    code = compile(sys.stdin.buffer.read(), '?', 'exec', dont_inherit=True)
except Exception:
    sys.exit()
if sys.version_info >= (3, 7):
    sys.stdout.buffer.write(importer.MAGIC_NUMBER + b'\1' + bytes(11) + marshal.dumps(code))
";

/// Returns the `.pyc` file of the source file at `path`. The result is empty if the program must
/// compile the module itself, for example to see its errors and warnings.
pub(crate) fn compile(python: &str, path: &str, image: Option<&Root>) -> Vec<u8> {
    let (Ok(source), Ok(executable)) = (std::fs::read(path), std::fs::metadata(python)) else {
        return Vec::new();
    };
    let compiler = format!(
        "{python} {} {} {SCRIPT}",
        executable.len(),
        executable.mtime()
    );
    let key = xxh3_128_with_seed(&source, xxh3_64(compiler.as_bytes()));
    let build = || match image {
        Some(image) => run_compiler_in(image, python, path),
        // Python can turn a SIGINT during its startup into an ordinary failure.
        None => run_compiler(python, &source).or_else(|_| run_compiler(python, &source)),
    };
    cache::get_or_build(key, build).unwrap_or_else(|error| {
        machine_problem::check_error(&error);
        cache::report(format!(
            "{python} cannot compile modules outside the simulation ({error}), so programs start \
             more slowly; run `python -m compileall` on their code"
        ));
        Vec::new()
    })
}

fn run_compiler(python: &str, source: &[u8]) -> io::Result<Vec<u8>> {
    let mut command = Command::new(python);
    command
        .args(["-B", "-S", "-Walways", "-c", SCRIPT])
        .env_clear()
        .env("PYTHONHASHSEED", "0")
        .current_dir("/")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    // Before Python 3.11, the order of a constant set can depend on the address of `None`.
    let mut child = platform::without_random_addresses(|| command.spawn())?;
    let written = child
        .stdin
        .take()
        .map_or(Ok(()), |mut it| it.write_all(source));
    let output = child.wait_with_output()?;
    if let Some(signal) = output.status.signal() {
        return Err(io::Error::other(machine_problem::check_signal(signal)));
    }
    if !output.status.success() {
        return Err(io::Error::other(output.status.to_string()));
    }
    written.map(|()| {
        if output.stderr.is_empty() {
            output.stdout
        } else {
            Vec::new()
        }
    })
}

/// Compiles with an image's interpreter, which can run only under the shim. It gets its own root.
fn run_compiler_in(image: &Root, python: &str, path: &str) -> io::Result<Vec<u8>> {
    let directory = format!("{}.compiler", String::from_utf8_lossy(&image.upper));
    let root = Root {
        upper: format!("{directory}/root").into(),
        lower: image.lower.clone(),
        binds: vec![("/.source".into(), path.into())],
        directory: "/".into(),
        ..Root::default()
    };
    let options = Options {
        root: Some(root),
        unbuffered_text: true,
        ..Options::default()
    };
    let python = python.trim_start_matches(&*String::from_utf8_lossy(&image.lower));
    let script = format!("import sys; sys.stdin = open('/.source'){SCRIPT}sys.stdin.close()");
    let mut launch = Launch::new([python, "-B", "-S", "-Walways", "-c", &script], &directory);
    launch.environment.retain(|(name, _)| name != "HOME");
    launch.limits.silence = std::time::Duration::from_secs(60);
    let run = || {
        let (mut program, mut now, mut streams) =
            (Program::start_with(&launch, &options)?, 0, [vec![], vec![]]);
        loop {
            let step = program.step(now, u64::MAX, &[])?;
            for (_, output) in step.outputs {
                if let Output::Text { stream, bytes } = output {
                    streams[stream as usize - 1].extend(bytes);
                }
            }
            match step.wake {
                Some(wake) => now = wake,
                None => return Ok::<_, crate::Error>((step.end, streams)),
            }
        }
    };
    std::fs::create_dir(&directory)?;
    let result = run();
    remove_directory(directory.as_ref())?;
    match result.map_err(io::Error::other)? {
        (Some(End::Exited(0)), [code, warnings]) => Ok(if warnings.is_empty() {
            code
        } else {
            Vec::new()
        }),
        (end, _) => Err(io::Error::other(format!("{end:?}"))),
    }
}
