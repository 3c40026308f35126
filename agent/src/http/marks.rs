//! Marks the cluster's events in the charts, each once and at its own time.

use super::summary::writes::Writes;
use super::summary::{backup_task, overview};
use crate::signs::history::{History, MarkKind};
use protocol::database::DatabasePhase;
use protocol::id::{Generation, PilotName, Uid};
use protocol::time::Timestamp;
use std::collections::BTreeMap;
use steps::pilot::state::{MemberState, StateDocument};

/// What has been marked already.
#[derive(Default)]
pub(super) struct Marks {
    /// Whether this pilot has heard the coordinator before. Work that it finds running began at an unknown time.
    is_informed: bool,
    primary_change: Option<Timestamp>,
    /// In Unix seconds, as is `rule_action`.
    backup: u64,
    rule_action: u64,
    operation: Option<String>,
    task: Option<String>,
    servers: BTreeMap<PilotName, Server>,
}

impl Marks {
    /// Marks what has happened since the last call. `now` is the Unix time of the state.
    pub(super) fn update(&mut self, history: &mut History, state: &StateDocument, writes: &Writes, now: u64) {
        for change in writes.changes() {
            if Some(change.at) > self.primary_change {
                self.primary_change = Some(change.at);
                let kind = if change.is_failover() { MarkKind::Failover } else { MarkKind::Switchover };
                history.mark(now.saturating_sub(state.me.now.since(change.at).as_secs()), kind, change.to_string());
            }
        }
        self.mark_rule_actions(history, writes);
        self.mark_operation(history, state, now);
        self.mark_backups(history, state, now);
        self.is_informed |= hears_coordinator(state);

        self.servers.retain(|name, _| state.members.iter().any(|member| member.name == *name));
        for member in &state.members {
            let crashes = writes.members.get(&member.name).and_then(|health| health.server_crashes);
            if self.servers.entry(member.name.clone()).or_default().has_restarted(member, crashes) {
                history.mark(now, MarkKind::Restart, format!("the database of {} restarted", member.name));
            }
        }
    }

    fn began(&self) -> &'static str {
        if self.is_informed { "began" } else { "was running when this pilot started" }
    }

    fn mark_rule_actions(&mut self, history: &mut History, writes: &Writes) {
        let marked = self.rule_action;
        for rule in &writes.rules {
            if let Some(action) = rule.last_action.as_ref().filter(|action| action.time > marked) {
                self.rule_action = self.rule_action.max(action.time);
                history.mark(action.time, MarkKind::Operation, format!("rule {}: {}", rule.name, action.message));
            }
        }
    }

    fn mark_operation(&mut self, history: &mut History, state: &StateDocument, now: u64) {
        let Some(operation) = &state.operation else {
            history.end_marks(MarkKind::Operation, now);
            // An operation outlasts a change of coordinator, but the next one may have the same name.
            if hears_coordinator(state) {
                self.operation = None;
            }
            return;
        };
        let name = operation.operation.as_str();
        if self.operation.as_deref() != Some(name) {
            self.operation = Some(name.to_owned());
            let text = format!("operation {} {} {}", operation.kind, operation.subject, self.began());
            history.mark(now, MarkKind::Operation, text);
        }
    }

    fn mark_backups(&mut self, history: &mut History, state: &StateDocument, now: u64) {
        let backups = state.backups.as_ref();
        if let Some(started) = backups.and_then(|backups| backups.newest)
            && started > self.backup
        {
            self.backup = started;
            history.mark(started, MarkKind::Backup, "a backup started".to_owned());
        }
        let (Some(assignment), Some(task)) = (backups.and_then(|backups| backups.task.as_ref()), backup_task(state))
        else {
            history.end_marks(MarkKind::Backup, now);
            return;
        };
        // A backup would be marked again once it is complete.
        self.backup = self.backup.max(now).max(assignment.started);
        // The title changes when `latest` has been looked up.
        let name = assignment.id.as_str();
        if self.task.as_deref() != Some(name) {
            self.task = Some(name.to_owned());
            history.mark(now, MarkKind::Backup, format!("{} {}", task.title, self.began()));
        }
    }
}

fn hears_coordinator(state: &StateDocument) -> bool {
    overview(state).is_some_and(|overview| overview.desired.is_some())
}

/// One run of a database, as its launcher knows it. It outlives the pilot's process.
#[derive(PartialEq, Eq)]
struct Process {
    pod: Option<Uid>,
    starts: u64,
    pid: u32,
}

#[derive(Default)]
struct Server {
    /// The pilot that has last seen it serve, unless it has been marked since.
    served_under: Option<Generation>,
    process: Option<Process>,
    /// As its supervisor counts them.
    crashes: Option<u32>,
}

impl Server {
    /// Takes in a member's report. A new pilot's phases and counts prove nothing until it has reached the launcher and the server.
    fn has_restarted(&mut self, member: &MemberState, crashes: Option<u32>) -> bool {
        let Some(database) = &member.database else { return false };
        let pod = member.report.as_ref().map(|report| report.about.pod.clone());
        let process = database.pid.map(|pid| Process { pod, starts: database.starts, pid });
        let is_replaced = process.is_some() && self.process.is_some() && process != self.process;
        let has_crashed = self.crashes.is_some() && crashes > self.crashes;
        let is_starting = matches!(database.phase, DatabasePhase::Starting | DatabasePhase::Restarting);
        let has_stopped_serving = is_starting && self.served_under == Some(member.generation);
        let has_restarted = self.served_under.is_some() && (is_replaced || has_crashed || has_stopped_serving);
        if has_restarted {
            self.served_under = None;
        }
        if database.phase == DatabasePhase::Serving {
            self.served_under = Some(member.generation);
        }
        if process.is_some() {
            self.process = process;
        }
        self.crashes = if is_replaced { crashes } else { self.crashes.max(crashes) };
        has_restarted
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::sample::healthy;
    use DatabasePhase::{Restarting, Serving, Starting, Unknown};

    /// The restarts in a series of reports, each with the pilot's generation, the phase and the process ID.
    fn restarts(reports: &[(u64, DatabasePhase, Option<u32>)]) -> usize {
        let mut member = healthy().members.remove(0);
        let mut server = Server::default();
        let mut count = 0;
        for (generation, phase, pid) in reports {
            member.generation = Generation(*generation);
            let database = member.database.as_mut().unwrap();
            database.phase = *phase;
            database.pid = *pid;
            count += usize::from(server.has_restarted(&member, None));
        }
        count
    }

    #[test]
    fn restart_of_the_pilot_alone_is_not_marked() {
        let reports = [(1, Serving, Some(7)), (2, Unknown, None), (2, Starting, Some(7)), (2, Serving, Some(7))];
        assert_eq!(restarts(&reports), 0);
    }

    #[test]
    fn restart_of_the_database_is_marked_once() {
        let crash = [(1, Serving, Some(7)), (1, Restarting, None), (1, Starting, Some(8)), (1, Serving, Some(8))];
        let with_pilot = [(1, Serving, Some(7)), (2, Unknown, None), (2, Starting, Some(8)), (2, Serving, Some(8))];
        let supervised = [(1, Serving, Some(7)), (1, Starting, Some(7)), (1, Serving, Some(7))];
        assert_eq!([restarts(&crash), restarts(&with_pilot), restarts(&supervised)], [1, 1, 1]);
    }
}
