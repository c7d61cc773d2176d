//! Builds a class data sharing (CDS) archive for ZooKeeper, which halves the JVM's startup time.
//!
//! The first run with a given release and JVM creates the archive. If the JVM can build an archive,
//! every run must use it, because loading classes from JARs makes different system calls and would
//! change the run. The JVM does not verify an archive, so a checksum is stored alongside it.

use crate::divergence::files::file_digest;
use crate::hosts::launch::shim_relocation;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;
use zabsim_client::{Client, ClientError, Multi, MultiRead};
use zabsim_engine::environment::program::Program;
use zabsim_engine::spec::{Plan, RealServerSettings, Relocation, ServerProgram};
use zabsim_programs::{End, Launch, Options, cache, machine_problem};
use zabsim_types::{AddWatchMode, CreateMode};

/// Length of the training run that collects the class list, in microseconds.
const TRAINING_US: u64 = 2_000_000;
/// The version of the training workload. Increment it when older archives would lack classes.
const TRAINING_VERSION: u32 = 3;
/// The total size of the archives that are kept when another is created.
const ARCHIVES_BYTES_MAX: u64 = 512 << 20;
/// With less free space than this, a failure to create an archive is blamed on the disk.
const ARCHIVE_BYTES: u64 = 64 << 20;

/// A function that runs a plan with one client program. Callers pass it in because this module
/// cannot depend on the `simulator` module.
pub(crate) type RunOnce = fn(&Plan, Program);

/// Returns the path of the archive for the JVM `command`, creating it in the directory `home` if
/// necessary. Returns `None` if the JVM cannot create one, as before Java 10.
pub(super) fn archive(
    command: &[String],
    class_path: &str,
    relocation: &Relocation,
    home: &Path,
    run: RunOnce,
) -> Option<PathBuf> {
    // An archive is valid only for the paths and modification times that the JVM sees.
    let visible = relocation.saved_list(class_path);
    let times = Vec::from_iter(visible.split(':').map(|jar| relocation.saved_time_ns(jar)));
    let is_relocated = visible != class_path || times.iter().any(Option::is_some);
    let mut key = cache_key(&command[0], class_path)?;
    if is_relocated {
        key ^= xxh3_64(format!("{visible} {times:?}").as_bytes());
    }
    let relocation = is_relocated.then_some(relocation);
    let archive = home.join(format!("classes-{key:016x}.jsa"));
    let create = || {
        // Concurrent runs wait here until the archive exists.
        let lock = File::create(archive.with_extension("lock"))?;
        lock.lock()?;
        let (new_archive, failure) = (
            archive.with_extension("new"),
            archive.with_extension("failed"),
        );
        if is_intact(&archive) {
            return Ok(());
        }
        if !failure.exists() {
            cache::trim(home, "jsa", ARCHIVES_BYTES_MAX);
            let created = create_archive(command, &visible, relocation, &new_archive, run);
            if let Err(error) = &created
                && !machine_problem::check_error(error)
            {
                machine_problem::check_space(home, ARCHIVE_BYTES);
            }
            match created {
                // Neither the archive nor the failure would be the same on another attempt.
                _ if machine_problem::is_reported() => {
                    let _ = fs::remove_file(&new_archive);
                    return Err(io::ErrorKind::Interrupted.into());
                }
                Ok(()) => {
                    fs::write(
                        archive.with_extension("checksum"),
                        file_digest(&new_archive).unwrap_or_default(),
                    )?;
                    fs::rename(&new_archive, &archive)?
                }
                Err(error) => fs::write(
                    &failure,
                    format!("{error}; remove {} to retry", failure.display()),
                )?,
            }
        }
        fs::read_to_string(failure).map_or(Ok(()), |reason| Err(io::Error::other(reason)))
    };
    let report = |error| {
        machine_problem::check_error(&error);
        cache::report(format!(
            "the servers start slowly, without a class archive: {error}"
        ))
    };
    create().map_err(report).ok().and(Some(archive))
}

/// Whether `archive` exists and matches its checksum. A process reads each version only once.
fn is_intact(archive: &Path) -> bool {
    static VERIFIED: Mutex<Vec<(u64, i64, i64)>> = Mutex::new(Vec::new());
    let mut verified = VERIFIED.lock().unwrap_or_else(PoisonError::into_inner);
    let Ok(version) = archive
        .metadata()
        .map(|it| (it.ino(), it.ctime(), it.ctime_nsec()))
    else {
        return false;
    };
    if !verified.contains(&version)
        && fs::read_to_string(archive.with_extension("checksum"))
            .is_ok_and(|it| Some(it) == file_digest(archive))
    {
        verified.push(version);
    }
    verified.contains(&version)
}

/// Returns a cache key that changes whenever the JVM would reject the archive: a different JVM,
/// class path or JAR.
fn cache_key(java: &str, class_path: &str) -> Option<u64> {
    let java = Path::new(java).canonicalize().ok()?;
    let files = format!("{}:{class_path}", java.display());
    let mut text = format!("{TRAINING_VERSION} {files}");
    for file in files.split(':') {
        let found = fs::metadata(file).ok()?;
        write!(
            text,
            " {} {}.{}",
            found.len(),
            found.mtime(),
            found.mtime_nsec()
        )
        .ok()?;
    }
    Some(xxh3_64(text.as_bytes()))
}

/// Collects the class list in a training run, and has the JVM dump those classes to `archive`.
fn create_archive(
    command: &[String],
    class_path: &str,
    relocation: Option<&Relocation>,
    archive: &Path,
    run: RunOnce,
) -> io::Result<()> {
    let list = archive.with_extension("classes");
    fs::write(&list, loaded_classes(command, &list, run)?)?;
    let dump = [
        &command[0],
        "-Xshare:dump",
        // Use G1 so that the archive includes heap objects. The serial collector, which the servers
        // use, would omit them.
        "-XX:+UseG1GC",
        "-Xmx256m",
        &format!("-XX:SharedClassListFile={}", list.display()),
        &format!("-XX:SharedArchiveFile={}", archive.display()),
        "-cp",
        class_path,
    ];
    let has_succeeded = match relocation {
        Some(relocation) => run_relocated(&dump, archive.parent().unwrap_or(archive), relocation),
        None => run_natively(&dump),
    };
    fs::remove_file(&list)?;
    match has_succeeded? && archive.exists() {
        true => Ok(()),
        false => Err(io::Error::other("`java -Xshare:dump` failed")),
    }
}

/// Runs a JVM, and returns whether it succeeded.
fn run_natively(command: &[&str]) -> io::Result<bool> {
    // Raise the address space limit, because the JVM reserves more than the worker processes of a
    // campaign are allowed.
    let status = Command::new("/bin/sh")
        .args(["-c", r#"ulimit -S -v "$(ulimit -H -v)"; exec "$0" "$@""#])
        .args(command)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()?;
    // A JVM that handles a signal exits with 128 plus its number.
    if let Some(signal @ 1..=64) = status.signal().or(status.code().map(|it| it - 128)) {
        machine_problem::check_signal(signal);
    }
    Ok(status.success())
}

/// Runs a JVM in `directory` with a replay's view of the files, and returns whether it succeeded.
fn run_relocated(command: &[&str], directory: &Path, relocation: &Relocation) -> io::Result<bool> {
    const LIMIT: Duration = Duration::from_secs(120);
    let mut launch = Launch::new(command.iter().copied(), directory);
    (launch.limits.silence, launch.limits.busy) = (LIMIT, LIMIT);
    let mut options = Options::default();
    options.relocation = shim_relocation(relocation);
    let step = zabsim_programs::Program::start_with(&launch, &options)
        .and_then(|mut jvm| jvm.step(0, LIMIT.as_nanos() as u64, &[]));
    Ok(step.map_err(io::Error::other)?.end == Some(End::Exited(0)))
}

/// Runs three servers through an election and typical requests, and returns the classes that they
/// loaded in the JVM's class list format. The names of the temporary lists are derived from
/// `base_path`.
fn loaded_classes(command: &[String], base_path: &Path, run: RunOnce) -> io::Result<String> {
    let list = |server: &str| base_path.with_extension(format!("classes-{server}"));
    let mut command = command.to_vec();
    command.insert(
        1,
        format!("-XX:DumpLoadedClassList={}", list("{id}").display()),
    );
    let mut plan = Plan::of(3, 1);
    (plan.safety_us, plan.has_random_preemptions) = (TRAINING_US, false);
    plan.relocation.saved_here = base_path.parent().map(Path::to_owned);
    plan.relocation.results = plan.relocation.saved_here.clone();
    plan.ensemble.real_servers = Some(RealServerSettings::new(ServerProgram::Command(command)));
    let training: Program = Box::new(|context| {
        Box::pin(async move {
            // Errors are harmless: a class that is missing from the archive is loaded on demand.
            let _ = typical_requests(&context.client).await;
        })
    });
    run(&plan, training);
    let mut classes = BTreeSet::new();
    for server in 1..=plan.ensemble.voters {
        let list = list(&server.to_string());
        let text = fs::read_to_string(&list)?;
        fs::remove_file(&list)?;
        // Killing the server may have cut off the last line, and the JVM rejects partial lines.
        let whole = text.rsplit_once('\n').map_or("", |(whole, _)| whole);
        // Strip the class IDs, which differ between servers. Skip lines with a `source`, which are
        // classes from a custom class loader.
        let named = whole.lines().filter(|line| !line.contains(" source: "));
        let named = named.map(|line| line.split(" id: ").next().unwrap_or(line).to_owned());
        classes.extend(named.filter(|line| !line.starts_with('#')));
    }
    Ok(Vec::from_iter(classes).join("\n"))
}

/// Sends each common type of request, so that the servers load the classes that handle it.
async fn typical_requests(client: &Client) -> Result<(), ClientError> {
    client.add_auth("digest", "user:password").await?;
    client.create("/a", b"", CreateMode::Persistent).await?;
    let _watches = (
        client
            .add_watch("/", AddWatchMode::PersistentRecursive)
            .await?,
        client.get_data_watch("/a").await?,
        client.get_children_watch("/a").await?,
        client.exists_watch("/b").await?,
    );
    client
        .create("/a/b", b"", CreateMode::EphemeralSequential)
        .await?;
    client.set_data("/a", b"a", -1).await?;
    let (acl, _) = client.get_acl("/a").await?;
    client.set_acl("/a", acl, -1).await?;
    let parts = Multi::new().check("/a", -1).set_data("/a", b"", -1);
    let parts = parts.create("/b", b"", CreateMode::Persistent);
    client.multi(parts.delete("/b", -1)).await?;
    client.multi_read(MultiRead::new().get_data("/a")).await?;
    // This fails because the node has a child, which loads the error classes too.
    client.delete("/a", -1).await
}
