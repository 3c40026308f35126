//! The maintenance that a member needs.
//!
//! A full quota is cured in three steps, each of which follows from the member's figures: compact the history, defragment every
//! member, and disarm the alarm.

use protocol::named_call::{Maintenance, MaintenanceScope};

/// Drops the history of all keys.
pub const COMPACT: &str = "compact";
/// Rewrites the member's database file without its free pages.
pub const DEFRAGMENT: &str = "defragment";
/// Clears the alarm of a full quota.
pub const DISARM: &str = "disarm";
/// Removes a learner that an abandoned join has left. A dash and its ID follow.
pub const REMOVE_LEARNER: &str = "remove-learner";
/// Creates the users, and enables authentication.
pub const ENABLE_AUTHENTICATION: &str = "enable-authentication";

/// A member's database file. Sizes are in bytes. Start from `default()`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Storage {
    /// The size of the file, which counts against the quota.
    pub size: u64,
    /// The part of it that holds data. It is out of date after a compaction, until the next write.
    pub in_use: u64,
    /// The quota. Zero if there is none.
    pub quota: u64,
    /// The current revision.
    pub revision: u64,
    /// The revision before which the history is gone.
    pub compacted: u64,
    /// Whether the alarm is set, so that the cluster refuses writes.
    pub is_full: bool,
    /// The value of `compacted` when the file was last defragmented or had no alarm, if that is known.
    pub defragmented_at: Option<u64>,
    /// False if the volume has no room for a copy of the data, or the file was defragmented a moment ago.
    pub may_defragment: bool,
    /// The number of unused bytes from which defragmenting is worth a pause.
    pub defragment_above: u64,
}

impl Storage {
    /// Whether these bytes are at least this many percent of the quota.
    fn fills(&self, bytes: u64, percent: u64) -> bool {
        self.quota > 0 && bytes >= self.quota / 100 * percent
    }

    /// Expiring leases raise the revision also under the alarm, so each compaction is followed by a defragmentation.
    fn needs_compaction(&self) -> bool {
        let is_stuck = self.is_full && self.fills(self.size, 90) && self.fills(self.in_use, 85);
        is_stuck && self.compacted < self.revision && self.defragmented_at == Some(self.compacted)
    }

    fn needs_defragmentation(&self) -> bool {
        if self.is_full && self.fills(self.size, 90) {
            return self.defragmented_at != Some(self.compacted) || !self.fills(self.in_use, 85);
        }
        let unused = self.size.saturating_sub(self.in_use);
        let is_wasteful = unused >= self.defragment_above && unused >= self.size / 3;
        let is_nearly_full = self.fills(self.size, 80) && unused >= self.size / 4;
        is_wasteful || is_nearly_full
    }
}

/// The maintenance that this file needs.
pub fn of_storage(storage: &Storage) -> Vec<Maintenance> {
    let mut due = Vec::new();
    if storage.needs_compaction() {
        let reason = "the quota is full: compacting the history of all keys";
        due.push(Maintenance::new(COMPACT, MaintenanceScope::Cluster, reason));
    }
    if storage.may_defragment && storage.needs_defragmentation() {
        let reason = "defragmenting its database file to free the unused pages";
        due.push(Maintenance::new(DEFRAGMENT, MaintenanceScope::Blocking, reason));
    }
    if storage.is_full && !storage.fills(storage.size, 90) {
        let reason = "every member has room again: disarming the quota alarm";
        due.push(Maintenance::new(DISARM, MaintenanceScope::Unanimous, reason));
    }
    due
}

#[cfg(test)]
mod tests {
    use super::*;

    fn storage(size: u64, in_use: u64) -> Storage {
        Storage {
            size,
            in_use,
            quota: 1000,
            revision: 50,
            defragmented_at: Some(0),
            may_defragment: true,
            defragment_above: 200,
            ..Storage::default()
        }
    }

    fn names(storage: Storage) -> Vec<String> {
        of_storage(&storage).into_iter().map(|maintenance| maintenance.name).collect()
    }

    #[test]
    fn full_quota_is_compacted_then_defragmented_then_disarmed() {
        let full = Storage { is_full: true, ..storage(1000, 990) };
        assert_eq!(names(full), [COMPACT]);
        let compacted = Storage { compacted: 50, ..full };
        assert_eq!(names(compacted), [DEFRAGMENT]);
        assert_eq!(names(Storage { revision: 51, ..compacted }), [DEFRAGMENT], "a lease has expired");
        assert_eq!(names(Storage { size: 100, in_use: 100, defragmented_at: Some(50), ..compacted }), [DISARM]);
    }

    #[test]
    fn quota_full_of_live_keys_is_left_to_the_user() {
        let full = Storage { is_full: true, compacted: 50, defragmented_at: Some(50), ..storage(990, 990) };
        assert_eq!(names(full), [""; 0]);
        assert_eq!(names(Storage { quota: 2000, ..full }), [DISARM]);
    }

    #[test]
    fn history_is_kept_if_defragmenting_is_enough() {
        assert_eq!(names(Storage { is_full: true, ..storage(1000, 800) }), [DEFRAGMENT]);
    }

    #[test]
    fn file_is_defragmented_only_if_that_gains_enough() {
        assert_eq!(names(storage(600, 350)), [DEFRAGMENT]);
        assert_eq!(names(storage(300, 110)), [""; 0]);
        assert_eq!(names(storage(700, 490)), [""; 0]);
        assert_eq!(names(storage(800, 590)), [DEFRAGMENT]);
        assert_eq!(names(Storage { may_defragment: false, ..storage(600, 350) }), [""; 0]);
    }
}
