//! A restore of everything: what it would replace, and what the recovered data needs before a cluster runs on it.

use super::corrupt;
use super::{explained, refused, switch};
use crate::backup::upstream;
use crate::container::TaskError;
use crate::container::accounts::{self, Attributes};
use crate::container::private::PrivateServer;
use crate::launch::Launch;
use crate::live::versions::OUTDATED_COLLATIONS;
use crate::sql::{Connection, NOT_UTF8, Row, SqlError, UNLIMITED, literal};
use driver_core::backup::notes::{about, listed};

/// Each database, and whether it takes connections. A limit of -2 marks one whose `DROP DATABASE` was interrupted.
pub(super) const DATABASES: &str =
    "SELECT datname, datallowconn FROM pg_database WHERE datname <> 'template0' AND datconnlimit <> -2 ORDER BY 1";
/// The relations, functions and large objects that belong neither to the server, the pilots nor an extension.
pub(super) const HAS_OBJECTS: &str = "SELECT EXISTS (SELECT FROM pg_largeobject_metadata) OR EXISTS (\
    SELECT FROM (SELECT tableoid, oid FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'm', 'S', 'f') AND relpersistence <> 't' \
                 UNION ALL SELECT tableoid, oid FROM pg_proc WHERE proname <> 'pilotmesh_statements') o \
    WHERE o.oid >= 16384 \
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = o.tableoid AND d.objid = o.oid AND d.deptype IN ('e', 'i')))";
/// Reading a table's size opens its files.
const TABLES: &str = "SELECT count(*), count(*) FILTER (WHERE relpersistence = 'u'), sum(pg_relation_size(oid)) \
                      FROM pg_class WHERE relkind = 'r' AND relpersistence <> 't' AND oid >= 16384";
/// `ALTER SUBSCRIPTION` does the same, but only from a database that takes connections.
pub(crate) const DISABLE_SUBSCRIPTIONS: &str =
    "UPDATE pg_subscription SET subenabled = false WHERE subenabled RETURNING subname";
/// Alpine's C library has no collation version.
const OTHER_COLLATION: &str = "SELECT datname FROM pg_database WHERE datallowconn \
    AND datcollversion IS DISTINCT FROM pg_database_collation_actual_version(oid)";

fn names(rows: &[Row]) -> impl Iterator<Item = String> {
    rows.iter().map(|row| row.text(0).escape_debug().to_string())
}

/// Whether a row of [`DATABASES`] is of one that the pilots can log in to. The client library sends only UTF-8.
pub(super) fn can_open(database: &Row) -> bool {
    database.flag(1) && database.text(0) != NOT_UTF8
}

/// Refuses a cluster with data unless the user `replaces` it. Returns what the restore will do.
pub(super) async fn check_replaceable(launch: &Launch, replaces: bool) -> Result<Vec<String>, TaskError> {
    let local = launch.access.supervisor().await?;
    let mut used = Vec::new();
    for database in local.rows(DATABASES).await? {
        if !can_open(&database) || may_have_data(has_objects(launch, database.text(0)).await)? {
            used.push(database);
        }
    }
    if !used.is_empty() && !replaces {
        return Err(refused(format!(
            "the cluster has data in {}, which a restore would replace: add `--replace`, name a database with `--only`, or \
             restore into a new cluster",
            listed(names(&used))
        )));
    }
    let primary = match upstream(&local).await? {
        Some(address) => launch.access.member(address).await?,
        None => local,
    };
    let slots = primary.rows("SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical'").await?;
    let notes = [
        Some("all databases and roles are replaced; the old files are kept on each volume".to_owned()),
        about("these live databases have data:", names(&used)),
        about("these logical slots are lost:", names(&slots)),
        Some("the superuser, the pilots and the application keep the passwords of this cluster's Secrets".to_owned()),
    ];
    Ok(notes.into_iter().flatten().collect())
}

/// A damaged database is a reason for a restore, so it must not prevent one.
fn may_have_data(found: Result<bool, SqlError>) -> Result<bool, SqlError> {
    if let Err(error @ SqlError::Failed { .. }) = &found {
        tracing::warn!(%error, "cannot look into a live database, so it counts as having data");
        return Ok(true);
    }
    found
}

/// The databases whose `DROP DATABASE` had begun. No server opens them again.
pub(super) async fn half_dropped(client: &Connection) -> Result<Vec<String>, SqlError> {
    let rows = client.rows("SELECT datname FROM pg_database WHERE datconnlimit = -2 ORDER BY 1").await?;
    Ok(rows.iter().map(|row| row.text(0).to_owned()).collect())
}

async fn has_objects(launch: &Launch, database: &str) -> Result<bool, SqlError> {
    let mut session = launch.access.supervisor_in(database).await?;
    session.set_deadline(UNLIMITED);
    Ok(session.row(HAS_OBJECTS).await?.flag(0))
}

/// Opens every database, detaches the data from its original, and gives it this cluster's accounts. Returns the notes.
pub(super) async fn prepare(launch: &Launch, server: &PrivateServer) -> Result<Vec<String>, TaskError> {
    let client = &server.client;
    let undecided = roll_back_prepared(server, |_| true).await?;
    // Two subscribers that share a slot each get only some of the publisher's changes.
    let subscriptions = client.rows(DISABLE_SUBSCRIPTIONS).await?;
    // The backup may have been taken while a failed restore's databases were left.
    switch::drop_leftovers(client).await?;
    let mut tables = 0;
    let mut with_unlogged = Vec::new();
    let mut collations = Vec::new();
    let databases = client.rows(DATABASES).await?;
    let has_unreadable_name = databases.iter().any(|database| database.text(0) == NOT_UTF8);
    for database in databases.into_iter().filter(can_open) {
        let name = database.text(0);
        let problem = format!("cannot read the database {name:?} of the backup");
        let connection = server.connect(name).await?;
        let counted = connection.row(TABLES).await;
        // These are `data_corrupted` and `index_corrupted`.
        let is_corrupt = counted.as_ref().is_err_and(|error| matches!(error.code(), Some("XX001" | "XX002")));
        let explain = if is_corrupt { corrupt } else { explained };
        let counted = counted.map_err(|error| explain(error, &problem, "use another backup"))?;
        tables += counted.number::<u64>(0).unwrap_or_default();
        match connection.rows(OUTDATED_COLLATIONS).await {
            Ok(rows) => collations.extend(rows),
            // An image that lacks a collation can still restore the data.
            Err(error) => tracing::warn!(%error, name, "cannot check the versions of collations"),
        }
        if counted.number::<u64>(1) > Some(0) {
            with_unlogged.push(database);
        }
    }
    let dropped = half_dropped(client).await?;
    let dropped = dropped.iter().map(|name| name.escape_debug());
    let mut notes = Vec::new();
    notes.extend(about("a DROP DATABASE had begun, so only an earlier time or backup has", dropped));
    notes.extend(about("these subscriptions are disabled until you enable them:", names(&subscriptions)));
    notes.extend(other_collations(client).await?);
    notes.extend(about("REINDEX what uses these collations, whose version has changed:", names(&collations)));
    notes.extend(about("unlogged tables are empty in", names(&with_unlogged)));
    notes.extend(undecided);
    if has_unreadable_name {
        notes.push("a database is restored without checks, because its name is not UTF-8".to_owned());
    }
    notes.push(format!("{tables} tables are staged"));
    accounts::apply(client, launch, Attributes::Keep).await?;
    Ok(notes)
}

async fn other_collations(client: &Connection) -> Result<Option<String>, TaskError> {
    let databases = client.rows(OTHER_COLLATION).await?;
    Ok(about("this image has another collation version than the backup's, so REINDEX", names(&databases)))
}

/// No transaction manager will finish these, and they would hold their locks forever. Returns a note if there were any.
pub(super) async fn roll_back_prepared(
    server: &PrivateServer,
    is_restored: impl Fn(&str) -> bool,
) -> Result<Option<String>, TaskError> {
    let mut prepared = server.client.rows("SELECT gid, database FROM pg_prepared_xacts").await?;
    prepared.retain(|transaction| is_restored(transaction.text(1)));
    for transaction in &prepared {
        let session = server.connect(transaction.text(1)).await?;
        session.execute(&format!("ROLLBACK PREPARED {}", literal(transaction.text(0)))).await?;
    }
    Ok(about("these prepared transactions are rolled back:", names(&prepared)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_database_counts_as_having_data() {
        let damaged = SqlError::Failed { code: "58P01".to_owned(), message: "could not open file".to_owned() };
        assert_eq!(may_have_data(Err(damaged)), Ok(true));
        assert_eq!(may_have_data(Ok(false)), Ok(false));
        assert_eq!(may_have_data(Err(SqlError::TimedOut)), Err(SqlError::TimedOut));
    }
}
