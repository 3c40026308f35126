//! Queries the members themselves, with `psql`.

use crate::Outcome;
use crate::site::Site;
use crate::voters::{Inspector, Membership, eventually};
use serde_json::json;
use simulation::sandbox::client::WriterSettings;
use simulation::scenario::{ScenarioError, must};
use std::collections::BTreeMap;
use std::path::PathBuf;

pub(super) const SYSTEM: &str = "SELECT system_identifier FROM pg_control_system()";
/// The table has one row, which each check changes.
const WRITE: &str = "CREATE TABLE IF NOT EXISTS public.checked (id int PRIMARY KEY, times int); \
    INSERT INTO public.checked VALUES (0, 0) ON CONFLICT (id) DO UPDATE SET times = checked.times + 1 RETURNING times";
/// How many standbys a commit waits for, and how many count.
const QUORUM: &str = "SELECT coalesce(substring(current_setting('synchronous_standby_names') FROM 'ANY (\\d+)'), '0'), \
    (SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum')";
/// A member's ID is in the names of the slots that it keeps for its peers.
const VOTER: &str = "SELECT max(substring(slot_name::text FROM '_on_([0-9a-f]{16})$')) FROM pg_replication_slots";

pub(super) struct Postgres;

impl Inspector for Postgres {
    async fn await_agreement(site: &Site) -> Result<Membership, ScenarioError> {
        eventually(|| membership(site)).await
    }

    async fn leader(site: &Site) -> Result<String, ScenarioError> {
        eventually(|| primary(site)).await
    }
}

/// Runs a script on a pod with the password and protocol of this client. `|` separates the columns of the result.
pub(super) fn run_as(site: &Site, client: &WriterSettings, pod: &str, script: &str) -> Result<String, String> {
    let (user, password) = client.role.clone().unwrap_or_default();
    let mut service = vec![
        "[test]".to_owned(),
        format!("hostaddr={}", site.address_of(pod)?),
        format!("port={}", site.database.client_port),
        format!("user={user}"),
        format!("password={password}"),
        "dbname=postgres\nconnect_timeout=5".to_owned(),
    ];
    service.push(match &client.tls {
        Some(tls) => format!("sslmode=verify-full\nsslrootcert=ca.crt\nhost={}\n", tls.server),
        None => "sslmode=disable\n".to_owned(),
    });
    site.shell.write("service.conf", &service.join("\n"))?;
    site.shell.write("script.sql", script)?;
    let psql = PathBuf::from(std::env::var_os("PILOT_E2E_PSQL").unwrap_or_default()).join("psql");
    let arguments = "-XAtqw -v ON_ERROR_STOP=1 -f script.sql service=test";
    let output = site.shell.run(&format!("PGSERVICEFILE=service.conf timeout 60 '{}' {arguments}", psql.display()));
    Ok(output.map_err(|error| format!("{script} on {pod}: {error}"))?.trim_end().to_owned())
}

pub(super) fn run(site: &Site, pod: &str, script: &str) -> Result<String, String> {
    run_as(site, &site.client, pod, script)
}

/// Checks that the script prints this.
pub(super) fn check_result(site: &Site, pod: &str, script: &str, expected: &str) -> Outcome {
    let printed = run(site, pod, script)?;
    must(printed == expected, format!("{pod} prints {printed:?} instead of {expected:?} for {script}"))
}

/// Waits until the script prints this on every pod.
pub(super) async fn await_on_all(site: &Site, script: &str, expected: &str) -> Outcome {
    eventually(|| site.view().pods.keys().try_for_each(|pod| check_result(site, pod, script, expected))).await
}

/// The pod that admits clients and is no standby.
fn primary(site: &Site) -> Result<String, ScenarioError> {
    let mut others = Vec::new();
    for pod in site.view().pods.into_keys() {
        match check_result(site, &pod, "SELECT pg_is_in_recovery()", "f") {
            Ok(()) => return Ok(pod),
            Err(error) => others.push(error.to_string()),
        }
    }
    Err(format!("there is no primary: {}", others.join("; ")).into())
}

/// The primary must wait for a majority of exactly the pods, and every other pod must be a standby that replays a new commit.
fn membership(site: &Site) -> Result<Membership, ScenarioError> {
    let primary = primary(site)?;
    let pods: Vec<String> = site.view().pods.into_keys().collect();
    check_result(site, &primary, QUORUM, &format!("{}|{}", pods.len() / 2, pods.len().saturating_sub(1)))?;
    let times = run(site, &primary, WRITE)?;
    let mut voters = BTreeMap::new();
    for pod in pods {
        let state = format!("{times}|{}", pod != primary);
        check_result(site, &pod, "SELECT times, pg_is_in_recovery()::text FROM public.checked", &state)?;
        let id = u64::from_str_radix(&run(site, &pod, VOTER)?, 16).ok();
        must(id.is_some() || site.view().pods.len() == 1, format!("{pod} keeps no slot for its peers"))?;
        voters.insert(pod, id);
    }
    Ok(Membership { cluster: json!(run(site, &primary, SYSTEM)?), voters })
}

/// Compares the members' copies of the client's table. The client must have stopped.
pub(super) async fn compare_members(site: &Site) -> Outcome {
    Postgres::await_agreement(site).await?;
    let digest =
        format!("SELECT md5(string_agg(id::text, ' ' ORDER BY id)) FROM \"{}\".numbered", site.client.keyspace);
    let expected = run(site, &primary(site)?, &digest)?;
    must(!expected.is_empty(), "the client's table is empty")?;
    site.view().pods.keys().try_for_each(|pod| check_result(site, pod, &digest, &expected))
}
