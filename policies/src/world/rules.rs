//! The rules that only one family of databases has.

use super::traits::Predicted;
use super::wording::Wording;
use super::{DocumentStatus, ObservedState, Truth};
use crate::policy::automation::Measure;
use crate::rule::Rule;
use protocol::admin::{AdminReport, Drain, Goal, Lag, MemberRole};
use protocol::id::PilotName;
use protocol::record::ClusterState;
use protocol::report::DatabaseReport;
use std::collections::BTreeSet;

/// Why a step cannot be taken now: the rule, and the message.
pub(crate) type Objection = (Rule, String);

/// Where copies of all volumes can start without reaching the original, or disagreeing unnoticed.
#[derive(Debug, Clone, Copy)]
pub(crate) enum CopyRule {
    /// The members learn their peers from the pilots.
    Anywhere,
    /// The data has the members' host names, which include the namespace.
    SameNamespace,
    /// Nowhere, for this reason.
    Never(&'static str),
}

/// A family's own rules. They answer questions and plan nothing. Every default uses only the neutral [`AdminReport`].
pub(crate) trait DatabaseRules: Sync {
    /// The family's sentences.
    fn wording(&self) -> &'static Wording {
        &Wording::NEUTRAL
    }

    /// Where the restored volumes of so many members can start.
    fn copies(&self, _members: usize) -> CopyRule {
        CopyRule::Never("the members may have stored the original's addresses, and would join it")
    }

    /// The member that must start together with the first one, if the family ever needs one.
    fn second_member(&self) -> Option<&'static SecondMember> {
        None
    }

    /// The members that vote in the database's elections.
    fn voters<'a>(&self, world: &ObservedState, record: &'a ClusterState) -> Vec<&'a PilotName> {
        // The group's own majority shrinks with each member that stops, so all recorded members count.
        if world.traits.regroups {
            return record.members.keys().collect();
        }
        // A member that does not know its role may vote once it is back.
        let may_vote = |name: &&PilotName| world.admin(name).is_none_or(|report| report.voter || report.role.is_none());
        record.members.keys().filter(may_vote).collect()
    }

    /// Whether this member has neither usable data nor a primary to copy it from. It cannot vote until it has.
    fn lacks_data(&self, _report: &AdminReport) -> bool {
        false
    }

    /// The roles of this StatefulSet's members, in the database's own terms.
    fn roles(&self, _world: &ObservedState, _set: &str) -> BTreeSet<String> {
        BTreeSet::new()
    }

    /// Whether the members of this StatefulSet hold data.
    fn holds_data(&self, _world: &ObservedState, _set: &str) -> bool {
        true
    }

    /// Why the cluster cannot shrink to `size(set)` members in each StatefulSet.
    fn shortfall(
        &self,
        _world: &ObservedState,
        _record: &ClusterState,
        _size: &dyn Fn(&str) -> u32,
    ) -> Option<Objection> {
        None
    }

    /// The default replication factor of the database's own data, and the end of a message that names that data.
    fn own_replicas(&self) -> Option<(u32, &'static str)> {
        None
    }

    /// Why no join or decommission is opened now.
    fn membership_objection(&self, _world: &ObservedState, _record: &ClusterState) -> Option<Objection> {
        None
    }

    /// Why the new member of an open join does not start now.
    fn start_objection(&self, _world: &ObservedState) -> Option<Objection> {
        None
    }

    /// Whether the database accepts a new member while a voter is down. Otherwise that voter is retired first.
    fn joins_beside_down_voter(&self) -> bool {
        true
    }

    /// Whether members can have the rows of a table that is not replicated, and a new member's copy lacks them.
    fn joins_skip_tables(&self) -> bool {
        false
    }

    /// Whether a secondary acknowledges no write while it takes a backup.
    fn backup_stops_acknowledging(&self) -> bool {
        false
    }

    /// Whether the driver of a primary that has resigned on a hung volume gets a successor elected while the server still runs.
    fn elects_beside_hung_primary(&self) -> bool {
        false
    }

    /// Whether this member's server keeps failing below a supervisor, which the launcher does not see as a crash loop.
    fn keeps_failing(&self, _report: &AdminReport) -> bool {
        false
    }

    /// Whether a running decommission can end if its member is elected meanwhile. Otherwise that hands over again.
    fn can_remove_primary(&self) -> bool {
        true
    }

    /// What its members measure for the policy's rules, besides [`Measure::COMMON`].
    fn measures(&self) -> &'static [Measure] {
        Measure::ALL
    }

    /// Whether a new member takes requests off the others.
    fn members_share_load(&self) -> bool {
        true
    }

    /// The largest size that the database allows.
    fn most_members(&self) -> usize {
        usize::MAX
    }

    /// The size above which new members get no vote.
    fn most_voters(&self) -> usize {
        usize::MAX
    }

    /// Why the policy's rules do not change the size now.
    fn autoscaling_objection(&self, _world: &ObservedState) -> Option<String> {
        None
    }

    /// How far the drain of this member is. `None` if it only needs to be commanded, or there is nothing to add.
    fn drain_progress(&self, world: &ObservedState, name: &PilotName) -> Option<String> {
        let terms = world.traits.terms;
        let Some(report) = world.admin(name).filter(|report| report.available.is_some()) else {
            return Some(format!("the drain waits until it reports an elected {}", terms.leader));
        };
        if let Drain::Blocked { reason } = &report.drain {
            return Some(format!("the drain cannot finish: {reason}"));
        }
        let Drain::Running { remaining: Some(remaining) } = report.drain else { return None };
        Some(format!("moving its {} to the other members, {remaining} remaining", terms.data))
    }

    /// A member's place in a rolling restart. Lower ranks go first, and the leader is the last of its rank.
    fn restart_rank(&self, _world: &ObservedState, _name: &PilotName) -> usize {
        0
    }

    /// Whether a member has a role that none of these peers has.
    fn has_sole_role(&self, _own: &DatabaseReport, _peers: &[&DatabaseReport]) -> bool {
        false
    }

    /// Why no serving member's restart is opened now.
    fn rollout_objection(&self, _world: &ObservedState) -> Option<Objection> {
        None
    }

    /// Why this member may not go down, although the disruption budget allows it.
    fn disruption_objection(
        &self,
        _world: &ObservedState,
        _record: &ClusterState,
        _name: &PilotName,
    ) -> Option<Objection> {
        None
    }

    /// Whether writes could stop if any member left now, although all members serve.
    fn needs_all_members(&self, _world: &ObservedState) -> bool {
        false
    }

    /// Why a switchover that could wait would interrupt writes for long now.
    fn switchover_objection(
        &self,
        _world: &ObservedState,
        _record: &ClusterState,
        _primary: &PilotName,
    ) -> Option<String> {
        None
    }

    /// Why a member that reports `dispensable: false` is not restarted.
    fn why_indispensable(&self, _world: &ObservedState, name: &PilotName) -> String {
        format!("some data is served only by {name}, or by no member: waiting for its replicas")
    }

    /// Whether a terminating member keeps serving until the database has copied data that only it has.
    fn holds_last_copy(&self, _world: &ObservedState, _name: &PilotName) -> bool {
        false
    }

    /// Whether `Goal::PrepareRestart` must be reached before this member stops.
    fn needs_restart_preparation(&self, world: &ObservedState, name: &PilotName) -> bool {
        world.admin(name).is_some_and(|report| report.due.contains(&Goal::PrepareRestart))
    }

    /// Whether the database has copies to rebuild that a prepared restart holds back.
    fn lacks_replicas(&self, _world: &ObservedState) -> bool {
        false
    }

    /// What the user can do about data that went with lost members. It ends in the request to approve the replacement.
    fn unavailable_data_advice(&self, _world: &ObservedState) -> String {
        "Some data is unavailable. Restore the volume, or bring back the other members that hold it. To continue \
         without that data, approve the replacement"
            .to_owned()
    }

    /// The name that a restore can select this one by, together with others.
    fn parent_name<'a>(&self, _name: &'a str) -> Option<&'a str> {
        None
    }

    /// Whether members with a new image run the old release line, until irreversible maintenance has converted their data.
    fn converts_data(&self) -> bool {
        false
    }

    /// The conditions that the coordinator keeps in the cluster state, in order of priority.
    fn conditions(&self) -> &'static [ConditionCheck] {
        &[]
    }

    /// The types of the conditions that members raise in [`AdminReport::conditions`], in order of priority.
    fn reported_conditions(&self) -> &'static [&'static str] {
        &[]
    }

    /// The cluster resource's condition for the database's own health.
    fn health_condition(&self, _world: &ObservedState) -> Option<HealthCondition> {
        None
    }

    /// Fills in the family's section of the cluster resource's status.
    fn extend_status(&self, _world: &ObservedState, _status: &mut DocumentStatus) {}

    /// See [`DatabaseTraits::predict`](super::DatabaseTraits::predict).
    fn predict(&self, event: Predicted<'_>, database: &mut DatabaseReport, admin: Option<&mut AdminReport>) {
        let Some(admin) = admin else { return };
        match event {
            Predicted::NewPod(_) | Predicted::Stopped => *admin = AdminReport::default(),
            Predicted::Serving => {
                admin.due = vec![Goal::Drain];
                admin.role.get_or_insert(MemberRole::Secondary);
                admin.voter = true;
                admin.lag = Some(Lag::new(0, true));
                admin.available = Some(true);
                database.dispensable = Some(true);
            }
            Predicted::Reached(goal) => {
                admin.due.retain(|due| *due != goal);
                if goal == Goal::Drain && !matches!(admin.drain, Drain::Blocked { .. }) {
                    admin.drain = Drain::Done;
                }
            }
        }
    }
}

/// The rules of a family that has none of its own.
pub(super) struct NeutralRules;

impl DatabaseRules for NeutralRules {}

/// A condition of one family.
pub(crate) struct ConditionCheck {
    /// The condition's type.
    pub(crate) kind: &'static str,
    pub(crate) rule: Rule,
    /// Returns its message, or `None` if it does not hold. Every change of the message is a write.
    pub(crate) check: fn(&ObservedState, &ClusterState) -> Option<String>,
}

/// A condition of the cluster resource that is always present.
pub(crate) struct HealthCondition {
    /// The condition's type.
    pub(crate) kind: &'static str,
    pub(crate) status: Truth,
    pub(crate) reason: &'static str,
    pub(crate) message: &'static str,
}

/// A member without which the first member of a new cluster cannot serve. Both are recorded together.
pub(crate) struct SecondMember {
    /// Whether the first member, which made this report, waits for it.
    pub(crate) is_awaited: fn(&DatabaseReport) -> bool,
    /// Whether this pod can be it.
    pub(crate) fits: fn(&ObservedState, &PilotName) -> bool,
    /// What it is called.
    pub(crate) noun: &'static str,
    /// Why it is started, after the first member's name.
    pub(crate) why: &'static str,
    /// What to do if no pod fits.
    pub(crate) if_none_fits: &'static str,
}
