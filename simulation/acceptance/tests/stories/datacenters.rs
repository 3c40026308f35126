//! The lines for Cassandra in several datacenters. Each runs a whole ring instead of one sandbox, and none runs by default.

use simulation::database::ClientError;
use simulation::database::cassandra::datacenters::lines::{LINES, Line};
use simulation::scenario::runner::Summary;

pub(super) fn names() -> impl Iterator<Item = &'static str> {
    LINES.iter().map(|line| line.name)
}

/// Whether this selector matches a scenario.
pub(super) fn has_scenario(name: &str, text: &str) -> bool {
    LINES.iter().any(|line| is_named(line, name) && line.count(&[text]) > 0)
}

fn is_named(line: &Line, name: &str) -> bool {
    name == line.name || name == "all"
}

/// Runs the selected scenarios. `is_default` says that `PILOT_STORIES` is not set.
pub(super) async fn run(selectors: &[(&str, &str)], is_default: bool, summary: &mut Summary) {
    for line in LINES {
        let texts: Vec<&str> =
            selectors.iter().filter(|(name, _)| is_named(line, name)).map(|(_, text)| *text).collect();
        let all = line.count(&[""]);
        let selected = line.count(&texts);
        summary.filtered += all - selected;
        if selected == 0 {
            if is_default {
                super::note_too_slow(line.name, all);
            }
        } else if let Some(why) = line.obstacle() {
            summary::skipped(selected, &format!("sandbox scenarios, {}", line.name), &why);
            summary.skipped += selected;
        } else if let Err(error) = run_line(line, &texts, summary).await {
            summary.failed.push(format!("{}: cannot start the ring: {error}", line.name));
            summary.blocked += selected;
        }
    }
}

async fn run_line(line: &Line, texts: &[&str], summary: &mut Summary) -> Result<(), ClientError> {
    let folder = tempfile::tempdir()?;
    println!("\nrunning {} scenarios of {} in {}", line.count(texts), line.name, folder.path().display());
    let passed = line.run(texts, folder.path(), summary).await?;
    super::keep_if_wanted(folder, passed);
    Ok(())
}
