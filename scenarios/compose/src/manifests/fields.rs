//! Names the fields of a pod that the translation does not use, although they could matter.

use super::objects::{Object, is_in};
use crate::Result;
use crate::node::Node;
use crate::project::Inputs;

/// For each kind of mapping, the fields that are translated or cannot affect a simulation.
const CONTROLLER: &str = "backoffLimit minReadySeconds ordinals parallelism \
    persistentVolumeClaimRetentionPolicy podManagementPolicy progressDeadlineSeconds replicas \
    revisionHistoryLimit selector serviceName strategy template ttlSecondsAfterFinished \
    updateStrategy volumeClaimTemplates";
const POD: &str = "affinity automountServiceAccountToken containers dnsPolicy enableServiceLinks \
    hostname imagePullSecrets initContainers nodeName nodeSelector os preemptionPolicy priority \
    priorityClassName restartPolicy schedulerName securityContext serviceAccount serviceAccountName \
    subdomain terminationGracePeriodSeconds tolerations topologySpreadConstraints volumes";
const CONTAINER: &str = "args command env envFrom image imagePullPolicy lifecycle livenessProbe name \
    ports readinessProbe resizePolicy resources restartPolicy securityContext startupProbe \
    terminationMessagePath terminationMessagePolicy volumeMounts workingDir";
const SECURITY: &str = "allowPrivilegeEscalation appArmorProfile capabilities fsGroup \
    fsGroupChangePolicy readOnlyRootFilesystem runAsGroup runAsNonRoot runAsUser seLinuxOptions \
    seccompProfile";

/// The fields whose omission would give wrong results, with a hint.
const REFUSED: [(&str, &str); 2] = [
    (
        "hostNetwork hostPID",
        "a simulation has no nodes; remove the field",
    ),
    (
        "volumeDevices",
        "simulated hosts have no block devices; mount a file system",
    ),
];

fn check(node: &Node, accepted: &str, inputs: &Inputs) -> Result<()> {
    node.check_map()?;
    for (key, value) in node.entries().filter(|it| !is_in(accepted, it.0)) {
        let is_empty =
            value.items().is_empty() || value.is_map() && value.entries().next().is_none();
        if is_empty || matches!(value.as_str(), Some("" | "false")) {
            continue;
        }
        match REFUSED.iter().find(|it| is_in(it.0, key)) {
            Some((_, hint)) => return Err(value.unsupported(hint)),
            None => inputs.ignore(value, key),
        }
    }
    Ok(())
}

/// Checks the fields of a controller or pod `owner`, whose pods have this `spec`.
pub fn check_pod(owner: &Object, spec: &Node, inputs: &Inputs) -> Result<()> {
    if owner.kind != "Pod" {
        let own = owner.node.require("spec")?;
        check(own, CONTROLLER, inputs)?;
        if let Some(delay) = own
            .get("minReadySeconds")
            .filter(|it| it.as_str() != Some("0"))
        {
            inputs.ignore(delay, "minReadySeconds");
        }
    }
    check(spec, POD, inputs)?;
    if let Some(policy) = spec
        .get("dnsPolicy")
        .filter(|it| matches!(it.as_str(), Some("Default" | "None")))
    {
        inputs.ignore(policy, "dnsPolicy");
    }
    if spec.items_of("containers").is_empty() {
        return Err(spec.expected("`containers`"));
    }
    let containers = ["containers", "initContainers"]
        .map(|it| spec.items_of(it))
        .concat();
    for container in &containers {
        check(container, CONTAINER, inputs)?;
        if let Some(hook) = container.find("lifecycle.postStart") {
            inputs.ignore(hook, "postStart");
        }
    }
    let contexts = containers
        .iter()
        .chain([spec])
        .filter_map(|it| it.get("securityContext"));
    contexts
        .into_iter()
        .try_for_each(|it| check(it, SECURITY, inputs))
}
