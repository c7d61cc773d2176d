//! Orders the start of Helm's `pre-install` hooks and of the chart's other pods.

use super::objects::helm_hook;
use super::pods::Pod;
use crate::node::Node;

/// Returns the weight of a pod that Helm runs to completion before it creates the other objects.
fn pre_install_weight(pod: &Pod) -> Option<i64> {
    let mut events = helm_hook(&pod.owner.node)?.split(',');
    let is_awaited = ["Job", "Pod"].contains(&&*pod.owner.kind) && !pod.objects.is_upgrade;
    (is_awaited && events.any(|event| event.trim() == "pre-install")).then_some(())?;
    let annotations = pod.owner.node.find("metadata.annotations")?;
    let weight = annotations
        .get("helm.sh/hook-weight")
        .and_then(Node::as_str);
    Some(
        weight
            .and_then(|text| text.trim().parse().ok())
            .unwrap_or(0),
    )
}

/// Makes each pod wait for the hooks that precede it, by weight and then by name. `programs` has
/// the tables of each of the `pods`.
pub fn order(pods: &[Pod], programs: &mut [Vec<Node>]) {
    let rank = |pod: &Pod| Some((pre_install_weight(pod)?, pod.owner.name.clone()));
    for (pod, tables) in pods
        .iter()
        .zip(programs)
        .filter(|(pod, _)| !pod.objects.is_upgrade)
    {
        let (own, at) = (rank(pod), &pod.owner.node);
        let earlier = pods.iter().filter(|other| {
            rank(other).is_some_and(|other| own.as_ref().is_none_or(|own| other < *own))
        });
        for hook in earlier {
            for table in tables.iter_mut() {
                table.add("after", at.new_list([at.new_text(hook.program())]));
            }
        }
        if own.is_some() {
            tables[0].set("ready", at.new_map([("exit", at.new_plain(true))]));
        }
    }
}
