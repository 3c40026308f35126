//! Schedules that are too rare for a short random search. Each starts with node 0 as the primary.

use super::recovery::heals;
use super::run::{ALL, Run};
use super::script::set;
use super::step::{Fault, Move, Site};
use super::world::Violation;

pub(super) fn old_message_between_rivals(run: &mut Run) {
    run.step(Move::Retry(0));
    run.step(Move::Propose(0));
    run.step(Move::Propose(1));
    run.step(run.latest(0, 2));
    run.deliver(0, 2);
    finish_rivalry(run);
}

pub(super) fn voter_crashes_between_rivals(run: &mut Run) {
    run.step(Move::Propose(0));
    run.step(Move::Propose(1));
    for _ in 0..2 {
        run.hit_first(run.latest(0, 2), Site::PilotWrite, Fault::CrashPilot);
        run.retry(set(&[0, 2]));
    }
    finish_rivalry(run);
}

fn finish_rivalry(run: &mut Run) {
    run.deliver(1, 2);
    run.deliver(2, 0);
    run.deliver(2, 1);
}

pub(super) fn status_of_an_earlier_seal(run: &mut Run) {
    run.step(Move::Propose(0));
    run.hit_last(run.latest(0, 1), Site::Report, Fault::Delay);
    run.settle(set(&[0, 2]));
    run.deliver(0, 1);
    run.step(Move::Write(0));
    run.stream(1, 0);
    run.step(run.late_event());
    run.elect(2, &[1, 2]);
}

pub(super) fn unreplayed_commit(run: &mut Run) {
    run.write(0, &[0, 1]);
    run.step(Move::CrashPod(2));
    run.step(Move::Propose(2));
    run.deliver(2, 1);
    run.deliver(1, 2);
    // The server replays the rest after its report. A restart shows it to the history check.
    run.step(Move::CrashPod(1));
    run.retry(set(&[1, 2]));
    run.settle(set(&[1, 2]));
}

pub(super) fn late_follow(run: &mut Run) {
    run.hit_last(Move::Retry(1), Site::Command, Fault::Delay);
    run.step(Move::Propose(2));
    run.deliver(2, 1);
    run.hit_first(run.late_event(), Site::Command, Fault::Delay);
    run.step(Move::Write(0));
    run.stream(1, 0);
    run.deliver(1, 2);
    run.settle(set(&[1, 2]));
}

pub(super) fn late_reconfiguration(run: &mut Run) {
    run.holds_late = true;
    run.step(Move::Goal(0, set(&[0, 1])));
    run.deliver(1, 0);
    run.deliver(0, 1);
    run.hit_first(run.latest(1, 0), Site::Command, Fault::Delay);
    run.step(Move::Retry(0));
    run.settle(ALL);
    run.step(Move::Goal(0, set(&[0, 1, 2, 3, 4])));
    run.settle(ALL);
    run.hit_first(run.late_event(), Site::Command, Fault::Delay);
    run.write(0, &[0, 1]);
    run.elect(2, &[2, 3, 4]);
}

/// Node 4 streams the timeline of a later term, and then wins an earlier one.
pub(super) fn winner_above_its_term(run: &mut Run) {
    run.elect(1, &[1, 3]);
    run.step(Move::Propose(0));
    run.elect(0, &[0, 2, 3]);
    run.stream(4, 0);
    run.settle(set(&[1, 4]));
    run.elect(0, &[0, 2, 3]);
}

pub(super) fn repair_fails_before_open(run: &mut Run) {
    run.write(0, &[0, 1]);
    run.write(0, &[0]);
    run.step(Move::Propose(1));
    run.until(set(&[1, 2]), |world| world.nodes[1].server.primary().is_some());
    run.hit_first(run.latest(1, 0), Site::Copy, Fault::Fail);
    run.step(Move::LoseVolume(1));
}

pub(super) fn crash_during_rewind(run: &mut Run) {
    run.depose();
    run.hit_first(run.latest(1, 0), Site::Copy, Fault::CrashPod);
    run.step(Move::Retry(0));
}

pub(super) fn clone_reaches_deposed_primary(run: &mut Run) {
    run.depose();
    run.hit_first(Move::WalMissing(2), Site::Copy, Fault::Misroute(0));
    run.step(Move::LoseVolume(1));
}

pub(super) fn clone_reaches_standby(run: &mut Run) {
    run.write(0, &[0, 1]);
    run.hit_first(Move::WalMissing(1), Site::Copy, Fault::Misroute(2));
    run.step(Move::LoseVolume(0));
}

/// Node 2 passes the history check, and only then diverges.
pub(super) fn standby_reaches_deposed_primary(run: &mut Run) {
    (0..3).for_each(|_| run.write(0, &[0]));
    run.step(Move::Propose(1));
    run.until(set(&[1, 2]), |world| world.upstream(2) == Some(1));
    run.stream(2, 0);
    run.settle(set(&[1, 2]));
    run.step(Move::LoseVolume(1));
}

/// Node 4 stays connected to node 0, which is deposed, repaired and elected again.
pub(super) fn standby_misses_two_terms(run: &mut Run) {
    (0..8).for_each(|_| run.write(0, &[0, 4]));
    run.elect(1, &[1, 2, 3]);
    run.settle(set(&[0, 1, 2, 3]));
    run.elect(0, &[0, 1, 2, 3]);
    run.write(0, &[0, 1]);
    run.stream(4, 0);
    run.elect(2, &[2, 3, 4]);
}

pub(super) fn empty_volume_meets_deposed_primary(run: &mut Run) {
    run.depose();
    run.step(Move::LoseVolume(2));
    run.step(Move::Retry(0));
    run.write(0, &[0, 2]);
}

pub(super) fn primary_dies_while_shrinking(run: &mut Run) {
    run.step(Move::Goal(0, set(&[0, 1, 2])));
    run.settle(set(&[0, 1]));
    run.write(0, &[0, 1]);
    run.elect(2, &[2, 3, 4]);
}

pub(super) fn shrink_to_lagging_standbys(run: &mut Run) {
    run.write(0, &[0, 1, 2]);
    run.step(Move::Goal(0, set(&[0, 3, 4])));
    for standby in [3, 4, 3, 4, 3, 4] {
        run.deliver(0, standby);
        run.deliver(standby, 0);
    }
    run.elect(3, &[3, 4]);
}

pub(super) fn shrink_to_rewinding_standby(run: &mut Run) {
    run.depose();
    run.hit_first(run.latest(1, 0), Site::Copy, Fault::Fail);
    run.step(Move::Goal(1, set(&[0, 1])));
    run.step(Move::CrashPod(1));
}

/// A commit waits for a second standby, and only the voter that is being removed has it.
pub(super) fn reload_counts_removed_standby(run: &mut Run) {
    run.write(0, &[0, 3]);
    run.step(Move::Goal(0, set(&[0, 1, 2])));
    for standby in [1, 2, 1, 2] {
        run.deliver(0, standby);
        run.deliver(standby, 0);
    }
    run.elect(1, &[1, 2]);
}

/// Two of three volumes survive, so the cluster must recover, whatever list it has moved to.
pub(super) fn shrink_after_a_lost_volume(run: &mut Run) {
    run.step(Move::LoseVolume(2));
    run.step(Move::Goal(0, set(&[0])));
    run.settle(ALL);
    run.step(Move::CrashPod(0));
    if !heals(&mut run.clone()) {
        run.world.violate(Violation::Stuck);
    }
}

/// Both standbys are to be replaced, by members that have not cloned yet.
pub(super) fn replacements_are_slow(run: &mut Run) {
    run.step(Move::Goal(0, set(&[0, 3, 4])));
    run.settle(set(&[0, 1, 2]));
    run.write(0, &[0]);
    if run.world.acknowledged == run.world.nodes[0].server.wal {
        run.world.violate(Violation::Unreplicated);
    }
}

pub(super) fn wal_missing_after_rewind(run: &mut Run) {
    run.depose();
    run.step(run.latest(1, 0));
    run.step(Move::WalMissing(0));
}

/// Node 2 streams, but its pilot has missed both changes.
pub(super) fn winner_with_an_old_list(run: &mut Run) {
    run.step(Move::Goal(0, set(&[0, 1, 2])));
    run.settle(set(&[0, 1, 4]));
    run.step(Move::Write(0));
    run.stream(2, 0);
    run.step(Move::Propose(1));
    run.deliver(1, 2);
    run.deliver(2, 1);
    run.deliver(1, 2);
    run.settle(set(&[2, 3, 4]));
    run.step(Move::Propose(0));
    run.elect(0, &[0, 1]);
}
