//! The objects of a sandbox: those that `bootstrap` renders, changed to run local processes instead of images.

use bootstrap::database::DEFAULT;
use bootstrap::manifest::tree::Map;
use bootstrap::names;
use bootstrap::owned::rendered;
use bootstrap::pod::{self, GOSSIP_PORT, HTTP_PORT, PilotParts, STREAM_PORT, Sidecar};
use serde_json::{Value, json};

/// The namespace of everything in a sandbox.
pub const NAMESPACE: &str = "default";
/// The claim template.
pub const CLAIM: &str = "data";
/// Gossip, streams, endpoints.
pub const PORTS: (u16, u16, u16) = (GOSSIP_PORT, STREAM_PORT, HTTP_PORT);

/// The mount path of the data volume.
const DATA_AT: &str = "/var/lib/data";

/// What a pod template of a sandbox says.
#[derive(Debug, Clone)]
pub struct Template {
    /// The value of the agent's `--database`.
    pub database: &'static str,
    /// Pods.
    pub replicas: u32,
    /// The pods' grace period in seconds.
    pub grace: u64,
    /// The agents write JSON lines.
    pub json_logs: bool,
    /// Lets a fault test cut pilots off.
    pub faults: bool,
}

/// The name of the StatefulSet in a sandbox with this database.
pub fn set_name(database: &'static str) -> &'static str {
    bootstrap::database::named(database).unwrap_or(DEFAULT).name
}

/// Tells the agents of this StatefulSet the database's port.
pub(crate) fn set_client_port(set: &mut Value, port: u16) {
    add_agent_argument(set, &format!("--client-port={port}"));
}

/// Makes this StatefulSet start without pods, and its pilots adopt the data that they find.
pub(crate) fn await_adoption(set: &mut Value) {
    set["spec"]["replicas"] = json!(0);
    add_agent_argument(set, bootstrap::pod::ADOPT);
}

fn add_agent_argument(set: &mut Value, argument: &str) {
    if let Some(arguments) = set["spec"]["template"]["spec"]["initContainers"][0]["args"].as_array_mut() {
        arguments.push(json!(argument));
    }
}

/// The StatefulSet, with the agent and the launcher as `pilot render` and `pilot inject` configure them.
pub fn stateful_set(template: &Template) -> Value {
    let (name, parts) = (set_name(template.database), parts(template));
    let labels = json!({ "app.kubernetes.io/name": name, "app.kubernetes.io/managed-by": "sandbox" });
    let mut mounts = vec![json!({ "name": CLAIM, "mountPath": DATA_AT })];
    mounts.extend(parts.launch_mounts(DEFAULT).iter().map(|mount| json!(mount)));
    let database = json!({
        "name": "database",
        "image": format!("{}:local", template.database),
        "command": ["pilot"],
        "args": parts.launch_args().iter().map(|arg| localize(arg)).collect::<Vec<_>>(),
        "env": [parts.launch_env(), log_level()],
        "volumeMounts": mounts,
    });
    let mut spec = json!(PilotParts::set_rules());
    spec["serviceName"] = json!(name);
    spec["replicas"] = json!(template.replicas);
    spec["selector"] = json!({ "matchLabels": selector(name) });
    spec["template"] = json!({
        "metadata": { "labels": labels },
        "spec": {
            "terminationGracePeriodSeconds": template.grace,
            "initContainers": [agent(&parts, template)],
            "containers": [database],
            "volumes": parts.volumes(DEFAULT),
        },
    });
    spec["volumeClaimTemplates"] = json!([{
        "metadata": { "name": CLAIM },
        "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } },
    }]);
    let metadata = json!({ "name": name, "namespace": NAMESPACE, "labels": labels });
    json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": spec })
}

/// The headless Service of the StatefulSet with this name.
pub fn service_of(name: &str) -> Value {
    let [(_, headless), ..] = rendered::objects(DEFAULT, name, None);
    let mut service = json!(headless);
    service["metadata"] = json!({ "name": name, "namespace": NAMESPACE });
    service["spec"]["selector"] = selector(name);
    service
}

/// The PodDisruptionBudget of the StatefulSet with this name.
pub(crate) fn budget_of(name: &str) -> Value {
    let [.., (_, rendered)] = rendered::objects(DEFAULT, name, None);
    let mut budget = json!(rendered);
    budget["metadata"] = json!({ "name": name, "namespace": NAMESPACE });
    budget["spec"]["selector"] = json!({ "matchLabels": selector(name) });
    budget
}

fn selector(name: &str) -> Value {
    json!({ "app.kubernetes.io/name": name })
}

/// Scenarios read the logs, so the level must not be inherited from the user's environment.
fn log_level() -> Value {
    json!({ "name": "PILOT_LOG", "value": "info" })
}

fn parts(template: &Template) -> PilotParts {
    let name = set_name(template.database);
    PilotParts {
        set: name.to_owned(),
        image: "pilot:local".to_owned(),
        pull_policy: None,
        sidecar: Sidecar::Native,
        service: name.to_owned(),
        claim_template: CLAIM.to_owned(),
        data: DATA_AT.to_owned(),
        sub_path: None,
        grace: template.grace,
        policy: names::policy(name),
        settings: Some(names::settings(name)),
        keys: names::keys(name),
        credentials: None,
        superuser: None,
        client_tls: None,
        internode_tls: None,
        adopt: false,
        document: None,
        cluster_name: None,
        data_center: None,
        rack: None,
        run_as: Map::default(),
        resources: Map::default(),
    }
}

/// The sidecar. All pods share the machine's network and have no DNS or ServiceAccount token.
fn agent(parts: &PilotParts, template: &Template) -> Value {
    let mut container = parts.agent(DEFAULT);
    // Scenarios and `sandbox pause` freeze agents on purpose, and these probes would restart them.
    container.remove("startupProbe");
    container.remove("livenessProbe");
    let mut container = json!(container);
    let rendered = container["args"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let is_kept = |arg: &&str| !arg.starts_with("--seed=") && !arg.starts_with("--database=");
    let mut args: Vec<String> = rendered.filter(is_kept).map(localize).collect();
    let host = if super::ip_family::is_ipv6() { "[$(POD_IP)]" } else { "$(POD_IP)" };
    args.extend([
        format!("--database={}", template.database),
        "--seed-file=$(SANDBOX_SEEDS)".to_owned(),
        "--kubeconfig=$(SANDBOX_KUBECONFIG)".to_owned(),
        format!("--gossip-listen={host}:{GOSSIP_PORT}"),
        format!("--stream-listen={host}:{STREAM_PORT}"),
        format!("--http-listen={host}:{HTTP_PORT}"),
    ]);
    args.extend(template.faults.then(|| "--cuts=$(SANDBOX_CUTS)".to_owned()));
    args.extend(template.json_logs.then(|| "--json-logs".to_owned()));
    container["command"] = json!(["pilot"]);
    container["args"] = json!(args);
    if let Some(env) = container["env"].as_array_mut() {
        env.push(log_level());
    }
    container
}

/// Replaces mount paths with the variables in which the sandbox's kubelet passes the local paths.
fn localize(arg: &str) -> String {
    arg.replace(DATA_AT, "$(VOLUME_DATA)")
        .replace(pod::RUN_AT, "$(VOLUME_SHARED)")
        .replace(&format!("{}/policy.yaml", pod::POLICY_AT), "$(SANDBOX_POLICY)")
        .replace(&format!("{}/driver.yaml", pod::SETTINGS_AT), "$(SANDBOX_DATABASE)")
        .replace(pod::KEYS_AT, "$(SANDBOX_KEYS)")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_argument_names_a_path_outside_the_sandbox() {
        let set = stateful_set(&Template { database: "model", replicas: 3, grace: 30, json_logs: false, faults: true });
        for kind in ["initContainers", "containers"] {
            let args = set["spec"]["template"]["spec"][kind][0]["args"].to_string();
            assert!(args.contains("--state-dir=$(VOLUME_DATA)/") && !args.contains("=/"), "{args}");
        }
    }
}
