//! Several sets, and objects that have drifted.

use crate::world::{
    LIMITS, asks, healthy, intent_of, name, newcomer, object, pilot, plan, plan_under, record, template, waits_for,
    written,
};
use policies::decide::without_majority;
use policies::plan::record::SIZE_REFUSED;
use policies::plan::{Action, Plan, Rule};
use policies::policy::Limits;
use policies::world::{Drift, ObservedState, Owned, Pool, PoolFacts, PoolSize, SetFacts, share};
use protocol::database::VolumeState;
use protocol::epoch::Epoch;
use protocol::id::PilotName;
use protocol::record::{Condition, OperationKind};
use serde_json::json;
use std::collections::BTreeMap;

/// The set of the second rack.
const SECOND: &str = "c-b";

/// Of two racks each has so many members and so many pods; the document asks for so many.
fn two(members: [u32; 2], pods: [u32; 2], asked: u32) -> ObservedState {
    two_from(0, members, pods, asked)
}

/// The same, where the ordinals of the first set begin with `start`.
fn two_from(start: u32, members: [u32; 2], pods: [u32; 2], asked: u32) -> ObservedState {
    two_with(start, &(start..start + members[0]).chain(10..10 + members[1]).collect::<Vec<_>>(), pods, asked)
}

/// The same with just these members.
fn two_with(start: u32, members: &[u32], pods: [u32; 2], asked: u32) -> ObservedState {
    fn rename<T>(of: &mut BTreeMap<PilotName, T>) {
        *of = std::mem::take(of).into_iter().map(|(name, value)| (moved(&name), value)).collect();
    }
    /// They are made as pods of one set, those of the second from 10 on.
    fn moved(name: &PilotName) -> PilotName {
        let ordinal = name.ordinal().and_then(|ordinal| ordinal.checked_sub(10));
        ordinal.map_or(name.clone(), |n| PilotName::parse(&format!("{SECOND}-{n}")).expect("valid"))
    }
    let mut world = healthy(members, pods[0]);
    (start..start + pods[0])
        .chain(10..10 + pods[1])
        .filter(|n| !members.contains(n))
        .for_each(|n| newcomer(&mut world, n, VolumeState::Empty));
    rename(&mut world.pods);
    rename(&mut world.claims);
    rename(&mut world.pilots);
    rename(&mut record(&mut world).members);
    record(&mut world).roster.iter_mut().for_each(|voter| voter.name = moved(&voter.name));
    world.pods.iter_mut().for_each(|(name, pod)| pod.object.name = name.to_string());
    world.racks.named = vec!["c".to_owned(), SECOND.to_owned()];
    world
        .racks
        .sets
        .insert(SECOND.to_owned(), SetFacts { object: object(SECOND), replicas: pods[1], ..world.set.clone() });
    world.set.start = start;
    asks(&mut world, asked);
    world
}

fn second(world: &mut ObservedState) -> &mut SetFacts {
    world.racks.sets.get_mut(SECOND).expect("there")
}

/// The sizes that are given one after the other, as `set now/wanted`, and the plan after them.
fn sized(world: &mut ObservedState) -> (Vec<String>, Plan) {
    let mut given = Vec::new();
    loop {
        let plan = plan(world);
        let Some(Action::Scale(target, size)) = &plan.act else {
            return (given, plan);
        };
        given.push(format!("{} {}/{}", target.name(), size.now, size.wanted));
        assert!(given.len() < 4, "sizes are given without end: {given:?}");
        let set = if target.name() == SECOND { second(world) } else { &mut world.set };
        (set.replicas, set.noted) = (size.now, size.note());
    }
}

fn begun(plan: &Plan) -> Option<String> {
    intent_of(plan).map(|kind| format!("{} {}", kind.word(), kind.subject().name))
}

fn untold(mut plan: Plan) -> Plan {
    plan.act.take_if(|act| act.only_tells());
    plan
}

#[test]
fn shares_add_up_fall_by_at_most_one_and_never_fall_as_the_cluster_grows() {
    for (members, racks) in (0..40).flat_map(|members| (1..=16).map(move |racks| (members, racks))) {
        let shares: Vec<u32> = (0..racks).map(|place| share(members, racks, place)).collect();
        assert_eq!(shares.iter().sum::<u32>(), members);
        assert!(shares.is_sorted_by(|a, b| a >= b) && shares[0] - shares[racks - 1] <= 1, "{shares:?}");
        assert!((0..racks).all(|place| share(members + 1, racks, place) >= shares[place]));
    }
}

#[test]
fn each_set_is_stamped_and_gets_its_share_whatever_somebody_has_set_there() {
    let mut world = two([2, 2], [2, 2], 7);
    assert_eq!(sized(&mut world).0, ["c 4/4", "c-b 3/3"]);
    second(&mut world).replicas = 1;
    assert_eq!(sized(&mut world).0, ["c-b 3/3"]);
    second(&mut world).object.stamp = Epoch(1);
    assert!(matches!(plan(&world).act, Some(Action::StampSet(target)) if target.name() == SECOND));
}

#[test]
fn sizes_come_to_rest_while_no_member_tells_its_replication() {
    let mut world = two([1, 0], [1, 3], 4);
    pilot(&mut world, 0).database.replication = None;
    assert_eq!(sized(&mut world).0, ["c 2/2", "c-b 2/2"]);
}

#[test]
fn racks_keep_their_members_without_a_document_or_where_its_racks_are_refused() {
    let mut world = two([3, 1], [4, 2], 6);
    world.racks.named.clear();
    assert_eq!(sized(&mut ObservedState { document: None, ..world.clone() }).0, ["c 3/3", "c-b 1/1"]);
    let mut world = healthy(&[0, 1, 2], 3);
    asks(&mut world, 9);
    world.racks.refused = Some("no".to_owned());
    let Some(Action::Tell(_, _, status)) = plan(&world).act else {
        panic!("the first set gets the members of all racks")
    };
    assert!(status.conditions.iter().any(|told| told.kind == "RacksRefused" && told.message == "no"));
}

#[test]
fn a_rack_without_a_member_is_refused() {
    let refusal = |asked| match plan(&two([1, 1], [1, 1], asked)).act {
        Some(Action::WriteRecord(_, record)) => record.condition(SIZE_REFUSED).map(|told| told.reason.clone()),
        _ => None,
    };
    assert_eq!((refusal(1).as_deref(), refusal(2)), (Some("RacksBalanced"), None));
}

#[test]
fn the_smaller_rack_grows_first_and_the_larger_waits_for_it() {
    let mut world = two([2, 1], [3, 2], 5);
    assert_eq!(begun(&plan(&world)).as_deref(), Some("join c-b-1"));
    world.pilots.retain(|name, _| name.as_str() != "c-b-1");
    assert!(waits_for(&untold(plan(&world)), Rule::RacksBalanced));
    let mut even = two([2, 2], [3, 3], 6);
    even.pilots.remove(&name(2));
    assert_eq!(begun(&plan(&even)).as_deref(), Some("join c-b-2"));
}

#[test]
fn the_larger_rack_shrinks_first_and_pods_stay_until_their_members_have_left() {
    let mut world = two([3, 2], [3, 2], 3);
    second(&mut world).replicas = 1;
    let (given, plan) = sized(&mut world);
    assert_eq!((given.join(", "), begun(&plan).as_deref()), ("c 3/2, c-b 2/1".to_owned(), Some("leave c-2")));
}

#[test]
fn who_joins_or_leaves_is_told_how_many_are_wanted_in_all_racks() {
    for (mut world, told) in [
        (two([2, 1], [3, 2], 5), "c-b-1 begins to join: the cluster should have 5 members"),
        (two([3, 2], [3, 2], 4), "scaling in to 4 members: c-2 will be decommissioned"),
    ] {
        let plan = sized(&mut world).1;
        assert!(plan.reasons.iter().any(|reason| reason.fact == told), "{plan:?}");
        assert!(plan.act.is_some_and(|act| !act.only_tells()));
    }
}

#[test]
fn nobody_waits_for_an_ordinal_that_is_below_the_start_of_the_first_set() {
    assert_eq!(begun(&sized(&mut two_from(5, [3, 2], [3, 2], 4)).1).as_deref(), Some("leave c-7"));
}

#[test]
fn nobody_is_told_to_lower_the_replication_while_a_member_joins_in_the_place_of_one_that_leaves() {
    let plan = sized(&mut two([3, 0], [3, 1], 3)).1;
    let of_leaver = plan.reasons.iter().filter(|reason| reason.subject == "c-2");
    assert_eq!(of_leaver.map(|reason| reason.rule).collect::<Vec<_>>(), [Rule::RacksBalanced]);
}

#[test]
fn a_member_leaves_for_another_rack_only_after_as_many_have_joined_as_there_is_room_for() {
    let mut world = two([4, 0], [4, 2], 4);
    assert_eq!(begun(&sized(&mut world).1).as_deref(), Some("join c-b-0"));
    let at_most = |max, world: &ObservedState| plan_under(Limits { max, ..LIMITS }, world);
    let mut full = two([4, 1], [4, 2], 4);
    sized(&mut full);
    assert_eq!(begun(&at_most(5, &full)).as_deref(), Some("leave c-3"));
    let refused = at_most(4, &world);
    assert!(begun(&refused).is_none() && refused.reasons[0].fact.contains("raise `scale.bounds.max`"), "{refused:?}");
    assert_eq!(begun(&at_most(4, &two([2, 1], [2, 2], 4))).as_deref(), Some("join c-b-1"), "nobody moves");
    world.pilots.retain(|name, _| name.set() != SECOND);
    let Some(Action::Tell(_, _, status)) = plan(&world).act else { panic!("something is begun") };
    assert!(
        status.conditions.iter().any(|told| told.message == "StatefulSet c has 4 members and should have 2"),
        "{status:?}"
    );
}

/// The second rack lacks a member, whose pod has given way to a roll that is due there.
fn after_giving_way(members: &[u32], pods: [u32; 2], asked: u32) -> ObservedState {
    let mut world = two_with(0, members, pods, asked);
    (second(&mut world).revision, second(&mut world).template) = (Some("newer".to_owned()), template("newer"));
    let (kind, reason) = (SIZE_REFUSED.to_owned(), Rule::OneVersion.word().to_owned());
    record(&mut world).say(Condition { kind, status: true, reason, message: String::new(), approval: None });
    world
}

#[test]
fn a_member_leaves_first_where_the_join_waits_for_a_roll_and_that_for_a_pod_below_the_member() {
    let next = |mut world: ObservedState| begun(&sized(&mut world).1);
    let mut world = after_giving_way(&[0, 1, 3, 10], [4, 1], 4);
    assert_eq!(next(world.clone()).as_deref(), Some("leave c-3"));
    let mut never_gave_way = world.clone();
    record(&mut never_gave_way).say_no_more(SIZE_REFUSED);
    for (other, why) in [
        (never_gave_way, "the next may join"),
        (after_giving_way(&[0, 1, 2, 3, 10], [4, 1], 4), "no pod is kept"),
        (after_giving_way(&[0, 1, 2, 10], [4, 1], 4), "the idle pod is above all members, and goes by itself"),
    ] {
        assert_eq!(next(other).as_deref(), Some("restart c-b-0"), "{why}");
    }
    sized(&mut world);
    let too_few = plan_under(Limits { min: 4, ..LIMITS }, &world);
    assert!(too_few.reasons.iter().any(|why| why.subject == "c-3" && why.rule == Rule::RacksBalanced), "{too_few:?}");
    written(&mut world);
    let granted = intent_of(&sized(&mut world).1);
    assert!(matches!(granted, Some(OperationKind::Decommission { granted: true, .. })), "{granted:?}");
}

#[test]
fn pods_are_rolled_to_the_template_of_their_own_set_once_that_is_known() {
    let mut world = two([3, 2], [3, 2], 5);
    (second(&mut world).revision, second(&mut world).template) = (None, template("newer"));
    assert_eq!(begun(&plan(&world)), None);
    second(&mut world).revision = Some("newer".to_owned());
    assert_eq!(begun(&plan(&world)).as_deref(), Some("restart c-b-1"));
}

fn without_second(mut world: ObservedState) -> ObservedState {
    world.racks.sets.clear();
    world.racks.drift.insert(SECOND.to_owned(), Drift::Missing(json!({ "spec": {} })));
    world
}

#[test]
fn a_missing_set_is_made_without_a_majority_for_its_members_its_pods_or_its_founders() {
    let made = |world: ObservedState, replicas: u32| {
        let act = Action::Make(Owned::Rack(SECOND.to_owned()), json!({ "spec": { "replicas": replicas } }));
        assert_eq!(without_majority(&without_second(world)).expect("coordinates").act, Some(act));
    };
    made(ObservedState { pods: BTreeMap::new(), ..two([3, 2], [3, 2], 9) }, 2);
    made(two([3, 2], [3, 3], 9), 3);
    made(two([3, 0], [3, 0], 9), 0);
    made(ObservedState { record: None, ..two([3, 0], [3, 0], 9) }, 4);
    made(ObservedState { record: None, document: None, ..two([3, 0], [3, 0], 9) }, 1);
}

#[test]
fn nothing_is_decided_while_the_set_of_a_member_cannot_be_made() {
    let mut world = without_second(two([3, 2], [3, 2], 3));
    assert!(matches!(plan(&world).act, Some(Action::Make(..))));
    world.corrections_paused.insert(Owned::Rack(SECOND.to_owned()), "a quota".to_owned());
    let plan = untold(plan(&world));
    assert!(
        waits_for(&plan, Rule::UnknownHolds) && plan.reasons.iter().any(|why| why.fact.contains("a quota")),
        "{plan:?}"
    );
}

#[test]
fn resource_names_a_set_whose_change_is_rejected() {
    let mut world = two([2, 2], [2, 2], 4);
    let change = Drift::Changed { object: object(SECOND), fields: vec!["spec.template".to_owned()], patch: json!({}) };
    world.racks.drift.insert(SECOND.to_owned(), change);
    world.corrections_paused.insert(Owned::Rack(SECOND.to_owned()), "invalid".to_owned());
    let Some(Action::Tell(_, _, status)) = plan(&world).act else { panic!("the status changes") };
    let reason = status.conditions.iter().find(|told| told.kind == "Progressing").map(|told| told.reason.as_str());
    assert_eq!(reason, Some(Rule::OneSetPerRack.word()));
}

#[test]
fn drift_is_corrected_by_name_and_one_object_that_is_refused_holds_no_other_up() {
    let mut world = healthy(&[0, 1, 2], 3);
    let (service, budget) = (Owned::Service("c".to_owned()), Owned::Budget("c".to_owned()));
    let changed = |fields: &str| Drift::Changed {
        object: object("c"),
        fields: fields.chars().map(String::from).collect(),
        patch: json!({}),
    };
    world.drift = [(service.clone(), changed("abcdef")), (budget.clone(), changed("abcde"))].into();
    for (owned, told) in [
        (service, "service/c updating a, b, c, d, e and more to match"),
        (budget, "poddisruptionbudget/c updating a, b, c, d, e to match"),
    ] {
        let plan = plan(&world);
        assert!(matches!(&plan.act, Some(Action::Correct(which, ..)) if *which == owned), "{plan:?}");
        assert!(format!("{} {}", plan.reasons[0].subject, plan.reasons[0].fact).starts_with(told), "{plan:?}");
        world.corrections_paused.insert(owned, "refused".to_owned());
    }
    assert_eq!(plan(&world).act, None);
}

fn fix_size(pools: &mut PoolFacts, set: &str, size: u32) {
    pools.pools.insert(set.to_owned(), Pool { size: PoolSize::Fixed(size), ..Pool::default() });
}

#[test]
fn other_pools_share_what_fixed_pools_leave() {
    let mut pools = PoolFacts { named: ["a", "b", "c"].map(String::from).to_vec(), ..PoolFacts::default() };
    fix_size(&mut pools, "b", 3);
    fix_size(&mut pools, "unlisted", 9);
    assert_eq!(["a", "b", "c", "unlisted"].map(|set| pools.desired_size(set, 8)), [3, 3, 2, 0]);
    assert_eq!(pools.fixed_total(), None);
}

#[test]
fn pool_with_fixed_size_grows_alone() {
    let mut world = two([3, 1], [3, 1], 4);
    fix_size(&mut world.racks, "c", 5);
    fix_size(&mut world.racks, SECOND, 1);
    assert_eq!(world.requested_size(), Some(6));
    assert_eq!(sized(&mut world).0, ["c 5/5"]);
    assert_eq!(world.pool_of(&name(4)).map(|pool| pool.size), Some(PoolSize::Fixed(5)));
}

#[test]
fn pool_with_fixed_size_shrinks_even_if_it_is_the_smaller() {
    let mut world = two([3, 2], [3, 2], 5);
    fix_size(&mut world.racks, "c", 3);
    fix_size(&mut world.racks, SECOND, 1);
    let (sizes, plan) = sized(&mut world);
    assert_eq!(sizes, ["c-b 2/1"]);
    assert_eq!(begun(&plan).as_deref(), Some("leave c-b-1"));
}

#[test]
fn size_that_leaves_a_sharing_pool_empty_is_refused() {
    let mut world = two([3, 1], [3, 1], 4);
    fix_size(&mut world.racks, "c", 4);
    written(&mut world);
    let refusal = record(&mut world).condition(SIZE_REFUSED).expect("refused").message.clone();
    assert!(refusal.contains("their own size have 4 members"), "{refusal}");
    assert!(sized(&mut world).0.is_empty());
}

#[test]
fn fixed_sizes_above_the_policy_bound_are_refused() {
    let mut world = two([3, 1], [3, 1], 4);
    fix_size(&mut world.racks, "c", 3);
    fix_size(&mut world.racks, SECOND, LIMITS.max);
    written(&mut world);
    let refusal = record(&mut world).condition(SIZE_REFUSED).expect("refused").message.clone();
    assert!(refusal.starts_with("the pools have 103 members in total, but `scale.bounds.max`"), "{refusal}");
    assert!(sized(&mut world).0.is_empty());
}

#[test]
fn adopted_pool_keeps_its_request_while_the_pools_are_refused() {
    let mut world = two([3, 3], [3, 2], 6);
    world.document = None;
    world.set.requests.insert(protocol::request::POOLS.to_owned(), SECOND.to_owned());
    world.racks.named.clear();
    world.racks.refused = Some("the versions differ".to_owned());
    while matches!(plan(&world).act, Some(Action::WriteRecord { .. })) {
        written(&mut world);
    }
    let (sizes, plan) = sized(&mut world);
    assert_eq!(sizes, ["c-b 3/2"]);
    assert_eq!(begun(&plan), None);
}

#[test]
fn last_nodes_of_one_of_two_aware_zones_stay() {
    let mut world = two([3, 3], [3, 3], 6);
    world.traits = &policies::database::search::TRAITS;
    world.document.as_mut().unwrap().pools = json!({ "zoneAwareness": true });
    for (set, size) in [("c", 3), (SECOND, 0)] {
        let pool = Pool { zone: Some(set.to_owned()), size: PoolSize::Fixed(size), ..Pool::default() };
        world.racks.pools.insert(set.to_owned(), pool);
    }
    written(&mut world);
    let refusal = record(&mut world).condition(SIZE_REFUSED).expect("refused").message.clone();
    assert!(refusal.contains("zone awareness allows 2 of an index's 3 copies"), "{refusal}");
}
