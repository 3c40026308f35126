//! The driver's marks, which record entries into the group and departures from it.

use crate::world::World;
use policies::assess::departures::member_token;
use protocol::id::PilotName;
use protocol::regroup::Departures;
use steps::database::mysql::group::GroupName;
use steps::database::mysql::marks::{Mark, Marks};
use steps::database::mysql::observe::Observation;

impl World {
    /// Commits the marks that a serving member's pilot finds due.
    pub(super) fn follow_mysql_marks(&mut self, pod: &PilotName, seen: &Observation) {
        if !seen.may_serve() {
            return;
        }
        let Some(group) = seen.view.group else { return };
        self.commit_mysql_marks(pod, group, |marks| marks.first(seen.id).into_iter().collect());
        if !seen.claims_primary() {
            return;
        }
        let Some((_, disk)) = self.answering_mysqld(pod) else { return };
        let due = Marks { lineage: group.group().lineage, executed: &disk.executed }.due(&seen.view);
        self.commit_mysql_marks(pod, group, |_| due);
    }

    /// Announces this server's entry on the primary, and returns whether that has committed.
    pub(super) fn announce_mysqld(&mut self, pod: &PilotName, name: GroupName, seen: &Observation) -> bool {
        let Some(primary) = self.primary_of_mysql_group(name).and_then(|primary| self.mysqld(primary)) else {
            return false;
        };
        let Some(group) = self.states.mysql.groups.get(&name) else { return false };
        let marks = Marks { lineage: name.group().lineage, executed: &group.log };
        let others = primary.view.members.len();
        marks.may_announce(seen.id, primary.is_open)
            && self.commit_mysql_marks(pod, name, |marks| vec![marks.announcement(seen.id, others)])
    }

    /// Commits marks on the primary, and returns whether it takes writes from this pod.
    fn commit_mysql_marks(
        &mut self,
        pod: &PilotName,
        name: GroupName,
        choose: impl FnOnce(Marks<'_>) -> Vec<Mark>,
    ) -> bool {
        let Some(primary) = self.primary_of_mysql_group(name).cloned() else { return false };
        if !self.reaches(pod, &primary) || self.sick_volumes.stops_commits(&primary, self.now) {
            return false;
        }
        let Some(group) = self.states.mysql.groups.get_mut(&name) else { return false };
        let marks = choose(Marks { lineage: name.group().lineage, executed: &group.log });
        if marks.is_empty() {
            return true;
        }
        for (source, number) in marks {
            group.log.insert(&source, number);
        }
        let log = group.log.clone();
        let Some((_, disk)) = self.mysqld_mut(&primary) else { return false };
        disk.executed.add(&log);
        true
    }

    /// What a server in no group reports, with the tokens of the simulator's identities.
    pub(super) fn mysql_departures(&self, pod: &PilotName) -> Option<Departures> {
        let (_, disk) = self.answering_mysqld(pod).filter(|(server, _)| !server.view.state_of(server.id).votes())?;
        let found = Marks { lineage: disk.ledger.last?.lineage, executed: &disk.executed }.departures();
        let disks = self.states.mysql.disks.iter();
        let departed = disks.filter(|(id, _)| found.members.contains(&member_token(&id.identity())));
        Some(Departures { size: found.size, members: departed.map(|(_, disk)| member_token(&disk.identity)).collect() })
    }
}
