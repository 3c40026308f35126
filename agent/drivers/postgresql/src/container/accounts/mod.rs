//! Makes the roles of the primary match the Secrets. Replication takes them to the standbys.

mod password;
mod secrets;
mod takeover;

pub(crate) use secrets::{Secrets, SecretsError};

use super::TaskError;
use crate::launch::Launch;
use crate::sql::{Connection, SqlError, identifier, literal};
use driver_core::credentials::Credentials;
use secrets::Application;
use std::time::Duration;
use tokio::time::sleep;

const READ_EVERY: Duration = Duration::from_secs(1);
/// A user's open transaction may hold a role's lock, and creating a database copies its template.
const APPLY_WITHIN: Duration = Duration::from_secs(60);

const PILOT_ROLES: &str = "pg_monitor, pg_checkpoint, pg_use_reserved_connections";
/// What `pg_rewind`, a backup and `pilot doctor` call.
const PILOT_FUNCTIONS: &str = "pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), \
     pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean), \
     pg_backup_start(text, boolean), pg_backup_stop(boolean), pg_show_all_file_settings()";

/// Applies the Secrets to the local primary, and again whenever they change. `report` gets each attempt's problem, or none.
pub(crate) async fn keep(launch: Launch, report: impl Fn(Option<String>) + Send + 'static) {
    let mut applied = None;
    let mut reported = None;
    loop {
        let problem = apply_if_changed(&launch, &mut applied).await.err();
        let problem = problem.map(|error| format!("the accounts in the Secrets are not applied: {error}"));
        if let Some(problem) = &problem
            && reported.as_ref() != Some(problem)
        {
            tracing::warn!("{problem}");
        }
        report(problem.clone());
        reported = problem;
        sleep(READ_EVERY).await;
    }
}

async fn apply_if_changed(launch: &Launch, applied: &mut Option<Secrets>) -> Result<(), TaskError> {
    let secrets = read(launch)?;
    if applied.as_ref() == Some(&secrets) {
        return Ok(());
    }
    *applied = None;
    let mut session = launch.access.supervisor().await?;
    session.set_deadline(APPLY_WITHIN);
    // The standbys may need the new password to connect. If a failover loses this, the next primary repeats it.
    session.execute("SET synchronous_commit = local; SET lock_timeout = '5s'").await?;
    write(&session, &secrets).await?;
    *applied = Some(secrets);
    Ok(())
}

/// Applies the Secrets through a superuser's session in the database `postgres`. Nothing is ever dropped.
pub(crate) async fn apply(session: &Connection, launch: &Launch) -> Result<(), TaskError> {
    write(session, &read(launch)?).await
}

fn read(launch: &Launch) -> Result<Secrets, TaskError> {
    let secrets = Secrets::read(&launch.access, launch.superuser.as_deref(), launch.application.as_deref());
    secrets.map_err(|error| TaskError::Refused(error.to_string()))
}

async fn write(session: &Connection, secrets: &Secrets) -> Result<(), TaskError> {
    takeover::check(session, &secrets.pilot).await?;
    write_role(session, &secrets.pilot, "LOGIN REPLICATION").await?;
    let pilot = identifier(&secrets.pilot.username);
    let grants = format!(
        "GRANT {PILOT_ROLES} TO {pilot}; GRANT CONNECT ON DATABASE postgres TO {pilot}; \
         GRANT EXECUTE ON FUNCTION {PILOT_FUNCTIONS} TO {pilot}"
    );
    session.execute(&grants).await?;
    if let Some(superuser) = &secrets.superuser {
        write_role(session, superuser, "LOGIN SUPERUSER").await?;
    }
    if let Some(application) = &secrets.application {
        write_role(session, &application.owner, "LOGIN").await?;
        create_database(session, application).await?;
    }
    Ok(())
}

async fn write_role(session: &Connection, role: &Credentials, attributes: &str) -> Result<(), TaskError> {
    let query = format!("SELECT rolpassword FROM pg_authid WHERE rolname = {}", literal(&role.username));
    let existing = session.rows(&query).await?;
    let stored = existing.first().map(|row| row.text(0).to_owned()).unwrap_or_default();
    let wanted = role.password.clone();
    let verifier = tokio::task::spawn_blocking(move || password::changed_verifier(&wanted, &stored)).await;
    let verb = if existing.is_empty() { "CREATE" } else { "ALTER" };
    let mut statement = format!("{verb} ROLE {} {attributes}", identifier(&role.username));
    if let Some(verifier) = verifier.map_err(|error| TaskError::Refused(error.to_string()))? {
        tracing::info!("setting the password of the role {}", role.username.escape_debug());
        statement.push_str(&format!(" PASSWORD {}", literal(&verifier)));
    }
    Ok(session.execute(&statement).await?)
}

/// A database that exists keeps its owner.
async fn create_database(session: &Connection, application: &Application) -> Result<(), SqlError> {
    let query = format!("SELECT 1 FROM pg_database WHERE datname = {}", literal(&application.database));
    if !session.rows(&query).await?.is_empty() {
        return Ok(());
    }
    let owner = identifier(&application.owner.username);
    session.execute(&format!("CREATE DATABASE {} OWNER {owner}", identifier(&application.database))).await
}
