//! Label selectors, and the disruption budgets that use them.

use super::objects::Objects;
use super::pods::Pod;
use crate::Result;
use crate::node::Node;

/// Whether the pod has each of the `labels`.
pub fn has_labels(pod: &Pod, labels: &Node) -> bool {
    labels
        .entries()
        .all(|(key, value)| pod.label(key) == Some(value.as_str().unwrap_or_default()))
}

/// Whether a selector with `matchLabels` and `matchExpressions` selects the pod.
fn selects(selector: &Node, pod: &Pod) -> bool {
    let holds = |expression: &Node| {
        let label = expression.text("key").and_then(|it| pod.label(it));
        let is_listed = label.is_some()
            && expression
                .items_of("values")
                .iter()
                .any(|it| it.as_str() == label);
        match expression.text("operator") {
            Some("In") => is_listed,
            Some("NotIn") => !is_listed,
            Some("Exists") => label.is_some(),
            _ => label.is_none(),
        }
    };
    selector
        .get("matchLabels")
        .is_none_or(|it| has_labels(pod, it))
        && selector.items_of("matchExpressions").iter().all(holds)
}

/// Reads a number of pods, or a percentage of `total`, which Kubernetes rounds up.
fn count(value: &Node, total: u32) -> Result<u32> {
    match value.str()?.strip_suffix('%') {
        Some(percent) => Ok((value.new_text(percent).number()?.min(100) * total).div_ceil(100)),
        None => value.number(),
    }
}

/// Gives each pod the number of unavailable pods that its PodDisruptionBudgets allow.
pub fn apply_budgets(objects: &Objects, pods: &mut [Pod]) -> Result<()> {
    for budget in objects.of_kind("PodDisruptionBudget") {
        let spec = budget.node.require("spec")?;
        let mut covered = Vec::from_iter(pods.iter_mut().filter(|pod| {
            pod.owner.namespace == budget.namespace
                && spec.get("selector").is_some_and(|it| selects(it, pod))
        }));
        let total = covered.len() as u32;
        let allowed = match (spec.get("maxUnavailable"), spec.get("minAvailable")) {
            (Some(most), _) => count(most, total)?.min(total),
            (_, Some(least)) => total.saturating_sub(count(least, total)?),
            _ => total,
        };
        for pod in &mut covered {
            pod.max_unavailable = Some(pod.max_unavailable.map_or(allowed, |it| it.min(allowed)));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentage_of_pods_is_rounded_up() {
        for (written, expected) in [("0%", 0), ("34%", 2), ("200%", 3), ("5", 5)] {
            assert_eq!(count(&Node::default().new_text(written), 3), Ok(expected));
        }
    }
}
