//! Test histories that were recorded from real servers.

use super::{Recording, read};
use std::fs::File;
use std::path::PathBuf;

/// The file names, without extensions.
pub(crate) const NAMES: [&str; 6] = [
    "r01-seq-1c-1n",
    "r02-calm-5c-1n",
    "r04-calm-10c-5n-pipelined",
    "r05-killleader-10c-3n",
    "r08-followers-10c-3n",
    "r12-restart-5c-1n",
];

/// Opens a file in the directory of test histories.
pub(crate) fn file(name: &str) -> File {
    let data = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/data/histories");
    File::open(data.join(name)).expect("the test data is readable")
}

/// Parses the history `name`.
pub(crate) fn recording(name: &str) -> Recording {
    read(file(&format!("{name}.jsonl.gz")), &mut |_| {}).expect("the history is valid")
}
