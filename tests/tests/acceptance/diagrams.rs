//! Tests that the diagrams in `docs/concepts/zab.md` match what `zabsim report` renders.

use std::fs;
use std::path::Path;
use zabsim_tests::zabsim;

#[test]
fn the_diagrams_in_the_manual_are_current() {
    let pictures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/pictures");
    let scenario = pictures.join("leader-change.toml");
    let dir = tempfile::tempdir().expect("a temporary directory");
    let saved = dir.path().join("change");
    let [scenario, saved] = [&scenario, &saved].map(|path| path.to_str().expect("a UTF-8 path"));
    let ran = zabsim(["run", scenario, "--out", saved]);
    assert_eq!(ran.code, 0, "{ran:?}");
    for phase in [
        "write",
        "election",
        "discovery",
        "synchronization",
        "return",
    ] {
        let rendered = dir.path().join(phase);
        let out = rendered.to_str().expect("a UTF-8 path");
        let ran = zabsim([
            "report", saved, "--format", "svg", "--phase", phase, "--out", out,
        ]);
        assert_eq!(ran.code, 0, "{ran:?}");
        let rendered = fs::read_to_string(rendered).expect("the file is written");
        let file = pictures.join(phase).with_extension("svg");
        // `INSTA_UPDATE=always` rewrites the diagrams like snapshots.
        if std::env::var_os("INSTA_UPDATE").is_some_and(|mode| mode == "always") {
            fs::write(&file, &rendered).expect("the file is writable");
        }
        let stored = fs::read_to_string(&file).unwrap_or_default();
        assert!(
            stored == rendered,
            "{} is outdated; regenerate it with INSTA_UPDATE=always",
            file.display()
        );
    }
}
