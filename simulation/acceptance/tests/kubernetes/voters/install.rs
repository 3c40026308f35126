//! What every installation needs.

use super::{Inspector, SET, await_clean};
use crate::Outcome;
use crate::site::Site;
use serde_json::{Value, json};
use simulation::sandbox::certificates::Authority;
use simulation::sandbox::client::ClientTls;

/// Fits an example's spec to the images and to a small cluster. The caller sets the resources.
pub(crate) fn shrink(site: &Site, spec: &mut Value) {
    let tag = site.image.rsplit(':').next().unwrap_or_default();
    spec["pilot"] = json!({ "image": site.pilot_image });
    spec["image"] = json!(site.image);
    spec["version"] = json!(tag.trim_start_matches('v'));
    spec["storage"] = json!({ "size": "1Gi" });
    spec["policy"] = json!({ "scale": { "settle": "1s" }, "rollout": { "settle": "2s" } });
    // The client runs outside the namespace.
    spec["network"] = json!({ "clients": "anybody" });
    // Some scenarios have more members than nodes. Uneven zones could put two members on one node.
    spec["spread"] = json!({ "nodes": "preferred", "zones": "off" });
    // The scenarios use `kubectl scale`.
    spec["followMembers"] = json!(false);
}

/// Installs an example's Helm values without their backups, on three members with 1 GiB of memory each.
pub(crate) async fn release<I: Inspector>(site: &Site, example: &str, change: impl FnOnce(&mut Value)) -> Outcome {
    let mut values: Value = serde_saphyr::from_str(example).map_err(|error| error.to_string())?;
    if let Some(fields) = values.as_object_mut() {
        fields.remove("backup");
    }
    shrink(site, &mut values);
    values["resources"] = json!({ "requests": { "cpu": "10m", "memory": "256Mi" }, "limits": { "memory": "1Gi" } });
    change(&mut values);
    site.shell.write("values.yaml", &values.to_string())?;
    site.shell.run(&format!("helm install {SET} bootstrap/chart -n {} -f values.yaml", site.cluster.namespace))?;
    await_clean::<I>(site, 3).await.map(drop)
}

/// Creates the users' Secrets and a certificate with the names of the security page, and gives them to the client.
pub(crate) fn create_secrets(site: &mut Site) -> Outcome {
    let server = format!("{SET}.{}.svc", site.cluster.namespace);
    let members = format!("*.{SET}-members.{}.svc", site.cluster.namespace);
    let hosts = vec![format!("{members}.cluster.local"), members, server.clone()];
    let secret = Authority::new("test").and_then(|ca| ca.issue_for_hosts(hosts)).map_err(|error| error.to_string())?;
    site.shell.write("tls.crt", &secret.certificate)?;
    site.shell.write("tls.key", &secret.key)?;
    site.shell.write("ca.crt", &secret.authority)?;
    site.types("kubectl -n shop create secret generic orders-pilot-user ")?;
    site.types("kubectl -n shop create secret generic orders-admin ")?;
    site.types("kubectl -n shop create secret generic orders-application ")?;
    site.types("kubectl -n shop create secret generic orders-tls ")?;
    site.client.role = site.user("orders-admin")?;
    site.client.tls = Some(ClientTls { secret, server });
    Ok(())
}
