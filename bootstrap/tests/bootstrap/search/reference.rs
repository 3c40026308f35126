//! Generates the manual's resource references: one page for the fields that all kinds share, and one per kind for the rest.

use crate::support::pinned;
use bootstrap::cluster::schema;
use bootstrap::database::{ALL, Profile};
use std::path::Path;

const TABLE_HEAD: &str = "| field | description |\n| --- | --- |\n";
const SHARED_PAGE: &str = "shared-fields.md";

/// The introduction of a kind's complete reference, and its rows.
fn parts(profile: &Profile) -> (String, Vec<String>) {
    let page = schema::markdown(profile);
    let (introduction, table) = page.split_once(TABLE_HEAD).unwrap();
    (introduction.to_owned(), table.lines().map(|row| format!("{row}\n")).collect())
}

fn page_name(profile: &Profile) -> String {
    format!("{}.md", profile.kind.to_lowercase())
}

/// The rows that read the same for every kind.
fn shared_rows() -> Vec<String> {
    let mut shared = parts(ALL[0]).1;
    for profile in ALL {
        let rows = parts(profile).1;
        shared.retain(|row| rows.contains(row));
    }
    shared
}

#[test]
fn page_of_shared_fields_is_the_committed_one() {
    let kinds: Vec<String> = ALL.iter().map(|profile| format!("[{}]({})", profile.kind, page_name(profile))).collect();
    let page = format!(
        "# Shared fields\n\n\
         Generated from the Rust types. These fields mean the same in every cluster resource and in the Helm chart's values.\n\
         Each kind has more: {}.\n\n\
         Fields in **bold** are required if their parent is present.\n\n\
         {TABLE_HEAD}{}",
        kinds.join(", "),
        shared_rows().concat()
    );
    assert!(page.contains("`spec.backup.destination`"), "{page}");
    pinned(&Path::new("../docs/reference").join(SHARED_PAGE), &page);
}

#[test]
fn page_of_each_kind_is_the_committed_one() {
    let shared = shared_rows();
    for profile in ALL {
        let (introduction, mut rows) = parts(profile);
        rows.retain(|row| !shared.contains(row));
        let page = format!(
            "{introduction}This page lists what is specific to {}. [Shared fields]({SHARED_PAGE}) lists the rest, such as the\n\
             backup destination and the pilot's settings.\n\n\
             {TABLE_HEAD}{}",
            profile.title,
            rows.concat()
        );
        pinned(&Path::new("../docs/reference").join(page_name(profile)), &page);
    }
}
