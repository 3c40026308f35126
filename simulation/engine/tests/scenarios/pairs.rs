//! Any two things that people do to a cluster, the second while the first is under way.

use crate::support::{at_rest, pass, size, until, world};
use engine::world::World;
use engine::world::run::Options;
use engine::world::schedule::{Action, Whom};
use policies::world::Kept;
use summary::sample;

const MEMBERS: u32 = 4;
const WITHIN: u64 = 1_200_000;
/// A node takes no pod for so long: longer than any one operation lasts.
const CORDONED: u64 = 90_000;
/// The second comes so long after the first: before anybody has seen that, when its operation begins, and in the middle of it.
const AFTER: [u64; 3] = [0, 12_000, 25_000];

fn founded(document: Option<Kept>) -> World {
    let mut world = world(Options { budget: Some(1), document, ..Options::calm(11, MEMBERS) });
    at_rest(&mut world, WITHIN);
    world
}

/// All that is done, with this version of the templates. Of the pods one stays, one leaves, and one joins.
fn doings(ask: fn(u32) -> Action, version: u32) -> Vec<Action> {
    let sizes = [MEMBERS - 1, MEMBERS, MEMBERS + 1].map(ask);
    let pods = [0, MEMBERS - 1, MEMBERS].map(|pod| [Action::DeletePod(pod), Action::Drain(pod, CORDONED)]);
    let others = [Action::Template(version), Action::PilotImage(version), Action::KillAgent(Whom::Coordinator)];
    sizes.into_iter().chain(pods.into_iter().flatten()).chain(others).collect()
}

fn every_pair(document: Option<Kept>, ask: fn(u32) -> Action) {
    let founded = founded(document);
    let stay = |world: &World| world.identities().into_iter().take(MEMBERS as usize - 1).collect::<Vec<_>>();
    for (first, after) in sample(1, doings(ask, 1).iter().flat_map(|first| AFTER.map(|after| (first, after)))) {
        let mut begun = founded.clone();
        begun.act(first);
        pass(&mut begun, after);
        for second in sample(3, &doings(ask, 2)) {
            // Shown of the one that fails, as the last line.
            println!("{first}, and {after} ms later {second}");
            let mut world = begun.clone();
            world.act(second);
            pass(&mut world, CORDONED);
            at_rest(&mut world, WITHIN);
            let asked = |action: &Action| (MEMBERS - 1..=MEMBERS + 1).find(|size| ask(*size) == *action);
            assert_eq!(size(&world), asked(second).or(asked(first)).unwrap_or(MEMBERS) as usize);
            assert_eq!((stay(&world), world.rescued()), (stay(&founded), false));
        }
    }
}

#[test]
fn every_pair_ends_at_the_size_set_last_with_every_row_where_the_set_owns_the_size() {
    every_pair(None, Action::Scale);
}

#[test]
fn every_pair_ends_at_the_size_set_last_with_every_row_where_the_document_owns_the_size() {
    every_pair(Some(Kept::Object), |size| Action::Declare(Some(size)));
}

#[test]
fn a_second_node_is_drained_only_when_the_member_of_the_first_is_back() {
    let mut world = founded(None);
    world.act(&Action::Drain(0, CORDONED));
    until(&mut world, 60_000, "the first member gone", |world| !world.database_runs("db-0"));
    world.act(&Action::Drain(1, 2 * CORDONED));
    let evicted =
        |world: &World| world.kubernetes().pods().iter().any(|pod| pod.name.as_str() == "db-1" && pod.ending.is_some());
    until(&mut world, 2 * CORDONED, "the second pod evicted", evicted);
    assert!(world.database_runs("db-0"));
    at_rest(&mut world, WITHIN);
}
