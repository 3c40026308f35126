//! etcd as a [`DatabaseModel`].

use super::{State, runs};
use crate::world::World;
use crate::world::agents::Life;
use crate::world::chance::Chance;
use crate::world::database::consensus::{CutCall, Directory, Errand, MemberCallKind, What};
use crate::world::database::model::{DatabaseModel, Features, Replacement};
use crate::world::database::{Data, Start};
use crate::world::fault::planted::Planted;
use crate::world::fault::schedule::Action;
use crate::world::invariant::members::Sent;
use crate::world::invariant::oracle::Rule;
use crate::world::run::Options;
use policies::database::DatabaseTraits;
use policies::database::etcd::TRAITS;
use protocol::admin::{AdminReport, Goal};
use protocol::database::DatabaseState;
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use protocol::named_call::NamedCall;
use protocol::primary::Successor;
use protocol::record::ClusterState;

pub(crate) struct Etcd;

pub(crate) const MODEL: Etcd = Etcd;

impl DatabaseModel for Etcd {
    fn name(&self) -> &'static str {
        "etcd"
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &TRAITS
    }

    fn features(&self) -> Features {
        Features { replacement: Replacement::WithAllOthers, added_before_start: true, ..Features::BASIC }
    }

    fn start(&self, world: &mut World, pod: &PilotName, claim: &Uid, start: Start) {
        world.start_etcd(pod, claim, start);
    }

    fn turn(&self, world: &mut World) {
        world.turn_etcd();
    }

    fn probe(&self, world: &mut World, pod: &PilotName) -> DatabaseState {
        match world.databases.processes.get(pod) {
            Some(process) => world.probe_etcd(pod, process),
            None => self.probe_stopped(world, pod),
        }
    }

    fn write(&self, world: &mut World) {
        world.write_register();
    }

    fn owns_data(&self, world: &World, data: &Data) -> bool {
        world.consensus.is_voter(&data.identity) && !world.is_retired_by_recovery(&data.identity)
    }

    fn judge_writes(&self, world: &mut World) {
        world.judge_register();
    }

    fn judge_eviction(&self, world: &mut World, pod: &PilotName, sent: &Sent) {
        world.judge_eviction_of_voter(pod.as_str(), sent.away);
    }

    fn judge_move_aside(&self, world: &mut World, pod: &PilotName, claim: &Uid, runs: bool) {
        world.judge_moving_aside(pod, claim, runs);
    }

    fn admin_report(&self, world: &World, pod: &PilotName) -> Option<AdminReport> {
        Some(world.etcd_admin_report(pod, world.databases.processes.get(pod)?))
    }

    fn administer(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, goal: Goal) {
        if goal == Goal::Admit {
            world.promote_own_member(pod, life, local);
        } else {
            world.end_admin_call(life, local, Err(format!("the driver never reports {goal} as due")));
        }
    }

    fn hand_over(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, successor: &Successor) {
        let result = world.transfer_leadership(pod, &successor.identity);
        world.end_admin_call(life, local, result);
    }

    fn call_named(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, call: &NamedCall) {
        match call {
            NamedCall::RemoveMember(identity) => world.remove_listed_member(pod, life, local, identity),
            NamedCall::Maintain(name) => world.maintain_etcd(pod, life, local, name),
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
        world.install_etcd(pod, claim)
    }

    fn join_step(&self, world: &mut World, pod: &PilotName, life: Life, local: u64) {
        world.join_on(life, local, pod);
    }

    fn leave_step(&self, world: &mut World, pod: &PilotName, errand: &Errand) {
        world.leave_on(errand, pod);
    }

    fn prepare(&self, world: &mut World, members: Vec<(PilotName, DatabaseIdentity)>) -> Option<Directory> {
        Some(world.etcd_of_long_ago(members.into_iter()))
    }

    fn reset(&self, world: &mut World) {
        world.states.etcd = State::default();
    }

    fn volume_lost(&self, world: &mut World, claim: &Uid) {
        world.lose_staged_copy(claim);
    }

    fn judge_record(&self, world: &mut World, before: &ClusterState, after: &ClusterState) {
        world.judge_recovery(before, after);
    }

    fn replaces_without_approval(&self, _world: &World, _identity: &DatabaseIdentity) -> bool {
        // The removal takes a majority, which has every acknowledged write.
        true
    }

    fn has_lost_its_quorum(&self, world: &World, record: &ClusterState) -> bool {
        world.recovery_has_lost_its_data(record)
    }

    fn killed(&self, world: &mut World, pod: &PilotName) {
        world.etcd_is_killed(pod);
    }

    fn unrest(&self, world: &World, record: &ClusterState) -> Option<(Rule, String)> {
        let why = world.etcd_unrest(record)?;
        Some((Rule::Rest, why))
    }

    fn adapt(&self, options: Options) -> Options {
        options.on_etcd()
    }

    fn draw_fault(&self, family: &str, _members: u32, chance: &mut Chance) -> Option<Action> {
        match family {
            "call" => CutCall::draw(&MemberCallKind::OF_ETCD, chance),
            _ => None,
        }
    }

    fn plan_faults(&self, _pods: u32) -> Vec<Action> {
        CutCall::all(&MemberCallKind::OF_ETCD, &What::all(30_000))
    }

    fn planted_run(&self, bug: Planted, seed: u64) -> Option<Options> {
        runs::planted(bug, seed)
    }
}
