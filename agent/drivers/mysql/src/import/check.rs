//! Finds all that would not arrive, and changes nothing on the source.

use super::accounts::Accounts;
use super::schema::{self, is_true};
use super::sides::{Sides, database_list};
use super::{fence, group, labels, rehearsal, settings, snapshot};
use crate::backup::catalog::{Catalog, Kind, is_reserved};
use crate::backup::server::require_row;
use crate::sql::Connection;
use driver_core::import::container::Call;
use driver_core::import::{Outcome, Survey, name_is_taken, not_on_source};
use policies::world::version::Version;
use std::collections::BTreeSet;

/// Without one of these, objects or transactions would be invisible.
const NEEDED: [&str; 5] = ["SELECT", "SHOW VIEW", "TRIGGER", "EVENT", "XA_RECOVER_ADMIN"];
const NEEDED_ONLINE: [&str; 4] = ["REPLICATION SLAVE", "REPLICATION CLIENT", "RELOAD", "PROCESS"];
const ONLINE_SETTINGS: [&str; 4] =
    ["log_bin = 1", "log_slave_updates = 1", "gtid_mode = 'ON'", "binlog_format = 'ROW'"];
const SERVER: &str = "SELECT @@server_uuid, SUBSTRING_INDEX(VERSION(), '-', 1), @@server_id, @@lower_case_table_names";
/// A session keeps the format that it began with. RDS logs its own heartbeat as statements.
const LOGS_STATEMENTS: &str = "SELECT PROCESSLIST_USER FROM performance_schema.variables_by_thread \
    JOIN performance_schema.threads USING (THREAD_ID) WHERE VARIABLE_NAME = 'binlog_format' AND VARIABLE_VALUE <> 'ROW' \
    AND PROCESSLIST_COMMAND NOT RLIKE '^(Binlog|Daemon)' AND PROCESSLIST_USER <> 'rdsadmin'";
/// A replication channel cuts a longer one.
const LONGEST_PASSWORD: usize = 32;

/// The global privileges of the session, including those of its roles.
pub(super) struct Privileges(BTreeSet<String>);

impl Privileges {
    pub(super) async fn read(session: &mut Connection) -> Outcome<Self> {
        let rows = session.rows("SHOW GRANTS").await?;
        let lists =
            rows.iter().filter_map(|row| Some(row.text(0).strip_prefix("GRANT ")?.split_once(" ON *.* TO ")?.0));
        Ok(Self(lists.flat_map(|list| list.split(',')).map(|name| name.trim().to_owned()).collect()))
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.0.contains(name)
    }
}

async fn names(session: &mut Connection, query: &str) -> Outcome<BTreeSet<String>> {
    Ok(session.rows(query).await?.iter().map(|row| row.text(0).to_owned()).collect())
}

pub(super) async fn run(sides: &mut Sides<'_>) -> Outcome<Survey> {
    let call = sides.call;
    let Sides { launch, source, target, .. } = sides;
    let mut survey = server(call, source, target).await?;
    let privileges = Privileges::read(source).await?;
    let online: &[&str] = if survey.online { &NEEDED_ONLINE } else { &[] };
    let missing: Vec<&str> = NEEDED.iter().chain(online).copied().filter(|name| !privileges.has(name)).collect();
    if !missing.is_empty() {
        survey.blockers.push(format!("the account lacks privileges: grant it {} ON *.*", missing.join(", ")));
        return Ok(survey);
    }
    if survey.online {
        survey.blockers.extend(log_needs(source).await?.iter().map(|need| unmet(need)));
        for user in names(source, LOGS_STATEMENTS).await? {
            survey.blockers.push(format!("a session of {user:?} logs statements, which may give other rows here: reconnect it once `binlog_format` is ROW"));
        }
        survey.warnings.extend(online_warnings(source).await?);
    }
    time_zones(call, source, target, &mut survey).await?;
    let wanted = &call.import.source.databases;
    let catalog = schema::catalog(call, source).await?;
    let grants = names(source, "SHOW GRANTS").await?;
    for database in wanted {
        let scope = format!(" ON {}.* FROM ", crate::sql::identifier(database));
        if !catalog.databases.contains_key(database) {
            survey.blockers.push(not_on_source(database));
        } else if grants.iter().any(|line| line.contains(&scope)) {
            survey.blockers.push(format!("the account has a partial revoke on {database:?}: remove it"));
        }
    }
    let taken = schema::catalog(call, target).await?.databases;
    survey.blockers.extend(taken.keys().map(|name| name_is_taken(name)));
    survey.bytes = schema::sizes(call, source).await?.values().sum();
    group::check(call, &catalog, source, target, &mut survey).await?;
    references(&catalog, &mut survey);
    definitions(call, &catalog, source, &mut survey).await?;
    let accounts = Accounts::read(call, source, target).await?;
    accounts.check_definers(&catalog, &mut survey);
    call.list_differences(accounts.differences.iter().cloned());
    call.list_differences(settings::differences(launch, source, target).await?);
    if survey.online {
        survey.blockers.extend(shared_databases(call, source, target).await?);
    }
    for other in other_databases(call, source).await? {
        survey.warnings.push(format!(
            "the fence also stops the writes to {other:?}: import it too, or promote with --writers-stopped"
        ));
    }
    survey
        .warnings
        .extend(fence::obstacle(source).await?.map(|why| format!("`pilot promote` would refuse, because {why}")));
    if taken.is_empty() {
        survey.blockers.extend(rehearsal::failures(sides, &catalog, &accounts).await?);
    }
    Ok(survey)
}

async fn online_warnings(source: &mut Connection) -> Outcome<Vec<String>> {
    let mut warnings = Vec::new();
    if !is_true(source, "@@performance_schema").await? {
        warnings.push(
            "the source has `performance_schema` off, so any wait for a table's lock there restarts the table that is being \
             read, and sessions that log statements cannot be found: turn it on, or reconnect all clients that are older than \
             `binlog_format = ROW`"
                .to_owned(),
        );
    }
    // Only RDS and Aurora have this table.
    match source.row("SELECT value FROM mysql.rds_configuration WHERE name = 'binlog retention hours'").await {
        Ok(Some(hours)) if hours.get(0).is_none() => warnings.push(
            "the source purges its binary logs at once, which would discard the copy: run \
             CALL mysql.rds_set_configuration('binlog retention hours', 168)"
                .to_owned(),
        ),
        Err(error) if error.code().is_none() => return Err(error.into()),
        Ok(_) | Err(_) => {}
    }
    Ok(warnings)
}

async fn other_databases(call: &Call, session: &mut Connection) -> Outcome<BTreeSet<String>> {
    let mut all = names(session, "SHOW DATABASES").await?;
    all.retain(|name| !is_reserved(name) && !call.import.source.databases.contains(name));
    Ok(all)
}

/// A blocker for each database that is not imported, and whose name both sides have.
///
/// The channel's filter passes statements on the routines and events of all databases. A filter by database, or an applier with
/// fewer privileges, would also stop a TRUNCATE of an imported table.
pub(super) async fn shared_databases(
    call: &Call,
    source: &mut Connection,
    target: &mut Connection,
) -> Outcome<Vec<String>> {
    let theirs = other_databases(call, source).await?;
    let ours = other_databases(call, target).await?;
    let blocker = |name: &String| {
        format!(
            "both sides have a database {name:?}, so the replication could create or replace routines and events in this \
             cluster's: set `offline: true`, or import into another cluster"
        )
    };
    Ok(theirs.intersection(&ours).map(blocker).collect())
}

async fn server(call: &Call, source: &mut Connection, target: &mut Connection) -> Outcome<Survey> {
    let theirs = require_row(source, SERVER).await?;
    let ours = require_row(target, SERVER).await?;
    let online = call.import.source.offline != Some(true);
    let mut blockers = Vec::new();
    let series = |version: &str| Version::parse(&format!("{}.0", version.rsplit_once('.')?.0));
    if series(theirs.text(1)) > series(ours.text(1)) {
        blockers.push(format!(
            "the source has version {}, which is newer than this cluster's: use a newer image",
            theirs.text(1)
        ));
    }
    if theirs.text(3) != ours.text(3) {
        blockers.push(format!(
            "the source has `lower_case_table_names` {}: import into a cluster with the same",
            theirs.text(3)
        ));
    }
    if online {
        let mut needs = Vec::new();
        needs.extend((theirs.text(2) == ours.text(2)).then(|| "another `server_id` on the source".to_owned()));
        needs.extend(
            (call.source.password.len() > LONGEST_PASSWORD)
                .then(|| format!("a password of at most {LONGEST_PASSWORD} bytes")),
        );
        blockers.extend(needs.iter().map(|need| unmet(need)));
    }
    Ok(Survey {
        identity: theirs.text(0).to_owned(),
        version: theirs.text(1).to_owned(),
        online,
        blockers,
        ..Survey::default()
    })
}

fn references(catalog: &Catalog, survey: &mut Survey) {
    for item in &catalog.items {
        for outside in
            item.sources.iter().filter(|at| !catalog.databases.contains_key(&at.database) && !is_reserved(&at.database))
        {
            survey.blockers.push(format!("the {item} reads {outside}: import that database too, or drop the view"));
        }
    }
    for key in &catalog.constraints {
        if let Some(parent) = key.parent.as_ref().filter(|parent| !catalog.databases.contains_key(&parent.database)) {
            survey
                .blockers
                .push(format!("{} refers to {parent}: import that database too, or drop the foreign key", key.table));
        }
    }
}

async fn definitions(call: &Call, catalog: &Catalog, source: &mut Connection, survey: &mut Survey) -> Outcome {
    let list = database_list(call);
    let name = "SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) FROM information_schema";
    let broken =
        format!("{name}.TABLES WHERE TABLE_SCHEMA IN {list} AND TABLE_TYPE = 'VIEW' AND TABLE_COMMENT <> 'VIEW'");
    for view in names(source, &broken).await? {
        survey.blockers.push(format!("the view {view} refers to something that does not exist: correct or drop it"));
    }
    for table in names(source, &format!("{name}.COLUMNS WHERE TABLE_SCHEMA IN {list} AND DATA_TYPE = 'json'")).await? {
        survey.warnings.push(format!(
            "as in a dump, dates, blobs and decimals inside the JSON of {table} become strings and doubles"
        ));
    }
    survey.blockers.extend(labels::blockers(call, source).await?);
    for table in schema::definitions(source, catalog.of_kind(Kind::Table)).await? {
        let options = table.text().rsplit_once("\n)").map_or("", |(_, options)| options);
        let has_tablespace = options.contains("TABLESPACE `") && !options.contains("TABLESPACE `innodb_");
        if has_tablespace || options.contains("DATA DIRECTORY") {
            survey
                .blockers
                .push(format!("the {} is stored apart: move it with TABLESPACE = innodb_file_per_table", table.item));
        }
        if options.contains("ENCRYPTION='Y'") {
            survey
                .blockers
                .push(format!("the {} needs a keyring: set ENCRYPTION = 'N', and use encrypted volumes", table.item));
        }
    }
    Ok(())
}

fn unmet(need: &str) -> String {
    format!("replication needs {need}: set that, or `offline: true`")
}

/// What the source lacks for its binary log to have every changed row.
pub(super) async fn log_needs(source: &mut Connection) -> Outcome<Vec<String>> {
    let mut needs = Vec::new();
    for setting in ONLINE_SETTINGS {
        if !is_true(source, &format!("@@GLOBAL.{setting}")).await? {
            needs.push(format!("`{setting}` on the source"));
        }
    }
    if is_true(source, "@@log_bin").await? {
        let status = snapshot::log_status(source).await?;
        // A filter on any database can drop a TRUNCATE, because it goes by the session's default database.
        if !status.text(2).is_empty() || !status.text(3).is_empty() {
            needs.push("a source without `binlog-do-db` and `binlog-ignore-db`".to_owned());
        }
    }
    Ok(needs)
}

/// The copy computes generated columns again, in this cluster's time zone.
async fn time_zones(call: &Call, source: &mut Connection, target: &mut Connection, survey: &mut Survey) -> Outcome {
    if settings::have_same_zone(source, target).await? {
        return Ok(());
    }
    let computed = format!(
        "SELECT CONCAT_WS('.', TABLE_SCHEMA, TABLE_NAME, g.COLUMN_NAME) FROM information_schema.COLUMNS g \
         JOIN information_schema.COLUMNS t USING (TABLE_SCHEMA, TABLE_NAME) WHERE TABLE_SCHEMA IN {} \
         AND g.EXTRA LIKE '%STORED GENERATED%' AND (g.GENERATION_EXPRESSION LIKE '%from_unixtime(%' \
         OR t.DATA_TYPE = 'timestamp' AND INSTR(g.GENERATION_EXPRESSION, CONCAT('`', t.COLUMN_NAME, '`')))",
        database_list(call)
    );
    for column in names(source, &computed).await? {
        survey.blockers.push(format!(
            "the generated column {column} depends on `time_zone`, which differs here: give both servers the one in which \
             its rows were written"
        ));
    }
    Ok(())
}
