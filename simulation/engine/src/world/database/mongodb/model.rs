//! MongoDB as a [`DatabaseModel`].

use super::State;
use super::calls::KINDS;
use crate::world::World;
use crate::world::agents::Life;
use crate::world::chance::Chance;
use crate::world::database::consensus::{CutCall, Directory, Errand, Peer, What};
use crate::world::database::model::{DatabaseModel, Features, Replacement};
use crate::world::database::{Data, Start};
use crate::world::fault::schedule::{Action, draw};
use crate::world::invariant::members::Sent;
use crate::world::invariant::oracle::Rule;
use crate::world::run::Options;
use policies::database::DatabaseTraits;
use policies::database::mongodb::TRAITS;
use protocol::admin::{AdminReport, Goal};
use protocol::database::DatabaseState;
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use protocol::named_call::NamedCall;
use protocol::primary::Successor;
use protocol::record::ClusterState;
use steps::database::mongodb::membership;

/// The family of faults that interrupt a reconfiguration.
const INTERRUPTED_CALLS: &str = "reconfiguration";

pub(crate) struct MongoDb;

pub(crate) const MODEL: MongoDb = MongoDb;

impl DatabaseModel for MongoDb {
    fn name(&self) -> &'static str {
        "mongodb"
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &TRAITS
    }

    fn features(&self) -> Features {
        Features {
            replacement: Replacement::WithAllOthers,
            added_before_start: true,
            holds_elections: true,
            ..Features::BASIC
        }
    }

    fn refuses_start(&self, world: &World, pod: &PilotName, claim: &Uid, start: &Start) -> Option<String> {
        world.why_mongod_must_not_start(pod, claim, start)
    }

    fn start(&self, world: &mut World, pod: &PilotName, claim: &Uid, start: Start) {
        world.start_mongod(pod, claim, start);
    }

    fn turn(&self, world: &mut World) {
        world.turn_replica_set();
    }

    fn probe(&self, world: &mut World, pod: &PilotName) -> DatabaseState {
        world.probe_mongod(pod)
    }

    fn write(&self, world: &mut World) {
        world.write_register();
    }

    fn takes_entries(&self, world: &World, peer: &Peer, leader: &Peer) -> bool {
        world.can_replicate(peer, leader)
    }

    fn owns_data(&self, world: &World, data: &Data) -> bool {
        world.has_joined_replica_set(&data.identity) && !world.is_retired_by_recovery(&data.identity)
    }

    fn judge_writes(&self, world: &mut World) {
        world.judge_register();
    }

    fn judge_eviction(&self, world: &mut World, pod: &PilotName, sent: &Sent) {
        if world.databases.processes.get(pod).is_some_and(|process| world.consensus.is_voter(&process.identity)) {
            world.judge_eviction_of_voter(pod.as_str(), sent.away);
        }
    }

    fn judge_move_aside(&self, world: &mut World, pod: &PilotName, claim: &Uid, runs: bool) {
        world.judge_moving_aside(pod, claim, runs);
    }

    fn admin_report(&self, world: &World, pod: &PilotName) -> Option<AdminReport> {
        Some(world.mongod_admin_report(pod))
    }

    fn administer(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, goal: Goal) {
        if goal != Goal::Admit {
            return world.end_admin_call(life, local, Err(format!("the driver never reports {goal} as due")));
        }
        let Some(identity) = world.databases.processes.get(pod).map(|process| process.identity.clone()) else {
            return world.end_admin_call(life, local, Err("the database is not running".to_owned()));
        };
        world.reconfigure(pod, life, local, |set| membership::admit(set, &identity));
    }

    fn hand_over(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, successor: &Successor) {
        let result = world.transfer_leadership(pod, &successor.identity);
        world.end_admin_call(life, local, result);
    }

    fn call_named(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, call: &NamedCall) {
        match call {
            NamedCall::RemoveMember(identity) => {
                world.reconfigure(pod, life, local, |set| membership::remove(set, identity));
            }
            NamedCall::Maintain(name) => world.maintain_replica_set(pod, life, local, name),
            NamedCall::StageRecovery(operation) => world.stage_recovery(pod, life, local, operation),
            NamedCall::PrepareRegroup(_)
            | NamedCall::StartGroup { .. }
            | NamedCall::ClaimTopology(_)
            | NamedCall::ReleaseTopology(_)
            | NamedCall::Removal(_) => {
                world.end_admin_call(life, local, Err(format!("the model does not support `{call}`")))
            }
        }
    }

    fn install_staged(&self, world: &mut World, pod: &PilotName, claim: &Uid) -> Result<(), String> {
        world.install_recovery(pod, claim)
    }

    fn join_step(&self, world: &mut World, pod: &PilotName, life: Life, local: u64) {
        world.join_replica_set(pod, life, local);
    }

    fn leave_step(&self, world: &mut World, pod: &PilotName, errand: &Errand) {
        world.leave_replica_set(pod, errand);
    }

    fn prepare(&self, world: &mut World, members: Vec<(PilotName, DatabaseIdentity)>) -> Option<Directory> {
        Some(world.prepare_replica_set(&members))
    }

    fn reset(&self, world: &mut World) {
        world.states.mongodb = State::default();
    }

    fn volume_lost(&self, world: &mut World, claim: &Uid) {
        world.states.mongodb.notes.remove(claim);
        world.lose_staged_copy(claim);
    }

    fn judge_record(&self, world: &mut World, before: &ClusterState, after: &ClusterState) {
        world.judge_recovery(before, after);
    }

    fn starts_as_outsider(&self, world: &World, identity: &DatabaseIdentity) -> bool {
        // The launcher may restart a stale member between its retirement and its stop. It cannot be elected, and serves nothing.
        let mut data = world.volumes.values().filter_map(|volume| volume.data.as_ref());
        data.any(|data| data.identity == *identity && data.handed_over)
    }

    fn replaces_without_approval(&self, _world: &World, _identity: &DatabaseIdentity) -> bool {
        // The removal takes a majority, which has every acknowledged write.
        true
    }

    fn has_lost_its_quorum(&self, world: &World, record: &ClusterState) -> bool {
        world.recovery_has_lost_its_data(record)
    }

    fn unrest(&self, world: &World, record: &ClusterState) -> Option<(Rule, String)> {
        let why = world.replica_set_unrest(record)?;
        Some((Rule::Rest, why))
    }

    fn adapt(&self, mut options: Options) -> Options {
        options.schedule.extend(draw(options.seed, options.members, options.faults_end, &[INTERRUPTED_CALLS]));
        options.schedule.sort_by_key(|(at, _)| *at);
        options
    }

    fn draw_fault(&self, family: &str, _members: u32, chance: &mut Chance) -> Option<Action> {
        if family == INTERRUPTED_CALLS { CutCall::draw(&KINDS, chance) } else { None }
    }

    fn plan_faults(&self, _pods: u32) -> Vec<Action> {
        CutCall::all(&KINDS, &What::all(30_000))
    }
}
