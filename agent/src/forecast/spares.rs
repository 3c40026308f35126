//! What a plan assumes about members that are down.

use super::{Action, Run, Step};
use policies::assess::downtime::Downtimes;
use policies::plan::Reason;
use policies::world::ObservedState;
use protocol::record::ClusterState;
use protocol::record::spares::vacancies;
use protocol::time::Timestamp;
use std::time::Duration;

impl Run {
    /// Only the coordinator knows for how long they have been down.
    pub(super) fn assume_members_stay_down(&mut self, seen: &ObservedState) {
        let cluster = &mut self.cluster;
        let down = Downtimes::default().follow(Timestamp::default(), seen);
        for name in down.into_keys() {
            cluster.notes.push(format!("{name} is down, and the plan assumes that it stays so"));
            cluster.world.down_for.insert(name, Duration::MAX);
        }
    }

    /// Says what a member that is still down after the last step waits for.
    pub(super) fn note_members_still_down(&mut self, record: &ClusterState) {
        let condition = record.condition("MemberDown");
        self.cluster.notes.extend(condition.map(|condition| format!("at the end of the plan, {}", condition.message)));
    }

    /// Lists the wait for a spare, the retirement of a member, and the way back, if the last write has led to one.
    pub(super) fn note_spares(&mut self, before: &ClusterState, reason: &Reason) {
        let world = &self.cluster.world;
        let Some(record) = world.record.as_ref().map(|facts| &facts.record) else { return };
        let covered = record.spares.0.keys().find(|name| !before.spares.0.contains_key(*name)).cloned();
        let retired = vacancies(record).into_keys().find(|name| before.members.contains_key(*name)).cloned();
        if let (Some(name), Some(delay)) = (covered, world.policy.replace.delay()) {
            let description = format!("wait until {name} has been down for {}", humantime::format_duration(delay));
            self.wait = Some(Step { action: Action::Wait, subject: name.to_string(), description });
            self.cluster.notes.push(format!("when {name} is back, it serves again and its spare is scaled in"));
        }
        if let Some(name) = retired {
            self.step(Action::Decommission, name, reason.fact.clone());
        }
    }
}
