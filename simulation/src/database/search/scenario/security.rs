//! Passwords, TLS and the keystore.

use super::{admin, await_clean, client, eventually, report, rest, servers};
use crate::sandbox::certificates::Secret;
use crate::sandbox::client::{Rest, WriterSettings};
use crate::sandbox::search::{ADMIN_USER, KEYSTORE_VALUE, PILOT_USER, renew_certificate, secret};
use crate::scenario::sandbox::accounts::{self, Accounts};
use crate::scenario::sandbox::voters::{contacts, faults, writer};
use crate::scenario::sandbox::{PATIENCE, Stage, StoryError, failed, must};
use driver_search::Product;
use http::{Method, StatusCode};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::time::Instant;

/// Anonymous clients and the demo users are rejected, and the pilot's user can neither read nor write documents.
///
/// # Errors
/// If one of them is let in.
pub async fn access_is_restricted(stage: &mut Stage) -> Result<(), StoryError> {
    let pilot = client(stage, PILOT_USER)?;
    let (search, document) = (format!("/{}/_search", pilot.keyspace), format!("/{}/_doc", pilot.keyspace));
    let demo = Some(("readall".to_owned(), "readall".to_owned()));
    for (role, path, expected) in [
        (None, &search, StatusCode::UNAUTHORIZED),
        (demo, &search, StatusCode::UNAUTHORIZED),
        (pilot.role.clone(), &search, StatusCode::FORBIDDEN),
        (pilot.role.clone(), &document, StatusCode::FORBIDDEN),
    ] {
        let rest = rest(stage, &WriterSettings { role, ..pilot.clone() });
        let (status, _) = rest.send(Method::POST, path, json!({}), PATIENCE).await?;
        must(status == expected, format!("{path} was answered with {status} instead of {expected}"))?;
    }
    stage.evidence.fact("access", "401 for anonymous and demo users; 403 for the pilot's user on documents", true);
    Ok(())
}

/// The keystore has the Secret's entry. Elasticsearch uses it as the password of `elastic`.
///
/// # Errors
/// If it is missing.
pub async fn keystore_is_filled(stage: &mut Stage) -> Result<(), StoryError> {
    let servers = servers(stage)?;
    if servers.product() == Product::Elasticsearch {
        let role = Some(("elastic".to_owned(), KEYSTORE_VALUE.to_owned()));
        let rest = rest(stage, &WriterSettings { role, ..admin(stage)? });
        return Ok(rest.ask(Method::GET, "/_cluster/health", Value::Null).await.map(drop)?);
    }
    let pod = stage.sandbox.pods().pop().ok_or_else(|| "there is no pod".to_owned())?;
    let archive = &servers.first.archive;
    let mut list = tokio::process::Command::new(archive.home.join("bin/opensearch-keystore"));
    list.arg("list")
        .env("OPENSEARCH_PATH_CONF", stage.sandbox.options().layout.pod(&pod.uid).join("shared/config/config"));
    list.envs(archive.java_home.iter().map(|java| ("OPENSEARCH_JAVA_HOME", java)));
    let output = list.output().await.map_err(|error| error.to_string())?;
    must(String::from_utf8_lossy(&output.stdout).contains(servers.keystore_entry()), format!("{output:?}"))
}

/// A renewed certificate is served by every member without a restart.
///
/// # Errors
/// If one keeps the old certificate.
pub async fn certificate_is_reloaded(stage: &mut Stage) -> Result<(), StoryError> {
    await_clean(stage).await?;
    let (pids, begun) = (stage.seen().pids_but(""), Instant::now());
    let renewed = renew_certificate(&stage.sandbox.options().layout).map_err(|error| error.to_string())?;
    await_served(stage, &contacts(stage), &renewed).await?;
    stage.seen().must_run(&pids, "by the new certificate")?;
    stage.evidence.step("certificate renewed", begun.elapsed(), None, "served by every member, without a restart");
    Ok(())
}

async fn await_served(stage: &Stage, members: &[SocketAddr], secret: &Secret) -> Result<(), StoryError> {
    let expected = CertificateDer::from_pem_slice(secret.certificate.as_bytes()).map_err(failed)?;
    let settings = admin(stage)?;
    for member in members {
        eventually(async || {
            let served = Rest::new(&[*member], &settings).server_certificate().await?;
            must(served == *expected, format!("{member} serves the old certificate"))
        })
        .await?;
    }
    Ok(())
}

/// The certificate is renewed while a data node is down, and no other member restarts.
pub async fn certificate_changes_degraded(stage: &mut Stage) -> Result<(), StoryError> {
    await_clean(stage).await?;
    let layout = stage.sandbox.options().layout.clone();
    // Only the pool of the data nodes has a second pod.
    let dead = stage.sandbox.pods().into_iter().find(|pod| pod.name.ends_with("-1"));
    let dead = dead.ok_or_else(|| failed("no pool has two pods"))?;
    let mut survivors = contacts(stage);
    survivors.retain(|member| member.ip() != dead.address);
    let from = writer::clock(stage);
    let pids = stage.seen().pids_but(&dead.name);
    faults::take_down(stage, &[dead.name]).await?;

    let begun = Instant::now();
    let renewed = renew_certificate(&layout).map_err(failed)?;
    await_served(stage, &survivors, &renewed).await?;
    stage.seen().must_run(&pids, "by the new certificate")?;
    stage.evidence.step(
        "renew beside a dead node",
        begun.elapsed(),
        None,
        format!("{} members serve it", survivors.len()),
    );
    faults::release(stage);
    await_clean(stage).await?;
    stage.excuse_since(from, PATIENCE).await?;
    certificate_is_reloaded(stage).await
}

/// The administrator's password changes, in the way that each server supports. The pilots keep working.
///
/// # Errors
/// If the new password is not accepted, or a pilot loses sight of its server.
pub async fn password_is_changed(stage: &mut Stage) -> Result<(), StoryError> {
    const NEW: &str = "Zq7-another-long-phrase";
    let (old, pids) = (admin(stage)?, stage.seen().pids_but(""));
    if servers(stage)?.product() == Product::OpenSearch {
        let path = format!("/_plugins/_security/api/internalusers/{ADMIN_USER}");
        rest(stage, &old).ask(Method::PUT, &path, json!({ "password": NEW })).await?;
    }
    let file = secret(&stage.sandbox.options().layout, ADMIN_USER).join("password");
    std::fs::write(file, NEW).map_err(|error| error.to_string())?;
    let (members, new) = (stage.sandbox.contacts().borrow().clone(), admin(stage)?);
    for member in members {
        eventually(async || {
            let ask =
                async |settings| Rest::new(&[member], settings).ask(Method::GET, "/_cluster/health", Value::Null).await;
            ask(&new).await?;
            must(ask(&old).await.is_err(), format!("{member} accepts the old password"))
        })
        .await?;
    }
    let seen = stage.seen();
    let sees_health = |pod: &String| report(&seen, pod).is_some_and(|report| report.health.is_some());
    must(pids.keys().all(sees_health), "a pilot cannot probe its server")?;
    seen.must_run(&pids, "by the new password")
}

/// OpenSearch's security index. Elasticsearch has the pilots' user in a file, which its API cannot change.
struct SecurityIndex;

impl Accounts for SecurityIndex {
    type Mistake = (Method, String, Value);

    fn mistakes() -> Vec<Self::Mistake> {
        let narrowed = json!({ "cluster_permissions": ["cluster:admin/reroute"] });
        vec![
            (Method::DELETE, format!("internalusers/{PILOT_USER}"), Value::Null),
            (Method::PUT, "roles/pilotmesh".to_owned(), narrowed),
            (Method::DELETE, "rolesmapping/pilotmesh".to_owned(), Value::Null),
        ]
    }

    async fn make(stage: &Stage, (method, path, body): &Self::Mistake) -> Result<(), StoryError> {
        let path = format!("/_plugins/_security/api/{path}");
        Ok(rest(stage, &admin(stage)?).ask(method.clone(), &path, body.clone()).await.map(drop)?)
    }

    async fn check_intact(stage: &Stage) -> Result<(), StoryError> {
        let pilot = rest(stage, &client(stage, PILOT_USER)?);
        Ok(pilot.ask(Method::GET, "/_cluster/health", Value::Null).await.map(drop)?)
    }
}

/// The pilots' user and role are damaged, and work again.
pub async fn account_is_repaired(stage: &mut Stage) -> Result<(), StoryError> {
    if servers(stage)?.product() != Product::OpenSearch {
        return Ok(());
    }
    accounts::repair_themselves::<SecurityIndex>(stage).await
}
