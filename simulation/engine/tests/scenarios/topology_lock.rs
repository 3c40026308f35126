//! Every interleaving of claims on the topology lock in small rings, judged by the production function `held`.
//!
//! The first node of each datacenter makes and drops its claims. Each creation and each drop reaches each other node in any
//! order, or never, which covers pushes, pulls and partitions. Gossip may be stale for any length of time, so a node counts for
//! a claim if it ever had the schema with only that claim. The nodes themselves do not change.

use protocol::datacenter::{Claim, ClaimId};
use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use steps::database::topology_lock::{Node, Sight, held};
use summary::sample;

const DATACENTERS: [&str; 3] = ["a", "b", "c"];
/// The schema version of each set of claims.
const VERSIONS: [&str; 8] = ["none", "0", "1", "0+1", "2", "0+2", "1+2", "0+1+2"];

/// A set of claims, with one bit for each.
type Claims = u8;

/// One node's schema.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
struct Schema {
    created: Claims,
    dropped: Claims,
    /// The claims that were at some time its only one.
    had_alone: Claims,
}

impl Schema {
    fn live(self) -> Claims {
        self.created & !self.dropped
    }
}

/// The schemas of all nodes.
type State = Vec<Schema>;

/// A node makes or learns of a change.
#[derive(Debug, Clone, Copy)]
enum Step {
    Create { node: usize, claim: usize },
    Drop { node: usize, claim: usize },
}

/// The majority that a claim needs. The weaker ones are made by changing what `held` is shown.
#[derive(Debug, Clone, Copy)]
enum Majority {
    Production,
    /// Half of each other datacenter is enough.
    HalfOfOthers,
    /// The claimant's own datacenter does not count.
    OnlyOthers,
    /// The other datacenters do not count.
    OnlyOwn,
}

impl Majority {
    fn weaken<'a>(self, nodes: &mut Vec<Node<'a>>, own: &str, version: &'a str) {
        match self {
            Self::Production => {}
            Self::HalfOfOthers => {
                for name in DATACENTERS {
                    if name != own && nodes.iter().any(|node| node.datacenter == Some(name)) {
                        nodes.push(Node { datacenter: Some(name), schema: Some(version) });
                    }
                }
            }
            Self::OnlyOthers => {
                for node in nodes.iter_mut().filter(|node| node.datacenter == Some(own)) {
                    node.schema = Some(version);
                }
            }
            Self::OnlyOwn => {
                for node in nodes.iter_mut().filter(|node| node.datacenter != Some(own)) {
                    node.schema = Some(version);
                }
            }
        }
    }
}

struct Ring {
    /// The datacenter of each node.
    nodes: Vec<&'static str>,
    claims: Vec<Claim>,
    /// The node that makes each claim.
    claimants: Vec<usize>,
    majority: Majority,
}

impl Ring {
    /// `sizes` has the number of nodes of each datacenter, and `owners` the datacenter of each claim.
    fn new(sizes: &[usize], owners: &[usize], majority: Majority) -> Self {
        let mut ring = Self { nodes: Vec::new(), claims: Vec::new(), claimants: Vec::new(), majority };
        for (name, size) in DATACENTERS.into_iter().zip(sizes) {
            ring.nodes.extend(std::iter::repeat_n(name, *size));
        }
        for (number, owner) in (0..).zip(owners) {
            ring.claims.push(Claim::new(ClaimId::new("ring", number), DATACENTERS[*owner]));
            ring.claimants.push(sizes[..*owner].iter().sum());
        }
        ring
    }

    fn steps(&self, state: &[Schema]) -> Vec<Step> {
        let unreleased = self.claims.len() - released(state).count_ones() as usize;
        let mut steps = Vec::new();
        for (claim, claimant) in self.claimants.iter().copied().enumerate() {
            let bit: Claims = 1 << claim;
            let origin = state[claimant];
            if origin.created & bit == 0 {
                // The driver makes no claim beside a rival's, and the coordinator none beside a leftover.
                if origin.live() == 0 {
                    steps.push(Step::Create { node: claimant, claim });
                }
                continue;
            }
            // A violation takes two claims that are not released.
            if origin.dropped & bit == 0 && unreleased > 2 {
                steps.push(Step::Drop { node: claimant, claim });
            }
            for (node, schema) in state.iter().enumerate() {
                if schema.created & bit == 0 {
                    steps.push(Step::Create { node, claim });
                }
                if origin.dropped & !schema.dropped & bit != 0 {
                    steps.push(Step::Drop { node, claim });
                }
            }
        }
        steps
    }

    /// The claims that are not released, and that their datacenter can see as held.
    fn held_claims(&self, state: &[Schema]) -> Claims {
        let mut holding: Claims = 0;
        for (claim, claimant) in self.claimants.iter().enumerate() {
            let bit: Claims = 1 << claim;
            let origin = state[*claimant];
            let proofs = [origin.had_alone & bit, origin.live()];
            if origin.live() & bit != 0 && proofs.into_iter().any(|read| self.proves(state, claim, read)) {
                holding |= bit;
            }
        }
        holding
    }

    /// Whether the claim is held, if its claimant has read the schema with the claims `read`.
    fn proves(&self, state: &[Schema], claim: usize, read: Claims) -> bool {
        let version = VERSIONS[usize::from(read)];
        let mut nodes = Vec::new();
        for (datacenter, schema) in self.nodes.iter().copied().zip(state) {
            let is_stale = read.count_ones() == 1 && schema.had_alone & read != 0;
            let gossiped = if is_stale { version } else { VERSIONS[usize::from(schema.live())] };
            nodes.push(Node { datacenter: Some(datacenter), schema: Some(gossiped) });
        }
        let made = &self.claims[claim];
        self.majority.weaken(&mut nodes, &made.datacenter, version);
        let mut claims = Vec::new();
        for (number, other) in self.claims.iter().enumerate() {
            if read & (1 << number) != 0 {
                claims.push(other.clone());
            }
        }
        let own = made.datacenter.as_str();
        held(&Sight { own, made: Some(&made.id), version: Some(version), claims: &claims, nodes: &nodes })
    }

    /// Visits every state. Returns the claims that are held in some state, or a shortest way to two that are held at once.
    fn explore(&self) -> Result<Claims, Vec<Step>> {
        let first = vec![Schema::default(); self.nodes.len()];
        let mut reached_from: HashMap<State, Option<(State, Step)>> = HashMap::from([(first.clone(), None)]);
        let mut queue = VecDeque::from([first]);
        let mut ever_held: Claims = 0;
        while let Some(state) = queue.pop_front() {
            let holding = self.held_claims(&state);
            if holding.count_ones() > 1 {
                return Err(way_to(&state, &reached_from));
            }
            ever_held |= holding;
            for step in self.steps(&state) {
                if let Entry::Vacant(entry) = reached_from.entry(after(&state, step)) {
                    queue.push_back(entry.key().clone());
                    entry.insert(Some((state.clone(), step)));
                }
            }
        }
        Ok(ever_held)
    }
}

fn released(state: &[Schema]) -> Claims {
    state.iter().fold(0, |all, schema| all | schema.dropped)
}

fn after(state: &[Schema], step: Step) -> State {
    let mut next = state.to_vec();
    match step {
        Step::Create { node, claim } => next[node].created |= 1 << claim,
        Step::Drop { node, claim } => {
            next[node].created |= 1 << claim;
            next[node].dropped |= 1 << claim;
        }
    }
    let released = released(&next);
    for schema in &mut next {
        if schema.live().count_ones() == 1 {
            schema.had_alone |= schema.live();
        }
        // The past of a released claim no longer matters, and forgetting it merges states.
        schema.had_alone &= !released;
    }
    next
}

fn way_to(last: &State, reached_from: &HashMap<State, Option<(State, Step)>>) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut state = last;
    while let Some((before, step)) = &reached_from[state] {
        steps.push(*step);
        state = before;
    }
    steps.reverse();
    steps
}

#[track_caller]
fn is_exclusive_and_attainable(sizes: &[usize], owners: &[usize]) {
    let all: Claims = (1 << owners.len()) - 1;
    match Ring::new(sizes, owners, Majority::Production).explore() {
        Ok(ever_held) => assert_eq!(ever_held, all, "a claim is never held with {sizes:?} nodes"),
        Err(steps) => panic!("two claims are held with {sizes:?} nodes after {steps:?}"),
    }
}

#[test]
fn two_datacenters_never_both_hold_the_lock() {
    for first in sample(2, 1..=4) {
        for second in 1..=3 {
            is_exclusive_and_attainable(&[first, second], &[0, 1]);
        }
    }
}

#[test]
fn second_claim_is_exclusive_while_the_drop_of_the_first_spreads() {
    for sizes in sample(1, [[1, 1], [2, 2], [3, 1], [1, 3]]) {
        is_exclusive_and_attainable(&sizes, &[0, 1, 0]);
    }
}

#[test]
fn no_two_of_three_datacenters_hold_the_lock() {
    for sizes in sample(1, [[1, 1, 1], [2, 1, 1]]) {
        is_exclusive_and_attainable(&sizes, &[0, 1, 2]);
    }
}

#[test]
fn each_weaker_majority_lets_two_datacenters_hold_the_lock() {
    // The last number is the length of the shortest counterexample.
    let cases: [(Majority, &[usize], &[usize], usize); 4] = [
        (Majority::HalfOfOthers, &[2, 2], &[0, 1], 4),
        (Majority::OnlyOthers, &[3, 3], &[0, 1], 6),
        (Majority::OnlyOwn, &[3, 3], &[0, 1], 4),
        (Majority::OnlyOwn, &[1, 1, 1], &[0, 1, 2], 2),
    ];
    for (majority, sizes, owners, length) in cases {
        let steps = Ring::new(sizes, owners, majority).explore().expect_err("a counterexample");
        assert_eq!(steps.len(), length, "{majority:?} with {sizes:?} nodes: {steps:?}");
    }
}
