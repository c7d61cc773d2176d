//! Orders the pods of Helm's hooks and the chart's other pods, as "Chart Hooks" in Helm's manual does.

use super::object::Object;
use super::objects::helm_hook;
use super::pods::Pod;
use crate::Result;
use crate::node::Node;
use zabsim_types::error;

/// The kind of each reference in a variable or a volume, its path, and its key for the name.
const REFERENCES: [(&str, &str, &str); 6] = [
    ("ConfigMap", "configMap", "name"),
    ("ConfigMap", "configMapRef", "name"),
    ("ConfigMap", "valueFrom.configMapKeyRef", "name"),
    ("Secret", "secret", "secretName"),
    ("Secret", "secretRef", "name"),
    ("Secret", "valueFrom.secretKeyRef", "name"),
];

/// The steps of an installation or an upgrade.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Before,
    Objects,
    After,
}

/// The position at which Helm creates an object. Positions are ordered by their fields.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Position<'a> {
    is_upgrade: bool,
    step: Step,
    weight: i64,
    name: &'a str,
}

impl<'a> Position<'a> {
    fn of(object: &'a Object, is_upgrade: bool) -> Self {
        let action = if is_upgrade { "upgrade" } else { "install" };
        let events = helm_hook(&object.node).unwrap_or_default().split(',');
        let steps = events.filter_map(|event| match event.trim().strip_suffix(action)? {
            "pre-" => Some(Step::Before),
            "post-" => Some(Step::After),
            _ => None,
        });
        let annotations = object.node.find("metadata.annotations");
        let weight = annotations.and_then(|all| all.get("helm.sh/hook-weight")?.as_str());
        Position {
            is_upgrade,
            step: steps.min().unwrap_or(Step::Objects),
            weight: weight
                .and_then(|text| text.trim().parse().ok())
                .unwrap_or(0),
            name: &object.name,
        }
    }

    /// Whether a pod here starts or changes only after the hook at `hook` has finished.
    fn follows(self, hook: Position) -> bool {
        match (hook.step, self.step) {
            (Step::Before, Step::Objects) => true,
            (Step::Before, _) => hook < self,
            (Step::After, Step::After) => hook.is_upgrade == self.is_upgrade && hook < self,
            _ => false,
        }
    }
}

/// Makes each pod wait for the hooks that precede it. `programs` has the tables of each of the
/// `pods`.
pub fn order(pods: &[Pod], programs: &mut [Vec<Node>]) -> Result<()> {
    // Helm waits for no other kind.
    let finishes = |pod: &Pod| pod.is_job() || pod.owner.kind == "Pod" && !pod.objects.is_upgrade;
    let positions = pods
        .iter()
        .map(|pod| Position::of(pod.owner, pod.objects.is_upgrade));
    let positions = Vec::from_iter(positions);
    for ((pod, own), tables) in pods.iter().zip(&positions).zip(programs) {
        let (at, hooks) = (&pod.owner.node, pods.iter().zip(&positions));
        for (hook, _) in hooks.filter(|(hook, position)| finishes(hook) && own.follows(**position))
        {
            for table in tables.iter_mut() {
                table.add("after", at.new_list([at.new_text(hook.program())]));
            }
        }
        if own.step == Step::Before && finishes(pod) {
            tables[0].set("ready", at.new_map([("exit", at.new_plain(true))]));
            if !own.is_upgrade {
                check_references(pod)?;
            }
        }
    }
    Ok(())
}

/// Fails if a `pre-install` hook needs a ConfigMap or Secret that Helm creates after all such hooks.
fn check_references(pod: &Pod) -> Result<()> {
    let containers = pod.containers().into_iter().chain(pod.init_containers());
    let variables =
        containers.flat_map(|own| own.items_of("env").iter().chain(own.items_of("envFrom")));
    for source in variables.chain(pod.spec.items_of("volumes")) {
        for (kind, path, key) in REFERENCES {
            let Some(reference) = source.find(path) else {
                continue;
            };
            let mut objects = pod.objects.of_kind(kind);
            let named = objects.find(|object| {
                Some(&*object.name) == reference.text(key)
                    && object.namespace == pod.owner.namespace
            });
            if let Some(object) =
                named.filter(|object| Position::of(object, false).step != Step::Before)
                && reference.flag("optional")? != Some(true)
            {
                return Err(reference.error(error!("the pre-install hook {} needs the {kind} `{}`, which Helm creates only after it", pod.owner.name, object.name).hint(format!("make that {kind} a pre-install hook with a lower weight"))));
            }
        }
    }
    Ok(())
}
