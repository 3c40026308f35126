//! An application in the namespace, which uses the write and read Services.

use super::client::MySql;
use super::install::APPLICATION;
use crate::Outcome;
use crate::site::Site;
use crate::voters::{Inspector, SET, eventually};
use serde_json::{Value, json};
use simulation::scenario::must;

const POD: &str = "application";
/// Each connection picks an endpoint at random.
const CONNECTIONS: usize = 8;

pub(super) async fn check(site: &Site) -> Outcome {
    site.cluster.apply(&pod(site))?;
    site.cluster.kubectl(&["wait", "pod", POD, "--for=condition=Ready", "--timeout=120s"])?;
    let primary = MySql::leader(site).await?;
    let write = "CREATE TABLE IF NOT EXISTS visits (id SERIAL); INSERT INTO visits VALUES (); SELECT @@hostname";
    eventually(|| {
        for _ in 0..CONNECTIONS {
            let writer = run(site, SET, "VERIFY_IDENTITY", write)?;
            must(writer == primary, format!("the write Service leads to {writer} instead of {primary}"))?;
            // The certificate does not name this Service.
            let reader = run(site, &format!("{SET}-read"), "VERIFY_CA", "SELECT @@hostname FROM visits LIMIT 1")?;
            must(reader.starts_with(SET) && reader != primary, format!("the read Service leads to {reader:?}"))?;
        }
        Ok(())
    })
    .await?;
    site.cluster.kubectl(&["delete", "pod", POD, "--now"])?;
    Ok(())
}

fn run(site: &Site, service: &str, verification: &str, sql: &str) -> Result<String, String> {
    let host = format!("--host={service}.{}.svc", site.cluster.namespace);
    let mode = format!("--ssl-mode={verification}");
    let command = ["mysql", &host, &mode, "--ssl-ca=/tls/ca.crt", "--connect-timeout=5", "-ushop", "-BNe", sql, "shop"];
    site.cluster.exec(POD, POD, &command)
}

fn pod(site: &Site) -> Value {
    let container = json!({
        "name": POD,
        "image": site.image,
        "command": ["sleep", "infinity"],
        "env": [{ "name": "MYSQL_PWD", "valueFrom": { "secretKeyRef": { "name": APPLICATION, "key": "password" } } }],
        "volumeMounts": [{ "name": "tls", "mountPath": "/tls" }],
        "securityContext": { "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
    });
    let authority = json!({ "secretName": "orders-tls", "items": [{ "key": "ca.crt", "path": "ca.crt" }] });
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "name": POD },
        "spec": {
            "containers": [container],
            "volumes": [{ "name": "tls", "secret": authority }],
            "securityContext": { "runAsUser": 999, "runAsNonRoot": true, "seccompProfile": { "type": "RuntimeDefault" } },
        },
    })
}
