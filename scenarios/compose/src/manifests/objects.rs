//! Reads the objects in files and directories of manifests, and the data of ConfigMaps and Secrets.

use super::live;
use super::object::{DEFAULT_NAMESPACE, Object};
use super::validation::KUBERNETES;
use super::values::is_in;
use crate::node::Node;
use crate::project::fields::Field;
use crate::project::{Inputs, yaml};
use crate::reference::{EnvFiles, Source, Variable};
use crate::{Context, Result, all_or_errors};
use indexmap::IndexMap;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use zabsim_types::error;

/// The maximum number of objects.
const OBJECTS_MAX: usize = 2_000;

/// The ConfigMap that Kubernetes creates in each namespace.
const CLUSTER_CERTIFICATE: &str = "kube-root-ca.crt";

/// The kinds that are translated.
const TRANSLATED: &str = "ConfigMap DaemonSet Deployment Job PersistentVolumeClaim Pod \
    PodDisruptionBudget ReplicaSet Secret Service StatefulSet";

/// The kinds that cannot affect pods in a cluster without an API server and outside traffic.
const IRRELEVANT: &str = "ClusterRole ClusterRoleBinding Ingress IngressClass Namespace \
    PersistentVolume PodSecurityPolicy PriorityClass Role RoleBinding ServiceAccount StorageClass";

pub struct Objects {
    /// The name of the first file or directory.
    pub name: String,
    /// The position of the first file.
    pub root: Node,
    /// Whether this is the second set of manifests.
    pub is_upgrade: bool,
    /// The namespace of the objects that name none.
    namespace: String,
    paths: Vec<String>,
    all: Vec<Object>,
}

/// Returns each field of the table with its path, such as `Pod.spec.containers.name`.
pub fn list_fields() -> Vec<(String, Field)> {
    let kinds = TRANSLATED.split_whitespace();
    Vec::from_iter(kinds.flat_map(|kind| KUBERNETES.list(kind, kind)))
}

/// Returns the YAML and JSON files of a directory in order, as `kubectl apply -f` reads them, or
/// else the file itself.
fn files_of(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = path.read_dir() else {
        return vec![path.into()];
    };
    let mut files = Vec::from_iter(entries.flatten().map(|it| it.path()));
    files.retain(|it| {
        let extension = it.extension().unwrap_or_default().to_string_lossy();
        is_in("json yaml yml", &extension.to_lowercase()) && it.is_file()
    });
    files.sort();
    files
}

/// Whether the first of `paths` is a directory, or a file with an object.
pub fn are_manifests(paths: &[PathBuf], context: &dyn Context) -> bool {
    let has_object = |text: String| {
        let documents = yaml::parse(
            &text,
            &paths[0],
            &Inputs::new(context, ""),
            yaml::Duplicates::KeepLast,
        );
        let is_object = |it: &Node| it.get("apiVersion").is_some() || it.get("kind").is_some();
        // Both translations report invalid YAML in the same way.
        documents.is_ok_and(|it| it.iter().any(is_object))
    };
    paths[0].is_dir() || context.read(&paths[0]).is_ok_and(has_object)
}

/// Returns the text values of all Secrets, by `NAMESPACE/SECRET/KEY`.
///
/// # Errors
/// If the manifests cannot be read.
pub fn read_secrets(paths: &[PathBuf], context: &dyn Context) -> Result<BTreeMap<String, String>> {
    let (inputs, mut values) = (Inputs::new(context, ""), BTreeMap::new());
    for secret in Objects::load(paths, None, true, &inputs)?.of_kind("Secret") {
        for (key, value) in secret.data(&inputs)? {
            values.insert(secret.value_name(&key), value.str()?.into());
        }
    }
    Ok(values)
}

/// Returns the occasions on which Helm applies the object, or `None` if it is not a hook.
pub fn helm_hook(node: &Node) -> Option<&str> {
    let annotations = node.find("metadata.annotations")?;
    annotations.get("helm.sh/hook")?.as_str()
}

impl Objects {
    pub fn load(
        paths: &[PathBuf],
        namespace: Option<&str>,
        is_upgrade: bool,
        inputs: &Inputs,
    ) -> Result<Objects> {
        let stem = paths[0]
            .file_stem()
            .map(|it| it.to_string_lossy().into_owned());
        let mut objects = Objects {
            name: stem.unwrap_or("manifests".into()),
            root: Node::at(&paths[0], 0),
            paths: Vec::from_iter(paths.iter().map(|it| it.display().to_string())),
            is_upgrade,
            namespace: namespace.unwrap_or(DEFAULT_NAMESPACE).into(),
            all: Vec::new(),
        };
        let mut is_empty = true;
        for file in paths.iter().flat_map(|it| files_of(it)) {
            let text = inputs.read(&file, &Node::at(&file, 0))?;
            for document in yaml::parse(&text, &file, inputs, yaml::Duplicates::KeepLast)? {
                objects.add(&document, inputs)?;
                is_empty = false;
            }
        }
        if is_empty && !paths[0].is_dir() {
            return Err(objects.root.error(yaml::EMPTY));
        }
        Ok(objects)
    }

    fn add(&mut self, node: &Node, inputs: &Inputs) -> Result<()> {
        let Some(kind) = node
            .text("kind")
            .filter(|_| node.get("apiVersion").is_some())
        else {
            return Err(
                node.error(error!("this document is not a Kubernetes object").hint(
                    "it needs `apiVersion` and `kind`; \
                 render charts with `helm template`, and overlays with `kubectl kustomize`",
                )),
            );
        };
        if kind.ends_with("List")
            && node
                .get("metadata")
                .is_none_or(|it| it.get("name").is_none())
        {
            return (node.items_of("items").iter()).try_for_each(|it| self.add(it, inputs));
        }
        let is_applied = helm_hook(node)
            .is_none_or(|it| it.contains("install") || self.is_upgrade && it.contains("upgrade"));
        if is_in(IRRELEVANT, kind) || !is_applied {
            return Ok(());
        }
        // The groups of custom resources are domain names.
        let is_custom = node.text("apiVersion").is_some_and(|it| it.contains('.'));
        if is_custom || !is_in(TRANSLATED, kind) {
            inputs.ignore(node, &format!("the kind {kind}"));
            return Ok(());
        }
        let metadata = node.require("metadata")?;
        let name = metadata.get("name").or(metadata.get("generateName"));
        let object = Object {
            kind: kind.into(),
            name: name
                .map_or_else(|| metadata.require("name"), Ok)?
                .str()?
                .trim_end_matches('-')
                .into(),
            namespace: metadata
                .text("namespace")
                .filter(|it| !it.is_empty())
                .unwrap_or(&self.namespace)
                .into(),
            node: node.clone(),
        };
        // A later definition replaces an earlier one, as it would when applied.
        self.all.retain(|it| !it.is_same(&object));
        self.all.push(object);
        match self.all.len() > OBJECTS_MAX {
            true => Err(node.error(format!(
                "the manifests exceed the limit of {OBJECTS_MAX} objects"
            ))),
            false => Ok(()),
        }
    }

    /// Checks the fields of all objects, and removes what a cluster would have added to them.
    pub fn check(&mut self, inputs: &Inputs) -> Result<()> {
        live::remove_generated(&mut self.all);
        let objects = self.all.iter_mut();
        all_or_errors(objects.map(|own| KUBERNETES.check(&own.kind, &mut own.node, inputs)))?;
        Ok(())
    }

    pub fn iter(&self) -> impl Iterator<Item = &Object> {
        self.all.iter()
    }

    pub fn of_kind<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Object> {
        self.iter().filter(move |it| it.kind == kind)
    }

    /// Returns the data of the ConfigMap or Secret that the field `name_key` of `reference` names.
    /// It is empty if the object is missing and optional. A Secret's values keep their source.
    pub fn data(
        &self,
        (kind, namespace): (&str, &str),
        (reference, name_key): (&Node, &str),
        inputs: &Inputs,
    ) -> Result<IndexMap<String, Node>> {
        let name = reference.require(name_key)?;
        let found = self
            .of_kind(kind)
            .find(|it| Some(&*it.name) == name.as_str() && it.namespace == namespace);
        let Some(object) = found else {
            return match reference.flag("optional")? {
                Some(true) => Ok(IndexMap::new()),
                _ if (kind, name.as_str()) == ("ConfigMap", Some(CLUSTER_CERTIFICATE)) => {
                    inputs.ignore(name, "the API server's certificate");
                    Ok(IndexMap::new())
                }
                _ => Err(name.error(
                    error!("the {kind} `{}` is not in the manifests", name.str()?)
                        .hint(format!("add it to the namespace {namespace}")),
                )),
            };
        };
        let mut data = object.data(inputs)?;
        for (key, value) in &mut data {
            inputs.admit_copy(value, 0)?;
            if kind == "Secret" {
                let variable = Variable {
                    name: object.value_name(key),
                    source: Source::Manifest,
                    files: EnvFiles {
                        paths: self.paths.clone(),
                        ..EnvFiles::default()
                    },
                    is_secret: true,
                    checksum: None,
                };
                inputs.sources.mark(value, variable);
            }
        }
        Ok(data)
    }
}
