//! Queries the members themselves, with the `mysql` client.

use crate::Outcome;
use crate::site::Site;
use crate::voters::{Inspector, Membership, eventually};
use serde_json::json;
use simulation::sandbox::client::WriterSettings;
use simulation::scenario::{ScenarioError, must};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The group's name changes at each bootstrap, so the cluster's ID is a value that the first of these writes draws.
const WRITE: &str = "CREATE DATABASE IF NOT EXISTS checked; \
    CREATE TABLE IF NOT EXISTS checked.checked (id INT PRIMARY KEY, cluster CHAR(36), times INT); \
    INSERT INTO checked.checked VALUES (0, UUID(), 0) ON DUPLICATE KEY UPDATE times = times + 1; \
    SELECT cluster FROM checked.checked";

pub(super) struct MySql;

impl Inspector for MySql {
    async fn await_agreement(site: &Site) -> Result<Membership, ScenarioError> {
        eventually(|| membership(site)).await
    }

    async fn leader(site: &Site) -> Result<String, ScenarioError> {
        eventually(|| primary(site)).await
    }
}

/// Runs statements on a pod with the password and protocol of this client. Tabs separate the columns of the result.
pub(super) fn run_as(site: &Site, client: &WriterSettings, pod: &str, sql: &str) -> Result<String, String> {
    let address = site.address_of(pod)?;
    let (user, password) = client.role.clone().unwrap_or_default();
    // The members' names resolve only inside Kubernetes.
    let security = match client.tls {
        Some(_) => "ssl-mode=VERIFY_CA\nssl-ca=ca.crt",
        None => "ssl-mode=DISABLED\nget-server-public-key",
    };
    let options = format!("[mysql]\nhost={address}\nuser={user}\npassword={password}\nconnect-timeout=5\n{security}\n");
    site.shell.write("client.cnf", &options)?;
    site.shell.write("statements.sql", sql)?;
    let program = PathBuf::from(std::env::var_os("PILOT_E2E_MYSQL").unwrap_or_default()).join("mysql");
    let line = format!("timeout 60 '{}' --defaults-file=client.cnf -BN < statements.sql", program.display());
    let output = site.shell.run(&line).map_err(|error| format!("{sql} on {pod}: {error}"))?;
    Ok(output.trim_end().to_owned())
}

pub(super) fn run(site: &Site, pod: &str, sql: &str) -> Result<String, String> {
    run_as(site, &site.client, pod, sql)
}

/// Checks that the statements print this.
pub(super) fn check_result(site: &Site, pod: &str, sql: &str, expected: &str) -> Outcome {
    let found = run(site, pod, sql)?;
    must(found == expected, format!("{sql} on {pod} returns {found:?} instead of {expected:?}"))
}

/// The pod that accepts writes now.
fn primary(site: &Site) -> Result<String, ScenarioError> {
    let mut states = BTreeMap::new();
    for pod in site.view().pods.into_keys() {
        let state = run(site, &pod, "SELECT IF(@@read_only OR @@offline_mode, 'closed', 'writable')");
        if state.as_deref() == Ok("writable") {
            return Ok(pod);
        }
        states.insert(pod, state);
    }
    Err(format!("there is no primary: {states:?}").into())
}

/// Every pod must be online in the primary's group, apply a new write, and be read-only unless it is the primary.
fn membership(site: &Site) -> Result<Membership, ScenarioError> {
    let primary = primary(site)?;
    let cluster = run(site, &primary, WRITE)?;
    let executed = run(site, &primary, "SELECT @@gtid_executed")?;
    let group = run(site, &primary, "SELECT @@group_replication_group_name")?;
    let state = format!(
        "SELECT WAIT_FOR_EXECUTED_GTID_SET('{executed}', 10), @@offline_mode; \
         SELECT @@group_replication_group_name, @@super_read_only, COUNT(*), SUM(member_state = 'ONLINE') \
         FROM performance_schema.replication_group_members"
    );
    let pods = site.view().pods;
    let size = pods.len();
    let mut voters = BTreeMap::new();
    for pod in pods.into_keys() {
        let read_only = u8::from(pod != primary);
        check_result(site, &pod, &state, &format!("0\t0\n{group}\t{read_only}\t{size}\t{size}"))?;
        let id = run(site, &pod, "SELECT CRC32(@@server_uuid)")?;
        voters.insert(pod, id.parse().ok());
    }
    Ok(Membership { cluster: json!(cluster), voters })
}

/// Compares the members' checksums of the client's table. The client must have stopped.
pub(super) async fn compare_members(site: &Site) -> Outcome {
    MySql::await_agreement(site).await?;
    let sql = format!("CHECKSUM TABLE `{}`.numbered", site.client.keyspace);
    let sums = site.view().pods.keys().map(|pod| run(site, pod, &sql)).collect::<Result<BTreeSet<String>, String>>()?;
    must(!sums.iter().any(|sum| sum.ends_with("NULL")), "a member lacks the client's table")?;
    must(sums.len() == 1, format!("the members have different checksums: {sums:?}"))
}
