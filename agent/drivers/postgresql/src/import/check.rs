//! Finds all that would not arrive, and changes nothing on the source.

use super::catalog::{self, IS_USERS, names, relations};
use super::rehearsal::{self, Rehearsal};
use super::schema::Schema;
use super::sides::{self, Database, IDENTITY, PREFIX, major};
use super::tools::Tools;
use super::{create, feed, fence, finish, roles, settings, watch};
use crate::access::DATABASE;
use crate::container::accounts::check_name;
use crate::launch::Launch;
use crate::sql::{Connection, literal};
use driver_core::import::container::Call;
use driver_core::import::{Failure, Outcome, Survey, name_is_taken};

const OLDEST: u32 = 14;
const OR_OFFLINE: &str = "or set `offline: true`";
/// The schema cannot be dumped then.
const UNREADABLE: &str = "cannot be read: make the account a member of its owner, or of pg_read_all_data";
const THIS_DATABASE: &str = "(SELECT oid FROM pg_database WHERE datname = current_database())";

/// A query for objects, and what is wrong with each.
type Rule = (String, &'static str);

pub(super) async fn run(launch: &Launch, call: &Call) -> Outcome<Survey> {
    let target = sides::target(launch, DATABASE).await?;
    let mut survey = Survey { online: call.import.source.offline != Some(true), ..Survey::default() };
    let mut is_unlimited = false;
    for database in Database::all(launch, call) {
        let name = database.target_name;
        if name == DATABASE || check_name(name, "database").is_err() {
            survey.blockers.push(format!("no imported database can be named {name:?}: set `follow.server.rename`"));
        } else if database.connection_limit().await?.is_some() {
            survey.blockers.push(name_is_taken(name));
            continue;
        }
        let source = database.source().await?;
        if survey.identity.is_empty() {
            server(call, &source, &target, &mut survey).await?;
        }
        objects(&database, &source, &target, &mut survey).await?;
        is_unlimited = source.row("SHOW max_slot_wal_keep_size").await?.text(0) == "-1";
    }
    if survey.online && is_unlimited {
        survey.warnings.push(format!(
            "the source has no `max_slot_wal_keep_size`, so the pilots drop their slot once it keeps {} MiB of WAL \
             (`max-log-mib` in the Secret). Nothing limits it while this cluster is down: watch the source's disk",
            feed::wal_limit(call, survey.bytes) >> 20
        ));
    }
    Ok(survey)
}

async fn server(call: &Call, source: &Connection, target: &Connection, survey: &mut Survey) -> Outcome {
    let row =
        source.row(&format!("SELECT ({IDENTITY}), current_setting('server_version'), pg_is_in_recovery()")).await?;
    row.text(0).clone_into(&mut survey.identity);
    row.text(1).clone_into(&mut survey.version);
    let newest = major(target).await?;
    if !(OLDEST..=newest).contains(&major(source).await?) {
        let found = &survey.version;
        return Err(Failure::Refused(format!(
            "the source has version {found}, but this cluster imports {OLDEST} to {newest}: upgrade the older of the two"
        )));
    }
    if row.flag(2) {
        survey.blockers.push("the source is a standby: name its primary in the Secret".to_owned());
    }
    survey.warnings.extend(roles::warnings(source, target).await?);
    call.list_differences(roles::differences(source, target).await?);
    if source.row("SHOW track_counts").await?.text(0) != "on" {
        survey
            .blockers
            .push("writes past the fence would go unnoticed: turn the source's `track_counts` on".to_owned());
    }
    if !survey.online {
        return Ok(());
    }
    let count = call.import.source.databases.len();
    let lacks = |setting: &str, view: &str, spare: usize| {
        format!("current_setting('{setting}')::int < {count} + {spare} + (SELECT count(*) FROM {view})")
    };
    let may_replicate = "SELECT FROM pg_roles WHERE rolname = current_user AND (rolsuper OR rolreplication) \
        OR rolname = 'rds_replication' AND pg_has_role(oid, 'MEMBER')";
    for (session, condition, finding) in [
        (
            source,
            "current_setting('wal_level') <> 'logical'".to_owned(),
            "the source's `wal_level` is not `logical`: set that and restart it",
        ),
        (
            source,
            "current_setting('synchronous_standby_names') LIKE '%*%'".to_owned(),
            "the source would take the import for a synchronous standby: name its standbys in `synchronous_standby_names`",
        ),
        (
            source,
            format!("NOT EXISTS ({may_replicate})"),
            "the account cannot replicate: give it REPLICATION, which is `rds_replication` on RDS",
        ),
        (
            source,
            lacks("max_replication_slots", "pg_replication_slots", 1),
            "each database needs a slot, and the import one more: raise the source's `max_replication_slots`",
        ),
        (
            source,
            lacks("max_wal_senders", "pg_stat_replication", 1),
            "each database needs a WAL sender, and the import one more: raise the source's `max_wal_senders`",
        ),
        (
            target,
            lacks("max_logical_replication_workers", "pg_subscription", 0),
            "each database needs a worker: raise this cluster's `max_logical_replication_workers` and `max_worker_processes`",
        ),
    ] {
        if session.row(&format!("SELECT {condition}")).await?.flag(0) {
            survey.blockers.push(format!("{finding}, {OR_OFFLINE}"));
        }
    }
    Ok(())
}

/// What the catalogs show to prevent the import of a database.
pub(super) async fn blockers(source: &Connection, target: &Connection, is_online: bool) -> Outcome<Vec<String>> {
    let mut blockers = findings(source, blocking_rules(target).await?).await?;
    if is_online {
        let mut online = findings(source, online_rules()).await?;
        online.extend(finish::too_large(source).await?);
        blockers.extend(online.iter().map(|finding| format!("{finding}, {OR_OFFLINE}")));
    }
    Ok(blockers)
}

/// A digest of all that a rehearsal depends on.
pub(super) async fn state(source: &Connection, target: &Connection) -> Outcome<String> {
    let surroundings = "SELECT concat_ws('/', pg_postmaster_start_time(), (SELECT sum(hashtext(r::text)) FROM pg_roles r), \
        (SELECT sum(hashtext(roleid || '/' || member)) FROM pg_auth_members), (SELECT sum(hashtext(s::text)) FROM pg_db_role_setting s))";
    let (there, here) = tokio::try_join!(source.row(surroundings), target.row(surroundings))?;
    Ok(format!("{} {} {}", catalog::digest(source).await?, there.text(0), here.text(0)))
}

/// The check repeats, so this is done again only after a change.
async fn rehearse(database: &Database<'_>, source: &Connection, target: &Connection) -> Outcome<Rehearsal> {
    let Database { launch, call, feed, .. } = database;
    let input = state(source, target).await?;
    if let Some(earlier) = call.recall(feed, &input) {
        return Ok(earlier);
    }
    let mut found = Rehearsal::default();
    let work = async {
        let schema = Schema::read(&Tools::new(database).await?, source).await?;
        found = rehearsal::run(database, source, &schema).await?;
        Ok(())
    };
    let result = watch::giving_way(launch, call, Box::pin(work)).await;
    roles::drop_marked(target).await?;
    result?;
    call.remember(feed, &input, &found)?;
    Ok(found)
}

async fn objects(database: &Database<'_>, source: &Connection, target: &Connection, survey: &mut Survey) -> Outcome {
    let mut blockers = blockers(source, target, survey.online).await?;
    let mut warnings = findings(source, warning_rules()).await?;
    warnings.extend(
        fence::obstacles(source).await?.iter().map(|why| format!("`pilot promote` would refuse, because {why}")),
    );
    let settings = settings::read(database, source).await?;
    if !settings.pinned.is_empty() {
        let pinned: Vec<String> = settings.pinned.iter().map(|(name, value)| format!("{name} = {value}")).collect();
        warnings.push(format!("the database gets these settings of the source's server: {}", pinned.join("; ")));
    }
    let mut differences = settings.differences;
    if let Some(blocker) = create::missing_locale(source, target).await? {
        blockers.push(blocker);
    } else if !blockers.iter().any(|blocker| blocker.ends_with(UNREADABLE)) {
        let rehearsal = rehearse(database, source, target).await?;
        blockers.extend(rehearsal.blockers);
        differences.extend(rehearsal.omissions);
        differences.extend(rehearsal.differences);
    }
    database.call.list_differences(differences.iter().map(|finding| database.about(finding)));
    survey.bytes += source.row("SELECT pg_database_size(current_database())").await?.number(0).unwrap_or(0);
    survey.blockers.extend(blockers.iter().map(|finding| database.about(finding)));
    survey.warnings.extend(warnings.iter().map(|finding| database.about(finding)));
    Ok(())
}

async fn findings(source: &Connection, rules: Vec<Rule>) -> Outcome<Vec<String>> {
    let mut all = Vec::new();
    for (query, finding) in rules {
        all.extend(names(source, &format!("{query} ORDER BY 1")).await?.iter().map(|name| format!("{name} {finding}")));
    }
    Ok(all)
}

async fn blocking_rules(target: &Connection) -> Outcome<Vec<Rule>> {
    let relations = relations();
    let available = target.row("SELECT array_agg(name) FROM pg_available_extensions").await?;
    let available = literal(available.text(0));
    let superusers = target.row("SELECT array_agg(rolname) FROM pg_roles WHERE rolsuper").await?;
    let promoted = format!(
        "SELECT oid FROM pg_roles WHERE NOT rolsuper AND rolname = ANY ({}::name[])",
        literal(superusers.text(0))
    );
    Ok(vec![
        (
            format!(
                "SELECT oid::regprocedure::text FROM pg_proc c WHERE prosecdef AND proowner IN ({promoted}) AND {IS_USERS} \
                 UNION SELECT oid::regclass::text {relations} AND relowner IN ({promoted}) \
                 AND EXISTS (SELECT FROM pg_rewrite r, pg_depend, pg_class t WHERE ev_class = c.oid \
                 AND (classid, objid, refclassid, refobjid) = (r.tableoid, r.oid, t.tableoid, t.oid) \
                 AND t.relrowsecurity AND (t.relforcerowsecurity OR t.relowner <> c.relowner))"
            ),
            "runs with the rights of its owner, which is a superuser only in this cluster: give it another owner",
        ),
        (
            format!("SELECT 'the extension ' || extname FROM pg_extension WHERE extname <> ALL ({available}::name[])"),
            "is not in this cluster's image: use an image that has it, or drop it",
        ),
        (
            "SELECT 'the extension ' || extname FROM pg_extension WHERE extname IN ('timescaledb', 'citus', 'pg_cron', 'pglogical')".to_owned(),
            "writes by itself, which no fence stops: drop it, or move this database with the extension's own tools",
        ),
        (
            format!(
                "SELECT oid::regclass {relations} AND relkind IN ('r', 'p', 'S') \
                 AND ({IS_USERS} OR oid IN (SELECT unnest(extconfig) FROM pg_extension)) \
                 AND NOT (has_table_privilege(oid, 'SELECT') AND has_schema_privilege(relnamespace, 'USAGE'))"
            ),
            UNREADABLE,
        ),
        (
            format!("SELECT oid::regclass {relations} AND relrowsecurity AND row_security_active(oid)"),
            "hides rows by a policy: give the account BYPASSRLS",
        ),
        (
            "SELECT DISTINCT 'the role ' || lomowner::regrole FROM pg_largeobject_metadata WHERE NOT pg_has_role(lomowner, 'USAGE')".to_owned(),
            "owns large objects: make the account a member of it",
        ),
        (
            format!("SELECT 'the subscription ' || subname FROM pg_subscription WHERE subdbid = {THIS_DATABASE} AND subenabled"),
            "would write past the fence: disable it",
        ),
        (
            format!("SELECT 'the database' WHERE {}", fence::IS_READ_ONLY),
            "has `default_transaction_read_only`, as after an earlier import: undo that fence, or reset the setting",
        ),
        (
            format!("SELECT 'the database' FROM pg_database WHERE oid = {THIS_DATABASE} AND datconnlimit = 0"),
            "has the connection limit 0: raise it",
        ),
    ])
}

fn online_rules() -> Vec<Rule> {
    let tables = format!("SELECT oid::regclass {} AND relkind = 'r' AND {IS_USERS}", relations());
    vec![
        (
            format!("{tables} AND NOT pg_has_role(relowner, 'USAGE')"),
            "cannot be published: make the account a member of its owner",
        ),
        (
            format!("{tables} AND oid IN (SELECT tgrelid FROM pg_trigger WHERE tgenabled IN ('A', 'R'))"),
            "has a trigger that would fire again in the copy: use a plain ENABLE TRIGGER until the cut-over",
        ),
        (
            "SELECT 'the account' WHERE NOT has_database_privilege(current_database(), 'CREATE')".to_owned(),
            "cannot create a publication: grant it CREATE on the database",
        ),
        (
            "SELECT 'the database' WHERE EXISTS (SELECT FROM pg_largeobject_metadata)".to_owned(),
            "has large objects, which do not replicate: move them into `bytea` columns",
        ),
        (
            "SELECT 'the publication ' || pubname FROM pg_publication WHERE puballtables".to_owned(),
            "would send the import's marker table to its subscribers, and stop them: make it list its tables",
        ),
    ]
}

fn warning_rules() -> Vec<Rule> {
    let relations = relations();
    let again = "is not copied: create it again after the cut-over";
    vec![
        (format!("SELECT 'the publication ' || pubname FROM pg_publication WHERE pubname !~ '^{PREFIX}'"), again),
        (format!("SELECT 'the subscription ' || subname FROM pg_subscription WHERE subdbid = {THIS_DATABASE}"), again),
        (format!("SELECT 'the slot ' || slot_name FROM pg_replication_slots WHERE datoid = {THIS_DATABASE}"), again),
        ("SELECT 'the invalid index ' || indexrelid::regclass FROM pg_index WHERE NOT indisvalid".to_owned(), again),
        (
            "SELECT 'the user mapping of ' || usename || ' for ' || srvname FROM pg_user_mappings WHERE umoptions IS NULL".to_owned(),
            "may have options that the account cannot read: set them after the cut-over",
        ),
        (
            format!("SELECT oid::regclass {relations} AND relkind = 'm'"),
            "is computed again at the cut-over, online before the fence: refresh it afterwards if it must have the last changes",
        ),
        (format!("SELECT oid::regclass {relations} AND reltablespace <> 0"), "moves to the default tablespace"),
        (
            format!("SELECT oid::regclass {relations} AND relkind = 'r' AND relpersistence = 'u'"),
            "is unlogged, so this cluster's next failover empties it: use ALTER TABLE SET LOGGED if its rows matter",
        ),
    ]
}
