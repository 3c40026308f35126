//! Passes the step machine's job calls to the driver.

use crate::caught::caught;
use crate::launch_client::LauncherClient;
use anyhow::{Context, Error};
use driver_core::{Driver, JobContext, JobDriver};
use std::net::IpAddr;
use std::sync::Arc;
use steps::event::Event;
use steps::job::{JobCall, JobReply};
use tokio::sync::mpsc;

/// Carries out one call and sends its reply, if it has one.
pub(super) async fn call(
    call: JobCall,
    driver: Arc<dyn Driver>,
    address: IpAddr,
    launcher: LauncherClient,
    events: mpsc::Sender<Event>,
) {
    let answered = async {
        let jobs = driver.jobs().with_context(|| format!("the {} driver runs no jobs", driver.name()))?;
        answer(jobs, &call, JobContext { address, tools: &launcher }).await
    };
    let result = caught(answered).await.unwrap_or_else(|panicked| Err(panicked.into()));
    let reply = match (&call, result.map_err(|error| format!("{error:#}"))) {
        (_, Ok(reply)) => reply,
        (JobCall::Cancel(job), Err(error)) => {
            tracing::warn!(job = %job.id, %error, "could not stop the running {}", job.kind);
            None
        }
        (JobCall::Plan(job) | JobCall::Run(job, _), Err(error)) => {
            tracing::warn!(job = %job.id, %error, "{} did not finish and will be retried", job.kind);
            Some(JobReply::Failed(error))
        }
    };
    if let Some(reply) = reply {
        // The send fails only if the agent is shutting down.
        let _ = events.send(Event::Job(reply)).await;
    }
}

async fn answer(jobs: &dyn JobDriver, call: &JobCall, context: JobContext<'_>) -> anyhow::Result<Option<JobReply>> {
    match call {
        JobCall::Plan(job) => {
            let pieces = jobs.plan(job, context).await.map_err(Error::msg)?;
            tracing::info!(job = %job.id, pieces = pieces.len(), "{} planned", job.kind);
            Ok(Some(JobReply::Planned(pieces)))
        }
        JobCall::Run(job, piece) => {
            if jobs.is_busy(job, context).await.map_err(Error::msg)? {
                tracing::debug!(job = %job.id, "waiting for an earlier {} that is still running", job.kind);
                return Ok(Some(JobReply::Busy));
            }
            tracing::info!(job = %job.id, piece = %piece.description, "{} piece started", job.kind);
            jobs.run(job, piece, context).await.map_err(Error::msg)?;
            tracing::info!(job = %job.id, piece = %piece.description, "{} piece finished", job.kind);
            Ok(Some(JobReply::Finished))
        }
        JobCall::Cancel(job) => {
            tracing::info!(job = %job.id, "stopping the running piece of {}", job.kind);
            jobs.cancel(job, context).await.map_err(Error::msg)?;
            Ok(None)
        }
    }
}
