//! Commits the [`Marks`] that record which members may be in the group.

use super::read::{self, Server};
use crate::access::Access;
use crate::sql::{Connection, Endpoint, SqlError};
use steps::database::mysql::group::GroupName;
use steps::database::mysql::marks::{Mark, Marks};
use steps::database::mysql::uuid::Uuid;

const SESSION: &str = "SET SESSION lock_wait_timeout = 2, SESSION sql_log_bin = 1";
/// Only its start checks `super_read_only`. So it is one request, or a paused pilot could commit on a server that has left its group.
const EMPTY_TRANSACTION: &str = "START TRANSACTION READ WRITE; COMMIT AND NO CHAIN NO RELEASE";

/// Records on the primary that this member is about to enter the group. False if the primary is not ready for that.
pub(super) async fn announce(primary: &mut Connection, group: GroupName, id: Uuid) -> Result<bool, SqlError> {
    let server = Server::read_without_statistics(primary).await?;
    if !takes_marks(&server, group) || server.peer.view.member(id).is_some() {
        return Ok(false);
    }
    let executed = read::executed(primary).await?;
    let marks = Marks { lineage: group.group().lineage, executed: &executed };
    let serves = server.is_open || super::fence::is_serving(primary).await?;
    if !marks.may_announce(id, serves) {
        return Ok(false);
    }
    let mark = marks.announcement(id, server.peer.view.members.len());
    commit(primary, &mark).await?;
    let (source, number) = mark;
    let is_last = read::executed(primary).await?.last(&source) == Some(number);
    Ok(is_last && takes_marks(&Server::read_without_statistics(primary).await?, group))
}

/// Commits a serving member's first mark, and on the primary those for the entries and departures that it sees.
pub(super) async fn follow(access: &Access, local: &mut Connection) -> Result<(), SqlError> {
    let executed = read::executed(local).await?;
    let server = Server::read_without_statistics(local).await?;
    let view = &server.peer.view;
    let (Some(group), Some(primary)) = (view.group, view.primary()) else { return Ok(()) };
    let marks = Marks { lineage: group.group().lineage, executed: &executed };
    let mut due = if takes_marks(&server, group) { marks.due(view) } else { Vec::new() };
    due.extend(marks.first(server.peer.id));
    if due.is_empty() {
        return Ok(());
    }
    // A session is of no further use after a failed commit, because it keeps its `gtid_next`.
    let mut connection = access.connect(&Endpoint::Host(primary.host.clone())).await?;
    if takes_marks(&Server::read_without_statistics(&mut connection).await?, group) {
        for mark in &due {
            commit(&mut connection, mark).await?;
        }
    }
    connection.close().await;
    Ok(())
}

/// Such a primary has applied its backlog, so its GTID set has all marks.
fn takes_marks(server: &Server, group: GroupName) -> bool {
    let is_primary = server.peer.view.group == Some(group) && server.is_primary() && server.peer.is_online();
    is_primary && !server.is_protected
}

async fn commit(primary: &mut Connection, (source, number): &Mark) -> Result<(), SqlError> {
    // Otherwise a primary whose commits hang would collect one waiting session for each attempt.
    let is_pending = format!("SELECT LOCATE('{source}', @@GLOBAL.gtid_owned) > 0");
    if read::only_row(primary, &is_pending).await?.flag(0) {
        return Err(SqlError::Unexpected("the primary has not finished an earlier commit".to_owned()));
    }
    primary.execute(SESSION).await?;
    primary.execute(&format!("SET SESSION gtid_next = '{source}:{number}'")).await?;
    primary.execute(EMPTY_TRANSACTION).await?;
    primary.execute("SET SESSION gtid_next = 'AUTOMATIC'").await
}
