//! Queries the members themselves, with pymongo.

use crate::Outcome;
use crate::site::Site;
use crate::voters::{Inspector, Membership, eventually, items};
use serde_json::{Value, json};
use simulation::sandbox::client::WriterSettings;
use simulation::scenario::{ScenarioError, must};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;

pub(super) struct Pymongo;

impl Inspector for Pymongo {
    async fn await_agreement(site: &Site) -> Result<Membership, ScenarioError> {
        eventually(|| {
            let primary = primary(site)?;
            let update = json!({ "q": { "_id": 0 }, "u": { "$inc": { "times": 1 } }, "upsert": true });
            let concern = json!({ "w": site.view().pods.len(), "wtimeout": 10_000 });
            let command = format!(r#"{{ "update": "checked", "updates": [{update}], "writeConcern": {concern} }}"#);
            run(site, &primary, "checked", &command)?;
            membership(site, &primary)
        })
        .await
    }

    async fn leader(site: &Site) -> Result<String, ScenarioError> {
        eventually(|| primary(site)).await
    }
}

/// Sends a command to a pod with the password and protocol of this client.
///
/// The command is the text of a JSON object, because its name must be the first field.
pub(super) fn run_as(
    site: &Site,
    client: &WriterSettings,
    pod: &str,
    database: &str,
    command: &str,
) -> Result<Value, String> {
    let request = json!({
        "address": SocketAddr::new(site.address_of(pod)?, site.database.client_port),
        "user": client.role,
        "tls": client.tls.is_some(),
        "database": database,
        "command": command,
    });
    site.shell.write("ask.py", include_str!("ask.py"))?;
    site.shell.write("request.json", &request.to_string())?;
    let python = PathBuf::from(std::env::var_os("PILOT_E2E_PYMONGO").unwrap_or_default()).join("python3");
    let printed = site.shell.run(&format!("'{}' -I ask.py < request.json", python.display()));
    let output = printed.map_err(|error| format!("{command} on {pod}: {error}"))?;
    serde_json::from_str(&output).map_err(|error| format!("{command} on {pod} printed {output}: {error}"))
}

fn run(site: &Site, pod: &str, database: &str, command: &str) -> Result<Value, String> {
    run_as(site, &site.client, pod, database, command)
}

/// The pod that accepts writes now.
pub(super) fn primary(site: &Site) -> Result<String, ScenarioError> {
    let mut refusals = Vec::new();
    for pod in site.view().pods.into_keys() {
        match run(site, &pod, "admin", r#"{ "hello": 1 }"#) {
            Ok(hello) if hello["isWritablePrimary"] == true => return Ok(pod),
            Ok(_) => refusals.push(format!("{pod} is not writable")),
            Err(error) => refusals.push(error),
        }
    }
    Err(format!("there is no primary: {}", refusals.join("; ")).into())
}

fn membership(site: &Site, primary: &str) -> Result<Membership, ScenarioError> {
    let reply = run(site, primary, "admin", r#"{ "replSetGetConfig": 1 }"#)?;
    let config = &reply["config"];
    let mut voters = BTreeMap::new();
    for member in items(&config["members"]) {
        let host = member["host"].as_str().unwrap_or_default();
        let pod = host.split('.').next().unwrap_or_default();
        must(member["votes"] == 1, format!("{pod} has no vote: {config}"))?;
        let earlier = voters.insert(pod.to_owned(), member["_id"].as_u64());
        must(earlier.is_none(), format!("{pod} is listed twice: {config}"))?;
    }
    must(voters.keys().eq(site.view().pods.keys()), format!("the members are not the pods: {config}"))?;
    Ok(Membership { cluster: config["settings"]["replicaSetId"].clone(), voters })
}

/// Compares the members' hashes of the client's database. The client must have stopped.
pub(super) async fn compare_members(site: &Site) -> Outcome {
    Pymongo::await_agreement(site).await?;
    eventually(|| {
        let mut hashes = BTreeSet::new();
        for pod in site.view().pods.keys() {
            let reply = run(site, pod, &site.client.keyspace, r#"{ "dbHash": 1 }"#)?;
            let has_collection = reply["collections"].as_object().is_some_and(|all| !all.is_empty());
            must(has_collection, format!("{pod} lacks the client's collection"))?;
            hashes.insert(reply["md5"].to_string());
        }
        must(hashes.len() == 1, format!("the members have different hashes: {hashes:?}"))
    })
    .await
}

/// Checks that no member lets this client read, and that each gives this reason.
pub(super) fn check_refused(site: &Site, who: &str, client: &WriterSettings, reason: &str) -> Outcome {
    for pod in site.view().pods.keys() {
        let result = run_as(site, client, pod, "checked", r#"{ "find": "checked" }"#);
        must(result.as_ref().is_err_and(|error| error.contains(reason)), format!("{who} got {result:?}"))?;
    }
    Ok(())
}

pub(super) fn check_anonymous_is_refused(site: &Site) -> Outcome {
    let anonymous = WriterSettings { role: None, ..site.client.clone() };
    check_refused(site, "an anonymous client", &anonymous, "requires authentication")
}
