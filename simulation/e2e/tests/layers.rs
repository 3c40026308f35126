//! Checks the imports between the top-level modules of a crate against the table of layers in its `lib.rs`.
//!
//! A module may import those in its own row and in earlier rows, and no imports may form a cycle.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

#[test]
fn policies_imports_only_lower_layers() {
    check("policies");
}

#[test]
fn bootstrap_imports_only_lower_layers() {
    check("bootstrap");
}

#[test]
fn steps_imports_only_lower_layers() {
    check("agent/steps");
}

#[test]
fn agent_imports_only_lower_layers() {
    check("agent");
}

const EXAMPLE: &str = "
//! | Layer | Contents |
//! | --- | --- |
//! | [`world`], `plan`, `rule` | Below `job`. |
//! | `assess` | |
//! | `job` | |
pub use job::racks;
pub use protocol::{epoch, time};
";

fn errors_in_example(files: &[(&str, &str)]) -> Vec<String> {
    let mut sources = BTreeMap::new();
    for path in ["world.rs", "plan.rs", "rule.rs", "assess/mod.rs", "job.rs"] {
        sources.insert(PathBuf::from(path), String::new());
    }
    sources.insert("lib.rs".into(), EXAMPLE.to_owned());
    for (path, text) in files {
        sources.insert(path.into(), (*text).to_owned());
    }
    errors(&sources)
}

#[test]
fn every_form_of_upward_import_is_found() {
    for text in [
        "use crate::job::join;",
        "use crate::{plan::{Action, Plan}, job};",
        "use crate::{\n    world,\n    job::Blocked,\n};",
        "fn f() { crate::job::decide() }",
        "use super::super::job;",
        "use crate::racks::Rack;",
        "use crate::*;",
    ] {
        assert_eq!(errors_in_example(&[("assess/size.rs", text)]).len(), 1, "{text}");
    }
    assert_eq!(errors_in_example(&[("assess/mod.rs", "use super::job;")]).len(), 1);
}

#[test]
fn lower_layers_siblings_and_other_crates_are_allowed() {
    let text = "use crate::{plan::{Action, Plan}, time, world};\nuse super::job;\n// crate::job";
    assert_eq!(errors_in_example(&[("assess/size.rs", text), ("plan.rs", "use crate::world;")]), [""; 0]);
}

#[test]
fn module_without_a_layer_is_found() {
    assert_eq!(errors_in_example(&[("unlisted.rs", "")]), ["unlisted is in no layer: add it to the table in lib.rs"]);
}

#[test]
fn cycle_within_a_layer_is_found() {
    let files = [("world.rs", "use crate::plan;"), ("plan.rs", "use crate::rule;"), ("rule.rs", "use crate::world;")];
    assert_eq!(errors_in_example(&files), ["these modules form an import cycle: plan, rule, world"]);
}

fn check(directory: &str) {
    let src = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(directory).join("src");
    let mut sources = BTreeMap::new();
    read_sources(&src, Path::new(""), &mut sources);
    let errors = errors(&sources);
    assert!(errors.is_empty(), "in {directory}/src:\n{}", errors.join("\n"));
}

/// `sources` holds the text of each file by its path below `src`.
fn errors(sources: &BTreeMap<PathBuf, String>) -> Vec<String> {
    let lib = &sources[Path::new("lib.rs")];
    let layers = layers(lib);
    let foreign = foreign_names(lib, &layers);
    let mut errors = Vec::new();
    let mut graph: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (path, text) in sources {
        let module = module_of(path);
        let top = &module[0];
        if top == "lib" || top == "main" {
            continue;
        }
        let Some(own_layer) = layers.get(top) else {
            errors.push(format!("{top} is in no layer: add it to the table in lib.rs"));
            continue;
        };
        let edges = graph.entry(top.clone()).or_default();
        for target in imports(module.len(), text) {
            match layers.get(&target) {
                Some(layer) if layer <= own_layer => {
                    edges.insert(target);
                }
                None if foreign.contains(&target) => {}
                Some(_) | None => errors.push(format!(
                    "{} imports crate::{target}, which is not in a lower layer: move the definition down",
                    path.display()
                )),
            }
        }
    }
    for name in layers.keys().filter(|name| !graph.contains_key(*name)) {
        errors.push(format!("the table in lib.rs lists {name}, which is not a module"));
    }
    for cycle in cycles(&graph) {
        errors.push(format!("these modules form an import cycle: {}", cycle.join(", ")));
    }
    errors.dedup();
    errors
}

/// The row of each module that the first column of the table names.
fn layers(lib: &str) -> BTreeMap<String, usize> {
    let rows = lib.lines().filter_map(|line| line.strip_prefix("//! | "));
    let mut layers = BTreeMap::new();
    for (number, row) in rows.enumerate() {
        let first_column = row.split('|').next().unwrap_or_default();
        for name in first_column.split('`').skip(1).step_by(2) {
            layers.insert(name.to_owned(), number);
        }
    }
    layers
}

/// The names that `lib.rs` re-exports from other crates.
fn foreign_names(lib: &str, layers: &BTreeMap<String, usize>) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for statement in lib.split("\npub use ").skip(1) {
        let Some((source, rest)) = statement.split_once("::") else { continue };
        if source != "crate" && !layers.contains_key(source) {
            names.extend(first_segments(rest));
        }
    }
    names
}

/// The groups of modules that import each other, directly or not.
fn cycles(graph: &BTreeMap<String, BTreeSet<String>>) -> BTreeSet<Vec<&str>> {
    let mut cycles = BTreeSet::new();
    for module in graph.keys() {
        let mut group = reachable(graph, module);
        group.retain(|other| reachable(graph, other).contains(module.as_str()));
        if group.len() > 1 {
            cycles.insert(Vec::from_iter(group));
        }
    }
    cycles
}

fn reachable<'a>(graph: &'a BTreeMap<String, BTreeSet<String>>, start: &'a str) -> BTreeSet<&'a str> {
    let mut found = BTreeSet::new();
    let mut pending = vec![start];
    while let Some(module) = pending.pop() {
        if found.insert(module) {
            pending.extend(graph.get(module).into_iter().flatten().map(String::as_str));
        }
    }
    found
}

/// The names at the crate's root that a file uses. `depth` is the length of its module path.
fn imports(depth: usize, text: &str) -> BTreeSet<String> {
    let code: String = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    // Inside a test module, `super` is the file itself.
    let outside_tests = code.split("#[cfg(test)]").next().unwrap_or_default();
    let root = "super::".repeat(depth);
    let paths = code.split("crate::").skip(1).chain(outside_tests.split(&root).skip(1));
    paths.flat_map(first_segments).collect()
}

/// The first segment of the path that `text` starts with, or of each path in its `{...}` group.
fn first_segments(text: &str) -> Vec<String> {
    let segment =
        |text: &str| text.trim_start().chars().take_while(|c| c.is_alphanumeric() || "_*".contains(*c)).collect();
    let Some(group) = text.strip_prefix('{') else { return vec![segment(text)] };
    let (mut depth, mut segments) = (0, vec![segment(group)]);
    for (at, c) in group.char_indices() {
        match c {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => segments.push(segment(&group[at + 1..])),
            _ => {}
        }
    }
    segments.retain(|segment: &String| !segment.is_empty());
    segments
}

fn module_of(file: &Path) -> Vec<String> {
    let path = file.with_extension("");
    path.iter().map(|part| part.to_string_lossy().into_owned()).filter(|part| part != "mod").collect()
}

fn read_sources(src: &Path, directory: &Path, sources: &mut BTreeMap<PathBuf, String>) {
    for entry in std::fs::read_dir(src.join(directory)).expect("a directory") {
        let entry = entry.expect("an entry");
        let path = directory.join(entry.file_name());
        if entry.path().is_dir() {
            read_sources(src, &path, sources);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            sources.insert(path, std::fs::read_to_string(entry.path()).expect("a source file"));
        }
    }
}
