//! The lines for Cassandra in several datacenters. Each runs a whole ring instead of one sandbox, and none runs by default.

use crate::harness::{self, Harness};
use libtest_mimic::Trial;
use simulation::database::ClientError;
use simulation::database::cassandra::datacenters::lines::{LINES, Line};
use simulation::scenario::runner::Summary;
use std::sync::Arc;
use tokio::runtime::Runtime;

pub(super) fn names() -> impl Iterator<Item = &'static str> {
    LINES.iter().map(|line| line.name)
}

/// Whether this selector matches a scenario.
pub(super) fn has_scenario(name: &str, text: &str) -> bool {
    LINES.iter().any(|line| line.name == name && line.count(&[text]) > 0)
}

/// A test for each line that has a selected scenario.
pub(super) fn trials(harness: &Harness, runtime: &Arc<Runtime>) -> Vec<Trial> {
    let selected = LINES.iter().filter(|line| line.count(&harness.texts(line.name)) > 0);
    selected.map(|line| trial(line, harness, Arc::clone(runtime))).collect()
}

fn trial(line: &'static Line, harness: &Harness, runtime: Arc<Runtime>) -> Trial {
    let texts: Vec<String> = harness.texts(line.name).into_iter().map(str::to_owned).collect();
    let trial = Trial::ignorable_test(line.name, move || {
        let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
        if let Some(why) = line.obstacle() {
            return Ok(harness::skip(line.count(&texts), &format!("sandbox scenarios, {}", line.name), &why));
        }
        let mut summary = Summary::default();
        let started = runtime.block_on(run_line(line, &texts, &mut summary));
        started.map_err(|error| format!("cannot start the ring: {error}"))?;
        harness::conclude(&summary)
    });
    trial.with_ignored_flag(true)
}

async fn run_line(line: &Line, texts: &[&str], summary: &mut Summary) -> Result<(), ClientError> {
    let folder = tempfile::tempdir()?;
    println!("\nrunning {} scenarios of {} in {}", line.count(texts), line.name, folder.path().display());
    let passed = line.run(texts, folder.path(), summary).await?;
    super::keep_if_wanted(folder, passed);
    Ok(())
}
