//! Explains why a run with programs or real servers did not reproduce.
//!
//! Each program or real server runs on a simulated machine, its *host*. A saved run has a
//! `hosts.json` file with the hosts' actions and with digests of the files that they read. A replay
//! collects the same data, and this module compares it with the saved file.

mod actions;
pub(crate) mod files;

use serde::de::Error as _;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use zabsim_engine::spec::Relocation;
use zabsim_engine::spec::limits::{HostAction, HostActivity};

/// The name of the file, in a saved run's directory, that records the hosts' activity.
pub const FILE: &str = "hosts.json";

/// The version of the file's format.
const SCHEMA: u32 = 1;

/// The contents of `hosts.json`.
#[derive(Serialize, Deserialize)]
struct Record {
    schema: u32,
    /// The versions of the files that the hosts read.
    files: files::Versions,
    /// The digests of the directories that the hosts listed.
    listings: files::Listings,
    /// The hosts that ran in images, each with the digest of its image.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    images: BTreeSet<(String, String)>,
    actions: Vec<HostAction>,
}

/// Returns the contents of [`FILE`], or `None` if the run had no real processes.
pub fn to_json(activity: HostActivity) -> Option<Vec<u8>> {
    if activity == HostActivity::default() {
        return None;
    }
    let record = Record {
        schema: SCHEMA,
        files: files::versions(&activity.files),
        listings: activity.listings,
        images: activity.images,
        actions: activity.actions,
    };
    Some(serde_json::to_vec(&record).expect("all keys are strings"))
}

/// Compares the activity of a replay with the contents of a saved [`FILE`]. Returns one line for
/// each changed file, followed by the first differing action. The text is empty if nothing differs.
pub fn compare(saved_json: &str, replay: &HostActivity) -> serde_json::Result<String> {
    compare_relocated(saved_json, replay, &Relocation::default())
}

/// Like [`compare`], for a replay with `relocation`. Files are named by their current paths.
pub fn compare_relocated(
    saved_json: &str,
    replay: &HostActivity,
    relocation: &Relocation,
) -> serde_json::Result<String> {
    let saved: Record = serde_json::from_str(saved_json)?;
    if saved.schema != SCHEMA {
        return Err(serde_json::Error::custom(format!(
            "saved with schema {}; this build reads schema {SCHEMA}",
            saved.schema
        )));
    }
    let read = replay.files.iter().map(|it| relocation.current_path(it));
    let (mut old, mut new) = (files::Versions::new(), files::versions(&read.collect()));
    for (path, version) in saved.files {
        let current = relocation.current_path(&path).display().to_string();
        match relocation.restores(path.as_ref()) {
            true => new.remove(&current),
            false => old.insert(current, version),
        };
    }
    let images = replay.images.difference(&saved.images);
    let images = images.map(|(host, id)| format!("changed image: {host} now has {id}\n"));
    Ok(String::from_iter(images)
        + &files::changes(&old, &new)
        + &files::changed_listings(&saved.listings, &replay.listings)
        + &actions::first_difference(&saved.actions, &replay.actions).unwrap_or_default())
}
