//! Translates each long-running container of a pod into a `[[program]]`.

use super::environment::{Environment, expand};
use super::pods::Pod;
use super::translator::Translator;
use super::values::quantity;
use super::{ensemble, probes, security};
use crate::Result;
use crate::node::Node;

/// The default of a Job's `backoffLimit`.
const JOB_RETRIES: u32 = 6;
/// The kubelet's shortest backoff.
const RESTART: &str = "10s";
/// The time that a pod may take to become ready. It may have to wait for several others.
const START_TIMEOUT: &str = "10m";

impl Translator<'_> {
    pub fn is_server(&self, pod: &Pod) -> bool {
        ensemble::server_container(pod).is_some()
    }

    /// Returns the programs of a pod. The first one owns the host and runs the init containers.
    pub fn pod(&self, pod: &Pod) -> Result<Vec<Node>> {
        let mut containers = pod.containers();
        if let Some(index) = ensemble::server_container(pod).or(pod.main_index()) {
            containers.swap(0, index);
        }
        let programs = containers
            .iter()
            .enumerate()
            .map(|(index, it)| self.program(pod, it, index == 0));
        programs.collect()
    }

    fn program(&self, pod: &Pod, container: &Node, is_first: bool) -> Result<Node> {
        let at = container;
        let own_name = container.require("name")?.str()?;
        let name = pod.program_of((!is_first).then_some(own_name));
        let mut program = at.new_map([("name", at.new_text(name))]);
        let environment = self.environment(pod, container)?;
        program.merge(self.container(pod, container, &environment)?);
        program.set("hostname", at.new_text(pod.visible_hostname()));
        let mut keys = at.new_map([("namespace", at.new_text(&pod.owner.namespace))]);
        keys.set(
            "subdomain",
            pod.subdomain()
                .map(|it| at.new_text(it))
                .unwrap_or_default(),
        );
        if let Some(grace) = pod.spec.get("terminationGracePeriodSeconds") {
            keys.set("grace", probes::seconds(grace)?);
        }
        probes::apply(container, self.inputs, &mut keys)?;
        let sidecar = pod.sidecar_position(container);
        if let Some(position) = sidecar {
            keys.set("sidecar_after", at.new_plain(position));
        } else if pod.is_job() {
            let retries = pod.owner.node.find("spec.backoffLimit");
            let retries = retries.map_or(Ok(JOB_RETRIES), Node::number)?;
            keys.set("attempts", at.new_plain(retries.saturating_add(1)));
            if is_first && pod.spec.text("restartPolicy") == Some("Never") {
                keys.set("retries_in_new_pod", at.new_plain(true));
            }
        }
        if is_first {
            keys.set(
                "after",
                pod.after
                    .as_ref()
                    .map(|it| at.new_text(it))
                    .unwrap_or_default(),
            );
            keys.set(
                "max_unavailable",
                pod.max_unavailable
                    .map(|it| at.new_plain(it))
                    .unwrap_or_default(),
            );
            self.check_claim_owners(pod);
            for init in pod.init_containers() {
                let table = self.container(pod, init, &self.environment(pod, init)?)?;
                keys.add("init", init.new_list([table]));
            }
            for port in self.services.ports_of(pod) {
                program.add("ports", at.new_list([at.new_plain(port)]));
            }
        } else {
            program.set("host", at.new_text(pod.program()));
        }
        let policy = pod
            .spec
            .text("restartPolicy")
            .filter(|_| pod.owner.kind == "Pod");
        let finishes = pod.is_job() || matches!(policy, Some("Never" | "OnFailure"));
        if policy != Some("Never") || sidecar.is_some() {
            program.set("restart", at.new_text(RESTART));
        }
        if !finishes || sidecar.is_some() {
            program.set("restart_on", at.new_text("always"));
            program.set("kind", at.new_text("service"));
            if ["startup", "readiness", "init"]
                .iter()
                .any(|it| keys.get(it).is_some())
            {
                program.set("ready", at.new_map([("pod", at.new_plain(true))]));
            }
        }
        program.set("start_timeout", at.new_text(START_TIMEOUT));
        program.set("pod", keys);
        Ok(program)
    }

    /// Returns the keys that init containers have too.
    fn container(&self, pod: &Pod, container: &Node, environment: &Environment) -> Result<Node> {
        let image = container.require("image")?;
        let mut table = container.new_map([("image", image.new_text(image.str()?))]);
        for (field, key) in [("command", "entrypoint"), ("args", "run")] {
            for word in container.items_of(field) {
                let word = expand(word, environment)?;
                self.inputs.admit_copy(&word, 0)?;
                table.add(key, container.new_list([word]));
            }
        }
        for (name, value) in environment {
            table.add("environment", value.new_map([(name, value.clone())]));
        }
        if let Some(directory) = container.get("workingDir") {
            table.set("working_directory", directory.new_text(directory.str()?));
        }
        table.set("user", self.user(pod, container)?);
        if let Some(policy) = container.get("restartPolicy")
            && (policy.as_str() != Some("Always") || pod.sidecar_position(container).is_none())
        {
            self.inputs.ignore(policy, "a container's restartPolicy");
        }
        let mut option =
            |key, value: Node| table.add("container", container.new_map([(key, value)]));
        if container.flag("securityContext.readOnlyRootFilesystem")? == Some(true) {
            option("read_only", container.new_list([container.new_text("/")]));
        }
        for (key, value) in security::groups(pod)? {
            option(key, value);
        }
        for (resource, limit) in container.entries_of("resources.limits") {
            let (key, unit) = match resource {
                _ if limit.is_null() => continue,
                "memory" => ("memory_mib", f64::from(1 << 20)),
                "cpu" => ("millicpus", 1e-3),
                _ => {
                    self.inputs.ignore(limit, &format!("limits.{resource}"));
                    continue;
                }
            };
            match (quantity(limit)? / unit).round() as u64 {
                0 if resource == "memory" && quantity(limit)? > 0.0 => self.inputs.warn(
                    limit,
                    "no container can start with a memory limit below 1 MiB\n\
                     hint: add a unit such as Mi; `m` means a thousandth of a byte",
                ),
                0 => {}
                amount => option(key, limit.new_plain(amount)),
            }
        }
        for mount in container.items_of("volumeMounts") {
            self.mount((pod, container), mount, environment, &mut table)?;
        }
        Ok(table)
    }
}
