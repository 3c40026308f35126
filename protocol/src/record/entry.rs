//! The entries that the cluster state keeps as untyped JSON in its `later` maps, and whether this pilot can read them.
//!
//! Their released accessors cannot fail, and return an empty value for an unreadable entry. So code that acts on a
//! cluster state calls [`check`] first, or [`Entry::is_readable`] for each entry that it needs.

use crate::backup::defaults::BackupDefaults;
use crate::backup::protection::Protection;
use crate::backup::retention;
use crate::coverage::{self, LeftOut};
use crate::datacenter::{LOCK_KEY, LockRecord};
use crate::factors::{self, RecordedFactors};
use crate::handled::{self, Handled};
use crate::id::DatabaseIdentity;
use crate::job::replication::{self, ReplicationChange};
use crate::rebuild::{REBUILD, RebuildRecord};
use crate::record::ClusterState;
use crate::record::copies::{self, AcceptedCopies};
use crate::record::rack_restart::{self, RackRestart};
use crate::record::spares::{self, GatedMembers, Spares};
use crate::recovery::{self, Recovery};
use crate::regroup::{self, RegroupRecord};
use crate::removal::{self, Removal};
use crate::restore::BackupDetails;
use crate::stale;
use crate::standby::Site;
use crate::upgrade_pause::{self, UpgradePause};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// One entry that this release knows. Other keys are preserved, and never read.
#[derive(Debug, Clone, Copy)]
pub struct Entry {
    place: Place,
    key: &'static str,
    parses: fn(&Value) -> bool,
}

#[derive(Debug, Clone, Copy)]
enum Place {
    Top,
    Jobs,
}

impl Entry {
    /// The members that have a spare.
    pub const SPARES: Self = Self::new::<Spares>(Place::Top, spares::KEY);
    /// The generations of a replication group.
    pub const REGROUP: Self = Self::new::<RegroupRecord>(Place::Top, regroup::KEY);
    /// The members that must copy all data again.
    pub const STALE: Self = Self::new::<BTreeSet<DatabaseIdentity>>(Place::Top, stale::KEY);
    /// The pause of an upgrade.
    pub const UPGRADE_PAUSE: Self = Self::new::<UpgradePause>(Place::Top, upgrade_pause::KEY);
    /// The running and the incomplete restores.
    pub const BACKUP_DETAILS: Self = Self::new::<BackupDetails>(Place::Jobs, BackupDetails::KEY);
    /// The cluster's role as a site.
    pub const SITE: Self = Self::new::<Site>(Place::Jobs, Site::KEY);
    /// The lock that datacenters share.
    pub const TOPOLOGY_LOCK: Self = Self::new::<LockRecord>(Place::Jobs, LOCK_KEY);

    const ALL: &[Self] = &[
        Self::SPARES,
        Self::REGROUP,
        Self::STALE,
        Self::UPGRADE_PAUSE,
        Self::BACKUP_DETAILS,
        Self::SITE,
        Self::TOPOLOGY_LOCK,
        Self::new::<GatedMembers>(Place::Top, spares::GATED_KEY),
        Self::new::<AcceptedCopies>(Place::Top, copies::KEY),
        Self::new::<RecordedFactors>(Place::Top, factors::KEY),
        Self::new::<RackRestart>(Place::Top, rack_restart::KEY),
        Self::new::<BackupDefaults>(Place::Jobs, BackupDefaults::KEY),
        Self::new::<Protection>(Place::Jobs, Protection::KEY),
        Self::new::<retention::Stored>(Place::Jobs, retention::Stored::KEY),
        Self::new::<String>(Place::Jobs, Site::SETBACK),
        Self::new::<BTreeMap<String, Handled>>(Place::Jobs, handled::KEY),
        Self::new::<LeftOut>(Place::Jobs, coverage::KEY),
        Self::new::<RebuildRecord>(Place::Jobs, REBUILD),
        Self::new::<Recovery>(Place::Jobs, recovery::KEY),
        Self::new::<ReplicationChange>(Place::Jobs, replication::KEY),
        Self::new::<Removal>(Place::Jobs, removal::KEY),
    ];

    const fn new<T: DeserializeOwned>(place: Place, key: &'static str) -> Self {
        Self { place, key, parses: |value| T::deserialize(value).is_ok() }
    }

    /// Whether the entry is absent, or has a form that this pilot knows.
    pub fn is_readable(self, record: &ClusterState) -> bool {
        self.unreadable_value(record).is_none()
    }

    fn unreadable_value(self, record: &ClusterState) -> Option<&Value> {
        let entries = match self.place {
            Place::Top => &record.later,
            Place::Jobs => &record.jobs.later,
        };
        entries.get(self.key).filter(|value| !(self.parses)(value))
    }

    fn path(self) -> String {
        match self.place {
            Place::Top => format!("`{}`", self.key),
            Place::Jobs => format!("`jobs.{}`", self.key),
        }
    }
}

/// The entries that a newer pilot or a manual edit has left in an unknown form.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read {} in the cluster state ConfigMap", .paths.join(", "))]
pub struct Unreadable {
    paths: Vec<String>,
}

/// Checks that every accessor returns what this cluster state holds.
///
/// # Errors
/// If any entry is unreadable.
pub fn check(record: &ClusterState) -> Result<(), Unreadable> {
    let unreadable = Entry::ALL.iter().filter(|entry| !entry.is_readable(record));
    let paths: Vec<String> = unreadable.map(|entry| entry.path()).collect();
    if paths.is_empty() { Ok(()) } else { Err(Unreadable { paths }) }
}

/// Carries the unreadable entries of a cluster state over to the one that replaces it.
pub fn keep_unreadable(read: &ClusterState, next: &mut ClusterState) {
    for entry in Entry::ALL {
        let Some(value) = entry.unreadable_value(read) else { continue };
        let entries = match entry.place {
            Place::Top => &mut next.later,
            Place::Jobs => &mut next.jobs.later,
        };
        entries.insert(entry.key.to_owned(), value.clone());
    }
}
