//! Builds a container's variables, expands `$(NAME)`, and implements the downward API.

use super::pods::Pod;
use super::translator::Translator;
use super::values::quantity;
use crate::Result;
use crate::node::Node;
use crate::scenario::values::literal;
use indexmap::IndexMap;
use std::collections::BTreeMap;

/// The variables of a container. Their texts are escaped for a scenario, and can have placeholders.
pub type Environment = IndexMap<String, Node>;

/// The CPUs and the memory in bytes that a container without limits sees.
const NODE_SIZE: (f64, f64) = (2.0, 4.0 * (1 << 30) as f64);

/// Replaces each `$(NAME)` of a defined variable, and `$$` with `$`. Any other reference stays as
/// it is, up to its first closing parenthesis. The result is escaped.
pub fn expand(value: &Node, environment: &Environment) -> Result<Node> {
    let (mut out, mut rest) = (value.new_text(""), value.as_str().unwrap_or_default());
    let mut pending = String::new();
    while let Some((before, after)) = rest.split_once('$') {
        let reference = after.strip_prefix('(').and_then(|it| it.split_once(')'));
        pending += before;
        rest = match reference.map(|(name, tail)| (name, environment.get(name), tail)) {
            Some((_, Some(found), tail)) => {
                // Any brace could start a placeholder together with the value that follows.
                out.push(&value.new_text(std::mem::take(&mut pending).replace('{', "{lbrace}")));
                out.push(found);
                tail
            }
            Some((name, None, tail)) => {
                pending += &format!("$({name})");
                tail
            }
            None => {
                pending.push('$');
                after.strip_prefix('$').unwrap_or(after)
            }
        };
    }
    out.push(&literal(&value.new_text(pending + rest))?);
    Ok(out)
}

/// Returns the value of a `fieldRef` or `resourceFieldRef` in `source`, escaped for a scenario.
pub fn downward(source: &Node, pod: &Pod, container: &Node) -> Result<Option<Node>> {
    if let Some(reference) = source.get("resourceFieldRef") {
        let resource = reference.require("resource")?;
        let mut containers = pod.containers().into_iter().chain(pod.init_containers());
        let named = containers.find(|other| other.text("name") == reference.text("containerName"));
        let (owner, name) = (named.unwrap_or(container), resource.str()?);
        // A request defaults to its limit.
        let own = [name, &name.replace("requests.", "limits.")]
            .into_iter()
            .find_map(|name| owner.find(&format!("resources.{name}")));
        let default = match resource.str()? {
            "limits.cpu" => NODE_SIZE.0,
            "limits.memory" => NODE_SIZE.1,
            _ => 0.0,
        };
        let divisor = reference.get("divisor").map_or(Ok(0.0), quantity)?;
        // Dividing whole numbers of thousandths avoids a rounding error before `ceil`.
        let [amount, divisor] = [
            own.map_or(Ok(default), quantity)?,
            if divisor > 0.0 { divisor } else { 1.0 },
        ]
        .map(|number| (number * 1e3).round());
        let quotient = (amount / divisor).ceil() as u64;
        return Ok(Some(source.new_text(quotient.to_string())));
    }
    let Some(path) = source.find("fieldRef.fieldPath") else {
        return Ok(None);
    };
    let lines = |section: &str| {
        let entries = BTreeMap::from_iter(pod.template.entries_of(section)).into_iter();
        let lines =
            entries.map(|(key, value)| format!("{key}={:?}", value.as_str().unwrap_or_default()));
        Vec::from_iter(lines).join("\n")
    };
    let (field, key) = path.str()?.split_once('[').unwrap_or((path.str()?, ""));
    let key = key.trim_matches(['\'', '"', ']']);
    let text = match field {
        "status.podIP" | "status.podIPs" | "status.hostIP" | "status.hostIPs" => {
            return Ok(Some(path.new_text("{host.address}")));
        }
        "metadata.name" => return Ok(Some(path.new_text(pod.visible_name()))),
        "metadata.uid" => return Ok(Some(path.new_text("{pod.uid}"))),
        "metadata.namespace" => pod.owner.namespace.clone(),
        "metadata.labels" | "metadata.annotations" if key.is_empty() => lines(field),
        "metadata.labels" => pod.label(key).unwrap_or_default().into(),
        "metadata.annotations" => {
            let value = pod
                .template
                .find(field)
                .and_then(|it| it.get(key)?.as_str());
            value.unwrap_or_default().into()
        }
        "spec.nodeName" => format!("node-{}", pod.name),
        "spec.serviceAccountName" => pod
            .spec
            .text("serviceAccountName")
            .or(pod.spec.text("serviceAccount"))
            .unwrap_or("default")
            .into(),
        _ => return Err(path.unsupported("use a field of the downward API")),
    };
    literal(&path.new_text(text)).map(Some)
}

impl Translator<'_> {
    /// Returns the variables that the manifest defines, after those for the Services.
    pub fn environment(&self, pod: &Pod, container: &Node) -> Result<Environment> {
        let (namespace, mut all) = (&*pod.owner.namespace, Environment::new());
        let has_links = pod.spec.flag("enableServiceLinks")? != Some(false);
        let links = self
            .services
            .links(has_links.then_some(namespace))
            .into_iter();
        all.extend(links.map(|(name, value)| (name, pod.objects.root.new_text(value))));
        let data = |kind, reference| {
            pod.objects
                .data((kind, namespace), (reference, "name"), self.inputs)
        };
        for source in container.items_of("envFrom") {
            let (kind, reference) = match source.get("secretRef") {
                Some(reference) => ("Secret", reference),
                None => ("ConfigMap", source.require("configMapRef")?),
            };
            for (name, value) in data(kind, reference)? {
                all.insert(
                    format!("{}{name}", source.text("prefix").unwrap_or_default()),
                    literal(&value)?,
                );
            }
        }
        for entry in container.items_of("env") {
            let keyed = [
                ("Secret", "valueFrom.secretKeyRef"),
                ("ConfigMap", "valueFrom.configMapKeyRef"),
            ];
            let keyed = keyed
                .into_iter()
                .find_map(|(kind, path)| Some((kind, entry.find(path)?)));
            let value = match (keyed, entry.get("valueFrom")) {
                (Some((kind, reference)), _) => {
                    let key = reference.require("key")?;
                    match data(kind, reference)?.get(key.str()?) {
                        Some(value) => literal(value)?,
                        None if reference.flag("optional")? == Some(true) => continue,
                        None => {
                            return Err(key.expected(&format!("a key of the {kind} that has text")));
                        }
                    }
                }
                (None, Some(source)) => {
                    let value = downward(source, pod, container)?;
                    value
                        .ok_or_else(|| source.unsupported("use a ConfigMap, a Secret or a field"))?
                }
                (None, None) => expand(entry.get("value").unwrap_or(&entry.new_text("")), &all)?,
            };
            self.inputs.admit_copy(&value, 0)?;
            all.insert(entry.require("name")?.str()?.into(), value);
        }
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> Node {
        Node::default().new_text(text)
    }

    #[test]
    fn only_defined_and_unescaped_references_are_expanded() {
        let environment = Environment::from_iter([("A".to_string(), text("1"))]);
        for (written, expected) in [
            ("$(A)$(A)", "11"),
            ("$$(A)", "$(A)"),
            ("$(B) $A", "$(B) $A"),
            ("$(echo $(A) $$) $(A", "$(echo $(A) $) $(A"),
            ("$(B $$)", "$(B $$)"),
        ] {
            let expanded = expand(&text(written), &environment).expect(written);
            assert_eq!(expanded.as_str(), Some(expected));
        }
    }
}
