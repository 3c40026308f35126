//! The state endpoint's document: everything this pilot knows, as people and tools read it.
//!
//! Fields are added, never renamed or removed, within `version`.

use crate::decisions::Entry;
use crate::pilot::Pilot;
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, Generation, PilotName, Voter};
use protocol::job::JobAssignment;
use protocol::maintenance::MaintenanceSummary;
use protocol::promise::Promise;
use protocol::report::{ApiReach, Brief, DatabaseReport, OperationReport, Report, Role};
use protocol::time::{Millis, Timestamp};
use protocol::view::Liveness;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The response of `GET /state`: what one pilot knows about the mesh.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StateDocument {
    /// The version of this format: `1`.
    pub version: u32,
    /// The pilot that answered the request.
    #[serde(rename = "self")]
    pub me: SelfState,
    /// The mesh coordinator, as far as this pilot knows.
    pub coordinator: Option<CoordinatorState>,
    /// Every known pilot, including this one, sorted by name.
    pub members: Vec<MemberState>,
    /// The operation in progress, if any.
    pub operation: Option<OperationReport>,
    /// Unfinished jobs, such as the cleanup after a join. Each member's own progress is in its `report.jobs.own`.
    #[serde(default)]
    pub jobs: Vec<JobAssignment>,
    /// The newest backups and the running backup task, if a destination is configured. Each member's progress is in its
    /// `report.jobs.backup.own`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backups: Option<protocol::backup::Overview>,
    /// The pause and the state of repairs. Absent if there is nothing to report, or no coordinator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<MaintenanceSummary>,
    /// The policy in effect on this pilot.
    pub policy: PolicyState,
    /// The voting members, as last announced by the coordinator.
    pub roster: Vec<Voter>,
    /// The cluster ID, once the cluster is initialized.
    pub cluster: Option<ClusterId>,
    /// The state of gossip between pilots.
    pub gossip: GossipState,
}

/// The pilot that answered the request.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SelfState {
    /// The name of the pilot's pod.
    pub name: PilotName,
    /// The pilot's process generation.
    pub generation: Generation,
    /// Whether the pilot is the coordinator or a follower.
    pub role: Role,
    /// The pilot's latest vote.
    pub promise: Option<Promise>,
    /// The lowest epoch that the pilot would vote for. Null until it has read the Lease and the cluster state
    /// ConfigMap.
    pub floor: Option<Epoch>,
    /// Whether the pilot can reach the Kubernetes API.
    pub api: ApiReach,
    /// The current time on the pilot's own clock, in milliseconds.
    pub now: Timestamp,
    /// The latest error in managing the local member, if any.
    pub trouble: Option<String>,
    /// The pilot's version.
    pub version: String,
}

/// The mesh coordinator.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CoordinatorState {
    /// The name of the coordinator's pod.
    pub pilot: PilotName,
    /// The coordinator's process generation.
    pub generation: Generation,
    /// The coordinator's epoch.
    pub epoch: Epoch,
    /// Why the coordinator cannot act. Null if it can.
    pub degraded: Option<String>,
    /// The number of recent votes and the number of voting members. Only the coordinator reports this.
    pub promises: Option<(usize, usize)>,
}

/// One pilot and its member.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberState {
    /// The name of the pilot's pod.
    pub name: PilotName,
    /// The pilot's latest process generation.
    pub generation: Generation,
    /// Whether the pilot is reachable.
    pub liveness: Liveness,
    /// The failure detector's suspicion level: the time since the last heartbeat, divided by the mean interval.
    pub phi: Option<f64>,
    /// How long the pilot may go without a heartbeat before it counts as unreachable, in milliseconds.
    pub timeout: Option<Millis>,
    /// The state of the database, as last reported.
    pub database: Option<DatabaseReport>,
    /// The pilot's latest full report.
    pub report: Option<Arc<Report>>,
}

/// The policy in effect.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PolicyState {
    /// The hash of this pilot's policy.
    pub hash: String,
    /// The pilots whose policy has a different hash.
    pub differing: Vec<PilotName>,
}

/// The state of gossip between pilots.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GossipState {
    /// The size of the gossip digest, which lists every pilot, in bytes.
    pub digest_bytes: usize,
    /// True if other pilots are known but none has been reachable recently.
    pub lonely: bool,
    /// True if the process was suspended and has not completed a gossip round since.
    pub woken: bool,
}

/// The response of `GET /decisions`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DecisionsDocument {
    /// This pilot's own decisions, oldest first.
    pub own: Vec<Entry>,
    /// Summaries of other pilots' decisions, received by gossip, oldest first.
    pub heard: Vec<Brief>,
    /// When each entry of `heard` was decided, on this pilot's clock.
    #[serde(default)]
    pub heard_at: Vec<Timestamp>,
    /// The indices in `heard` of the entries that may be older than their time, because this pilot was not listening then.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub heard_late: Vec<usize>,
}

impl Pilot {
    /// What this pilot knows now.
    pub fn state(&self, now: Timestamp) -> StateDocument {
        let own = Arc::new(self.report(now));
        let id = &self.setup.id;
        let mut members: Vec<MemberState> = self
            .view
            .peers
            .iter()
            .map(|(name, peer)| MemberState {
                name: name.clone(),
                generation: peer.generation,
                liveness: peer.liveness,
                phi: peer.phi,
                timeout: peer.timeout,
                database: peer.report.as_ref().map(|r| r.database.clone()),
                report: peer.report.clone(),
            })
            .collect();
        members.push(MemberState {
            name: id.name.clone(),
            generation: id.generation,
            liveness: Liveness::Live,
            phi: None,
            timeout: None,
            database: Some(own.database.clone()),
            report: Some(Arc::clone(&own)),
        });
        members.sort_by_cached_key(|m| (m.name.set().to_owned(), m.name.ordinal(), m.name.clone()));
        let coordinator = self.coordinator(now).map(|(who, epoch)| {
            let mine = self.leadership.as_ref().filter(|_| who == *id);
            let told = self.view.peers.get(&who.name).and_then(|p| p.report.as_ref());
            let degraded = match mine {
                Some(leading) => leading.degraded.clone(),
                None => told.and_then(|r| match &r.mesh.role {
                    Role::Coordinator { degraded, .. } => degraded.clone(),
                    Role::Follower => None,
                }),
            };
            CoordinatorState {
                promises: mine.map(crate::pilot::coordinator::leadership::Leadership::promises),
                pilot: who.name,
                generation: who.generation,
                epoch,
                degraded,
            }
        });
        let operation = own.operation.clone().or_else(|| {
            let name = &coordinator.as_ref()?.pilot;
            self.view.peers.get(name)?.report.as_ref()?.operation.clone()
        });
        let hash = self.setup.rules.hash.clone();
        let roster = match &self.leadership {
            Some(leading) if !leading.roster().is_empty() => leading.roster().to_vec(),
            Some(_) | None => self.durable.roster.clone(),
        };
        // Gossip keeps the last report of a pilot that was scaled in, and its policy never changes again.
        let is_in_cluster = |member: &&MemberState| {
            member.liveness == Liveness::Live || roster.iter().any(|voter| voter.name == member.name)
        };
        StateDocument {
            version: 1,
            me: SelfState {
                name: id.name.clone(),
                generation: id.generation,
                role: own.mesh.role.clone(),
                promise: self.durable.promise.clone(),
                floor: self.learning.floor_known.then_some(self.durable.floor),
                api: self.calls.api,
                now,
                trouble: self
                    .local
                    .trouble
                    .as_ref()
                    .map(|(_, why)| why)
                    .or(self.disk.error.as_ref())
                    .or(self.local.version_refused.as_ref())
                    .cloned(),
                version: self.setup.version.clone(),
            },
            coordinator,
            operation,
            jobs: self.current_job(now).into_iter().cloned().collect(),
            backups: self.backup_overview().cloned(),
            maintenance: self.maintenance_summary(now).cloned(),
            policy: PolicyState {
                differing: members
                    .iter()
                    .filter(is_in_cluster)
                    .filter(|m| m.report.as_ref().is_some_and(|r| r.about.policy != hash))
                    .map(|m| m.name.clone())
                    .collect(),
                hash,
            },
            roster,
            cluster: self.durable.cluster.clone(),
            members,
            gossip: GossipState {
                digest_bytes: self.view.digest_bytes,
                lonely: self.view.lonely,
                woken: self.view.woken,
            },
        }
    }

    /// What was decided lately, here and elsewhere.
    pub fn decisions(&self) -> DecisionsDocument {
        let own = self.reporting.log.entries().cloned().collect();
        let mut document = DecisionsDocument { own, heard: Vec::new(), heard_at: Vec::new(), heard_late: Vec::new() };
        for (index, (brief, dating)) in self.reporting.heard.iter().enumerate() {
            document.heard.push(brief.clone());
            document.heard_at.push(dating.at);
            if !dating.is_exact {
                document.heard_late.push(index);
            }
        }
        document
    }
}
