//! Shared code asks what a database can do, and never names one or its tools.
//!
//! This checks the `src` of every crate and the chart's templates. A family's own files, registries, test modules and comments are
//! exempt. What cannot be removed is listed in `exceptions.txt`.
//!
//! It needs only the standard library, so it also runs without a build of the workspace. `FINDINGS` prints the names that are
//! found below a path, including the excepted ones. `TIGHTEN` lowers or removes the exceptions that are too large:
//!
//! ```text
//! rustc --edition 2024 --test simulation/acceptance/tests/acceptance/shared_code/mod.rs -o target/shared_code
//! FINDINGS=agent/ target/shared_code --nocapture
//! TIGHTEN=1 target/shared_code
//! ```

mod exceptions;
mod names;
mod source;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

const EXCEPTIONS: &str = "simulation/acceptance/tests/acceptance/shared_code/exceptions.txt";
const TEMPLATES: &str = "bootstrap/chart/templates";
/// The source of the model database, which is a database itself.
const MODEL_DATABASE: &str = "simulation/src/model_database/";

/// The files that list the families.
const REGISTRIES: &[&str] = &[
    "policies/src/database/mod.rs",
    "bootstrap/src/database/mod.rs",
    "agent/steps/src/database/mod.rs",
    "agent/src/driver/registry.rs",
    "agent/src/cli/adopt/database/mod.rs",
    "simulation/engine/src/world/database/registry.rs",
    "simulation/src/database/mod.rs",
    "simulation/src/fuzz/mod.rs",
    "simulation/e2e/src/inputs.rs",
    "simulation/e2e/src/suites.rs",
];

/// A database's name in shared code.
pub(crate) struct Finding {
    line: usize,
    name: &'static str,
    text: String,
}

/// The findings of each shared file, by its path in the repository.
type Findings = BTreeMap<String, Vec<Finding>>;

fn repository() -> PathBuf {
    let current = std::env::current_dir().expect("a working directory");
    let root = current.ancestors().find(|directory| directory.join(EXCEPTIONS).is_file());
    root.expect("the working directory is in the repository").to_owned()
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn children(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap_or_else(|error| panic!("{}: {error}", directory.display()));
    entries.map(|entry| entry.expect("a directory entry").path()).collect()
}

fn files(path: &Path) -> Vec<PathBuf> {
    if !path.is_dir() {
        return vec![path.to_owned()];
    }
    children(path).iter().flat_map(|child| files(child)).collect()
}

/// The files in `src` of every crate below this directory.
fn crate_sources(directory: &Path) -> Vec<PathBuf> {
    let mut sources = Vec::new();
    for child in children(directory) {
        let name = child.file_name().unwrap_or_default().to_string_lossy();
        if !child.is_dir() || name.starts_with('.') || name == "target" {
            continue;
        }
        if name == "src" && directory.join("Cargo.toml").is_file() {
            sources.extend(files(&child));
        } else {
            sources.extend(crate_sources(&child));
        }
    }
    sources
}

fn is_shared(path: &str) -> bool {
    if REGISTRIES.contains(&path) || path.starts_with(MODEL_DATABASE) {
        return false;
    }
    let is_own = |family: &&str| {
        path.contains(&format!("/database/{family}/"))
            || path.ends_with(&format!("/database/{family}.rs"))
            || path.contains(&format!("/drivers/{family}/"))
            || path == format!("{TEMPLATES}/_{family}.tpl")
    };
    !names::FAMILIES.iter().any(is_own)
}

/// Whether this line is the `mod` of a family's folder.
fn declares_family(line: &str) -> bool {
    names::FAMILIES.iter().any(|family| line.ends_with(&format!("mod {family};")))
}

fn scan(root: &Path) -> Findings {
    let mut code = BTreeMap::new();
    let mut test_modules = Vec::new();
    for file in crate_sources(root) {
        let mut text = String::from_utf8_lossy(&fs::read(&file).expect("a readable file")).into_owned();
        if file.extension().is_some_and(|extension| extension == "rs") {
            let rust = source::rust(&file, &text);
            test_modules.extend(rust.test_modules);
            text = rust.code;
        }
        code.insert(file, text);
    }
    code.retain(|file, _| !test_modules.iter().any(|module| file.starts_with(module)));
    for file in files(&root.join(TEMPLATES)) {
        let text = source::template(&read(&file));
        code.insert(file, text);
    }

    let mut findings = Findings::new();
    for (file, text) in code {
        let path = file.strip_prefix(root).expect("below the root").display().to_string();
        if !is_shared(&path) {
            continue;
        }
        let mut found = Vec::new();
        for (line, text) in (1..).zip(text.lines()) {
            if path.ends_with("/database/mod.rs") && declares_family(text) {
                continue;
            }
            for name in names::find(&path, text) {
                found.push(Finding { line, name, text: text.trim().to_owned() });
            }
        }
        findings.insert(path, found);
    }
    findings
}

fn describe(path: &str, findings: &[Finding]) -> String {
    findings.iter().map(|Finding { line, name, text }| format!("  {path}:{line}: [{name}] {text}\n")).collect()
}

#[test]
fn shared_code_names_no_database() {
    let root = repository();
    let findings = scan(&root);
    for expected in ["protocol/src/lib.rs", "agent/steps/src/lib.rs", "bootstrap/chart/templates/set.yaml"] {
        assert!(findings.contains_key(expected), "{expected} was not scanned");
    }
    if let Ok(prefix) = std::env::var("FINDINGS") {
        for (path, found) in &findings {
            if path.starts_with(&prefix) && !found.is_empty() {
                print!("{path} {}\n{}", found.len(), describe(path, found));
            }
        }
    }
    let list = root.join(EXCEPTIONS);
    if std::env::var_os("TIGHTEN").is_some() {
        fs::write(&list, exceptions::tighten(&read(&list), &findings)).expect("the exceptions are written");
    }
    let allowed = exceptions::parse(&read(&list));
    let problems = exceptions::compare(&findings, &allowed);
    assert!(
        problems.is_empty(),
        "{}\nAsk for a capability, or move the code to the family's folder. Stored formats and names that users see go in {EXCEPTIONS}.",
        problems.concat()
    );
}

#[test]
fn every_profile_is_among_the_names() {
    for profile in children(&repository().join("bootstrap/chart/profiles")) {
        let name = profile.file_stem().unwrap_or_default().to_string_lossy();
        assert!(!names::find("", &name).is_empty(), "add {name} and its tools to names.rs");
    }
}

#[test]
fn only_a_family_and_a_registry_are_exempt() {
    for path in [
        "policies/src/database/search/order.rs",
        "agent/src/cli/adopt/database/mysql.rs",
        "agent/drivers/cassandra/src/lib.rs",
        "bootstrap/chart/templates/_search.tpl",
        "simulation/src/database/mod.rs",
    ] {
        assert!(!is_shared(path), "{path}");
    }
    for path in ["agent/drivers/core/src/lib.rs", "bootstrap/src/database/input.rs", "agent/src/cli/search/mod.rs"] {
        assert!(is_shared(path), "{path}");
    }
}
