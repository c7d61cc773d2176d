//! Tests the warnings and errors about fields that the platforms accept.

use super::*;

/// Returns a Pod with further fields in its `spec` and in its container.
fn pod(spec: &str, container: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: a}},
        spec: {{containers: [{{name: a, image: a, {container}}}], {spec}}}}}"
    )
}

fn warnings(text: &str) -> Vec<String> {
    Platform::Kubernetes.translate(text).unwrap().warnings
}

#[test]
fn the_warning_names_ignored_fields_at_any_depth() {
    let text = pod(
        "securityContext: {sysctls: [{name: a, value: b}]}, volumes: [{name: v, emptyDir: {medium: Memory}},
        {name: w, secret: {secretName: other, defaultMode: 0400}}]",
        "ports: [{containerPort: 80, hostPort: 80}], lifecycle: {preStop: {httpGet: {port: 80}}},
        livenessProbe: {exec: {command: [a]}, terminationGracePeriodSeconds: 1, period: 1}",
    );
    let expected = [
        "a preStop hook's httpGet",
        "a probe's terminationGracePeriodSeconds",
        "defaultMode",
        "emptyDir.medium",
        "hostPort",
        "sysctls",
        "the unknown field period",
    ];
    assert_eq!(warnings(&text), expected);
}

#[test]
fn a_service_that_needs_ipv6_gets_a_warning() {
    for field in ["ipFamilies: [IPv6]", "ipFamilyPolicy: RequireDualStack"] {
        let text = format!(
            "{{apiVersion: v1, kind: Service, metadata: {{name: a}},
            spec: {{clusterIP: None, selector: {{app: other}}, {field}}}}}"
        );
        assert_eq!(warnings(&text), ["the IPv6 addresses of a Service"]);
    }
}

#[test]
fn one_error_names_every_refused_field() {
    let manifests = pod(
        "hostNetwork: yes, hostPID: true",
        "volumeDevices: [{name: v}]",
    );
    let compose = "services: {a: {image: a, gpus: all, imgae: a}, b: {image: a, pid: 'service:a'}}";
    for (platform, text, fields) in [
        (
            Platform::Kubernetes,
            &*manifests,
            "hostNetwork hostPID volumeDevices",
        ),
        (Platform::Compose, compose, "gpus imgae pid"),
    ] {
        let error = platform.translate(text).unwrap_err();
        assert!(
            fields.split(' ').all(|field| error.contains(field)),
            "{error}"
        );
    }
}

#[test]
fn run_as_non_root_warns_only_if_the_user_is_root() {
    let spec = "securityContext: {runAsNonRoot: true}";
    for (own, count) in [("", 1), ("runAsUser: 5", 0), ("runAsNonRoot: false", 0)] {
        let text = pod(spec, &format!("securityContext: {{{own}}}"));
        assert_eq!(warnings(&text).len(), count, "{own}");
    }
}

#[test]
fn a_pod_that_a_listed_controller_created_is_not_added_again() {
    let owned = |owner: &str| {
        let metadata =
            format!("metadata: {{ownerReferences: [{{kind: StatefulSet, name: {owner}}}], ");
        let text = pod("", "").replace("metadata: {", &metadata);
        let outcome = Platform::Kubernetes.translate(&text).unwrap();
        outcome.scenario["program"].as_array().unwrap().len()
    };
    assert_eq!([owned("other"), owned("absent")], [3, 4]);
}
