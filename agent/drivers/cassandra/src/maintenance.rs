//! Reads what maintenance depends on, and checks the settings. It has a session of its own, so that a failure here never makes a member look unhealthy.

use super::cql::{has_other_datacenters, keyspaces, rows};
use super::job::topology::Topology;
use super::settings::Settings;
use super::upgrade;
use super::wire::{Connection, CqlError};
use crate::applied;
use crate::error_text::shown;
use crate::mutex::locked;
use crate::replication::needs_repair;
use crate::wire::access;
use anyhow::{Error, anyhow};
use protocol::coverage::TableFacts;
use protocol::maintenance::{MaintenanceFacts, StorageMode, Tables};
use protocol::tolerance::SettingsCheck;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::{Instant, timeout};

const READ_EVERY: Duration = Duration::from_secs(30);
/// The time allowed for one reading, and the pause before the next until one has succeeded.
const READ_WITHIN: Duration = Duration::from_secs(10);

pub(super) const STORAGE_MODE: &str =
    "SELECT value FROM system_views.settings WHERE name = 'storage_compatibility_mode'";
const AUTO_REPAIR: [&str; 2] = [
    "SELECT value FROM system_views.settings WHERE name = 'auto_repair.enabled'",
    "SELECT value FROM system_views.system_properties WHERE name = 'cassandra.autorepair.enable'",
];
const HINTS_ENABLED: &str = "SELECT value FROM system_views.settings WHERE name = 'hinted_handoff_enabled'";
const HINT_WINDOW: &str = "SELECT value FROM system_views.settings WHERE name = 'max_hint_window'";
const COMPACTIONS: &str = "SELECT pending_tasks FROM system_views.thread_pools WHERE name = 'CompactionExecutor'";
const TABLES: &str = "SELECT keyspace_name, table_name, gc_grace_seconds, compaction FROM system_schema.tables";

/// The readings of one database process.
#[derive(Default)]
pub(super) struct Watch {
    latest: Arc<Mutex<Option<(MaintenanceFacts, Tables)>>>,
    settings_check: Arc<Mutex<Option<SettingsCheck>>>,
    started: Option<Instant>,
}

impl Watch {
    /// Returns the last reading, and starts the next if it is due. `file` is where the settings came from.
    pub(super) fn latest(
        &mut self,
        settings: &Settings,
        file: Option<&Path>,
        address: SocketAddr,
    ) -> Option<(MaintenanceFacts, Tables)> {
        let latest = locked(&self.latest).clone();
        let pause = if latest.is_some() { READ_EVERY } else { READ_WITHIN };
        if self.started.is_none_or(|at| at.elapsed() >= pause) {
            self.started = Some(Instant::now());
            let slot = Arc::clone(&self.latest);
            let check_slot = Arc::clone(&self.settings_check);
            let declared = applied::latest(settings, file);
            let settings = settings.clone();
            let reading = async move {
                let connection = &mut Connection::open(address, access(&settings, true)).await.map_err(Error::msg)?;
                let reading = read(connection, settings).await?;
                *locked(&slot) = Some(reading);
                // It comes last, because maintenance does not depend on it.
                let check = applied::check(connection, &declared).await.map_err(Error::msg)?;
                *locked(&check_slot) = check;
                anyhow::Ok(())
            };
            tokio::spawn(async move {
                if let Err(error) = timeout(READ_WITHIN, reading).await.unwrap_or_else(|_| Err(anyhow!("timed out"))) {
                    tracing::warn!(error = %shown(error), "cannot read Cassandra's tables and settings");
                }
            });
        }
        latest
    }

    /// The last comparison of the declared settings with this process's.
    pub(super) fn settings_check(&self) -> Option<SettingsCheck> {
        locked(&self.settings_check).clone()
    }
}

async fn read(connection: &mut Connection, settings: Settings) -> anyhow::Result<(MaintenanceFacts, Tables)> {
    let (facts, tables) = query(connection).await.map_err(Error::msg)?;
    let pinned = tokio::task::spawn_blocking(move || upgrade::pinned_mode(&settings.volume));
    let pinned_mode = pinned.await??;
    Ok((MaintenanceFacts { pinned_mode, ..facts }, tables))
}

async fn query(connection: &mut Connection) -> Result<(MaintenanceFacts, Tables), CqlError> {
    let mut auto_repair = true;
    // Versions without the setting lack the second table.
    for statement in AUTO_REPAIR {
        let is_true =
            |(value,): &(Option<String>,)| value.as_ref().is_some_and(|value| value.eq_ignore_ascii_case("true"));
        auto_repair = auto_repair && rows(connection, statement).await?.iter().any(is_true);
    }
    let queued = rows::<(i32,)>(connection, COMPACTIONS).await?.pop();
    let facts = MaintenanceFacts {
        storage_mode: storage_mode(rows(connection, STORAGE_MODE).await?),
        pinned_mode: None,
        auto_repair,
        queued_compactions: queued.map_or(0, |(tasks,)| tasks.unsigned_abs()),
        hint_window_seconds: hint_window(connection).await?.map(|window| window.as_secs()),
    };
    type Row = (String, String, Option<i32>, Option<BTreeMap<String, String>>);
    // No repair of this datacenter covers these, so they must count neither as repaired nor as overdue.
    let mut elsewhere = Vec::new();
    if has_other_datacenters(connection).await? {
        let topology = Topology::read(connection).await?;
        elsewhere = keyspaces(connection).await?;
        elsewhere.retain(|keyspace| topology.is_elsewhere(&keyspace.replication));
    }
    let mut tables = BTreeMap::new();
    for (keyspace, table, grace, compaction) in rows::<Row>(connection, TABLES).await? {
        if needs_repair(&keyspace) && elsewhere.iter().all(|other| other.name != keyspace) {
            let class = compaction.as_ref().and_then(|options| options.get("class"));
            let time_window = class.is_some_and(|class| class.ends_with("TimeWindowCompactionStrategy"));
            let facts = TableFacts::new(grace.unwrap_or(0).unsigned_abs(), time_window);
            tables.insert(format!("{keyspace}.{table}"), facts.pack());
        }
    }
    Ok((facts, Arc::new(tables)))
}

/// For how long this member keeps hints for one that is down.
async fn hint_window(connection: &mut Connection) -> Result<Option<Duration>, CqlError> {
    let enabled = rows::<(Option<String>,)>(connection, HINTS_ENABLED).await?.pop().and_then(|(value,)| value);
    if enabled.is_some_and(|value| value.eq_ignore_ascii_case("false")) {
        return Ok(Some(Duration::ZERO));
    }
    let window = rows::<(Option<String>,)>(connection, HINT_WINDOW).await?.pop().and_then(|(value,)| value);
    Ok(window.and_then(|text| humantime::parse_duration(&text).ok()))
}

/// Reads the result of [`STORAGE_MODE`]. The default is null, and Cassandra 4 has no such row.
pub(super) fn storage_mode(mut rows: Vec<(Option<String>,)>) -> Option<StorageMode> {
    rows.pop()?.0.map_or(Some(StorageMode::Compatible), |value| StorageMode::parse(&value))
}
