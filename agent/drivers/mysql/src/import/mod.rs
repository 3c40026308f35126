//! Imports databases from another server: the rows of a snapshot are inserted, and a replication channel follows from there.
//!
//! A copy is `READ ONLY` until it opens, which only replication passes.
//!
//! DDL replicates too. A table that cannot follow is set aside: the channel ignores it until it is copied from a later snapshot.

mod accounts;
mod channel;
mod check;
mod compare;
mod copy;
mod definitions;
mod fence;
mod follow;
mod grants;
mod group;
mod labels;
mod ledger;
mod load;
mod log;
pub(crate) mod marks;
mod programs;
mod rehearsal;
mod repair;
mod schema;
mod settings;
mod sides;
mod snapshot;
mod text;
mod watch;

use crate::Mysql;
use crate::container::TaskError;
use crate::container::restore::PASSING;
use crate::container::restore::programs::Definition;
use crate::launch::Launch;
use crate::live::local_account;
use crate::sql::SqlError;
use driver_core::RenderError;
use driver_core::accounts::AccountCall;
use driver_core::import::agent::ImportDriver;
use driver_core::import::container::{Call, Importer};
use driver_core::import::{Failure, Outcome, Step, Survey};
use ledger::Ledger;
use protocol::launcher::Program;
use serde::{Deserialize, Serialize};
use sides::Sides;
use snapshot::Position;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

const INCARNATION: &str = "SELECT CONCAT(@@server_uuid, '/', UNIX_TIMESTAMP() - VARIABLE_VALUE) \
    FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Uptime'";

impl ImportDriver for Mysql {
    fn shared_directory(&self) -> &Path {
        &self.settings.config
    }

    fn import_program(&self, address: IpAddr) -> Result<Program, RenderError> {
        self.command(&["import"], &self.launch(address)?)
    }

    fn open_databases(&self, _address: IpAddr) -> AccountCall<'_, BTreeSet<String>> {
        Box::pin(async move {
            let mut session = local_account::connect(&self.access.config).await?;
            let found = marks::databases(&mut session).await?;
            session.close().await;
            Ok(found.open)
        })
    }
}

impl From<SqlError> for Failure {
    fn from(error: SqlError) -> Self {
        if matches!(error, SqlError::Unexpected(_)) || error.code().is_some_and(|code| !PASSING.contains(&code)) {
            Self::Refused(error.to_string())
        } else {
            Self::Transient(error.to_string())
        }
    }
}

impl From<TaskError> for Failure {
    fn from(error: TaskError) -> Self {
        match error {
            TaskError::Sql(error) => error.into(),
            TaskError::Io { .. } => Self::Transient(error.to_string()),
            TaskError::Refused(why) => Self::Refused(why),
            TaskError::Backup(failure) => Self::Refused(failure.message),
        }
    }
}

/// What is kept between calls.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Saved {
    /// Tells this copy from others. Releases before 0.4.0 stored a digest of the schema here.
    #[serde(rename = "schema")]
    copy: String,
    /// See [`Ledger::applied`], which is not written at every call.
    applied: Position,
    /// They are enabled at the opening, so that none runs on both sides.
    events: Vec<Definition>,
    /// When a table of the source was last written, in its Unix seconds.
    last_write: u64,
}

impl Importer for Launch {
    type Saved = Saved;

    async fn check(&self, call: &Call) -> Outcome<Survey> {
        check::run(&mut Sides::connect(self, call).await?).await
    }

    async fn drop_scratch(&self, _call: &Call) -> Outcome {
        rehearsal::clean_up(&mut sides::target(self).await?).await
    }

    async fn copy(&self, call: &Call, saved: &mut Saved) -> Outcome {
        *saved = Saved { copy: hex::encode(rand::random::<[u8; 8]>()), ..Saved::default() };
        let sides = &mut Sides::connect(self, call).await?;
        let ledger = &mut Ledger::read(&mut sides.target, saved).await?;
        load::all(sides, ledger).await?;
        saved.applied = ledger.applied.clone();
        // An online import creates the other objects in its next step, where a failure does not cost the rows.
        if !call.import.survey.online {
            programs::create_missing(sides, ledger).await?;
            repair::list_differences(sides, Vec::new()).await?;
        }
        copy::require_held(call, &mut sides.target).await
    }

    async fn incarnation(&self, call: &Call) -> Outcome<String> {
        let source = sides::source(call).await?.value(INCARNATION).await?.unwrap_or_default();
        let target = sides::target(self).await?.value(INCARNATION).await?.unwrap_or_default();
        Ok(format!("{source} {target}"))
    }

    async fn catch_up(&self, call: &Call, saved: &mut Saved) -> Outcome<Duration> {
        let sides = &mut Sides::connect(self, call).await?;
        let ledger = &mut Ledger::read(&mut sides.target, saved).await?;
        follow::require_possible(sides).await?;
        let lag = follow::catch_up(sides, ledger).await?;
        if call.import.step == Step::Ready {
            repair::require_none(sides, ledger).await?;
        }
        saved.applied = ledger.applied.clone();
        Ok(lag)
    }

    async fn compare(&self, call: &Call, saved: &Saved) -> Outcome {
        let sides = &mut Sides::connect(self, call).await?;
        let ledger = &mut Ledger::read(&mut sides.target, saved).await?;
        if call.import.step != Step::Compare {
            return compare::fenced(sides, ledger).await;
        }
        let incarnation = self.incarnation(call).await?;
        if ledger.incarnation != incarnation {
            ledger.incarnation = incarnation;
            ledger.equal.clear();
        }
        repair::run(sides, ledger).await?;
        compare::serving(sides, ledger).await?;
        repair::require_none(sides, ledger).await
    }

    async fn prepare(&self, call: &Call, saved: &mut Saved) -> Outcome<Vec<String>> {
        let sides = &mut Sides::connect(self, call).await?;
        let unfence = fence::prepare(call, &mut sides.source).await?;
        if call.import.survey.online {
            let ledger = &mut Ledger::read(&mut sides.target, saved).await?;
            follow::require_possible(sides).await?;
            // This leaves the fence only the counters that move from now on.
            let counters = copy::counters(call, &mut sides.source).await?;
            repair::require_none(sides, ledger).await?;
            copy::raise_counters(call, &mut sides.target, counters).await?;
        }
        Ok(unfence)
    }

    async fn fence(&self, call: &Call, _saved: &Saved) -> Outcome {
        // Without statements to undo it, the user has made the source read-only.
        if call.import.unfence.is_empty() {
            return Ok(());
        }
        fence::close(&mut sides::source_for_changes(self, call).await?).await
    }

    async fn require_fence(&self, call: &Call) -> Outcome {
        fence::require_closed(call, &mut sides::source(call).await?).await
    }

    async fn finish(&self, call: &Call, saved: &mut Saved) -> Outcome {
        let source = &mut sides::source(call).await?;
        let target = &mut sides::target(self).await?;
        saved.last_write = schema::last_write(call, source).await?;
        saved.events = schema::events(call, source).await?;
        copy::require_held(call, target).await?;
        copy::raise_counters(call, target, copy::counters(call, source).await?).await?;
        sides::await_majority(target).await
    }

    async fn open(&self, call: &Call, saved: &Saved) -> Outcome {
        let target = &mut sides::target(self).await?;
        channel::remove(target).await?;
        copy::open(call, target).await?;
        programs::start_events(call, target, &saved.events).await?;
        Ledger::remove(target).await
    }

    async fn is_written(&self, call: &Call, saved: &Saved) -> Outcome<bool> {
        Ok(schema::last_write(call, &mut sides::source(call).await?).await? > saved.last_write)
    }

    async fn unfence(&self, call: &Call) -> Outcome {
        let mut source = sides::source_for_changes(self, call).await?;
        for statement in &call.import.unfence {
            source.execute(statement).await?;
        }
        Ok(())
    }

    async fn discard(&self, call: &Call) -> Outcome {
        let target = &mut sides::target(self).await?;
        channel::remove(target).await?;
        copy::drop_marked(call, target).await?;
        rehearsal::clean_up(target).await?;
        Ledger::remove(target).await
    }

    /// The source has nothing but the channel's session, which is still there if a fenced site has kept its copy.
    async fn release(&self, _call: &Call) -> Outcome {
        channel::remove(&mut sides::target(self).await?).await
    }
}
