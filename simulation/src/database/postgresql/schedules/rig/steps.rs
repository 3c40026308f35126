//! The steps of an election. Each sends its commands, and waits until the supervisors have carried them out.

use super::server::{CREATE_MARKS, MARKS};
use super::{A, Outcome, Rig, THREE, until};
use crate::database::postgresql::sql::{PATIENT, first};
use crate::scenario::sandbox::{failed, must};
use election::command::{Order, Role, Source};
use election::{Position, Stamp, Term, VoterId, Voters};
use std::collections::BTreeMap;

const TIMELINE: &str = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)";

/// A term whose winner is promoted.
pub(crate) struct Lead {
    pub(crate) term: u32,
    pub(crate) source: Source,
    pub(crate) voters: Voters,
}

impl Lead {
    pub(crate) fn primary(&self) -> VoterId {
        self.source.primary
    }

    pub(crate) fn follow(&self) -> Order {
        Order::Follow(self.source.clone())
    }

    /// The list that the primary would store after one change.
    pub(crate) fn next_voters(&self, members: &[VoterId]) -> Voters {
        let stamp = Stamp { version: self.voters.stamp.version + 1, ..self.voters.stamp };
        Voters { stamp, members: members.iter().copied().collect() }
    }

    fn standbys(&self, members: &[VoterId]) -> Vec<VoterId> {
        members.iter().copied().filter(|id| *id != self.primary()).collect()
    }
}

impl Rig {
    /// Opens term 2 with the primary A and these running members, and creates the table of marks.
    pub(crate) async fn found(&self, members: &[VoterId], voters: &[VoterId]) -> Outcome<Lead> {
        self.seal(2, members).await?;
        let lead = self.promote(2, A, voters).await?;
        self.open(&lead, members).await?;
        self[A].allow_rewind().await?;
        self[A].query(CREATE_MARKS).await?;
        for id in members {
            self[*id].await_value(MARKS, "").await?;
        }
        Ok(lead)
    }

    /// Returns the positions that the members report.
    pub(crate) async fn seal(&self, term: u32, members: &[VoterId]) -> Outcome<BTreeMap<VoterId, Position>> {
        for id in members {
            self[*id].order(term, Order::Seal)?;
        }
        let mut positions = BTreeMap::new();
        for id in members.iter().copied() {
            let position = until(&format!("the seal of {} in term {term}", self[id]), async || {
                let role = self[id].role(term)?;
                let Role::Sealed(position) = role else { return Err(failed(format!("{role:?}"))) };
                Ok(position)
            })
            .await?;
            positions.insert(id, position);
        }
        Ok(positions)
    }

    /// Promotes a sealed member, and checks that it writes on the term's timeline.
    pub(crate) async fn promote(&self, term: u32, winner: VoterId, voters: &[VoterId]) -> Outcome<Lead> {
        let voters =
            Voters { stamp: Stamp { term: Term(term), version: 1 }, members: voters.iter().copied().collect() };
        let member = &self[winner];
        member.order(term, Order::Promote(voters.clone()))?;
        let history = until(&format!("the promotion of {member} in term {term}"), async || {
            let role = member.role(term)?;
            let Role::Primary { history, .. } = &role else { return Err(failed(format!("{role:?}"))) };
            Ok(history.clone())
        })
        .await?;
        member.must_return(TIMELINE, &format!("{term:08X}")).await?;
        Ok(Lead { term, source: Source { primary: winner, history }, voters })
    }

    pub(crate) async fn follow(&self, lead: &Lead, standbys: &[VoterId]) -> Outcome {
        for id in standbys {
            self[*id].order(lead.term, lead.follow())?;
        }
        for id in standbys.iter().copied() {
            let what = format!("{} to follow in term {}", self[id], lead.term);
            until(&what, async || self[id].must_be(lead.term, &Role::Following)).await?;
        }
        Ok(())
    }

    /// Has the standbys among these members follow, commits a probe, and admits clients.
    pub(crate) async fn open(&self, lead: &Lead, members: &[VoterId]) -> Outcome {
        self.follow(lead, &lead.standbys(members)).await?;
        let primary = &self[lead.primary()];
        let stamp = lead.voters.stamp;
        until(&format!("a probe on {primary}"), async || {
            primary.link()?.probe(stamp);
            must(primary.reports()?.probed == Some(stamp), "none has committed")
        })
        .await?;
        for id in members {
            self[*id].order(lead.term, Order::Open)?;
        }
        for id in members.iter().copied() {
            let is_admitted = async || must(self[id].reports()?.observation.admitted, "it refuses them");
            until(&format!("{} to admit clients", self[id]), is_admitted).await?;
        }
        Ok(())
    }

    /// A whole election among these of the three voters, whose wires to each other work again.
    pub(crate) async fn elect(&self, term: u32, members: &[VoterId]) -> Outcome<Lead> {
        let positions = self.seal(term, members).await?;
        for ((from, to), wire) in &self.wires {
            if members.contains(from) && members.contains(to) {
                wire.cut();
                wire.release();
            }
        }
        let best = positions.iter().max_by_key(|(_, position)| **position);
        let (winner, _) = best.ok_or_else(|| failed("an election needs members"))?;
        let lead = self.promote(term, *winner, THREE).await?;
        self.open(&lead, members).await?;
        Ok(lead)
    }

    /// Has a member follow a term that is open.
    pub(crate) async fn rejoin(&self, lead: &Lead, id: VoterId) -> Outcome {
        self[id].order(lead.term, Order::Open)?;
        self.follow(lead, &[id]).await
    }

    /// Checks that a client of each member reads exactly these marks, once it has replayed a new commit.
    pub(crate) async fn check_marks(&self, lead: &Lead, members: &[VoterId], expected: &str) -> Outcome {
        let table = format!("public.check_{:016x}", rand::random::<u64>());
        self[lead.primary()].query(&format!("CREATE TABLE {table} ()")).await?;
        for id in members {
            let member = &self[*id];
            member.await_value(&format!("SELECT count(*) FROM {table}"), "0").await?;
            let rows = member.client().await?.run(MARKS, PATIENT).await?;
            must(
                first(&rows) == expected,
                format!("{member} has the marks {:?} instead of {expected:?}", first(&rows)),
            )?;
        }
        Ok(())
    }
}
