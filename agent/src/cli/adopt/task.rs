//! Runs a database's scripts in its own image: the check in the running server's pod, and the others in a pod of their own.
//!
//! Values reach a script only as variables, so they stay text.

use super::convert::{Converted, LOGIN};
use super::database::Tasks;
use super::journal;
use super::object::{
    CONFIG_MAP, NotText, Objects, POD, container, file_source, mounted_text, named, only, replicas, template, text,
};
use crate::cli::cluster::objects::{items, name_of};
use crate::cli::cluster::{agent, flag};
use bootstrap::pod::{CLIENT_TLS, CREDENTIALS, SUPERUSER};
use serde_json::{Value, json};

const PRELUDE: &str = include_str!("prelude.sh");
const CHECKS: &str = include_str!("check.sh");
/// The last line that a complete check prints.
pub(super) const CHECKED: &str = "checked";
/// The volume in which an injection puts the members' shared key.
const KEY_FILE: &str = "pilot-key-file";
const SCRATCH: &str = "pilot-scratch";
const SCRATCH_AT: &str = "/pilot-scratch";
/// The fields that let a pod run where the server does.
const PLACEMENT: [&str; 8] = [
    "nodeName",
    "nodeSelector",
    "affinity",
    "tolerations",
    "imagePullSecrets",
    "priorityClassName",
    "runtimeClassName",
    "serviceAccountName",
];

pub(super) fn driver_settings(set: &Value) -> Value {
    serde_json::from_str(text(&template(set)["metadata"]["annotations"]["pilotmesh.io/driver"])).unwrap_or_default()
}

pub(super) fn host(set: &Value, ordinal: u64) -> String {
    format!("{}-{ordinal}.{}", name_of(set), text(&driver_settings(set)["domain"]))
}

pub(super) fn hosts(set: &Value) -> Vec<String> {
    (0..replicas(set)).map(|ordinal| host(set, ordinal)).collect()
}

/// The text in which the manifest shows the server's flags. Members may also get them from variables and start scripts.
pub(super) fn shown(workload: &Value, converted: &Converted, seen: &Objects) -> String {
    let server = container(workload, &converted.survey.container);
    if converted.tasks.is_some() {
        return Vec::from_iter(items(&server["command"]).chain(items(&server["args"])).map(text)).join(" ");
    }
    let files = Vec::from_iter(seen.all(CONFIG_MAP).map(|map| &map["data"]));
    json!([only(server, &["command", "args", "env", "volumeMounts"]), files]).to_string()
}

/// The variables that `prelude.sh` describes.
fn variables(Converted { set, survey, .. }: &Converted) -> Vec<(&'static str, String)> {
    let settings = driver_settings(set);
    let volume = agent(template(set)).and_then(|agent| flag(agent, "--data-dir", "PILOT_DATA_DIR")).unwrap_or_default();
    let own_user = container(set, &survey.container)["securityContext"]["runAsUser"].as_u64();
    let user = own_user.or(template(set)["spec"]["securityContext"]["runAsUser"].as_u64());
    vec![
        ("VOLUME", volume.to_owned()),
        ("DATA", format!("{volume}/{}", text(&settings["data"])).trim_end_matches('/').to_owned()),
        ("OWNER", user.map(|user| user.to_string()).unwrap_or_default()),
        ("HAS_TLS", (!named(&template(set)["spec"]["volumes"], CLIENT_TLS).is_null()).to_string()),
        ("HAS_RULES", (!settings["hba"].is_null()).to_string()),
        ("CLUSTER", name_of(set).to_owned()),
        ("MEMBER_HOST", host(set, 0)),
        ("LOGIN", LOGIN.to_owned()),
        ("SCRATCH", SCRATCH_AT.to_owned()),
    ]
}

/// The script that compares the running server with the plan. It changes nothing, and holds passwords.
pub(super) fn check(
    functions: &str,
    entry: &str,
    program: &str,
    workload: &Value,
    converted: &Converted,
    seen: &Objects,
) -> Result<String, NotText> {
    let server = container(workload, &converted.survey.container);
    let mounts = Vec::from_iter(items(&server["volumeMounts"]).map(|mount| text(&mount["mountPath"])));
    let secret = |volume: &str, name: &str| mounted_text(&converted.set, volume, name, seen);
    let mut variables = variables(converted);
    variables.extend([
        ("PROGRAM", program.to_owned()),
        ("MOUNTS", mounts.join(" ")),
        ("HAS_LOGIN", converted.survey.needs.login.to_string()),
        ("PILOT_USER", secret(CREDENTIALS, "username")?),
        ("ADMIN_USER", secret(SUPERUSER, "username")?),
        ("ADMIN_PASSWORD", secret(SUPERUSER, "password")?),
        ("AUTHORITY", secret(CLIENT_TLS, "ca.crt")?),
    ]);
    if converted.tasks.is_none() {
        let (key_secret, _) = file_source(&converted.set, KEY_FILE, "key").unwrap_or_default();
        variables.extend([
            ("MEMBER_HOSTS", hosts(&converted.set).join(" ")),
            ("MEMBER_KEY", secret(KEY_FILE, "key")?),
            ("KEY_SECRET", key_secret.to_owned()),
            ("PILOT_PASSWORD", secret(CREDENTIALS, "password")?),
            ("CERTIFICATE", secret(CLIENT_TLS, "tls.crt")?),
            ("CERTIFICATE_KEY", secret(CLIENT_TLS, "tls.key")?),
        ]);
    }
    // It may be too long to export.
    let mut lines = format!("ARGUMENTS={}\n", quoted(&shown(workload, converted, seen)));
    for (name, value) in variables {
        lines.push_str(&format!("export {name}={}\n", quoted(&value)));
    }
    Ok(format!("{lines}{CHECKS}\n{functions}\n{entry} </dev/null\necho {CHECKED}\n"))
}

fn quoted(value: &str) -> String {
    format!("'{}'", value.replace('\'', r"'\''"))
}

fn script(tasks: &Tasks, function: &str) -> String {
    format!("{PRELUDE}\n{}\n{function}", tasks.script)
}

/// Kubernetes expands `$(NAME)` in commands and variables.
fn literal(value: &str) -> String {
    value.replace('$', "$$")
}

/// The pod that makes the data fit for a pilot. It begins as the original container's user, who may be root.
pub(super) fn prepare(tasks: &Tasks, workload: &Value, converted: &Converted, claim: &str) -> Value {
    let mut pod = pod(workload, converted, claim, &script(tasks, "prepare"));
    let mut first = pod["spec"]["containers"][0].clone();
    first["name"] = json!("own");
    first["command"] = json!(["sh", "-c", literal(&script(tasks, "own_directories"))]);
    first["securityContext"] = container(workload, &converted.survey.container)["securityContext"].clone();
    pod["spec"]["initContainers"] = json!([first]);
    pod
}

/// The pod that makes the data fit for the original workload again.
pub(super) fn release(tasks: &Tasks, workload: &Value, converted: &Converted, claim: &str) -> Value {
    pod(workload, converted, claim, &script(tasks, "release_volume"))
}

/// It has none of the workload's labels, so no Service leads to it.
fn pod(workload: &Value, converted: &Converted, claim: &str, script: &str) -> Value {
    let Converted { set, survey, .. } = converted;
    let mut volumes = vec![json!({ "name": SCRATCH, "emptyDir": {} })];
    let mut mounts = vec![json!({ "name": SCRATCH, "mountPath": SCRATCH_AT })];
    for mount in items(&container(workload, &survey.container)["volumeMounts"]) {
        let name = text(&mount["name"]);
        let on_claim = |claim: &str| json!({ "name": name, "persistentVolumeClaim": { "claimName": claim } });
        let volume = if name == survey.claim {
            on_claim(claim)
        } else if items(&set["spec"]["volumeClaimTemplates"]).any(|template| name_of(template) == name) {
            on_claim(&format!("{name}-{}-0", name_of(set)))
        } else {
            named(&template(workload)["spec"]["volumes"], name).clone()
        };
        if !volumes.contains(&volume) {
            volumes.push(volume);
        }
        mounts.push(only(mount, &["name", "mountPath", "subPath", "readOnly"]));
    }
    let mut variables = variables(converted);
    variables.push(("OVERRIDES", text(&driver_settings(set)["overrides"]).to_owned()));

    let mut task =
        only(container(set, &survey.container), &["image", "imagePullPolicy", "resources", "securityContext"]);
    task["name"] = json!("task");
    task["command"] = json!(["sh", "-c", literal(script)]);
    task["env"] = variables.iter().map(|(name, value)| json!({ "name": name, "value": literal(value) })).collect();
    task["volumeMounts"] = json!(mounts);
    task["terminationMessagePolicy"] = json!("FallbackToLogsOnError");

    let mut spec = only(&template(workload)["spec"], &PLACEMENT);
    spec["securityContext"] = template(set)["spec"]["securityContext"].clone();
    spec["restartPolicy"] = json!("Never");
    spec["automountServiceAccountToken"] = json!(false);
    spec["enableServiceLinks"] = json!(false);
    spec["hostAliases"] = json!([{ "ip": "127.0.0.1", "hostnames": [host(set, 0)] }]);
    spec["containers"] = json!([task]);
    spec["volumes"] = json!(volumes);
    // A service mesh's proxy would keep the pod from completing, and could forward clients to its loopback address.
    let metadata = json!({
        "name": journal::name_for(name_of(set)),
        "labels": { "sidecar.istio.io/inject": "false" },
        "annotations": { "linkerd.io/inject": "disabled" },
    });
    json!({ "apiVersion": "v1", "kind": POD, "metadata": metadata, "spec": spec })
}

/// The warnings of a pod that has succeeded, or the end of the log of one that has failed.
pub(super) fn messages(pod: &Value) -> impl Iterator<Item = &str> {
    let containers = items(&pod["status"]["initContainerStatuses"]).chain(items(&pod["status"]["containerStatuses"]));
    let messages = containers.map(|container| &container["state"]["terminated"]["message"]);
    messages.chain([&pod["status"]["message"]]).flat_map(|message| text(message).lines())
}
