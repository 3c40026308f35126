//! Checks the manual's layout: shared pages that hold for all databases, short task pages, and a runbook per alert.

use super::links::{links, resolves};
use super::{files, read};
use std::collections::BTreeSet;
use std::path::Path;

/// The most words that a task page may have, so that one can follow it in an incident.
const TASK_PAGE_WORDS: usize = 3_500;

const SHARED_DIRECTORIES: [&str; 4] = ["docs/start", "docs/concepts", "docs/tasks", "docs/troubleshooting"];

/// Tools and API paths that only one family has.
const DATABASE_COMMANDS: [&str; 8] =
    ["nodetool", "cqlsh", "sstableloader", "_cat/", "_cluster/", "_nodes/", "_plugins/", "_snapshot/"];

const RUNBOOKS: &str = "docs/troubleshooting/alerts";

/// The values of one key in the alert rules, in order.
fn alert_values(key: &str) -> Vec<String> {
    let rules = read("bootstrap/chart/monitoring/alerts.yaml");
    let values: Vec<String> =
        rules.lines().filter_map(|line| line.trim_start().strip_prefix(key)).map(str::to_owned).collect();
    assert!(!values.is_empty(), "no alert rule has `{key}`");
    values
}

#[test]
fn shared_pages_name_no_database_command() {
    let mut found = Vec::new();
    for page in SHARED_DIRECTORIES.iter().flat_map(|directory| files(directory, &["md"])) {
        let text = read(&page);
        let commands = DATABASE_COMMANDS.iter().filter(|command| text.contains(**command));
        found.extend(commands.map(|command| format!("{page}: {command}")));
    }
    assert!(found.is_empty(), "move these to their family's pages:\n{}", found.join("\n"));
}

#[test]
fn task_pages_stay_within_their_word_limit() {
    let mut too_long = Vec::new();
    for page in files("docs/tasks", &["md"]) {
        let words = read(&page).split_whitespace().count();
        if words > TASK_PAGE_WORDS {
            too_long.push(format!("{page}: {words} words"));
        }
    }
    assert!(too_long.is_empty(), "move edge cases from these pages to docs/reference:\n{}", too_long.join("\n"));
}

#[test]
fn alerts_and_runbooks_match_one_to_one() {
    let expected: BTreeSet<String> = alert_values("- alert: ").iter().map(|alert| format!("{alert}.md")).collect();
    let pages = files(RUNBOOKS, &["md"]);
    let names = pages.iter().filter_map(|page| page.rsplit('/').next());
    let runbooks: BTreeSet<String> = names.filter(|name| *name != "index.md").map(str::to_owned).collect();
    assert_eq!(runbooks, expected, "{RUNBOOKS} needs one page per alert");

    let listed = links(&format!("{RUNBOOKS}/index.md"));
    let unlisted: Vec<_> = runbooks.iter().filter(|runbook| !listed.contains(runbook)).collect();
    assert!(unlisted.is_empty(), "add these to {RUNBOOKS}/index.md: {unlisted:?}");
}

#[test]
fn every_alert_rule_has_a_link_that_resolves() {
    let (alerts, urls) = (alert_values("- alert: "), alert_values("runbook_url: "));
    assert_eq!(alerts.len(), urls.len(), "every rule needs one runbook_url");
    for (alert, url) in alerts.iter().zip(urls) {
        assert!(resolves(Path::new(""), &url), "{alert} links to {url}, which does not exist");
    }
}
