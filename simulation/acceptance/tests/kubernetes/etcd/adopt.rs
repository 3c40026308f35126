//! Adoption of a StatefulSet in the shape of Bitnami's chart, the move to the official image, and the way back.

use super::{SET, etcdctl};
use crate::Outcome;
use crate::cluster::hook;
use crate::site::Site;
use crate::voters::adopt::{await_pods, has_pilot};
use crate::voters::{Membership, check_same, keys};
use serde_json::Value;
use simulation::sandbox::client::WriterSettings;
use simulation::scenario::must;

/// The variable that names an image with Bitnami's paths and user, and the same etcd as the official one.
pub(super) const STAND_IN: &str = "PILOT_E2E_BITNAMI_ETCD_IMAGE";
const PASSWORD: &str = "only-for-tests";

fn stand_in() -> Result<String, String> {
    hook(STAND_IN, "an image with Bitnami's layout")
}

pub(super) async fn install(site: &mut Site) -> Outcome {
    let namespace = &site.cluster.namespace;
    let create = format!("kubectl -n {namespace} create secret generic");
    site.shell.run(&format!("{create} orders-root --from-literal=username=root --from-literal=password={PASSWORD}"))?;
    site.shell.run(&format!("openssl genrsa 2048 | {create} orders-jwt-token --from-file=jwt-token.pem=/dev/stdin"))?;
    let manifest = include_str!("chart-shape.yaml").replace("shop", namespace).replace("IMAGE", &stand_in()?);
    site.shell.write("etcd.yaml", &manifest)?;
    site.shell.run(&format!("kubectl -n {namespace} apply -f etcd.yaml"))?;
    site.until("three ready pods", |view| view.ready() == 3).await?;

    // Bitnami's scripts do this at the first start.
    let first = format!("{SET}-0");
    let add_user = format!("user add root:{PASSWORD}");
    for arguments in [add_user.as_str(), "role add root", "user grant-role root root", "auth enable"] {
        let mut program = vec!["etcdctl", "--command-timeout=60s"];
        program.extend(arguments.split(' '));
        site.cluster.exec(&first, "etcd", &program)?;
    }
    site.client.role = site.user("orders-root")?;
    etcdctl::await_agreement(site).await.map(drop)
}

pub(super) async fn add_pilots(site: &Site) -> Outcome {
    let members = etcdctl::await_agreement(site).await?;
    let inject = site.command("pilot inject -f etcd.yaml ")?;
    site.shell.run(&inject.replace(" --adopt ", " --adopt --credentials-secret orders-root "))?;
    site.types("kubectl -n shop apply -f adopted.yaml")?;
    await_pods(site, "pods with pilots", has_pilot).await?;
    etcdctl::await_clean(site, 3).await?;
    check_unchanged(site, &members).await
}

pub(super) async fn change_image(site: &Site) -> Outcome {
    let (_, members) = etcdctl::await_clean(site, 3).await?;
    edit_image(site, &stand_in()?, &site.image)?;
    site.types("kubectl -n shop apply -f adopted.yaml")?;
    await_pods(site, "pods of the official image", |pod| runs(pod, &site.image)).await?;
    etcdctl::await_clean(site, 3).await?;
    check_unchanged(site, &members).await
}

pub(super) async fn remove_pilots(site: &Site) -> Outcome {
    let (_, members) = etcdctl::await_clean(site, 3).await?;
    let original = stand_in()?;
    edit_image(site, &site.image, &original)?;
    site.types("pilot inject -f adopted.yaml --remove ")?;
    await_pods(site, "pods without pilots", |pod| !has_pilot(pod) && runs(pod, &original)).await?;
    check_unchanged(site, &members).await
}

fn edit_image(site: &Site, from: &str, to: &str) -> Result<(), String> {
    let manifest = site.shell.run("cat adopted.yaml")?;
    site.shell.write("adopted.yaml", &manifest.replace(from, to))
}

fn runs(pod: &Value, image: &str) -> bool {
    pod["spec"]["containers"][0]["image"] == image
}

/// Checks that the same members serve, and still require a password.
async fn check_unchanged(site: &Site, before: &Membership) -> Outcome {
    check_same(before, &etcdctl::await_agreement(site).await?)?;
    let anonymous = WriterSettings { role: None, ..site.client.clone() };
    let result = etcdctl::run_as(site, &anonymous, "get checked");
    let is_refused = result.as_ref().is_err_and(|error| error.contains("user name is empty"));
    must(is_refused, format!("an anonymous client got {result:?}"))?;
    keys::await_more(site).await
}
