//! Applies the options of the container runtime to a host that runs an image.

use crate::hosts::host::Host;
use std::path::{Path, PathBuf};
use zabsim_engine::spec::{ContainerSettings, ProcessSettings};
use zabsim_programs::Container;

/// Returns a path as the shim compares it, without a final slash.
fn visible(path: impl AsRef<Path>) -> Vec<u8> {
    let path = PathBuf::from_iter(Path::new("/").join(path).components());
    path.to_string_lossy().trim_end_matches('/').into()
}

/// Configures the host's next start. Call it after its image and mounts are configured.
pub(super) fn configure(host: &mut Host, settings: &ProcessSettings) {
    let (launch, options) = (&mut host.launch, &mut host.options);
    let default =
        (options.has_embedded_dns || settings.pod.is_some()).then(ContainerSettings::default);
    let Some(container) = settings.container.as_ref().or(default.as_ref()) else {
        options.container = None;
        return;
    };
    let is_explicit = |name: &String| settings.environment.iter().any(|it| it.0 == *name);
    (launch.environment).retain(|(name, _)| !container.unset.contains(name) || is_explicit(name));
    let volumes = options.volumes.iter().map(|it| &it.0);
    let writable = volumes.chain(&options.temporary_directories).map(visible);
    let writable = writable.chain([visible("/dev/shm")]).map(|it| (it, false));
    // Of two entries with the same path, the later one applies.
    let read_only = container.read_only.iter().map(|it| (visible(it), true));
    let memory_bytes = container.memory_mib.map(|mib| u64::from(mib) << 20);
    // A runtime takes the lower of the machine's size and the limit.
    if !host.has_chosen_memory {
        launch.limits.memory_bytes = launch.limits.memory_bytes.max(memory_bytes.unwrap_or(0));
    }
    options.container = Some(Container {
        mounts: writable.chain(read_only).collect(),
        has_init: container.init,
        memory_bytes,
        millicpus: container.millicpus,
        groups: (container.groups.iter().cloned())
            .chain(container.volume_group.map(|group| group.to_string()))
            .collect(),
        volume_group: container.volume_group,
    });
}
