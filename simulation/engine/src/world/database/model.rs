//! The trait behind which every database model lives.

#[cfg(test)]
mod tests;

use super::consensus::{Directory, Errand, Peer};
use super::{Data, Start};
use crate::world::World;
use crate::world::agents::Life;
use crate::world::chance::Chance;
use crate::world::fault::planted::Planted;
use crate::world::fault::schedule::Action;
use crate::world::invariant::members::Sent;
use crate::world::invariant::oracle::Rule;
use crate::world::run::Options;
use policies::database::DatabaseTraits;
use protocol::admin::{AdminReport, Goal};
use protocol::database::{DatabasePhase, DatabaseState};
use protocol::id::{DatabaseIdentity, OperationId, PilotName, Uid};
use protocol::job::{Job, JobKind};
use protocol::named_call::NamedCall;
use protocol::primary::Successor;
use protocol::record::ClusterState;
use protocol::record::rack_restart::Placement;
use std::panic::RefUnwindSafe;

/// What the simulator needs to know about a model. Pilots never see this; they get [`DatabaseTraits`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct Features {
    /// The smallest size to which pilots let a cluster shrink.
    pub(crate) min_members: u32,
    /// When a member whose volume is lost can be replaced.
    pub(crate) replacement: Replacement,
    /// The driver adds a joiner to the cluster before it starts it, in [`DatabaseModel::join_step`].
    pub(crate) added_before_start: bool,
    /// The server carries a decommission out, and the leave program only waits. Otherwise see [`DatabaseModel::leave_step`].
    pub(crate) leaves_in_server: bool,
    /// A change of voters needs a majority both of the old voters and of the new.
    pub(crate) joint_consensus: bool,
    /// The model chooses the incumbent itself, so that elections take time. Otherwise the best candidate leads at once.
    pub(crate) holds_elections: bool,
    /// The driver can prove that the data on a volume is from a join that did not finish.
    pub(crate) proves_unfinished_joins: bool,
    /// A process can keep running after its pod was deleted by force.
    pub(crate) outlives_forced_deletion: bool,
    /// Members can disagree on a schema.
    pub(crate) has_schemas: bool,
    /// The plans include resizing through a cluster resource.
    pub(crate) has_documents: bool,
}

impl Features {
    /// Two members are enough, and nothing optional is modelled.
    pub(crate) const BASIC: Self = Self {
        min_members: 2,
        replacement: Replacement::Never,
        added_before_start: false,
        leaves_in_server: false,
        joint_consensus: false,
        holds_elections: false,
        proves_unfinished_joins: false,
        outlives_forced_deletion: false,
        has_schemas: false,
        has_documents: false,
    };
}

/// When a member whose volume is lost can be replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Replacement {
    /// Not at all. The simulated user approves nothing.
    Never,
    /// While all other members are up.
    WithAllOthers,
    /// While most members have their data. An approved replacement must then finish.
    WithMajority,
}

/// A database together with its driver, its client and its invariants.
///
/// A model is a unit struct. What it remembers is its folder's `State`, at `world.states.NAME`. It draws random numbers only from
/// a [`Chance`] of the run, and reports a violation with `world.oracle.broken`. The methods without a default come first.
pub(crate) trait DatabaseModel: Sync + RefUnwindSafe {
    /// The name for `simulate --model`, in lower case.
    fn name(&self) -> &'static str;

    /// What its driver declares to the pilot.
    fn traits(&self) -> &'static DatabaseTraits;

    /// Starts a process in this pod, on this volume, and adds it to `world.databases.processes`.
    fn start(&self, world: &mut World, pod: &PilotName, claim: &Uid, start: Start);

    /// Advances all processes. Called every 500 ms.
    fn turn(&self, world: &mut World);

    /// What the driver reports about the running process in this pod.
    fn probe(&self, world: &mut World, pod: &PilotName) -> DatabaseState;

    /// Makes the client's next write, and notes in `world.rows` whether it was acknowledged.
    fn write(&self, world: &mut World);

    /// Whether the cluster still depends on the member with this data. A decommission must not end while it does.
    fn owns_data(&self, world: &World, data: &Data) -> bool;

    /// Checks that no acknowledged write is lost. Called when the cluster has come to rest.
    fn judge_writes(&self, world: &mut World);

    /// Whether this running server refuses all clients, because it has not found its cluster since it started.
    fn awaits_cluster(&self, _world: &World, _pod: &PilotName) -> bool {
        false
    }

    /// The rack or zone of the member in this pod, if the database has such.
    fn rack(&self, _world: &World, _pod: &PilotName) -> Option<String> {
        None
    }

    /// What the driver in this pod reports about that rack.
    fn placement(&self, _world: &World, _pod: &PilotName) -> Option<Placement> {
        None
    }

    /// Checks that the cluster could spare this serving member when its eviction was sent.
    fn judge_eviction(&self, world: &mut World, pod: &PilotName, sent: &Sent);

    /// Checks that the data which a pilot moves aside is no longer needed. `runs` is true if its process is running.
    fn judge_move_aside(&self, world: &mut World, pod: &PilotName, claim: &Uid, runs: bool);

    /// How the simulator treats this model.
    fn features(&self) -> Features {
        Features::BASIC
    }

    /// Advances a model that needs a finer clock than [`Self::turn`]. It schedules each call as `Happening::ModelStep`.
    fn step(&self, _world: &mut World) {}

    // The driver.

    /// The admin work, role and lag that the driver reports with a probe of the running process in this pod.
    fn admin_report(&self, _world: &World, _pod: &PilotName) -> Option<AdminReport> {
        None
    }

    /// Whether the agent keeps this pod unready although its database serves.
    fn withholds_readiness(&self, _world: &World, _pod: &PilotName) -> bool {
        false
    }

    /// What the driver reports while no process runs.
    fn probe_stopped(&self, _world: &World, _pod: &PilotName) -> DatabaseState {
        DatabaseState::bare(DatabasePhase::Stopped)
    }

    /// What this pilot's driver does on its own after a probe of a running process.
    fn after_probe(&self, _world: &mut World, _life: Life) {}

    /// Makes the admin call that the coordinator commanded. It ends with `world.end_admin_call` or `world.call_members`.
    fn administer(&self, world: &mut World, _pod: &PilotName, life: Life, local: u64, _goal: Goal) {
        world.end_admin_call(life, local, Err("the model takes no admin calls".to_owned()));
    }

    /// Hands the primary role from this pod's member to another. It ends like [`Self::administer`].
    fn hand_over(&self, world: &mut World, _pod: &PilotName, life: Life, local: u64, _successor: &Successor) {
        world.end_admin_call(life, local, Err("the model has no primary".to_owned()));
    }

    /// Makes a call that has no goal. It ends like [`Self::administer`].
    fn call_named(&self, world: &mut World, _pod: &PilotName, life: Life, local: u64, call: &NamedCall) {
        world.end_admin_call(life, local, Err(format!("the model does not support `{call}`")));
    }

    /// Stages the data of a restore or promotion that ends in a reseed. The member's present data stands in for it.
    fn stage_restore(&self, _world: &mut World, _claim: &Uid, _life: Life, _task: &OperationId) {}

    /// Makes the staged data this volume's data, before every start of the first member of a reseed.
    fn install_staged(&self, _world: &mut World, _pod: &PilotName, _claim: &Uid) -> Result<(), String> {
        Err("the model cannot start from staged data".to_owned())
    }

    /// Why the start command exits before it runs the database, if it does. The launcher runs it also without a pilot.
    fn refuses_start(&self, _world: &World, _pod: &PilotName, _claim: &Uid, _start: &Start) -> Option<String> {
        None
    }

    /// One step of adding a joiner, with [`Features::added_before_start`].
    fn join_step(&self, world: &mut World, _pod: &PilotName, life: Life, local: u64) {
        world.end_join(life, local, Err("the model adds no members".to_owned()));
    }

    /// One step of the leave program, without [`Features::leaves_in_server`].
    fn leave_step(&self, world: &mut World, pod: &PilotName, _errand: &Errand) {
        world.leave_fails(pod, "the model has no leave program");
    }

    /// The jobs that the driver declares.
    fn job_kinds(&self, _options: &Options) -> Vec<JobKind> {
        Vec::new()
    }

    /// Applies a piece of one of those jobs. The error is the text that the driver would report.
    fn run_piece(&self, _world: &mut World, _pod: &PilotName, _job: &Job, _piece: u32) -> Result<(), String> {
        Err("the model has no such job".to_owned())
    }

    // The cluster.

    /// Sets up a cluster that these members formed before the run. Returns the log on each volume, if the model has one.
    fn prepare(&self, _world: &mut World, _members: Vec<(PilotName, DatabaseIdentity)>) -> Option<Directory> {
        None
    }

    /// Forgets the cluster, because it was deleted or lost. Another one may be founded.
    fn reset(&self, _world: &mut World) {}

    /// Whether this member of the consensus configuration, which is not a full member, is leaving rather than joining.
    fn is_departing(&self, _world: &World, _identity: &DatabaseIdentity) -> bool {
        false
    }

    /// Whether this peer can take the entries that it lacks from the leader now.
    fn takes_entries(&self, _world: &World, _peer: &Peer, _leader: &Peer) -> bool {
        true
    }

    // Faults.

    /// Called just before this pod's process is killed.
    fn killed(&self, _world: &mut World, _pod: &PilotName) {}

    /// Called just before this volume's contents are lost.
    fn volume_lost(&self, _world: &mut World, _claim: &Uid) {}

    /// Interrupts the data transfers of this pod's process.
    fn break_off(&self, world: &mut World, pod: &PilotName) {
        world.break_off(pod);
    }

    /// Carries out an action that shared code leaves to the model.
    fn act(&self, _world: &mut World, _action: &Action) {}

    /// Ends the model's own faults.
    fn heal(&self, _world: &mut World) {}

    // The simulated user.

    /// What the user does before looking for something to approve.
    fn before_approval(&self, _world: &mut World, _record: &ClusterState) {}

    /// The user repairs all members except the one on this volume. Returns false if that is not possible now.
    fn repair_by_hand(&self, _world: &mut World, _lost: &Uid) -> bool {
        true
    }

    /// The user restores data whose last copy is gone.
    fn restore_lost_data(&self, _world: &mut World) {}

    // Further invariants.

    /// Checks the arguments with which a process is about to start.
    fn judge_start(&self, _world: &mut World, _pod: &PilotName, _claim: &Uid, _start: &Start) {}

    /// Checks a change of the cluster record.
    fn judge_record(&self, _world: &mut World, _before: &ClusterState, _after: &ClusterState) {}

    /// Whether the cluster would give a process with this identity no part, so that starting it is harmless.
    fn starts_as_outsider(&self, _world: &World, _identity: &DatabaseIdentity) -> bool {
        false
    }

    /// Whether pilots may replace this lost member without an approval.
    fn replaces_without_approval(&self, _world: &World, _identity: &DatabaseIdentity) -> bool {
        false
    }

    /// Whether lost volumes have cost the database its quorum for good. The run then need not come to rest.
    fn has_lost_its_quorum(&self, _world: &World, _record: &ClusterState) -> bool {
        false
    }

    /// Why the database is not at rest, although all recorded members serve.
    fn unrest(&self, _world: &World, _record: &ClusterState) -> Option<(Rule, String)> {
        None
    }

    // Runs.

    /// Adds the model's own faults to a run.
    fn adapt(&self, options: Options) -> Options {
        options
    }

    /// The run that `simulate --model` draws from this seed.
    fn options(&self, seed: u64) -> Options {
        self.adapt(Options::swarm(seed))
    }

    /// Draws one fault, if this family is the model's. Otherwise it must leave `chance` alone.
    fn draw_fault(&self, _family: &str, _members: u32, _chance: &mut Chance) -> Option<Action> {
        None
    }

    /// The model's own faults, which the plans try after every step of a workload with this many pods.
    fn plan_faults(&self, _pods: u32) -> Vec<Action> {
        Vec::new()
    }

    /// A run in which this bug shows, if it is planted in this model.
    fn planted_run(&self, _bug: Planted, _seed: u64) -> Option<Options> {
        None
    }
}
