//! Restores random schemas and histories in each mode, with a pilot killed or the destination gone at a random step.
//!
//! The result must be what the manual promises, or a refusal that leaves the live data as it was.

mod dump;
mod history;

use super::cql::{admin, await_no_leftovers, run, set_store_readable, start_with_store};
use super::*;
use dump::{Dump, dump};
use history::History;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use scylla::client::session::Session;

pub(super) const STORIES: &[crate::Story] = stories![
    Setup two_members_start,
    Nothing every_restore_is_right_or_harmlessly_refused,
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Mode {
    MergeTable,
    MergeKeyspace,
    RenameTable,
    RenameKeyspace,
    ReplaceTable,
    ReplaceKeyspace,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Fault {
    KillPilot(usize),
    LoseDestination,
}

async fn two_members_start(stage: &mut Stage) -> Outcome {
    start_with_store(stage, 2).await
}

async fn every_restore_is_right_or_harmlessly_refused(stage: &mut Stage) -> Outcome {
    let seeds = std::env::var("PILOT_RESTORE_SEEDS").unwrap_or("0..3".to_owned());
    let (first, end) = seeds.split_once("..").ok_or("PILOT_RESTORE_SEEDS must be FIRST..END")?;
    let session = &admin(stage).await?;
    for seed in first.parse::<u64>()?..end.parse()? {
        println!("    seed {seed}");
        one_history(stage, session, seed).await.map_err(|error| format!("seed {seed}: {error}"))?;
    }
    Ok(())
}

async fn one_history(stage: &Stage, session: &Session, seed: u64) -> Outcome {
    let keyspace = format!("{}{seed}", if seed.is_multiple_of(2) { "Shop" } else { "shop" });
    let mut history = History::new(keyspace.clone(), StdRng::seed_from_u64(seed));
    run(session, &history.take_script()).await?;
    let saved = dump(session, &keyspace).await?;
    backup(stage, "create").await?;
    history.note_backup();
    history.accident();
    run(session, &history.take_script()).await?;

    // A replacement removes the tombstones that the result of a merge depends on, so those come last.
    let mut modes = [Mode::MergeTable, Mode::RenameTable, Mode::RenameKeyspace, Mode::MergeKeyspace];
    modes.shuffle(&mut history.random);
    for mode in modes.into_iter().chain([Mode::ReplaceTable, Mode::ReplaceKeyspace]) {
        one_restore(stage, session, &mut history, &saved, mode).await.map_err(|error| format!("{mode:?}: {error}"))?;
    }
    run(session, &format!("DROP KEYSPACE IF EXISTS \"{keyspace}\"")).await
}

async fn one_restore(stage: &Stage, session: &Session, history: &mut History, saved: &Dump, mode: Mode) -> Outcome {
    let keyspace = history.keyspace.clone();
    let table = history.tables.choose(&mut history.random).ok_or("no table")?.name.clone();
    let flags = match mode {
        Mode::MergeTable => format!("{keyspace}.{table}"),
        Mode::MergeKeyspace => keyspace.clone(),
        Mode::RenameTable => format!("{keyspace}.{table} --as {keyspace}.copy"),
        Mode::RenameKeyspace => format!("{keyspace} --as copy"),
        Mode::ReplaceTable => format!("{keyspace}.{table} --replace"),
        Mode::ReplaceKeyspace => format!("{keyspace} --replace"),
    };
    let faults = [Fault::KillPilot(0), Fault::KillPilot(1), Fault::LoseDestination];
    let fault = *faults.choose(&mut history.random).ok_or("no fault")?;
    let step = *RestoreStep::ALL.choose(&mut history.random).ok_or("no step")?;
    let delay = Duration::from_millis(history.random.random_range(0..1_500));
    let before = dump(session, &keyspace).await?;
    let error = restore_with_fault(stage, &flags, fault, step, delay).await?;
    println!("    {mode:?} with {fault:?} while {step}: {}", error.as_deref().unwrap_or("complete"));
    await_no_leftovers(stage, session).await?;
    let mut after = dump(session, &keyspace).await?;
    let copy = dump(session, "copy").await?;

    if let Some(error) = error {
        let merges_into = |name: &String| before.contains_key(name) && (mode == Mode::MergeKeyspace || *name == table);
        let may_conflict = match mode {
            Mode::MergeTable | Mode::MergeKeyspace => history.changed_type || saved.keys().any(merges_into),
            Mode::RenameTable | Mode::ReplaceTable => history.changed_type,
            Mode::RenameKeyspace | Mode::ReplaceKeyspace => false,
        };
        let lost_destination = fault == Fault::LoseDestination && step <= RestoreStep::Fetch;
        ensure(lost_destination || may_conflict && error.contains("--as"), format!("needless failure: {error}"))?;
        ensure(copy.is_empty() && !error.contains("partly"), format!("a refusal has changed data: {error}"))?;
        return same(&before, &after);
    }
    let mut expected = before;
    match mode {
        Mode::MergeTable | Mode::MergeKeyspace => {
            for generated in history.tables.iter().filter(|own| mode == Mode::MergeKeyspace || own.name == table) {
                let name = &generated.name;
                let Some(live) = expected.get_mut(name) else {
                    expected.insert(name.clone(), saved[name].clone());
                    continue;
                };
                for (id, rows) in saved[name].partitions.iter().filter(|(id, _)| !generated.deleted.contains(id)) {
                    live.partitions.entry(*id).or_insert_with(|| rows.clone());
                }
                // The table keeps its own definition, and gets the indexes and views that it lacks.
                let merged = &after.get(name).ok_or("a table is gone")?.definition;
                let has_all = ["INDEX", "MATERIALIZED VIEW"]
                    .iter()
                    .all(|kind| merged.contains(kind) || !saved[name].definition.contains(kind));
                ensure(merged.starts_with(&live.definition) && has_all, format!("{name} is now {merged}"))?;
                live.definition.clone_from(merged);
            }
        }
        Mode::RenameTable => {
            let copy = after.remove("copy").ok_or("there is no copy")?;
            ensure(copy.partitions == saved[&table].partitions, format!("{copy:?} differs from {:?}", saved[&table]))?;
            run(session, &format!("DROP TABLE \"{keyspace}\".copy")).await?;
        }
        Mode::RenameKeyspace => {
            same(saved, &copy)?;
            run(session, "DROP KEYSPACE copy").await?;
        }
        Mode::ReplaceTable => drop(expected.insert(table.clone(), saved[&table].clone())),
        Mode::ReplaceKeyspace => expected.clone_from(saved),
    }
    same(&expected, &after)
}

fn same(expected: &Dump, found: &Dump) -> Outcome {
    for name in expected.keys().chain(found.keys()) {
        let (expected, found) = (expected.get(name), found.get(name));
        ensure(expected == found, format!("table {name} should be\n{expected:?}\nbut is\n{found:?}"))?;
    }
    Ok(())
}

/// Runs a restore to its end, and returns its error.
async fn restore_with_fault(
    stage: &Stage,
    flags: &str,
    fault: Fault,
    step: RestoreStep,
    delay: Duration,
) -> Outcome<Option<String>> {
    let request = backup(stage, &format!("restore latest --no-wait --only {flags}")).await?["request"].take();
    let is_ours = |id: &Option<String>| id.as_deref() == request.as_str();
    let outcome = |seen: &Snapshot| state(seen)?.outcomes.iter().find(|outcome| is_ours(&outcome.request)).cloned();
    let inject = async {
        let is_there =
            |seen: &Snapshot| restore(seen).is_some_and(|own| is_ours(&own.request) && own.step >= Some(step));
        stage.until("the step", PATIENCE, |seen| is_there(seen) || outcome(seen).is_some()).await?;
        tokio::time::sleep(delay).await;
        match fault {
            Fault::KillPilot(ordinal) => kill_pilot(stage, &format!("cassandra-{ordinal}")),
            Fault::LoseDestination => set_store_readable(stage, false),
        }
    };
    let follow = async {
        let awaited = |seen: &Snapshot| Some(seen.record.as_ref()?.awaited().next()?.1.operation.to_string());
        stage
            .until("an approval or the end", PATIENCE, |seen| awaited(seen).is_some() || outcome(seen).is_some())
            .await?;
        if let Some(name) = awaited(&stage.seen()) {
            pilot(stage, &["approve", &name]).await?;
        }
        Outcome::Ok(stage.until("the end", PATIENCE, |seen| outcome(seen).is_some()).await.map(drop)?)
    };
    tokio::try_join!(inject, follow)?;
    set_store_readable(stage, true)?;
    stage.until("both members", PATIENCE, |seen| seen.is_settled(2)).await?;
    Ok(outcome(&stage.seen()).ok_or("no outcome")?.error.map(|error| error.to_string()))
}
