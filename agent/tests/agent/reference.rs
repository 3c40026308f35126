//! The generated reference of the state document is the one that is committed.

#![allow(clippy::unwrap_used, reason = "all of this is tests")]

mod page;

use agent::http::reference;
use std::path::Path;

/// How the committed files are renewed.
const REGENERATE: &str = "REGENERATE=1 cargo test -p agent --test agent reference";

/// Compares a generated text with the committed file; writes it instead where that was asked for.
fn check(name: &str, generated: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference").join(name);
    if std::env::var_os("REGENERATE").is_some() {
        std::fs::write(&path, generated).unwrap();
    }
    let committed = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(committed == generated, "docs/reference/{name} is stale: regenerate it with `{REGENERATE}` and commit it");
}

#[test]
fn the_state_reference_is_not_stale() {
    check("state.md", &page::markdown());
}

#[test]
fn the_state_schema_is_not_stale() {
    check("state.schema.json", &format!("{}\n", serde_json::to_string_pretty(&reference::schema()).unwrap()));
}

#[test]
fn every_type_that_the_page_links_to_is_told_on_it() {
    let page = page::markdown();
    for link in page.split("](#").skip(1).filter_map(|rest| rest.split(')').next()) {
        assert!(page.to_lowercase().contains(&format!("\n## {link}\n")), "{link}");
    }
}

#[test]
fn every_section_of_the_page_has_a_type() {
    let page = page::markdown();
    assert!(!page.contains("\nType: anything."), "a type in `DESCRIBED` is not in the schema");
}

#[test]
fn every_rule_and_every_condition_is_told_in_the_operations_guide() {
    let page = include_str!("../../../docs/reference/conditions-events.md");
    let told = |word: &str| page.lines().any(|line| line.starts_with(&format!("| `{word}` |")));
    for rule in policies::plan::Rule::ALL {
        assert!(told(rule.word()), "docs/reference/conditions-events.md does not tell the rule {}", rule.word());
    }
    let of_record = [
        policies::plan::record::SIZE_REFUSED,
        policies::plan::record::DATA_LOST,
        policies::reconcile::versions::VERSION_REFUSED,
    ];
    for condition in of_record
        .into_iter()
        .chain(policies::reconcile::document::CONDITIONS)
        .chain(policies::database::search::conditions::CONDITIONS)
    {
        assert!(told(condition), "docs/reference/conditions-events.md does not tell the condition {condition}");
    }
}
