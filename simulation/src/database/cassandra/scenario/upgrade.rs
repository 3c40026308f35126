//! Another version of the database: members are taken to it and back as long as their data allows it.

use super::roll::roll_by;
use super::tools::{Table, logged};
use super::{PATIENCE, Snapshot, Stage, StoryError, must};
use policies::reconcile::versions::VERSION_REFUSED;
use protocol::database::DatabasePhase;
use std::time::{Duration, Instant};

/// All members are taken to this version, one after the other.
///
/// # Errors
/// When it does not come to that.
pub async fn to_version(stage: &mut Stage, version: &str) -> Result<(), StoryError> {
    roll_by(stage, &format!("roll to {version}"), |sandbox| sandbox.set_database_version(version)).await?;
    let what = format!("all to say that they run {version}");
    let run = |seen: &Snapshot| {
        seen.pods.iter().all(|pod| versions(seen, &pod.name).is_some_and(|(runs, _)| runs == version))
    };
    stage.until(&what, PATIENCE, run).await.map(|_| ())
}

/// All members write their data anew in the form of the version that they run: from then on there is no way back.
///
/// # Errors
/// When it does not come to that.
pub async fn write_anew(stage: &mut Stage) -> Result<(), StoryError> {
    super::maintenance::finalize_upgrade(stage).await?;
    let written =
        |seen: &Snapshot| seen.pods.iter().all(|pod| versions(seen, &pod.name).is_some_and(|(_, form)| form == "5.0"));
    stage.until("all to say that their data lies there in the new form", PATIENCE, written).await.map(|_| ())
}

/// An older version is asked for that cannot read the data: one member is taken away and not started, all others go on, and the
/// version of before brings it back.
///
/// # Errors
/// When it does not come to that.
pub async fn refused_downgrade(stage: &mut Stage, older: &str, present: &str) -> Result<(), StoryError> {
    let before = stage.until("a settled mesh", PATIENCE, |seen| seen.is_settled(seen.pods.len())).await?;
    let begun = Instant::now();
    stage.say(format!("the image is set to {older}, which cannot read the data"));
    stage.sandbox.set_database_version(older)?;
    let refused =
        stage.until("the record to say that a version is refused", PATIENCE, |seen| said(seen).is_some()).await?;
    let why = said(&refused).unwrap_or_default();
    must(why.contains(older) && why.contains(present), format!("the condition says: {why}"))?;
    let held = |seen: &Snapshot| {
        let away = seen.pods.iter().filter(|pod| seen.phase(&pod.name) != Some(DatabasePhase::Serving));
        away.map(|pod| pod.name.clone()).collect::<Vec<_>>()
    };
    // The roll would go on within its pause, if it did.
    tokio::time::sleep(Duration::from_secs(15)).await;
    let now = held(&stage.seen());
    must(now.len() == 1, format!("one member was to be held, these do not serve: {now:?}"))?;
    stage.say(format!("the image is set back to {present}"));
    stage.sandbox.set_database_version(present)?;
    let after = stage
        .until("all members to serve", PATIENCE, |seen| seen.is_settled(before.pods.len()) && said(seen).is_none())
        .await?;
    crate::scenario::steps::check_same_members(&before, &after)?;
    let what = format!("{} held and healed: {why}", now.join(""));
    stage.evidence.step(&format!("downgrade to {older} refused"), begun.elapsed(), None, what);
    Ok(())
}

/// A schema with features of 5.0 makes the pilots refuse 4.1, until the features are removed.
///
/// # Errors
/// If a feature goes unnoticed, or the refusal stays.
pub async fn newer_schema_prevents_a_rollback(stage: &mut Stage) -> Result<(), StoryError> {
    let begun = Instant::now();
    let all_need = |seen: &Snapshot, version: &str| {
        seen.pods.iter().all(|pod| versions(seen, &pod.name).is_some_and(|(_, needs)| needs == version))
    };
    stage.until("data that 4.1 can read", PATIENCE, |seen| all_need(seen, "4.0")).await?;
    let table = Table::open(stage, "newer", "compaction = {'class': 'UnifiedCompactionStrategy'}").await?;
    for cql in [
        "ALTER TABLE newer.rows ADD (name text, embedding vector<float, 2>)",
        "CREATE INDEX by_name ON newer.rows (name) USING 'sai'",
        "CREATE TYPE newer.point (at vector<float, 2>)",
    ] {
        table.execute(cql).await?;
    }
    let features = [
        "SAI index newer.by_name",
        "UnifiedCompactionStrategy of table newer.rows",
        "vector in a column of table newer.rows",
        "vector in type newer.point",
    ];
    let all_logged = || async { features.iter().all(|feature| !logged(stage, "cassandra-0", feature).is_empty()) };
    stage.until_true("each feature in the pilot's log", PATIENCE, all_logged).await?;
    stage.until("data that needs 5.0", PATIENCE, |seen| all_need(seen, "5.0")).await?;
    refused_downgrade(stage, "4.1.10", "5.0.9").await?;
    let table = Table::open(stage, "newer", "comment = ''").await?;
    table.drop_keyspace("newer").await?;
    stage.until("data that 4.1 can read again", PATIENCE, |seen| all_need(seen, "4.0")).await?;
    stage.evidence.step("schema that needs 5.0", begun.elapsed(), None, features.join("; "));
    Ok(())
}

/// What the record says of refused versions.
fn said(seen: &Snapshot) -> Option<String> {
    seen.record.as_ref()?.condition(VERSION_REFUSED).map(|c| c.message.clone())
}

/// The version that this pod's member runs, and the oldest that could read its data.
fn versions(seen: &Snapshot, pod: &str) -> Option<(String, String)> {
    let state = seen.states.get(pod)?;
    let versions = &state.members.iter().find(|m| m.name == state.me.name)?.database.as_ref()?.versions;
    Some((versions.program.clone()?, versions.readable_from.clone()?))
}
