//! A cluster that is datacenter `b` of a larger ring: the topology lock, and what goes on without it.

use crate::world::*;
use policies::plan::{Action, Plan, Rule};
use policies::world::ObservedState;
use protocol::admin::AdminReport;
use protocol::command::CommandKind;
use protocol::database::{RingMember, RingStatus, VolumeState};
use protocol::datacenter::{
    Claim, ClaimId, DatacenterReport, LockObstacle, LockRecord, LockReport, NodeCounts, OtherDatacenter,
};
use protocol::named_call::NamedCall;
use protocol::record::OperationKind;
use std::sync::Arc;

struct Ring {
    world: ObservedState,
    other: OtherDatacenter,
    lock: LockReport,
}

impl Ring {
    fn new(mut world: ObservedState) -> Self {
        world.clock = Some(1_000);
        let other = OtherDatacenter::new("a", true, NodeCounts::new(3, 0));
        Self { world, other, lock: LockReport::default() }
    }

    fn scaling_out() -> Self {
        let mut world = healthy(&[0, 1, 2], 4);
        newcomer(&mut world, 3, VolumeState::Empty);
        Self::new(world)
    }

    fn plan(&self) -> Plan {
        let report = DatacenterReport {
            own: "b".to_owned(),
            others: vec![self.other.clone()],
            lock: Some(self.lock.clone()),
            ..DatacenterReport::default()
        };
        let admin = AdminReport { datacenters: Some(report), ..AdminReport::default() };
        let mut world = self.world.clone();
        world.admin = self.world.pilots.keys().map(|name| (name.clone(), Arc::new(admin.clone()))).collect();
        plan(&world)
    }

    /// Applies writes, up to the first plan that opens an operation or writes nothing.
    fn settle(&mut self) -> Plan {
        for _ in 0..20 {
            let plan = self.plan();
            let Some(Action::WriteRecord(_, next)) = plan.act.clone() else { return plan };
            let opens = next.intent != record(&mut self.world).intent;
            *record(&mut self.world) = *next;
            if opens {
                return plan;
            }
        }
        panic!("the writes do not end: {:?}", self.plan());
    }

    fn call(&mut self) -> Option<NamedCall> {
        let Some(Action::Command { kind: CommandKind::Call(call), .. }) = self.settle().act else { return None };
        Some(call)
    }

    fn recorded(&mut self) -> LockRecord {
        record(&mut self.world).jobs.topology_lock.clone()
    }

    fn condition(&mut self, kind: &str) -> String {
        record(&mut self.world).condition(kind).map(|condition| condition.message.clone()).unwrap_or_default()
    }

    /// Goes on until the claim is in the schema.
    fn claim(&mut self) -> ClaimId {
        let call = self.call();
        let id = self.recorded().claim.expect("recorded before it is made");
        assert_eq!(call, Some(NamedCall::ClaimTopology(id.clone())));
        self.lock.own = vec![id.clone()];
        id
    }

    fn rival(&mut self, datacenter: &str) {
        self.other.name = datacenter.to_owned();
        self.lock.rival = Some(Claim::new(ClaimId::parse("theirs").expect("valid"), datacenter));
    }
}

#[test]
fn join_is_opened_under_a_held_claim_and_the_next_waits_for_the_others_turn() {
    let mut ring = Ring::scaling_out();
    let first = ring.claim();
    assert_eq!(intent_of(&ring.settle()), None);
    ring.lock.held = true;
    assert!(matches!(intent_of(&ring.settle()), Some(OperationKind::Join { .. })));
    ring.world.pilots.remove(&name(3));
    ring.settle();
    assert!(ring.recorded().held, "it is kept while the operation is open");

    newcomer(&mut ring.world, 3, VolumeState::Empty);
    record(&mut ring.world).intent = None;
    assert_eq!(ring.call(), Some(NamedCall::ReleaseTopology(first.clone())));
    ring.lock = LockReport::default();
    assert!(waits_for(&ring.settle(), Rule::OneAtATime));
    ring.world.clock = Some(1_020);
    assert_ne!(ring.claim(), first);
}

#[test]
fn claim_outlasts_the_schema_disagreement_that_it_causes_but_not_a_lasting_one() {
    let mut ring = Ring::scaling_out();
    let id = ring.claim();
    pilot(&mut ring.world, 1).database.schema_agreed = Some(false);
    assert!(waits_for(&ring.settle(), Rule::SchemaAgreed));
    ring.world.clock = Some(1_120);
    assert_eq!(ring.call(), Some(NamedCall::ReleaseTopology(id)));
}

#[test]
fn of_two_claims_the_higher_datacenter_withdraws() {
    for (rival, withdraws) in [("a", true), ("c", false)] {
        let mut ring = Ring::scaling_out();
        let id = ring.claim();
        ring.rival(rival);
        assert_eq!(ring.call() == Some(NamedCall::ReleaseTopology(id)), withdraws, "{rival}");
        assert!(ring.condition("TopologyChangeBlocked").contains("DROP KEYSPACE pilotmesh_lock_theirs"));
    }
}

#[test]
fn no_claim_is_made_while_the_other_datacenter_is_busy_or_away() {
    let obstacles: [fn(&mut Ring); 4] = [
        |ring| ring.rival("c"),
        |ring| ring.other.nodes.leaving = 1,
        |ring| ring.other.nodes = NodeCounts::new(0, 3),
        |ring| ring.other.nodes = NodeCounts::new(2, 2),
    ];
    for obstacle in obstacles {
        let mut ring = Ring::scaling_out();
        obstacle(&mut ring);
        assert!(waits_for(&ring.settle(), Rule::OneAtATime), "{:?}", ring.plan());
        assert_eq!(ring.recorded().claims, 0);
    }
}

#[test]
fn listed_datacenter_without_nodes_needs_no_lock() {
    let mut ring = Ring::scaling_out();
    ring.other.nodes = NodeCounts::default();
    assert!(matches!(intent_of(&ring.settle()), Some(OperationKind::Join { .. })));
}

#[test]
fn restart_goes_before_a_join_that_waits_for_an_unreachable_datacenter() {
    let mut ring = Ring::scaling_out();
    ring.other.nodes = NodeCounts::new(0, 3);
    outdated(&mut ring.world, &[0]);
    assert!(matches!(intent_of(&ring.settle()), Some(OperationKind::Restart { .. })), "{:?}", ring.plan());
}

#[test]
fn replacement_without_the_lock_needs_an_approval_that_says_so() {
    let mut ring = Ring::new(with_a_lost_disk());
    ring.other.nodes = NodeCounts::new(0, 3);
    approve(&mut ring.world, "9-replace-c-2");
    assert_eq!(intent_of(&ring.settle()), None);
    assert!(ring.condition("DataLost").contains("`pilot approve 9-isolated-repair-and-replace-c-2`"));
    approve(&mut ring.world, "9-isolated-repair-and-replace-c-2");
    assert_eq!(intent_of(&ring.settle()), None, "the survivors are repaired first");
    repaired(&mut ring.world, "9-repair-and-replace-c-2");
    assert_eq!(intent_of(&ring.settle()), Some(replacement()));
    assert_eq!(ring.recorded().claims, 0);
}

#[test]
fn isolated_approval_still_takes_the_lock_if_the_other_datacenter_is_back() {
    let mut ring = Ring::new(with_a_lost_disk());
    approve(&mut ring.world, "9-isolated-replace-c-2");
    ring.claim();
    ring.lock.held = true;
    assert_eq!(intent_of(&ring.settle()), Some(replacement()));
}

#[test]
fn only_an_isolated_approval_opens_an_isolated_operation() {
    for approved in ["9-replace-c-2", "9-isolated-replace-c-2"] {
        let mut ring = Ring::new(with_a_lost_disk());
        approve(&mut ring.world, approved);
        ring.claim();
        ring.lock.held = true;
        ring.settle();
        let intent = record(&mut ring.world).intent.clone().expect("opened");
        assert_eq!(intent.operation.as_str(), approved);
    }
}

#[test]
fn replacement_starts_whatever_an_unreachable_datacenter_was_last_seen_doing() {
    let mut ring = Ring::new(with_a_lost_disk());
    ring.other.nodes.leaving = 1;
    ring.rival("a");
    approve(&mut ring.world, "9-isolated-replace-c-2");
    assert_eq!(intent_of(&ring.settle()), None, "it is still reachable");
    ring.other.nodes.up = 0;
    ring.other.nodes.down = 3;
    assert_eq!(intent_of(&ring.settle()), Some(replacement()));
    let plan = ring.settle();
    assert!(!plan.reasons.iter().any(|reason| reason.fact.contains("datacenter a is leaving")), "{plan:?}");
}

#[test]
fn replacement_without_the_lock_waits_for_the_claim_of_a_reachable_datacenter() {
    let mut ring = Ring::new(with_a_lost_disk());
    ring.lock.obstacle = Some(LockObstacle::NoSuperuser);
    ring.rival("a");
    approve(&mut ring.world, "9-isolated-replace-c-2");
    assert_eq!(intent_of(&ring.settle()), None);
    ring.lock.rival = None;
    assert_eq!(intent_of(&ring.settle()), Some(replacement()));
}

#[test]
fn claim_that_is_never_held_lets_the_user_approve_a_replacement_without_it() {
    let mut ring = Ring::new(with_a_lost_disk());
    approve(&mut ring.world, "9-replace-c-2");
    let id = ring.claim();
    ring.world.clock = Some(1_120);
    assert_eq!(ring.call(), Some(NamedCall::ClaimTopology(id)));
    assert!(ring.condition("TopologyChangeBlocked").contains("`pilot approve 9-isolated-replace-c-2`"));
    approve(&mut ring.world, "9-isolated-replace-c-2");
    assert_eq!(intent_of(&ring.settle()), Some(replacement()));
}

#[test]
fn claim_that_was_dropped_by_hand_is_not_held() {
    let mut ring = Ring::scaling_out();
    ring.claim();
    let mut lock = ring.recorded();
    lock.held = true;
    record(&mut ring.world).jobs.topology_lock = lock;
    ring.lock.own.clear();
    assert_eq!(intent_of(&ring.settle()), None);
    assert_eq!(ring.recorded().claim, None);
}

#[test]
fn join_that_has_not_begun_gives_way_if_the_other_datacenter_is_cut_off() {
    let mut ring = Ring::scaling_out();
    ring.claim();
    ring.lock.held = true;
    assert!(matches!(intent_of(&ring.settle()), Some(OperationKind::Join { .. })));
    ring.other.nodes = NodeCounts::new(0, 3);
    ring.settle();
    assert_eq!(record(&mut ring.world).intent, None);
}

#[test]
fn unlisted_datacenter_is_to_be_listed() {
    let mut ring = Ring::scaling_out();
    ring.other.listed = false;
    let mut lines = crate::world::ring(&[0, 1, 2]);
    lines.push(RingMember { identity: identity(9), status: RingStatus::Normal, up: Some(true) });
    pilot(&mut ring.world, 0).ring = Some(lines.into());
    let plan = ring.settle();
    assert!(plan.reasons.iter().any(|reason| reason.fact.contains("add a to `ring.datacenters`")), "{plan:?}");
    assert!(ring.condition("DatacenterUnlisted").contains("add a to `ring.datacenters`"));
}
