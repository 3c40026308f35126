//! Decides whether a member may be replaced, and what must be deleted for that.

use super::only_copies;
use super::voters::{self, Risk};
use crate::cli::cluster::objects::name_of;
use crate::cli::output::text::quiet;
use crate::http::summary::admin::AdminView;
use anyhow::{anyhow, bail};
use policies::assess::approval::{isolation_warning, without_isolation};
use policies::assess::datacenters::{change_in_reach, rival_in_reach, unlisted_datacenters, why_no_lock};
use policies::assess::replicas::{Replicas, SingleCopies};
use policies::database::Replacement;
use policies::plan::condition::PAUSED;
use policies::plan::record::DATA_LOST;
use protocol::admin::AdminReports;
use protocol::database::{DatabasePhase, RingStatus};
use protocol::datacenter::{DatacenterReport, RingDetails};
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::record::spares::vacancies;
use protocol::record::{Approval, ClusterState};
use protocol::report::Report;
use protocol::view::Liveness;
use serde_json::Value;
use steps::pilot::state::StateDocument;

const MANUAL: &str = "If its data is lost anyway, delete its PVCs and pod yourself, then run `pilot approve`";

/// What is known about the member and its cluster.
pub(super) struct Observed {
    pub(super) member: PilotName,
    pub(super) record: ClusterState,
    pub(super) state: StateDocument,
    pub(super) admin: AdminReports,
    /// The keyspaces as a serving member has them now.
    pub(super) ring: Option<RingDetails>,
    pub(super) pod: Option<Value>,
    pub(super) claims: Vec<Value>,
    pub(super) node_is_down: bool,
    /// Whether the pilots can recover this database from one survivor.
    pub(super) can_recover: bool,
    /// The keyspaces whose rows the user accepts to lose.
    pub(super) give_up: Vec<String>,
}

/// What the user confirms.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) member: PilotName,
    pub(super) identity: DatabaseIdentity,
    /// Whether it was retired while it was down. Its pod then joins without an approval.
    pub(super) is_retired: bool,
    pub(super) deletions: Vec<Deletion>,
    pub(super) risk: Risk,
    /// The keyspaces that may lose rows.
    given_up: Vec<String>,
    /// Why the replacement would run without the topology lock, if it would.
    pub(super) isolation: Option<String>,
    /// The coordinator's message, if it is already asking for the approval.
    request: Option<String>,
}

/// One object to delete. Its UID keeps a successor of the same name safe.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Deletion {
    pub(super) resource: String,
    pub(super) uid: Value,
    pub(super) force: bool,
    description: String,
}

/// Plans the replacement. Returns `None` if it is already running.
pub(super) fn plan(observed: &Observed) -> anyhow::Result<Option<Plan>> {
    let Observed { member, record, claims, .. } = observed;
    let running = record.intent.as_ref().map(|intent| &intent.kind);
    if running.is_some_and(|kind| kind.replaces().is_some() && kind.subject().name == *member) {
        return Ok(None);
    }
    let retired = vacancies(record).remove(member).map(|(identity, retirement)| (identity, &retirement.claim));
    let current = record.members.get(member).map(|recorded| (&recorded.identity, &recorded.claim));
    let Some((identity, data_claim)) = current.or(retired) else {
        let members: Vec<&str> = record.members.keys().map(PilotName::as_str).collect();
        bail!("{member} is not a member: the members are {}", members.join(", "));
    };
    if !voters::is_reported_as_damaged(observed) {
        check_down(observed, identity)?;
    }
    if record.condition(PAUSED.name).is_some() {
        bail!("the cluster is paused, so no replacement can start: run `pilot resume` first");
    }
    let mut plan = Plan {
        member: member.clone(),
        identity: identity.clone(),
        is_retired: retired.is_some(),
        deletions: Vec::new(),
        risk: Risk::SingleReplicas,
        given_up: Vec::new(),
        isolation: datacenter_reports(observed).find_map(why_no_lock),
        request: None,
    };
    if pending_approval(record, member)?.is_some() {
        plan.given_up = only_copies::given_up(observed)?;
        plan.request = record.condition(DATA_LOST).map(|condition| condition.message.clone());
        return Ok(Some(plan));
    }
    if observed.can_recover {
        plan.risk = voters::risk(observed)?;
    } else {
        check_other_replicas(observed)?;
        // The tokens of a retired member are with its spare already.
        if !plan.is_retired {
            plan.given_up = only_copies::given_up(observed)?;
        }
    }
    let (data, others): (Vec<&Value>, Vec<&Value>) =
        claims.iter().partition(|claim| claim["metadata"]["uid"] == data_claim.as_str());
    if !data.is_empty() {
        check_other_datacenters(observed)?;
        check_ring_is_recorded(observed)?;
        // The data PVC goes last: once it is gone, a repeated run deletes nothing.
        plan.deletions.extend(others.into_iter().chain(data).map(delete_claim));
        plan.deletions.extend(observed.pod.iter().map(|pod| delete_pod(pod, observed.node_is_down)));
    }
    Ok(Some(plan))
}

/// The approval that replaces this member alone. Fails if another is pending, because that one needs the user's judgment.
pub(super) fn pending_approval<'a>(
    record: &'a ClusterState,
    member: &PilotName,
) -> anyhow::Result<Option<&'a Approval>> {
    let Some((condition, approval)) = record.awaited().find(|(condition, _)| condition.kind == DATA_LOST) else {
        return Ok(None);
    };
    let operation = without_isolation(&approval.operation);
    let name = operation.as_str().split_once('-').map_or("", |(_number, name)| name);
    if name == format!("repair-and-replace-{member}") || name == format!("replace-{member}") {
        return Ok(Some(approval));
    }
    bail!("{member} cannot be replaced on its own: {}", quiet(&condition.message))
}

pub(super) fn live_report<'a>(state: &'a StateDocument, name: &PilotName) -> Option<&'a Report> {
    state.members.iter().find(|member| member.name == *name && member.liveness == Liveness::Live)?.report.as_deref()
}

fn check_down(observed: &Observed, identity: &DatabaseIdentity) -> anyhow::Result<()> {
    let Observed { member, record, state, .. } = observed;
    if live_report(state, member).is_some_and(|report| report.database.phase == DatabasePhase::Serving) {
        bail!("{member} is serving, so it needs no replacement. To restart it, delete its pod");
    }
    for peer in record.members.keys().filter(|name| *name != member) {
        let ring = live_report(state, peer).and_then(|report| report.ring.as_deref()).unwrap_or_default();
        if ring.iter().any(|entry| entry.identity == *identity && entry.up == Some(true)) {
            bail!("{peer} still sees {member} as up: stop its process, or wait if it has just stopped");
        }
    }
    Ok(())
}

/// What the other members see of the other datacenters.
fn datacenter_reports(observed: &Observed) -> impl Iterator<Item = &DatacenterReport> {
    let Observed { member, record, state, admin, .. } = observed;
    let peers = record.members.keys().filter(move |name| *name != member && live_report(state, name).is_some());
    peers.filter_map(move |name| admin.get(name)?.datacenters.as_ref())
}

/// The coordinator starts no replacement while another datacenter is unlisted, or a reachable one changes the topology or has
/// the lock.
fn check_other_datacenters(observed: &Observed) -> anyhow::Result<()> {
    let refuse = |why: String| Err(anyhow!("no replacement can start, so nothing was deleted: {}", quiet(&why)));
    for report in datacenter_reports(observed) {
        if let Some(why) = unlisted_datacenters(report) {
            return refuse(why);
        }
        if let Some(why) = change_in_reach(report) {
            return refuse(format!("{why}. Run this command again when that has finished"));
        }
        if let Some(rival) = rival_in_reach(report) {
            let holder = &rival.datacenter;
            return refuse(format!(
                "datacenter {holder} has the topology lock. Run this command again after its operation"
            ));
        }
    }
    Ok(())
}

/// The coordinator starts no replacement while the ring has a node that it does not know, other than one that is joining by its order.
fn check_ring_is_recorded(observed: &Observed) -> anyhow::Result<()> {
    let Observed { member, record, state, .. } = observed;
    if record.intent.as_ref().is_some_and(|intent| !record.members.contains_key(&intent.kind.subject().name)) {
        return Ok(());
    }
    let is_known = |identity: &DatabaseIdentity| {
        record.retired.contains_key(identity) || record.members.values().any(|member| member.identity == *identity)
    };
    for peer in record.members.keys().filter(|name| *name != member) {
        let ring = live_report(state, peer).and_then(|report| report.ring.as_deref()).unwrap_or_default();
        if let Some(entry) = ring.iter().find(|entry| entry.status != RingStatus::Left && !is_known(&entry.identity)) {
            bail!(
                "{peer} sees host ID {}, which is not a recorded member, so no replacement can start: find out what that \
                 node is, and remove it from the cluster first",
                entry.identity
            );
        }
    }
    Ok(())
}

/// Refuses if the member's volume may hold the last replica of some data.
fn check_other_replicas(observed: &Observed) -> anyhow::Result<()> {
    let Observed { member, record, state, .. } = observed;
    let admin = AdminView::of(state, &observed.admin);
    let refuse = |why: &str| Err(anyhow!("{member} may hold the last replica of some data: {why}. {MANUAL}"));
    if record.members.len() < 2 {
        return refuse("it is the only member");
    }
    let mut serving = Vec::new();
    for peer in record.members.keys().filter(|name| *name != member) {
        let database = live_report(state, peer).map(|report| &report.database);
        let Some(database) = database.filter(|database| database.phase == DatabasePhase::Serving) else {
            return refuse(&format!("{peer} is not serving either"));
        };
        if admin.traits.replacement == Replacement::RemoveThenAdd {
            if admin.report(peer).and_then(|report| report.available) != Some(true) {
                return refuse(admin.traits.terms.unavailable);
            }
        } else {
            serving.push((Some(database), None));
        }
    }
    match Replicas::count(record, serving).single {
        SingleCopies::All => refuse(&format!("no {} has a second replica", admin.traits.terms.replicated_unit)),
        // The user can give these up by name.
        SingleCopies::Unrepaired(_) | SingleCopies::Some | SingleCopies::Unknown | SingleCopies::None => Ok(()),
    }
}

fn delete_claim(claim: &Value) -> Deletion {
    let name = name_of(claim);
    let size = claim["spec"]["resources"]["requests"]["storage"].as_str().unwrap_or("size unknown");
    Deletion {
        resource: format!("persistentvolumeclaims/{name}"),
        uid: claim["metadata"]["uid"].clone(),
        force: false,
        description: format!("Delete PVC {name} ({size}) and the data on it."),
    }
}

fn delete_pod(pod: &Value, force: bool) -> Deletion {
    let (name, node) = (name_of(pod), pod["spec"]["nodeName"].as_str().unwrap_or_default());
    let description = if force {
        format!("Force-delete pod {name}, because node {node} is down.")
    } else {
        format!("Delete pod {name}.")
    };
    Deletion { resource: format!("pods/{name}"), uid: pod["metadata"]["uid"].clone(), force, description }
}

impl Plan {
    /// The numbered steps and their warnings.
    pub(super) fn describe(&self, namespace: &str) -> String {
        let mut lines =
            vec![format!("To replace {} (host ID {}) in namespace {namespace}:", self.member, self.identity)];
        let approve = match self.risk {
            Risk::SingleReplicas | Risk::Redundancy | Risk::LastCopies => {
                "Approve the replacement. The new member gets its data from the other members."
            }
            Risk::AcknowledgedWrites => "Wait for a new, empty volume. This command approves no recovery.",
        };
        let steps = self.deletions.iter().map(|deletion| deletion.description.as_str()).chain([approve]);
        lines.extend(steps.zip(1..).map(|(step, number)| format!("  {number}. {step}")));
        lines.extend(self.request.iter().map(|message| format!("The coordinator reports: {message}")));
        if self.given_up.is_empty() {
            lines.push(self.risk.warning().to_owned());
        } else {
            lines.push(format!("Rows of {} that only this member has will be lost.", self.given_up.join(", ")));
        }
        if self.request.is_none() {
            lines.extend(self.isolation.as_deref().map(isolation_warning));
        }
        lines.push("The old process must never run again: if its node is unreachable, power it off first.".to_owned());
        if self.deletions.iter().any(|deletion| deletion.force) {
            lines.push("With network storage, force-delete only the pod instead: it keeps its data.".to_owned());
        }
        lines.iter().map(|line| quiet(line) + "\n").collect()
    }
}
