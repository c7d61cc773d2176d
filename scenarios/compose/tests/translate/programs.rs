//! Tests the translation of services into programs.

use super::*;

#[test]
fn dependencies_and_health_checks_order_the_start() {
    let compose = "
services:
  db: {image: a, healthcheck: {test: ok, interval: 1m30s, start_period: 0.5s}, restart: always}
  init: {image: a, depends_on: {db: {condition: service_healthy}}, restart: always}
  built: {build: ., depends_on: {init: {condition: service_completed_successfully}}}
  side: {image: a, network_mode: 'service:built'}
  last: {image: a, depends_on: [built], restart: always, x-zabsim: {kind: check}}";
    check(
        compose,
        &[],
        "program = [
        { ready.run = ['/bin/sh', '-c', 'ok'], ready.every = '5s', start_timeout = '270500ms',
          ready.retries = 3, ready.interval = '90s' },
        { after = ['db'], kind = 'job', restart = '100ms', restart_on = 'absent' },
        { after = ['init'], kind = 'service', ready = { run = ['probe'], every = '2s' } },
        { after = ['init'], host = 'built' },
        { after = 'absent', restart = 'absent' }]",
    );
}

#[test]
fn original_names_still_resolve() {
    let compose = "
services:
  My_App: {image: a, hostname: h, domainname: example, links: ['c1:alias']}
  my-app: {image: a, scale: 2}
  c1: {image: a, networks: {default: {aliases: [h]}}}";
    check(
        compose,
        &[],
        "
        program = [{ name = 'my-app-app2' }, { name = 'my-app', copies = 2 }, { name = 'c1-app' }]
        [names]
        my_app = 'program:my-app-app2'
        'h.example' = 'program:my-app-app2'
        h = ['program:my-app-app2', 'program:c1-app']
        alias = 'program:c1-app'
        my-app = 'program:my-app'
        demo-my-app-2 = 'program:my-app-2'",
    );
}

#[test]
fn volumes_are_shared_only_if_necessary() {
    let compose = "
volumes: {own: , both: }
configs: {text: {content: '{name}'}}
secrets: {key: {file: d/f}}
services:
  one: {image: a, volumes: ['own:/o', 'both:/b', './d:/d', './no.conf:/n'], configs: [text]}
  two: {image: a, volumes: ['both:/b:ro', './d/f:/f', './a.sock:/s'], secrets: [key], cpus: 1}";
    let result = check(
        compose,
        &[("d/f", "")],
        "[[program]]
        volumes = ['/o', 'both:/b', '/n']
        files = { '/d'.copy = 'DIR/d', '/n/' = '', '/text' = '{lbrace}name}' }
        [[program]]
        volumes = ['both:/b']
        files = { '/f'.copy = 'DIR/d/f', '/run/secrets/key'.copy = 'DIR/d/f' }",
    );
    let [shared, nested, missing, ignored] = &result.warnings[..] else {
        panic!("{result:?}")
    };
    assert!(shared.contains("shared volumes: both\n"));
    assert!(nested.contains("a bind of `one` contains one of `two`"));
    assert!(missing.contains("no.conf does not exist"));
    assert!(ignored.contains("the mount of") && !ignored.contains("cpus"));
}

#[test]
fn extensions_override_generated_keys_and_keep_their_lines() {
    let compose = "
x-zabsim:
  duration: 5s
  fault: [{at: 1s, do: {crash: app}}]
  program: [{name: extra}]
services:
  app:
    image: a
    command: a
    healthcheck: {test: a}
    x-zabsim:
      run: ['{name}', 5]
      ready: {port: 80}
      kind: null";
    let result = check(
        compose,
        &[],
        "
        duration = '5s'
        random = 'absent'
        fault = [{ do.crash = 'app' }]
        program = [
            { run = ['{name}', '5'], ready = { port = 80, run = 'absent' }, kind = 'absent' },
            { name = 'extra' }]",
    );
    for (text, line) in [("duration", 3), ("ready.port", 13), ("servers", 0)] {
        let index = result.toml.lines().position(|it| it.starts_with(text));
        assert_eq!(result.origins[index.unwrap()].1, line);
    }
}

#[test]
fn one_warning_names_the_shared_volumes_of_tested_services() {
    let compose = "
volumes: {twice: , data: , out: }
services:
  init: {image: a, volumes: ['data:/d', 'out:/o', './f:/f']}
  db:
    image: a
    volumes: ['twice:/x', 'twice:/y', 'data:/d', 'out:/o:ro', './f:/f']
    depends_on: {init: {condition: service_completed_successfully}}
  load: {image: a, volumes: ['out:/o'], x-zabsim: {protected: true}}
  last: {image: a, volumes: ['out:/o'], x-zabsim: {kind: check}}";
    let expected =
        "program = [{}, { volumes = ['twice:/x', 'twice:/y', 'data:/d', 'out:/o'] }, {}, {}]";
    let warnings = check(compose, &[("f", "")], expected).warnings;
    assert!(matches!(&warnings[..], [it] if it.contains("volumes: data, twice\n")));
}

#[test]
fn nocopy_volumes_start_empty() {
    let keys =
        "volumes: ['v:/a:ro,nocopy', {type: volume, target: /b, volume: {nocopy: true}}, /c]";
    let expected = "[[program]]
        volumes = ['/a', '/b', '/c']
        files = { '/a/' = '', '/b/' = '', '/c/' = 'absent' }";
    let result = check(&(app(keys) + "\nvolumes: {v: }"), &[], expected);
    assert!(result.warnings.is_empty());
}

#[test]
fn replicas_do_not_register_their_host_name() {
    for (hostname, warnings) in [("foo", 1), ("foo.ex", 0)] {
        let keys = format!("hostname: {hostname}\ndomainname: ex\nscale: 2\ninit: true");
        let result = check(
            &app(&keys),
            &[],
            "names = { foo = 'absent', 'foo.ex' = 'absent' }",
        );
        assert_eq!(result.warnings.len(), warnings);
        assert!(result.warnings.iter().all(|it| it.contains("domainname")));
    }
}
