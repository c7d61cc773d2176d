//! Adds source lines to the frames of a stack, from the files that the program ran.
//!
//! A host in an image has only that image, the scenario's files and its own changes. For any other
//! host, a program's output could name any real file, so only those below the working directory and
//! the scenario's are read. A compiler may have recorded only the end of a path, which is then
//! searched in those directories. A frame whose file is uncertain gets no lines.

use std::cell::LazyCell;
use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use zabsim_simulator::spec::limits::CHANGES_SUFFIX;
use zabsim_simulator::spec::secrets::Mask;
use zabsim_simulator::{HostFile, HostView, ProgramSpec, Redaction, SourceLines};
use zabsim_store::read_bounded;
use zabsim_types::redaction::Redactor;
use zabsim_types::run::RunReport;
use zabsim_types::stack::{Frame, Origin, Stack};

/// The maximum number of frames of one stack that get source lines.
const FRAMES_MAX: usize = 8;

/// The maximum size of a source file.
const BYTES_MAX: u64 = 4 << 20;

/// The maximum number of directory entries that a search reads.
const ENTRIES_MAX: usize = 50_000;

/// The extensions of source files that a compiler reads, and of those that a program reads itself.
const COMPILED: &str = "go java kt scala rs c cc cpp cxx h hpp";
const INTERPRETED: &str = "py js mjs cjs ts";

/// The path at which a host without an image sees its own directory.
const HOST_DIRECTORY: &str = "/host";

/// The directories that have no sources of the application, apart from hidden ones.
const SKIPPED: [&str; 3] = ["target", "node_modules", "__pycache__"];

/// The places that can have the source files of one host.
pub(super) struct Sources<'a> {
    /// `None` if the host is not a program's.
    pub(super) view: Option<HostView>,
    /// The directory with the files that the host has written, or `None` if they are not saved.
    pub(super) saved: Option<PathBuf>,
    pub(super) scenario_dir: Option<&'a Path>,
}

impl Sources<'_> {
    /// Adds the masked source lines of the innermost frames outside the runtime.
    pub(super) fn add_to(&self, stacks: &mut [Stack], redaction: &Redaction) {
        self.visit(stacks, |frame, text| {
            // The mask also has the declared values that are too short for the redactor.
            frame.set_source(&redaction.redactor.source(&redaction.mask().apply(&text)));
        });
    }

    /// Calls `visit` for each of those frames, with the text of its file.
    pub(super) fn visit(&self, stacks: &mut [Stack], mut visit: impl FnMut(&mut Frame, String)) {
        let has_image = self.view.as_ref().is_some_and(HostView::has_image);
        let roots = self.scenario_dir.into_iter().chain([Path::new(".")]);
        let roots = roots.filter_map(|root| root.canonicalize().ok().filter(|_| !has_image));
        let roots = Vec::from_iter(roots);
        let files = LazyCell::new(|| source_files(&roots));
        for stack in stacks {
            let own = (stack.frames.iter()).position(|frame| frame.origin == Origin::Application);
            let frames = (stack.frames.iter_mut()).skip(own.unwrap_or(0).saturating_sub(1));
            let known = frames.filter(|frame| frame.origin != Origin::Runtime && frame.line > 0);
            for frame in known.take(FRAMES_MAX) {
                let path = Path::new(&frame.file);
                let is_compiled = has_extension(path, COMPILED);
                let text = if !is_compiled && !has_extension(path, INTERPRETED) {
                    None
                } else if path.is_absolute() {
                    self.named(path, has_image, &roots)
                } else if is_compiled && frame.origin == Origin::Application {
                    search(frame, &files)
                } else {
                    None
                };
                if let Some(text) = text.filter(|text| fits(text, frame)) {
                    visit(frame, text);
                }
            }
        }
    }

    /// Returns the text of the file that the host had at the absolute `path`.
    fn named(&self, path: &Path, has_image: bool, roots: &[PathBuf]) -> Option<String> {
        let own = path
            .strip_prefix(HOST_DIRECTORY)
            .ok()
            .filter(|_| !has_image);
        let written = self.saved.as_ref().and_then(|saved| match own {
            Some(own) => Some(saved.join(own)),
            None if has_image => Some(saved.join("root").join(path.strip_prefix("/").ok()?)),
            None => private_copy(saved, path),
        });
        let stays_inside = path.components().all(|part| part != Component::ParentDir);
        if let Some(written) = written.filter(|file| stays_inside && file.is_file()) {
            return read(&written);
        }
        if has_image || own.is_some() {
            return match self.view.as_ref()?.file(own.unwrap_or(path))? {
                HostFile::Inline(text) => Some(text),
                HostFile::Real(file) => read(&file),
            };
        }
        let real = path.canonicalize().ok()?;
        roots
            .iter()
            .any(|root| real.starts_with(root))
            .then(|| read(&real))?
    }
}

/// Returns the saved copy of the real file at `path`, if the host with the directory `saved` has
/// changed that file.
fn private_copy(saved: &Path, path: &Path) -> Option<PathBuf> {
    let mut changes = saved.as_os_str().to_owned();
    changes.push(CHANGES_SUFFIX);
    path.ancestors().find_map(|tree| {
        let name = match tree.parent() {
            Some(_) => tree.to_str()?.replace('%', "%%").replace('/', "%"),
            None => "root".into(),
        };
        let copy = Path::new(&changes).join(name);
        Some(copy.join(path.strip_prefix(tree).ok()?)).filter(|copy| copy.is_file())
    })
}

/// Returns the texts of the source files in the stacks of a run's failure. `named` is the path of its
/// scenario.
pub(super) fn of_failure(report: &RunReport, programs: &[ProgramSpec], named: &str) -> Vec<String> {
    let behaviors = report
        .behavior
        .iter()
        .chain(report.other_behaviors.values());
    let mut texts = Vec::new();
    for site in behaviors.filter_map(|behavior| behavior.site.as_ref()) {
        let sources = Sources {
            view: HostView::of(programs, &site.host, false),
            saved: None,
            scenario_dir: Path::new(named).parent(),
        };
        sources.visit(&mut site.stacks().to_vec(), |_, text| texts.push(text));
    }
    texts.dedup();
    texts
}

/// Returns a reader of the source lines that identify the bugs of `programs`. `named` is the path of
/// their scenario. It searches the files once for each frame.
pub(super) fn lines(programs: &[ProgramSpec], named: &str, secrets: Mask) -> SourceLines {
    let (programs, named) = (programs.to_vec(), PathBuf::from(named));
    let read = move |host: &str, frame: &Frame| {
        let sources = Sources {
            view: HostView::of(&programs, host, false),
            saved: None,
            scenario_dir: named.parent(),
        };
        let (frames, mut line) = (vec![frame.clone()], None);
        sources.visit(
            &mut [Stack {
                error: None,
                frames,
            }],
            |frame, text| {
                let text = secrets.apply(&text);
                let masked = Redactor::default().source(&text);
                line = masked
                    .lines()
                    .nth(frame.line as usize - 1)
                    .map(String::from);
            },
        );
        line
    };
    let known = Mutex::new(BTreeMap::new());
    Arc::new(move |host, frame| {
        let mut known = known.lock().unwrap_or_else(PoisonError::into_inner);
        let line = known.entry((host.to_owned(), frame.clone()));
        line.or_insert_with(|| read(host, frame)).clone()
    })
}

fn has_extension(path: &Path, extensions: &str) -> bool {
    let extension = path.extension().and_then(|extension| extension.to_str());
    extensions.split(' ').any(|known| Some(known) == extension)
}

fn read(path: &Path) -> Option<String> {
    (path.is_file()).then(|| read_bounded(path, BYTES_MAX, "source file").ok())?
}

/// Whether `text` has the line and the function of `frame`.
fn fits(text: &str, frame: &Frame) -> bool {
    let name = frame.name();
    let function = name
        .rsplit(['.', ':', '$'])
        .next()
        .filter(|name| !name.starts_with('<'));
    text.lines().count() >= frame.line as usize && text.contains(function.unwrap_or_default())
}

/// Returns the text of the one among `files` from which `frame` was compiled, if there is one.
fn search(frame: &Frame, files: &[PathBuf]) -> Option<String> {
    let wanted = Path::new(frame.file.trim_start_matches("./"));
    let named = files
        .iter()
        .filter(|file| file.file_name() == wanted.file_name());
    let mut found = named.filter_map(|file| {
        let text = read(file).filter(|text| fits(text, frame))?;
        let is_own = match has_extension(file, "java kt scala") {
            true => is_in_package(&text, &frame.function),
            false => file.ends_with(wanted) || go_import_path(file).as_deref() == Some(wanted),
        };
        is_own.then_some(text)
    });
    found.next().filter(|_| found.next().is_none())
}

/// Whether a source file of the JVM declares the package of `function`.
fn is_in_package(text: &str, function: &str) -> bool {
    let declared = text
        .lines()
        .find_map(|line| line.trim().strip_prefix("package "));
    let declared = declared.and_then(|rest| rest.split([';', ' ']).next());
    let class = function.rsplit('/').next().unwrap_or(function);
    declared == class.rsplitn(3, '.').nth(2)
}

/// Returns the path that `go build -trimpath` records for `file`.
fn go_import_path(file: &Path) -> Option<PathBuf> {
    file.ancestors().find_map(|directory| {
        let manifest = read(&directory.join("go.mod"))?;
        let module = manifest
            .lines()
            .find_map(|line| line.strip_prefix("module "))?;
        Some(Path::new(module.trim()).join(file.strip_prefix(directory).ok()?))
    })
}

/// Lists the source files of compiled languages below `roots`, without following links.
fn source_files(roots: &[PathBuf]) -> Vec<PathBuf> {
    let mut pending = VecDeque::from(roots.to_vec());
    let (mut files, mut entries) = (Vec::new(), 0);
    while let Some(directory) = pending.pop_front() {
        for entry in fs::read_dir(directory)
            .into_iter()
            .flatten()
            .flatten()
            .take(ENTRIES_MAX - entries)
        {
            let (name, path) = (
                entry.file_name().to_string_lossy().into_owned(),
                entry.path(),
            );
            entries += 1;
            match entry.file_type() {
                _ if name.starts_with('.') || SKIPPED.contains(&&*name) => {}
                Ok(kind) if kind.is_dir() => pending.push_back(path),
                Ok(kind) if kind.is_file() && has_extension(&path, COMPILED) => files.push(path),
                _ => {}
            }
        }
    }
    files.sort();
    files.dedup();
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_found_by_the_end_of_its_path_unless_that_is_ambiguous() {
        let dir = tempfile::tempdir().unwrap();
        for (path, text) in [
            ("go.mod", "module example.org/x"),
            ("other/main.py", "# other\nlead"),
            ("a/main.go", "// a\nlead"),
            ("b/main.go", "// b\nlead"),
            ("src/shop/Job.java", "// shop\npackage shop;\nlead"),
            ("src/Job.java", "// top\nlead"),
            ("key.pem", "// key\nlead"),
        ] {
            let path = dir.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let key = dir.path().join("key.pem").display().to_string();
        let outside = tempfile::Builder::new().suffix(".py").tempfile().unwrap();
        fs::write(&outside, "# outside\nlead").unwrap();
        let outside = outside.path().display().to_string();
        for (function, file, expected) in [
            ("main.lead", "example.org/x/b/main.go", Some("// b")),
            ("main.lead", "c/main.go", None),
            ("main.lead", "example.org/y/b/main.go", None),
            ("main.lead", "/build/b/main.go", None),
            ("lead", "/app/main.py", None),
            ("lead", "main.py", None),
            ("bank.Job.lead", "Job.java", None),
            ("Job.lead", "Job.java", Some("// top")),
            ("main.follow", "a/main.go", None),
            ("shop.Job.lead", "Job.java", Some("// shop")),
            ("lead", &key, None),
            ("lead", &outside, None),
        ] {
            let frame = Frame {
                function: function.into(),
                file: file.into(),
                line: 2,
                ..Frame::default()
            };
            let mut stacks = [Stack {
                error: None,
                frames: vec![frame],
            }];
            let sources = Sources {
                view: None,
                saved: Some(dir.path().join("hosts/app")),
                scenario_dir: Some(dir.path()),
            };
            sources.add_to(&mut stacks, &Redaction::default());
            let first = stacks[0].frames[0].source.first();
            assert_eq!(first.map(|(_, line)| &**line), expected, "{file}");
        }
    }
}
