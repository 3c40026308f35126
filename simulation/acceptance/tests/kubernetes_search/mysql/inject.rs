//! `pilot inject` on the manual's StatefulSet: a new cluster, the adoption of a single server, and the way back.

use super::client::{self, MySql, check_result};
use super::tables;
use crate::Outcome;
use crate::cluster::kubectl;
use crate::observe::View;
use crate::site::Site;
use crate::voters::adopt::has_pilot;
use crate::voters::{await_clean, eventually, keys};
use simulation::sandbox::client::WriterSettings;
use simulation::scenario::{must, steps};

const MANIFEST: &str = include_str!("../../../../../docs/examples/mysql-statefulset.yaml");
const FIRST: &str = "orders-0";
const INIT_SCRIPT: &str = "CREATE TABLE products (id INT PRIMARY KEY); INSERT INTO products VALUES (7);";

/// Creates what the example needs, and writes it to `mysql.yaml` with small sizes and an initialization script.
fn prepare(site: &mut Site) -> Outcome {
    let namespace = site.cluster.namespace.clone();
    // The image's entry point starts as root.
    kubectl(&["label", "--overwrite", "namespace", &namespace, "pod-security.kubernetes.io/enforce=baseline"], None)?;
    let password = format!("{:032x}", rand::random::<u128>());
    let root = format!("--from-literal=root-password={password}");
    let application = format!("--from-literal=password={password}-shop");
    site.cluster.kubectl(&["create", "secret", "generic", "orders", &root, &application])?;
    site.cluster.kubectl(&["create", "configmap", "orders-init", &format!("--from-literal=a.sql={INIT_SCRIPT}")])?;
    site.types("kubectl -n shop create secret generic orders-pilot-user ")?;
    site.client.role = Some(("root".to_owned(), password));

    let mut manifest = MANIFEST.to_owned();
    for (from, to) in [
        ("namespace: shop", format!("namespace: {namespace}").as_str()),
        ("image: mysql:8.4.10", format!("image: {}", site.image).as_str()),
        ("limits: { memory: 4Gi }", "{ requests: { cpu: 10m, memory: 256Mi }, limits: { memory: 1Gi } }"),
        ("storage: 50Gi", "storage: 1Gi"),
        ("volumeMounts:\n", "volumeMounts:\n            - { name: init, mountPath: /docker-entrypoint-initdb.d }\n"),
        ("volumes:\n", "volumes:\n        - { name: init, configMap: { name: orders-init } }\n"),
    ] {
        must(manifest.contains(from), format!("the example no longer contains {from:?}"))?;
        manifest = manifest.replace(from, to);
    }
    Ok(site.shell.write("mysql.yaml", &manifest)?)
}

fn add_pilots(site: &Site, flags: &str) -> Outcome {
    let common = format!("--all --credentials-secret orders-pilot-user --image {}", site.pilot_image);
    site.shell.run(&format!("pilot inject -f mysql.yaml {flags} {common} > adopted.yaml"))?;
    site.types("kubectl -n shop apply -f adopted.yaml")?;
    Ok(())
}

/// Checks that this pod has the example's user, option file and argument, and the script's row.
fn check_configured(site: &Site, pod: &str) -> Outcome {
    let (_, password) = site.client.role.clone().unwrap_or_default();
    let user = WriterSettings { role: Some(("shop".to_owned(), format!("{password}-shop"))), ..site.client.clone() };
    let sql = "SELECT id, @@max_connections, @@global.character_set_server FROM orders.products";
    let found = client::run_as(site, &user, pod, sql)?;
    must(found == "7\t300\tutf8mb4", format!("{sql} on {pod} returns {found:?}"))
}

pub(super) async fn install_with_pilots(site: &mut Site) -> Outcome {
    prepare(site)?;
    add_pilots(site, "")?;
    await_clean::<MySql>(site, 1).await?;
    // Probes and people use the image's client without naming a socket.
    let local = r#"MYSQL_PWD=$MYSQL_ROOT_PASSWORD mysql -uroot -BNe "SELECT CURRENT_USER()""#;
    let account = site.cluster.exec(FIRST, "mysql", &["bash", "-c", local])?;
    must(account == "root@localhost", format!("the image's client logs in as {account}"))?;
    check_configured(site, FIRST)
}

pub(super) async fn install_without_pilots(site: &mut Site) -> Outcome {
    prepare(site)?;
    site.shell.run("kubectl apply -f mysql.yaml")?;
    eventually(|| check_configured(site, FIRST)).await
}

/// The server takes writes alone for as long as one of its tables has no primary key.
pub(super) async fn adopt(site: &Site) -> Outcome {
    let id = client::run(site, FIRST, "SELECT @@server_uuid")?;
    client::run(site, FIRST, tables::CREATE)?;
    add_pilots(site, "--adopt")?;
    await_pod(site, "a pod with a pilot", true).await?;
    tables::await_named(site).await?;
    keys::await_more(site).await?;
    client::run(site, FIRST, "INSERT INTO legacy.keyless VALUES (1)")?;

    client::run(site, FIRST, tables::REPAIR)?;
    await_clean::<MySql>(site, 1).await?;
    check_result(site, FIRST, "SELECT @@server_uuid, id FROM legacy.keyless", &format!("{id}\t1"))?;
    check_configured(site, FIRST)
}

pub(super) async fn grow(site: &Site) -> Outcome {
    steps::resize(site, 3).await?;
    let (view, _) = await_clean::<MySql>(site, 3).await?;
    for pod in view.pods.keys() {
        check_configured(site, pod)?;
    }
    keys::await_more(site).await
}

pub(super) async fn remove_pilots(site: &Site) -> Outcome {
    steps::resize(site, 1).await?;
    await_clean::<MySql>(site, 1).await?;
    let id = client::run(site, FIRST, "SELECT @@server_uuid")?;
    site.types("pilot inject -f adopted.yaml --remove ")?;
    await_pod(site, "a pod without a pilot", false).await?;
    eventually(|| check_result(site, FIRST, "SELECT @@server_uuid, @@read_only", &format!("{id}\t0"))).await?;
    check_configured(site, FIRST)?;
    keys::await_more(site).await
}

async fn await_pod(site: &Site, what: &str, with_pilot: bool) -> Outcome {
    let is_done = |view: &View| view.ready() == 1 && view.pods.values().all(|pod| has_pilot(pod) == with_pilot);
    site.until(what, is_done).await.map(drop)
}
