//! Tells the load of the pilots and of replication from that of the clients.

use crate::sql::{Connection, SqlError};
use driver_core::Figure;
use driver_core::health::signs::{counter, gauge};
use driver_core::health::threads::OwnThreads;
use tokio::time::Instant;

pub(super) const OWN_TRANSACTIONS: &str = "postgresql_own_transactions";
pub(super) const CLIENT_CONNECTIONS: &str = "postgresql_client_connections";

/// The pilots run fewer transactions in a second. The rest is of clients whose sessions were too short to be seen.
const MOST_OWN_RATE: f64 = 10.0;
/// The same on the primary, which they watch more closely.
const MOST_OWN_RATE_OF_PRIMARY: f64 = 30.0;

/// Workers of these two kinds run the clients' queries. A standby synchronizes its slots in a session with its own name.
/// A session that is still logging in has no database.
const QUERY: &str = "SELECT count(datid) FILTER (WHERE is_client), count(*) FILTER (WHERE is_client AND datid = here), \
    pg_stat_get_db_xact_commit(here) + pg_stat_get_db_xact_rollback(here), \
    string_agg(pid::text, ' ') FILTER (WHERE NOT is_client AND backend_type NOT IN ('parallel worker', 'io worker')), \
    pg_is_in_recovery()::int \
    FROM (SELECT pid, datid, backend_type, backend_type = 'client backend' \
        AND application_name !~* '^pilotmesh|^v[0-9a-f]{16}_t[0-9]+$|slotsync worker$' AS is_client \
        FROM pg_stat_get_activity(NULL)) AS processes, \
    (SELECT oid AS here FROM pg_database WHERE datname = current_database()) AS own GROUP BY here";

/// Counts the pilots' transactions. The server counts only by database, so they are those of the pilots' database while no
/// client uses it.
#[derive(Default)]
pub(super) struct OwnLoad {
    transactions: f64,
    /// The total of that database at the last reading, unless a client was connected to it.
    last: Option<(Instant, f64)>,
}

impl OwnLoad {
    /// The figures, and the processes that work for no client.
    pub(super) async fn read(&mut self, connection: &Connection) -> Result<([Figure; 2], OwnThreads), SqlError> {
        let row = connection.poll_row(QUERY).await?;
        let has_no_client = row.number::<u32>(1) == Some(0);
        let most = if row.number::<u32>(4) == Some(0) { MOST_OWN_RATE_OF_PRIMARY } else { MOST_OWN_RATE };
        self.add(Instant::now(), row.number(2).filter(|_| has_no_client), most);
        let figures = [
            gauge(CLIENT_CONNECTIONS, "Open connections of clients.", row.number(0).unwrap_or_default()),
            counter(
                OWN_TRANSACTIONS,
                "The pilots' transactions, while no client uses their database.",
                self.transactions,
            ),
        ];
        Ok((figures, OwnThreads::Listed(row.text(3).split(' ').filter_map(|pid| pid.parse().ok()).collect())))
    }

    fn add(&mut self, now: Instant, total: Option<f64>, most_per_second: f64) {
        if let (Some((at, before)), Some(total)) = (self.last, total) {
            self.transactions += (total - before).clamp(0.0, most_per_second * (now - at).as_secs_f64());
        }
        self.last = total.map(|total| (now, total));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn clients_in_the_pilots_database_are_not_taken_for_pilots() {
        let start = Instant::now();
        let mut own = OwnLoad::default();
        let mut after = |seconds, total| {
            own.add(start + Duration::from_secs(seconds), total, MOST_OWN_RATE);
            own.transactions
        };
        assert_eq!([after(0, Some(100.0)), after(2, Some(104.0))], [0.0, 4.0]);
        assert_eq!([after(4, None), after(6, Some(900.0))], [4.0, 4.0]);
        assert_eq!(after(8, Some(5000.0)), 4.0 + 2.0 * MOST_OWN_RATE);
    }
}
