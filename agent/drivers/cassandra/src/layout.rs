//! Keeps a base `cassandra.yaml` from changing the tokens, the partitioner or the storage mode of an existing cluster.
//!
//! A pilot that ignores the base file creates data with [`DEFAULTS`], whatever the file says. Cassandra refuses to start on that
//! data with another token count or partitioner, and another storage mode cannot be undone. So the file decides these settings
//! only for a new cluster, or once it agrees with the data. A note on the volume records that it does.

use super::base::Base;
use super::cql::rows;
use super::wire::{Connection, CqlError};
use super::{Cassandra, MEMBER_ANSWERS_WITHIN, notes, volume, yaml};
use crate::wire::access;
use anyhow::{Context, Error, bail};
use driver_core::{StartContext, StartKind};
use protocol::database::VolumeState;
use serde_json::Value;
use std::net::{IpAddr, SocketAddr};
use tokio::time::timeout;

/// The note that says which values the data has: [`FROM_FILE`] or [`FROM_DEFAULTS`]. Data without the note has the defaults.
const NOTE: &str = "cassandra-layout";
const FROM_FILE: &str = "cassandra.yaml";
const FROM_DEFAULTS: &str = "defaults";

/// The settings that shape the data, and their values if no file sets them.
const DEFAULTS: [(&str, &str); 3] =
    [("num_tokens", "16"), ("partitioner", "Murmur3Partitioner"), ("storage_compatibility_mode", "CASSANDRA_4")];

/// The SSTable format. Cassandra refuses `bti` in the default storage mode, so it is left out together with that mode.
const FORMAT: &str = "sstable";

impl Cassandra {
    /// Removes the settings from `base` that do not fit this member's data or the cluster that it joins.
    ///
    /// # Errors
    /// If the volume cannot be read or written, or a joiner needs the cluster's values and no member answers.
    pub(super) async fn keep_layout(&self, base: &mut Base, context: &StartContext) -> anyhow::Result<()> {
        let inherited = yaml::inherited(&self.settings, base)?;
        let differs = |(name, default): &(&str, &str)| inherited.get(*name).is_some_and(|value| !is(value, default));
        let differing: Vec<(&str, &str)> = DEFAULTS.into_iter().filter(differs).collect();
        let path = &self.settings.volume;
        let follows_file = if differing.is_empty() {
            true
        } else if volume::look(path, None) != VolumeState::Empty {
            let note = notes::read(path, NOTE).with_context(|| format!("cannot read {}", path.join(NOTE).display()))?;
            note.as_deref() == Some(FROM_FILE)
        } else {
            context.kind == StartKind::Found || !self.cluster_has(&differing, context).await?
        };
        match notes::write(path, NOTE, if follows_file { FROM_FILE } else { FROM_DEFAULTS }) {
            Err(error) if !differing.is_empty() => return Err(Error::msg(error)),
            // This start gets the same values with or without the note.
            Err(error) => tracing::warn!(%error, "cannot record the data layout on the volume"),
            Ok(()) => {}
        }
        if follows_file {
            return Ok(());
        }
        for (name, default) in differing {
            base.settings.remove(name);
            if name == "storage_compatibility_mode" {
                base.settings.remove(FORMAT);
            }
            tracing::warn!(
                "ignoring {name} in {}: this cluster's data was created with {default}. Set it to {default} in that file, or \
                 change it on purpose with `overrides` in the driver settings",
                base.path
            );
        }
        Ok(())
    }

    /// Whether the first member that answers runs with all these values.
    async fn cluster_has(&self, values: &[(&str, &str)], context: &StartContext) -> anyhow::Result<bool> {
        let mut failures = Vec::new();
        for member in context.seeds.iter().filter(|member| **member != context.address) {
            match timeout(MEMBER_ANSWERS_WITHIN, self.member_has(values, *member)).await {
                Ok(Ok(has)) => return Ok(has),
                Ok(Err(error)) => failures.push(format!("{member}: {error}")),
                Err(_) => failures.push(format!("{member}: timed out")),
            }
        }
        let names: Vec<&str> = values.iter().map(|(name, _)| *name).collect();
        bail!(
            "cannot join yet: cassandra.yaml sets {}, and no member reported the cluster's value [{}]",
            names.join(" and "),
            failures.join(", ")
        )
    }

    async fn member_has(&self, values: &[(&str, &str)], member: IpAddr) -> Result<bool, CqlError> {
        let address = SocketAddr::new(member, self.settings.ports.native);
        let mut connection = Connection::open(address, access(&self.settings, false)).await?;
        for (name, expected) in values {
            let statement = format!("SELECT value FROM system_views.settings WHERE name = '{name}'");
            // A setting that no file sets is null, and one that the member's version lacks has no row.
            let value = rows::<(Option<String>,)>(&mut connection, &statement).await?.pop().and_then(|(value,)| value);
            if value.is_some_and(|value| !is(&Value::String(value), expected)) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Whether a value means `default`. A class may be written with or without its package.
fn is(value: &Value, default: &str) -> bool {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    value.is_null() || text.trim_start_matches("org.apache.cassandra.dht.").eq_ignore_ascii_case(default)
}
