//! The very manifest that the documentation offers, made small and quick for a test.

use bootstrap::cluster::Cluster;
use bootstrap::manifest::print;
use serde_json::{Value, json};

/// As it is offered.
const OFFERED: &str = include_str!("../../../../../docs/examples/cassandra.yaml");
/// The stories have an anonymous client, use `kubectl scale`, and have more members than nodes.
const OPT_OUTS: &str = "  secure: false\n  spread: { nodes: preferred }\n";

/// The pause between two restarts of a rollout. The default is 30 s.
pub(crate) const ROLLOUT_SETTLE: &str = "5s";
/// The pods' grace period in seconds. Pods that terminate together use most of it.
const GRACE: u64 = 120;

/// Images as the cluster at hand has them.
#[derive(Clone)]
pub(crate) struct Images {
    /// The pilot's.
    pub(crate) pilot: String,
    /// Another one of the pilot's, if there is one.
    pub(crate) next_pilot: Option<String>,
    /// Cassandra's.
    pub(crate) cassandra: String,
}

/// The objects in one list, with these images, little memory and short waits of the database.
pub(crate) fn objects(images: &Images) -> Result<Value, String> {
    let mut objects = Vec::new();
    let resource = OFFERED.replace("followMembers: true", "followMembers: false") + OPT_OUTS;
    let cluster = Cluster::parse(&resource, "the example").map_err(|error| error.to_string())?;
    let manifest = cluster.render().and_then(|objects| print::yaml(&objects)).map_err(|error| error.to_string())?;
    for text in manifest.split("\n---\n") {
        let mut object: Value = serde_saphyr::from_str(text).map_err(|error| format!("the manifest: {error}"))?;
        match object["kind"].as_str() {
            Some("StatefulSet") => shrink(&mut object, images)?,
            Some("ConfigMap") if object["metadata"]["name"] == "cassandra-settings" => hurry(&mut object)?,
            Some("ConfigMap") if object["metadata"]["name"] == "cassandra-policy" => {
                let policy = object["data"]["policy.yaml"].as_str().unwrap_or_default().trim_end();
                object["data"]["policy.yaml"] = json!(format!("{policy}\n  rollout:\n    settle: {ROLLOUT_SETTLE}\n"));
            }
            Some(_) => {}
            None => return Err("an object of the manifest has no kind".to_owned()),
        }
        objects.push(object);
    }
    Ok(json!({ "apiVersion": "v1", "kind": "List", "items": objects }))
}

fn shrink(set: &mut Value, images: &Images) -> Result<(), String> {
    let spec = &mut set["spec"];
    spec["template"]["spec"]["terminationGracePeriodSeconds"] = json!(GRACE);
    for kind in ["initContainers", "containers"] {
        let containers = spec["template"]["spec"][kind].as_array_mut().ok_or("the set has no containers")?;
        for container in containers {
            if container["name"] == "database" {
                container["image"] = json!(images.cassandra);
                let mut args = container["args"].as_array_mut().into_iter().flatten();
                let grace = args.find(|arg| arg.as_str().is_some_and(|arg| arg.starts_with("--grace=")));
                *grace.ok_or("the launcher has no --grace")? = json!(format!("--grace={GRACE}s"));
                container["resources"] =
                    json!({ "requests": { "cpu": "100m", "memory": "512Mi" }, "limits": { "memory": "1Gi" } });
            } else {
                container["image"] = json!(images.pilot);
            }
            if container["name"] == "pilot" {
                // Failed calls to the API are told at this level: the story reads them.
                let env = container["env"].as_array_mut().ok_or("the sidecar has no variables")?;
                env.push(json!({ "name": "PILOT_LOG", "value": "info,agent::runtime=debug" }));
            }
        }
    }
    spec["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"] = json!("1Gi");
    Ok(())
}

fn hurry(map: &mut Value) -> Result<(), String> {
    let text = map["data"]["driver.yaml"].as_str().ok_or("the settings have no driver.yaml")?;
    let mut settings: Value = serde_saphyr::from_str(text).map_err(|error| format!("driver.yaml: {error}"))?;
    settings["heap"] = json!("256M");
    settings["frugal"] = json!(true);
    settings["timing"] = json!("short");
    // The repair before a replacement starts one JVM for each token range.
    let overrides = settings["overrides"].as_str().unwrap_or_default().trim_end();
    settings["overrides"] = json!(format!("{overrides}\nnum_tokens: 4\n"));
    // JSON is YAML as well.
    map["data"]["driver.yaml"] = json!(settings.to_string());
    Ok(())
}

/// Members as the chart's values and a cluster's document tell them, with little memory and short waits of the database.
pub(crate) fn small(images: &Images, members: usize) -> Value {
    json!({
        "members": members,
        "secure": false,
        "followMembers": false,
        "spread": { "nodes": "preferred" },
        "image": images.cassandra,
        "pilot": { "image": images.pilot },
        "storage": { "size": "1Gi" },
        "resources": { "requests": { "cpu": "100m", "memory": "512Mi" }, "limits": { "memory": "1Gi" } },
        "heap": "256M",
        "jvmOptions": [
            "-XX:-UseG1GC", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-AlwaysPreTouch",
            "-Dcassandra.ring_delay_ms=6000", "-Dcassandra.superuser_setup_delay_ms=0",
            "-Dcassandra.skip_wait_for_gossip_to_settle=0", "-Dcassandra.shutdown_announce_in_ms=100",
            "-Dcassandra.broadcast_interval_ms=1000",
        ],
        "settings": { "commitlog_segment_size": "4MiB" },
        "policy": { "rollout": { "settle": ROLLOUT_SETTLE } },
    })
}
