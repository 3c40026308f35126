//! What `followMembers` changes in the rendered objects: the file declares the size, and the pilots own `replicas`.

use super::Cluster;
use crate::manifest::tree::{Map, Value, map};
use crate::setup::Setup;
use policies::world::Kept;
use policies::world::declared_size::MEMBERS;
use protocol::request::{PREFIX, RESTORE_MEMBERS};

/// Takes `replicas` out of the StatefulSet and the limit out of its budget, and adds the Job that gives the first size.
pub(super) fn apply(cluster: &Cluster, kept: Option<Kept>, set: &mut Map, others: &mut Vec<Map>) {
    let spec = &cluster.spec;
    let members = spec.pools.first().and_then(|pool| pool.members).unwrap_or(spec.members).to_string();
    let annotations = Map::default()
        .with(&format!("{PREFIX}{MEMBERS}"), Some(&members))
        .with(&format!("{PREFIX}{RESTORE_MEMBERS}"), spec.features.restore_from.as_ref().map(|_| &members));
    crate::manifest::merge::merge(set, &map! { "metadata": map! { "annotations": annotations } });
    remove_from_spec(set, "replicas");

    let is_members_budget = |object: &&mut Map| {
        let name = object.get("metadata").and_then(Value::name);
        object.get("kind").and_then(Value::text) == Some("PodDisruptionBudget") && name == Some(&cluster.metadata.name)
    };
    for budget in others.iter_mut().filter(is_members_budget) {
        // A spare raises it, and applying the file again must not undo that.
        remove_from_spec(budget, "maxUnavailable");
    }
    let arguments = first_size_arguments(cluster, kept);
    others.push(Setup::of(cluster.profile, set).first_size(arguments, &spec.omitted));
}

fn remove_from_spec(object: &mut Map, field: &str) {
    if let Some(spec) = object.get_mut("spec").and_then(Value::map_mut) {
        spec.remove(field);
    }
}

/// The arguments of `pilot first-size`, as the chart's `first-size.yaml` has them.
fn first_size_arguments(cluster: &Cluster, kept: Option<Kept>) -> Vec<String> {
    let spec = &cluster.spec;
    let mut arguments = vec!["first-size".to_owned(), cluster.metadata.name.clone()];
    let has_one_count = spec.pools.iter().all(|pool| pool.members.is_none());
    if kept == Some(Kept::Object) && has_one_count {
        arguments.push(format!("--members={}", spec.members));
        arguments.push("--document".to_owned());
        arguments.extend((!spec.pools.is_empty()).then(|| format!("--racks={}", spec.pools.len())));
    } else {
        arguments.push(format!("--members={}", spec.first_replicas()));
    }
    if spec.features.stopped == Some(true) {
        arguments.push("--stopped".to_owned());
    }
    arguments
}
