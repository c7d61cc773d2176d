//! Tests that each documented alias is equivalent to its released name.

use super::Scenario;

/// A scenario fragment with `NAME` as a placeholder, the documented name, and the released name.
const ALIASES: [(&str, &str, &str); 6] = [
    (
        "[random]\nprofile = 'any'\nNAME = true",
        "generate_all",
        "whole",
    ),
    ("[random]\nprofile = 'NAME'", "none", "calm"),
    ("[expect]\nNAME = true", "processed_once", "worked_on_once"),
    (
        "[[fault]]\ndo.mark = true\nwhen.NAME = 1",
        "notification",
        "told",
    ),
    (
        "[[fault]]\nat = '1s'\ndo = { crash = 's1', unsynced = 'NAME' }",
        "random",
        "drawn",
    ),
    (
        "[[op]]\nclient = 1\nat = '1s'\ndo = { create = '/n-', mode = 'ephemeral_sequential' }\n\
         claims.what = 'lock'\nclaims.NAME = true",
        "when_first",
        "in_turn",
    ),
];

#[test]
fn an_alias_parses_like_its_released_name() {
    for (fragment, alias, released) in ALIASES {
        let parse = |name: &str| {
            let text = format!("name = 'x'\n{}\n", fragment.replace("NAME", name));
            Scenario::parse("x.toml", &text).expect(name)
        };
        assert_eq!(parse(alias), parse(released), "{alias}");
    }
}

#[test]
fn a_key_and_its_alias_cannot_be_combined() {
    for (fragment, alias, released) in ALIASES {
        let (head, key) = fragment.rsplit_once('\n').expect("several lines");
        if key.contains("NAME = ") {
            let [first, second] = [alias, released].map(|name| key.replace("NAME", name));
            let text = format!("name = 'x'\n{head}\n{first}\n{second}\n");
            let error = Scenario::parse("x.toml", &text).expect_err(alias);
            assert!(error.message.to_string().contains("one of the"), "{error}");
        }
    }
}

#[test]
fn a_released_name_is_never_written() {
    for (fragment, _, released) in ALIASES {
        let text = format!("name = 'x'\n{}\n", fragment.replace("NAME", released));
        let scenario = Scenario::parse("x.toml", &text).expect(released);
        let written = scenario.to_toml();
        assert!(!written.contains(released), "{written}");
        assert_eq!(Scenario::parse("x.toml", &written), Ok(scenario));
    }
}
