//! What an upgrade needs to know of the running primary, and the obstacles that `pg_upgrade --check` does not find.

use crate::container::TaskError;
use crate::sql::{Connection, SqlError};
use protocol::database::Disk;

const GIBIBYTE: u64 = 1 << 30;
/// Room for the dumps of the schemas, the new catalogs and their WAL.
const RESERVE: u64 = 256 << 20;

const QUERY: &str = "SELECT (SELECT rolname FROM pg_authid WHERE oid = 10), \
     (SELECT sum(pg_database_size(oid)) FROM pg_database), \
     (SELECT string_agg(quote_ident(spcname), ', ' ORDER BY spcname) FROM pg_tablespace WHERE oid >= 16384), \
     (SELECT string_agg(slot_name, ', ' ORDER BY slot_name) FROM pg_replication_slots \
      WHERE slot_type = 'logical' AND NOT temporary AND NOT active), \
     (SELECT string_agg(quote_ident(datname), ', ' ORDER BY datname) FROM pg_database \
      WHERE datlocprovider <> 'c' AND NOT datistemplate AND current_setting('server_version_num')::int < 180000)";

/// From data before 17, `pg_upgrade` silently drops logical slots, and the positions and table lists of subscriptions.
const NOT_CARRIED_OVER: &str = "SELECT (SELECT string_agg(slot_name, ', ' ORDER BY slot_name) FROM pg_replication_slots \
     WHERE slot_type = 'logical' AND NOT temporary), \
    (SELECT string_agg(quote_ident(subname), ', ' ORDER BY subname) FROM pg_subscription) \
    WHERE current_setting('server_version_num')::int < 170000";

#[derive(Debug, Default)]
pub(super) struct Survey {
    /// The role that `initdb` has created, which is the only one that `pg_upgrade` accepts.
    pub(super) superuser: String,
    /// The size of all databases, in bytes.
    pub(super) size: u64,
    tablespaces: Option<String>,
    idle_slots: Option<String>,
    lost_slots: Option<String>,
    lost_subscriptions: Option<String>,
    /// The databases whose text search folds case with libc now, and with their own locale provider from 18 on.
    refolded: Option<String>,
}

impl Survey {
    pub(super) async fn read(session: &Connection) -> Result<Self, SqlError> {
        let row = session.row(QUERY).await?;
        let lost = session.rows(NOT_CARRIED_OVER).await?.pop().unwrap_or_default();
        Ok(Self {
            superuser: row.text(0).to_owned(),
            size: row.number(1).unwrap_or_default(),
            tablespaces: row.get(2).map(str::to_owned),
            idle_slots: row.get(3).map(str::to_owned),
            lost_slots: lost.get(0).map(str::to_owned),
            lost_subscriptions: lost.get(1).map(str::to_owned),
            refolded: row.get(4).map(str::to_owned),
        })
    }

    /// The indexes that need a rebuild, and of which `pg_upgrade` does not warn.
    pub(super) fn stale_indexes(&self, new_major: u32) -> Option<String> {
        if new_major < 18 {
            return None;
        }
        let names = self.refolded.as_ref()?;
        Some(format!(
            "case is folded differently in databases with the ICU or builtin provider ({names}), which affects their \
             full-text and pg_trgm indexes and stored tsvector values"
        ))
    }

    /// Fails with every obstacle and its remedy.
    pub(super) fn check(&self, disk: Option<Disk>) -> Result<(), TaskError> {
        let mut obstacles = Vec::new();
        if let Some(names) = &self.tablespaces {
            obstacles.push(format!(
                "tablespaces cannot be staged ({names}): move their contents with ALTER ... SET TABLESPACE pg_default, \
                 and drop them"
            ));
        }
        if let Some(names) = &self.lost_subscriptions {
            obstacles.push(format!(
                "an upgrade from this version loses the positions of subscriptions ({names}): drop them, and \
                 initialize them again afterwards"
            ));
        }
        if let Some(names) = &self.lost_slots {
            obstacles.push(format!(
                "an upgrade from this version loses logical slots ({names}): stop writes, let their consumers catch \
                 up, drop the slots, and create them again afterwards"
            ));
        } else if let Some(names) = &self.idle_slots {
            obstacles.push(format!(
                "pg_upgrade needs logical slots to have read all WAL, but some have no consumer ({names}): start their \
                 consumers, or drop them"
            ));
        }
        let needed = self.size.saturating_add(RESERVE);
        if disk.is_some_and(|disk| disk.total.saturating_sub(disk.used) < needed) {
            obstacles.push(format!(
                "the volume has no room for a copy of the data: enlarge every member's volume until {} GiB are free",
                needed.div_ceil(GIBIBYTE)
            ));
        }
        if obstacles.is_empty() { Ok(()) } else { Err(TaskError::Refused(obstacles.join("; "))) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_obstacle_is_named() {
        let disk = Some(Disk { used: 3 * GIBIBYTE, total: 6 * GIBIBYTE });
        let mut survey = Survey { size: 2 * GIBIBYTE, ..Survey::default() };
        survey.check(disk).unwrap();
        survey.size = 3 * GIBIBYTE;
        survey.tablespaces = Some("fast".to_owned());
        survey.idle_slots = Some("debezium".to_owned());
        let findings = survey.check(disk).unwrap_err().to_string();
        for part in ["(fast)", "(debezium)", "4 GiB"] {
            assert!(findings.contains(part), "{findings}");
        }
    }
}
