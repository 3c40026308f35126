//! Makes the roles of the primary match the Secrets. Replication takes them to the standbys.

mod drift;
mod password;
mod rights;
mod secrets;
pub(crate) mod supervisor_role;
mod takeover;

pub(crate) use password::changed_verifier;
pub(crate) use secrets::{Secrets, SecretsError, check_name};

use super::{TaskError, statements};
use crate::launch::Launch;
use crate::sql::{Connection, SqlError, identifier, literal};
use drift::Drift;
use driver_core::credentials::Credentials;
use secrets::Application;

const PILOT: &str = "LOGIN REPLICATION";

/// What happens to the attributes of a superuser or application role that exists. Its password always follows its Secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Attributes {
    /// The Secrets are new to this data.
    Set,
    /// An administrator may have locked or demoted the role since.
    Keep,
}

/// Keeps the accounts of a running primary.
#[derive(Debug, Default)]
pub(crate) struct Keeper {
    applied: Option<Secrets>,
    /// The name of the pilots' role and its verifier, as they were last written.
    pilot: Option<(String, String)>,
    has_offered_statements: bool,
    superuser: Drift,
    application: Drift,
}

impl Keeper {
    /// Repairs the two roles of the pilots, and applies the Secrets if they have changed.
    pub(crate) async fn pass(&mut self, session: &Connection, launch: &Launch) -> Result<(), TaskError> {
        supervisor_role::repair(session).await?;
        let secrets = read(launch)?;
        let is_applied = self.applied.as_ref() == Some(&secrets);
        if !is_applied {
            self.applied = None;
            self.superuser = Drift::default();
            self.application = Drift::default();
        }
        let name = &secrets.pilot.username;
        let written = self.pilot.as_ref().filter(|(written, _)| written == name).map(|(_, verifier)| verifier);
        if written.is_none() {
            takeover::check(session, &secrets.pilot).await?;
        }
        if !is_applied || stored_verifier(session, name).await?.as_ref() != written {
            let verifier = write_role(session, &secrets.pilot, PILOT, Attributes::Keep).await?;
            self.pilot = Some((name.clone(), verifier));
        }
        rights::complete(session, name).await?;
        if !is_applied {
            write_users(session, &secrets, Attributes::Keep).await?;
            self.applied = Some(secrets.clone());
        }
        if !self.has_offered_statements && !launch.access.fence_marker().exists() {
            self.has_offered_statements = true;
            if let Err(error) = statements::create_function(session).await {
                tracing::warn!(%error, "cannot create the function with which `pilot top` ranks statements");
            }
        }
        if let Some(application) = &secrets.application {
            self.application.check(session, &application.owner, "the application's role").await?;
        }
        if let Some(superuser) = &secrets.superuser {
            self.superuser.check(session, superuser, "the superuser").await?;
        }
        Ok(())
    }
}

/// Applies the Secrets through a superuser's session in the database `postgres`. Nothing is ever dropped.
pub(crate) async fn apply(session: &Connection, launch: &Launch, attributes: Attributes) -> Result<(), TaskError> {
    let secrets = read(launch)?;
    takeover::check(session, &secrets.pilot).await?;
    write_role(session, &secrets.pilot, PILOT, Attributes::Keep).await?;
    rights::complete(session, &secrets.pilot.username).await?;
    write_users(session, &secrets, attributes).await
}

fn read(launch: &Launch) -> Result<Secrets, TaskError> {
    let secrets = Secrets::read(&launch.access, launch.superuser.as_deref(), launch.application.as_deref());
    secrets.map_err(|error| TaskError::Refused(error.to_string()))
}

async fn write_users(session: &Connection, secrets: &Secrets, attributes: Attributes) -> Result<(), TaskError> {
    if let Some(superuser) = &secrets.superuser {
        write_role(session, superuser, "LOGIN SUPERUSER", attributes).await?;
    }
    if let Some(application) = &secrets.application {
        write_role(session, &application.owner, "LOGIN", attributes).await?;
        create_database(session, application).await?;
    }
    Ok(())
}

/// Empty for a role without a password, and `None` if there is no such role.
async fn stored_verifier(session: &Connection, role: &str) -> Result<Option<String>, SqlError> {
    let query = format!("SELECT rolpassword FROM pg_authid WHERE rolname = {}", literal(role));
    let rows = session.poll_rows(&query).await?;
    Ok(rows.first().map(|row| row.text(0).to_owned()))
}

/// Returns the role's verifier.
async fn write_role(
    session: &Connection,
    role: &Credentials,
    options: &str,
    attributes: Attributes,
) -> Result<String, TaskError> {
    let existing = stored_verifier(session, &role.username).await?;
    let stored = existing.clone().unwrap_or_default();
    let wanted = role.password.clone();
    let changed = tokio::task::spawn_blocking(move || password::changed_verifier(&wanted, &stored)).await;
    let changed = changed.map_err(|error| TaskError::Refused(error.to_string()))?;
    let mut clauses = Vec::new();
    if existing.is_none() || attributes == Attributes::Set {
        clauses.push(options.to_owned());
    }
    if let Some(verifier) = &changed {
        tracing::info!("setting the password of the role {}", role.username.escape_debug());
        clauses.push(format!("PASSWORD {}", literal(verifier)));
    }
    if !clauses.is_empty() {
        let verb = if existing.is_none() { "CREATE" } else { "ALTER" };
        session.execute(&format!("{verb} ROLE {} {}", identifier(&role.username), clauses.join(" "))).await?;
    }
    Ok(changed.or(existing).unwrap_or_default())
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
