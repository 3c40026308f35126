//! The ring as a [`DatabaseModel`].

use super::jobs;
use crate::world::World;
use crate::world::agents::Life;
use crate::world::database::model::{DatabaseModel, Features, Replacement};
use crate::world::database::{Data, Process, REPLICATION, Start};
use crate::world::fault::planted::Planted;
use crate::world::fault::schedule::Action;
use crate::world::invariant::members::Sent;
use crate::world::invariant::oracle::Rule;
use crate::world::run::Options;
use policies::database::{DatabaseTraits, cassandra};
use protocol::admin::AdminReport;
use protocol::database::{DatabaseState, RingMember};
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use protocol::job::{Job, JobKind};
use protocol::named_call::NamedCall;
use protocol::record::ClusterState;
use protocol::record::rack_restart::Placement;
use std::collections::BTreeSet;

pub(crate) struct Ring;

pub(crate) const MODEL: Ring = Ring;

impl DatabaseModel for Ring {
    fn name(&self) -> &'static str {
        "ring"
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &cassandra::TRAITS
    }

    fn features(&self) -> Features {
        Features {
            min_members: REPLICATION,
            replacement: Replacement::WithMajority,
            leaves_in_server: true,
            proves_unfinished_joins: true,
            outlives_forced_deletion: true,
            has_schemas: true,
            has_documents: true,
            ..Features::BASIC
        }
    }

    fn start(&self, world: &mut World, pod: &PilotName, claim: &Uid, start: Start) {
        world.reuse_retired_volume(claim);
        if start == Start::Founder {
            world.note_first_member(claim);
        }
        if let Some(volume) = world.volumes.get_mut(claim) {
            world.databases.start(world.now, pod, claim, &mut volume.data, start);
        }
    }

    fn turn(&self, world: &mut World) {
        world.turn_ring();
        world.turn_datacenters();
    }

    fn probe(&self, world: &mut World, pod: &PilotName) -> DatabaseState {
        match world.databases.processes.get(pod) {
            Some(process) if world.options.planted == Some(Planted::PortIsEnough) => probe_ports(world, process),
            Some(process) => world.with_datacenters(pod, process.look(world.now)),
            None => self.probe_stopped(world, pod),
        }
    }

    fn admin_report(&self, world: &World, pod: &PilotName) -> Option<AdminReport> {
        world.report_datacenters(pod)
    }

    fn withholds_readiness(&self, world: &World, pod: &PilotName) -> bool {
        world.awaits_rebuild(pod)
    }

    fn call_named(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, call: &NamedCall) {
        let result = world.call_in_ring(pod, life, call);
        world.end_admin_call(life, local, result);
    }

    fn write(&self, world: &mut World) {
        if !world.write_row_elsewhere() {
            world.write_row_to_ring();
        }
    }

    fn owns_data(&self, world: &World, data: &Data) -> bool {
        data.is_full_member() && !world.was_retired_while_down(data)
    }

    fn judge_writes(&self, world: &mut World) {
        world.judge_rows_of_ring();
        world.judge_rows_of_rival();
    }

    fn rack(&self, world: &World, pod: &PilotName) -> Option<String> {
        // An identity ends in the name of its pod.
        world.options.placement().of(&DatabaseIdentity::new(pod.as_str())).map(|rack| rack.to_string())
    }

    fn placement(&self, world: &World, pod: &PilotName) -> Option<Placement> {
        world.databases.processes.get(pod)?;
        let (rack, record) = (self.rack(world, pod)?, world.cluster.record()?);
        let mut racks = BTreeSet::new();
        let has_enough = record.members.keys().any(|member| {
            racks.extend(self.rack(world, member));
            racks.len() >= REPLICATION as usize
        });
        Some(Placement { rack, obstacle: (!has_enough).then(|| "a rack has several copies of a row".to_owned()) })
    }

    fn judge_eviction(&self, world: &mut World, pod: &PilotName, sent: &Sent) {
        world.judge_quorum_without(pod, sent.at);
    }

    fn judge_move_aside(&self, world: &mut World, pod: &PilotName, claim: &Uid, runs: bool) {
        world.judge_owned_rows_aside(pod, claim, runs);
    }

    /// A member is its own seed if and only if it has been a full member.
    fn judge_start(&self, world: &mut World, pod: &PilotName, claim: &Uid, start: &Start) {
        world.judge_start_after_removal(pod);
        let Start::Returner(seeds) = start else { return };
        let data = world.volumes.get(claim).and_then(|volume| volume.data.as_ref());
        if !data.is_some_and(|data| data.bootstrapped) {
            let why = format!("{pod} names itself as a seed and has never been a full member");
            world.oracle.broken(Rule::Seed, why);
        }
        let seeds_itself = world.pods.get(pod).is_some_and(|own| seeds.iter().any(|(_, address)| own.is_at(address)));
        if !seeds_itself {
            let why = format!("{pod} was a full member and does not name itself as a seed: it could not come up alone");
            world.oracle.broken(Rule::Seed, why);
        }
    }

    fn judge_record(&self, world: &mut World, before: &ClusterState, after: &ClusterState) {
        world.give_up_retired_volumes(after);
        world.judge_record_in_ring(before, after);
    }

    fn unrest(&self, world: &World, record: &ClusterState) -> Option<(Rule, String)> {
        world.unrest_of_datacenters(record)
    }

    fn job_kinds(&self, options: &Options) -> Vec<JobKind> {
        jobs::kinds(options)
    }

    fn run_piece(&self, world: &mut World, pod: &PilotName, job: &Job, piece: u32) -> Result<(), String> {
        world.run_ring_piece(pod, job, piece)
    }

    fn volume_lost(&self, world: &mut World, claim: &Uid) {
        world.rows_are_lost_with(claim);
        world.lose_notes(claim);
    }

    fn heal(&self, world: &mut World) {
        world.heal_datacenters();
    }

    /// A member that was down when another was removed from the ring brings it back, so the user removes it again.
    fn before_approval(&self, world: &mut World, record: &ClusterState) {
        for identity in record.given_up.values() {
            world.take_out_of_the_ring(identity);
        }
    }

    fn repair_by_hand(&self, world: &mut World, lost: &Uid) -> bool {
        world.repair_all_but(lost)
    }

    fn plan_faults(&self, pods: u32) -> Vec<Action> {
        (0..pods).map(Action::FailMove).collect()
    }
}

/// The planted bug that takes an open port for an answer. The kernel accepts connections for a frozen process.
fn probe_ports(world: &World, process: &Process) -> DatabaseState {
    let awake = Process { stopped: 0..0, ..process.clone() };
    let by_port = |line: &RingMember| {
        let runs = world.databases.processes.values().any(|other| other.identity == line.identity);
        RingMember { up: Some(runs), ..line.clone() }
    };
    let mut state = awake.look(world.now);
    state.ring = state.ring.map(|ring| ring.iter().map(by_port).collect());
    state
}
