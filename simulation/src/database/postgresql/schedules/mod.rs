//! Orders of events that lose commits under simpler protocols, on real supervisors and servers.
//!
//! The election's model assumes the contracts of the gate's actions, and these scenarios check them. The scenario stands in for
//! the pilots, so no timeout decides anything. Each one first checks that it has reached the dangerous state. The numbers are
//! those in docs/development/election.md.

mod quorum;
mod repairs;
mod restarts;
mod rig;
mod seals;
mod slots;
mod timelines;
mod torn;
mod versions;

use crate::scenario::ScenarioError;
use crate::scenario::runner::{Needs, Scenario};
use crate::scenario::sandbox::Stage;
use rig::Rig;
use std::time::Instant;

type Outcome<T = ()> = Result<T, ScenarioError>;

/// A list of scenarios, each named after its function and followed by the number of its members.
macro_rules! schedules {
    ($($module:ident::$name:ident on $members:literal),+ $(,)?) => {
        &[
            (Needs::Setup, "supervisor_initializes_data", |stage| Box::pin(rig::initialize(stage))),
            $((Needs::Nothing, stringify!($name), |stage| {
                Box::pin(run(stage, stringify!($name), $members, $module::$name))
            })),+
        ]
    };
}

/// All schedules. They need a sandbox without pods, as that of `Setup::Adoption`.
pub const SCHEDULES: &[Scenario<Stage, Result<(), ScenarioError>>] = schedules![
    timelines::diverged_standby_acknowledges_nothing on 3,
    timelines::promotions_never_share_a_timeline on 3,
    timelines::crashed_follower_keeps_its_commit on 3,
    timelines::abandoned_history_file_is_harmless on 3,
    seals::seal_waits_for_a_sleeping_replay on 3,
    seals::seal_unblocks_replay on 3,
    seals::seal_outlasts_a_frozen_receiver on 3,
    seals::slow_seal_leaves_the_network on 3,
    seals::late_commands_are_ignored on 3,
    seals::old_primary_gets_no_standby_back on 3,
    seals::unreplicated_commit_is_never_read on 3,
    seals::winner_holds_logins_until_its_term_is_open on 3,
    torn::seal_ends_before_a_torn_record on 3,
    torn::term_opens_after_a_torn_segment on 3,
    torn::follower_with_a_torn_segment_skips_no_commit on 3,
    torn::follower_with_a_hole_stops_at_the_fork on 3,
    torn::reconnected_follower_skips_no_hole on 3,
    torn::hole_before_the_fork_is_repaired on 3,
    quorum::new_primary_waits_without_its_checkpointer on 2,
    quorum::late_checkpointer_lets_no_commit_pass on 2,
    quorum::second_voter_needs_no_restart on 2,
    quorum::reconnected_standby_counts_once on 3,
    quorum::removed_fourth_voter_is_not_counted on 4,
    quorum::old_majority_cannot_elect_after_a_shrink on 5,
    repairs::unfinished_clone_keeps_the_second_copy on 3,
    repairs::failed_rewind_ends_in_a_clone on 3,
    repairs::crash_before_a_rewind_needs_no_clone on 3,
    repairs::crash_after_a_rewind_ends_in_a_clone on 3,
    restarts::stopped_members_replay_before_the_election on 3,
    restarts::election_needs_no_sql on 3,
    restarts::election_without_sql_passes_a_torn_segment on 3,
    restarts::clone_is_sealed_without_sql on 3,
    restarts::election_needs_no_catalog on 3,
    restarts::promotion_reopens_the_database on 3,
    restarts::tablespace_is_refused on 3,
    restarts::raised_connection_limit_stalls_no_standby on 3,
    restarts::lowered_connection_limit_stops_no_standby on 3,
    slots::idle_slots_follow_their_members on 3,
    versions::rewind_precedes_the_primarys_checkpoint on 3,
    versions::timeline_without_a_checkpoint_is_undone on 3,
    versions::alter_system_changes_nothing on 2,
    versions::own_rules_find_their_lists_of_names on 1,
    versions::typo_in_an_included_file_locks_nobody_out on 1,
    versions::lost_list_of_names_changes_no_access on 1,
    versions::logical_slot_without_failover_is_reported on 3,
    versions::declared_users_get_their_access on 1,
    versions::event_trigger_blocks_no_repair on 1,
];

/// Runs a scenario on members of its own. It returns the dangerous state that it has reached.
async fn run(
    stage: &mut Stage,
    name: &str,
    members: usize,
    scenario: impl AsyncFnOnce(&mut Rig) -> Outcome<String>,
) -> Outcome {
    let begun = Instant::now();
    let mut rig = Rig::new(&stage.sandbox, name, members).await?;
    let reached = match rig.start().await {
        Ok(()) => scenario(&mut rig).await,
        Err(error) => Err(error),
    };
    let reached = reached.map_err(|error| ScenarioError::Wrong(format!("{error}{}", rig.describe())));
    let stopped = rig.stop().await;
    stage.evidence.step(&name.replace('_', " "), begun.elapsed(), None, reached?);
    stopped?;
    rig.remove_files()
}
