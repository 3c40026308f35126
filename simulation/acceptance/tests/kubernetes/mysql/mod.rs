//! MySQL. Results are checked with the `mysql` client, and PyMySQL writes throughout. Both run on the test host.

mod client;
mod inject;
mod install;
mod services;
mod tables;

use crate::voters::{PERMITTED, READ, SET, WRITE, backup, operations, power};
use crate::{Line, Part};
use client::MySql;
use simulation::scenario::runner::Needs::{Check, Members, Nothing, Setup};

const INSTALL: Part = (Setup, "helm_installs_three_members", |s| Box::pin(install::with_helm(s)));
const COMPARE: Part = (Check, "members_have_the_same_rows", |s| Box::pin(client::compare_members(s)));

const HELM: &[Part] = &[
    INSTALL,
    WRITE,
    (Nothing, "clients_need_tls_and_a_password", |s| Box::pin(install::check_security(s))),
    (Members(3), "switchover_moves_the_primary", |s| Box::pin(operations::switch_over::<MySql>(s))),
    (Members(3), "application_writes_and_reads_through_the_services", |s| Box::pin(services::check(s))),
    (Members(3), "primary_returns_after_a_node_drain", |s| Box::pin(operations::drain_node::<MySql>(s))),
    (Members(3), "group_restarts_after_all_pods_were_deleted", |s| Box::pin(operations::delete_all_pods::<MySql>(s))),
    (Members(3), "doctor_names_a_table_without_a_primary_key", |s| Box::pin(tables::check_doctor(s))),
    (Members(3), "expansion_restarts_no_member", |s| Box::pin(operations::expand_volumes::<MySql>(s))),
    PERMITTED,
    READ,
    COMPARE,
];

const BACKUP: &[Part] = &[
    (Setup, "helm_installs_a_group_with_backups", |s| Box::pin(install::with_backups(s))),
    WRITE,
    (Members(3), "restore_returns_to_a_point_in_time", |s| Box::pin(backup::restore_to_a_time::<MySql>(s))),
    PERMITTED,
    READ,
    COMPARE,
];

const INJECT: &[Part] =
    &[(Setup, "entry_point_initializes_the_first_member", |s| Box::pin(inject::install_with_pilots(s))), PERMITTED];

const ADOPT: &[Part] = &[
    (Setup, "single_server_runs_without_pilots", |s| Box::pin(inject::install_without_pilots(s))),
    WRITE,
    (Setup, "server_becomes_a_group_once_its_tables_have_keys", |s| Box::pin(inject::adopt(s))),
    (Nothing, "two_members_join_by_clone", |s| Box::pin(inject::grow(s))),
    PERMITTED,
    (Nothing, "first_member_runs_on_without_pilots", |s| Box::pin(inject::remove_pilots(s))),
    READ,
];

const POWER: &[Part] = &[
    INSTALL,
    WRITE,
    (Members(3), "writes_continue_during_the_primarys_power_cut", |s| Box::pin(power::cut_leader::<MySql>(s))),
    READ,
    COMPARE,
];

pub(crate) fn lines() -> [Line; 5] {
    let database = simulation::database::named("mysql").expect("MySQL is registered");
    [
        ("helm", HELM, None),
        ("backup", BACKUP, None),
        ("inject", INJECT, None),
        ("adopt", ADOPT, None),
        ("power", POWER, Some(power::NODE_POWER)),
    ]
    .map(|(name, parts, variable)| Line { database, name, set: SET, parts, variable })
}
