//! A database's profile drives the chart and the rendering.

#![allow(clippy::unwrap_used, reason = "a test says what it expects by unwrapping it")]

use bootstrap::chart::profile_file;
use bootstrap::cluster::Cluster;
use bootstrap::database::{self, ALL};
use serde_json::json;
use std::path::{Path, PathBuf};

use crate::support::pinned;

fn files(path: &Path) -> Vec<PathBuf> {
    if !path.is_dir() {
        return vec![path.to_owned()];
    }
    std::fs::read_dir(path).unwrap().flat_map(|entry| files(&entry.unwrap().path())).collect()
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
        let has_accounts = ["mysql", "postgresql"].contains(&profile.name);
        let accounts = if has_accounts { ", authentication: {secret: a, superuser: b}" } else { "" };
        let text = format!(
            "{{apiVersion: pilotmesh.io/v1alpha1, kind: {}, metadata: {{name: orders, namespace: shop}}, spec: {{members: 3, \
             pilot: {{image: p}}, storage: {{size: 1Gi}}, resources: {{limits: {{memory: 1Gi}}}}{accounts}}}}}",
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
