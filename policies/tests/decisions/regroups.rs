//! A database whose members serve only in a group that a regroup has started, and whose view forgets members that are down.

use crate::voters::Cluster;
use crate::world::*;
use policies::assess::approval::electorate;
use policies::assess::regroup::LOGIN_REFUSED;
use policies::database::mysql::{TRAITS, VERSION_RULES};
use policies::decide::without_majority;
use policies::plan::condition::{GROUP_DOWN, GROUP_TOO_SMALL, MEMBER_DIVERGED};
use policies::world::ObservedState;
use protocol::admin::AdminReport;
use protocol::command::{CommandKind, CommandName};
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::OperationId;
use protocol::named_call::NamedCall;
use protocol::record::{Missed, Operation, OperationKind};
use protocol::regroup::{FirstMember, Group, GroupReport, Holdings, RegroupRecord, Standing};
use protocol::request;
use protocol::time::Millis;

const OLD: Group = Group { generation: 4, lineage: 77 };
const NEXT: u32 = 5;

fn of(world: ObservedState) -> Cluster {
    let mut cluster = Cluster::new(world, &TRAITS, VERSION_RULES);
    let members: Vec<u32> = cluster.world.admin.keys().filter_map(|name| name.ordinal()).collect();
    for member in members {
        let report = group(&mut cluster, member);
        report.standing = Standing::Active;
        report.promised = OLD.generation;
        report.last = Some(OLD);
    }
    cluster.record().regroup.generation = OLD.generation;
    cluster
}

fn three() -> Cluster {
    of(healthy(&[0, 1, 2], 3))
}

fn group(cluster: &mut Cluster, member: u32) -> &mut GroupReport {
    cluster.admin(member).group.get_or_insert_default()
}

fn state(cluster: &mut Cluster) -> RegroupRecord {
    cluster.record().regroup.clone()
}

/// The member runs outside any group.
fn drops_out(cluster: &mut Cluster, member: u32) {
    let report = pilot(&mut cluster.world, member);
    report.database.phase = DatabasePhase::Starting;
    report.ring = None;
    let mut outside = group(cluster, member).clone();
    outside.standing = Standing::Outside;
    *cluster.admin(member) = AdminReport::default();
    cluster.admin(member).group = Some(outside);
}

fn shrinks_to(cluster: &mut Cluster, members: &[u32]) {
    for member in members {
        pilot(&mut cluster.world, *member).ring = Some(ring(members).into());
    }
}

fn outage() -> Cluster {
    let mut cluster = three();
    for member in 0..3 {
        drops_out(&mut cluster, member);
    }
    cluster
}

/// The member is prepared. Its digest is its size, and it contains every smaller set.
fn prepared(cluster: &mut Cluster, member: u32, size: u64) -> &mut Holdings {
    let report = group(cluster, member);
    report.promised = NEXT;
    let mut holdings = Holdings::new(NEXT, size.to_string(), size);
    holdings.contains = (0..size).map(|smaller| smaller.to_string()).collect();
    report.holdings.insert(holdings)
}

fn compared(sizes: [u64; 3]) -> Cluster {
    let mut cluster = outage();
    cluster.settle();
    for (member, size) in (0..).zip(sizes) {
        prepared(&mut cluster, member, size);
    }
    cluster
}

fn first(cluster: &mut Cluster) -> Option<FirstMember> {
    cluster.settle();
    state(cluster).open?.first
}

fn approves_what_is_offered(cluster: &mut Cluster, kind: &str, member: u32) {
    let approval = cluster.condition(kind).approval.expect("an approval");
    assert_eq!(approval.claim, format!("data-c-{member}"));
    cluster.approves(member, approval.operation.as_str());
}

fn pause(cluster: &mut Cluster) {
    cluster.world.set.requests.insert(request::PAUSE.to_owned(), "maintenance".to_owned());
}

fn opens(cluster: &mut Cluster, operation: &str, kind: OperationKind) {
    cluster.record().intent = Some(Operation { operation: OperationId::new(operation), begun: EPOCH, kind });
}

#[test]
fn running_group_needs_nothing() {
    assert_eq!(three().plan().act, None);
}

#[test]
fn outage_ends_with_one_start_from_the_member_that_has_everything() {
    let mut cluster = outage();
    cluster.settle();
    for (member, size) in [(0, 7), (1, 9), (2, 8)] {
        assert_eq!(cluster.call(), Some((name(member), NamedCall::PrepareRegroup(NEXT))));
        prepared(&mut cluster, member, size);
    }
    cluster.settle();
    let started = Group { generation: NEXT, ..OLD };
    assert_eq!(cluster.call(), Some((name(1), NamedCall::StartGroup { group: started, digest: "9".to_owned() })));

    let report = group(&mut cluster, 1);
    report.last = Some(started);
    report.standing = Standing::Changing;
    assert_eq!(cluster.plan().act, None);
    group(&mut cluster, 1).standing = Standing::Active;
    cluster.settle();
    assert_eq!(state(&mut cluster).open, None);
}

#[test]
fn member_that_may_still_be_in_a_group_holds_the_regroup() {
    for standing in [Standing::Active, Standing::Changing, Standing::Standalone] {
        let mut cluster = outage();
        group(&mut cluster, 2).standing = standing;
        assert_eq!(cluster.settle().act, None);
        assert_eq!(state(&mut cluster).generation, OLD.generation, "{standing:?}");
        assert_eq!(cluster.record().condition(GROUP_DOWN.name), None);
    }
}

#[test]
fn larger_set_is_not_chosen_before_it_has_been_compared() {
    let mut cluster = compared([7, 9, 8]);
    prepared(&mut cluster, 1, 9).contains.remove("8");
    assert_eq!(first(&mut cluster), None);
    assert_eq!(cluster.record().condition(GROUP_DOWN.name), None);
}

#[test]
fn start_in_doubt_is_never_repeated_in_its_generation() {
    let mut cluster = compared([7, 9, 8]);
    cluster.settle();
    group(&mut cluster, 1).last = Some(Group { generation: NEXT, ..OLD });
    cluster.settle();
    assert_eq!(cluster.call(), Some((name(0), NamedCall::PrepareRegroup(NEXT + 1))));
}

#[test]
fn generation_exceeds_every_promise_after_the_cluster_state_was_rebuilt() {
    let mut cluster = outage();
    cluster.record().regroup = RegroupRecord::default();
    group(&mut cluster, 2).promised = 11;
    cluster.settle();
    assert_eq!(state(&mut cluster).generation, 12);
}

#[test]
fn missing_member_is_named_and_left_out_only_after_an_approval() {
    let mut cluster = outage();
    cluster.world.pilots.remove(&name(2));
    assert!(cluster.condition(GROUP_DOWN.name).message.contains("the pilot of c-2 is unreachable"));
    assert_eq!(state(&mut cluster).open, None);

    approves_what_is_offered(&mut cluster, GROUP_DOWN.name, 0);
    cluster.settle();
    prepared(&mut cluster, 0, 7);
    prepared(&mut cluster, 1, 9);
    let first = first(&mut cluster).expect("a choice");
    assert_eq!(first.name, name(1));
    assert_ne!(first.lineage, OLD.lineage);
    assert!(cluster.record().members.contains_key(&name(2)), "it may return");

    cluster.record().regroup.open = None;
    cluster.settle();
    assert_eq!(state(&mut cluster).open, None, "the approval has been used");
}

#[test]
fn member_that_refuses_its_pilot_is_never_left_out() {
    let mut cluster = outage();
    pilot(&mut cluster.world, 2).database.phase = DatabasePhase::Unresponsive;
    *cluster.admin(2) = AdminReport::default();
    approves_what_is_offered(&mut cluster, GROUP_DOWN.name, 0);

    cluster.admin(2).conditions.insert(LOGIN_REFUSED.to_owned(), "access denied".to_owned());
    let condition = cluster.condition(GROUP_DOWN.name);
    assert!(condition.message.contains("refuses the pilot's login on c-2"), "{condition:?}");
    assert_eq!(condition.approval, None);
    assert_eq!(state(&mut cluster).open, None);
}

#[test]
fn approval_names_the_members_with_a_torn_relay_log() {
    let mut cluster = outage();
    cluster.world.pilots.remove(&name(2));
    let before = cluster.condition(GROUP_DOWN.name);
    assert!(!before.message.contains("torn"), "{before:?}");
    group(&mut cluster, 1).torn_log = true;
    let after = cluster.condition(GROUP_DOWN.name);
    assert!(after.message.contains("The relay log is torn on c-1,"), "{after:?}");
    assert_eq!(after.approval, before.approval);
}

#[test]
fn member_that_cannot_be_prepared_can_be_left_out() {
    let mut cluster = compared([7, 9, 8]);
    let report = group(&mut cluster, 2);
    report.holdings = None;
    report.failure = Some("the disk is full".to_owned());
    cluster.world.told_to_administer.insert((name(2), None));
    let condition = cluster.condition(GROUP_DOWN.name);
    assert!(condition.message.contains("the disk is full") && condition.approval.is_some(), "{condition:?}");
}

#[test]
fn member_that_hangs_before_its_promise_can_be_left_out() {
    let mut cluster = compared([7, 9, 8]);
    let report = group(&mut cluster, 2);
    report.promised = OLD.generation;
    report.holdings = None;
    report.failure = Some("it is still applying its backlog".to_owned());
    cluster.admin(2).busy = true;
    cluster.settle();
    assert_eq!(cluster.record().condition(GROUP_DOWN.name), None);
    pilot(&mut cluster.world, 2).database.hangs = true;
    assert!(cluster.condition(GROUP_DOWN.name).approval.is_some());
}

#[test]
fn no_approval_is_offered_that_no_coordinator_could_act_on() {
    let mut cluster = outage();
    cluster.world.pilots.retain(|member, _| *member == name(0));
    let plan = without_majority(&cluster.world).expect("not outranked");
    let condition = rewritten(&plan).and_then(|record| record.condition(GROUP_DOWN.name)).expect("the condition");
    assert!(condition.message.contains("pilot replace") && condition.approval.is_none(), "{condition:?}");
}

#[test]
fn lost_majority_of_volumes_is_recovered_from_the_survivor() {
    let mut world = healthy(&[0, 1, 2], 3);
    for lost in [1, 2] {
        newcomer(&mut world, lost, VolumeState::Empty);
        world.claims.get_mut(&name(lost)).expect("a PVC").object.uid = claim(lost + 10);
        pilot(&mut world, lost).about.claim = Some(claim(lost + 10));
    }
    let mut cluster = of(world);
    drops_out(&mut cluster, 0);
    approves_what_is_offered(&mut cluster, GROUP_DOWN.name, 0);
    let recorded = cluster.record().clone();
    assert_eq!(electorate(&cluster.world, &recorded), [voter(0)]);

    cluster.write();
    assert_eq!(cluster.record().roster, [voter(0)]);
    assert_eq!(cluster.record().given_up.len(), 2);
    assert_eq!(cluster.call(), Some((name(0), NamedCall::PrepareRegroup(NEXT))));
}

#[test]
fn fork_needs_an_approval_which_may_name_any_member() {
    let mut cluster = compared([7, 9, 8]);
    let holdings = prepared(&mut cluster, 1, 9);
    holdings.contains.remove("8");
    holdings.lacks.insert("8".to_owned());
    let approval = cluster.condition(GROUP_DOWN.name).approval.expect("an approval");
    assert_eq!(approval.operation.as_str(), "9-regroup-from-c-1");

    cluster.approves(2, "9-regroup-from-c-2");
    let first = first(&mut cluster).expect("a choice");
    assert_eq!(first.name, name(2));
    assert_ne!(first.lineage, OLD.lineage);
}

#[test]
fn group_never_starts_from_data_that_was_given_up_or_has_diverged() {
    let mut cluster = compared([7, 9, 8]);
    group(&mut cluster, 1).last = Some(Group { generation: 3, lineage: 66 });
    assert_eq!(first(&mut cluster).map(|first| (first.name, first.lineage)), Some((name(2), OLD.lineage)));

    let mut cluster = compared([7, 9, 8]);
    cluster.record().regroup.diverged = [identity(1)].into();
    assert_eq!(first(&mut cluster).map(|first| first.name), Some(name(2)));
}

#[test]
fn first_member_of_a_formation_starts_a_new_lineage() {
    let mut cluster = of(healthy(&[0], 1));
    cluster.record().members.clear();
    opens(&mut cluster, "1-form-c-0", OperationKind::Initialize { founder: voter(0), reseed: None });
    drops_out(&mut cluster, 0);
    cluster.write();
    prepared(&mut cluster, 0, 0);
    cluster.write();
    let Some((_, NamedCall::StartGroup { group: started, .. })) = cluster.call() else { panic!("no group is started") };
    assert_ne!(started.lineage, OLD.lineage);
}

#[test]
fn regroup_keeps_the_open_join_and_does_not_wait_for_its_member() {
    let mut cluster = outage();
    cluster.world.set.replicas = 4;
    newcomer(&mut cluster.world, 3, VolumeState::Empty);
    joining(&mut cluster.world, 3);
    cluster.write();
    assert_eq!(cluster.call(), Some((name(0), NamedCall::PrepareRegroup(NEXT))));
    assert!(cluster.record().intent.is_some());
}

/// The new member is in a group with this view, and admits no clients yet.
fn enters_unrecorded(cluster: &mut Cluster, member: u32, view: &[u32]) {
    newcomer(&mut cluster.world, member, VolumeState::Empty);
    let database = &mut pilot(&mut cluster.world, member).database;
    database.phase = DatabasePhase::Joining;
    database.identity = Some(identity(member));
    database.wants_start = false;
    shrinks_to(cluster, view);
    let report = group(cluster, member);
    report.standing = Standing::Active;
    report.last = Some(OLD);
}

fn gets_recorded(cluster: &mut Cluster, member: u32) -> bool {
    for _ in 0..10 {
        if rewritten(&cluster.plan()).is_some() {
            cluster.write();
        }
    }
    cluster.record().members.contains_key(&name(member))
}

#[test]
fn joiner_alone_in_the_group_is_recorded_unless_a_regroup_has_begun() {
    for (generation, is_recorded) in [(OLD.generation, true), (NEXT, false)] {
        let mut cluster = of(healthy(&[0], 2));
        cluster.record().regroup.generation = generation;
        joining(&mut cluster.world, 1);
        drops_out(&mut cluster, 0);
        enters_unrecorded(&mut cluster, 1, &[1]);
        assert_eq!(gets_recorded(&mut cluster, 1), is_recorded, "generation {generation}");
    }
}

#[test]
fn joiner_in_the_group_is_recorded_even_if_its_join_was_cancelled() {
    for is_open in [true, false] {
        let mut cluster = of(healthy(&[0, 1], 3));
        if is_open {
            joining(&mut cluster.world, 2);
        }
        enters_unrecorded(&mut cluster, 2, &[0, 1, 2]);
        assert!(gets_recorded(&mut cluster, 2), "open: {is_open}");
    }
}

#[test]
fn no_member_joins_a_server_that_has_no_group() {
    let mut cluster = of(healthy(&[0], 2));
    newcomer(&mut cluster.world, 1, VolumeState::Empty);
    assert!(matches!(intent_of(&cluster.settle()), Some(OperationKind::Join { .. })));
    group(&mut cluster, 0).standing = Standing::Standalone;
    assert_eq!(cluster.settle().act, None);
}

#[test]
fn diverged_member_keeps_its_data_until_an_approval() {
    let mut cluster = three();
    drops_out(&mut cluster, 2);
    shrinks_to(&mut cluster, &[0, 1]);
    cluster.admin(2).diverged = Some("1 transaction that the group lacks".to_owned());
    cluster.admin(2).stale = true;
    assert_eq!(cluster.settle().act, None);
    assert!(cluster.record().stale.is_empty());

    approves_what_is_offered(&mut cluster, MEMBER_DIVERGED.name, 2);
    assert_eq!(intent_of(&cluster.settle()), Some(replacement()));
    for _ in 0..3 {
        cluster.write();
    }
    assert_eq!(cluster.command().map(|(to, _, kind)| (to, kind)), Some((name(2), CommandKind::EndAfterLeave)));
}

#[test]
fn shrunken_group_is_reported_and_restarts_no_further_member() {
    let mut cluster = three();
    drops_out(&mut cluster, 2);
    shrinks_to(&mut cluster, &[0, 1]);
    outdated(&mut cluster.world, &[1]);
    assert_eq!(cluster.settle().act, None);
    assert_eq!(cluster.record().condition(GROUP_TOO_SMALL.name), None);

    cluster.world.pods.get_mut(&name(1)).expect("a pod").revision = Some("new".into());
    drops_out(&mut cluster, 1);
    shrinks_to(&mut cluster, &[0]);
    assert!(cluster.condition(GROUP_TOO_SMALL.name).message.contains("without c-1 and c-2"));
}

#[test]
fn decommission_ends_while_another_member_is_out_of_the_view() {
    let mut cluster = of(healthy(&[0, 1, 2, 3], 4));
    kept_for(&mut cluster.world, 3);
    opens(
        &mut cluster,
        "8-leave-c-3",
        OperationKind::Decommission { leaver: voter(3), identity: identity(3), granted: true },
    );
    drops_out(&mut cluster, 2);
    drops_out(&mut cluster, 3);
    shrinks_to(&mut cluster, &[0, 1]);
    let leaver = pilot(&mut cluster.world, 3);
    leaver.database.phase = DatabasePhase::Left;
    leaver.mesh.obeyed = Some((OperationId::new("8-leave-c-3"), CommandName::Decommission));
    cluster.write();
    assert!(cluster.record().retired.contains_key(&identity(3)));
}

#[test]
fn pause_holds_the_first_start_of_a_group_but_no_later_one() {
    let mut cluster = outage();
    pause(&mut cluster);
    cluster.settle();
    assert_eq!(cluster.call(), Some((name(0), NamedCall::PrepareRegroup(NEXT))));

    let mut adopted = of(healthy(&[0], 1));
    let report = group(&mut adopted, 0);
    *report = GroupReport::default();
    report.standing = Standing::Outside;
    pause(&mut adopted);
    adopted.settle();
    assert_eq!(state(&mut adopted).open, None);
}

#[test]
fn member_that_rejoins_during_a_pause_counts_in_the_next_regroup() {
    let mut cluster = three();
    cluster.record().regroup.diverged = [identity(1)].into();
    pause(&mut cluster);
    cluster.settle();
    for member in 0..3 {
        drops_out(&mut cluster, member);
    }
    cluster.settle();
    for (member, size) in [(0, 7), (1, 9), (2, 8)] {
        prepared(&mut cluster, member, size);
    }
    assert_eq!(first(&mut cluster).map(|first| first.name), Some(name(1)));
}

#[test]
fn rebuilt_cluster_state_blocks_no_member_that_has_its_data() {
    let mut cluster = outage();
    cluster.record().missed.insert(identity(2), Missed { time: Millis(0), too_long: true });
    cluster.settle();
    assert!(cluster.record().missed.is_empty());
}

#[test]
fn failed_start_is_reported_and_the_next_member_with_all_transactions_tries() {
    for lineage in [OLD.lineage, 88] {
        let mut cluster = compared([9, 7, 9]);
        assert_eq!(first(&mut cluster).map(|first| first.name), Some(name(0)));
        let report = group(&mut cluster, 0);
        report.last = Some(Group { generation: NEXT, lineage });
        report.failure = Some("the address is in use".to_owned());
        cluster.settle();
        for (member, size) in [(0, 9), (1, 7), (2, 9)] {
            prepared(&mut cluster, member, size).generation = NEXT + 1;
            let report = group(&mut cluster, member);
            report.promised = NEXT + 1;
            report.failure = None;
        }
        assert_eq!(first(&mut cluster).map(|first| first.name), Some(name(2)));
        let message = cluster.condition(GROUP_DOWN.name).message;
        assert!(message.contains("c-0 has failed to start one: the address is in use"), "{message}");

        let report = group(&mut cluster, 2);
        report.last = Some(Group { generation: NEXT + 1, lineage });
        report.standing = Standing::Active;
        cluster.settle();
        assert_eq!(cluster.record().condition(GROUP_DOWN.name), None);
    }
}

#[test]
fn generation_that_another_member_has_been_in_is_not_started() {
    let mut cluster = compared([7, 9, 8]);
    cluster.settle();
    group(&mut cluster, 0).last = Some(Group { generation: NEXT, ..OLD });
    cluster.settle();
    assert_eq!(state(&mut cluster).generation, NEXT + 1);
}

#[test]
fn group_that_a_member_of_a_later_one_cannot_join_is_started_again() {
    let mut cluster = three();
    drops_out(&mut cluster, 2);
    shrinks_to(&mut cluster, &[0, 1]);
    group(&mut cluster, 2).last = Some(Group { generation: NEXT, ..OLD });
    cluster.settle();
    assert_eq!(cluster.call(), Some((name(0), NamedCall::PrepareRegroup(NEXT + 1))));
}

#[test]
fn no_approval_is_offered_while_only_a_departed_member_is_unreachable() {
    for has_departed in [true, false] {
        let mut cluster = outage();
        cluster.world.pilots.remove(&name(2));
        group(&mut cluster, 1).standing = Standing::Changing;
        let departures = group(&mut cluster, 0).departures.get_or_insert_default();
        departures.members.extend(has_departed.then(|| policies::assess::departures::member_token(&identity(2))));
        cluster.settle();
        assert_eq!(cluster.record().condition(GROUP_DOWN.name).is_none(), has_departed);
    }
}

#[test]
fn scale_out_waits_for_rows_that_a_clone_skips_but_a_replacement_does_not() {
    let mut cluster = of(healthy(&[0, 1, 2], 4));
    for member in 0..3 {
        cluster.admin(member).tables_at_risk =
            Some(policies::assess::planned_loss::tables_at_risk(&["shop.old".to_owned()], &[]));
    }
    newcomer(&mut cluster.world, 3, VolumeState::Empty);
    for condition in ["RowsAtRisk", "EvenSize"] {
        *cluster.record() = rewritten(&cluster.plan()).expect(condition).clone();
    }
    let plan = cluster.plan();
    assert_eq!(plan.act, None);
    assert!(plan.reasons.iter().any(|reason| reason.fact.contains("would lack the rows")), "{plan:?}");

    retired(&mut cluster.world, 3, "4-replace-c-3");
    assert!(cluster.plan().reasons.iter().all(|reason| !reason.fact.contains("would lack the rows")));
}
