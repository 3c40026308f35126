//! The members' fences and copies.

use crate::world::World;
use crate::world::agents::Life;
use crate::world::racks::OnMachine;
use protocol::standby::{Change, CopyReport, REQUEST_KEY, Request, StandbyReport};

const SOURCE: &str = "east/1";

impl World {
    /// Gives every pod `follow.archive`.
    pub fn follow_archive(&mut self) {
        self.moves.sites.get_or_insert_default();
    }

    /// A user requests this change of the site as it is now.
    pub fn change_site(&mut self, change: Change) {
        let Some(record) = self.cluster.record() else { return };
        let request = Request { cluster: record.cluster.to_string(), serial: record.jobs.site.serial, change };
        self.request(REQUEST_KEY, Some(&serde_json::json!(request).to_string()));
    }

    /// Lets a member read the site if it can, and returns its part in it.
    pub(crate) fn standby_report(&mut self, life: Life) -> Option<Box<StandbyReport>> {
        let agent = self.agents.get(&life)?;
        let site = self.moves.sites.as_mut()?.entry(agent.claim.clone()).or_default();
        if !self.broken.hinders_calls(self.now, agent.place().machine()?)
            && let Some(record) = self.cluster.record()
            && record.jobs.site.serial > site.serial
        {
            *site = record.jobs.site.clone();
        }
        let applied = site.follows().then_some(1);
        let copy = CopyReport { source: Some(SOURCE.to_owned()), applied, archived: applied, ..CopyReport::default() };
        let fenced = site.is_fenced();
        Some(Box::new(StandbyReport { site: site.clone(), fenced, copy: Some(copy), ..StandbyReport::default() }))
    }
}
