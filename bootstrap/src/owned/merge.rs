//! A three-way merge: our fields as they are meant, without those that were ours and are no more, and everybody else's as they are.
//!
//! Server-side apply comes to much the same, but only by writing. Whether anything differs has to be known before that, and in a decision.

use policies::world::{Drift, ObjectRead};
use serde_json::{Map, Value};

/// Fields that are one value, or lists of such. One label more selects other pods; and a variable, a volume or a probe that has our source
/// beside somebody else's is refused by the API.
const WHOLE: [&str; 6] = ["selector", "env", "volumes", "startupProbe", "livenessProbe", "readinessProbe"];

/// What `found` is to be, where `meant` is ours now and `before` was.
pub fn merge(before: &Value, meant: &Value, found: &Value) -> Value {
    merge_field("", before, meant, found)
}

fn merge_field(field: &str, before: &Value, meant: &Value, found: &Value) -> Value {
    match (meant, found) {
        (Value::Object(ours), Value::Object(fields)) if !WHOLE.contains(&field) => {
            let mut merged = fields.clone();
            merged.retain(|key, _| before.get(key).is_none());
            merged.extend(
                ours.iter().map(|(key, value)| (key.clone(), merge_field(key, &before[key], value, &found[key]))),
            );
            merged.into()
        }
        (Value::Array(ours), Value::Array(items)) if are_named(ours) => {
            let before = before.as_array().map_or(&[][..], Vec::as_slice);
            let mut merged: Vec<Value> =
                ours.iter().map(|one| merge_field(field, same(before, one), one, same(items, one))).collect();
            for (place, item) in items.iter().enumerate() {
                if same(ours, item).is_null() && same(before, item).is_null() {
                    merged.insert(place.min(merged.len()), item.clone());
                }
            }
            merged.into()
        }
        _ => meant.clone(),
    }
}

/// Whether each has a name of its own. Other lists, as that of arguments, are one value.
fn are_named(items: &[Value]) -> bool {
    items.iter().all(|item| item["name"].is_string() && std::ptr::eq(same(items, item), item))
}

/// The one of these that is this item: by its name, or by its number where it is a port that somebody has renamed.
fn same<'a>(items: &'a [Value], item: &Value) -> &'a Value {
    let by = |key: &str| items.iter().find(|other| !item[key].is_null() && other[key] == item[key]);
    by("name").or_else(|| by("port")).unwrap_or(&Value::Null)
}

/// How `found` differs from what it is to be; none where it does not.
pub(super) fn drift(object: &ObjectRead, found: &Value, merged: &Value) -> Option<Drift> {
    let mut fields = Vec::new();
    let patch = (found != merged).then(|| patch("", found, merged, &mut fields))?;
    Some(Drift::Changed { object: object.clone(), fields, patch })
}

fn patch(path: &str, from: &Value, to: &Value, fields: &mut Vec<String>) -> Value {
    let (Value::Object(old), Value::Object(new)) = (from, to) else {
        fields.push(path.trim_start_matches('.').to_owned());
        return to.clone();
    };
    let keys = new.keys().chain(old.keys().filter(|key| !new.contains_key(*key)));
    let changed = keys.filter(|key| from[*key] != to[*key]);
    changed
        .map(|key| (key.clone(), patch(&format!("{path}.{key}"), &from[key], &to[key], fields)))
        .collect::<Map<_, _>>()
        .into()
}
