//! The lists of scenarios. Each runs on a cluster of its own, with `Setup::Plain` unless it names another setup.

use super::{
    Postgres, adoption, archive, backup, clients, drill, drops, encodings, extensions, failover, operations, outage,
    restarts, roles, security, settings, slots, subscriptions, switchover, unlogged, upgrade, upgrade_faults,
};
use crate::scenario::ScenarioError;
use crate::scenario::runner::Needs::{Check, Members, Previous, Setup};
use crate::scenario::runner::Scenario;
use crate::scenario::sandbox::voters::archive::gap_is_reported_first;
use crate::scenario::sandbox::voters::damage::corrupt_backup_stops_counting;
use crate::scenario::sandbox::voters::drill::{back_up, missing_segment_fails};
use crate::scenario::sandbox::voters::protection;
use crate::scenario::sandbox::voters::retention::held_backups_are_restored;
use crate::scenario::sandbox::voters::scale_in::cycle_costs_nothing;
use crate::scenario::sandbox::voters::writer::{self, with_pause};
use crate::scenario::sandbox::voters::{backup as restores, operations as shared, recovery};
use crate::scenario::sandbox::{Stage, coordinators, deaths, founding, healthy, outages, returns, rows, spares, tune};

type Story = Scenario<Stage, Result<(), ScenarioError>>;

const FORM: Story = (Setup, "primary_and_two_standbys_form", |s| Box::pin(operations::form(s)));
const WRITE: Story = (Setup, "client_inserts_rows_from_here_on", |s| Box::pin(writer::write(s)));
const NO_ALARM: Story = (Members(3), "healthy_cluster_raises_no_alarm", |s| Box::pin(healthy::raises_no_alarm(s)));
const READ: Story = (Check, "every_acknowledged_commit_is_found", |s| Box::pin(writer::stop(s)));
const EPOCHS: Story = (Check, "no_deposed_coordinator_wrote", |s| Box::pin(rows::epochs(s)));
const FAIL_OVER: Story = (Members(3), "killed_primary_is_succeeded", |s| Box::pin(failover::kill_primary(s)));
const WITHOUT_API: Story = (Members(3), "failover_needs_no_api", |s| Box::pin(failover::kill_primary_without_api(s)));
const FREEZE: Story = (Members(3), "thawed_pod_commits_nothing", |s| Box::pin(failover::freeze_pod(s)));
const DIVERGE: Story = (Members(3), "diverged_primary_rejoins", |s| Box::pin(outage::diverged_primary_rejoins(s)));
const ALL_SERVERS: Story =
    (Members(3), "all_servers_are_killed", |s| Box::pin(with_pause(s, outage::servers_are_killed)));
const LOST_STANDBY: Story =
    (Members(3), "standby_without_volume_is_replaced", |s| Box::pin(operations::standby_loses_its_volume(s)));
const RESTORE_FROM: Story =
    (Members(3), "backup_starts_a_new_cluster", |s| Box::pin(restores::restore_into_new_cluster::<Postgres>(s)));

/// Forming, a failover and a complete outage.
pub const SMOKE: &[Story] = &[FORM, WRITE, NO_ALARM, FAIL_OVER, ALL_SERVERS, READ];

/// What holds as soon as the standbys' pilots are upgraded from the previous release.
pub const HALF_UPGRADED: &[Story] =
    &[(Members(3), "statements_function_is_repaired", |s| Box::pin(super::await_on_all(s, HAS_COLUMNS, "t")))];
const HAS_COLUMNS: &str = "SELECT proallargtypes IS NOT NULL FROM pg_proc WHERE proname = 'pilotmesh_statements'";

/// The backups that earlier releases took.
pub const RELEASED: &[Story] = &[
    FORM,
    (Members(3), "backups_of_earlier_releases_restore", |s| {
        Box::pin(crate::scenario::sandbox::released::restore_or_record(s, super::many_files::create))
    }),
];

/// The main paths, with `Setup::Seventeen`.
pub const SEVENTEEN: &[Story] = &[FORM, WRITE, WITHOUT_API, FREEZE, DIVERGE, ALL_SERVERS, RESTORE_FROM, READ];

/// The ways in which a primary fails.
pub const FAILOVER: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "pgbench_loses_no_transaction", |s| Box::pin(clients::pgbench_spans_a_failover(s))),
    WITHOUT_API,
    (Members(3), "crashed_postmaster_needs_an_election", |s| Box::pin(failover::kill_postmaster(s))),
    (Members(3), "smart_shutdown_ends_in_an_election", |s| Box::pin(failover::terminate_postmaster(s))),
    (Members(3), "thawed_server_commits_nothing", |s| Box::pin(failover::freeze_server(s))),
    FREEZE,
    (Members(3), "cut_off_primary_commits_nothing", |s| Box::pin(failover::cut_off_primary(s))),
    (Members(3), "libpq_passes_a_closed_member", |s| Box::pin(clients::libpq_passes_a_closed_member(s))),
    (Members(3), "hung_postmaster_is_succeeded", |s| Box::pin(failover::freeze_postmaster(s))),
    (Members(3), "switchover_leaves_a_hung_postmaster", |s| Box::pin(failover::switch_from_hung_postmaster(s))),
    (Members(3), "unready_primary_is_succeeded", |s| Box::pin(failover::lose_pilot(s))),
    (Members(3), "dead_pilot_causes_no_election", |s| Box::pin(failover::dead_pilot_is_no_reason(s))),
    (Members(3), "standby_needs_no_primary_pilot", |s| Box::pin(restarts::standby_needs_no_primary_pilot(s))),
    EPOCHS,
    READ,
];

/// Failures of a majority that keeps its volumes.
pub const OUTAGE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "lone_primary_commits_nothing", |s| Box::pin(with_pause(s, outage::replication_stays_synchronous))),
    DIVERGE,
    (Members(3), "stale_standby_does_not_win", |s| Box::pin(outage::stale_standby_does_not_win(s))),
    (Members(3), "all_pods_are_killed", |s| Box::pin(returns::all_pods_killed(s))),
    (Members(3), "stopped_cluster_starts_again", |s| Box::pin(shared::stop_and_start::<Postgres>(s))),
    READ,
];

/// Switchovers, restarts, and failures of the coordinator and the Kubernetes API.
pub const OPERATIONS: &[Story] = &[
    (Setup, "interrupted_initdb_is_repeated", |s| Box::pin(operations::form_with_interruption(s))),
    WRITE,
    (Members(3), "logged_table_is_noticed_soon", |s| Box::pin(unlogged::logged_table_is_noticed_soon(s))),
    (Members(3), "switchover_restarts_no_standby", |s| Box::pin(operations::switchover(s))),
    (Members(3), "switchover_aborts_no_transaction", |s| Box::pin(switchover::aborts_no_transaction(s))),
    (Members(3), "switchover_ends_a_long_transaction", |s| Box::pin(switchover::ends_a_long_transaction(s))),
    (Members(3), "primary_restarts_last", |s| Box::pin(shared::rolling_restart::<Postgres>(s))),
    (Members(3), "paused_rollout_waits", |s| Box::pin(shared::pause_holds_a_rollout::<Postgres>(s))),
    (Members(3), "coordinator_is_killed", |s| Box::pin(coordinators::kill_idle_coordinator(s))),
    (Members(3), "idle_cluster_needs_no_api", |s| Box::pin(outages::outage_idle(s))),
    (Members(3), "launcher_alone_restarts_a_server", |s| Box::pin(with_pause(s, deaths::kill_database_alone))),
    EPOCHS,
    (Members(3), "cluster_state_is_recreated", |s| Box::pin(founding::record_written_anew(s))),
    READ,
];

/// Changes of postgresql.conf and pg_hba.conf.
pub const SETTINGS: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "reloadable_setting_needs_no_restart", |s| Box::pin(settings::are_reloaded(s))),
    (Members(3), "wrong_value_is_reported", |s| Box::pin(settings::wrong_value_is_reported(s))),
    (Members(3), "alter_system_is_refused", |s| Box::pin(settings::alter_system_is_refused(s))),
    (Members(3), "subscription_loses_no_row", |s| Box::pin(with_pause(s, subscriptions::is_under_the_guarantee))),
    (Members(3), "max_connections_rolls_up_and_down", |s| Box::pin(settings::connection_limit_rolls(s))),
    (Members(3), "extension_wal_is_restored", |s| Box::pin(extensions::own_wal_is_restored(s))),
    READ,
];

/// Changes of the voters.
pub const SCALE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "scale_in_lets_reads_finish", |s| Box::pin(cycle_costs_nothing::<Postgres>(s))),
    (Members(3), "five_members_need_two_standbys", |s| Box::pin(operations::scale(s, 5))),
    (Members(5), "primary_of_five_is_killed", |s| Box::pin(failover::kill_primary(s))),
    (Members(5), "removed_member_leaves_no_slot", |s| Box::pin(operations::scale(s, 4))),
    (Members(4), "removed_primary_hands_over", |s| Box::pin(shared::remove_the_leader::<Postgres>(s))),
    (Members(3), "single_member_crashes_and_grows", |s| Box::pin(operations::scale_to_one_and_back(s))),
    (Members(3), "scale_out_follows_its_plan", |s| Box::pin(tune::plan_predicts_scaling(s, 4))),
    EPOCHS,
    READ,
];

/// Lost volumes.
pub const RECOVERY: &[Story] = &[
    FORM,
    WRITE,
    LOST_STANDBY,
    (Members(3), "primary_without_volume_is_replaced", |s| Box::pin(operations::primary_loses_its_volume(s))),
    (Members(3), "lost_majority_needs_approval", |s| Box::pin(recovery::two_of_three::<Postgres>(s))),
    FAIL_OVER,
    EPOCHS,
    (Members(3), "restored_snapshots_start_again", |s| Box::pin(restarts::all_volumes_are_restored(s))),
    READ,
];

/// Replication slots.
pub const SLOTS: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "logical_slot_survives_failovers", |s| Box::pin(slots::logical_slot_survives_failovers(s))),
    (Members(3), "switchover_loses_no_slot", |s| Box::pin(slots::switchover_loses_no_slot(s))),
    (Members(3), "slot_without_failover_is_reported", |s| Box::pin(slots::unprotected_slot_is_reported(s))),
    (Members(3), "slot_on_former_primary_is_reported", |s| Box::pin(slots::stranded_slot_is_reported(s))),
    (Members(3), "retained_wal_is_bounded", |s| Box::pin(slots::retained_wal_is_bounded(s))),
    (Members(3), "frozen_receiver_blocks_nothing", |s| Box::pin(slots::frozen_receiver_blocks_no_checkpoint(s))),
    (Members(3), "dropped_database_with_a_new_slot", |s| Box::pin(with_pause(s, slots::database_is_dropped_early))),
    READ,
];

/// Passwords and TLS, with `Setup::Secure`.
pub const SECURITY: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "clients_need_tls_and_a_password", |s| Box::pin(security::access_is_restricted(s))),
    (Members(3), "secrets_change_beside_a_dead_node", |s| Box::pin(security::secrets_change_degraded(s))),
    (Members(3), "renewed_certificate_is_reloaded", |s| Box::pin(security::certificate_is_reloaded(s))),
    (Members(3), "changed_passwords_are_applied", |s| Box::pin(security::passwords_are_changed(s))),
    (Members(3), "pilots_roles_repair_themselves", |s| Box::pin(with_pause(s, roles::repair_themselves))),
    (Members(3), "lost_supervisor_role_returns", |s| Box::pin(with_pause(s, roles::lost_supervisor_returns))),
    DIVERGE,
    LOST_STANDBY,
    RESTORE_FROM,
    (Previous, "restored_cluster_has_new_passwords", |s| Box::pin(security::access_is_restricted(s))),
    READ,
];

/// Base backups.
pub const BACKUP: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "second_backup_shares_chunks", |s| Box::pin(backup::is_incremental(s))),
    (Members(3), "other_collation_stops_no_backup", |s| Box::pin(backup::other_collation_is_only_reported(s))),
    (Members(3), "plain_server_opens_an_export", |s| Box::pin(backup::export_is_opened_by_a_plain_server(s))),
    (Members(3), "one_database_is_restored_alone", |s| Box::pin(backup::database_is_restored_alone(s))),
    (Previous, "outage_outranks_a_failed_restore", |s| Box::pin(with_pause(s, outage::outranks_a_failed_restore))),
    RESTORE_FROM,
    FAIL_OVER,
    READ,
];

/// Restores into the running cluster.
pub const RESTORE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "existing_tables_need_replace", |s| Box::pin(restores::restore_needs_replace::<Postgres>(s))),
    (Members(3), "damaged_backup_is_refused", |s| Box::pin(restores::damaged_backup_is_refused::<Postgres>(s))),
    (Members(3), "interrupted_restore_resumes", |s| Box::pin(restores::restore_survives_killed_pilots::<Postgres>(s))),
    FAIL_OVER,
    READ,
];

/// The WAL archive.
pub const ARCHIVE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "first_backup_restores_to_latest", |s| Box::pin(protection::restore_to_latest::<Postgres>(s))),
    (Previous, "old_data_is_removed", |s| Box::pin(protection::old_data_is_removed::<Postgres>(s))),
    (Members(3), "recreated_cluster_hides_no_backup", |s| Box::pin(protection::recreated_cluster_hides_no_backup(s))),
    (Members(3), "restore_source_is_only_read", |s| {
        Box::pin(protection::restore_from_another_destination::<Postgres>(s))
    }),
    (Members(3), "failing_archive_is_reported_early", |s| Box::pin(archive::failing_archive_is_reported_early(s))),
    (Members(3), "restore_across_a_gap_is_refused", |s| Box::pin(gap_is_reported_first::<Postgres>(s))),
    READ,
];

/// Point-in-time restores across a failover.
pub const POINT_IN_TIME: &[Story] =
    &[FORM, (Members(3), "restore_to_a_time_spans_a_failover", |s| Box::pin(archive::restore_to_a_time(s))), READ];

/// To the current minor version and back, with `Setup::MinorUpgrade`.
pub const MINOR_UPGRADE: &[Story] =
    &[FORM, WRITE, (Members(3), "minor_version_rolls", |s| Box::pin(upgrade::minor_version_rolls(s))), READ];

/// From 17 to 18, with `Setup::MajorUpgrade`.
pub const MAJOR_UPGRADE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "major_version_needs_backup_and_approval", |s| Box::pin(upgrade::major_version_needs_approval(s))),
    (Previous, "upgraded_primary_is_killed", |s| Box::pin(failover::kill_primary(s))),
    (Previous, "older_major_version_is_refused", |s| Box::pin(upgrade::downgrade_is_refused(s))),
    (Previous, "upgraded_cluster_is_backed_up", |s| Box::pin(restores::is_verified::<Postgres>(s))),
    EPOCHS,
    READ,
];

/// Obstacles, a failure and a crash on the way from 17 to 18, with `Setup::MajorUpgrade`.
pub const MAJOR_UPGRADE_FAULTS: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "failed_upgrade_returns_to_17", |s| Box::pin(upgrade_faults::failure_returns_to_the_old_version(s))),
    (Previous, "cluster_shrinks_before_the_upgrade", |s| Box::pin(upgrade_faults::shrink_to_one(s))),
    (Previous, "killed_single_member_resumes", |s| Box::pin(upgrade_faults::killed_member_resumes(s))),
    READ,
];

/// A single server that ran without a pilot, with `Setup::Adoption`.
pub const ADOPTION: &[Story] = &[
    (Setup, "single_server_grows_to_three", |s| Box::pin(adoption::adopt(s))),
    WRITE,
    FAIL_OVER,
    (Members(3), "adopted_volume_runs_without_pilots", |s| Box::pin(adoption::remove_the_pilots(s))),
    READ,
];

/// Nodes that stay down.
pub const SPARES: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "two_nodes_die_in_a_row", |s| Box::pin(spares::two_voters_die_in_a_row::<Postgres>(s))),
    (Members(3), "backup_and_restore_run_degraded", |s| {
        Box::pin(spares::backup_and_restore_run_degraded::<Postgres>(s))
    }),
    EPOCHS,
    READ,
];

/// Drills that pass, and drills that must fail.
pub const DRILL: &[Story] = &[
    FORM,
    (Setup, "backup_is_taken", |s| Box::pin(back_up::<Postgres>(s))),
    (Members(3), "queries_read_the_replayed_copy", |s| Box::pin(drill::queries_read_the_replayed_copy(s))),
    (Members(3), "names_need_not_be_utf8", |s| Box::pin(encodings::names_need_not_be_utf8(s))),
    (Members(3), "interruptions_leave_nothing", |s| Box::pin(drill::interruptions_leave_nothing(s))),
    (Members(3), "missing_extension_fails", |s| Box::pin(drill::missing_extension_fails(s))),
    (Members(3), "held_backups_are_restored", |s| Box::pin(held_backups_are_restored::<Postgres>(s))),
    (Members(3), "corrupt_backup_stops_counting", |s| Box::pin(corrupt_backup_stops_counting::<Postgres>(s))),
    (Members(3), "corrupt_page_fails", |s| Box::pin(drill::corrupt_page_fails(s))),
    (Members(3), "missing_segment_fails", |s| Box::pin(missing_segment_fails::<Postgres>(s))),
];

/// Drops and truncations are listed, and restores stop just before them.
pub const DROPS: &[Story] =
    &[FORM, (Members(3), "drops_are_listed_and_undone", |s| Box::pin(drops::are_listed_and_undone(s)))];
