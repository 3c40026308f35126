//! The supervisor's part in a major upgrade, whose protocol is in [`steps::database::postgresql::upgrade`].
//!
//! One task owns the record and takes the pilot's steps in order. While it converts the data, the gate gets no event.

mod convert;
mod hold;
mod task;

use super::server::Server;
use super::{Supervisor, processes};
use crate::container::{TaskError, major};
use crate::launch::Launch;
use election::gate::Event;
use std::sync::Arc;
use steps::database::postgresql::upgrade::Step;
use task::Task;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

/// The loop's end of the task.
pub(super) struct Upgrade {
    steps: mpsc::UnboundedSender<Step>,
    task: JoinHandle<()>,
    /// The task has the server and the data to itself, until it sends [`super::Input::Converted`].
    pub(super) is_converting: bool,
}

impl Upgrade {
    /// Resumes from the volume. It must precede the gate's first action and the pilot's connection, because it may hold clients.
    pub(super) async fn resume(server: &Arc<Server>) -> Result<Self, TaskError> {
        end_programs(&server.launch).await;
        let task = Task::load(Arc::clone(server)).await?;
        let (steps, queued) = mpsc::unbounded_channel();
        Ok(Self { steps, task: tokio::spawn(task.run(queued)), is_converting: false })
    }

    /// Abandons any check or conversion. The next supervisor resumes.
    pub(super) async fn interrupt(&mut self, launch: &Launch) {
        self.task.abort();
        // Its result is the cancellation.
        let _ = (&mut self.task).await;
        end_programs(launch).await;
    }
}

impl Supervisor {
    pub(super) async fn take_upgrade_step(&mut self, step: Step) -> Result<(), TaskError> {
        if self.upgrade.is_converting {
            return Ok(());
        }
        if let Step::Convert(term) = step {
            let is_alone = self.server.voters().is_some_and(|voters| voters.members.len() == 1);
            let is_wanted = self.server.seen().upgrade.roster.is_some_and(|roster| roster.alone);
            if !is_alone || !is_wanted || term != self.server.term() || self.running.is_some() {
                return Ok(());
            }
            // The term ends here, so whichever data is in place afterwards needs an election.
            self.handle(Event::Exited).await?;
            self.upgrade.is_converting = true;
        }
        self.upgrade.steps.send(step).map_err(|_| super::refused("the task that runs major upgrades has ended"))
    }
}

/// Ends what an abandoned `pg_upgrade` has left running. A server on the old data is left to [`Server::fence`].
async fn end_programs(launch: &Launch) {
    major::revoke_login(launch);
    for directory in major::working_directories(&launch.files) {
        processes::end(&major::PROGRAMS, &directory).await;
    }
}
