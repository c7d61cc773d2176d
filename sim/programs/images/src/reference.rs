//! Distinguishes the path of an image from its name.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use crate::compression;

/// skopeo's transports. They only mark a path, because its content determines the format.
const PREFIXES: [&str; 3] = ["oci:", "oci-archive:", "docker-archive:"];
const EXTENSIONS: [&str; 5] = [".tar", ".tar.gz", ".tgz", ".tar.zst", ".tzst"];

/// Returns the path and the tag of `reference`, or `None` if it is a name.
///
/// A path starts with `/`, `.` or a skopeo prefix, has a tar file's extension, or leads from the
/// current directory to an OCI layout or an archive. Other files and directories are ignored.
pub fn parse_path(reference: &str) -> Option<(&str, Option<&str>)> {
    let unprefixed = PREFIXES
        .iter()
        .find_map(|prefix| reference.strip_prefix(prefix));
    let text = unprefixed.unwrap_or(reference);
    // Both the path and the tag can contain colons. The longest path wins.
    let tagged = text
        .rmatch_indices(':')
        .map(|(colon, _)| (&text[..colon], Some(&text[colon + 1..])));
    let splits = std::iter::once((text, None)).chain(tagged);
    let find = |test: fn(&str) -> bool| splits.clone().find(|(path, _)| test(path));
    let found =
        find(is_image).or_else(|| find(|path| EXTENSIONS.iter().any(|end| path.ends_with(end))));
    if found.is_none() && (unprefixed.is_some() || text.starts_with(['/', '.'])) {
        return find(|path| Path::new(path).exists()).or(Some((text, None)));
    }
    found
}

fn is_image(path: &str) -> bool {
    let path = Path::new(path);
    if !path.is_file() {
        return path.is_dir() && path.join("oci-layout").is_file();
    }
    let mut start = Vec::new();
    File::open(path)
        .and_then(|file| file.take(512).read_to_end(&mut start))
        .is_ok()
        && (compression::detect(&start).is_some() || start.get(257..262) == Some(b"ustar"))
}
