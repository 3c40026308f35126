//! The tasks of a restore. Each works on the backup in a private server, or on the live group as the superuser.

mod client_charset;
mod declared_users;
mod drill;
mod events;
mod imports;
mod json;
mod keys;
pub(crate) mod load;
pub(crate) mod programs;
mod read_only;
pub(crate) mod rows;
mod standby;
mod switch;
pub(crate) mod views;

use super::private::PrivateServer;
use super::{TaskError, failed, installed_version, memory, preload, replay};
use crate::backup::catalog::{Catalog, Kind};
use crate::backup::files::RESERVE;
use crate::backup::handover::{ORDER, Order, Proof, RELAY};
use crate::backup::{notes, server};
use crate::launch::Launch;
use crate::sql::{Connection, SqlError, identifier};
use crate::volume::{Staged, new_member_id};
use driver_core::backup::drill::NOTE;
use driver_core::backup::staging::{OPENED, PROOF, Staging};
use driver_core::headroom::disk_shortage;
use driver_core::standby::container::conclude;
use driver_core::standby::kind;
use driver_core::task_failure::print_refusal;
use policies::job::backup::time;
use protocol::reseed::Reseed;

/// The server's codes for a shutdown, too many connections, a held lock, a deadlock, a read-only or offline member, an
/// interrupted statement, and a commit that the group did not take.
pub(crate) const PASSING: [u16; 12] = [1053, 1040, 1205, 1213, 1290, 1836, 3032, 1317, 3169, 3100, 3101, 3796];
/// The servers outside the group that the data has replicated from.
const SOURCES: &str = "SELECT Host FROM mysql.slave_master_info \
                       WHERE Host NOT IN ('', '<NULL>') AND Channel_name NOT LIKE 'group_replication%'";

/// A task of `pilot mysql` for a restore.
#[derive(Debug, Clone, Copy, clap::Subcommand)]
pub(crate) enum BackupTask {
    /// Recover, replay and prove the downloaded backup.
    StageRestore,
    /// Check that the staged tables can take their names.
    CheckPart,
    /// Give the staged tables their names, and create their views and stored programs.
    SwitchPart,
    /// Check that the restored objects exist.
    ConfirmPart,
    /// Drop the staged tables that are left.
    UnstagePart,
    /// Check that a drill's server fits into the container.
    PlanDrill,
    /// Recover, check and discard the backup that a drill has downloaded.
    Drill,
    /// Keep a standby's copy current, and prove it for a promotion.
    Standby {
        /// Work on the copy that is to replace the present one.
        #[arg(long)]
        next: bool,
    },
}

impl BackupTask {
    /// Runs the task. It fails if another attempt may succeed, and prints a refusal if none will.
    pub(crate) async fn run(self, launch: &Launch) -> Result<(), TaskError> {
        let staging = launch.files.staging(Reseed::Restore.word());
        let turn = staging.take_turn().await.map_err(failed("lock", &staging.directory()))?;
        let result = match self {
            Self::UnstagePart => return switch::drop_staged(&mut switch::primary(launch).await?).await,
            Self::StageRestore => stage(launch, &staging).await,
            Self::Standby { next } => {
                drop(turn);
                return conclude(Box::pin(standby::run(launch, kind(next))).await).map_err(refused);
            }
            Self::PlanDrill => drill::plan(launch).await,
            Self::Drill => drill::run(launch).await,
            Self::CheckPart => switch::check(launch, &staging).await,
            Self::SwitchPart => switch::switch(launch, &staging).await,
            Self::ConfirmPart => switch::confirm(launch, &staging).await,
        };
        let Err(error) = result else { return Ok(()) };
        if may_pass(&error) {
            return Err(error);
        }
        print_refusal(&error.into());
        Ok(())
    }
}

fn may_pass(error: &TaskError) -> bool {
    let TaskError::Sql(error) = error else { return false };
    matches!(error, SqlError::Unreachable(_) | SqlError::TimedOut)
        || error.code().is_some_and(|code| PASSING.contains(&code))
}

/// Says what a statement was for, if the server will always refuse it.
fn explain(error: SqlError, problem: &str, remedy: &str) -> TaskError {
    let error = TaskError::Sql(error);
    if may_pass(&error) {
        return error;
    }
    TaskError::Refused(format!("{problem} ({error}): {remedy}"))
}

fn refused(error: impl ToString) -> TaskError {
    TaskError::Refused(error.to_string())
}

async fn stage(launch: &Launch, staging: &Staging<'_>) -> Result<(), TaskError> {
    let directory = staging.directory();
    if !staging.has(PROOF).map_err(failed("inspect", &directory))? {
        let order: Order = staging.load(ORDER).map_err(failed("read the order in", &directory))?;
        memory::require(launch, staging.kind(), memory::TO_RESTORE).await?;
        staging.save(OPENED, &true).map_err(failed("write to", &directory))?;
        let proving =
            async { prove(launch, staging, &order, PrivateServer::start(launch, staging.kind(), &[]).await?).await };
        let proof = tokio::select! {
            proof = proving => proof?,
            error = memory::exhausted() => return Err(error),
            shortage = disk_shortage(&directory, RESERVE / 2) => return Err(refused(shortage)),
            () = staging.cancelled() => return Err(refused("the restore was cancelled")),
        };
        if order.part.is_some() {
            launch.files.volume().remove_all(&staging.data()).map_err(failed("remove the data in", &directory))?;
        }
        staging.save(PROOF, &proof).map_err(failed("write to", &directory))?;
    }
    let proof: Proof = staging.load(PROOF).map_err(failed("read the proof in", &directory))?;
    for note in proof.notes {
        println!("{NOTE}{note}");
    }
    Ok(())
}

async fn prove(
    launch: &Launch,
    staging: &Staging<'_>,
    order: &Order,
    mut server: PrivateServer,
) -> Result<Proof, TaskError> {
    let proof = examine(launch, staging, order, &mut server.client).await;
    let mut proof = server.checked(proof).await?;
    if order.part.is_some() {
        server.kill().await;
        return Ok(proof);
    }
    let is_portable = preload::is_portable(&mut server.client).await;
    let is_portable = server.checked(is_portable.map_err(TaskError::from)).await?;
    server.stop().await?;
    launch.files.renumber_logs(staging.kind()).map_err(failed("write to", &staging.directory()))?;
    proof.member = new_member_id();
    let staged = Staged {
        member: proof.member.clone(),
        version: installed_version(launch)?.to_string(),
        portable_digest: is_portable.then(|| proof.executed.digest()),
    };
    launch.files.mark_staged(staging.kind(), &staged).map_err(failed("write to", &staging.directory()))?;
    Ok(proof)
}

/// Brings the private server's data to the target, and prepares the whole or loads the part.
async fn examine(
    launch: &Launch,
    staging: &Staging<'_>,
    order: &Order,
    saved: &mut Connection,
) -> Result<Proof, TaskError> {
    let missing = order.executed.subtract(&server::executed(saved).await?);
    if !missing.is_empty() {
        let missing = missing.abbreviated();
        return Err(refused(format!("the backup lacks the transactions {missing} that it recorded: use another")));
    }
    let mut lines = Vec::new();
    if let Some(relay) = &order.relay {
        replay::apply(saved, launch, &staging.path(RELAY), &staging.data(), relay, order.group).await?;
        lines.push(format!("all writes until {} are replayed", time::format(relay.until)));
    }
    let undecided = replay::roll_back_prepared(saved).await?;
    if undecided > 0 {
        lines.push(format!("{undecided} XA transactions were prepared but not committed, and are rolled back"));
    }
    // A drill and a promotion take the data as it is.
    if order.part.is_none() && staging.kind() == Reseed::Restore.word() {
        lines.extend(imports::leave_out(launch, saved).await?);
    }
    let read_only: Vec<String> = read_only::databases(saved).await?.iter().map(|name| identifier(name)).collect();
    for database in &read_only {
        saved.execute(&format!("ALTER DATABASE {database} READ ONLY = 0")).await?;
    }
    // The backup may have been taken while a failed restore's tables were left.
    switch::drop_staged(saved).await?;
    if let Some(group) = order.group {
        crate::live::events::resume(saved, group.lineage()).await?;
    }
    let mut catalog = Catalog::read(saved).await?;
    let mut stopped = events::enable(saved, &mut catalog, &order.events).await?;
    if let Some(until) = order.relay.as_ref().map(|relay| relay.until).or(order.applied_until) {
        stopped.extend(events::disable_past(saved, &mut catalog, until).await?);
    }
    if order.is_copy && !events::are_wanted(&launch.overrides) {
        stopped.extend(events::disable_all(saved, &mut catalog).await?);
    }
    match &order.part {
        Some(part) => {
            catalog.read_libraries(saved).await?;
            let staged = imports::find(saved, &mut catalog).await?;
            let selected = part.select(&catalog).map_err(refused)?;
            let tables = selected.moves.iter().map(|one| (one.from.database.as_str(), one.from != one.to));
            // A copy that has no table yet would still replace the live database.
            let targets =
                selected.databases.keys().filter(|name| selected.moves.iter().all(|one| one.to.database != **name));
            lines.extend(staged.allow_part(tables.chain(targets.map(|name| (name.as_str(), false)))).map_err(refused)?);
            stopped.retain(|event| selected.programs.contains(event));
            lines.extend(events::stopped_note(&stopped));
            lines.extend(load::part(launch, staging, saved, part, selected).await?);
        }
        None => {
            lines.extend(events::stopped_note(&stopped));
            let prepared = prepare_whole(saved, &catalog).await?;
            lines.extend(declared_users::enforce(launch, staging, saved).await?);
            lines.extend(prepared);
            for database in &read_only {
                saved.execute(&format!("ALTER DATABASE {database} READ ONLY = 1")).await?;
            }
        }
    }
    Ok(Proof { executed: server::executed(saved).await?, notes: lines, ..Proof::default() })
}

/// Opens every table, which proves its tablespace and its key. Returns the notes.
async fn prepare_whole(saved: &mut Connection, catalog: &Catalog) -> Result<Vec<String>, TaskError> {
    for table in catalog.of_kind(Kind::Table).filter(|table| table.other_engine.is_none()) {
        let remedy =
            "if it is encrypted, restore into a cluster with the original's keyring. Otherwise use another backup";
        let read = saved.execute(&format!("SELECT 1 FROM {} LIMIT 1", table.at.quoted())).await;
        read.map_err(|error| explain(error, &format!("cannot read {} in the backup", table.at), remedy))?;
    }
    // The copy must not go on replicating from the original's sources.
    let sources = saved.rows(SOURCES).await?;
    saved.execute("RESET REPLICA ALL").await?;
    // A replica of the former data may have writes that the restore takes back, and MySQL would not notice. Without this GTID,
    // which no log has, it gets error 1236. It also tells a preload of this restore from that of another.
    saved.execute(&format!("SET GLOBAL gtid_purged = '+{}:1'", new_member_id())).await?;
    let hosts = sources.iter().map(|row| row.text(0).escape_debug().to_string());
    let lines = [
        notes::other_engines(catalog),
        notes::missing_keys(catalog),
        notes::running_events(&catalog.items),
        notes::about("the restored cluster does not replicate from", hosts),
        Some(format!("{} tables are staged", catalog.of_kind(Kind::Table).count())),
    ];
    Ok(lines.into_iter().flatten().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn held_lock_delays_a_restore_and_a_wrong_definition_ends_it() {
        let answer = |code| explain(SqlError::Server { code, message: "no".to_owned() }, "cannot load", "fix it");
        assert!(may_pass(&answer(1205)));
        assert!(!may_pass(&answer(1064)));
        assert_eq!(answer(1064).to_string(), "cannot load (MySQL error 1064: no): fix it");
    }
}
