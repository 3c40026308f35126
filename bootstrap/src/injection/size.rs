//! Moves a manifest's count of members from `replicas`, which the pilots then own, to the annotation that they follow.

use super::companions::{identity, mark};
use super::edit::{Editor, Step, find, keys};
use super::log_of;
use crate::manifest::{Map, Value};
use crate::profile::Profile;
use crate::setup::Setup;
use protocol::defaults::Field;

const MEMBERS: &str = "request.pilotmesh.io/members";
const RESTORE_MEMBERS: &str = "request.pilotmesh.io/restore-members";

pub(super) fn annotation(name: &str) -> Vec<Step> {
    keys(&["metadata", "annotations", name])
}

/// The count that the pilots follow, if an injection has handed it over. The user may have edited it since.
pub(crate) fn wanted(set: &Map) -> Option<u32> {
    log_of(set)?.iter().find(|change| change.at == annotation(MEMBERS))?;
    set.get("metadata")?.text_at(&["annotations", MEMBERS])?.parse().ok()
}

pub(super) fn hand_over(editor: &mut Editor, is_restored: bool) {
    let replicas = keys(&["spec", "replicas"]);
    let members = find(editor.root(), &replicas).and_then(Value::whole).unwrap_or(1);
    // A stopped cluster has no pilot that could follow a count.
    if members == 0 {
        return;
    }
    editor.remove(&replicas);
    editor.set(&annotation(MEMBERS), members.to_string());
    // Kubernetes starts with one pod, and a restore must wait for the others.
    if is_restored {
        editor.set(&annotation(RESTORE_MEMBERS), members.to_string());
    }
}

/// The Job that sizes a StatefulSet which Kubernetes has created with one pod.
///
/// Over the volumes of an earlier one, that pod has no majority, so no coordinator could add the others.
pub(super) fn first_size_job(profile: &Profile, injected: &Map, omitted: &[Field]) -> Option<Map> {
    let members = wanted(injected)?;
    let (_, set) = identity(injected);
    let arguments = vec!["first-size".to_owned(), set.to_owned(), format!("--members={members}")];
    let mut job = Setup::of(profile, injected).first_size(arguments, omitted);
    mark(&mut job, set);
    Some(job)
}

/// Puts the count back into a StatefulSet whose other edits are undone.
pub(super) fn take_back(set: &mut Map, members: u32) {
    if let Some(spec) = set.get_mut("spec").and_then(Value::map_mut)
        && (members != 1 || spec.get("replicas").is_some())
    {
        spec.set("replicas", members);
    }
    let metadata = set.get_mut("metadata").and_then(Value::map_mut);
    if let Some(annotations) = metadata.and_then(|metadata| metadata.get_mut("annotations")).and_then(Value::map_mut) {
        annotations.remove(MEMBERS);
    }
}

/// What the user must do before the pilots get the `replicas` of a StatefulSet that runs.
pub(super) fn warning(set: &Value) -> String {
    let name = set.text_at(&["metadata", "name"]).unwrap_or_default();
    format!(
        "warning: the pilots take over spec.replicas, so first run `kubectl apply edit-last-applied statefulset/{name}`, and \
         delete that field there. Otherwise `kubectl apply` resets it to 1, and all other members restart at once"
    )
}
