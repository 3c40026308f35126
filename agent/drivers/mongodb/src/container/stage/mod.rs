//! Builds the data of a new replica set beside the live one, and proves it in a private server.

mod copy;
pub(crate) mod create;
mod declared_users;
mod drill;
mod imports;
pub(crate) mod load;
mod replay;
pub(crate) mod switch;

use super::error::{TaskError, failed};
use super::oplog;
use super::private::{HOST, Mode, PrivateServer};
use super::program::installed_version;
use crate::backup::catalog;
use crate::backup::files::RESERVE;
use crate::backup::handover::{MOMENT, OPENED, ORDER, Order, PROOF, Proof};
use crate::backup::server::{self, Seniority};
use crate::backup::staging::{BACKUP, Staging};
use crate::launch::Launch;
use crate::settings::oplog_megabytes;
use crate::users;
use crate::volume::{FORM, Staged, new_member_id};
use crate::wire::{Client, WireError, integer};
use bson::doc;
use driver_core::headroom::{disk_shortage, memory_shortage};
use driver_core::standby;
use driver_core::standby::container::serve;
use driver_core::task_failure::print_refusal;
use protocol::reseed::Reseed;
use std::fs::File;
use std::time::Duration;

/// The server's codes for a failover, a shutdown and a write that reached no majority in time.
const PASSING: [i32; 8] = [64, 91, 189, 10107, 11600, 11602, 13435, 13436];
/// The least size that `replSetResizeOplog` accepts.
const LEAST_RESIZE_MB: i64 = 990;
/// The server's codes for a collection that is locked, or has an index build or another change under way.
const BUSY: [i32; 7] = [24, 46, 112, 117, 262, 12586, 12587];

/// A task of `pilot mongodb` for a backup or a restore.
#[derive(Debug, Clone, Copy, clap::Subcommand)]
pub(crate) enum BackupTask {
    /// Copy the server's files under its lock.
    CopyData {
        /// For how long writes may wait for this member.
        #[arg(long, default_value_t = 0)]
        pause_seconds: u64,
    },
    /// Replay and prove the downloaded backup.
    StageRestore,
    /// Check that the staged collections can take their names.
    CheckPart,
    /// Give the staged collections their names.
    SwitchPart,
    /// Check that the restored collections are the staged ones.
    ConfirmPart,
    /// Drop the staged collections that are left.
    UnstagePart,
    /// Check that a drill's server fits into the container.
    PlanDrill,
    /// Recover, check and discard the backup that a drill has downloaded.
    Drill,
    /// Replay and prove a standby's copy.
    Standby,
}

impl BackupTask {
    /// Runs the task. It fails if another attempt may succeed, and prints a refusal if none will.
    pub(super) async fn run(self, launch: &Launch) -> Result<(), TaskError> {
        let restore = launch.files.staging(Reseed::Restore.word());
        let result = match self {
            Self::CopyData { pause_seconds } => {
                return copy_for_backup(launch, Duration::from_secs(pause_seconds)).await;
            }
            Self::UnstagePart => return switch::unstage(launch, &restore).await,
            Self::StageRestore => stage_restore(launch, &restore).await,
            Self::Standby => stage_standby(launch).await,
            Self::PlanDrill => drill::plan(),
            Self::Drill => drill::run(launch).await,
            Self::CheckPart => switch::check(launch, &restore).await,
            Self::SwitchPart => switch::switch(launch, &restore).await,
            Self::ConfirmPart => switch::confirm(launch, &restore).await,
        };
        match result {
            Err(error) if !may_pass(&error) => {
                print_refusal(&error.into());
                Ok(())
            }
            result => result,
        }
    }
}

fn may_pass(error: &TaskError) -> bool {
    matches!(error, TaskError::Wire(error) if is_passing(error))
}

fn is_passing(error: &WireError) -> bool {
    matches!(error, WireError::Unreachable(_) | WireError::TimedOut | WireError::Denied(_))
        || PASSING.iter().chain(&BUSY).any(|code| error.has_code(*code))
}

/// Stages an empty replica set with its users. No client ever finds it without passwords.
pub(super) async fn form(launch: &Launch) -> Result<(), TaskError> {
    let staging = launch.files.staging(FORM);
    let _turn = begin(&staging).await?;
    let member = new_member_id();
    let mut server = PrivateServer::start(launch, &staging, Mode::Member).await?;
    let members = [doc! { "_id": i64::from(member), "host": HOST }];
    let configuration = doc! { "_id": launch.replica_set.as_str(), "members": members.to_vec() };
    server.client.admin(doc! { "replSetInitiate": configuration }).await?;
    server.await_primary().await?;
    set_up_users(launch, &mut server.client).await?;
    // Only a primary can set the fence, and a waiting client would write before the pilot has seen the election.
    if standby::is_fenced(launch.files.volume(), &launch.files.staging_dir(standby::FENCE)) {
        server.client.admin(doc! { "setUserWriteBlockMode": 1, "global": true }).await?;
    }
    finish(launch, &staging, server, member).await
}

/// Stages everything in this member's oplog. Its server keeps running, and must be idle for want of a majority.
pub(super) async fn recovery(launch: &Launch) -> Result<(), TaskError> {
    let staging = launch.files.staging(Reseed::Recover.word());
    let _turn = begin(&staging).await?;
    let result = stage_copy(launch, &staging).await;
    if result.is_err() {
        // The survivor needs the room.
        let data = staging.data();
        launch.files.volume().remove_all(&data).map_err(failed("remove", &data))?;
    }
    result
}

async fn stage_copy(launch: &Launch, staging: &Staging<'_>) -> Result<(), TaskError> {
    let moment = copy::under_lock(launch, staging, Duration::ZERO).await?;
    let member = new_member_id();
    let mut server = replay::serve(launch, staging, member, &moment, moment.end, Seniority::default()).await?;
    replay::correct_counts(&mut server.client, &moment, moment.end).await?;
    replay::reset_write_mode(&mut server.client).await?;
    // The users are this cluster's own, so they stay as the administrator has left them.
    finish(launch, staging, server, member).await
}

async fn copy_for_backup(launch: &Launch, pause: Duration) -> Result<(), TaskError> {
    let staging = launch.files.staging(BACKUP);
    let _turn = begin(&staging).await?;
    let moment = copy::under_lock(launch, &staging, pause).await?;
    staging.save(MOMENT, &moment).map_err(failed("write to", &staging.directory()))
}

async fn stage_restore(launch: &Launch, staging: &Staging<'_>) -> Result<(), TaskError> {
    let directory = staging.directory();
    let _turn = staging.take_turn().await.map_err(failed("lock", &directory))?;
    let order: Order = staging.load(ORDER).map_err(failed("read the order in", &directory))?;
    stage_order(launch, staging, &order).await
}

/// The agent sends no batches, only the order of the promotion.
async fn stage_standby(launch: &Launch) -> Result<(), TaskError> {
    let staging = launch.files.staging(standby::kind(false));
    let directory = staging.directory();
    let _turn = staging.take_turn().await.map_err(failed("lock", &directory))?;
    let served = serve(&staging, async |_: Order| Ok(())).await;
    let Some(order) = served.map_err(|error| TaskError::Refused(error.message))? else { return Ok(()) };
    staging.save(ORDER, &order).map_err(failed("write to", &directory))?;
    stage_order(launch, &staging, &order).await
}

async fn stage_order(launch: &Launch, staging: &Staging<'_>, order: &Order) -> Result<(), TaskError> {
    let directory = staging.directory();
    staging.save(OPENED, &true).map_err(failed("write to", &directory))?;
    let proof = tokio::select! {
        proof = prove(launch, staging, order) => proof?,
        () = staging.cancelled() => return Err(TaskError::Refused("the restore was cancelled".to_owned())),
        shortage = disk_shortage(&directory, RESERVE / 2) => return Err(TaskError::Refused(shortage.to_string())),
        shortage = memory_shortage() => return Err(TaskError::Refused(shortage.to_string())),
    };
    if order.part.is_some() {
        launch.files.volume().remove_all(&staging.data()).map_err(failed("remove the data in", &directory))?;
    }
    staging.save(PROOF, &proof).map_err(failed("write to", &directory))
}

async fn prove(launch: &Launch, staging: &Staging<'_>, order: &Order) -> Result<Proof, TaskError> {
    let member = new_member_id();
    let mut server = replay::serve(launch, staging, member, &order.moment, order.target, order.seniority).await?;
    if let Some(part) = &order.part {
        let proof = load::part(launch, &mut server.client, &order.task, part).await;
        return server.checked(proof).await;
    }
    let proof = prove_whole(&mut server.client, order).await;
    let mut proof = server.checked(proof).await?;
    // A promotion takes the data as it is.
    if staging.kind() == Reseed::Restore.word() {
        let left_out = imports::leave_out(launch, &mut server.client).await;
        proof.import_note = server.checked(left_out).await?;
        let enforced = declared_users::enforce(launch, staging, &mut server.client).await;
        proof.users_note = server.checked(enforced).await?;
        proof.items = catalog::user_items(&mut server.client).await?.len();
    }
    set_up_users(launch, &mut server.client).await?;
    finish(launch, staging, server, member).await?;
    Ok(proof)
}

async fn prove_whole(client: &mut Client, order: &Order) -> Result<Proof, TaskError> {
    let has_lost_write_mode = replay::reset_write_mode(client).await?;
    // The fence of a demoted site travels in its oplog.
    if crate::import::fence::is_set(client).await? {
        client.admin(doc! { "setUserWriteBlockMode": 1, "global": false }).await?;
    }
    // The backup may have been taken while a failed restore's collections were left.
    switch::drop_staged(client, catalog::STAGED).await?;
    let invalid = replay::correct_counts(client, &order.moment, order.target).await?;
    let history = server::history(client).await?;
    let term = server::seniority(client).await?.term;
    let items = catalog::user_items(client).await?.len();
    Ok(Proof { history, term, items, invalid, has_lost_write_mode, ..Proof::default() })
}

/// Copied data brings its own oplog, which may be smaller than this cluster's settings ask for.
async fn enlarge_oplog(launch: &Launch, server: &mut PrivateServer) -> Result<(), WireError> {
    let Some(wanted) = oplog_megabytes(&launch.overrides).filter(|size| *size >= LEAST_RESIZE_MB) else {
        return Ok(());
    };
    let statistics = server.client.run("local", doc! { "collStats": "oplog.rs" }).await?;
    if integer(&statistics, "maxSize").is_some_and(|bytes| (bytes >> 20) < wanted) {
        server.client.admin(doc! { "replSetResizeOplog": 1, "size": wanted }).await?;
    }
    Ok(())
}

/// Takes the turn, and removes what an earlier attempt has built.
async fn begin(staging: &Staging<'_>) -> Result<File, TaskError> {
    let directory = staging.directory();
    let turn = staging.take_turn().await.map_err(failed("lock", &directory))?;
    staging.clear().map_err(failed("prepare", &directory))?;
    Ok(turn)
}

/// Gives the data of a private primary this cluster's passwords.
async fn set_up_users(launch: &Launch, client: &mut Client) -> Result<(), WireError> {
    let Some(pilot) = &launch.access.credentials else { return Ok(()) };
    users::set_up(client, pilot, launch.superuser.as_deref()).await
}

/// Gives the data of a private primary this member's host, and marks it as ready.
async fn finish(
    launch: &Launch,
    staging: &Staging<'_>,
    mut server: PrivateServer,
    member: u32,
) -> Result<(), TaskError> {
    enlarge_oplog(launch, &mut server).await?;
    // A reconfiguration must list the server itself. The stored document is read only at the next start.
    let change = doc! { "$set": { "members.0.host": launch.host.as_str() }, "$inc": { "version": 1 } };
    let mut update = doc! { "update": server::CONFIGURATION, "updates": [{ "q": {}, "u": change }] };
    // The data's default may ask for more members than this one.
    update.insert("writeConcern", doc! { "w": 1 });
    if integer(&server.client.run("local", update).await?, "nModified") != Some(1) {
        return Err(TaskError::Refused("the staged data has no replica set configuration".to_owned()));
    }
    if staging.kind() != FORM {
        oplog::seal(launch, staging, &mut server.client).await?;
    }
    server.stop().await?;
    let staged = Staged { member, version: installed_version(launch)?.to_string() };
    launch.files.mark_staged(staging.kind(), &staged).map_err(failed("write to", &staging.directory()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_build_on_a_target_delays_the_switch_and_does_not_end_it() {
        let answer = |code| TaskError::Wire(WireError::Server { code, message: String::new() });
        assert!(may_pass(&answer(12587)));
        assert!(!may_pass(&answer(11000)));
    }
}
