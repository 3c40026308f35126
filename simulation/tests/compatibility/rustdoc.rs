//! Joins the rustdoc JSON of a workspace's crates into one document.
//!
//! `cargo-semver-checks` does not follow re-exports into other crates. It would report an item that moved to another
//! crate as removed, and miss real changes to it. In the joined document, all items of the workspace are local.

use crate::released::run;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The flags that `cargo-semver-checks` itself gives rustdoc.
const FLAGS: &str =
    "-Zunstable-options --output-format=json --document-private-items --document-hidden-items --cap-lints=allow";

/// The version of rustdoc's format for which [`ID_FIELDS`] is complete.
pub(crate) const FORMAT_VERSION: u64 = 61;
/// The fields in which a number is the ID of an item.
const ID_FIELDS: [&str; 7] = ["fields", "id", "implementations", "impls", "items", "tuple", "variants"];

/// What identifies an item in all documents.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Identity {
    /// Its kind and the path of its definition.
    Named(String),
    /// For impls, fields and methods, which only their own crate refers to: the crate and the ID there.
    Unnamed(String, String),
}

/// The items of all crates, with new IDs.
#[derive(Default)]
pub(crate) struct Workspace {
    /// The ID of each crate's root module.
    roots: BTreeMap<String, usize>,
    index: Map<String, Value>,
    paths: Map<String, Value>,
    ids: BTreeMap<Identity, usize>,
    /// The crates outside the workspace. Each one's ID is its position plus one.
    dependencies: Vec<Value>,
    /// The fields that describe the format and the build.
    header: Value,
}

/// Runs a `cargo doc` command that builds in `target`, and returns the directory with the documents.
pub(crate) fn generate(mut cargo_doc: Command, target: &Path) -> PathBuf {
    let output = target.join("doc");
    if output.exists() {
        // It may hold crates that no longer exist.
        std::fs::remove_dir_all(&output).expect("the old documents are removed");
    }
    // A stable rustdoc writes JSON only with this variable.
    cargo_doc.env("RUSTC_BOOTSTRAP", "1").env("RUSTDOCFLAGS", FLAGS);
    run(cargo_doc.args(["--workspace", "--lib", "--no-deps"]));
    output
}

impl Workspace {
    /// Reads the output of [`generate`]. Modules named `internal` count as private.
    pub(crate) fn read(output: &Path) -> Self {
        let mut documents = BTreeMap::new();
        for entry in std::fs::read_dir(output).expect("rustdoc's output") {
            let name = entry.expect("an entry").file_name().to_string_lossy().into_owned();
            if let Some(library) = name.strip_suffix(".json") {
                let text = std::fs::read(output.join(&name)).expect("a file");
                documents.insert(library.to_owned(), serde_json::from_slice::<Value>(&text).expect("JSON"));
            }
        }
        let members: BTreeSet<String> = documents.keys().cloned().collect();
        let mut workspace = Self::default();
        for (name, document) in documents {
            workspace.add(&name, document, &members);
        }
        workspace
    }

    fn add(&mut self, name: &str, mut document: Value, members: &BTreeSet<String>) {
        assert_eq!(document["format_version"], FORMAT_VERSION, "rustdoc's format changed: review ID_FIELDS");
        let Value::Object(index) = document["index"].take() else { panic!("{name} has no index") };
        let Value::Object(paths) = document["paths"].take() else { panic!("{name} has no paths") };
        let mut crate_ids = BTreeMap::from([("0".to_owned(), 0)]);
        for (id, other) in document["external_crates"].as_object().expect("a map of crates") {
            let is_member = members.iter().any(|member| other["name"] == *member);
            crate_ids.insert(id.clone(), if is_member { 0 } else { self.dependency_id(other) });
        }
        let ids = &mut self.ids;
        let mut new_id = |id: &str| {
            let identity = match paths.get(id) {
                Some(summary) => Identity::Named(format!("{} {}", summary["kind"], summary["path"])),
                None => Identity::Unnamed(name.to_owned(), id.to_owned()),
            };
            let next = ids.len();
            *ids.entry(identity).or_insert(next)
        };
        for (id, summary) in &paths {
            let mut summary = summary.clone();
            summary["crate_id"] = json!(crate_ids[&summary["crate_id"].to_string()]);
            self.paths.insert(new_id(id).to_string(), summary);
        }
        for (id, mut item) in index {
            let crate_id = crate_ids[&item["crate_id"].to_string()];
            let key = new_id(&id).to_string();
            // A document also holds copies of some items of other crates, which must not replace the originals.
            if item["crate_id"] != 0 && self.index.contains_key(&key) {
                continue;
            }
            item["crate_id"] = json!(crate_id);
            item["links"] = json!({});
            if let Some(is_crate) = item.pointer_mut("/inner/module/is_crate") {
                *is_crate = json!(false);
                if item["name"] == "internal" {
                    item["visibility"] = json!("crate");
                }
            }
            renumber(&mut item, false, &mut new_id);
            self.index.insert(key, item);
        }
        self.roots.insert(name.to_owned(), new_id(&document["root"].to_string()));
        self.header = document;
    }

    fn dependency_id(&mut self, dependency: &Value) -> usize {
        if let Some(position) = self.dependencies.iter().position(|known| known["name"] == dependency["name"]) {
            return position + 1;
        }
        self.dependencies.push(dependency.clone());
        self.dependencies.len()
    }

    /// The document of one crate that has each library as a module, so that a single run of the tool checks them all.
    pub(crate) fn into_document(mut self) -> Value {
        let id = self.ids.len();
        let libraries: Vec<usize> = self.roots.values().copied().collect();
        let mut root = self.index[&libraries[0].to_string()].clone();
        root["id"] = json!(id);
        root["name"] = json!("workspace");
        root["attrs"] = json!([]);
        root["inner"]["module"]["is_crate"] = json!(true);
        root["inner"]["module"]["items"] = json!(libraries);
        self.index.insert(id.to_string(), root);
        self.paths.insert(id.to_string(), json!({ "crate_id": 0, "path": ["workspace"], "kind": "module" }));

        let mut document = self.header;
        document["root"] = json!(id);
        document["index"] = self.index.into();
        document["paths"] = self.paths.into();
        document["external_crates"] = (1..).map(|id: usize| id.to_string()).zip(self.dependencies).collect();
        document
    }

    /// The path of every public item, method, field and variant that a user can name.
    pub(crate) fn public_paths(&self) -> BTreeSet<String> {
        let mut paths = BTreeSet::new();
        for (library, root) in &self.roots {
            self.collect(library, &self.index[&root.to_string()], &mut paths);
        }
        paths
    }

    /// Adds the public children of `parent`, which users know as `path`.
    fn collect(&self, path: &str, parent: &Value, paths: &mut BTreeSet<String>) {
        // Variants, their fields and the items of a trait have no visibility of their own.
        let is_open = ["enum", "variant", "trait"].iter().any(|kind| parent["inner"].get(kind).is_some());
        for child in self.children(parent) {
            if child["inner"].get("impl").is_some() {
                if child["inner"]["impl"]["trait"].is_null() {
                    self.collect(path, child, paths);
                }
                continue;
            }
            if !is_open && child["visibility"] != "public" {
                continue;
            }
            let (name, target) = match child["inner"].get("use") {
                Some(import) if import["is_glob"] == true => (None, self.index.get(&import["id"].to_string())),
                Some(import) => (import["name"].as_str(), self.index.get(&import["id"].to_string())),
                None => (child["name"].as_str(), Some(child)),
            };
            let path = match name {
                Some(name) => format!("{path}::{name}"),
                None => path.to_owned(),
            };
            if let Some(target) = target {
                self.collect(&path, target, paths);
            }
            paths.insert(path);
        }
    }

    fn children(&self, parent: &Value) -> Vec<&Value> {
        let lists = [
            "/module/items",
            "/struct/kind/plain/fields",
            "/struct/kind/tuple",
            "/struct/impls",
            "/enum/variants",
            "/enum/impls",
            "/variant/kind/struct/fields",
            "/trait/items",
            "/impl/items",
        ];
        let ids = lists.iter().filter_map(|list| parent["inner"].pointer(list)?.as_array()).flatten();
        ids.filter_map(|id| self.index.get(&id.to_string())).collect()
    }
}

fn renumber(value: &mut Value, is_id: bool, new_id: &mut impl FnMut(&str) -> usize) {
    match value {
        Value::Number(id) if is_id => *value = json!(new_id(&id.to_string())),
        Value::Array(items) => {
            for item in items {
                renumber(item, is_id, new_id);
            }
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                renumber(field, ID_FIELDS.contains(&name.as_str()), new_id);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
