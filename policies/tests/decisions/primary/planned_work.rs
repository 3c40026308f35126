//! The labels and waits that spare clients in a switchover or restart.

use super::*;

/// Member 2 hands over to member 0, which holds logins.
pub(super) fn holding_logins() -> Cluster {
    let mut cluster = Cluster::restarting_primary();
    let hand_over = cluster.hand_over(2);
    cluster.attempts(2, &hand_over, None);
    cluster.admin(0).next_primary = Some(record(&mut cluster.world).members[&name(0)].identity.clone());
    cluster
}

#[test]
fn write_service_is_never_empty_if_the_successor_holds_logins() {
    let mut cluster = holding_logins();
    assert_eq!(cluster.relabel(), [(0, Some(RoleLabel::Primary)), (2, None)]);
    assert!(waits_for(&cluster.plan(), Rule::RollInBudget), "{:?}", cluster.plan());
}

#[test]
fn label_returns_to_the_primary_only_when_the_hold_ends() {
    let mut cluster = holding_logins();
    cluster.relabel();
    cluster.admin(2).hand_over.as_mut().expect("an attempt").error = Some("it is slow".to_owned());
    assert_eq!(cluster.relabel(), []);
    cluster.admin(0).next_primary = None;
    assert_eq!(cluster.relabel(), [(0, Some(RoleLabel::Replica)), (2, Some(RoleLabel::Primary))]);
}

#[test]
fn primary_hears_of_its_successors_label_only_once_it_has_lost_its_own() {
    use policies::assess::clients::labelled_primary;
    let mut cluster = holding_logins();
    assert_eq!(labelled_primary(&cluster.world), Some(&name(2)));
    cluster.world.pods.get_mut(&name(0)).expect("a pod").role = Some(RoleLabel::Primary);
    assert_eq!(labelled_primary(&cluster.world), None);
    cluster.relabel();
    assert_eq!(labelled_primary(&cluster.world), Some(&name(0)));
}

#[test]
fn dead_successor_does_not_get_the_label() {
    let mut cluster = holding_logins();
    cluster.admin(2).next_primary = cluster.admin(0).next_primary.take();
    cluster.world.pilots.remove(&name(0));
    assert!(cluster.relabel().iter().all(|(member, label)| *member == 0 && label.is_none()));
}

#[test]
fn hold_beside_a_primary_that_does_not_hand_over_moves_no_label() {
    let mut cluster = holding_logins();
    cluster.admin(2).hand_over = None;
    assert_eq!(cluster.relabel(), []);
}

#[test]
fn primary_keeps_its_label_while_the_successor_cannot_get_one() {
    let mut cluster = holding_logins();
    cluster.world.labels_refused.insert(cluster.world.pods[&name(0)].object.uid.clone(), "forbidden".to_owned());
    assert_eq!(cluster.relabel(), []);
}

#[test]
fn only_a_replica_that_keeps_its_readers_stays_in_the_read_service_during_an_election() {
    let mut cluster = Cluster::of(&[0, 1, 2, 3], 3);
    cluster.falls_behind(2);
    for member in 0..3 {
        *cluster.admin(member) = AdminReport { voter: true, keeps_readers: member != 0, ..AdminReport::default() };
    }
    assert_eq!(cluster.relabel(), [(0, None)]);
}

#[test]
fn terminating_replica_lets_its_readers_finish_up_to_a_limit() {
    let cluster = &mut Cluster::of(&[0, 1, 2, 3], 0);
    pilot(&mut cluster.world, 3).database.terminating = true;
    cluster.world.pods.get_mut(&name(3)).expect("a pod").terminating = true;
    cluster.world.health.entry(name(3)).or_default().counts_transactions = true;
    let drains = |plan: &Plan| matches!(plan.act, Some(Action::Command { kind: CommandKind::DrainForRestart, .. }));
    for (seconds, running, expected) in [(4, 0, false), (5, 0, true), (9, 1, false), (10, 1, true)] {
        let plan = plan_after(cluster, seconds, Some(running));
        let says_why = plan.reasons.iter().any(|reason| reason.fact.starts_with("it has left the Services"));
        assert_eq!((drains(&plan), says_why), (expected, !expected), "{plan:?}");
    }
}
