//! The lists of scenarios. Each runs on a replica set of its own, with `Setup::Plain` unless it names another setup.

use super::{
    Mongo, accounts, adoption, archive, backup, drill, drops, locks, new_cluster, operations, recovery, security,
    streams, sync, upgrade,
};
use crate::scenario::ScenarioError;
use crate::scenario::runner::Needs::{Check, Members, Previous, Setup};
use crate::scenario::runner::Scenario;
use crate::scenario::sandbox::voters::archive::gap_is_reported_first;
use crate::scenario::sandbox::voters::damage::corrupt_backup_stops_counting;
use crate::scenario::sandbox::voters::drill::{back_up, missing_segment_fails};
use crate::scenario::sandbox::voters::protection;
use crate::scenario::sandbox::voters::recovery::two_of_three;
use crate::scenario::sandbox::voters::retention::held_backups_are_restored;
use crate::scenario::sandbox::voters::scale_in::cycle_costs_nothing;
use crate::scenario::sandbox::voters::{backup as restores, certificates, operations as shared, writer};
use crate::scenario::sandbox::{Stage, coordinators, deaths, founding, healthy, returns, rows, spares};

type Story = Scenario<Stage, Result<(), ScenarioError>>;

const FORM: Story = (Setup, "three_members_form", |s| Box::pin(operations::form(s)));
const WRITE: Story = (Setup, "documents_are_written_from_here_on", |s| Box::pin(writer::write(s)));
const FAIL_OVER: Story =
    (Members(3), "killed_primary_is_replaced_on_request", |s| Box::pin(operations::kill_primary(s)));
const ROLL: Story =
    (Members(3), "rolling_restart_takes_the_primary_last", |s| Box::pin(shared::rolling_restart::<Mongo>(s)));
const LOST_VOLUME: Story =
    (Members(3), "first_member_with_a_lost_volume_joins_again", |s| Box::pin(shared::lost_volume::<Mongo>(s)));
const NO_CRASHES: Story = (Members(3), "no_server_exited_unexpectedly", |s| Box::pin(rows::restarts(s)));
const EPOCHS: Story = (Check, "no_deposed_coordinator_wrote", |s| Box::pin(rows::epochs(s)));
const NO_ALARM: Story = (Members(3), "healthy_cluster_raises_no_alarm", |s| Box::pin(healthy::raises_no_alarm(s)));
const READ: Story = (Check, "every_acknowledged_document_is_found", |s| Box::pin(writer::stop(s)));

/// Forming, a failover and a replacement.
pub const SMOKE: &[Story] = &[FORM, WRITE, NO_ALARM, FAIL_OVER, NO_CRASHES, LOST_VOLUME, READ];

/// The backups that earlier releases took.
pub const RELEASED: &[Story] = &[
    FORM,
    (Members(3), "backups_of_earlier_releases_restore", |s| {
        Box::pin(crate::scenario::sandbox::released::released_backups_restore(s))
    }),
];

/// The shared scenarios, hand-overs, scaling and stopping.
pub const OPERATIONS: &[Story] = &[
    (Setup, "interrupted_formation_is_finished", |s| Box::pin(operations::form_with_interruption(s))),
    WRITE,
    (Members(3), "switchover_moves_the_primary_and_its_label", |s| Box::pin(shared::switchover::<Mongo>(s))),
    ROLL,
    (Members(3), "scale_in_lets_reads_finish", |s| Box::pin(cycle_costs_nothing::<Mongo>(s))),
    (Members(3), "scale_to_one_and_back_on_old_volumes", |s| Box::pin(shared::scale_to_one_and_back::<Mongo>(s))),
    (Members(3), "killed_coordinator_is_replaced", |s| Box::pin(coordinators::kill_idle_coordinator(s))),
    (Members(3), "killed_server_returns_without_api_or_agent", |s| Box::pin(deaths::kill_database_alone(s))),
    (Members(3), "all_pods_killed_at_once_return_as_the_same_members", |s| Box::pin(returns::all_pods_killed(s))),
    (Members(3), "stopped_cluster_starts_as_the_same_members", |s| Box::pin(shared::stop_and_start::<Mongo>(s))),
    EPOCHS,
    (Members(3), "deleted_cluster_state_is_recreated", |s| Box::pin(founding::record_written_anew(s))),
    READ,
];

/// More members than may vote.
pub const LARGE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "eighth_member_is_ready_without_a_vote", |s| Box::pin(operations::scale_to_eight(s))),
    (Members(8), "seven_vote_after_a_voter_is_replaced", |s| Box::pin(shared::lost_volume::<Mongo>(s))),
    (Members(8), "all_seven_vote_after_a_scale_in", |s| Box::pin(operations::scale(s, 7))),
    EPOCHS,
    READ,
];

/// Members that lose their data.
pub const RECOVERY: &[Story] = &[
    FORM,
    (Members(3), "empty_voter_loses_a_write_without_pilots", |s| Box::pin(recovery::empty_voter_without_pilots(s))),
    WRITE,
    (Members(3), "empty_voter_loses_no_write_with_pilots", |s| Box::pin(recovery::empty_voter_with_pilots(s))),
    (Members(3), "launcher_does_not_restart_an_empty_voter", |s| Box::pin(recovery::wiped_below_the_launcher(s))),
    (Members(3), "replaced_member_keeps_its_options", |s| Box::pin(accounts::member_options_survive(s))),
    (Members(3), "two_of_three_lose_their_volumes", |s| Box::pin(two_of_three::<Mongo>(s))),
    EPOCHS,
    READ,
];

/// Initial syncs and the oplog window, with `Setup::Sync`.
pub const SYNC: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "initial_sync_is_never_restarted", |s| Box::pin(sync::initial_sync_is_left_alone(s))),
    (Members(4), "primary_steps_down_before_its_removal", |s| Box::pin(shared::remove_the_leader::<Mongo>(s))),
    (Members(3), "stale_member_is_synced_again", |s| Box::pin(sync::stale_member_is_synced_again(s))),
    (Members(3), "short_oplog_window_holds_a_rollout", |s| Box::pin(sync::short_window_holds_a_rollout(s))),
    READ,
];

/// From 7.0 to 8.0, with `Setup::Upgrade`.
pub const UPGRADE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "paused_upgrade_is_rolled_back", |s| Box::pin(upgrade::rolled_back(s))),
    (Members(3), "fcv_is_set_after_approval", |s| Box::pin(upgrade::approved(s))),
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
        Box::pin(spares::certificate_changes_degraded::<Mongo>(s))
    }),
    (Members(3), "renewed_certificate_needs_no_restart", |s| {
        Box::pin(certificates::certificate_is_reloaded::<Mongo>(s))
    }),
    (Members(3), "locked_primary_stalls_commits", |s| Box::pin(locks::locked_primary_is_reported(s))),
    (Members(3), "damaged_account_is_repaired", |s| Box::pin(accounts::pilots_user_is_repaired(s))),
    (Members(3), "backup_ignores_the_users_defaults", |s| Box::pin(accounts::backup_ignores_defaults(s))),
    FAIL_OVER,
    ROLL,
    LOST_VOLUME,
    (Members(3), "recovery_keeps_what_was_administered", |s| Box::pin(accounts::recovery_keeps_administration(s))),
    (Members(3), "new_cluster_is_restored_from_a_backup", |s| Box::pin(restores::restore_into_new_cluster::<Mongo>(s))),
    (Previous, "restored_cluster_has_its_own_passwords", |s| Box::pin(security::access_is_restricted(s))),
    READ,
];

/// Backups and restores.
pub const BACKUP: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "second_backup_stores_only_changes", |s| Box::pin(backup::is_incremental(s))),
    (Members(3), "lock_is_released_after_a_crash", |s| Box::pin(backup::lock_is_released_after_a_crash(s))),
    (Members(3), "restore_over_data_needs_replace", |s| Box::pin(restores::restore_needs_replace::<Mongo>(s))),
    (Members(3), "damaged_backup_leaves_the_data_alone", |s| Box::pin(restores::damaged_backup_is_refused::<Mongo>(s))),
    (Members(3), "part_is_restored_under_another_name", |s| Box::pin(backup::part_is_restored_under_another_name(s))),
    (Members(3), "restore_survives_killed_pilots", |s| Box::pin(restores::restore_survives_killed_pilots::<Mongo>(s))),
    (Members(3), "change_stream_ends_at_a_restore", |s| Box::pin(streams::do_not_resume_across_a_restore(s))),
    (Members(3), "export_is_opened_by_a_plain_server", |s| Box::pin(backup::export_is_opened_by_a_plain_server(s))),
    (Members(3), "empty_cluster_refuses_its_first_write", |s| Box::pin(new_cluster::first_write_is_refused(s))),
    READ,
];

/// The log archive and point-in-time restores.
pub const ARCHIVE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "first_backup_restores_to_latest", |s| Box::pin(protection::restore_to_latest::<Mongo>(s))),
    (Previous, "old_data_is_removed", |s| Box::pin(protection::old_data_is_removed::<Mongo>(s))),
    (Members(3), "recreated_cluster_hides_no_backup", |s| Box::pin(protection::recreated_cluster_hides_no_backup(s))),
    (Members(3), "restore_source_is_only_read", |s| Box::pin(protection::restore_from_another_destination::<Mongo>(s))),
    (Members(3), "gap_is_reported_before_data_is_touched", |s| Box::pin(gap_is_reported_first::<Mongo>(s))),
    (Members(3), "large_transaction_is_restored", |s| Box::pin(archive::large_transaction_is_restored(s))),
    (Members(3), "restore_to_a_time_is_exact", |s| Box::pin(archive::restore_to_a_time(s))),
    READ,
];

/// A replica set that was formed without pilots, with `Setup::Adoption`.
pub const ADOPTION: &[Story] = &[
    (Setup, "plain_members_are_adopted", |s| Box::pin(adoption::adopt(s))),
    WRITE,
    (Members(3), "a_fourth_member_joins", |s| Box::pin(operations::scale(s, 4))),
    (Members(4), "the_fourth_member_leaves", |s| Box::pin(operations::scale(s, 3))),
    LOST_VOLUME,
    READ,
];

/// Nodes that stay down.
pub const SPARES: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "two_nodes_die_in_a_row", |s| Box::pin(spares::two_voters_die_in_a_row::<Mongo>(s))),
    (Members(3), "backup_and_restore_run_degraded", |s| Box::pin(spares::backup_and_restore_run_degraded::<Mongo>(s))),
    EPOCHS,
    READ,
];

/// Drills that pass, and drills that must fail.
pub const DRILL: &[Story] = &[
    FORM,
    (Setup, "backup_is_taken", |s| Box::pin(back_up::<Mongo>(s))),
    (Members(3), "queries_read_the_replayed_copy", |s| Box::pin(drill::queries_read_the_replayed_copy(s))),
    (Members(3), "replay_takes_little_space", |s| Box::pin(drill::replay_takes_little_space(s))),
    (Members(3), "held_backups_are_restored", |s| Box::pin(held_backups_are_restored::<Mongo>(s))),
    (Members(3), "corrupt_backup_stops_counting", |s| Box::pin(corrupt_backup_stops_counting::<Mongo>(s))),
    (Members(3), "corrupt_page_fails", |s| Box::pin(drill::corrupt_page_fails(s))),
    (Members(3), "missing_segment_fails", |s| Box::pin(missing_segment_fails::<Mongo>(s))),
];

/// Drops and truncations are listed, and restores stop just before them.
pub const DROPS: &[Story] =
    &[FORM, (Members(3), "drops_are_listed_and_undone", |s| Box::pin(drops::are_listed_and_undone(s)))];
