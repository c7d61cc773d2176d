//! Verifies `data/guarantees.txt`, which maps each documented guarantee to the check that enforces
//! it and to a test or an injected bug that breaks it.
//!
//! Other tests keep the manual's tables of checks and bugs equal to the code, so this test reads
//! those tables.

use std::collections::BTreeSet;
use std::path::Path;

/// In a row, marks a guarantee that no check enforces during a run.
const NONE: &str = "-";

/// One guarantee of the table.
struct Row<'a> {
    /// The guarantee's text. For a recipe, it starts with the recipe's name in backticks.
    guarantee: &'a str,
    /// The name of the check that enforces the guarantee, or [`NONE`].
    check: &'a str,
    /// `bug ID`, or `FILE FUNCTION` for a test.
    evidence: &'a str,
}

/// Reads a file by its path from the repository's root.
fn read(path: &str) -> String {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path);
    std::fs::read_to_string(file).unwrap_or_else(|error| panic!("cannot read {path}: {error}"))
}

/// Parses `data/guarantees.txt`, skipping blank lines and comments.
fn rows() -> impl Iterator<Item = Row<'static>> {
    let lines = include_str!("../data/guarantees.txt").lines();
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| match line.split(" | ").collect::<Vec<_>>()[..] {
        [guarantee, check, evidence] => Row {
            guarantee,
            check,
            evidence,
        },
        _ => panic!("expected three columns: {line}"),
    })
}

/// The names in the first column of the table that follows `heading` in `page`.
fn names_in_table<'a>(page: &'a str, heading: &str) -> BTreeSet<&'a str> {
    let (_, section) = page.split_once(heading).expect("the heading exists");
    let lines = section.lines().skip_while(|line| !line.starts_with('|'));
    let table = lines.take_while(|line| line.starts_with('|'));
    let names = table.filter_map(|line| Some(line.strip_prefix("| `")?.split_once('`')?.0));
    names.collect()
}

#[test]
fn the_table_names_exactly_the_documented_checks() {
    let page = read("docs/reference/checks.md");
    let named = rows().map(|row| row.check).filter(|check| *check != NONE);
    assert_eq!(names_in_table(&page, "## All checks"), named.collect());
}

#[test]
fn the_table_names_exactly_the_documented_recipes() {
    let page = read("docs/reference/recipes.md");
    let named = rows().filter_map(|row| Some(row.guarantee.strip_prefix('`')?.split_once('`')?.0));
    assert_eq!(names_in_table(&page, "# Recipes"), named.collect());
}

#[test]
fn a_guarantee_without_a_check_has_a_reason() {
    let lines: Vec<&str> = include_str!("../data/guarantees.txt").lines().collect();
    for pair in lines.windows(2) {
        let is_unchecked = pair[1].contains(&format!(" | {NONE} | "));
        assert!(!is_unchecked || pair[0].starts_with("# "), "{}", pair[1]);
    }
}

#[test]
fn every_test_exists_and_every_bug_is_detected_by_its_check() {
    let catalog = read("docs/reference/bugs.md");
    for row in rows() {
        let holds = match row.evidence.split_once(' ') {
            Some(("bug", id)) => catalog.lines().any(|line| {
                line.starts_with(&format!("| [{id}]"))
                    && line.ends_with(&format!("| {} |", row.check))
            }),
            Some((file, test)) => read(file).contains(&format!("fn {test}(")),
            None => false,
        };
        assert!(
            holds,
            "{} no longer shows that {:?} is enforced\n\
             hint: update model/tests/data/guarantees.txt",
            row.evidence, row.guarantee
        );
    }
}
