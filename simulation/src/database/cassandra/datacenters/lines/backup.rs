//! Backups of one datacenter, and restores that leave the other one's data alone.

use super::super::indexes::SAI;
use super::super::members::Installation;
use super::super::ring::{Ring, VMS};
use super::super::wait::retry;
use super::super::{Outcome, ensure};
use super::{PILOTED, Scenario, joined_by_vms};
use crate::sandbox::backups;
use std::collections::BTreeSet;

pub(super) const SCENARIOS: &[Scenario] = scenarios![
    Setup one_datacenter_is_backed_up_and_verified,
    Previous replace_is_refused_and_drops_nothing,
    Previous dropped_table_returns_in_both_datacenters,
    Previous backup_restores_into_a_new_single_datacenter,
];

const MEGABYTES: u32 = 2;
/// A keyspace without replicas in the piloted datacenter.
const FOREIGN_ONLY: &str = "analytics";
const NEW: &str = "fresh";

async fn one_datacenter_is_backed_up_and_verified(ring: &mut Ring) -> Outcome {
    joined_by_vms(ring, 1).await?;
    let own = &ring.piloted[0];
    let cql = own.cql().await?;
    cql.create_blobs("bulk", &[(PILOTED, 1), (VMS, 1)], MEGABYTES).await?;
    cql.index_blobs("bulk", MEGABYTES, &SAI).await?;
    ring.plain[0].cql().await?.create_blobs(FOREIGN_ONLY, &[(VMS, 1)], 1).await?;
    own.await_output("doctor", &[FOREIGN_ONLY]).await?;
    ring.noted = ring.writers[0].rows.numbers().iter().map(u64::to_string).collect();
    let created = own.pilot("backup create cassandra").await?;
    ensure(created.contains(FOREIGN_ONLY), format!("no warning that the backup lacks {FOREIGN_ONLY}: {created}"))?;
    own.pilot("backup verify cassandra").await.map(drop)
}

async fn replace_is_refused_and_drops_nothing(ring: &mut Ring) -> Outcome {
    let own = &ring.piloted[0];
    own.refused("backup restore cassandra latest --replace", "datacenter").await?;
    own.await_ready().await?;
    ring.plain[0].cql().await?.check_blobs(FOREIGN_ONLY, 1).await?;
    ring.writers[0].check_all(&ring.plain[0].contacts()).await
}

async fn dropped_table_returns_in_both_datacenters(ring: &mut Ring) -> Outcome {
    let own = &ring.piloted[0];
    let local = own.cql().await?;
    let foreign = ring.plain[0].cql().await?;
    let replication = local.replication().await?;
    local.run("DROP TABLE bulk.blobs").await?;
    own.pilot("backup restore cassandra latest --only bulk.blobs").await?;
    local.check_blobs("bulk", MEGABYTES).await?;
    foreign.check_blobs("bulk", MEGABYTES).await?;
    local.check_index("bulk", MEGABYTES, &SAI).await?;
    foreign.check_index("bulk", MEGABYTES, &SAI).await?;
    foreign.check_blobs(FOREIGN_ONLY, 1).await?;
    retry("the keyspaces to be as before", async || {
        let now = foreign.replication().await?;
        ensure(now == replication, format!("they were {replication:?} and are {now:?}"))
    })
    .await?;
    ring.writers[0].check_all(&ring.plain[0].contacts()).await
}

async fn backup_restores_into_a_new_single_datacenter(ring: &mut Ring) -> Outcome {
    let destination = backups::folder(&ring.piloted[0].sandbox().options().layout);
    let variables = format!("PILOT_BACKUP_DESTINATION=file://{}\nPILOT_RESTORE_FROM=cassandra", destination.display());
    ring.install(NEW, Installation { members: 1, variables, ..Installation::default() }).await?;
    let new = &ring.piloted[1];
    new.await_members(1).await?;
    new.pilot("backup wait cassandra").await?;
    new.await_ready().await?;
    let cql = new.cql().await?;
    cql.check_no_trace_of(VMS).await?;
    cql.check_no_trace_of(PILOTED).await?;
    cql.check_blobs("bulk", MEGABYTES).await?;
    cql.check_index("bulk", MEGABYTES, &SAI).await?;
    let backed_up = ring.noted.iter().map(|number| number.parse::<u64>()).collect::<Result<BTreeSet<u64>, _>>()?;
    ring.writers[0].check(&backed_up, &new.contacts()).await
}
