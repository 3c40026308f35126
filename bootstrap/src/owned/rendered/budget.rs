//! The PodDisruptionBudget of a cluster without a cluster resource. The pilots set a limit that is missing, and make up for
//! the pods of retired members.

use super::DRIFT;
use policies::world::{Drift, ObjectRead};
use serde_json::{Value, json};

/// The `maxUnavailable` that the pilots have set in place of 1.
const RAISED_TO: &str = "pilotmesh.io/raised-to";

/// Whether the pilots have set this budget's limit to 0.
pub(super) fn is_closed_by_pilots(budget: &Value) -> bool {
    budget["metadata"]["annotations"][RAISED_TO] == "0"
}

/// The change that lets so many pods be unavailable. A budget with any other limit is the user's choice, and stays.
pub fn allow_unavailable((object, found): &(ObjectRead, Value), unavailable: u64) -> Option<Drift> {
    let annotations = &found["metadata"]["annotations"];
    let given = &found["spec"]["maxUnavailable"];
    let is_missing = given.is_null() && found["spec"]["minAvailable"].is_null();
    let limit = if is_missing { None } else { Some(given.as_u64()?) };
    let raised_to = annotations[RAISED_TO].as_str().and_then(|text| text.parse::<u64>().ok());
    let chosen = limit.filter(|limit| *limit != 1 && raised_to != Some(*limit));
    let wanted = chosen.unwrap_or(unavailable);
    let note = (chosen.is_none() && unavailable != 1).then_some(wanted);
    if annotations[DRIFT] == "ignore" || (Some(wanted) == limit && note == raised_to) {
        return None;
    }
    let patch = json!({
        "metadata": { "annotations": { RAISED_TO: note.map(|limit| limit.to_string()) } },
        "spec": { "maxUnavailable": wanted },
    });
    Some(Drift::Changed { object: object.clone(), fields: vec!["spec.maxUnavailable".to_owned()], patch })
}
