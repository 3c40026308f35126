//! Requests that Kubernetes leaves pending, or fails for good: expansions, resizes and pods without a node.

use crate::spares::{FOR_GOOD, REPLACE, condition, is_replaced, members, policy, rested, spares, takes_writes};
use crate::support::{at_rest, pass, until};
use engine::kubernetes::limits::{EXPANSION, LARGEST_SIZE, NEVER, NO_ROOM, OFFLINE, POSSIBLE, STATIC_CPU};
use engine::world::World;
use engine::world::schedule::{Action, Whom};
use protocol::id::{PilotName, Uid};

/// In milliseconds, as are all times here.
const MINUTE: u64 = 60_000;
const WITHIN: u64 = 20 * MINUTE;
const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
const FAILED: &str = "VolumeExpansionFailed";

fn three(spec: &str) -> World {
    rested("postgresql", 1, 3, spec)
}

fn growing_to(max: &str) -> String {
    format!("scale: {{ cooldown: 60s, volumes: {{ max: {max} }} }}")
}

/// The volumes have 1Gi and are nearly full, and that of db-1 has this limit.
fn filling(annotation: &str, value: &str) -> World {
    let mut world = three(&growing_to("8Gi"));
    world.limit_volume(1, annotation, value);
    world.set_load(50);
    world.set_data_size(950 * MIB);
    until(&mut world, WITHIN, "the first growth", |world| world.volume_capacity(0) == Some(2 * GIB));
    world
}

fn pods(world: &World) -> Vec<Uid> {
    world.kubernetes().pods().into_iter().map(|pod| pod.uid).collect()
}

fn all_have_cpu(world: &World, cpu: &str) -> bool {
    (0..3).all(|ordinal| world.cpu_in_effect(ordinal).as_deref() == Some(cpu))
}

/// Three members with one core each, under such kubelets.
fn with_one_core(kubelet: &str) -> World {
    let mut world = three("");
    world.request_cpu("1", kubelet);
    until(&mut world, WITHIN, "the first rollout", |world| all_have_cpu(world, "1"));
    at_rest(&mut world, WITHIN);
    world
}

#[test]
fn other_volumes_grow_beside_an_infeasible_expansion() {
    let mut world = filling(LARGEST_SIZE, "1Gi");
    until(&mut world, MINUTE, "the condition", |world| condition(world, FAILED).contains("OutOfRange"));
    pass(&mut world, 5 * MINUTE);
    assert_eq!(world.volume_capacity(0), Some(2 * GIB), "the full volume of db-1 must not drive the others");
    world.set_data_size(1_900 * MIB);
    until(&mut world, WITHIN, "the next growth", |world| world.volume_capacity(0) > Some(2 * GIB));
    assert_eq!(world.volume_capacity(1), Some(GIB));
}

#[test]
fn lower_limit_of_the_rule_ends_an_infeasible_expansion() {
    let mut world = filling(LARGEST_SIZE, "3Gi");
    for data in [1_900, 2_900] {
        world.set_data_size(data * MIB);
        pass(&mut world, 5 * MINUTE);
    }
    world.set_data_size(1_900 * MIB);
    assert!(condition(&world, FAILED).contains("lower `scale.volumes.max`"), "{}", condition(&world, FAILED));
    world.limit_volume(1, LARGEST_SIZE, "4Gi");
    world.set_policy(policy(&growing_to("4Gi")));
    until(&mut world, WITHIN, "the lower size", |world| world.volume_capacity(1) == Some(4 * GIB));
    until(&mut world, MINUTE, "the condition to end", |world| condition(world, FAILED).is_empty());
}

#[test]
fn offline_expansion_asks_for_a_restart_that_completes_it() {
    let mut world = filling(EXPANSION, OFFLINE);
    until(&mut world, 7 * MINUTE, "the condition", |world| condition(world, FAILED).contains("pilot restart db-1"));
    world.act(&Action::DeletePod(1));
    until(&mut world, WITHIN, "the expansion", |world| world.volume_capacity(1) == Some(2 * GIB));
    until(&mut world, 5 * MINUTE, "the condition to end", |world| condition(world, FAILED).is_empty());
}

#[test]
fn deadline_of_an_expansion_outlasts_the_coordinator() {
    let mut world = filling(EXPANSION, NEVER);
    pass(&mut world, 25 * MINUTE);
    assert_eq!(condition(&world, FAILED), "");
    world.act(&Action::KillAgent(Whom::Coordinator));
    until(&mut world, 8 * MINUTE, "the condition", |world| condition(world, FAILED).contains("within 30m"));
}

#[test]
fn resize_restarts_only_the_pods_that_cannot_get_it_in_place() {
    for (kubelet, kept) in [(POSSIBLE, 3), (STATIC_CPU, 0)] {
        let mut world = with_one_core(kubelet);
        let before = pods(&world);
        world.request_cpu("2", kubelet);
        until(&mut world, WITHIN, "the new CPU", |world| all_have_cpu(world, "2"));
        at_rest(&mut world, WITHIN);
        assert_eq!(pods(&world).iter().filter(|pod| before.contains(pod)).count(), kept, "{kubelet}");
    }
}

#[test]
fn resize_on_a_node_without_room_restarts_nothing() {
    let mut world = with_one_core(NO_ROOM);
    let before = pods(&world);
    world.request_cpu("64", NO_ROOM);
    until(&mut world, MINUTE, "the condition", |world| condition(world, "ResizeBlocked").contains("capacity"));
    pass(&mut world, 5 * MINUTE);
    assert_eq!(pods(&world), before);
}

#[test]
fn pod_without_a_node_holds_restarts_until_it_gets_one() {
    let mut world = three(REPLACE);
    world.dedicate_nodes();
    world.add_node("node-d");
    world.act(&Action::LoseNode(2, FOR_GOOD));
    until(&mut world, WITHIN, "the spare", |world| is_replaced(world, 2));
    world.give_up_node(2);
    until(&mut world, 3 * MINUTE, "the advice", |world| condition(world, "MemberRetired").contains("add one"));

    let serving = |world: &World| {
        let pods = world.kubernetes().pods().into_iter().filter(|pod| pod.bound);
        pods.map(|pod| pod.uid).collect::<Vec<_>>()
    };
    let before = serving(&world);
    world.act(&Action::Template(1));
    pass(&mut world, 5 * MINUTE);
    assert_eq!(serving(&world), before);
    assert!(world.kubernetes().max_unavailable().is_none_or(|most| most == 1), "an eviction would free a node too");
    takes_writes(&mut world);

    world.add_node("node-e");
    at_rest(&mut world, 2 * WITHIN);
    assert_eq!((members(&world), spares(&world)), (vec![0, 1, 2], 0));
}

#[test]
fn member_whose_pvc_is_deleted_comes_back_without_its_data() {
    let mut world = three("");
    let claim = |world: &World| world.kubernetes().claim(&PilotName::parse("db-1").expect("a name"));
    let (old_claim, old_identity) = (claim(&world), world.identities()["db-1"].clone());
    world.act(&Action::LoseClaim(1));
    // The others have all the data, so the replacement needs no approval.
    let has_new_data = |world: &World| world.identities().get("db-1").is_some_and(|found| *found != old_identity);
    until(&mut world, WITHIN, "a new member on the volume", has_new_data);
    at_rest(&mut world, WITHIN);
    assert_ne!(claim(&world), old_claim);
    assert_eq!(members(&world), [0, 1, 2]);
}
