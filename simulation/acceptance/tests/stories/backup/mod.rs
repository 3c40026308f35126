//! The lines for backups and restores. Each destroys its cluster, and restores it into new ones.

mod accidents;
mod cassandra;
mod cql;
mod drill;
mod losses;
mod random;
mod search;
mod search_faults;
mod spares;

use super::{Line, SMOKE_LINE};
use protocol::backup::{BackupsRecord, Step};
use protocol::restore::{Restore, RestoreStep};
use simulation::sandbox::backups::variables_file;
use simulation::sandbox::client::{WriterSettings, read_all};
use simulation::sandbox::distribution::search::Release;
use simulation::sandbox::distribution::{Progress, ensure_cassandra_before};
use simulation::sandbox::engine::{Options, Sandbox};
use simulation::sandbox::layout::Layout;
use simulation::sandbox::process::Signal;
use simulation::scenario::runner::Needs::Check;
use simulation::scenario::sandbox::backup::{backup, pilot};
use simulation::scenario::sandbox::policy::with_backup;
use simulation::scenario::sandbox::{Stage, rows};
use simulation::scenario::{ScenarioError, Snapshot, must};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

pub(super) const LINES: &[Line] = &[
    Line { name: "cassandra-backup", stories: cassandra::STORIES, octet: 110, ..SMOKE_LINE },
    Line { name: "cassandra-accidents", stories: accidents::STORIES, octet: 116, ..SMOKE_LINE },
    Line { name: "cassandra-spares", stories: spares::STORIES, octet: 248, ..SMOKE_LINE },
    Line { name: "cassandra-random-restores", stories: random::STORIES, octet: 118, ..SMOKE_LINE },
    Line {
        name: "cassandra-4-accidents",
        stories: accidents::STORIES,
        database: || Ok(Arc::new(ensure_cassandra_before(Progress::Shown)?)),
        octet: 120,
        ..SMOKE_LINE
    },
    Line {
        name: "cassandra-4-backup",
        stories: &[
            super::SMOKE[0],
            super::SMOKE[1],
            (Check, "rows_are_read_back", |s| Box::pin(rows::all_rows(s))),
            super::RESTORE,
        ],
        database: || Ok(Arc::new(ensure_cassandra_before(Progress::Shown)?)),
        octet: 109,
        ..SMOKE_LINE
    },
    Line { name: "cassandra-damage", stories: losses::DAMAGE, octet: 122, ..SMOKE_LINE },
    Line { name: "cassandra-exclusions", stories: losses::EXCLUSIONS, octet: 124, ..SMOKE_LINE },
    Line { name: "cassandra-drill", stories: drill::CASSANDRA, octet: 100, ..SMOKE_LINE },
    super::search::line("opensearch-drill", drill::SEARCH, 102, || search::secure(Release::OPENSEARCH_SECURE)),
    super::search::line("elasticsearch-drill", drill::SEARCH, 103, || search::secure(Release::ELASTICSEARCH)),
    super::search::line("opensearch-damage", search_faults::DAMAGE, 236, || search::secure(Release::OPENSEARCH_SECURE)),
    super::search::line("elasticsearch-damage", search_faults::DAMAGE, 238, || search::secure(Release::ELASTICSEARCH)),
    super::search::line("opensearch-allocation", search_faults::ALLOCATION, 240, || {
        search::secure(Release::OPENSEARCH_SECURE)
    }),
    super::search::line("elasticsearch-allocation", search_faults::ALLOCATION, 241, || {
        search::secure(Release::ELASTICSEARCH)
    }),
    super::search::line("opensearch-backup", search::STORIES, 112, || search::secure(Release::OPENSEARCH_SECURE)),
    super::search::line("elasticsearch-backup", search::STORIES, 114, || search::secure(Release::ELASTICSEARCH)),
];

const PATIENCE: Duration = Duration::from_secs(600);

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;

thread_local! {
    /// The rows that were acknowledged before the newest backup.
    static ACKNOWLEDGED: RefCell<BTreeSet<u64>> = RefCell::default();
}

/// A list of scenarios, each named after its function.
macro_rules! stories {
    ($($needs:ident $name:ident),+ $(,)?) => {
        &[$((simulation::scenario::runner::Needs::$needs, stringify!($name), |stage| Box::pin(super::judged($name(stage))))),+]
    };
}
use stories;

async fn judged(scenario: impl Future<Output = Outcome>) -> Result<(), ScenarioError> {
    scenario.await.map_err(|error| error.to_string().into())
}

fn ensure(holds: bool, message: impl Into<String>) -> Outcome {
    Ok(must(holds, message)?)
}

/// A path that outlives the line's clusters.
fn beside(stage: &Stage, name: &str) -> PathBuf {
    stage.sandbox.options().layout.root().with_file_name(name)
}

/// Destroys the cluster with its volumes. The new one's pods start after `hold_starts(false)`.
async fn recreate(stage: &mut Stage, replicas: u32, variables: &str, settings: Option<&str>) -> Outcome {
    let old = stage.sandbox.options().clone();
    let layout = Layout::new(beside(stage, &format!("{:04x}", rand::random::<u16>())));
    let options = Options { layout: layout.clone(), replicas: 0, octet: old.octet ^ 1, ..old.clone() };
    let sandbox = Sandbox::start_with_settings(options, settings).await?;
    sandbox.hold_starts(true);
    sandbox.scale(replicas)?;
    std::fs::write(variables_file(&layout), variables)?;
    let destroyed = std::mem::replace(stage, Stage::new(sandbox));
    stage.evidence = destroyed.evidence;
    drop(destroyed.sandbox);
    for process in simulation::sandbox::home::processes_of(old.layout.root()) {
        simulation::sandbox::process::signal(process.pid, Signal::Kill);
    }
    let volumes = old.layout.root().join("volumes");
    Ok(stage
        .until_true("no volumes", PATIENCE, || async { std::fs::remove_dir_all(&volumes).is_ok() || !volumes.exists() })
        .await?)
}

fn state(seen: &Snapshot) -> Option<&BackupsRecord> {
    seen.record.as_ref()?.jobs.backups.as_deref()
}

/// Waits until the pilots have backed up a new or restored cluster.
async fn await_due_backup(stage: &Stage) -> Outcome {
    let is_done = |seen: &Snapshot| {
        let is_idle = state(seen).is_some_and(|state| state.task.is_none());
        is_idle && seen.record.as_ref().is_some_and(|record| record.jobs.protection.due.is_none())
    };
    Ok(stage.until("the automatic backup", PATIENCE, is_done).await.map(drop)?)
}

async fn await_step(stage: &Stage, step: Step) -> Outcome {
    let is_at =
        |seen: &Snapshot| state(seen).and_then(|state| state.task.as_ref()).is_some_and(|task| task.step == step);
    Ok(stage.until(&step.to_string(), PATIENCE, is_at).await.map(drop)?)
}

fn restore(seen: &Snapshot) -> Option<Restore> {
    seen.record.as_ref()?.jobs.backup_details.restore.clone()
}

/// Waits until the running restore has come to this step, or further.
async fn await_restore_step(stage: &Stage, step: RestoreStep) -> Outcome {
    let is_there = |seen: &Snapshot| {
        let task = state(seen).and_then(|state| state.task.as_ref());
        task.zip(restore(seen)).is_some_and(|(task, restore)| task.id == restore.task && restore.step >= Some(step))
    };
    Ok(stage.until(&step.to_string(), PATIENCE, is_there).await.map(drop)?)
}

async fn await_readiness(stage: &Stage, pod: &str, is_ready: bool) -> Outcome {
    let address = stage.pod(pod)?.address;
    let has_it = || async { simulation::sandbox::engine::get(address, "/readyz").await.is_some() == is_ready };
    Ok(stage.until_true(&format!("readiness {is_ready}"), PATIENCE, has_it).await?)
}

/// Sets the policy's `backup` section, and waits until every pilot uses it.
async fn set_policy(stage: &Stage, section: &str) -> Outcome {
    let old: Vec<String> = stage.seen().states.values().map(|state| state.policy.hash.clone()).collect();
    let options = stage.sandbox.options();
    std::fs::write(options.layout.policy(), with_backup(&options.policy, section))?;
    let is_used = |seen: &Snapshot| {
        seen.states.values().filter(|state| !old.contains(&state.policy.hash)).count() == seen.pods.len()
    };
    Ok(stage.until("the new policy", PATIENCE, is_used).await.map(drop)?)
}

fn kill_pilot(stage: &Stage, pod: &str) -> Outcome {
    ensure(stage.sandbox.signal(pod, "pilot", Signal::Kill), format!("{pod} runs no pilot"))
}

async fn fails_with(stage: &Stage, command: &str, text: &str) -> Outcome {
    let result = backup(stage, command).await;
    let error = result.err().ok_or(format!("`{command}` succeeded"))?.to_string();
    println!("    {error}");
    ensure(error.contains(text), format!("`{command}` should have failed with `{text}`: {error}"))
}

async fn approve(stage: &Stage, pending: &serde_json::Value) -> Outcome {
    Ok(pilot(stage, &["approve", pending["approval"].as_str().ok_or("no approval is needed")?]).await.map(drop)?)
}

fn note_acknowledged(stage: &Stage) {
    ACKNOWLEDGED.set(stage.writer.as_ref().map(|writer| writer.numbers()).unwrap_or_default());
}

async fn check_acknowledged(stage: &mut Stage, client: &WriterSettings, label: &str) -> Outcome {
    let contacts = stage.sandbox.contacts().borrow().clone();
    let (expected, found) =
        (ACKNOWLEDGED.with_borrow(Clone::clone), read_all(stage.sandbox.database().entry(), &contacts, client).await?);
    let seen =
        format!("{} acknowledged before the backup, {} missing", expected.len(), expected.difference(&found).count());
    let is_whole = !expected.is_empty() && expected.is_subset(&found);
    stage.evidence.fact(label, seen.clone(), is_whole);
    ensure(is_whole, seen)
}
