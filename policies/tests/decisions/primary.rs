//! A database with a primary: its labels, hand-overs and switchovers.

mod planned_work;
mod write_service;

use crate::world::*;
use policies::assess::clients::OutOfService;
use policies::database::{DatabaseTraits, Quorum};
use policies::health::{SilentAgents, UnreadyPrimary};
use policies::job::outcome;
use policies::plan::{Action, Plan, Rule, Verdict};
use policies::world::{GivenImage, ObservedState, SidecarFacts};
use protocol::admin::{AdminReport, Lag, MemberRole};
use protocol::command::CommandKind;
use protocol::database::DatabasePhase;
use protocol::primary::{HandOverStatus, RoleLabel, Switchover};
use protocol::record::OperationKind;
use protocol::request::{PAUSE, SWITCHOVER};
use protocol::time::Timestamp;
use protocol::view::Liveness;
use std::sync::Arc;

static TRAITS: DatabaseTraits = {
    let mut traits = DatabaseTraits::neutral("with-primary");
    traits.has_primary = true;
    traits.takes_admin_calls = false;
    traits.quorum = Quorum::Replicas;
    traits
};

pub(crate) struct Cluster {
    pub(crate) world: ObservedState,
}

impl Cluster {
    /// Healthy members in term 1, all with the right label.
    pub(crate) fn of(members: &[u32], primary: u32) -> Self {
        let mut cluster = Self { world: healthy(members, members.len() as u32) };
        cluster.world.traits = &TRAITS;
        for &member in members {
            cluster.reports(member, if member == primary { MemberRole::Primary } else { MemberRole::Secondary }, 1);
            let label = if member == primary { RoleLabel::Primary } else { RoleLabel::Replica };
            set_role(&mut cluster.world, member, Some(label));
        }
        cluster
    }

    fn reports(&mut self, member: u32, role: MemberRole, term: u64) {
        let report = AdminReport {
            role: Some(role),
            term: Some(term),
            voter: true,
            lag: (role == MemberRole::Secondary).then(|| Lag::new(0, true)),
            ..AdminReport::default()
        };
        self.world.admin.insert(name(member), Arc::new(report));
    }

    pub(crate) fn admin(&mut self, member: u32) -> &mut AdminReport {
        Arc::make_mut(self.world.admin.get_mut(&name(member)).expect("a report"))
    }

    fn falls_behind(&mut self, member: u32) {
        self.admin(member).lag = Some(Lag::new(1_000, false));
        set_role(&mut self.world, member, None);
    }

    pub(crate) fn plan(&self) -> Plan {
        plan(&self.world)
    }

    /// Applies label changes until there are no more, and lists them.
    fn relabel(&mut self) -> Vec<(u32, Option<RoleLabel>)> {
        let mut changes = Vec::new();
        loop {
            let plan = self.plan();
            let Some(change) = apply_label(&mut self.world, &plan) else { return changes };
            changes.push(change);
            assert!(changes.len() < 10, "the labels never settle: {changes:?}");
        }
    }

    /// The hand-over that the plan commands this member to make.
    pub(crate) fn hand_over(&self, from: u32) -> Switchover {
        let plan = self.plan();
        let Some(Action::Command { to, operation, kind, .. }) = &plan.act else { panic!("no command: {plan:?}") };
        let CommandKind::Switchover(switchover) = kind else { panic!("no switchover: {plan:?}") };
        assert_eq!((to, operation), (&name(from), &switchover.operation));
        switchover.clone()
    }

    fn attempts(&mut self, member: u32, switchover: &Switchover, error: Option<&str>) {
        let mut failed = self.admin(member).hand_over.take().map_or(Vec::new(), |status| status.failed);
        failed.extend(error.map(|_| switchover.successor.clone()));
        self.admin(member).hand_over =
            Some(HandOverStatus::new(switchover.operation.clone(), error.map(str::to_owned), failed));
    }

    fn elects(&mut self, new: u32, former: u32) {
        self.admin(former).role = Some(MemberRole::Secondary);
        self.admin(former).lag = Some(Lag::new(0, true));
        self.admin(new).role = Some(MemberRole::Primary);
        for report in self.world.admin.values_mut().map(Arc::make_mut) {
            report.term = report.term.map(|term| term + 1);
        }
        self.relabel();
    }

    /// Asserts that the open restart is closed for this reason, and is not opened again.
    fn postpones_restart(&mut self, why: &str) {
        let plan = self.plan();
        assert!(plan.reasons.iter().any(|reason| reason.fact.ends_with(why)), "{plan:?}");
        *record(&mut self.world) = rewritten(&plan).expect("a write").clone();
        assert_eq!(record(&mut self.world).intent, None);
        assert!(waits_for(&self.plan(), Rule::RollInBudget), "{:?}", self.plan());
    }

    pub(crate) fn requests(&mut self, value: &str) {
        self.world.set.requests.insert(SWITCHOVER.to_owned(), value.to_owned());
    }

    /// Applies the plan's write, and returns what it recorded for the request.
    pub(crate) fn records(&mut self) -> Result<(), String> {
        let written = rewritten(&self.plan()).expect("a write").clone();
        *record(&mut self.world) = written.clone();
        outcome(&written.jobs, SWITCHOVER, &self.world.set.requests[SWITCHOVER]).expect("handled")
    }

    /// Member 2 is the primary, and its restart is open.
    pub(crate) fn restarting_primary() -> Self {
        let mut cluster = Self::of(&[0, 1, 2], 2);
        outdated(&mut cluster.world, &[2]);
        restarting(&mut cluster.world);
        cluster
    }
}

#[test]
fn former_primary_loses_its_label_before_the_new_one_gets_it() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    assert_eq!(cluster.relabel(), []);
    cluster.reports(0, MemberRole::Primary, 2);
    cluster.reports(1, MemberRole::Secondary, 2);
    // Member 2 is cut off and still claims its old term.
    assert_eq!(cluster.relabel(), [(2, None), (0, Some(RoleLabel::Primary))]);
    cluster.reports(2, MemberRole::Secondary, 2);
    assert_eq!(cluster.relabel(), [(2, Some(RoleLabel::Replica))]);
}

#[test]
fn stale_or_disputed_claim_gets_no_label() {
    for (role, term) in [(MemberRole::Secondary, 2), (MemberRole::Primary, 1)] {
        let mut cluster = Cluster::of(&[0, 1, 2], 2);
        set_role(&mut cluster.world, 2, None);
        cluster.reports(1, role, term);
        assert!(cluster.relabel().iter().all(|(_, label)| label.is_none()), "{role:?}");
    }
}

#[test]
fn unreachable_pilot_keeps_its_label_until_another_is_elected() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    cluster.world.pilots.get_mut(&name(2)).expect("a pilot").liveness = Liveness::Silent;
    assert_eq!(cluster.relabel(), []);
    cluster.reports(0, MemberRole::Secondary, 2);
    cluster.reports(1, MemberRole::Primary, 2);
    assert_eq!(cluster.relabel(), [(2, None), (1, Some(RoleLabel::Primary))]);
}

#[test]
fn lagging_secondary_leaves_the_read_service_also_while_paused() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    cluster.world.set.requests.insert(PAUSE.to_owned(), "test".to_owned());
    cluster.admin(0).lag = Some(Lag::new(1_000, false));
    assert_eq!(cluster.relabel(), [(0, None)]);
}

#[test]
fn refused_removal_of_the_old_label_holds_the_new_one_back() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    cluster.world.labels_refused.insert(cluster.world.pods[&name(2)].object.uid.clone(), "forbidden".to_owned());
    cluster.reports(0, MemberRole::Primary, 2);
    cluster.reports(1, MemberRole::Secondary, 2);
    assert_eq!(cluster.relabel(), []);
    let reasons = cluster.plan().reasons;
    assert!(reasons.iter().any(|r| r.verdict == Verdict::Refuse && r.fact.contains("forbidden")), "{reasons:?}");
}

#[test]
fn primary_is_evicted_only_after_another_has_taken_over() {
    let mut cluster = Cluster::restarting_primary();
    let hand_over = cluster.hand_over(2);
    assert_eq!(hand_over.successor, name(0));
    cluster.reports(2, MemberRole::Secondary, 1);
    cluster.attempts(2, &hand_over, None);
    cluster.relabel();
    assert!(waits_for(&cluster.plan(), Rule::RollInBudget));
    cluster.elects(0, 2);
    assert!(matches!(cluster.plan().act, Some(Action::Evict(_))));
}

#[test]
fn successor_has_caught_up_and_needs_no_restart() {
    let mut cluster = Cluster::restarting_primary();
    outdated(&mut cluster.world, &[0]);
    assert_eq!(cluster.hand_over(2).successor, name(1));
    cluster.falls_behind(1);
    assert_eq!(cluster.hand_over(2).successor, name(0));
}

#[test]
fn restart_without_a_successor_lets_other_members_restart_first() {
    let mut cluster = Cluster::restarting_primary();
    cluster.falls_behind(0);
    cluster.falls_behind(1);
    cluster.postpones_restart("to catch up and take over");
    outdated(&mut cluster.world, &[0, 1]);
    assert!(
        matches!(intent_of(&cluster.plan()), Some(OperationKind::Restart { member, .. }) if member.name == name(1))
    );
}

#[test]
fn primary_whose_role_is_unknown_is_not_evicted() {
    let mut cluster = Cluster::restarting_primary();
    *cluster.admin(2) = AdminReport::default();
    cluster.postpones_restart("unknown whether it still is");
}

#[test]
fn primary_that_cannot_hand_over_is_evicted_without() {
    let mut cluster = Cluster::restarting_primary();
    cluster.admin(2).cannot_hand_over = true;
    assert!(matches!(cluster.plan().act, Some(Action::Evict(_))));
}

#[test]
fn cut_off_or_crashed_secondary_leaves_the_read_service() {
    let changes: [fn(&mut Cluster); 3] = [
        |cluster| *cluster.admin(0) = AdminReport::default(),
        |cluster| cluster.admin(0).term = Some(0),
        |cluster| pilot(&mut cluster.world, 0).database.phase = DatabasePhase::Starting,
    ];
    for change in changes {
        let mut cluster = Cluster::of(&[0, 1, 2], 2);
        change(&mut cluster);
        assert_eq!(cluster.relabel(), [(0, None)]);
    }
}

#[test]
fn terminating_primary_hands_over_while_it_must_keep_serving() {
    let mut cluster = Cluster::of(&[0, 1, 2, 3, 4], 2);
    pilot(&mut cluster.world, 0).database.phase = DatabasePhase::Starting;
    pilot(&mut cluster.world, 2).database.terminating = true;
    cluster.relabel();
    assert_eq!(cluster.hand_over(2).successor, name(1));
}

#[test]
fn switchover_ends_if_a_third_member_is_elected() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    cluster.requests("a to=c-1");
    let hand_over = cluster.hand_over(2);
    cluster.attempts(2, &hand_over, None);
    cluster.elects(0, 2);
    assert_eq!(cluster.records(), Err("the database elected c-0 instead".to_owned()));
}

#[test]
fn switchover_waits_while_only_the_new_term_is_known() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    cluster.requests("a to=c-1");
    cluster.admin(0).term = Some(9);
    cluster.relabel();
    cluster.world.told_to_administer.insert((name(2), None));
    assert!(waits_for(&cluster.plan(), Rule::JobRequested));
    cluster.world.told_to_administer.clear();
    assert!(cluster.records().is_err_and(|why| why.contains("no member is known to be the primary")));
}

#[test]
fn failed_hand_over_tries_each_member_once_then_says_why() {
    let mut cluster = Cluster::restarting_primary();
    let first = cluster.hand_over(2);
    cluster.attempts(2, &first, Some("refused"));
    let second = cluster.hand_over(2);
    assert_eq!(second.successor, name(1));
    cluster.attempts(2, &second, Some("refused again"));
    cluster.postpones_restart("refused again");
}

#[test]
fn only_voter_restarts_without_a_hand_over() {
    let mut cluster = Cluster::restarting_primary();
    cluster.admin(0).holds_no_data = true;
    cluster.admin(1).voter = false;
    assert_eq!(cluster.relabel(), [(0, None)]);
    assert!(matches!(cluster.plan().act, Some(Action::Evict(_))));
}

#[test]
fn terminating_primary_drains_even_if_its_hand_over_fails() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    pilot(&mut cluster.world, 2).database.terminating = true;
    for _ in 0..2 {
        let hand_over = cluster.hand_over(2);
        cluster.attempts(2, &hand_over, Some("refused"));
    }
    assert!(matches!(cluster.plan().act, Some(Action::Command { kind: CommandKind::DrainForRestart, .. })));
}

#[test]
fn primary_hands_over_before_its_decommission_is_granted() {
    let mut cluster = Cluster::of(&[0, 1, 2, 3], 3);
    kept_for(&mut cluster.world, 3);
    leaving(&mut cluster.world, 3);
    assert_eq!(cluster.hand_over(3).cause, "removal");
    cluster.elects(0, 3);
    assert!(matches!(intent_of(&cluster.plan()), Some(OperationKind::Decommission { granted: true, .. })));
}

/// Member 3 is a secondary whose decommission has been opened, and whose pilot counts transactions.
fn scaling_in() -> Cluster {
    let mut cluster = Cluster::of(&[0, 1, 2, 3], 0);
    kept_for(&mut cluster.world, 3);
    leaving(&mut cluster.world, 3);
    cluster.world.health.entry(name(3)).or_default().counts_transactions = true;
    cluster
}

/// The plan when member 3 has been out of the Services for so long.
fn plan_after(cluster: &mut Cluster, seconds: u64, running: Option<u32>) -> Plan {
    let mut out = OutOfService::default();
    for millis in [1_000, 1_000 + seconds * 1_000] {
        out.follow(Timestamp::from_millis(millis), &mut cluster.world);
    }
    cluster.world.health.entry(name(3)).or_default().running_transactions = running;
    cluster.plan()
}

fn grants(plan: &Plan) -> bool {
    matches!(intent_of(plan), Some(OperationKind::Decommission { granted: true, .. }))
}

#[test]
fn scale_in_removes_the_label_and_waits_for_transactions_up_to_a_limit() {
    let cluster = &mut scaling_in();
    assert_eq!(cluster.relabel(), [(3, None)]);
    let course = [
        (4, Some(0), "waiting 5 s for new connections to stop arriving"),
        (29, Some(2), "waiting up to 30 s for 2 running transactions or busy connections to finish"),
        (29, None, "waiting up to 30 s for its pilot to count the running transactions"),
    ];
    for (seconds, running, why) in course {
        let plan = plan_after(cluster, seconds, running);
        assert!(plan.act.is_none() && plan.reasons.iter().any(|reason| reason.fact.ends_with(why)), "{plan:?}");
    }
    for (seconds, running) in [(5, Some(0)), (30, Some(2)), (30, None)] {
        assert!(grants(&plan_after(cluster, seconds, running)), "{running:?} after {seconds} s");
    }
}

#[test]
fn terminating_member_waits_for_transactions_within_its_grace_period() {
    let cluster = &mut scaling_in();
    cluster.world.pods.get_mut(&name(3)).expect("a pod").terminating = true;
    pilot(&mut cluster.world, 3).database.terminating = true;
    cluster.relabel();
    assert_eq!(plan_after(cluster, 19, Some(1)).act, None);
    assert!(grants(&plan_after(cluster, 20, Some(1))));
}

#[test]
fn scale_in_does_not_wait_for_a_pilot_that_counts_no_transactions() {
    let cluster = &mut scaling_in();
    cluster.world.health.clear();
    cluster.relabel();
    assert!(grants(&plan_after(cluster, 0, None)));
}

#[test]
fn member_serves_reads_again_while_its_decommission_is_held_up() {
    let mut cluster = scaling_in();
    cluster.relabel();
    pilot(&mut cluster.world, 1).database.phase = DatabasePhase::Starting;
    assert_eq!(cluster.relabel(), [(1, None), (3, Some(RoleLabel::Replica))]);
    let mut cluster = scaling_in();
    cluster.relabel();
    cluster.world.set.requests.insert(PAUSE.to_owned(), "test".to_owned());
    assert_eq!(cluster.relabel(), [(3, Some(RoleLabel::Replica))]);
}

#[test]
fn new_member_gets_reads_only_once_it_has_caught_up() {
    let mut cluster = Cluster::of(&[0, 1, 2, 3], 0);
    cluster.falls_behind(3);
    assert_eq!(cluster.relabel(), []);
    cluster.admin(3).lag = None;
    assert_eq!(cluster.relabel(), []);
    cluster.reports(3, MemberRole::Secondary, 1);
    assert_eq!(cluster.relabel(), [(3, Some(RoleLabel::Replica))]);
}

#[test]
fn decommission_of_a_diverged_member_is_not_recorded_as_orderly() {
    for (diverged, expected) in [(None, vec![identity(3)]), (Some("2 transactions".to_owned()), vec![])] {
        let cluster = &mut scaling_in();
        cluster.admin(3).diverged = diverged;
        cluster.relabel();
        let plan = plan_after(cluster, 5, Some(0));
        assert!(grants(&plan), "{plan:?}");
        assert_eq!(rewritten(&plan).expect("a write").jobs.protection.decommissioned, expected);
    }
}

#[test]
fn switchover_runs_once_however_often_it_is_written() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    cluster.requests("a to=c-1");
    let hand_over = cluster.hand_over(2);
    assert_eq!(hand_over.successor, name(1));
    cluster.attempts(2, &hand_over, None);
    assert!(waits_for(&cluster.plan(), Rule::JobRequested));
    cluster.elects(1, 2);
    assert_eq!(cluster.records(), Ok(()));

    cluster.requests("b from=c-1");
    cluster.elects(0, 1);
    assert_eq!(cluster.records(), Ok(()));
    cluster.requests("a to=c-1");
    assert!(cluster.records().is_err_and(|why| why.contains("handled before")));
    assert!(!matches!(cluster.plan().act, Some(Action::Command { .. })));
}

#[test]
fn switchover_that_cannot_work_is_refused_with_the_reason() {
    type Change = fn(&mut Cluster);
    let cases: [(&str, Change, &str); 7] = [
        ("a c-1", |_| {}, "write `ID from=POD`"),
        ("a to=c-7", |_| {}, "c-7 is not a member"),
        ("a from=c-7", |_| {}, "c-7 is not a member"),
        ("a from=c-0 to=c-1", |_| {}, "the primary is c-2, not c-0"),
        ("a to=c-1", |cluster| cluster.falls_behind(1), "c-1 has not caught up"),
        ("a to=c-1", |cluster| restarting(&mut cluster.world), "operation 8-restart-c-2 is running"),
        ("a to=c-1", |cluster| cluster.world.traits = &policies::database::cassandra::TRAITS, "no primary"),
    ];
    for (value, change, expected) in cases {
        let mut cluster = Cluster::of(&[0, 1, 2], 2);
        change(&mut cluster);
        cluster.requests(value);
        let result = cluster.records();
        assert!(result.as_ref().is_err_and(|why| why.contains(expected)), "{value}: {result:?}");
    }
}

#[test]
fn failed_switchover_ends_with_the_error_of_the_database() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    cluster.requests("a from=c-2");
    let hand_over = cluster.hand_over(2);
    cluster.attempts(2, &hand_over, Some("no lease"));
    assert_eq!(cluster.records(), Err("the switchover from c-2 failed: no lease".to_owned()));
}

/// Makes these pods unready, and the others ready.
fn set_unready(world: &mut ObservedState, unready: &[u32]) {
    for (member, pod) in &mut world.pods {
        pod.ready = Some(unready.iter().all(|ordinal| name(*ordinal) != *member));
    }
}

/// The successor that is called for after the primary's pod has been unready for so many seconds.
fn successor_of_unready(cluster: &Cluster, seconds: u64) -> Option<u32> {
    let mut world = cluster.world.clone();
    set_unready(&mut world, &[0]);
    let mut unready = UnreadyPrimary::default();
    for at in [0, seconds * 1_000].map(Timestamp::from_millis) {
        unready.follow(at, &world, LIMITS);
    }
    unready.role_move()?.to.ordinal()
}

#[test]
fn role_moves_off_an_unready_pod_only_to_a_fit_majority() {
    let mut cluster = Cluster::of(&[0, 1, 2], 0);
    assert_eq!(successor_of_unready(&cluster, 14), None);
    assert_eq!(successor_of_unready(&cluster, 15), Some(1));
    cluster.world.pilots.get_mut(&name(0)).expect("a pilot").liveness = Liveness::Silent;
    assert_eq!(successor_of_unready(&cluster, 2), None);
    assert_eq!(successor_of_unready(&cluster, 3), Some(1));
    cluster.falls_behind(2);
    assert_eq!(successor_of_unready(&cluster, 99), None);
    assert_eq!(successor_of_unready(&Cluster::of(&[0, 1], 0), 99), None);
}

#[test]
fn primary_without_a_pilot_keeps_its_role_only_as_an_endpoint() {
    let mut cluster = Cluster::of(&[0, 1, 2, 3, 4], 1);
    cluster.world.pilots.get_mut(&name(1)).expect("a pilot").liveness = Liveness::Silent;
    assert_eq!(successor_of_unready(&cluster, 99), None);
    set_role(&mut cluster.world, 1, Some(RoleLabel::Replica));
    assert_eq!(successor_of_unready(&cluster, 3), Some(2), "it was elected without its pilot");
    cluster.world.pods.values_mut().for_each(|pod| pod.role = None);
    assert_eq!(successor_of_unready(&cluster, 99), None, "the site is fenced");
}

#[test]
fn agent_that_stays_down_in_a_ready_pod_costs_its_label_and_gets_a_reverted_image() {
    let mut cluster = Cluster::of(&[0, 1, 2], 0);
    let pilot = cluster.world.pilots.get_mut(&name(2)).expect("a pilot");
    pilot.liveness = Liveness::Silent;
    let given = Some(GivenImage { image: "bad".to_owned(), life: pilot.life });
    let sidecar = SidecarFacts { image: "bad".to_owned(), native: true, given, waits: None };
    cluster.world.pods.get_mut(&name(2)).expect("a pod").sidecar = Some(sidecar);
    cluster.world.set.pilot = Some("good".to_owned());
    set_unready(&mut cluster.world, &[]);
    let mut silent = SilentAgents::default();
    for (millis, is_down) in [(0, false), (59_000, false), (60_000, true)] {
        silent.follow(Timestamp::from_millis(millis), &mut cluster.world);
        assert_eq!(cluster.relabel() == [(2, None)], is_down);
        assert_eq!(matches!(cluster.plan().act, Some(Action::GiveImage { .. })), is_down);
    }
}

#[test]
fn new_pilot_image_reaches_the_primary_last_and_after_a_switchover() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    cluster.world.set.pilot = Some("pilot:2".to_owned());
    cluster.world.set.revision = Some("next".to_owned());
    for pod in cluster.world.pods.values_mut() {
        pod.sidecar = Some(SidecarFacts { image: "pilot:1".to_owned(), native: true, given: None, waits: None });
    }
    let mut order = Vec::new();
    while let Some(Action::GiveImage { pod, image, .. }) = cluster.plan().act {
        let member = protocol::id::PilotName::parse(pod.name()).unwrap();
        cluster.world.pods.get_mut(&member).unwrap().sidecar.as_mut().unwrap().image = image.image;
        order.push(member);
    }
    assert_eq!(order, [name(1), name(0)]);

    set_unready(&mut cluster.world, &[0, 1]);
    assert_eq!(cluster.plan().act, None);
    set_unready(&mut cluster.world, &[0]);
    assert_eq!(cluster.hand_over(2).successor, name(1));
    set_unready(&mut cluster.world, &[]);

    let hand_over = cluster.hand_over(2);
    cluster.attempts(2, &hand_over, None);
    assert_eq!(cluster.plan().act, None);
    assert!(waits_for(&cluster.plan(), Rule::PilotsInPlace));
    cluster.elects(0, 2);
    assert!(matches!(cluster.plan().act, Some(Action::GiveImage { pod, .. }) if pod.name() == "c-2"));
}

#[test]
fn renamed_pilot_image_is_not_given_again_after_another_change_of_the_template() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    let mut first = cluster.world.set.template.clone();
    first.pilot = Some("pilot:1".to_owned());
    let made = cluster.world.set.revision.replace("next".to_owned()).expect("a revision");
    cluster.world.revisions.insert(made, first);
    for pod in cluster.world.pods.values_mut() {
        pod.sidecar = Some(SidecarFacts { image: "mirror/pilot:1".to_owned(), native: true, given: None, waits: None });
    }
    cluster.world.set.pilot = Some("pilot:1".to_owned());
    assert_eq!(cluster.plan().act, None);
    cluster.world.set.pilot = Some("pilot:2".to_owned());
    assert!(matches!(cluster.plan().act, Some(Action::GiveImage { .. })));
}

#[test]
fn renamed_pilot_image_that_does_not_run_reaches_no_second_pod() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    cluster.world.set.pilot = Some("pilot:2".to_owned());
    cluster.world.set.revision = Some("next".to_owned());
    for pod in cluster.world.pods.values_mut() {
        pod.sidecar = Some(SidecarFacts { image: "mirror/pilot:1".to_owned(), native: true, given: None, waits: None });
    }
    let Some(Action::GiveImage { pod, image, .. }) = cluster.plan().act else { panic!("no update") };
    let first = cluster.world.pods.values_mut().find(|found| found.object.name == pod.name()).expect("a pod");
    // The others have not noticed yet that its pilot has stopped.
    let waits = Some("ErrImagePull".to_owned());
    first.sidecar = Some(SidecarFacts { image: "mirror/pilot:2".to_owned(), native: true, given: Some(image), waits });
    assert_eq!(cluster.plan().act, None);
    assert!(waits_for(&cluster.plan(), Rule::PilotsInPlace));
}

#[test]
fn switchover_whose_primary_falls_silent_is_not_refused() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    cluster.requests("1 from=c-2");
    cluster.world.pilots.get_mut(&name(2)).expect("a pilot").liveness = Liveness::Silent;
    cluster.relabel();
    let plan = cluster.plan();
    assert!(plan.reasons.iter().any(|reason| reason.fact.contains("result is unknown")), "{plan:?}");
    cluster.elects(0, 2);
    assert_eq!(cluster.records(), Ok(()));
}
