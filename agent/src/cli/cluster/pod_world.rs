//! What the coordinator's own functions need to judge one pod.

use super::{Cluster, objects};
use anyhow::Context;
use policies::database::DatabaseTraits;
use policies::world::{ObservedState, PodFacts, SetFacts};
use steps::kubernetes::translate::pods::revision as revision_facts;

/// Whether a pod is current does not depend on its database.
pub(in crate::cli) static ANY_DATABASE: DatabaseTraits = DatabaseTraits::neutral("any");

/// A world with the pod's StatefulSet, and the template that the pod was created from.
pub(in crate::cli) async fn read(cluster: &Cluster, set: &SetFacts, pod: &PodFacts) -> anyhow::Result<ObservedState> {
    let wanted = set.revision.as_ref().context("the StatefulSet controller has not seen the change")?;
    let mut world = ObservedState::of(set.clone(), &ANY_DATABASE);
    if let Some(made) = pod.revision.as_ref().filter(|made| *made != wanted) {
        let path = format!("/apis/apps/v1/namespaces/{}/controllerrevisions/{made}", cluster.namespace);
        let revision = objects::read(&cluster.client, &path).await?;
        let template = revision.map(|revision| revision_facts(&revision["data"]["spec"]["template"]));
        world.revisions.extend(template.map(|template| (made.clone(), template)));
    }
    Ok(world)
}
