//! Differential tests of `reconfig` requests. The reference model and the server implement them
//! independently, and must agree on random requests. The functions named `any_…` generate the parts
//! of a request, both valid and invalid.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::{Config, RngSeed};
use std::collections::BTreeMap;
use zabsim_model::{AccessContext, Model, Settings, Stamp};
use zabsim_server::Change;
use zabsim_types::{Data, ErrorCode, Id, Op, Reply, SessionId, Zxid};

/// The zxid of the reconfiguration, which becomes the version of the new configuration.
const VERSION: Zxid = Zxid::new(1, 2);

/// The arguments of a `reconfig` request, and the configuration that it applies to.
#[derive(Clone, Debug)]
struct ReconfigRequest {
    /// The current content of `/zookeeper/config`.
    node: String,
    joining: Option<String>,
    leaving: Option<String>,
    new_members: Option<String>,
    /// The version that the current configuration must have, or −1 for any version.
    from_config: i64,
}

/// Whether the client is authorized to reconfigure.
type Authorization = Result<(), ErrorCode>;
const AUTHORIZED: Authorization = Ok(());
const UNAUTHORIZED: Authorization = Err(ErrorCode::NoAuth);

/// Returns the new configuration that the server computes.
fn apply_on_server(
    request: &ReconfigRequest,
    authorization: Authorization,
) -> Result<String, ErrorCode> {
    let change = Change {
        joining: request.joining.as_deref(),
        leaving: request.leaving.as_deref(),
        new_members: request.new_members.as_deref(),
        from_config: request.from_config,
    };
    let (text, quorum) = change.make(&request.node, VERSION, authorization)?;
    quorum.validate().expect("the new quorum is valid");
    authorization.map(|()| text)
}

/// Returns the new configuration that the reference model computes.
fn apply_on_model(
    request: &ReconfigRequest,
    authorization: Authorization,
) -> Result<String, ErrorCode> {
    let mut model = Model::with(Settings {
        reconfig_enabled: true,
        first_configuration: Some(request.node.as_str().into()),
        ..Settings::default()
    });
    let op = Op::Reconfig {
        joining: request.joining.as_deref().map(Into::into),
        leaving: request.leaving.as_deref().map(Into::into),
        new_members: request.new_members.as_deref().map(Into::into),
        from_config: request.from_config,
    };
    let stamp = Stamp {
        session: SessionId::NONE,
        zxid: VERSION,
        time_ms: 0,
    };
    let rights = AccessContext {
        ids: match authorization {
            Ok(()) => &[Id::new("super", "")],
            Err(_) => &[],
        },
        as_of: None,
    };
    match model.write_as(&op, stamp, rights)? {
        Reply::Reconfigured { data, stat } => {
            assert_eq!((stat.version, stat.mzxid), (-1, VERSION));
            Ok(to_utf8(&data))
        }
        other => panic!("{other:?}"),
    }
}

fn to_utf8(data: &Data) -> String {
    String::from_utf8(data.as_deref().expect("the node has data").to_vec()).expect("valid UTF-8")
}

/// Samples from `typical`, and one time in twenty from `unusual`.
fn select_biased(
    typical: &'static [&'static str],
    unusual: &'static [&'static str],
) -> BoxedStrategy<String> {
    prop_oneof![19 => select(typical), 1 => select(unusual)]
        .prop_map(str::to_owned)
        .boxed()
}

fn any_id() -> BoxedStrategy<String> {
    select_biased(
        &["1", "2", "3", "4", "5", "6", "7"],
        &[
            "0",
            "127",
            "128",
            "300",
            "-1",
            "+2",
            "01",
            "",
            "one",
            " 3",
            "9223372036854775808",
        ],
    )
}

fn any_port() -> BoxedStrategy<String> {
    select_biased(
        &["1", "2", "3", "2888", "65535"],
        &["0", "+7", "-1", "65536", "2147483648", "", "x", " 1"],
    )
}

fn any_host() -> BoxedStrategy<String> {
    select_biased(
        &[
            "a",
            "b",
            "c",
            "d",
            "e",
            "f.example",
            "G",
            "localhost",
            "127.0.0.1",
            "[::1]",
            "[fe80::2]",
        ],
        &[
            "", "A", "[::", "[a]x", "[a]", "a b", "ü", "0.0.0.0", "a/b", "[]", "a\tb", "\\u0061",
        ],
    )
}

fn any_client_address() -> BoxedStrategy<String> {
    prop_oneof![
        6 => any_port().prop_map(|port| format!(";{port}")),
        3 => (any_host(), any_port()).prop_map(|(host, port)| format!(";{host}:{port}")),
        2 => Just(String::new()),
        1 => select_biased(&[";"], &[";;", ";1;2", ";:", ";a:1:2", ";[2181]", ";[a]:", "; 1"]),
    ]
    .boxed()
}

fn any_server_address() -> BoxedStrategy<String> {
    let role = select_biased(
        &["", "", ":participant", ":observer"],
        &[
            ":",
            ":OBSERVER",
            ": participant ",
            ":leader",
            ":observer:1",
            "|b:8:9",
        ],
    );
    let typical = (
        any_host(),
        any_port(),
        any_port(),
        role,
        any_client_address(),
    );
    let typical = typical.prop_map(|(host, quorum_port, election_port, role, client)| {
        format!("{host}:{quorum_port}:{election_port}{role}{client}")
    });
    prop_oneof![
        40 => typical,
        1 => select_biased(&["a", "a:1"], &["", ";", "|", "|;3", ";2181", ":", "::", "a:1:2:"]),
    ]
    .boxed()
}

fn any_config_line() -> BoxedStrategy<String> {
    let equals = || select_biased(&["="], &[" = ", ":", " ", "==", ""]);
    let member = (any_id(), equals(), any_server_address());
    let member = member.prop_map(|(id, equals, address)| format!("server.{id}{equals}{address}"));
    let group = (any_id(), equals(), prop::collection::vec(any_id(), 0..4));
    let group = group.prop_map(|(id, equals, ids)| format!("group.{id}{equals}{}", ids.join(":")));
    let weight = select_biased(&["0", "1", "2", "5"], &["-1", "4294967296", "", "x"]);
    let weight = (any_id(), equals(), weight);
    let weight = weight.prop_map(|(id, equals, weight)| format!("weight.{id}{equals}{weight}"));
    let unusual = select(
        &[
            "version=1f",
            "version=g",
            "# a",
            " ! b",
            "",
            "   ",
            "server=a:1:2",
            "group",
            "weights.1=2",
            "x.3=c:1:2;3",
            "3=c:1:2;3",
            "what",
            "server.4=d:1:2\\",
        ][..],
    );
    prop_oneof![
        30 => member,
        2 => group,
        2 => weight,
        1 => unusual.prop_map(str::to_owned),
    ]
    .boxed()
}

/// Generates five members in valid groups, sometimes with an extra line.
fn any_grouped_config() -> BoxedStrategy<String> {
    let observer_flags = prop::collection::vec(prop::bool::weighted(0.15), 5);
    let group_ids = prop::collection::vec(1..4_u8, 5);
    let weights = prop_oneof![
        4 => prop::collection::vec(prop::option::of(0..3_u8), 5),
        1 => Just(vec![Some(0); 5]),
    ];
    (
        observer_flags,
        group_ids,
        weights,
        prop::option::weighted(0.3, any_config_line()),
    )
        .prop_map(|(observer_flags, group_ids, weights, extra_line)| {
            let mut lines = Vec::new();
            let mut groups: BTreeMap<u8, Vec<String>> = BTreeMap::new();
            for (id, is_observer) in (1..).zip(observer_flags) {
                let role = if is_observer {
                    "observer"
                } else {
                    "participant"
                };
                lines.push(format!("server.{id}=h{id}:1:2:{role};3"));
                if !is_observer {
                    let group = groups.entry(group_ids[id - 1]).or_default();
                    group.push(id.to_string());
                    let weight = weights[id - 1].map(|weight| format!("weight.{id}={weight}"));
                    lines.extend(weight);
                }
            }
            let groups = groups
                .iter()
                .map(|(id, ids)| format!("group.{id}={}", ids.join(":")));
            lines.extend(groups);
            lines.extend(extra_line);
            lines.join(",")
        })
        .boxed()
}

/// Generates up to `max_len` items from `item`, each followed by a separator.
fn any_list(item: BoxedStrategy<String>, max_len: usize) -> BoxedStrategy<String> {
    let separator = select_biased(&[",", ", "], &["\n", "\r\n", ",,", " "]);
    prop::collection::vec((item, separator), 0..=max_len)
        .prop_map(|parts| {
            parts
                .into_iter()
                .map(|(part, separator)| part + &separator)
                .collect()
        })
        .boxed()
}

fn any_request() -> impl Strategy<Value = ReconfigRequest> {
    let nodes = [
        "server.1=a:1:2:participant\nserver.2=b:1:2:participant\nserver.3=c:1:2:observer;0.0.0.0:3\nversion=1f",
        "server.1=s1:2888:3888:participant\nserver.2=s2:2888:3888:participant\nversion=0",
        "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\ngroup.1=1:2\ngroup.2=3\nweight.3=0\nversion=5",
        "",
        "garbage",
    ];
    let node = prop_oneof![
        4 => select(nodes.to_vec()).prop_map(str::to_owned),
        1 => any_list(any_config_line(), 4).prop_map(|text| text.replace(',', "\n")),
    ];
    let membership = prop_oneof![3 => any_list(any_config_line(), 6), 1 => any_grouped_config()];
    (
        node,
        prop::option::weighted(0.8, any_list(any_config_line(), 3)),
        prop::option::weighted(0.5, any_list(any_id(), 3)),
        prop::option::weighted(0.4, membership),
        prop_oneof![8 => Just(-1), 1 => Just(0x1f), 1 => Just(0), 1 => Just(-2)],
        // Sometimes insert a stray character.
        prop::option::weighted(
            0.1,
            (
                any::<Index>(),
                select(",=.:;|[] \\\n\0é1".chars().collect::<Vec<_>>()),
            ),
        ),
    )
        .prop_map(
            |(node, joining, leaving, new_members, from_config, stray)| {
                let mut request = ReconfigRequest {
                    node,
                    joining,
                    leaving,
                    new_members,
                    from_config,
                };
                let texts = [
                    &mut request.new_members,
                    &mut request.joining,
                    &mut request.leaving,
                ];
                if let (Some((at, letter)), Some(text)) =
                    (stray, texts.into_iter().flatten().next())
                {
                    let char_offsets: Vec<usize> = text.char_indices().map(|(at, _)| at).collect();
                    let at = if char_offsets.is_empty() {
                        0
                    } else {
                        char_offsets[at.index(char_offsets.len())]
                    };
                    text.insert(at, letter);
                }
                request
            },
        )
}

#[test]
fn the_model_and_the_server_agree() {
    let mut runner = proptest::test_runner::TestRunner::new(Config {
        cases: 20_000,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Config::default()
    });
    let outcomes = std::cell::RefCell::new(BTreeMap::<String, u32>::new());
    runner
        .run(&any_request(), |request| {
            let (server, model) = (
                apply_on_server(&request, AUTHORIZED),
                apply_on_model(&request, AUTHORIZED),
            );
            let outcome = match &model {
                Ok(text) if text.contains("group") => "groups".to_owned(),
                Ok(_) => "members".to_owned(),
                Err(code) => format!("{code:?}"),
            };
            *outcomes.borrow_mut().entry(outcome).or_default() += 1;
            prop_assert_eq!(&server, &model);
            prop_assert_eq!(
                apply_on_server(&request, UNAUTHORIZED),
                apply_on_model(&request, UNAUTHORIZED)
            );
            // The resulting configuration survives a round trip.
            if let Ok(text) = server {
                let again = ReconfigRequest {
                    joining: None,
                    leaving: None,
                    new_members: None,
                    from_config: VERSION.0 as i64,
                    node: text.clone(),
                };
                let expected = match text.contains("group") {
                    true => Err(ErrorCode::BadArguments),
                    false => Ok(text),
                };
                prop_assert_eq!(apply_on_server(&again, AUTHORIZED), expected.clone());
                prop_assert_eq!(apply_on_model(&again, AUTHORIZED), expected);
            }
            Ok(())
        })
        .unwrap_or_else(|failed| panic!("{failed}"));
    let outcomes = outcomes.into_inner();
    for outcome in [
        "members",
        "groups",
        "BadArguments",
        "MarshallingError",
        "BadVersion",
        "NewConfigNoQuorum",
    ] {
        assert!(
            outcomes.get(outcome).is_some_and(|seen| *seen >= 20),
            "{outcome}: {outcomes:?}"
        );
    }
}

/// kazoo's tests send this request, whose server ID exceeds zabsim's limit. ZooKeeper has no such
/// limit, so an unauthorized client must get `NoAuth` rather than the error for the ID.
#[test]
fn authorization_is_checked_before_the_server_id_limit() {
    let request = ReconfigRequest {
        node: "server.1=a:1:2:participant\nserver.2=b:1:2:participant\nversion=0".into(),
        joining: Some("server.999=0.0.0.0:1234:2345:observer;3456".into()),
        leaving: None,
        new_members: None,
        from_config: -1,
    };
    for apply in [apply_on_server, apply_on_model] {
        assert_eq!(apply(&request, AUTHORIZED), Err(ErrorCode::BadArguments));
        assert_eq!(apply(&request, UNAUTHORIZED), Err(ErrorCode::NoAuth));
    }
}
