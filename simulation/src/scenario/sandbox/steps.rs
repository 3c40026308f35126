//! The steps stories are made of: do something, wait for what must come, note what was seen.

use super::{PATIENCE, Stage, StoryError, audit, cleanup, must};
use crate::kubernetes::ModelTime;
use crate::scenario::{Target, rows, steps as shared};
use protocol::database::DatabasePhase;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// From empty to three members, one after the other.
///
/// # Errors
/// When it does not come to that.
pub async fn form(stage: &mut Stage, members: usize) -> Result<(), StoryError> {
    stage.say("once all volumes are known to be empty, the members start one at a time");
    let change = shared::form(stage, members).await?;
    stage.evidence.step(
        &format!("form {members} members"),
        change.took,
        Some(change.in_database),
        format!("one initialized the cluster, {} joined, never two at once", members.saturating_sub(1)),
    );
    super::backup::await_due(stage).await
}

/// Waits until the writer has its first rows acknowledged.
///
/// # Errors
/// When none are.
pub async fn first_rows(stage: &mut Stage) -> Result<(), StoryError> {
    match &stage.writer {
        Some(writer) => rows::await_first(writer, PATIENCE).await,
        None => Ok(()),
    }
}

/// Changes the size and waits until the ring has it.
///
/// That the mesh did it, and in this order, is read from the audit log: a newcomer's database starts after the record
/// carries its join, and a leaver's pod is gone after the record has its identity retired.
///
/// # Errors
/// When it does not come to that, or another database is restarted.
pub async fn scale(stage: &mut Stage, members: u32) -> Result<(), StoryError> {
    let size = usize::try_from(members).map_err(|error| error.to_string())?;
    let settled = shared::settled(stage).await?;
    let from = settled.replicas;
    let since = audit::next(stage);
    stage.say(format!("scaling the StatefulSet to {members}, like `kubectl scale`; the pilots do the rest"));
    let mut started: BTreeMap<String, Option<ModelTime>> = BTreeMap::new();
    let note_starts = |seen: &super::Snapshot| {
        for pod in seen.pods.iter().filter(|p| settled.database_pid(&p.name).is_none()) {
            if let Some(pid) = seen.database_pid(&pod.name) {
                started.entry(pod.name.clone()).or_insert_with(|| audit::started(pid));
            }
        }
    };
    let shared::Change { before, after, took, in_database } =
        shared::scale(stage, size, || stage.set_replicas(size), note_starts).await?;
    let writes = audit::record_writes(stage, since)?;
    let mut order: Vec<String> = Vec::new();
    for pod in after.pods.iter().filter(|p| before.database_pid(&p.name).is_none()) {
        must(started.contains_key(&pod.name), format!("the first database process of {} was not observed", pod.name))?;
    }
    for (name, at) in &started {
        let at =
            at.ok_or_else(|| StoryError::Wrong(format!("the first database process of {name} exited immediately")))?;
        let join = audit::join_opened(&writes, name)
            .ok_or_else(|| StoryError::Wrong(format!("the cluster state never recorded the join of {name}")))?;
        must(
            join.time.0 <= at.0 + audit::TICK_MILLIS,
            format!("{name} started {} ms before its join was recorded", join.time.0.saturating_sub(at.0)),
        )?;
        order.push(format!("{name} started {} ms after its join was recorded", at.0.saturating_sub(join.time.0)));
    }
    for pod in before.pods.iter().filter(|p| !after.pods.iter().any(|now| now.name == p.name)) {
        let name = &pod.name;
        let identity = before
            .identity(name)
            .ok_or_else(|| StoryError::Wrong(format!("{name} was decommissioned but had no host ID")))?;
        audit::must_leave_once(stage, since, &identity, before.record.as_ref())?;
        let retired = audit::retired_by(&writes, &identity).map(|w| w.sequence);
        let gone = audit::pod_gone(stage, name, since);
        must(
            retired.is_some() && gone.is_some() && retired < gone,
            format!(
                "{name}: host ID {identity} should have been retired (write {retired:?}) before its pod was deleted \
                 (write {gone:?})"
            ),
        )?;
        order.push(format!("{name} left the cluster and was retired before its pod exited"));
    }
    let word = if members > from { "scale out" } else { "scale in" };
    stage.evidence.step(
        &format!("{word} {from} -> {members}"),
        took,
        Some(in_database),
        format!("all members see each other up and normal; {}; no other database restarted", order.join("; ")),
    );
    cleanup::follow(stage).await
}

/// Scales to zero, runs `meanwhile`, and waits until the same members are back.
pub(crate) async fn stop_and_start(
    stage: &Stage,
    meanwhile: impl FnOnce() -> Result<(), StoryError>,
) -> Result<(), StoryError> {
    let before = stage.seen();
    stage.sandbox.scale(0)?;
    stage.until("all pods to exit", PATIENCE, |seen| seen.pods.is_empty()).await?;
    meanwhile()?;
    stage.sandbox.scale(before.replicas)?;
    let after = stage.until("all members", PATIENCE, |seen| seen.is_settled(before.pods.len())).await?;
    shared::check_same_members(&before, &after)
}

/// A launcher starts a database that died so soon again, on a loaded machine too: the first pause is a second.
pub(super) const RESTARTED_WITHIN: Duration = Duration::from_secs(15);

/// Kills a database and waits until its launcher has it back.
///
/// # Errors
/// When it does not come back.
pub async fn kill_database(stage: &mut Stage, pod: &str) -> Result<(), StoryError> {
    let before = stage.seen();
    let pid = before.database_pid(pod).ok_or_else(|| StoryError::Wrong(format!("{pod} runs no database")))?;
    let identity = before.identity(pod);
    let begun = Instant::now();
    stage.say(format!("SIGKILL to the database of {pod} (PID {pid}); its launcher restarts it"));
    crate::sandbox::process_tree::kill([pid]);
    stage.killed += 1;
    let members = before.pods.len();
    let mut restarted: Option<Duration> = None;
    let seen = stage
        .until(&format!("{pod} serving again"), PATIENCE, |seen| {
            let new = seen.database_pid(pod).filter(|p| *p != pid);
            if new.is_some() && restarted.is_none() {
                restarted = Some(begun.elapsed());
            }
            new.is_some() && seen.is_settled(members)
        })
        .await?;
    must(seen.identity(pod) == identity, format!("{pod} came back with a different host ID"))?;
    must(
        restarted.is_some_and(|after| after <= RESTARTED_WITHIN),
        format!("the database of {pod} was not restarted within {} s", RESTARTED_WITHIN.as_secs()),
    )?;
    stage.evidence.step(
        &format!("kill -9 the database of {pod}"),
        begun.elapsed(),
        Some(begun.elapsed().saturating_sub(restarted.unwrap_or_default())),
        format!("restarted by its launcher after {:.1} s, same host ID", restarted.unwrap_or_default().as_secs_f64()),
    );
    Ok(())
}

/// Kills the coordinator's agent and waits for the next one. Returns how long that took.
///
/// # Errors
/// When nobody takes over, at a higher epoch, or a database is restarted.
pub async fn kill_coordinator(stage: &mut Stage, label: &str) -> Result<Duration, StoryError> {
    kill_coordinator_watching(stage, label, |_| {}).await
}

async fn kill_coordinator_watching(
    stage: &mut Stage,
    label: &str,
    watch: impl FnMut(&super::Snapshot),
) -> Result<Duration, StoryError> {
    let failover = shared::kill_coordinator(stage, Duration::from_secs(60), watch).await?;
    stage.evidence.step(label, failover.took, None, failover.summary);
    Ok(failover.took)
}

/// A ring is looked at about once a second: what is seen so long after a moment was so after that moment.
pub(super) const LOOKED_AGAIN: Duration = Duration::from_millis(1500);

/// Scales in and kills the coordinator while the member is leaving.
///
/// That it happened inside LEAVING is proven: the ring is seen leaving also after the kill, or the step fails.
///
/// # Errors
/// When the leave does not complete once, at a higher epoch, with no other database restarted.
pub async fn kill_coordinator_while_leaving(stage: &mut Stage, members: u32) -> Result<(), StoryError> {
    let before = stage.seen();
    let leaver = before.pods.last().map(|p| p.name.clone()).unwrap_or_default();
    let old = before.identity(&leaver).ok_or_else(|| StoryError::Wrong(format!("{leaver} has no host ID")))?;
    let pids = before.pids_but(&leaver);
    let since = audit::next(stage);
    let begun = Instant::now();
    stage.say(format!("the coordinator will be killed once {leaver} is decommissioning"));
    stage.sandbox.scale(members)?;
    stage
        .until(&format!("{leaver} leaving"), PATIENCE, |seen| seen.phase(&leaver) == Some(DatabasePhase::Leaving))
        .await?;
    let killed = Instant::now();
    let mut last_leaving = Duration::ZERO;
    let mut look = |seen: &super::Snapshot| {
        if seen.peers_see_leaving(&leaver, &old) || seen.phase(&leaver) == Some(DatabasePhase::Leaving) {
            last_leaving = killed.elapsed();
        }
    };
    kill_coordinator_watching(stage, "kill -9 the coordinator during the decommission", &mut look).await?;
    stage.say(format!("the new coordinator continues until peers confirm that {leaver} has left"));
    let seen = stage
        .until(&format!("{members} members"), PATIENCE, |seen| {
            look(seen);
            seen.is_settled(usize::try_from(members).unwrap_or(0))
        })
        .await?;
    must(
        last_leaving > LOOKED_AGAIN,
        format!("{leaver} had finished decommissioning when the coordinator was killed, so failover was not tested"),
    )?;
    seen.must_run(&pids, "while the coordinator changed")?;
    audit::must_leave_once(stage, since, &old, before.record.as_ref())?;
    stage.evidence.step(
        &format!("scale in to {members} across the failover"),
        begun.elapsed(),
        None,
        format!(
            "still decommissioning {:.1} s after the kill; decommissioned exactly once, no other database restarted",
            last_leaving.as_secs_f64()
        ),
    );
    Ok(())
}

/// What is answered already when the API stops may still be decided on for so long.
const LAST_ANSWERS: Duration = Duration::from_millis(500);

/// Looks on while the API is away: no database becomes another process, rows are acknowledged, nobody acts. Returns how
/// many rows.
///
/// # Errors
/// When anything else happens.
pub async fn look_on_without_api(
    stage: &Stage,
    how_long: Duration,
    pids: &BTreeMap<String, Option<u32>>,
) -> Result<u64, StoryError> {
    tokio::time::sleep(LAST_ANSWERS).await;
    stage.until("the API outage to be observed", PATIENCE, |seen| !seen.api).await?;
    let rows = stage.writer.as_ref().map_or(0, |w| w.acknowledged());
    let last = stage.last_decisions().await?;
    stage
        .watch_for(how_long, |seen| {
            must(!seen.api, "the API answered although it was stopped")?;
            seen.must_run(pids, "during the API outage")
        })
        .await?;
    let acts = super::acts(&stage.decided_after(&last).await?);
    must(acts.is_empty(), format!("the coordinator acted during the API outage: {}", acts.join("; ")))?;
    let written = stage.writer.as_ref().map_or(0, |w| w.acknowledged()).saturating_sub(rows);
    must(stage.writer.is_none() || written > 0, "no row was acknowledged during the API outage")?;
    Ok(written)
}

/// Exactly one pilot coordinates by its own word.
pub(super) fn has_one_coordinator(seen: &super::Snapshot) -> bool {
    let leads =
        |s: &&steps::pilot::state::StateDocument| matches!(s.me.role, protocol::report::Role::Coordinator { .. });
    seen.states.values().filter(leads).count() == 1
}

/// Stops the API for a while: databases serve, nobody restarts, nothing is decided; afterwards one coordinator.
///
/// # Errors
/// When anything else happens.
pub async fn api_outage(stage: &mut Stage, how_long: Duration) -> Result<(), StoryError> {
    let before = shared::settled(stage).await?;
    let pids = before.pids_but("");
    stage.say("databases must keep serving, with no restarts and no new operations");
    stage.sandbox.stop_api().await;
    let looked = look_on_without_api(stage, how_long, &pids).await;
    let begun = Instant::now();
    stage.say("the API server is back: waiting for exactly one coordinator");
    stage.sandbox.start_api().await?;
    let written = looked?;
    let seen = stage
        .until("one coordinator again", PATIENCE, |seen| has_one_coordinator(seen) && seen.is_settled(pids.len()))
        .await?;
    seen.must_run(&pids, "when the API returned")?;
    stage.evidence.step(
        &format!("API server down for {} s", how_long.as_secs()),
        begun.elapsed(),
        None,
        format!(
            "{written} rows acknowledged meanwhile, no action taken, no database restarted; one coordinator afterwards"
        ),
    );
    Ok(())
}

/// Stops the writer, reads everything back, and notes the totals.
///
/// # Errors
/// When an acknowledged row is missing, or nothing was acknowledged for too long.
pub async fn settle_accounts(stage: &mut Stage) -> Result<(), StoryError> {
    let Some(writer) = &mut stage.writer else {
        return Ok(());
    };
    stage.note.send_replace("the client has stopped writing; reading back everything that was acknowledged".to_owned());
    let locate = |at: Duration| format!("starting {} s after the first row", at.as_secs());
    rows::verify(writer, &stage.excused, locate, &mut stage.evidence).await?;
    if let Some(bulk) = &stage.bulk {
        rows::read_back(bulk, "large rows acknowledged at QUORUM and read back", &mut stage.evidence).await?;
    }
    Ok(())
}

/// Counts, in the API's audit log, writes of older epochs that were refused and such that were committed after a
/// newer stamp of the same object.
pub fn judge_epochs(stage: &mut Stage) {
    let epochs = {
        let api = stage.sandbox.api().lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        audit::judge_epochs(api.audit().entries())
    };
    let mut seen = format!("{} rejected, {} committed after a newer epoch", epochs.refused, epochs.late.len());
    if !epochs.late.is_empty() {
        seen.push_str(&format!(": {}", epochs.late.join("; ")));
    }
    stage.evidence.fact("writes from deposed coordinators", seen, epochs.late.is_empty());
}

/// Notes how many databases ended although nobody had asked for it, beyond those that the story killed.
pub fn judge_restarts(stage: &mut Stage, killed: u64) {
    let ends: u64 = stage.seen().unintended_ends().values().sum();
    let more = ends.saturating_sub(killed);
    stage.evidence.fact("unexpected database restarts", format!("{more} (killed on purpose: {killed})"), more == 0);
}
