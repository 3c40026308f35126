//! Whether this datacenter holds the topology lock. The driver and the simulator run the same function.
//!
//! A claim is part of the schema, and a schema version stands for its content. A claim is held once a version that has it, and no
//! other datacenter's, was gossiped by more than half of the nodes of every other datacenter, and by at least half of our own.
//!
//! Two such sets of nodes always share one. That node had one version first, and cannot have lost that version's claim before it
//! was released. So two claims are never both held. Half of our own is enough, which lets one of two members be replaced.

use protocol::datacenter::{Claim, ClaimId, LockReport};
use std::collections::BTreeMap;

/// The most claims of its own datacenter that a member reports.
const MOST_OWN: usize = 2;

/// A node that has not left the ring, up or down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Node<'a> {
    /// Its datacenter, if it has gossiped one.
    pub datacenter: Option<&'a str>,
    /// The schema version that it gossiped last.
    pub schema: Option<&'a str>,
}

/// What one member has read.
#[derive(Debug, Clone, Copy)]
pub struct Sight<'a> {
    /// Its datacenter.
    pub own: &'a str,
    /// The claim that this member had finished making before it read anything else. A schema version lags behind the schema's
    /// tables, so only this is certain to be part of `version`.
    pub made: Option<&'a ClaimId>,
    /// Its schema version, if that was the same before and after `claims` were read.
    pub version: Option<&'a str>,
    /// The claims in its schema.
    pub claims: &'a [Claim],
    /// All nodes, including this member.
    pub nodes: &'a [Node<'a>],
}

/// The state of the lock. The caller adds any obstacle.
pub fn report(sight: &Sight<'_>) -> LockReport {
    LockReport {
        own: own_claims(sight).take(MOST_OWN).cloned().collect(),
        rival: rival(sight).cloned(),
        held: held(sight),
        ..LockReport::default()
    }
}

/// Whether no other datacenter can hold the lock until the claim that this member made is released.
pub fn held(sight: &Sight<'_>) -> bool {
    let (Some(made), Some(version)) = (sight.made, sight.version) else { return false };
    own_claims(sight).eq([made]) && rival(sight).is_none() && has_spread(sight, version)
}

fn own_claims<'a>(sight: &Sight<'a>) -> impl Iterator<Item = &'a ClaimId> {
    let own = sight.own;
    sight.claims.iter().filter(move |claim| claim.datacenter == own).map(|claim| &claim.id)
}

/// The last member of a removed datacenter cannot release its claim, so a claim counts only while its datacenter has nodes.
fn rival<'a>(sight: &Sight<'a>) -> Option<&'a Claim> {
    let has_nodes = |name: &str| sight.nodes.iter().any(|node| node.datacenter == Some(name));
    let rivals = sight.claims.iter().filter(|claim| claim.datacenter != sight.own && has_nodes(&claim.datacenter));
    rivals.min_by(|a, b| a.datacenter.cmp(&b.datacenter))
}

#[derive(Default)]
struct Tally {
    with: usize,
    without: usize,
}

fn has_spread(sight: &Sight<'_>, version: &str) -> bool {
    let mut tallies: BTreeMap<&str, Tally> = BTreeMap::new();
    for node in sight.nodes {
        let Some(datacenter) = node.datacenter else { return false };
        let tally = tallies.entry(datacenter).or_default();
        if node.schema == Some(version) {
            tally.with += 1;
        } else {
            tally.without += 1;
        }
    }
    let Some(own) = tallies.remove(sight.own) else { return false };
    own.with >= own.without && tallies.values().all(|other| other.with > other.without)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claim(datacenter: &str) -> Claim {
        Claim::new(ClaimId::new(datacenter, 1), datacenter)
    }

    /// Each letter is a node's schema version.
    fn nodes<'a>(a: &'a str, b: &'a str) -> Vec<Node<'a>> {
        let mut nodes = Vec::new();
        for (datacenter, versions) in [("a", a), ("b", b)] {
            for at in 0..versions.len() {
                nodes.push(Node { datacenter: Some(datacenter), schema: versions.get(at..=at) });
            }
        }
        nodes
    }

    /// A datacenter's version is named after it.
    fn seen_by(own: &str, claims: &[Claim], nodes: &[Node<'_>]) -> LockReport {
        report(&Sight { own, made: Some(&claim(own).id), version: Some(own), claims, nodes })
    }

    #[test]
    fn claim_needs_half_of_its_own_datacenter_and_most_of_the_other() {
        for (a, b, expected) in [("a-", "aa-", true), ("a--", "aaa", false), ("aaa", "a-", false)] {
            assert_eq!(seen_by("a", &[claim("a")], &nodes(a, b)).held, expected, "{a} {b}");
        }
    }

    #[test]
    fn no_split_of_the_nodes_lets_both_hold() {
        for size in 2..=8 {
            for split in 0..1_u32 << size {
                let versions: String = (0..size).map(|at| if split & (1 << at) == 0 { 'a' } else { 'b' }).collect();
                for first in 1..size {
                    let (a, b) = versions.split_at(first);
                    let nodes = nodes(a, b);
                    let holds = |own: &str| seen_by(own, &[claim(own)], &nodes).held;
                    assert!(!(holds("a") && holds("b")), "{a} {b}");
                }
            }
        }
    }

    #[test]
    fn rival_counts_only_while_its_datacenter_has_nodes() {
        let claims = [claim("a"), claim("b")];
        let contested = seen_by("a", &claims, &nodes("a", "a"));
        assert_eq!((contested.held, contested.rival), (false, Some(claim("b"))));
        let alone = seen_by("a", &claims, &nodes("a", ""));
        assert_eq!((alone.held, alone.rival), (true, None));
    }

    #[test]
    fn nothing_is_held_on_uncertain_readings() {
        let claims = [claim("a")];
        let mut nodes = nodes("a", "a");
        let sight = Sight { own: "a", made: Some(&claims[0].id), version: Some("a"), claims: &claims, nodes: &nodes };
        assert!(held(&sight));
        assert!(!held(&Sight { made: None, ..sight }));
        assert!(!held(&Sight { version: None, ..sight }));
        assert!(!held(&Sight { claims: &[], ..sight }));
        nodes.push(Node { datacenter: None, schema: Some("a") });
        assert!(!seen_by("a", &claims, &nodes).held);
    }
}
