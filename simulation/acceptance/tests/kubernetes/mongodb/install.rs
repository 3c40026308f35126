//! The installation with Helm, with passwords and TLS.

use super::pymongo::{self, Pymongo};
use crate::Outcome;
use crate::site::Site;
use crate::voters::install::{create_secrets, release};
use crate::voters::{SET, backup, eventually};
use serde_json::Value;
use simulation::sandbox::client::WriterSettings;
use simulation::scenario::must;

const VALUES: &str = include_str!("../../../../../docs/examples/mongodb-values.yaml");

/// Installs the example without its backups, because there is no object store.
pub(super) async fn with_helm(site: &mut Site) -> Outcome {
    with_values(site, |_| {}).await
}

pub(super) async fn with_backups(site: &mut Site) -> Outcome {
    let change = backup::create_claim(site)?;
    with_values(site, change).await
}

async fn with_values(site: &mut Site, change: impl FnOnce(&mut Value)) -> Outcome {
    create_secrets(site)?;
    create_key(site)?;
    release::<Pymongo>(site, VALUES, change).await
}

/// Creates the Secret with the members' key, and returns the key.
pub(super) fn create_key(site: &Site) -> Result<String, String> {
    let key = format!("{:032x}", rand::random::<u128>());
    site.cluster.kubectl(&["create", "secret", "generic", "orders-key", &format!("--from-literal=key={key}")])?;
    Ok(key)
}

pub(super) async fn check_security(site: &Site) -> Outcome {
    pymongo::check_anonymous_is_refused(site)?;
    let wrong = WriterSettings { role: Some(("admin".to_owned(), "wrong".to_owned())), ..site.client.clone() };
    pymongo::check_refused(site, "a wrong password", &wrong, "Authentication failed")?;
    let plain = WriterSettings { tls: None, ..site.client.clone() };
    pymongo::check_refused(site, "a client without TLS", &plain, "AutoReconnect")?;
    let pilot = WriterSettings { role: site.user("orders-pilot-user")?, ..site.client.clone() };
    pymongo::check_refused(site, "the pilot's user", &pilot, "not authorized")?;

    let primary = pymongo::primary(site)?;
    let reply = pymongo::run_as(site, &site.client, &primary, "checked", r#"{ "count": "checked" }"#)?;
    must(reply["n"] == 1, format!("the administrator got {reply}"))
}

pub(super) async fn check_service(site: &Site) -> Outcome {
    let selector = format!("--selector=kubernetes.io/service-name={SET}");
    let names = "-ojsonpath={.items[*].endpoints[*].targetRef.name}";
    eventually(|| {
        let primary = pymongo::primary(site)?;
        let routed = site.cluster.kubectl(&["get", "endpointslices", &selector, names])?;
        must(routed == primary, format!("the Service routes to {routed:?} instead of {primary}"))
    })
    .await
}
