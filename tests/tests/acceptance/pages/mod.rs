//! Checks the text that users read: links, retired phrases and the structure of the manual.
//!
//! `cargo xtask examples` runs the manual's examples, and the `reference` tests of
//! `zabsim-scenarios` keep the generated pages current.

mod links;
mod phrases;
mod readme_lock;
mod texts;

use std::collections::BTreeSet;
use texts::{MANUAL, Text, load};
use zabsim_tests::zabsim;

const README_BYTES_MAX: usize = 8 << 10;
const LINE_COLUMNS_MAX: usize = 100;

#[test]
fn the_readme_is_short() {
    let bytes = Text::file("README.md").content.len();
    assert!(
        bytes <= README_BYTES_MAX,
        "README.md has {bytes} bytes, more than {README_BYTES_MAX}: move something to docs/"
    );
}

#[test]
fn the_readme_shows_the_test_that_runs_here() {
    let source = include_str!("readme_lock.rs");
    let (_, test) = source.split_once("\n\n").expect("the file has a header");
    let block = format!("```rust\n{test}```");
    assert!(Text::file("README.md").content.contains(&block));
}

#[test]
fn every_bug_is_found_as_the_readme_claims() {
    let readme = Text::file("README.md").content.replace('\n', " ");
    assert!(readme.contains("find every bug in a"));
    let results = zabsim(["bugs", "--markdown"]).out;
    assert!(results.contains("ZOOKEEPER-4646"), "{results}");
    assert!(
        !results.contains("not measured") && !results.contains("missed in "),
        "{results}"
    );
}

#[test]
fn the_book_lists_every_page() {
    let pages = load(&["docs/**.md"]);
    // Skip the pages directly in docs/, which are the two tables of contents.
    let chapters: Vec<&str> = pages
        .iter()
        .filter_map(|page| page.name.strip_prefix("docs/"))
        .filter(|name| name.contains('/'))
        .collect();
    assert!(chapters.len() > 30, "{chapters:?}");
    let summary = Text::file("docs/SUMMARY.md");
    let listed: BTreeSet<&str> = links::markdown_links(&summary).into_iter().collect();
    for chapter in &chapters {
        assert!(listed.contains(chapter), "SUMMARY.md lacks {chapter}");
    }
}

#[test]
fn the_index_repeats_the_books_table_of_contents() {
    let (summary, index) = (Text::file("docs/SUMMARY.md"), Text::file("docs/README.md"));
    let (_, parts) = summary.content.split_once("(README.md)\n").unwrap();
    let (head, _) = index.content.split_once(" -->\n").unwrap();
    let parts = parts.replace("\n# ", "\n## ");
    let expected = format!("{head} -->\n{parts}\n<!-- END GENERATED -->\n");
    if std::env::var_os("INSTA_UPDATE").is_some_and(|mode| mode == "always") {
        std::fs::write(format!("{}/docs/README.md", texts::ROOT), expected).unwrap();
    } else {
        assert_eq!(index.content, expected, "rerun with INSTA_UPDATE=always");
    }
}

#[test]
fn paragraphs_are_wrapped() {
    let mut too_long = Vec::new();
    for page in load(MANUAL) {
        for line in page.handwritten_lines().filter(|line| !line.is_code()) {
            // Table rows, images and single long words such as URLs cannot be wrapped.
            let can_wrap = !line.text.starts_with(['|', '!']) && line.text.trim().contains(' ');
            if can_wrap && line.text.chars().count() > LINE_COLUMNS_MAX {
                too_long.push(format!("{}:{}", page.name, line.number));
            }
        }
    }
    assert!(
        too_long.is_empty(),
        "wrap at {LINE_COLUMNS_MAX} columns: {too_long:#?}"
    );
}

#[test]
fn each_check_is_explained() {
    let page = Text::file("docs/reference/checks.md").content;
    let listed = zabsim(["list", "checks"]).out;
    let names = listed
        .lines()
        .filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    let missing: Vec<&str> = names
        .filter(|name| !name.is_empty() && !page.contains(&format!("`{name}`")))
        .collect();
    assert!(missing.is_empty(), "the check reference lacks {missing:?}");
}
