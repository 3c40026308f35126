//! Finds all that would not arrive, and changes nothing.

use super::fence;
use super::schema::{self, is_true};
use super::sides::database_list;
use crate::backup::catalog::{Catalog, Kind, is_reserved};
use crate::backup::server::require_row;
use crate::sql::Connection;
use driver_core::internal::import::container::Call;
use driver_core::internal::import::{Outcome, Survey, name_is_taken, not_on_source};
use policies::version::Version;
use std::collections::BTreeSet;

/// Without one of these, objects or transactions would be invisible.
const NEEDED: [&str; 5] = ["SELECT", "SHOW VIEW", "TRIGGER", "EVENT", "XA_RECOVER_ADMIN"];
const NEEDED_ONLINE: [&str; 4] = ["REPLICATION SLAVE", "REPLICATION CLIENT", "RELOAD", "PROCESS"];
const ONLINE_SETTINGS: [&str; 3] = ["log_bin = 1", "gtid_mode = 'ON'", "binlog_format = 'ROW'"];
const SERVER: &str = "SELECT @@server_uuid, SUBSTRING_INDEX(VERSION(), '-', 1), @@server_id, @@lower_case_table_names";
const ACCOUNTS: &str = "SELECT CONCAT(User, '@', Host) FROM mysql.user WHERE CONCAT(User, '@', Host) <> CURRENT_USER()";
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

pub(super) async fn run(call: &Call, source: &mut Connection, target: &mut Connection) -> Outcome<Survey> {
    let mut survey = server(call, source, target).await?;
    let privileges = Privileges::read(source).await?;
    let online: &[&str] = if survey.online { &NEEDED_ONLINE } else { &[] };
    let missing: Vec<&str> = NEEDED.iter().chain(online).copied().filter(|name| !privileges.has(name)).collect();
    if !missing.is_empty() {
        survey.blockers.push(format!("the account lacks privileges: grant it {} ON *.*", missing.join(", ")));
        return Ok(survey);
    }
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
    survey.blockers.extend(schema::catalog(call, target).await?.databases.keys().map(|name| name_is_taken(name)));
    survey.bytes = schema::sizes(call, source).await?.values().sum();
    let accounts = names(target, ACCOUNTS).await?;
    objects(&catalog, &accounts, &mut survey);
    definitions(call, &catalog, source, &mut survey).await?;

    let remedy = "declare it in `users`, or create it with its grants";
    for account in names(source, ACCOUNTS).await?.difference(&accounts) {
        survey.warnings.push(format!("the account {account} is not copied: {remedy}"));
    }
    for other in
        names(source, "SHOW DATABASES").await?.iter().filter(|name| !is_reserved(name) && !wanted.contains(name))
    {
        survey.warnings.push(format!(
            "the fence also stops the writes to {other:?}: import it too, or promote with --writers-stopped"
        ));
    }
    survey
        .warnings
        .extend(fence::obstacle(source).await?.map(|why| format!("`pilot promote` would refuse, because {why}")));
    Ok(survey)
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
        for setting in ONLINE_SETTINGS {
            if !is_true(source, &format!("@@GLOBAL.{setting}")).await? {
                needs.push(format!("`{setting}` on the source"));
            }
        }
        needs.extend((theirs.text(2) == ours.text(2)).then(|| "another `server_id` on the source".to_owned()));
        needs.extend(
            (call.source.password.len() > LONGEST_PASSWORD)
                .then(|| format!("a password of at most {LONGEST_PASSWORD} bytes")),
        );
        blockers.extend(needs.iter().map(|need| format!("replication needs {need}: set that, or `offline: true`")));
    }
    Ok(Survey {
        identity: theirs.text(0).to_owned(),
        version: theirs.text(1).to_owned(),
        online,
        blockers,
        ..Survey::default()
    })
}

fn objects(catalog: &Catalog, accounts: &BTreeSet<String>, survey: &mut Survey) {
    for item in &catalog.items {
        if let Some(engine) = &item.other_engine {
            survey.blockers.push(format!(
                "the {item} uses {engine}, which a group cannot replicate: convert it with ENGINE = InnoDB"
            ));
        }
        if item.lacks_key {
            survey
                .blockers
                .push(format!("the {item} has no primary key, which a group needs: add one, which may be INVISIBLE"));
        }
        for outside in
            item.sources.iter().filter(|at| !catalog.databases.contains_key(&at.database) && !is_reserved(&at.database))
        {
            survey.blockers.push(format!("the {item} reads {outside}: import that database too, or drop the view"));
        }
        if let Some(definer) = item.definer.as_ref().filter(|definer| !accounts.contains(*definer)) {
            survey.warnings.push(format!(
                "the {item} works only once its definer {definer} exists here: declare or create that account"
            ));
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
    for table in schema::definitions(source, catalog.of_kind(Kind::Table)).await? {
        let options = table.statement.rsplit_once("\n)").map_or("", |(_, options)| options);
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
