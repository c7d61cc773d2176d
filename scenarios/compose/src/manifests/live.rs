//! Removes what a cluster adds to manifests, so that the output of `kubectl get` translates like
//! its source.

use super::object::Object;
use crate::node::{Node, Value};
use std::collections::BTreeSet;

/// The start of the name of the volume with a pod's credentials for the API server.
const TOKEN_VOLUME: &str = "kube-api-access-";

/// Removes each object that a controller among `objects` has created, and each pod's credentials.
pub fn remove_generated(objects: &mut Vec<Object>) {
    let known = BTreeSet::from_iter(
        (objects.iter())
            .map(|object| [&object.namespace, &object.kind, &object.name].map(String::clone)),
    );
    objects.retain(|object| {
        let is_known = |owner: &Node| {
            let [kind, name] = ["kind", "name"].map(|key| owner.text(key).unwrap_or_default());
            known.contains(&[&*object.namespace, kind, name].map(String::from))
        };
        let mut owners = object.node.items_of("metadata.ownerReferences").iter();
        !["Pod", "ReplicaSet"].contains(&&*object.kind) || !owners.any(is_known)
    });
    let pods = objects.iter_mut().filter(|object| object.kind == "Pod");
    for spec in pods.filter_map(|pod| pod.node.get_mut("spec")) {
        remove_token(spec, "volumes");
        for list in ["containers", "initContainers"] {
            for (_, container) in spec
                .get_mut(list)
                .map(Node::children_mut)
                .unwrap_or_default()
            {
                remove_token(container, "volumeMounts");
            }
        }
    }
}

fn remove_token(node: &mut Node, list: &str) {
    if let Some(Value::List(items)) = node.get_mut(list).map(|own| &mut own.value) {
        items.retain(|item| {
            !item
                .text("name")
                .unwrap_or_default()
                .starts_with(TOKEN_VOLUME)
        });
    }
}
