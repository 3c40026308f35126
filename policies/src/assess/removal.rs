//! What the removal of this datacenter depends on, and which member leaves next.

use super::datacenters;
use crate::plan::Rule;
use crate::plan::condition::DATACENTER_REMOVED;
use crate::world::{Context, ObservedState};
use protocol::datacenter::{DatacenterReport, KeyspaceSummary, LockRecord};
use protocol::id::{OperationId, PilotName};
use protocol::record::{ClusterState, Condition, MemberRecord};
use protocol::removal::{Removal, RemovalRepair, RemovalReport};

/// Why the members have no [`Facts`].
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoFacts {
    #[error("{0} reports no other datacenter: the ring has only this one, or the member is not serving")]
    NoReport(PilotName),
    #[error("{0} has not reported its schema")]
    NoSchema(PilotName),
    #[error(
        "no datacenter in `ring.datacenters` has nodes in the ring, and the only datacenter is \
         never removed: list the others, or uninstall the cluster to delete it with its data"
    )]
    OnlyDatacenter,
    #[error("{0} and the other members see different replication: waiting for schema agreement")]
    Disagreement(PilotName),
    #[error("the cluster has no members")]
    NoMembers,
}

/// What all members agree on.
pub(crate) struct Facts<'a> {
    /// One member's view.
    pub(crate) ring: &'a DatacenterReport,
    /// The user keyspaces that have replicas here.
    pub(crate) summary: &'a KeyspaceSummary,
}

/// The facts, or why there are none. Every member must report: one that is down may have a keyspace that the others lack.
pub(crate) fn facts<'a>(world: &'a ObservedState, record: &ClusterState) -> Result<Facts<'a>, NoFacts> {
    let mut agreed: Option<Facts<'a>> = None;
    for name in record.members.keys() {
        let Some(ring) = world.admin(name).and_then(|report| report.datacenters.as_ref()) else {
            return Err(NoFacts::NoReport(name.clone()));
        };
        let Some(keyspaces) = &ring.keyspaces else { return Err(NoFacts::NoSchema(name.clone())) };
        if !ring.present().any(|other| other.listed) {
            return Err(NoFacts::OnlyDatacenter);
        }
        if agreed.as_ref().is_some_and(|agreed| !is_same(agreed.summary, keyspaces)) {
            return Err(NoFacts::Disagreement(name.clone()));
        }
        agreed = Some(Facts { ring, summary: keyspaces });
    }
    agreed.ok_or(NoFacts::NoMembers)
}

fn is_same(one: &KeyspaceSummary, other: &KeyspaceSummary) -> bool {
    one.dependent == other.dependent && one.only_here == other.only_here && one.placement == other.placement
}

/// Whether members serve, and none of them sees a node of a listed datacenter.
pub(crate) fn is_alone(world: &ObservedState) -> bool {
    let mut others = datacenters::reports(world).flat_map(DatacenterReport::present);
    datacenters::view(world).is_some() && !others.any(|other| other.listed)
}

/// A member's part in the removal, once it has been notified.
pub(crate) fn report<'a>(world: &'a ObservedState, name: &PilotName) -> Option<&'a RemovalReport> {
    world.admin(name)?.removal.as_ref()
}

/// A member that does not report that one of the recorded members can leave.
pub(crate) fn unprepared<'a>(world: &ObservedState, record: &'a ClusterState) -> Option<&'a PilotName> {
    let members = u32::try_from(record.members.len()).ok();
    record.members.keys().find(|name| report(world, name).and_then(|report| report.ready_with) != members)
}

/// Whether members may be decommissioned for the removal.
pub(crate) fn is_approved(record: &ClusterState) -> bool {
    record.jobs.removal.as_ref().is_some_and(|removal| removal.approved)
}

/// Whether the last member has left.
pub(crate) fn is_finished(record: &ClusterState) -> bool {
    record.jobs.removal.as_ref().is_some_and(|removal| removal.finished)
}

/// Whether keyspaces may have lost their replicas here. A backup without them would push the complete ones out of retention.
pub(crate) fn ends_backups(record: &ClusterState) -> bool {
    let Some(removal) = &record.jobs.removal else { return false };
    removal.repair == RemovalRepair::Over || removal.unrepaired || removal.shrunk
}

/// The member that an approved removal decommissions next. The first pod of the first StatefulSet is the last.
pub(crate) fn leaver<'a>(cx: &Context<'a>) -> Option<(&'a PilotName, &'a MemberRecord)> {
    if !is_approved(cx.record) {
        return None;
    }
    let first_set = cx.world.set.object.name.as_str();
    cx.record.members.iter().max_by_key(|(name, _)| (name.ordinal(), name.set() != first_set))
}

/// Why no member may leave now, although the removal is approved.
pub(crate) fn objection(world: &ObservedState, record: &ClusterState) -> Option<(Rule, String)> {
    let facts = match facts(world, record) {
        Ok(facts) => facts,
        Err(why) => return Some((Rule::UnknownHolds, why.to_string())),
    };
    if facts.summary.dependent.count > 0 {
        return Some((Rule::ReplicasKeepHomes, "user data is replicated to this datacenter again".to_owned()));
    }
    if let Some(name) = unprepared(world, record) {
        let why = format!("{name} does not report yet that the replication of system data allows one member fewer");
        return Some((Rule::ReplicasKeepHomes, why));
    }
    None
}

/// Whether the last member has left the ring. No peer remains to confirm it, so its own database has to, or the data of one
/// that has exited since.
pub(crate) fn last_member_has_left(cx: &Context<'_>, name: &PilotName, operation: &OperationId) -> bool {
    let leave = cx.world.live_report(name).and_then(|report| report.database.leave.as_ref());
    let has_succeeded = leave.is_some_and(|(of, succeeded)| of == operation && *succeeded);
    let data_says_so = report(cx.world, name).is_some_and(|report| report.left);
    cx.record.members.len() == 1 && (has_succeeded || data_says_so) && is_approved(cx.record)
}

/// Part of the write that retires the last member. The conditions and the lock end with the datacenter.
pub(crate) fn finish(record: &mut ClusterState) {
    let Some(removal) = &mut record.jobs.removal else { return };
    removal.finished = true;
    let message = final_message(removal, &record.jobs.topology_lock);
    record.conditions = vec![Condition {
        kind: DATACENTER_REMOVED.name.to_owned(),
        status: true,
        reason: Rule::RetiredStaysOut.word().to_owned(),
        message,
        approval: None,
    }];
}

fn final_message(removal: &Removal, lock: &LockRecord) -> String {
    let mut statements: Vec<String> = removal.last_statement.iter().cloned().collect();
    if let Some(claim) = &lock.claim {
        statements.push(format!("DROP KEYSPACE IF EXISTS {};", claim.keyspace()));
    }
    let name = &removal.datacenter;
    let mut message = format!("datacenter {name} has left the ring, and no database starts here again. ");
    if !statements.is_empty() {
        message.push_str(&format!(
            "Run `{}` now in a remaining datacenter, where roles cannot be changed until then. If its replication has \
             changed since, keep the new entries. ",
            statements.join(" ")
        ));
    }
    message.push_str(&format!(
        "Remove {name} from the `ring` section of the other datacenters. Then uninstall this cluster and delete its PVCs"
    ));
    message
}
