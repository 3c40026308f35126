//! An optional primary, to test how pilots treat one. Only the primary accepts writes. Rows are still replicated by quorum, so
//! no data depends on this election.

use super::message::{PeerAsk, PeerReply};
use super::node::Node;
use driver_model::primary::{PrimaryReply, PrimaryRequest, PrimaryStatus};
use driver_model::wire::Mode;
use protocol::id::DatabaseIdentity;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::rc::Rc;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// The primary of one term. The greatest claim wins.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Claim {
    term: u64,
    primary: Option<DatabaseIdentity>,
    /// How many terms began with an election instead of a hand-over.
    elections: u64,
}

/// What a member knows about the primary.
#[derive(Debug, Default)]
pub(super) struct Election {
    claim: Claim,
    /// A majority answered in the last round.
    has_majority: bool,
    /// The rounds since the primary last answered.
    missed_rounds: u64,
}

fn serves(node: &Node) -> bool {
    matches!(node.mode.get(), Mode::Normal | Mode::Leaving)
}

fn known_claim(node: &Node) -> Option<Claim> {
    node.election.borrow().as_ref().map(|election| election.claim.clone())
}

/// Whether this member accepts writes. Without a primary, every member does.
pub(super) fn accepts_writes(node: &Node) -> bool {
    match &*node.election.borrow() {
        Some(election) => election.has_majority && election.claim.primary.as_ref() == Some(&node.id),
        None => true,
    }
}

fn adopt(node: &Node, claim: Claim) {
    if let Some(election) = &mut *node.election.borrow_mut()
        && claim > election.claim
    {
        tracing::info!(?claim, "the primary has changed");
        election.claim = claim;
        election.missed_rounds = 0;
    }
}

/// Answers a peer's claim with the greatest that this member knows.
pub(super) fn answer_claim(node: &Node, claim: Claim) -> PeerReply {
    if !serves(node) {
        return PeerReply::Refused("does not serve".to_owned());
    }
    adopt(node, claim);
    match known_claim(node) {
        Some(claim) => PeerReply::Claim(claim),
        None => PeerReply::Refused("was started without --primary".to_owned()),
    }
}

/// Exchanges claims with all members in every round, and replaces a primary that is down.
pub(super) async fn keep_electing(node: Rc<Node>) {
    loop {
        sleep(node.config.gossip()).await;
        if !serves(&node) {
            continue;
        }
        let answered = exchange_claims(&node).await;
        let members = node.ring.borrow().other_members().len() + 1;
        let mut election = node.election.borrow_mut();
        let Some(election) = &mut *election else { return };
        election.has_majority = answered.len() * 2 > members;
        let primary = election.claim.primary.as_ref();
        if primary.is_some_and(|primary| answered.contains(primary)) {
            election.missed_rounds = 0;
            continue;
        }
        election.missed_rounds += 1;
        let may_be_up = primary.is_some_and(|primary| node.ring.borrow().up(primary, node.now()) != Some(false));
        if election.has_majority && !may_be_up && answered.first() == Some(&node.id) {
            election.claim.term += 1;
            election.claim.elections += 1;
            election.claim.primary = Some(node.id.clone());
            tracing::info!(claim = ?election.claim, "elected as the primary");
        }
    }
}

/// Returns the members that answered, including this one.
async fn exchange_claims(node: &Rc<Node>) -> BTreeSet<DatabaseIdentity> {
    let claim = known_claim(node).unwrap_or_default();
    let peers = node.ring.borrow().other_members();
    let mut tasks = JoinSet::new();
    for peer in peers {
        let node = Rc::clone(node);
        let ask = PeerAsk::Claim(claim.clone());
        tasks.spawn_local(async move {
            let Ok(PeerReply::Claim(claim)) = node.ask(&peer, ask).await else { return None };
            adopt(&node, claim);
            Some(peer)
        });
    }
    let mut answered: BTreeSet<DatabaseIdentity> = tasks.join_all().await.into_iter().flatten().collect();
    answered.insert(node.id.clone());
    answered
}

/// Answers the driver.
pub(super) async fn answer(node: &Node, request: PrimaryRequest) -> PrimaryReply {
    match request {
        PrimaryRequest::Status => status(node),
        PrimaryRequest::HandOver(successor) => hand_over(node, successor).await,
    }
}

fn status(node: &Node) -> PrimaryReply {
    let is_primary = accepts_writes(node);
    match &*node.election.borrow() {
        Some(election) if serves(node) && election.has_majority && election.claim.primary.is_some() => {
            PrimaryReply::Status(PrimaryStatus {
                is_primary,
                term: election.claim.term,
                elections: election.claim.elections,
                missed_rounds: election.missed_rounds,
            })
        }
        Some(_) | None => PrimaryReply::Refused("knows of no primary".to_owned()),
    }
}

async fn hand_over(node: &Node, successor: DatabaseIdentity) -> PrimaryReply {
    let Some(claim) = known_claim(node).filter(|claim| claim.primary.as_ref() == Some(&node.id)) else {
        return PrimaryReply::Refused("is not the primary".to_owned());
    };
    let next = Claim { term: claim.term + 1, primary: Some(successor.clone()), ..claim };
    match node.ask(&successor, PeerAsk::Claim(next)).await {
        Ok(PeerReply::Claim(claim)) => {
            adopt(node, claim);
            PrimaryReply::Done
        }
        Ok(reply) => PrimaryReply::Refused(super::node::unexpected(&reply)),
        Err(why) => PrimaryReply::Refused(why),
    }
}
