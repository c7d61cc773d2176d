//! One Kubernetes object, and the data of a ConfigMap or a Secret.

use crate::Result;
use crate::node::Node;
use crate::project::Inputs;
use base64::Engine;
use indexmap::IndexMap;

pub const DEFAULT_NAMESPACE: &str = "default";

/// One Kubernetes object.
pub struct Object {
    pub kind: String,
    pub name: String,
    pub namespace: String,
    pub node: Node,
}

impl Object {
    /// Whether `other` is this object, or another version of it.
    pub fn is_same(&self, other: &Object) -> bool {
        (&self.kind, &self.name, &self.namespace) == (&other.kind, &other.name, &other.namespace)
    }

    /// Names a value by what its file says, because a run reads Secrets without the scenario's
    /// `namespace`.
    pub fn value_name(&self, key: &str) -> String {
        let namespace = self
            .node
            .text("metadata.namespace")
            .filter(|name| !name.is_empty());
        format!(
            "{}/{}/{key}",
            namespace.unwrap_or(DEFAULT_NAMESPACE),
            self.name
        )
    }

    /// Returns the values of a ConfigMap or Secret that are text.
    pub fn data(&self, inputs: &Inputs) -> Result<IndexMap<String, Node>> {
        let (encoded, plain) = match &*self.kind {
            "Secret" => ("data", "stringData"),
            _ => ("binaryData", "data"),
        };
        let mut data = IndexMap::new();
        for (key, value) in self.node.entries_of(encoded) {
            let text = value.as_str().unwrap_or_default().replace(['\n', '\r'], "");
            let bytes = base64::prelude::BASE64_STANDARD.decode(text);
            match String::from_utf8(bytes.map_err(|_| value.expected("Base64"))?) {
                Ok(text) => _ = data.insert(key.into(), value.new_text(text)),
                Err(_) => {
                    inputs.ignore(value, &format!("the binary value {}", self.value_name(key)))
                }
            }
        }
        for (key, value) in self.node.entries_of(plain) {
            let text = if value.is_null() { "" } else { value.str()? };
            data.insert(key.into(), value.new_text(text));
        }
        Ok(data)
    }
}
