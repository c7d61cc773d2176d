//! Finds the user and the groups of a container.

use super::pods::Pod;
use super::translator::Translator;
use crate::Result;
use crate::node::Node;

/// Returns a field of the container's security context, or else of the pod's.
fn field<'a>(pod: &Pod<'a>, container: &'a Node, name: &str) -> Option<&'a Node> {
    let path = format!("securityContext.{name}");
    container.find(&path).or(pod.spec.find(&path))
}

/// Returns the entries of `container` for the pod's further groups.
pub fn groups(pod: &Pod) -> Result<Vec<(&'static str, Node)>> {
    let mut options = Vec::new();
    if let Some(group) = pod.spec.find("securityContext.fsGroup") {
        options.push(("volume_group", group.new_plain(group.number()?)));
    }
    for group in pod.spec.items_of("securityContext.supplementalGroups") {
        let name = group.new_text(group.number()?.to_string());
        options.push(("groups", group.new_list([name])));
    }
    Ok(options)
}

impl Translator<'_> {
    /// Returns the ID or name of the container's user, or `None` if its image is unavailable.
    pub fn user_of(&self, pod: &Pod, container: &Node) -> Option<String> {
        if let Some(user) = field(pod, container, "runAsUser") {
            return user.as_str().map(String::from);
        }
        let account = self.inputs.context.image_user(container.text("image")?)?;
        let user = account.split(':').next().filter(|user| !user.is_empty());
        Some(user.unwrap_or("0").into())
    }

    /// Returns the value of `user`, which is null if the image's applies.
    pub fn user(&self, pod: &Pod, container: &Node) -> Result<Node> {
        self.check_non_root(pod, container);
        let [user, group] = ["runAsUser", "runAsGroup"].map(|name| field(pod, container, name));
        Ok(match (user, group) {
            (None, None) => Node::default(),
            (Some(user), None) => user.new_text(user.number()?.to_string()),
            (Some(user), Some(group)) => {
                user.new_text(format!("{}:{}", user.number()?, group.number()?))
            }
            (None, Some(group)) => match self.user_of(pod, container) {
                Some(user) => group.new_text(format!("{user}:{}", group.number()?)),
                None => {
                    self.inputs.ignore(group, "runAsGroup");
                    Node::default()
                }
            },
        })
    }

    /// Warns if `runAsNonRoot` makes the kubelet refuse the container, as it does for root and for
    /// any user that has only a name.
    fn check_non_root(&self, pod: &Pod, container: &Node) {
        if let Some(flag) = field(pod, container, "runAsNonRoot")
            && flag.as_flag() == Some(true)
            && let Some(user) = self.user_of(pod, container)
            && !matches!(user.parse::<u32>(), Ok(1..))
        {
            let warning = format!(
                "the kubelet would not start the container {}, because it has `runAsNonRoot` and \
                 the user `{user}`\nhint: set `runAsUser` to a number other than 0",
                container.text("name").unwrap_or_default()
            );
            self.inputs.warn(flag, warning);
        }
    }
}
