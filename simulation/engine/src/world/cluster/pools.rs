//! The pools that the cluster resource lists.

use super::{Cluster, NAMESPACE, SET, sidecar};
use crate::world::pools::ROLES;
use crate::world::racks::{RACKS, Sizes};
use serde_json::{Value, json};

impl Cluster {
    /// Makes the first StatefulSet the first pool of an Elasticsearch cluster, and lists these pools.
    pub(crate) fn deploy_pools(&mut self, sizes: Sizes) {
        let ([(name, _), ..], [roles, ..]) = (RACKS, ROLES);
        let mut pilot = sidecar(0);
        pilot[0]["args"] =
            json!(["--database=elasticsearch", format!("--rack={name}"), format!("--roles={}", roles.join(","))]);
        let path = format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{SET}");
        self.patch(0, &path, json!({"spec": {"template": {"spec": {"initContainers": pilot}}}}));
        self.list_pools(0, sizes);
    }

    /// A user lists the pools whose size is not 0.
    pub(crate) fn list_pools(&mut self, now: u64, sizes: Sizes) {
        let listed = RACKS.iter().zip(ROLES).zip(sizes.0).filter(|(_, members)| *members > 0);
        let pools: Vec<Value> = listed
            .map(|(((name, _), roles), members)| json!({"name": name, "roles": roles, "members": members}))
            .collect();
        let spec = json!({"members": null, "pools": pools, "resources": {"limits": {"memory": "8Gi"}}, "storage": {"size": "1Gi"}});
        // The model's pilots read every resource under this kind.
        let path = format!("/apis/pilotmesh.io/v1alpha1/namespaces/{NAMESPACE}/cassandraclusters/{SET}");
        self.patch(now, &path, json!({"spec": spec}));
    }

    /// The sizes that the resource lists, if it has pools and its status does not refuse the list.
    pub(crate) fn pool_sizes(&self) -> Option<Sizes> {
        let document = self.object(self.documents?.0, SET)?;
        let pools = document["spec"]["pools"].as_array()?;
        let mut conditions = document["status"]["conditions"].as_array().into_iter().flatten();
        let size =
            |name: &str| u32::try_from(pools.iter().find(|pool| pool["name"] == name)?["members"].as_u64()?).ok();
        let refused = conditions.any(|condition| condition["type"] == "RacksRefused");
        (!refused).then(|| Sizes(RACKS.map(|(name, _)| size(name).unwrap_or(0))))
    }
}
