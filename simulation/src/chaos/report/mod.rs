//! The HTML report. It is one file without scripts, and loads nothing.

mod timeline;

use super::check::Verdict;
use super::console::clock;
use super::faults::Injected;
use super::history::{Counts, Operation};
use super::run::Findings;
use std::time::Duration;

const STYLE: &str = include_str!("style.css");
/// The violations that are shown for each check. The history has the operations of all.
const MOST_VIOLATIONS: usize = 10;

/// What the report says about the run besides its findings.
pub(super) struct Heading<'a> {
    /// The database and its version.
    pub(super) database: &'a str,
    /// The command that repeats the run.
    pub(super) command: &'a str,
    /// How the clients used the database.
    pub(super) usage: &'a str,
    /// Faults that were left out, and guards that were off.
    pub(super) notes: &'a [String],
}

pub(super) fn render(heading: &Heading<'_>, findings: &Findings) -> String {
    let title = format!("Chaos run on {}", escape(heading.database));
    let passed = findings.verdicts.iter().all(Verdict::is_passed);
    let result = colored(passed, if passed { "passed" } else { "did not pass" });
    let counts = Counts::of(&findings.operations);
    let mut html = vec![
        "<!DOCTYPE html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">".to_owned(),
        format!("<title>{title}</title>\n<style>\n{STYLE}</style>\n<h1>{title}: {result}</h1>"),
        format!("<p><code>{}</code></p>", escape(heading.command)),
        format!("<p>{} Operations in {}: {counts}.</p>", escape(heading.usage), clock(findings.duration)),
    ];
    for note in heading.notes {
        html.push(format!("<p class=\"note\">{}</p>", escape(note)));
    }
    html.push(format!("<h2>Checks</h2>\n{}", verdict_table(&findings.verdicts)));
    html.push(format!("<h2>Timeline</h2>\n{}", timeline::render(findings)));
    for verdict in findings.verdicts.iter().filter(|verdict| !verdict.violations.is_empty()) {
        html.push(violations(verdict));
    }
    html.push(format!("<h2>Faults</h2>\n{}\n</html>\n", fault_table(&findings.faults)));
    html.join("\n")
}

fn verdict_table(verdicts: &[Verdict]) -> String {
    let row = |verdict: &Verdict| {
        vec![escape(verdict.check), colored(verdict.is_passed(), verdict.status.word()), escape(&verdict.detail)]
    };
    table("checks", &["Check", "Result", "Details"], verdicts.iter().map(row))
}

fn violations(verdict: &Verdict) -> String {
    let total = verdict.violations.len();
    let shown = total.min(MOST_VIOLATIONS);
    let mut html = vec![
        format!("<h2>Violated: {}</h2>", escape(verdict.check)),
        format!("<p>{shown} of {total} cases. In each, the last operation contradicts the others.</p>"),
    ];
    let row = |operation: &Operation| {
        vec![
            precise(operation.invoked),
            precise(operation.completed),
            operation.caller.to_string(),
            operation.member.to_string(),
            escape(&operation.call.to_string()),
            escape(&operation.outcome.to_string()),
        ]
    };
    for operations in &verdict.violations[..shown] {
        let columns = ["Invoked", "Completed", "Caller", "Member", "Call", "Outcome"];
        html.push(table("violation", &columns, operations.iter().map(row)));
    }
    html.join("\n")
}

fn fault_table(faults: &[Injected]) -> String {
    let time = |time: Option<Duration>| time.map_or_else(|| "never".to_owned(), clock);
    let row = |fault: &Injected| {
        let gap = fault.gap.map(|gap| gap.to_string()).unwrap_or_default();
        vec![escape(&fault.description), clock(fault.began), time(fault.ended), time(fault.converged), gap]
    };
    table("faults", &["Fault", "Began", "Ended", "Converged", "Write gap"], faults.iter().map(row))
}

/// The cells are HTML.
fn table(class: &str, columns: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let mut html = format!("<table class=\"{class}\">\n<tr><th>{}</th></tr>\n", columns.join("</th><th>"));
    for cells in rows {
        html.push_str(&format!("<tr><td>{}</td></tr>\n", cells.join("</td><td>")));
    }
    html + "</table>"
}

fn colored(passed: bool, text: &str) -> String {
    let class = if passed { "passed" } else { "not-passed" };
    format!("<span class=\"{class}\">{}</span>", escape(text))
}

fn precise(time: Duration) -> String {
    format!("{}.{:03}", clock(time), time.subsec_millis())
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chaos::check::Status;
    use crate::chaos::history::build::ended;
    use crate::chaos::history::{Call, Outcome};
    use crate::chaos::schedule::FaultKind;

    #[test]
    fn text_from_servers_and_users_is_escaped() {
        let text = "<script>";
        let operation = ended(1, 2, Call::Write { key: 7 }, Outcome::Unknown(text.to_owned()));
        let mut verdict = Verdict::new(text, Status::Violated, text.to_owned());
        verdict.violations.push(vec![operation.clone()]);
        let fault = Injected {
            kind: FaultKind::Roll,
            description: text.to_owned(),
            began: Duration::ZERO,
            ended: None,
            converged: None,
            gap: None,
            cost: None,
        };
        let findings = Findings {
            operations: vec![operation],
            faults: vec![fault],
            duration: Duration::from_secs(9),
            verdicts: vec![verdict],
        };
        let html =
            render(&Heading { database: text, command: text, usage: text, notes: &[text.to_owned()] }, &findings);
        assert!(!html.contains(text), "{html}");
        assert!(html.contains("<td>write row 7</td><td>unknown: &lt;script&gt;</td>"), "{html}");
        assert!(html.contains("did not pass"), "{html}");
    }
}
