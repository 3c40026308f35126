//! What administrators do to the pilots' roles.

use super::{Postgres, Starts, await_on_all, primary};
use crate::database::postgresql::plain::run_client;
use crate::database::postgresql::sql::{PATIENT, Target};
use crate::sandbox::secrets::PILOT_USER;
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::voters::{Inspector, admin, contacts, eventually};
use crate::scenario::sandbox::{Stage, StoryError, must};
use tokio_postgres::error::SqlState;

const SUPERVISOR: &str = "pilotmesh_supervisor";

fn drop_role(role: &str) -> String {
    format!("DROP OWNED BY {role}; DROP ROLE {role}")
}

async fn await_intact(stage: &Stage) -> Result<(), StoryError> {
    let intact = format!(
        "SELECT count(*) FROM pg_roles WHERE rolcanlogin AND CASE rolname WHEN '{SUPERVISOR}' THEN rolsuper \
         WHEN '{PILOT_USER}' THEN rolreplication AND rolconnlimit = -1 AND coalesce(rolvaliduntil > now(), true) \
         AND pg_has_role(oid, 'pg_monitor', 'USAGE') END"
    );
    await_on_all(stage, &intact, "2").await?;
    let pilot = Target::primary(&contacts(stage), &super::user(stage, PILOT_USER)?).client();
    eventually(async || pilot.execute("SELECT count(*) FROM pg_database, pg_ls_dir('.', true, true)").await).await
}

/// Both roles are repaired after each mistake, without a restart. A backup then works.
pub(super) async fn repair_themselves(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let starts = Starts::read(stage).await?;
    let dropped = primary(stage)?.run(&format!("DROP ROLE {SUPERVISOR}"), PATIENT).await.map(drop);
    let is_refused = dropped.as_ref().is_err_and(|error| error.is(&SqlState::DEPENDENT_OBJECTS_STILL_EXIST));
    must(is_refused, format!("DROP ROLE returned {dropped:?}"))?;
    let mistakes = [
        format!("ALTER ROLE {SUPERVISOR} NOLOGIN NOSUPERUSER"),
        drop_role(SUPERVISOR),
        format!("ALTER ROLE {PILOT_USER} VALID UNTIL '2001-01-01' CONNECTION LIMIT 0"),
        format!("ALTER ROLE {PILOT_USER} NOLOGIN NOREPLICATION PASSWORD 'other'; REVOKE pg_monitor FROM {PILOT_USER}"),
        "REVOKE SELECT ON pg_database FROM PUBLIC; REVOKE CONNECT ON DATABASE postgres FROM PUBLIC".to_owned(),
        drop_role(PILOT_USER),
    ];
    for mistake in &mistakes {
        primary(stage)?.execute(mistake).await?;
        await_intact(stage).await?;
    }
    reload_roles(stage).await?;
    await_intact(stage).await?;
    Postgres::await_clean(stage).await?;
    starts.check_unchanged(stage, "the repair of a role").await?;
    backup(stage, "create").await?;
    primary(stage)?.must_return("SELECT has_table_privilege('public', 'pg_database', 'SELECT')", "f").await?;
    primary(stage)?
        .execute("GRANT SELECT ON pg_database TO PUBLIC; GRANT CONNECT ON DATABASE postgres TO PUBLIC")
        .await?;
    stage.evidence.fact("the pilots' roles dropped, locked, expired and reloaded", "repaired without a restart", true);
    Ok(())
}

/// Loads the cluster's own dump of its roles, which drops each of them first.
async fn reload_roles(stage: &Stage) -> Result<(), StoryError> {
    let target = Target::primary(&contacts(stage), &admin(stage)?);
    let file = format!("--file={}", stage.sandbox.options().layout.root().join("roles.sql").display());
    run_client(&stage.sandbox, "pg_dumpall", &["--clean", "--roles-only", &file, "--dbname"], &target).await?;
    run_client(&stage.sandbox, "psql", &["--no-psqlrc", &file], &target).await.map(drop)
}
