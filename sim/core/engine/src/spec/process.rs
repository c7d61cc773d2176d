//! The settings that select what one copy of a program or real server runs. They come in layers:
//! those of all copies, those of one copy, and those that apply after an `upgrade` fault.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Component, Path};
use zabsim_types::text::quoted;
use zabsim_types::{Error, error};

/// The names of Linux's signals, from number 1.
const SIGNALS: &str = "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT \
    CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS";

/// The contents of a file on a host. Relative paths are resolved against zabsim's working
/// directory.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum FileSource {
    /// This text, with its placeholders expanded.
    Text(String),
    /// The text file at this path, with its placeholders expanded.
    Template(String),
    /// An exact copy of the file or directory at this path.
    Copy(String),
}

impl FileSource {
    /// Returns the path of the file, or `None` if the text is inline.
    #[doc(hidden)]
    pub fn path(&self) -> Option<&String> {
        match self {
            FileSource::Text(_) => None,
            FileSource::Template(path) | FileSource::Copy(path) => Some(path),
        }
    }

    /// Returns the inline text or the path.
    #[doc(hidden)]
    pub fn value(&self) -> &String {
        let (FileSource::Text(value) | FileSource::Template(value) | FileSource::Copy(value)) =
            self;
        value
    }

    /// Like [`Self::value`], for editing.
    #[doc(hidden)]
    pub fn value_mut(&mut self) -> &mut String {
        let (FileSource::Text(value) | FileSource::Template(value) | FileSource::Copy(value)) =
            self;
        value
    }
}

/// One layer of settings, or several merged. `None` leaves a setting to the earlier layers, and
/// finally to the image.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ProcessSettings {
    /// The path or name of a container image.
    pub image: Option<String>,
    /// The Apache ZooKeeper release of a server.
    pub zookeeper: Option<String>,
    /// Replaces the image's entrypoint, and drops its default command.
    pub entrypoint: Option<Vec<String>>,
    /// The command. In an image, it follows the entrypoint.
    pub run: Option<Vec<String>>,
    /// Environment variables. The last definition applies.
    pub environment: Vec<(String, String)>,
    /// The files to place. Their paths are absolute in an image, and otherwise relative.
    pub files: Vec<(String, FileSource)>,
    /// The shared directories or, in an image, the volumes as text.
    pub volumes: Vec<String>,
    /// The image's `USER[:GROUP]`, as names or numbers.
    pub user: Option<String>,
    /// The initial directory in the image.
    pub working_directory: Option<String>,
    /// The name or number of the signal that begins a graceful stop.
    pub stop_signal: Option<String>,
    /// The name that the processes see for their host.
    pub hostname: Option<String>,
    /// The options of the container runtime. With `None`, only the platform `docker` has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<ContainerSettings>,
    /// The rules of the pod, or `None` if the container is not in one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod: Option<PodSettings>,
}

/// The options of the container runtime that runs an image.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ContainerSettings {
    /// The paths of the read-only mounts. `/` is the image, without the mounts on it.
    pub read_only: Vec<String>,
    /// Whether an init process passes signals on, so that they have their default actions.
    pub init: bool,
    /// The memory limit that runtimes can read, in MiB, or `None` for no limit.
    pub memory_mib: Option<u32>,
    /// The CPU limit that runtimes can read, in thousandths of a CPU, or `None` for no limit.
    pub millicpus: Option<u32>,
    /// The names of the image's variables that the processes do not get.
    pub unset: Vec<String>,
    /// The name or number of each further supplementary group.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
    /// The group that owns a pod's volumes, as Kubernetes' `fsGroup`. The processes also join it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume_group: Option<u32>,
}

/// The namespace of a host that names none.
pub const DEFAULT_NAMESPACE: &str = "default";

/// The settings of one container in a pod.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct PodSettings {
    /// The namespace. `None` means [`DEFAULT_NAMESPACE`].
    pub namespace: Option<String>,
    /// The name of the headless Service under which the pod's hostname resolves.
    pub subdomain: Option<String>,
    /// The hostname of the previous pod of a StatefulSet. This pod is created only when that one
    /// and its own predecessors are ready.
    pub after: Option<String>,
    /// The containers that must succeed in order, each time that the pod is created.
    pub init: Vec<ProcessSettings>,
    /// The probe that delays the other two.
    pub startup: Option<PodProbe>,
    /// The probe that decides whether Services use the pod.
    pub readiness: Option<PodProbe>,
    /// The probe whose failure restarts the container.
    pub liveness: Option<PodProbe>,
    /// The command that precedes the stop signal.
    pub pre_stop: Vec<String>,
    /// The pause before the stop signal, in microseconds.
    pub pre_stop_us: u64,
    /// The time from the beginning of a stop to SIGKILL, in microseconds.
    pub grace_us: u64,
    /// The number of replicas that an eviction may leave unready, or `None` without a budget.
    pub max_unavailable: Option<u32>,
    /// For a sidecar among the init containers, the number of ordinary ones that precede it. The
    /// later containers wait until it has started, and it stops after them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sidecar_after: Option<u32>,
    /// For a Job's container, the number of attempts in which it must succeed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempts: Option<u32>,
    /// Whether each attempt gets a new pod, as under `restartPolicy: Never`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retries_in_new_pod: bool,
    /// The change that a rollout makes to the container, or `None` if it only replaces the pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollout: Option<PodChange>,
}

/// The difference that a second set of manifests makes to a container.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum PodChange {
    /// The container does not exist before a rollout.
    Adds,
    /// A rollout stops it for good.
    Removes,
    /// A rollout gives it these settings, which replace all earlier ones.
    Updates(Box<ProcessSettings>),
}

/// A periodic test of a container. It runs `run`, or else connects to `port`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct PodProbe {
    /// The command.
    pub run: Vec<String>,
    /// The TCP port.
    pub port: u16,
    /// The path of an HTTP request, or `None` if a connection suffices.
    pub path: Option<String>,
    /// The further header lines of that request.
    pub headers: Vec<String>,
    /// The time from the container's start to the first attempt, in microseconds.
    pub delay_us: u64,
    /// The time between two attempts, in microseconds.
    pub every_us: u64,
    /// The time limit of an attempt, in microseconds.
    pub timeout_us: u64,
    /// The number of consecutive failures that count.
    pub failures: u32,
    /// The number of consecutive successes that count.
    pub successes: u32,
}

impl PodSettings {
    /// Returns the namespace.
    pub fn namespace(&self) -> &str {
        self.namespace.as_deref().unwrap_or(DEFAULT_NAMESPACE)
    }

    /// Iterates over the probes.
    pub fn probes_mut(&mut self) -> impl Iterator<Item = &mut PodProbe> {
        [&mut self.startup, &mut self.readiness, &mut self.liveness]
            .into_iter()
            .flatten()
    }
}

/// The layers of a program or of the real servers, above their command and environment.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Layers {
    /// The settings of all copies.
    pub common: ProcessSettings,
    /// The settings of single copies, by one-based number.
    pub copies: BTreeMap<u32, ProcessSettings>,
    /// The settings that an upgrade adds and a rollback removes.
    pub upgrade: Option<ProcessSettings>,
}

/// A directory that is mounted at an absolute path in an image.
pub enum Volume<'a> {
    /// `/PATH` is on the host's disk, and survives an upgrade.
    Private,
    /// `NAME:/PATH` is shared with the other hosts that name it.
    Shared(&'a str),
    /// `tmpfs:/PATH` is empty at each start.
    Temporary,
    /// `claim/NAME:/PATH` is on the host's disk, and shared by a pod's init and main containers.
    /// A subdirectory can follow the name. `pod/NAME:/PATH` is also erased with its pod.
    Named(&'a str),
}

impl Volume<'_> {
    /// Returns the kind and the path of a volume.
    pub fn parse(text: &str) -> (Volume<'_>, &str) {
        match text.split_once(':').filter(|_| !text.starts_with('/')) {
            None => (Volume::Private, text),
            Some(("tmpfs", path)) => (Volume::Temporary, path),
            Some((name, path)) if name.starts_with("claim/") || name.starts_with("pod/") => {
                (Volume::Named(name), path)
            }
            Some((name, path)) => (Volume::Shared(name), path),
        }
    }
}

/// Parses a signal such as `SIGINT`, `int`, `RTMIN+3` or `2`.
pub fn signal_number(text: &str) -> Option<i32> {
    const RTMIN: i32 = 34;
    let text = text.to_ascii_uppercase();
    let name = text.trim_start_matches("SIG");
    let named = (1..).zip(SIGNALS.split(' ')).find(|(_, it)| *it == name);
    let number = match name.strip_prefix("RTMIN+") {
        Some(offset) => offset.parse::<u8>().ok().map(|it| RTMIN + i32::from(it)),
        None => named.map(|(number, _)| number).or(name.parse().ok()),
    };
    number.filter(|it| (1..=64).contains(it))
}

impl Layers {
    /// Whether no layer has a setting.
    pub fn is_empty(&self) -> bool {
        *self == Layers::default()
    }

    /// Whether any copy runs in an image.
    pub fn has_image(&self) -> bool {
        self.copies
            .values()
            .chain([&self.common])
            .any(|it| it.image.is_some())
    }

    /// Whether any copy runs in a pod.
    pub fn has_pod(&self) -> bool {
        self.copies
            .values()
            .chain([&self.common])
            .any(|it| it.pod.is_some())
    }

    /// Iterates over all layers.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut ProcessSettings> {
        self.copies
            .values_mut()
            .chain([&mut self.common])
            .chain(&mut self.upgrade)
    }

    /// Applies the layers of one copy to `base`. Returns its settings, followed by those after an
    /// upgrade if there is one.
    pub fn versions(&self, base: ProcessSettings, copy: u32) -> Vec<ProcessSettings> {
        let layers = [&self.common].into_iter().chain(self.copies.get(&copy));
        let first = layers.fold(base, ProcessSettings::with);
        let upgraded = match first.pod_change() {
            Some(PodChange::Updates(next)) => Some(ProcessSettings::clone(next)),
            _ => self.upgrade.as_ref().map(|it| first.clone().with(it)),
        };
        [first].into_iter().chain(upgraded).collect()
    }
}

impl ProcessSettings {
    fn with(mut self, layer: &ProcessSettings) -> ProcessSettings {
        let layer = layer.clone();
        self.files
            .retain(|(path, _)| layer.files.iter().all(|(it, _)| it != path));
        let keeps_release = layer.run.is_none() && layer.image.is_none();
        ProcessSettings {
            zookeeper: layer.zookeeper.or(self.zookeeper.filter(|_| keeps_release)),
            image: layer.image.or(self.image),
            entrypoint: layer.entrypoint.or(self.entrypoint),
            run: layer.run.or(self.run),
            environment: [self.environment, layer.environment].concat(),
            files: [self.files, layer.files].concat(),
            volumes: [self.volumes, layer.volumes].concat(),
            user: layer.user.or(self.user),
            working_directory: layer.working_directory.or(self.working_directory),
            stop_signal: layer.stop_signal.or(self.stop_signal),
            hostname: layer.hostname.or(self.hostname),
            container: layer.container.or(self.container),
            pod: layer.pod.or(self.pod),
        }
    }

    /// Returns what a rollout does to the container, apart from replacing its pod.
    pub fn pod_change(&self) -> Option<&PodChange> {
        self.pod.as_ref()?.rollout.as_ref()
    }

    /// Whether a rollout adds or removes the container.
    pub fn is_scaled(&self) -> bool {
        matches!(
            self.pod_change(),
            Some(PodChange::Adds | PodChange::Removes)
        )
    }

    /// Iterates over these settings and those of their pod's init containers.
    pub fn containers(&self) -> impl Iterator<Item = &ProcessSettings> + Clone {
        [self]
            .into_iter()
            .chain(self.pod.iter().flat_map(|it| &it.init))
    }

    /// Returns `run`, which may be empty in an image.
    pub fn command(&self) -> &[String] {
        self.run.as_deref().unwrap_or_default()
    }

    /// Iterates over the arguments and values, which can have placeholders.
    pub fn texts(&self) -> impl Iterator<Item = &String> {
        let words = self.entrypoint.iter().flatten().chain(self.command());
        words
            .chain(self.environment.iter().map(|(_, value)| value))
            .chain(&self.hostname)
    }

    /// Checks the versions of one copy. An error has the scenario key and the problem.
    pub fn validate(versions: &[ProcessSettings]) -> Result<(), (&'static str, Error)> {
        if let [old, new] = versions
            && old.image.is_none()
            && (new.image.is_some() || new.volumes != old.volumes)
        {
            let hint = "set an `image` for the old version too";
            return Err((
                "upgrade",
                error!("only an image can get a new `image` or `volumes`").hint(hint),
            ));
        }
        let containers = versions.iter().flat_map(ProcessSettings::containers);
        if containers.clone().count() > versions.len()
            && containers.clone().any(|it| it.image.is_none())
        {
            return Err(("pod", "an init container needs an `image`".into()));
        }
        containers
            .into_iter()
            .try_for_each(|it| it.problem().map_or(Ok(()), Err))
    }

    fn problem(&self) -> Option<(&'static str, Error)> {
        let has_image = self.image.is_some();
        for (key, is_set) in [
            ("entrypoint", self.entrypoint.is_some()),
            ("container", self.container.is_some()),
            ("pod", self.pod.is_some()),
            ("working_directory", self.working_directory.is_some()),
            (
                "user",
                self.user
                    .as_ref()
                    .is_some_and(|it| it.parse::<u16>().is_err()),
            ),
        ] {
            if is_set && !has_image {
                return Some((
                    key,
                    error!("this `{key}` needs an image")
                        .hint(format!("add `image`, or remove `{key}`")),
                ));
            }
        }
        if has_image && self.zookeeper.is_some() {
            return Some((
                "image",
                "`zookeeper` and `image` cannot be used together".into(),
            ));
        }
        if let Some(signal) = self
            .stop_signal
            .as_ref()
            .filter(|it| signal_number(it).is_none())
        {
            return Some((
                "stop_signal",
                error!("unknown signal {}", quoted(signal)).hint("use a name such as \"SIGINT\""),
            ));
        }
        let is_relative = |path: &str| {
            let mut parts = Path::new(path).components();
            !path.is_empty() && parts.all(|part| matches!(part, Component::Normal(_)))
        };
        let is_absolute = |path: &str| path.strip_prefix('/').is_some_and(is_relative);
        let files = self.files.iter().map(|(path, _)| ("files", path));
        let mut paths = files.chain(self.volumes.iter().map(|path| ("volumes", path)));
        let (key, path) = paths.find(|(key, text)| match (*key, Volume::parse(text)) {
            _ if !has_image => !is_relative(text),
            ("files", _) => !is_absolute(text),
            (_, (Volume::Shared(name), _)) if !is_relative(name) || name.contains('/') => true,
            (_, (Volume::Named(name), _)) if !is_relative(name) || name.ends_with('/') => true,
            (_, (_, path)) => !is_absolute(path),
        })?;
        let hint = match key {
            _ if !has_image => "use a path inside the host's directory, such as \"conf/app\"",
            "files" => "use an absolute path in the image, such as \"/etc/app.conf\"",
            _ => "in an image, use \"/data\", \"shared:/data\" or \"tmpfs:/run\"",
        };
        Some((key, error!("invalid path {}", quoted(path)).hint(hint)))
    }
}
