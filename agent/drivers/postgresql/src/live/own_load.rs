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

/// Counts the pilots' transactions. The server counts only by database, so they are those of the pilots' database. While
/// a client uses that too, the pilots are taken to keep their earlier rate.
#[derive(Default)]
pub(super) struct OwnLoad {
    transactions: f64,
    last: Option<Total>,
    /// Their transactions in a second, when they last had the database to themselves.
    rate: Option<f64>,
}

/// The transactions of the pilots' database so far.
#[derive(Clone, Copy)]
struct Total {
    at: Instant,
    transactions: f64,
    has_client: bool,
}

impl OwnLoad {
    /// The figures, and the processes that work for no client.
    pub(super) async fn read(&mut self, connection: &Connection) -> Result<([Figure; 2], OwnThreads), SqlError> {
        let row = connection.poll_row(QUERY).await?;
        let has_client = row.number::<u32>(1) != Some(0);
        let most = if row.number::<u32>(4) == Some(0) { MOST_OWN_RATE_OF_PRIMARY } else { MOST_OWN_RATE };
        if let Some(transactions) = row.number(2) {
            self.add(Total { at: Instant::now(), transactions, has_client }, most);
        }
        let figures = [
            gauge(CLIENT_CONNECTIONS, "Open connections of clients.", row.number(0).unwrap_or_default()),
            counter(
                OWN_TRANSACTIONS,
                "The pilots' transactions. It is an estimate while a client uses their database.",
                self.transactions,
            ),
        ];
        Ok((figures, OwnThreads::Listed(row.text(3).split(' ').filter_map(|pid| pid.parse().ok()).collect())))
    }

    fn add(&mut self, now: Total, most_per_second: f64) {
        let Some(before) = self.last.replace(now) else { return };
        let seconds = (now.at - before.at).as_secs_f64();
        let is_shared = before.has_client || now.has_client;
        let limit = if is_shared { self.rate.unwrap_or(most_per_second) } else { most_per_second };
        let own = (now.transactions - before.transactions).clamp(0.0, limit * seconds);
        self.transactions += own;
        if !is_shared && seconds > 0.0 {
            self.rate = Some(own / seconds);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    /// The pilots' transactions after each reading. These are two seconds apart.
    fn counted(readings: &[(f64, bool)]) -> Vec<f64> {
        let mut at = Instant::now();
        let mut own = OwnLoad::default();
        let mut counts = Vec::new();
        for &(transactions, has_client) in readings {
            own.add(Total { at, transactions, has_client }, MOST_OWN_RATE);
            counts.push(own.transactions);
            at += Duration::from_secs(2);
        }
        counts
    }

    #[test]
    fn clients_in_the_pilots_database_are_not_taken_for_pilots() {
        let readings = [(100.0, false), (104.0, false), (500.0, true), (900.0, false), (5000.0, false)];
        assert_eq!(counted(&readings), [0.0, 4.0, 8.0, 12.0, 12.0 + 2.0 * MOST_OWN_RATE]);
    }

    #[test]
    fn idle_client_in_that_database_does_not_make_the_pilots_count() {
        assert_eq!(counted(&[(100.0, true), (116.0, true), (132.0, true)]), [0.0, 16.0, 32.0]);
    }
}
