//! Imports databases from another server: the tables are copied from a snapshot, and logical replication follows from there.
//!
//! A copy has the connection limit 0 until it opens. That keeps out all but superusers, on every member.

mod archive;
mod catalog;
mod check;
mod compare;
mod consumers;
mod copy;
mod create;
mod differences;
mod feed;
mod fence;
mod finish;
mod ledger;
pub(crate) mod marks;
mod privileges;
mod publication;
mod rehearsal;
mod repair;
mod roles;
mod rows;
mod schema;
mod settings;
mod sides;
mod tools;
mod views;
mod watch;

use crate::container::TaskError;
use crate::launch::Launch;
use crate::sql::{Connection, SqlError, identifier};
use crate::{Postgresql, access};
use driver_core::RenderError;
use driver_core::accounts::AccountCall;
use driver_core::import::agent::ImportDriver;
use driver_core::import::container::{Call, Importer};
use driver_core::import::{Failure, Outcome, Step, Survey};
use feed::Feed;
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

fn is_passing(error: &SqlError) -> bool {
    error.code().is_none_or(|code| PASSING.iter().any(|class| code.starts_with(class)))
}

impl From<SqlError> for Failure {
    fn from(error: SqlError) -> Self {
        if is_passing(&error) { Self::Transient(error.to_string()) } else { Self::Refused(error.to_string()) }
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
    /// The digest of the source's schema, from before the copy or the last repair.
    schema: String,
    /// That of the copy's, from after the last repair.
    copy_schema: String,
    /// What that repair could not correct.
    differences: Vec<String>,
    /// The settings of the source's server that the copy gets.
    settings: settings::Values,
    /// The OIDs of the tables in which the source records the import's own cleanup.
    audit_tables: Vec<String>,
    /// Names the consumers of the source's slots that were still reading under the fence.
    unconfirmed: Vec<String>,
    /// The source's privileges on the database, from before the fence.
    grants: Vec<fence::Grant>,
    connection_limit: i32,
    /// The source's count of changed rows, under the fence.
    writes: u64,
}

async fn copy_all(launch: &Launch, call: &Call, saved: &mut BTreeMap<String, Saved>) -> Outcome {
    for database in Database::all(launch, call) {
        copy::run(&database, database.saved(saved)).await?;
    }
    Ok(())
}

async fn repair_all(launch: &Launch, call: &Call, saved: &mut BTreeMap<String, Saved>) -> Outcome {
    for database in Database::all(launch, call) {
        let feed = Feed::open(&database).await?;
        let saved = database.saved(saved);
        if !feed.is_current(saved).await? {
            sides::await_majority(launch).await?;
            repair::run(&feed, saved).await?;
        }
        feed.await_marker(&saved.schema, None).await?;
    }
    Ok(())
}

async fn compare_all(launch: &Launch, call: &Call, saved: &BTreeMap<String, Saved>) -> Outcome {
    let incarnation = launch.incarnation(call).await?;
    let mut done = 0;
    for (database, saved) in Database::with_saved(launch, call, saved) {
        if call.import.step == Step::Compare {
            compare::live(&database, &incarnation, &mut done).await?;
            call.list_differences(differences::list(&database, saved).await?);
        } else {
            compare::fenced(&database, &mut done).await?;
        }
    }
    Ok(())
}

async fn update_all(launch: &Launch, call: &Call, saved: &mut BTreeMap<String, Saved>) -> Outcome {
    for database in Database::all(launch, call) {
        let saved = database.saved(saved);
        call.list_differences(differences::list(&database, saved).await?);
        saved.audit_tables = publication::audit_tables(&database).await?;
        finish::copy_sequences(&database.source().await?, &database.target().await?).await?;
    }
    Ok(())
}

/// Ends the sessions that earlier calls have left on the source.
async fn take_over(launch: &Launch, call: &Call) -> Outcome {
    for database in Database::all(launch, call).take(1) {
        database.source_for_changes().await?;
    }
    Ok(())
}

/// Runs a statement that the applications can do without, after the decision to open.
async fn tidy(call: &Call, target: &Connection, statement: &str) -> Outcome {
    match target.execute(&format!("SET LOCAL lock_timeout = '1s'; {statement}")).await {
        Err(error) if error.code().is_some() => {
            let database = target.row("SELECT current_database()").await?;
            call.leave_out(format!(
                "`{statement}` has failed ({error}): run it in {:?} as a superuser",
                database.text(0)
            ));
            Ok(())
        }
        result => Ok(result?),
    }
}

impl Importer for Launch {
    type Saved = BTreeMap<String, Saved>;

    const RENAMES: bool = true;

    async fn check(&self, call: &Call) -> Outcome<Survey> {
        Box::pin(check::run(self, call)).await
    }

    async fn copy(&self, call: &Call, saved: &mut Self::Saved) -> Outcome {
        take_over(self, call).await?;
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
        if call.import.step == Step::Compare {
            take_over(self, call).await?;
            watch::giving_way(self, call, Box::pin(repair_all(self, call, saved))).await?;
            return Ok(lag);
        }
        for database in Database::all(self, call) {
            let feed = Feed::open(&database).await?;
            let saved = database.saved(saved);
            if call.import.step == Step::Finish {
                let counting = finish::count_writes(&database, &feed.source, saved);
                let (writes, ()) = tokio::try_join!(counting, feed.require_current(saved))?;
                saved.writes = writes;
            } else {
                feed.require_current(saved).await?;
            }
            lag = lag.max(feed.await_marker(&saved.schema, None).await?);
        }
        Ok(lag)
    }

    async fn compare(&self, call: &Call, saved: &Self::Saved) -> Outcome {
        watch::giving_way(self, call, Box::pin(compare_all(self, call, saved))).await
    }

    async fn prepare(&self, call: &Call, saved: &mut Self::Saved) -> Outcome<Vec<String>> {
        if call.import.survey.online {
            watch::giving_way(self, call, Box::pin(update_all(self, call, saved))).await?;
        }
        let mut unfence = Vec::new();
        for database in Database::all(self, call) {
            database.saved(saved).settings = settings::read(&database, &database.source().await?).await?.pinned;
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
            let copy = sides::target(self, database.target_name).await?;
            feed::unsubscribe(&copy, &database.feed).await?;
            tidy(call, &copy, &format!("DROP SCHEMA IF EXISTS {} CASCADE", database.feed)).await?;
            for finding in &saved.unconfirmed {
                call.leave_out(finding.clone());
            }
            let name = identifier(database.target_name);
            statements.push(format!("ALTER DATABASE {name} CONNECTION LIMIT {}", saved.connection_limit));
        }
        let target = sides::target(self, access::DATABASE).await?;
        statements.extend(roles::unmark(&target).await?);
        target.execute(&statements.join("; ")).await?;
        for statement in marks::removals(&target).await? {
            tidy(call, &target, &statement).await?;
        }
        sides::await_majority(self).await
    }

    async fn is_written(&self, call: &Call, saved: &Self::Saved) -> Outcome<bool> {
        for (database, saved) in Database::with_saved(self, call, saved) {
            if catalog::writes(&database.source().await?, &saved.audit_tables).await? > saved.writes {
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
                Some(0) => feed::unsubscribe(&database.target().await?, &database.feed).await?,
                Some(-2) => {}
                Some(_) | None => continue,
            }
            target.execute(&format!("DROP DATABASE {} WITH (FORCE)", identifier(database.target_name))).await?;
        }
        rehearsal::drop_scratch(self).await?;
        if call.import.cancelling {
            roles::drop_marked(&target).await?;
        }
        Ok(())
    }

    async fn drop_scratch(&self, _call: &Call) -> Outcome {
        rehearsal::drop_scratch(self).await?;
        roles::drop_marked(&sides::target(self, access::DATABASE).await?).await
    }

    async fn release(&self, call: &Call) -> Outcome {
        if call.import.survey.online {
            for database in Database::all(self, call) {
                publication::remove(&database).await?;
            }
        }
        Ok(())
    }
}
