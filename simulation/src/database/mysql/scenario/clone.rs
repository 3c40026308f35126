//! Joins whose clone is slow or interrupted.

use super::{FILLER, MySql, fill, kill_servers, member, primary, server_process};
use crate::database::mysql::client::ROWS;
use crate::sandbox::engine::get;
use crate::sandbox::process::{self, Signal, runs, signal};
use crate::scenario::sandbox::voters::{HELD_FOR, Inspector, WITHIN, eventually};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must};
use protocol::database::DatabasePhase;
use std::time::{Duration, Instant};

const PROBE_EVERY: Duration = Duration::from_millis(20);
/// Enough that a clone lasts several probes.
const MEBIBYTES: u64 = 32;

/// A fourth member's clone, whose recipient is suspended.
struct Stalled {
    /// The three members before the join.
    before: Snapshot,
    pod: String,
    donor: String,
    /// The private server that receives the data.
    recipient: u32,
}

impl Stalled {
    async fn begin(stage: &Stage) -> Result<Self, StoryError> {
        fill(stage, MEBIBYTES).await?;
        let before = MySql::await_clean(stage).await?;
        let pod = stage.pod_name(3);
        stage.sandbox.scale(4)?;
        let donor = tokio::time::timeout(WITHIN, await_donor(stage, &before)).await;
        let donor = donor.map_err(|_| failed("no member was seen as a donor"))??;
        let is_server = |command: &str| stage.sandbox.database().is_server_process(command);
        let children = process::servers(server_process(&stage.seen(), &pod)?, is_server);
        let [recipient] = children[..] else { return Err(failed(format!("{pod} runs the servers {children:?}"))) };
        signal(recipient, Signal::Stop);
        Ok(Self { before, pod, donor, recipient })
    }

    /// Waits for the join, and compares the new member's data with the primary's.
    async fn check_joined(&self, stage: &Stage) -> Result<(), StoryError> {
        MySql::await_clean(stage).await?;
        let sql = format!("CHECKSUM TABLE {FILLER}.{ROWS}");
        let copy = member(stage, &self.pod)?.rows(&sql).await?;
        let original = primary(stage)?.rows(&sql).await?;
        must(copy == original && copy[0][1].is_number(), format!("the checksums are {copy} and {original}"))
    }
}

async fn await_donor(stage: &Stage, before: &Snapshot) -> Result<String, StoryError> {
    let mut members = Vec::new();
    for pod in &before.pods {
        members.push((&pod.name, member(stage, &pod.name)?));
    }
    loop {
        for (pod, member) in &members {
            if member.value("SELECT COUNT(*) FROM performance_schema.processlist WHERE command = 'clone'").await? != 0 {
                return Ok((*pod).clone());
            }
        }
        tokio::time::sleep(PROBE_EVERY).await;
    }
}

/// A clone from a secondary is reported. Neither its duration nor the death of its pilot restarts the donor or the recipient.
pub(super) async fn slow_clone_is_left_alone(stage: &mut Stage) -> Result<(), StoryError> {
    let begun = Instant::now();
    let clone = Stalled::begin(stage).await?;
    let watched = watch_stalled(stage, &clone).await;
    signal(clone.recipient, Signal::Continue);
    watched?;
    clone.check_joined(stage).await?;
    stage.seen().must_run(&clone.before.pids_but(""), "by the join")?;
    let crashes = stage.seen().unintended_ends().remove(&clone.pod);
    must(crashes == Some(0), format!("{crashes:?} crashes of {} were counted", clone.pod))?;
    stage.evidence.step("a slow clone", begun.elapsed(), None, format!("from {}, with no restart", clone.donor));
    Ok(())
}

async fn watch_stalled(stage: &Stage, clone: &Stalled) -> Result<(), StoryError> {
    let Stalled { before, pod, donor, recipient } = clone;
    must(*donor != MySql::leader(stage).await?, format!("the primary {donor} is the donor"))?;
    eventually(async || {
        let state = get(stage.pod(pod)?.address, "/state").await.unwrap_or_default();
        must(state.contains("cloning"), format!("the pilot of {pod} does not report the clone"))
    })
    .await?;
    must(stage.sandbox.signal(pod, "pilot", Signal::Kill), format!("{pod} runs no pilot"))?;
    let pids = before.pids_but("");
    stage
        .watch_for(2 * HELD_FOR, |seen| {
            must(runs(*recipient), format!("the clone of {pod} was ended"))?;
            must(seen.phase(pod) != Some(DatabasePhase::Serving), format!("{pod} serves during its clone"))?;
            seen.must_run(&pids, "during a clone")
        })
        .await
}

/// The recipient dies during the copy. Whenever the pod answers a client, it has all rows.
pub(super) async fn interrupted_clone_never_serves(stage: &mut Stage) -> Result<(), StoryError> {
    let clone = Stalled::begin(stage).await?;
    let begun = Instant::now();
    signal(clone.recipient, Signal::Kill);
    let count = format!("SELECT COUNT(*) FROM {FILLER}.{ROWS}");
    let expected = primary(stage)?.value(&count).await?;
    let joiner = member(stage, &clone.pod)?;
    stage.until_true("the new member to answer", WITHIN, || async { joiner.execute("SELECT 1").await.is_ok() }).await?;
    // An error may be a session that the pilot has closed. A missing table fails again.
    let found = match joiner.value(&count).await {
        Ok(found) => found,
        Err(_) => joiner.value(&count).await?,
    };
    must(found == expected, format!("{} answered with {found} of {expected} rows", clone.pod))?;
    clone.check_joined(stage).await?;
    stage.evidence.step("kill -9 during a clone", begun.elapsed(), None, "it answered only after a complete clone");
    Ok(())
}

/// All members die while a join is open. The group restarts, and the join is then finished.
pub(super) async fn outage_during_a_clone(stage: &mut Stage) -> Result<(), StoryError> {
    let clone = Stalled::begin(stage).await?;
    let begun = Instant::now();
    let killed = kill_servers(stage, &clone.before).await;
    signal(clone.recipient, Signal::Continue);
    killed?;
    clone.check_joined(stage).await?;
    stage.evidence.step("kill -9 all servers during a clone", begun.elapsed(), None, "four members, without approval");
    Ok(())
}
