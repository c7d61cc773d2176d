//! Adds source lines to the frames of a stack.
//!
//! A program's output names the files, so only those below the working directory and the scenario's
//! are read. The JVM names only a file, Go may trim its paths, and a container has its own. Such a
//! file is searched.

use std::cell::LazyCell;
use std::collections::VecDeque;
use std::fs;
use std::path::{Path, PathBuf};
use zabsim_format::internal::library::read_bounded;
use zabsim_simulator::internal::spec::secrets::Mask;
use zabsim_types::internal::stack::{Frame, Origin, Stack};

/// The maximum number of frames of one stack that get source lines.
const FRAMES_MAX: usize = 8;

/// The maximum size of a source file.
const BYTES_MAX: u64 = 4 << 20;

/// The maximum number of directory entries that a search reads.
const ENTRIES_MAX: usize = 50_000;

/// The extensions of source files.
const EXTENSIONS: &str = "py go java kt scala js mjs cjs ts rs c cc cpp cxx h hpp";

/// The directories that have no sources of the application, apart from hidden ones.
const SKIPPED: [&str; 3] = ["target", "node_modules", "__pycache__"];

/// Adds the source lines of the innermost frames outside the runtime, with `secrets` masked.
pub(super) fn add(stacks: &mut [Stack], scenario_dir: Option<&Path>, secrets: &Mask) {
    let roots = scenario_dir.into_iter().chain([Path::new(".")]);
    let roots = Vec::from_iter(roots.filter_map(|root| root.canonicalize().ok()));
    let files = LazyCell::new(|| source_files(&roots));
    for stack in stacks {
        let own = stack
            .frames
            .iter()
            .position(|frame| frame.origin == Origin::Application);
        let frames = stack
            .frames
            .iter_mut()
            .skip(own.unwrap_or(0).saturating_sub(1));
        let known = frames.filter(|frame| frame.origin != Origin::Runtime && frame.line > 0);
        for frame in known.take(FRAMES_MAX) {
            let searched =
                || closest(frame, &files).filter(|_| frame.origin == Origin::Application);
            let named = Path::new(&frame.file).canonicalize().ok();
            let named = named.filter(|path| roots.iter().any(|root| path.starts_with(root)));
            let text = named
                .and_then(|path| read(&path, frame))
                .or_else(|| read(searched()?, frame));
            frame.set_source(&text.unwrap_or_default(), |line| {
                secrets.apply(line).into_owned()
            });
        }
    }
}

fn is_source(path: &Path) -> bool {
    let extension = path.extension().and_then(|extension| extension.to_str());
    EXTENSIONS.split(' ').any(|known| Some(known) == extension)
}

/// Returns the text of a source file, if it can be that of `frame`.
fn read(path: &Path, frame: &Frame) -> Option<String> {
    (is_source(path) && path.is_file()).then_some(())?;
    let text = read_bounded(path, BYTES_MAX, "source file").ok()?;
    let name = frame.name();
    let function = name
        .rsplit(['.', ':', '$'])
        .next()
        .filter(|name| !name.starts_with('<'));
    (text.lines().count() >= frame.line as usize && text.contains(function.unwrap_or_default()))
        .then_some(text)
}

/// Returns the one file whose path shares the longest end with that of `frame`, if there is one.
fn closest<'a>(frame: &Frame, files: &'a [PathBuf]) -> Option<&'a Path> {
    // The JVM's packages are directories.
    let mut package = Vec::from_iter(frame.function.split('.'));
    package.truncate(package.len().saturating_sub(2) * usize::from(!frame.file.contains('/')));
    let wanted = PathBuf::from_iter(package).join(&frame.file);
    let shared = |file: &Path| {
        let pairs = file.iter().rev().zip(wanted.iter().rev());
        pairs.take_while(|(one, other)| one == other).count()
    };
    let longest = files
        .iter()
        .map(|file| shared(file))
        .max()
        .filter(|parts| *parts > 0)?;
    let mut best = files
        .iter()
        .filter(|file| shared(file) == longest && read(file, frame).is_some());
    best.next()
        .filter(|_| best.next().is_none())
        .map(PathBuf::as_path)
}

/// Lists the source files below `roots`, without following links.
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
                Ok(kind) if kind.is_file() && is_source(&path) => files.push(path),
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
            ("a/main.go", "// a\nlead"),
            ("b/main.go", "// b\nlead"),
            ("src/shop/Job.java", "// shop\nlead"),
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
            add(&mut stacks, Some(dir.path()), &Mask::default());
            let first = stacks[0].frames[0].source.first();
            assert_eq!(first.map(|(_, line)| &**line), expected, "{file}");
        }
    }
}
