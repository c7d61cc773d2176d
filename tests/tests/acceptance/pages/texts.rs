//! Loads the texts to check: files in the repository and the output of `--help`.

use std::fs;
use std::path::Path;
use zabsim_tests::zabsim;

/// The repository root.
pub(super) const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// The selector with which [`load`] returns the `--help` output of every command.
pub(super) const HELP: &str = "--help";

/// The pages that count as the manual.
pub(super) const MANUAL: &[&str] = &["README.md", "ARCHITECTURE.md", "CHANGELOG.md", "docs/**.md"];

/// The comments that start a generated region in a Markdown page.
const GENERATED_BEGIN: [&str; 2] = ["<!-- BEGIN GENERATED", "<!-- From here to the end mark"];
/// The comments that end a generated region in a Markdown page.
const GENERATED_END: [&str; 2] = ["<!-- END GENERATED", "<!-- End of what"];

/// The content of a file, or the help of a command.
pub(super) struct Text {
    /// A path relative to the repository root, or the command that printed the text.
    pub(super) name: String,
    pub(super) content: String,
}

/// One line of a [`Text`], with its Markdown context.
pub(super) struct Line<'a> {
    /// The 1-based line number.
    pub(super) number: usize,
    pub(super) text: &'a str,
    /// Language of the enclosing Markdown code block. `None` outside code blocks.
    pub(super) language: Option<&'a str>,
    /// Whether the line is in a generated region of a Markdown page.
    pub(super) is_generated: bool,
}

impl Line<'_> {
    pub(super) fn is_code(&self) -> bool {
        self.language.is_some()
    }
}

impl Text {
    pub(super) fn new(name: &str, content: &str) -> Text {
        Text {
            name: name.to_string(),
            content: content.to_string(),
        }
    }

    /// Reads the file at the path `name`, which is relative to the repository root.
    pub(super) fn file(name: &str) -> Text {
        let content = fs::read_to_string(Path::new(ROOT).join(name));
        let content = content.unwrap_or_else(|error| panic!("{name}: {error}"));
        Text::new(name, &content)
    }

    pub(super) fn is_markdown(&self) -> bool {
        self.name.ends_with(".md")
    }

    /// Returns all lines except Markdown code fences.
    pub(super) fn lines(&self) -> impl Iterator<Item = Line<'_>> {
        let (mut language, mut is_generated) = (None, false);
        (1..)
            .zip(self.content.lines())
            .filter_map(move |(number, text)| {
                if self.is_markdown() {
                    if let Some(info) = text.strip_prefix("```") {
                        language = language.is_none().then_some(info);
                        return None;
                    }
                    is_generated |= GENERATED_BEGIN.iter().any(|mark| text.starts_with(mark));
                    is_generated &= !GENERATED_END.iter().any(|mark| text.starts_with(mark));
                }
                Some(Line {
                    number,
                    text,
                    language,
                    is_generated,
                })
            })
    }

    /// Returns the lines outside generated regions.
    pub(super) fn handwritten_lines(&self) -> impl Iterator<Item = Line<'_>> {
        self.lines().filter(|line| !line.is_generated)
    }
}

/// Loads the texts that the selectors match. A selector is [`HELP`], the path of a file, or
/// `PREFIX**SUFFIX` for the files under the directory `PREFIX` whose paths end in `SUFFIX`.
pub(super) fn load(selectors: &[&str]) -> Vec<Text> {
    let mut texts = Vec::new();
    for selector in selectors {
        let count_before = texts.len();
        match selector.split_once("**") {
            Some((directory, suffix)) => add_files(directory, suffix, &mut texts),
            None if *selector == HELP => add_help(&[], &mut texts),
            None => texts.push(Text::file(selector)),
        }
        assert!(texts.len() > count_before, "{selector} matches nothing");
    }
    texts
}

/// Adds the files under `directory` whose paths end in `suffix`. `directory` is empty or ends in a
/// slash. Skips build output and symbolic links.
fn add_files(directory: &str, suffix: &str, texts: &mut Vec<Text>) {
    let entries = fs::read_dir(Path::new(ROOT).join(directory)).expect("a directory");
    let mut entries: Vec<_> = entries.map(|entry| entry.expect("an entry")).collect();
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        let name = format!("{directory}{}", entry.file_name().to_string_lossy());
        let kind = entry.file_type().expect("a file type");
        if kind.is_dir() && entry.file_name() != "target" && entry.file_name() != ".git" {
            add_files(&format!("{name}/"), suffix, texts);
        } else if kind.is_file() && name.ends_with(suffix) {
            texts.push(Text::file(&name));
        }
    }
}

/// Adds the help of `command` and of the subcommands that it lists.
fn add_help(command: &[&str], texts: &mut Vec<Text>) {
    let arguments = [command, &[HELP]].concat();
    let help = zabsim(arguments.iter().copied()).out;
    texts.push(Text::new(&format!("zabsim {}", arguments.join(" ")), &help));
    // Any entry indented by two spaces may be a subcommand. `zabsim help` accepts the real ones.
    let entries = help.lines().filter_map(|line| line.strip_prefix("  "));
    for word in entries.filter_map(|entry| entry.split(' ').next()) {
        let subcommand = [command, &[word]].concat();
        let is_name = word.starts_with(|first: char| first.is_ascii_lowercase()) && word != "help";
        if is_name && zabsim([&["help"], &subcommand[..]].concat()).code == 0 {
            add_help(&subcommand, texts);
        }
    }
}

#[test]
fn the_help_of_nested_commands_is_loaded() {
    let texts = load(&[HELP]);
    for name in [
        "zabsim --help",
        "zabsim run --help",
        "zabsim bugs hunt --help",
    ] {
        let text = texts.iter().find(|text| text.name == name).expect(name);
        assert!(text.content.contains("Usage:"), "{}", text.content);
    }
}
