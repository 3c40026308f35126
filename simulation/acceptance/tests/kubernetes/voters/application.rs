//! An application's account, and its pod in the namespace.

use super::Inspector;
use super::install::{create_secrets, release};
use crate::Outcome;
use crate::site::Site;
use serde_json::{Value, json};

pub(crate) const SECRET: &str = "orders-application";
const POD: &str = "application";
/// How many connections test a Service. Each picks an endpoint at random.
pub(crate) const CONNECTIONS: usize = 8;

/// Installs an example's Helm values with TLS, and with the application's database `shop`.
pub(crate) async fn install<I: Inspector>(site: &mut Site, example: &str, change: impl FnOnce(&mut Value)) -> Outcome {
    create_secrets(site)?;
    site.cluster.kubectl(&["patch", "secret", SECRET, "-p", r#"{ "stringData": { "database": "shop" } }"#])?;
    release::<I>(site, example, change).await
}

/// Starts a pod of the server's image, with the password in this variable and the CA certificate in `/tls/ca.crt`.
pub(crate) fn start_pod(site: &Site, password_variable: &str) -> Outcome {
    let container = json!({
        "name": POD,
        "image": site.image,
        "command": ["sleep", "infinity"],
        "env": [{ "name": password_variable, "valueFrom": { "secretKeyRef": { "name": SECRET, "key": "password" } } }],
        "volumeMounts": [{ "name": "tls", "mountPath": "/tls" }],
        "securityContext": { "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
    });
    let authority = json!({ "secretName": "orders-tls", "items": [{ "key": "ca.crt", "path": "ca.crt" }] });
    site.cluster.apply(&json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "name": POD },
        "spec": {
            "containers": [container],
            "volumes": [{ "name": "tls", "secret": authority }],
            "securityContext": { "runAsUser": 999, "runAsNonRoot": true, "seccompProfile": { "type": "RuntimeDefault" } },
        },
    }))?;
    site.cluster.kubectl(&["wait", "pod", POD, "--for=condition=Ready", "--timeout=120s"])?;
    Ok(())
}

pub(crate) fn run(site: &Site, command: &[&str]) -> Result<String, String> {
    site.cluster.exec(POD, POD, command)
}

pub(crate) fn delete_pod(site: &Site) -> Outcome {
    site.cluster.kubectl(&["delete", "pod", POD, "--now"])?;
    Ok(())
}
