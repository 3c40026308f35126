//! Cassandra with passwords, and nodes that stay down.

use super::cql::{admin, client, run, start_with_store_and_tokens};
use super::*;
use simulation::scenario::sandbox::{spares, steps};

pub(super) const STORIES: &[crate::Story] = stories![
    Setup cluster_allows_spares,
    Nothing backup_runs_and_two_nodes_die_in_a_row,
    Nothing silent_node_wakes_during_the_takeover,
    Nothing damaged_member_gets_a_spare,
    Nothing degraded_backup_is_restored,
];

async fn await_gates(stage: &Stage) -> Outcome {
    let are_recorded = |seen: &Snapshot| seen.record.as_ref().is_some_and(|record| record.gated_members.0.len() == 3);
    Ok(stage.until("three start gates", PATIENCE, are_recorded).await.map(drop)?)
}

async fn cluster_allows_spares(stage: &mut Stage) -> Outcome {
    // A repair starts one JVM for each range.
    start_with_store_and_tokens(stage, 3, 1).await?;
    let servers = stage.until("the cleanups", PATIENCE, |seen| seen.is_settled(3)).await?.pids_but("");
    let policy = format!("{}  replace: {{ after: 30s }}\n", stage.sandbox.options().policy);
    std::fs::write(stage.sandbox.options().layout.policy(), policy)?;
    await_gates(stage).await?;
    stage.seen().must_run(&servers, "for the start gate")?;
    stage.start_writing(client(stage)?);
    Ok(steps::first_rows(stage).await?)
}

async fn backup_runs_and_two_nodes_die_in_a_row(stage: &mut Stage) -> Outcome {
    let back_up = async |stage: &mut Stage| {
        note_acknowledged(stage);
        backup(stage, "create").await?;
        backup(stage, "verify").await.map(drop)
    };
    spares::two_nodes_die_around(stage, back_up).await?;
    let record = stage.seen().record.ok_or("there is no cluster state")?;
    let warnings = format!("{:?}", record.jobs.backup_details.warnings);
    ensure(warnings.contains("it has 2 of 3 members"), format!("the backup's warnings are {warnings}"))
}

async fn silent_node_wakes_during_the_takeover(stage: &mut Stage) -> Outcome {
    await_gates(stage).await?;
    Ok(spares::silent_node_wakes_while_its_spare_joins(stage).await?)
}

async fn damaged_member_gets_a_spare(stage: &mut Stage) -> Outcome {
    await_gates(stage).await?;
    Ok(spares::damaged_member_is_copied_again(stage, |file| {
        file.contains("/system/local-") && file.ends_with("-Data.db")
    })
    .await?)
}

async fn degraded_backup_is_restored(stage: &mut Stage) -> Outcome {
    rows::all_rows(stage).await?;
    stage.writer = None;
    run(&admin(stage).await?, "TRUNCATE tour.rows").await?;
    let pending = backup(stage, "restore latest --replace").await?;
    let notes = restore(&stage.seen()).map(|restore| restore.notes).unwrap_or_default();
    let notes = notes.iter().map(|note| note.as_str()).collect::<Vec<_>>().join("; ");
    ensure(notes.contains("members were down"), format!("the restore's notes are {notes}"))?;
    approve(stage, &pending).await?;
    backup(stage, "wait").await?;
    check_acknowledged(stage, &client(stage)?, "restored from a backup of two members").await
}
