//! Finds links to files and headings that do not exist. External URLs are not requested.

use super::texts::{HELP, MANUAL, ROOT, Text, load};
use std::path::Path;

/// Texts to check in addition to the manual. See [`load`] for the syntax.
const OTHER_TEXTS: &[&str] = &[
    HELP,
    "model/**.md",
    "sim/**.md",
    "tests/**.md",
    "reports/**.snap",
    "tests/**.snap",
];

/// Returns the targets of the inline links and images outside code blocks.
pub(super) fn markdown_links(page: &Text) -> Vec<&str> {
    let prose = page.lines().filter(|line| !line.is_code());
    let targets = prose.flat_map(|line| line.text.split("](").skip(1));
    targets.filter_map(|rest| rest.split(')').next()).collect()
}

/// Returns the plain-text references to the manual, such as `docs/README.md#guides`.
fn manual_paths(text: &str) -> Vec<&str> {
    let words = text.split(|c: char| !c.is_alphanumeric() && !"/.#-_".contains(c));
    let words = words.map(|word| word.trim_end_matches('.'));
    words
        .filter(|word| word.starts_with("docs/") && word.contains(".md"))
        .collect()
}

/// Returns the anchor that GitHub and mdBook give a heading.
fn anchor(heading: &str) -> String {
    let heading = heading.trim_start_matches('#').trim().to_lowercase();
    let kept = heading.chars().filter_map(|letter| match letter {
        ' ' => Some('-'),
        '-' | '_' => Some(letter),
        _ => letter.is_alphanumeric().then_some(letter),
    });
    kept.collect()
}

/// Whether `link` leads to an existing file and heading from the page at the path `page`.
fn resolves(page: &str, link: &str) -> bool {
    if link.starts_with("https://") {
        return true;
    }
    let (file, fragment) = link.split_once('#').unwrap_or((link, ""));
    let target = match file {
        "" => Path::new(page).to_path_buf(),
        _ => Path::new(page).with_file_name(file),
    };
    let path = Path::new(ROOT).join(&target);
    if fragment.is_empty() {
        return path.exists();
    }
    path.is_file()
        && Text::file(&target.to_string_lossy())
            .lines()
            .filter(|line| !line.is_code())
            .any(|line| match line.text.starts_with('#') {
                true => anchor(line.text) == fragment,
                false => line.text == format!("<a id=\"{fragment}\"></a>"),
            })
}

/// Returns each link in `text`, and whether it resolves.
fn check_links(text: &Text) -> Vec<(&str, bool)> {
    let (page, links) = match text.is_markdown() {
        true => (text.name.as_str(), markdown_links(text)),
        // Help and output name pages relative to the repository root, as the README does.
        false => ("README.md", manual_paths(&text.content)),
    };
    let results = links.into_iter().map(|link| (link, resolves(page, link)));
    results.collect()
}

#[test]
fn links_and_anchors_resolve() {
    let (mut count, mut broken) = (0, Vec::new());
    for text in load(&[MANUAL, OTHER_TEXTS].concat()) {
        for (link, is_valid) in check_links(&text) {
            count += 1;
            if !is_valid {
                broken.push(format!("{}: broken link {link}", text.name));
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
    assert!(count > 100, "only {count} links were found");
}

#[test]
fn broken_markdown_links_are_found() {
    let page = Text::new(
        "docs/guides/cargo.md",
        "[a](#set-up) [b](#missing) ![c](missing.png) [d](https://example.org/missing)\n\
         ```\n[code](ignored.md)\n```\n\
         [e](../README.md#guides) [f](../README.md#missing) [g](../../sim#heading)",
    );
    let expected = [
        ("#set-up", true),
        ("#missing", false),
        ("missing.png", false),
        ("https://example.org/missing", true),
        ("../README.md#guides", true),
        ("../README.md#missing", false),
        ("../../sim#heading", false),
    ];
    assert_eq!(check_links(&page), expected);
}

#[test]
fn broken_references_in_output_are_found() {
    let output = Text::new(
        "zabsim --help",
        "See docs/README.md#guides. Or (docs/missing.md), `docs/README.md#missing`",
    );
    let expected = [
        ("docs/README.md#guides", true),
        ("docs/missing.md", false),
        ("docs/README.md#missing", false),
    ];
    assert_eq!(check_links(&output), expected);
}
