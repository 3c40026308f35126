//! The pod template after the user's additions. Kubernetes accepts a StatefulSet with most of these errors, and then creates no pod.

use crate::manifest::Value;
use crate::pod::DATABASE;
use crate::profile::rules::{MOUNT_SINGLE_FILES, WRITABLE};
use crate::resource::Cluster;
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::FaultKind;
use std::collections::BTreeSet;

pub(super) fn check(reader: &mut Reader, spec: &Found<'_>, cluster: &Cluster) {
    let Some(field) = ["podTemplate", "pod", "env"].into_iter().find_map(|name| spec.find(name)) else { return };
    let Some(set) = cluster.render().ok().and_then(|mut objects| objects.pop()?.remove("spec")) else { return };
    let mut refuse = |found: String, rule: &str, remedy: &str| {
        reader.fault(field.node.at, "the pod template", FaultKind::Conflict, found, rule, remedy);
    };
    for label in cluster.profile.labels(&cluster.metadata.name).selector().entries() {
        if set.at(&["template", "metadata", "labels", &label.key]) != Some(&label.value) {
            refuse(
                format!("changing the label {}", label.key),
                "keep it, because it selects the members",
                "use another key",
            );
        }
    }
    let pod = set.at(&["template", "spec"]).unwrap_or(&Value::Nothing);
    if pod.at(&["hostNetwork"]) == Some(&Value::Flag(true)) {
        refuse("using hostNetwork".into(), "give each pilot its own ports", "remove it");
    }
    let claims = set.list_at(&["volumeClaimTemplates"]).iter().filter_map(|claim| claim.text_at(&["metadata", "name"]));
    let mut volumes = BTreeSet::new();
    for name in
        claims.chain(pod.list_at(&["volumes"]).iter().filter_map(Value::name)).filter(|name| !volumes.insert(*name))
    {
        refuse(format!("defining volume {name} twice"), "have unique names", "rename yours");
    }
    let mut names = BTreeSet::new();
    for container in pod.list_at(&["initContainers"]).iter().chain(pod.list_at(&["containers"])) {
        let name = container.name().unwrap_or_default();
        if !names.insert(name) || container.at(&["image"]).is_none() {
            let remedy =
                "to change one of ours, name database under containers, or a native sidecar under initContainers";
            refuse(format!("adding container {name}"), "give it an image and a unique name", remedy);
        }
        for volume in
            container.list_at(&["volumeMounts"]).iter().filter_map(Value::name).filter(|v| !volumes.contains(v))
        {
            refuse(format!("mounting volume {volume} in container {name}"), "define it", "add it to spec.pod.volumes");
        }
    }
    let Some(database) = pod.list_at(&["containers"]).iter().find(|container| container.name() == Some(DATABASE))
    else {
        return refuse("without the database container".into(), "keep it", "remove the null");
    };
    if [database, pod].iter().find_map(|owner| owner.at(&["securityContext", "runAsUser"])) == Some(&Value::Whole(0)) {
        refuse("setting runAsUser to 0".into(), "not run the database as root", "choose another user");
    }
    let is_read_only = database.at(&["securityContext", "readOnlyRootFilesystem"]) == Some(&Value::Flag(true));
    if is_read_only && !cluster.profile.read_only_root {
        let rule = "let the pilot and the server write to the image's configuration directory";
        let remedy = "remove it; the restricted Pod Security level does not require it";
        refuse("setting readOnlyRootFilesystem".into(), rule, remedy);
    }
    for mount in database.list_at(&["volumeMounts"]) {
        if cluster.profile.blocks_writes(mount, pod.list_at(&["volumes"])) {
            let found = format!("mounting a read-only volume at {}", mount.text_at(&["mountPath"]).unwrap_or_default());
            refuse(found, WRITABLE, MOUNT_SINGLE_FILES);
        }
    }
    let data_dir = cluster.profile.data_dir;
    let is_data = |mount: &Value| mount.name() == Some("data") && mount.text_at(&["mountPath"]) == Some(data_dir);
    if !database.list_at(&["volumeMounts"]).iter().any(is_data) {
        refuse(format!("replacing the mount at {data_dir}"), "keep the data on its PVC", "choose another path");
    }
    let is_uid = |variable: &Value| {
        variable.name() == Some("POD_UID")
            && variable.text_at(&["valueFrom", "fieldRef", "fieldPath"]) == Some("metadata.uid")
    };
    if !database.list_at(&["env"]).iter().any(is_uid) {
        refuse("replacing the variable POD_UID".into(), "keep it for the launcher", "rename yours");
    }
}

/// The warnings about the cloud identity that the pilot needs for backups.
pub(super) fn identity_warnings(cluster: &Cluster) -> Vec<String> {
    let Some(backup) = &cluster.spec.features.backup else { return Vec::new() };
    let Some(set) = cluster.render().ok().and_then(|mut objects| objects.pop()) else { return Vec::new() };
    crate::identity::warnings(cluster.profile, &backup.storage, &Value::from(set), DATABASE)
}
