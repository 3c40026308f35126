//! The other readers of the source's logical slots, such as change data capture. They stay connected under the fence.

use super::feed::POLL_EVERY;
use super::sides::{Database, PREFIX};
use crate::sql::{Connection, literal};
use driver_core::import::{Failure, Outcome};
use std::time::{Duration, Instant};

/// Writes are stopped meanwhile, and some consumers confirm only once a minute.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(2);

fn slots() -> String {
    format!(
        "FROM pg_replication_slots WHERE database = current_database() AND slot_name !~ '^{PREFIX}' AND wal_status <> 'lost'"
    )
}

/// The query for those that the fence would lock out.
pub(super) fn disconnected() -> String {
    format!(
        "SELECT format('the slot %s has no consumer connected, and the fence would lock it out with changes unread: \
         connect it, or drop the slot', slot_name) {} AND NOT active",
        slots()
    )
}

/// Waits until they have confirmed the last change, and names those that are still reading.
pub(super) async fn drain(database: &Database<'_>, source: &Connection) -> Outcome<Vec<String>> {
    let end = source.row("SELECT pg_current_wal_flush_lsn()").await?;
    let behind = format!("SELECT slot_name, active {} AND confirmed_flush_lsn < {}", slots(), literal(end.text(0)));
    let started = Instant::now();
    let mut slots = source.rows(&behind).await?;
    while !slots.is_empty() && started.elapsed() < CONFIRMED_WITHIN {
        tokio::time::sleep(POLL_EVERY).await;
        slots = source.rows(&behind).await?;
    }
    let mut unconfirmed = Vec::new();
    for slot in slots {
        let consumer = database.about(&format!("the consumer of the slot {}", slot.text(0)));
        if !slot.flag(1) {
            return Err(Failure::Refused(format!(
                "{consumer} has left with changes unread: connect it, or drop the slot"
            )));
        }
        unconfirmed.push(format!(
            "{consumer} had not confirmed the last changes: leave it connected to the source until it has read them"
        ));
    }
    Ok(unconfirmed)
}
