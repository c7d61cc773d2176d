//! Points the paths in a saved run's scenario at the current checkout.

use crate::spec::programs::ProgramSpec;
use std::env;
use std::path::Path;
use zabsim_engine::spec::{FileSource, Layers, Plan, Relocation, ServerProgram};

/// The strings of a scenario that can contain paths.
#[derive(Default)]
struct Strings<'a> {
    /// The paths and lists of paths that zabsim itself opens.
    opened: Vec<&'a mut String>,
    /// The references to images.
    images: Vec<&'a mut String>,
    /// The paths of the files that are placed in images.
    bound: Vec<&'a mut String>,
    /// The texts that only programs interpret.
    passed: Vec<&'a mut String>,
}

impl<'a> Strings<'a> {
    fn of(plan: &'a mut Plan, programs: &'a mut [ProgramSpec]) -> Self {
        let mut strings = Strings::default();
        for program in programs {
            if !program.host.layers.has_image() {
                strings.add_command(&mut program.run);
                strings.add_command(&mut program.host.setup);
                strings.add_environment(&mut program.environment);
            }
            strings.add_files(&mut program.host.files, program.host.layers.has_image());
            strings.add_layers(&mut program.host.layers);
        }
        if let Some(servers) = &mut plan.ensemble.real_servers {
            if !servers.layers.has_image() {
                strings.add_environment(&mut servers.environment);
                match &mut servers.program {
                    ServerProgram::ZooKeeper(release) => strings.opened.push(release),
                    ServerProgram::Command(argv) => strings.add_command(argv),
                }
            }
            strings.add_layers(&mut servers.layers);
        }
        strings
    }

    /// The commands and variables of an image refer to its own files, so they never change.
    fn add_layers(&mut self, layers: &'a mut Layers) {
        let has_image = layers.has_image();
        for layer in layers.iter_mut() {
            self.opened.extend(&mut layer.zookeeper);
            self.images.extend(&mut layer.image);
            self.add_files(&mut layer.files, has_image);
            if !has_image {
                self.add_command(layer.run.as_deref_mut().unwrap_or_default());
                self.add_environment(&mut layer.environment);
            }
        }
    }

    fn add_files(&mut self, files: &'a mut [(String, FileSource)], has_image: bool) {
        for (_, source) in files {
            let strings = match source.path() {
                None => &mut self.passed,
                Some(_) if has_image => &mut self.bound,
                Some(_) => &mut self.opened,
            };
            strings.push(source.value_mut());
        }
    }

    fn add_command(&mut self, argv: &'a mut [String]) {
        let mut words = argv.iter_mut();
        self.opened.extend(words.next());
        self.passed.extend(words);
    }

    fn add_environment(&mut self, variables: &'a mut [(String, String)]) {
        for (name, value) in variables {
            match name.as_str() {
                "PATH" => self.opened.push(value),
                _ => self.passed.push(value),
            }
        }
    }
}

/// Prepares a saved scenario for a replay, in which programs see the saved run's paths.
pub fn prepare_replay(relocation: &Relocation, plan: &mut Plan, programs: &mut [ProgramSpec]) {
    plan.relocation = relocation.clone();
    for list in anchor_images(relocation, Strings::of(plan, programs)).opened {
        *list =
            relocation.current_list(&list.replace("{here}", &relocation.here().to_string_lossy()));
    }
}

/// Prepares a saved scenario for new runs, in which programs see the current paths.
pub fn prepare_new_runs(relocation: &Relocation, plan: &mut Plan, programs: &mut [ProgramSpec]) {
    let Strings { opened, passed, .. } = anchor_images(relocation, Strings::of(plan, programs));
    for list in opened {
        *list = relocation.current_list(&expand_here(relocation, list));
    }
    for text in passed {
        *text = current_text(relocation, &expand_here(relocation, text));
    }
}

/// Makes the relative paths of images and their files start in the saved run's directory, as
/// the paths of a Compose file start in that file's. Adds them to the opened paths.
fn anchor_images<'a>(relocation: &Relocation, mut strings: Strings<'a>) -> Strings<'a> {
    let is_elsewhere =
        relocation.current_path(relocation.here()) != env::current_dir().unwrap_or_default();
    let anchored = |path: &str| match is_elsewhere && !path.starts_with("{here}") {
        true => relocation.here().join(path).display().to_string(),
        false => path.to_string(),
    };
    for reference in &mut strings.images {
        if let Some((path, tag)) = zabsim_images::parse_path(reference).filter(|_| is_elsewhere) {
            **reference = anchored(path) + &tag.map_or(String::new(), |tag| format!(":{tag}"));
        }
    }
    strings
        .bound
        .iter_mut()
        .for_each(|path| **path = anchored(path));
    strings.opened.append(&mut strings.images);
    strings.opened.append(&mut strings.bound);
    strings
}

/// Returns this machine's path for a file that the saved scenario reads, like those in images.
pub fn current_source(relocation: &Relocation, path: &str) -> String {
    let mut path = path.to_string();
    anchor_images(
        relocation,
        Strings {
            bound: vec![&mut path],
            ..Strings::default()
        },
    );
    relocation
        .current_path(expand_here(relocation, &path))
        .display()
        .to_string()
}

/// Expands `{here}` if the checkout is not the working directory.
fn expand_here(relocation: &Relocation, text: &str) -> String {
    let here = relocation.current_path(relocation.here());
    match here == env::current_dir().unwrap_or_default() {
        true => text.into(),
        false => text.replace("{here}", &here.to_string_lossy()),
    }
}

/// Translates the paths in an argument or script. A word that names nothing in either checkout
/// is kept, because it may be the path of a znode.
fn current_text(relocation: &Relocation, text: &str) -> String {
    let is_separator = |c: char| c.is_whitespace() || ":;,='\"()<>|&@*{$".contains(c);
    let mut text = text.to_string();
    for old in relocation.moves.iter().filter_map(|(old, _)| old.to_str()) {
        let starts = Vec::from_iter(text.rmatch_indices(old).map(|(start, _)| start));
        for start in starts {
            let (before, rest) = (&text[..start], &text[start + old.len()..]);
            let prefix = before.rsplit(is_separator).next().unwrap_or_default();
            let end = start + old.len() + rest.find(is_separator).unwrap_or(rest.len());
            let saved = Path::new(&text[start..end]);
            let current = relocation.current_path(saved);
            let is_whole = !prefix.trim_end_matches('/').contains(['/', '}']);
            if is_whole && (saved.exists() || current.exists()) {
                text.replace_range(start..end, &current.to_string_lossy());
            }
        }
    }
    text
}
