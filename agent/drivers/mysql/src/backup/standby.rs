//! The agent's part of a standby's copy.

use super::handover::{Order, RELAY};
use super::{description, restore, server};
use crate::live::{events, fence, shutdown};
use crate::{Mysql, archive};
use driver_core::backup::log::{Point, Replay};
use driver_core::backup::staging::Staging;
use driver_core::backup::{Backup, Meter, Repository, Result};
use driver_core::standby;
use driver_core::standby::{LogWatch, Seal, StandbyDriver, async_trait};
use protocol::backup::Failure;
use protocol::launcher::Program;
use protocol::restore::log_target::LogTarget;
use serde_json::{Value, json};
use std::net::IpAddr;

#[async_trait(?Send)]
impl StandbyDriver for Mysql {
    fn staging(&self, kind: &'static str) -> Staging<'_> {
        self.files.staging(kind)
    }

    fn program(&self, arguments: &[&str], address: IpAddr) -> Result<Program> {
        self.command(arguments, &self.launch(address).map_err(Failure::transient)?).map_err(Failure::permanent)
    }

    async fn check(&self, repository: &Repository, backup: &Backup, _address: IpAddr) -> Result<()> {
        let (_, saved) = description::read(repository, backup).await?;
        let mut local = server::local(&self.access).await.map_err(Failure::transient)?;
        let live = server::facts(&mut local).await.map_err(Failure::transient)?;
        local.close().await;
        standby::require_same_series(&saved.server.version, &live.version)?;
        saved.server.require_readable_by(&live)
    }

    async fn download(
        &self,
        repository: &Repository,
        backup: &Backup,
        staging: &Staging<'_>,
        meter: &Meter,
    ) -> Result<Value> {
        Ok(json!(restore::download_files(self, repository, backup, staging, meter, None).await?))
    }

    async fn append(&self, order: &Value, replay: &mut Replay<'_>, staging: &Staging<'_>) -> Result<(Value, Point)> {
        let mut order: Order = standby::parse(order)?;
        let target = replay.target;
        let relay = archive::write_relay(
            replay,
            LogTarget::Time(target),
            self.files.volume(),
            &staging.path(RELAY),
            &Meter::new(None),
        )
        .await?;
        // The batch before is applied, so the copy must have it from now on.
        if let Some(applied) = order.relay.replace(relay) {
            order.executed.add(&applied.gtids);
        }
        Ok((json!(order), replay.reached()))
    }

    async fn prepare_fence(&self, _address: IpAddr) -> Result<()> {
        refuse_obstacle(self).await
    }

    async fn keep_fence(&self, _address: IpAddr) -> Result<()> {
        fence::keep(self).await.map_err(Failure::transient)
    }

    async fn lift_fence(&self, _address: IpAddr) -> Result<()> {
        fence::lift(self).await.map_err(Failure::transient)
    }

    async fn is_primary(&self, _address: IpAddr) -> Result<bool> {
        let mut local = self.access.local().await.map_err(Failure::transient)?;
        let is_read_only = local.value("SELECT @@super_read_only").await.map_err(Failure::transient)?;
        local.close().await;
        Ok(is_read_only.as_deref() == Some("0"))
    }

    async fn end_writes(&self, _address: IpAddr) -> Result<()> {
        shutdown::drain(&self.access).await.map_err(Failure::transient)
    }

    async fn seal(&self, _address: IpAddr) -> Result<Seal> {
        refuse_obstacle(self).await?;
        let writes = fence::client_writes(self).await.map_err(Failure::transient)?;
        fence::require_no_client(self).await.map_err(Failure::transient)?;
        events::record(self).await.map_err(Failure::transient)?;
        let position = archive::seal(self).await.map_err(Failure::transient)?;
        Ok(Seal { position, writes })
    }

    async fn mark(&self, _address: IpAddr) -> Result<Seal> {
        fence::await_last_commits(self).await;
        let writes = fence::client_writes(self).await.map_err(Failure::transient)?;
        let position = archive::last_position(self).await.map_err(Failure::transient)?;
        Ok(Seal { position, writes })
    }

    fn watch_log(&self, after: u64, _address: IpAddr) -> Option<Box<dyn LogWatch + '_>> {
        Some(Box::new(archive::Watch::new(self, after)))
    }

    async fn client_writes(&self, _address: IpAddr) -> Result<u64> {
        fence::client_writes(self).await.map_err(Failure::transient)
    }
}

async fn refuse_obstacle(mysql: &Mysql) -> Result<()> {
    fence::obstacle(mysql).await.map_err(Failure::transient)?.map_or(Ok(()), |why| Err(Failure::permanent(why)))
}
