//! The maintenance that the primary reports, and the feature compatibility version (FCV).

use crate::world::World;
use crate::world::agents::Life;
use crate::world::database::versions::first_version;
use protocol::id::PilotName;
use steps::database::mongodb::maintenance::Task;
use steps::database::mongodb::membership;
use steps::database::mongodb::upgrade::{self, Line};

impl World {
    /// Does the maintenance of this name.
    pub(super) fn maintain_replica_set(&mut self, pod: &PilotName, life: Life, local: u64, name: &str) {
        self.marks.mark(format!("maintenance {name}"));
        match Task::parse(name) {
            Some(Task::GiveVote(id)) => {
                self.reconfigure(pod, life, local, |set| membership::admit(set, &id));
            }
            Some(Task::RemoveAbandoned(id)) => {
                self.reconfigure(pod, life, local, |set| membership::remove_abandoned(set, &id));
            }
            Some(Task::Finalize(line)) => {
                let result = self.raise_compatibility(pod, line);
                self.end_admin_call(life, local, result);
            }
            Some(_) | None => self.end_admin_call(life, local, Err(format!("the model has no maintenance `{name}`"))),
        }
    }

    /// `setFeatureCompatibilityVersion`. The server checks no other member's binary, so the driver does.
    fn raise_compatibility(&mut self, pod: &PilotName, line: Line) -> Result<(), String> {
        let seen = self.observe_mongod(pod).ok_or("the database does not answer")?;
        if !seen.tasks().contains(&Task::Finalize(line)) {
            return Ok(());
        }
        let view = self.ask_primary(pod).ok_or("no primary is reachable")?;
        upgrade::may_finalize(&view.set.members, line).map_err(|why| why.to_string())?;
        let release = *self.releases().get(pod.as_str()).ok_or("the database is not running")?;
        self.judge_compatibility(release);
        self.states.mongodb.compatibility = release;
        Ok(())
    }

    /// The FCV decides which binaries can open a member's data, whichever has run on it.
    pub(super) fn follow_compatibility(&mut self) {
        for peer in self.peers() {
            self.writes_in_form(&peer.pod, self.states.mongodb.compatibility);
        }
    }

    pub(super) fn compatibility_line(&self) -> Option<Line> {
        Line::parse(&first_version(self.states.mongodb.compatibility))
    }

    /// The release that is MongoDB's feature compatibility version.
    pub fn compatibility_of_mongodb(&self) -> u32 {
        self.states.mongodb.compatibility
    }
}
