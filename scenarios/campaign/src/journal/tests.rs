//! Tests torn, damaged and reformatted journals, and provides sample lines for other tests.

use super::super::seeds::{Seeds, Shard};
use super::*;
use crate::files::JOURNAL;
use crate::run_metrics::Metrics;
use crate::spec::CampaignScenario;
use flate2::Compression;
use flate2::write::GzEncoder;
use std::collections::BTreeMap;
use zabsim_types::Error;

/// Returns a header with a placeholder scenario.
pub(in super::super) fn spec(seeds: (u64, u64), shard: Shard) -> Header {
    let subject =
        CampaignScenario::new("standard".to_string(), "name = \"standard\"\n".to_string());
    let (first, last) = seeds;
    Header::new(vec![subject], Seeds { first, last }, shard, 0)
}

/// A run that passed.
pub(in super::super) fn passed(seed: u64) -> RunRecord {
    RunRecord {
        scenario: 0,
        seed,
        verdict: "pass".to_string(),
        hash: format!("{seed:016x}"),
        events: 100 + seed,
        virtual_ms: 60_000,
        wall_ms: 5,
        at_ms: seed * 5,
        rechecked: false,
        marks: vec![(0, seed), (3, 1)],
        measures: Metrics {
            ops: 40 * seed,
            election_ms: vec![250, 10 * seed],
            recovery_ms: BTreeMap::from([("crash".to_string(), vec![seed])]),
            assertions: BTreeMap::new(),
        },
        ..RunRecord::default()
    }
}

fn read_lines(path: &Path) -> Result<(Vec<Entry>, Extent), Error> {
    let mut lines = Vec::new();
    let extent = read(path, |line| {
        lines.push(line);
        Ok(())
    })?;
    Ok((lines, extent))
}

/// Wherever the last line is cut, the earlier lines are read and appending resumes after them.
#[test]
fn a_torn_last_line_is_dropped_wherever_it_is_torn() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join(JOURNAL);
    let mut journal =
        Journal::begin(&path, &spec((1, 9), Shard::WHOLE)).expect("the journal is created");
    journal
        .append(&Entry::Run(passed(1).into()))
        .expect("the write succeeds");
    let whole = journal.bytes;
    journal
        .append(&Entry::Run(passed(2).into()))
        .expect("the write succeeds");
    let all = std::fs::read(&path).expect("the read succeeds");
    for length in whole..journal.bytes - 1 {
        std::fs::write(&path, &all[..length as usize]).expect("the write succeeds");
        let (found, extent) = read_lines(&path).expect("the read succeeds");
        assert_eq!(found.len(), 2);
        let torn = length > whole;
        let bytes = whole;
        assert_eq!((extent.bytes, extent.torn), (bytes, torn));
    }
    let (_, extent) = read_lines(&path).expect("the read succeeds");
    let mut again = Journal::resume(&path, extent).expect("the journal reopens");
    again
        .append(&Entry::Run(passed(2).into()))
        .expect("the write succeeds");
    assert_eq!(std::fs::read(&path).expect("the read succeeds"), all);
}

/// A reformatted journal keeps all of its runs, and is normalized when it is resumed.
#[test]
fn a_reformatted_journal_can_be_resumed() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join(JOURNAL);
    let mut journal =
        Journal::begin(&path, &spec((1, 9), Shard::WHOLE)).expect("the journal is created");
    journal
        .append(&Entry::Run(passed(1).into()))
        .expect("the write succeeds");
    let before = std::fs::read_to_string(&path).expect("the read succeeds");
    journal
        .append(&Entry::Run(passed(2).into()))
        .expect("the write succeeds");
    let text = std::fs::read_to_string(&path).expect("the read succeeds");
    let utf16 = text.encode_utf16().flat_map(u16::to_le_bytes);
    let each: Vec<serde_json::Value> = (text.lines())
        .map(|line| serde_json::from_str(line).expect("valid JSON"))
        .collect();
    let spread = each.iter().map(|line| format!("{line:#}\n"));
    let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
    compressed
        .write_all(text.as_bytes())
        .expect("a write to memory succeeds");
    for saved in [
        compressed.finish().expect("a write to memory succeeds"),
        format!("[{}]", text.trim_end().replace('\n', ",")).into_bytes(),
        format!("[\n{}\n]\n", text.trim_end().replace('\n', ",\n")).into_bytes(),
        serde_json::to_vec_pretty(&each).expect("valid JSON"),
        spread.collect::<String>().into_bytes(),
        format!("\u{feff}{before}").into_bytes(),
        before.trim_end().as_bytes().to_vec(),
        [&b"\xff\xfe"[..], &utf16.collect::<Vec<u8>>()].concat(),
    ] {
        std::fs::write(&path, &saved).expect("the write succeeds");
        let (found, extent) = read_lines(&path).expect("the read succeeds");
        assert!(extent.is_edited && !extent.torn && extent.damaged.is_empty());
        let mut again = Journal::resume(&path, extent).expect("the journal reopens");
        if found.len() == 2 {
            again
                .append(&Entry::Run(passed(2).into()))
                .expect("the write succeeds");
        }
        // The order of an object's fields does not matter.
        let (again, extent) = read_lines(&path).expect("the read succeeds");
        assert_eq!(again.len(), 3);
        assert!(!extent.is_edited && !extent.torn && extent.damaged.is_empty());
    }
}

/// `/dev/full` simulates a full disk.
#[cfg(target_os = "linux")]
#[test]
fn a_full_disk_is_an_error_that_names_the_file() {
    let path = PathBuf::from("/dev/full");
    let file = OpenOptions::new()
        .append(true)
        .open(&path)
        .expect("/dev/full opens");
    let mut journal = Journal {
        path,
        file,
        bytes: 0,
    };
    let error = journal
        .append(&Entry::Run(passed(1).into()))
        .expect_err("the disk is full");
    assert!(
        error.to_string().starts_with("cannot write /dev/full: "),
        "{error}"
    );
}

/// Replaces `from` with `to` in a journal of three runs. Returns the number of lines read and
/// the messages about damaged lines.
fn read_edited(from: &str, to: &str) -> Result<(usize, Vec<String>), Error> {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join(JOURNAL);
    let mut journal =
        Journal::begin(&path, &spec((1, 9), Shard::WHOLE)).expect("the journal is created");
    for seed in 1..=3 {
        journal
            .append(&Entry::Run(passed(seed).into()))
            .expect("the write succeeds");
    }
    let text = std::fs::read_to_string(&path).expect("the read succeeds");
    assert!(text.contains(from), "{from}");
    let text = text.replacen(from, to, 1);
    std::fs::write(&path, &text).expect("the write succeeds");
    let (found, extent) = read_lines(&path)?;
    // The extent must cover damaged lines too, so that new lines are appended after them.
    let length = text.trim_start_matches('\u{feff}').len() as u64;
    assert_eq!((extent.bytes, extent.torn), (length, false));
    Ok((found.len(), extent.damaged))
}

#[test]
fn a_damaged_line_is_skipped_and_reported() {
    let (left, damaged) =
        read_edited("\"events\":102", "\"events\":1x2").expect("the read succeeds");
    let [reason] = &damaged[..] else {
        panic!("{damaged:?}");
    };
    assert_eq!(left, 3);
    assert!(
        reason.contains(":3: invalid journal line") && reason.ends_with("skipping this run"),
        "{reason}"
    );
    // Damage before the header is skipped too, for example a fragment of another journal.
    let (left, damaged) =
        read_edited("{\"charter\"", "{\"run\":{\"sc\n{\"charter\"").expect("the read succeeds");
    assert_eq!((left, damaged.len()), (4, 1), "{damaged:?}");
    assert!(
        damaged[0].contains(":1: invalid journal line"),
        "{damaged:?}"
    );
    for (from, to) in [
        ("{\"run\"", "\n \r\n{\"run\""),
        ("{\"ch", "\u{feff}{\"ch"),
        ("}\n", "}\r\n"),
    ] {
        assert_eq!(read_edited(from, to), Ok((4, Vec::new())), "{to:?}");
    }
}

#[test]
fn a_missing_header_or_unknown_schema_is_reported_with_its_line() {
    for (from, to, named) in [
        (
            "\"schema\":7",
            "\"schema\":9",
            ":1: written with schema 9; this build reads schemas 1 to 7",
        ),
        ("\"charter\"", "\"chapter\"", ":1: invalid journal line"),
    ] {
        let error = read_edited(from, to).expect_err(named);
        assert!(error.to_string().contains(named), "{error}");
    }
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join(JOURNAL);
    let run = serde_json::to_string(&Entry::Run(passed(1).into())).expect("valid JSON");
    std::fs::write(&path, run + "\n").expect("the write succeeds");
    let error = read_lines(&path).expect_err("no header");
    assert!(error.to_string().contains("missing header"), "{error}");
    std::fs::write(&path, "process,type,f,value\n").expect("the write succeeds");
    let error = read_lines(&path).expect_err("not a journal");
    assert!(
        error.to_string().contains(":1: invalid journal line"),
        "{error}"
    );
}
