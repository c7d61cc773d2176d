//! Tests the tables of fields against the official schemas, and against the translation.

use super::*;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_compose::{Class, Field, compose_fields, kubernetes_fields};

/// The modeled fields and mappings that removal from a resolved form cannot test. The platform has
/// applied them or has added a synonym, or they matter only together with other objects, other
/// files or a newer or dual-stack cluster.
const UNTESTABLE: &str = "Config.environment Dependency.required EnvFile Extends File.include \
    File.name Include Service.build Service.env_file Service.extends Service.profiles \
    Metadata.generateName Metadata.ownerReferences Owner PodSpec.serviceAccount \
    PodSpec.serviceAccountName Secret.stringData ServiceSpec.ipFamilies \
    ServiceSpec.ipFamilyPolicy StatefulSetRollout.maxUnavailable Volume.emptyDir";

fn table(platform: Platform) -> BTreeMap<String, Field> {
    BTreeMap::from_iter(match platform {
        Platform::Compose => compose_fields(),
        Platform::Kubernetes => kubernetes_fields(),
    })
}

/// Whether a table's type is the `official` one, or a restriction of it.
fn has_type(field: &Field, official: &str) -> bool {
    let [own, other] = [field.kind, official].map(|kind| kind.trim_matches(['[', ']', '{', '}']));
    let is_same_item = match own {
        "" => true,
        "mode" | "port" => other == "int",
        "count" | "target" => other == "int-or-text",
        "bool" | "int" | "quantity" => other == own,
        _ if own.contains('|') => other == "text" || other.split('|').eq(own.split('|')),
        _ if own.starts_with(char::is_uppercase) => other == "mapping",
        _ => other == "text" || other.contains('|'),
    };
    let brackets = |kind: &str| kind.replace(|letter| !"[{".contains(letter), "");
    is_same_item && brackets(field.kind) == brackets(official)
}

#[test]
#[ignore = "needs the schemas that tests/platforms/api/record.py extracts"]
fn every_field_of_the_official_schemas_has_a_class() {
    let mut problems = Vec::new();
    for platform in PLATFORMS {
        let official: BTreeMap<String, String> =
            serde_json::from_str(&platform.recording("-schema.json")).unwrap();
        let table = table(platform);
        for (path, kind) in &official {
            let mut ancestors = path.rmatch_indices('.').map(|(end, _)| &path[..end]);
            // A field's class covers its own fields, unless it is modeled or the table lists those.
            let is_covered = ancestors
                .find_map(|ancestor| table.get(ancestor))
                .is_some_and(|outer| {
                    outer.class != Class::Modeled && !outer.kind.contains(char::is_uppercase)
                });
            match table.get(path) {
                None if !is_covered => problems.push(format!("{path} has no class")),
                Some(field)
                    if !kind.is_empty() && !field.kind.is_empty() && !has_type(field, kind) =>
                {
                    problems.push(format!("{path} has the type {kind}"));
                }
                _ => {}
            }
        }
        let unknown = table.keys().filter(|path| !official.contains_key(*path));
        // Resolving a secret's `environment` gives it this key.
        let unknown = unknown.filter(|path| *path != "File.secrets.content");
        problems.extend(unknown.map(|path| format!("{path} is not in the schema")));
        println!("checked {} fields", official.len());
    }
    assert_none(&problems);
}

/// Adds the JSON pointer of each field in `value`, which has the given path in `table`.
fn find_fields(
    table: &BTreeMap<String, Field>,
    (value, path, pointer): (&Value, &str, &str),
    found: &mut Vec<(String, Field)>,
) {
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        find_fields(table, (item, path, &format!("{pointer}/{index}")), found);
    }
    for (key, child) in value.as_object().into_iter().flatten() {
        let (inner, pointer) = (format!("{path}.{key}"), format!("{pointer}/{key}"));
        let field = table.get(&inner);
        found.extend(field.map(|field| (pointer.clone(), *field)));
        let path = if field.is_some() { &inner } else { path };
        find_fields(table, (child, path, &pointer), found);
    }
}

#[test]
fn only_modeled_fields_change_the_scenario_and_each_has_an_effect() {
    let mut problems = Vec::new();
    for platform in PLATFORMS {
        let table = table(platform);
        let name = |field: &Field| format!("{}.{}", field.mapping, field.name);
        let is_untestable = |field: &Field| {
            let mut words = UNTESTABLE.split_whitespace();
            words.any(|word| word == field.mapping || word == name(field))
        };
        let modeled = table.values().filter(|field| field.class == Class::Modeled);
        let mut unproven = BTreeSet::from_iter(modeled.filter(|own| !is_untestable(own)).map(name));
        for (_, resolved) in platform.cases("resolved") {
            let whole = platform.translate(&resolved.to_string()).unwrap();
            let (root, mut found) = (resolved["kind"].as_str().unwrap_or("File"), Vec::new());
            find_fields(&table, (&resolved, root, ""), &mut found);
            for (pointer, field) in found {
                if field.class == Class::Modeled && !unproven.contains(&name(&field)) {
                    continue;
                }
                let mut reduced = resolved.clone();
                *reduced.pointer_mut(&pointer).unwrap() = Value::Null;
                match platform.translate(&reduced.to_string()) {
                    Ok(outcome) if outcome == whole => {}
                    _ if field.class == Class::Modeled => _ = unproven.remove(&name(&field)),
                    Ok(outcome) if outcome.scenario == whole.scenario => {}
                    _ => problems.push(format!("{} changes the scenario", name(&field))),
                }
            }
        }
        problems.extend(
            unproven
                .iter()
                .map(|name| format!("{name} has no effect in any case")),
        );
    }
    assert_none(&problems);
}
