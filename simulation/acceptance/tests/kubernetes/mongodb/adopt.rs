//! Adoption of a StatefulSet on the official image or in the shape of Bitnami's chart, and the way back.

use super::install::create_key;
use super::pymongo::{self, Pymongo};
use crate::Outcome;
use crate::cluster::hook;
use crate::site::Site;
use crate::voters::adopt::{await_pods, has_pilot};
use crate::voters::{Inspector, Membership, SET, await_clean, check_same, eventually, keys};
use serde_json::{Value, json};

/// The variable that names an image with Bitnami's paths and user.
pub(super) const STAND_IN: &str = "PILOT_E2E_BITNAMI_MONGODB_IMAGE";

pub(super) async fn install_official(site: &mut Site) -> Outcome {
    let image = site.image.clone();
    install(site, include_str!("official.yaml"), &image).await
}

pub(super) async fn install_chart(site: &mut Site) -> Outcome {
    let image = hook(STAND_IN, "an image with Bitnami's layout")?;
    install(site, include_str!("chart-shape.yaml"), &image).await
}

async fn install(site: &mut Site, manifest: &str, image: &str) -> Outcome {
    let key = create_key(site)?;
    site.types("kubectl -n shop create secret generic orders-admin ")?;
    site.types("kubectl -n shop create secret generic orders-pilot-user ")?;
    let namespace = site.cluster.namespace.clone();
    site.shell.write("mongodb.yaml", &manifest.replace("shop", &namespace).replace("IMAGE", image))?;
    site.shell.run(&format!("kubectl -n {namespace} apply -f mongodb.yaml"))?;
    site.until("three ready pods", |view| view.ready() == 3).await?;

    // The images have no shell for the localhost exception, so the test logs in with the members' key.
    site.client.role = Some(("__system".to_owned(), key));
    initiate(site).await?;
    let administrator = site.user("orders-admin")?;
    let (name, password) = administrator.clone().unwrap_or_default();
    let create = format!(r#"{{ "createUser": "{name}", "pwd": "{password}", "roles": ["root"] }}"#);
    let primary = Pymongo::leader(site).await?;
    pymongo::run_as(site, &site.client, &primary, "admin", &create)?;
    site.client.role = administrator;
    Pymongo::await_agreement(site).await.map(drop)
}

async fn initiate(site: &Site) -> Outcome {
    let host =
        |ordinal: u8| format!("{SET}-{ordinal}.{SET}-headless.{}.svc.cluster.local:27017", site.cluster.namespace);
    let members: Vec<Value> = (0..3).map(|ordinal| json!({ "_id": ordinal, "host": host(ordinal) })).collect();
    let command = json!({ "replSetInitiate": { "_id": "rs0", "members": members } }).to_string();
    // It fails until all names resolve.
    eventually(|| match pymongo::run_as(site, &site.client, &format!("{SET}-0"), "admin", &command) {
        Err(error) if !error.contains("AlreadyInitialized") => Err(error.into()),
        Ok(_) | Err(_) => Ok(()),
    })
    .await
}

pub(super) async fn add_pilots(site: &Site) -> Outcome {
    let members = Pymongo::await_agreement(site).await?;
    let flags = format!(
        "--adopt --all --network-clients anybody --credentials-secret orders-pilot-user --image {}",
        site.pilot_image
    );
    site.shell.run(&format!("pilot inject -f mongodb.yaml {flags} > adopted.yaml"))?;
    site.types("kubectl -n shop apply -f adopted.yaml")?;
    await_pods(site, "pods with pilots", has_pilot).await?;
    await_clean::<Pymongo>(site, 3).await?;
    check_unchanged(site, &members).await
}

pub(super) async fn remove_pilots(site: &Site) -> Outcome {
    let (_, members) = await_clean::<Pymongo>(site, 3).await?;
    site.types("pilot inject -f adopted.yaml --remove ")?;
    await_pods(site, "pods without pilots", |pod| !has_pilot(pod)).await?;
    check_unchanged(site, &members).await
}

/// Checks that the same members serve, and still require a password.
async fn check_unchanged(site: &Site, before: &Membership) -> Outcome {
    check_same(before, &Pymongo::await_agreement(site).await?)?;
    pymongo::check_anonymous_is_refused(site)?;
    keys::await_more(site).await
}
