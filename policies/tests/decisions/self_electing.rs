//! A made-up database that elects its own leader and has no rules of its own. It sends only the neutral admin report.

use crate::world::*;
use policies::automation::Tracker;
use policies::database::DatabaseTraits;
use policies::plan::record::DATA_LOST;
use policies::plan::{Action, Plan, Rule};
use policies::policy::Policy;
use policies::policy::automation::Outcome;
use policies::policy::{Limits, Roll};
use policies::world::ObservedState;
use protocol::admin::{AdminReport, Drain, Goal, Lag, MemberRole};
use protocol::command::CommandKind;
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::PilotName;
use protocol::record::OperationKind;
use protocol::time::Timestamp;
use std::sync::Arc;

static LEDGER: DatabaseTraits = {
    let mut traits = DatabaseTraits::neutral("ledger");
    traits.rebalances_itself = true;
    traits.needs_schema_agreement = false;
    traits.terms.leader = "chair";
    traits.terms.data = "entries";
    traits.terms.list_members = "ledgerctl members";
    traits
};

const FOREIGN_WORDS: [&str; 7] = ["nodetool", "keyspace", "shard", "_cat", "manager", "allocation", "index"];

struct Cluster {
    world: ObservedState,
    limits: Limits,
}

impl Cluster {
    /// Member 0 is the leader. No member reports a replication factor.
    fn of(mut world: ObservedState) -> Self {
        world.traits = &LEDGER;
        for (member, pilot) in &mut world.pilots {
            let report = &mut Arc::make_mut(&mut pilot.report).database;
            report.replication = None;
            if report.phase != DatabasePhase::Serving {
                continue;
            }
            report.dispensable = Some(true);
            let admin = AdminReport {
                role: Some(if *member == name(0) { MemberRole::Primary } else { MemberRole::Secondary }),
                voter: true,
                available: Some(true),
                ..AdminReport::default()
            };
            world.admin.insert(member.clone(), Arc::new(admin));
        }
        Self { world, limits: LIMITS }
    }

    fn admin(&mut self, ordinal: u32) -> &mut AdminReport {
        Arc::make_mut(self.world.admin.entry(name(ordinal)).or_default())
    }

    /// The next plan, which must not use the words of another database.
    fn plan(&self) -> Plan {
        let plan = plan_under(self.limits, &self.world);
        for reason in &plan.reasons {
            assert!(!FOREIGN_WORDS.iter().any(|word| reason.fact.contains(word)), "{}", reason.fact);
        }
        plan
    }

    fn commanded(&self) -> Option<(PilotName, Goal)> {
        let Some(Action::Command { to, kind: CommandKind::Administer { goal }, .. }) = self.plan().act else {
            return None;
        };
        Some((to, goal))
    }

    fn restarted(&self) -> Option<PilotName> {
        let Some(OperationKind::Restart { member, .. }) = intent_of(&self.plan()) else { return None };
        Some(member.name)
    }

    #[track_caller]
    fn assert_says(&self, text: &str) {
        let reasons = self.plan().reasons;
        assert!(reasons.iter().any(|reason| reason.fact.contains(text)), "{reasons:?}");
    }
}

#[test]
fn healthy_cluster_gets_no_command() {
    assert_eq!(Cluster::of(healthy(&[0, 1, 2], 3)).plan().act, None);
}

#[test]
fn learner_is_admitted_only_under_its_join() {
    let mut cluster = Cluster::of(healthy(&[0, 1, 2], 4));
    add(&mut cluster.world, 3, report(3, ring(&[0, 1, 2])));
    pilot(&mut cluster.world, 3).database.phase = DatabasePhase::Joining;
    cluster.admin(3).due = vec![Goal::Admit];
    assert_eq!(cluster.commanded(), None);
    joining(&mut cluster.world, 3);
    assert_eq!(cluster.commanded(), Some((name(3), Goal::Admit)));
}

#[test]
fn scale_in_drains_first_and_needs_no_replication_factor() {
    let mut cluster = Cluster::of(healthy(&[0, 1, 2], 3));
    kept_for(&mut cluster.world, 2);
    leaving(&mut cluster.world, 2);
    cluster.admin(2).due = vec![Goal::Drain];
    assert_eq!(cluster.commanded(), Some((name(2), Goal::Drain)));

    cluster.admin(2).due.clear();
    cluster.admin(2).drain = Drain::Running { remaining: Some(7) };
    cluster.assert_says("moving its entries to the other members, 7 remaining");
    cluster.admin(2).available = None;
    cluster.assert_says("an elected chair");

    cluster.admin(2).drain = Drain::Done;
    assert!(matches!(intent_of(&cluster.plan()), Some(OperationKind::Decommission { granted: true, .. })));
}

#[test]
fn retired_member_that_reappears_is_removed() {
    let mut cluster = Cluster::of(healthy(&[0, 1, 2], 3));
    add(&mut cluster.world, 3, report(3, ring(&[0, 1, 2])));
    retired(&mut cluster.world, 3, "4-leave-c-3");
    pilot(&mut cluster.world, 3).database.phase = DatabasePhase::Left;
    cluster.admin(3).due = vec![Goal::Remove];
    assert_eq!(cluster.commanded(), Some((name(3), Goal::Remove)));
}

#[test]
fn restart_is_prepared_only_while_that_is_due() {
    let mut cluster = Cluster::of(healthy(&[0, 1, 2], 3));
    outdated(&mut cluster.world, &[2]);
    restarting(&mut cluster.world);
    cluster.world.pods.get_mut(&name(2)).expect("a pod").object.stamp = EPOCH;
    cluster.admin(2).due = vec![Goal::PrepareRestart];
    assert_eq!(cluster.commanded(), Some((name(2), Goal::PrepareRestart)));
    cluster.admin(2).due.clear();
    assert!(matches!(cluster.plan().act, Some(Action::Evict(_))));
}

#[test]
fn leader_restarts_last() {
    let mut cluster = Cluster::of(healthy(&[0, 1, 2], 3));
    outdated(&mut cluster.world, &[1, 2]);
    assert_eq!(cluster.restarted(), Some(name(2)));
    cluster.admin(0).role = Some(MemberRole::Secondary);
    cluster.admin(2).role = Some(MemberRole::Primary);
    assert_eq!(cluster.restarted(), Some(name(1)));
}

/// Member 1 is down, member 2 is outdated, and the policy allows both to be unavailable.
fn with_one_down(members: &[u32]) -> Cluster {
    let mut cluster = Cluster::of(healthy(members, members.len().try_into().expect("few members")));
    cluster.limits.rollout = Roll { max_unavailable: 2, ..LIMITS.rollout };
    outdated(&mut cluster.world, &[2]);
    pilot(&mut cluster.world, 1).database.phase = DatabasePhase::Starting;
    *cluster.admin(1) = AdminReport::default();
    cluster
}

#[test]
fn restart_keeps_a_majority_of_voters() {
    let four = with_one_down(&[0, 1, 2, 3]);
    assert!(waits_for(&four.plan(), Rule::RollInBudget));
    four.assert_says("only 2 of 4 voting members");
    assert_eq!(with_one_down(&[0, 1, 2, 3, 4]).restarted(), Some(name(2)));
}

#[test]
fn member_without_a_vote_does_not_count_towards_the_majority() {
    let mut five = with_one_down(&[0, 1, 2, 3, 4]);
    five.admin(4).voter = false;
    five.assert_says("only 2 of 4 voting members");

    let mut three = with_one_down(&[0, 1, 2]);
    three.admin(2).voter = false;
    assert_eq!(three.restarted(), Some(name(2)));
}

#[test]
fn lost_member_is_replaced_without_approval_only_if_all_data_is_available() {
    let mut cluster = Cluster::of(with_a_lost_disk());
    assert_eq!(intent_of(&cluster.plan()), Some(replacement()));

    cluster.admin(1).available = Some(false);
    let plan = cluster.plan();
    let condition = rewritten(&plan).and_then(|record| record.condition(DATA_LOST)).expect("the condition");
    assert!(condition.approval.is_some());

    cluster.admin(0).available = None;
    cluster.admin(1).available = None;
    assert_eq!(cluster.plan().act, None);
    cluster.assert_says("waiting for a chair to be elected");
}

#[test]
fn unknown_member_is_reported_with_the_databases_own_command() {
    let mut cluster = Cluster::of(healthy(&[0, 1, 2], 3));
    pilot(&mut cluster.world, 0).ring = Some(ring(&[0, 1, 2, 7]).into());
    outdated(&mut cluster.world, &[2]);
    cluster.assert_says("check `ledgerctl members`");
}

#[test]
fn policy_rule_reads_the_lag() {
    let policy = "{apiVersion: pilotmesh.io/v1alpha1, kind: ClusterPolicy, metadata: {name: t}, spec: {scale: {rules: \
                  [{name: behind, when: 'lag.behind.max > 100', for: 0, condition: lagging}]}}}";
    let mut cluster = Cluster::of(healthy(&[0, 1], 2));
    cluster.world.policy = Arc::new(Policy::parse(policy, "test").expect("a valid policy"));
    for (lag, expected) in [(None, Outcome::Unknown), (Some(100), Outcome::False), (Some(101), Outcome::Due)] {
        cluster.admin(1).lag = lag.map(|behind| Lag::new(behind, false));
        let facts = Tracker::default().update(Timestamp::default(), &cluster.world);
        assert_eq!(facts.outcomes["behind"], expected, "{lag:?}");
    }
}

#[test]
fn lost_member_is_removed_before_its_replacement_starts() {
    let mut cluster = Cluster::of(with_a_lost_disk());
    let opened = rewritten(&cluster.plan()).expect("a write").clone();
    *record(&mut cluster.world) = opened;
    cluster.admin(0).due = vec![Goal::Tidy];
    assert_eq!(cluster.commanded(), Some((name(0), Goal::Tidy)));
    for survivor in [0, 1] {
        pilot(&mut cluster.world, survivor).ring = Some(ring(&[0, 1]).into());
    }
    let plan = cluster.plan();
    assert!(matches!(plan.act, Some(Action::Command { kind: CommandKind::Replace { .. }, .. })), "{plan:?}");
}

#[test]
fn lost_majority_is_never_retired_whatever_the_survivor_reports() {
    for available in [true, false] {
        let mut world = healthy(&[0, 1, 2], 3);
        for lost in [1, 2] {
            newcomer(&mut world, lost, VolumeState::Empty);
            marked(&mut world, lost);
            sees(&mut world, 0, lost, |line| line.up = Some(false));
        }
        let mut cluster = Cluster::of(world);
        cluster.admin(0).available = Some(available);
        let plan = cluster.plan();
        let written = rewritten(&plan).expect("a write");
        assert!(written.retired.is_empty(), "{plan:?}");
        let condition = written.condition(DATA_LOST).expect("the condition");
        assert!(condition.approval.is_none() && condition.message.contains("majority"), "{condition:?}");
    }
}

#[test]
fn only_voter_with_data_is_not_scaled_in() {
    let mut cluster = Cluster::of(healthy(&[0, 1, 2], 3));
    kept_for(&mut cluster.world, 2);
    leaving(&mut cluster.world, 2);
    cluster.admin(0).voter = false;
    cluster.admin(1).holds_no_data = true;
    cluster.admin(2).drain = Drain::Done;
    assert_eq!(intent_of(&cluster.plan()), None);
    cluster.assert_says("no member besides c-2 reports that it votes and holds data");
}

#[test]
fn member_with_an_unknown_role_does_not_count_towards_the_majority() {
    let mut cluster = with_one_down(&[0, 1, 2, 3, 4]);
    *cluster.admin(4) = AdminReport::default();
    cluster.assert_says("only 2 of 5 voting members");
}

#[test]
fn restart_waits_for_a_lagging_voter_unless_it_lags_too() {
    let mut cluster = Cluster::of(healthy(&[0, 1, 2], 3));
    outdated(&mut cluster.world, &[2]);
    cluster.admin(1).lag = Some(Lag::new(1_000, false));
    cluster.assert_says("c-1 has not caught up");
    cluster.admin(2).lag = Some(Lag::new(1_000, false));
    assert_eq!(cluster.restarted(), Some(name(2)));
}
