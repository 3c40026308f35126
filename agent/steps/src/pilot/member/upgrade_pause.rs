//! Holds the last member of an upgrade until that is approved, also if a user or a node drain has recreated its pod.

use crate::pilot::Pilot;
use protocol::record::entry::Entry;

impl Pilot {
    /// Why the database must not start its new release line yet.
    pub(crate) fn awaits_upgrade_approval(&self) -> Option<String> {
        let rules = self.setup.versions.filter(|_| self.setup.traits.last_restart_finalizes)?;
        let line_of = |version: Option<&str>| rules.line_of(version?);
        let line = line_of(self.member.versions.program.as_deref())?;
        if line <= line_of(self.member.versions.last.as_deref())? {
            return None;
        }
        let record = self.learning.record.as_ref().and_then(|facts| Some(&facts.as_ref()?.record));
        let pause =
            record.and_then(|record| record.upgrade_pause.as_ref()).filter(|pause| pause.line == line.to_string());
        if pause.is_some_and(|pause| pause.approved) {
            return None;
        }
        // An unreadable pause may name this member.
        let is_unreadable = record.is_some_and(|record| !Entry::UPGRADE_PAUSE.is_readable(record));
        let is_recorded_as_last = is_unreadable || pause.is_some_and(|pause| pause.member == *self.own());
        let another_stays_behind = self.others_of_the_roster().any(|name| {
            // Holding this member beside one that may be down could cost the majority.
            let Some(report) = self.view.live_report(name) else { return true };
            let database = &report.database;
            let is_behind = line_of(database.runs_or_ran()).is_some_and(|ran| ran < line);
            let has_new_image = line_of(database.versions.program.as_deref()).is_some_and(|program| program >= line);
            // Of several members that are about to start it, the one with the lowest name waits.
            is_behind && (!has_new_image || name < self.own())
        });
        if another_stays_behind && !is_recorded_as_last {
            return None;
        }
        Some(format!("it is the last member to start {line}, which cannot be undone: run `pilot approve` for details"))
    }
}
