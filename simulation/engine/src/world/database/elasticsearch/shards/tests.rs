use super::*;

fn ids(names: &[&str]) -> BTreeSet<DatabaseIdentity> {
    names.iter().map(|name| DatabaseIdentity::new(*name)).collect()
}

/// Two minutes with these nodes: those that are there, and those on which copies may stay.
fn pass(shards: &mut Shards, now: &mut u64, there: &[&str], open: &[&str]) {
    let nodes = Nodes { there: ids(there), open: ids(open), roomy: ids(open), held: false };
    let mut chance = Chance::of(*now, "test");
    for _ in 0..240 {
        *now += 500;
        shards.route(*now, &nodes, &mut chance);
    }
}

fn on(shards: &Shards, node: &str) -> usize {
    shards.copies_on(&DatabaseIdentity::new(node))
}

#[test]
fn copies_are_made_and_spread_as_nodes_come() {
    let (mut shards, mut now) = (Shards::on(&DatabaseIdentity::new("a")), 0);
    pass(&mut shards, &mut now, &["a"], &["a"]);
    assert_eq!((shards.unrest(1), on(&shards, "a")), (None, 5));
    pass(&mut shards, &mut now, &["a", "b"], &["a", "b"]);
    assert_eq!((shards.unrest(2), on(&shards, "a"), on(&shards, "b")), (None, 5, 5));
    for _ in 0..3 {
        pass(&mut shards, &mut now, &["a", "b", "c"], &["a", "b", "c"]);
    }
    assert_eq!(shards.unrest(3), None);
    assert!(on(&shards, "c") >= 3, "{shards:?}");
}

#[test]
fn what_lies_on_an_excluded_node_moves_away_and_no_copy_is_missing_meanwhile() {
    let names = ["a", "b", "c"];
    let (mut shards, mut now) = (Shards::spread(&ids(&names).into_iter().collect::<Vec<_>>()), 0);
    let nodes = Nodes { there: ids(&names), open: ids(&["a", "b"]), roomy: ids(&["a", "b"]), held: false };
    let mut chance = Chance::of(1, "test");
    while on(&shards, "c") > 0 {
        now += 500;
        shards.route(now, &nodes, &mut chance);
        assert!(shards.0.iter().all(|shard| shard.started().count() >= 2), "{shards:?}");
        assert!(now < 300_000, "{shards:?}");
    }
    assert_eq!(shards.unrest(2), None);
}

#[test]
fn a_node_that_is_away_for_a_moment_gets_its_copies_back_and_one_that_is_away_for_long_is_made_up_for() {
    let names = ["a", "b", "c"];
    let (mut shards, mut now) = (Shards::spread(&ids(&names).into_iter().collect::<Vec<_>>()), 0);
    let before = on(&shards, "b");
    let away = Nodes { there: ids(&["a", "c"]), open: ids(&["a", "c"]), roomy: ids(&["a", "c"]), held: false };
    let mut chance = Chance::of(1, "test");
    shards.route(500, &away, &mut chance);
    assert!(!shards.are_red(), "another copy is the primary now");
    assert!(shards.need(&DatabaseIdentity::new("a"), 3), "and it is the last of some");
    now += 1_000;
    pass(&mut shards, &mut now, &names, &names);
    assert_eq!((shards.unrest(3), on(&shards, "b")), (None, before));
    pass(&mut shards, &mut now, &["a", "c"], &["a", "c"]);
    assert_eq!(shards.unrest(2), None);
}

#[test]
fn only_a_copy_that_has_all_that_was_acknowledged_is_made_the_primary() {
    let (a, b) = (DatabaseIdentity::new("a"), DatabaseIdentity::new("b"));
    let (mut shards, mut now) = (Shards::spread(&[a.clone(), b.clone()]), 0);
    for number in 0..5 {
        shards.fail(0, number, &b);
    }
    pass(&mut shards, &mut now, &["b"], &["b"]);
    assert!(shards.are_red(), "what was written while it was away is on the other's disk");
    pass(&mut shards, &mut now, &["a", "b"], &["a", "b"]);
    assert_eq!(shards.unrest(2), None);
}
