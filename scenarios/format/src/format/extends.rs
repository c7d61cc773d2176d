//! Reads `extends`, which starts a scenario from other scenarios or from Compose files.
//!
//! Tables merge key by key, programs merge by name, and `[[accept]]` entries add up. Any other value
//! replaces the earlier one. `upgrade` names the manifests that follow those in `extends`.

use super::reader::{Base, FormatError, Source, Table, Value};
use super::{BYTES_MAX, compose};
use std::path::{Path, PathBuf};
use toml::Spanned;
use toml::de::{DeTable, DeValue};
use zabsim_compose::RunningServers;
use zabsim_store::read_bounded;
use zabsim_types::error;

/// The maximum number of files that a scenario extends, directly or not.
const FILES_MAX: usize = 16;

/// The keys whose tables are alternatives, and so are replaced as a whole.
const WHOLE_TABLES: [&str; 3] = ["ready", "poll", "history"];

/// Reads the files that `document` extends, in the order in which they apply.
pub(super) fn load(
    source: &Source<'_>,
    document: &DeTable<'_>,
    servers: &RunningServers,
) -> Result<Vec<Base>, FormatError> {
    let mut bases = Vec::new();
    add_bases(source, document, servers, &mut 0, &mut bases)?;
    let mut end = source.text.len();
    for base in &mut bases {
        base.offset = end + 1;
        base.text.insert_str(0, &" ".repeat(base.offset));
        end = base.text.len();
    }
    Ok(bases)
}

fn add_bases(
    source: &Source<'_>,
    document: &DeTable<'_>,
    servers: &RunningServers,
    count: &mut usize,
    bases: &mut Vec<Base>,
) -> Result<(), FormatError> {
    let top = Table::new(source, document, 0..0, "the scenario");
    let directory = Path::new(source.file).parent().unwrap_or(Path::new(""));
    let read_paths = |key| match top.get(key) {
        None => Ok(Vec::new()),
        Some(value) => value.one_or_more(|it| {
            let path = it.str()?;
            // The scenario of a test function is a generated file, so it needs another origin.
            Ok((path.strip_prefix("{here}/")).map_or_else(|| directory.join(path), PathBuf::from))
        }),
    };
    let (paths, mut next) = (read_paths("extends")?, read_paths("upgrade")?);
    if let Some(value) = top.get("upgrade")
        && !paths.iter().any(|it| compose::is_deployment(it))
    {
        return Err(value.error(
            error!("`upgrade` needs Kubernetes manifests in `extends`")
                .hint("for a program, put `upgrade` into its [[program]]"),
        ));
    }
    let namespace = top.optional("namespace", Value::string)?;
    if let Some(value) = top.get("namespace")
        && !paths.iter().any(|path| compose::is_deployment(path))
    {
        return Err(value.error(
            error!("`namespace` needs Kubernetes manifests in `extends`")
                .hint("put it into the file that names them"),
        ));
    }
    let Some(value) = top.get("extends") else {
        return Ok(());
    };
    *count += paths.len();
    if *count > FILES_MAX {
        return Err(value.error(
            error!("`extends` leads to more than {FILES_MAX} files")
                .hint("check that no file extends itself"),
        ));
    }
    // Consecutive Compose files form one project, as with `docker compose -f A -f B`.
    for group in paths.chunk_by(|a, b| compose::is_deployment(a) && compose::is_deployment(b)) {
        if compose::is_deployment(&group[0]) {
            let next = std::mem::take(&mut next);
            bases.push(compose::translate(
                [group, &next],
                namespace.as_deref(),
                servers,
                bases.len(),
            )?);
            continue;
        }
        let file = group[0].display().to_string();
        let text = read_bounded(&group[0], BYTES_MAX, "scenario").map_err(|reason| {
            value.error(error!("{file}: {reason}").hint(
                "`extends` is relative to its own file, unless it starts with {here}/".to_string(),
            ))
        })?;
        let source = Source::new(&file, &text);
        add_bases(&source, &source.parse(&text)?, servers, count, bases)?;
        bases.push(Base {
            file,
            text,
            offset: 0,
            origins: Vec::new(),
            warnings: Vec::new(),
        });
    }
    Ok(())
}

/// Returns the bases of `source` with its `own` keys on top.
pub(super) fn merge<'a>(source: &Source<'a>, own: DeTable<'a>) -> Result<DeTable<'a>, FormatError> {
    let mut merged = DeTable::new();
    for base in source.bases {
        merge_tables(&mut merged, source.parse(&base.text)?, "");
    }
    merge_tables(&mut merged, own, "");
    Ok(merged)
}

/// Adds `changes` to `table`, which is the value of `parent`.
fn merge_tables<'a>(table: &mut DeTable<'a>, changes: DeTable<'a>, parent: &str) {
    // The scenario's own faults must not replace the rollouts of its upgrade.
    let has_upgrade = parent.is_empty() && changes.contains_key("upgrade");
    for (key, value) in changes {
        let (name, span) = (&**key.get_ref(), value.span());
        let is_whole = parent == "files" || WHOLE_TABLES.contains(&name);
        match (
            table.get_mut(name).map(Spanned::get_mut),
            value.into_inner(),
        ) {
            (Some(DeValue::Table(old)), DeValue::Table(new)) if !is_whole => {
                merge_tables(old, new, name)
            }
            (Some(DeValue::Array(old)), DeValue::Array(new))
                if name == "accept" || name == "fault" && has_upgrade =>
            {
                new.into_iter().for_each(|it| old.push(it))
            }
            (Some(DeValue::Array(old)), DeValue::Array(new)) if name == "program" => {
                let name_of = |it: &Spanned<DeValue<'_>>| {
                    Some(it.get_ref().get("name")?.get_ref().as_str()?.to_string())
                };
                for program in new {
                    let same = old.iter_mut().find(|it| name_of(it) == name_of(&program));
                    match (same.map(Spanned::get_mut), program.get_ref()) {
                        (Some(DeValue::Table(old)), DeValue::Table(new)) => {
                            merge_tables(old, new.clone(), name)
                        }
                        _ => old.push(program),
                    }
                }
            }
            (_, value) => _ = table.insert(key, Spanned::new(span, value)),
        }
    }
}
