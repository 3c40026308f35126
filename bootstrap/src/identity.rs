//! Cloud workload identities, which a webhook hands to every container of a pod.

use crate::backup::Backup;
use crate::manifest::Value;
use crate::profile::Profile;

/// The pod annotations that list the containers to leave out, on EKS and on AKS.
const SKIP: [&str; 2] = ["eks.amazonaws.com/skip-containers", "azure.workload.identity/skip-containers"];

/// The pod label without which AKS hands out no identity.
const AZURE_LABEL: &str = "azure.workload.identity/use";

/// The warnings about the identity with which the pods of this StatefulSet reach their backups.
pub(crate) fn warnings(profile: &Profile, backup: &Backup, set: &Value, container: &str) -> Vec<String> {
    let mut all = Vec::from_iter(shared(profile, backup, set, container));
    if profile.backs_up_itself || backup.ambient_credentials != Some(true) || !backup.destination.starts_with("az://") {
        return all;
    }
    if set.text_at(&["spec", "template", "metadata", "labels", AZURE_LABEL]) != Some("true") {
        all.push(format!("the pods get no workload identity on AKS: give them the label `{AZURE_LABEL}: \"true\"`"));
    }
    if backup.credentials_secret.is_none() {
        all.push(
            "an Azure identity does not name the storage account: put AZURE_STORAGE_ACCOUNT_NAME into the backup's \
             credentials Secret, or into the pilot container's variables"
                .to_owned(),
        );
    }
    all
}

/// A warning if the database container of this StatefulSet gets an identity that only the pilot needs.
///
/// The annotation is left to the user, because adding it restarts every member.
fn shared(profile: &Profile, backup: &Backup, set: &Value, container: &str) -> Option<String> {
    if profile.backs_up_itself || backup.ambient_credentials != Some(true) {
        return None;
    }
    let skips = |key: &&str| {
        let listed = set.text_at(&["spec", "template", "metadata", "annotations", key]).unwrap_or_default();
        listed.split([',', ';']).any(|name| name.trim() == container)
    };
    if SKIP.iter().any(skips) {
        return None;
    }
    Some(format!(
        "container {container} shares the pod's cloud identity, and so can read and delete the backups: give the pods the \
         annotation `{}: {container}` on EKS, or `{}: {container}` on AKS",
        SKIP[0], SKIP[1]
    ))
}
