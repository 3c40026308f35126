//! The text of `postgresql.conf`. A later line wins: the defaults, the data directory's files, the user's settings, the pilot's.

use super::altered::{self, ALTERED};
use super::{Stage, Wanted};
use crate::dialect;
use bootstrap::database::postgresql::{PORT, Setting};
use std::path::Path;

const MEBIBYTE: u64 = 1 << 20;
/// Below two segments, a slot would be lost at almost every checkpoint.
const LEAST_WAL: u64 = 32 * MEBIBYTE;
/// The name of no standby and of no slot.
pub(super) const UNMATCHED: &str = "pilotmesh_sealed";

const DEFAULTS: &[(&str, &str)] = &[
    ("log_lock_waits", "on"),
    ("max_wal_senders", "24"),
    ("max_replication_slots", "32"),
    // The supervisor's sessions, and the pilots'.
    ("superuser_reserved_connections", "6"),
    ("reserved_connections", "4"),
    ("wal_receiver_timeout", "15s"),
];

/// Adopted files may set any of these, so each is written even if it has the server's default.
const OWNED: &[(&str, &str)] = &[
    ("allow_alter_system", "off"),
    ("archive_cleanup_command", ""),
    ("archive_mode", "off"),
    ("archive_timeout", "0"),
    ("data_sync_retry", "off"),
    ("fsync", "on"),
    ("full_page_writes", "on"),
    ("hot_standby", "on"),
    ("hot_standby_feedback", "on"),
    ("idle_replication_slot_timeout", "0"),
    ("logging_collector", "off"),
    ("promote_trigger_file", ""),
    ("recovery_end_command", ""),
    ("recovery_min_apply_delay", "0"),
    ("recovery_target", ""),
    ("recovery_target_lsn", ""),
    ("recovery_target_name", ""),
    ("recovery_target_time", ""),
    ("recovery_target_timeline", "latest"),
    ("recovery_target_xid", ""),
    ("restart_after_crash", "off"),
    ("restore_command", ""),
    ("unix_socket_group", ""),
    ("unix_socket_permissions", "0700"),
    ("wal_level", "logical"),
    ("wal_log_hints", "on"),
    ("wal_receiver_create_temp_slot", "off"),
    // At a recycled segment's end, stale bytes pass for the start of a record. A standby that reconnects there would stream
    // from the next segment, and acknowledge what follows a gap.
    ("wal_recycle", "off"),
];

/// How much WAL a slot may keep by default on a volume of this size, in bytes.
fn slot_cap(volume: u64) -> u64 {
    (volume / 4).max(LEAST_WAL)
}

/// The file's lines.
#[derive(Debug, Clone, Default)]
pub(super) struct Lines(pub(super) String);

impl Lines {
    pub(super) fn set(&mut self, name: &str, value: &str) {
        self.0.push_str(&format!("{}\n", Setting::new(name, value)));
    }

    /// Sets it if this major version has it.
    fn set_known(&mut self, major: u32, name: &str, value: &str) {
        if dialect::has_setting(major, name) {
            self.set(name, value);
        }
    }

    pub(super) fn set_path(&mut self, name: &str, path: &Path) {
        self.set(name, &path.to_string_lossy());
    }

    fn set_size(&mut self, name: &str, bytes: u64) {
        // The server takes at most this number.
        self.set(name, &format!("{}MB", (bytes / MEBIBYTE).min(u64::from(i32::MAX.unsigned_abs()))));
    }

    /// The defaults for this memory limit and this volume, in bytes.
    pub(super) fn defaults(major: u32, memory: Option<u64>, volume: Option<u64>) -> Self {
        let mut lines = Self::default();
        for (name, value) in DEFAULTS {
            lines.set_known(major, name, value);
        }
        if let Some(memory) = memory {
            lines.set_size("shared_buffers", (memory / 4).max(16 * MEBIBYTE));
            lines.set_size("effective_cache_size", (memory / 4 * 3).max(MEBIBYTE));
            lines.set_size("maintenance_work_mem", (memory / 16).clamp(8 * MEBIBYTE, 1024 * MEBIBYTE));
        }
        if let Some(volume) = volume {
            // Some file systems report a size that changes with every write.
            let volume = volume - volume % (256 * MEBIBYTE);
            lines.set_size("max_slot_wal_keep_size", slot_cap(volume));
            lines.set_size("max_wal_size", (volume / 8).clamp(3 * LEAST_WAL, 4096 * MEBIBYTE));
            // A rewind reads back to the last checkpoint before the fork.
            lines.set_size("wal_keep_size", (volume / 16).clamp(LEAST_WAL, 512 * MEBIBYTE));
        }
        lines
    }

    pub(super) fn add_users(&mut self, data: &Path, settings: &[(String, String)]) {
        self.set_path("include_if_exists", &data.join("postgresql.conf"));
        if data.join(ALTERED).exists() {
            self.set_path("include_if_exists", &data.join(ALTERED));
        }
        for (name, value) in altered::without_outranked(data, settings) {
            self.set(&name, &value);
        }
    }

    pub(super) fn add_owned(&mut self, major: u32) {
        for (name, value) in OWNED {
            self.set_known(major, name, value);
        }
        self.set("port", &PORT.to_string());
    }

    /// `conninfo` leads to the upstream, if there is one.
    pub(super) fn add_wanted(&mut self, major: u32, wanted: &Wanted, conninfo: &str) {
        // Background workers pass `pg_hba.conf`.
        if wanted.is_fenced {
            self.set("default_transaction_read_only", "on");
            // A job, its role or its database can override that default.
            self.set("cron.launch_active_jobs", "off");
        }
        self.set("primary_conninfo", conninfo);
        self.set("primary_slot_name", wanted.upstream.as_ref().map_or("", |stream| stream.slot.as_str()));
        self.set("synchronous_standby_names", &wanted.synchronous_standby_names);
        // The setting has no effect on a standby, but in early minor releases a missing slot fails every parallel query.
        let unset = if wanted.upstream.is_some() { "" } else { UNMATCHED };
        self.set_known(
            major,
            "synchronized_standby_slots",
            wanted.synchronized_standby_slots.as_deref().unwrap_or(unset),
        );
        let syncs_slots = wanted.syncs_slots && wanted.upstream.is_some();
        self.set_known(major, "sync_replication_slots", if syncs_slots { "on" } else { "off" });
        // Without an interval, a subscription's worker confirms nothing to its source unless that demands a reply.
        self.set("wal_receiver_status_interval", if wanted.stage == Stage::Promoted { "0" } else { "1s" });
        // On a primary, it is the pause before a failed subscription is tried again.
        if wanted.stage != Stage::Leading {
            self.set("wal_retrieve_retry_interval", "100ms");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bootstrap::database::postgresql::{is_owned, parse_settings};

    #[test]
    fn sizes_follow_the_container_and_the_volume() {
        let text = Lines::defaults(18, Some(2 << 30), Some(10 << 30)).0;
        assert!(text.contains("shared_buffers = '512MB'\n"), "{text}");
        assert!(text.contains("max_slot_wal_keep_size = '2560MB'\n"), "{text}");
        assert!(parse_settings(&text).unwrap().iter().all(|setting| !is_owned(&setting.name)));
    }

    #[test]
    fn every_setting_that_outranks_the_users_is_refused_in_a_spec() {
        let mut lines = Lines::default();
        lines.add_owned(18);
        lines.add_wanted(18, &Wanted::sealed(), "");
        for setting in parse_settings(&lines.0).unwrap() {
            assert!(is_owned(&setting.name), "{}", setting.name);
        }
    }

    #[test]
    fn subscriptions_confirm_only_in_an_open_term_and_retry_slowly() {
        let text = |stage| {
            let mut lines = Lines::default();
            lines.add_wanted(18, &Wanted { stage, ..Wanted::sealed() }, "");
            lines.0
        };
        assert!(text(Stage::Standby).contains("status_interval = '1s'\nwal_retrieve_retry_interval = '100ms'\n"));
        assert!(text(Stage::Promoted).contains("status_interval = '0'\n"));
        assert!(text(Stage::Leading).ends_with("status_interval = '1s'\n"));
    }

    #[test]
    fn only_a_member_that_may_be_promoted_waits_for_a_missing_slot() {
        let text = |upstream| {
            let mut lines = Lines::default();
            lines.add_wanted(18, &Wanted { upstream, ..Wanted::sealed() }, "");
            lines.0
        };
        let stream = super::super::Stream { address: [10, 0, 0, 3].into(), slot: "a".to_owned(), name: "b".to_owned() };
        assert!(text(Some(stream)).contains("synchronized_standby_slots = ''\n"));
        assert!(text(None).contains("synchronized_standby_slots = 'pilotmesh_sealed'\n"));
    }
}
