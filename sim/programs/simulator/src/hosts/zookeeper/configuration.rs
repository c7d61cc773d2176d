//! Builds the host, configuration files and command of each real ZooKeeper server. A *host* is a
//! simulated machine.

use super::class_archive::{self, RunOnce};
use super::members;
use super::placeholders::{placeholders, uses_own_directory};
use super::release::{executable, resolve_class_path};
use super::versions::release_of_class_path;
use crate::hosts::host::Host;
use crate::hosts::launch::{
    HOST_DIRECTORY, command, expand, files, image, new_host, relocate, select_version,
    set_cpu_limits, set_environment,
};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::net::Ipv4Addr;
use std::path::Path;
use std::{env, fs, io};
use zabsim_engine::spec::{Plan, ProcessSettings, RealServerSettings, Relocation, streams};
use zabsim_machine::Stream;
use zabsim_types::access::OPTIONAL_PROVIDERS;
use zabsim_types::release::Release;
use zabsim_types::{Error, error};

/// Creates the servers' hosts below `root`, each with its configuration and versions. `run`
/// executes a training run if the JVM's class archive must be built.
pub(crate) fn server_hosts(
    plan: &Plan,
    settings: &RealServerSettings,
    seed: u64,
    root: &Path,
    run: RunOnce,
) -> Result<Vec<(Host, Vec<ProcessSettings>)>, Error> {
    let here = env::current_dir().unwrap_or_default();
    let (mut all_versions, mut commands) = (Vec::new(), BTreeMap::new());
    for id in 1..=plan.ensemble.servers() {
        let mut versions = settings.versions(id);
        for version in &mut versions {
            let Some(release) = &version.zookeeper else {
                continue;
            };
            let key = (release.clone(), version.environment.clone());
            let build = || {
                release_command(
                    plan,
                    version,
                    &resolve_class_path(release, &here)?,
                    root.parent().unwrap_or(root),
                    run,
                )
            };
            version.run = Some(commands.entry(key).or_insert_with(build).clone()?);
        }
        all_versions.push(versions);
    }
    let create = |(server, versions): (usize, Vec<ProcessSettings>)| -> io::Result<_> {
        let name = format!("s{}", server + 1);
        let crash_stream = Stream::new(seed, streams::REAL_SERVER_DISK, server as u64);
        let mut host = new_host(
            plan,
            seed,
            root,
            [&name; 2].map(String::as_str),
            crash_stream,
            settings.selected_file_system(),
        )?;
        let directory = &host.launch.folder;
        fs::create_dir(directory.join("data"))?;
        fs::write(directory.join("data/myid"), format!("{}\n", server + 1))?;
        fs::write(directory.join("logback.xml"), LOGBACK)?;
        fs::write(directory.join("log4j.properties"), LOG4J)?;
        if let Some(first) = &plan.ensemble.rules.first_configuration {
            let first: Vec<&str> = members::lines(first).chain([""]).collect();
            fs::write(directory.join(members::first_file()), first.join("\n"))?;
        }
        fs::write(
            directory.join("zoo.cfg"),
            to_properties(&zoo_cfg_entries(plan, settings, server)),
        )?;
        host.launch.seed = Stream::new(seed, streams::REAL_SERVER, server as u64).next_u64();
        host.launch.limits.output_bytes = u64::MAX;
        set_cpu_limits(&mut host, plan, settings.cpus, settings.watchdog_us);
        let address = Ipv4Addr::new(10, 0, 0, server as u8 + 1);
        configure_server(&mut host, (server, address), &versions, &plan.relocation)?;
        host.pod.needs_new_layer = false;
        Ok((host, versions))
    };
    let hosts: io::Result<_> = all_versions.into_iter().enumerate().map(create).collect();
    hosts.map_err(|error| error!("cannot write their directories: {error}"))
}

/// Prepares the next start of the server with the zero-based index `server`, at `address`.
pub(crate) fn configure_server(
    host: &mut Host,
    (server, address): (usize, Ipv4Addr),
    versions: &[ProcessSettings],
    relocation: &Relocation,
) -> io::Result<()> {
    let directory = host.launch.folder.clone();
    let mut values = placeholders(&directory, server).to_vec();
    if versions[0].pod.is_some() {
        let address = host.options.ip_family.first_address(address);
        values.push(("{host.address}", address.to_string()));
        values.extend(crate::hosts::launch::pod::identity(address));
    }
    relocate(&mut values, relocation);
    let expand = &|text: &str| expand(text, &values);
    let (is_new, was_upgraded) = (host.launch.command.is_empty(), host.is_upgraded);
    let settings = select_version(host, versions, expand)?;
    if let Some(root) = &mut host.options.root {
        if uses_own_directory(settings) {
            root.directory = HOST_DIRECTORY.into();
            host.options
                .volumes
                .push((HOST_DIRECTORY.into(), directory.clone()));
        }
    } else {
        for file in settings.files.iter().filter(|_| is_new) {
            files::place(&directory, file, expand)?;
        }
        // A warm-up may have tuned the command since.
        if is_new || host.is_upgraded != was_upgraded {
            let here = env::current_dir().unwrap_or_default();
            host.launch.command = command(settings.command(), &values, &here);
        }
        set_environment(&mut host.launch, &settings.environment, &values);
    }
    members::add_own_entry(&directory, &host.launch.host)
}

/// Deletes all data of the server in `directory`, except its `myid` file.
pub(crate) fn wipe_data(directory: &Path) -> io::Result<()> {
    image::wipe(directory)?;
    let data = directory.join("data");
    let id = fs::read(data.join("myid"));
    zabsim_programs::empty_directory(&data)?;
    id.map_or(Ok(()), |id| fs::write(data.join("myid"), id))
}

/// The Logback configuration for ZooKeeper releases. It logs only errors unless `LOG_LEVEL` is set.
const LOGBACK: &str = r#"<configuration>
  <appender name="ERRORS" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder><pattern>%logger{0}: %m%n%ex{short}</pattern></encoder>
  </appender>
  <root level="${LOG_LEVEL:-error}"><appender-ref ref="ERRORS"/></root>
</configuration>
"#;

/// The same for Log4j, which releases before 3.8 use.
const LOG4J: &str = "log4j.rootLogger=${org.slf4j.simpleLogger.defaultLogLevel}, errors
log4j.appender.errors=org.apache.log4j.ConsoleAppender
log4j.appender.errors.Target=System.err
log4j.appender.errors.layout=org.apache.log4j.PatternLayout
log4j.appender.errors.layout.ConversionPattern=%c{1}: %m%n
";

/// Returns the `zoo.cfg` entries of the server with the zero-based index `server`.
fn zoo_cfg_entries(
    plan: &Plan,
    settings: &RealServerSettings,
    server: usize,
) -> BTreeMap<String, String> {
    let ensemble = &plan.ensemble;
    let mut lines = BTreeMap::new();
    let mut set = |key: &str, value: String| lines.insert(key.to_string(), value);
    set("tickTime", ensemble.tick_ms.to_string());
    set("initLimit", ensemble.init_limit.to_string());
    set("syncLimit", ensemble.sync_limit.to_string());
    let (min_ms, max_ms) = ensemble.session_timeouts_ms();
    if ensemble.min_session_timeout_us > 0 || ensemble.max_session_timeout_us > 0 {
        set("minSessionTimeout", min_ms.to_string());
        set("maxSessionTimeout", max_ms.to_string());
    }
    set("dataDir", "data".to_string());
    set(
        "clientPort",
        plan.deployment.client_port(server).to_string(),
    );
    set("admin.enableServer", "false".to_string());
    // Disable the connection limit, because it applies per address and all simulated clients share
    // one address.
    set("maxClientCnxns", "0".to_string());
    set(
        "globalOutstandingLimit",
        ensemble.rules.outstanding_max.to_string(),
    );
    // The next keys are system properties. ZooKeeper accepts them here, because it turns an unknown
    // key into a system property with the prefix `zookeeper.`.
    set("snapCount", ensemble.snap_count.max(2).to_string());
    set("commitLogCount", ensemble.commit_log_count.to_string());
    set(
        "extendedTypesEnabled",
        ensemble.rules.extended_types.to_string(),
    );
    set("enforceQuota", ensemble.rules.enforce_quota.to_string());
    set("4lw.commands.whitelist", "*".to_string());
    if ensemble.local_sessions {
        set("localSessionsEnabled", "true".to_string());
        let upgrades = ensemble.upgrade_local_sessions;
        set("localSessionsUpgradingEnabled", upgrades.to_string());
    }
    // The time to roll back a log after a crash grows with its preallocation, so use 64 KB instead
    // of the default 64 MB.
    set("preAllocSize", "64".to_string());
    // Disable metrics, because nothing reads them.
    let none = "org.apache.zookeeper.metrics.impl.NullMetricsProvider";
    set("metricsProvider.className", none.to_string());
    if let Some(digest) = &ensemble.rules.super_digest {
        set(
            "DigestAuthenticationProvider.superDigest",
            digest.to_string(),
        );
    }
    if ensemble.skip_acl && settings.property("skipACL").is_none() {
        set("skipACL", "yes".to_string());
    }
    for (scheme, class) in OPTIONAL_PROVIDERS {
        if ensemble.has_provider(scheme) {
            set(&format!("authProvider.{scheme}"), class.to_string());
        }
    }
    if ensemble.rules.first_configuration.is_some() {
        set("reconfigEnabled", "true".to_string());
        set(members::FILE_KEY, members::first_file());
    } else if ensemble.servers() > 1 {
        let first = plan.first_members();
        for (key, value) in members::lines(&first).filter_map(|line| line.split_once('=')) {
            set(key, value.to_string());
        }
        if server >= usize::from(ensemble.voters) {
            set("peerType", "observer".to_string());
        }
    }
    lines.extend(settings.configuration.clone());
    lines
}

/// Formats entries as `key=value` lines.
fn to_properties(lines: &BTreeMap<String, String>) -> String {
    let mut text = String::new();
    for (key, value) in lines {
        let _ = writeln!(text, "{key}={value}");
    }
    text
}

/// Returns the command of the Apache ZooKeeper release on `class_path`. `home` is the parent of the
/// runs' directories, where the class archive is cached.
fn release_command(
    plan: &Plan,
    settings: &ProcessSettings,
    class_path: &str,
    home: &Path,
    run: RunOnce,
) -> Result<Vec<String>, Error> {
    let mut argv = java_command(plan, class_path);
    // The class archive must be made by the same Java that the servers use.
    if let Some(java) = executable(settings).map_err(|error| error.to_string())? {
        argv[0] = java.display().to_string();
    }
    let archive = class_archive::archive(&argv, class_path, &plan.relocation, home, run);
    if let Some(word) = argv.iter_mut().find(|word| *word == class_path) {
        *word = plan.relocation.saved_list(class_path);
    }
    if let Some(archive) = archive {
        argv.insert(1, format!("-XX:SharedArchiveFile={}", archive.display()));
    }
    Ok(argv)
}

/// The JVM option that delays JIT compilation. In a short-lived JVM, compiling most code would cost
/// more than it saves.
const COMPILE_LATE: &str = "-XX:CompileThresholdScaling=20";
/// The JVM option that restores the normal JIT thresholds during a *warm-up*, the fault-free
/// beginning that many runs share. All of those runs reuse the compiled code.
const COMPILE_EARLY: &str = "-XX:CompileThresholdScaling=1";

/// Selects when the JVM compiles code, in a command that `java_command` has built.
pub(crate) fn tune_compiler(command: &mut [String], is_warming_up: bool) {
    let (old, new) = match is_warming_up {
        true => (COMPILE_LATE, COMPILE_EARLY),
        false => (COMPILE_EARLY, COMPILE_LATE),
    };
    if let Some(option) = command.iter_mut().find(|word| *word == old) {
        *option = new.to_string();
    }
}

/// Returns the command that starts an Apache ZooKeeper server with the plan's settings.
fn java_command(plan: &Plan, class_path: &str) -> Vec<String> {
    let argv = [
        "java",
        // These settings suit a short-lived JVM.
        "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1",
        // Compile only very hot code, and synchronously: a background compiler would be scheduled
        // only after the work is done.
        "-Xbatch",
        COMPILE_LATE,
        // Do not relocate archived classes, on JVMs that have this option.
        "-XX:+IgnoreUnrecognizedVMOptions",
        "-XX:+UnlockDiagnosticVMOptions",
        "-XX:ArchiveRelocationMode=0",
        // ZooKeeper 3.9 would otherwise load all of the machine's trusted certificates.
        "-Djavax.net.ssl.trustStore=NONE",
        "-XX:-UsePerfData",
        "-Xmx256m",
        "-Djava.net.preferIPv4Stack=true",
        // The default DNS cache of 30 s would hide a new server address for longer than the
        // ensemble is given to recover after the faults end.
        "-Dsun.net.inetaddr.ttl=1",
        "-Dlogback.configurationFile=logback.xml",
        "-Dlog4j.configuration=file:log4j.properties",
    ];
    let mut argv: Vec<String> = argv.iter().map(|word| word.to_string()).collect();
    let environment = plan
        .ensemble
        .real_servers
        .iter()
        .flat_map(|one| &one.environment);
    let level = environment
        .filter(|(name, _)| name == "LOG_LEVEL")
        .map(|(_, level)| level.as_str())
        .next_back();
    let level = level.unwrap_or("error");
    argv.push(format!("-Dorg.slf4j.simpleLogger.defaultLogLevel={level}"));
    let (ensemble, rules) = (&plan.ensemble, &plan.ensemble.rules);
    // Enable read-only mode only with local sessions. Without them, a read-only server rejects new
    // clients with an error that the handshake cannot carry.
    let is_read_only_enabled = ensemble.read_only_mode && ensemble.local_sessions;
    argv.extend([
        format!("-Djute.maxbuffer={}", rules.frame_bytes_max),
        format!("-Dreadonlymode.enabled={is_read_only_enabled}"),
        format!(
            "-Dznode.container.checkIntervalMs={}",
            ensemble.sweep_interval_ms
        ),
    ]);
    // A known default is passed too, so that the commands of saved runs stay the same.
    let release =
        release_of_class_path(class_path).filter(|release| !release.is_newer_than_known());
    let unused_ms = (rules.unused_container_ms).or(release.map(Release::unused_container_ms));
    argv.extend(unused_ms.map(|ms| format!("-Dznode.container.maxNeverUsedIntervalMs={ms}")));
    let rest = [
        "-cp",
        class_path,
        "org.apache.zookeeper.server.quorum.QuorumPeerMain",
        "zoo.cfg",
    ];
    argv.extend(rest.iter().map(|word| word.to_string()));
    argv
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_engine::spec::ServerProgram;

    #[test]
    fn explicit_entries_override_the_derived_configuration() {
        let mut plan = Plan::of(3, 1);
        plan.ensemble.observers = 1;
        let settings = RealServerSettings {
            configuration: BTreeMap::from([("syncLimit".to_string(), "9".to_string())]),
            ..RealServerSettings::new(ServerProgram::ZooKeeper("zookeeper".to_string()))
        };
        let text = to_properties(&zoo_cfg_entries(&plan, &settings, 3));
        for line in [
            "tickTime=500",
            "syncLimit=9",
            "server.1=s1:2888:3888:participant",
            "server.4=s4:2888:3888:observer",
            "peerType=observer",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}: {text}");
        }
        assert!(!to_properties(&zoo_cfg_entries(&plan, &settings, 0)).contains("peerType"));
        let standalone = to_properties(&zoo_cfg_entries(&Plan::of(1, 1), &settings, 0));
        assert!(!standalone.contains("server.1"), "{standalone}");
    }
}
