//! The model's driver. It reads the cluster state and makes calls; `steps::database::search` decides, as in production.

use super::Call;
use crate::world::World;
use crate::world::agents::Life;
use crate::world::database::consensus::{Configuration, Errand, Peer};
use crate::world::database::{Process, Stage};
use crate::world::fault::planted::Planted;
use protocol::database::{DatabasePhase, DatabaseState};
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::record::rack_restart::Placement;
use protocol::search::{Goal, SearchReport, holds_data, is_manager_eligible};
use std::time::Duration;
use steps::database::search::{AdminCall, AdminView, Next, Node, next, observe, ring_without_manager};

/// The planted bug that gives unserved shards up does so after this many milliseconds.
const ALLOCATES_EMPTY_AFTER: u64 = 45_000;

/// What a driver saw when its node last had a manager.
#[derive(Debug, Clone)]
pub(super) struct LastSeen {
    /// When that process was started.
    began: u64,
    phase: DatabasePhase,
    view: AdminView,
}

impl World {
    /// Whether the node in this pod has no manager, and had none at any probe since it started.
    pub(super) fn awaits_first_manager(&self, pod: &PilotName) -> bool {
        let Some(process) = self.databases.processes.get(pod) else { return false };
        let had_one = self.states.elasticsearch.last_seen.get(pod).is_some_and(|last| last.began == process.began);
        !had_one && self.leader_of(pod).is_none()
    }

    /// One probe of the running node in this pod.
    pub(crate) fn look_at_elasticsearch(&mut self, pod: &PilotName) -> DatabaseState {
        let Some(process) = self.databases.processes.get(pod) else { return self.stopped_node(pod) };
        let (id, began) = (process.identity.clone(), process.began);
        let last = self.states.elasticsearch.last_seen.get(pod).filter(|last| last.began == began);
        let mut state = if !self.answers(process) {
            DatabaseState::bare(if last.is_some() { DatabasePhase::Unresponsive } else { DatabasePhase::Starting })
        } else if let Some(view) = self.view_through(pod, &id) {
            let decommissioned = self.states.elasticsearch.decommissioned.contains(&id);
            let state = observe(&id, &view, self.states.elasticsearch.shards.health(), decommissioned);
            self.states.elasticsearch.last_seen.insert(pod.clone(), LastSeen { began, phase: state.phase, view });
            self.answered_by(id, self.misreport(state))
        } else {
            let state = last.map_or_else(
                || DatabaseState::bare(DatabasePhase::Starting),
                |last| DatabaseState {
                    ring: Some(ring_without_manager(&id, &last.view)),
                    dispensable: Some(false),
                    ..DatabaseState::bare(last.phase)
                },
            );
            self.answered_by(id, state)
        };
        state.search.get_or_insert_default().roles = self.options.roles_of(pod);
        state
    }

    /// The placement that the last probe of this node has shown. Each pool is a zone.
    pub(super) fn placement_of_node(&self, pod: &PilotName) -> Option<Placement> {
        let process = self.databases.processes.get(pod)?;
        let last = self.states.elasticsearch.last_seen.get(pod).filter(|last| last.began == process.began)?;
        let zone =
            |(id, node): (&DatabaseIdentity, &Node)| Some((id.clone(), node.name.rsplit_once('-')?.0.to_owned()));
        let of_nodes = last.view.nodes.iter().filter_map(zone).collect();
        let zones = steps::database::search::zone::Zones { of_nodes, copies_for_writes: Some(Default::default()) };
        Some(steps::database::search::zone::placement(&process.identity, &last.view, &zones))
    }

    /// What the driver reports while no process runs.
    pub(crate) fn stopped_node(&self, pod: &PilotName) -> DatabaseState {
        let search = SearchReport { roles: self.options.roles_of(pod), ..SearchReport::default() };
        DatabaseState { search: Some(Box::new(search)), ..DatabaseState::bare(DatabasePhase::Stopped) }
    }

    /// The driver makes the one call that the coordinator's command allows.
    pub(crate) fn administer(&mut self, pod: &PilotName, life: Life, local: u64, goal: Goal) {
        let errand = Errand::AwaitAdminCall { life, local };
        match self.next_step(pod, goal) {
            Some(Next::Call(call)) => self.call_through_own_node(errand, pod, Call::Admin(call)),
            Some(Next::Wait(_) | Next::Done) => self.end_admin_call(life, local, Ok(())),
            None => self.end_admin_call(life, local, Err("the node has no elected manager".to_owned())),
        }
    }

    /// The driver makes one call towards the removal of a retired node.
    pub(crate) fn remove_node(&mut self, pod: &PilotName, life: Life, local: u64, node: &DatabaseIdentity) {
        let own = self.databases.processes.get(pod).map(|process| process.identity.clone());
        let step = own.and_then(|own| self.view_through(pod, &own)).map(|view| next(Goal::Remove, node, &view));
        let errand = Errand::AwaitAdminCall { life, local };
        match step {
            Some(Next::Call(call)) => self.call_through_own_node(errand, pod, Call::Admin(call)),
            Some(Next::Wait(_) | Next::Done) => self.end_admin_call(life, local, Ok(())),
            None => self.end_admin_call(life, local, Err("the node has no elected manager".to_owned())),
        }
    }

    /// One step of the launcher's leave program.
    pub(crate) fn leave_elasticsearch_on(&mut self, errand: &Errand, pod: &PilotName) {
        let Some((node, claim)) = self.databases.processes.get(pod).map(|p| (p.identity.clone(), p.claim.clone()))
        else {
            return self.leave_fails(pod, "its node does not run");
        };
        self.states.elasticsearch.decommissioned.insert(node.clone());
        match self.next_step(pod, Goal::Remove) {
            None => self.leave_fails(pod, "its node has no elected manager"),
            Some(Next::Call(call)) => self.call_through_own_node(errand.clone(), pod, Call::Admin(call)),
            Some(Next::Wait(_)) => self.errand_again(errand),
            Some(Next::Done) => {
                self.tell(format!("the leave of {pod} is done: {node} holds nothing, and is no member"));
                self.node_is(pod, &claim, Stage::Left);
                self.end_leave(pod, 0);
            }
        }
    }

    /// The calls that the driver beside the manager makes without a command. Only planted bugs make any.
    pub(crate) fn call_unasked(&mut self, life: Life) {
        let state = &self.states.elasticsearch;
        let red_for_long = state.red_since.is_some_and(|since| self.now > since + ALLOCATES_EMPTY_AFTER);
        let clears = self.options.planted == Some(Planted::ClearsAtOnce) && !state.vote_exclusions.is_empty();
        let allocates = self.options.planted == Some(Planted::AllocatesEmpty) && red_for_long;
        if !(clears || allocates) || self.consensus.calling.contains(&life) {
            return;
        }
        let Some(pod) = self.agents.get(&life).map(|agent| agent.place().clone()) else { return };
        let Some(leader) = self.leader_of(&pod).filter(|leader| leader.pod == pod) else { return };
        let clear = Call::Admin(AdminCall::ClearVotes { wait_for_removal: false });
        self.consensus.calling.insert(life);
        self.call_through_own_node(
            Errand::Tend { life },
            &pod,
            if clears { clear } else { Call::AllocateEmpty(leader.identity) },
        );
    }

    fn answers(&self, process: &Process) -> bool {
        !process.hangs(self.now) && !matches!(process.stage, Stage::Starting(until) if self.now < until)
    }

    fn answered_by(&self, id: DatabaseIdentity, state: DatabaseState) -> DatabaseState {
        let replication = state.ring.is_some().then(|| self.states.elasticsearch.shards.most_copies());
        DatabaseState { identity: Some(id), version: Some("model".to_owned()), replication, ..state }
    }

    fn next_step(&self, pod: &PilotName, goal: Goal) -> Option<Next> {
        let id = &self.databases.processes.get(pod)?.identity;
        Some(next(goal, id, &self.view_through(pod, id)?))
    }

    fn call_through_own_node(&mut self, errand: Errand, pod: &PilotName, call: Call) {
        self.states.elasticsearch.threshold_off |=
            self.options.planted == Some(Planted::ThresholdOff) && matches!(call, Call::Admin(AdminCall::Exclude(_)));
        if let Some(address) = self.pods.get(pod).map(|own| own.address.clone()) {
            self.call_members(errand, call, (pod.clone(), address));
        }
    }

    /// The cluster state as the node in this pod reads it. `None` if it has no manager.
    fn view_through(&self, pod: &PilotName, id: &DatabaseIdentity) -> Option<AdminView> {
        let leader = self.leader_of(pod)?;
        let mut view = self.view(&leader, self.configuration_of(&leader)?);
        self.misread(&mut view, id);
        Some(view)
    }

    fn view(&self, leader: &Peer, configuration: &Configuration) -> AdminView {
        let state = &self.states.elasticsearch;
        let mut view = AdminView {
            manager: Some(leader.identity.clone()),
            shards: state.shards.seen(),
            allocation_restricted: state.held,
            allocation_held: state.held,
            retry_due: state.shards.has_given_up(),
            ..AdminView::default()
        };
        for (id, member) in configuration.members() {
            let roles = self.options.roles_of(&member.pod);
            let node = Node {
                name: member.pod.to_string(),
                absent_for: state.absent.get(id).map(|since| Duration::from_millis(self.now - since)),
                member: member.full && !state.unlisted,
                manager_eligible: is_manager_eligible(&roles),
                holds_data: holds_data(&roles),
                votes: member.votes,
                ..Node::UNKNOWN
            };
            view.nodes.insert(id.clone(), node);
        }
        for id in &state.excluded {
            view.nodes.entry(id.clone()).or_insert(Node::UNKNOWN).excluded = true;
        }
        for id in state.vote_exclusions.keys() {
            view.nodes.entry(id.clone()).or_insert(Node::UNKNOWN).vote_excluded = true;
        }
        view
    }

    /// Planted bugs in what a driver reads.
    fn misread(&self, view: &mut AdminView, id: &DatabaseIdentity) {
        let is_planted = |bug| self.options.planted == Some(bug);
        if is_planted(Planted::LeavesWithVote)
            && let Some(own) = view.nodes.get_mut(id)
        {
            (own.votes, own.manager_eligible) = (false, false);
        }
        if is_planted(Planted::DrainUncounted) && view.node(id).excluded {
            view.shards.clear();
        }
        if is_planted(Planted::ExclusionsForgotten) {
            view.nodes.retain(|_, node| node.member || node.is_present());
        }
    }

    /// Planted bugs in what it reports.
    fn misreport(&self, mut state: DatabaseState) -> DatabaseState {
        let Some(search) = &mut state.search else { return state };
        if self.options.planted == Some(Planted::CopiesUncounted) {
            search.needed_by = None;
            search.health.iter_mut().for_each(|health| health.initializing = 0);
            state.dispensable = Some(true);
        }
        if self.options.planted == Some(Planted::HealthUnread) {
            state.dispensable = Some(search.needed_by.is_none());
        }
        state
    }
}
