//! Runs a host's command in a container image. The host's directory then has the changes to the
//! image in `root`, the private volumes in `volumes`, and the scenario's inline files in `files`.

use super::files::{template, volume_directory, write_text};
use super::image_cache::open_image;
use super::set;
use crate::hosts::host::Host;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};
use zabsim_engine::spec::process::{Volume, signal_number};
use zabsim_engine::spec::{FileSource, ProcessSettings};
use zabsim_images::Image;
use zabsim_machine::create_for_host;
use zabsim_programs::{Launch, Root, empty_directory, machine_problem, remove_directory};
use zabsim_types::text::quoted;
use zabsim_types::{Error, error};

/// Docker's default `PATH`.
const SEARCH_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Opens the image of `settings`, and returns it with the complete command. `expand` replaces
/// placeholders, which the image's own texts cannot have.
pub(crate) fn resolve(
    settings: &ProcessSettings,
    expand: &dyn Fn(&str) -> String,
) -> Result<(Arc<Image>, Vec<String>), Error> {
    let reference = expand(settings.image.as_deref().unwrap_or_default());
    let image = open_image(&reference)?;
    let expanded = |words: &[String]| Vec::from_iter(words.iter().map(|it| expand(it)));
    let command = match (&settings.entrypoint, settings.command()) {
        (Some(entrypoint), run) => [expanded(entrypoint), expanded(run)],
        (None, []) => [
            image.config.entrypoint.clone(),
            image.config.command.clone(),
        ],
        (None, run) => [image.config.entrypoint.clone(), expanded(run)],
    };
    match command.concat() {
        command if command.is_empty() => {
            Err(error!("the image {} has no command", quoted(&reference))
                .hint("add `run`, or `command` in a Compose file"))
        }
        command => Ok((image, command)),
    }
}

fn normalized(path: &str) -> PathBuf {
    Path::new("/").join(path).components().collect()
}

/// Returns the directory of a private volume. A flat name keeps nested volumes apart.
fn private_volume(host: &Path, visible: &Path) -> PathBuf {
    host.join("volumes").join(
        visible
            .to_string_lossy()
            .replace('%', "%%")
            .replace('/', "%"),
    )
}

fn bytes(path: &Path) -> Vec<u8> {
    path.as_os_str().as_encoded_bytes().to_vec()
}

/// Sets the root, the command and the environment of the host's next start.
pub(crate) fn configure(
    host: &mut Host,
    settings: &ProcessSettings,
    expand: &dyn Fn(&str) -> String,
) -> io::Result<()> {
    // The image could be opened when the scenario was loaded.
    let (image, command) = resolve(settings, expand)
        .inspect_err(|error| {
            let hint = error.hint.iter().map(|hint| format!("; {hint}"));
            machine_problem::report(&(error.message.clone() + &String::from_iter(hint)));
        })
        .map_err(|error| io::Error::other(error.message))?;
    let (config, launch, options) = (&image.config, &mut host.launch, &mut host.options);
    launch.command = command;
    launch
        .environment
        .retain(|(name, _)| name != "HOME" && name != "LANG");
    set(launch, "PATH".into(), SEARCH_PATH.into());
    set(
        launch,
        "HOSTNAME".into(),
        options.hostname.as_ref().unwrap_or(&launch.host).clone(),
    );
    let explicit = settings
        .environment
        .iter()
        .map(|(name, value)| (name.clone(), expand(value)));
    for (name, value) in config.environment.iter().cloned().chain(explicit) {
        set(launch, name, value);
    }
    let (mut binds, mut bound) = (Vec::new(), Vec::new());
    for (index, (path, source)) in settings.files.iter().enumerate() {
        let mut native = launch.folder.join(format!("files/{index}"));
        if let FileSource::Copy(from) = source {
            native = fs::canonicalize(expand(from))?;
            bound.push((Volume::Private, path.as_str()));
        } else if path.ends_with('/') {
            native = launch.folder.join("files/empty");
            create_for_host(&native)?;
            bound.push((Volume::Private, path.as_str()));
        } else if let Some(text) = template(source, expand)? {
            create_for_host(&launch.folder.join("files"))?;
            write_text(&native, &expand(&text))?;
        }
        binds.push((bytes(&normalized(path)), bytes(&native)));
    }
    let chosen = |setting: &Option<String>, default: &String| {
        setting.as_deref().map_or(default.clone(), expand)
    };
    options.root = Some(Root {
        upper: bytes(&launch.folder.join("root")),
        lower: bytes(&image.root),
        owners: image.owners.clone(),
        binds,
        directory: bytes(&Path::new("/").join(chosen(
            &settings.working_directory,
            &config.working_directory,
        ))),
        user: chosen(&settings.user, &config.user),
    });
    (options.relocation, options.protects_machine) = (Default::default(), false);
    if let (None, Some(signal)) = (&settings.stop_signal, &config.stop_signal) {
        host.stop_signal = signal_number(signal).unwrap_or(host.stop_signal);
    }
    host.disk.empty_temporary_directories()?;
    let reference = expand(settings.image.as_deref().unwrap_or_default());
    let path = zabsim_images::parse_path(&reference)
        .map(|(path, _)| std::path::absolute(path))
        .transpose()?;
    host.image = Some((
        image.id.clone(),
        path.map(|it| {
            if it.is_dir() {
                it.join("oci-layout")
            } else {
                it
            }
        }),
    ));
    let declared = config
        .volumes
        .iter()
        .map(|path| (Volume::Private, path.as_str()));
    mount(
        host,
        declared
            .chain(bound)
            .chain(settings.volumes.iter().map(|it| Volume::parse(it))),
    )
}

/// Replaces the host's volumes. The last volume for a path applies.
fn mount<'a>(
    host: &mut Host,
    volumes: impl Iterator<Item = (Volume<'a>, &'a str)>,
) -> io::Result<()> {
    let (directory, options) = (&host.launch.folder, &mut host.options);
    (options.volumes, options.temporary_directories) = Default::default();
    for (visible, volume) in
        BTreeMap::from_iter(volumes.map(|(kind, path)| (normalized(path), kind)))
    {
        host.shares_files |= matches!(volume, Volume::Shared(_));
        let native = match volume {
            Volume::Private => private_volume(directory, &visible),
            Volume::Shared(name) => volume_directory(directory, name),
            Volume::Named(name) => {
                let native = directory.join("volumes").join(name);
                create_for_host(&native)?;
                native
            }
            Volume::Temporary => {
                options.temporary_directories.push(visible);
                continue;
            }
        };
        create_for_host(native.parent().unwrap_or(directory))?;
        options.volumes.push((visible, native));
    }
    Ok(())
}

/// Discards the changes to the image and to the files that differ between two versions, as
/// replacing a container does.
pub(crate) fn replace(directory: &Path, [old, new]: [&ProcessSettings; 2]) -> io::Result<()> {
    for (path, _) in old.files.iter().filter(|it| !new.files.contains(it)) {
        let volume = private_volume(directory, &normalized(path));
        fs::remove_file(&volume).or_else(|_| remove_directory(&volume))?;
    }
    remove_directory(&directory.join("root"))
}

/// Returns the directories that a container loses when it restarts. Those of a pod's container
/// include the volumes without a name.
pub(crate) fn layer_directories(directory: &Path, is_pod: bool) -> Vec<PathBuf> {
    let volumes = fs::read_dir(directory.join("volumes"))
        .into_iter()
        .flatten()
        .flatten();
    let unnamed =
        volumes.filter(|it| is_pod && it.file_name().as_encoded_bytes().starts_with(b"%"));
    Vec::from_iter(unnamed.map(|it| it.path()).chain([directory.join("root")]))
}

/// Returns the directory of the volumes that are erased with their pod.
pub(crate) fn pod_volumes(directory: &Path) -> PathBuf {
    directory.join("volumes/pod")
}

pub(super) fn discard_layer(directory: &Path, is_pod: bool) -> io::Result<()> {
    let remove = |path: &PathBuf| fs::remove_file(path).or_else(|_| remove_directory(path));
    layer_directories(directory, is_pod)
        .iter()
        .try_for_each(remove)
}

/// Empties the volumes that are erased with the pod. Those that the host shares with the other
/// containers are named `pod%HOST%NAME`.
pub(super) fn discard_pod_volumes(launch: &Launch) -> io::Result<()> {
    let prefix = format!("pod%{}%", launch.host);
    let shared = fs::read_dir(volume_directory(&launch.folder, ""));
    for volume in shared.into_iter().flatten().flatten() {
        if volume.file_name().to_string_lossy().starts_with(&prefix) {
            empty_directory(&volume.path())?;
        }
    }
    remove_directory(&pod_volumes(&launch.folder))
}

/// Removes the rendered inline files and templates after a run, so that they are not saved with the
/// host's files. They contain the values of variables, such as Compose secrets.
pub(crate) fn remove_inline_files(directory: &Path) {
    // The host may have none.
    _ = remove_directory(&directory.join("files"));
}

/// Discards the changes to the image, and the private volumes.
pub(crate) fn wipe(directory: &Path) -> io::Result<()> {
    remove_directory(&directory.join("root")).and(remove_directory(&directory.join("volumes")))
}

/// Discards the copies of the machine's files that a host without an image has made.
pub(crate) fn discard_copies(host: &Host) -> io::Result<()> {
    (host.options.changes_directory.as_deref()).map_or(Ok(()), remove_directory)
}
