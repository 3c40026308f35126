//! `docs/reference/cli.md` matches the command line definitions.

mod page;

use page::markdown;
use std::path::Path;

#[test]
fn cli_reference_is_current() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/cli.md");
    if std::env::var_os("REGENERATE").is_some() {
        std::fs::write(&path, markdown()).expect("the page is writable");
    }
    assert!(
        std::fs::read_to_string(&path).unwrap_or_default() == markdown(),
        "docs/reference/cli.md is stale: run `REGENERATE=1 cargo test -p agent --test agent cli_reference` and commit it"
    );
}

#[test]
fn reference_has_nested_commands_and_defaults_but_no_hidden_flags() {
    let page = markdown();
    assert!(page.contains("\n## pilot policy check\n"), "{page}");
    let url = page.lines().find(|line| line.starts_with("| `--url <URL>` |"));
    let ending = "Default: `http://127.0.0.1:7300`. Environment: `PILOT_URL`. |";
    assert!(url.is_some_and(|line| line.ends_with(ending)), "{page}");
    assert!(!page.contains("--cuts"), "{page}");
}

#[test]
fn every_command_is_linked_from_its_parent() {
    let page = markdown();
    for command in page.lines().filter_map(|line| line.strip_prefix("## pilot ")) {
        assert!(page.contains(&format!("](#pilot-{})", command.replace(' ', "-"))), "{command}");
    }
}

#[test]
fn every_shared_flag_of_a_command_is_described_once() {
    let page = markdown();
    let table = page.split("\n## ").find(|section| section.starts_with("Shared flags")).expect("the section");
    let names: Vec<&str> = table.lines().filter_map(|row| row.split(" | ").next()).collect();
    for list in page.lines().filter_map(|line| line.strip_prefix("[Shared flags](#shared-flags): ")) {
        for flag in list.split('`').filter(|word| word.starts_with("--")) {
            let rows = names.iter().filter(|name| name.split(['`', ' ']).any(|word| word == flag));
            assert_eq!(rows.count(), 1, "{flag}");
        }
    }
}

#[test]
fn every_argument_has_a_description() {
    let page = markdown();
    let rows = page.lines().filter(|line| line.starts_with("| `"));
    let bare: Vec<&str> = rows.filter(|row| row.rsplit(" | ").next().is_some_and(|text| text.len() < 8)).collect();
    assert_eq!(bare, [] as [&str; 0]);
}

#[test]
fn every_row_has_as_many_cells_as_its_header() {
    let separators = |row: &str| row.replace("\\|", "").matches('|').count();
    let page = markdown();
    for table in page.split("\n\n").filter(|block| block.starts_with('|')) {
        let header = table.lines().next().expect("a header");
        for row in table.lines() {
            assert_eq!(separators(row), separators(header), "{row}");
        }
    }
}
