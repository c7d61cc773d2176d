//! Translates a container's mounts into `files`, `volumes` and read-only paths.

use super::environment::{Environment, downward, expand};
use super::pods::Pod;
use super::translator::Translator;
use crate::Result;
use crate::node::Node;
use crate::scenario::values::literal;
use std::collections::BTreeSet;

/// The files of a volume, by their relative paths. Their texts are escaped for a scenario.
type Files = Vec<(String, Node)>;

impl Translator<'_> {
    /// Adds one of the container's `volumeMounts` to its `table`.
    pub fn mount(
        &self,
        (pod, container): (&Pod, &Node),
        mount: &Node,
        environment: &Environment,
        table: &mut Node,
    ) -> Result<()> {
        let name = mount.require("name")?;
        let target = format!("/{}", mount.require("mountPath")?.str()?.trim_matches('/'));
        let part = match mount.get("subPathExpr") {
            Some(expression) => expand(expression, environment)?.str()?.into(),
            None => mount.text("subPath").unwrap_or_default().to_string(),
        };
        let part = part.trim_start_matches("./").trim_matches('/');
        let is_named = |it: &&Node, path| it.text(path) == name.as_str();
        let mut templates = pod.owner.node.items_of("spec.volumeClaimTemplates").iter();
        let template = templates.find(|it| is_named(it, "metadata.name"));
        let volume = template.or(pod
            .spec
            .items_of("volumes")
            .iter()
            .find(|it| is_named(it, "name")));
        let volume = volume.ok_or_else(|| name.expected("the name of one of the pod's volumes"))?;
        let mut add = |key, value| table.add(key, value);
        let directory = mount.new_map([(&format!("{target}/"), mount.new_text(""))]);
        let files = self.files(volume, pod, container)?;
        let is_read_only = mount.flag("readOnly")? == Some(true)
            || volume.flag("persistentVolumeClaim.readOnly")? == Some(true);
        if files.is_some() || is_read_only {
            add(
                "container",
                mount.new_map([("read_only", mount.new_list([mount.new_text(&target)]))]),
            );
        }
        let Some(files) = files else {
            let source = self.storage(volume, template.is_some(), (pod, name.str()?), part)?;
            // Kubernetes never fills a volume from the image.
            add("files", directory);
            add(
                "volumes",
                mount.new_list([mount.new_text(format!("{source}:{target}"))]),
            );
            return Ok(());
        };
        if let Some((_, text)) = files.iter().find(|it| it.0 == part) {
            add("files", mount.new_map([(&target, text.clone())]));
            return Ok(());
        }
        add("files", directory);
        let prefix = if part.is_empty() {
            String::new()
        } else {
            format!("{part}/")
        };
        for (path, text) in files {
            if let Some(path) = path.strip_prefix(&prefix) {
                add(
                    "files",
                    mount.new_map([(&format!("{target}/{path}"), text)]),
                );
            }
        }
        Ok(())
    }

    /// Warns if a container that is not root writes to a claim that nothing gives to its user. Such
    /// a claim belongs to root on block storage, but not with every provisioner.
    pub fn check_claim_owners(&self, pod: &Pod) {
        let is_root = |container: &Node| {
            let user = self.user_of(pod, container);
            matches!(user.as_deref(), None | Some("0" | "root"))
        };
        let templates = pod.owner.node.items_of("spec.volumeClaimTemplates").iter();
        let volumes = pod.spec.items_of("volumes").iter();
        let claims = volumes.filter(|volume| volume.get("persistentVolumeClaim").is_some());
        let names = templates.filter_map(|template| template.text("metadata.name"));
        for name in names.chain(claims.filter_map(|volume| volume.text("name"))) {
            let writes = |container: &&Node| {
                let mut mounts = container.items_of("volumeMounts").iter();
                mounts.any(|mount| {
                    mount.text("name") == Some(name) && mount.text("readOnly") != Some("true")
                })
            };
            let mut writers = pod
                .init_containers()
                .chain(pod.containers())
                .filter(writes)
                .peekable();
            if let Some(&first) = writers.peek()
                && pod.spec.find("securityContext.fsGroup").is_none()
                && !writers.any(is_root)
            {
                self.inputs.warn(first, format!(
                    "a user other than root writes to the claim {name} of {}, which belongs to root on \
                     block storage\nhint: set `fsGroup` in the pod's `securityContext`",
                    pod.owner.name
                ));
            }
        }
    }

    /// Returns the scenario's name for the subdirectory `part` of a writable volume.
    fn storage(
        &self,
        volume: &Node,
        is_template: bool,
        (pod, name): (&Pod, &str),
        part: &str,
    ) -> Result<String> {
        let claim = volume.text("persistentVolumeClaim.claimName");
        let is_persistent = is_template || claim.is_some();
        let is_defined = |it: &str| {
            let mut claims = self
                .pods
                .iter()
                .flat_map(|it| it.objects.of_kind("PersistentVolumeClaim"));
            claims.any(|claim| claim.name == it)
        };
        if let Some(claim) = claim.filter(|it| !is_defined(it)) {
            let warning = format!("the claim {claim} is not in the manifests, so it starts empty");
            self.inputs.warn(volume, warning);
        }
        let owner = match claim {
            Some(claim) if self.has_several_users(claim) => Some(claim.to_string()),
            _ if self.is_server(pod) || !self.is_shared_in_pod(pod, name) => None,
            Some(claim) => Some(claim.to_string()),
            None if is_persistent => Some(format!("{}-{name}", pod.program())),
            None => Some(format!("pod%{}%{name}", pod.program())),
        };
        let separator = if part.is_empty() { "" } else { "/" };
        Ok(match owner {
            Some(owner) => {
                if is_persistent {
                    let warning = format!(
                        "crashes never lose unsynced writes to {name}, which several containers mount"
                    );
                    self.inputs.warn(volume, warning);
                }
                if !part.is_empty() {
                    self.inputs
                        .ignore(volume, "that a subPath of a shared volume is inside it");
                }
                format!("{owner}{separator}{part}").replace('/', "%")
            }
            None if is_persistent => format!("claim/{}{separator}{part}", claim.unwrap_or(name)),
            None => format!("pod/{name}{separator}{part}"),
        })
    }

    /// Whether several pods mount the claim `name`, before or after an upgrade.
    fn has_several_users(&self, name: &str) -> bool {
        let uses = |it: &Node| it.text("persistentVolumeClaim.claimName") == Some(name);
        let mut users =
            (self.pods.iter()).filter(|it| it.spec.items_of("volumes").iter().any(uses));
        let first = users.next();
        users.any(|it| first.is_some_and(|first| !first.is_same(it)))
    }

    /// Whether several of the pod's hosts mount the volume `name`, before or after an upgrade. The
    /// init containers run on the host of the main container.
    fn is_shared_in_pod(&self, pod: &Pod, name: &str) -> bool {
        let mounts = |container: &&Node| {
            let mut mounts = container.items_of("volumeMounts").iter();
            mounts.any(|it| it.text("name") == Some(name))
        };
        let mut hosts = BTreeSet::new();
        for version in self.pods.iter().filter(|it| it.is_same(pod)) {
            let containers = version.containers();
            let main = containers[version.main_index().unwrap_or(0)].text("name");
            let names = containers
                .into_iter()
                .filter(mounts)
                .map(|it| it.text("name"));
            hosts.extend(names.map(|it| it.filter(|_| it != main)));
            hosts.extend(version.init_containers().filter(mounts).map(|_| None));
        }
        hosts.len() > 1
    }

    /// Returns the files of a volume that Kubernetes generates, or `None` for any other.
    fn files(&self, volume: &Node, pod: &Pod, container: &Node) -> Result<Option<Files>> {
        if let Some(projected) = volume.get("projected") {
            let mut all = Vec::new();
            for source in projected.items_of("sources") {
                all.extend(self.files(source, pod, container)?.unwrap_or_default());
            }
            return Ok(Some(all));
        }
        if let Some(api) = volume.get("downwardAPI") {
            let file = |item: &Node| {
                let text =
                    downward(item, pod, container)?.ok_or_else(|| item.expected("`fieldRef`"))?;
                Ok((item.require("path")?.str()?.into(), text))
            };
            return api
                .items_of("items")
                .iter()
                .map(file)
                .collect::<Result<_>>()
                .map(Some);
        }
        let (kind, source) = match (volume.get("configMap"), volume.get("secret")) {
            (Some(source), _) => ("ConfigMap", source),
            (_, Some(source)) => ("Secret", source),
            _ => return Ok(None),
        };
        let name_key = if source.get("secretName").is_some() {
            "secretName"
        } else {
            "name"
        };
        let data = pod.objects.data(
            (kind, &pod.owner.namespace),
            (source, name_key),
            self.inputs,
        )?;
        let items = source.items_of("items");
        let mut keys = items.iter().filter_map(|it| it.get("key"));
        if let Some(key) = keys.find(|it| it.as_str().is_none_or(|it| !data.contains_key(it)))
            && source.flag("optional")? != Some(true)
        {
            let warning = format!("the {kind} has no text for the key {}", key.str()?);
            self.inputs.warn(key, warning + ", so that file is missing");
        }
        let mut files = Vec::new();
        for (key, text) in &data {
            let selected = items
                .iter()
                .filter(|it| it.text("key") == Some(key))
                .filter_map(|it| it.text("path"));
            for path in selected.chain(items.is_empty().then_some(&**key)) {
                files.push((path.trim_start_matches("./").into(), literal(text)?));
            }
        }
        Ok(Some(files))
    }
}
