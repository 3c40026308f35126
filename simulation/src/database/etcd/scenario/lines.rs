//! The lists of scenarios. Each runs on a cluster of its own, with `Setup::Plain` unless it names another setup.

use super::faults::Loss;
use super::{
    Etcd, accounts, adoption, api_server, backup, drill, keys, maintenance, operations, recovery, security, upgrade,
};
use crate::scenario::ScenarioError;
use crate::scenario::runner::Needs::{Check, Members, Previous, Setup};
use crate::scenario::runner::Scenario;
use crate::scenario::sandbox::voters::damage::corrupt_backup_stops_counting;
use crate::scenario::sandbox::voters::drill::back_up;
use crate::scenario::sandbox::voters::retention::{held_backups_are_restored, replaced_key_is_reported};
use crate::scenario::sandbox::{
    Stage, coordinators, deaths, founding, healthy, outages, returns, rows, spares, steps, tune, voters,
};

type Story = Scenario<Stage, Result<(), ScenarioError>>;

/// The variable with the path of the `kube-apiserver` that [`API_SERVER`] needs.
pub const KUBE_APISERVER: &str = "PILOT_E2E_KUBE_APISERVER";

const FORM: Story = (Setup, "three_members_form", |s| Box::pin(operations::form(s)));
const WRITE: Story = (Setup, "keys_are_written_from_here_on", |s| Box::pin(keys::write(s)));
const SCALE_OUT: Story = (Members(3), "a_fourth_member_joins", |s| Box::pin(operations::scale(s, 4)));
const SCALE_IN: Story = (Members(4), "the_fourth_member_leaves", |s| Box::pin(operations::scale(s, 3)));
const ROLL: Story =
    (Members(3), "rolling_restart_takes_the_leader_last", |s| Box::pin(voters::operations::rolling_restart::<Etcd>(s)));
const LOST_VOLUME: Story =
    (Members(3), "lost_volume_is_replaced", |s| Box::pin(voters::operations::lost_volume::<Etcd>(s)));
const NO_CRASHES: Story = (Members(3), "no_server_exited_unexpectedly", |s| Box::pin(rows::restarts(s)));
const REPLACE: Story =
    (Members(3), "restore_replaces_the_keys_after_approval", |s| Box::pin(backup::restore_replaces_after_approval(s)));
const RESTORE_FROM: Story = (Members(3), "new_cluster_is_restored_from_a_backup", |s| {
    Box::pin(voters::backup::restore_into_new_cluster::<Etcd>(s))
});
const EPOCHS: Story = (Check, "no_deposed_coordinator_wrote", |s| Box::pin(rows::epochs(s)));
const NO_ALARM: Story = (Members(3), "healthy_cluster_raises_no_alarm", |s| Box::pin(healthy::raises_no_alarm(s)));
const READ: Story = (Check, "every_acknowledged_key_is_found", |s| Box::pin(keys::stop(s)));

/// The basic operations.
pub const SMOKE: &[Story] = &[
    FORM,
    WRITE,
    NO_ALARM,
    SCALE_OUT,
    SCALE_IN,
    (Members(3), "killed_server_is_restarted", |s| Box::pin(steps::kill_database(s, "etcd-1"))),
    NO_CRASHES,
    ROLL,
    LOST_VOLUME,
    READ,
];

/// The shared scenarios, hand-overs, scaling, pausing, stopping, and passwords for an open cluster.
pub const OPERATIONS: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "switchover_moves_the_leader_and_its_label", |s| Box::pin(voters::operations::switchover::<Etcd>(s))),
    (Members(3), "plan_predicts_a_scale_out", |s| Box::pin(tune::plan_predicts_scaling(s, 4))),
    (Members(4), "removed_leader_does_not_count_as_crashed", |s| {
        Box::pin(voters::operations::remove_the_leader::<Etcd>(s))
    }),
    (Members(3), "scale_to_one_and_back_on_old_volumes", |s| Box::pin(operations::scale_to_one_and_back(s))),
    (Members(4), "plan_predicts_a_scale_in", |s| Box::pin(tune::plan_predicts_scaling(s, 3))),
    (Members(3), "plan_predicts_a_rollout", |s| Box::pin(tune::plan_predicts_rollout(s))),
    (Members(3), "killed_coordinator_is_replaced", |s| Box::pin(coordinators::kill_idle_coordinator(s))),
    (Members(3), "killed_server_returns_without_api_or_agent", |s| Box::pin(deaths::kill_database_alone(s))),
    NO_CRASHES,
    (Members(3), "members_serve_without_the_api", |s| Box::pin(outages::outage_idle(s))),
    (Members(3), "all_pods_killed_at_once_return_as_the_same_members", |s| Box::pin(returns::all_pods_killed(s))),
    (Members(3), "pause_holds_a_rollout", |s| Box::pin(voters::operations::pause_holds_a_rollout::<Etcd>(s))),
    (Members(3), "stopped_cluster_starts_as_the_same_members", |s| {
        Box::pin(voters::operations::stop_and_start::<Etcd>(s))
    }),
    EPOCHS,
    (Members(3), "deleted_cluster_state_is_recreated", |s| Box::pin(founding::record_written_anew(s))),
    (Members(3), "passwords_are_added_to_an_open_cluster", |s| Box::pin(security::passwords_are_added(s))),
    READ,
];

/// The loss of a majority's data.
pub const RECOVERY: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "two_of_three_lose_their_data", |s| Box::pin(recovery::two_of_three(s, Loss::Data))),
    (Members(3), "two_of_three_lose_their_claims", |s| Box::pin(recovery::two_of_three(s, Loss::Claim))),
    (Members(5), "best_of_two_survivors_is_proposed", |s| Box::pin(recovery::three_of_five(s))),
    EPOCHS,
    READ,
];

/// Defragmentation, the quota and the comparison of hashes, with `Setup::Maintenance`.
pub const MAINTENANCE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "unused_space_is_defragmented", |s| Box::pin(maintenance::defragmentation(s))),
    (Members(3), "quota_filled_by_history_recovers", |s| Box::pin(maintenance::quota_filled_by_history(s))),
    (Members(3), "quota_filled_by_live_keys_is_reported", |s| Box::pin(maintenance::quota_filled_by_live_keys(s))),
    (Members(3), "altered_file_is_reported", |s| Box::pin(maintenance::altered_file(s))),
    READ,
];

/// From 3.4 to 3.5, with `Setup::Upgrade`.
pub const UPGRADE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "paused_upgrade_is_rolled_back", |s| Box::pin(upgrade::rolled_back(s))),
    (Members(3), "upgrade_finishes_after_approval", |s| Box::pin(upgrade::approved(s))),
    (Previous, "downgrade_is_refused", |s| Box::pin(upgrade::downgrade_is_refused(s))),
    NO_CRASHES,
    EPOCHS,
    READ,
];

/// Passwords and TLS, with `Setup::Secure`.
pub const SECURITY: &[Story] = &[
    (Setup, "cluster_is_never_open_while_it_forms", |s| Box::pin(security::form_closed(s))),
    WRITE,
    (Members(3), "access_needs_tls_and_a_password", |s| Box::pin(security::access_is_restricted(s))),
    (Members(3), "certificate_changes_beside_a_dead_node", |s| {
        Box::pin(spares::certificate_changes_degraded::<Etcd>(s))
    }),
    (Members(3), "renewed_certificate_needs_no_restart", |s| {
        Box::pin(voters::certificates::certificate_is_reloaded::<Etcd>(s))
    }),
    (Members(3), "new_ca_takes_two_rolling_restarts", |s| Box::pin(security::authority_is_changed(s))),
    SCALE_OUT,
    SCALE_IN,
    ROLL,
    (Members(3), "damaged_account_is_repaired", |s| Box::pin(accounts::pilots_user_is_repaired(s))),
    (Members(3), "old_token_is_rejected_after_a_recovery", |s| Box::pin(accounts::recovery_rejects_old_tokens(s))),
    (Members(3), "old_token_is_rejected_after_a_restore", |s| Box::pin(accounts::restore_rejects_old_tokens(s))),
    RESTORE_FROM,
    (Previous, "restored_cluster_has_its_own_passwords", |s| Box::pin(security::access_is_restricted(s))),
    READ,
];

/// Backups and restores.
pub const BACKUP: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "backup_is_verified", |s| Box::pin(voters::backup::is_verified::<Etcd>(s))),
    (Members(3), "export_is_restored_by_etcdutl", |s| Box::pin(backup::export_is_restored_by_etcdutl(s))),
    (Members(3), "restore_over_keys_needs_replace", |s| Box::pin(voters::backup::restore_needs_replace::<Etcd>(s))),
    (Members(3), "damaged_backup_leaves_the_keys_alone", |s| {
        Box::pin(voters::backup::damaged_backup_is_refused::<Etcd>(s))
    }),
    REPLACE,
    (Members(3), "restore_survives_killed_pilots", |s| {
        Box::pin(voters::backup::restore_survives_killed_pilots::<Etcd>(s))
    }),
    (Members(3), "new_cluster_passes_the_lost_revision", |s| Box::pin(backup::new_cluster_passes_lost_revision(s))),
    READ,
];

/// A real `kube-apiserver` as the client.
pub const API_SERVER: &[Story] =
    &[FORM, WRITE, (Members(3), "kube_apiserver_loses_no_object", |s| Box::pin(api_server::loses_no_object(s))), READ];

/// A cluster that was formed without pilots, with `Setup::Adoption`.
pub const ADOPTION: &[Story] = &[
    (Setup, "plain_members_are_adopted", |s| Box::pin(adoption::adopt(s))),
    WRITE,
    SCALE_OUT,
    SCALE_IN,
    LOST_VOLUME,
    READ,
];

/// Nodes that stay down.
pub const SPARES: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "intact_member_that_crashes_gets_no_spare", |s| Box::pin(maintenance::taken_port(s))),
    (Members(3), "damaged_member_is_copied_again", |s| Box::pin(maintenance::damaged_files(s))),
    (Members(3), "two_nodes_die_in_a_row", |s| Box::pin(spares::two_voters_die_in_a_row::<Etcd>(s))),
    (Members(3), "backup_and_restore_run_degraded", |s| Box::pin(spares::backup_and_restore_run_degraded::<Etcd>(s))),
    EPOCHS,
    READ,
];

/// Drills that pass, and drills that must fail.
pub const DRILL: &[Story] = &[
    FORM,
    (Setup, "backup_is_taken", |s| Box::pin(back_up::<Etcd>(s))),
    (Members(3), "queries_read_the_copy", |s| Box::pin(drill::queries_read_the_copy(s))),
    (Members(3), "held_backups_are_restored", |s| Box::pin(held_backups_are_restored::<Etcd>(s))),
    (Members(3), "corrupt_backup_stops_counting", |s| Box::pin(corrupt_backup_stops_counting::<Etcd>(s))),
    (Members(3), "corrupt_page_fails", |s| Box::pin(drill::corrupt_page_fails(s))),
    (Members(3), "replaced_key_is_reported", |s| Box::pin(replaced_key_is_reported::<Etcd>(s))),
];
