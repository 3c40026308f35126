//! Closes a source database to every role but the import's account.
//!
//! A connection limit would keep that account out too. Superusers need no privilege, so the database also becomes read-only by default.

use super::catalog::names;
use super::sides::Database;
use super::{Saved, consumers, finish};
use crate::sql::{Connection, identifier};
use driver_core::import::{Failure, Outcome};
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

const READ_ONLY: &str = "default_transaction_read_only";
pub(super) const IS_READ_ONLY: &str = "EXISTS (SELECT FROM pg_db_role_setting, pg_database d, unnest(setconfig) setting \
    WHERE datname = current_database() AND setdatabase = d.oid AND setrole = 0 AND setting ^@ 'default_transaction_read_only=')";
const PRIVILEGES: &str =
    "FROM pg_database, aclexplode(coalesce(datacl, acldefault('d', datdba))) WHERE datname = current_database()";
/// All sessions but those of pilots, of the consumers of slots, and of the monitoring of managed services.
const SESSIONS: &str = "FROM pg_stat_activity JOIN pg_roles r ON r.oid = usesysid WHERE datname = current_database() \
    AND application_name !~ '^pilotmesh($|_import_)' AND rolname NOT IN ('rdsadmin', 'cloudsqladmin', 'cloudsqlagent', 'azuresu') \
    AND pid NOT IN (SELECT pid FROM pg_stat_replication JOIN pg_replication_slots ON active_pid = pid)";
const PREPARED: &str = "SELECT format('the transaction %L is prepared: commit it or roll it back', gid) \
    FROM pg_prepared_xacts WHERE database = current_database()";
const ENDED_WITHIN: Duration = Duration::from_secs(5);

/// A privilege on a database.
#[derive(PartialEq, Serialize, Deserialize)]
pub(super) struct Grant {
    /// `None` for `PUBLIC`.
    role: Option<String>,
    privilege: String,
    grantable: bool,
}

impl Grant {
    pub(super) fn grantee(&self) -> String {
        self.role.as_deref().map_or_else(|| "PUBLIC".to_owned(), identifier)
    }

    pub(super) fn statement(&self, database: &str) -> String {
        let option = if self.grantable { " WITH GRANT OPTION" } else { "" };
        format!("GRANT {} ON DATABASE {} TO {}{option}", self.privilege, identifier(database), self.grantee())
    }

    fn connects(&self) -> bool {
        self.privilege == "CONNECT"
    }
}

pub(super) async fn grants(session: &Connection) -> Outcome<Vec<Grant>> {
    let query = format!("SELECT pg_get_userbyid(nullif(grantee, 0)), privilege_type, is_grantable {PRIVILEGES}");
    let rows = session.rows(&query).await?;
    let grants = rows.iter().map(|row| Grant {
        role: row.get(0).map(str::to_owned),
        privilege: row.text(1).to_owned(),
        grantable: row.flag(2),
    });
    Ok(grants.collect())
}

/// Why the fence would not hold.
pub(super) async fn obstacles(source: &Connection) -> Outcome<Vec<String>> {
    let or_by_hand = "or stop all clients and pass --writers-stopped";
    let query = format!(
        "SELECT format('the account is no member of the owner %s: grant that, {or_by_hand}', datdba::regrole) \
         FROM pg_database WHERE datname = current_database() AND NOT pg_has_role(datdba, 'USAGE') \
         UNION SELECT 'the account cannot end sessions: grant it pg_signal_backend, {or_by_hand}' \
         WHERE NOT pg_has_role('pg_signal_backend', 'USAGE') \
         UNION SELECT format('%s has passed on CONNECT, which only that role can revoke: revoke it, {or_by_hand}', grantor::regrole) \
         {PRIVILEGES} AND privilege_type = 'CONNECT' AND grantor <> datdba \
         UNION SELECT format('a client is connected as %I, which can pass the fence: stop it, or give it an ordinary role', rolname) \
         {SESSIONS} AND pg_has_role(r.oid, current_user, 'USAGE') UNION {PREPARED} UNION {}",
        consumers::disconnected()
    );
    names(source, &query).await
}

fn refuse_first(database: &Database<'_>, findings: &[String]) -> Outcome {
    findings.first().map_or(Ok(()), |why| Err(Failure::Refused(format!("in {:?} on the source, {why}", database.name))))
}

/// Returns the statements that undo [`close`].
pub(super) async fn prepare(database: &Database<'_>, saved: &mut Saved) -> Outcome<Vec<String>> {
    let source = database.source().await?;
    let row = source
        .row(&format!("SELECT datconnlimit, {IS_READ_ONLY} FROM pg_database WHERE datname = current_database()"))
        .await?;
    if row.flag(1) {
        refuse_first(database, &[format!("`{READ_ONLY}` is set, as by another import: undo that fence, or reset it")])?;
    }
    saved.connection_limit = row.number(0).filter(|limit| *limit != 0).unwrap_or(-1);
    saved.grants = grants(&source).await?;
    if database.call.import.survey.online {
        refuse_first(database, &finish::too_large(&source).await?)?;
    }
    if !database.call.import.fences() {
        require_closed(database).await?;
        return Ok(Vec::new());
    }
    refuse_first(database, &obstacles(&source).await?)?;
    let name = identifier(database.name);
    let mut undo = vec![
        format!("ALTER DATABASE {name} RESET {READ_ONLY}"),
        format!("REVOKE CONNECT ON DATABASE {name} FROM {}", identifier(&database.call.source.username)),
    ];
    undo.extend(saved.grants.iter().filter(|grant| grant.connects()).map(|grant| grant.statement(database.name)));
    Ok(undo)
}

pub(super) async fn close(database: &Database<'_>, grants: &[Grant]) -> Outcome {
    let source = database.source_for_changes().await?;
    let name = identifier(database.name);
    let mut statements = vec![format!("ALTER DATABASE {name} SET {READ_ONLY} = on")];
    for grant in grants.iter().filter(|grant| grant.connects()) {
        statements.push(format!("REVOKE CONNECT ON DATABASE {name} FROM {}", grant.grantee()));
    }
    statements.push(format!("GRANT CONNECT ON DATABASE {name} TO CURRENT_USER"));
    source.execute(&statements.join("; ")).await?;
    await_no_session(&source, "pg_terminate_backend(pid)").await.map(drop)
}

/// Evaluates this for each session until none is left, and returns the last result. A login that fails is listed for a moment.
async fn await_no_session(source: &Connection, expression: &str) -> Outcome<Vec<String>> {
    let started = Instant::now();
    loop {
        let left = names(source, &format!("SELECT {expression} {SESSIONS}")).await?;
        if left.is_empty() || started.elapsed() > ENDED_WITHIN {
            return Ok(left);
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

pub(super) async fn require_closed(database: &Database<'_>) -> Outcome {
    let source = database.source().await?;
    if database.call.import.fences() {
        let admitted = format!(
            "SELECT 'the fence was lifted by hand' WHERE NOT {IS_READ_ONLY} \
             OR EXISTS (SELECT {PRIVILEGES} AND privilege_type = 'CONNECT' AND pg_get_userbyid(grantee) <> current_user)"
        );
        refuse_first(database, &names(&source, &admitted).await?)?;
        // One may have been logging in while the fence was set.
        source
            .execute(&format!(
                "SELECT pg_terminate_backend(pid) {SESSIONS} AND NOT pg_has_role(r.oid, current_user, 'USAGE')"
            ))
            .await?;
    }
    refuse_first(
        database,
        &await_no_session(&source, "format('a client is still connected as %I: stop it', rolname)").await?,
    )?;
    refuse_first(database, &names(&source, PREPARED).await?)
}
