//! Compares a running etcd member with the plan. Its image has no shell, so this connects as a client.

mod client;

use super::{Check, Members};
use crate::cli::adopt::object::{NotText, Objects, mounted_entry, mounted_text, text};
use crate::cli::adopt::plan::Plan;
use crate::cli::adopt::{certificate, task};
use crate::cli::cluster::objects::items;
use anyhow::bail;
use bootstrap::database::etcd::CLIENT_PORT;
use bootstrap::pod::{CLIENT_TLS, CREDENTIALS, INTERNODE_TLS, SUPERUSER};
use client::Client;
use driver_core::tls::preflight::certificate_secret;
use serde_json::{Value, json};
use std::net::SocketAddr;

pub(super) const MEMBERS: Members = Members {
    database: "etcd",
    certificate: INTERNODE_TLS,
    check: Check::Client { port: CLIENT_PORT, problems: |address, plan, seen| Box::pin(problems(address, plan, seen)) },
};

/// A manifest with none of these leaves etcd on its loopback address.
const LISTENS: [&str; 3] = ["listen-client-urls", "ETCD_LISTEN_CLIENT_URLS", "/bitnami/etcd"];
const ONLY_LOCAL: &str = "etcd has no listen-client-urls, which keeps other pods out, but a member listens on the pod's \
    address: set that flag if other pods may connect";
const NEEDS_LOGIN: &str = "authentication is on: pass --credentials-secret with a user that has the role root";
const WOULD_ENABLE: &str = "authentication is off, and with --credentials-secret the pilots would lock out every client \
    without a user: omit that flag and any variable with a root password, or enable authentication first";
const WRONG_LOGIN: &str = "--credentials-secret does not log in as a user with the role root: correct the Secret";

async fn problems(address: SocketAddr, plan: &Plan, seen: &Objects) -> Vec<String> {
    inspect(address, plan, seen).await.unwrap_or_else(|error| {
        if error.is::<NotText>() {
            return vec![error.to_string()];
        }
        vec![format!(
            "a client with the manifest's TLS settings fails at 127.0.0.1:{CLIENT_PORT} ({error:#}): write the image's own \
             flags and variables into the manifest, and check that any --tls-secret is from the server's CA and allows \
             client authentication. If etcd does not serve its JSON gateway at that address, check the prerequisites \
             yourself, and use `pilot inject --adopt`"
        )]
    })
}

async fn inspect(address: SocketAddr, plan: &Plan, seen: &Objects) -> anyhow::Result<Vec<String>> {
    let set = &plan.converted.set;
    let mut tls = certificate_secret(&|name| mounted_entry(set, CLIENT_TLS, name, seen)).ok();
    let next = tls.as_ref().and_then(|secret| secret.own.as_ref()?.chain.first().cloned());
    // If the plan admits a client without a certificate, the member must do so already.
    if let Some(secret) = &mut tls
        && !requires_certificates(set)
    {
        secret.own = None;
    }
    let mut client = Client::connect(address, task::host(set, 0), tls.as_ref()).await?;
    let shown = task::shown(&plan.journal.original, &plan.converted, seen);
    let mut problems = flag_problems(&client.get("/debug/vars").await?["cmdline"], &shown);
    if let Some(names) =
        next.and_then(|next| certificate::missing_names(&next, certificate::names(&client.certificate)))
    {
        problems.push(format!("clients may connect to {names}, for which --tls-secret is not valid: add those names"));
    }
    problems.extend(login_problem(&mut client, set, seen).await?.map(str::to_owned));
    Ok(problems)
}

fn requires_certificates(set: &Value) -> bool {
    let overrides: Value = serde_json::from_str(text(&task::driver_settings(set)["overrides"])).unwrap_or_default();
    overrides["client-cert-auth"] == "true"
}

fn flag_problems(command_line: &Value, shown: &str) -> Vec<String> {
    let mut problems = Vec::new();
    for name in items(command_line).filter_map(|word| text(word).split('=').next()) {
        if name.starts_with('-') && !shown.contains(name) {
            problems.push(format!(
                "the server runs with {name}, which the manifest does not show and a pilot would drop: write it into args"
            ));
        }
    }
    if problems.is_empty() && !LISTENS.iter().any(|words| shown.contains(words)) {
        problems.push(ONLY_LOCAL.to_owned());
    }
    problems
}

async fn login_problem(client: &mut Client, set: &Value, seen: &Objects) -> anyhow::Result<Option<&'static str>> {
    let entry = |volume: &str, name: &str| mounted_text(set, volume, name, seen);
    let login = |volume: &str| -> Result<Value, NotText> {
        Ok(json!({ "name": entry(volume, "username")?, "password": entry(volume, "password")? }))
    };
    let name = entry(CREDENTIALS, "username")?;
    match (has_authentication(client).await?, name.is_empty()) {
        (false, true) => return Ok(None),
        (false, false) => return Ok(Some(WOULD_ENABLE)),
        (true, true) => return Ok(Some(NEEDS_LOGIN)),
        (true, false) => {}
    }
    let user = user_as(client, login(CREDENTIALS)?, &name).await?;
    if items(&user["roles"]).any(|role| role == "root") {
        return Ok(None);
    }
    // The superuser creates the pilots' user if that is new.
    let user = user_as(client, login(SUPERUSER)?, &name).await?;
    Ok((!text(&user["message"]).contains("user name not found")).then_some(WRONG_LOGIN))
}

async fn has_authentication(client: &mut Client) -> anyhow::Result<bool> {
    let answer = client.call("kv/range", None, json!({ "key": "AA==", "count_only": true })).await?;
    match answer["message"].as_str() {
        None => Ok(false),
        Some(message) if message.contains("user name is empty") => Ok(true),
        Some(message) => bail!("it answered: {message}"),
    }
}

/// What etcd says about a user to this login, or null if the login fails.
async fn user_as(client: &mut Client, login: Value, name: &str) -> anyhow::Result<Value> {
    let answer = client.call("auth/authenticate", None, login).await?;
    let Some(token) = answer["token"].as_str() else { return Ok(Value::Null) };
    client.call("auth/user/get", Some(token), json!({ "name": name })).await
}
