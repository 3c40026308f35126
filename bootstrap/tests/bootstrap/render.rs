//! What is rendered of a cluster document, and what is refused.

#![allow(clippy::unwrap_used, reason = "a test says what it expects by unwrapping it")]

use bootstrap::cluster::{Cluster, DOCUMENT, TEXT, digests, schema};
use bootstrap::database::cassandra::PROFILE as CASSANDRA;
use bootstrap::manifest::{Map, Value, print};
use policies::world::Kept;
use std::path::Path;

use crate::support::{golden, pinned};

const EXAMPLE: &str = include_str!("../../../docs/examples/cassandra.yaml");

const EVERYTHING: &str = include_str!("../golden/everything.yaml");

fn rendered(text: &str) -> Vec<Map> {
    let cluster = Cluster::parse(text, "cluster.yaml").unwrap_or_else(|faults| panic!("{faults}"));
    cluster.render().unwrap()
}

fn faults(text: &str) -> String {
    Cluster::parse(text, "cluster.yaml").unwrap_err().to_string()
}

fn object(objects: &[Map], kind: &str, name: &str) -> Value {
    let is_it = |object: &&Map| {
        object.get("kind").and_then(Value::text) == Some(kind)
            && object.get("metadata").and_then(Value::name) == Some(name)
    };
    Value::from(objects.iter().find(is_it).unwrap_or_else(|| panic!("no {kind} {name}")).clone())
}

#[test]
fn the_documented_manifest_is_what_the_documented_document_renders() {
    let text = print::yaml(&rendered(EXAMPLE)).unwrap();
    pinned(Path::new("../docs/examples/cassandra-statefulset.yaml"), &text);
}

#[test]
fn a_document_that_says_everything_renders_to_the_pinned_objects() {
    golden("everything.rendered.yaml", &print::yaml(&rendered(EVERYTHING)).unwrap());
}

#[test]
fn equal_documents_render_equally_and_every_object_is_in_the_namespace() {
    let objects = rendered(EVERYTHING);
    assert_eq!(objects, rendered(EVERYTHING));
    for object in &objects {
        let object = Value::from(object.clone());
        assert_eq!(object.text_at(&["metadata", "namespace"]), Some("shop"), "{object:?}");
    }
}

#[test]
fn no_object_is_of_the_whole_cluster() {
    let namespaced = [
        "ServiceAccount",
        "Role",
        "RoleBinding",
        "ConfigMap",
        "Service",
        "PodDisruptionBudget",
        "NetworkPolicy",
        "StatefulSet",
        "Job",
    ];
    for object in rendered(EVERYTHING) {
        let kind = object.get("kind").and_then(Value::text).unwrap_or_default();
        assert!(namespaced.contains(&kind), "{kind}");
    }
}

#[test]
fn every_container_passes_the_restricted_level() {
    let set = object(&rendered(EXAMPLE), "StatefulSet", "cassandra");
    let pod = set.at(&["spec", "template", "spec"]).unwrap();
    assert_eq!(pod.at(&["securityContext", "runAsNonRoot"]), Some(&Value::Flag(true)));
    assert_eq!(pod.text_at(&["securityContext", "seccompProfile", "type"]), Some("RuntimeDefault"));
    let containers: Vec<&Value> = pod.list_at(&["initContainers"]).iter().chain(pod.list_at(&["containers"])).collect();
    assert_eq!(containers.len(), 3);
    for container in containers {
        let security = container.at(&["securityContext"]).unwrap();
        assert_eq!(security.at(&["allowPrivilegeEscalation"]), Some(&Value::Flag(false)));
        assert_eq!(security.at(&["readOnlyRootFilesystem"]), Some(&Value::Flag(true)));
        assert_eq!(security.list_at(&["capabilities", "drop"]), [Value::from("ALL")]);
    }
}

#[test]
fn a_quota_on_processors_lets_a_pod_in_whose_document_limits_them() {
    let set = object(&rendered(include_str!("../golden/everything.yaml")), "StatefulSet", "orders");
    let pod = set.at(&["spec", "template", "spec"]).unwrap();
    for container in pod.list_at(&["initContainers"]).iter().chain(pod.list_at(&["containers"])) {
        assert!(container.at(&["resources", "limits", "cpu"]).is_some(), "{:?}", container.text_at(&["name"]));
    }
}

#[test]
fn the_policy_of_the_document_is_one_that_pilots_take() {
    for document in [EXAMPLE, EVERYTHING] {
        let objects = rendered(document);
        let map = objects.iter().find(|object| {
            let name = object.get("metadata").and_then(Value::name).unwrap_or_default();
            object.get("kind").and_then(Value::text) == Some("ConfigMap") && name.ends_with("-policy")
        });
        let map = Value::from(map.unwrap().clone());
        let policy = map.text_at(&["data", "policy.yaml"]).unwrap();
        let policy = policies::policy::Policy::parse(policy, "policy.yaml").unwrap();
        assert_eq!(policy.scale.bounds.min, 3);
    }
}

#[test]
fn all_faults_of_a_document_are_told_together_with_their_lines() {
    golden("faults.txt", &format!("{}\n", faults(include_str!("../golden/faults.yaml"))));
}

#[test]
fn field_of_the_wrong_type_hides_no_other_error_of_its_section() {
    let backup = "{destination: 'ftp://user:hush@host', ambientCredentials: 1, region: 'a b', encryption: none}";
    let errors = faults(&format!("{EXAMPLE}  backup: {backup}\n"));
    for field in ["destination is set", "ambientCredentials is 1", "region is set"] {
        assert!(errors.contains(&format!("spec.backup.{field}")), "{errors}");
    }
    assert!(errors.starts_with("3 errors") && !errors.contains("hush"), "{errors}");
}

#[test]
fn a_document_of_the_least_is_enough() {
    let least = "apiVersion: pilotmesh.io/v1alpha1\nkind: CassandraCluster\nmetadata: {name: a}\nspec:\n  members: 1\n  pilot: {image: p}\n  storage: {size: 1Gi}\n  resources: {limits: {memory: 1Gi}}\n";
    let objects = rendered(least);
    let settings = object(&objects, "ConfigMap", "a-settings");
    assert!(settings.text_at(&["data", "driver.yaml"]).unwrap().contains("heap: 512M"), "half of the limit");
    assert!(objects.iter().all(|object| object.get("metadata").unwrap().at(&["namespace"]).is_none()));
    for (from, to, told) in [
        ("members: 1", "members: 51", "spec.members is 51 but must be within the policy's scale.bounds (1 to 50)"),
        (
            "members: 1",
            "members: 1\n  heap: 1G",
            "spec.heap is 1G but must be at most three quarters of the memory limit (1Gi)",
        ),
        (
            "members: 1",
            "members: 1\n  settings: {storage_port: 1}",
            "spec.settings.storage_port is managed by the pilot and must be omitted",
        ),
        ("members: 1", "members: 1\n  memebers: 2", "spec.memebers is unknown but must be one of members, version"),
        ("members: 1", "members: 1\n  version: \"4.0\"", "other versions are not supported yet"),
    ] {
        let told_now = faults(&least.replace(from, to));
        assert!(told_now.contains(told), "{told_now}");
    }
}

#[test]
fn the_committed_schema_is_that_of_the_types() {
    let text = serde_json::to_string_pretty(&schema::schema(&CASSANDRA)).unwrap();
    pinned(Path::new("../docs/reference/cassandracluster.schema.json"), &format!("{text}\n"));
}

#[test]
fn the_committed_reference_names_every_setting() {
    let page = schema::markdown(&CASSANDRA);
    let schema = schema::schema(&CASSANDRA);
    let mut all = Vec::new();
    names(&schema, &schema, "", &mut all);
    for path in all.iter().filter(|path| path.contains('.')) {
        assert!(page.contains(&format!("`{path}`")), "{path}");
    }
}

/// Every name of the schema, by the place it has in a document.
fn names(root: &serde_json::Value, schema: &serde_json::Value, path: &str, all: &mut Vec<String>) {
    if let Some(reference) = schema["$ref"].as_str() {
        let name = reference.rsplit('/').next().unwrap();
        names(root, &root["$defs"][name], path, all);
    }
    for one in schema["anyOf"].as_array().into_iter().flatten() {
        names(root, one, path, all);
    }
    for (name, inner) in schema["properties"].as_object().into_iter().flatten() {
        let here = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
        names(root, inner, &here, all);
        all.push(here);
    }
}

#[test]
fn what_the_schema_names_is_read_and_what_it_does_not_name_is_refused() {
    let schema = schema::schema(&CASSANDRA);
    let mut all = Vec::new();
    names(&schema, &schema, "", &mut all);
    assert!(all.len() > 40, "{all:?}");
    // A document of every name, each given something that is never right: the reader knows the name, and faults the value.
    for path in &all {
        let mut text = String::new();
        let parts: Vec<&str> = path.split('.').collect();
        for (depth, part) in parts.iter().enumerate() {
            text.push_str(&format!("{}{part}:", "  ".repeat(depth)));
            text.push_str(if depth + 1 == parts.len() { " [[]]\n" } else { "\n" });
        }
        let told = faults(&text);
        assert!(!told.contains(&format!("{path} is unknown")), "{path} is in the schema only:\n{told}");
        assert!(["", ".0"].iter().any(|item| told.contains(&format!("{path}{item} is a list"))), "{path}:\n{told}");
    }
}

#[test]
fn every_field_of_the_document_that_says_everything_changes_what_is_rendered() {
    let whole = rendered(EVERYTHING);
    let lines: Vec<&str> = EVERYTHING.lines().collect();
    let mut tried = 0;
    for (number, line) in lines.iter().enumerate() {
        if !line.contains("# may be left out") {
            continue;
        }
        let rest: Vec<&str> =
            lines.iter().enumerate().filter(|(other, _)| *other != number).map(|(_, line)| *line).collect();
        assert_ne!(rendered(&rest.join("\n")), whole, "{line} has no effect");
        tried += 1;
    }
    assert!(tried > 15, "{tried}");
}

#[test]
fn a_document_to_be_followed_comes_first_and_the_set_says_of_what_it_was_made() {
    let written = bootstrap::manifest::read::objects(EXAMPLE, "cluster.yaml").unwrap().remove(0).object.unwrap();
    let cluster = Cluster::parse(EXAMPLE, "cluster.yaml").unwrap();
    for kept in Kept::ALL {
        let objects = cluster.render_with_document(written.clone(), kept).unwrap();
        let first = Value::from(objects[0].clone());
        let spec = match kept {
            Kept::Object => first.clone(),
            Kept::ConfigMap => {
                let text = first.text_at(&["data", TEXT]).unwrap();
                assert_eq!(format!("{:?}", Cluster::parse(text, "the ConfigMap").unwrap()), format!("{cluster:?}"));
                Value::from(
                    bootstrap::manifest::read::objects(text, "the ConfigMap").unwrap().remove(0).object.unwrap(),
                )
            }
        };
        let digest = digests(&serde_json::to_value(spec.at(&["spec"]).unwrap()).unwrap()).to_string();
        let set = object(&objects, "StatefulSet", "cassandra");
        assert_eq!(set.text_at(&["metadata", "annotations", DOCUMENT]), Some(digest.as_str()), "{kept:?}");
        let said = format!("--document={}", kept.word());
        assert!(print::yaml(&objects).unwrap().contains(&said), "pilots are not told {said}");
    }
}

#[test]
fn what_is_off_in_a_document_is_a_word_to_the_kubernetes_api() {
    let text = format!("{EXAMPLE}  spread: {{ zones: off }}\n");
    let cluster = Cluster::parse(&text, "cluster.yaml").unwrap();
    let written = bootstrap::manifest::read::objects(&text, "cluster.yaml").unwrap().remove(0).object.unwrap();
    let objects = cluster.render_with_document(written, Kept::Object).unwrap();
    assert_eq!(Value::from(objects[0].clone()).text_at(&["spec", "spread", "zones"]), Some("off"));
}

#[test]
fn a_fraction_in_a_document_is_a_text_to_the_kubernetes_api_and_other_numbers_stay() {
    let text = EXAMPLE.replace("cpu: 500m", "cpu: 0.5").replace("concurrent_reads: 32", "a: 0.5");
    assert!(text.contains("cpu: 0.5"), "{text}");
    let cluster = Cluster::parse(&text, "cluster.yaml").unwrap();
    let written = bootstrap::manifest::read::objects(&text, "cluster.yaml").unwrap().remove(0).object.unwrap();
    let document = Value::from(cluster.render_with_document(written, Kept::Object).unwrap().remove(0));
    assert_eq!(document.at(&["spec", "resources", "requests", "cpu"]), Some(&Value::from("0.5")));
    assert_eq!(document.at(&["spec", "settings", "a"]), Some(&Value::Fraction(0.5)));
}

#[test]
fn what_only_the_settings_tell_changes_the_template_too_so_that_running_members_get_it() {
    let template = |more: &str| {
        let set = object(&rendered(&format!("{EXAMPLE}{more}")), "StatefulSet", "cassandra");
        set.at(&["spec", "template"]).unwrap().clone()
    };
    let internode = |plain: &str| template(&format!("  tls: {{ internode: {{ secret: a, plainText: {plain} }} }}\n"));
    assert_ne!(internode("spoken"), internode("accepted"));
    let options = |cores: u8| template(&format!("  jvmOptions: [-Dcassandra.available_processors={cores}]\n"));
    assert_ne!(options(2), options(4));
    let heap = |heap: &str| template(&format!("  heap: {heap}\n"));
    assert_ne!(heap("512M"), heap("700M"));
    assert_eq!(template("  keys: { secret: cassandra-mesh-keys }\n"), template(""), "nothing else does");
}

#[test]
fn where_members_must_be_on_nodes_of_their_own_no_two_share_one() {
    let set = object(&rendered(EXAMPLE), "StatefulSet", "cassandra");
    let pod = set.at(&["spec", "template", "spec"]).unwrap();
    let apart =
        pod.list_at(&["affinity", "podAntiAffinity", "requiredDuringSchedulingIgnoredDuringExecution"]).to_vec();
    assert_eq!(apart.len(), 1);
    assert_eq!(apart[0].text_at(&["topologyKey"]), Some("kubernetes.io/hostname"));
    assert_eq!(apart[0].at(&["labelSelector"]), set.at(&["spec", "selector"]));
    let spread = pod.list_at(&["topologySpreadConstraints"]);
    assert!(spread.iter().all(|over| over.text_at(&["topologyKey"]) != Some("kubernetes.io/hostname")), "{spread:?}");
}
