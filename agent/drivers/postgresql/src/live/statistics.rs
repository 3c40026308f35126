//! Reads what is only displayed, apart from the probes, so that a slow query or volume delays no report of a new primary.

use super::function_repair::FunctionRepair;
use super::own_load::OwnLoad;
use super::subscriptions::Subscriptions;
use super::{checks, durability, figures, waits};
use crate::sql::{Connection, SqlError};
use crate::{Postgresql, dialect};
use driver_core::Figure;
use driver_core::health::scan_pace::ScanPace;
use driver_core::health::threads::OwnThreads;
use driver_core::health::waits::WaitClock;
use protocol::database::Disk;
use protocol::tolerance::Tolerance;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const READ_EVERY: Duration = Duration::from_secs(2);
const CHECK_EVERY: Duration = Duration::from_secs(15);
const MEASURE_EVERY: Duration = Duration::from_secs(30);
/// These columns exist from 17 on, so they are read as JSON.
const FAILOVER_SLOTS: &str = "SELECT slot_name FROM pg_replication_slots s, to_jsonb(s) AS j \
    WHERE (j->>'failover')::bool AND NOT temporary AND j->>'invalidation_reason' IS NULL \
    AND ((j->>'synced')::bool OR NOT pg_is_in_recovery())";

/// The last results.
#[derive(Debug, Default)]
pub(super) struct Statistics {
    pub(super) disk: Option<Disk>,
    pub(super) figures: Vec<Figure>,
    pub(super) own_threads: Option<OwnThreads>,
    pub(super) sizes: Option<Figure>,
    /// The usable logical failover slots, which a supervisor before 0.4.0 may not report.
    pub(super) failover_slots: Option<BTreeSet<String>>,
    /// Empty unless this member is the primary.
    pub(super) checks: BTreeMap<String, Option<String>>,
    /// `None` unless this member is the primary.
    pub(super) tolerance: Option<Tolerance>,
}

/// A connection to the local server.
struct Session {
    connection: Arc<Connection>,
    checked: Option<Instant>,
    subscriptions: Subscriptions,
    major: u32,
    waits: WaitClock,
    own_load: OwnLoad,
    repair: FunctionRepair,
}

/// Never returns.
pub(super) async fn collect(driver: &Postgresql) {
    let mut session = None;
    let mut last_error = None;
    loop {
        let disk = driver.on_volume(|files| Ok(files.disk())).await.ok().flatten();
        driver.live.shared().statistics.disk = disk;

        let answers = driver.live.read(|voter| Some(voter.observation()?.answers)) == Some(true);
        let mut checks = BTreeMap::new();
        if answers {
            match read(driver, session.take()).await {
                Ok(kept) => {
                    session = Some(kept);
                    last_error = None;
                }
                Err(error) => {
                    if error.is_refused_login() {
                        let warning = format!("the pilots' role is refused ({error}): if this lasts, check its Secret");
                        checks.insert("accounts".to_owned(), Some(warning));
                    }
                    let error = error.to_string();
                    if last_error.as_ref() != Some(&error) {
                        tracing::info!(%error, "cannot read the server's statistics");
                    }
                    last_error = Some(error);
                }
            }
        } else {
            session = None;
        }
        if session.is_none() {
            driver.live.shared().statistics = Statistics { disk, checks, ..Statistics::default() };
        }
        sleep(READ_EVERY).await;
    }
}

/// Never returns.
pub(super) async fn measure_databases(driver: &Postgresql) {
    let mut pace = ScanPace::default();
    let mut pause = MEASURE_EVERY;
    loop {
        sleep(pause).await;
        let began = Instant::now();
        let sizes = figures::sizes(&driver.access).await;
        let sizes = sizes.inspect_err(|error| tracing::debug!(%error, "cannot measure the databases"));
        driver.live.shared().statistics.sizes = sizes.ok();
        pause = pace.pause(began.elapsed(), MEASURE_EVERY);
    }
}

async fn read(driver: &Postgresql, session: Option<Session>) -> Result<Session, SqlError> {
    let mut session = match session {
        Some(session) if !session.connection.is_closed() => session,
        Some(_) | None => {
            let connection = Arc::new(driver.access.local().await?);
            driver.live.shared().statistics_connection = Arc::downgrade(&connection);
            Session {
                connection,
                checked: None,
                subscriptions: Subscriptions::default(),
                major: dialect::noted_major(&driver.access.socket()),
                waits: WaitClock::default(),
                own_load: OwnLoad::default(),
                repair: FunctionRepair::default(),
            }
        }
    };
    let mut figures = figures::read(&session.connection).await?;
    match session.own_load.read(&session.connection).await {
        Ok((counted, threads)) => {
            figures.extend(counted);
            driver.live.shared().statistics.own_threads = Some(threads);
        }
        Err(error) => tracing::debug!(%error, "cannot tell the pilots' load from the clients'"),
    }
    match waits::read(&session.connection, session.major, &mut session.waits).await {
        Ok(sampled) => figures.extend(sampled),
        Err(error) => tracing::debug!(%error, "cannot sample the waits"),
    }
    driver.live.shared().statistics.figures = figures;
    let slots = session.connection.poll_rows(FAILOVER_SLOTS).await?;
    driver.live.shared().statistics.failover_slots = Some(slots.iter().map(|row| row.text(0).to_owned()).collect());
    session.repair.pass(driver, &session.connection).await;
    if driver.live.opened_term().is_none() {
        driver.live.shared().statistics.checks.clear();
        driver.live.shared().statistics.tolerance = None;
        session.checked = None;
    } else if session.checked.is_none_or(|at| at.elapsed() >= CHECK_EVERY) {
        let checks = checks::read(&session.connection, &mut session.subscriptions).await?;
        driver.live.shared().statistics.checks = checks;
        match durability::read(driver, &session.connection).await {
            Ok(tolerance) => driver.live.shared().statistics.tolerance = Some(tolerance),
            Err(error) => tracing::debug!(%error, "cannot read the durability settings"),
        }
        session.checked = Some(Instant::now());
    }
    Ok(session)
}
