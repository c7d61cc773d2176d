//! Converts the name of a service or a pod to that of a program.

/// The maximum length of a program's name.
const NAME_MAX: usize = 50;

/// Converts a service's name to one that `ProgramSpec::check_name` accepts.
pub fn valid_name(service: &str) -> String {
    let name = format!("{service:.NAME_MAX$}")
        .to_lowercase()
        .replace(['_', '.'], "-");
    let name = name.trim_matches('-');
    let is_reserved = name.bytes().skip(1).all(|byte| byte.is_ascii_digit());
    match is_reserved || ["fault", "script", "localhost"].contains(&name) {
        true => format!("{name:.40}-app").trim_start_matches('-').into(),
        false => name.into(),
    }
}
