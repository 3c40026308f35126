//! Where the role label leads. The sandbox has no proxy, so clients evaluate the write Service's selector themselves.

use super::engine::Sandbox;
use super::manifests::NAMESPACE;
use crate::kubernetes::ModelApi;
use protocol::primary::{ROLE_LABEL, RoleLabel};
use serde_json::Value;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};

/// Reads the role labels of a running sandbox.
#[derive(Clone)]
pub(crate) struct Routing {
    api: Arc<Mutex<ModelApi>>,
    port: u16,
}

impl Routing {
    pub(crate) fn of(sandbox: &Sandbox) -> Self {
        Self { api: Arc::clone(sandbox.api()), port: sandbox.database().entry().client_port }
    }

    /// The name of the pod with the primary's label.
    pub(crate) fn primary(&self) -> Option<String> {
        self.read_primary(|pod| pod["metadata"]["name"].as_str().map(str::to_owned))
    }

    /// Where the write Service sends a new connection: to that pod, if it is ready.
    pub(crate) fn endpoint(&self) -> Option<SocketAddr> {
        self.read_primary(|pod| {
            if !is_ready(pod) {
                return None;
            }
            let address = pod["status"]["podIP"].as_str()?.parse().ok()?;
            Some(SocketAddr::new(address, self.port))
        })
    }

    /// The names of the pods that a Service for all members leads to.
    pub(crate) fn ready_pods(&self) -> Vec<String> {
        let api = self.api.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(kind) = api.kind("", "pods") else { return Vec::new() };
        let ready = api.store().list(kind, Some(NAMESPACE)).filter(|pod| is_ready(pod));
        ready.filter_map(|pod| pod["metadata"]["name"].as_str().map(str::to_owned)).collect()
    }

    fn read_primary<T>(&self, read: impl Fn(&Value) -> Option<T>) -> Option<T> {
        let api = self.api.lock().unwrap_or_else(PoisonError::into_inner);
        let mut pods = api.store().list(api.kind("", "pods")?, Some(NAMESPACE));
        read(pods.find(|pod| pod["metadata"]["labels"][ROLE_LABEL] == RoleLabel::Primary.as_str())?)
    }
}

fn is_ready(pod: &Value) -> bool {
    let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
    conditions.any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
}
