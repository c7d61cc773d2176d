use super::*;
use base64::Engine;
use proptest::prelude::*;
use zabsim_engine::faults::aimed::{Site, check_site};

fn mask(variables: &[(&str, &str)]) -> Mask {
    let mut secrets = Secrets::default();
    variables
        .iter()
        .for_each(|(name, value)| secrets.examine(name, value));
    secrets.into_mask(&[], None)
}

#[test]
fn names_suggest_credentials() {
    for name in "PGPASSWORD db_pass MYSQL_PWD apiKey GH_TOKEN_2 SECRET_KEY_BASE ZK_AUTH".split(' ')
    {
        assert!(is_credential(name), "{name}");
    }
    for name in
        "PWD LOCK_KEY BYPASS PASSWORD_FILE KEY_SERIALIZER TOKEN_TTL TOKENIZER AUTHOR _".split(' ')
    {
        assert!(!is_credential(name), "{name}");
    }
}

#[test]
fn only_the_credential_in_a_value_is_masked() {
    for (name, value, shown) in [
        ("DB", "pg://app:p@ss-1@db/x", "pg://app:***password***@db/x"),
        (
            "JAAS",
            r#"user="app1" password="a b c";"#,
            r#"user="app1" password="***password***";"#,
        ),
        (
            "FLAGS",
            "--port 6379 --requirepass abcd",
            "--port 6379 --requirepass ***requirepass***",
        ),
        (
            "XML",
            "<secret>abcd</secret>",
            "<secret>***secret***</secret>",
        ),
        ("ALLOW_EMPTY_PASSWORD", "true", "true"),
        (
            "SCRIPT",
            "token = acquire(); password=$OTHER",
            "token = acquire(); password=$OTHER",
        ),
    ] {
        assert_eq!(mask(&[(name, value)]).apply(value), shown);
    }
}

#[test]
fn overlapping_and_shortened_secrets_leave_no_part() {
    let mask = mask(&[("A_KEY", "abcdefgh"), ("B_KEY", "efghijkl")]);
    assert_eq!(mask.apply("<abcdefghijkl>"), "<***A_KEY***>");
    assert_eq!(mask.apply_to_excerpt("printed abcde…"), "printed *****…");
}

#[test]
fn the_keywords_of_test_frameworks_survive() {
    let mask = mask(&[("PW", "test")]);
    assert_eq!(mask.apply("zabsim: test failed"), "zabsim: test failed");
    assert_eq!(mask.apply("login: test"), "login: ***PW***");
}

proptest! {
    #[test]
    fn a_secret_is_found_in_any_context(secret in "[!-~é€]{9,40}", before in "\\PC{0,5}") {
        let (mask, text) = (mask(&[("PW", &secret)]), format!("{before}{secret}."));
        prop_assert!(!mask.apply(&text).contains(&secret));
        let base64 = base64::engine::general_purpose::STANDARD.encode(&text);
        for encoded in [serde_json::Value::from(text).to_string(), base64] {
            prop_assert!(mask.apply(&encoded).contains("***PW***"));
        }
    }
}

#[test]
fn a_site_has_no_recognizable_part_of_a_secret() {
    let mut secrets = Secrets::default();
    secrets.declare("HOOK", "markerToken/tail");
    secrets.declare("S3_KEY", "otherMarker");
    secrets.declare("PIN", "post");
    let mask = secrets.into_mask(&[], None);
    let send = |data: &str| Site::of_send(0, "post", Some(data.as_bytes()));
    for (site, expected) in [
        (send("GET /markerToken/tail"), "send post GET /***HOOK***"),
        (send("*1\r\n$11\r\notherMarker"), "send post ***S3_KEY***"),
        (send("GET /postings"), "send post GET /postings"),
        (Site::of_disk("sync", "post.db"), "fsync ***PIN***.db"),
        (Site::of_lock(b"/a/x-otherMarker.db", true), "lock *.db"),
        (Site::of_notification("/post"), "notification /post"),
    ] {
        let name = site.masked(&mask).unwrap_or(site).name;
        assert_eq!((&*name, check_site(&name, false)), (expected, Ok(())));
    }
}
