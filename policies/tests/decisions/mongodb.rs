//! MongoDB: stale members, members without a vote, restarts that wait, and the last step of an upgrade.

use crate::voters::{Cluster, serving};
use crate::world::*;
use policies::database::mongodb::{EVEN_SIZE, OpTime, TRAITS, VERSION_RULES};
use policies::plan::record::DATA_LOST;
use policies::plan::{Plan, Rule};
use policies::world::ObservedState;
use protocol::admin::{AdminReport, MemberRole};
use protocol::command::{CommandKind, CommandName, OldData};
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::OperationId;
use protocol::named_call::{Maintenance, MaintenanceScope, NamedCall};
use protocol::record::{Operation, OperationKind};
use protocol::upgrade_pause::UpgradePause;

const UPGRADE_PAUSED: &str = "UpgradePaused";
const FINALIZE: &str = "set-fcv-8.0";

fn of(world: ObservedState) -> Cluster {
    Cluster::new(world, &TRAITS, VERSION_RULES)
}

fn of_size(size: u32) -> Cluster {
    of(healthy(&(0..size).collect::<Vec<_>>(), size))
}

fn stops_serving(cluster: &mut Cluster, member: u32) -> &mut AdminReport {
    pilot(&mut cluster.world, member).database.phase = DatabasePhase::Starting;
    let admin = cluster.admin(member);
    *admin = AdminReport::default();
    admin.voter = true;
    admin
}

fn with_a_stale_member() -> Cluster {
    let mut cluster = of_size(3);
    stops_serving(&mut cluster, 2).stale = true;
    for other in [0, 1] {
        sees(&mut cluster.world, other, 2, |line| line.up = Some(false));
    }
    cluster
}

/// All members run 8.0 on the data of 7.0.
fn upgraded() -> Cluster {
    let mut cluster = of_size(3);
    for member in 0..3 {
        runs(&mut cluster.world, member, "8.0.23");
        pilot(&mut cluster.world, member).database.versions.readable_from = Some("7.0".to_owned());
        cluster.admin(member).maintenance = vec![Maintenance::new(FINALIZE, MaintenanceScope::Irreversible, "due")];
    }
    cluster
}

fn approved() -> Cluster {
    let mut cluster = upgraded();
    let approval = cluster.condition(UPGRADE_PAUSED).approval.expect("an approval");
    cluster.approves(0, approval.operation.as_str());
    cluster.settle();
    cluster
}

#[track_caller]
fn assert_waits(plan: &Plan, words: &str) {
    assert_eq!(intent_of(plan), None);
    assert!(waits_for(plan, Rule::RollInBudget), "{plan:?}");
    assert!(plan.reasons.iter().any(|reason| reason.fact.contains(words)), "{plan:?}");
}

#[test]
fn stale_member_is_removed_then_stopped_then_joins_again() {
    let mut cluster = with_a_stale_member();
    assert_eq!(intent_of(&cluster.settle()), Some(replacement()));
    cluster.write();
    cluster.write();
    assert!(cluster.record().stale.is_empty());
    assert_eq!(cluster.call(), Some((name(0), NamedCall::RemoveMember(identity(2)))));

    for other in [0, 1] {
        pilot(&mut cluster.world, other).ring = Some(ring(&[0, 1]).into());
    }
    assert_eq!(cluster.command(), None, "it has not noticed its removal");
    pilot(&mut cluster.world, 2).database.phase = DatabasePhase::Left;
    let (to, operation, kind) = cluster.command().expect("a command");
    assert_eq!((to, kind), (name(2), CommandKind::EndAfterLeave));

    let report = pilot(&mut cluster.world, 2);
    report.mesh.obeyed = Some((operation, CommandName::EndAfterLeave));
    report.database.phase = DatabasePhase::Stopped;
    report.database.volume = Some(VolumeState::Holds(identity(2)));
    report.database.wants_start = true;
    cluster.admin(0).busy = true;
    assert_eq!(cluster.command(), None, "a removal may still be running");
    cluster.admin(0).busy = false;
    let Some((_, _, CommandKind::Replace { move_aside, .. })) = cluster.command() else { panic!("it is not started") };
    assert_eq!(move_aside, Some(OldData::Of(identity(2))));
}

#[test]
fn stale_member_keeps_its_data_while_another_is_down() {
    let mut cluster = with_a_stale_member();
    stops_serving(&mut cluster, 1);
    assert_eq!(intent_of(&cluster.settle()), None);
    assert!(cluster.record().stale.contains(&identity(2)));

    cluster.admin(2).stale = false;
    cluster.settle();
    assert!(cluster.record().stale.is_empty());
    assert!(cluster.record().retired.is_empty());
}

#[test]
fn lost_majority_recovers_from_the_newest_term_with_or_without_a_vote() {
    let mut world = healthy(&[0, 1, 2, 3], 4);
    for lost in [0, 1] {
        newcomer(&mut world, lost, VolumeState::Empty);
        marked(&mut world, lost);
    }
    let mut cluster = of(world);
    stops_serving(&mut cluster, 2).position = Some(OpTime::new(1, 1_800_000_900, 1).position());
    let spare = stops_serving(&mut cluster, 3);
    spare.voter = false;
    spare.role = Some(MemberRole::Secondary);
    spare.position = Some(OpTime::new(2, 1_800_000_000, 7).position());

    let condition = cluster.condition(DATA_LOST);
    assert!(condition.message.contains("c-3 has the oplog up to Timestamp(1800000000, 7) of term 2"), "{condition:?}");
    assert_eq!(condition.approval.expect("an approval").claim, "data-c-3");
}

#[test]
fn leaver_that_is_elected_meanwhile_hands_over_again() {
    let mut cluster = of_size(3);
    kept_for(&mut cluster.world, 2);
    let operation = OperationId::new("8-leave-c-2");
    let kind = OperationKind::Decommission { leaver: voter(2), identity: identity(2), granted: true };
    cluster.record().intent = Some(Operation { operation: operation.clone(), begun: EPOCH, kind });
    let report = pilot(&mut cluster.world, 2);
    report.mesh.obeyed = Some((operation, CommandName::Decommission));
    report.database.phase = DatabasePhase::Leaving;
    *cluster.admin(0) = serving(false);
    *cluster.admin(2) = serving(true);

    let Some((to, _, CommandKind::Switchover(switchover))) = cluster.command() else { panic!("no switchover") };
    assert_eq!((to, switchover.successor), (name(2), name(0)));
}

#[test]
fn even_size_is_no_warning_beyond_seven_members() {
    for (size, warns) in [(6, true), (7, false), (8, false)] {
        let mut cluster = of_size(size);
        cluster.settle();
        assert_eq!(cluster.record().condition(EVEN_SIZE).is_some(), warns, "{size} members");
    }
}

#[test]
fn restart_waits_for_a_longer_oplog_window() {
    let mut cluster = of_size(3);
    outdated(&mut cluster.world, &[2]);
    pilot(&mut cluster.world, 2).database.dispensable = Some(false);
    assert_waits(&cluster.settle(), "replSetResizeOplog");
}

#[test]
fn restart_waits_for_an_initial_sync() {
    let mut cluster = of_size(3);
    outdated(&mut cluster.world, &[2]);
    pilot(&mut cluster.world, 2).database.phase = DatabasePhase::Joining;
    assert_waits(&cluster.settle(), "initial sync");
}

#[test]
fn upgrade_is_finished_only_after_its_approval() {
    let mut cluster = upgraded();
    cluster.condition(UPGRADE_PAUSED);
    assert_eq!(cluster.plan().act, None);

    let mut cluster = approved();
    assert_eq!(cluster.call(), Some((name(0), NamedCall::Maintain(FINALIZE.to_owned()))));
    for member in 0..3 {
        cluster.admin(member).maintenance.clear();
    }
    cluster.settle();
    assert_eq!(cluster.record().upgrade_pause.as_ref(), None);
}

#[test]
fn upgrade_does_not_pause_before_every_member_reports_it() {
    let mut cluster = upgraded();
    cluster.admin(1).maintenance.clear();
    assert_eq!(cluster.settle().act, None);
    assert_eq!(cluster.record().upgrade_pause.as_ref(), None);
}

#[test]
fn approval_outlasts_an_outage_but_not_a_rollback() {
    let mut cluster = approved();
    stops_serving(&mut cluster, 1);
    assert_eq!(cluster.settle().act, None);
    assert!(UpgradePause::approves(cluster.record(), "8.0"));

    runs(&mut cluster.world, 1, "7.0.34");
    cluster.settle();
    assert_eq!(cluster.record().upgrade_pause.as_ref(), None);
}

#[test]
fn approved_upgrade_is_not_finished_once_the_template_has_changed() {
    let mut cluster = approved();
    outdated(&mut cluster.world, &[0, 1, 2]);
    // The rollout must be held, or its restart would be what keeps the call back.
    pilot(&mut cluster.world, 2).database.dispensable = Some(false);
    assert_eq!(cluster.settle().act, None);
}
