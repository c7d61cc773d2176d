//! Compares two sets of manifests, and scripts the rollouts that lead from one to the other.
//!
//! The scenario has the containers of both sets. Their key `pod.rollout` says how they differ.

use super::ensemble::{process_settings, server_container};
use super::object::Object;
use super::objects::helm_hook;
use super::pods::Pod;
use super::services::Services;
use crate::Result;
use crate::node::Node;
use crate::project::Inputs;
use crate::scenario::toml::inline;
use zabsim_types::error;

/// The time from the beginning of the faults to the rollouts.
const START: &str = "10s";

/// Gives both versions of a pod the same programs, and any other pod its own. Drops the Jobs that
/// an upgrade does not run.
pub fn align(pods: &mut Vec<Pod>) {
    for mut pod in std::mem::take(pods) {
        let is_earlier = |it: &&Pod| it.owner.is_same(pod.owner) && it.name == pod.name;
        let earlier = pods.iter().find(is_earlier);
        if pod.is_job() && pod.objects.is_upgrade {
            let is_new = earlier.is_none_or(|it| inline(it.spec) != inline(pod.spec));
            if !helm_hook(&pod.owner.node).map_or(is_new, |it| it.contains("upgrade")) {
                continue;
            }
        }
        if let Some(earlier) = earlier.filter(|_| !pod.is_job()) {
            pod.qualifier.clone_from(&earlier.qualifier);
            pod.main = earlier.containers()[0].text("name");
        } else if let Some(other) = pods.iter().find(|it| it.program() == pod.program()) {
            pod.qualifier = Some(match &pod.owner.namespace {
                own if *own != other.owner.namespace => own.clone(),
                _ if pod.objects.is_upgrade => "next".into(),
                _ => pod.owner.kind.to_lowercase(),
            });
        }
        pods.push(pod);
    }
}

fn set_change(program: &mut Node, change: Node) {
    program.add("pod", program.new_map([("rollout", change)]));
}

/// Returns the text of the settings whose change makes a controller replace a pod.
fn template(program: &Node) -> String {
    let mut settings = process_settings(program);
    if let Some(pod) = settings.get_mut("pod") {
        pod.remove("after");
        pod.remove("max_unavailable");
    }
    inline(&settings)
}

/// Merges the versions of each pod. `programs` has the tables of each of the aligned `pods`.
pub fn merge<'a>(
    pods: Vec<Pod<'a>>,
    programs: Vec<Vec<Node>>,
    services: &Services,
    inputs: &Inputs,
) -> Result<(Vec<Pod<'a>>, Vec<Vec<Node>>)> {
    check_ensembles(&pods)?;
    let (mut added, mut all): (Vec<_>, Vec<_>) =
        (pods.into_iter().zip(programs)).partition(|it| it.0.objects.is_upgrade);
    for (pod, programs) in all.iter_mut().filter(|it| !it.0.is_job()) {
        let later = added.extract_if(.., |it| it.0.is_same(pod)).next();
        if let Some((next, _)) = &later {
            check_strategy(next.owner, inputs);
            services.check_upgrade(pod, next)?;
            pod.is_changed = inline(pod.template) != inline(next.template);
        }
        merge_containers(programs, later.map_or(Vec::new(), |it| it.1));
        pod.is_changed |= programs.iter().any(|it| it.find("pod.rollout").is_some());
    }
    for (mut pod, later) in added {
        let mut programs = Vec::new();
        merge_containers(&mut programs, later);
        if pod.is_job() {
            let kind = programs[0].new_text("job");
            programs[0].set("kind", kind);
        }
        pod.is_changed = true;
        all.push((pod, programs));
    }
    match all.iter().any(|it| it.0.is_changed) {
        true => Ok(all.into_iter().unzip()),
        false => Err(all[0].0.owner.node.error(
            error!("the manifests in `upgrade` have the same pods as these")
                .hint("render them with the new image, settings or number of replicas"),
        )),
    }
}

fn merge_containers(programs: &mut Vec<Node>, mut later: Vec<Node>) {
    for program in programs.iter_mut() {
        let is_same = |it: &mut Node| it.text("name") == program.text("name");
        let next = later.extract_if(.., is_same).next();
        match next {
            None => set_change(program, program.new_text("removes")),
            Some(next) if template(&next) == template(program) => {}
            Some(next) => {
                if let Some(ready) = next.get("ready") {
                    program.set("ready", ready.clone());
                }
                set_change(program, process_settings(&next));
            }
        }
    }
    for mut program in later {
        let change = program.new_text("adds");
        set_change(&mut program, change);
        programs.push(program);
    }
}

/// Refuses a change to or from a standalone server, whose log is observed in another way.
fn check_ensembles(pods: &[Pod]) -> Result<()> {
    let servers = pods.iter().filter(|it| server_container(it).is_some());
    let (next, first): (Vec<_>, Vec<_>) = servers.partition(|it| it.objects.is_upgrade);
    let is_kept = |pod: &&Pod| next.iter().any(|it| it.is_same(pod));
    let is_supported = first.iter().any(is_kept) && (first.len() == 1) == (next.len() == 1);
    match next.first().or(first.first()).filter(|_| !is_supported) {
        None => Ok(()),
        Some(pod) => Err(pod.owner.node.error(
            error!("an upgrade cannot replace the ZooKeeper ensemble, or scale it from or to one server").hint("test each set of manifests alone"),
        )),
    }
}

fn check_strategy(owner: &Object, inputs: &Inputs) {
    for (path, default) in [
        ("spec.updateStrategy.type", "RollingUpdate"),
        ("spec.updateStrategy.rollingUpdate.partition", "0"),
        ("spec.updateStrategy.rollingUpdate.maxUnavailable", "1"),
        ("spec.updateStrategy.rollingUpdate.maxSurge", "0"),
        ("spec.strategy.type", "RollingUpdate"),
        ("spec.strategy.rollingUpdate.maxUnavailable", "1"),
        ("spec.strategy.rollingUpdate.maxSurge", "0"),
    ] {
        if let Some(value) = (owner.node.find(path)).filter(|it| it.as_str() != Some(default)) {
            inputs.ignore(value, path.trim_start_matches("spec."));
        }
    }
}

/// Returns a fault for each controller whose pods change. `targets` has the host of each of the
/// `pods`.
pub fn rollouts(pods: &[Pod], targets: &[String]) -> Vec<Node> {
    let mut changed = Vec::from_iter(pods.iter().zip(targets).filter(|it| it.0.is_changed));
    let mut faults = Vec::new();
    while let Some(owner) = changed.first().map(|it| it.0.owner) {
        let (at, own) = (
            &owner.node,
            changed.extract_if(.., |it| it.0.owner.is_same(owner)),
        );
        let action = at.new_map([("rollout", at.new_list(own.map(|it| at.new_text(it.1))))]);
        faults.push(at.new_map([("at", at.new_text(START)), ("do", action)]));
    }
    faults
}
