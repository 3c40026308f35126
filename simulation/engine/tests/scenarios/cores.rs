//! What a majority has to do while the rest is broken for good, and nodes that are lost.

use crate::support::{at_rest, epoch, founded, pass, size, until, world};
use engine::world::World;
use engine::world::outcome::report;
use engine::world::run::{Options, run};
use engine::world::schedule::{Action, Whom};
use std::collections::BTreeMap;
use summary::sample;

const FOR_GOOD: u64 = 3_600_000;

#[test]
fn f13_a_coordinator_that_all_hear_and_that_hears_nobody_is_replaced_and_does_not_come_back() {
    for seed in sample(1, 0..3) {
        let mut world = founded(160 + seed, 5);
        let before = epoch(&world);
        let deaf = world.coordinator_ordinal().expect("one coordinates");
        world.act(&Action::Deaf(deaf, FOR_GOOD));
        let led_by_another = |w: &engine::world::World| w.coordinator_ordinal().is_some_and(|o| o != deaf);
        until(&mut world, 10_000, "another coordinates", |w| epoch(w) > before && led_by_another(w));
        let after = epoch(&world);
        pass(&mut world, 600_000);
        assert_eq!(epoch(&world), after, "nothing disturbs the one that leads");
    }
}

#[test]
fn f40_pods_deleted_together_are_back_long_before_their_grace_is_over() {
    let mut world = world(Options { grace: 3_600, ..Options::calm(163, 3) });
    at_rest(&mut world, 400_000);
    let members = world.identities();
    for ordinal in 0..3 {
        world.act(&Action::DeletePod(ordinal));
    }
    pass(&mut world, 1_000);
    at_rest(&mut world, 120_000);
    assert_eq!(world.identities(), members);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f45_a_member_on_a_lost_node_stays_a_member_its_pod_stays_and_the_others_serve() {
    for seed in sample(1, 0..3) {
        let mut world = founded(170 + seed, 5);
        let (members, starts) = (world.kubernetes().record().map(|r| r.members.clone()), world.database_starts());
        world.act(&Action::LoseNode(2, 900_000));
        let lost = |w: &engine::world::World| w.kubernetes().pods().into_iter().find(|p| p.name.as_str() == "db-2");
        let uid = lost(&world).expect("its object stays").uid;
        // Longer than the node controller waits before it deletes the pod, which nobody can end.
        pass(&mut world, 400_000);
        let pod = lost(&world).expect("its object stays");
        assert_eq!((pod.uid, pod.ending.is_some()), (uid, true));
        world.act(&Action::Scale(6));
        pass(&mut world, 120_000);
        assert_eq!(world.kubernetes().record().map(|r| r.members.clone()), members, "nobody joins while one is away");
        at_rest(&mut world, 900_000);
        assert_eq!(size(&world), 6);
        let one_more: BTreeMap<String, u64> =
            starts.into_iter().map(|(name, count)| (name.clone(), count + u64::from(name == "db-2"))).collect();
        let now: BTreeMap<String, u64> = world.database_starts().into_iter().filter(|(n, _)| n != "db-5").collect();
        assert_eq!(now, one_more, "no other database was started again");
    }
}

#[test]
fn f37_a_pod_frozen_for_five_minutes_and_unwanted_when_it_goes_on_leaves_as_who_it_was() {
    let mut world = founded(180, 4);
    let before = world.kubernetes().record().map(|r| r.members.clone()).unwrap_or_default();
    world.act(&Action::Pause(Whom::Ordinal(3), 300_000));
    world.act(&Action::HangDatabase(3, 300_000));
    pass(&mut world, 60_000);
    world.act(&Action::Scale(3));
    pass(&mut world, 200_000);
    // Its grace is over meanwhile: it is killed as it stands, and comes back to hand its part over.
    at_rest(&mut world, 900_000);
    let record = world.kubernetes().record().expect("there");
    let gone = before.iter().find(|(name, _)| name.as_str() == "db-3").map(|(_, m)| &m.identity).expect("a member");
    assert_eq!(record.members.len(), 3);
    assert!(record.retired.contains_key(gone), "it has left, and its identity is never used again");
}

/// The pod that is made after one was deleted by force, and what is left of that one.
fn stray(world: &World) -> Option<String> {
    world.pilots_in_pods().into_keys().find(|pod| pod.len() > "db-99".len())
}

#[test]
fn f37_a_member_frozen_with_its_node_and_replaced_meanwhile_ends_when_it_goes_on() {
    for seed in sample(1, 0..3) {
        let mut world = founded(1_800 + seed, 3);
        let before = world.identities();
        // Its node is given up: the pod is deleted by force, its claim as well, and a person gives his word, too early.
        world.act(&Action::DeleteByForce(1, 300_000, 120_000));
        world.act(&Action::LoseClaim(1));
        until(&mut world, 120_000, "that is told", |w| w.waits_for_a_person().is_some());
        world.act(&Action::Approve);
        until(&mut world, 170_000, "it is replaced", |w| {
            let record = w.kubernetes().record().expect("there");
            record.retired.len() == 1 && record.members.len() == 3 && record.intent.is_none()
        });
        let old = stray(&world).expect("it is there");
        until(&mut world, 300_000, "it goes on and ends its database", |w| !w.database_runs(&old));
        at_rest(&mut world, 600_000);
        let after = world.identities();
        assert_ne!(after.get("db-1"), before.get("db-1"));
        assert_eq!((after.get("db-0"), after.get("db-2")), (before.get("db-0"), before.get("db-2")));
        assert_eq!(size(&world), 3);
    }
}

#[test]
fn f20_a_pod_that_a_kubelet_starts_once_more_from_an_old_list_keeps_the_next_one_from_its_volume_and_ends() {
    for seed in sample(1, 0..3) {
        let mut world = founded(1_810 + seed, 3);
        let (members, starts) = (world.identities(), world.database_starts());
        world.act(&Action::DeleteByForce(2, 0, 60_000));
        pass(&mut world, 50_000);
        // S-EXACT is judged at each start.
        assert!(stray(&world).is_some() && !world.database_runs("db-2"));
        at_rest(&mut world, 600_000);
        assert_eq!(world.identities(), members);
        assert!(
            starts.iter().filter(|(pod, _)| *pod != "db-2").all(|(pod, n)| world.database_starts().get(pod) == Some(n))
        );
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f43_a_coordinator_on_a_machine_that_hardly_runs_is_replaced_by_nobody_but_a_coordinator() {
    let mut world = founded(190, 5);
    let slow = world.coordinator_ordinal().expect("one coordinates");
    let (members, starts) = (world.identities(), world.database_starts());
    for _ in 0..60 {
        world.act(&Action::Pause(Whom::Ordinal(slow), 4_500));
        world.act(&Action::HangDatabase(slow, 4_000));
        pass(&mut world, 5_000);
    }
    assert_ne!(world.coordinator_ordinal(), Some(slow), "whoever sleeps distrusts itself");
    at_rest(&mut world, 200_000);
    assert_eq!((world.identities(), world.database_starts()), (members, starts));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f58_two_hours_of_everything_at_once_and_then_only_a_core() {
    for seed in 0..4 {
        let options = Options { core: true, ..Options::long(seed, 7_200_000) };
        let outcome = run(options.clone());
        assert!(outcome.verdict.is_none(), "{}", report(&options, &outcome, 60));
    }
}

/// Seeds that once showed a bug when only a core was whole, or afterwards, with what was wrong then.
const MENDED: [(u64, &str); 5] = [
    (
        50_226,
        "a coordinator that heard nobody was believed in for ever: its heartbeats came through, and its last report stood",
    ),
    (50_085, "as 50226, in a larger mesh"),
    (50_142, "pods deleted together waited for their whole grace for a word that nobody was there to give"),
    (70_180, "whoever heard nobody took the Lease of a coordinator that handed over before anybody else did"),
    (
        80_569,
        "a join was given up because nobody saw the joiner, while nobody could be asked; it had joined, and was no member",
    ),
];

#[test]
fn seeds_whose_core_once_came_to_nothing_come_to_rest() {
    for (seed, bug) in sample(1, MENDED) {
        let options = Options { core: true, ..Options::swarm(seed) };
        let outcome = run(options.clone());
        assert!(outcome.verdict.is_none(), "{bug}\n{}", report(&options, &outcome, 60));
    }
}
