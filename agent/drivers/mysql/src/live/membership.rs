//! The steps that change the server's membership: those that a member takes by itself, and those of a regroup.
//!
//! One runs at a time. Each reads the ledger and the server again, because the probe that led to it is older.

use super::notes::{self, Notes};
use super::process::{Clients, Process};
use super::read::{self, Server};
use super::replication::RelayLog;
use super::turn::Turn;
use super::{LiveError, accounts, events, fence, marks, peers, replication, schema, strict_mode};
use crate::sql::{Connection, Endpoint};
use crate::{Mysql, relaxed, relay_logs};
use protocol::regroup::Group;
use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use steps::database::mysql::group::GroupName;
use steps::database::mysql::gtid::GtidSet;
use steps::database::mysql::join::{self, Admission, Obstacle};
use steps::database::mysql::regroup::{self, Ledger};
use steps::database::mysql::view::{State, View};
use tokio::time::{sleep, timeout};

/// The pause after a step that waits for the peers.
const RETRY_SOON: Duration = Duration::from_millis(300);
/// The pause after a step that has failed or was refused.
const RETRY_LATER: Duration = Duration::from_secs(3);
/// For how long a new group stays closed to clients while its accounts are set up.
const ACCOUNTS_WITHIN: Duration = Duration::from_secs(10);

/// After this time, the coordinator offers to start the group without a member that is still being prepared.
const PREPARE_WITHIN: Duration = Duration::from_secs(600);

/// What a member does without a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Stop replication, unless the server's group has changed since it was seen in this one.
    Leave(Option<GroupName>),
    Join,
    /// Apply the backlog while there is no group to join.
    Drain,
    /// Compare the holdings with the peers' again.
    Compare,
    /// Let an adopted server take writes outside any group.
    ServeAlone,
    /// Make a secondary read-only again.
    Protect,
}

/// The steps of one process.
#[derive(Clone)]
pub(super) struct Membership {
    pub(super) mysql: Mysql,
    pub(super) process: Arc<Process>,
}

impl Membership {
    /// Takes the step, and pauses until the next may follow. `endpoints` are those of the peers that answer.
    pub(super) async fn take(self, step: Step, endpoints: BTreeSet<Endpoint>) {
        let pause = match self.try_step(step, &endpoints).await {
            Ok(pause) => pause,
            Err(error) => {
                let why = error.to_string();
                let previous = self.process.facts().waiting.replace(why.clone());
                if previous != Some(why) {
                    tracing::warn!(%error, ?step, "a change of the server's membership has failed, and will be repeated");
                }
                RETRY_LATER
            }
        };
        self.mysql.live.changed.notify_one();
        sleep(pause).await;
    }

    async fn try_step(&self, step: Step, endpoints: &BTreeSet<Endpoint>) -> Result<Duration, LiveError> {
        let _turn = self.process.membership.lock().await;
        let notes = self.mysql.on_volume(Notes::read).await?;
        let mut connection = replication::connect(&self.mysql.access).await?;
        let server = Server::read_without_statistics(&mut connection).await?;
        let is_outside = server.state() == State::Offline && !notes.has_left;
        let mut pause = Duration::ZERO;
        match step {
            Step::Leave(group) if group == server.peer.view.group && server.state() != State::Offline => {
                tracing::info!(state = server.state().name(), "stopping Group Replication, to join the group again");
                self.stop(&mut connection).await?;
            }
            Step::Join if is_outside => pause = self.join(&mut connection, &server, notes.ledger, endpoints).await?,
            Step::Drain if is_outside => {
                self.drain(&mut connection).await?;
            }
            Step::Compare if is_outside => {
                let executed = read::executed(&mut connection).await?;
                let peers = peers::read_with_sets(&self.mysql, server.peer.id, endpoints).await;
                if let Some(holdings) = &mut self.process.facts().holdings {
                    *holdings = regroup::holdings(holdings.generation, &executed, &peers);
                }
                pause = RETRY_SOON;
            }
            Step::ServeAlone if is_outside && notes.is_untouched => {
                connection.execute("SET GLOBAL read_only = OFF, GLOBAL offline_mode = OFF").await?;
            }
            Step::Protect if !server.is_protected => {
                // An election may have made it writable after its role was read.
                let later = Server::read_without_statistics(&mut connection).await?.peer;
                if later.view.is_secondary(later.id) {
                    tracing::warn!("the secondary was made writable, and is set back to super_read_only");
                    connection.execute("SET GLOBAL super_read_only = ON").await?;
                }
            }
            Step::Leave(_) | Step::Join | Step::Drain | Step::Compare | Step::ServeAlone | Step::Protect => {}
        }
        connection.close().await;
        Ok(pause)
    }

    async fn stop(&self, connection: &mut Connection) -> Result<(), LiveError> {
        let _change = self.process.begin_change(Clients::KeptOut);
        Ok(replication::stop(connection).await?)
    }

    /// The server's GTID set, with everything that it has received.
    async fn drain(&self, connection: &mut Connection) -> Result<GtidSet, LiveError> {
        let is_drained = self.process.facts().is_drained;
        if is_drained {
            return Ok(read::executed(connection).await?);
        }
        self.process.facts().waiting = Some("applying its backlog".to_owned());
        relaxed::relax_appliers(connection).await?;
        strict_mode::forget(&self.process);
        let end = replication::apply_backlog(connection).await?;
        if end == RelayLog::Torn && self.mysql.live.shared().volume.is_sick() {
            let why = "its relay log cannot be read while its volume is unhealthy: repair the volume";
            return Err(LiveError::Refused(why.to_owned()));
        }
        let executed = read::executed(connection).await?;
        let mut facts = self.process.facts();
        facts.has_torn_relay_log |= end == RelayLog::Torn;
        facts.is_drained = true;
        facts.waiting = None;
        Ok(executed)
    }

    async fn join(
        &self,
        connection: &mut Connection,
        server: &Server,
        mut ledger: Ledger,
        endpoints: &BTreeSet<Endpoint>,
    ) -> Result<Duration, LiveError> {
        let drained = self.drain(connection).await;
        let errors = replication::last_errors(connection).await.unwrap_or_default();
        let executed = read::executed(connection).await?;
        let codes: Vec<u64> = errors.iter().map(|error| error.code).collect();
        let repeated = self.process.facts().attempts.record(&errors, executed.count());
        if repeated.is_none() && join::conflict(&codes).is_none() {
            drained?;
        }
        let peers = peers::read_with_sets(&self.mysql, server.peer.id, endpoints).await;
        let mut admission = join::admission(server.peer.id, &executed, ledger.floor(), &peers).after_errors(&codes);
        if let (Admission::Join { .. }, Some(code)) = (&admission, repeated) {
            admission = Admission::Refused(Obstacle::Conflict(code));
        }
        let (group, seeds) = match admission {
            Admission::Join { group, seeds } => (group, seeds),
            Admission::Refused(obstacle) => {
                self.hold(obstacle);
                return Ok(RETRY_LATER);
            }
            Admission::Wait(why) => {
                self.process.facts().waiting = Some(why.to_owned());
                return Ok(RETRY_SOON);
            }
        };
        accounts::catch_up(&self.mysql).await?;
        let Some(primary) = join::target(ledger.floor(), &peers).and_then(View::primary) else {
            self.process.facts().waiting = Some("waiting for the group to elect a primary".to_owned());
            return Ok(RETRY_SOON);
        };
        let Some(mut turn) = Turn::take(&self.mysql.access, &primary.host).await? else {
            self.process.facts().waiting = Some("waiting for another member to enter the group".to_owned());
            return Ok(Duration::ZERO);
        };
        let account = self.mysql.access.replication()?;
        if !marks::announce(turn.primary(), group, server.peer.id).await? {
            turn.end().await;
            let why = "waiting for the primary to take writes: if this lasts, check its `super_read_only`";
            self.process.facts().waiting = Some(why.to_owned());
            return Ok(RETRY_SOON);
        }
        fence::prepare_for_group(&self.mysql, connection).await?;
        let _change = self.process.begin_change(Clients::Allowed);
        self.discard_torn_relay_log(ledger.last, group.group()).await?;
        ledger.last = Some(group.group());
        self.record_start(ledger).await?;
        tracing::info!(%group, "joining the group");
        replication::join(connection, &account, group, &seeds).await?;
        turn.end().await;
        // A decommission runs in another process, and may have found the server stopped just before.
        if self.mysql.on_volume(Notes::read).await?.has_left {
            replication::stop(connection).await?;
        }
        self.process.facts().waiting = None;
        Ok(Duration::ZERO)
    }

    fn hold(&self, obstacle: Obstacle) {
        let mut facts = self.process.facts();
        if facts.obstacle.as_ref() == Some(&obstacle) {
            return;
        }
        if let Obstacle::Errant(extra) = &obstacle {
            tracing::warn!(transactions = %extra, "the member has errant transactions, and stays outside the group");
        } else if let Obstacle::Conflict(code) = obstacle {
            tracing::warn!(code, "the member cannot apply the group's transactions: see the server's log");
        } else {
            tracing::warn!("the group has purged binary logs that the member needs");
        }
        facts.obstacle = Some(obstacle);
    }

    /// A torn relay log is kept until the member's transactions have been compared with the others'.
    ///
    /// A new lineage may lack the former primary, which has what cannot be read here. Then the files stay under another name.
    async fn discard_torn_relay_log(&self, last: Option<Group>, next: Group) -> Result<(), LiveError> {
        if self.process.facts().has_torn_relay_log {
            if last.is_some_and(|last| last.lineage != next.lineage) {
                self.mysql.on_volume(move |files| relay_logs::keep(files, next.generation)).await?;
                tracing::warn!("the relay log may have commits that the group lacks, and is kept as torn-*");
            }
            tracing::warn!("the relay log is torn, as after a power cut, and is reset");
            replication::discard_relay_logs(&self.mysql.access).await?;
            self.process.facts().has_torn_relay_log = false;
        }
        Ok(())
    }

    /// Persists the group that replication is about to be started in.
    async fn record_start(&self, ledger: Ledger) -> Result<(), LiveError> {
        self.mysql.on_volume(move |files| notes::write_ledger(files, ledger)).await?;
        let mut facts = self.process.facts();
        facts.holdings = None;
        facts.failure = None;
        facts.obstacle = None;
        Ok(())
    }

    /// [`NamedCall::PrepareRegroup`](protocol::named_call::NamedCall::PrepareRegroup).
    ///
    /// A slow preparation is reported as a failure, so that the user can go on without this member. It continues all the same.
    pub(super) async fn prepare(&self, generation: u32) -> Result<(), LiveError> {
        let mut preparation = pin!(self.try_prepare(generation));
        if let Ok(result) = timeout(PREPARE_WITHIN, preparation.as_mut()).await {
            return result;
        }
        let why = "it has been applying its backlog for more than ten minutes: check its disk and the server's log";
        self.process.facts().failure = Some(why.to_owned());
        preparation.await
    }

    async fn try_prepare(&self, generation: u32) -> Result<(), LiveError> {
        let _turn = self.process.membership.lock().await;
        let notes = self.mysql.on_volume(Notes::read).await?;
        let Some(ledger) = notes.ledger.prepare(generation) else { return Ok(()) };
        if notes.is_untouched && self.mysql.adopted {
            self.require_supported_tables().await?;
        }
        {
            let mut facts = self.process.facts();
            facts.holdings.take_if(|holdings| holdings.generation != generation);
            if ledger != notes.ledger {
                facts.failure = None;
            }
        }
        let result = self.promise_and_stop(ledger).await;
        let mut facts = self.process.facts();
        facts.failure = result.as_ref().err().map(ToString::to_string);
        facts.holdings = result.as_ref().ok().map(|executed| regroup::holdings(generation, executed, &[]));
        result.map(drop)
    }

    async fn promise_and_stop(&self, ledger: Ledger) -> Result<GtidSet, LiveError> {
        self.mysql.on_volume(move |files| notes::write_ledger(files, ledger)).await?;
        let mut connection = replication::connect(&self.mysql.access).await?;
        // A server that looks stopped may still be running a start that an earlier pilot requested.
        self.stop(&mut connection).await?;
        let executed = self.drain(&mut connection).await?;
        connection.close().await;
        Ok(executed)
    }

    /// A table may have been created since the last inspection.
    async fn require_supported_tables(&self) -> Result<(), LiveError> {
        let mut connection = replication::connect(&self.mysql.access).await?;
        let findings = schema::Findings::read(&mut connection).await?;
        connection.close().await;
        let first = findings.tables.first().cloned();
        self.process.facts().findings = Some(findings);
        match first {
            Some(table) => {
                Err(LiveError::Refused(format!("Group Replication cannot take {table}: run `pilot doctor`")))
            }
            None => Ok(()),
        }
    }

    /// [`NamedCall::StartGroup`](protocol::named_call::NamedCall::StartGroup).
    pub(super) async fn start_group(&self, group: Group, digest: &str) -> Result<(), LiveError> {
        let _turn = self.process.membership.lock().await;
        let notes = self.mysql.on_volume(Notes::read).await?;
        let mut connection = replication::connect(&self.mysql.access).await?;
        let executed = read::executed(&mut connection).await?;
        if let Some(holdings) = &mut self.process.facts().holdings
            && holdings.digest != executed.digest()
        {
            *holdings = regroup::holdings(holdings.generation, &executed, &[]);
        }
        let Some(ledger) = notes.ledger.start(group, digest, &executed)? else { return Ok(()) };
        let account = self.mysql.access.replication()?;
        let name = GroupName::of(group);
        fence::prepare_for_group(&self.mysql, &mut connection).await?;
        let _change = self.process.begin_change(Clients::KeptOut);
        self.discard_torn_relay_log(notes.ledger.last, group).await?;
        self.record_start(ledger).await?;
        tracing::info!(group = %name, "bootstrapping the group");
        if let Err(error) = replication::bootstrap(&mut connection, &account, name).await {
            self.process.facts().failure = Some(error.to_string());
            return Err(error.into());
        }
        self.process.facts().waiting = None;
        // A ready cluster must accept the application's login. If this fails, the chores repeat and report it.
        let _ = timeout(ACCOUNTS_WITHIN, self.set_up_accounts(&mut connection)).await;
        if let Some(last) = notes.ledger.last
            && last.lineage != group.lineage
            && let Err(error) = events::take_over(&self.mysql, GroupName::of(last).lineage()).await
        {
            tracing::warn!(%error, "cannot resume the former group's events: see `pilot doctor`");
        }
        connection.close().await;
        Ok(())
    }

    async fn set_up_accounts(&self, connection: &mut Connection) -> Result<(), LiveError> {
        while !Server::read_without_statistics(connection).await?.is_writable {
            sleep(RETRY_SOON).await;
        }
        accounts::apply(&self.mysql, &accounts::Secrets::read(&self.mysql)?).await
    }
}
