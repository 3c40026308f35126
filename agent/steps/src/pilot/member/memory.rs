//! What a pilot makes of its memory where that was lost, or replaced by an older copy: the record, its launcher and its database know
//! whose data lies here.

use super::returning::sees_as_member;
use crate::pilot::Pilot;
use crate::pilot::pause::Chore;
use policies::plan::{Reason, Rule, Verdict};
use protocol::command::CommandName;
use protocol::database::VolumeState;
use protocol::id::{DatabaseIdentity, OperationId};
use protocol::record::{ClusterState, OperationKind};
use protocol::time::Timestamp;

impl Pilot {
    /// A copy of its memory from before names whoever was here earlier, and what lies here now would be taken for that one's and moved
    /// aside; without any memory it is nobody's. The launcher knows under which operation it was begun: that one goes on. (Simulator,
    /// seed 77599)
    pub(crate) fn recall_join(&mut self, now: Timestamp) {
        if matches!(self.member.volume, Some(VolumeState::Empty) | None) || !self.local.pauses.over(Chore::Memory, now)
        {
            return;
        }
        let permission = self.member.launcher.as_ref().and_then(|status| status.permission.as_ref());
        let Some(operation) = permission.filter(|p| p.identity.is_none()).and_then(|p| p.begun_under.clone()) else {
            return;
        };
        let open = self.joins_by_record().filter(|(open, _)| *open == operation);
        let forgotten = self.durable.identity.is_none() && self.durable.begun_under.as_ref() != Some(&operation);
        if !(self.memory_is_older() || forgotten && open.is_some()) {
            return;
        }
        let before = self.durable.identity.take();
        self.forget_whoever_was_before();
        self.durable.replaces = open.and_then(|(_, replaces)| replaces);
        self.durable.begun_under = Some(operation.clone());
        if matches!(self.member.volume, Some(VolumeState::Holds(_))) {
            self.member.volume = Some(VolumeState::HoldsUnknown);
        }
        self.recalled(now, before, &format!("the data on the volume was written during operation {operation}"));
    }

    /// Likewise where that operation had made somebody a member, and nobody has recorded that yet: the launcher has started that one since,
    /// and the others see it own data. Otherwise its data would wait here for ever. (Simulator, seed 21 with two hours of faults)
    pub(crate) fn recall_identity(&mut self, now: Timestamp) {
        let older = self.memory_is_older();
        if !(older || self.durable.identity.is_none())
            || !self.is_held()
            || !self.claim_is_known()
            || !self.local.pauses.over(Chore::Memory, now)
        {
            return;
        }
        let permission = self.member.launcher.as_ref().and_then(|status| status.permission.as_ref());
        let (Some(identity), Some(Some(facts))) =
            (permission.and_then(|permission| permission.identity.clone()), &self.learning.record)
        else {
            return;
        };
        let record = &facts.record;
        let is_recorded = record.retired.contains_key(&identity)
            || record.members.contains_key(self.own())
            || record.members.values().any(|member| member.identity == identity);
        if is_recorded
            || !self.lies_here(&identity, older)
            || !self.view.live().any(|(_, _, report)| sees_as_member(report, &identity))
        {
            return;
        }
        let cluster = record.cluster.clone();
        self.durable.cluster.get_or_insert(cluster);
        let before = self.durable.identity.replace(identity.clone());
        self.forget_whoever_was_before();
        self.durable.begun_under = None;
        self.member.volume = Some(VolumeState::Holds(identity.clone()));
        self.recalled(
            now,
            before,
            &format!("the volume holds host ID {identity}, which the other members see in the cluster"),
        );
    }

    /// A joiner is told of its cluster once, with its grant. Where that is forgotten the record says it, by naming this claim as that of
    /// the join that was begun here: later on the member has to start also while no record can be read.
    pub(crate) fn recall_cluster(&mut self, now: Timestamp) {
        if self.durable.cluster.is_none()
            && self.local.pauses.over(Chore::Memory, now)
            && self.joins_by_record().is_some_and(|(open, _)| self.durable.begun_under == Some(open))
            && let Some(Some(facts)) = &self.learning.record
        {
            self.durable.cluster = Some(facts.record.cluster.clone());
            self.keep_then(Vec::new());
        }
    }

    /// What an older copy of its memory says of who was here then: that one has left, or has obeyed.
    fn forget_whoever_was_before(&mut self) {
        self.durable.left = false;
        self.durable.accepted.clear();
    }

    fn recalled(&mut self, now: Timestamp, before: Option<DatabaseIdentity>, since: &str) {
        let memory = before.map_or_else(
            || "its state file had no host ID".to_owned(),
            |identity| format!("its state file was outdated and named host ID {identity}"),
        );
        let subject = self.own().to_string();
        let fact = format!("{memory}: {since}");
        let reason = Reason { verdict: Verdict::Done, subject, rule: Rule::UnknownDataStays, fact };
        self.tell(now, self.durable.floor, vec![reason]);
        self.keep_then(Vec::new());
    }

    /// Whether the data here can be that one's. Where its memory is older, who that names is all that a driver can say of data that
    /// lies still.
    fn lies_here(&self, identity: &DatabaseIdentity, older: bool) -> bool {
        self.is_held()
            && match &self.member.volume {
                Some(VolumeState::HoldsUnknown | VolumeState::Begun(_)) => true,
                Some(VolumeState::Holds(found)) => {
                    found == identity || (older && self.durable.identity.as_ref() == Some(found))
                }
                Some(VolumeState::Empty | VolumeState::Unreadable) | None => false,
            }
    }

    /// A member whose memory was lost or damaged takes its identity from the record: that its claim is the one the record
    /// names proves that the data on it is this member's. The gate then applies to it as to any other.
    pub(crate) fn adopt_identity(&mut self, now: Timestamp) {
        let older = self.memory_is_older();
        let knows = self.durable.identity.is_some() && !older;
        if knows || !self.claim_is_known() || !self.local.pauses.over(Chore::Memory, now) {
            return;
        }
        let Some(Some(facts)) = &self.learning.record else {
            return;
        };
        let record = &facts.record;
        let Some(member) = record.members.get(self.own()) else {
            return;
        };
        if self.durable.claim.as_ref() != Some(&member.claim) || record.retired.contains_key(&member.identity) {
            return;
        }
        // What was begun here since that record was written is not the data of whom it names.
        if self.durable.begun_under.as_ref().is_some_and(|operation| !record.knows(operation)) {
            return;
        }
        let identity = member.identity.clone();
        let lies_here = self.lies_here(&identity, older);
        let runs_here = self.runs() && self.member.database.identity.as_ref() == Some(&identity);
        if !lies_here && !runs_here && !self.is_started_as(&identity) && !self.was_begun_for(record) {
            return;
        }
        let (cluster, epoch) = (record.cluster.clone(), record.epoch);
        self.durable.cluster.get_or_insert(cluster);
        self.durable.identity = Some(identity.clone());
        if older {
            self.forget_whoever_was_before();
        }
        if lies_here {
            self.member.volume = Some(VolumeState::Holds(identity.clone()));
        }
        let subject = self.own().to_string();
        self.tell(
            now,
            epoch,
            vec![Reason {
                verdict: Verdict::Done,
                subject,
                rule: Rule::PeersDecide,
                fact: format!("its state file had no host ID: restored {identity} from the cluster state ConfigMap"),
            }],
        );
        self.keep_then(Vec::new());
    }

    /// Whether the launcher starts just this member, again and again: one that finds its old address gone never says who it is.
    fn is_started_as(&self, identity: &DatabaseIdentity) -> bool {
        let permission = self.member.launcher.as_ref().and_then(|status| status.permission.as_ref());
        !self.is_held()
            && permission.is_some_and(|own| own.pod == self.setup.pod && own.identity.as_ref() == Some(identity))
    }

    /// Whether the launcher starts what was begun under an operation that is over by that record: it came to be the member that is
    /// recorded. A database that finds nobody at the addresses it was given then never says itself who it is.
    fn was_begun_for(&self, record: &ClusterState) -> bool {
        let permission = self.member.launcher.as_ref().and_then(|status| status.permission.as_ref());
        let first = permission.filter(|permission| permission.pod == self.setup.pod && permission.identity.is_none());
        let open = record.intent.as_ref().map(|intent| &intent.operation);
        !self.is_held()
            && first
                .and_then(|first| first.begun_under.as_ref())
                .is_some_and(|operation| record.knows(operation) && open != Some(operation))
    }

    /// Whether what it remembers is of a member that was here before the one the launcher may start, or that runs: an older
    /// copy of its memory was put back. What it obeyed then says nothing of this one.
    pub(crate) fn memory_is_older(&self) -> bool {
        let Some(remembered) = &self.durable.identity else {
            return false;
        };
        let permission = self.member.launcher.as_ref().and_then(|status| status.permission.as_ref());
        if let Some(permission) = permission.filter(|permission| permission.identity.is_none())
            && self.is_retired(remembered)
        {
            // The launcher has begun a new member here since that one left, unless it is that one whose first start it was.
            return permission.begun_under.is_none() || permission.begun_under != self.durable.begun_under;
        }
        let permitted = permission.and_then(|permission| permission.identity.as_ref());
        let here = if self.runs() { self.member.database.identity.as_ref().or(permitted) } else { permitted };
        here.is_some_and(|here| here != remembered)
    }

    /// The order that this pod's member obeyed last: none where that was another's, see [`Self::memory_is_older`].
    pub(crate) fn last_accepted(&self) -> Option<(OperationId, CommandName)> {
        if self.memory_is_older() { None } else { self.durable.last_accepted(&self.setup.pod) }
    }

    /// The operation under which this member joins by the record, and whose part it takes over.
    pub(crate) fn joins_by_record(&self) -> Option<(OperationId, Option<DatabaseIdentity>)> {
        let Some(Some(facts)) = &self.learning.record else { return None };
        let intent = facts.record.intent.as_ref()?;
        let (joiner, replaces) = match &intent.kind {
            OperationKind::Join { joiner, .. } => (joiner, None),
            OperationKind::Replace { joiner, identity, .. } => (joiner, Some(identity.clone())),
            OperationKind::Initialize { .. } | OperationKind::Decommission { .. } | OperationKind::Restart { .. } => {
                return None;
            }
        };
        let own = joiner.name == *self.own() && self.durable.claim.as_ref() == Some(&joiner.claim);
        own.then(|| (intent.operation.clone(), replaces))
    }
}
