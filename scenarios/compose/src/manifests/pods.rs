//! Lists the pods that the controllers in the manifests would create.

use super::object::Object;
use super::objects::Objects;
use super::values::{is_in, is_sidecar, port_number};
use crate::Result;
use crate::node::Node;
use crate::program_name::valid_name;
use crate::project::Inputs;
use zabsim_types::error;

/// The maximum number of replicas of one controller.
const REPLICAS_MAX: u32 = 50;
/// The maximum ordinal of a StatefulSet's first pod.
const FIRST_ORDINAL_MAX: u32 = 999;
/// The maximum number of pods.
const PODS_MAX: usize = 200;
/// The length to which a program's name is cut, before its ordinal.
const STEM_MAX: usize = 46;

/// The length to which Kubernetes cuts a name before it appends a random suffix.
const GENERATED_PREFIX_MAX: usize = 58;
/// Stands for the hash of a Deployment's template in the names of its pods.
const TEMPLATE_HASH: &str = "5d8c7b9f64";

pub struct Pod<'a> {
    /// The set of manifests that has the pod.
    pub objects: &'a Objects,
    /// The controller, or the pod's own object.
    pub owner: &'a Object,
    pub name: String,
    /// The position among the replicas, or `None` for a pod without a controller.
    pub ordinal: Option<u32>,
    /// The node with the pod's `metadata` and `spec`.
    pub template: &'a Node,
    pub spec: &'a Node,
    /// The name of the pod that must be ready before this one is created.
    pub after: Option<String>,
    pub max_unavailable: Option<u32>,
    /// A word that tells the pod's programs from those of another pod with the same name.
    pub qualifier: Option<String>,
    /// The name of the container that owns the host, if that is not simply the first.
    pub main: Option<&'a str>,
    /// Whether an upgrade adds, removes or replaces the pod.
    pub is_changed: bool,
}

impl<'a> Pod<'a> {
    /// Whether `other` is this pod, or its version in another set of manifests.
    pub fn is_same(&self, other: &Pod) -> bool {
        self.owner.is_same(other.owner) && self.program() == other.program()
    }

    pub fn is_job(&self) -> bool {
        self.owner.kind == "Job"
    }

    pub fn is_stateful(&self) -> bool {
        self.owner.kind == "StatefulSet"
    }

    /// Returns the name of the program of the first container, or of another `container`.
    pub fn program_of(&self, container: Option<&str>) -> String {
        let whole = [
            Some(&*self.owner.name),
            self.qualifier.as_deref(),
            container,
        ];
        let whole = Vec::from_iter(whole.into_iter().flatten()).join("-");
        // The end tells the workloads of one release apart.
        let stem = whole
            .get(whole.len().saturating_sub(STEM_MAX)..)
            .unwrap_or(&whole);
        valid_name(&format!(
            "{stem}{}",
            self.ordinal.map_or(String::new(), |it| format!("-{it}"))
        ))
    }

    pub fn program(&self) -> String {
        self.program_of(None)
    }

    pub fn hostname(&self) -> &str {
        let own = self.spec.text("hostname").filter(|_| !self.is_stateful());
        own.unwrap_or(&self.name)
    }

    /// Returns the name that the pod's containers see, escaped for a scenario.
    pub fn visible_name(&self) -> String {
        let prefix = match &*self.owner.kind {
            "Pod" | "StatefulSet" => return self.name.clone(),
            "Deployment" => format!("{}-{TEMPLATE_HASH}-", self.owner.name),
            _ => format!("{}-", self.owner.name),
        };
        format!("{prefix:.GENERATED_PREFIX_MAX$}{{pod.suffix}}")
    }

    /// Returns the hostname that the pod's containers see, escaped for a scenario.
    pub fn visible_hostname(&self) -> String {
        match self.hostname() {
            own if own == self.name => self.visible_name(),
            chosen => chosen.into(),
        }
    }

    /// Returns the number of ordinary init containers before `container`, if that is a sidecar.
    pub fn sidecar_position(&self, container: &Node) -> Option<usize> {
        let all = self.spec.items_of("initContainers").iter();
        let earlier = all.take_while(|other| !std::ptr::eq(*other, container));
        let is_listed = earlier.clone().count() < self.spec.items_of("initContainers").len();
        is_listed.then(|| earlier.filter(|other| !is_sidecar(other)).count())
    }

    /// Returns the name of the Service under which the hostname resolves.
    pub fn subdomain(&self) -> Option<&'a str> {
        let name = match self.is_stateful() {
            true => self.owner.node.text("spec.serviceName"),
            false => self.spec.text("subdomain"),
        };
        name.filter(|it| !it.is_empty())
    }

    /// Returns the value of a label, including those that a StatefulSet or a Job adds.
    pub fn label(&self, key: &str) -> Option<&str> {
        match key {
            "statefulset.kubernetes.io/pod-name" if self.is_stateful() => Some(&self.name),
            "apps.kubernetes.io/pod-index" if self.is_stateful() => self.name.rsplit('-').next(),
            "job-name" | "batch.kubernetes.io/job-name" if self.is_job() => Some(&self.owner.name),
            _ => self.template.find("metadata.labels")?.get(key)?.as_str(),
        }
    }

    /// Returns the containers that keep running. Sidecars among the init containers come last.
    pub fn containers(&self) -> Vec<&'a Node> {
        let sidecars = self
            .spec
            .items_of("initContainers")
            .iter()
            .filter(|it| is_sidecar(it));
        Vec::from_iter(self.spec.items_of("containers").iter().chain(sidecars))
    }

    /// Returns the position of the container [`Self::main`], if the pod has it.
    pub fn main_index(&self) -> Option<usize> {
        (self.containers().iter()).position(|container| container.text("name") == self.main)
    }

    pub fn init_containers(&self) -> impl Iterator<Item = &'a Node> {
        self.spec
            .items_of("initContainers")
            .iter()
            .filter(|it| !is_sidecar(it))
    }

    /// Returns the number of a port, which one of the containers may define by name.
    pub fn port(&self, value: &Node) -> Option<u32> {
        port_number(self.containers(), value)
    }
}

/// Returns the number of pods for the `spec` of a controller or a pod.
fn count(spec: &Node, inputs: &Inputs) -> Result<u32> {
    let written = spec.get("replicas").or(spec.get("parallelism"));
    let mut count = written.map_or(Ok(1), Node::number)?;
    if let Some(completions) = spec.get("completions") {
        if completions.number()? > count {
            inputs.ignore(completions, "the completions that exceed parallelism");
        }
        count = count.min(completions.number()?);
    }
    match written.filter(|_| count > REPLICAS_MAX) {
        Some(excess) => Err(excess.expected(&format!("at most {REPLICAS_MAX}"))),
        None => Ok(count),
    }
}

pub fn all<'a>(objects: &'a Objects, inputs: &Inputs) -> Result<Vec<Pod<'a>>> {
    let mut pods = Vec::new();
    let kinds = "DaemonSet Deployment Job Pod ReplicaSet StatefulSet";
    for owner in objects.iter().filter(|it| is_in(kinds, &it.kind)) {
        let own = owner.node.require("spec")?;
        let template = match &*owner.kind {
            "Pod" => &owner.node,
            _ => own.require("template")?,
        };
        let spec = template.require("spec")?;
        if spec.items_of("containers").is_empty() {
            return Err(spec.expected("`containers`"));
        }
        let count = count(own, inputs)?;
        let first = match own.find("ordinals.start") {
            Some(start) if start.number()? > FIRST_ORDINAL_MAX => {
                inputs.ignore(start, &format!("an ordinal above {FIRST_ORDINAL_MAX}"));
                FIRST_ORDINAL_MAX
            }
            start => start.map_or(Ok(0), Node::number)?,
        };
        let is_ordered =
            owner.kind == "StatefulSet" && own.text("podManagementPolicy") != Some("Parallel");
        let name = |ordinal: u32| format!("{}-{ordinal}", owner.name);
        for ordinal in first..first + count {
            let has_controller = owner.kind != "Pod";
            pods.push(Pod {
                objects,
                owner,
                name: if has_controller {
                    name(ordinal)
                } else {
                    owner.name.clone()
                },
                ordinal: has_controller.then_some(ordinal),
                template,
                spec,
                after: (is_ordered && ordinal > first).then(|| name(ordinal - 1)),
                max_unavailable: None,
                qualifier: None,
                main: None,
                is_changed: false,
            });
        }
        if pods.len() > PODS_MAX {
            return Err(own.error(format!("the manifests exceed the limit of {PODS_MAX} pods")));
        }
    }
    if pods.is_empty() {
        let ignored = inputs.take_warnings(&objects.root.file).concat();
        return Err(objects
            .root
            .error(error!("the manifests create no pod").hint(format!(
                "zabsim runs no operator, so it needs a StatefulSet, \
             Deployment, Job or Pod{}{ignored}",
                if ignored.is_empty() { "" } else { "; " }
            ))));
    }
    Ok(pods)
}
