//! PostgreSQL. Results are checked with `psql`, and tokio-postgres writes throughout. Both run on the test host.

mod client;
mod inject;
mod install;
mod services;
mod upgrade;

use crate::voters::{PERMITTED, READ, SET, WRITE, backup, operations, power};
use crate::{Line, Part};
use client::Postgres;
use simulation::scenario::runner::Needs::{Check, Members, Nothing, Setup};

const INSTALL: Part = (Setup, "helm_installs_a_primary_and_two_standbys", |s| Box::pin(install::with_helm(s)));
const COMPARE: Part = (Check, "standbys_have_the_primarys_rows", |s| Box::pin(client::compare_members(s)));

const HELM: &[Part] = &[
    INSTALL,
    WRITE,
    (Nothing, "clients_need_tls_and_a_password", |s| Box::pin(install::check_security(s))),
    (Members(3), "switchover_moves_the_primary", |s| Box::pin(operations::switch_over::<Postgres>(s))),
    (Members(3), "application_connects_through_services_and_binding", |s| Box::pin(services::check(s))),
    (Members(3), "scale_out_and_in_keeps_the_voters", |s| Box::pin(operations::scale_out_and_in::<Postgres>(s))),
    (Members(3), "primary_returns_after_a_node_drain", |s| Box::pin(operations::drain_node::<Postgres>(s))),
    (Members(3), "election_follows_when_all_pods_are_deleted", |s| {
        Box::pin(operations::delete_all_pods::<Postgres>(s))
    }),
    (Members(3), "setting_is_reloaded_without_a_restart", |s| Box::pin(install::reload_setting(s))),
    PERMITTED,
    READ,
    COMPARE,
];

const BACKUP: &[Part] = &[
    (Setup, "helm_installs_a_cluster_with_backups", |s| Box::pin(install::with_backups(s))),
    WRITE,
    (Members(3), "restore_returns_to_a_point_in_time", |s| Box::pin(backup::restore_to_a_time::<Postgres>(s))),
    PERMITTED,
    READ,
    COMPARE,
];

const INJECT: &[Part] =
    &[(Setup, "image_script_initializes_the_first_member", |s| Box::pin(inject::install_with_pilots(s))), PERMITTED];

const ADOPT: &[Part] = &[
    (Setup, "single_server_runs_without_pilots", |s| Box::pin(inject::install_without_pilots(s))),
    WRITE,
    (Setup, "adopted_server_keeps_its_data_and_settings", |s| Box::pin(inject::adopt(s))),
    (Nothing, "two_standbys_join", |s| Box::pin(inject::grow(s))),
    PERMITTED,
    (Nothing, "first_member_runs_on_without_pilots", |s| Box::pin(inject::remove_pilots(s))),
    READ,
];

const POWER: &[Part] = &[
    INSTALL,
    WRITE,
    (Members(3), "writes_continue_during_the_primarys_power_cut", |s| Box::pin(power::cut_leader::<Postgres>(s))),
    READ,
    COMPARE,
];

const SPARES: &[Part] = &[
    (Setup, "helm_installs_a_cluster_that_allows_a_spare", |s| Box::pin(install::with_spares(s))),
    WRITE,
    (Members(3), "two_nodes_die_in_a_row", |s| Box::pin(power::lose_two_nodes_in_a_row::<Postgres>(s))),
    PERMITTED,
    READ,
    COMPARE,
];

const UPGRADE: &[Part] = &[
    (Setup, "helm_installs_version_17", |s| Box::pin(upgrade::install_previous(s))),
    WRITE,
    (Setup, "major_upgrade_follows_a_backup_and_an_approval", |s| Box::pin(upgrade::to_next(s))),
    (Members(3), "members_run_without_the_previous_image", |s| Box::pin(upgrade::drop_previous(s))),
    PERMITTED,
    READ,
    COMPARE,
];

pub(crate) fn lines() -> [Line; 7] {
    let database = simulation::database::named("postgresql").expect("PostgreSQL is registered");
    let line = |name, parts, variable| Line { database, name, set: SET, parts, variable };
    [
        line("helm", HELM, None),
        line("backup", BACKUP, None),
        line("inject", INJECT, None),
        line("adopt", ADOPT, None),
        line("upgrade", UPGRADE, Some(upgrade::PREVIOUS_IMAGE)),
        line("power", POWER, Some(power::NODE_POWER)),
        line("spares", SPARES, Some(power::NODE_POWER)),
    ]
}
