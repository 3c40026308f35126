//! Planned steps wait while they would lose rows that the database does not replicate.

use crate::primary::Cluster;
use crate::world::*;
use policies::assess::evictions::holds_evictions;
use policies::assess::planned_loss::tables_at_risk;
use policies::plan::Action;
use protocol::id::OperationId;

const CARTS: &str = "shop.public.carts";

fn reports(cluster: &mut Cluster, member: u32, tables: &[&str]) {
    let tables: Vec<String> = tables.iter().map(|name| (*name).to_owned()).collect();
    cluster.admin(member).tables_at_risk = Some(tables_at_risk(&tables, &[]));
}

/// Applies the write of the condition, and returns the approval that it offers.
fn records_condition(cluster: &mut Cluster) -> Option<OperationId> {
    let written = rewritten(&cluster.plan()).expect("a write").clone();
    let condition = written.condition("RowsAtRisk").expect("the condition").clone();
    assert!(condition.message.contains(CARTS), "{}", condition.message);
    *record(&mut cluster.world) = written;
    condition.approval.map(|approval| approval.operation)
}

/// The last member is the primary, and has such rows.
fn with_rows(members: &[u32]) -> (Cluster, OperationId) {
    let primary = *members.last().expect("a member");
    let mut cluster = Cluster::of(members, primary);
    reports(&mut cluster, primary, &[CARTS]);
    let operation = records_condition(&mut cluster).expect("an approval");
    (cluster, operation)
}

fn approves(cluster: &mut Cluster, primary: u32, operation: OperationId) {
    cluster.world.claims.get_mut(&name(primary)).expect("a PVC").approved = Some(operation);
    assert_eq!(records_condition(cluster), None);
}

fn assert_waits(cluster: &Cluster) {
    let plan = cluster.plan();
    assert_eq!(plan.act, None);
    let names_loss = |fact: &str| fact.contains("would lose the rows") && fact.contains(CARTS);
    assert!(plan.reasons.iter().any(|reason| names_loss(&reason.fact)), "{plan:?}");
}

#[test]
fn switchover_is_refused_until_the_rows_are_given_up() {
    let (mut cluster, operation) = with_rows(&[0, 1, 2]);
    for request in ["a to=c-1", "b from=c-2"] {
        cluster.requests(request);
        let why = cluster.records().expect_err("refused");
        assert!(why.contains(CARTS) && why.contains(operation.as_str()), "{why}");
    }
    approves(&mut cluster, 2, operation);
    cluster.requests("c to=c-1");
    assert_eq!(cluster.hand_over(2).successor, name(1));
}

#[test]
fn approval_covers_no_other_table_and_no_later_term() {
    let changes: [fn(&mut Cluster); 2] = [
        |cluster| reports(cluster, 2, &[CARTS, "shop.public.sessions"]),
        |cluster| (0..3).for_each(|member| cluster.admin(member).term = Some(2)),
    ];
    for change in changes {
        let (mut cluster, operation) = with_rows(&[0, 1, 2]);
        approves(&mut cluster, 2, operation.clone());
        change(&mut cluster);
        assert!(records_condition(&mut cluster).is_some_and(|next| next != operation));
    }
}

#[test]
fn policy_gives_up_a_table_by_name() {
    let mut cluster = Cluster::restarting_primary();
    reports(&mut cluster, 2, &[CARTS]);
    let text = "apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: { name: orders }\n\
                spec: { rollout: { disposableTables: [\"shop.*\"] } }";
    cluster.world.policy = policies::policy::Policy::parse(text, "test").expect("valid").into();
    assert_eq!(cluster.hand_over(2).cause, "restart");
}

#[test]
fn restart_of_the_primary_waits() {
    let (mut cluster, _) = with_rows(&[0, 1, 2]);
    outdated(&mut cluster.world, &[2]);
    assert_waits(&cluster);
}

#[test]
fn scale_in_of_the_primary_opens_no_operation() {
    let (mut cluster, _) = with_rows(&[0, 1, 2, 3]);
    kept_for(&mut cluster.world, 3);
    assert_waits(&cluster);
}

#[test]
fn secondaries_speak_for_a_primary_that_reports_no_tables() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    reports(&mut cluster, 0, &[CARTS]);
    records_condition(&mut cluster);
    outdated(&mut cluster.world, &[2]);
    assert_waits(&cluster);
    reports(&mut cluster, 2, &[]);
    assert_eq!(rewritten(&cluster.plan()).expect("a write").condition("RowsAtRisk"), None);
}

#[test]
fn terminating_primary_hands_over_and_names_the_loss() {
    let (mut cluster, _) = with_rows(&[0, 1, 2]);
    pilot(&mut cluster.world, 2).database.terminating = true;
    let plan = cluster.plan();
    assert!(matches!(plan.act, Some(Action::Command { .. })), "{plan:?}");
    assert!(plan.reasons.iter().any(|reason| reason.fact.contains(CARTS)), "{plan:?}");
}

#[test]
fn single_member_restarts_without_a_condition() {
    let mut cluster = Cluster::of(&[0], 0);
    reports(&mut cluster, 0, &[CARTS]);
    assert_eq!(cluster.plan().act, None);
}

#[test]
fn budget_is_closed_unless_secondaries_restart_or_rows_are_given_up() {
    let (mut cluster, operation) = with_rows(&[0, 1, 2]);
    assert!(holds_evictions(&cluster.world));
    let mut rolling = cluster.world.clone();
    outdated(&mut rolling, &[1, 2]);
    assert!(!holds_evictions(&rolling));
    approves(&mut cluster, 2, operation);
    assert!(!holds_evictions(&cluster.world));
}
