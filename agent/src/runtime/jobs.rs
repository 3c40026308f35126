//! Passes the step machine's job calls to the driver.

use crate::caught::caught;
use crate::driver::{Driver, JobContext, JobDriver};
use crate::launch_client::LauncherClient;
use crate::runtime::member::ThroughLauncher;
use anyhow::{Context, Error};
use protocol::job::Job;
use protocol::rebuild::job_name;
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
    let tools = ThroughLauncher(launcher);
    let answered = async {
        let jobs = driver.jobs().with_context(|| format!("the {} driver runs no jobs", driver.name()))?;
        answer(jobs, &call, JobContext { address, tools: &tools }).await
    };
    let result = caught(answered).await.unwrap_or_else(|panicked| Err(panicked.into()));
    let reply = match (&call, result.map_err(|error| format!("{error:#}"))) {
        (_, Ok(reply)) => reply,
        (JobCall::Cancel(job), Err(error)) => {
            tracing::warn!(job = %job.id, %error, "could not stop the running {}", name(job));
            None
        }
        (JobCall::Plan(job) | JobCall::Run(job, _), Err(error)) => {
            tracing::warn!(job = %job.id, %error, "{} did not finish and will be retried", name(job));
            Some(JobReply::Failed(error))
        }
    };
    if let Some(reply) = reply {
        // The send fails only if the agent is shutting down.
        let _ = events.send(Event::Job(reply)).await;
    }
}

fn name(job: &Job) -> String {
    job_name(job.kind, &job.id)
}

async fn answer(jobs: &dyn JobDriver, call: &JobCall, context: JobContext<'_>) -> anyhow::Result<Option<JobReply>> {
    match call {
        JobCall::Plan(job) => {
            let pieces = jobs.plan(job, context).await.map_err(Error::msg)?;
            tracing::info!(job = %job.id, pieces = pieces.len(), "{} planned", name(job));
            Ok(Some(JobReply::Planned(pieces)))
        }
        JobCall::Run(job, piece) => {
            if jobs.is_busy(job, context).await.map_err(Error::msg)? {
                tracing::debug!(job = %job.id, "waiting for an earlier {} that is still running", name(job));
                return Ok(Some(JobReply::Busy));
            }
            tracing::info!(job = %job.id, piece = %piece.description, "{} piece started", name(job));
            jobs.run(job, piece, context).await.map_err(Error::msg)?;
            tracing::info!(job = %job.id, piece = %piece.description, "{} piece finished", name(job));
            Ok(Some(JobReply::Finished))
        }
        JobCall::Cancel(job) => {
            tracing::info!(job = %job.id, "stopping the running piece of {}", name(job));
            jobs.cancel(job, context).await.map_err(Error::msg)?;
            Ok(None)
        }
    }
}
