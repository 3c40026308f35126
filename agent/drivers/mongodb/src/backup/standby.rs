//! A standby's copy, which is the newest backup with the entries after it, and the fence, which is `setUserWriteBlockMode`.
//!
//! MongoDB cannot replay in rounds outside its replica set, so the promotion replays all.

use super::handover::{ENTRIES, Order};
use super::{Contents, ask, restore, server};
use crate::Mongo;
use crate::archive::timestamp_at;
use crate::container::stage::switch::durable;
use crate::import::fence;
use crate::role::ROLE;
use crate::wire::Client;
use bson::doc;
use driver_core::backup::download::Reader;
use driver_core::backup::log::{Point, Replay};
use driver_core::backup::staging::Staging;
use driver_core::backup::{Backup, Meter, Repository, Result, io_failure};
use driver_core::standby;
use driver_core::standby::{LogWatch, Seal, StandbyDriver, async_trait};
use driver_core::volume::ORDINARY;
use protocol::backup::Failure;
use protocol::launcher::Program;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::fs::File;
use std::io::{BufWriter, Seek, SeekFrom};
use std::net::IpAddr;

/// The fence waits for open transactions, and all other writers wait behind it.
const SET_WITHIN_MILLIS: i32 = 5000;
/// How long a primary that is about to stop does not stand again.
const STEPS_DOWN_SECONDS: i32 = 120;
/// Entries can become visible out of order, so the last minute of the oplog is read again.
const OVERLAP: u64 = 60 << 32;

#[derive(Serialize, Deserialize)]
struct Downloaded {
    order: Order,
    /// The length of [`ENTRIES`] up to the order's target.
    bytes: u64,
}

impl Mongo {
    async fn as_member(&self, address: IpAddr) -> Result<Client> {
        ask(self.access.connect_as_member(&crate::endpoint(address))).await
    }

    /// Opens the entries at their recorded end.
    fn open_entries(&self, staging: &Staging<'_>, bytes: u64) -> std::io::Result<File> {
        let mut file = self.files.volume().open_writable(&staging.path(ENTRIES))?;
        file.set_len(bytes)?;
        file.seek(SeekFrom::End(0))?;
        Ok(file)
    }

    /// The primary changes the mode, and the others wait until it has reached them.
    async fn block_writes(&self, address: IpAddr, is_blocked: bool) -> Result<()> {
        let mut local = self.as_member(address).await?;
        if ask(fence::is_set(&mut local)).await? == is_blocked {
            return Ok(());
        }
        if !ask(local.admin(doc! { "hello": 1 })).await?.get_bool("isWritablePrimary").unwrap_or_default() {
            return Err(Failure::transient("the primary's change of the write block has not arrived"));
        }
        let command = doc! { "setUserWriteBlockMode": 1, "global": is_blocked, "maxTimeMS": SET_WITHIN_MILLIS };
        let hint = "a long transaction or a lagging member holds up the write block: try again after it";
        ask(local.admin(command))
            .await
            .map(drop)
            .map_err(|error| Failure::transient(format!("{error}, as when {hint}")))
    }
}

#[async_trait(?Send)]
impl StandbyDriver for Mongo {
    fn staging(&self, kind: &'static str) -> Staging<'_> {
        self.files.staging(kind)
    }

    fn program(&self, arguments: &[&str], address: IpAddr) -> Result<Program> {
        let launch = self.launch(address).map_err(Failure::transient)?;
        self.command(arguments, &launch).map_err(Failure::permanent)
    }

    fn replays_late(&self) -> bool {
        true
    }

    async fn check(&self, _repository: &Repository, backup: &Backup, address: IpAddr) -> Result<()> {
        let member = &Contents::of(&backup.marker)?.summary.member;
        standby::require_same_series(&member.version, &ask(server::version(&mut self.as_member(address).await?)).await?)
    }

    async fn download(
        &self,
        repository: &Repository,
        backup: &Backup,
        staging: &Staging<'_>,
        meter: &Meter,
    ) -> Result<Value> {
        let Contents { host, moment, .. } = Contents::of(&backup.marker)?;
        if repository.base(backup).await?.is_none_or(|base| base.point != moment.end) {
            return Err(Failure::permanent(
                "the log archive does not continue from the source's backup: take a new one",
            ));
        }
        let volume = self.files.volume();
        Reader { repository, backup, host, meter }.download_all(volume, &staging.data()).await?;
        volume.create(&staging.path(ENTRIES), ORDINARY).map_err(io_failure("write to", &staging.directory()))?;
        let order = Order {
            task: String::new(),
            target: moment.end,
            moment,
            seniority: server::Seniority::default(),
            part: None,
        };
        Ok(json!(Downloaded { order, bytes: 0 }))
    }

    async fn append(&self, order: &Value, replay: &mut Replay<'_>, staging: &Staging<'_>) -> Result<(Value, Point)> {
        let Downloaded { mut order, bytes } = standby::parse(order)?;
        let path = staging.path(ENTRIES);
        let failed = &io_failure("write", &path);
        let mut output = BufWriter::new(self.open_entries(staging, bytes).map_err(failed)?);
        restore::write_entries(replay, &mut output, &path, &Meter::new(None)).await?;
        let bytes = output.stream_position().map_err(failed)?;
        output.get_ref().sync_all().map_err(failed)?;
        order.target = replay.reached();
        Ok((json!(Downloaded { order, bytes }), replay.reached()))
    }

    async fn final_order(&self, order: &Value, address: IpAddr) -> Result<Value> {
        let Downloaded { mut order, bytes } = standby::parse(order)?;
        let staging = self.staging(standby::kind(false));
        self.open_entries(&staging, bytes).map_err(io_failure("write to", &staging.directory()))?;
        order.seniority = ask(server::seniority(&mut self.as_member(address).await?)).await?;
        Ok(json!(order))
    }

    async fn prepare_fence(&self, address: IpAddr) -> Result<()> {
        let obstacle = ask(fence::busy_client(&mut self.as_member(address).await?, "the source")).await?;
        obstacle.map_or(Ok(()), |why| Err(Failure::permanent(why)))
    }

    async fn keep_fence(&self, address: IpAddr) -> Result<()> {
        self.block_writes(address, true).await
    }

    async fn lift_fence(&self, address: IpAddr) -> Result<()> {
        self.block_writes(address, false).await
    }

    async fn is_primary(&self, address: IpAddr) -> Result<bool> {
        let hello = ask(self.as_member(address).await?.admin(doc! { "hello": 1 })).await?;
        Ok(hello.get_bool("isWritablePrimary").unwrap_or_default())
    }

    /// Only a step-down without `force` hands the role over at once, as the shutdown would. It fails if no secondary can take it.
    async fn end_writes(&self, address: IpAddr) -> Result<()> {
        let mut local = self.as_member(address).await?;
        let step_down = |force: bool| {
            doc! { "replSetStepDown": STEPS_DOWN_SECONDS, "secondaryCatchUpPeriodSecs": 1, "force": force }
        };
        if local.admin(step_down(false)).await.is_ok() || !self.is_primary(address).await? {
            return Ok(());
        }
        ask(local.admin(step_down(true))).await.map(drop)
    }

    async fn seal(&self, address: IpAddr) -> Result<Seal> {
        let mut local = self.as_member(address).await?;
        let position = ask(server::applied(&mut local)).await?;
        ask(local.admin(durable(doc! { "appendOplogNote": 1, "data": { "pilotmesh": "hand-over" } }))).await?;
        Ok(Seal { position, writes: 0 })
    }

    async fn mark(&self, address: IpAddr) -> Result<Seal> {
        Ok(Seal { position: ask(server::applied(&mut self.as_member(address).await?)).await?, writes: 0 })
    }

    fn watch_log(&self, after: u64, address: IpAddr) -> Option<Box<dyn LogWatch + '_>> {
        Some(Box::new(OplogWatch { mongo: self, address, after }))
    }
}

struct OplogWatch<'a> {
    mongo: &'a Mongo,
    address: IpAddr,
    after: u64,
}

#[async_trait(?Send)]
impl LogWatch for OplogWatch<'_> {
    async fn has_write(&mut self) -> Result<bool> {
        let mut local = self.mongo.as_member(self.address).await?;
        let applied = ask(server::applied(&mut local)).await?;
        // The pilots change their role and user when their Secret changes.
        let mut own = vec![format!("admin.{ROLE}")];
        let pilots = doc! { "find": "system.users", "filter": { "roles": { "role": ROLE, "db": "admin" } }, "projection": { "_id": 1 } };
        for user in ask(local.all("admin", pilots)).await? {
            own.extend(user.get_str("_id").map(str::to_owned));
        }
        let of_users = doc! { "$not": { "$regex": r"^(config\.|local\.|admin\.(\$cmd|system\.(?!users|roles)))" }, "$exists": true };
        let filter = doc! {
            "ts": { "$gt": timestamp_at(self.after), "$lte": timestamp_at(applied) },
            "op": { "$ne": "n" },
            "o._id": { "$nin": own.clone() },
            "o2._id": { "$nin": own },
            "$or": [{ "ns": of_users.clone() }, { "o.applyOps": { "$elemMatch": { "ns": of_users } } }],
        };
        let find = doc! { "find": server::OPLOG, "filter": filter, "projection": { "ts": 1 }, "limit": 1 };
        let found = ask(local.all("local", find)).await?;
        self.after = self.after.max(applied.saturating_sub(OVERLAP));
        Ok(!found.is_empty())
    }
}
