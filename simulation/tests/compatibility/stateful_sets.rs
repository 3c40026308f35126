//! With the changelog's upgrade lines, an input renders the same StatefulSet as in the release.
//! Another pod template would restart databases.

use crate::released::{CHECKOUT, Release, run};
use crate::{Pilot, accepted, assert_compatible};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The release's directories with example manifests.
const INPUTS: [&str; 3] = ["docs/examples", "docs/examples/production", "bootstrap/tests/golden"];

/// Each is tried on every input, and compared if the release accepts the input.
const COMMANDS: [&str; 7] = [
    "render",
    "render --all --document",
    "render --document=config-map",
    "inject --image=pilot",
    "inject --image=pilot --all",
    "inject --image=pilot --plain-container",
    "inject --image=pilot --all --adopt",
];

#[test]
#[ignore = "builds the releases: `cargo e2e --shard compatibility`"]
fn released_inputs_render_the_same_stateful_sets() {
    assert_compatible(&[], rendering_breaks);
}

#[test]
#[ignore = "needs the Git history: `cargo e2e --shard compatibility`"]
fn released_values_render_the_same_pod_templates() {
    assert_compatible(&[], chart_breaks);
}

fn chart_breaks(release: Release) -> Option<Vec<String>> {
    let source = release.source()?;
    let helm = run(&mut Command::new(Path::new(CHECKOUT).join(".ci/helm")));
    let scratch = tempfile::tempdir().expect("a directory");
    let mut differences = Vec::new();
    let mut compared = 0;
    for input in inputs(&source) {
        let Some([before, after]) = before_and_after_the_upgrade(&source.join(&input), scratch.path()) else {
            continue;
        };
        let Ok(old) = pod_templates(helm.trim(), &source, &before) else { continue };
        compared += 1;
        let new = pod_templates(helm.trim(), Path::new(CHECKOUT), &after);
        compare(&format!("helm template -f {}", input.display()), &old, new, &mut differences);
    }
    assert!(compared > 0, "the release's chart accepts no input");
    println!("helm template: {compared} inputs");
    Some(differences)
}

/// The pod template of each StatefulSet by name, or Helm's error message.
fn pod_templates(helm: &str, tree: &Path, values: &Path) -> Result<Value, String> {
    let mut command = Command::new(helm);
    command.args(["template", "orders", "--namespace=shop", "--kube-version=1.37.0"]);
    let output = command.arg(tree.join("bootstrap/chart")).arg("--values").arg(values).output().expect("Helm starts");
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    let objects: Vec<Value> = serde_saphyr::from_slice_multiple(&output.stdout).expect("YAML");
    let mut templates = serde_json::Map::new();
    for set in objects.iter().filter(|object| object["kind"] == "StatefulSet") {
        templates.insert(set["metadata"]["name"].as_str().expect("a name").to_owned(), set["spec"]["template"].clone());
    }
    assert!(!templates.is_empty(), "the chart printed no StatefulSet for {}", values.display());
    Ok(templates.into())
}

/// Copies a file without the upgrade lines and with them, so that both have one notation. `None` unless it is one YAML document.
fn before_and_after_the_upgrade(input: &Path, scratch: &Path) -> Option<[PathBuf; 2]> {
    let mut document: Value = serde_saphyr::from_slice(&std::fs::read(input).expect("an input")).ok()?;
    let [before, after] = ["before.yaml", "after.yaml"].map(|name| scratch.join(name));
    std::fs::write(&before, document.to_string()).expect("a file");
    accepted::add_upgrade_lines(&mut document);
    std::fs::write(&after, document.to_string()).expect("a file");
    Some([before, after])
}

fn rendering_breaks(release: Release) -> Option<Vec<String>> {
    let source = release.source()?;
    let released = Pilot::Released(release.pilot()?);
    let scratch = tempfile::tempdir().expect("a directory");
    let mut differences = Vec::new();
    for words in COMMANDS {
        let mut compared = 0;
        for input in inputs(&source) {
            let case = format!("pilot {words} -f {}", input.display());
            let input = source.join(input);
            if words.starts_with("render") {
                let Some([before, after]) = before_and_after_the_upgrade(&input, scratch.path()) else { continue };
                let Ok(old) = stateful_sets(&released, words, &before) else { continue };
                compare(&case, &old, stateful_sets(&Pilot::Current, words, &after), &mut differences);
            } else {
                let Ok(old) = stateful_sets(&released, words, &input) else { continue };
                let later = format!("{words} {}", accepted::LATER_INJECTION);
                let first = format!("{words} {}", accepted::FIRST_INJECTION);
                let is_first = !words.ends_with("--adopt") && !has_pilots(&input);
                let new = stateful_sets(&Pilot::Current, if is_first { &first } else { &later }, &input);
                compare(&case, &old, new, &mut differences);

                // An upgrade runs `pilot inject` on the release's output.
                let injected = scratch.path().join("injected.yaml");
                std::fs::write(&injected, run(&mut command(&released, words, &input))).expect("a file");
                let new = stateful_sets(&Pilot::Current, &later, &injected);
                compare(&format!("{case}, repeated"), &old, new, &mut differences);
            }
            compared += 1;
        }
        assert!(compared > 0, "the release accepts no input for `pilot {words}`");
        println!("pilot {words}: {compared} inputs");
    }
    Some(differences)
}

fn has_pilots(manifest: &Path) -> bool {
    std::fs::read_to_string(manifest).expect("an input").contains("name: pilot-install")
}

/// Relative to `source`.
fn inputs(source: &Path) -> BTreeSet<PathBuf> {
    let mut inputs = BTreeSet::new();
    for directory in INPUTS {
        for entry in std::fs::read_dir(source.join(directory)).expect("a directory") {
            inputs.insert(Path::new(directory).join(entry.expect("an entry").file_name()));
        }
    }
    inputs.retain(|path| path.extension().is_some_and(|extension| extension == "yaml"));
    inputs
}

fn command(pilot: &Pilot, words: &str, input: &Path) -> Command {
    let mut command = pilot.command();
    command.args(words.split(' ')).arg("--file").arg(input);
    command
}

/// The `spec` of each printed StatefulSet by name, or the command's error message.
fn stateful_sets(pilot: &Pilot, words: &str, input: &Path) -> Result<Value, String> {
    let output = command(pilot, words, input).arg("--output=json").output().expect("pilot starts");
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    // `pilot render` only checks a file of Helm values, which must still pass.
    if output.stdout.is_empty() {
        return Ok(json!({}));
    }
    let list: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    let mut sets = serde_json::Map::new();
    for object in list["items"].as_array().expect("a list") {
        if object["kind"] == "StatefulSet" {
            sets.insert(object["metadata"]["name"].as_str().expect("a name").to_owned(), object["spec"].clone());
        }
    }
    assert!(!sets.is_empty(), "`pilot {words}` printed no StatefulSet for {}", input.display());
    Ok(sets.into())
}

fn compare(case: &str, old: &Value, new: Result<Value, String>, differences: &mut Vec<String>) {
    match new {
        Ok(new) => diff(&format!("{case}: "), old, &new, differences),
        Err(error) => {
            eprintln!("{case}: {error}");
            differences.push(format!("{case}: refused"));
        }
    }
}

fn diff(path: &str, old: &Value, new: &Value, differences: &mut Vec<String>) {
    match (old, new) {
        (Value::Object(old_fields), Value::Object(new_fields)) => {
            let names: BTreeSet<&String> = old_fields.keys().chain(new_fields.keys()).collect();
            for name in names {
                diff(&format!("{path}/{name}"), &old[name], &new[name], differences);
            }
        }
        (Value::Array(old_items), Value::Array(new_items)) => {
            for index in 0..old_items.len().max(new_items.len()) {
                diff(&format!("{path}/{index}"), &old[index], &new[index], differences);
            }
        }
        _ if old == new => {}
        _ => differences.push(format!("{path} was {old}, is {new}")),
    }
}

#[test]
fn added_changed_and_removed_values_are_found() {
    let old = json!({ "args": ["launch"], "image": "a", "user": 999 });
    let new = json!({ "args": ["launch", "--new"], "image": "b" });
    let mut differences = Vec::new();
    diff("", &old, &new, &mut differences);
    assert_eq!(differences, [r#"/args/1 was null, is "--new""#, r#"/image was "a", is "b""#, "/user was 999, is null"]);
}
