//! Applies the user's labels, annotations, Service settings and pod additions to the rendered objects.

use super::{Cluster, ObjectMetadata, Service, SharedSpec};
use crate::api::RACK_OF;
use crate::manifest::merge::merge;
use crate::manifest::tree::{Map, Value, list, map};
use crate::names;
use crate::pod::DATABASE;

/// Merges `pod`, `env`, `envFrom` and then `podTemplate` into the pod template.
pub(super) fn pod_template(template: &mut Map, spec: &SharedSpec) {
    let (pod, features) = (spec.pod.clone().unwrap_or_default(), &spec.features);
    if pod.platform_ids == Some(true) {
        let unset = map! { "runAsUser": Value::Nothing, "runAsGroup": Value::Nothing, "fsGroup": Value::Nothing };
        merge(template, &map! { "spec": map! { "securityContext": unset } });
    }
    let fields = |map: Option<Map>| map.filter(|map| !map.is_empty());
    let items = |list: Option<Vec<Map>>| list.filter(|list| !list.is_empty());
    let database = map! { "name": DATABASE }
        .with("env", items(features.env.clone()))
        .with("envFrom", items(features.env_from.clone()))
        .with("volumeMounts", items(pod.volume_mounts));
    let mut additions = map! { "containers": list![database] }
        .with("affinity", fields(pod.affinity))
        .with("securityContext", pod.security_context)
        .with("initContainers", pod.init_containers)
        .with("volumes", pod.volumes);
    additions.append("containers", pod.containers.unwrap_or_default());
    let metadata = Map::default().with("labels", pod.labels).with("annotations", fields(pod.annotations));
    merge(template, &map! { "metadata": metadata, "spec": additions });
    if let Some(patch) = &features.pod_template {
        merge(template, patch);
    }
}

/// Adds what the resource says about one of its objects.
pub(super) fn object(object: &mut Map, cluster: &Cluster) {
    let (set, features) = (&cluster.metadata.name, &cluster.spec.features);
    let name = object.get("metadata").and_then(Value::name).unwrap_or_default();
    let is_client_service = object.get("kind").and_then(Value::text) == Some("Service") && name == set;
    let is_for_reads = name == names::read_service(set);
    let own = match object.get("kind").and_then(Value::text) {
        Some("ServiceAccount") if name == names::account(set) => features.service_account.as_ref(),
        Some("Service") if name == crate::access::pooler_name(set) => None,
        Some("Service") if name != set && !is_for_reads => features.headless_service.as_ref(),
        Some("Service") => {
            service(object, if is_for_reads { &cluster.spec.clients.read_service } else { &features.service });
            None
        }
        Some(_) | None => None,
    };
    if is_client_service && cluster.spec.pools.first().is_some_and(|pool| pool.is_dedicated_manager(cluster.profile)) {
        // Only the pods of the other pools have this label.
        merge(object, &map! { "spec": map! { "selector": Map::default().with(RACK_OF, Some(set)) } });
    }
    for extra in own.into_iter().chain([&cluster.metadata.common]) {
        add_metadata(object, extra);
    }
}

/// Adds `service` or `readService` to its Service.
pub(crate) fn service(object: &mut Map, value: &Option<Service>) {
    let Some(service) = value else { return };
    let ranges = service.load_balancer_source_ranges.clone().filter(|ranges| !ranges.is_empty());
    let spec = Map::default().with("type", service.kind.as_ref()).with("loadBalancerSourceRanges", ranges);
    merge(object, &map! { "spec": spec });
    add_metadata(object, &service.metadata);
}

/// Adds the labels and annotations whose keys the object does not have yet.
pub(crate) fn add_metadata(object: &mut Map, extra: &ObjectMetadata) {
    let Some(metadata) = object.get_mut("metadata").and_then(Value::map_mut) else { return };
    for (field, added) in [("labels", &extra.labels), ("annotations", &extra.annotations)] {
        let Some(mut all) = added.clone().filter(|added| !added.is_empty()) else { continue };
        if let Some(own) = metadata.get(field).and_then(Value::map) {
            merge(&mut all, own);
        }
        metadata.set(field, all);
    }
}
