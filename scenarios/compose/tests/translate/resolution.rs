//! Tests syntax, variables and merging.

use super::*;

#[test]
fn commands_are_interpolated_and_split() {
    for (command, run) in [
        ("$A ${EXPORTED} $$A a$", "'a', 'shell', '$A', 'a$'"),
        ("${N:-${A}} x${E-d} ${E:-d} ${A?}", "'a', 'x', 'd', 'a'"),
        ("${A:+p} ${E+q} x${E:+r}$N", "'p', 'q', 'x'"),
        (r#"a 'b c' "\"\n" ''"#, r#"'a', 'b c', "\"\n", ''"#),
        ("a $$(b c) && d", "'a', '$(b c)'"),
        ("a {name} {}", "'a', '{lbrace}name}', '{}'"),
        ("\t[\na,\tb\n]", "'a', 'b'"),
        ("\n- |\n  é", "'é'"),
        ("\n- |\n  a\n", r#""a\n""#),
    ] {
        for newline in ["\n", "\r\n"] {
            let compose = app(&format!("command: {command}")).replace('\n', newline);
            check(
                &compose,
                &[(".env", "A=a\nE=\nEXPORTED=file")],
                &format!("program = [{{ run = [{run}] }}]"),
            );
        }
    }
}

#[test]
fn environment_files_supply_defaults() {
    check(
        &app("env_file: [a.env, {path: no, required: false}]\nenvironment: {D: 1.10, U: }"),
        &[(
            "a.env",
            "# x\r\nexport A=a # x\r\nB='$A'\nC=\"$A\n\\$\"\nD=d\nU=u\nEXPORTED",
        )],
        r#"[[program]]
    environment = { A = 'a', B = '$A', C = "a\n$", D = '1.1', U = 'absent', EXPORTED = 'shell' }"#,
    );
}

#[test]
fn an_override_file_merges_by_key() {
    let base = "
x-base: &base {image: old, user: root, hostname: h}
services:
  app: {<<: *base, user: me, command: a b, environment: [A=1, B=2], tmpfs: /a, volumes: [/v]}";
    let later = app(
        "command: [c]\nenvironment: {B: 3}\ntmpfs: /b\nhostname: !reset\nvolumes: !override [/w]",
    );
    check(
        base,
        &[("compose.override.yml", &later)],
        "[[program]]
        image = 'app'
        user = 'me'
        hostname = 'absent'
        run = ['c']
        environment = { A = '1', B = '3' }
        volumes = ['/w', 'tmpfs:/a', 'tmpfs:/b']",
    );
}

#[test]
fn other_files_keep_their_directories() {
    let compose = "
include: [sub/more.yml]
services:
  app: {extends: {file: sub/base.yml, service: base}, profiles: [used]}
  off: {image: a, profiles: [unused], env_file: missing, devices: [a]}";
    let others = [
        (".env", "COMPOSE_PROFILES=a,used"),
        ("sub/.env", "TAG=2"),
        ("sub/more.yml", "services: {more: {image: 'oci:x:$TAG'}}"),
        ("sub/base.yml", "services: {base: {image: y.tar}}"),
    ];
    check(
        compose,
        &others,
        "program = [{ image = 'oci:DIR/sub/x:2' }, { image = 'DIR/sub/y.tar' }]",
    );
}

#[test]
fn relative_paths_stay_relative_to_the_first_file() {
    struct Memory;
    impl Context for Memory {
        fn read(&self, path: &Path) -> Result<String, zabsim_types::Error> {
            Ok(app(if path.starts_with("a") {
                ""
            } else {
                "x-zabsim: {upgrade: {image: ./new}}"
            }))
        }
        fn variable(&self, _: &str) -> Option<String> {
            None
        }
        fn image(&self, _: &str) -> Option<ImageFacts> {
            None
        }
    }
    let toml = translate(&["a/1.yml".into(), "b/2.yml".into()], &Memory)
        .unwrap()
        .toml;
    assert!(
        toml.starts_with("name = \"a\"") && toml.contains("\"./a/new\""),
        "{toml}"
    );
}
