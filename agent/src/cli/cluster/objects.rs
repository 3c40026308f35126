//! Objects of the Kubernetes API as commands read and change them: as they are, and only as they were read.

use crate::http::gzip;
use anyhow::{Context, anyhow};
use futures_util::AsyncReadExt;
use serde_json::Value;

/// An object; nothing where there is none.
pub(in crate::cli) async fn read(client: &kube::Client, path: &str) -> anyhow::Result<Option<Value>> {
    let request = http::Request::get(path).body(Vec::new()).with_context(|| format!("GET {path}"))?;
    match client.request::<Value>(request).await {
        Ok(object) => Ok(Some(object)),
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
        Err(error) => Err(anyhow!("GET {path}: {}", explain(&error))),
    }
}

/// Merges `change` into an object, provided that it still is as it was `read`. Whether it was.
pub(in crate::cli) async fn change(
    client: &kube::Client,
    path: &str,
    manager: &str,
    read: &Value,
    mut change: Value,
) -> anyhow::Result<bool> {
    for guard in ["uid", "resourceVersion"] {
        change["metadata"][guard] = read["metadata"][guard].clone();
    }
    let request = http::Request::patch(format!("{path}?fieldManager=pilotmesh.io/{manager}"))
        .header("content-type", "application/merge-patch+json")
        .body(change.to_string().into_bytes())
        .with_context(|| format!("PATCH {path}"))?;
    match client.request::<Value>(request).await {
        Ok(_) => Ok(true),
        Err(kube::Error::Api(status)) if status.code == 409 => Ok(false),
        Err(error) => Err(anyhow!("PATCH {path}: {}", explain(&error))),
    }
}

/// A text of an object that must be there.
pub(in crate::cli) fn text(object: &Value, pointer: &str) -> anyhow::Result<String> {
    let found = object.pointer(pointer).and_then(Value::as_str);
    found.map(ToOwned::to_owned).with_context(|| format!("an object returned by the Kubernetes API has no {pointer}"))
}

/// The elements of a JSON array. Anything else has none.
pub(in crate::cli) fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// An object's `metadata.name`.
pub(in crate::cli) fn name_of(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

/// The objects of a collection.
pub(in crate::cli) async fn list(client: &kube::Client, path: &str) -> anyhow::Result<Vec<Value>> {
    Ok(items(&read(client, path).await?.unwrap_or_default()["items"]).cloned().collect())
}

/// A response that need not be JSON, such as a log.
pub(in crate::cli) async fn read_text(client: &kube::Client, path: &str) -> anyhow::Result<String> {
    let request = http::Request::get(path).body(Vec::new())?;
    client.request_text(request).await.map_err(|error| anyhow!(explain(&error)))
}

/// A pilot's response through the pod proxy, which may travel compressed.
pub(in crate::cli) async fn read_proxied(client: &kube::Client, path: &str) -> anyhow::Result<String> {
    let request = http::Request::get(path).header("accept-encoding", gzip::GZIP).body(Vec::new())?;
    let response = client.request_stream(request).await.map_err(|error| anyhow!(explain(&error)))?;
    let mut body = Vec::new();
    std::pin::pin!(response).read_to_end(&mut body).await.context("the request to the Kubernetes API failed")?;
    let text = gzip::decompress(body.into(), super::fetch::LONGEST).context("cannot decompress the answer")?;
    String::from_utf8(text.into()).context("the answer is not UTF-8")
}

/// Creates an object, and returns the API server's version of it.
pub(in crate::cli) async fn create(client: &kube::Client, path: &str, object: &Value) -> anyhow::Result<Value> {
    let request = http::Request::post(path).header("content-type", "application/json");
    let request = request.body(object.to_string().into_bytes())?;
    client.request(request).await.map_err(|error| anyhow!(explain(&error)))
}

/// What the API server would store if the object were replaced with this one.
pub(in crate::cli) async fn dry_run_update(client: &kube::Client, path: &str, object: &Value) -> anyhow::Result<Value> {
    let request = http::Request::put(format!("{path}?dryRun=All")).header("content-type", "application/json");
    let request = request.body(object.to_string().into_bytes())?;
    client.request(request).await.map_err(|error| anyhow!(explain(&error)))
}

/// Deletes an object with these `DeleteOptions`. It is no error if the object is gone or a precondition excludes it.
pub(in crate::cli) async fn delete(client: &kube::Client, path: &str, options: &Value) -> anyhow::Result<()> {
    let request = http::Request::delete(path)
        .header("content-type", "application/json")
        .body(options.to_string().into_bytes())
        .with_context(|| format!("DELETE {path}"))?;
    match client.request_text(request).await {
        Ok(_) => Ok(()),
        Err(kube::Error::Api(status)) if [404, 409].contains(&status.code) => Ok(()),
        Err(error) => Err(anyhow!("DELETE {path}: {}", explain(&error))),
    }
}

/// The API server's own message, or the root cause if it did not answer.
pub(in crate::cli) fn explain(error: &kube::Error) -> String {
    if let kube::Error::Api(status) = error {
        return crate::cli::output::text::quiet(status.message.trim());
    }
    let mut cause: &dyn std::error::Error = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    format!("the request to the Kubernetes API failed: {cause}")
}
