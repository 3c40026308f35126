//! What the driver does to its server: by itself after a probe, and on the coordinator's command.

use super::Driver;
use crate::world::World;
use crate::world::agents::Life;
use crate::world::database::Stage;
use crate::world::database::consensus::Errand;
use protocol::id::PilotName;
use protocol::named_call::NamedCall;
use protocol::regroup::Group;
use steps::database::mysql::group::GroupName;
use steps::database::mysql::join::{self, Admission, Course, Obstacle};
use steps::database::mysql::observe::Observation;
use steps::database::mysql::step_down::{can_step_down, course};
use steps::database::mysql::view::State;

const NO_ANSWER: &str = "the server does not answer";

impl World {
    /// Opens or closes the server to clients, and has it join or leave a group.
    pub(super) fn tend_mysqld(&mut self, life: Life) {
        let Some(pod) = self.agents.get(&life).map(|agent| agent.place().clone()) else { return };
        self.attach_mysql_driver(&pod, life);
        self.note_recorded_joiner(&pod, life);
        let Some(seen) = self.observe_mysqld(&pod) else { return };
        if let Some((server, _)) = self.mysqld_mut(&pod) {
            server.is_open = seen.may_serve();
        }
        if seen.has_left || seen.is_standalone {
            return;
        }
        self.follow_mysql_marks(&pod, &seen);
        let course = course(&seen);
        if course == Course::Leave {
            self.stop_group_replication(&pod);
        } else if course == Course::Prepare {
            self.seek_admission(&pod, &seen);
        }
    }

    /// A new pilot process remembers nothing of the previous one.
    fn attach_mysql_driver(&mut self, pod: &PilotName, life: Life) {
        if let Some((server, _)) = self.mysqld_mut(pod)
            && server.driver.life != Some(life)
        {
            server.driver = Driver { life: Some(life), ..Driver::default() };
        }
    }

    fn note_recorded_joiner(&mut self, pod: &PilotName, life: Life) {
        let Some((server, disk)) = self.answering_mysqld(pod) else { return };
        let recorded = self.agents.get(&life).and_then(|agent| agent.pilot.recorded_identity());
        let has_joined = recorded == Some(&disk.identity) && server.view.state_of(server.id) == State::Online;
        if has_joined && let Some((_, disk)) = self.mysqld_mut(pod) {
            disk.is_new = false;
        }
    }

    fn seek_admission(&mut self, pod: &PilotName, seen: &Observation) {
        let Some(claim) = self.databases.processes.get(pod).map(|process| process.claim.clone()) else { return };
        let Some((server, disk)) = self.mysqld_mut(pod) else { return };
        disk.apply_backlog();
        let admission = join::admission(seen.id, &disk.executed, seen.ledger.floor(), &seen.peers);
        if let Admission::Refused(obstacle) = admission {
            disk.is_errant = matches!(obstacle, Obstacle::Errant(_));
            server.driver.obstacle = Some(obstacle);
            self.with_data(&claim, |data| data.handed_over = true);
        } else if let Admission::Join { group, .. } = admission {
            if !self.announce_mysqld(pod, group, seen) {
                return;
            }
            let Some((server, disk)) = self.mysqld_mut(pod) else { return };
            disk.is_errant = false;
            disk.ledger.last = Some(group.group());
            server.driver.obstacle = None;
            server.driver.prepared = None;
            self.with_data(&claim, |data| data.handed_over = false);
            self.join_mysql_group(pod, group);
        }
    }

    /// Makes a call that the coordinator has commanded.
    pub(super) fn call_mysqld(&mut self, pod: &PilotName, life: Life, call: &NamedCall) -> Result<(), String> {
        self.attach_mysql_driver(pod, life);
        match call {
            NamedCall::PrepareRegroup(generation) => self.prepare_mysql_regroup(pod, *generation),
            NamedCall::StartGroup { group, digest } => self.start_mysql_group(pod, life, *group, digest),
            NamedCall::RemoveMember(_) => Ok(()),
            NamedCall::Maintain(_)
            | NamedCall::StageRecovery(_)
            | NamedCall::ClaimTopology(_)
            | NamedCall::ReleaseTopology(_)
            | NamedCall::Removal(_) => Err(format!("the model does not support `{call}`")),
        }
    }

    fn prepare_mysql_regroup(&mut self, pod: &PilotName, generation: u32) -> Result<(), String> {
        let (_, disk) = self.answering_mysqld(pod).ok_or(NO_ANSWER)?;
        let Some(ledger) = disk.ledger.prepare(generation) else { return Ok(()) };
        self.stop_group_replication(pod);
        let (server, disk) = self.mysqld_mut(pod).ok_or(NO_ANSWER)?;
        disk.ledger = ledger;
        disk.is_standalone = false;
        disk.apply_backlog();
        server.driver.prepared = Some(generation);
        Ok(())
    }

    fn start_mysql_group(&mut self, pod: &PilotName, life: Life, group: Group, digest: &str) -> Result<(), String> {
        let (_, disk) = self.answering_mysqld(pod).ok_or(NO_ANSWER)?;
        let ledger = disk.ledger.start(group, digest, &disk.executed).map_err(|refusal| refusal.to_string())?;
        let Some(ledger) = ledger else { return Ok(()) };
        let (server, disk) = self.mysqld_mut(pod).ok_or(NO_ANSWER)?;
        disk.ledger = ledger;
        server.driver.prepared = None;
        if std::mem::take(&mut self.states.mysql.hazards.interrupts_bootstrap) {
            self.kill_pilot_soon(life);
            return Err("the pilot exits before the bootstrap".to_owned());
        }
        self.bootstrap_mysql_group(pod, GroupName::of(group));
        Ok(())
    }

    /// The leave program: it marks the data, so that the member never rejoins, and stops replication.
    pub(super) fn leave_mysql_group(&mut self, pod: &PilotName, errand: &Errand) {
        let Some(claim) = self.databases.processes.get(pod).map(|process| process.claim.clone()) else {
            return self.leave_fails(pod, NO_ANSWER);
        };
        let Some(seen) = self.observe_mysqld(pod) else { return self.errand_again(errand) };
        if !seen.has_left && can_step_down(seen.id, &seen.view) {
            self.stop_group_replication(pod);
            return self.errand_again(errand);
        }
        if !seen.has_left && !join::may_leave(seen.id, &seen.view, &seen.peers) {
            return self.leave_fails(pod, "it may have the only copy of some writes");
        }
        if let Some((_, disk)) = self.mysqld_mut(pod) {
            disk.has_left = true;
        }
        self.stop_group_replication(pod);
        self.with_data(&claim, |data| data.decommissioned = true);
        self.enters(pod, Stage::Left);
        self.end_leave(pod, 0);
    }
}
