//! Runs one of the gate's actions beside the loop.

use super::server::Server;
use super::waiting::Interrupt;
use super::{clone, primary, refused, rewind, seal, succession, unlogged};
use crate::container::TaskError;
use election::gate::{Action, Outcome};
use std::sync::Arc;
use std::time::Instant;
use steps::database::postgresql::observation::{Activity, Work};
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// An action that has begun. Dropping it abandons the action.
pub(super) struct Running {
    pub(super) action: Action,
    interrupt: watch::Sender<bool>,
    task: JoinHandle<Result<Outcome, TaskError>>,
}

impl Running {
    pub(super) fn begin(server: &Arc<Server>, action: Action) -> Self {
        server.observe(|seen| seen.activity = Some(Activity::new(Work::from(&action))));
        let (interrupt, interrupted) = watch::channel(false);
        let task = tokio::spawn(perform(Arc::clone(server), action.clone(), Interrupt(interrupted)));
        Self { action, interrupt, task }
    }

    pub(super) fn work(&self) -> Work {
        Work::from(&self.action)
    }

    pub(super) fn interrupt(&self) {
        self.interrupt.send_replace(true);
    }

    pub(super) fn is_interrupted(&self) -> bool {
        *self.interrupt.borrow()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Waits for the action to end, and stays pending if none runs. Safe to cancel. Once it has returned, the action must be removed.
pub(super) async fn finished(running: &mut Option<Running>) -> Result<Outcome, TaskError> {
    match running {
        Some(running) => (&mut running.task).await.map_err(refused)?,
        None => std::future::pending().await,
    }
}

async fn perform(server: Arc<Server>, action: Action, interrupt: Interrupt) -> Result<Outcome, TaskError> {
    tracing::info!(?action, "beginning an action");
    let started = Instant::now();
    let work = dispatch(&server, &action, &interrupt);
    // The gate must learn whether these have left the data intact, so they are never abandoned.
    let ends_by_itself = matches!(action, Action::Rewind(_) | Action::Install);
    let result = if ends_by_itself { work.await } else { interrupt.unless(work).await };
    if result.is_err() {
        server.end_tools().await;
        // After an interruption, the gate restarts the server or the supervisor shuts it down.
        if !interrupt.is_set() {
            server.fence().await;
        }
    }
    match &result {
        Ok(outcome) => tracing::info!(?action, ?outcome, took = ?started.elapsed(), "finished an action"),
        Err(error) => tracing::info!(?action, %error, took = ?started.elapsed(), "an action did not finish"),
    }
    result
}

#[allow(clippy::wildcard_enum_match_arm, reason = "`Action` is not exhaustive")]
async fn dispatch(server: &Arc<Server>, action: &Action, interrupt: &Interrupt) -> Result<Outcome, TaskError> {
    let term = server.term();
    if matches!(action, Action::Connect(_) | Action::CatchUp(_) | Action::Clone { .. }) {
        succession::give_up(server);
        unlogged::discard(server).await;
    }
    match action {
        Action::Restart => return seal::restart(server).await,
        Action::Disconnect => return seal::disconnect(server).await,
        Action::Promote { term, voters } => return primary::promote(server, *term, voters).await,
        Action::Rewind(upstream) => return rewind::run(server, *upstream, interrupt).await,
        Action::Clone { upstream, discard } => return clone::stage(server, *upstream, *discard, interrupt).await,
        Action::Narrow(voters) => primary::reconfigure(server, voters.narrowed_standby_names(server.me, term)).await?,
        Action::Reconfigure(voters) => {
            primary::reconfigure(server, voters.synchronous_standby_names(server.me, term)).await?;
        }
        Action::Connect(upstream) => super::upstream::connect(server, *upstream).await?,
        Action::CatchUp(upstream) => rewind::catch_up(server, *upstream).await?,
        Action::Install => clone::install(server).await?,
        Action::Admit => {
            server.running()?;
            server.configure(|intent| intent.admitted = true).await?;
            server.closed().has_tried_rules = false;
            if server.upstream().await.is_none() {
                succession::admit(server);
            }
        }
        Action::Stop => primary::resign(server).await,
    }
    Ok(Outcome::Done)
}
