//! Rendering, validation and injection for OpenSearch and Elasticsearch.

#![allow(clippy::unwrap_used, reason = "a test says what it expects by unwrapping it")]

use bootstrap::cluster::{Cluster, SETTINGS, all_definitions, roles, schema};
use bootstrap::database::search::{ELASTICSEARCH, OPENSEARCH, OWNED};
use bootstrap::inject::{Options, inject_file, remove_file};
use bootstrap::manifest::{print, read};
use bootstrap::owned::rendered;
use policies::world::Kept;
use serde_json::{Value, json};
use std::path::Path;

mod adoption;
mod groups;
mod pools;
mod reference;
use crate::support::{golden, pinned};

const EXAMPLE: &str = include_str!("../../../docs/examples/opensearch.yaml");
const EVERYTHING: &str = include_str!("../golden/search-everything.yaml");
const UNINJECTED: &str = include_str!("../golden/search-uninjected.yaml");
const SECURITY_OFF: &str = "{ name: DISABLE_SECURITY_PLUGIN, value: \"true\" }";

fn manifest(text: &str) -> String {
    let cluster = Cluster::parse(text, "orders.yaml").unwrap_or_else(|errors| panic!("{errors}"));
    print::yaml(&cluster.render().unwrap()).unwrap()
}

fn errors(text: &str) -> String {
    Cluster::parse(text, "orders.yaml").unwrap_err().to_string()
}

fn stateful_set(manifest: &str) -> Value {
    let objects = read::objects(manifest, "orders.yaml").unwrap().into_iter().map(|document| json!(document.object));
    objects.into_iter().find(|object| object["kind"] == "StatefulSet").unwrap()
}

#[test]
fn manifests_are_the_committed_ones() {
    pinned(Path::new("../docs/examples/opensearch-statefulset.yaml"), &manifest(EXAMPLE));
    golden("search-everything.rendered.yaml", &manifest(EVERYTHING));
    for text in [EXAMPLE, EVERYTHING] {
        assert!(!manifest(text).to_lowercase().contains("cassandra"));
    }
}

#[test]
fn schemas_are_the_committed_ones() {
    for profile in [&OPENSEARCH, &ELASTICSEARCH] {
        let (page, schema) = (schema::markdown(profile), format!("{:#}\n", schema::schema(profile)));
        assert!(!page.contains('{') && !page.contains("Cassandra"), "{page}");
        let stem = format!("../docs/reference/{}", profile.kind.to_lowercase());
        pinned(Path::new(&format!("{stem}.schema.json")), &schema);
    }
}

#[test]
fn schema_has_exactly_the_fields_that_are_read() {
    let names = |fields: &Value| fields.as_object().unwrap().keys().cloned().collect::<std::collections::BTreeSet<_>>();
    let errors = Cluster::parse(&format!("{EVERYTHING}  nonsense: 1\n"), "orders.yaml").unwrap_err();
    let read = errors.faults[0].rule.trim_start_matches("be one of ").split(", ").map(str::to_owned).collect();
    assert_eq!(names(&schema::schema(&ELASTICSEARCH)["$defs"]["Spec"]["properties"]), read);
}

#[test]
fn every_optional_field_changes_the_manifest() {
    let optional: Vec<&str> = EVERYTHING.lines().filter(|line| line.ends_with("# may be left out")).collect();
    assert!(optional.len() > 15);
    for line in optional {
        assert_ne!(manifest(&EVERYTHING.replace(line, "")), manifest(EVERYTHING), "{line}");
    }
}

#[test]
fn only_server_settings_change_the_restart_annotation() {
    let digest =
        |text: &str| stateful_set(&manifest(text))["spec"]["template"]["metadata"]["annotations"][SETTINGS].clone();
    for (from, to, restarts) in [
        ("heap: 6G", "heap: 7G", true),
        ("AlwaysPreTouch", "UseZGC", true),
        ("queue_size: 2000", "queue_size: 3000", true),
        ("analysis-icu", "analysis-nori", true),
        ("80mb", "90mb", false),
        ("members: 5", "members: 6", false),
        ("settle: 1m", "settle: 2m", false),
    ] {
        assert_eq!(digest(&EVERYTHING.replace(from, to)) != digest(EVERYTHING), restarts, "{to}");
    }
}

#[test]
fn pods_pass_the_restricted_level_and_only_the_server_writes_to_its_image() {
    for text in [EXAMPLE, EVERYTHING] {
        let pod = &stateful_set(&manifest(text))["spec"]["template"]["spec"];
        assert_eq!(pod["securityContext"]["runAsNonRoot"], true);
        assert_eq!(pod["securityContext"]["runAsUser"], 1000);
        assert_eq!(pod["securityContext"]["seccompProfile"]["type"], "RuntimeDefault");
        let containers: Vec<_> =
            ["initContainers", "containers"].iter().flat_map(|list| pod[list].as_array().unwrap()).collect();
        assert_eq!(containers.len(), 3);
        for container in containers {
            let expected = json!({
                "allowPrivilegeEscalation": false,
                "readOnlyRootFilesystem": container["name"] != "database",
                "capabilities": { "drop": ["ALL"] },
            });
            assert_eq!(container["securityContext"], expected);
        }
    }
}

#[test]
fn all_errors_are_reported_with_line_and_remedy() {
    golden("search-faults.txt", &format!("{}\n", errors(include_str!("../golden/search-faults.yaml"))));
}

#[test]
fn managed_settings_are_rejected_or_dropped_dotted_or_nested() {
    let with = |setting: &str| EXAMPLE.replace("indices.query.bool.max_clause_count: 2048", setting);
    for owned in OWNED {
        let name = if owned.ends_with('.') { format!("{owned}key") } else { owned.to_owned() };
        let (first, rest) = name.split_once('.').unwrap();
        for setting in [format!("{name}: x"), format!("{first}: {{ {rest}: x }}")] {
            match Cluster::parse(&with(&setting), "") {
                Ok(_) => assert!(!manifest(&with(&setting)).contains("overrides:"), "{setting}"),
                Err(errors) => assert!(
                    errors.to_string().contains(&format!("settings.{name} is managed by the pilot")),
                    "{errors}"
                ),
            }
        }
    }
    assert!(manifest(&with("node.attr.zone_group: a")).contains("node.attr.zone_group: a"));
}

#[test]
fn only_whole_supported_versions_are_accepted() {
    for (version, is_accepted) in
        [("2.19.0", true), ("3.8.0", true), ("2.18.0", false), ("2.19", false), ("4.0.0", false), ("8.19.1", false)]
    {
        assert_eq!(Cluster::parse(&EXAMPLE.replace("2.19.6", version), "").is_ok(), is_accepted, "{version}");
    }
}

#[test]
fn stored_resource_has_a_crd_and_permissions_for_its_own_kind() {
    let cluster = Cluster::parse(EXAMPLE, "orders.yaml").unwrap();
    let written = read::objects(EXAMPLE, "orders.yaml").unwrap().remove(0).object.unwrap();
    let text = print::yaml(&cluster.render_with_document(written, Kept::Object).unwrap()).unwrap();
    assert!(text.contains("opensearchclusters/status") && !text.to_lowercase().contains("cassandra"), "{text}");
    for profile in [&OPENSEARCH, &ELASTICSEARCH] {
        let crd = all_definitions().into_iter().find(|crd| crd["spec"]["names"]["kind"] == profile.kind).unwrap();
        assert_eq!(crd["metadata"]["name"], format!("{}.pilotmesh.io", profile.plural));
        assert_eq!(crd["spec"]["versions"][0]["subresources"]["scale"]["specReplicasPath"], ".spec.members");
        assert!(roles().iter().all(|role| role.to_string().contains(profile.status_resource)));
        let [_, (_, service), _] = rendered::objects(profile, "orders", None);
        assert_eq!(json!(service)["spec"]["ports"], json!([{ "name": "http", "port": 9200, "targetPort": "http" }]));
    }
}

fn options() -> Options {
    Options { image: "registry.example/pilot:0.5.0".into(), ..Options::default() }
}

fn injected(text: &str) -> Result<String, String> {
    inject_file(text, "orders.yaml", &options()).map(|done| done.after).map_err(|errors| errors.to_string())
}

#[test]
fn injection_is_idempotent_and_reversible() {
    let done = inject_file(UNINJECTED, "orders.yaml", &options()).unwrap();
    golden("search-injected.yaml", &done.after);
    golden("search-injected.notes.txt", &format!("{}\n", done.notes.join("\n")));
    assert_eq!(injected(&done.after).unwrap(), done.after);
    let removed = remove_file(&done.after, "orders.yaml", None).unwrap();
    assert_eq!(stateful_set(&removed.after), stateful_set(UNINJECTED));
    assert!(removed.notes.concat().contains("set cluster.name"), "{:?}", removed.notes);
}

#[test]
fn image_name_or_flag_selects_the_database() {
    let elasticsearch = UNINJECTED
        .replace("opensearchproject/opensearch:2.19.6", "docker.elastic.co/elasticsearch/elasticsearch:9.2.4")
        .replace("opensearch", "elasticsearch")
        .replace(SECURITY_OFF, "{ name: xpack.security.enabled, value: \"false\" }");
    assert!(injected(&elasticsearch).unwrap().contains("- --database=elasticsearch\n"));
    let own = UNINJECTED.replace("opensearchproject/opensearch:2.19.6", "registry.example/search:7");
    assert!(
        injected(&own)
            .unwrap_err()
            .contains("(cassandra, opensearch, elasticsearch, etcd, mongodb, mysql, postgresql)")
    );
    let named =
        inject_file(&own, "orders.yaml", &Options { profile: Some(&OPENSEARCH), known_layout: true, ..options() });
    assert!(named.unwrap().after.contains("- --database=opensearch\n"));
}

#[test]
fn injection_never_disables_security_silently() {
    let secure = UNINJECTED.replace(SECURITY_OFF, "{ name: OTHER, value: x }");
    assert!(injected(&secure).unwrap_err().contains("security enabled"));
    let off_in_file = secure.replace("network.host: 0.0.0.0", "plugins: { security.disabled: true }");
    injected(&off_in_file).unwrap();
    let overridden =
        off_in_file.replace("{ name: OTHER, value: x }", "{ name: plugins.security.disabled, value: \"false\" }");
    assert!(injected(&overridden).unwrap_err().contains("security enabled"));
}

#[test]
fn injection_rejects_what_the_driver_cannot_run() {
    let context = "securityContext: { runAsUser: 1000 }";
    for (from, to, error) in [
        ("master,ingest,data,", "data,", "one StatefulSet with all roles"),
        ("master,ingest,data,", "master,", "one StatefulSet with all roles"),
        ("network.host: 0.0.0.0", "discovery: { type: single-node }", "opensearch.yml sets discovery.type"),
        (":2.19.6", ":1.3.20", "must be a 2.19 or 3.x release"),
        ("opensearchproject/", "bitnami/", "official image's layout"),
        (context, "securityContext: { readOnlyRootFilesystem: true }", "readOnlyRootFilesystem is true"),
        (context, "command: [sh, -c, bin/opensearch-plugin install x]", "adds plugins"),
        ("metadata: { name: orders }\nspec", "metadata: { name: orders, uid: u }\nspec", "pass --adopt"),
    ] {
        let errors = injected(&UNINJECTED.replace(from, to)).expect_err(to);
        assert!(errors.contains(error), "{to}: {errors}");
    }
}

/// Checks that both containers mount every Secret that `driver.yaml` names, whole and read-only.
fn assert_mounted(set: &Value, driver: &Value) {
    let pod = &set["spec"]["template"]["spec"];
    let all = ["initContainers", "containers"].iter().flat_map(|list| pod[list].as_array().unwrap());
    let containers: Vec<_> =
        all.filter(|one| ["pilot", "database", "server"].iter().any(|name| one["name"] == *name)).collect();
    assert_eq!(containers.len(), 2);
    for pointer in ["/credentials", "/superuser", "/tls/internode/secret", "/tls/client/secret"] {
        let path = driver.pointer(pointer).unwrap();
        for container in &containers {
            let mount = container["volumeMounts"].as_array().unwrap().iter().find(|mount| mount["mountPath"] == *path);
            let mount = mount.unwrap_or_else(|| panic!("{path} is not mounted in {}", container["name"]));
            assert_eq!((&mount["readOnly"], mount.get("subPath")), (&json!(true), None));
            let is_secret = |volume: &Value| volume["name"] == mount["name"] && volume["secret"].is_object();
            assert!(pod["volumes"].as_array().unwrap().iter().any(is_secret), "{mount}");
        }
    }
}

#[test]
fn rendered_containers_mount_the_secrets_that_the_driver_reads() {
    let objects = json!(Cluster::parse(EVERYTHING, "").unwrap().render().unwrap());
    let driver = objects.as_array().unwrap().iter().find_map(|object| object["data"]["driver.yaml"].as_str()).unwrap();
    assert_mounted(&stateful_set(&manifest(EVERYTHING)), &serde_saphyr::from_str(driver).unwrap());
}

#[test]
fn only_the_database_container_mounts_the_keystore_secrets() {
    let objects = json!(Cluster::parse(EVERYTHING, "").unwrap().render().unwrap());
    let driver = objects.as_array().unwrap().iter().find_map(|object| object["data"]["driver.yaml"].as_str()).unwrap();
    let driver: Value = serde_saphyr::from_str(driver).unwrap();
    let pod = &stateful_set(&manifest(EVERYTHING))["spec"]["template"]["spec"];
    let find =
        |list: &Value, key: &str, is: &Value| list.as_array().unwrap().iter().find(|one| one[key] == *is).cloned();
    for (number, secret) in ["orders-s3", "orders.mail"].into_iter().enumerate() {
        let mount = |container: usize| {
            find(&pod["containers"][container]["volumeMounts"], "mountPath", &driver["keystore"][number])
        };
        assert_eq!(find(&pod["volumes"], "name", &mount(0).unwrap()["name"]).unwrap()["secret"]["secretName"], secret);
        assert_eq!(mount(1), None);
    }
}

#[test]
fn incomplete_security_is_rejected() {
    for (security, error) in [
        ("authentication: { secret: a, superuser: b }", "spec.tls is missing"),
        ("tls: { internode: { secret: a } }", "spec.authentication is missing"),
        ("authentication: { secret: a }", "spec.authentication.superuser is missing"),
        ("authentication: { secret: a, superuser: a }", "must differ"),
    ] {
        assert!(errors(&format!("{EXAMPLE}  secure: false\n  {security}\n")).contains(error), "{security}");
    }
}

#[test]
fn injection_with_all_secrets_keeps_security() {
    let secure = UNINJECTED.replace(SECURITY_OFF, "{ name: OTHER, value: x }");
    let some = |name: &str| Some(name.to_owned());
    let mut options = Options { credentials: some("user"), tls: some("certs"), settings: some("driver"), ..options() };
    let incomplete = inject_file(&secure, "orders.yaml", &options).unwrap_err();
    assert!(incomplete.to_string().contains("--superuser-secret"), "{incomplete}");
    options.superuser = some("admin");
    let done = inject_file(&secure, "orders.yaml", &options).unwrap();
    let note = done.notes.iter().find(|note| note.contains("ConfigMap driver")).unwrap();
    let driver = serde_json::from_str(&note[note.find('{').unwrap()..=note.rfind('}').unwrap()]).unwrap();
    assert_mounted(&stateful_set(&done.after), &driver);
    assert_eq!(stateful_set(&remove_file(&done.after, "orders.yaml", None).unwrap().after), stateful_set(&secure));
}

#[test]
fn all_prints_a_driver_file_that_uses_the_secrets() {
    let some = |name: &str| Some(name.to_owned());
    let mut options = Options { credentials: some("user"), tls: some("certs"), settings: some("driver"), ..options() };
    options.superuser = some("admin");
    options.companions = bootstrap::inject::Companions::All;
    let inject = |text: &str| inject_file(text, "orders.yaml", &options);
    let done = inject(UNINJECTED).unwrap();
    let objects = json!(done.objects);
    let driver = objects.as_array().unwrap().iter().find(|object| object["metadata"]["name"] == "driver").unwrap();
    let driver = serde_saphyr::from_str(driver["data"]["driver.yaml"].as_str().unwrap()).unwrap();
    assert_mounted(&stateful_set(&done.after), &driver);
    assert_eq!(inject(&done.after).unwrap().after, done.after);

    let own = "{ apiVersion: v1, kind: ConfigMap, metadata: { name: driver }, data: { driver.yaml: 'heap: 1g' } }";
    assert!(inject(&format!("{UNINJECTED}---\n{own}")).unwrap_err().to_string().contains("lacks `credentials`"));
}

#[test]
fn injection_refuses_a_request_for_security_on_every_path() {
    let context = "securityContext: { runAsUser: 1000 }";
    let secret = "---\n{ apiVersion: v1, kind: Secret, metadata: { name: s }, data: { OPENSEARCH_INITIAL_ADMIN_PASSWORD: eA== } }";
    let cassandra = UNINJECTED.replace("opensearchproject/opensearch:2.19.6", "cassandra:5.0");
    for text in [
        UNINJECTED.replace("cluster.name, value", "OPENSEARCH_INITIAL_ADMIN_PASSWORD, value"),
        UNINJECTED.replace(context, "envFrom: [{ secretRef: { name: s } }]") + secret,
        UNINJECTED.replace(context, "args: [opensearch, -E, plugins.security.disabled=false]"),
        UNINJECTED.replace("network.host: 0.0.0.0", "plugins.security.ssl.http.enabled: true"),
        cassandra.replace("cluster.name, value", "CASSANDRA_PASSWORD, value"),
    ] {
        assert!(injected(&text).unwrap_err().contains("a request for security"), "{text}");
    }
    let running = injected(UNINJECTED).unwrap().replace("OPENSEARCH_JAVA_OPTS", "OPENSEARCH_INITIAL_ADMIN_PASSWORD");
    assert!(inject_file(&running, "", &options()).unwrap().notes.concat().contains("a request for security"));
}

#[test]
fn injection_refuses_what_render_refuses_in_a_pod() {
    for (from, to, error) in [
        ("securityContext: { runAsUser: 1000 }", "resources: { limits: { memory: 512Mi } }", "below the memory limit"),
        (
            "config-copy, mountPath: /usr/share/opensearch/config/opensearch.yml",
            "config, mountPath: /usr/share/opensearch/config",
            "writable",
        ),
    ] {
        assert!(injected(&UNINJECTED.replace(from, to)).unwrap_err().contains(error), "{to}");
    }
}
