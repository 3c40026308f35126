//! What the model driver reports about the other datacenters, and its calls for the topology lock and the removal.

use super::Site;
use super::nodes::{Peer, host_id};
use super::schema::{CREATED, DROPPED, Key, Schema};
use crate::world::World;
use crate::world::agents::Life;
use crate::world::database::Stage;
use protocol::admin::AdminReport;
use protocol::database::{DatabaseState, RingMember, RingStatus};
use protocol::datacenter::{
    Claim, ClaimId, DatacenterReport, KeyspaceSet, KeyspaceSummary, LockReport, NodeCounts, OtherDatacenter, digest,
};
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::named_call::NamedCall;
use protocol::rebuild::RebuildStage;
use protocol::removal::{RemovalCall, RemovalReport};
use std::collections::BTreeMap;
use steps::database::topology_lock::{self, Node, Sight};

const USER_KEYSPACE: &str = "shop";

/// What one member's database answers.
struct View<'a> {
    site: &'a Site,
    host: String,
    schema: &'a Schema,
    peers: Vec<Peer<'a>>,
}

impl View<'_> {
    fn is_local(&self, peer: &Peer<'_>) -> bool {
        peer.datacenter == self.site.name
    }

    fn agrees(&self, peer: &Peer<'_>) -> bool {
        !peer.up || peer.version == self.schema.version()
    }

    fn local_nodes(&self) -> u32 {
        self.peers.iter().map(|peer| u32::from(self.is_local(peer))).sum()
    }

    fn others(&self) -> Vec<OtherDatacenter> {
        let mut counts: BTreeMap<&str, NodeCounts> = BTreeMap::new();
        for peer in self.peers.iter().filter(|peer| !self.is_local(peer)) {
            let nodes = counts.entry(peer.datacenter).or_default();
            nodes.up += u32::from(peer.up);
            nodes.down += u32::from(!peer.up);
            nodes.joining += u32::from(peer.status == RingStatus::Joining);
            nodes.leaving += u32::from(peer.status == RingStatus::Leaving);
        }
        counts.into_iter().map(|(name, nodes)| OtherDatacenter::new(name, self.site.lists_others, nodes)).collect()
    }

    fn keyspaces(&self, notes: super::Notes) -> KeyspaceSummary {
        let mut summary = KeyspaceSummary::default();
        if self.schema.user_replicas(&self.site.name) == 0 {
            summary.missing = KeyspaceSet::of([USER_KEYSPACE]);
            return summary;
        }
        summary.dependent = KeyspaceSet::of([USER_KEYSPACE]);
        if notes.rebuild == Some(RebuildStage::Awaited) && !notes.streamed {
            summary.unbuilt = summary.dependent.clone();
        }
        summary
    }

    /// Only the pilot process that made a claim can prove that it is held.
    fn lock(&self, life: Life) -> LockReport {
        let mut nodes = Vec::new();
        for peer in &self.peers {
            nodes.push(Node { datacenter: Some(peer.datacenter), schema: Some(peer.version) });
        }
        let claims = self.schema.claims();
        let present = Sight { own: &self.site.name, made: None, version: None, claims: &claims, nodes: &nodes };
        let mut report = topology_lock::report(&present);
        if let Some((made, schema)) = self.site.last_claims.get(&life) {
            let claims = schema.claims();
            let proof = Sight { made: Some(made), version: Some(schema.version()), claims: &claims, ..present };
            report.held = report.own.iter().eq([made]) && topology_lock::held(&proof);
        }
        report
    }

    /// The factor to which the system keyspaces must be lowered before a member can leave, if they must.
    fn lower_system_replicas(&self) -> Option<u32> {
        let remaining = self.local_nodes().saturating_sub(1).max(1);
        if self.schema.system_replicas(&self.site.name) > remaining { Some(remaining) } else { None }
    }

    fn removal(&self) -> RemovalReport {
        let mut report = RemovalReport::default();
        if self.schema.user_replicas(&self.site.name) > 0 {
            report.obstacle = Some("a keyspace has replicas in this datacenter".to_owned());
        } else if self.lower_system_replicas().is_none() {
            report.ready_with = Some(self.local_nodes());
        }
        if report.ready_with == Some(1) {
            report.last_statement = Some("ALTER KEYSPACE system_auth WITH replication = {};".to_owned());
        }
        report
    }

    /// The change of the schema that a call makes, if it makes one.
    fn change_for(&self, life: Life, call: &NamedCall) -> Result<Option<(Key, u32)>, String> {
        let own = &self.site.name;
        let exists = |id: &ClaimId| self.schema.claims().contains(&Claim::new(id.clone(), own.as_str()));
        match call {
            NamedCall::ClaimTopology(id) if exists(id) || self.lock(life).rival.is_some() => Ok(None),
            NamedCall::ClaimTopology(id) => Ok(Some((Key::Claim(id.clone(), own.clone()), CREATED))),
            NamedCall::ReleaseTopology(id) if !exists(id) => Ok(None),
            NamedCall::ReleaseTopology(id) => Ok(Some((Key::Claim(id.clone(), own.clone()), DROPPED))),
            NamedCall::Removal(RemovalCall::Prepare) => {
                if self.peers.iter().any(|peer| peer.status != RingStatus::Normal) {
                    return Err("the replication cannot change while a node joins or leaves".to_owned());
                }
                Ok(self.lower_system_replicas().map(|factor| (Key::SystemReplicas(own.clone()), factor)))
            }
            NamedCall::RemoveMember(_)
            | NamedCall::Maintain(_)
            | NamedCall::StageRecovery(_)
            | NamedCall::PrepareRegroup(_)
            | NamedCall::StartGroup { .. }
            | NamedCall::Removal(_) => Err(format!("the model does not support `{call}`")),
        }
    }
}

impl World {
    /// `None` unless the database in this pod is part of a larger ring, and takes queries.
    fn view_of_ring(&self, pod: &PilotName) -> Option<View<'_>> {
        let site = self.site()?;
        let process = self.databases.processes.get(pod)?;
        let answers = matches!(process.stage, Stage::Serving | Stage::Leaving(_) | Stage::Announcing(_));
        if !answers || process.hangs(self.now) {
            return None;
        }
        let host = host_id(&site.name, process.identity.as_str());
        let schema = &site.ring.nodes.get(&host)?.schema;
        Some(View { site, host, schema, peers: site.ring.peers(self.now, &site.name) })
    }

    /// Completes a probe. Factors and schema agreement are local, and the nodes of unlisted datacenters are strangers.
    pub(crate) fn with_datacenters(&self, pod: &PilotName, mut state: DatabaseState) -> DatabaseState {
        let Some(view) = self.view_of_ring(pod) else { return state };
        let own = &view.site.name;
        state.replication = Some(view.schema.user_replicas(own).max(view.schema.system_replicas(own)));
        if view.peers.iter().any(|peer| view.is_local(peer) && !view.agrees(peer)) {
            state.schema_agreed = Some(false);
        }
        if !view.site.lists_others {
            let mut ring: Vec<RingMember> = state.ring.iter().flat_map(|ring| ring.iter().cloned()).collect();
            for peer in view.peers.iter().filter(|peer| !view.is_local(peer)) {
                let identity = DatabaseIdentity::new(peer.host);
                ring.push(RingMember { identity, status: peer.status, up: Some(peer.up) });
            }
            state.ring = Some(RingMember::in_order(ring));
        }
        state
    }

    pub(crate) fn report_datacenters(&self, name: &PilotName) -> Option<AdminReport> {
        let view = self.view_of_ring(name)?;
        let pod = self.pods.get(name)?;
        let notes = view.site.notes_on(&pod.claim);
        let mut datacenters = DatacenterReport::default();
        datacenters.own.clone_from(&view.site.name);
        datacenters.others = view.others();
        datacenters.digest = digest(view.peers.iter().filter(|peer| !view.is_local(peer)).map(|peer| peer.host));
        datacenters.schema_agreed = Some(view.peers.iter().all(|peer| view.agrees(peer)));
        datacenters.lock = Some(view.lock(pod.agent?));
        datacenters.keyspaces = Some(view.keyspaces(notes));
        let mut report =
            AdminReport { datacenters: Some(datacenters), rebuild: notes.rebuild, ..AdminReport::default() };
        if notes.removal {
            report.removal = Some(view.removal());
        }
        Some(report)
    }

    pub(crate) fn call_in_ring(&mut self, pod: &PilotName, life: Life, call: &NamedCall) -> Result<(), String> {
        if matches!(call, NamedCall::Removal(RemovalCall::Begin | RemovalCall::End)) {
            return self.note_removal(pod, *call == NamedCall::Removal(RemovalCall::Begin));
        }
        let view = self.view_of_ring(pod).ok_or("the database does not answer")?;
        let change = view.change_for(life, call)?;
        let is_contested = view.lock(life).rival.is_some();
        let host = view.host.clone();
        let site = self.states.ring.site.as_mut().ok_or("the ring has one datacenter")?;
        if let Some((key, value)) = change {
            site.ring.write(self.now, &mut site.chance, &host, key, value);
        }
        if let NamedCall::ClaimTopology(id) = call
            && !is_contested
            && let Some(node) = site.ring.nodes.get(&host)
        {
            site.last_claims.insert(life, (id.clone(), node.schema.clone()));
        }
        Ok(())
    }

    fn note_removal(&mut self, pod: &PilotName, begun: bool) -> Result<(), String> {
        let claim = self.pods.get(pod).ok_or("the pod is gone")?.claim.clone();
        let site = self.states.ring.site.as_mut().ok_or("the ring has one datacenter")?;
        site.notes.entry(claim).or_default().removal = begun;
        Ok(())
    }
}
