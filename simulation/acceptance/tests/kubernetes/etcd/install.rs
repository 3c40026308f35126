//! The installations with `pilot render` and with the chart.

use super::etcdctl;
use crate::Outcome;
use crate::site::Site;
use crate::voters::install::create_secrets;
use crate::voters::{self, backup, power, run_pilot};
use serde_json::{Value, json};
use simulation::sandbox::client::WriterSettings;
use simulation::scenario::must;

const RESOURCE: &str = include_str!("../../../../../docs/examples/etcd.yaml");
const VALUES: &str = include_str!("../../../../../docs/examples/etcd-values.yaml");

/// Scales an example's spec down to a small machine.
fn shrink(site: &Site, spec: &mut Value) {
    voters::install::shrink(site, spec);
    spec["resources"] = json!({ "requests": { "cpu": "10m", "memory": "64Mi" }, "limits": { "memory": "512Mi" } });
    spec["settings"] = json!({ "quota-backend-bytes": 128 << 20 });
}

pub(super) async fn with_render(site: &Site) -> Outcome {
    let mut resource: Value = serde_saphyr::from_str(RESOURCE).map_err(|error| error.to_string())?;
    resource["metadata"]["namespace"] = json!(site.cluster.namespace);
    shrink(site, &mut resource["spec"]);
    // These scenarios have an anonymous client.
    resource["spec"]["secure"] = json!(false);
    site.shell.write("docs/examples/etcd.yaml", &resource.to_string())?;
    let namespace = &site.cluster.namespace;
    site.shell.run(&format!("pilot render -f docs/examples/etcd.yaml --all | kubectl -n {namespace} apply -f -"))?;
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

pub(super) async fn with_spares(site: &mut Site) -> Outcome {
    with_values(site, power::allow_spares).await
}

pub(super) async fn with_backups(site: &mut Site) -> Outcome {
    let change = backup::create_claim(site)?;
    with_values(site, change).await
}

/// As [`with_helm`], with further values.
async fn with_values(site: &mut Site, change: impl FnOnce(&mut Value)) -> Outcome {
    create_secrets(site)?;
    let mut values: Value = serde_saphyr::from_str(VALUES).map_err(|error| error.to_string())?;
    if let Some(fields) = values.as_object_mut() {
        fields.remove("backup");
    }
    shrink(site, &mut values);
    change(&mut values);
    site.shell.write("docs/examples/etcd-values.yaml", &values.to_string())?;
    let namespace = &site.cluster.namespace;
    site.shell.run(&format!("helm install orders bootstrap/chart -n {namespace} -f docs/examples/etcd-values.yaml"))?;
    etcdctl::await_clean(site, 3).await.map(drop)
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
