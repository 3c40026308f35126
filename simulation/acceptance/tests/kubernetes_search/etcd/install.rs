//! The two installations of the quick start.

use super::{SET, etcdctl, run_pilot};
use crate::Outcome;
use crate::site::Site;
use serde_json::{Value, json};
use simulation::sandbox::certificates::Authority;
use simulation::sandbox::client::{ClientTls, WriterSettings};
use simulation::scenario::must;

const RESOURCE: &str = include_str!("../../../../../docs/examples/etcd.yaml");
const VALUES: &str = include_str!("../../../../../docs/examples/etcd-values.yaml");

/// Scales an example's spec down to a small machine.
fn shrink(site: &Site, spec: &mut Value) {
    let tag = site.image.rsplit(':').next().unwrap_or_default();
    spec["pilot"] = json!({ "image": site.pilot_image });
    spec["image"] = json!(site.image);
    spec["version"] = json!(tag.trim_start_matches('v'));
    spec["storage"] = json!({ "size": "1Gi" });
    spec["resources"] = json!({ "requests": { "cpu": "10m", "memory": "64Mi" }, "limits": { "memory": "512Mi" } });
    spec["settings"] = json!({ "quota-backend-bytes": 128 << 20 });
    spec["policy"] = json!({ "scale": { "settle": "1s" }, "rollout": { "settle": "2s" } });
    // The client runs outside the namespace.
    spec["network"] = json!({ "clients": "anybody" });
    // Uneven zones could put two members on one node.
    spec["spread"] = json!({ "zones": "off" });
}

pub(super) async fn with_render(site: &Site) -> Outcome {
    let mut resource: Value = serde_saphyr::from_str(RESOURCE).map_err(|error| error.to_string())?;
    resource["metadata"]["namespace"] = json!(site.cluster.namespace);
    shrink(site, &mut resource["spec"]);
    site.shell.write("docs/examples/etcd.yaml", &resource.to_string())?;
    site.types("pilot render -f docs/examples/etcd.yaml ")?;
    etcdctl::await_clean(site, 3).await?;
    let leader = etcdctl::leader(site).await?;
    let status = run_pilot(site, &site.command("pilot status -n shop orders")?)?;
    let has_role = status.lines().any(|row| row.contains(&leader) && row.contains("primary"));
    must(has_role, format!("{leader} leads, but is not shown as the primary: {status}"))
}

pub(super) async fn greet(site: &Site) -> Outcome {
    let lines = [site.command("etcdctl() ")?, site.command("etcdctl put ")?, site.command("etcdctl get greeting")?];
    let output = site.shell.run(&lines.join("\n"))?;
    must(output == "OK\ngreeting\nhello\n", format!("the commands printed {output:?}"))
}

/// Installs the example without its backups, because there is no object store.
pub(super) async fn with_helm(site: &mut Site) -> Outcome {
    with_values(site, |_| {}).await
}

/// As [`with_helm`], with further values.
pub(super) async fn with_values(site: &mut Site, change: impl FnOnce(&mut Value)) -> Outcome {
    create_secrets(site)?;
    let mut values: Value = serde_saphyr::from_str(VALUES).map_err(|error| error.to_string())?;
    if let Some(fields) = values.as_object_mut() {
        fields.remove("backup");
    }
    shrink(site, &mut values);
    change(&mut values);
    site.shell.write("docs/examples/etcd-values.yaml", &values.to_string())?;
    site.types("helm install orders bootstrap/chart -n shop -f docs/examples/etcd-values.yaml")?;
    etcdctl::await_clean(site, 3).await.map(drop)
}

/// Creates the users' Secrets and a certificate with the names of the security page, and gives them to the client.
fn create_secrets(site: &mut Site) -> Outcome {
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

pub(super) async fn check_security(site: &Site) -> Outcome {
    let admin = || site.client.clone();
    let wrong = Some(("admin".to_owned(), "wrong".to_owned()));
    for (who, client, expected) in [
        ("an anonymous client", WriterSettings { role: None, ..admin() }, "user name is empty"),
        ("a wrong password", WriterSettings { role: wrong, ..admin() }, "authentication failed"),
        ("a client without TLS", WriterSettings { tls: None, ..admin() }, "context deadline exceeded"),
    ] {
        let result = etcdctl::run_as(site, &client, "get checked");
        must(result.as_ref().is_err_and(|error| error.contains(expected)), format!("{who} got {result:?}"))?;
    }
    let answer = etcdctl::run_as(site, &admin(), "get checked")?;
    must(answer["count"] == 1, format!("the administrator got {answer}"))
}
