//! Tests reuse, recovery and eviction.

use std::time::{Duration, UNIX_EPOCH};

use super::*;

#[test]
fn a_cached_image_is_not_decompressed_again() {
    for compress in [<[u8]>::to_vec, gzip] {
        let mut fixture = Fixture::new();
        let first = fixture
            .archive(&compress(&image(&[file("a", "1")])))
            .unwrap();
        fixture.limits.bytes.0 = 0;
        assert_eq!(fixture.open("image").unwrap().root, first.root);
        fixture.limits = Limits::default();
        assert_ne!(
            fixture.archive(&compress(&image(&[]))).unwrap().id,
            first.id
        );
    }
}

#[test]
fn concurrent_callers_share_one_tree() {
    let fixture = Fixture::new();
    fs::write(fixture.path("image"), image(&[file("a", "1").repeat(200)])).unwrap();
    std::thread::scope(|scope| {
        let threads = [(); 8].map(|()| scope.spawn(|| fixture.open("image").unwrap()));
        for image in threads.map(|thread| thread.join().unwrap()) {
            assert_eq!(list(&image.root), "a=1");
        }
    });
}

#[test]
fn leftovers_and_damaged_images_are_replaced() {
    let fixture = Fixture::new();
    let root = fixture
        .layers(&[&[directory("a"), file("a/b", "")]])
        .unwrap()
        .root;
    fs::rename(root.parent().unwrap(), fixture.path("cache/work")).unwrap();
    fixture.open("image").unwrap();
    assert!(!fixture.path("cache/work").exists());
    fs::write(
        root.with_file_name("config.json"),
        r#"{"config": {"User": "other"}}"#,
    )
    .unwrap();
    assert_eq!(fixture.open("image").unwrap().config.user, "");
}

#[test]
fn the_least_recently_used_unlocked_image_is_evicted() {
    for (images, bytes) in [(3, u64::MAX), (100, 30_000)] {
        let mut fixture = Fixture::new();
        fixture.limits.cache_images = images;
        fixture.limits.cache_bytes = bytes;
        let open = |name| {
            fixture
                .layers(&[&[directory("."), file(name, "")]])
                .unwrap()
        };
        let locked = open("locked");
        let roots = [locked.root.clone(), open("reused").root, open("idle").root];
        for (seconds, root) in (1..).zip(&roots) {
            let usage = fs::File::open(root.with_file_name("usage")).unwrap();
            usage
                .set_modified(UNIX_EPOCH + Duration::from_secs(seconds))
                .unwrap();
        }
        open("reused");
        assert!(open("new").root.exists());
        assert_eq!(roots.map(|root| root.exists()), [true, true, false]);
    }
}
