//! Reads small text files, such as scenarios and server configurations, within a size limit.

use std::fs::File;
use std::io::Read;
use std::path::Path;
use zabsim_histories::intake::text;
use zabsim_types::{Error, error};

/// Reads and decodes a text file, failing if it is larger than `bytes_max`. `what` names the kind
/// of file in the error.
pub fn read_bounded(path: &Path, bytes_max: u64, what: &str) -> Result<String, Error> {
    let describe_error = |error| error!("cannot read it: {error}");
    let too_large = || {
        error!(
            "larger than {} MiB, the limit for a {what}",
            bytes_max >> 20
        )
    };
    let file = File::open(path).map_err(describe_error)?;
    // Reject a large file by its metadata. A pipe has no size, so the read is bounded too.
    if file.metadata().map_err(describe_error)?.len() > bytes_max {
        return Err(too_large());
    }
    let mut bytes = Vec::new();
    file.take(bytes_max + 1)
        .read_to_end(&mut bytes)
        .map_err(describe_error)?;
    if bytes.len() as u64 > bytes_max {
        return Err(too_large());
    }
    text::decode(&bytes, bytes_max).map_err(|error| error!("{error}"))
}

/// Whether the extension is `kind`, optionally followed by `.gz`, ignoring case.
pub fn has_extension(path: &Path, kind: &str) -> bool {
    let last_extension_is = |path: &Path, kind: &str| {
        let extension = path.extension();
        extension.is_some_and(|found| found.eq_ignore_ascii_case(kind))
    };
    last_extension_is(path, kind)
        || last_extension_is(path, "gz") && last_extension_is(&path.with_extension(""), kind)
}
