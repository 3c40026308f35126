//! PostgreSQL as a [`DatabaseModel`].

use super::hazards::Hazards;
use super::{State, process, voter_id, with_state};
use crate::world::agents::Life;
use crate::world::database::consensus::{Directory, Errand};
use crate::world::database::model::{DatabaseModel, Features, Replacement};
use crate::world::database::{Data, Stage, Start};
use crate::world::invariant::members::Sent;
use crate::world::invariant::oracle::Rule;
use crate::world::run::Options;
use crate::world::{Happening, World};
use policies::database::{DatabaseTraits, postgresql};
use protocol::admin::{AdminReport, Goal};
use protocol::database::DatabaseState;
use protocol::id::{DatabaseIdentity, OperationId, PilotName, Uid};
use protocol::named_call::NamedCall;
use protocol::primary::Successor;
use protocol::record::ClusterState;
use steps::database::postgresql::voter::Request;

/// A turn of 500 ms is too coarse for the timeouts of an election, so each has this many steps of this length.
const STEPS: u64 = 10;
const STEP: u64 = 50;

pub(crate) struct Postgresql;

pub(crate) const MODEL: Postgresql = Postgresql;

impl DatabaseModel for Postgresql {
    fn name(&self) -> &'static str {
        postgresql::TRAITS.name
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &postgresql::TRAITS
    }

    fn features(&self) -> Features {
        Features { replacement: Replacement::WithAllOthers, holds_elections: true, ..Features::BASIC }
    }

    fn adapt(&self, mut options: Options) -> Options {
        options.limit_scaling(postgresql::MOST_MEMBERS);
        // A restarted standby follows only on the word of the primary's pilot, so a majority alone need not all serve.
        Options { core: false, ..options }
    }

    fn prepare(&self, world: &mut World, members: Vec<(PilotName, DatabaseIdentity)>) -> Option<Directory> {
        Some(with_state(world, |state, world| state.prepare(world, &members)))
    }

    fn reset(&self, world: &mut World) {
        // The pilots still wait for their calls, which now fail.
        let calls = std::mem::take(&mut world.states.postgresql.calls);
        world.states.postgresql = State { calls, ..State::default() };
        world.rows.forget(|_| true);
    }

    fn refuses_start(&self, world: &World, _pod: &PilotName, claim: &Uid, start: &Start) -> Option<String> {
        world.states.postgresql.refusal(world, claim, start)
    }

    fn start(&self, world: &mut World, pod: &PilotName, claim: &Uid, start: Start) {
        with_state(world, |state, world| state.start(world, pod, claim, start));
    }

    fn turn(&self, world: &mut World) {
        for step in 0..STEPS {
            world.after(step * STEP, Happening::ModelStep);
        }
        with_state(world, |state, world| state.note_positions(world));
        world.let_processes_go_on(process::follow_server);
        world.look_around();
        world.drop_interrupted_copies();
        world.judge_retired_members_are_stopped();
    }

    fn step(&self, world: &mut World) {
        with_state(world, State::step);
    }

    fn write(&self, world: &mut World) {
        with_state(world, State::write_row);
    }

    fn probe(&self, world: &mut World, pod: &PilotName) -> DatabaseState {
        world.states.postgresql.probe(world, pod)
    }

    fn admin_report(&self, world: &World, pod: &PilotName) -> Option<AdminReport> {
        Some(world.states.postgresql.admin_report(world, pod))
    }

    fn administer(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, goal: Goal) {
        if goal != Goal::Admit {
            return world.end_admin_call(life, local, Err(format!("only an admission is ever due, not {goal}")));
        }
        with_state(world, |state, world| state.call(world, pod, life, local, Request::Admit));
    }

    fn hand_over(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, successor: &Successor) {
        let request = Request::HandOver(voter_id(world, &successor.identity));
        with_state(world, |state, world| state.call(world, pod, life, local, request));
    }

    fn call_named(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, call: &NamedCall) {
        match call {
            NamedCall::RemoveMember(identity) => {
                let request = Request::Remove(voter_id(world, identity));
                with_state(world, |state, world| state.call(world, pod, life, local, request));
            }
            NamedCall::StageRecovery(recovery) => {
                with_state(world, |state, world| state.stage(world, pod, life, local, recovery));
            }
            NamedCall::Maintain(_)
            | NamedCall::PrepareRegroup(_)
            | NamedCall::StartGroup { .. }
            | NamedCall::ClaimTopology(_)
            | NamedCall::ReleaseTopology(_)
            | NamedCall::Removal(_) => {
                world.end_admin_call(life, local, Err(format!("the model does not support `{call}`")));
            }
        }
    }

    fn stage_restore(&self, world: &mut World, claim: &Uid, life: Life, task: &OperationId) {
        let Some(wal) = world.states.postgresql.disk_on(world, claim).and_then(|disk| disk.wal.clone()) else { return };
        world.states.postgresql.copies.insert(claim.clone(), wal);
        world.note_staged_restore(claim, life, task);
    }

    fn install_staged(&self, world: &mut World, pod: &PilotName, claim: &Uid) -> Result<(), String> {
        with_state(world, |state, world| state.install(world, pod, claim))
    }

    fn leave_step(&self, world: &mut World, pod: &PilotName, errand: &Errand) {
        match with_state(world, |state, world| state.try_to_leave(world, pod)) {
            Ok(true) => {
                if let Some(claim) = world.pods.get(pod).map(|own| own.claim.clone()) {
                    world.with_data(&claim, |data| data.decommissioned = true);
                }
                world.enters(pod, Stage::Left);
                world.end_leave(pod, 0);
            }
            Ok(false) => world.errand_again(errand),
            Err(why) => world.leave_fails(pod, &why),
        }
    }

    fn break_off(&self, world: &mut World, pod: &PilotName) {
        if let Some(supervisor) = world.states.postgresql.supervisors.get_mut(pod)
            && let Some(running) = &mut supervisor.running
            && running.source().is_some()
        {
            running.is_interrupted = true;
        }
    }

    fn volume_lost(&self, world: &mut World, claim: &Uid) {
        world.states.postgresql.copies.remove(claim);
        world.lose_staged_copy(claim);
    }

    fn heal(&self, world: &mut World) {
        world.states.postgresql.hazards = Hazards::default();
    }

    fn owns_data(&self, world: &World, data: &Data) -> bool {
        !world.is_retired_by_recovery(&data.identity) && world.consensus.is_voter(&data.identity)
    }

    fn judge_writes(&self, world: &mut World) {
        if let Some(why) = world.states.postgresql.lost_write(world) {
            world.oracle.broken(Rule::Register, why);
        }
    }

    fn judge_record(&self, world: &mut World, before: &ClusterState, after: &ClusterState) {
        world.judge_recovery(before, after);
    }

    fn judge_move_aside(&self, world: &mut World, pod: &PilotName, claim: &Uid, runs: bool) {
        world.judge_moving_aside(pod, claim, runs);
    }

    fn judge_eviction(&self, world: &mut World, pod: &PilotName, sent: &Sent) {
        world.judge_eviction_of_voter(pod.as_str(), sent.away);
    }

    fn replaces_without_approval(&self, _world: &World, _identity: &DatabaseIdentity) -> bool {
        // Only a primary that commits removes a voter, and it has every acknowledged commit.
        true
    }

    fn has_lost_its_quorum(&self, world: &World, record: &ClusterState) -> bool {
        world.recovery_has_lost_its_data(record) || world.states.postgresql.lacks_consistent_majority(world)
    }

    fn unrest(&self, world: &World, record: &ClusterState) -> Option<(Rule, String)> {
        world.states.postgresql.unrest(world, record).map(|why| (Rule::Rest, why))
    }
}
