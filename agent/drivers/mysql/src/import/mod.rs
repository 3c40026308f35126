//! Imports databases from another server: the rows of a snapshot are inserted, and a replication channel follows from there.
//!
//! A copy is `READ ONLY` until it opens, which only replication passes.

mod channel;
mod check;
mod copy;
mod fence;
mod labels;
pub(crate) mod marks;
mod schema;
mod sides;
mod snapshot;
mod watch;

use crate::Mysql;
use crate::container::TaskError;
use crate::container::restore::PASSING;
use crate::container::restore::programs::Definition;
use crate::launch::Launch;
use crate::live::local_account;
use crate::sql::SqlError;
use driver_core::RenderError;
use driver_core::internal::accounts::AccountCall;
use driver_core::internal::import::agent::ImportDriver;
use driver_core::internal::import::container::{Call, Importer};
use driver_core::internal::import::{Failure, Outcome, Step, Survey};
use protocol::launcher::Program;
use serde::{Deserialize, Serialize};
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
        }
    }
}

/// What is kept between calls.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Saved {
    /// The digest of the source's schema, from before the copy.
    schema: String,
    /// The group has all before it. Another primary starts there, and skips by their GTIDs what it has.
    applied: Position,
    /// They are created at the opening, so that none runs on both sides.
    events: Vec<Definition>,
    /// When a table of the source was last written, in its Unix seconds.
    last_write: u64,
}

impl Importer for Launch {
    type Saved = Saved;

    async fn check(&self, call: &Call) -> Outcome<Survey> {
        check::run(call, &mut sides::source(call).await?, &mut sides::target(self).await?).await
    }

    async fn copy(&self, call: &Call, saved: &mut Saved) -> Outcome {
        let source = &mut sides::source(call).await?;
        saved.schema = schema::digest(call, source).await?;
        let target = &mut sides::target(self).await?;
        if call.import.survey.online {
            saved.applied = snapshot::begin(call, source).await?;
        }
        let copied = watch::giving_way(call, source.id(), Box::pin(copy::load(call, source, target))).await;
        // DDL is the likelier cause of a failure.
        schema::require_unchanged(call, &mut sides::source(call).await?, &saved.schema).await?;
        copied
    }

    async fn incarnation(&self, call: &Call) -> Outcome<String> {
        let source = sides::source(call).await?.value(INCARNATION).await?.unwrap_or_default();
        let target = sides::target(self).await?.value(INCARNATION).await?.unwrap_or_default();
        Ok(format!("{source} {target}"))
    }

    async fn catch_up(&self, call: &Call, saved: &mut Saved) -> Outcome<Duration> {
        let source = &mut sides::source(call).await?;
        let target = &mut sides::target(self).await?;
        schema::require_unchanged(call, source, &saved.schema).await?;
        if let Some(need) = check::log_needs(source).await?.first() {
            return Err(Failure::Diverged(format!("the binary log may lack changes: replication needs {need}")));
        }
        if let Some(blocker) = check::shared_databases(call, source, target).await?.pop() {
            return Err(Failure::Diverged(blocker));
        }
        copy::require_held(call, target).await?;
        channel::keep_running(self, call, target, &saved.applied).await?;
        saved.applied = Position::current(source).await?;
        channel::await_applied(target, &saved.applied).await
    }

    async fn compare(&self, call: &Call, _saved: &Saved) -> Outcome {
        let source = &mut sides::source(call).await?;
        let target = &mut sides::target(self).await?;
        if call.import.step == Step::Compare {
            channel::align(call, &mut sides::target(self).await?, source, target).await?;
        }
        watch::giving_way(call, source.id(), Box::pin(copy::compare(call, source, target))).await
    }

    async fn prepare(&self, call: &Call, _saved: &mut Saved) -> Outcome<Vec<String>> {
        fence::prepare(call, &mut sides::source(call).await?).await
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
        schema::require_unchanged(call, source, &saved.schema).await?;
        saved.last_write = schema::last_write(call, source).await?;
        saved.events = schema::events(call, source).await?;
        copy::require_held(call, target).await?;
        copy::counters(call, source, target).await?;
        sides::await_majority(target).await
    }

    async fn open(&self, call: &Call, saved: &Saved) -> Outcome {
        let target = &mut sides::target(self).await?;
        channel::remove(target).await?;
        copy::open(call, target, &saved.events).await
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
        copy::drop_marked(call, target).await
    }

    /// The source has nothing but the channel's session, which is still there if a fenced site has kept its copy.
    async fn release(&self, _call: &Call) -> Outcome {
        channel::remove(&mut sides::target(self).await?).await
    }
}
