//! Shared code takes what it knows about a database from its profile.

#![allow(clippy::unwrap_used, reason = "a test says what it expects by unwrapping it")]

use bootstrap::chart::profile_file;
use bootstrap::cluster::Cluster;
use bootstrap::database::{self, ALL};
use serde_json::json;
use std::path::{Path, PathBuf};

mod support;
use support::pinned;

/// Relative to this crate.
const SHARED: [&str; 3] = ["src", "chart/templates", "../agent/steps/src/kubernetes"];

fn files(path: &Path) -> Vec<PathBuf> {
    if !path.is_dir() {
        return vec![path.to_owned()];
    }
    std::fs::read_dir(path).unwrap().flat_map(|entry| files(&entry.unwrap().path())).collect()
}

fn is_shared(file: &Path) -> bool {
    let name = file.file_name().unwrap().to_str().unwrap();
    let is_own = ALL.iter().any(|profile| {
        file.parent().unwrap().ends_with(format!("database/{}", profile.family))
            || name == format!("_{}.tpl", profile.family)
    });
    !is_own && !file.ends_with("database/mod.rs") && !name.ends_with("tests.rs")
}

#[test]
fn shared_code_and_templates_name_no_database() {
    let words: Vec<String> = ALL
        .iter()
        .flat_map(|profile| {
            [profile.name.to_owned(), profile.client_port.number.to_string(), profile.peer_port.number.to_string()]
        })
        .collect();
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let shared: Vec<_> =
        SHARED.iter().flat_map(|path| files(&root.join(path))).filter(|file| is_shared(file)).collect();
    assert!(shared.len() > 40, "{shared:?}");
    let mut found = Vec::new();
    for file in shared {
        for (number, line) in (1..).zip(std::fs::read_to_string(&file).unwrap().lines()) {
            // Re-exports keep released paths working.
            if !line.starts_with("pub use ") && words.iter().any(|word| line.to_lowercase().contains(word)) {
                found.push(format!("{}:{number}: {}", file.display(), line.trim()));
            }
        }
    }
    assert!(found.is_empty(), "take these from the Profile, or move them to src/database:\n{}", found.join("\n"));
}

#[test]
fn chart_profiles_are_generated_from_the_profiles() {
    for profile in ALL {
        pinned(Path::new(&format!("chart/profiles/{}.yaml", profile.name)), &profile_file(profile).unwrap());
    }
    let committed = files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("chart/profiles"));
    assert_eq!(committed.len(), ALL.len(), "{committed:?}");
}

#[test]
fn kind_selects_the_profile_and_the_stateful_set_records_it() {
    for &profile in ALL {
        let text = format!(
            "{{apiVersion: pilotmesh.io/v1alpha1, kind: {}, metadata: {{name: orders}}, spec: {{members: 3, \
             pilot: {{image: p}}, storage: {{size: 1Gi}}, resources: {{limits: {{memory: 1Gi}}}}}}}}",
            profile.kind
        );
        let cluster = Cluster::parse(&text, "orders.yaml").unwrap();
        assert_eq!(cluster.profile, profile);
        let set = json!(cluster.render().unwrap().last());
        assert_eq!(database::of_stateful_set(&set), profile);
        assert_eq!(set["spec"]["selector"]["matchLabels"]["app.kubernetes.io/name"], profile.name);
        assert_eq!(profile.status_resource, format!("{}/status", profile.plural));
    }
}
