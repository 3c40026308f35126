//! Finds the parts of a 5.0 schema that Cassandra 4 cannot load.
//!
//! Cassandra 5.0 accepts them in every storage mode. The schema cannot be queried while the database is down, so they are noted
//! on the volume whenever it changes.

use super::cql::rows;
use super::notes;
use super::rows::Local;
use super::settings::Settings;
use super::wire::{Connection, CqlError};
use crate::error_text::shown;
use crate::wire::access;
use anyhow::{Error, anyhow};
use policies::world::version::Version;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// The time allowed for one reading, and the least time between the starts of two.
const READ_WITHIN: Duration = Duration::from_secs(10);

/// Marks a table option that Cassandra 4 lacks. Its column stays in the headers of the schema's own SSTables even after the
/// table is dropped, and Cassandra 4 does not open an SSTable with an unknown column.
const PERMANENT: &str = "cannot be undone";

/// A note of more than 1 kB cannot be read back.
const LONGEST_NOTE: usize = 900;

type Options = Option<BTreeMap<String, String>>;

/// Follows the schema of one database process.
#[derive(Default)]
pub(super) struct Watch {
    /// The schema version that the note describes.
    noted: Arc<Mutex<Option<String>>>,
    started: Option<Instant>,
}

impl Watch {
    /// Starts a reading if the schema has changed since the last one.
    pub(super) fn follow(&mut self, settings: &Settings, address: SocketAddr, local: &Local) {
        let is_five = local.version.as_deref().and_then(Version::parse) >= Version::parse("5.0");
        let is_noted = *self.noted.lock().unwrap_or_else(PoisonError::into_inner) == local.schema;
        if !is_five || is_noted || self.started.is_some_and(|at| at.elapsed() < READ_WITHIN) {
            return;
        }
        self.started = Some(Instant::now());
        let (noted, settings, schema) = (Arc::clone(&self.noted), settings.clone(), local.schema.clone());
        tokio::spawn(async move {
            match refresh(settings, address).await {
                Ok(()) => *noted.lock().unwrap_or_else(PoisonError::into_inner) = schema,
                Err(error) => {
                    tracing::warn!(error = %shown(error), "cannot check whether Cassandra 4 could load the schema")
                }
            }
        });
    }
}

/// Whether the schema on this volume needs Cassandra 5.
pub(super) fn needs_five(volume: &Path) -> io::Result<bool> {
    Ok(notes::read(volume, notes::NEWER_SCHEMA)?.is_some_and(|note| !note.is_empty()))
}

async fn refresh(settings: Settings, address: SocketAddr) -> anyhow::Result<()> {
    let read = async { find(&mut Connection::open(address, access(&settings, true)).await?).await };
    let found = timeout(READ_WITHIN, read).await.map_err(|_| anyhow!("timed out"))?;
    let found = found.map_err(Error::msg)?;
    tokio::task::spawn_blocking(move || note(&settings.volume, found)).await?
}

fn note(volume: &Path, mut found: BTreeSet<String>) -> anyhow::Result<()> {
    let before = notes::read(volume, notes::NEWER_SCHEMA)?.unwrap_or_default();
    if before.contains(PERMANENT) && !found.iter().any(|line| line.contains(PERMANENT)) {
        found
            .insert(format!("an earlier use of allow_auto_snapshot, incremental_backups or auto_repair ({PERMANENT})"));
    }
    let mut lines = Vec::from_iter(found);
    // These must survive when the note is cut.
    lines.sort_by_key(|line| !line.contains(PERMANENT));
    if !lines.is_empty() {
        tracing::info!(features = lines.join("; "), "the schema prevents a rollback to Cassandra 4");
    }
    let mut text = lines.join("\n");
    if text.len() > LONGEST_NOTE {
        text.truncate(text.floor_char_boundary(LONGEST_NOTE));
        text.push_str("...\nthe pilot's log has the whole list");
    }
    if text == before {
        return Ok(());
    }
    notes::write(volume, notes::NEWER_SCHEMA, &text).map_err(Error::msg)
}

/// One line for each part of the schema that Cassandra 4 cannot load.
async fn find(connection: &mut Connection) -> Result<BTreeSet<String>, CqlError> {
    let mut found = BTreeSet::new();
    let indexes = "SELECT keyspace_name, index_name, options FROM system_schema.indexes";
    for (keyspace, index, options) in rows::<(String, String, Options)>(connection, indexes).await? {
        if is_class(&options, "class_name", "StorageAttachedIndex") || is_class(&options, "class_name", "sai") {
            found.insert(format!("SAI index {keyspace}.{index}"));
        }
    }
    for kind in ["table", "view"] {
        type Row = (String, String, Options, Option<bool>, Option<bool>);
        let columns = "compaction, allow_auto_snapshot, incremental_backups";
        let statement = format!("SELECT keyspace_name, {kind}_name, {columns} FROM system_schema.{kind}s");
        for (keyspace, name, compaction, snapshot, backups) in rows::<Row>(connection, &statement).await? {
            if is_class(&compaction, "class", "UnifiedCompactionStrategy") {
                found.insert(format!("UnifiedCompactionStrategy of {kind} {keyspace}.{name}"));
            }
            for (option, value) in [("allow_auto_snapshot", snapshot), ("incremental_backups", backups)] {
                if value.is_some() {
                    found.insert(format!("option {option} of {kind} {keyspace}.{name} ({PERMANENT})"));
                }
            }
        }
    }
    // These columns exist only where AutoRepair does, and are written only while it is on.
    let statement = "SELECT table_name, column_name FROM system_schema.columns WHERE keyspace_name = 'system_schema'";
    for (source, column) in rows::<(String, String)>(connection, statement).await? {
        if column == "auto_repair" && ["tables", "views"].contains(&source.as_str()) {
            let values =
                rows::<(Options,)>(connection, &format!("SELECT auto_repair FROM system_schema.{source}")).await?;
            if values.iter().any(|(options,)| options.is_some()) {
                found.insert(format!("option auto_repair, which AutoRepair gives to {source} ({PERMANENT})"));
            }
        }
    }
    // The types are read as JSON, because some of these columns are lists.
    for (kind, name, types, source) in [
        ("a column of table", "table_name", "type", "columns"),
        ("a dropped column of table", "table_name", "type", "dropped_columns"),
        ("type", "type_name", "field_types", "types"),
        ("function", "function_name", "argument_types", "functions"),
        ("function", "function_name", "return_type", "functions"),
    ] {
        let statement = format!("SELECT keyspace_name, {name}, toJson({types}) FROM system_schema.{source}");
        for (keyspace, name, types) in rows::<(String, String, Option<String>)>(connection, &statement).await? {
            if types.is_some_and(|types| types.contains("vector<")) {
                found.insert(format!("vector in {kind} {keyspace}.{}", name.escape_debug()));
            }
        }
    }
    Ok(found)
}

/// Whether an option names this Java class, with or without its package. Cassandra ignores the case of an index's short name.
fn is_class(options: &Options, option: &str, class: &str) -> bool {
    let value = options.as_ref().and_then(|options| options.get(option));
    value.and_then(|value| value.rsplit('.').next()).is_some_and(|name| name.eq_ignore_ascii_case(class))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::versions;

    #[test]
    fn older_version_is_refused_until_the_features_are_gone_and_for_good_after_a_new_table_option() {
        let folder = tempfile::tempdir().expect("a folder");
        let table = folder.path().join("data/shop/items-1");
        std::fs::create_dir_all(&table).expect("a table");
        std::fs::write(table.join("nb-1-big-Data.db"), "").expect("a file");
        let readable_from = |found: &[&str]| {
            note(folder.path(), found.iter().map(|line| (*line).to_owned()).collect()).expect("noted");
            versions::of_data(folder.path()).readable_from.expect("known")
        };
        assert_eq!(readable_from(&[]), "4.0");
        assert_eq!(readable_from(&["SAI index shop.by_name"]), "5.0");
        let many: Vec<String> = (0..500).map(|index| format!("SAI index shop.by_{index}")).collect();
        assert_eq!(readable_from(&many.iter().map(String::as_str).collect::<Vec<_>>()), "5.0");
        assert_eq!(readable_from(&[]), "4.0");
        assert_eq!(readable_from(&[&format!("option incremental_backups of table shop.items ({PERMANENT})")]), "5.0");
        assert_eq!(readable_from(&[]), "5.0");
    }
}
