//! Reads and writes an adoption's objects with the user's credentials. It decides nothing.

use super::decide::Write;
use super::object::{DEPLOYMENT, Key, Objects, SET, VOLUME, only};
use crate::cli::cluster::objects::{self, items};
use http::Method;
use serde_json::{Value, json};

const BAD_REQUEST: u16 = 400;
const INVALID: u16 = 422;
const NOT_FOUND: u16 = 404;
const CONFLICT: u16 = 409;
pub(super) const FORBIDDEN: u16 = 403;

#[derive(Debug, thiserror::Error)]
#[error("{request}: {message}")]
pub(super) struct ApiError {
    request: String,
    /// Absent if the API server did not answer.
    pub(super) code: Option<u16>,
    pub(super) message: String,
}

impl ApiError {
    /// Whether it has a code with which admission rejects an object.
    pub(super) fn is_rejection(&self) -> bool {
        matches!(self.code, Some(BAD_REQUEST | FORBIDDEN | INVALID))
    }
}

pub(super) struct Api {
    pub(super) client: kube::Client,
    pub(super) namespace: String,
}

fn group(kind: &str) -> &'static str {
    match kind {
        SET | DEPLOYMENT => "apps",
        "Job" | "CronJob" => "batch",
        "Role" | "RoleBinding" => "rbac.authorization.k8s.io",
        "Lease" => "coordination.k8s.io",
        "NetworkPolicy" => "networking.k8s.io",
        "PodDisruptionBudget" => "policy",
        _ => "",
    }
}

pub(super) fn resource(kind: &str) -> String {
    format!("{}s", kind.to_lowercase().replace("policy", "policie"))
}

impl Api {
    fn collection(&self, kind: &str) -> String {
        match group(kind) {
            "" if kind == VOLUME => format!("/api/v1/{}", resource(kind)),
            "" => format!("/api/v1/namespaces/{}/{}", self.namespace, resource(kind)),
            group => format!("/apis/{group}/v1/namespaces/{}/{}", self.namespace, resource(kind)),
        }
    }

    fn path(&self, key: &Key) -> String {
        format!("{}/{}", self.collection(&key.kind), key.name)
    }

    async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value, ApiError> {
        let failed = |code, message| ApiError { request: format!("{method} {path}"), code, message };
        let content = if method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
        let request = http::Request::builder().method(&method).uri(path).header("content-type", content);
        let request = request.body(body.map(Value::to_string).unwrap_or_default().into_bytes());
        self.client.request(request.map_err(|error| failed(None, error.to_string()))?).await.map_err(|error| {
            let code = if let kube::Error::Api(status) = &error { Some(status.code) } else { None };
            failed(code, objects::explain(&error))
        })
    }

    /// Adds those of the objects that exist.
    pub(super) async fn read(&self, keys: &[Key], seen: &mut Objects) -> Result<(), ApiError> {
        for key in keys {
            match self.send(Method::GET, &self.path(key), None).await {
                Ok(object) => seen.put(object),
                Err(error) if error.code == Some(NOT_FOUND) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Adds all objects of a kind.
    pub(super) async fn list(&self, kind: &str, seen: &mut Objects) -> Result<(), ApiError> {
        let list = self.send(Method::GET, &self.collection(kind), None).await?;
        for item in items(&list["items"]) {
            let mut object = item.clone();
            object["apiVersion"] = list["apiVersion"].clone();
            object["kind"] = json!(kind);
            seen.0.push(object);
        }
        Ok(())
    }

    /// Returns false if the object is no longer as it was seen.
    pub(super) async fn write(&self, write: &Write, seen: &Objects) -> Result<bool, ApiError> {
        let version =
            |key: &Key| only(&seen.find(key).unwrap_or(&Value::Null)["metadata"], &["uid", "resourceVersion"]);
        let guarded = |key: &Key, body: &Value| {
            let mut body = body.clone();
            json_patch::merge(&mut body["metadata"], &version(key));
            body
        };
        let managed = |path: String| format!("{path}?fieldManager=pilotmesh.io/adopt");
        let (method, path, body) = match write {
            Write::Create(object) => (Method::POST, managed(self.collection(&Key::of(object).kind)), object.clone()),
            Write::Update(object) => {
                (Method::PUT, managed(self.path(&Key::of(object))), guarded(&Key::of(object), object))
            }
            Write::Patch(key, patch) => (Method::PATCH, managed(self.path(key)), guarded(key, patch)),
            Write::Delete(key, dependents) => (
                Method::DELETE,
                self.path(key),
                json!({ "preconditions": version(key), "propagationPolicy": dependents }),
            ),
        };
        match self.send(method.clone(), &path, Some(&body)).await {
            Ok(_) => Ok(true),
            Err(error) if error.code == Some(CONFLICT) => Ok(false),
            Err(error) if error.code == Some(NOT_FOUND) && method != Method::POST => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Has the object validated and admitted, without storing it. A name that is taken is found only after that.
    pub(super) async fn rehearse(&self, object: &Value) -> Result<(), ApiError> {
        let path = format!("{}?dryRun=All", self.collection(&Key::of(object).kind));
        match self.send(Method::POST, &path, Some(object)).await {
            Err(error) if error.code != Some(CONFLICT) => Err(error),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    pub(super) async fn is_allowed(&self, verb: &str, key: &Key, subresource: &str) -> Result<bool, ApiError> {
        let attributes = json!({
            "verb": verb,
            "group": group(&key.kind),
            "resource": resource(&key.kind),
            "subresource": subresource,
            "name": key.name,
            "namespace": if key.kind == VOLUME { "" } else { &self.namespace },
        });
        let review = json!({ "spec": { "resourceAttributes": attributes } });
        let answer =
            self.send(Method::POST, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", Some(&review)).await?;
        Ok(answer["status"]["allowed"] == true)
    }
}
