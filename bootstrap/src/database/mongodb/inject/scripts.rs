//! The scripts that may set a replica set up: those in its pods, in their ConfigMaps, and in the Jobs of the input.

use crate::injection::companions::identity;
use crate::injection::facts::Judge;
use crate::manifest::Value;
use serde_json::json;

/// The text of all those objects, for a search by keyword.
pub(super) fn text(judge: &Judge<'_>) -> String {
    let jobs = judge.others.iter().filter(|object| identity(object).0 == "Job");
    let mut specs: Vec<&Value> = jobs.filter_map(|job| job.get("spec")).collect();
    specs.extend(judge.set.at(&["spec"]));
    let mut all = String::new();
    for pod in specs.into_iter().filter_map(|spec| spec.at(&["template", "spec"])) {
        all.push_str(&json!(pod).to_string());
        let names = pod.list_at(&["volumes"]).iter().filter_map(|volume| volume.text_at(&["configMap", "name"]));
        for data in names.filter_map(|name| judge.other("ConfigMap", name)?.get("data")) {
            all.push_str(&json!(data).to_string());
        }
    }
    all
}
