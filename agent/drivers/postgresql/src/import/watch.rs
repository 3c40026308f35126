//! Keeps the import from harming a source that serves. Nothing is read there unless this can see the source's lock waits.

use super::catalog::{REPLICATES, names};
use super::sides::Database;
use super::{feed, publication};
use crate::launch::Launch;
use crate::sql::Connection;
use driver_core::import::container::Call;
use driver_core::import::{Failure, Outcome, Step};
use futures_util::future::try_join_all;
use std::cell::Cell;
use std::convert::Infallible;
use std::pin::Pin;
use std::time::Duration;

const EVERY: Duration = Duration::from_millis(200);
/// The keys and the slot are checked in one of so many rounds.
const ROUNDS: usize = 10;
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// Ends the import's sessions that a client waits for. The comparison's pause of the writers has its own timeouts.
const GIVE_WAY: &str = "WITH locks AS MATERIALIZED (SELECT * FROM pg_locks), \
    waits AS MATERIALIZED (SELECT relation, unnest(pg_blocking_pids(pid)) AS pid FROM locks \
        WHERE waitstart < now() - interval '1.2 s' AND pid NOT IN (SELECT pid FROM pg_stat_activity \
            WHERE application_name = current_setting('application_name'))) \
    SELECT coalesce('a lock on ' || relation::regclass, 'its snapshot'), pg_terminate_backend(pid) \
    FROM waits JOIN pg_stat_activity USING (pid) \
    WHERE datname = current_database() AND application_name = current_setting('application_name') \
    AND pid <> pg_backend_pid() AND pid NOT IN (SELECT pid FROM locks WHERE locktype = 'relation' AND mode = 'ShareLock' AND pid > 0)";

/// Runs `work`. Boxed, so that the program has this function only once.
pub(super) async fn giving_way(
    launch: &Launch,
    call: &Call,
    work: Pin<Box<dyn Future<Output = Outcome> + '_>>,
) -> Outcome {
    if call.import.approval.is_some() && call.import.step != Step::Prepare {
        return work.await;
    }
    let awaited = Cell::new(None);
    let mut watches = Vec::new();
    for database in Database::all(launch, call) {
        let source = connect(&database).await?;
        watches.push(watch(database, source, &awaited));
    }
    let result = tokio::select! {
        result = work => result,
        Err(failure) = try_join_all(watches) => Err(failure),
    };
    if result.is_err()
        && let Some(database) = Database::all(launch, call).next()
    {
        // This ends the sessions whose queries would outlive their clients. The first failure is the one to report.
        let _ = tokio::time::timeout(ANSWER_WITHIN, database.source_for_changes()).await;
    }
    match (result, awaited.take()) {
        (Err(Failure::Transient(_)), Some(awaited)) => Err(call.gave_way(&awaited)),
        (Ok(()), Some(awaited)) => {
            call.note_setback(format!("the import gave way to a client of the source that waited for {awaited}"));
            Ok(())
        }
        (result, _) => result,
    }
}

async fn connect(database: &Database<'_>) -> Outcome<Connection> {
    let mut source = database.source().await?;
    source.set_deadline(ANSWER_WITHIN);
    match source.execute(&format!("SET lock_timeout = '200ms'; {GIVE_WAY}")).await {
        Ok(()) => Ok(source),
        Err(error) => Err(Failure::Transient(database.about(&format!(
            "the import cannot see whether it holds up the source ({error}): let the account use pg_locks, \
             pg_stat_activity, pg_blocking_pids and pg_terminate_backend"
        )))),
    }
}

async fn watch(database: Database<'_>, mut source: Connection, awaited: &Cell<Option<String>>) -> Outcome<Infallible> {
    loop {
        match look(&database, &source, awaited).await {
            Ok(()) => {}
            Err(failure @ Failure::Diverged(_)) => return Err(failure),
            Err(Failure::Transient(_) | Failure::Refused(_)) => {
                tokio::time::sleep(EVERY).await;
                source = connect(&database).await?;
                feed::require_room(&database, &source).await?;
            }
        }
    }
}

async fn look(database: &Database<'_>, source: &Connection, awaited: &Cell<Option<String>>) -> Outcome {
    feed::require_room(database, source).await?;
    // The updates of a published table fail without a key.
    publication::retain(source, &database.feed, REPLICATES).await?;
    for _ in 0..ROUNDS {
        if let Some(what) = names(source, GIVE_WAY).await?.pop() {
            awaited.set(Some(format!("{what} in {:?}", database.name)));
        }
        tokio::time::sleep(EVERY).await;
    }
    Ok(())
}
