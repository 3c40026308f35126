//! Carries out a stored journal: observe, decide, write once, and repeat.

use super::api::{Api, ApiError};
use super::decide::{Decision, Dependents, Interference, Write, decide};
use super::journal::{Journal, Step};
use super::object::{Key, Objects, POD};
use super::task;
use crate::cli::output::text::{duration, quiet};
use std::time::{Duration, Instant};

const POLL_EVERY: Duration = Duration::from_millis(500);
/// Without a probe, a server that crashes at each start is ready in between.
const READY_FOR: Duration = Duration::from_secs(15);
const REPORT_EVERY: Duration = Duration::from_secs(15);

#[derive(Debug, thiserror::Error)]
pub(super) enum Stopped {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Interference(#[from] Interference),
    #[error("another `pilot adopt` has changed {0}: let that one finish")]
    Concurrent(Key),
    #[error("{0} has failed, with the output above")]
    Task(Key),
    #[error("timed out waiting for {0}")]
    TimedOut(String),
}

pub(super) async fn run(api: &Api, journal: &mut Journal, timeout: Duration) -> Result<(), Stopped> {
    while let Some(step) = journal.remaining().first() {
        eprintln!("[{}/{}] {step}", journal.done + 1, journal.steps.len());
        let seen = match finish(api, journal, step, timeout).await {
            // A quota or policy must not keep the server down.
            Err(Stopped::Api(error)) if error.is_rejection() && matches!(step, Step::Reserve { .. }) => {
                eprintln!("  warning: skipped, so never apply the old manifests again: {}", quiet(&error.message));
                observe(api, journal).await?
            }
            result => result?,
        };
        journal.done += 1;
        store(api, journal, &seen).await?;
    }
    if journal.is_undo {
        let seen = observe(api, journal).await?;
        api.write(&Write::Delete(journal.key(), Dependents::Background), &seen).await?;
    }
    Ok(())
}

/// Stores the journal in place of the one in `seen`, if that has any.
pub(super) async fn store(api: &Api, journal: &Journal, seen: &Objects) -> Result<(), Stopped> {
    let write = match seen.find(&journal.key()) {
        Some(_) => Write::Update(journal.to_secret()),
        None => Write::Create(journal.to_secret()),
    };
    if api.write(&write, seen).await? { Ok(()) } else { Err(Stopped::Concurrent(journal.key())) }
}

/// Pods are read after their workload, which could create more. The journal is last, so it was current for all of them.
async fn observe(api: &Api, journal: &Journal) -> Result<Objects, Stopped> {
    let mut seen = Objects::default();
    let keys = Vec::from_iter(journal.inputs().into_iter().filter(|key| key.kind != POD));
    api.read(&keys, &mut seen).await?;
    api.list(POD, &mut seen).await?;
    api.read(&[journal.key()], &mut seen).await?;
    match seen.find(&journal.key()).map(Journal::read) {
        Some(Ok(stored)) if stored == *journal => Ok(seen),
        Some(_) | None => Err(Stopped::Concurrent(journal.key())),
    }
}

/// Returns the objects that show the step to be done.
async fn finish(api: &Api, journal: &Journal, step: &Step, timeout: Duration) -> Result<Objects, Stopped> {
    let mut last_write = None;
    let mut progress = Instant::now();
    let mut unfinished = progress;
    let mut next_report = progress + POLL_EVERY * 4;
    loop {
        let seen = observe(api, journal).await?;
        let decision = decide(journal, step, &seen)?;
        if decision != Decision::Advance {
            unfinished = Instant::now();
        }
        let awaited = match decision {
            Decision::Advance if *step == Step::AwaitOriginal && unfinished.elapsed() < READY_FOR => {
                tokio::time::sleep(POLL_EVERY).await;
                continue;
            }
            Decision::Advance => {
                report_task(step, &seen);
                return Ok(seen);
            }
            Decision::Failed(pod) => {
                report_task(step, &seen);
                api.write(&Write::Delete(pod.clone(), Dependents::Background), &seen).await?;
                return Err(Stopped::Task(pod));
            }
            Decision::Wait(awaited) => awaited,
            Decision::Write(write) => {
                let (key, verb) = describe(&write);
                // A write that something keeps reverting is no progress.
                if api.write(&write, &seen).await? && last_write.as_ref() != Some(&write) {
                    eprintln!("  {verb} {key}");
                    last_write = Some(write);
                    progress = Instant::now();
                    continue;
                }
                format!("{key} to stay {verb}")
            }
        };
        if progress.elapsed() >= timeout {
            return Err(Stopped::TimedOut(quiet(&awaited)));
        }
        if Instant::now() >= next_report {
            eprintln!("  waiting for {} ({})", quiet(&awaited), duration(progress.elapsed().as_secs()));
            next_report = Instant::now() + REPORT_EVERY;
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

fn describe(write: &Write) -> (Key, &'static str) {
    match write {
        Write::Create(object) => (Key::of(object), "created"),
        Write::Update(object) => (Key::of(object), "changed"),
        Write::Patch(key, _) => (key.clone(), "changed"),
        Write::Delete(key, _) => (key.clone(), "deleted"),
    }
}

fn report_task(step: &Step, seen: &Objects) {
    let Step::Run { pod, .. } = step else { return };
    for line in seen.find(&Key::of(pod)).into_iter().flat_map(task::messages) {
        eprintln!("  {}", quiet(line));
    }
}
