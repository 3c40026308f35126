//! Removes one guard, or breaks one contract, and prints the counterexample. Show them with `--nocapture`.

use super::run::{Run, describe, formed};
use super::schedules::*;
use super::server::Flaw::{self, *};
use super::walk::{check_recovery, shorten, walk};
use super::world::Violation::{self, *};
use crate::guard::Guard::{self, *};
use crate::guard::REMOVED;

#[derive(Debug, Clone, Copy)]
enum Mutation {
    Without(Guard),
    With(Flaw),
}

#[derive(Clone, Copy)]
enum Finder {
    Walks,
    Script(fn(&mut Run)),
}

use Finder::{Script, Walks};
use Mutation::{With, Without};

fn refute(mutation: Mutation, (voters, nodes): (usize, usize), finder: Finder, expected: Violation) {
    REMOVED.set(None);
    let sound = formed(voters, nodes, None);
    let mut start = sound.clone();
    match mutation {
        Without(guard) => REMOVED.set(Some(guard)),
        With(flaw) => start.flaw = Some(flaw),
    }
    let play = |start, script: fn(&mut Run)| {
        let mut run = Run::from(start);
        script(&mut run);
        check_recovery(&mut run.world);
        run
    };
    let (seed, broken) = match finder {
        Script(script) => (0, play(&start, script)),
        Walks => {
            let mut runs = (0..5_000).map(|seed| (seed, walk(&start, seed)));
            runs.find(|(_, run)| run.world.violation == Some(expected)).expect("no counterexample")
        }
    };
    assert_eq!(broken.world.violation, Some(expected), "\n{}", describe(&start, &broken.steps));
    println!("{mutation:?} ends in {expected:?}:\n{}", describe(&start, &shorten(&start, &broken)));

    REMOVED.set(None);
    let control = match finder {
        Script(script) => play(&sound, script),
        Walks => walk(&sound, seed),
    };
    assert_eq!(control.world.violation, None, "also without the mutation\n{}", describe(&sound, &control.steps));
}

macro_rules! counterexamples {
    ($($(#[$attribute:meta])* $name:ident: $mutation:expr, $size:expr, $finder:expr => $violation:expr;)*) => {
        $(
            #[test]
            $(#[$attribute])*
            fn $name() {
                refute($mutation, $size, $finder, $violation);
            }
        )*
    };
}

// The pair is the number of voters at the start, and of nodes.
counterexamples! {
    refuse_lower_term: Without(RefuseLowerTerm), (3, 3), Script(old_message_between_rivals) => TwoPrimariesOnOneTimeline;
    #[ignore = "slow: cargo e2e --shard election"]
    one_proposer: Without(OneProposer), (3, 5), Walks => TwoPrimariesOnOneTimeline;
    #[ignore = "slow: cargo e2e --shard election"]
    refuse_older_list: Without(RefuseOlderList), (3, 3), Walks => LostCommit;
    seal_before_report: Without(SealBeforeReport), (3, 3), Script(status_of_an_earlier_seal) => LostCommit;
    #[ignore = "slow: cargo e2e --shard election"]
    majority_reports: Without(MajorityReports), (3, 3), Walks => LostCommit;
    #[ignore = "slow: cargo e2e --shard election"]
    timeline_before_lsn: Without(TimelineBeforeLsn), (3, 5), Walks => LostCommit;
    #[ignore = "slow: cargo e2e --shard election"]
    choose_once: Without(ChooseOnce), (3, 3), Walks => TwoPrimariesOnOneTimeline;
    inherit_list: Without(InheritList), (5, 5), Script(winner_with_an_old_list) => LostCommit;
    #[ignore = "slow: cargo e2e --shard election"]
    restamp: Without(Restamp), (3, 3), Walks => Stuck;
    single_step: Without(SingleStep), (5, 5), Script(primary_dies_while_shrinking) => LostCommit;
    #[ignore = "slow: cargo e2e --shard election"]
    store_before_change: Without(StoreBeforeChange), (3, 5), Walks => LostCommit;
    probe_before_change: Without(ProbeBeforeChange), (5, 5), Script(shrink_to_lagging_standbys) => LostCommit;
    followers_before_change: Without(FollowersBeforeChange), (3, 3), Script(shrink_to_rewinding_standby) => Stuck;
    fresh_followers: Without(FreshFollowers), (3, 3), Script(shrink_after_a_lost_volume) => Stuck;
    add_before_remove: Without(AddBeforeRemove), (3, 5), Script(replacements_are_slow) => Unreplicated;
    narrow_before_lowering: Without(NarrowBeforeLowering), (4, 4), Script(reload_counts_removed_standby) => LostCommit;
    refuse_late_command: Without(RefuseLateCommand), (3, 3), Script(late_follow) => LostCommit;
    refuse_late_quorum: Without(RefuseLateQuorum), (3, 5), Script(late_reconfiguration) => LostCommit;
    #[ignore = "slow: cargo e2e --shard election"]
    promote_once: Without(PromoteOnce), (3, 3), Walks => TwoPrimariesOnOneTimeline;
    promote_upwards: Without(PromoteUpwards), (5, 5), Script(winner_above_its_term) => TwoPrimariesOnOneTimeline;
    #[ignore = "slow: cargo e2e --shard election"]
    check_history: Without(CheckHistory), (3, 3), Walks => LostCommit;
    rewind_after_open: Without(RewindAfterOpen), (3, 3), Script(repair_fails_before_open) => NoCopyLeft;
    #[ignore = "slow: cargo e2e --shard election"]
    clone_before_open: Without(CloneBeforeOpen), (3, 3), Walks => Stuck;
    abandon_catch_up: Without(AbandonCatchUp), (3, 3), Script(wal_missing_after_rewind) => Stuck;
    mark_rewind: Without(MarkRewind), (3, 3), Script(crash_during_rewind) => StartedOnTornData;
    check_source: Without(CheckSource), (3, 3), Script(clone_reaches_deposed_primary) => NoCopyLeft;
    #[ignore = "slow: cargo e2e --shard election"]
    admit_after_open: Without(AdmitAfterOpen), (3, 3), Walks => AdmittedBeforeOpen;

    #[ignore = "slow: cargo e2e --shard election"]
    timeline_is_term: With(NextFreeTimeline), (5, 5), Walks => TwoPrimariesOnOneTimeline;
    #[ignore = "slow: cargo e2e --shard election"]
    remove_unreached_timeline: With(KeepUnreachedTimeline), (3, 3), Walks => NoCopyLeft;
    replay_before_seal: With(SealBeforeReplay), (3, 3), Script(unreplayed_commit) => LostCommit;
    #[ignore = "slow: cargo e2e --shard election"]
    start_with_unmatched_name: With(StartWithEmptyNames), (5, 5), Walks => NoCopyLeft;
    #[ignore = "slow: cargo e2e --shard election"]
    see_a_commit_wait: With(ReloadWithoutWaiting), (3, 3), Walks => NoCopyLeft;
    #[ignore = "slow: cargo e2e --shard election"]
    stream_through_slot: With(NoSlots), (5, 5), Walks => NoCopyLeft;
    slot_names_upstream: With(SameSlotEverywhere), (3, 3), Script(standby_reaches_deposed_primary) => NoCopyLeft;
    standby_names_term: With(NamesWithoutTerm), (5, 5), Script(standby_misses_two_terms) => LostCommit;
    clone_beside_data: With(CloneInPlace), (3, 3), Script(repair_fails_before_open) => NoCopyLeft;
    copy_from_primary: With(CopyFromStandby), (3, 3), Script(clone_reaches_standby) => NoCopyLeft;
    new_volume_is_new_voter: With(ReuseVoterId), (3, 3), Script(empty_volume_meets_deposed_primary) => LostCommit;
    pilot_persists_first: With(PilotPersistsLast), (3, 3), Script(voter_crashes_between_rivals) => TwoPrimariesOnOneTimeline;
    gate_persists_first: With(GatePersistsLast), (3, 3), Script(crash_during_rewind) => StartedOnTornData;
}
