//! MongoDB. Results are checked with pymongo, which runs on this machine.

mod adopt;
mod install;
mod pymongo;

use crate::voters::{PERMITTED, READ, SET, WRITE, backup, operations, power};
use crate::{Line, Part};
use pymongo::Pymongo;
use simulation::scenario::runner::Needs::{Check, Members, Nothing, Setup};

const INSTALL: Part = (Setup, "helm_installs_three_members", |s| Box::pin(install::with_helm(s)));
const SCALE: Part = (Members(3), "member_joins_and_leaves", |s| Box::pin(operations::scale_out_and_in::<Pymongo>(s)));
const ADD_PILOTS: Part = (Setup, "pilots_adopt_the_same_members", |s| Box::pin(adopt::add_pilots(s)));
const REMOVE_PILOTS: Part = (Members(3), "members_run_on_without_pilots", |s| Box::pin(adopt::remove_pilots(s)));
const COMPARE: Part = (Check, "members_have_the_same_documents", |s| Box::pin(pymongo::compare_members(s)));

const HELM: &[Part] = &[
    INSTALL,
    WRITE,
    (Nothing, "clients_need_tls_and_a_password", |s| Box::pin(install::check_security(s))),
    SCALE,
    (Members(3), "switchover_moves_the_primary", |s| Box::pin(operations::switch_over::<Pymongo>(s))),
    (Members(3), "primary_returns_after_a_node_drain", |s| Box::pin(operations::drain_node::<Pymongo>(s))),
    (Members(3), "members_return_after_all_pods_were_deleted", |s| Box::pin(operations::delete_all_pods::<Pymongo>(s))),
    (Members(3), "service_routes_to_the_primary", |s| Box::pin(install::check_service(s))),
    PERMITTED,
    READ,
    COMPARE,
];

const POWER: &[Part] = &[
    INSTALL,
    WRITE,
    (Members(3), "writes_continue_during_the_primarys_power_cut", |s| Box::pin(power::cut_leader::<Pymongo>(s))),
    PERMITTED,
    READ,
    COMPARE,
];

const BACKUP: &[Part] = &[
    (Setup, "helm_installs_three_members_with_backups", |s| Box::pin(install::with_backups(s))),
    WRITE,
    (Members(3), "restore_returns_to_the_backup", |s| Box::pin(backup::back_up_and_restore::<Pymongo>(s))),
    (Members(3), "restore_returns_to_a_point_in_time", |s| Box::pin(backup::restore_to_a_time::<Pymongo>(s))),
    PERMITTED,
    READ,
    COMPARE,
];

const ADOPT: &[Part] = &[
    (Setup, "official_image_runs_without_pilots", |s| Box::pin(adopt::install_official(s))),
    WRITE,
    ADD_PILOTS,
    SCALE,
    PERMITTED,
    REMOVE_PILOTS,
    READ,
    COMPARE,
];

const BITNAMI: &[Part] = &[
    (Setup, "chart_runs_without_pilots", |s| Box::pin(adopt::install_chart(s))),
    WRITE,
    ADD_PILOTS,
    PERMITTED,
    REMOVE_PILOTS,
    READ,
    COMPARE,
];

pub(crate) fn lines() -> Vec<Line> {
    let database = simulation::database::named("mongodb").expect("MongoDB is registered");
    let line = |name, parts, variable| Line { database, name, set: SET, parts, variable };
    vec![
        line("helm", HELM, None),
        line("backup", BACKUP, None),
        line("adopt", ADOPT, None),
        line("bitnami", BITNAMI, Some(adopt::STAND_IN)),
        line("power", POWER, Some(power::NODE_POWER)),
    ]
}
