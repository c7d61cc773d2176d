//! Orders Helm's `pre-install` and `pre-upgrade` hooks, and the chart's other pods after them.

use super::objects::helm_hook;
use super::pods::Pod;
use crate::node::Node;

/// Returns the position of a pod that Helm runs to completion before it applies the other objects
/// of the pod's set: whether that is the second set, the hook's weight, and its name.
fn rank<'a>(pod: &'a Pod) -> Option<(bool, i64, &'a str)> {
    let (is_upgrade, node) = (pod.objects.is_upgrade, &pod.owner.node);
    let wanted = if is_upgrade {
        "pre-upgrade"
    } else {
        "pre-install"
    };
    let is_hook = helm_hook(node)?
        .split(',')
        .any(|event| event.trim() == wanted);
    let weight = node
        .find("metadata.annotations")?
        .get("helm.sh/hook-weight");
    let weight = weight.and_then(|weight| weight.as_str()?.trim().parse().ok());
    let is_awaited = pod.is_job() || pod.owner.kind == "Pod" && !is_upgrade;
    (is_hook && is_awaited).then_some((is_upgrade, weight.unwrap_or(0), &pod.owner.name))
}

/// Makes each pod wait for the hooks that precede it. `programs` has the tables of each of the
/// `pods`.
pub fn order(pods: &[Pod], programs: &mut [Vec<Node>]) {
    let hooks = Vec::from_iter(pods.iter().filter_map(|pod| Some((rank(pod)?, pod))));
    for (pod, tables) in pods.iter().zip(programs) {
        let (own, at) = (rank(pod), &pod.owner.node);
        let earlier = hooks
            .iter()
            .filter(|(other, _)| own.is_none_or(|own| *other < own));
        for (_, hook) in earlier {
            for table in tables.iter_mut() {
                table.add("after", at.new_list([at.new_text(hook.program())]));
            }
        }
        if own.is_some() {
            tables[0].set("ready", at.new_map([("exit", at.new_plain(true))]));
        }
    }
}
