//! Long statements, idle transactions and DDL, which clients hold open during a fault.

use super::Injector;
use crate::chaos::flow::Flow;
use crate::chaos::workload::{Habit, Workload};
use crate::sandbox::routing::Routing;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// The sessions end after this time, which is longer than any promised write gap.
const LONGEST: Duration = Duration::from_secs(90);
/// The time for the sessions of one kind to take their locks.
const HEAD_START: Duration = Duration::from_millis(700);
const REPEAT_AFTER: Duration = Duration::from_secs(5);

/// Open sessions. Each task returns why its session ended.
pub(super) type Sessions = JoinSet<String>;

impl Injector<'_> {
    /// Opens the sessions. Each bit of `readers` gives the member with that ordinal an idle transaction.
    pub(super) async fn open_sessions(&self, readers: u8) -> Sessions {
        let mut sessions = Sessions::new();
        let sandbox = &self.cluster.stage.sandbox;
        let primary = Routing::of(sandbox).primary().unwrap_or_else(|| self.cluster.stage.pod_name(0));
        let mut opened = Vec::new();
        for habit in self.cluster.workload.habits() {
            for (ordinal, pod) in sandbox.pods().into_iter().enumerate() {
                let is_chosen = match habit {
                    Habit::IdleTransaction => readers & (1 << ordinal) != 0,
                    Habit::LongStatement | Habit::SchemaChange => pod.name == primary,
                };
                if is_chosen {
                    let member = SocketAddr::new(pod.address, sandbox.database().entry().client_port);
                    sessions.spawn(repeat(Arc::clone(&self.cluster.workload), *habit, member));
                    opened.push(format!("{} on {}", habit.name(), pod.name));
                }
            }
            sleep(HEAD_START).await;
        }
        if !opened.is_empty() {
            self.note(&format!("clients hold {}", opened.join(", ")));
        }
        while let Some(Ok(reason)) = sessions.try_join_next() {
            self.note(&format!("  {reason}"));
        }
        sessions
    }

    /// Closes the sessions once writes are steady, so that a failover has to cope with them.
    pub(super) async fn close_sessions(&self, mut sessions: Sessions) {
        let since = self.history.now();
        while !sessions.is_empty() && !Flow::of(&self.history.commits(since), since..self.history.now()).is_steady {
            if let Ok(Some(reason)) = timeout(HEAD_START, sessions.join_next()).await {
                tracing::info!(?reason, "a session has ended");
            }
        }
    }
}

async fn repeat(workload: Arc<dyn Workload>, habit: Habit, member: SocketAddr) -> String {
    let until_error = async {
        loop {
            if let Err(error) = workload.hold(habit, member).await {
                return error;
            }
            sleep(REPEAT_AFTER).await;
        }
    };
    match timeout(LONGEST, until_error).await {
        Ok(error) => format!("{} on {member} failed: {error}", habit.name()),
        Err(_) => format!("{} on {member} was closed", habit.name()),
    }
}
