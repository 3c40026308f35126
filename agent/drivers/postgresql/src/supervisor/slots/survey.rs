//! The replication slots of the local server.

use crate::sql::{Connection, Row, SqlError};
use election::{Lsn, VoterId};
use std::collections::BTreeSet;
use steps::database::postgresql::slots::Slot;

const SERVER: &str = "SELECT pg_is_in_recovery(), \
    CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END, \
    pg_size_bytes(current_setting('max_slot_wal_keep_size')), \
    EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'), \
    current_setting('server_version_num')::int / 10000, pg_postmaster_start_time() < now() - interval '1 day'";
/// The columns that exist from 17 on are read as JSON.
const SLOTS: &str = "SELECT slot_name, slot_type = 'logical', active, temporary, restart_lsn, \
    wal_status = 'lost' OR j->>'invalidation_reason' IS NOT NULL, (j->>'failover')::bool, (j->>'synced')::bool, \
    xmin IS NOT NULL OR catalog_xmin IS NOT NULL, wal_status IN ('unreserved', 'lost') \
    FROM pg_replication_slots s, to_jsonb(s) AS j ORDER BY slot_name";

/// A row of `pg_replication_slots`.
#[derive(Debug, Clone, Default)]
pub(super) struct Listed {
    pub(super) name: String,
    pub(super) is_logical: bool,
    pub(super) is_active: bool,
    pub(super) is_temporary: bool,
    pub(super) restart: Option<Lsn>,
    pub(super) is_invalidated: bool,
    pub(super) is_failover: bool,
    /// Whether it was copied from a primary. That stays true after a promotion.
    pub(super) is_synced: bool,
    /// Whether it keeps vacuum from removing rows.
    pub(super) holds_rows: bool,
    /// Whether it needs more WAL than `max_slot_wal_keep_size` allows.
    pub(super) exceeds_cap: bool,
    /// Whether it is the slot of a peer.
    pub(super) is_for_peer: bool,
}

impl Listed {
    pub(super) async fn read(connection: &Connection, me: VoterId, peers: &[VoterId]) -> Result<Vec<Self>, SqlError> {
        let of_peers: Vec<String> = peers.iter().map(|peer| peer.slot_name(me)).collect();
        let slot = |row: &Row| Self {
            name: row.text(0).to_owned(),
            is_logical: row.flag(1),
            is_active: row.flag(2),
            is_temporary: row.flag(3),
            restart: row.lsn(4),
            is_invalidated: row.flag(5),
            is_failover: row.flag(6),
            is_synced: row.flag(7),
            holds_rows: row.flag(8),
            exceeds_cap: row.flag(9),
            is_for_peer: of_peers.iter().any(|name| name == row.text(0)),
        };
        Ok(connection.poll_rows(SLOTS).await?.iter().map(slot).collect())
    }

    /// The physical slots, as the plan takes them.
    pub(super) fn physical(slots: &[Self]) -> Vec<Slot> {
        let mut physical = Vec::new();
        for listed in slots.iter().filter(|listed| !listed.is_logical && !listed.is_temporary) {
            let mut slot = Slot::new(listed.name.clone());
            slot.active = listed.is_active;
            slot.restart = listed.restart;
            slot.lost = listed.is_invalidated;
            physical.push(slot);
        }
        physical
    }
}

/// The slots at one moment, and what is needed to judge them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Survey {
    pub(super) is_standby: bool,
    /// The end of the WAL that a primary has flushed, or that a standby has replayed.
    pub(super) reached: Option<Lsn>,
    /// `max_slot_wal_keep_size` in bytes, unless it is unlimited.
    pub(super) cap: Option<u64>,
    pub(super) is_streaming: bool,
    /// True before 17.
    pub(super) lacks_failover_slots: bool,
    /// True before 16.
    pub(super) lacks_standby_decoding: bool,
    pub(super) has_run_for_a_day: bool,
    pub(super) slots: Vec<Listed>,
    /// On a standby, where its primary's timeline begins.
    pub(super) fork: Option<Lsn>,
}

impl Survey {
    pub(super) async fn read(connection: &Connection, me: VoterId, peers: &[VoterId]) -> Result<Self, SqlError> {
        let slots = Listed::read(connection, me, peers).await?;
        let server = connection.poll_row(SERVER).await?;
        let major: Option<u32> = server.number(4);
        Ok(Self {
            is_standby: server.flag(0),
            reached: server.lsn(1),
            cap: server.number(2),
            is_streaming: server.flag(3),
            lacks_failover_slots: major.is_some_and(|major| major < 17),
            lacks_standby_decoding: major.is_some_and(|major| major < 16),
            has_run_for_a_day: server.flag(5),
            slots,
            fork: None,
        })
    }

    /// The logical failover slots that are usable here, or would be after a promotion.
    pub(crate) fn failover_slots(&self) -> BTreeSet<String> {
        let usable = self.slots.iter().filter(|slot| slot.is_failover && !slot.is_temporary && !slot.is_invalidated);
        usable.filter(|slot| slot.is_synced || !self.is_standby).map(|slot| slot.name.clone()).collect()
    }

    /// The slots that remain from this standby's time as the primary, and do harm.
    ///
    /// The server synchronizes no slot while it has an unsynchronized one with the name of a failover slot. And a peer's slot
    /// keeps its last `xmin`, which the standby's feedback would impose on the new primary for good.
    ///
    /// A standby of 15 cannot read a logical slot, and does not invalidate it when replay removes catalog rows that it needs.
    /// After another promotion, it could decode wrongly.
    ///
    /// Every server starts as a standby, so only one that streams in an opened term is known not to need them again.
    pub(super) fn leftovers(&self, is_admitted: bool) -> Vec<&str> {
        if !self.is_standby || !self.is_streaming || !is_admitted {
            return Vec::new();
        }
        let is_harmful = |slot: &Listed| {
            (slot.is_failover && !slot.is_synced)
                || (slot.is_for_peer && slot.holds_rows)
                || (slot.is_logical && self.lacks_standby_decoding)
        };
        self.slots.iter().filter(|slot| !slot.is_active && is_harmful(slot)).map(|slot| slot.name.as_str()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn former_primary() -> Survey {
        let named = |name: &str| Listed { name: name.to_owned(), holds_rows: true, ..Listed::default() };
        let slots = vec![
            Listed { is_logical: true, is_failover: true, ..named("created_here") },
            Listed { is_logical: true, is_failover: true, is_synced: true, ..named("synchronized") },
            Listed { is_logical: true, ..named("decodes_on_standby") },
            Listed { is_for_peer: true, ..named("peer_with_xmin") },
            Listed { is_for_peer: true, holds_rows: false, ..named("idle_peer") },
            named("physical_of_user"),
        ];
        Survey { is_standby: true, is_streaming: true, slots, ..Survey::default() }
    }

    #[test]
    fn former_primary_drops_only_what_blocks_sync_or_vacuum() {
        assert_eq!(former_primary().leftovers(true), ["created_here", "peer_with_xmin"]);
    }

    #[test]
    fn member_that_may_lead_again_keeps_its_slots() {
        assert!(former_primary().leftovers(false).is_empty());
        assert!(Survey { is_streaming: false, ..former_primary() }.leftovers(true).is_empty());
        assert!(Survey { is_standby: false, ..former_primary() }.leftovers(true).is_empty());
    }
}
