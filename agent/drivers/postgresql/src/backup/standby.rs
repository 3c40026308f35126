//! The agent's part of a standby's copy, and of the fence. The supervisor closes `pg_hba.conf`, and disconnects the clients.

use super::description::Description;
use super::files::WAL;
use super::handover::Order;
use super::restore::{self, DOWNLOADED};
use crate::container::config::admits_no_client;
use crate::sql::{Connection, UNLIMITED};
use crate::supervisor::fence::clients;
use crate::supervisor::last_commits;
use crate::{Postgresql, archive};
use driver_core::backup::log::{Point, Replay};
use driver_core::backup::staging::Staging;
use driver_core::backup::{Backup, Meter, Repository, Result, io_failure};
use driver_core::standby::{Seal, StandbyDriver, async_trait};
use protocol::backup::Failure;
use protocol::launcher::Program;
use serde_json::{Value, json};
use std::net::IpAddr;

/// Unlike a heartbeat, it is archived at once.
const SEAL: &str = "SELECT pg_logical_emit_message(true, 'pilotmesh-hand-over', '')";
const SUBSCRIPTIONS: &str = "SELECT subname FROM pg_subscription WHERE subenabled";
const PREPARED: &str = "SELECT gid FROM pg_prepared_xacts";
/// The background workers of extensions, other than a `pg_cron` that the fence can stop.
const WORKERS: &str = "SELECT backend_type FROM pg_stat_activity WHERE usesysid IS NOT NULL \
    AND backend_type !~ '^(client backend|walsender|logical replication|parallel worker|autovacuum|slotsync)' \
    AND NOT (backend_type ~ '^pg_cron' AND EXISTS (SELECT FROM pg_settings WHERE name = 'cron.launch_active_jobs'))";
/// The databases and roles whose settings outrank the fence's, as `ALTER` names them.
const WRITABLE: &str = "SELECT coalesce(nullif(concat_ws(' IN ', 'ROLE ' || quote_ident(rolname), \
    'DATABASE ' || quote_ident(datname)), ''), 'ROLE ALL') FROM pg_db_role_setting \
    LEFT JOIN pg_roles r ON r.oid = setrole LEFT JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) setting \
    WHERE setting ~* '^default_transaction_read_only=(of|f|n|0)'";

#[async_trait(?Send)]
impl StandbyDriver for Postgresql {
    fn staging(&self, kind: &'static str) -> Staging<'_> {
        Staging::new(self.files.volume(), self.files.staging_dir(kind), kind)
    }

    fn program(&self, arguments: &[&str], address: IpAddr) -> Result<Program> {
        self.command(arguments, &self.launch(address)).map_err(Failure::permanent)
    }

    async fn check(&self, repository: &Repository, backup: &Backup, _address: IpAddr) -> Result<()> {
        let saved = Description::read(repository, backup).await?;
        let own = restore::live_major(self)?;
        if saved.major == own {
            return Ok(());
        }
        Err(Failure::permanent(format!(
            "the source runs PostgreSQL {0}, but this cluster runs {own}: create the standby again with version {0}",
            saved.major
        )))
    }

    async fn download(
        &self,
        repository: &Repository,
        backup: &Backup,
        staging: &Staging<'_>,
        meter: &Meter,
    ) -> Result<Value> {
        if let Some(corruption) = Description::read(repository, backup).await?.corruption {
            return Err(Failure::permanent(format!("backup {} of the source: {corruption}", backup.marker.name)));
        }
        let downloaded = restore::download_until(self, repository, backup, None, staging, meter, None).await?;
        staging.save(DOWNLOADED, &downloaded).map_err(io_failure("write to", &staging.directory()))?;
        Ok(json!(Order { wal: downloaded.wal, part: None, is_copy: false }))
    }

    async fn append(&self, _order: &Value, replay: &mut Replay<'_>, staging: &Staging<'_>) -> Result<(Value, Point)> {
        let wal = archive::extend(replay, self.files.volume(), &staging.data().join(WAL), &Meter::new(None)).await?;
        if wal.tablespace_after.is_some() {
            return Err(Failure::permanent(
                "the source has created a tablespace, which a standby cannot follow: drop it, and take a new backup there",
            ));
        }
        Ok((json!(Order { wal, part: None, is_copy: false }), wal.point()))
    }

    /// The checkpoint shortens the one that clients wait for.
    async fn prepare_fence(&self, _address: IpAddr) -> Result<()> {
        check_and_checkpoint(self).await.map(drop)
    }

    async fn keep_fence(&self, _address: IpAddr) -> Result<()> {
        let pilot = self.access.pilot().map_err(Failure::transient)?.username;
        if !admits_no_client(&self.access, &pilot) || !self.access.fence_marker().exists() {
            return Err(Failure::transient(
                "the server still admits clients: if its launcher is older than the pilot, run `kubectl rollout restart`",
            ));
        }
        let local = self.access.local().await.map_err(Failure::transient)?;
        if let Some(name) = first(&local, &format!("{SUBSCRIPTIONS} AND NOT pg_is_in_recovery()")).await? {
            return Err(Failure::transient(format!("subscription {name:?} is still enabled: see the database's log")));
        }
        match first(&local, &clients("pid", &pilot)).await? {
            Some(pid) => Err(Failure::transient(format!("the session with the process ID {pid} does not end"))),
            None => Ok(()),
        }
    }

    async fn is_primary(&self, _address: IpAddr) -> Result<bool> {
        Ok(self.live.opened_term().is_some())
    }

    async fn end_writes(&self, _address: IpAddr) -> Result<()> {
        last_commits::end_writes(&self.access).await
    }

    /// The promoted copy starts again from this checkpoint.
    async fn seal(&self, address: IpAddr) -> Result<Seal> {
        let local = check_and_checkpoint(self).await?;
        self.keep_fence(address).await?;
        let sealed = local.committed_row(SEAL).await.map_err(Failure::transient)?.lsn(0);
        Ok(Seal { position: sealed.ok_or_else(|| Failure::transient("the last commit has no LSN"))?.0, writes: 0 })
    }

    async fn mark(&self, _address: IpAddr) -> Result<Seal> {
        let local = self.access.local().await.map_err(Failure::transient)?;
        refuse_writable_worker(&local).await?;
        Ok(Seal { position: 0, writes: 0 })
    }
}

/// Only `default_transaction_read_only` fences a background worker.
async fn refuse_writable_worker(local: &Connection) -> Result<()> {
    let Some(worker) = first(local, WORKERS).await? else { return Ok(()) };
    let Some(owner) = first(local, WRITABLE).await? else { return Ok(()) };
    Err(Failure::permanent(format!(
        "the background worker {worker:?} can write past the fence: run `ALTER {owner} RESET default_transaction_read_only`, \
         and restart the members. At a demoted site, remove its extension from shared_preload_libraries instead"
    )))
}

async fn check_and_checkpoint(driver: &Postgresql) -> Result<Connection> {
    let mut local = driver.access.local().await.map_err(Failure::transient)?;
    if let Some(name) = first(&local, SUBSCRIPTIONS).await? {
        return Err(Failure::permanent(format!(
            "subscription {name:?} would go on writing here: disable it, and enable it at the new site afterwards"
        )));
    }
    if let Some(name) = first(&local, PREPARED).await? {
        return Err(Failure::permanent(format!(
            "the prepared transaction {name:?} would be lost: commit it or roll it back"
        )));
    }
    refuse_writable_worker(&local).await?;
    local.set_deadline(UNLIMITED);
    local.execute("CHECKPOINT").await.map_err(Failure::transient)?;
    Ok(local)
}

async fn first(local: &Connection, query: &str) -> Result<Option<String>> {
    Ok(local.rows(query).await.map_err(Failure::transient)?.first().map(|row| row.text(0).to_owned()))
}
