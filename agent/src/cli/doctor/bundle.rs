//! The support bundle: a tar file of what the pilots and Kubernetes report.
//!
//! It leaves out Secrets, the database's settings and the database's log, which repeats its JVM options.

use crate::cli::cluster::objects::{self, items, name_of};
use crate::cli::cluster::source::Source;
use crate::cli::cluster::{self, Cluster};
use crate::clock::unix_now;
use serde_json::{Value, json};
use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;

const REDACTED: &str = "(redacted)";
/// The fields of Kubernetes objects that hold free text from the user.
const FREE_TEXT: [&str; 7] = ["annotations", "args", "command", "httpGet", "options", "value", "volumeAttributes"];

struct Bundle(tar::Builder<File>);

impl Bundle {
    /// Adds a file, or `NAME.error` with the reason why it could not be read.
    fn add(&mut self, name: &str, content: anyhow::Result<String>) -> io::Result<()> {
        let (suffix, content) = match content {
            Ok(content) => ("", content),
            Err(error) => (".error", format!("{error:#}")),
        };
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        header.set_mtime(unix_now());
        self.0.append_data(&mut header, format!("support/{name}{suffix}"), content.as_bytes())
    }

    fn add_objects(&mut self, name: &str, objects: anyhow::Result<Vec<Value>>) -> io::Result<()> {
        let text = objects.map(Value::from).map(|mut objects| {
            redact(&mut objects);
            format!("{objects:#}\n")
        });
        self.add(name, text)
    }
}

pub(super) async fn write(path: &Path, cluster: &Cluster, checks: String, timeout: Duration) -> io::Result<()> {
    let mut bundle = Bundle(tar::Builder::new(File::options().write(true).create_new(true).mode(0o600).open(path)?));
    let listed = cluster.pods().await;
    let pods = listed.as_deref().unwrap_or_default().to_vec();
    bundle.add("doctor.txt", Ok(checks))?;
    bundle.add("kubernetes-version.json", objects::read_text(&cluster.client, "/version").await)?;
    bundle
        .add("cluster-state.json", cluster.unchecked_record().await.map(|record| format!("{:#}\n", json!(record))))?;
    bundle.add_objects("statefulsets.json", Ok(cluster.sets.clone()))?;
    bundle.add_objects("pods.json", listed)?;
    for (resource, about) in [("persistentvolumeclaims", "metadata"), ("events", "involvedObject")] {
        let all = objects::list(&cluster.client, &cluster.path(resource)).await;
        let is_ours = |object: &Value| belongs(cluster, object[about]["name"].as_str().unwrap_or_default());
        bundle.add_objects(&format!("{resource}.json"), all.map(|all| all.into_iter().filter(is_ours).collect()))?;
    }
    for pod in &pods {
        let Some(container) = cluster::agent(pod).and_then(|agent| agent["name"].as_str()) else { continue };
        let (name, source) = (name_of(pod), Source::pod(cluster, pod, timeout));
        eprintln!("collecting {name}");
        let log = cluster.path(&format!("pods/{name}/log?container={container}&tailLines=5000&limitBytes=4000000"));
        let (state, decisions, ring, page, metrics, log) = tokio::join!(
            source.text("/state?pretty"),
            source.text("/decisions?pretty"),
            source.text("/ring?pretty"),
            source.get::<Value>("/page.json"),
            source.text("/metrics"),
            tokio::time::timeout(timeout, objects::read_text(&cluster.client, &log)),
        );
        bundle.add(&format!("{name}/state.json"), state)?;
        bundle.add(&format!("{name}/decisions.json"), decisions)?;
        // Most databases have no datacenters.
        if ring.is_ok() {
            bundle.add(&format!("{name}/ring.json"), ring)?;
        }
        bundle.add(&format!("{name}/policy.json"), page.map(|page| format!("{:#}\n", page["settings"])))?;
        bundle.add(&format!("{name}/metrics.txt"), metrics)?;
        bundle.add(&format!("{name}/pilot.log"), log.unwrap_or_else(|late| Err(late.into())))?;
    }
    bundle.0.into_inner()?.sync_all()
}

/// Whether this names one of the cluster's StatefulSets, pods or PVCs.
fn belongs(cluster: &Cluster, name: &str) -> bool {
    cluster.sets.iter().any(|set| {
        let templates = items(&set["spec"]["volumeClaimTemplates"]);
        let pods = templates.filter_map(|template| name.strip_prefix(name_of(template))?.strip_prefix('-'));
        name == name_of(set) || pods.chain([name]).any(|pod| cluster::owns(set, pod))
    })
}

fn redact(value: &mut Value) {
    // The message of a container's exit, a failed probe or a failed hook quotes the command or its output.
    let quotes_output = value["exitCode"].is_number()
        || value["reason"]
            .as_str()
            .is_some_and(|reason| ["Unhealthy", "Probe", "Hook"].iter().any(|word| reason.contains(word)));
    match value {
        Value::Array(elements) => elements.iter_mut().for_each(redact),
        Value::Object(fields) => {
            fields.remove("managedFields");
            for (key, field) in fields {
                if FREE_TEXT.contains(&key.as_str()) || (quotes_output && key == "message") {
                    *field = REDACTED.into();
                } else {
                    redact(field);
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
