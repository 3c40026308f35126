//! The Helm chart: with a real Helm it makes what `pilot render` makes of the same words, and refuses what that refuses.
//!
//! If `PATH` has no Helm, `.ci/helm` installs one into the cache.

#![allow(clippy::unwrap_used, reason = "a test says what it expects by unwrapping it")]

use bootstrap::chart::values_schema;
use bootstrap::cluster::{Cluster, DOCUMENT, digests};
use bootstrap::database::cassandra::PROFILE as CASSANDRA;
use bootstrap::manifest::print;
use bootstrap::rights::rules;
use policies::world::Kept;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;

mod adopted;
mod backup;
mod cautions;
mod checks;
mod customize;
mod declared;
mod defaults;
mod deployment;
mod etcd;
mod guard;
mod injected;
mod kinds;
mod manual;
mod mongodb;
mod mysql;
mod permissions;
mod pools;
mod postgresql;
mod requests;
mod ring;
mod search;
mod secure;
mod spec;
mod standby;
mod values_file;
use crate::support::pinned;

const EXAMPLE: &str = include_str!("../../../docs/examples/cassandra.yaml");
const EVERYTHING: &str = include_str!("../golden/everything.yaml");
const LEAST: &str = "apiVersion: pilotmesh.io/v1alpha1\nkind: CassandraCluster\nmetadata: {name: a}\nspec:\n  secure: false\n  members: 1\n  pilot: {image: p}\n  storage: {size: 1Gi}\n  resources: {limits: {memory: 1Gi}}\n";
const RACKS: &str = "racks: [{name: a, zone: z1}, {name: b, zone: z2}]";
const NAMESPACE: &str = "shop";

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Where Helm is, or why there is none.
static HELM: LazyLock<Result<PathBuf, String>> = LazyLock::new(|| {
    let output = Command::new(root().join(".ci/helm")).output().map_err(|error| format!(".ci/helm: {error}"))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if output.status.success() { Ok(text(&output.stdout).into()) } else { Err(text(&output.stderr)) }
});

/// Helm; without one it is said, past the test runner, that this test shows nothing.
fn helm() -> Option<Command> {
    match &*HELM {
        Ok(program) => Some(Command::new(program)),
        Err(why) => {
            summary::missing_tool("the Helm chart", why);
            None
        }
    }
}

/// What `helm template` makes of these values, or what it says against them.
fn template(helm: Command, release: &str, values: &str) -> Result<String, String> {
    template_for("1.37.0", helm, release, values)
}

/// The same for a Kubernetes of this version.
fn template_for(version: &str, mut helm: Command, release: &str, values: &str) -> Result<String, String> {
    let home = std::env::temp_dir().join("pilotmesh-chart-test");
    let mut child = helm
        .args(["template", release, "chart", "--namespace", NAMESPACE, "--kube-version", version, "--values", "-"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        // Garbage collection only costs time in a process this short.
        .env("GOGC", "off")
        .env("HELM_CACHE_HOME", home.join("cache"))
        .env("HELM_CONFIG_HOME", home.join("config"))
        .env("HELM_DATA_HOME", home.join("data"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(values.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

/// A Helm that can look things up in a cluster which has these objects, each under its path, and no other.
fn beside(program: &OsStr, mut there: Value) -> Command {
    // Helm 4 wants to know the server's version, and every kind that the chart makes.
    there["/version"] = json!({ "major": "1", "minor": "37", "gitVersion": "v1.37.0" });
    there["/api"] = json!({ "versions": ["v1"] });
    let mut groups = Vec::new();
    for (version, kinds) in [
        ("v1", &["Pod", "Secret", "ConfigMap", "Service", "ServiceAccount", "PersistentVolumeClaim"][..]),
        ("apps/v1", &["StatefulSet"]),
        ("batch/v1", &["Job"]),
        ("policy/v1", &["PodDisruptionBudget"]),
        ("networking.k8s.io/v1", &["NetworkPolicy"]),
        ("rbac.authorization.k8s.io/v1", &["Role", "RoleBinding"]),
        ("pilotmesh.io/v1alpha1", &["CassandraCluster", "OpenSearchCluster"]),
    ] {
        let resource =
            |kind: &&str| json!({ "kind": kind, "name": format!("{}s", kind.to_lowercase()), "namespaced": true });
        let group = version.split_once('/');
        let path = format!("/{}/{version}", if group.is_some() { "apis" } else { "api" });
        there[path] = json!({ "groupVersion": version, "resources": kinds.iter().map(resource).collect::<Value>() });
        groups.extend(
            group.map(|(name, own)| json!({ "name": name, "versions": [{ "groupVersion": version, "version": own }] })),
        );
    }
    there["/apis"] = json!({ "groups": groups });
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let asked: Vec<String> =
                BufReader::new(&stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
            let object = there.get(asked[0].split([' ', '?']).nth(1).unwrap());
            let status = if object.is_some() { "200 OK" } else { "404 Not Found" };
            let missing =
                json!({ "kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "NotFound", "code": 404 });
            let body = object.unwrap_or(&missing).to_string();
            let head = format!("HTTP/1.1 {status}\r\nContent-Type: application/json\r\nConnection: close");
            write!(stream, "{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
        }
    });
    let mut helm = Command::new(program);
    helm.env("KUBECONFIG", "/dev/null").args([&format!("--kube-apiserver=http://{address}"), "--dry-run=server"]);
    helm.args(["--disable-openapi-validation=true", "--take-ownership=true"]);
    helm
}

fn objects(text: &str) -> Vec<Value> {
    let documents = text.split("\n---\n").map(|text| text.trim_start_matches("---\n"));
    let has_words = |text: &&str| text.lines().any(|line| !line.trim().is_empty() && !line.starts_with('#'));
    documents
        .filter(has_words)
        .map(|text| serde_saphyr::from_str(text).unwrap_or_else(|e| panic!("{e}\n{text}")))
        .collect()
}

/// Objects by kind and name. What a ConfigMap holds as text is told as what the text says.
fn named(objects: impl IntoIterator<Item = Value>) -> BTreeMap<String, Value> {
    let mut all = BTreeMap::new();
    for mut object in objects {
        if object["kind"] == "ConfigMap" {
            for text in object["data"].as_object_mut().unwrap().values_mut() {
                *text = serde_saphyr::from_str(text.as_str().unwrap()).unwrap();
                for key in ["overrides", "cluster_settings"] {
                    // The files of MySQL and PostgreSQL are compared as text.
                    let is_text = |file: &str| file.starts_with("[mysqld]") || file.split(' ').nth(1) == Some("=");
                    let is_yaml = |settings: &&mut Value| !is_text(settings.as_str().unwrap());
                    if let Some(settings) = text.get_mut(key).filter(is_yaml) {
                        *settings = serde_saphyr::from_str(settings.as_str().unwrap()).unwrap();
                    }
                }
            }
        }
        let name = format!("{} {}", object["kind"].as_str().unwrap(), object["metadata"]["name"].as_str().unwrap());
        assert!(all.insert(name.clone(), object).is_none(), "{name} twice");
    }
    all
}

/// Helm and `kubectl apply` rerun and remove the setup Jobs by different means.
fn without_lifecycle(mut object: Value) -> Value {
    let name = object["metadata"]["name"].as_str().unwrap().to_owned();
    if object["kind"] == "Job" && name.contains("-sync-") {
        let pod = &object["spec"]["template"]["spec"];
        let container = &pod["containers"][0];
        let spec = json!([pod["serviceAccountName"], container["image"], container["args"], container["env"]]);
        return json!({ "kind": "Job", "metadata": { "name": "sync" }, "spec": spec });
    }
    let purpose = name.split('-').find(|word| ["keys", "bind"].contains(word));
    if let Some(purpose) = purpose {
        object["metadata"].as_object_mut().unwrap().remove("annotations");
        if object["kind"] == "Job" {
            object["metadata"]["name"] = json!(purpose);
            object["spec"].as_object_mut().unwrap().remove("ttlSecondsAfterFinished");
        }
    }
    object
}

fn is_hook(object: &Value) -> bool {
    object["metadata"]["annotations"]["helm.sh/hook"].is_string()
}

/// The values of a document: its `spec`, word for word, and its database.
fn values(document: &str) -> String {
    let document = bootstrap::manifest::read::objects(document, "document").unwrap().remove(0).object.unwrap();
    let profile = bootstrap::database::of_kind(document.get("kind").unwrap().text().unwrap()).unwrap();
    match document.get("spec") {
        Some(bootstrap::manifest::Value::Map(spec)) => {
            format!("{}database: {}\n", print::document(spec).unwrap(), profile.name)
        }
        other => panic!("the spec is no mapping: {other:?}"),
    }
}

/// Helm's objects and the program's, of the same words, are the same but for what this tells.
fn same(helm: Command, document: &str) {
    let mut cluster = Cluster::parse(document, "document").unwrap_or_else(|faults| panic!("{faults}"));
    cluster.metadata.namespace = Some(NAMESPACE.to_owned());
    let mut rendered = cluster.render().unwrap();
    cluster.add_key_job(&mut rendered);
    let rendered = named(objects(&print::yaml(&rendered).unwrap()).into_iter().map(without_lifecycle));
    let values = values(document);
    let text = template(helm, &cluster.metadata.name, &values).unwrap_or_else(|e| panic!("{e}\n{document}"));
    let mut made = named(objects(&text).into_iter().map(without_lifecycle).filter(|object| !is_hook(object)));
    for (name, object) in made.iter_mut().filter(|(name, _)| *name != "Job sync") {
        let labels = object["metadata"]["labels"].as_object_mut().unwrap();
        assert_eq!(labels.remove("app.kubernetes.io/managed-by"), Some(json!("Helm")), "{name}");
        let chart = concat!("pilotmesh-", env!("CARGO_PKG_VERSION"));
        assert_eq!(labels.remove("helm.sh/chart"), Some(json!(chart)), "{name}");
        if object["kind"] == "StatefulSet" && !cluster.spec.features.follows_members() {
            assert_eq!(object["spec"].get("replicas"), None, "Helm would write it back");
            // It stands in for `replicas`.
            if let Some(annotations) = object["metadata"].get_mut("annotations").and_then(Value::as_object_mut) {
                annotations.remove("request.pilotmesh.io/restore-members");
                if annotations.is_empty() {
                    object["metadata"].as_object_mut().unwrap().remove("annotations");
                }
            }
            object["spec"]["replicas"] = json!(if text.contains("- --stopped\n") { 0 } else { cluster.spec.members });
        }
    }
    assert_eq!(made.keys().collect::<Vec<_>>(), rendered.keys().collect::<Vec<_>>());
    for (name, object) in &rendered {
        let text = |object: &Value| serde_json::to_string_pretty(object).unwrap();
        let (here, there) = (text(object), text(&made[name]));
        let diff = similar::TextDiff::from_lines(&here, &there);
        assert!(here == there, "{name}: pilot render - helm +\n{}\nof\n{document}", diff.unified_diff());
    }
}

#[test]
fn the_chart_makes_what_pilot_render_makes_of_the_same_words() {
    let Some(helm) = helm() else { return };
    let again = || Command::new(helm.get_program());
    same(again(), EXAMPLE);
    same(again(), LEAST);
    same(again(), EVERYTHING);
    // Each setting left out, so that each default is met.
    let lines: Vec<&str> = EVERYTHING.lines().collect();
    let mut tried = 0;
    for number in (0..lines.len()).filter(|number| lines[*number].contains("# may be left out")) {
        let rest: Vec<&str> = lines.iter().enumerate().filter(|(n, _)| *n != number).map(|(_, line)| *line).collect();
        same(again(), &rest.join("\n"));
        tried += 1;
    }
    assert!(tried > 15, "{tried}");
    // What the templates reckon themselves.
    for further in [
        "followMembers: false",
        "followMembers: false\n  stopped: true",
        "spread: {nodes: preferred}",
        "grace: 1h30m",
        "grace: 90s",
        "version: \"4.1.10\"",
        "grace: 24h",
        "spread: {nodes: off, zones: off}",
        "spread: {zones: required}",
        "spread: {racks: zones}",
        "spread: {racks: one}",
        "network: {clients: anybody}",
        "network: {clients: namespace}",
        "settings: {}",
        "checkSettings: false\n  settings: {a: 1048576, b: \"off\", c: 0.1, d: true, e: [1, {f: g}], h: \"1e3\"}",
        "policy: {}",
        "policy: {restart: {backoff: {from: 2s, to: 1m}}}",
        "heap: 700M",
        "tls: {}",
        "tls: {client: {secret: a}}",
        "tls: {client: {secret: a, optional: false}, internode: {secret: b, plainText: refused}}",
        "pilot: {image: p, resources: {}}",
        "pilot: {image: p, resources: {limits: {cpu: 1.5}}}",
        "pilot: {image: p, resources: {requests: {}}}",
        "pilot: {image: p, sidecar: plain}",
    ] {
        let rest =
            if further.starts_with("pilot") { LEAST.replace("  pilot: {image: p}\n", "") } else { LEAST.to_owned() };
        same(again(), &format!("{rest}  {further}\n"));
    }
    for memory in ["1Gi", "1500M", "2Gi", "1.5Gi", "8Gi", "7G", "32Gi", "0.25Ti", "256Gi", "900000000"] {
        same(again(), &LEAST.replace("memory: 1Gi", &format!("memory: {memory}")));
    }
    // As people write it, which is not a text to Helm.
    let off = template(again(), "a", &format!("{}spread: {{nodes: off, zones: off}}\n", values(LEAST))).unwrap();
    assert!(!off.contains("topologySpreadConstraints"));
}

#[test]
fn the_front_page_says_all_that_a_release_needs() {
    let Some(mut helm) = helm() else { return };
    let page = include_str!("../../../README.md");
    let line = page.lines().find_map(|line| line.strip_prefix("helm upgrade --install ")).unwrap();
    let words = line.split(' ').filter(|word| *word != "--create-namespace");
    let made = helm.current_dir(root()).args(["template", "--kube-version", "1.37.0"]).args(words).output().unwrap();
    assert!(made.status.success(), "{line}: {}", String::from_utf8_lossy(&made.stderr));
}

#[test]
fn a_release_with_a_document_leaves_its_size_out_and_tells_the_set_of_what_it_was_made() {
    let Some(helm) = helm() else { return };
    let fractions = LEAST
        .replace("memory: 1Gi", "memory: 1Gi, cpu: 1.5")
        .replace("{image: p}", "{image: p, resources: {requests: {cpu: 0.1}, limits: {cpu: 2.0}}}");
    let racks =
        format!("{}  {RACKS}\n  pod: {{nodeSelector: {{disk: ssd}}}}\n", LEAST.replace("members: 1", "members: 3"));
    for document in [LEAST, EVERYTHING, &fractions, &racks] {
        let cluster = Cluster::parse(document, "document").unwrap();
        let written = Cluster::load(document, "document").unwrap().document;
        let rendered = cluster.render_with_document(written, Kept::Object).unwrap();
        let spec = serde_json::to_value(rendered[0].get("spec").unwrap()).unwrap();
        let values = format!("{}document: true\nfollowMembers: false\n", values(document));
        let text = template(Command::new(helm.get_program()), "a", &values);
        let text = text.unwrap_or_else(|said| panic!("{said}"));
        let made: Vec<Value> = objects(&text).into_iter().filter(|object| !is_hook(object)).collect();
        let one =
            |kind: &str| made.iter().rfind(|object| object["kind"] == kind).unwrap_or_else(|| panic!("no {kind}"));
        let mut wanted = spec.clone();
        wanted.as_object_mut().unwrap().retain(|name, _| name != "members" && name != "followMembers");
        assert_eq!(one("CassandraCluster")["spec"], wanted);
        assert_eq!(one("StatefulSet")["metadata"]["annotations"][DOCUMENT], json!(digests(&spec).to_string()));
        if !cluster.spec.pools.is_empty() {
            assert_eq!(one("StatefulSet")["spec"]["template"], json!(rendered.last())["spec"]["template"]);
            assert!(text.contains("- --racks=2\n"), "{text}");
        }
        assert!(text.contains("- --document=object") && text.contains("- --document\n"), "{text}");
        for (rule, verbs) in rules(Some(Kept::Object), !cluster.spec.pools.is_empty()) {
            let there = one("Role")["rules"].as_array().unwrap().iter().any(|given| {
                given["resources"] == json!([rule.resource(&CASSANDRA)])
                    && verbs.iter().all(|verb| given["verbs"].as_array().unwrap().contains(&json!(verb)))
            });
            assert!(there, "{verbs:?} on {}", rule.resource(&CASSANDRA));
        }
    }
}

#[test]
fn an_upgrade_neither_hides_racks_from_their_pilots_nor_shares_out_another_size_than_it_says() {
    let Some(helm) = helm() else { return };
    for (spec, racks, told) in [
        (json!({ "members": 4, "racks": [{}, {}] }), "", Some("racks is not set")),
        (json!({ "members": 3 }), RACKS, Some("the existing 3 members would be redistributed")),
        (json!({ "members": 4 }), RACKS, None),
        (json!({ "members": 6, "racks": [{}, {}] }), RACKS, None),
        (json!({ "members": 6 }), "", None),
    ] {
        let document = json!({ "apiVersion": "pilotmesh.io/v1alpha1", "kind": "CassandraCluster", "spec": spec });
        let there = json!({ "/apis/pilotmesh.io/v1alpha1/namespaces/shop/cassandraclusters/a": document });
        let four = values(LEAST).replace("members: 1", "members: 4");
        let values = format!("{four}document: true\nfollowMembers: false\n{racks}\n");
        match (template(beside(helm.get_program(), there), "a", &values).err(), told) {
            (Some(said), Some(told)) => assert!(said.contains(told), "{spec}: {said}"),
            (said, told) => assert_eq!(said.as_deref(), told, "{spec}"),
        }
    }
}

/// The notes of an install or an upgrade. `helm template` omits them, so a copy of the chart includes them in a manifest.
fn notes(helm: Command, arguments: &[&str]) -> String {
    notes_of(helm, include_str!("../../../docs/examples/orders-values.yaml"), arguments)
}

/// The same for these values.
fn notes_of(mut helm: Command, values: &str, arguments: &[&str]) -> String {
    static CHART: LazyLock<PathBuf> = LazyLock::new(|| {
        let chart = Path::new(env!("CARGO_TARGET_TMPDIR")).join("chart-with-notes");
        if chart.exists() {
            std::fs::remove_dir_all(&chart).unwrap();
        }
        assert!(
            Command::new("cp").arg("-R").arg(root().join("bootstrap/chart")).arg(&chart).status().unwrap().success()
        );
        // Beside a server, Helm 4 accepts only Kubernetes objects.
        let manifest = r#"
apiVersion: v1
kind: ConfigMap
metadata: { name: notes }
data:
  notes: {{ include (print .Template.BasePath "/NOTES.txt") . | toJson }}"#;
        std::fs::write(chart.join("templates/notes.yaml"), manifest).unwrap();
        chart
    });
    helm.args(["template", "orders"]).arg(&*CHART).args(["--namespace", NAMESPACE, "--kube-version", "1.37.0"]);
    helm.args(["--show-only", "templates/notes.yaml", "--values", "-"]).args(arguments);
    let mut child = helm.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(values.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    objects(&String::from_utf8(output.stdout).unwrap())[0]["data"]["notes"].as_str().unwrap().to_owned()
}

/// Without `followMembers`, `members` is only the initial size: any number derived from it could scale a grown cluster in.
#[test]
fn notes_never_suggest_a_replica_count() {
    let Some(helm) = helm() else { return };
    for (arguments, kind) in [
        (&[][..], "statefulset"),
        (&["--is-upgrade"], "statefulset"),
        (&["--is-upgrade", "--set", "document=true"], "cassandracluster"),
    ] {
        let notes = notes(Command::new(helm.get_program()), &[arguments, &["--set=followMembers=false"]].concat());
        assert!(notes.contains(&format!("kubectl -n shop get {kind} orders\n")), "{notes}");
        assert!(notes.contains(&format!("kubectl -n shop scale {kind} orders --replicas=N\n")), "{notes}");
        assert_eq!(notes.matches("--replicas").count(), 1, "{notes}");
    }
}

#[test]
fn the_values_of_the_page_make_a_release() {
    let Some(helm) = helm() else { return };
    let made = template(helm, "orders", include_str!("../../../docs/examples/orders-values.yaml")).unwrap();
    assert!(made.contains("--members=3") && made.contains("storageClassName: \"fast\""), "{made}");
}

#[test]
fn what_is_misspelt_or_out_of_bounds_is_refused_by_name() {
    let Some(helm) = helm() else { return };
    let least = values(LEAST);
    for (values, told) in [
        (format!("{least}memebers: 3\n"), "memebers"),
        (format!("{least}spread: {{nods: off}}\n"), "nods"),
        (format!("{least}spread: {{nodes: sometimes}}\n"), "/spread/nodes"),
        (format!("{least}rack: a\nspread: {{racks: zones}}\n"), "rack must be absent if spread.racks is zones"),
        (format!("{least}policy: {{scale: {{bound: {{min: 3}}}}}}\n"), "bound"),
        (format!("{least}policy: {{replace: {{afer: 15m}}}}\n"), "afer"),
        (format!("{least}settings: {{storage_port: 1}}\n"), "storage_port"),
        (format!("{least}{RACKS}\ndocument: false\n"), "remove `document: false`"),
        (format!("{least}{RACKS}\ndocument: true\nrack: a\n"), "racks cannot be combined with rack"),
        (format!("{least}{RACKS}\ndocument: true\n"), "racks has 2 entries but must not have more than members (1)"),
        (format!("{least}racks: [{{name: a}}]\ndocument: true\n"), "zone"),
        (format!("{least}keys: {{}}\n"), "secret"),
        (format!("{least}tls: {{internode: {{}}}}\n"), "secret"),
        (format!("{least}tls: {{internode: {{secret: a, encryption: rack}}}}\n"), "encryption"),
        (
            format!(
                "{least}tls: {{client: {{secret: a}}}}\nsettings: {{client_encryption_options: {{keystore: b}}}}\n"
            ),
            "settings.client_encryption_options.keystore cannot be combined with tls.client, which sets it",
        ),
        (
            format!("{least}settings: {{client_encryption_options: {{enabled: true}}}}\n"),
            "settings.client_encryption_options.enabled cannot be set directly: use tls.client",
        ),
        (format!("{least}version: 4.0\n"), "version is 4.0"),
        (format!("{least}version: \"4.0\"\n"), "/version"),
        (format!("{least}network: {{clients: all}}\n"), "/network/clients"),
        (format!("{least}heap: 1G\n"), "heap is 1G but must be at most three quarters of the memory limit (1Gi)"),
        (format!("{least}grace: 59s\n"), "grace is 59s but must be from 60s to 24h"),
        (format!("{least}grace: 25h\n"), "grace is 25h but must be from 60s to 24h"),
        (
            format!("{least}policy: {{scale: {{bounds: {{min: 3}}}}}}\n"),
            "members is 1 but must lie within policy.scale.bounds (3 to 50)",
        ),
        (least.replace("members: 1", "members: 51"), "members is 51 but must lie within policy.scale.bounds (1 to 50)"),
        (format!("{least}policy: {{repair: {{schedule: 0 0 2 * * *}}}}\n"), "must have five fields"),
        (format!("{least}policy: {{backup: {{drillSchedule: daily}}}}\n"), "policy.backup.drillSchedule is"),
        (format!("{least}policy: {{health: {{failover: auto}}}}\n"), "must be automatic or manual"),
        (least.replace("image: p", "{}"), "/pilot"),
        (format!("{least}replicas: 3\n"), "members is 1 and replicas is 3"),
        (format!("{least}name: Orders\n"), "/name"),
    ] {
        let said = template(Command::new(helm.get_program()), "a", &values).expect_err(&values);
        assert!(said.contains(told), "{values}\n{said}");
    }
    let long = "a".repeat(53);
    let said = template(Command::new(helm.get_program()), &long, &least).expect_err("too long");
    assert!(said.contains(&format!("the name is \"{long}\" but must be 1 to 52")), "{said}");
    // Nothing but what is told to be missing.
    let said = template(Command::new(helm.get_program()), "a", "database: etcd").expect_err("no image");
    assert!(said.contains("image") && !said.contains("size") && !said.contains("limits"), "{said}");
}

#[test]
fn before_native_sidecars_a_release_is_made_with_plain_ones_only() {
    let Some(helm) = helm() else { return };
    let made = |version: &str, values: &str| template_for(version, Command::new(helm.get_program()), "a", values);
    let plain = values(LEAST).replace("image: p", "image: p\n  sidecar: plain");
    for old in ["1.27.0", "v1.32.9-gke.100"] {
        assert!(made(old, &plain).unwrap().contains("kind: StatefulSet"), "{old}");
        let said = made(old, &values(LEAST)).expect_err(old);
        assert!(said.contains("must be 1.33 or later") && said.contains("set pilot.sidecar to plain"), "{said}");
    }
    made("v1.33.0-gke.1", &values(LEAST)).unwrap();
}

#[test]
fn renderings_are_equal_and_only_a_job_creates_the_key() {
    let Some(helm) = helm() else { return };
    let made = |values: &str| template(Command::new(helm.get_program()), "a", values).unwrap();
    let least = values(LEAST);
    let text = made(&least);
    assert_eq!(text, made(&least));
    assert!(!text.contains("kind: Secret"), "{text}");
    let all = named(objects(&text));
    assert_eq!(
        all["Role a-keys"]["rules"],
        json!([{ "apiGroups": [""], "resources": ["secrets"], "verbs": ["create"] }])
    );
    let job = all.keys().find(|name| name.starts_with("Job a-keys-")).unwrap();
    assert!(!named(objects(&made(&least.replace("image: p", "image: q")))).contains_key(job), "a Job is immutable");

    assert!(!made(&format!("{least}keys: {{secret: mine}}\n")).contains("a-keys"));
    let there = json!({ "/api/v1/namespaces/shop/secrets/a-mesh-keys": { "apiVersion": "v1", "kind": "Secret" } });
    assert!(!template(beside(helm.get_program(), there), "a", &least).unwrap().contains("name: a-keys-"));
}

#[test]
fn no_set_is_made_beside_pods_that_it_would_end() {
    let Some(helm) = helm() else { return };
    let set = "/apis/apps/v1/namespaces/shop/statefulsets/a";
    let pod = "/api/v1/namespaces/shop/pods/a-1";
    let made = |there: Value| template(beside(helm.get_program(), there), "a", &values(LEAST));
    let object = |metadata: Value| json!({ "apiVersion": "v1", "kind": "Any", "metadata": metadata });
    let said = made(json!({ pod: object(json!({ "name": "a-1" })) })).expect_err("the pod would end");
    assert!(said.contains("StatefulSet a does not exist") && said.contains("with its previous `replicas`"), "{said}");
    for harmless in [
        json!({}),
        json!({ set: object(json!({ "name": "a" })), pod: object(json!({ "name": "a-1" })) }),
        json!({ pod: object(json!({ "name": "a-1", "deletionTimestamp": "2026-01-01T00:00:00Z" })) }),
        json!({ pod: object(json!({ "name": "a-1", "ownerReferences": [{ "kind": "StatefulSet", "name": "a" }] })) }),
    ] {
        made(harmless).unwrap();
    }
}

#[test]
fn every_object_is_in_the_namespace_and_every_container_passes_the_restricted_level() {
    let Some(helm) = helm() else { return };
    let limited = LEAST
        .replace("image: p", "image: p, resources: {limits: {cpu: 1}}")
        .replace("memory: 1Gi", "memory: 1Gi, cpu: 1");
    let text = template(helm, "a", &values(&limited)).unwrap();
    let mut containers = 0;
    for object in objects(&text) {
        assert_eq!(object["metadata"]["namespace"], NAMESPACE, "{object}");
        let kind = object["kind"].as_str().unwrap();
        assert!(!kind.starts_with("Cluster") && !["CustomResourceDefinition", "Namespace"].contains(&kind), "{kind}");
        let pod = match kind {
            "Pod" => &object["spec"],
            "StatefulSet" | "Job" => &object["spec"]["template"]["spec"],
            _ => continue,
        };
        assert_eq!(pod["securityContext"]["runAsNonRoot"], true, "{kind}");
        assert_eq!(pod["securityContext"]["seccompProfile"]["type"], "RuntimeDefault", "{kind}");
        let of = |name: &str| pod[name].as_array().cloned().unwrap_or_default();
        for container in of("initContainers").into_iter().chain(of("containers")) {
            let security = &container["securityContext"];
            assert_eq!(security["allowPrivilegeEscalation"], false);
            assert_eq!(security["readOnlyRootFilesystem"], true);
            assert_eq!(security["capabilities"]["drop"], json!(["ALL"]));
            assert_eq!(container["resources"]["limits"]["cpu"], "1", "{}: a quota asks for it", container["name"]);
            containers += 1;
        }
        if kind != "StatefulSet" {
            let labels = if kind == "Pod" { &object["metadata"] } else { &object["spec"]["template"]["metadata"] };
            assert_eq!(labels["labels"].get("app.kubernetes.io/instance"), None, "{kind} would count as a member");
        }
    }
    assert_eq!(containers, 8, "three of a member, the key, the names, the first size, the rollback, the test");
    for (rule, _) in rules(None, false) {
        for line in rule.why(&CASSANDRA).lines() {
            assert!(text.contains(&format!("  # {line}\n")), "the Role does not tell: {line}");
        }
    }
}

#[test]
fn the_committed_schema_of_the_values_is_that_of_the_types() {
    let text = serde_json::to_string_pretty(&values_schema().unwrap()).unwrap();
    pinned(Path::new("chart/values.schema.json"), &format!("{text}\n"));
}

#[test]
fn the_values_file_tells_every_value() {
    let text = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("chart/values.yaml")).unwrap();
    let schema = values_schema().unwrap();
    for name in schema["properties"].as_object().unwrap().keys().filter(|name| *name != "global") {
        let told = |line: &str| line.strip_prefix("# ").unwrap_or(line).starts_with(&format!("{name}:"));
        assert!(text.lines().any(told), "{name} is not told");
    }
    // With the marks of comments taken away, it is a document that is read, but for its members and their bounds.
    let whole: Vec<&str> =
        text.lines().map(|line| line.strip_prefix("# ").filter(|l| is_value(l)).unwrap_or(line)).collect();
    let values: Value = serde_saphyr::from_str(&whole.join("\n")).unwrap();
    for name in values.as_object().unwrap().keys() {
        assert!(schema["properties"].get(name).is_some(), "{name} is no value");
    }
}

/// A commented line that gives something a value.
fn is_value(line: &str) -> bool {
    let name = |line: &str| {
        line.split_once(':').is_some_and(|(name, rest)| {
            name.trim_start().chars().all(|c| c.is_ascii_alphanumeric())
                && !name.trim().is_empty()
                && (rest.is_empty() || rest.starts_with(' '))
        })
    };
    let first = line.trim_start().chars().next();
    name(line) && first.is_some_and(|c| c.is_ascii_lowercase())
}
