//! The agent's side of the task that applies the batches.

use super::container::{AWAITED, DONE, POLL_EVERY, REQUEST, Request};
use super::{NEXT, StandbyDriver};
use crate::JobContext;
use crate::backup::staging::{PROOF, Staging, lock_file};
use crate::backup::{Result, io_failure};
use crate::task_failure::{last_error, refusal};
use futures_util::future::LocalBoxFuture;
use protocol::backup::Failure;
use protocol::launcher::ToolOutcome;
use serde_json::Value;
use std::fs::File;
use std::time::Duration;

/// The launcher needs a limit. The task is started again after it.
const TASK_LASTS: Duration = Duration::from_hours(365 * 24);

/// The task ends when this is dropped, unless it is finishing the copy.
#[derive(Default)]
pub(super) struct Applier<'a>(Option<Running<'a>>);

struct Running<'a> {
    /// Yields why the task has ended.
    end: LocalBoxFuture<'a, Failure>,
    _awaited: File,
}

impl<'a> Applier<'a> {
    /// Has the task apply or finish the order, and starts it if necessary.
    pub(super) async fn run(
        &mut self,
        driver: &dyn StandbyDriver,
        context: JobContext<'a>,
        staging: &Staging<'_>,
        order: &Value,
        is_final: bool,
    ) -> Result<()> {
        let directory = staging.directory();
        let failed = &io_failure("write to", &directory);
        let running = match &mut self.0 {
            Some(running) => running,
            None => {
                let arguments: &[&str] = if staging.kind() == NEXT { &["standby", "--next"] } else { &["standby"] };
                let program = driver.program(arguments, context.address)?;
                let _turn = staging.take_turn().await.map_err(failed)?;
                let awaited = lock_file(staging.volume, &staging.path(AWAITED)).await.map_err(failed)?;
                let end = async move {
                    let outcome = context.tools.run_task(&program, TASK_LASTS).await;
                    outcome.map_or_else(Failure::transient, |outcome| cause(&outcome))
                };
                self.0.insert(Running { end: Box::pin(end), _awaited: awaited })
            }
        };
        let id = rand::random();
        staging.save(REQUEST, &Request { id, is_final, order }).map_err(failed)?;
        while staging.load(DONE).ok() != Some(id) {
            if let Ok(cause) = tokio::time::timeout(POLL_EVERY, &mut running.end).await {
                self.0 = None;
                // The promotion may have taken the directory already.
                let is_finished =
                    is_final && (staging.has(PROOF).map_err(failed)? || !staging.has(REQUEST).map_err(failed)?);
                return if is_finished { Ok(()) } else { Err(cause) };
            }
        }
        Ok(())
    }
}

fn cause(outcome: &ToolOutcome) -> Failure {
    if let Some(refusal) = refusal(&outcome.stdout) {
        return refusal;
    }
    let last_line = outcome.code.and_then(|_| last_error(outcome));
    Failure::transient(last_line.as_deref().unwrap_or("the task that applies the log was killed"))
}
