//! Determines the release of real servers from the names of their JARs. Asking a server would add
//! traffic to the run, and could not show the release of a later upgrade.

use super::placeholders::placeholders;
use super::release::resolve_class_path;
use crate::hosts::launch::{expand, image};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::{env, fs};
use zabsim_engine::spec::{ProcessSettings, RealServerSettings};
use zabsim_types::release::Release;

/// Returns the release of each version that any server runs at any time. `None` is an unknown one.
pub fn server_releases(settings: &RealServerSettings) -> Vec<Option<Release>> {
    settings.all_versions().iter().map(release_of).collect()
}

fn release_of(settings: &ProcessSettings) -> Option<Release> {
    static IMAGES: Mutex<BTreeMap<String, Option<Release>>> = Mutex::new(BTreeMap::new());
    if let Some(home) = &settings.zookeeper {
        let class_path = resolve_class_path(home, &env::current_dir().ok()?).ok()?;
        return release_of_class_path(&class_path);
    }
    if settings.image.is_none() {
        let is_option = |word: &String| ["-cp", "-classpath", "--class-path"].contains(&&**word);
        let words = settings.command();
        let class_path = words.get(words.iter().position(is_option)? + 1)?;
        let values = placeholders(&env::current_dir().ok()?, 0);
        return release_of_class_path(&expand(class_path, &values));
    }
    let values = placeholders(Path::new(""), 0);
    let (image, _) = image::resolve(settings, &|text| expand(text, &values)).ok()?;
    let mut images = IMAGES.lock().unwrap_or_else(PoisonError::into_inner);
    let known = images.entry(image.id.clone());
    *known.or_insert_with(|| oldest_below(&image.root))
}

/// Returns the first release on a class path, because Java loads each class from the first entry
/// that has it.
pub(super) fn release_of_class_path(class_path: &str) -> Option<Release> {
    class_path.split(':').find_map(release_of_entry)
}

/// Returns the release of one entry of a class path. Debian's JAR is a link to a versioned name.
fn release_of_entry(entry: &str) -> Option<Release> {
    let of_jar = |path: &Path| {
        let of_name = |file: &Path| Release::of_jar(file.file_name()?.to_str()?);
        of_name(path).or_else(|| of_name(&path.canonicalize().ok()?))
    };
    match entry.strip_suffix('*') {
        Some(directory) => {
            let files = fs::read_dir(directory).ok()?.flatten();
            files.filter_map(|file| of_jar(&file.path())).min()
        }
        None => of_jar(Path::new(entry)),
    }
}

/// Returns the oldest release that has a JAR below `directory`. Follows no links, because those of
/// an image would lead to this machine's files.
fn oldest_below(directory: &Path) -> Option<Release> {
    let entries = fs::read_dir(directory).ok()?.flatten();
    let releases = entries.filter_map(|entry| match entry.file_type().ok()?.is_dir() {
        true => oldest_below(&entry.path()),
        false => Release::of_jar(entry.file_name().to_str()?),
    });
    releases.min()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::directory::RunDirectory;
    use std::os::unix::fs::symlink;

    #[test]
    fn links_count_on_a_class_path_but_not_in_an_image() {
        let directory = RunDirectory::take().unwrap();
        let path = |name: &str| directory.path().join(name);
        let (old, new) = ("zookeeper-3.4.14.jar", "zookeeper-3.6.4.jar");
        for (parent, name) in [("outside", old), ("image/opt/lib", new)] {
            fs::create_dir_all(path(parent)).unwrap();
            fs::write(path(parent).join(name), "").unwrap();
        }
        symlink(path("outside"), path("image/link")).unwrap();
        let link = path("image/zookeeper.jar");
        symlink(path("outside").join(old), &link).unwrap();
        assert_eq!(oldest_below(&path("image")), Release::of_jar(new));
        assert_eq!(oldest_below(directory.path()), Release::of_jar(old));
        assert_eq!(
            release_of_entry(link.to_str().unwrap()),
            Release::of_jar(old)
        );
    }
}
