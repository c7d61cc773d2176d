//! Tests invalid, unsupported and oversized input.

use super::*;

#[test]
fn errors_name_the_key_and_its_line() {
    for (keys, message) in [
        ("imgae: a", "unknown key `imgae`"),
        ("deploy: {replica: 2}", "unknown key `replica`"),
        ("image: b", "duplicate key `image`"),
        ("user: *a", "unknown anchor"),
        ("user: ${A", "`user`"),
        ("user: ${A:?why}", "variable A: why"),
        ("command: a 'b", "balanced quotes"),
        ("command: [test, !, a]", "a comma follows a tag"),
        ("imgae: ['é!, a', b!, !!str , c]", "unknown key"),
        ("build: .", "`docker compose build app`"),
        ("network_mode: host", "`network_mode: host`"),
        ("volumes_from: [a]", "`volumes_from`"),
        ("volumes: ['a:/a']", "top-level `volumes`"),
        ("env_file: missing", "`env_file`"),
        ("depends_on: [db]", "`db` is not defined"),
        ("depends_on: [app]", "cycle"),
        ("extends: app", "cycle"),
        ("scale: 51", "at most 50"),
        ("stop_grace_period: 5", "a duration"),
        (
            "networks: {default: {ipv4_address: 10.1.1.1}}\ncommand: a 10.1.1.1:80",
            "ipv4_address",
        ),
    ] {
        let error = attempt(&app(keys), &[]).unwrap_err();
        assert!(
            error.message.to_string().contains(message) && error.line == 4,
            "{error}"
        );
    }
}

#[test]
fn unusable_files_are_rejected() {
    let aliases =
        String::from_iter((0..25).map(|n| format!("x-{}: &a{0} [*a{n}, *a{n}]\n", n + 1)));
    for (text, message) in [
        ("", "the file is empty"),
        ("# nothing\n---\n", "the file is empty"),
        ("services: {}", "no service"),
        ("- a", "not a Compose file"),
        ("app: {image: a}", "under `services`"),
        ("services:\n\tapp:", "tabs"),
        ("a: \0", "invalid YAML"),
        ("include: [compose.yaml]", "levels deep"),
        (&"[".repeat(10_000), "levels deep"),
        (
            &format!("a: {}{}", "${A-".repeat(99), "}".repeat(99)),
            "levels deep",
        ),
        (&format!("x-0: &a0 a\n{aliases}"), "64 MiB"),
    ] {
        let error = attempt(text, &[]).unwrap_err();
        assert!(error.message.to_string().contains(message), "{error}");
    }
    let error = attempt(&app(""), &[(".env", &"A=a$A$A\n".repeat(64))]).unwrap_err();
    assert!(error.file.ends_with(".env") && error.message.to_string().contains("64 MiB"));
}

#[test]
fn truncated_files_do_not_panic() {
    let text =
        app("user: &a !!str \"\\u00e9é${A:-b}\"\ncommand: >-\n  a 'b'\nvolumes: [*a, ./a:/b]");
    for (end, _) in text.char_indices() {
        _ = attempt(&text[..end], &[]);
    }
}
