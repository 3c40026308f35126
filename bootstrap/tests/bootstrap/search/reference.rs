//! Generates the manual's resource references: one page for the fields that kinds share, and one per kind for the rest.

use crate::support::pinned;
use bootstrap::cluster::{API_VERSION, schema};
use bootstrap::database::{ALL, Profile};
use std::cmp::Reverse;
use std::path::Path;

const TABLE_HEAD: &str = "| field | description |\n| --- | --- |\n";
const BOLD: &str = "Fields in **bold** are required if their parent is present, unless they have a default.";
const SHARED_PAGE: &str = "shared-fields.md";
/// Rows that only some kinds share stay on their pages, unless a section saves at least this many words.
const WORTH_A_SECTION: usize = 100;

/// The introduction of a kind's complete reference, and its rows.
fn parts(profile: &Profile) -> (String, Vec<String>) {
    let page = schema::markdown(profile);
    let (introduction, table) = page.split_once(TABLE_HEAD).unwrap();
    (introduction.to_owned(), table.lines().map(|row| format!("{row}\n")).collect())
}

fn page_name(profile: &Profile) -> String {
    format!("{}.md", profile.kind.to_lowercase())
}

/// The rows that read the same for several kinds.
struct Section {
    /// The titles of their databases.
    databases: Vec<&'static str>,
    rows: Vec<String>,
}

impl Section {
    fn is_for_all(&self) -> bool {
        self.databases.len() == ALL.len()
    }

    fn heading(&self) -> String {
        if self.is_for_all() { "All databases".to_owned() } else { self.databases.join(", ") }
    }

    fn saved_words(&self) -> usize {
        self.rows.concat().split_whitespace().count() * (self.databases.len() - 1)
    }

    /// A list item for a kind's page. It names the fields, so that a search of that page finds them.
    fn link(&self) -> String {
        let heading = self.heading();
        let anchor = heading.to_lowercase().replace(',', "").replace(' ', "-");
        let link = format!("[{heading}]({SHARED_PAGE}#{anchor})");
        if self.is_for_all() {
            return format!("- {link}: backups, the pilot, the pods and more\n");
        }
        let paths = self.rows.iter().filter_map(|row| row.split('`').nth(1)?.strip_prefix("spec."));
        let mut fields: Vec<&str> = paths.filter_map(|path| path.split(['.', '[']).next()).collect();
        fields.dedup();
        format!("- {link}: `{}`\n", fields.join("`, `"))
    }
}

/// The sections of the shared page, the most widely shared first.
fn sections() -> Vec<Section> {
    let tables: Vec<(&'static str, Vec<String>)> =
        ALL.iter().map(|profile| (profile.title, parts(profile).1)).collect();
    let mut sections: Vec<Section> = Vec::new();
    for row in tables.iter().flat_map(|(_, rows)| rows) {
        let databases: Vec<&str> =
            tables.iter().filter(|(_, rows)| rows.contains(row)).map(|(title, _)| *title).collect();
        match sections.iter_mut().find(|section| section.databases == databases) {
            Some(section) if section.rows.contains(row) => {}
            Some(section) => section.rows.push(row.clone()),
            None => sections.push(Section { databases, rows: vec![row.clone()] }),
        }
    }
    sections.retain(|section| section.saved_words() >= WORTH_A_SECTION);
    sections.sort_by_key(|section| Reverse(section.databases.len()));
    sections
}

#[test]
fn page_of_shared_fields_is_the_committed_one() {
    let kinds: Vec<String> = ALL.iter().map(|profile| format!("[{}]({})", profile.kind, page_name(profile))).collect();
    let mut page = format!(
        "# Shared fields\n\n\
         Generated from the Rust types. These fields mean the same in several cluster resources, and in the Helm chart's values.\n\
         Each kind has more: {}.\n\n\
         `apiVersion` is `{API_VERSION}`. Unknown fields are rejected. {BOLD}\n",
        kinds.join(", "),
    );
    for section in sections() {
        page.push_str(&format!("\n## {}\n\n{TABLE_HEAD}{}", section.heading(), section.rows.concat()));
    }
    assert!(page.contains("`spec.backup.destination`"), "{page}");
    pinned(&Path::new("../docs/reference").join(SHARED_PAGE), &page);
}

#[test]
fn page_of_each_kind_is_the_committed_one() {
    let sections = sections();
    for profile in ALL {
        let (introduction, mut rows) = parts(profile);
        let mut links = String::new();
        for section in sections.iter().filter(|section| section.databases.contains(&profile.title)) {
            rows.retain(|row| !section.rows.contains(row));
            links.push_str(&section.link());
        }
        let page = format!(
            "{introduction}Its shared fields are described once:\n\n{links}\n\
             The rest follow. {BOLD}\n\n\
             {TABLE_HEAD}{}",
            rows.concat()
        );
        pinned(&Path::new("../docs/reference").join(page_name(profile)), &page);
    }
}
