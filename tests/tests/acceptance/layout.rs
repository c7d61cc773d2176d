//! Tests that the files and directories of each crate have no import cycles.
//!
//! A file depends on another file if it names an item defined there, even through a re-export.
//! Child modules may use their parents, and test-only code is ignored.
//!
//! Modules are identified by their path below `src`, such as `world/clock`. The crate root is `""`.

use proc_macro2::{Delimiter, Spacing, TokenStream, TokenTree};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};

/// The directories of the crates that must have no cycles.
const ACYCLIC_CRATES: &[&str] = &[
    "model",
    "model/programs/properties",
    "model/core/collections",
    "model/core/guarantees",
    "model/core/linearizability",
    "model/tools/histories",
    "model/core/types",
    "reports",
    "scenarios",
    "scenarios/campaign",
    "scenarios/compose",
    "scenarios/datadir",
    "scenarios/format",
    "scenarios/live",
    "scenarios/runner",
    "scenarios/store",
    "scenarios/support",
    "scenarios/workloads",
    "sim",
    "sim/core/bugs",
    "sim/core/client",
    "sim/core/api",
    "sim/core/driver",
    "sim/core/engine",
    "sim/core/random",
    "sim/tools/explore",
    "sim/programs/images",
    "sim/core/invariants",
    "sim/programs/machine",
    "sim/programs",
    "sim/programs/security",
    "sim/core/server",
    "sim/programs/simulator",
    "sim/programs/wire",
    "sim/tokio",
    "sim/core/zab",
];

/// The fields of `Simulator`, and the contexts that borrow them. Its handlers may name all of them,
/// as they may name `Simulator` itself.
const SUBSYSTEMS: [&str; 13] = [
    "Branches",
    "Checker",
    "ClientContext",
    "Clients",
    "Control",
    "Faults",
    "Injector",
    "Inspector",
    "Observer",
    "Recorder",
    "ServerContext",
    "Servers",
    "StepChecks",
];

#[test]
fn import_cycles_are_detected() {
    let acyclic = [
        (
            "",
            "mod disk; mod plan; mod streams; mod world; pub use plan::Plan;",
        ),
        (
            "disk",
            "use crate::{Plan, streams as _}; fn read(_: Plan) {}",
        ),
        (
            "streams",
            "pub const NAMES: [&str; 1] = [\"crate::world::now\"];",
        ),
        ("plan", "// use crate::world;\npub struct Plan;"),
        ("world", "mod clock; pub use clock::now;"),
        (
            "world/clock",
            "pub fn now() { crate::disk::read(crate::Plan) }",
        ),
    ];
    let files = acyclic.map(|(module, text)| (module.to_string(), File::parse(text)));
    let mut imports = Imports {
        files: files.into(),
    };
    assert_eq!(imports.cycles(), Vec::<String>::new());

    let disk = File::parse("fn read() { crate::world::now() }");
    imports.files.insert("disk".to_string(), disk);
    assert_eq!(imports.cycles(), ["disk → world/clock → disk"]);

    // Here no file is in a cycle, but the directory `world` is.
    let disk = File::parse("fn read() { crate::world::now() }");
    let clock = File::parse("pub fn now() {}");
    let world = File::parse("mod clock; pub use clock::now; fn run(_: crate::disk::File) {}");
    for (module, file) in [("disk", disk), ("world/clock", clock), ("world", world)] {
        imports.files.insert(module.to_string(), file);
    }
    assert_eq!(imports.cycles(), ["disk → world → disk"]);
}

#[test]
fn no_crate_has_an_import_cycle() {
    for directory in ACYCLIC_CRATES {
        let found = Imports::of(directory).cycles();
        assert!(
            found.is_empty(),
            "files or directories of {directory}/src import each other; move what they share into one of them, or below both:\n{}",
            found.join("\n")
        );
    }
}

/// The table at the top of each `lib.rs` lists the crate's layers. Each layer may use only the
/// layers below it.
#[test]
fn directories_use_only_lower_layers() {
    for name in [
        "scenarios",
        "sim/core/engine",
        "sim/core/server",
        "sim/programs/simulator",
    ] {
        let text = std::fs::read_to_string(source_dir(name).join("lib.rs")).expect("a crate");
        let rows = text.lines().filter_map(|line| line.strip_prefix("//! | "));
        let rows: Vec<&str> = rows.filter_map(|row| row.split('|').next()).collect();
        let row = |module: &str| {
            let names = [".rs", ""].map(|ending| format!("`{}{ending}`", top_level_module(module)));
            let found = rows
                .iter()
                .position(|row| names.iter().any(|name| row.contains(name)));
            found.unwrap_or_else(|| {
                panic!(
                    "{name}: the table in lib.rs lacks `{}`",
                    top_level_module(module)
                )
            })
        };
        let imports = Imports::of(name);
        for module in imports.files.keys().filter(|module| !module.is_empty()) {
            for used in imports.dependencies_of(module) {
                assert!(
                    row(module) <= row(used),
                    "{name}: {module} uses {used}, which is above it in the table in lib.rs"
                );
            }
        }
    }
}

/// The shim's layers are the modules of `preload`, in the order of the table in its `mod.rs`.
#[test]
fn the_shim_uses_only_lower_layers() {
    let header = source_dir("sim/programs/shim").join("preload/mod.rs");
    let text = std::fs::read_to_string(header).expect("the shim");
    let row = |module: &str| {
        let layer = top_level_module(module.strip_prefix("preload/")?);
        let row = text.find(&format!("//! | `{layer}` |"));
        Some(row.unwrap_or_else(|| panic!("the table in preload/mod.rs lacks `{layer}`")))
    };
    let imports = Imports::of("sim/programs/shim");
    assert_eq!(imports.cycles(), Vec::<String>::new());
    for module in imports.files.keys() {
        for used in imports.dependencies_of(module) {
            assert!(
                row(used).is_none() || row(module) <= row(used),
                "{module} uses {used}, which is above it in the table in preload/mod.rs"
            );
        }
    }
}

/// Only `bugs.rs` and the crate root may name an injectable bug. Other code calls the predicates
/// ("rules") that `bugs.rs` defines.
#[test]
fn only_one_file_of_a_crate_names_bugs() {
    for name in ["sim/core/client", "sim/core/server", "sim/core/zab"] {
        for (module, file) in Imports::of(name).files {
            let names_bug = file.paths.iter().flatten().any(|part| part == "Bug");
            let is_allowed = ["", "bugs"].contains(&module.as_str());
            assert!(
                is_allowed || !names_bug,
                "{name}: {module} names a bug; add a rule to bugs.rs"
            );
        }
    }
}

fn source_dir(directory: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    root.join(directory).join("src")
}

/// Reads the file of `module` and, recursively, of its submodules. Adds each file to `files`.
/// `directory` is the crate's `src`.
fn read_modules(directory: &Path, module: &str, files: &mut BTreeMap<String, File>) {
    let candidates = match module {
        "" => [directory.join("lib.rs"), PathBuf::new()],
        _ => [
            directory.join(format!("{module}.rs")),
            directory.join(module).join("mod.rs"),
        ],
    };
    // Skip a module with a `#[path]` attribute, whose file is elsewhere.
    let Some(text) = candidates
        .iter()
        .find_map(|file| std::fs::read_to_string(file).ok())
    else {
        assert!(!module.is_empty(), "no crate in {}", directory.display());
        return;
    };
    let file = File::parse(&text);
    for child in &file.children {
        read_modules(directory, &join(module, child), files);
    }
    files.insert(module.to_string(), file);
}

/// Returns the path of the submodule `child` of `module`.
fn join(module: &str, child: &str) -> String {
    match module {
        "" => child.to_string(),
        _ => format!("{module}/{child}"),
    }
}

/// Returns the top-level module that contains `module`.
fn top_level_module(module: &str) -> &str {
    module.split('/').next().unwrap_or_default()
}

fn parent(module: &str) -> &str {
    module.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// The dependencies of each file or directory.
type Uses<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

/// Returns the shortest cycle through each node, formatted as `a → b → a`. Each cycle starts at its
/// alphabetically first member, so that duplicates can be removed.
fn cycles(used: &Uses<'_>) -> Vec<String> {
    let mut found = BTreeSet::new();
    for &start in used.keys() {
        // Search breadth-first from `start`.
        let mut predecessors = BTreeMap::new();
        let mut queue = VecDeque::from([start]);
        while let Some(module) = queue.pop_front() {
            for &other in &used[module] {
                if !predecessors.contains_key(other) {
                    predecessors.insert(other, module);
                    queue.push_back(other);
                }
            }
        }
        if predecessors.contains_key(start) {
            let mut cycle = vec![start];
            while cycle.len() == 1 || cycle.last() != Some(&start) {
                cycle.push(predecessors[cycle[cycle.len() - 1]]);
            }
            cycle.pop();
            cycle.reverse();
            let first = (0..cycle.len())
                .min_by_key(|index| cycle[*index])
                .unwrap_or(0);
            cycle.rotate_left(first);
            cycle.push(cycle[0]);
            found.insert(cycle.join(" → "));
        }
    }
    found.into_iter().collect()
}

/// The module or item that a path in the source refers to.
#[derive(Clone, Copy)]
enum Resolved<'a> {
    /// This module itself.
    Module(&'a str),
    /// An item that this module defines.
    ItemIn(&'a str),
}

impl<'a> Resolved<'a> {
    fn module(self) -> &'a str {
        match self {
            Resolved::Module(module) | Resolved::ItemIn(module) => module,
        }
    }
}

/// The files of a crate, by module path.
struct Imports {
    files: BTreeMap<String, File>,
}

impl Imports {
    /// Reads the crate in `directory`.
    fn of(directory: &str) -> Imports {
        let mut files = BTreeMap::new();
        read_modules(&source_dir(directory), "", &mut files);
        Imports { files }
    }

    /// Returns the cycles between files or, if there are none, between top-level directories.
    fn cycles(&self) -> Vec<String> {
        let files = self.files.keys().filter(|module| !module.is_empty());
        let used: Uses<'_> = files
            .map(|module| (module.as_str(), self.dependencies_of(module)))
            .collect();
        let found = cycles(&used);
        if !found.is_empty() {
            return found;
        }
        let mut directories = Uses::new();
        for (module, others) in used {
            let directory = top_level_module(module);
            let others = others
                .into_iter()
                .map(top_level_module)
                .filter(|other| *other != directory);
            directories.entry(directory).or_default().extend(others);
        }
        cycles(&directories)
    }

    /// Returns the files whose items `module` names, excluding its ancestors.
    fn dependencies_of(&self, module: &str) -> BTreeSet<&str> {
        let paths = self.files[module].paths.iter();
        let is_subsystem = |name: &String| SUBSYSTEMS.contains(&name.as_str());
        let paths = paths
            .filter(|path| !module.starts_with("simulator/") || !path.iter().any(is_subsystem));
        let files = paths.filter_map(|path| Some(self.resolve_path(module, path, 0)?.module()));
        files
            .filter(|file| {
                *file != module && !format!("{module}/").starts_with(&format!("{file}/"))
            })
            .filter(|file| !file.is_empty())
            .collect()
    }

    /// Resolves `path` as written in the module `from`. Returns `None` for another crate's item.
    /// `depth` counts the re-exports followed so far.
    fn resolve_path(&self, from: &str, path: &[String], depth: usize) -> Option<Resolved<'_>> {
        let first = path.first()?.as_str();
        let (mut at, rest) = match first {
            "crate" => ("", &path[1..]),
            "self" => (from, &path[1..]),
            "super" => (parent(from), &path[1..]),
            _ if self.files[from].children.contains(first) => (from, path),
            _ => return None,
        };
        for name in rest {
            match name.as_str() {
                "super" => at = parent(at),
                "self" | "*" => {}
                _ => match self.resolve_name(at, name, depth)? {
                    Resolved::Module(module) => at = module,
                    item => return Some(item),
                },
            }
        }
        Some(Resolved::Module(self.files.get_key_value(at)?.0.as_str()))
    }

    /// Resolves `name` in `module`, following re-exports.
    fn resolve_name(&self, module: &str, name: &str, depth: usize) -> Option<Resolved<'_>> {
        let (module, file) = self.files.get_key_value(module)?;
        if let Some((child, _)) = self.files.get_key_value(&join(module, name)) {
            return Some(Resolved::Module(child.as_str()));
        }
        let here = Some(Resolved::ItemIn(module.as_str()));
        // The depth limit ends the search if re-exports form a cycle.
        if file.items.contains(name) || depth > 8 {
            return here;
        }
        if let Some(path) = file.imported.get(name) {
            return self.resolve_path(module, path, depth + 1).or(here);
        }
        let sources = file.globs.iter().filter_map(|path| {
            match self.resolve_path(module, path, depth + 1)? {
                Resolved::Module(source) if source != module => {
                    self.resolve_name(source, name, depth + 1)
                }
                _ => None,
            }
        });
        sources
            .into_iter()
            .find(|found| self.defines(found.module(), name))
            .or(here)
    }

    /// Whether `name` is an item of `module`, or the name of the module itself.
    fn defines(&self, module: &str, name: &str) -> bool {
        self.files[module].items.contains(name) || module.ends_with(name)
    }
}

/// The declarations and imports of one file.
#[derive(Default)]
struct File {
    /// The submodules that the file declares.
    children: BTreeSet<String>,
    /// The items that the file defines.
    items: BTreeSet<String>,
    /// The paths that the file names, in `use` declarations and elsewhere.
    paths: Vec<Vec<String>>,
    /// The imported names, with their paths.
    imported: BTreeMap<String, Vec<String>>,
    /// The modules of glob imports.
    globs: Vec<Vec<String>>,
}

impl File {
    /// Extracts the declarations and imports from source text.
    fn parse(text: &str) -> File {
        let mut words = Vec::new();
        flatten(text.parse().expect("valid Rust"), &mut words);
        let tokens = without_tests(&Vec::from_iter(words.iter().map(String::as_str)));
        let mut file = File::default();
        let mut at = 0;
        while at < tokens.len() {
            let follows = |offset: usize| tokens.get(at + offset).copied().unwrap_or_default();
            match tokens[at] {
                "mod" if follows(2) == ";" => drop(file.children.insert(follows(1).to_string())),
                "struct" | "enum" | "union" | "trait" | "type" | "fn" | "const" | "static"
                | "macro_rules" | "mod" => {
                    let name = if matches!(follows(1), "!" | "fn" | "mut") {
                        follows(2)
                    } else {
                        follows(1)
                    };
                    file.items.insert(name.to_string());
                }
                _ => {}
            }
            let begins = at == 0 || tokens[at - 1] != "::";
            let import = tokens[at] == "use";
            if import || (begins && follows(1) == "::") {
                let mut leaves = Vec::new();
                at =
                    parse_use_tree(&tokens, at + usize::from(import), &[], &mut leaves).max(at + 1);
                for (name, path) in leaves {
                    if import && name == "*" {
                        file.globs.push(path.clone());
                    } else if import {
                        file.imported.insert(name, path.clone());
                    }
                    file.paths.push(path);
                }
            } else {
                at += 1;
            }
        }
        file
    }
}

/// Parses the path or `use` tree that starts at `tokens[at]`. Adds each name to `leaves`, with its
/// full path starting from `prefix`. Returns the index of the next token.
fn parse_use_tree(
    tokens: &[&str],
    mut at: usize,
    prefix: &[String],
    leaves: &mut Vec<(String, Vec<String>)>,
) -> usize {
    let mut path = prefix.to_vec();
    let word = |at: usize| tokens.get(at).copied().unwrap_or_default();
    loop {
        if word(at) == "{" {
            at += 1;
            while at < tokens.len() && word(at) != "}" {
                at = parse_use_tree(tokens, at, &path, leaves).max(at + 1);
                at += usize::from(word(at) == ",");
            }
            return at + 1;
        }
        if !word(at).starts_with(|letter: char| letter.is_alphanumeric() || "_*".contains(letter)) {
            break;
        }
        path.push(word(at).to_string());
        at += 1;
        if word(at) != "::" {
            break;
        }
        at += 1;
    }
    let mut name = path
        .iter()
        .rfind(|name| *name != "self")
        .cloned()
        .unwrap_or_default();
    if word(at) == "as" {
        name = word(at + 1).to_string();
        at += 2;
    }
    leaves.push((name, path));
    at
}

/// Removes each item that has `#[cfg(test)]`.
fn without_tests<'a>(tokens: &[&'a str]) -> Vec<&'a str> {
    const CFG_TEST: [&str; 7] = ["#", "[", "cfg", "(", "test", ")", "]"];
    let mut kept = Vec::new();
    let mut at = 0;
    while at < tokens.len() {
        if !tokens[at..].starts_with(&CFG_TEST) {
            kept.push(tokens[at]);
            at += 1;
            continue;
        }
        let mut depth = 0;
        for word in &tokens[at..] {
            at += 1;
            match *word {
                "{" => depth += 1,
                "}" => depth -= 1,
                _ => {}
            }
            if depth == 0 && matches!(*word, ";" | "}") {
                break;
            }
        }
    }
    kept
}

/// Appends the identifiers, delimiters and punctuation of `stream` to `words`. `::` is one word.
fn flatten(stream: TokenStream, words: &mut Vec<String>) {
    let mut follows_colon = false;
    for token in stream {
        let ends_path_separator = std::mem::take(&mut follows_colon);
        match token {
            TokenTree::Group(group) => {
                let [open, close] = match group.delimiter() {
                    Delimiter::Brace => ["{", "}"],
                    Delimiter::Bracket => ["[", "]"],
                    Delimiter::Parenthesis | Delimiter::None => ["(", ")"],
                };
                words.push(open.into());
                flatten(group.stream(), words);
                words.push(close.into());
            }
            TokenTree::Punct(mark) if mark.as_char() == ':' && ends_path_separator => {
                words.pop();
                words.push("::".into());
            }
            TokenTree::Punct(mark) => {
                follows_colon = mark.as_char() == ':' && mark.spacing() == Spacing::Joint;
                words.push(mark.to_string());
            }
            TokenTree::Ident(name) => words.push(name.to_string()),
            TokenTree::Literal(_) => {}
        }
    }
}
