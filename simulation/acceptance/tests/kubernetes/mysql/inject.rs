//! `pilot inject` on the manual's StatefulSet: a new cluster, the adoption of a single server, and the way back.

use super::client::{self, MySql, check_result};
use super::tables;
use crate::Outcome;
use crate::site::Site;
use crate::voters::inject::{self as shared, FIRST};
use crate::voters::{await_clean, eventually, keys};
use simulation::sandbox::client::WriterSettings;
use simulation::scenario::{must, steps};

const MANIFEST: &str = include_str!("../../../../../docs/examples/mysql-statefulset.yaml");

/// Creates what the example needs, and writes it to a file.
fn prepare(site: &mut Site) -> Outcome {
    let password = format!("{:032x}", rand::random::<u128>());
    let root = format!("--from-literal=root-password={password}");
    let application = format!("--from-literal=password={password}-shop");
    site.cluster.kubectl(&["create", "secret", "generic", "orders", &root, &application])?;
    site.client.role = Some(("root".to_owned(), password));
    let image = format!("image: {}", site.image);
    shared::prepare(site, MANIFEST, &[("image: mysql:8.4.10", image.as_str())])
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
    shared::add_pilots(site, "")?;
    await_clean::<MySql>(site, 1).await?;
    // Probes and people use the image's client without naming a socket.
    let local = r#"MYSQL_PWD=$MYSQL_ROOT_PASSWORD mysql -uroot -BNe "SELECT CURRENT_USER()""#;
    let account = site.cluster.exec(FIRST, "mysql", &["bash", "-c", local])?;
    must(account == "root@localhost", format!("the image's client logs in as {account}"))?;
    check_configured(site, FIRST)
}

pub(super) async fn install_without_pilots(site: &mut Site) -> Outcome {
    prepare(site)?;
    shared::apply_without_pilots(site)?;
    eventually(|| check_configured(site, FIRST)).await
}

/// The server takes writes alone for as long as one of its tables has no primary key.
pub(super) async fn adopt(site: &Site) -> Outcome {
    let id = client::run(site, FIRST, "SELECT @@server_uuid")?;
    client::run(site, FIRST, tables::CREATE)?;
    shared::adopt(site).await?;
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
    site.allow_one_member().await?;
    steps::resize(site, 1).await?;
    await_clean::<MySql>(site, 1).await?;
    let id = client::run(site, FIRST, "SELECT @@server_uuid")?;
    shared::remove_pilots(site).await?;
    eventually(|| check_result(site, FIRST, "SELECT @@server_uuid, @@read_only", &format!("{id}\t0"))).await?;
    check_configured(site, FIRST)?;
    keys::await_more(site).await
}
