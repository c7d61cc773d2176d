//! Reads and writes the keys that `[[program]]` and `[server]` share with their `copy.N` and
//! `upgrade` tables: the image, the command, and their settings.

use super::quoted;
use super::reader::{FormatError, Table, Value};
use super::texts::{inline, nonempty_list, write_list};
use zabsim_simulator::spec::{ContainerSettings, FileSource, Layers, ProcessSettings};
use zabsim_types::error;

/// Reads the settings of `copies` copies. Only servers can have `zookeeper`.
pub(super) fn read(table: &Table<'_>, copies: u32, is_server: bool) -> Result<Layers, FormatError> {
    let nested = |value: Value<'_>, what| {
        let table = value.table(what)?;
        let settings = read_settings(&table, is_server)?;
        table.finish().and(Ok(settings))
    };
    let mut layers = Layers {
        common: read_settings(table, is_server)?,
        upgrade: table
            .get("upgrade")
            .map(|it| nested(it, "`upgrade`"))
            .transpose()?,
        ..Layers::default()
    };
    for (key, value) in table
        .get("copy")
        .map_or(Ok(Vec::new()), |it| it.entries())?
    {
        let number = key.parse().ok().filter(|it| (1..=copies).contains(it));
        let unknown = || {
            value.error(format!(
                "unknown copy {}; allowed: 1 to {copies}",
                quoted(key)
            ))
        };
        layers
            .copies
            .insert(number.ok_or_else(unknown)?, nested(value, "`copy`")?);
    }
    Ok(layers)
}

pub(super) fn read_settings(
    table: &Table<'_>,
    is_server: bool,
) -> Result<ProcessSettings, FormatError> {
    let text = |key, hint: &str| match table.get(key) {
        Some(value) if value.str()?.is_empty() => {
            Err(value.error(error!("`{key}` is empty").hint(hint)))
        }
        value => value.as_ref().map(Value::string).transpose(),
    };
    let strings = |key| {
        table
            .get(key)
            .map(|it| it.list()?.iter().map(Value::string).collect())
            .transpose()
    };
    let files = table
        .get("files")
        .map_or(Ok(Vec::new()), |it| it.entries())?;
    let files = files
        .iter()
        .map(|(path, source)| Ok((path.to_string(), read_file(source)?)));
    let settings = ProcessSettings {
        image: text("image", "specify an image's name, archive or directory")?,
        zookeeper: match is_server {
            true => text(
                "zookeeper",
                "specify a release's directory or version, or a class path",
            )?,
            false => None,
        },
        entrypoint: strings("entrypoint")?,
        run: table.optional("run", read_run)?,
        environment: read_environment(table)?,
        files: files.collect::<Result<_, FormatError>>()?,
        volumes: strings("volumes")?.unwrap_or_default(),
        user: match table.get("user") {
            Some(id) if !id.is_str() => Some(id.int::<u32>(0, 65_534)?.to_string()),
            _ => text("user", "remove it")?,
        },
        working_directory: text("working_directory", "remove it")?,
        stop_signal: text("stop_signal", "remove it")?,
        hostname: text("hostname", "remove it")?,
        container: table.optional("container", read_container)?,
        pod: table
            .get("pod")
            .as_ref()
            .map(|it| super::pod::read(it, |init| read_settings(init, false)))
            .transpose()?,
    };
    match table.get("run").filter(|_| settings.zookeeper.is_some()) {
        Some(run) => Err(run.error("`zookeeper` and `run` cannot be used together")),
        None => Ok(settings),
    }
}

fn read_container(value: &Value<'_>) -> Result<ContainerSettings, FormatError> {
    let table = value.table("`container`")?;
    let number = |key, max| table.optional(key, |value| value.int(1, max));
    let container = ContainerSettings {
        read_only: table.list("read_only", Value::string)?,
        init: table.get("init").map_or(Ok(false), |it| it.bool())?,
        memory_mib: number("memory_mib", 1 << 20)?,
        millicpus: number("millicpus", 1_000_000)?,
        unset: table.list("unset", Value::string)?,
        groups: table.list("groups", Value::string)?,
        volume_group: table.optional("volume_group", |value| value.int(0, u32::MAX.into()))?,
    };
    table.finish().and(Ok(container))
}

fn write_container(container: &ContainerSettings) -> String {
    inline([
        ("read_only", nonempty_list(&container.read_only)),
        ("init", container.init.then(|| "true".into())),
        ("memory_mib", container.memory_mib.map(|it| it.to_string())),
        ("millicpus", container.millicpus.map(|it| it.to_string())),
        ("unset", nonempty_list(&container.unset)),
        ("groups", nonempty_list(&container.groups)),
        (
            "volume_group",
            container.volume_group.map(|group| group.to_string()),
        ),
    ])
}

pub(super) fn write(layers: &Layers) -> String {
    let copies = layers
        .copies
        .iter()
        .map(|(number, it)| (format!("copy.{number}"), it));
    let mut out = write_settings(&layers.common);
    for (key, settings) in copies.chain(layers.upgrade.iter().map(|it| ("upgrade".into(), it))) {
        match write_settings(settings).as_str() {
            "" => out += &format!("{key} = {{}}\n"),
            text => out.extend(text.lines().map(|line| format!("{key}.{line}\n"))),
        }
    }
    out
}

pub(super) fn write_settings(settings: &ProcessSettings) -> String {
    let text = |value: &Option<String>| value.as_deref().map(quoted);
    let keys = [
        ("image", text(&settings.image)),
        ("zookeeper", text(&settings.zookeeper)),
        ("entrypoint", settings.entrypoint.as_deref().map(write_list)),
        ("run", settings.run.as_deref().map(write_list)),
        ("volumes", nonempty_list(&settings.volumes)),
        ("user", text(&settings.user)),
        ("working_directory", text(&settings.working_directory)),
        ("stop_signal", text(&settings.stop_signal)),
        ("hostname", text(&settings.hostname)),
        (
            "container",
            settings.container.as_ref().map(write_container),
        ),
        (
            "pod",
            settings
                .pod
                .as_ref()
                .map(|it| super::pod::write(it, write_settings)),
        ),
    ];
    let lines = keys
        .into_iter()
        .filter_map(|(key, value)| Some(format!("{key} = {}\n", value?)));
    String::from_iter(lines)
        + &write_environment(&settings.environment)
        + &write_files(&settings.files)
}

pub(super) fn write_files(files: &[(String, FileSource)]) -> String {
    let line =
        |(path, source): &(String, _)| format!("files.{} = {}\n", quoted(path), write_file(source));
    files.iter().map(line).collect()
}

/// Reads an entry of `files`: the file's text, or a table with the path of a `template` or a
/// `copy`.
fn read_file(value: &Value<'_>) -> Result<FileSource, FormatError> {
    if value.is_str() {
        return value.string().map(FileSource::Text);
    }
    let table = value.table("an entry of `files`")?;
    let keys = (table.get("template"), table.get("copy"));
    table.finish()?;
    match keys {
        (Some(path), None) => path.string().map(FileSource::Template),
        (None, Some(path)) => path.string().map(FileSource::Copy),
        _ => Err(value.error("a file needs either `template` or `copy`")),
    }
}

fn write_file(source: &FileSource) -> String {
    match source {
        FileSource::Text(text) => quoted(text),
        FileSource::Template(path) => format!("{{ template = {} }}", quoted(path)),
        FileSource::Copy(path) => format!("{{ copy = {} }}", quoted(path)),
        other => unreachable!("{other:?} has no scenario syntax"),
    }
}

/// Reads the variables in the table's `environment` key, as pairs of name and value.
fn read_environment(table: &Table<'_>) -> Result<Vec<(String, String)>, FormatError> {
    let Some(variables) = table.get("environment") else {
        return Ok(Vec::new());
    };
    let variables = variables.entries()?;
    let read = |(name, value): &(_, Value<'_>)| -> Result<_, FormatError> {
        let name: &&str = name;
        if name.starts_with('=') {
            return Err(value.error(format!("invalid variable name {}", quoted(name))));
        }
        Ok((name.to_string(), value.str()?.to_string()))
    };
    variables.iter().map(read).collect()
}

/// Reads `run`: the executable, followed by its arguments.
pub(super) fn read_run(value: &Value<'_>) -> Result<Vec<String>, FormatError> {
    if value.is_str() {
        return Err(value.error(
            error!("`run` must be a list of arguments, because no shell parses it").hint(
                "for \
             example, [\"python3\", \"{here}/worker.py\"]",
            ),
        ));
    }
    let arguments = value.list()?;
    let arguments: Vec<String> = arguments
        .iter()
        .map(Value::string)
        .collect::<Result<_, _>>()?;
    match arguments.first().map(String::as_str) {
        None | Some("") => Err(value.error(
            error!("`run` names no program")
                .hint("for example, [\"python3\", \"{here}/worker.py\"]"),
        )),
        _ => Ok(arguments),
    }
}

/// Formats the `environment` line, or returns an empty string if there are no variables.
pub(super) fn write_environment(environment: &[(String, String)]) -> String {
    let variables: Vec<String> = environment
        .iter()
        .map(|(name, value)| format!("{} = {}", quoted(name), quoted(value)))
        .collect();
    match variables.is_empty() {
        true => String::new(),
        false => format!("environment = {{ {} }}\n", variables.join(", ")),
    }
}
