//! Gives the staged databases their names in the live cluster, all in one transaction.

use super::live::{self, Primary};
use super::{refused, tables};
use crate::backup::handover::{Loaded, ORDER, Order, Proof, StagedTables, TABLES_IN};
use crate::backup::part::{LiveDatabase, Move, Part, REPLACED, is_leftover};
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::sql::{Connection, SqlError, identifier};
use driver_core::backup::notes::about;
use driver_core::backup::staging::{PROOF, Staging};
use driver_core::volume::if_found;

/// The staging entry with the OIDs of the live databases that a switch may have closed.
const CLOSED: &str = "closed";

/// What is left to do.
#[derive(Debug, Default, PartialEq, Eq)]
struct Switch {
    /// The live databases that give way.
    replaced: Vec<LiveDatabase>,
    /// The statements, in order.
    renames: Vec<String>,
}

impl Switch {
    /// Staged databases are known by their OIDs, so a switch that has happened is not repeated.
    fn plan(part: &Part, loaded: &[Loaded], live: &[LiveDatabase]) -> Result<Self, TaskError> {
        let mut moves = Vec::new();
        for Loaded { names, oid } in loaded {
            let Some(database) = live.iter().find(|database| database.oid == *oid) else {
                return Err(refused(format!("the staged copy of {:?} is gone: start the restore again", names.from)));
            };
            if database.name != names.to {
                moves.push(Move { from: database.name.clone(), to: names.to.clone() });
            }
        }
        let replaced: Vec<LiveDatabase> = part.fit(&moves, live).map_err(refused)?.into_iter().cloned().collect();
        let rename = |from: &str, to: &str| format!("ALTER DATABASE {} RENAME TO {}", identifier(from), identifier(to));
        let mut renames = Vec::new();
        for (number, database) in replaced.iter().enumerate() {
            renames.push(rename(&database.name, &format!("{REPLACED}{number}")));
        }
        renames.extend(moves.iter().map(|one| rename(&one.from, &one.to)));
        Ok(Self { replaced, renames })
    }

    /// The databases among `closed` that an interrupted switch has not replaced.
    fn spared(closed: &[u32], mut live: Vec<LiveDatabase>) -> Self {
        live.retain(|database| closed.contains(&database.oid) && !is_leftover(&database.name));
        Self { replaced: live, renames: Vec::new() }
    }

    async fn read(session: &Connection, staging: &Staging<'_>) -> Result<Self, TaskError> {
        let path = staging.directory();
        let order: Order = staging.load(ORDER).map_err(failed("read the order in", &path))?;
        let proof: Proof = staging.load(PROOF).map_err(failed("read the proof in", &path))?;
        let part = order.part.ok_or_else(|| refused("no database is staged: start the restore again"))?;
        Self::plan(&part, &proof.loaded, &live::databases(session).await?)
    }

    /// A database can be renamed only while it has no session.
    async fn perform(&self, session: &Connection) -> Result<(), SqlError> {
        self.allow_connections(session, false).await?;
        for LiveDatabase { oid, .. } in &self.replaced {
            session
                .execute(&format!("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datid = {oid}"))
                .await?;
        }
        session.execute(&self.renames.join("; ")).await
    }

    async fn allow_connections(&self, session: &Connection, allows: bool) -> Result<(), SqlError> {
        for LiveDatabase { name, .. } in &self.replaced {
            session.execute(&format!("ALTER DATABASE {} ALLOW_CONNECTIONS {allows}", identifier(name))).await?;
        }
        Ok(())
    }
}

/// Checks a request of the agent against the live cluster, and describes what the restore will do.
pub(super) async fn plan(launch: &Launch, request: &str) -> Result<Vec<String>, TaskError> {
    let unreadable = |_| refused("the launcher cannot read the pilot's request: restart the pod");
    let (part, moves): (Part, Vec<Move>) = serde_json::from_str(request).map_err(unreadable)?;
    describe(&Primary::find(launch).await?.connect().await?, &part, &moves).await
}

/// What the switch will do, if the live cluster allows it.
pub(super) async fn describe(session: &Connection, part: &Part, moves: &[Move]) -> Result<Vec<String>, TaskError> {
    let live = live::databases(session).await?;
    let replaced = part.fit(moves, &live).map_err(refused)?;
    let notes = [
        about("disconnects the clients of, and drops, the live", replaced.iter().map(|old| old.name.escape_debug())),
        about("restores the databases", moves.iter().map(|one| one.to.escape_debug())),
    ];
    Ok(notes.into_iter().flatten().collect())
}

/// `None` if databases are staged.
fn staged_tables(staging: &Staging<'_>) -> Result<Option<StagedTables>, TaskError> {
    Ok(staging.load::<Proof>(PROOF).map_err(failed("read the proof in", &staging.directory()))?.tables)
}

pub(super) async fn check(launch: &Launch, staging: &Staging<'_>) -> Result<(), TaskError> {
    let primary = Primary::find(launch).await?;
    if let Some(staged) = staged_tables(staging)? {
        return tables::switch::check(&primary, &staged).await;
    }
    Switch::read(&primary.connect().await?, staging).await.map(drop)
}

/// Does the switch, or what an earlier attempt has left of it. Returns the notes.
pub(super) async fn switch(launch: &Launch, staging: &Staging<'_>) -> Result<Vec<String>, TaskError> {
    let primary = Primary::find(launch).await?;
    if let Some(staged) = staged_tables(staging)? {
        return tables::switch::switch(&primary, &staged).await;
    }
    let session = primary.connect().await?;
    let switch = Switch::read(&session, staging).await?;
    if !switch.replaced.is_empty() {
        let closed: Vec<u32> = switch.replaced.iter().map(|database| database.oid).collect();
        staging.save(CLOSED, &closed).map_err(failed("write to", &staging.directory()))?;
    }
    if !switch.renames.is_empty()
        && let Err(error) = switch.perform(&session).await
    {
        // If this fails too, the session is lost, and the next attempt continues.
        switch.allow_connections(&session, true).await?;
        return Err(error.into());
    }
    tracing::info!(replaced = switch.replaced.len(), "gave the staged databases their names");
    drop_leftovers(&session).await.map(|()| Vec::new())
}

pub(super) async fn confirm(launch: &Launch, staging: &Staging<'_>) -> Result<(), TaskError> {
    let primary = Primary::find(launch).await?;
    if let Some(staged) = staged_tables(staging)? {
        return tables::switch::confirm(&primary, &staged).await;
    }
    if Switch::read(&primary.connect().await?, staging).await?.renames.is_empty() {
        return Ok(());
    }
    Err(refused("a restored database does not have its name: restore again"))
}

/// Takes back what an unfinished restore has done to the live cluster.
pub(super) async fn unstage(launch: &Launch, staging: &Staging<'_>) -> Result<(), TaskError> {
    let primary = Primary::find(launch).await?;
    let database = if_found(staging.load::<String>(TABLES_IN)).map_err(failed("read", &staging.path(TABLES_IN)))?;
    if let Some(database) = database {
        return Ok(tables::switch::unstage(&primary, &database).await?);
    }
    let session = primary.connect().await?;
    let closed = if_found(staging.load::<Vec<u32>>(CLOSED)).map_err(failed("read", &staging.path(CLOSED)))?;
    let spared = Switch::spared(&closed.unwrap_or_default(), live::databases(&session).await?);
    spared.allow_connections(&session, true).await?;
    drop_leftovers(&session).await
}

/// Drops the staged and the replaced databases of any restore.
pub(super) async fn drop_leftovers(session: &Connection) -> Result<(), TaskError> {
    for database in live::databases(session).await?.iter().filter(|database| is_leftover(&database.name)) {
        session.execute(&format!("DROP DATABASE IF EXISTS {} WITH (FORCE)", identifier(&database.name))).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::backup::{Action, BackupTask};

    fn plan(action: Action, live: &[(u32, &str)]) -> Result<Switch, TaskError> {
        let task = if action == Action::Replace { BackupTask::replace("b") } else { BackupTask::restore("b") };
        let part = Part::of(&task.with_only(["shop"])).unwrap();
        let loaded = [Loaded { names: Move { from: "shop".to_owned(), to: "shop".to_owned() }, oid: 9 }];
        let live = live.iter().map(|&(oid, name)| LiveDatabase { oid, name: name.to_owned(), is_pinned: false });
        Switch::plan(&part, &loaded, &live.collect::<Vec<_>>())
    }

    #[test]
    fn live_database_gives_way_before_the_staged_one_is_renamed() {
        let live = [(7, "shop"), (9, "pilotmesh-staged-0")];
        let renames = [
            r#"ALTER DATABASE "shop" RENAME TO "pilotmesh-replaced-0""#,
            r#"ALTER DATABASE "pilotmesh-staged-0" RENAME TO "shop""#,
        ];
        assert_eq!(plan(Action::Replace, &live).unwrap().renames, renames);
        assert!(plan(Action::Restore, &live).is_err());
    }

    #[test]
    fn repeated_switch_does_not_replace_the_restored_database() {
        assert_eq!(plan(Action::Replace, &[(7, "pilotmesh-replaced-0"), (9, "shop")]).unwrap(), Switch::default());
    }

    #[test]
    fn only_a_database_that_was_closed_and_not_replaced_is_opened_again() {
        let live = [(7, "shop"), (8, "pilotmesh-replaced-0"), (9, "other")];
        let live = live.map(|(oid, name)| LiveDatabase { oid, name: name.to_owned(), is_pinned: false });
        assert_eq!(Switch::spared(&[7, 8], live.to_vec()).replaced, [live[0].clone()]);
    }

    #[test]
    fn nothing_is_replaced_if_the_staged_database_is_gone() {
        assert!(plan(Action::Replace, &[(7, "shop"), (10, "pilotmesh-staged-0")]).is_err());
    }
}
