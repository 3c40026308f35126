//! Brings subscriptions under the guarantee.
//!
//! By default, an apply worker confirms a change to its source once that is on the local disk. A failover would lose it, and a
//! deposed primary would keep consuming the source's changes. With `synchronous_commit = on`, the worker waits for a majority.
//!
//! A worker that waits must never be terminated while its server runs on, because its successor would confirm that commit.

use crate::access::SUPERVISOR;
use crate::container::restore::whole::DISABLE_SUBSCRIPTIONS;
use crate::sql::{Connection, SqlError, literal};

/// A setting of the supervisor's role with the OIDs of the subscriptions that have been seen. It is replicated, so no later
/// primary undoes what an administrator has chosen since.
const SEEN: &str = "pilotmesh.subscriptions";

/// Replaces the default of each new subscription, once.
pub(super) async fn make_durable(session: &Connection) -> Result<(), SqlError> {
    let query = format!(
        "SELECT (SELECT string_agg(oid::text, ',' ORDER BY oid) FROM pg_subscription), \
         (SELECT split_part(setting, '=', 2) FROM pg_db_role_setting, unnest(setconfig) AS setting \
          WHERE setrole = to_regrole('{SUPERVISOR}') AND setdatabase = 0 AND starts_with(setting, '{SEEN}='))"
    );
    let row = session.poll_row(&query).await?;
    let (present, seen) = (row.text(0), row.text(1));
    if present == seen {
        return Ok(());
    }
    let (present, seen) = (literal(present), literal(seen));
    // `ALTER SUBSCRIPTION` does the same, but only from the subscription's database. The worker needs no restart.
    let change = format!(
        "ALTER ROLE {SUPERVISOR} SET {SEEN} = {present}; \
         UPDATE pg_subscription SET subsynccommit = 'on' WHERE subsynccommit = 'off' \
         AND oid::text = ANY (string_to_array({present}, ',')) AND oid::text <> ALL (string_to_array({seen}, ',')) \
         RETURNING subname"
    );
    for changed in session.rows(&change).await? {
        tracing::info!(subscription = changed.text(0), "set synchronous_commit = on, so that a failover loses no row");
    }
    Ok(())
}

/// Keeps a fenced site from consuming changes that the other site needs. Apply workers pass `pg_hba.conf`.
pub(super) async fn disable(session: &Connection) -> Result<(), SqlError> {
    for changed in session.rows(DISABLE_SUBSCRIPTIONS).await? {
        tracing::warn!(
            subscription = changed.text(0),
            "disabled by the fence: enable it at the site that takes writes"
        );
    }
    Ok(())
}
