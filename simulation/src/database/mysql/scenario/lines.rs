//! The lists of scenarios. Each runs on a group of its own, with `Setup::Plain` unless it names another setup.

use super::{
    MySql, accounts, adoption, archive, backup, clone, drill, drops, failover, mistakes, operations, outage, parts,
    rejoin, replica, security, sessions, torn, upgrade, with_pause,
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
use crate::scenario::sandbox::voters::{backup as restores, operations as shared, writer};
use crate::scenario::sandbox::{Stage, coordinators, deaths, founding, healthy, outages, returns, rows, spares, tune};

type Story = Scenario<Stage, Result<(), ScenarioError>>;

const FORM: Story = (Setup, "three_members_form_one_group", |s| Box::pin(operations::form(s)));
const WRITE: Story = (Setup, "rows_are_inserted_from_here_on", |s| Box::pin(writer::write(s)));
const NO_ALARM: Story = (Members(3), "healthy_cluster_raises_no_alarm", |s| Box::pin(healthy::raises_no_alarm(s)));
const READ: Story = (Check, "every_committed_row_is_found", |s| Box::pin(writer::stop(s)));
const FAIL_OVER: Story =
    (Members(3), "killed_primary_is_replaced_and_rejoins", |s| Box::pin(failover::kill_primary(s)));
const ALL_SERVERS: Story =
    (Members(3), "group_restarts_without_a_pod_event", |s| Box::pin(with_pause(s, outage::servers_are_killed)));
const NO_CRASHES: Story = (Members(3), "no_exit_after_a_clone_counts_as_a_crash", |s| Box::pin(rows::restarts(s)));
const LOST_VOLUME: Story =
    (Members(3), "first_member_with_a_lost_volume_is_cloned", |s| Box::pin(shared::lost_volume::<MySql>(s)));
const EPOCHS: Story = (Check, "no_deposed_coordinator_wrote", |s| Box::pin(rows::epochs(s)));
const RESTORE_FROM: Story =
    (Members(3), "new_cluster_is_restored_from_a_backup", |s| Box::pin(restores::restore_into_new_cluster::<MySql>(s)));

/// Forming, a failover and a complete outage.
pub const SMOKE: &[Story] = &[FORM, WRITE, NO_ALARM, FAIL_OVER, ALL_SERVERS, NO_CRASHES, READ];

/// The backups that earlier releases took.
pub const RELEASED: &[Story] = &[
    FORM,
    (Members(3), "backups_of_earlier_releases_restore", |s| {
        Box::pin(crate::scenario::sandbox::released::released_backups_restore(s))
    }),
];

/// The main paths on MySQL 9, with `Setup::Next`.
pub const NEXT: &[Story] = &[FORM, WRITE, FAIL_OVER, ALL_SERVERS, RESTORE_FROM, READ];

/// Hand-overs, restarts, and failures of the pilots and the Kubernetes API.
pub const OPERATIONS: &[Story] = &[
    (Setup, "interrupted_initialization_is_repeated", |s| Box::pin(operations::form_with_interruption(s))),
    WRITE,
    (Members(3), "former_primary_disconnects_its_clients", |s| Box::pin(operations::former_primary_disconnects(s))),
    (Members(3), "rolling_restart_takes_the_primary_last", |s| Box::pin(shared::rolling_restart::<MySql>(s))),
    (Members(3), "pause_holds_a_rollout", |s| Box::pin(shared::pause_holds_a_rollout::<MySql>(s))),
    (Members(3), "killed_coordinator_is_replaced", |s| Box::pin(coordinators::kill_idle_coordinator(s))),
    (Members(3), "group_serves_without_the_api", |s| Box::pin(outages::outage_idle(s))),
    (Members(3), "killed_server_rejoins_without_the_api", |s| Box::pin(with_pause(s, deaths::kill_database_alone))),
    EPOCHS,
    (Members(3), "deleted_cluster_state_is_recreated", |s| Box::pin(founding::record_written_anew(s))),
    // The recreated state must not let a generation start twice.
    ALL_SERVERS,
    READ,
];

/// Changes of the primary beside real sessions, and torn files.
pub const SESSIONS: &[Story] = &[
    FORM,
    (Members(3), "switchover_ends_a_long_statement", |s| Box::pin(sessions::long_statement_is_ended(s))),
    (Members(3), "switchover_lets_a_transaction_finish", |s| Box::pin(sessions::transaction_finishes(s))),
    (Members(3), "switchover_spares_a_busy_session", |s| Box::pin(sessions::busy_session_loses_nothing(s))),
    (Members(3), "switchover_spares_a_schema_change", |s| Box::pin(sessions::schema_change_is_spared(s))),
    (Members(3), "switchover_spares_a_large_write", |s| Box::pin(sessions::large_write_is_spared(s))),
    (Members(3), "inbound_channel_follows_a_switchover", |s| Box::pin(sessions::channel_follows(s))),
    (Members(3), "switchover_unblocks_an_inbound_channel", |s| Box::pin(sessions::channel_is_unblocked(s))),
    (Members(3), "idle_readers_do_not_block_a_failover", |s| Box::pin(sessions::idle_readers_are_disconnected(s))),
    (Members(3), "blocked_primary_is_reported", |s| Box::pin(sessions::blocked_primary_is_reported(s))),
    WRITE,
    (Members(3), "events_follow_the_primary", |s| Box::pin(sessions::events_follow(s))),
    (Members(3), "group_restarts_on_torn_files", |s| Box::pin(torn::group_restarts(s))),
    READ,
];

/// Scaling and replacing.
pub const SCALE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "scale_in_lets_reads_finish", |s| Box::pin(cycle_costs_nothing::<MySql>(s))),
    (Members(3), "plan_predicts_a_scale_out", |s| Box::pin(tune::plan_predicts_scaling(s, 4))),
    (Members(4), "primary_hands_over_before_its_removal", |s| Box::pin(shared::remove_the_leader::<MySql>(s))),
    (Members(3), "single_member_restarts_and_grows_again", |s| Box::pin(operations::scale_to_one_and_back(s))),
    LOST_VOLUME,
    EPOCHS,
    READ,
];

/// The largest group.
pub const LARGE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "nine_members_join_and_no_tenth", |s| Box::pin(operations::scale_to_the_limit(s))),
    (Members(9), "nine_members_restart_one_group", |s| Box::pin(with_pause(s, outage::servers_are_killed))),
    READ,
];

/// Slow and interrupted clones.
pub const CLONE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "slow_clone_is_left_alone", |s| Box::pin(clone::slow_clone_is_left_alone(s))),
    (Members(3), "interrupted_clone_never_serves", |s| Box::pin(clone::interrupted_clone_never_serves(s))),
    (Members(3), "join_survives_a_complete_outage", |s| Box::pin(with_pause(s, clone::outage_during_a_clone))),
    READ,
];

/// Outages that the pilots end by themselves.
pub const OUTAGE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "healthy_group_is_never_restarted", |s| Box::pin(outage::pilots_are_cut_off(s))),
    (Members(3), "all_pods_killed_at_once_return", |s| Box::pin(returns::all_pods_killed(s))),
    (Members(3), "group_restarts_from_the_newest_member", |s| Box::pin(outage::first_member_is_behind(s))),
    (Members(3), "blocked_commits_do_not_block_recovery", |s| Box::pin(with_pause(s, outage::majority_is_lost))),
    (Members(3), "stopped_cluster_starts_as_the_same_members", |s| Box::pin(shared::stop_and_start::<MySql>(s))),
    EPOCHS,
    READ,
];

/// Outages that need the user.
pub const RECOVERY: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "shrunken_group_is_reported", |s| Box::pin(outage::group_shrinks(s))),
    (Members(3), "missing_member_is_named_and_needs_approval", |s| Box::pin(outage::primary_stays_down(s))),
    (Members(3), "two_of_three_lose_their_volumes", |s| Box::pin(outage::two_volumes_are_lost(s))),
    EPOCHS,
    READ,
];

/// Members outside the group.
pub const REJOIN: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "thawed_primary_rejoins_without_its_label", |s| Box::pin(with_pause(s, failover::freeze_primary))),
    (Members(3), "lagging_member_is_not_called_errant", |s| Box::pin(rejoin::stopped_member_rejoins(s))),
    (Members(3), "errant_member_is_held_until_approval", |s| Box::pin(rejoin::errant_member_is_held(s))),
    (Members(3), "member_with_conflicting_rows_is_held", |s| Box::pin(mistakes::unlogged_write(s))),
    (Members(3), "dropped_accounts_are_restored", |s| Box::pin(with_pause(s, mistakes::dropped_accounts))),
    (Members(3), "account_damage_is_undone", |s| Box::pin(with_pause(s, accounts::damage_is_undone))),
    (Members(3), "account_tables_survive_a_full_dump", |s| Box::pin(with_pause(s, accounts::full_dump_is_loaded))),
    (Members(3), "account_lockout_offers_no_loss", |s| Box::pin(with_pause(s, accounts::lockout_offers_no_loss))),
    (Members(3), "session_defaults_do_not_stop_the_pilots", |s| {
        Box::pin(with_pause(s, accounts::defaults_are_ignored))
    }),
    (Members(3), "member_that_refuses_a_function_is_held", |s| Box::pin(with_pause(s, mistakes::refused_function))),
    (Members(3), "changed_variables_do_not_stop_the_pilots", |s| Box::pin(with_pause(s, mistakes::changed_variables))),
    (Members(3), "stale_member_is_cloned_again", |s| Box::pin(with_pause(s, rejoin::stale_member_is_cloned))),
    READ,
];

/// A replica outside the cluster.
pub const REPLICA: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "external_replica_survives_a_failover", |s| Box::pin(replica::follows_the_group(s))),
    READ,
];

/// From 8.4 to 9, with `Setup::Upgrade`.
pub const UPGRADE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "primary_is_upgraded_after_approval", |s| Box::pin(upgrade::primary_waits_for_approval(s))),
    (Previous, "downgrade_is_refused", |s| Box::pin(upgrade::downgrade_is_refused(s))),
    (Previous, "new_member_clones_the_upgraded_data", |s| Box::pin(operations::scale(s, 4))),
    EPOCHS,
    READ,
];

/// Passwords and TLS, with `Setup::Secure`.
pub const SECURITY: &[Story] = &[
    (Setup, "root_never_lacks_a_password", |s| Box::pin(security::form_closed(s))),
    WRITE,
    (Members(3), "access_needs_tls_and_a_password", |s| Box::pin(security::access_is_restricted(s))),
    (Members(3), "secrets_change_beside_a_dead_node", |s| Box::pin(security::secrets_change_degraded(s))),
    (Members(3), "renewed_certificate_needs_no_restart", |s| Box::pin(security::certificate_is_reloaded(s))),
    (Members(3), "changed_passwords_need_no_restart", |s| Box::pin(security::passwords_are_changed(s))),
    (Members(3), "narrowed_privileges_stay_narrow", |s| Box::pin(accounts::narrowed_privileges_stay(s))),
    (Members(3), "restricted_hosts_stay_restricted", |s| Box::pin(accounts::restricted_hosts_stay(s))),
    (Members(3), "root_follows_the_superuser", |s| Box::pin(accounts::root_follows_the_superuser(s))),
    FAIL_OVER,
    LOST_VOLUME,
    RESTORE_FROM,
    (Previous, "restored_cluster_has_its_own_passwords", |s| Box::pin(security::access_is_restricted(s))),
    READ,
];

/// Backups, and restores that leave the members running.
pub const BACKUP: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "second_backup_stores_only_changes", |s| Box::pin(backup::is_incremental(s))),
    (Members(3), "export_is_opened_by_a_plain_server", |s| Box::pin(backup::export_is_opened_by_a_plain_server(s))),
    (Members(3), "part_is_restored_under_another_name", |s| Box::pin(backup::part_is_restored_under_another_name(s))),
    (Members(3), "dropped_tables_return_exactly", |s| Box::pin(backup::dropped_tables_return_exactly(s))),
    (Members(3), "part_keeps_its_generated_columns", |s| Box::pin(with_pause(s, parts::generated_columns_are_exact))),
    (Members(3), "part_is_refused_before_its_switch", |s| Box::pin(with_pause(s, parts::obstacles_are_found_first))),
    (Members(3), "unlogged_database_is_reported", |s| Box::pin(parts::unlogged_database_is_reported(s))),
    READ,
];

/// Restores of the whole cluster.
pub const RESTORE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "restore_over_tables_needs_replace", |s| Box::pin(restores::restore_needs_replace::<MySql>(s))),
    (Members(3), "damaged_backup_leaves_the_tables", |s| Box::pin(restores::damaged_backup_is_refused::<MySql>(s))),
    (Members(3), "restore_survives_killed_pilots", |s| Box::pin(restores::restore_survives_killed_pilots::<MySql>(s))),
    READ,
];

/// The archive of binary logs.
pub const ARCHIVE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "first_backup_restores_to_latest", |s| Box::pin(protection::restore_to_latest::<MySql>(s))),
    (Previous, "old_data_is_removed", |s| Box::pin(protection::old_data_is_removed::<MySql>(s))),
    (Members(3), "recreated_cluster_hides_no_backup", |s| Box::pin(protection::recreated_cluster_hides_no_backup(s))),
    (Members(3), "restore_source_is_only_read", |s| Box::pin(protection::restore_from_another_destination::<MySql>(s))),
    (Members(3), "only_archived_logs_are_purged", |s| Box::pin(archive::only_archived_logs_are_purged(s))),
    (Members(3), "gap_is_reported_before_data_is_touched", |s| Box::pin(gap_is_reported_first::<MySql>(s))),
    READ,
];

/// Point-in-time restores across a failover.
pub const POINT_IN_TIME: &[Story] =
    &[FORM, WRITE, (Members(3), "restore_to_a_time_is_exact", |s| Box::pin(archive::restore_to_a_time(s))), READ];

/// A single server that ran without a pilot, with `Setup::Adoption`.
pub const ADOPTION: &[Story] = &[
    (Setup, "single_server_becomes_a_group", |s| Box::pin(adoption::adopt(s))),
    WRITE,
    FAIL_OVER,
    (Members(3), "adoption_is_reversible", |s| Box::pin(adoption::remove_the_pilots(s))),
    READ,
];

/// Nodes that stay down.
pub const SPARES: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "group_restarts_beside_a_dead_node", |s| Box::pin(outage::second_member_crashes(s))),
    (Members(3), "two_nodes_die_in_a_row", |s| Box::pin(spares::two_voters_die_in_a_row::<MySql>(s))),
    (Members(3), "backup_and_restore_run_degraded", |s| Box::pin(spares::backup_and_restore_run_degraded::<MySql>(s))),
    EPOCHS,
    READ,
];

/// Drills that pass, and drills that must fail.
pub const DRILL: &[Story] = &[
    FORM,
    (Setup, "backup_is_taken", |s| Box::pin(back_up::<MySql>(s))),
    (Members(3), "queries_read_the_replayed_copy", |s| Box::pin(drill::queries_read_the_replayed_copy(s))),
    (Members(3), "interruptions_leave_nothing", |s| Box::pin(drill::interruptions_leave_nothing(s))),
    (Members(3), "missing_plugin_fails", |s| Box::pin(drill::missing_plugin_fails(s))),
    (Members(3), "held_backups_are_restored", |s| Box::pin(held_backups_are_restored::<MySql>(s))),
    (Members(3), "corrupt_backup_stops_counting", |s| Box::pin(corrupt_backup_stops_counting::<MySql>(s))),
    (Members(3), "corrupt_page_fails", |s| Box::pin(drill::corrupt_page_fails(s))),
    (Members(3), "missing_segment_fails", |s| Box::pin(missing_segment_fails::<MySql>(s))),
];

/// Drops and truncations are listed, and restores stop just before them.
pub const DROPS: &[Story] =
    &[FORM, (Members(3), "drops_are_listed_and_undone", |s| Box::pin(drops::are_listed_and_undone(s)))];
