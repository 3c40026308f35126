//! The list of all that an adoption changes, which the user reads before anything is applied.

use super::edit::{Before, Change, Step, written};
use super::facts::{Facts, Judge, in_pod};
use policies::policy::fault::quiet;

/// The notes for the first adoption of a StatefulSet, with these edits.
pub(super) fn of_adoption(judge: &Judge<'_>, facts: &Facts, edits: &[Change]) -> Vec<String> {
    let mut fields: Vec<String> = Vec::new();
    for edit in edits.iter().filter(|edit| edit.before != Before::Made) {
        let field = field(&edit.at);
        if !fields.contains(&field) {
            fields.push(field);
        }
    }
    let mut notes = vec![
        format!(
            "nothing has changed yet. Before you apply this, check that PVC {}-{}-0 exists and holds the data, because a \
             missing one is created empty",
            quiet(&facts.data.claim),
            quiet(judge.own_name())
        ),
        format!("adoption changes these fields of the StatefulSet, as --diff shows: {}", fields.join(", ")),
        "adoption restarts each pod once, stores the pilots' state on each data volume, and annotates its PVC"
            .to_owned(),
    ];
    if judge.options.is_applied {
        notes.clear();
    }
    notes.extend(judge.injection.adoption_changes().iter().map(|change| format!("adoption {change}")));
    notes
}

/// The field that holds an edit, without the path to the pod's spec or the name of a list's item.
fn field(at: &[Step]) -> String {
    let at = at.strip_prefix(in_pod(&[]).as_slice()).unwrap_or(at);
    match at.split_last() {
        Some((Step::Item { .. }, list)) => written(list),
        Some((Step::Key(_), _)) | None => written(at),
    }
}
