//! How each server is started: its command, its configuration, and as whom it finds itself.

use super::classes::{self, RunOnce};
use crate::environment::real_processes::{PORT, command, filled_in, server_address, set};
use crate::plan::random::Stream;
use crate::plan::streams;
use crate::plan::{Ensemble, ForeignServer, Plan, ServerProgram};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::{env, fs, io};
use zabsim_programs::{DiskSetup, Launch, Limits};

/// Where learners connect to their leader, which listens there as long as it leads.
pub(crate) const QUORUM_PORT: u16 = 2888;
/// Where votes are exchanged.
const ELECTION_PORT: u16 = 3888;

/// The address of a server, by its place in the world's list.
fn address(server: usize) -> Ipv4Addr {
    server_address(server as u32 + 1)
}

/// The folders of a server: where it runs, and where what it removes is kept.
pub(crate) fn folders(home: &Path, server: usize) -> (PathBuf, PathBuf) {
    let name = format!("s{}", server + 1);
    let kept = home.join(format!("{name}.kept"));
    (home.join(name), kept)
}

/// Writes each server's configuration into a folder of its own, and says how it is started. `answer_after_ns`: how soon anything can come
/// back that it sends.
pub(crate) fn launches(
    plan: &Plan,
    foreign: &ForeignServer,
    seed: u64,
    home: &Path,
    answer_after_ns: u64,
    run: RunOnce,
) -> Result<Vec<Launch>, String> {
    let servers = plan.ensemble.servers() as usize;
    let names: Vec<(String, Ipv4Addr)> = (0..servers)
        .map(|server| (format!("s{}", server + 1), address(server)))
        .collect();
    let fsync_us = plan.climate.fsync_us;
    let here = env::current_dir().unwrap_or_default();
    let words = command_of(
        plan,
        &foreign.program,
        &here,
        home.parent().unwrap_or(home),
        run,
    )?;
    let launch = |server: usize| {
        let name = &names[server].0;
        let (folder, kept) = folders(home, server);
        let configuration = folder.join("zoo.cfg");
        let prepare = || -> io::Result<()> {
            fs::create_dir_all(folder.join("data"))?;
            fs::create_dir_all(&kept)?;
            fs::write(folder.join("data/myid"), format!("{}\n", server + 1))?;
            fs::write(folder.join("logback.xml"), LOGBACK)?;
            fs::write(&configuration, written(&lines(plan, foreign, server)))
        };
        prepare().map_err(|error| format!("their folders cannot be written: {error}"))?;
        let places = [
            ("{configuration}", configuration.display().to_string()),
            ("{folder}", folder.display().to_string()),
            ("{id}", (server + 1).to_string()),
            ("{here}", here.display().to_string()),
        ];
        let mut stream = Stream::new(seed, streams::FOREIGN, server as u64);
        let mut launch = Launch {
            seed: stream.next_u64(),
            answer_after_ns,
            address: address(server),
            host: name.clone(),
            names: names.clone(),
            disk: Some(DiskSetup {
                kept: kept.display().to_string(),
                sync: (fsync_us.0 * 1_000, fsync_us.1 * 1_000),
            }),
            limits: Limits {
                output_bytes: u64::MAX,
                ..Limits::default()
            },
            ..Launch::new(command(&words, &places, &here), folder)
        };
        for (name, value) in &foreign.environment {
            set(&mut launch, name.clone(), filled_in(value, &places));
        }
        Ok(launch)
    };
    (0..servers).map(launch).collect()
}

/// What ZooKeeper's releases log, if they find it: what is wrong.
const LOGBACK: &str = r#"<configuration>
  <appender name="ERRORS" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder><pattern>%logger{0}: %m%n%ex{short}</pattern></encoder>
  </appender>
  <root level="ERROR"><appender-ref ref="ERRORS"/></root>
</configuration>
"#;

/// The lines of a server's `zoo.cfg`, by key.
fn lines(plan: &Plan, foreign: &ForeignServer, server: usize) -> BTreeMap<String, String> {
    let ensemble = &plan.ensemble;
    let mut lines = BTreeMap::new();
    let mut say = |key: &str, value: String| lines.insert(key.to_string(), value);
    say("tickTime", ensemble.tick_ms.to_string());
    say("initLimit", ensemble.init_limit.to_string());
    say("syncLimit", ensemble.sync_limit.to_string());
    say("dataDir", "data".to_string());
    say("clientPort", PORT.to_string());
    say("admin.enableServer", "false".to_string());
    say("maxClientCnxns", "0".to_string());
    // What it does not know becomes a system property behind `zookeeper.`.
    say("snapCount", ensemble.snap_count.max(2).to_string());
    say("commitLogCount", ensemble.commit_log_count.to_string());
    say(
        "extendedTypesEnabled",
        ensemble.rules.extended_types.to_string(),
    );
    say("enforceQuota", ensemble.rules.enforce_quota.to_string());
    say("4lw.commands.whitelist", "*".to_string());
    if ensemble.local_sessions {
        say("localSessionsEnabled", "true".to_string());
        let upgrades = ensemble.upgrade_local_sessions;
        say("localSessionsUpgradingEnabled", upgrades.to_string());
    }
    if ensemble.servers() > 1 {
        members(ensemble, &mut say);
        if server >= usize::from(ensemble.voters) {
            say("peerType", "observer".to_string());
        }
    }
    lines.extend(foreign.configuration.clone());
    lines
}

fn members(ensemble: &Ensemble, say: &mut impl FnMut(&str, String) -> Option<String>) {
    for server in 0..ensemble.servers() as usize {
        let id = server + 1;
        let is_voter = server < usize::from(ensemble.voters);
        let role = if is_voter { "participant" } else { "observer" };
        let value = format!("s{id}:{QUORUM_PORT}:{ELECTION_PORT}:{role}");
        say(&format!("server.{id}"), value);
    }
    for (place, group) in ensemble.groups.iter().enumerate() {
        let ids: Vec<String> = group.iter().map(|id| id.0.to_string()).collect();
        say(&format!("group.{}", place + 1), ids.join(":"));
    }
    for (id, weight) in &ensemble.weights {
        say(&format!("weight.{}", id.0), weight.to_string());
    }
}

fn written(lines: &BTreeMap<String, String>) -> String {
    let mut text = String::new();
    for (key, value) in lines {
        let _ = writeln!(text, "{key}={value}");
    }
    text
}

/// The command that starts a server, with places to be filled in. `home` is where the runs' folders are.
fn command_of(
    plan: &Plan,
    program: &ServerProgram,
    here: &Path,
    home: &Path,
    run: RunOnce,
) -> Result<Vec<String>, String> {
    match program {
        ServerProgram::ZooKeeper(release) => {
            let class_path = zookeeper_at(release, here)?;
            let mut words = zookeeper(plan, &class_path);
            if let Some(archive) = classes::archive(&words, &class_path, home, run) {
                words.insert(1, format!("-XX:SharedArchiveFile={}", archive.display()));
            }
            Ok(words)
        }
        ServerProgram::Command(words) => Ok(words.clone()),
    }
}

fn zookeeper(plan: &Plan, class_path: &str) -> Vec<String> {
    let words = [
        "java",
        // What a short life is best served by.
        "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1",
        "-XX:-UsePerfData",
        "-Xmx256m",
        "-Djava.net.preferIPv4Stack=true",
        // By default Java takes 30 s to see that a server has moved, which is longer than a healed ensemble is waited for.
        "-Dsun.net.inetaddr.ttl=1",
        "-Dlogback.configurationFile=logback.xml",
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
    ];
    let mut words: Vec<String> = words.iter().map(|word| word.to_string()).collect();
    let longest = plan.ensemble.rules.frame_bytes_max;
    words.push(format!("-Djute.maxbuffer={longest}"));
    let rest = [
        "-cp",
        class_path,
        "org.apache.zookeeper.server.quorum.QuorumPeerMain",
        "zoo.cfg",
    ];
    words.extend(rest.iter().map(|word| word.to_string()));
    words
}

/// Whether there is something to start.
///
/// # Errors
/// What is missing, and what can be said instead.
pub fn find_servers(foreign: &ForeignServer) -> Result<(), String> {
    match &foreign.program {
        ServerProgram::ZooKeeper(home) => {
            let here = env::current_dir().unwrap_or_default();
            zookeeper_at(home, &here).map(drop)
        }
        ServerProgram::Command(_) => Ok(()),
    }
}

fn zookeeper_at(home: &str, here: &Path) -> Result<String, String> {
    class_path(home, here).ok_or_else(|| {
        format!(
            "there is no zookeeper.jar or zookeeper-….jar in {home} or {home}/lib; name the folder of an unpacked release, or a class path"
        )
    })
}

/// The class path of an unpacked release, of Debian's shared folder, or the one that is given. Nothing where there is no ZooKeeper.
fn class_path(home: &str, here: &Path) -> Option<String> {
    let absolute = |path: &str| here.join(path).display().to_string();
    if home.contains(':') || home.ends_with(".jar") {
        let parts: Vec<String> = home.split(':').map(absolute).collect();
        return Some(parts.join(":"));
    }
    let folder = here.join(home);
    // A release keeps its jars in `lib`; the first ones had ZooKeeper's own beside it.
    let mut jars: Vec<String> = [folder.join("lib"), folder]
        .iter()
        .flat_map(|folder| jars(folder))
        .collect();
    let is = |jar: &str, name: &str| jar.rsplit('/').next() == Some(name);
    if jars.iter().any(|jar| is(jar, SHARED[0])) {
        jars.retain(|jar| SHARED.iter().any(|name| is(jar, name)));
    }
    let names_zookeeper = |jar: &String| jar.rsplit('/').next().is_some_and(is_zookeeper);
    jars.iter().any(names_zookeeper).then(|| jars.join(":"))
}

/// What ZooKeeper needs of the folder in which Debian has the jars of all its packages.
const SHARED: [&str; 6] = [
    "zookeeper.jar",
    "zookeeper-jute.jar",
    "slf4j-api.jar",
    "slf4j-simple.jar",
    "metrics-core.jar",
    "snappy-java.jar",
];

fn is_zookeeper(jar: &str) -> bool {
    let rest = jar.strip_prefix("zookeeper").unwrap_or_default();
    let version = rest.strip_prefix('-').unwrap_or_default();
    rest.starts_with('.') || version.starts_with(|first: char| first.is_ascii_digit())
}

/// The jars of a folder, in an order that does not depend on its disk: that in which classes are found does on this.
fn jars(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let paths = entries.map(|entry| entry.path().display().to_string());
    let mut jars: Vec<String> = paths.filter(|path| path.ends_with(".jar")).collect();
    jars.sort_unstable();
    jars
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::environment::real_processes::Folder;

    #[test]
    fn a_configuration_follows_from_the_ensemble_and_what_is_said_beside_it_wins() {
        let mut plan = Plan::of(3, 1);
        plan.ensemble.observers = 1;
        let foreign = ForeignServer {
            program: ServerProgram::ZooKeeper("zookeeper".to_string()),
            environment: Vec::new(),
            configuration: BTreeMap::from([("syncLimit".to_string(), "9".to_string())]),
        };
        let text = written(&lines(&plan, &foreign, 3));
        for line in [
            "tickTime=500",
            "syncLimit=9",
            "server.1=s1:2888:3888:participant",
            "server.4=s4:2888:3888:observer",
            "peerType=observer",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}: {text}");
        }
        assert!(!written(&lines(&plan, &foreign, 0)).contains("peerType"));
        let alone = written(&lines(&Plan::of(1, 1), &foreign, 0));
        assert!(!alone.contains("server.1"), "{alone}");
    }

    #[test]
    fn a_class_path_is_taken_as_it_is_and_a_folder_is_looked_into() {
        let here = Path::new("/home");
        let given = class_path("a.jar:/b/c.jar", here);
        assert_eq!(given.as_deref(), Some("/home/a.jar:/b/c.jar"));
        let folder = Folder::take().expect("a folder");
        let make = |name: &str| {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().expect("it has one")).expect("it is ours");
            fs::write(path, "").expect("it is ours");
        };
        let found = |home: &str| class_path(home, folder.path());
        let in_folder = |names: &[&str]| {
            let path = |name: &&str| folder.path().join(name).display().to_string();
            Some(names.iter().map(path).collect::<Vec<_>>().join(":"))
        };
        let release = ["release/lib/netty.jar", "release/lib/zookeeper-3.9.5.jar"];
        release.iter().for_each(|name| make(name));
        assert_eq!(found("release"), in_folder(&release));
        for name in ["guava.jar", "slf4j-api.jar", "zookeeper.jar"] {
            make(&format!("shared/{name}"));
        }
        let shared = ["shared/slf4j-api.jar", "shared/zookeeper.jar"];
        assert_eq!(found("shared"), in_folder(&shared));
        make("other/zookeeper-recipes-lock.jar");
        assert_eq!((found("other"), found("nowhere")), (None, None));
    }
}
