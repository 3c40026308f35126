//! Four weeks with and without `scale.target.learn`, from an empty history. `docs/reference/benchmarks.md` has the results.

use super::cluster::{Cluster, DAY};
use super::days::{COMMUTE, EVENING, OFFICE, SHOP, Shape, chance};

const WEEKS: u64 = 4;
/// The reads per second of a replica.
const TARGET: f64 = 100.0;

#[derive(Debug, Default)]
struct Minutes {
    above_target: u32,
    /// Of all pods, also while they wait to join.
    of_members: usize,
}

fn run(reads: &[f64], seed: u64, learn: bool) -> Minutes {
    let target = format!("target: {{requestsPerSecond: {TARGET}, learn: {learn}}}");
    let mut cluster = Cluster::new(&format!("bounds: {{min: 3, max: 9}}, timeZone: Europe/Berlin, {target}"));
    let mut minutes = Minutes::default();
    for &reads in reads {
        let change = (chance(seed, "coordinator", cluster.minute / DAY) * DAY as f64) as u64;
        if cluster.minute % DAY == change {
            cluster.change_coordinator();
        }
        cluster.step(reads);
        minutes.above_target += u32::from(reads > TARGET * cluster.replicas() as f64);
        minutes.of_members += cluster.world.pods.len();
    }
    minutes
}

/// The minutes above the target and the member-minutes with learning, as multiples of those without it.
#[allow(clippy::disallowed_methods, reason = "the seed is the test's input, not a decision's")]
fn compare(shape: &Shape) -> (f64, f64) {
    let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().expect("a number"));
    let reads = shape.weeks(WEEKS, seed);
    let reacting = run(&reads, seed, false);
    let learning = run(&reads, seed, true);
    let above = f64::from(learning.above_target) / f64::from(reacting.above_target);
    let cost = learning.of_members as f64 / reacting.of_members as f64;
    println!("{}, seed {seed}: {reacting:?} without, {learning:?} with learning: {above:.3} and {cost:.3}", shape.name);
    (above, cost)
}

#[test]
#[ignore = "a measurement: run it with --nocapture"]
fn shop_is_above_its_target_a_quarter_as_long_for_a_tenth_more() {
    let (above, cost) = compare(&SHOP);
    assert!(above <= 0.25 && cost <= 1.1);
}

/// Shorter peaks cost more, because the joins and the whole hours are a larger part of them.
#[test]
#[ignore = "a measurement: run it with --nocapture"]
fn other_days_gain_as_much_for_at_most_a_fifth_more() {
    let results = [OFFICE, EVENING, COMMUTE].map(|shape| compare(&shape));
    assert!(results.iter().all(|&(above, cost)| above <= 0.25 && cost <= 1.2), "{results:?}");
}
