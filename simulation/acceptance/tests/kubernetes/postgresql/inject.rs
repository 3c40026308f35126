//! `pilot inject` on the manual's StatefulSet: a new cluster, the adoption of a single server, and the way back.

use super::client::{self, Postgres, SYSTEM, await_on_all};
use crate::Outcome;
use crate::site::Site;
use crate::voters::inject::{self as shared, FIRST};
use crate::voters::{await_clean, eventually, keys};
use simulation::scenario::{must, steps};

const MANIFEST: &str = include_str!("../../../../../docs/examples/postgresql-statefulset.yaml");
/// Reads the initialization script's row in the example's database, and the example's argument.
const CONFIGURATION: &str = "\\connect orders\nSELECT id, current_setting('max_connections') FROM products";
const CONFIGURED: &str = "7|200";
/// The image of 17 has another volume, and a PVC's root should not be its `PGDATA`.
const LAYOUT_OF_17: [(&str, &str); 2] = [
    ("mountPath: /var/lib/postgresql }", "mountPath: /var/lib/postgresql/data }"),
    ("env:\n", "env:\n            - { name: PGDATA, value: /var/lib/postgresql/data/pgdata }\n"),
];

fn prepare(site: &mut Site) -> Outcome {
    let password = format!("{:032x}", rand::random::<u128>());
    site.cluster.kubectl(&["create", "secret", "generic", "orders", &format!("--from-literal=password={password}")])?;
    site.client.role = Some(("shop".to_owned(), password));
    let image = format!("image: {}", site.image);
    let mut replacements =
        vec![("image: postgres:18.6", image.as_str()), ("      containers:\n", "      volumes:\n      containers:\n")];
    if site.image.contains(":17.") {
        replacements.extend(LAYOUT_OF_17);
    }
    shared::prepare(site, MANIFEST, &replacements)
}

pub(super) async fn install_with_pilots(site: &mut Site) -> Outcome {
    prepare(site)?;
    shared::add_pilots(site, "")?;
    await_clean::<Postgres>(site, 1).await?;
    // Probes and people use the image's client without naming a socket.
    let local = ["psql", "-XAt", "-U", "shop", "-c", "SELECT current_database()", "orders"];
    let database = site.cluster.exec(FIRST, "postgres", &local)?;
    must(database == "orders", format!("the image's client prints {database:?}"))?;
    client::check_result(site, FIRST, CONFIGURATION, CONFIGURED)
}

pub(super) async fn install_without_pilots(site: &mut Site) -> Outcome {
    prepare(site)?;
    shared::apply_without_pilots(site)?;
    eventually(|| client::check_result(site, FIRST, CONFIGURATION, CONFIGURED)).await
}

pub(super) async fn adopt(site: &Site) -> Outcome {
    let system = client::run(site, FIRST, SYSTEM)?;
    shared::adopt(site).await?;
    await_clean::<Postgres>(site, 1).await?;
    check_serves(site, &system).await
}

pub(super) async fn grow(site: &Site) -> Outcome {
    let system = client::run(site, FIRST, SYSTEM)?;
    steps::resize(site, 3).await?;
    await_clean::<Postgres>(site, 3).await?;
    check_serves(site, &system).await
}

pub(super) async fn remove_pilots(site: &Site) -> Outcome {
    site.allow_one_member().await?;
    steps::resize(site, 1).await?;
    await_clean::<Postgres>(site, 1).await?;
    let system = client::run(site, FIRST, SYSTEM)?;
    shared::remove_pilots(site).await?;
    check_serves(site, &system).await
}

/// Every pod has the data of this system and the example's settings, and the client's writes go on.
async fn check_serves(site: &Site, system: &str) -> Outcome {
    await_on_all(site, SYSTEM, system).await?;
    await_on_all(site, CONFIGURATION, CONFIGURED).await?;
    keys::await_more(site).await
}
