//! Finds the databases that may have an unlogged table, without connecting to each.
//!
//! An unlogged relation has an init fork. Listing a directory costs time for every table, so one without such a file is listed
//! again only once it has changed.

use crate::sql::{Connection, Row, SqlError, literal};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A directory's time of change counts whole seconds. So long after it was seen, any further change gets another.
const SETTLED_AFTER: Duration = Duration::from_secs(2);

/// The directories that had no init fork, by their OID and time of change.
#[derive(Default)]
pub(super) struct InitForks {
    without: Mutex<BTreeMap<String, Listing>>,
}

#[derive(Clone, Copy)]
enum Listing {
    /// The first listing has ended then. It may have missed a file of the same second.
    Early(Instant),
    Settled,
}

impl InitForks {
    /// One row for each such database: its name, and that name as an identifier.
    pub(super) async fn databases(&self, connection: &Connection) -> Result<Vec<Row>, SqlError> {
        let settled: Vec<String> = self.settled().iter().map(|stamp| literal(stamp)).collect();
        let query = format!(
            "SELECT datname, quote_ident(datname), stamp, CASE \
                 WHEN datallowconn AND EXISTS (SELECT FROM pg_tablespace WHERE oid >= 16384) THEN true \
                 WHEN stamp = ANY (ARRAY[{}]::text[]) THEN false \
                 ELSE EXISTS (SELECT FROM pg_ls_dir('base/' || d.oid, true, false) AS file WHERE right(file, 5) = '_init') END \
             FROM pg_database d, pg_stat_file('base/' || d.oid, true) AS directory, \
                 concat(d.oid, '/', extract(epoch FROM directory.change)) AS stamp \
             WHERE datconnlimit <> -2 ORDER BY 1",
            settled.join(", ")
        );
        let began = Instant::now();
        let rows = connection.rows(&query).await?;
        let (with, without): (Vec<Row>, Vec<Row>) = rows.into_iter().partition(|row| row.flag(3));
        let stamps: Vec<&str> = without.iter().map(|row| row.text(2)).collect();
        self.record(&stamps, began, Instant::now());
        Ok(with)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Listing>> {
        self.without.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn settled(&self) -> Vec<String> {
        let without = self.lock();
        let settled = without.iter().filter(|(_, listing)| matches!(listing, Listing::Settled));
        settled.map(|(stamp, _)| stamp.clone()).collect()
    }

    fn record(&self, stamps: &[&str], began: Instant, ended: Instant) {
        let mut without = self.lock();
        let before = std::mem::take(&mut *without);
        for stamp in stamps {
            let listing = match before.get(*stamp) {
                None => Listing::Early(ended),
                Some(Listing::Early(seen)) if began < *seen + SETTLED_AFTER => Listing::Early(*seen),
                Some(Listing::Early(_) | Listing::Settled) => Listing::Settled,
            };
            without.insert((*stamp).to_owned(), listing);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_is_skipped_only_after_a_listing_in_a_later_second() {
        let forks = InitForks::default();
        let start = Instant::now();
        let list = |stamp: &str, second: u64| {
            let time = start + Duration::from_secs(second);
            forks.record(&[stamp], time, time);
            forks.settled()
        };
        assert!(list("5/100", 0).is_empty());
        assert!(list("5/100", 1).is_empty());
        assert_eq!(list("5/100", 2), ["5/100"]);
        assert_eq!(list("5/100", 3), ["5/100"]);
        assert!(list("5/104", 9).is_empty());
    }
}
