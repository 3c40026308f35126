//! Sessions on the source and on the copy.

use super::Saved;
use crate::access::DATABASE;
use crate::launch::Launch;
use crate::sql::{Connection, UNLIMITED, literal};
use driver_core::import::container::Call;
use driver_core::import::{Failure, Outcome};
use std::collections::BTreeMap;

/// Begins the names of the sessions, slots, publications and schemas of all imports.
pub(super) const PREFIX: &str = "pilotmesh_import_";
/// Makes both sides print a value alike, and fail rather than hide rows.
pub(super) const OUTPUT: &str = "SET TimeZone = 'UTC'; SET IntervalStyle = postgres; SET extra_float_digits = 3; SET bytea_output = hex; \
    SET lc_monetary = 'C'; SET row_security = off; SET array_nulls = on; SET xmloption = content";
/// A pod that vanishes must not keep a snapshot open, and a waiting lock must not hold up the applications.
pub(super) const CONSIDERATE: &str = "SET tcp_keepalives_idle = 30; SET tcp_keepalives_interval = 10; SET lock_timeout = '2s'; \
    SET max_parallel_workers_per_gather = 0; \
    SELECT set_config(name, '0', false) FROM pg_settings WHERE name = 'transaction_timeout'";
/// What the session creates belongs to the role that `initdb` has made.
pub(super) const AS_ADMINISTRATOR: &str = "SELECT set_config('role', pg_get_userbyid(10), false)";
/// A later commit of the same call waits for the standbys.
pub(super) const LOADING: &str = "SET synchronous_commit = off; SET session_replication_role = replica; \
    SET check_function_bodies = off; SET search_path = ''; SET default_tablespace = ''";
pub(super) const IDENTITY: &str = "SELECT system_identifier FROM pg_control_system()";

/// One imported database.
pub(super) struct Database<'a> {
    pub(super) launch: &'a Launch,
    pub(super) call: &'a Call,
    pub(super) name: &'a str,
    pub(super) target_name: &'a str,
    /// The name of its slot, publication and subscription, and of the schema with its marker.
    pub(super) feed: String,
}

fn application_name(call: &Call) -> String {
    let id: String = call.import.cluster.chars().filter(char::is_ascii_alphanumeric).take(12).collect();
    format!("{PREFIX}{}", id.to_lowercase())
}

pub(super) async fn target(launch: &Launch, database: &str) -> Outcome<Connection> {
    let mut session = launch.access.supervisor_in(database).await?;
    session.set_deadline(UNLIMITED);
    session.execute(&format!("{OUTPUT}; {AS_ADMINISTRATOR}; SET session_replication_role = replica")).await?;
    Ok(session)
}

/// A session for many small commits.
pub(super) async fn loader(launch: &Launch, database: &str) -> Outcome<Connection> {
    let session = target(launch, database).await?;
    session.execute(LOADING).await?;
    Ok(session)
}

/// Proves that this member is the primary, and that a majority has all its commits.
pub(super) async fn await_majority(launch: &Launch) -> Outcome {
    target(launch, DATABASE).await?.committed_row("SELECT pg_logical_emit_message(true, 'pilotmesh', '')").await?;
    Ok(())
}

pub(super) async fn major(session: &Connection) -> Outcome<u32> {
    Ok(session.row("SHOW server_version_num").await?.number::<u32>(0).unwrap_or_default() / 10_000)
}

/// A connection string.
pub(super) fn keywords(pairs: &[(&str, &str)]) -> String {
    let quote = |value: &str| value.replace('\\', "\\\\").replace('\'', "\\'");
    pairs.iter().map(|(key, value)| format!("{key}='{}' ", quote(value))).collect()
}

impl<'a> Database<'a> {
    pub(super) fn all(launch: &'a Launch, call: &'a Call) -> impl Iterator<Item = Self> {
        let wanted = &call.import.source;
        wanted.databases.iter().enumerate().map(move |(number, name)| {
            let feed = format!("{}_{number}", application_name(call));
            Self { launch, call, name, target_name: wanted.target_name(name), feed }
        })
    }

    pub(super) fn with_saved(
        launch: &'a Launch,
        call: &'a Call,
        saved: &'a BTreeMap<String, Saved>,
    ) -> impl Iterator<Item = (Self, &'a Saved)> {
        Self::all(launch, call).filter_map(|database| saved.get(database.name).map(|own| (database, own)))
    }

    pub(super) fn saved<'s>(&self, all: &'s mut BTreeMap<String, Saved>) -> &'s mut Saved {
        all.entry(self.name.to_owned()).or_default()
    }

    /// A finding, with the database's name.
    pub(super) fn about(&self, finding: &str) -> String {
        format!("{}: {finding}", self.name)
    }

    /// Whether it is the one that stands for the whole server.
    pub(super) fn is_first(&self) -> bool {
        self.call.import.source.databases.first().is_some_and(|first| first == self.name)
    }

    /// `None` if this cluster has no such database.
    pub(super) async fn connection_limit(&self) -> Outcome<Option<i32>> {
        let query = format!("SELECT datconnlimit FROM pg_database WHERE datname = {}", literal(self.target_name));
        Ok(self.launch.access.supervisor().await?.rows(&query).await?.first().and_then(|row| row.number(0)))
    }

    /// A session on the copy, which must still be closed to applications.
    pub(super) async fn target(&self) -> Outcome<Connection> {
        if self.connection_limit().await? != Some(0) {
            return Err(Failure::Diverged(format!("the copy {:?} was dropped or opened by hand", self.target_name)));
        }
        target(self.launch, self.target_name).await
    }

    pub(super) async fn source(&self) -> Outcome<Connection> {
        let session = Connection::to_source(&self.call.source, self.name, &application_name(self.call)).await?;
        session.execute(&format!("{OUTPUT}; {CONSIDERATE}")).await?;
        self.call.require_identity(session.row(IDENTITY).await?.text(0))?;
        Ok(session)
    }

    /// A session that a later primary will end, because it was opened before that one was elected.
    pub(super) async fn source_as_primary(&self) -> Outcome<Connection> {
        let session = self.source().await?;
        await_majority(self.launch).await?;
        Ok(session)
    }

    /// Fences earlier calls: one of a former primary either has its session ended here, or finds no majority.
    pub(super) async fn source_for_changes(&self) -> Outcome<Connection> {
        let session = self.source_as_primary().await?;
        let end_earlier = "SELECT pg_terminate_backend(a.pid, 5000) FROM pg_stat_activity a, pg_stat_activity me \
            WHERE me.pid = pg_backend_pid() AND a.application_name = me.application_name AND a.usesysid = me.usesysid \
            AND a.backend_start < me.backend_start";
        session.execute(end_earlier).await?;
        Ok(session)
    }

    /// For the tools.
    pub(super) fn tool_conninfo(&self) -> Outcome<String> {
        Ok(self.conninfo()? + &keywords(&[("application_name", &application_name(self.call))]))
    }

    /// The password is in a file, so that a restored backup of this cluster cannot consume the slot.
    pub(super) fn conninfo(&self) -> Outcome<String> {
        let source = &self.call.source;
        let password = source.password.replace('\\', "\\\\").replace(':', "\\:");
        let mut text = keywords(&[
            ("host", &source.host),
            ("port", &source.port.to_string()),
            ("user", &source.username),
            ("dbname", self.name),
            ("sslmode", source.ssl_mode.word()),
            ("passfile", &self.call.private_file("passfile", &format!("*:*:*:*:{password}\n"))?),
            ("connect_timeout", "10"),
            ("keepalives_idle", "30"),
            ("keepalives_interval", "10"),
        ]);
        if source.ssl_mode.verifies() {
            text += &keywords(&[("sslrootcert", &self.call.private_file("ca.crt", &source.ca)?)]);
        }
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn awkward_database_name_adds_no_keyword_to_the_connection_string() {
        assert_eq!(keywords(&[("dbname", r"a\' user='b"), ("user", "")]), r"dbname='a\\\' user=\'b' user='' ");
    }
}
