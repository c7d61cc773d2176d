//! Locates the program of the real servers: the JARs of an Apache ZooKeeper release, or the
//! executable of a custom command.

use super::placeholders::{placeholders, uses_own_directory};
use crate::hosts::launch::{check_placeholders, expand, files, image, resolve};
use std::path::{Path, PathBuf};
use std::{env, fs};
use zabsim_collections::CompactSort;
use zabsim_engine::spec::{ProcessSettings, RealServerSettings};
use zabsim_types::{Error, error};

/// Checks that the real servers' program and class path exist, and that zabsim supports their
/// settings.
///
/// # Errors
///
/// Returns a message that names what is missing and explains how to fix it.
pub fn find_servers(settings: &RealServerSettings) -> Result<(), Error> {
    super::unobservable::check_settings(settings)?;
    let here = env::current_dir().unwrap_or_default();
    let values = placeholders(&here, 0);
    let expand = &|text: &str| expand(text, &values);
    for version in settings.all_versions() {
        if let Some(home) = &version.zookeeper {
            let class_path = resolve_class_path(home, &here)?;
            let is_missing = |part: &&str| !part.ends_with('*') && !Path::new(part).exists();
            if let Some(part) = class_path.split(':').find(is_missing) {
                return Err(error!(
                    "cannot find {part}, which is on the servers' class path"
                ));
            }
        }
        if version.image.is_some()
            && !settings.configuration.is_empty()
            && !uses_own_directory(&version)
        {
            return Err(error!("the servers' image does not read `configuration`")
                .hint("use the image's own variables, or pass {configuration} in `run`"));
        }
        let check = || {
            let mut texts = files::check_sources(SERVERS_NAME, &version, expand)?;
            texts.extend(version.texts().cloned());
            check_placeholders(SERVERS_NAME, &texts, &values)?;
            executable(&version).map(drop)
        };
        check().map_err(|error| error.to_string())?;
    }
    Ok(())
}

/// The name of the real servers in error messages.
const SERVERS_NAME: &str = "the servers";

/// Returns the executables on this machine that the servers start.
pub(crate) fn executables(settings: &RealServerSettings) -> Result<Vec<PathBuf>, Error> {
    settings
        .all_versions()
        .iter()
        .filter_map(|it| executable(it).transpose())
        .collect()
}

/// Returns the executable that the first server would start. Returns `None` if it is in an image,
/// or in the server's own directory, which does not exist yet.
pub(super) fn executable(settings: &ProcessSettings) -> Result<Option<PathBuf>, Error> {
    let name = match settings.zookeeper {
        Some(_) => "java",
        None => settings.command().first().map_or("", String::as_str),
    };
    if settings.image.is_some() {
        let values = placeholders(Path::new(""), 0);
        return image::resolve(settings, &|it| expand(it, &values)).and(Ok(None));
    }
    if name.contains("{folder}") {
        return Ok(None);
    }
    let here = env::current_dir().unwrap_or_default();
    resolve(
        SERVERS_NAME,
        name,
        &settings.environment,
        &placeholders(&here, 0),
    )
    .map(Some)
}

/// Resolves `home`, which is a directory, a class path or a version number, to a class path.
/// Relative paths are resolved against `here`.
pub(super) fn resolve_class_path(home: &str, here: &Path) -> Result<String, Error> {
    if let Some(found) = class_path(home, here) {
        return Ok(found);
    }
    let is_number = |part: &str| part.parse::<u32>().is_ok();
    if home.split('.').count() == 3 && home.split('.').all(is_number) {
        return find_installed_version(home, here);
    }
    Err(
        error!("cannot find ZooKeeper's JAR in {home} or {home}/lib")
            .hint("specify an unpacked release, a class path, or a version"),
    )
}

/// Finds a release that is unpacked in `here` or `/opt`, or installed from Debian's package.
/// Nothing is downloaded.
fn find_installed_version(version: &str, here: &Path) -> Result<String, Error> {
    let unpacked = format!("apache-zookeeper-{version}-bin");
    let debian = PathBuf::from("/usr/share/java");
    let is_in_debian = debian.join(format!("zookeeper-{version}.jar")).exists();
    let directories = [here.join(&unpacked), Path::new("/opt").join(&unpacked)];
    let mut directories = directories
        .into_iter()
        .chain(is_in_debian.then_some(debian));
    let found = directories.find_map(|directory| class_path(directory.to_str()?, here));
    found.ok_or_else(|| {
        error!("ZooKeeper {version} was not found in ./{unpacked}, /opt or /usr/share/java").hint(format!("unpack \
             https://archive.apache.org/dist/zookeeper/zookeeper-{version}/{unpacked}.tar.gz here, or specify its directory"))
    })
}

/// Returns the class path for an unpacked release, Debian's shared directory or an explicit class
/// path. Returns `None` if the directory has no ZooKeeper JAR.
fn class_path(home: &str, here: &Path) -> Option<String> {
    let absolute = |path: &str| here.join(path).display().to_string();
    if home.contains(':') || home.ends_with(".jar") || home.ends_with("/*") {
        let parts: Vec<String> = home.split(':').map(absolute).collect();
        return Some(parts.join(":"));
    }
    let directory = here.join(home);
    // Releases keep their JARs in `lib`, but early ones have ZooKeeper's own JAR at the top level.
    let mut jars: Vec<String> = [directory.join("lib"), directory]
        .iter()
        .flat_map(|directory| jars(directory))
        .collect();
    let has_name = |jar: &str, name: &str| jar.rsplit('/').next() == Some(name);
    if jars.iter().any(|jar| has_name(jar, DEBIAN_JARS[0])) {
        jars.retain(|jar| DEBIAN_JARS.iter().any(|name| has_name(jar, name)));
    }
    let names_zookeeper = |jar: &String| jar.rsplit('/').next().is_some_and(is_zookeeper_jar);
    jars.iter().any(names_zookeeper).then(|| jars.join(":"))
}

/// The JARs that ZooKeeper needs from Debian's `/usr/share/java`, which also has unrelated JARs.
const DEBIAN_JARS: [&str; 6] = [
    "zookeeper.jar",
    "zookeeper-jute.jar",
    "slf4j-api.jar",
    "slf4j-simple.jar",
    "metrics-core.jar",
    "snappy-java.jar",
];

/// Whether a file name is that of ZooKeeper's main JAR, with or without a version.
fn is_zookeeper_jar(jar: &str) -> bool {
    let rest = jar.strip_prefix("zookeeper").unwrap_or_default();
    let version = rest.strip_prefix('-').unwrap_or_default();
    rest.starts_with('.') || version.starts_with(|first: char| first.is_ascii_digit())
}

/// Returns the JARs in a directory. They are sorted, because class lookup must not depend on the
/// file system's order.
fn jars(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let paths = entries.map(|entry| entry.path().display().to_string());
    let mut jars: Vec<String> = paths.filter(|path| path.ends_with(".jar")).collect();
    jars.compact_sort();
    jars
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::directory::RunDirectory;
    use zabsim_engine::spec::ServerProgram;

    #[test]
    fn a_wildcard_alone_is_a_class_path() {
        let found = resolve_class_path("lib/*", Path::new("/app"));
        assert_eq!(found.as_deref(), Ok("/app/lib/*"));
    }

    #[test]
    fn missing_files_are_refused_before_a_run() {
        let command = |word: &str| ServerProgram::Command(vec![word.to_string()]);
        let find = |program| find_servers(&RealServerSettings::new(program));
        assert_eq!(find(command("sh")), Ok(()));
        for (program, name) in [
            (command("{here}/no-server"), "/no-server is not found"),
            (ServerProgram::ZooKeeper("no.jar".to_string()), "/no.jar,"),
        ] {
            let message = find(program).unwrap_err();
            assert!(message.to_string().contains(name), "{message}");
        }
    }

    #[test]
    fn the_error_for_a_missing_version_has_a_download_link() {
        let directory = RunDirectory::take().unwrap();
        let lib = directory.path().join("apache-zookeeper-9.8.7-bin/lib");
        fs::create_dir_all(&lib).unwrap();
        let jar = lib.join("zookeeper-9.8.7.jar");
        fs::write(&jar, "").unwrap();
        let found = resolve_class_path("9.8.7", directory.path());
        assert_eq!(found, Ok(jar.display().to_string()));
        let missing = resolve_class_path("9.8.6", directory.path()).unwrap_err();
        let file = "zookeeper-9.8.6/apache-zookeeper-9.8.6-bin.tar.gz";
        assert!(missing.to_string().contains(file), "{missing}");
    }

    #[test]
    fn a_directory_is_searched_for_jars() {
        let here = Path::new("/home");
        let given = class_path("a.jar:/b/c.jar", here);
        assert_eq!(given.as_deref(), Some("/home/a.jar:/b/c.jar"));
        let directory = RunDirectory::take().unwrap();
        let make = |name: &str| {
            let path = directory.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "").unwrap();
        };
        let found = |home: &str| class_path(home, directory.path());
        let class_path_of = |names: &[&str]| {
            let path = |name: &&str| directory.path().join(name).display().to_string();
            Some(names.iter().map(path).collect::<Vec<_>>().join(":"))
        };
        let release = ["release/lib/netty.jar", "release/lib/zookeeper-3.9.5.jar"];
        release.iter().for_each(|name| make(name));
        assert_eq!(found("release"), class_path_of(&release));
        for name in ["guava.jar", "slf4j-api.jar", "zookeeper.jar"] {
            make(&format!("shared/{name}"));
        }
        let shared = ["shared/slf4j-api.jar", "shared/zookeeper.jar"];
        assert_eq!(found("shared"), class_path_of(&shared));
        make("other/zookeeper-recipes-lock.jar");
        assert_eq!((found("other"), found("nowhere")), (None, None));
    }
}
