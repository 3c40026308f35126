//! The components of `pilot inject`, built by the real Kustomize.

use super::{assert_contains, file, run, stateful_set};
use bootstrap::database::{ALL, mysql};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;

const INJECT: &str = "inject --image pilot:1 --credentials-secret pilot";
const BASE: &str = "resources: [db.yaml]\nconfigMapGenerator: [{name: files, namespace: shop, files: [my.cnf]}]\n";

/// The directories `base`, `prod`, which renames it, and the outermost one, which adds the component `pilots`.
struct Project {
    root: tempfile::TempDir,
    kubectl: PathBuf,
}

impl Project {
    fn new(objects: &[Value]) -> Option<Self> {
        let found = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.ci/kubectl")).output().unwrap();
        if !found.status.success() {
            summary::missing_tool("Kustomize", &String::from_utf8_lossy(&found.stderr));
            return None;
        }
        let kubectl = String::from_utf8(found.stdout).unwrap().trim().into();
        let project = Self { root: tempfile::tempdir().unwrap(), kubectl };
        project.write("base/db.yaml", &file(objects));
        project.write("base/my.cnf", "[mysqld]\nwait_timeout=60\n");
        project.write("base/kustomization.yaml", BASE);
        project.write("prod/kustomization.yaml", "resources: [../base]\nnamePrefix: prod-\nnamespace: live\n");
        project.write("kustomization.yaml", "resources: [prod]\ncomponents: [pilots]\n");
        Some(project)
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.root.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    fn build(&self, directory: &str) -> Result<String, String> {
        let output =
            Command::new(&self.kubectl).arg("kustomize").arg(self.root.path().join(directory)).output().unwrap();
        if !output.status.success() {
            return Err(String::from_utf8(output.stderr).unwrap());
        }
        Ok(String::from_utf8(output.stdout).unwrap())
    }

    fn generate(&self, from: &str) -> Result<super::Output, String> {
        let directory = self.root.path().join("pilots");
        run(&format!("{INJECT} --all --component-dir {}", directory.display()), self.build(from).unwrap())
    }
}

fn service() -> Value {
    let spec = json!({ "clusterIP": "None", "selector": { "app": "orders" }, "ports": [{ "port": 3306 }] });
    json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": "orders", "namespace": "shop" }, "spec": spec })
}

fn server() -> Value {
    let mounts = "[{name: data, mountPath: /var/lib/mysql}, {name: files, mountPath: /etc/mysql/conf.d}]";
    let container = format!("args: ['--max_connections=200', '--init_connect=DO 1<2'], volumeMounts: {mounts}");
    stateful_set(&mysql::PROFILE, "volumes: [{name: files, configMap: {name: files}}]", &container)
}

/// The objects by kind and name. Kustomize orders the items of merged lists differently.
fn comparable(objects: impl IntoIterator<Item = Value>) -> BTreeMap<String, Value> {
    fn sort(value: &mut Value) {
        match value {
            Value::Object(fields) => fields.values_mut().for_each(sort),
            Value::Array(items) => {
                items.iter_mut().for_each(sort);
                items.sort_by_key(|item| ["mountPath", "name"].map(|key| item[key].as_str().map(str::to_owned)));
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }
    let mut all = BTreeMap::new();
    for mut object in objects {
        sort(&mut object);
        all.insert(format!("{} {}", object["kind"], object["metadata"]["name"]), object);
    }
    all
}

#[test]
fn directory_builds_what_all_prints_for_a_renamed_overlay() {
    let Some(project) = Project::new(&[service(), server()]) else { return };
    project.generate("prod").unwrap();
    let printed = run(&format!("{INJECT} --all"), project.build("prod").unwrap()).unwrap();
    let built = project.build(".").unwrap();
    assert_contains(&built, "--set=prod-orders");
    assert_contains(&built, "prod-orders.live.svc");
    assert_contains(&built, "name: prod-orders-primary");
    let objects = built.split("\n---\n").map(|document| serde_saphyr::from_str(document).unwrap());
    assert_eq!(comparable(objects), comparable(printed.objects));
}

#[test]
fn build_fails_once_the_components_input_has_changed() {
    let Some(project) = Project::new(&[service(), server()]) else { return };
    project.generate("prod").unwrap();
    for (name, from, to, is_noticed) in [
        ("base/db.yaml", "=200", "=900", true),
        ("base/db.yaml", r#""secret"}]"#, r#""secret"},{"name":"MYSQL_USER","value":"a"}]"#, true),
        ("base/db.yaml", "\"orders\"", "\"sales\"", true),
        ("base/my.cnf", "=60", "=90", true),
        ("prod/kustomization.yaml", "prod-", "test-", true),
        ("prod/kustomization.yaml", "live", "test", true),
        ("base/db.yaml", "mysql:8.4.", "mirror.example/mysql:8.4.", false),
    ] {
        let text = std::fs::read_to_string(project.root.path().join(name)).unwrap();
        assert_contains(&text, from);
        project.write(name, &text.replace(from, to));
        let built = project.build(".");
        assert_eq!(built.is_err(), is_noticed, "{to}: {built:?}");
        project.write(name, &text);
    }
    project.write("base/db.yaml", &file(&[service(), server()]).replace("=200", "=900"));
    project.generate("prod").unwrap();
    assert_contains(&project.build(".").unwrap(), "=900");
}

#[test]
fn directory_is_kept_from_foreign_files_and_its_own_output() {
    let Some(project) = Project::new(&[service(), server()]) else { return };
    project.generate("prod").unwrap();
    assert_contains(&project.generate(".").unwrap_err(), "has pilots already");
    project.write("pilots/kustomization.yaml", "resources: []\n");
    assert_contains(&project.generate("prod").unwrap_err(), "did not write it");
}

#[test]
fn unsuitable_service_gets_one_error_whose_remedy_is_accepted() {
    for profile in ALL {
        for flag in ["--component", "--statefulset-only"] {
            let command = format!("inject --image pilot:1 {} {flag}", super::required_flags(profile));
            let error = run(&command, file(&[service(), stateful_set(profile, "", "")])).unwrap_err();
            assert_eq!(error.matches("spec.serviceName").count(), 1, "{error}");
            assert_contains(&error, "--all --component-dir in place of --component");
            assert!(!error.contains("pass --all"), "{error}");
        }
    }
}
