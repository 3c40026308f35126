//! Which standbys a commit waits for.

use super::Outcome;
use super::rig::{A, B, C, D, E, Lead, MARKS, Pilots, Rig, THREE, throughout, until};
use crate::database::postgresql::sql::PATIENT;
use crate::sandbox::process_tree::Frozen;
use crate::scenario::sandbox::{failed, must};
use election::command::{Order, Role};
use election::pilot::{Event, Goal};
use election::{Stamp, Term, VoterId, Voters};
use std::collections::BTreeSet;
use std::time::Duration;

const NAMES: &str = "SHOW synchronous_standby_names";
const STARTED_CHECKPOINTERS: &str = "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'checkpointer'";
const FOUR: &[VoterId] = &[A, B, C, D];
const FIVE: &[VoterId] = &[A, B, C, D, E];

/// The condition that selects a standby's WAL senders.
fn sender_of(standby: VoterId, lead: &Lead) -> String {
    format!("application_name = '{}'", standby.standby_name(Term(lead.term)))
}

/// Waits until a standby has confirmed all that the primary has flushed. Returns a query for the senders that count for it.
async fn await_confirmation(rig: &Rig, lead: &Lead, standby: VoterId) -> Outcome<String> {
    let primary = &rig[lead.primary()];
    let flushed = primary.flushed().await?.0;
    let sender = sender_of(standby, lead);
    let counted = format!(
        "SELECT count(*) FROM pg_stat_replication WHERE {sender} AND sync_priority > 0 AND flush_lsn - '0/0' >= {flushed}"
    );
    primary.await_value(&counted, "1").await?;
    Ok(counted)
}

/// Schedule 5. Only the checkpointer turns waiting on. A single voter, which waits for no standby, gains a second one while
/// that process is stalled.
pub(super) async fn new_primary_waits_without_its_checkpointer(rig: &mut Rig) -> Outcome<String> {
    rig.found(&[A], &[A]).await?;
    rig[A].must_return(NAMES, "").await?;
    rig[A].commit("alone").await?;

    rig.seal(3, &[A, B]).await?;
    let checkpointer = rig[A].freeze("backend_type = 'checkpointer'", "CheckpointerMain").await?;
    let lead = rig.promote(3, A, &[A, B]).await?;
    let commit = rig[A].begin_commit("x").await?;
    commit.stays_unacknowledged().await?;
    drop(checkpointer);

    rig.open(&lead, &[A, B]).await?;
    commit.acknowledged().await?;
    rig.check_marks(&lead, &[A, B], "alone x").await?;
    Ok("the checkpointer was suspended from before the promotion".to_owned())
}

/// Schedule 5 at a start. Before 17.5, no commit waits until the checkpointer has read the names for the first time.
pub(super) async fn late_checkpointer_lets_no_commit_pass(rig: &mut Rig) -> Outcome<String> {
    rig.found(&[A, B], &[A, B]).await?;
    if rig[A].query("SELECT current_setting('server_version_num')::int >= 180000").await? == "t" {
        return Ok("skipped: from 18 on, the checkpointer is not the server's first child".to_owned());
    }
    rig.seal(3, &[A, B]).await?;
    let checkpointer = start_without_checkpointer(rig).await?;
    let voters = Voters { stamp: Stamp { term: Term(3), version: 1 }, members: [A, B].into() };
    rig[A].order(3, Order::Promote(voters))?;
    rig[A].await_value("SELECT pg_is_in_recovery()", "f").await?;
    throughout(async || {
        let acknowledged = rig[A].reports()?.observation.acknowledged;
        must(acknowledged.is_none(), "a heartbeat has committed without a standby")
    })
    .await?;
    rig[A].must_return(STARTED_CHECKPOINTERS, "0").await?;

    drop(checkpointer);
    let lead = rig.promote(3, A, &[A, B]).await?;
    rig.open(&lead, &[A, B]).await?;
    Ok("the checkpointer was suspended before its main loop".to_owned())
}

async fn start_without_checkpointer(rig: &mut Rig) -> Outcome<Frozen> {
    for _ in 0..50 {
        rig.restart(A).await?;
        rig[A].order(3, Order::Seal)?;
        // The link sends the order meanwhile.
        tokio::time::sleep(Duration::from_millis(5)).await;
        let checkpointer = rig[A].freeze_first_child()?;
        rig.seal(3, &[A]).await?;
        if until("the start of A", async || rig[A].query(STARTED_CHECKPOINTERS).await).await? == "0" {
            return Ok(checkpointer);
        }
    }
    Err(failed("the checkpointer has always started before it was suspended"))
}

/// Schedule 5 without an election. The change of voters must not end while the checkpointer is stalled.
pub(super) async fn second_voter_needs_no_restart(rig: &mut Rig) -> Outcome<String> {
    let lead = rig.found(&[A, B], &[A]).await?;
    let client = rig[A].client().await?;
    let alone = rig[A].role(2)?;
    let checkpointer = rig[A].freeze("backend_type = 'checkpointer'", "CheckpointerMain").await?;
    let voters = lead.next_voters(&[A, B]);
    rig[A].order(2, Order::Reconfigure(voters.clone()))?;
    rig[A].await_value("SELECT current_setting('synchronous_standby_names') <> ''", "t").await?;
    rig.wire(B, A).hold();
    rig[A].commit("alone").await?;
    throughout(async || rig[A].must_be(2, &alone)).await?;

    drop(checkpointer);
    let grown = Role::Primary { voters, history: lead.source.history.clone() };
    until("the list of two", async || rig[A].must_be(2, &grown)).await?;
    let commit = rig[A].begin_commit("x").await?;
    commit.stays_unacknowledged().await?;
    rig.wire(B, A).release();
    commit.acknowledged().await?;
    client.run(MARKS, PATIENT).await?;
    rig.check_marks(&lead, &[A, B], "alone x").await?;
    Ok("a commit did not wait, although the server had reloaded its standby names".to_owned())
}

/// Schedule 6. A commit needs two standbys. B reconnects while its old WAL sender lingers.
pub(super) async fn reconnected_standby_counts_once(rig: &mut Rig) -> Outcome<String> {
    let lead = rig.found(THREE, FOUR).await?;
    rig.wire(C, A).hold();
    let commit = rig[A].begin_commit("x").await?;
    let counted = await_confirmation(rig, &lead, B).await?;

    rig.wire(B, A).strand_senders();
    rig[A].await_log(&format!("replication slot \"{}\" is active for PID", B.slot_name(A))).await?;
    throughout(async || {
        commit.must_be_unacknowledged()?;
        let senders = rig[A].query(&counted).await?;
        must(senders == "0" || senders == "1", format!("{senders} senders count for B"))
    })
    .await?;

    // B has to wait for the end of its old sender.
    rig[A].query(&counted.replace("count(*)", "pg_terminate_backend(pid)")).await?;
    rig.wire(C, A).release();
    commit.acknowledged().await?;
    rig.check_marks(&lead, THREE, "x").await?;
    Ok("B requested a second stream while its first had confirmed a waiting commit".to_owned())
}

/// From four voters to three. Only the removed standby has a waiting commit, and its WAL sender is slow to reload. If the
/// number fell at once, any other sender would acknowledge that commit.
pub(super) async fn removed_fourth_voter_is_not_counted(rig: &mut Rig) -> Outcome<String> {
    let lead = rig.found(FOUR, FOUR).await?;
    rig.wire(B, A).hold();
    rig.wire(C, A).hold();
    let commit = rig[A].begin_commit("x").await?;
    let counted = await_confirmation(rig, &lead, D).await?;
    let sender = rig[A].freeze(&sender_of(D, &lead), "WalSenderMain").await?;

    let voters = lead.next_voters(THREE);
    let narrowed = voters.narrowed_standby_names(A, Term(2));
    rig[A].order(2, Order::Reconfigure(voters.clone()))?;
    rig[A].await_value(NAMES, &narrowed).await?;
    throughout(async || {
        commit.must_be_unacknowledged()?;
        rig[A].must_return(NAMES, &narrowed).await?;
        rig[A].must_return(&counted, "1").await
    })
    .await?;

    drop(sender);
    let reconfigured = Role::Primary { voters: voters.clone(), history: lead.source.history.clone() };
    until("the list of three", async || rig[A].must_be(2, &reconfigured)).await?;
    rig[A].must_return(NAMES, &voters.synchronous_standby_names(A, Term(2))).await?;
    rig[D].await_value("SELECT status FROM pg_stat_wal_receiver", "streaming").await?;
    commit.stays_unacknowledged().await?;

    rig.wire(B, A).release();
    commit.acknowledged().await?;
    rig.check_marks(&lead, &[A, B], "x").await?;
    Ok("D's sender still counted, and had confirmed a waiting commit, after its name was removed".to_owned())
}

/// Schedule 11. The primary dies after a shrink from five voters to three. The removed members and a lagging standby are a
/// majority of the old list, and all lack a commit.
pub(super) async fn old_majority_cannot_elect_after_a_shrink(rig: &mut Rig) -> Outcome<String> {
    let lead = rig.found(FIVE, FIVE).await?;
    let three = BTreeSet::from([A, B, C]);
    let mut pilots = Pilots::after(&lead);
    pilots.running = vec![A, B, E];
    rig.wire(C, A).hold();
    rig.wire(D, A).hold();
    pilots.give(rig, A, Event::Goal(Goal::new(three.clone(), BTreeSet::new())))?;
    until("a settled list of three", async || {
        pilots.tick(rig)?;
        let primary = pilots.of(A);
        must(primary.settled_voters().is_some_and(|voters| voters.members == three), format!("{:?}", primary.memory()))
    })
    .await?;
    rig.wire(E, A).hold();
    let x = rig[A].commit("x").await?;
    rig.kill(A).await?;

    let stale = [C, D, E];
    must(lead.voters.majority(|id| stale.contains(&id)), "they are no majority of the old list")?;
    must(pilots.of(C).memory().voters == lead.voters, "C has stored the shorter voter list")?;
    pilots.running = stale.to_vec();
    // C is last, so that the others are ready to agree.
    for id in [E, D, C] {
        must(rig[id].received().await? < x, format!("{} has the commit", rig[id]))?;
        pilots.give(rig, id, Event::Timeout)?;
    }
    throughout(async || {
        pilots.tick(rig)?;
        must(stale.iter().all(|id| pilots.of(*id).memory().promised == Term(2)), "the old list has begun an election")
    })
    .await?;

    pilots.running.push(B);
    pilots.give(rig, B, Event::Timeout)?;
    until("an election with B", async || {
        pilots.tick(rig)?;
        must(pilots.of(C).primary() == Some(B), format!("{:?}", pilots.of(B).memory()))
    })
    .await?;
    must(pilots.of(B).memory().voters.members == three, "B leads under an old list")?;
    rig[B].must_return(MARKS, "x").await?;
    rig[C].await_value(MARKS, "x").await?;
    Ok("three of the five former voters had timed out, and lacked a commit".to_owned())
}
