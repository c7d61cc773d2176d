//! Tests that malformed images are refused, and cannot reach other files.

use serde_json::json;

use super::*;

#[test]
fn invalid_entries_are_refused_and_leave_nothing_behind() {
    let deep = "d/".repeat(100);
    let long = format!("{}/", "n".repeat(200)).repeat(8);
    let sparse = entry(b'S', "a", b"", &|header| {
        header.as_gnu_mut().unwrap().set_real_size(0)
    });
    let cases = [
        (vec![file("../\x1b\n", "")], r#"invalid path "../\u{1b}\n""#),
        (vec![file("a\0b", "")], "invalid path"),
        (vec![hard_link("a", "../b")], "invalid path"),
        (vec![directory("a"), hard_link("a/b", "a")], "not a file"),
        (vec![file("a", ""), file("a/b", "")], "parent that is not"),
        (vec![symlink(".", "a")], "root is not a directory"),
        (vec![symlink("a", "")], "invalid link target"),
        (
            vec![symlink("a", "a"), file("a/b", "")],
            "40 symbolic links",
        ),
        (vec![file(".wh...", "")], "invalid whiteout"),
        (vec![file(".wh.a/b", "")], "inside a whiteout"),
        (vec![file(&"n".repeat(256), "")], "255 bytes"),
        (
            vec![symlink("a", &"n".repeat(256)), file("a/b", "")],
            "255 bytes",
        ),
        (vec![hard_link("a", &deep.repeat(2))], "128 components"),
        (
            vec![symlink("a", &deep), directory(&format!("a/{deep}"))],
            "128 components",
        ),
        (vec![directory(&"./".repeat(2000))], "3072 bytes"),
        (vec![symlink("a", &long.repeat(2))], "3072 bytes"),
        (
            vec![symlink("a", &long), directory(&format!("a/{long}"))],
            "3072 bytes",
        ),
        (vec![file(&"n".repeat(1 << 20), "")], "headers"),
        (
            vec![entry(b'x', "a", &vec![0; 1 << 20], &|_| ())],
            "headers",
        ),
        (
            vec![entry(b'0', "a", b"", &|header| header.set_size(1 << 40))],
            "17179869184 bytes",
        ),
        (vec![file("a", "12")[..513].to_vec()], "truncated"),
        (vec![file("a", "")[..100].to_vec()], "invalid archive"),
        (vec![sparse], "sparse file"),
        (
            vec![pax("GNU.sparse.major=1"), file("a", "")],
            "sparse file",
        ),
        (vec![pax("uid=4294967296"), file("a", "")], "invalid owner"),
        (
            vec![pax("mtime=x"), file("a", "")],
            "invalid modification time",
        ),
        (
            vec![entry(b'M', "a", b"", &|_| ())],
            "unsupported entry type",
        ),
    ];
    let fixture = Fixture::new();
    for (layer, message) in cases {
        assert_refused(fixture.layers(&[&layer]), message);
        assert_eq!(list(&fixture.path("cache")), "lock=");
    }
}

#[test]
fn layers_cannot_reach_outside_files() {
    let mut fixture = Fixture::new();
    fixture.limits.cache_images = 0;
    let outside = fixture.path("outside");
    fs::create_dir(&outside).unwrap();
    fs::write(outside.join("x"), "kept").unwrap();
    let state = || {
        outside
            .join("x")
            .metadata()
            .map(|x| (x.permissions(), x.modified().ok()))
            .ok()
    };
    let before = state();
    for target in [outside.to_str().unwrap(), "../../../../outside"] {
        let lower = [
            symlink("a", target),
            symlink("b", "a/x"),
            hard_link("c", "b"),
        ];
        for path in [
            "a/x",
            "a/new",
            "a/.wh.x",
            "a/.wh..wh..opq",
            "b",
            outside.join("x").to_str().unwrap(),
        ] {
            fixture.layers(&[&lower, &[file(path, "")]]).unwrap();
        }
        assert_refused(
            fixture.layers(&[&lower, &[hard_link("d", "a/x")]]),
            "not a file",
        );
    }
    assert_eq!(list(&outside), "x=kept");
    assert_eq!(state(), before);
}

#[test]
fn every_blob_is_verified_and_read_from_inside_the_layout() {
    let fixture = Fixture::new();
    let archive = image(&[file("a", "1")]);
    tar::Archive::new(&archive[..])
        .unpack(fixture.path("layout"))
        .unwrap();
    let blobs: Vec<_> = fixture
        .path("layout/blobs/sha256")
        .read_dir()
        .unwrap()
        .flatten()
        .collect();
    let moved = fixture.path("moved");
    for blob in blobs.iter().map(fs::DirEntry::path) {
        fs::rename(&blob, &moved).unwrap();
        fs::create_dir(&blob).unwrap();
        assert_refused(fixture.open("layout"), "not a regular file");
        fs::remove_dir(&blob).unwrap();
        fs::write(&blob, "{}").unwrap();
        assert_refused(fixture.open("layout"), "blob has digest");
        fs::remove_file(&blob).unwrap();
        std::os::unix::fs::symlink(&moved, &blob).unwrap();
        assert_refused(fixture.open("layout"), "outside the image");
        fs::rename(&moved, &blob).unwrap();
    }
    assert_eq!(list(&fixture.open("layout").unwrap().root), "a=1");
}

#[test]
fn invalid_archives_are_refused() {
    let mut layout = Layout::default();
    let empty = layout.index(&[]);
    let deep = (0..9).fold(empty.clone(), |inner, _| layout.index(&[inner]));
    let wide = (0..3).fold(empty, |inner, _| layout.index(&vec![inner; 8]));
    let docker = |name: &str, count| {
        file(
            "manifest.json",
            json!(vec![json!({"Config": name}); count]).to_string(),
        )
    };
    let named = format!("{}.json", hex(""));
    let cases = [
        (
            image_with(&config(&[file("a", "1")]), &[file("a", "2")]),
            "content has digest",
        ),
        (
            image_with(&config(&[]), &[file("a", "")]),
            "numbers of layers",
        ),
        (image(&vec![Vec::new(); 257]), "256 layers"),
        (
            layout.finish(&[json!({"digest": format!("sha256:{:a<64}", "../")})]),
            "invalid SHA-256",
        ),
        (layout.finish(&[deep]), "8 nested indexes"),
        (layout.finish(&[wide]), "256 manifests"),
        (docker("a", 257), "256 manifests"),
        (docker("../a", 1), "invalid path"),
        (
            [docker(&named, 1), file(&named, "{}")].concat(),
            "blob has digest",
        ),
        (
            file("index.json", vec![b' '; 5 << 20]),
            "bytes in a JSON file",
        ),
        (file("index.json", "["), "invalid JSON"),
        (symlink("index.json", "index.json"), "not in the archive"),
        (symlink("a", &"n".repeat(4000)), "3072 bytes"),
        (file("a", "").repeat(10_001), "10000 members"),
        (file(&"n".repeat(1 << 20), ""), "headers"),
        (b"\x28\xb5\x2f\xfd\x00\xa0".to_vec(), "window"),
        (Vec::new(), "neither index.json"),
    ];
    for (archive, message) in cases {
        assert_refused(Fixture::new().archive(&archive), message);
    }
}

#[test]
fn totals_are_limited() {
    let mut fixture = Fixture::new();
    fixture.limits.bytes.0 = 9000;
    fixture.limits.entries.0 = 4;
    fixture.limits.path_bytes.0 = 50;
    fixture.limits.lookups.0 = 10;
    let zeros = [vec![0; 10_000]];
    let cases = [
        (gzip(&zeros[0]), "9000 bytes"),
        (
            image_with(&config(&zeros), &[gzip(&zeros[0])]),
            "9000 bytes",
        ),
        (image(&[gzip(b"").repeat(500)]), "9000 bytes"),
        (image(&vec![directory("a"); 5]), "4 entries"),
        (image(&[file("a/b/c/d/e", "")]), "4 entries"),
        (image(&vec![directory(&"n".repeat(30)); 2]), "all paths"),
        (image(&[directory(&format!("{:n<30}/a", ""))]), "all paths"),
        (image(&vec![directory("a/b/c/d"); 4]), "lookups"),
        (
            image(&[symlink("a", &"./".repeat(11)), file("a/b", "")]),
            "lookups",
        ),
    ];
    for (archive, message) in cases {
        assert_refused(fixture.archive(&archive), message);
    }
}
