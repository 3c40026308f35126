//! A coordinator asks those who count for their promises, again and again: without a fresh majority of them it changes nothing.

use super::isolation::HEARS_NOBODY;
use crate::effect::Effect;
use crate::pilot::Pilot;
use policies::plan::{Reason, Rule, Verdict};
use protocol::epoch::Epoch;
use protocol::id::{PilotName, Uid, Voter};
use protocol::message::Message;
use protocol::promise::{Promise, Refusal};
use protocol::time::Timestamp;
use protocol::view::Liveness;
use std::time::Duration;

/// Between two questions for promises when nothing is to be done.
const ASK_EVERY: Duration = Duration::from_secs(1);
/// A majority must have answered within this, or the coordinator is degraded.
pub(crate) const FRESH: Duration = Duration::from_secs(3);
/// Every so many rounds the roster is told in full, also to who knows it.
const TOLD_IN_FULL: u64 = 16;

impl Pilot {
    pub(crate) fn ask_in_time(&mut self, now: Timestamp) {
        let due = self.leadership.as_ref().is_some_and(|l| l.asked_at.is_none_or(|at| now.since(at) >= ASK_EVERY));
        if due {
            self.ask(now);
        }
    }

    /// Opens a new round of promises and returns its number.
    pub(crate) fn ask(&mut self, now: Timestamp) -> u64 {
        let Some(leading) = &mut self.leadership else {
            return 0;
        };
        leading.round += 1;
        leading.asked_at = Some(now);
        let (round, epoch) = (leading.round, leading.epoch);
        let roster = self.asked_roster();
        let mut names: Vec<PilotName> = roster.iter().map(|v| v.name.clone()).collect();
        // Pilots that do not count yet are told too who coordinates.
        names.extend(self.view.peers.iter().filter(|(_, p)| p.liveness == Liveness::Live).map(|(n, _)| n.clone()));
        names.sort();
        names.dedup();
        names.retain(|name| name != self.own());
        for name in &names {
            self.ask_for_promise(name, &roster);
        }
        self.promise_myself(epoch, round);
        round
    }

    /// Asks one more pilot in the round that is open, if any is.
    pub(crate) fn ask_one(&mut self, name: &PilotName) {
        if self.leadership.as_ref().is_some_and(|leading| leading.round > 0) {
            let roster = self.asked_roster();
            self.ask_for_promise(name, &roster);
        }
    }

    /// Who counts, as far as this coordinator knows.
    fn asked_roster(&self) -> Vec<Voter> {
        let read = self.leadership.as_ref().map(|leading| leading.roster()).filter(|roster| !roster.is_empty());
        read.unwrap_or(&self.durable.roster).to_vec()
    }

    fn ask_for_promise(&mut self, name: &PilotName, roster: &[Voter]) {
        let Some(leading) = &mut self.leadership else {
            return;
        };
        let round = leading.round;
        // In a large cluster the pilots take turns, or the traffic would grow with the square of their number.
        let is_turn = match roster.len() as u64 {
            ..=TOLD_IN_FULL => round % TOLD_IN_FULL == 1,
            voters => round % voters == u64::from(name.ordinal().unwrap_or(0)) % voters,
        };
        let told = if !is_turn && leading.knows_roster(name) {
            Vec::new()
        } else {
            leading.told.entry(name.clone()).or_insert(round);
            roster.to_vec()
        };
        let promise = Promise { epoch: leading.epoch, holder: self.setup.id.clone() };
        let message = Message::Ask { promise, round, cluster: self.durable.cluster.clone(), roster: told };
        self.out.push(Effect::Send(name.clone(), message));
    }

    pub(crate) fn promised(&mut self, now: Timestamp, who: &PilotName, epoch: Epoch, round: u64, claim: Option<Uid>) {
        let Some(leading) = &mut self.leadership else {
            return;
        };
        if epoch != leading.epoch || round > leading.round {
            return;
        }
        leading.promises.hear(who, round, claim);
        leading.refusals.remove(who);
        if leading.has_majority_since(leading.round.saturating_sub(1).max(1)) {
            leading.majority_at = Some(now);
        }
    }

    pub(crate) fn refused(&mut self, now: Timestamp, who: &PilotName, why: &Refusal) {
        let Some(leading) = &mut self.leadership else {
            return;
        };
        let higher = match why {
            // A delayed answer to an earlier term may name the current epoch. A rival at that epoch shows as `Taken`.
            Refusal::Lower { promised: epoch, .. } | Refusal::BelowFloor { floor: epoch, .. } => {
                (*epoch > leading.epoch).then_some(*epoch)
            }
            Refusal::Taken { epoch, .. } => Some(*epoch),
            Refusal::FloorUnknown => None,
        };
        leading.refusals.insert(who.clone(), why.to_string());
        if let Some(higher) = higher
            && higher >= leading.epoch
        {
            let why = format!("{who} refused to vote for it: {why}");
            self.raise_floor(higher);
            self.hand_over(now, &why);
        }
    }

    pub(crate) fn judge_majority(&mut self, now: Timestamp) {
        let lease = self.setup.rules.lease;
        let Some(leading) = &mut self.leadership else {
            return;
        };
        let since = leading.majority_at.unwrap_or(leading.began);
        if leading.roster().is_empty() {
            // Before the record is read nobody is counted yet.
            return;
        }
        let alone = leading.hears_nobody(&self.view);
        let alone_since = if alone { *leading.alone_since.get_or_insert(now) } else { now };
        leading.alone_since.take_if(|_| !alone);
        if now.since(since) <= FRESH && !alone {
            leading.degraded = None;
            return;
        }
        let (have, of) = leading.promises();
        let why = if alone {
            HEARS_NOBODY.to_owned()
        } else if have * 2 > of {
            format!(
                "no quorum: the votes of {have} of {of} voting members arrive too late. Check the pilots' CPU, volumes \
                 and network"
            )
        } else {
            format!("no quorum: {have} of {of} voting members voted for the coordinator, and a majority is required")
        };
        let news = leading.degraded.is_none();
        leading.degraded = Some(why.clone());
        let epoch = leading.epoch;
        let over = now.since(since.min(alone_since)) > lease.saturating_mul(2);
        if news {
            self.tell(
                now,
                epoch,
                vec![Reason {
                    verdict: Verdict::Refuse,
                    subject: self.own().to_string(),
                    rule: Rule::UnknownHolds,
                    fact: why,
                }],
            );
        }
        if over {
            let cause = if alone { "no other pilot was reachable" } else { "it had no quorum" };
            self.hand_over(now, &format!("{cause} for two Lease durations"));
            // Whom nothing reaches may still be heard: others believe for two Leases that it coordinates, and then have to see its Lease
            // run out.
            let theirs = if alone { lease.saturating_mul(4) } else { lease };
            self.election.give_others_time(now.plus(theirs));
        }
    }
}
