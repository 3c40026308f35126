//! What the pilots' role must be allowed to do. Only what it lacks is granted, so a `REVOKE ... FROM PUBLIC` stays in force.

use super::takeover::COMMENT;
use crate::access::DATABASE;
use crate::sql::{Connection, SqlError, literal};

const IS_15: &str = "current_setting('server_version_num')::int < 160000";
const ROLES: &str = "pg_monitor, pg_checkpoint, pg_use_reserved_connections";
/// What a backup, `pg_rewind`, slot synchronization, the metrics and `pilot doctor` read.
const TABLES: &str = "pg_class, pg_database, pg_db_role_setting, pg_prepared_xacts, pg_replication_slots, pg_roles, \
    pg_stat_activity, pg_stat_database, pg_stat_subscription, pg_stat_subscription_stats, pg_stat_wal_receiver, pg_tablespace";
/// Another column holds passwords.
const SUBSCRIPTION_COLUMNS: &str = "oid, subname, subenabled, subdisableonerr, subsynccommit";
/// What they call, also through those views.
const FUNCTIONS: &str = "current_setting, pg_backup_start, pg_backup_stop, pg_control_system, \
    pg_create_physical_replication_slot, pg_current_wal_flush_lsn, pg_current_wal_insert_lsn, pg_current_wal_lsn, \
    pg_database_collation_actual_version, pg_get_replication_slots, pg_is_in_recovery, pg_last_wal_replay_lsn, \
    pg_logical_emit_message, pg_ls_dir, pg_ls_waldir, pg_prepared_xact, pg_read_binary_file, pg_show_all_file_settings, \
    pg_stat_file, pg_stat_get_activity, pg_stat_get_bgwriter_requested_checkpoints, \
    pg_stat_get_checkpointer_num_requested, pg_stat_get_subscription, pg_stat_get_wal_receiver, \
    pg_tablespace_location, pg_walfile_name, set_config, to_jsonb";
/// Nine members with their clones, rewinds and backups need fewer connections.
const ENOUGH_CONNECTIONS: u32 = 50;

/// Each statement, with `%I` for the role, and the condition under which the role `r` needs it.
fn needs() -> [String; 12] {
    [
        format!("'COMMENT ON ROLE %I IS ''{COMMENT}''' WHERE shobj_description(r.oid, 'pg_authid') IS NULL"),
        "'ALTER ROLE %I LOGIN REPLICATION' WHERE NOT (rolcanlogin AND rolreplication)".to_owned(),
        format!("'ALTER ROLE %I CONNECTION LIMIT -1' WHERE rolconnlimit >= 0 AND rolconnlimit < {ENOUGH_CONNECTIONS}"),
        "'ALTER ROLE %I VALID UNTIL ''infinity''' WHERE rolvaliduntil < now() + interval '1 day'".to_owned(),
        // A login trigger may fail for this role, which cannot turn it off by itself.
        "'ALTER ROLE %I SET event_triggers = off' WHERE EXISTS (SELECT FROM pg_event_trigger WHERE evtevent = 'login') \
         AND NOT EXISTS (SELECT FROM pg_db_role_setting WHERE setrole = r.oid AND 'event_triggers=off' = ANY (setconfig))"
            .to_owned(),
        // In 15, inheritance is an attribute of the role, and no role has reserved connections.
        format!("'ALTER ROLE %I INHERIT' WHERE NOT rolinherit AND {IS_15}"),
        format!(
            "'GRANT ' || g.rolname || ' TO %I' || CASE WHEN {IS_15} THEN '' ELSE ' WITH INHERIT TRUE' END \
             FROM pg_authid g WHERE g.rolname = ANY ('{{{ROLES}}}') AND NOT pg_has_role(r.oid, g.oid, 'USAGE')"
        ),
        format!(
            "'GRANT CONNECT ON DATABASE {DATABASE} TO %I' WHERE NOT has_database_privilege(r.oid, '{DATABASE}', 'CONNECT')"
        ),
        "'GRANT USAGE ON SCHEMA pg_catalog TO %I' WHERE NOT has_schema_privilege(r.oid, 'pg_catalog', 'USAGE')".to_owned(),
        format!(
            "'GRANT SELECT ON ' || name || ' TO %I' FROM unnest('{{{TABLES}}}'::text[]) AS name \
             WHERE NOT has_table_privilege(r.oid, name, 'SELECT')"
        ),
        format!(
            "'GRANT SELECT (' || name || ') ON pg_subscription TO %I' \
             FROM unnest('{{{SUBSCRIPTION_COLUMNS}}}'::text[]) AS name \
             WHERE NOT has_column_privilege(r.oid, 'pg_subscription', name, 'SELECT')"
        ),
        format!(
            "'GRANT EXECUTE ON FUNCTION ' || p.oid::regprocedure || ' TO %I' FROM pg_proc p \
             WHERE proname = ANY ('{{{FUNCTIONS}}}'::name[]) AND pronamespace = 'pg_catalog'::regnamespace \
             AND NOT has_function_privilege(r.oid, p.oid, 'EXECUTE')"
        ),
    ]
}

/// Gives the role what it lacks, in one transaction.
pub(super) async fn complete(session: &Connection, role: &str) -> Result<(), SqlError> {
    let query = format!(
        "SELECT format(statement, rolname) FROM pg_authid r, LATERAL (SELECT {}) AS needed (statement) WHERE rolname = {}",
        needs().join(" UNION ALL SELECT "),
        literal(role)
    );
    let rows = session.poll_rows(&query).await?;
    if rows.is_empty() {
        return Ok(());
    }
    let statements: Vec<&str> = rows.iter().map(|row| row.text(0)).collect();
    let statements = statements.join("; ");
    tracing::info!(statements, "giving the pilots' role what it lacks");
    session.execute(&statements).await
}
