//! The work that goes on beside the probes for as long as a process runs. Each task has its own connection.

use super::accounts::Accounts;
use super::certificate::Renewal;
use super::events::Events;
use super::process::{Duty, Process};
use super::repair::Repair;
use super::schema::Findings;
use super::standing::{self, Fitness};
use super::{
    LiveError, Task, channels, figures, local_account, majority_timeout, marks, other_engines, own_load, read, waits,
};
use crate::Mysql;
use crate::sql::{Connection, SqlError};
use driver_core::health::scan_pace::ScanPace;
use driver_core::health::waits::WaitClock;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use steps::database::mysql::view::State;
use tokio::time::{Instant, sleep};

/// The check of `pilot doctor` for inbound replication channels.
pub(super) const CHANNELS: &str = "channels";
/// The same for scheduled events.
pub(super) const EVENTS: &str = "events";

/// Between two reads of the group's members. An election is noticed within this time.
const MEMBERS_EVERY: Duration = Duration::from_millis(100);
/// The same while a member recovers. Its restart or join ends only when every pilot has seen it `ONLINE`.
const RECOVERY_EVERY: Duration = Duration::from_millis(25);
/// Between two reads of the Secrets and the metrics.
const UPKEEP_EVERY: Duration = Duration::from_secs(3);
/// The shortest time between two inspections of the tables.
const INSPECT_EVERY: Duration = Duration::from_secs(5);
const INSPECT_WITHIN: Duration = Duration::from_secs(600);
/// Between two looks at the rows outside InnoDB while any are known, and the least multiple of a look's own time.
const RECOUNT_EVERY: Duration = Duration::from_secs(3);
const RECOUNT_SHARE: u32 = 10;
const PURGE_EVERY: Duration = Duration::from_secs(60);
const REPAIR_EVERY: Duration = Duration::from_secs(2);
const MARK_EVERY: Duration = Duration::from_secs(1);
const RECONNECT_EVERY: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Copy)]
enum Chore {
    WatchMembers,
    Upkeep,
    Inspect,
    Mark,
}

pub(super) fn start(mysql: &Mysql, process: &Arc<Process>) -> Vec<Task> {
    let mut tasks =
        vec![Task::spawn(purge(mysql.clone(), process.clone())), Task::spawn(repair(mysql.clone(), process.clone()))];
    tasks.push(Task::spawn(recount(mysql.clone(), process.clone())));
    for chore in [Chore::WatchMembers, Chore::Upkeep, Chore::Inspect, Chore::Mark] {
        tasks.push(Task::spawn(repeat(chore, mysql.clone(), process.clone())));
    }
    tasks
}

async fn repeat(chore: Chore, mysql: Mysql, process: Arc<Process>) {
    loop {
        let Err(error) = run(chore, &mysql, &process).await;
        tracing::debug!(%error, ?chore, "background work is interrupted");
        sleep(RECONNECT_EVERY).await;
    }
}

async fn run(chore: Chore, mysql: &Mysql, process: &Process) -> Result<Infallible, SqlError> {
    let mut connection = mysql.access.local().await?;
    match chore {
        Chore::WatchMembers => watch_members(mysql, process, &mut connection).await,
        Chore::Upkeep => keep_up(mysql, process, &mut connection).await,
        Chore::Mark => mark(mysql, process, &mut connection).await,
        Chore::Inspect => inspect(mysql, process, &mut connection).await,
    }
}

/// Wakes the probe when a member's state or role changes. That is far cheaper than probing as often.
///
/// It also sets the election weight, because it is the only chore that never waits for the volume.
async fn watch_members(mysql: &Mysql, process: &Process, connection: &mut Connection) -> Result<Infallible, SqlError> {
    let mut last = Vec::new();
    let mut applied = None;
    loop {
        let members = read::members(connection).await?;
        if members != last {
            mysql.live.changed.notify_one();
            last = members;
        }
        let by_lag = if process.facts().is_lagging { Fitness::Impaired } else { Fitness::Fit };
        let fitness = mysql.live.shared().fitness.max(by_lag);
        if applied != Some(fitness) {
            applied = None;
            match standing::apply(&mysql.access.config, connection, fitness).await {
                Ok(()) => applied = Some(fitness),
                Err(error) => tracing::debug!(%error, "cannot set the election weight"),
            }
        }
        let is_recovering = last.iter().any(|member| member.state == State::Recovering);
        sleep(if is_recovering { RECOVERY_EVERY } else { MEMBERS_EVERY }).await;
    }
}

async fn keep_up(mysql: &Mysql, process: &Process, connection: &mut Connection) -> Result<Infallible, SqlError> {
    let mut renewal = Renewal::default();
    let mut accounts = Accounts::default();
    let mut events = Events::default();
    let mut has_current_timeout = false;
    let mut clock = WaitClock::default();
    loop {
        let mut figures = match figures::read(connection).await {
            Err(error) if connection.is_broken() => return Err(error),
            figures => figures.unwrap_or_default(),
        };
        match own_load::read(connection).await {
            Ok((counted, threads)) => {
                figures.extend(counted);
                process.facts().own_threads = Some(threads);
            }
            Err(error) => tracing::debug!(%error, "cannot tell the pilots' load from the clients'"),
        }
        match waits::read(connection, &mut clock).await {
            Ok(sampled) => figures.extend(sampled),
            Err(error) => tracing::debug!(%error, "cannot sample the waits"),
        }
        figures.extend(mysql.on_volume(figures::of_binary_logs).await.ok());
        process.facts().figures = figures;
        match super::durability::read(connection).await {
            Ok(tolerance) => process.facts().tolerance = Some(tolerance),
            Err(error) => tracing::debug!(%error, "cannot read the durability settings"),
        }
        if let Some(secret) = &mysql.access.tls {
            let followed = renewal.follow(secret, connection).await;
            let problem = followed.err().map(|error| format!("the server keeps its last certificate: {error}"));
            record(process, "tls", problem);
        }
        let duty = process.facts().duty;
        if std::mem::take(&mut process.facts().are_accounts_outdated) {
            accounts = Accounts::default();
        }
        let followed = accounts.follow(mysql, duty, connection).await;
        record(process, "accounts", followed.err().map(|error| error.to_string()));
        let mut problem = None;
        if duty == Duty::Writes && !process.facts().is_standalone {
            let followed = events.follow(mysql, connection).await;
            problem = followed.err().map(|error| format!("the events cannot follow the primary: {error}"));
        } else {
            events = Events::default();
        }
        record(process, EVENTS, problem);
        if duty == Duty::Writes && channels::has_import(connection).await.unwrap_or(false) {
            // The import has turned it off, and the probe turns it on again once the channel is gone.
            super::strict_mode::forget(process);
        }
        if duty != Duty::None && !has_current_timeout {
            // The server refuses this while replication starts or stops.
            has_current_timeout = majority_timeout::raise(&mysql.overrides, connection).await.is_ok();
        }
        if duty != Duty::None {
            if let Ok(_turn) = mysql.live.handing_over.try_lock()
                && let Err(error) = channels::resume_on_primary(&mysql.access).await
            {
                tracing::debug!(%error, "cannot resume the inbound replication channels");
            }
            match channels::check(&mysql.access, connection).await {
                Ok(problem) => record(process, CHANNELS, problem),
                Err(error) => tracing::debug!(%error, "cannot check the replication channels"),
            }
        }
        sleep(UPKEEP_EVERY).await;
    }
}

async fn mark(mysql: &Mysql, process: &Process, connection: &mut Connection) -> Result<Infallible, SqlError> {
    loop {
        sleep(MARK_EVERY).await;
        if process.facts().duty != Duty::None {
            marks::follow(&mysql.access, connection).await?;
        }
    }
}

/// Keeps a problem for `pilot doctor`, and logs it once.
fn record(process: &Process, check: &'static str, problem: Option<String>) {
    let mut facts = process.facts();
    let Some(problem) = problem else {
        facts.problems.remove(check);
        return;
    };
    if facts.problems.get(check) != Some(&problem) {
        tracing::warn!(check, "{problem}");
        facts.problems.insert(check, problem);
    }
}

async fn inspect(mysql: &Mysql, process: &Process, connection: &mut Connection) -> Result<Infallible, SqlError> {
    connection.set_deadline(INSPECT_WITHIN);
    let mut pace = ScanPace::default();
    loop {
        let began = Instant::now();
        let duty = process.facts().duty;
        // Only the primary reports its findings.
        let findings = if duty == Duty::Reads { None } else { Some(Findings::read(connection).await?) };
        let unreplicated = match &findings {
            None => None,
            Some(findings) if findings.tables.is_empty() => Some(Vec::new()),
            Some(_) => Some(other_engines::having_rows(mysql.access.local().await?).await?),
        };
        process.facts().unreplicated = unreplicated;
        let previous = std::mem::replace(&mut process.facts().findings, findings.clone());
        if let Some(findings) = findings
            && previous.as_ref() != Some(&findings)
        {
            findings.log();
            mysql.live.changed.notify_one();
        }
        let (total, by_database) = figures::data_size(connection).await?;
        process.facts().data_size = Some(total);
        process.facts().database_sizes = Some(by_database);
        sleep(pace.pause(began.elapsed(), INSPECT_EVERY)).await;
    }
}

/// Lets a step that waits for rows outside InnoDB go on soon after they are gone, because an inspection can be minutes away.
async fn recount(mysql: Mysql, process: Arc<Process>) {
    loop {
        let began = Instant::now();
        let has_such_rows = process.facts().unreplicated.as_ref().is_some_and(|tables| !tables.is_empty());
        if has_such_rows && let Err(error) = other_engines::refresh(&mysql).await {
            tracing::debug!(%error, "cannot look for rows outside InnoDB");
        }
        sleep(RECOUNT_EVERY.max(began.elapsed() * RECOUNT_SHARE)).await;
    }
}

/// Depends on no probe, which may be failing for the same reason.
async fn repair(mysql: Mysql, process: Arc<Process>) {
    let mut repair = Repair::default();
    loop {
        let failure = match repair.run(&mysql, &process).await {
            Err(LiveError::Sql(error)) if error.concerns_account() && local_account::is_drawn(&mysql.access.config) => {
                Some(error.to_string())
            }
            // The server may be starting, stopping or busy. The probe reports that.
            Err(error) => {
                tracing::debug!(%error, "cannot check the pilots' accounts");
                repair.failure()
            }
            Ok(()) => repair.failure(),
        };
        let problem = failure.map(|error| {
            format!("cannot check or restore the pilots' accounts ({error:.160}): if this lasts, restart this pod")
        });
        record(&process, "logins", problem);
        sleep(REPAIR_EVERY).await;
    }
}

async fn purge(mysql: Mysql, process: Arc<Process>) {
    loop {
        sleep(PURGE_EVERY).await;
        let duty = process.facts().duty;
        if duty == Duty::None {
            continue;
        }
        match crate::archive::purge(&mysql).await {
            Ok(logs_kept) => process.facts().logs_kept = logs_kept,
            Err(error) => tracing::warn!(%error, "cannot purge the binary logs, retrying"),
        }
    }
}
