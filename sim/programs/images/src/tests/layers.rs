//! Tests how layers merge.

use std::os::unix::fs::MetadataExt;

use super::*;

fn merged(layers: &[&[Vec<u8>]]) -> String {
    let fixture = Fixture::new();
    list(&fixture.layers(layers).unwrap().root)
}

#[test]
fn whiteouts_hide_only_lower_layers_in_any_order() {
    let lower = [
        file("a/b/old", ""),
        file("c/old", ""),
        file("d", ""),
        file("e", ""),
    ];
    let mut upper = [
        "a/b/new",
        "a/.wh..wh..opq",
        "c/new",
        ".wh.c",
        ".wh.d",
        "x/.wh.y",
    ]
    .map(|path| file(path, ""));
    for _ in 0..2 {
        assert_eq!(merged(&[&lower, &upper]), "a[b[new=]] c[new=] e=");
        upper.reverse();
    }
}

#[test]
fn a_whiteout_does_not_follow_a_link_that_its_layer_replaces() {
    let lower = [file("a/x", ""), symlink("b", "a")];
    let opaque = || file("b/.wh..wh..opq", "");
    assert_eq!(merged(&[&lower, &[opaque(), directory("b")]]), "a[x=] b[]");
    assert_eq!(merged(&[&lower, &[opaque(), file(".wh.b", "")]]), "a[x=]");
    assert_eq!(merged(&[&lower, &[opaque()]]), "a[] b>a");
}

#[test]
fn entries_change_type_and_directories_merge() {
    let lower = [
        file("a/x", ""),
        file("b", ""),
        symlink("c", "e/x"),
        file("d", ""),
        file("e/x", ""),
    ];
    let upper = [
        file("a", "1"),
        directory("b"),
        file("c", "2"),
        entry(b'6', "d", b"", &|_| ()),
        hard_link("f", "d"),
        directory("./e/"),
    ];
    assert_eq!(merged(&[&lower, &upper]), "a=1 b[] c=2 e[x=]");
}

#[test]
fn links_resolve_inside_the_root() {
    let lower = [symlink("a/up", "../../b"), symlink("a/top", "/b//.")];
    let upper = [file("a/up/x", ""), file("a/top/y", "")];
    assert_eq!(
        merged(&[&lower, &upper]),
        "a[top>/b//. up>../../b] b[x= y=]"
    );
}

#[test]
fn a_replaced_hard_link_leaves_the_others_intact() {
    let fixture = Fixture::new();
    let upper = [hard_link("b", "/a"), hard_link("c", "b"), file("a", "2")];
    let root = fixture.layers(&[&[file("a", "1")], &upper]).unwrap().root;
    assert_eq!(list(&root), "a=2 b=1 c=1");
    assert_eq!(root.join("b").metadata().unwrap().nlink(), 2);
}

#[test]
fn the_last_file_needs_no_padding() {
    assert_eq!(merged(&[&[file("a", "1")[..513].to_vec()], &[]]), "a=1");
}

#[test]
fn owners_modes_and_times_are_kept() {
    let owned = |kind, path, uid, mode| {
        entry(kind, path, b"", &|header| {
            header.set_uid(uid);
            header.set_mode(mode);
            header.set_mtime(77);
        })
    };
    let layer = [
        owned(b'5', ".", 5, 0o555),
        owned(b'5', "a", 5, 0o1022),
        owned(b'0', "a/same", 5, 0o6011),
        owned(b'0', "a/root", 0, 0),
        pax("gid=3000000"),
        owned(b'0', "a-b", 6, 0),
        pax("mtime=12.5"),
        symlink("link", "a/same"),
    ];
    let fixture = Fixture::new();
    let image = fixture.layers(&[&layer]).unwrap();
    let owners = [
        ("/a", (5, 0)),
        ("/a-b", (6, 3_000_000)),
        ("/a/root", (0, 0)),
    ];
    assert_eq!(
        image.owners,
        owners.map(|(path, owner)| (path.into(), owner))
    );
    let [a, same, link] =
        ["a", "a/same", "link"].map(|path| image.root.join(path).symlink_metadata().unwrap());
    assert_eq!((a.mode() & 0o7777, a.mtime()), (0o1522, 77));
    assert_eq!((same.mode() & 0o7777, same.mtime()), (0o411, 77));
    assert_eq!((link.mtime(), link.mtime_nsec()), (12, 500_000_000));
}
