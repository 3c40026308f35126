//! MySQL as a [`DatabaseModel`].

use super::hazards::Hazards;
use super::{State, server_uuid};
use crate::world::World;
use crate::world::agents::Life;
use crate::world::database::consensus::{Directory, Errand};
use crate::world::database::model::{DatabaseModel, Features, Replacement};
use crate::world::database::{Data, Start};
use crate::world::invariant::members::Sent;
use crate::world::invariant::oracle::Rule;
use crate::world::run::Options;
use policies::database::{DatabaseTraits, mysql};
use protocol::admin::AdminReport;
use protocol::database::DatabaseState;
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use protocol::named_call::NamedCall;
use protocol::primary::Successor;
use protocol::record::ClusterState;
use protocol::record::spares::vacancies;

pub(crate) struct MySql;

pub(crate) const MODEL: MySql = MySql;

impl DatabaseModel for MySql {
    fn name(&self) -> &'static str {
        "mysql"
    }

    fn features(&self) -> Features {
        Features { replacement: Replacement::WithAllOthers, ..Features::BASIC }
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &mysql::TRAITS
    }

    fn prepare(&self, world: &mut World, members: Vec<(PilotName, DatabaseIdentity)>) -> Option<Directory> {
        world.prepare_mysql_disks(members);
        None
    }

    fn refuses_start(&self, world: &World, _pod: &PilotName, claim: &Uid, start: &Start) -> Option<String> {
        if matches!(start, Start::Returner(_)) && world.mysql_disk(claim).is_none() {
            return Some("the volume is empty, and no join has begun on it".to_owned());
        }
        None
    }

    fn start(&self, world: &mut World, pod: &PilotName, claim: &Uid, start: Start) {
        world.start_mysqld(pod, claim, start);
    }

    fn turn(&self, world: &mut World) {
        world.turn_mysql();
    }

    fn write(&self, world: &mut World) {
        world.write_mysql_row();
    }

    fn probe(&self, world: &mut World, pod: &PilotName) -> DatabaseState {
        world.probe_mysqld(pod)
    }

    fn admin_report(&self, world: &World, pod: &PilotName) -> Option<AdminReport> {
        let mut report = world.observe_mysqld(pod).map(|seen| seen.report()).unwrap_or_default();
        if let Some(group) = &mut report.group {
            group.departures = world.mysql_departures(pod);
        }
        Some(report)
    }

    fn after_probe(&self, world: &mut World, life: Life) {
        world.tend_mysqld(life);
    }

    fn hand_over(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, successor: &Successor) {
        let result = world.set_as_primary(pod, server_uuid(&successor.identity));
        world.end_admin_call(life, local, result);
    }

    fn call_named(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, call: &NamedCall) {
        let result = world.call_mysqld(pod, life, call);
        world.end_admin_call(life, local, result);
    }

    fn leave_step(&self, world: &mut World, pod: &PilotName, errand: &Errand) {
        world.leave_mysql_group(pod, errand);
    }

    fn break_off(&self, world: &mut World, pod: &PilotName) {
        world.fail_clone(pod);
    }

    fn volume_lost(&self, world: &mut World, claim: &Uid) {
        world.lose_mysql_volume(claim);
    }

    fn heal(&self, world: &mut World) {
        world.states.mysql.hazards = Hazards::default();
    }

    fn reset(&self, world: &mut World) {
        world.states.mysql = State::default();
    }

    fn owns_data(&self, world: &World, data: &Data) -> bool {
        // A member that was retired while it was cut off rejoins by itself, and only a stop removes it. Its data is checked when
        // it is moved aside.
        let was_retired_while_down = world
            .cluster
            .record()
            .is_some_and(|record| vacancies(&record).values().any(|(identity, _)| **identity == data.identity));
        !was_retired_while_down && !data.handed_over && world.is_in_mysql_group(&data.identity)
    }

    fn judge_writes(&self, world: &mut World) {
        world.judge_mysql_primary();
    }

    fn judge_eviction(&self, world: &mut World, pod: &PilotName, sent: &Sent) {
        world.judge_mysql_eviction(pod, sent.away);
    }

    fn judge_move_aside(&self, world: &mut World, pod: &PilotName, claim: &Uid, runs: bool) {
        if !runs {
            world.judge_mysql_move_aside(pod, claim);
        }
    }

    fn starts_as_outsider(&self, world: &World, identity: &DatabaseIdentity) -> bool {
        // A server starts outside any group, and these are not admitted to one.
        let is_kept_out = |data: &Data| data.identity == *identity && (data.handed_over || data.decommissioned);
        world.volumes.values().any(|volume| volume.data.as_ref().is_some_and(is_kept_out))
    }

    fn replaces_without_approval(&self, world: &World, identity: &DatabaseIdentity) -> bool {
        // Errant transactions need an approval for as long as they exist.
        let mut disks = world.volumes.keys().filter_map(|claim| world.mysql_disk(claim));
        let is_errant = disks.any(|disk| disk.identity == *identity && disk.is_errant);
        !is_errant || world.oracle.approved.iter().any(|operation| operation.contains("-resync-"))
    }

    fn has_lost_its_quorum(&self, world: &World, record: &ClusterState) -> bool {
        world.mysql_awaits_approval(record)
    }

    fn unrest(&self, world: &World, record: &ClusterState) -> Option<(Rule, String)> {
        world.mysql_unrest(record).map(|why| (Rule::Rest, why))
    }

    fn adapt(&self, mut options: Options) -> Options {
        options.limit_scaling(mysql::MOST_MEMBERS);
        // A regroup waits for every member, so a majority alone need not serve.
        Options { core: false, ..options }
    }
}
