//! Probes the server, opens or closes it to clients, and starts the step that follows from its state.

use super::consensus::Consensus;
use super::links::Links;
use super::membership::{Membership, Step};
use super::notes::Notes;
use super::peers::{self, Peers};
use super::process::{Duty, Facts, Process};
use super::read::{self, Server};
use super::{LiveError, Task, chores, clients, delay, figures, strict_mode};
use crate::Mysql;
use crate::launch::write_seeds;
use crate::sql::{Connection, SqlError};
use crate::volume::{Files, GROUP, JOIN, identity};
use driver_core::{Driver, Look};
use policies::assess::regroup::LOGIN_REFUSED;
use policies::database::mysql::BINARY_LOGS_KEPT;
use protocol::admin::{AdminReport, MemberRole};
use protocol::database::{DatabasePhase, DatabaseState};
use protocol::launcher::ProcessState;
use protocol::unreplicated::TableScan;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use steps::database::mysql::join::{Course, Obstacle};
use steps::database::mysql::marks::Marks;
use steps::database::mysql::observe::Observation;
use steps::database::mysql::step_down::course;
use steps::database::mysql::view::State;
use tokio::time::{Instant, timeout};

/// The limit for each statement of a probe.
const ANSWER_WITHIN: Duration = Duration::from_secs(4);
/// For how long a probe waits for a majority to confirm the primary.
const CONFIRM_WITHIN: Duration = Duration::from_secs(1);
const CONFIRM_EVERY: Duration = Duration::from_millis(30);
/// Between two probes while the coordinator is likely to be waiting for this member.
const BUSY_PROBE_EVERY: Duration = Duration::from_millis(200);
/// A secondary with this delay lowers its election weight. That must happen before the group expels a dead primary.
const LAGGING_AFTER: Duration = Duration::from_secs(2);
/// With more transactions queued, a delay is the member's own, even if they came through an inbound channel.
const LAGGING_BACKLOG: u64 = 100;
/// For how long a probe waits for optional facts from the volume.
const VOLUME_WITHIN: Duration = Duration::from_secs(1);
/// Usually a join or a regroup has applied a restarted server's backlog by then.
const DRAIN_AFTER: Duration = Duration::from_secs(20);

/// The process that is being probed.
pub(super) struct Watched {
    pid: u32,
    since: Instant,
    process: Arc<Process>,
    connection: Option<Connection>,
    peers: Peers,
    consensus: Consensus,
    links: Links,
    /// The addresses that were last written for the database's container.
    seeds: Vec<IpAddr>,
    has_served: bool,
    was_primary: bool,
    step: Option<Task>,
    demotion: Option<Task>,
    _chores: Vec<Task>,
}

impl Watched {
    fn new(mysql: &Mysql, pid: u32) -> Self {
        let process = Arc::new(Process::default());
        mysql.live.shared().process = Some(process.clone());
        Self {
            pid,
            since: Instant::now(),
            _chores: chores::start(mysql, &process),
            process,
            connection: None,
            peers: Peers::default(),
            consensus: Consensus::default(),
            links: Links::default(),
            seeds: Vec::new(),
            has_served: false,
            was_primary: clients::was_primary(&mysql.access.config, pid),
            step: None,
            demotion: None,
        }
    }

    async fn observe(&mut self, mysql: &Mysql) -> Result<Observation, LiveError> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => mysql.access.local().await?,
        };
        connection.set_deadline(ANSWER_WITHIN);
        let before = self.process.facts().changes;
        let server = if before.is_running() {
            Server::read_without_statistics(&mut connection).await?
        } else {
            Server::read(&mut connection).await?
        };
        let (notes, is_fenced) =
            mysql.on_volume(|files| Ok((Notes::read(files)?, super::fence::is_set(files)))).await?;
        let was_fenced = std::mem::replace(&mut self.process.facts().is_fenced, is_fenced);
        let facts = self.process.facts().clone();
        let mut seen = observation(&server, notes, &facts, mysql.adopted);
        let mut departures = None;
        if let Some(last) = notes.ledger.last
            && !server.state().votes()
        {
            let executed = read::executed(&mut connection).await?;
            departures = Some(Marks { lineage: last.lineage, executed: &executed }.departures());
        }
        self.process.facts().departures = departures;
        let primary_clock = seen.view.primary().and_then(|primary| self.peers.clock_of(primary.id));
        if server.state().votes() && !seen.claims_primary() {
            seen.delay = delay::of_all(&mut connection, primary_clock).await?;
        }
        let is_lagging = seen.delay.is_some_and(|delay| delay > LAGGING_AFTER)
            && (seen.backlog > LAGGING_BACKLOG
                || delay::in_group(&mut connection, primary_clock).await? > LAGGING_AFTER);
        self.process.facts().is_lagging = is_lagging;
        if seen.claims_primary() && !self.was_primary {
            clients::release_read_locks(&mut connection).await?;
        }
        if seen.is_read_only_primary() && delay::of_all(&mut connection, None).await?.is_some() {
            clients::release_backlog(&mut connection).await?;
        }
        if server.state() == State::Online && !before.is_running() {
            self.consensus.follow(&mut connection).await?;
        } else {
            self.consensus = Consensus::default();
        }
        self.add_peers(mysql, &server, &mut seen).await;
        let pods = mysql.live.shared().pods.clone();
        seen.stalled_link = self.links.stalled_member(&server.peer, &pods).await;
        if seen.peers.is_empty() && seen.waiting.is_none() {
            seen.waiting = self.peers.failure();
        }
        if let Some(group) = seen.view.group
            && server.state() == State::Online
            && !notes.has_been_online
            && (!notes.is_new || mysql.live.is_recorded(&seen.id.identity()))
        {
            mysql.on_volume(move |files| files.write_note(GROUP, &group.to_string())).await?;
            seen.is_new = false;
        }
        // This comes before the report that leads clients to a new primary.
        let takes_writes = server.is_writable && (seen.claims_primary() || seen.is_standalone);
        match strict_mode::follow(&mysql.overrides, &self.process, &mut connection, takes_writes).await {
            Err(error) if connection.is_broken() => return Err(error.into()),
            Err(error) => tracing::debug!(%error, "cannot set innodb_strict_mode"),
            Ok(()) => {}
        }
        // A decommission closes the server itself, and a step opens one that serves alone, because that must not overlap a regroup.
        if !notes.has_left && !seen.is_standalone {
            admit_clients(&self.process, &mut connection, &mut seen).await?;
        }
        if is_fenced || was_fenced {
            super::fence::show_serving(&mut connection, is_fenced && seen.is_open).await?;
        }
        self.connection = Some(connection);
        seen.is_changing |= self.process.facts().changes.overlap(before);
        self.follow_role(mysql, &server, &seen);
        Ok(seen)
    }

    /// Only a primary that the last answers do not confirm waits for new ones.
    async fn add_peers(&mut self, mysql: &Mysql, server: &Server, seen: &mut Observation) {
        let endpoints = peers::endpoints(&mysql.live.shared().pods, &server.peer);
        let deadline = Instant::now() + CONFIRM_WITHIN;
        loop {
            self.peers.request(mysql, &endpoints);
            seen.peers = self.peers.recent(seen.id);
            let is_open_question = seen.claims_primary() && seen.has_majority() && !seen.is_confirmed_primary();
            if !is_open_question || Instant::now() >= deadline {
                return;
            }
            self.peers.wait(CONFIRM_EVERY).await;
        }
    }

    fn follow_role(&mut self, mysql: &Mysql, server: &Server, seen: &Observation) {
        let is_primary = seen.claims_primary() && seen.has_majority();
        if is_primary {
            self.demotion = None;
            if !self.was_primary {
                clients::note_primary(&mysql.access.config, self.pid);
            }
        } else if self.was_primary {
            self.demotion = Some(Task::spawn(clients::follow_demotion(mysql.access.clone())));
        } else if server.holds_logins && !self.demotion.as_ref().is_some_and(Task::is_running) {
            self.demotion = Some(Task::spawn(clients::follow_refused_writes(mysql.access.clone())));
        }
        self.was_primary = is_primary;
        let takes_writes = server.is_writable && (seen.is_standalone || seen.is_confirmed_primary());
        let mut facts = self.process.facts();
        facts.should_take_writes = seen.claims_primary() || seen.is_standalone;
        facts.is_standalone = seen.is_standalone;
        facts.duty = match (seen.may_serve() && seen.is_open, takes_writes) {
            (false, _) => Duty::None,
            (true, false) => Duty::Reads,
            (true, true) => Duty::Writes,
        };
        // Replication may have been started by hand.
        if server.state().votes() && !seen.is_changing {
            facts.is_drained = false;
            facts.holdings = None;
            facts.obstacle = None;
        }
    }

    /// Only the applier finds a torn relay log. The user must know of one before approving a start without a member.
    fn is_drain_due(&self, seen: &Observation) -> bool {
        let was_in_group = seen.ledger.last.is_some() && seen.view.state_of(seen.id) == State::Offline;
        was_in_group && !seen.has_left && self.since.elapsed() >= DRAIN_AFTER && !self.process.facts().is_drained
    }

    fn take_step(&mut self, mysql: &Mysql, seen: &Observation) {
        let mut step = next_step(seen);
        if step.is_none() && self.is_drain_due(seen) {
            step = Some(Step::Drain);
        }
        if self.consensus.is_stalled() && !seen.has_left {
            tracing::warn!("the group makes no progress, so this member leaves it");
            step = Some(Step::Leave(seen.view.group));
        }
        if step != Some(Step::Join) {
            // Without a group there is nothing to clone, and its data may be the best that is left.
            self.process.facts().obstacle.take_if(|obstacle| *obstacle == Obstacle::Stale);
        }
        if let Some(step) = step
            && !self.step.as_ref().is_some_and(Task::is_running)
        {
            let membership = Membership { mysql: mysql.clone(), process: self.process.clone() };
            self.step = Some(Task::spawn(membership.take(step, self.peers.answering())));
        }
    }
}

async fn admit_clients(process: &Process, connection: &mut Connection, seen: &mut Observation) -> Result<(), SqlError> {
    let may_serve = seen.may_serve() && !process.facts().changes.keep_clients_out();
    let opens = may_serve && !process.facts().is_fenced;
    if opens != seen.is_open {
        let mode = if opens { "OFF" } else { "ON" };
        connection.execute(&format!("SET GLOBAL offline_mode = {mode}")).await?;
    }
    // A member of a fenced site counts as serving, so that rollouts go on.
    seen.is_open = may_serve;
    Ok(())
}

/// What the server, the volume and the background tasks say, without the peers.
fn observation(server: &Server, notes: Notes, facts: &Facts, is_adopted: bool) -> Observation {
    let is_offline = server.state() == State::Offline;
    let mut seen = Observation::new(server.peer.id, server.peer.view.clone());
    seen.version = Some(server.version.clone());
    seen.is_open = server.is_open;
    seen.is_read_only = !server.is_writable;
    seen.is_unprotected = !server.is_protected;
    seen.backlog = server.peer.backlog;
    seen.ledger = notes.ledger;
    seen.is_new = notes.is_new;
    seen.has_left = notes.has_left && !server.state().votes();
    seen.is_standalone = is_adopted && notes.is_untouched && is_offline;
    seen.waiting.clone_from(&facts.waiting);
    seen.failure.clone_from(&facts.failure);
    if is_offline {
        seen.obstacle.clone_from(&facts.obstacle);
        seen.holdings.clone_from(&facts.holdings);
    }
    if seen.is_standalone {
        match &facts.findings {
            Some(findings) => seen.unsupported_tables.clone_from(&findings.tables),
            // No regroup may begin before the tables are inspected.
            None => seen.is_changing = true,
        }
    }
    seen
}

fn next_step(seen: &Observation) -> Option<Step> {
    if seen.has_left {
        return None;
    }
    if seen.is_standalone {
        return if seen.is_open { None } else { Some(Step::ServeAlone) };
    }
    match course(seen) {
        Course::Leave => Some(Step::Leave(seen.view.group)),
        Course::Prepare => Some(Step::Join),
        Course::Wait if seen.holdings.is_some() => Some(Step::Compare),
        Course::Stay if seen.is_writable_secondary() => Some(Step::Protect),
        Course::Stay | Course::Wait => None,
    }
}

impl Mysql {
    pub(crate) async fn look(&self, look: Look<'_>) -> DatabaseState {
        let (ProcessState::Running { pid, .. } | ProcessState::Draining { pid } | ProcessState::Stopping { pid }) =
            *look.process
        else {
            return self.stopped();
        };
        let mut watched = self.live.watched.lock().await;
        watched.take_if(|watched| watched.pid != pid);
        let watched = watched.get_or_insert_with(|| Watched::new(self, pid));
        self.update_seeds(&mut watched.seeds);
        let probed = timeout(look.deadline, watched.observe(self)).await;
        let mut state = match probed.unwrap_or(Err(LiveError::Sql(SqlError::TimedOut))) {
            Ok(seen) => {
                if matches!(look.process, ProcessState::Running { .. }) {
                    watched.take_step(self, &seen);
                }
                self.publish(&seen, &watched.process)
            }
            Err(error) => {
                watched.process.facts().duty = Duty::None;
                self.publish_silence(&error, watched.has_served).await
            }
        };
        if let Ok(Ok(disk)) = timeout(VOLUME_WITHIN, self.on_volume(|files| Ok(files.disk()))).await {
            state.disk = disk;
        }
        watched.has_served |= state.phase == DatabasePhase::Serving;
        state
    }

    /// A clone or a decommission must also find a member whose pod has moved, or that did not serve yet at this start.
    pub(crate) fn update_seeds(&self, written: &mut Vec<IpAddr>) {
        let addresses: Vec<IpAddr> = self.live.shared().pods.iter().map(|pod| pod.address).collect();
        if addresses.is_empty() || addresses == *written {
            return;
        }
        match write_seeds(&self.access.config, &addresses) {
            Ok(()) => *written = addresses,
            Err(error) => tracing::debug!(%error, "cannot write the peers' addresses"),
        }
    }

    fn publish(&self, seen: &Observation, process: &Process) -> DatabaseState {
        let facts = process.facts();
        let mut state = seen.state();
        let mut report = seen.report();
        let mut figures = figures::of_probe(seen);
        figures.extend(facts.figures.iter().chain(&facts.database_sizes).cloned());
        state.load = facts.data_size;
        if let Some(group) = &mut report.group {
            group.torn_log = facts.has_torn_relay_log;
            group.departures.clone_from(&facts.departures);
        }
        if let Some(findings) = &facts.findings
            && report.role == Some(MemberRole::Primary)
        {
            report.checks = findings.checks();
            report.unreplicated = facts.unreplicated.clone().map_or(TableScan::Pending, TableScan::Found);
            figures.push(figures::of_unsupported_tables(findings.tables.len()));
        }
        if let Some(message) = &facts.logs_kept {
            report.conditions.insert(BINARY_LOGS_KEPT.to_owned(), message.clone());
        }
        for (check, problem) in &facts.problems {
            report.checks.insert((*check).to_owned(), Some(problem.clone()));
        }
        if facts.problems.contains_key(chores::CHANNELS) {
            report.notes.push("a replication channel is stopped".to_owned());
        }
        if facts.problems.contains_key(chores::EVENTS) {
            report.notes.push("events may not run: see `pilot doctor`".to_owned());
        }
        let is_settled = state.phase == DatabasePhase::Serving && report.role.is_some() && !seen.is_read_only_primary();
        let is_held = seen.has_left || seen.obstacle.is_some();
        let mut shared = self.live.shared();
        shared.early_probe = if is_settled || is_held { None } else { Some(Instant::now() + BUSY_PROBE_EVERY) };
        shared.report = report;
        shared.figures = figures;
        state
    }

    /// Reports a server that does not answer, which may be because its data is still being initialized or cloned.
    async fn publish_silence(&self, error: &LiveError, has_served: bool) -> DatabaseState {
        tracing::debug!(%error, "cannot probe MySQL");
        let phase = if has_served { DatabasePhase::Unresponsive } else { DatabasePhase::Starting };
        let mut state = DatabaseState::bare(phase);
        let mut report = AdminReport::default();
        if !matches!(error, LiveError::Sql(SqlError::Unreachable(_) | SqlError::TimedOut)) {
            report.notes.push(error.to_string());
        }
        if let LiveError::Sql(error) = error
            && error.concerns_account()
        {
            report.conditions.insert(LOGIN_REFUSED.to_owned(), login_refused(&self.name, error));
        }
        if !has_served {
            report.notes.extend(self.progress().map(|progress| progress.to_string()));
            if let Ok(Ok(Some(member))) = timeout(VOLUME_WITHIN, self.on_volume(joining_member)).await {
                state.phase = DatabasePhase::Joining;
                state.identity = Some(identity(&member));
                report.role = Some(MemberRole::Learner);
            }
        }
        let mut shared = self.live.shared();
        shared.report = report;
        shared.figures.clear();
        shared.early_probe = Some(Instant::now() + BUSY_PROBE_EVERY);
        state
    }
}

fn login_refused(pod: &str, error: &SqlError) -> String {
    format!(
        "MySQL on {pod} refuses its pilot ({:.160}). The pilots restore their accounts within a minute. If this lasts, \
         check the pilots' Secret, then delete the pod {pod} and keep its PVC: a start restores the accounts",
        error.to_string()
    )
}

/// The `server_uuid` of a member that is cloning, or has cloned and is still new.
fn joining_member(files: &Files) -> std::io::Result<Option<String>> {
    let is_cloning = !files.has_data()? && files.volume().exists(&files.staging_dir(JOIN))?;
    if is_cloning || Notes::read(files)?.is_new { files.member() } else { Ok(None) }
}

#[cfg(test)]
mod tests;
