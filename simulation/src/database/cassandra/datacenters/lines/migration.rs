//! A ring of plain processes, with passwords and internode TLS, moves to a piloted datacenter.

use super::super::cql::{Cql, alter_statements};
use super::super::members::Installation;
use super::super::piloted::Piloted;
use super::super::plain::CLUSTER_NAME;
use super::super::ring::{Ring, VMS};
use super::super::site::SLOW_STREAMS;
use super::super::wait::{BRIEFLY, retry};
use super::super::writer::with_logins;
use super::super::{Login, Outcome, ensure};
use super::{PILOTED, Scenario};
use crate::sandbox::certificates::Authority;
use crate::sandbox::process::Signal;
use driver_core::StartKind;
use policies::plan::condition::REBUILD_NEEDED;
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(super) const SCENARIOS: &[Scenario] = scenarios![
    Setup plain_ring_serves_with_passwords_and_tls,
    Previous preflight_refuses_until_the_ring_is_fit_to_join,
    Previous members_join_empty_and_are_not_ready,
    Previous doctor_prints_the_missing_statements,
    Previous rebuild_survives_a_killed_pilot,
    Previous repair_follows_and_the_client_moves,
    Previous roles_and_foreign_replication_are_unchanged,
    Previous old_datacenter_is_retired,
];

const NODES: u32 = 2;
const MEGABYTES: u32 = 8;
/// A keyspace with SimpleStrategy, which is not migrated.
const LEGACY: &str = "legacy";

fn login(role: &str, password: &str) -> Login {
    (role.to_owned(), password.to_owned())
}

/// The stock superuser, which this ring has never closed. Its logins are read at QUORUM of all datacenters.
fn stock_login() -> Login {
    login("cassandra", "cassandra")
}

fn section(ring: &Ring, cluster_name: &str, datacenter: &str) -> Value {
    json!({
        "cluster_name": cluster_name,
        "seeds": ring.plain[0].addresses(),
        "datacenters": [datacenter],
        "excluded_keyspaces": [LEGACY],
    })
}

/// The roles with their password hashes, their permissions, and the replicas on the VMs.
async fn foreign_facts(cql: &Cql) -> Outcome<BTreeSet<String>> {
    let mut facts = cql.texts("SELECT JSON * FROM system_auth.roles").await?;
    facts.extend(cql.texts("SELECT JSON * FROM system_auth.role_permissions").await?);
    for (keyspace, options) in cql.replication().await? {
        facts.extend(options.get(VMS).map(|factor| format!("{keyspace} has {factor} replicas in {VMS}")));
    }
    Ok(facts)
}

async fn plain_ring_serves_with_passwords_and_tls(ring: &mut Ring) -> Outcome {
    let authority = Authority::new("shop")?;
    ring.superuser = Some(login("dba", "it's the DBA's"));
    ring.overrides = SLOW_STREAMS;
    ring.next_site(PILOTED)?.enable_tls(&authority)?;
    ring.add_vms()?;
    let vms = &mut ring.plain[0];
    vms.site.enable_tls(&authority)?;
    vms.add(StartKind::Found, Vec::new()).await?;
    let first = vms.contacts().borrow().clone();
    let stock = Cql::connect(&first, Some(&stock_login())).await?;
    stock.run("CREATE ROLE dba WITH SUPERUSER = true AND LOGIN = true AND PASSWORD = 'it''s the DBA''s'").await?;
    stock.run("CREATE ROLE app WITH LOGIN = true AND PASSWORD = 'app secret'").await?;
    vms.add(StartKind::Join, vms.addresses()).await?;

    let cql = vms.cql().await?;
    cql.replicate("system_auth", &[(VMS, NODES)]).await?;
    retry("the repair of the roles", async || vms.nodetool(&["repair", "--full", "system_auth"]).await).await?;
    cql.create_numbered("shop", &[(VMS, NODES)]).await?;
    cql.create_blobs("bulk", &[(VMS, NODES)], MEGABYTES).await?;
    let simple = "{'class': 'SimpleStrategy', 'replication_factor': 2}";
    cql.run(&format!("CREATE KEYSPACE {LEGACY} WITH replication = {simple}")).await?;
    cql.run("GRANT ALL ON KEYSPACE shop TO app").await?;
    let contacts = vms.contacts();
    ring.noted = foreign_facts(&cql).await?;
    ring.write("shop", Some(login("app", "app secret")), contacts).await
}

/// Waits for a refusal with these texts in `pilot why` and `pilot doctor`.
async fn await_refusal(new: &Piloted, texts: &[&str]) -> Outcome {
    new.await_output("why", texts).await?;
    new.await_output("doctor", texts).await?;
    let databases = new.stage.seen().pids_but("");
    ensure(databases.values().all(Option::is_none), format!("a database runs despite the refusal: {databases:?}"))
}

async fn preflight_refuses_until_the_ring_is_fit_to_join(ring: &mut Ring) -> Outcome {
    let misnamed = section(ring, "Another Ring", VMS);
    ring.install(PILOTED, Installation { members: NODES, ring: misnamed, ..Installation::default() }).await?;
    let new = &ring.piloted[0];
    await_refusal(new, &["Another Ring", CLUSTER_NAME]).await?;

    new.set_ring(section(ring, CLUSTER_NAME, "elsewhere"))?;
    await_refusal(new, &["ring.datacenters", VMS]).await?;

    new.set_ring(section(ring, CLUSTER_NAME, VMS))?;
    await_refusal(new, &["NetworkTopologyStrategy", LEGACY]).await?;
    let statements = alter_statements(&new.await_output("doctor", &["ALTER KEYSPACE"]).await?);
    for keyspace in [LEGACY, "system_distributed", "system_traces"] {
        let is_named = statements.iter().any(|statement| statement.contains(keyspace));
        ensure(is_named, format!("no statement converts {keyspace}: {statements:?}"))?;
    }
    let cql = ring.plain[0].cql().await?;
    ensure(foreign_facts(&cql).await? == ring.noted, "the ring was changed before the preflight had passed")?;
    cql.alter(&statements).await?;
    let converted = foreign_facts(&cql).await?.into_iter().filter(|fact| fact.ends_with(VMS));
    ring.noted.extend(converted);
    Ok(())
}

async fn members_join_empty_and_are_not_ready(ring: &mut Ring) -> Outcome {
    let new = &ring.piloted[0];
    with_logins(ring.plain[0].contacts(), &stock_login(), new.await_members(NODES as usize)).await?;
    new.await_nodes_of(VMS, NODES, 0).await?;
    new.await_output("status", &[CLUSTER_NAME, VMS]).await?;
    new.until("the condition RebuildNeeded", BRIEFLY, |_| new.condition(REBUILD_NEEDED.name).is_some()).await?;
    ensure(!new.is_rebuilt().await?, "a rebuild has finished without a request")?;
    ring.writers[0].await_progress().await
}

async fn doctor_prints_the_missing_statements(ring: &mut Ring) -> Outcome {
    let new = &ring.piloted[0];
    new.refused(&format!("job start rebuild --from {VMS}"), "keyspace").await?;
    let output = new.await_output("doctor", &["ALTER KEYSPACE", "shop", "bulk"]).await?;
    let statements = alter_statements(&output);
    let is_excluded = statements.iter().all(|statement| !statement.contains(LEGACY));
    ensure(statements.len() == 2 && is_excluded, format!("expected statements for shop and bulk: {statements:?}"))?;
    ring.plain[0].cql().await?.alter(&statements).await?;
    retry("doctor to print no statement", async || {
        let (_, output) = new.try_pilot("doctor").await?;
        ensure(alter_statements(&output).is_empty(), output)
    })
    .await
}

async fn rebuild_survives_a_killed_pilot(ring: &mut Ring) -> Outcome {
    let new = &ring.piloted[0];
    let databases = new.stage.seen().pids_but("");
    new.start_rebuild(VMS).await?;
    let pod = new.await_streaming("bulk").await?;
    ensure(new.sandbox().signal(&pod, "pilot", Signal::Kill), format!("{pod} runs no pilot"))?;
    with_logins(ring.plain[0].contacts(), &stock_login(), new.await_rebuilt()).await?;
    // The repair that follows would hide a rebuild that skipped data, but it cannot be this quick at the limited rate.
    for pod in databases.keys() {
        let bytes = new.stored_bytes(pod, "bulk");
        ensure(bytes >= u64::from(MEGABYTES) * 1_000_000, format!("{pod} is ready with only {bytes} bytes of bulk"))?;
    }
    new.await_members(NODES as usize).await?;
    Ok(new.stage.seen().must_run(&databases, "during the rebuild")?)
}

async fn repair_follows_and_the_client_moves(ring: &mut Ring) -> Outcome {
    let new = &ring.piloted[0];
    new.await_repair_after_rebuild().await?;
    new.cql().await?.check_blobs("bulk", MEGABYTES).await?;
    ring.writers[0].check_all(&new.contacts()).await?;
    ring.writers[0].move_to(new.contacts()).await
}

async fn roles_and_foreign_replication_are_unchanged(ring: &mut Ring) -> Outcome {
    let facts = foreign_facts(&ring.plain[0].cql().await?).await?;
    let lost: Vec<&String> = ring.noted.difference(&facts).collect();
    ensure(lost.is_empty(), format!("changed or removed: {lost:?}"))?;
    let pilot = ring.piloted[0].pilot_role();
    let added: Vec<&String> = facts.difference(&ring.noted).filter(|fact| !fact.contains(&pilot)).collect();
    ensure(added.is_empty(), format!("added beside the role {pilot}: {added:?}"))?;
    let contacts = ring.piloted[0].contacts().borrow().clone();
    Cql::connect(&contacts, Some(&stock_login())).await.map(drop)
}

async fn old_datacenter_is_retired(ring: &mut Ring) -> Outcome {
    let new = &ring.piloted[0];
    let check = format!("datacenter check {VMS}");
    let databases = new.stage.seen().pids_but("");
    let cql = new.cql().await?;
    new.refused(&check, LEGACY).await?;
    cql.run(&format!("DROP KEYSPACE {LEGACY}")).await?;
    let mut statements = alter_statements(&new.refused(&check, "shop").await?);
    statements.retain(|statement| !statement.contains(LEGACY));
    let roles = statements.pop().unwrap_or_default();
    ensure(roles.contains("system_auth"), format!("system_auth must come last, after {statements:?}"))?;
    cql.alter(&statements).await?;
    retry("the check to pass", async || new.pilot(&check).await).await?;

    for _ in 0..NODES {
        // system_auth keeps its replicas there until the last node has gone.
        ring.plain[0].nodetool(&["decommission", "--force"]).await?;
        ring.plain[0].stop_last().await?;
    }
    new.await_nodes_of(VMS, 0, 0).await?;
    cql.alter(&[roles]).await?;
    new.set_ring(json!({ "cluster_name": CLUSTER_NAME }))?;
    retry("the replication without the VMs", async || cql.check_no_trace_of(VMS).await).await?;
    new.cql().await?.check_blobs("bulk", MEGABYTES).await?;
    ring.writers[0].await_progress().await?;
    new.await_ready().await?;
    Ok(new.stage.seen().must_run(&databases, "while the VMs were retired")?)
}
