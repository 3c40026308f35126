//! Whether a member that was one before may start again without a grant, and whether its program fits its data.

use crate::durable::Accepted;
use crate::pilot::{CALL, Pilot};
use policies::world::version::refuse_start;
use protocol::command::CommandName;
use protocol::database::VolumeState;
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::record::{ClusterState, OperationKind};
use protocol::regroup::Standing;
use protocol::report::{ApiReach, Report};
use std::time::Duration;

impl Pilot {
    /// Whether what lies here is a current member's, by the API's word or that of peers, and waits to be started.
    pub(crate) fn may_return(&self) -> bool {
        let Some(identity) = &self.durable.identity else {
            return false;
        };
        let lies_here = matches!(&self.member.volume, Some(VolumeState::Holds(found)) if found == identity);
        self.is_held()
            && lies_here
            && !self.database_left()
            && !self.has_missed_too_much()
            && !self.is_retired(identity)
            // A copy of a volume remembers the original's PVC.
            && self.claim_is_known()
            && (self.api_says_current(identity) || self.peers_let_return(identity))
    }

    fn peers_let_return(&self, identity: &DatabaseIdentity) -> bool {
        (self.peers_say_current(identity) || self.group_needs(identity))
            && !self.is_anothers(identity)
            && !self.has_missed_approval()
    }

    /// Stands in for the word of the peers where a group forgets the members that are down.
    fn group_needs(&self, identity: &DatabaseIdentity) -> bool {
        let Some(Some(facts)) = &self.learning.record else { return false };
        let Some(member) = facts.record.members.get(self.own()) else { return false };
        if !self.setup.traits.regroups || member.identity != *identity || !self.claim_is_known() {
            return false;
        }
        let standings = self.standings_of_peers();
        let group_runs = standings.contains(&Standing::Active);
        if self.may_have_left(&facts.record, identity) {
            // Its decommission can only end in a running group, and the regroup waits for this member.
            return !group_runs
                && standings.contains(&Standing::Outside)
                && self.durable.claim.as_ref() == Some(&member.claim);
        }
        // Its volume is on another PVC, and may be an older copy. It can catch up with a group, but must not count in a regroup.
        group_runs
    }

    /// What lies here is a copy: that member lives under another name. Started beside it, it would take its place.
    fn is_anothers(&self, identity: &DatabaseIdentity) -> bool {
        let recorded = self.learning.record.iter().flatten().any(|facts| {
            facts.record.members.iter().any(|(name, member)| name != self.own() && member.identity == *identity)
        });
        let runs = |(name, _, report): (&PilotName, _, &Report)| {
            let database = &report.database;
            name != self.own() && database.identity.as_ref() == Some(identity) && !database.phase.is_down()
        };
        recorded || self.view.live().any(runs)
    }

    /// Others have a member in their ring that the record has given up, until a new one has taken its part over.
    pub(crate) fn is_retired(&self, identity: &DatabaseIdentity) -> bool {
        matches!(&self.learning.record, Some(Some(facts)) if facts.record.retired.contains_key(identity))
    }

    /// The record says that this member was away for longer than the others keep tombstones: deleted rows would come back with it.
    pub(crate) fn has_missed_too_much(&self) -> bool {
        let (Some(identity), Some(Some(facts))) = (&self.durable.identity, &self.learning.record) else { return false };
        facts.record.missed_too_much(identity).is_some()
    }

    /// What runs here is a member that another one has replaced, under this name: its disk was away for a while.
    pub(crate) fn runs_what_was_replaced(&self) -> bool {
        let (Some(identity), Some(Some(facts))) = (&self.member.database.identity, &self.learning.record) else {
            return false;
        };
        let replacement = facts.record.members.get(self.own()).filter(|member| member.identity != *identity);
        self.runs() && replacement.is_some() && self.is_retired(identity)
    }

    /// This member has left for good, or its leave program said so in this pod.
    pub(crate) fn database_left(&self) -> bool {
        let said = self.member.launcher.as_ref().and_then(|s| s.leave.as_ref()).filter(|l| l.done);
        self.durable.left
            || said.is_some_and(|l| self.durable.has_accepted(&l.operation, CommandName::Decommission, &self.setup.pod))
    }

    pub(crate) fn api_says_current(&self, identity: &DatabaseIdentity) -> bool {
        let Some(Some(facts)) = &self.learning.record else {
            return false;
        };
        let record = &facts.record;
        let current = record
            .members
            .get(self.own())
            .is_some_and(|m| m.identity == *identity && self.durable.claim.as_ref() == Some(&m.claim));
        current && !self.may_have_left(record, identity) && !record.retired.contains_key(identity)
    }

    /// Whether a granted leave of this member may be over although that record does not say so: nobody has written it down yet, or it
    /// is a record of before. Then only peers know.
    fn may_have_left(&self, record: &ClusterState, identity: &DatabaseIdentity) -> bool {
        let came_or_went = |accepted: &&Accepted| match accepted.command {
            CommandName::Initialize | CommandName::Join | CommandName::Decommission => true,
            CommandName::EndAfterLeave | CommandName::DrainForRestart | CommandName::Administer => false,
        };
        let last = self.durable.accepted.iter().rev().find(came_or_went);
        let leave = last.filter(|last| last.command == CommandName::Decommission).map(|last| &last.operation);
        let under_way = record.intent.as_ref().is_some_and(|intent| match &intent.kind {
            OperationKind::Decommission { identity: leaver, granted, .. } => {
                leaver == identity && (*granted || leave == Some(&intent.operation))
            }
            OperationKind::Initialize { .. }
            | OperationKind::Join { .. }
            | OperationKind::Restart { .. }
            | OperationKind::Replace { .. } => false,
        });
        // The last member of a datacenter has no peers to query. Its database refuses to start if it has left.
        let is_last = || record.members.len() == 1 && record.jobs.removal.is_some();
        (under_way && !is_last()) || leave.is_some_and(|leave| !record.knows(leave))
    }

    /// More than half of the roster's databases see this identity as a member that has not left; of two, the other one does.
    pub(super) fn peers_say_current(&self, identity: &DatabaseIdentity) -> bool {
        let roster = &self.durable.roster;
        let says =
            |name: &PilotName| self.view.live_report(name).is_some_and(|report| sees_as_member(report, identity));
        // What this member has missed only the record tells, and it is read within a call, if at all.
        let alive =
            self.clock.started.zip(self.clock.last_event).map_or(Duration::ZERO, |(started, now)| now.since(started));
        if self.learning.record.is_none() && self.calls.api != ApiReach::Unreachable && alive < CALL {
            return false;
        }
        let count = roster.iter().filter(|v| says(&v.name)).count();
        // A database that is held tells nothing of itself.
        let others = self.others_of_the_roster().count();
        count > 0 && count >= others.min(roster.len() / 2 + 1) && self.claim_is_known()
    }

    pub(crate) fn others_of_the_roster(&self) -> impl Iterator<Item = &PilotName> {
        self.durable.roster.iter().map(|voter| &voter.name).filter(|name| *name != self.own())
    }

    /// Why the database is not started although it may return: its program does not fit its data. What is not known refuses
    /// nothing.
    pub(crate) fn version_refused(&self) -> Option<String> {
        if !self.is_held() || matches!(&self.member.volume, Some(VolumeState::Empty)) {
            return None;
        }
        let record = self.learning.record.as_ref().and_then(|facts| Some(&facts.as_ref()?.record));
        let others: Vec<_> = self.view.live().map(|(name, _, report)| (name, &report.database)).collect();
        refuse_start(self.setup.versions?, self.setup.traits.upgrade_gates, record, &self.member.versions, &others)
    }

    /// Why it does not go on to the next major version: what runs elsewhere is not heard of all, and the record says that one is
    /// behind, or has not been read yet.
    pub(crate) fn may_leave_one_behind(&self) -> Option<String> {
        let rules = self.setup.versions.filter(|rules| rules.goes_on(&self.member.versions))?;
        let unheard = self.others_of_the_roster().find(|name| !self.view.hears(name))?;
        match &self.learning.record {
            Some(facts) => rules.refuse_behind(&self.member.versions, facts.as_ref()?.record.behind.as_ref()?),
            None => Some(format!(
                "the major upgrade waits because the version of {unheard} is unknown: its pilot is unreachable and the cluster state ConfigMap has not been read"
            )),
        }
    }
}

/// Whether this peer's database sees that identity as a member that has not left.
pub(crate) fn sees_as_member(report: &Report, identity: &DatabaseIdentity) -> bool {
    let mut lines = report.ring.iter().flat_map(|ring| ring.iter());
    lines.any(|line| line.identity == *identity && line.status.is_of_a_member())
}
