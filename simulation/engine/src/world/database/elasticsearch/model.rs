//! Elasticsearch as a [`DatabaseModel`].

use super::runs;
use crate::world::World;
use crate::world::agents::Life;
use crate::world::chance::Chance;
use crate::world::cluster::pod_name;
use crate::world::database::consensus::{CutCall, Directory, Errand, MemberCallKind, What};
use crate::world::database::model::{DatabaseModel, Features, Replacement};
use crate::world::database::{Data, Start};
use crate::world::fault::planted::Planted;
use crate::world::fault::schedule::Action;
use crate::world::invariant::members::Sent;
use crate::world::invariant::oracle::Rule;
use crate::world::run::Options;
use policies::database::{DatabaseTraits, search};
use protocol::admin::Goal;
use protocol::database::DatabaseState;
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use protocol::named_call::NamedCall;
use protocol::record::ClusterState;
use protocol::record::rack_restart::Placement;

pub(crate) struct Elasticsearch;

pub(crate) const MODEL: Elasticsearch = Elasticsearch;

impl DatabaseModel for Elasticsearch {
    fn name(&self) -> &'static str {
        "elasticsearch"
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &search::TRAITS
    }

    fn features(&self) -> Features {
        Features { replacement: Replacement::WithAllOthers, joint_consensus: true, ..Features::BASIC }
    }

    fn start(&self, world: &mut World, pod: &PilotName, claim: &Uid, start: Start) {
        world.start_elasticsearch(pod, claim, start);
    }

    fn turn(&self, world: &mut World) {
        world.turn_elasticsearch();
    }

    fn probe(&self, world: &mut World, pod: &PilotName) -> DatabaseState {
        world.look_at_elasticsearch(pod)
    }

    fn write(&self, world: &mut World) {
        world.write_document();
    }

    fn owns_data(&self, world: &World, data: &Data) -> bool {
        world.node_has_part(&data.identity)
    }

    fn judge_writes(&self, world: &mut World) {
        world.judge_documents();
    }

    fn awaits_cluster(&self, world: &World, pod: &PilotName) -> bool {
        world.awaits_first_manager(pod)
    }

    fn rack(&self, _world: &World, pod: &PilotName) -> Option<String> {
        Some(pod.set().to_owned())
    }

    fn placement(&self, world: &World, pod: &PilotName) -> Option<Placement> {
        world.placement_of_node(pod)
    }

    fn judge_eviction(&self, world: &mut World, pod: &PilotName, sent: &Sent) {
        world.judge_eviction_of_node(pod, sent.at);
    }

    fn judge_move_aside(&self, world: &mut World, pod: &PilotName, claim: &Uid, runs: bool) {
        world.judge_node_aside(pod, claim, runs);
    }

    fn probe_stopped(&self, world: &World, pod: &PilotName) -> DatabaseState {
        world.stopped_node(pod)
    }

    fn after_probe(&self, world: &mut World, life: Life) {
        world.call_unasked(life);
    }

    fn administer(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, goal: Goal) {
        world.administer(pod, life, local, goal);
    }

    fn call_named(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, call: &NamedCall) {
        if let NamedCall::RemoveMember(node) = call {
            world.remove_node(pod, life, local, node);
        } else {
            world.end_admin_call(life, local, Err(format!("the model does not support `{call}`")));
        }
    }

    fn leave_step(&self, world: &mut World, pod: &PilotName, errand: &Errand) {
        world.leave_elasticsearch_on(errand, pod);
    }

    fn prepare(&self, world: &mut World, members: Vec<(PilotName, DatabaseIdentity)>) -> Option<Directory> {
        Some(world.elasticsearch_of_long_ago(members.into_iter()))
    }

    fn reset(&self, world: &mut World) {
        world.states.elasticsearch.is_gone();
    }

    fn is_departing(&self, world: &World, identity: &DatabaseIdentity) -> bool {
        world.states.elasticsearch.is_excluded(identity)
    }

    fn volume_lost(&self, world: &mut World, claim: &Uid) {
        world.documents_are_lost_with(claim);
    }

    fn break_off(&self, world: &mut World, pod: &PilotName) {
        world.shards_break_off(pod);
    }

    fn act(&self, world: &mut World, action: &Action) {
        if let Action::FillDisk(ordinal, length) = action
            && let Some(pod) = pod_name(*ordinal)
        {
            world.states.elasticsearch.fill(pod, world.now + length);
        }
        if let Action::Replicas(count) = action {
            world.states.elasticsearch.set_replicas(*count);
        }
    }

    fn heal(&self, world: &mut World) {
        world.states.elasticsearch.make_room();
    }

    fn restore_lost_data(&self, world: &mut World) {
        world.restore_what_is_lost();
    }

    fn judge_record(&self, world: &mut World, before: &ClusterState, after: &ClusterState) {
        world.judge_restart_order(before, after);
    }

    /// A node that was removed from the list of members gets no shard, and its driver takes its vote away.
    fn starts_as_outsider(&self, world: &World, identity: &DatabaseIdentity) -> bool {
        world.consensus.committed_configuration().is_some_and(|configuration| !configuration.is_full(identity))
    }

    fn replaces_without_approval(&self, world: &World, identity: &DatabaseIdentity) -> bool {
        !world.took_shards_along(identity)
    }

    fn has_lost_its_quorum(&self, world: &World, record: &ClusterState) -> bool {
        world.voters_are_lost() || world.lost_voters_are_reported(record)
    }

    fn unrest(&self, world: &World, record: &ClusterState) -> Option<(Rule, String)> {
        world.elasticsearch_unrest(record)
    }

    fn adapt(&self, options: Options) -> Options {
        options.on_elasticsearch()
    }

    fn options(&self, seed: u64) -> Options {
        Options::elasticsearch(seed)
    }

    fn draw_fault(&self, family: &str, members: u32, chance: &mut Chance) -> Option<Action> {
        match family {
            "request" => CutCall::draw(&MemberCallKind::OF_ELASTICSEARCH, chance),
            "watermark" => {
                let ordinal = u32::try_from(chance.below(u64::from(members))).unwrap_or(0);
                Some(Action::FillDisk(ordinal, chance.between(10_000, 120_000)))
            }
            _ => None,
        }
    }

    fn plan_faults(&self, pods: u32) -> Vec<Action> {
        let mut faults: Vec<Action> = (0..pods).map(Action::FailMove).collect();
        faults.extend((0..pods).map(|ordinal| Action::FillDisk(ordinal, 60_000)));
        // It has many calls, and none changes two things at once, so three interruptions are enough.
        let interruptions = [What::Pilot, What::Pod, What::CutOff(30_000)];
        faults.extend(CutCall::all(&MemberCallKind::OF_ELASTICSEARCH, &interruptions));
        faults
    }

    fn planted_run(&self, bug: Planted, seed: u64) -> Option<Options> {
        runs::planted(bug, seed)
    }
}
