//! Keeps the replication slots of the local server.
//!
//! Every member has a slot for each peer and one for the archive, so that any can become the primary without a gap.

mod alarms;
pub(crate) mod preload;
mod survey;

pub(super) use alarms::Alarms;
pub(super) use survey::Survey;

use crate::sql::{Connection, SqlError, literal, lsn_text};
use election::{Lsn, VoterId, Voters};
use std::time::Instant;
use steps::database::postgresql::observation::Sender;
use steps::database::postgresql::slots::{self, Change, Retention};
use survey::Listed;

const DUPLICATE_OBJECT: &str = "42710";
const OBJECT_IN_USE: &str = "55006";
/// A checkpoint terminates the sender of a slot that exceeds the cap, and waits for it. If the client does not read, the sender
/// blocks on its last message. A second signal makes it exit without one.
const END_BLOCKED_SENDERS: &str = "SELECT slot_name, pg_terminate_backend(pid) \
    FROM pg_replication_slots JOIN pg_stat_activity ON pid = active_pid \
    WHERE wal_status IN ('unreserved', 'lost') AND wait_event = 'ClientWrite' AND EXISTS \
    (SELECT FROM pg_stat_activity WHERE backend_type = 'checkpointer' AND wait_event = 'ReplicationSlotDrop')";

/// What the supervisor knows about its member.
#[derive(Debug, Clone, Copy)]
pub(super) struct Member<'a> {
    pub(super) me: VoterId,
    /// All other voters and learners. The slots of any other are dropped.
    pub(super) peers: &'a [VoterId],
    pub(super) retention: Option<&'a Retention>,
    /// Whether it leads or follows an opened term.
    pub(super) is_admitted: bool,
    /// Where the timeline begins that it has last followed.
    pub(super) fork: Option<Lsn>,
}

/// Creates the peers' slots that are missing or invalidated.
pub(super) async fn ensure(connection: &Connection, me: VoterId, peers: &[VoterId]) -> Result<(), SqlError> {
    let listed = Listed::read(connection, me, peers).await?;
    for name in peers.iter().map(|peer| peer.slot_name(me)) {
        match listed.iter().find(|slot| slot.name == name) {
            Some(slot) if slot.is_invalidated && !slot.is_active => {
                apply(connection, &Change::Drop(name.clone())).await?;
            }
            Some(_) => continue,
            None => {}
        }
        match apply(connection, &Change::Create(name)).await {
            Err(error) if error.code() == Some(DUPLICATE_OBJECT) => {}
            result => result?,
        }
    }
    Ok(())
}

/// Creates, advances and drops slots, and returns them as they were before. A change that the server refuses is logged, and
/// tried again by the next call.
pub(super) async fn upkeep(connection: &Connection, member: &Member<'_>) -> Result<Survey, SqlError> {
    let mut survey = Survey::read(connection, member.me, member.peers).await?;
    survey.fork = member.fork;
    if survey.slots.iter().any(|slot| slot.is_active && slot.exceeds_cap) {
        for row in connection.rows(END_BLOCKED_SENDERS).await? {
            tracing::warn!(
                slot = row.text(0),
                "ended a WAL sender that blocked checkpoints, because its client is frozen"
            );
        }
    }
    let mut leftovers = survey.leftovers(member.is_admitted);
    leftovers.extend(preload::spent(&survey));
    let mut physical = Listed::physical(&survey.slots);
    physical.retain(|slot| !leftovers.contains(&slot.name.as_str()));
    let mut changes: Vec<Change> = leftovers.iter().map(|name| Change::Drop((*name).to_owned())).collect();
    changes.extend(slots::plan(member.me, member.peers, member.retention, &physical, survey.reached));
    for change in &changes {
        match apply(connection, change).await {
            // A standby has connected since the survey.
            Err(error) if error.code() == Some(OBJECT_IN_USE) => {}
            Err(error @ SqlError::Failed { .. }) => tracing::warn!(%error, ?change, "cannot change a replication slot"),
            result => result?,
        }
    }
    Ok(survey)
}

async fn apply(connection: &Connection, change: &Change) -> Result<(), SqlError> {
    let started = Instant::now();
    match change {
        Change::Create(name) => {
            connection.execute(&format!("SELECT pg_create_physical_replication_slot({}, true)", literal(name))).await?;
            tracing::info!(slot = name, took = ?started.elapsed(), "created a replication slot");
        }
        Change::Drop(name) => {
            connection.execute(&format!("SELECT pg_drop_replication_slot({})", literal(name))).await?;
            tracing::info!(slot = name, took = ?started.elapsed(), "dropped a replication slot");
        }
        Change::Advance(name, lsn) => {
            let advance = format!("SELECT pg_replication_slot_advance({}, '{}')", literal(name), lsn_text(*lsn));
            connection.execute(&advance).await?;
        }
    }
    Ok(())
}

/// The standbys that must have a change before the consumer of a failover slot gets it.
#[derive(Debug, Default)]
pub(super) struct Synchronized {
    standbys: Vec<VoterId>,
}

impl Synchronized {
    /// The primary's `synchronized_standby_slots`. With the primary they are a majority, so every later primary has all that a
    /// consumer got.
    pub(super) fn setting(&mut self, me: VoterId, voters: &Voters, senders: &[Sender]) -> String {
        let standbys = slots::synchronized(me, voters, senders, &self.standbys);
        let names: Vec<String> = standbys.iter().map(|standby| standby.slot_name(me)).collect();
        if standbys != self.standbys {
            tracing::info!(slots = ?names, "logical replication waits for other standbys");
            self.standbys = standbys;
        }
        names.join(",")
    }
}
