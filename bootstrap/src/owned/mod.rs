//! What the objects that pilots keep are meant to be, and how they have drifted from that. When they are corrected is decided in
//! [`policies::drift`].

pub mod adopted;
mod merge;
mod pool_pod;
pub mod racks;
pub mod rendered;

pub use merge::merge;

use policies::world::ObjectRead;
use serde_json::{Value, json};

/// What pilots make belongs to the first set, and goes with it: nothing of theirs is left behind by whoever removes what he applied.
fn owner(first: &ObjectRead) -> Value {
    json!([{ "apiVersion": "apps/v1", "kind": "StatefulSet", "name": first.name, "uid": first.uid }])
}

/// Sets a field of an object that others have written, whatever is in the way.
fn put(object: &mut Value, path: &[&str], value: Value) {
    let Some((key, rest)) = path.split_first() else {
        *object = value;
        return;
    };
    if !object.is_object() {
        *object = json!({});
    }
    put(&mut object[*key], rest, value);
}

/// Takes a field out of the object that this JSON pointer names.
fn remove(object: &mut Value, pointer: &str, key: &str) {
    if let Some(fields) = object.pointer_mut(pointer).and_then(Value::as_object_mut) {
        fields.remove(key);
    }
}
