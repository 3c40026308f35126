//! Finds the subscriptions that do not apply their source's changes.

use crate::sql::{Connection, SqlError};
use std::collections::BTreeMap;

/// A worker that cannot connect counts no error, but receives nothing. One with `disable_on_error` stops after its first.
const QUERY: &str = "SELECT s.oid, s.subname, coalesce(apply_error_count + sync_error_count, 0), \
    CASE WHEN subenabled THEN NOT EXISTS (SELECT FROM pg_stat_subscription w \
        WHERE w.subid = s.oid AND relid IS NULL AND received_lsn IS NOT NULL) \
    ELSE subdisableonerr AND apply_error_count + sync_error_count > 0 END \
    FROM pg_subscription s LEFT JOIN pg_stat_subscription_stats ON subid = s.oid";

/// One look at a subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Look {
    name: String,
    errors: u64,
    is_stopped: bool,
}

/// The last look at each subscription, by its OID.
#[derive(Debug, Default)]
pub(super) struct Subscriptions(BTreeMap<u32, Look>);

impl Subscriptions {
    /// The names of those that have had errors since the last call, or were stopped both times.
    pub(super) async fn failing(&mut self, connection: &Connection) -> Result<Vec<String>, SqlError> {
        let mut looks = BTreeMap::new();
        for row in connection.rows(QUERY).await? {
            let errors = row.number(2).unwrap_or_default();
            let look = Look { name: row.text(1).to_owned(), errors, is_stopped: row.flag(3) };
            looks.insert(row.number(0).unwrap_or_default(), look);
        }
        Ok(self.compare(looks))
    }

    fn compare(&mut self, looks: BTreeMap<u32, Look>) -> Vec<String> {
        let mut failing = Vec::new();
        for (oid, now) in &looks {
            let Some(before) = self.0.get(oid) else { continue };
            if now.errors > before.errors || (now.is_stopped && before.is_stopped) {
                failing.push(now.name.clone());
            }
        }
        self.0 = looks;
        failing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_errors_and_a_restarting_worker_are_no_failure() {
        let mut subscriptions = Subscriptions::default();
        let mut fails = |errors, is_stopped| {
            let look = Look { name: "orders".to_owned(), errors, is_stopped };
            !subscriptions.compare(BTreeMap::from([(1, look)])).is_empty()
        };
        assert!(!fails(7, true));
        assert!(!fails(7, false));
        assert!(fails(8, false));
        assert!(!fails(8, true));
        assert!(fails(8, true));
    }
}
