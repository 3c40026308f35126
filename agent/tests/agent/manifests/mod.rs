//! `pilot inject` and `pilot render` as users run them, on the manifests that users have.

#![allow(clippy::unwrap_used, reason = "a test says what it expects by unwrapping it")]

mod backup;
mod bitnami;
mod companions;
mod files;
mod kustomize;
mod safeguards;
mod template;
mod values;
mod volumes;

use bootstrap::database::Profile;
use serde_json::{Value, json};
use std::process::Command;

/// What a successful command printed.
#[derive(Debug)]
struct Output {
    objects: Vec<Value>,
    notes: String,
}

impl Output {
    fn object(&self, kind: &str, name: &str) -> &Value {
        let found = self.objects.iter().find(|object| object["kind"] == kind && object["metadata"]["name"] == name);
        found.unwrap_or(&Value::Null)
    }

    fn set(&self) -> &Value {
        self.object("StatefulSet", "orders")
    }

    fn pod(&self) -> &Value {
        &self.set()["spec"]["template"]["spec"]
    }

    fn pilot(&self) -> &Value {
        item(&self.pod()["initContainers"], "pilot")
    }

    fn database(&self) -> &Value {
        &self.pod()["containers"][0]
    }
}

/// As [`run_as_typed`], but an injection adds only the pilots. [`safeguards`] tests the rest.
fn run(arguments: &str, content: impl AsRef<[u8]>) -> Result<Output, String> {
    let mut arguments = arguments.to_owned();
    if arguments.starts_with("inject --image") {
        arguments.push_str(" --follow-members=false --separate-nodes=false --network-clients unmanaged");
        if !arguments.contains("--secure") {
            arguments.push_str(" --secure=false");
        }
        let has_key = arguments.contains("--backup-encryption") || arguments.contains("--backup-kms-key");
        if arguments.contains("--backup-destination") && !has_key {
            arguments.push_str(" --backup-encryption none");
        }
    }
    run_as_typed(&arguments, content)
}

/// Runs `pilot` on a file with this content. The error is what it printed to standard error.
fn run_as_typed(arguments: &str, content: impl AsRef<[u8]>) -> Result<Output, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, content).unwrap();
    let mut pilot = Command::new(env!("CARGO_BIN_EXE_pilot"));
    let output = pilot.args(arguments.split_whitespace()).arg("-f").arg(file.path()).output().unwrap();
    let (text, notes) = (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap());
    if !output.status.success() {
        assert!(text.is_empty() && matches!(output.status.code(), Some(1 | 2)), "{notes}");
        return Err(notes);
    }
    let documents = bootstrap::manifest::read::objects(&text, "output").unwrap();
    Ok(Output { objects: documents.iter().flat_map(|one| &one.object).map(|object| json!(object)).collect(), notes })
}

fn file(objects: &[Value]) -> String {
    objects.iter().map(|object| format!("---\n{object}\n")).collect()
}

/// Injects pilots, and checks that doing it again changes nothing and that `--remove` restores the input.
fn inject(objects: &[Value], flags: &str) -> Result<Output, String> {
    let command = format!("inject --image pilot:1 {flags}");
    let output = run(&command, file(objects))?;
    assert_eq!(run(&command, file(&output.objects)).unwrap().objects, output.objects);
    assert_eq!(run("inject --remove", file(&output.objects)).unwrap().objects, objects);
    Ok(output)
}

/// The flags without which this database cannot be injected.
fn required_flags(profile: &Profile) -> &'static str {
    if ["mysql", "postgresql"].contains(&profile.name) { "--credentials-secret pilot" } else { "" }
}

/// A plain StatefulSet, with these YAML mappings laid over its pod spec and its database container.
fn stateful_set(profile: &Profile, pod: &str, container: &str) -> Value {
    let with = |mut base: Value, fields: &str| {
        let fields: serde_json::Map<String, Value> = serde_saphyr::from_str(&format!("{{{fields}}}")).unwrap();
        for (name, value) in fields {
            match (&mut base[&name], value) {
                (Value::Array(items), Value::Array(more)) if name == "env" => items.extend(more),
                (field, value) => *field = value,
            }
        }
        base
    };
    let (name, value) = match profile.name {
        "opensearch" => ("DISABLE_SECURITY_PLUGIN", "true"),
        "elasticsearch" => ("xpack.security.enabled", "false"),
        "mysql" => ("MYSQL_ROOT_PASSWORD", "secret"),
        "postgresql" => ("POSTGRES_PASSWORD", "secret"),
        _ => ("MAX_HEAP_SIZE", "1G"),
    };
    let database = json!({
        "name": "server",
        "image": format!("{}:{}", profile.image, profile.versions.default),
        "env": [{ "name": name, "value": value }],
        "volumeMounts": [{ "name": "data", "mountPath": profile.data_dir }],
    });
    let pod = with(json!({ "containers": [with(database, container)] }), pod);
    json!({
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": { "name": "orders", "namespace": "shop" },
        "spec": {
            "serviceName": "orders",
            "selector": { "matchLabels": { "app": "orders" } },
            "template": { "metadata": { "labels": { "app": "orders" } }, "spec": pod },
            "volumeClaimTemplates": [{ "metadata": { "name": "data" } }, { "metadata": { "name": "log" } }],
        },
    })
}

/// The item of a list that has this name, or null.
fn item<'a>(list: &'a Value, name: &str) -> &'a Value {
    list.as_array().into_iter().flatten().find(|item| item["name"] == name).unwrap_or(&Value::Null)
}

#[track_caller]
fn assert_contains(text: &str, expected: &str) {
    assert!(text.contains(expected), "`{expected}` is missing from:\n{text}");
}
