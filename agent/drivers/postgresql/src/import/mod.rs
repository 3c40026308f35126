//! Imports databases from another server: `pg_dump` copies a snapshot, and logical replication follows from there.
//!
//! A copy has the connection limit 0 until it opens. That keeps out all but superusers, on every member.

mod catalog;
mod check;
mod compare;
mod dump;
mod feed;
mod fence;
mod finish;
pub(crate) mod marks;
mod roles;
mod sides;
mod watch;

use crate::container::TaskError;
use crate::launch::Launch;
use crate::sql::{SqlError, identifier};
use crate::{Postgresql, access};
use driver_core::RenderError;
use driver_core::internal::accounts::AccountCall;
use driver_core::internal::import::agent::ImportDriver;
use driver_core::internal::import::container::{Call, Importer};
use driver_core::internal::import::{Failure, Outcome, Survey};
use protocol::launcher::Program;
use serde::{Deserialize, Serialize};
use sides::Database;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

/// The classes of errors that pass: connections, read-only standbys, rollbacks, resources, locks and shutdowns.
const PASSING: [&str; 6] = ["08", "25", "40", "53", "55", "57"];
const INCARNATION: &str = "SELECT extract(epoch FROM pg_postmaster_start_time()) || '/' || \
    left(pg_walfile_name(pg_current_wal_lsn()), 8)";

impl ImportDriver for Postgresql {
    fn shared_directory(&self) -> &Path {
        &self.settings.config
    }

    fn import_program(&self, address: IpAddr) -> Result<Program, RenderError> {
        self.command(&["import"], &self.launch(address))
    }

    fn open_databases(&self, _address: IpAddr) -> AccountCall<'_, BTreeSet<String>> {
        Box::pin(async move {
            // A new copy has its limit before it has its mark.
            let query = "SELECT datname FROM pg_database WHERE datconnlimit NOT IN (0, -2)";
            let rows = self.access.supervisor().await?.rows(query).await?;
            Ok(rows.iter().map(|row| row.text(0).to_owned()).collect())
        })
    }
}

impl From<SqlError> for Failure {
    fn from(error: SqlError) -> Self {
        match error.code() {
            Some(code) if !PASSING.iter().any(|class| code.starts_with(class)) => Self::Refused(error.to_string()),
            Some(_) | None => Self::Transient(error.to_string()),
        }
    }
}

impl From<TaskError> for Failure {
    fn from(error: TaskError) -> Self {
        Self::Transient(error.to_string())
    }
}

/// What is kept about one database.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Saved {
    /// The digest of the source's schema, from before the copy.
    schema: String,
    /// The source's privileges on the database, from before the fence.
    grants: Vec<fence::Grant>,
    connection_limit: i32,
    /// The source's count of changed rows, under the fence.
    writes: u64,
}

async fn copy_all(launch: &Launch, call: &Call, saved: &mut BTreeMap<String, Saved>) -> Outcome {
    for database in Database::all(launch, call) {
        let source = database.source_for_changes().await?;
        // It is read first, so that no later change goes unnoticed.
        database.saved(saved).schema = catalog::digest(&source).await?;
        roles::create(&source, &sides::target(launch, access::DATABASE).await?).await?;
        dump::create_database(&database, &source).await?;
        if call.import.survey.online {
            feed::publish(&database, &source).await?;
        }
        dump::load(&database, &source).await?;
        if call.import.survey.online {
            feed::subscribe(&database).await?;
        }
    }
    Ok(())
}

async fn compare_all(launch: &Launch, call: &Call) -> Outcome {
    let mut done = 0;
    for database in Database::all(launch, call) {
        compare::run(&database, &mut done).await?;
    }
    Ok(())
}

impl Importer for Launch {
    type Saved = BTreeMap<String, Saved>;

    const RENAMES: bool = true;

    async fn check(&self, call: &Call) -> Outcome<Survey> {
        check::run(self, call).await
    }

    async fn copy(&self, call: &Call, saved: &mut Self::Saved) -> Outcome {
        watch::giving_way(self, call, Box::pin(copy_all(self, call, saved))).await?;
        sides::await_majority(self).await
    }

    async fn incarnation(&self, call: &Call) -> Outcome<String> {
        let mut text = self.access.supervisor().await?.row(INCARNATION).await?.text(0).to_owned();
        for database in Database::all(self, call).take(1) {
            text = format!("{text} {}", database.source().await?.row(INCARNATION).await?.text(0));
        }
        Ok(text)
    }

    async fn catch_up(&self, call: &Call, saved: &mut Self::Saved) -> Outcome<Duration> {
        let mut lag = Duration::ZERO;
        for database in Database::all(self, call) {
            lag = lag.max(feed::catch_up(&database, &database.saved(saved).schema).await?);
        }
        Ok(lag)
    }

    async fn compare(&self, call: &Call, _saved: &Self::Saved) -> Outcome {
        watch::giving_way(self, call, Box::pin(compare_all(self, call))).await
    }

    async fn prepare(&self, call: &Call, saved: &mut Self::Saved) -> Outcome<Vec<String>> {
        let mut unfence = Vec::new();
        for database in Database::all(self, call) {
            if call.import.survey.online {
                finish::refresh_views(&database.target().await?).await?;
            }
            unfence.extend(fence::prepare(&database, database.saved(saved)).await?);
        }
        Ok(unfence)
    }

    async fn fence(&self, call: &Call, saved: &Self::Saved) -> Outcome {
        for (database, saved) in Database::with_saved(self, call, saved) {
            fence::close(&database, &saved.grants).await?;
        }
        Ok(())
    }

    async fn require_fence(&self, call: &Call) -> Outcome {
        for database in Database::all(self, call) {
            fence::require_closed(&database).await?;
        }
        Ok(())
    }

    async fn finish(&self, call: &Call, saved: &mut Self::Saved) -> Outcome {
        for database in Database::all(self, call) {
            finish::run(&database, database.saved(saved)).await?;
        }
        sides::await_majority(self).await
    }

    async fn open(&self, call: &Call, saved: &Self::Saved) -> Outcome {
        let mut statements = Vec::new();
        for (database, saved) in Database::with_saved(self, call, saved) {
            feed::detach(&database).await?;
            let name = identifier(database.target_name);
            statements.push(format!("ALTER DATABASE {name} CONNECTION LIMIT {}", saved.connection_limit));
        }
        let target = sides::target(self, access::DATABASE).await?;
        statements.extend(roles::unmark(&target).await?);
        target.execute(&statements.join("; ")).await?;
        marks::remove_unused(&target).await?;
        sides::await_majority(self).await
    }

    async fn is_written(&self, call: &Call, saved: &Self::Saved) -> Outcome<bool> {
        for (database, saved) in Database::with_saved(self, call, saved) {
            if catalog::writes(&database.source().await?).await? > saved.writes {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn unfence(&self, call: &Call) -> Outcome {
        for database in Database::all(self, call).take(1) {
            database.source_for_changes().await?.execute(&call.import.unfence.join("; ")).await?;
        }
        Ok(())
    }

    async fn discard(&self, call: &Call) -> Outcome {
        let target = sides::target(self, access::DATABASE).await?;
        for database in Database::all(self, call) {
            // An interrupted DROP DATABASE leaves the limit -2.
            match database.connection_limit().await? {
                Some(0) => feed::detach(&database).await?,
                Some(-2) => {}
                Some(_) | None => continue,
            }
            target.execute(&format!("DROP DATABASE {} WITH (FORCE)", identifier(database.target_name))).await?;
        }
        marks::remove_unused(&target).await?;
        if call.import.cancelling {
            roles::drop_marked(&target).await?;
        }
        Ok(())
    }

    async fn release(&self, call: &Call) -> Outcome {
        if call.import.survey.online {
            for database in Database::all(self, call) {
                feed::unpublish(&database).await?;
            }
        }
        Ok(())
    }
}
