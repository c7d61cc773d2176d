//! Tests archive formats, image selection and the configuration.

use serde_json::json;

use super::*;
use crate::{Config, HealthCheck};

#[test]
fn layers_and_archives_can_be_compressed() {
    let layers = [file("a", "1")];
    for compress in [gzip, zstd] {
        let fixture = Fixture::new();
        let archive = image_with(&config(&layers), &[compress(&layers[0])]);
        let image = fixture.archive(&compress(&archive)).unwrap();
        assert_eq!(list(&image.root), "a=1");
        assert_eq!(
            image.id,
            format!("sha256:{}", hex(config(&layers).to_string()))
        );
    }
}

#[test]
fn docker_archives_have_tags_and_linked_layers() {
    let layer = file("a", "1");
    let manifest = json!([
        {"Config": "config.json", "RepoTags": ["team/app:latest"],
         "Layers": ["1/layer.tar", "2/layer.tar"]},
        {"Config": "empty.json", "RepoTags": ["team/app:2"], "Layers": null},
    ]);
    let archive = [
        file("1/layer.tar", gzip(&layer)),
        symlink("2/layer.tar", "../1/layer.tar"),
        file("config.json", config(&[layer.clone(), layer]).to_string()),
        file("empty.json", "{}"),
        file("./manifest.json", manifest.to_string()),
    ];
    for index in [Vec::new(), file("index.json", r#"{"manifests": null}"#)] {
        let fixture = Fixture::new();
        assert_refused(
            fixture.archive(&gzip(&[archive.concat(), index].concat())),
            "several images",
        );
        for (tag, tree) in [
            ("app", "a=1"),
            ("2", ""),
            ("team/app:latest", "a=1"),
            ("app:2", ""),
        ] {
            assert_eq!(
                list(&fixture.open(&format!("image:{tag}")).unwrap().root),
                tree
            );
        }
        assert_refused(fixture.open("image:3"), "one of \"team/app:2\"");
    }
}

#[test]
fn nested_indexes_yield_linux_amd64() {
    let fixture = Fixture::new();
    let mut layout = Layout::default();
    let absent = |key: &str, value| json!({"digest": hex(""), key: value});
    let arm = absent("platform", json!({"os": "linux", "architecture": "arm64"}));
    let unknown = absent(
        "platform",
        json!({"os": "unknown", "architecture": "unknown"}),
    );
    let v3 = absent(
        "platform",
        json!({"architecture": "amd64", "variant": "v3"}),
    );
    let attestation = absent(
        "annotations",
        json!({"vnd.docker.reference.type": "attestation-manifest"}),
    );
    let amd = layout.manifest(&config(&[]), &[]);
    let mut index = layout.index(&[arm.clone(), v3, attestation, amd]);
    index["annotations"] = json!({"org.opencontainers.image.ref.name": "v1"});
    fixture.archive(&layout.finish(&[index])).unwrap();
    fixture.open("image:v1").unwrap();
    assert_refused(
        fixture.archive(&layout.finish(&[arm, unknown])),
        "for \"linux/arm64\", not",
    );
    assert_refused(
        fixture.archive(&image_with(&json!({"os": "windows"}), &[])),
        "windows/amd64",
    );
}

#[test]
fn the_configuration_is_converted() {
    let open = |settings| Fixture::new().archive(&image_with(&json!({"config": settings}), &[]));
    let settings = json!({
        "Entrypoint": ["run"], "Cmd": null, "Env": ["A=b=c", "UNSET"], "User": "zk",
        "WorkingDir": "/w", "StopSignal": "SIGINT", "Volumes": {"/data": {}},
        "Healthcheck": {"Test": ["CMD-SHELL", "a b"], "Interval": 5000, "Timeout": 0, "Retries": 2},
    });
    let expected = Config {
        entrypoint: vec!["run".into()],
        command: Vec::new(),
        environment: vec![("A".into(), "b=c".into())],
        user: "zk".into(),
        working_directory: "/w".into(),
        stop_signal: Some("SIGINT".into()),
        volumes: vec!["/data".into()],
        health_check: Some(HealthCheck {
            command: ["/bin/sh", "-c", "a b"].map(String::from).into(),
            interval_us: Some(5),
            retries: Some(2),
            ..HealthCheck::default()
        }),
    };
    assert_eq!(open(settings).unwrap().config, expected);
    assert_eq!(
        open(json!({"Healthcheck": {"Test": ["NONE"]}}))
            .unwrap()
            .config,
        Config::default()
    );
    assert_refused(
        open(json!({"Healthcheck": {"Test": ["CMD"]}})),
        "invalid health check",
    );
    assert_refused(open(json!({"Cmd": ["\0"]})), "NUL byte");
}
