//! Since when this pilot, as long as it coordinated, has seen the others serve without a member.

use policies::assess::availability::{Presence, presence};
use policies::world::ObservedState;
use protocol::id::DatabaseIdentity;
use protocol::time::{Millis, Timestamp};
use std::collections::BTreeMap;
use std::time::Duration;

/// Where a member was not seen away for so long, nobody knows what was between: it is counted anew.
const UNSEEN: Duration = Duration::from_secs(300);

/// Outlives the coordination: where no majority is heard it changes hands all the time, and nobody would count to the next step.
#[derive(Debug, Clone, Default)]
pub(crate) struct Absences(BTreeMap<DatabaseIdentity, Absence>);

#[derive(Debug, Clone, Copy)]
struct Absence {
    /// For how long it was away by the record, and since when it has been besides.
    counted: Millis,
    since: Timestamp,
    /// When it was seen away last.
    seen: Timestamp,
}

impl Absences {
    /// Takes in a look at the world. Gives for how long each member has been away that is away now, since the record has counted that last.
    pub(crate) fn follow(&mut self, now: Timestamp, world: &ObservedState) -> BTreeMap<DatabaseIdentity, Duration> {
        let Some(record) = world.record.as_ref().map(|facts| &facts.record) else { return BTreeMap::new() };
        let mut before = std::mem::take(&mut self.0);
        let mut uncounted = BTreeMap::new();
        for (name, member) in &record.members {
            let counted = record.missed.get(&member.identity).map_or(Millis(0), |missed| missed.time);
            let known = before.remove(&member.identity);
            let known = known.filter(|absence| absence.counted == counted && now.since(absence.seen) < UNSEEN);
            match presence(world, record, name, member) {
                Presence::Serves => {}
                // One of those that see it down may only have been started anew.
                Presence::Unsettled => self.0.extend(known.map(|absence| (member.identity.clone(), absence))),
                Presence::Away => {
                    let since = known.map_or(now, |absence| absence.since);
                    self.0.insert(member.identity.clone(), Absence { counted, since, seen: now });
                    uncounted.insert(member.identity.clone(), now.since(since));
                }
            }
        }
        uncounted
    }
}
