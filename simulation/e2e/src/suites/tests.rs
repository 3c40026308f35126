use super::*;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

fn selected(word: &str, tier: Tier) -> Vec<&'static str> {
    select(word, tier).iter().map(|suite| suite.name).collect()
}

fn packages() -> Vec<Value> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--offline", "--format-version=1"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .expect("cargo starts");
    let metadata: Value = serde_json::from_slice(&output.stdout).expect("cargo metadata prints JSON");
    metadata["packages"].as_array().expect("a list of packages").clone()
}

fn targets() -> Vec<Value> {
    packages().iter().flat_map(|package| package["targets"].as_array().expect("a list of targets").clone()).collect()
}

/// The text of a Rust file, or of all Rust files in a directory.
fn sources(path: &Path) -> String {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.map(|entry| sources(&entry.expect("an entry").path())).collect(),
        Err(_) if path.is_file() && path.extension().is_some_and(|extension| extension == "rs") => {
            std::fs::read_to_string(path).expect("a text file")
        }
        Err(_) => String::new(),
    }
}

#[test]
fn suite_names_are_unique() {
    let names: BTreeSet<&str> = SUITES.iter().map(|suite| suite.name).collect();
    assert_eq!(names.len(), SUITES.len());
}

#[test]
fn every_released_name_selects_its_suite_in_both_commands() {
    let released = "units documentation crates model-kubernetes model-database sandbox-cli decoders fuzz scenarios in-process \
        swarm fresh-seeds planted mutants cassandra-driver cassandra-interrupted cassandra-config cassandra-tls \
        stories-first stories-slow stories-jobs stories-upgrade stories-stock pages tour kubernetes-conformance \
        kubernetes-readme kubernetes-manifest kubernetes-adopt kubernetes-inject kubernetes-document \
        kubernetes-outage kubernetes-lag kubernetes-webhook kubernetes-helm kubernetes-pairs kubernetes-racks \
        kubernetes-cost kubernetes-power";
    for name in released.split_whitespace() {
        assert_eq!((selected(name, Tier::E2e), selected(name, Tier::Soak)), (vec![name], vec![name]));
    }
}

#[test]
fn prefix_prefers_the_suites_of_the_running_command() {
    assert_eq!(
        selected("kubernetes", Tier::E2e),
        [
            "kubernetes-backup",
            "kubernetes-conformance",
            "kubernetes-parallel",
            "kubernetes-disruptive",
            "kubernetes-search",
            "kubernetes-etcd",
            "kubernetes-mongodb",
            "kubernetes-mysql",
            "kubernetes-postgresql",
            "kubernetes-cli",
            "kubernetes-maintenance"
        ]
    );
    assert_eq!(selected("stories", Tier::Soak), ["stories-stock"]);
    assert_eq!(selected("model", Tier::E2e), ["model-kubernetes", "model-database"]);
    assert!(selected("unit", Tier::E2e).is_empty() && selected("kubernetes-", Tier::E2e).is_empty());
}

#[test]
fn every_line_of_the_kubernetes_tests_is_a_suite() {
    let source = include_str!("../../../acceptance/tests/kubernetes_story/main.rs");
    let lines: Vec<&str> = source.split("Line { name: \"").skip(1).filter_map(|rest| rest.split('"').next()).collect();
    assert!(lines.len() > 5, "{lines:?}");
    for line in lines {
        assert_eq!(select(&format!("kubernetes-{line}"), Tier::E2e).len(), 1, "no suite runs {line}");
    }
}

#[test]
fn every_target_of_a_suite_exists() {
    let all = targets();
    for target in SUITES.iter().flat_map(Suite::targets).filter(|target| *target != "'*'") {
        assert!(
            all.iter().any(|known| known["name"] == target && known["kind"][0] == "test"),
            "no test target {target}"
        );
    }
}

/// `cargo test --workspace` runs every test that is not ignored, so only these could be left out.
#[test]
fn every_ignored_test_names_a_suite_that_runs_it() {
    let mut checked = 0;
    for target in targets().iter().filter(|target| target["kind"][0] == "test") {
        let name = target["name"].as_str().expect("a name");
        let root = Path::new(target["src_path"].as_str().expect("a path"));
        let text = match root.parent() {
            Some(directory) if root.ends_with("main.rs") => sources(directory),
            Some(_) | None => sources(root) + &sources(&root.with_extension("")),
        };
        for attribute in text.lines().map(str::trim).filter(|line| line.starts_with("#[ignore")) {
            // A subprocess of other tests, and a benchmark that is run by hand.
            if attribute.contains("stands for the launcher's binary") || attribute.contains("a measurement") {
                continue;
            }
            let named = attribute.split("--shard ").nth(1).and_then(|rest| rest.split(['`', '"']).next());
            let suite = SUITES.iter().find(|suite| Some(suite.name) == named && suite.tier != Tier::ByName);
            let runs = suite.is_some_and(|suite| suite.targets().contains(&name) && suite.command.contains("-ignored"));
            assert!(runs, "{name}: {attribute} must name, with `--shard NAME`, a suite that runs its ignored tests");
            checked += 1;
        }
    }
    assert!(checked > 20, "found only {checked} ignored tests");
}

#[test]
fn summary_is_the_last_target_of_cargo_test() {
    let packages = packages();
    assert_eq!(packages.iter().filter_map(|package| package["name"].as_str()).max(), Some("summary"));
    for target in targets() {
        assert_eq!(target["doctest"], false, "set `doctest = false` for {}", target["name"]);
    }
}
