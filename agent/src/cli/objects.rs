//! Objects of the Kubernetes API as commands read and change them: as they are, and only as they were read.

use serde_json::Value;

/// An object; nothing where there is none.
pub(super) async fn read(client: &kube::Client, path: &str) -> Result<Option<Value>, String> {
    let request = http::Request::get(path).body(Vec::new()).map_err(|error| format!("GET {path}: {error}"))?;
    match client.request::<Value>(request).await {
        Ok(object) => Ok(Some(object)),
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
        Err(error) => Err(format!("GET {path}: {error}")),
    }
}

/// Merges `change` into an object, provided that it still is as it was `read`. Whether it was.
pub(super) async fn change(
    client: &kube::Client,
    path: &str,
    manager: &str,
    read: &Value,
    mut change: Value,
) -> Result<bool, String> {
    for guard in ["uid", "resourceVersion"] {
        change["metadata"][guard] = read["metadata"][guard].clone();
    }
    let request = http::Request::patch(format!("{path}?fieldManager=pilotmesh.io/{manager}"))
        .header("content-type", "application/merge-patch+json")
        .body(change.to_string().into_bytes())
        .map_err(|error| format!("PATCH {path}: {error}"))?;
    match client.request::<Value>(request).await {
        Ok(_) => Ok(true),
        Err(kube::Error::Api(status)) if status.code == 409 => Ok(false),
        Err(error) => Err(format!("PATCH {path}: {error}")),
    }
}

/// A text of an object that must be there.
pub(super) fn text(object: &Value, pointer: &str) -> Result<String, String> {
    let found = object.pointer(pointer).and_then(Value::as_str);
    found.map(ToOwned::to_owned).ok_or_else(|| format!("an object returned by the Kubernetes API has no {pointer}"))
}
