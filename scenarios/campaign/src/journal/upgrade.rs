//! Converts the journals of earlier releases while they are read.
//!
//! | Data | Place before schema 6 |
//! | --- | --- |
//! | Missed entry N of a checklist | The coverage mark `not-exercised-N` |
//! | Warnings and fault coverage | `warnings.json` and `coverage.json`, for the whole campaign |

use crate::files::{COVERAGE, WARNINGS, read_table};
use crate::header::{Header, JOURNAL_SCHEMA};
use crate::record::RunRecord;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use zabsim_simulator::NOT_EXERCISED;
use zabsim_types::Error;

/// The schemas whose campaigns may have results outside the journal.
const SCHEMAS_WITH_FILES: Range<u32> = 3..6;

/// Whether a mark stands for a missed subject rather than for a code path.
pub fn is_subject_mark(name: &str) -> bool {
    name.starts_with(NOT_EXERCISED)
}

/// The part of `warnings.json` that cannot be computed from the journal.
#[derive(Default, Deserialize)]
struct StoredWarnings {
    runs: BTreeSet<String>,
}

/// The state of the conversion of one journal.
pub(super) struct Upgrade<'a> {
    /// The campaign's directory, until a header has inherited the results in it.
    unread_dir: Option<&'a Path>,
    /// The indices of the current header's `not-exercised-N` marks.
    subject_marks: Range<usize>,
}

impl Upgrade<'_> {
    pub(super) fn new(campaign_dir: Option<&Path>) -> Upgrade<'_> {
        Upgrade {
            unread_dir: campaign_dir,
            subject_marks: 0..0,
        }
    }

    pub(super) fn header(&mut self, header: &mut Header) -> Result<(), Error> {
        let marks = &mut header.probes;
        let first = marks.iter().take_while(|it| !is_subject_mark(it)).count();
        self.subject_marks = first..marks.len();
        marks.truncate(first);
        header.subjects = header.subjects.max(self.subject_marks.len());
        let has_files = SCHEMAS_WITH_FILES.contains(&header.schema);
        if let Some(dir) = self.unread_dir.take_if(|_| has_files) {
            header.inherited.coverage = read_table(dir, COVERAGE)?;
            header.inherited.notes = read_table::<StoredWarnings>(dir, WARNINGS)?.runs;
        }
        if has_files || header.subjects > 0 {
            header.schema = JOURNAL_SCHEMA;
        }
        Ok(())
    }

    pub(super) fn run(&self, run: &mut RunRecord) {
        let indices = &self.subject_marks;
        let missed = run
            .marks
            .extract_if(.., |(mark, _)| indices.contains(&usize::from(*mark)));
        run.missed
            .extend(missed.map(|(mark, _)| usize::from(mark) - indices.start));
    }
}
