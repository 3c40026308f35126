//! Pilots brought into a StatefulSet that is there, and taken out again.

#![allow(clippy::unwrap_used, reason = "a test says what it expects by unwrapping it")]

use bootstrap::inject::{INJECTED, Options, component, inject_file, remove_file};
use bootstrap::manifest::tree::Map;
use bootstrap::manifest::{Value, print, read};
use bootstrap::pod::Sidecar;
use proptest::prelude::*;

mod adoption;
mod etcd;
mod mongodb;
mod mysql;
mod postgresql;
mod ring;
mod services;
mod settings;
mod translated;
mod values;
use crate::support::golden;

const BEFORE: &str = include_str!("../../../docs/examples/orders.yaml");

fn options() -> Options {
    Options { image: "registry.example/pilot:0.5.0".into(), ..Options::default() }
}

/// For a set that runs already.
fn adopting() -> Options {
    Options { adopt: true, ..options() }
}

fn injected(text: &str, options: &Options) -> String {
    inject_file(text, "orders.yaml", options).unwrap_or_else(|faults| panic!("{faults}")).after
}

fn refused(text: &str, options: &Options) -> String {
    inject_file(text, "orders.yaml", options).unwrap_err().to_string()
}

fn set(text: &str) -> Value {
    let is_set = |object: &Map| object.get("kind").and_then(Value::text) == Some("StatefulSet");
    let documents = read::objects(text, "orders.yaml").unwrap();
    Value::from(documents.into_iter().filter_map(|document| document.object).find(is_set).unwrap())
}

#[test]
fn an_injected_file_is_the_pinned_one_and_its_notes_are_too() {
    let done = inject_file(BEFORE, "orders.yaml", &options()).unwrap();
    golden("injected.yaml", &done.after);
    golden("injected.notes.txt", &format!("{}\n", done.notes.join("\n")));
}

#[test]
fn other_documents_pass_as_they_were_written() {
    let after = injected(BEFORE, &options());
    let parts: Vec<&str> = BEFORE.split("---\n").collect();
    assert!(after.starts_with(parts[0]) && after.ends_with(parts[2]), "{after}");
}

#[test]
fn injecting_twice_is_injecting_once_and_removing_gives_back_what_was_there() {
    let before = inject_file(BEFORE, "orders.yaml", &options()).unwrap().before;
    let once = injected(BEFORE, &options());
    assert_eq!(injected(&once, &options()), once);
    let back = remove_file(&once, "orders.yaml", None).unwrap();
    assert_eq!(back.after, before);
    assert_eq!(set(&back.after), set(BEFORE));
}

#[test]
fn who_takes_pilots_out_of_a_cluster_that_they_founded_is_told_by_what_names_its_databases_start() {
    let told = |options: &Options| remove_file(&injected(BEFORE, options), "orders.yaml", None).unwrap().notes;
    let [note] = told(&options()).try_into().unwrap();
    for variable in ["CLUSTER_NAME", "ENDPOINT_SNITCH", "DC", "RACK", "NUM_TOKENS"] {
        assert!(note.contains(&format!("CASSANDRA_{variable}")), "{variable} in {note}");
    }
    assert_eq!(told(&adopting()), Vec::<String>::new(), "they start as they always did");
}

#[test]
fn a_cluster_that_its_pilots_founded_is_not_adopted() {
    let told = refused(&injected(BEFORE, &options()), &adopting());
    assert!(told.contains("injected is from a cluster that pilots initialized but must be absent"), "{told}");
}

#[test]
fn the_database_and_its_pilot_are_given_the_certificates_and_all_of_it_can_be_taken_back() {
    let some = |name: &str| Some(name.to_owned());
    let options =
        Options { settings: some("driver"), credentials: some("role"), tls: some("certificates"), ..options() };
    let once = injected(BEFORE, &options);
    for text in ["secretName: role", "secretName: certificates", "mountPath: /etc/pilot/tls/client", "medium: Memory"] {
        assert!(once.contains(text), "{text} in {once}");
    }
    assert_eq!(once.matches("mountPath: /var/run/pilot-tls\n").count(), 2, "one writes, the other reads: {once}");
    assert_eq!(injected(&once, &options), once);
    assert_eq!(set(&remove_file(&once, "orders.yaml", None).unwrap().after), set(BEFORE));
}

#[test]
fn another_image_and_another_form_of_sidecar_take_the_place_of_the_earlier_ones() {
    let newer = Options { image: "registry.example/pilot:next".into(), sidecar: Sidecar::Plain, ..options() };
    let again = injected(&injected(BEFORE, &options()), &newer);
    assert_eq!(again, injected(BEFORE, &newer));
    assert!(!again.contains("pilot:0.5.0"));
    let set = set(&again);
    let names = |kind: &str| -> Vec<String> {
        let containers = set.list_at(&["spec", "template", "spec", kind]);
        containers.iter().filter_map(|container| container.name().map(str::to_owned)).collect()
    };
    assert_eq!(names("containers"), ["exporter", "cassandra", "pilot"]);
    assert_eq!(names("initContainers"), ["tune", "pilot-install"]);
}

#[test]
fn what_somebody_changed_since_stays_when_the_pilots_are_taken_out() {
    let once = injected(BEFORE, &options());
    let changed = once.replace("replicas: 3", "replicas: 7").replace("cassandra:5.0.6", "cassandra:5.0.9");
    let back = set(&remove_file(&changed, "orders.yaml", None).unwrap().after);
    let wanted = set(&BEFORE.replace("replicas: 3", "replicas: 7").replace("cassandra:5.0.6", "cassandra:5.0.9"));
    assert_eq!(back, wanted);
}

/// A set that says nothing of its data centre, and has a short grace period.
fn plainer() -> String {
    let text = BEFORE.replace("terminationGracePeriodSeconds: 1800", "terminationGracePeriodSeconds: 60");
    text.lines().filter(|line| !line.contains("CASSANDRA_")).map(|line| format!("{line}\n")).collect()
}

/// The same with pilots, and with what their user has changed in them since.
fn changed() -> String {
    let mut text = injected(&plainer(), &options());
    for (from, to) in [
        (
            "            - --database=cassandra\n",
            "            - --database=cassandra\n            - --data-center=eu-west\n            - --rack\n            - r1\n",
        ),
        ("terminationGracePeriodSeconds: 300", "terminationGracePeriodSeconds: 1800"),
        ("memory: 128Mi", "memory: 256Mi"),
        (
            "            - name: POD_NAME\n",
            "            - name: RUST_LOG\n              value: debug\n            - name: POD_NAME\n",
        ),
        ("            name: orders-policy", "            name: shared-policy"),
    ] {
        assert!(text.contains(from), "{from} is not in {text}");
        text = text.replacen(from, to, 1);
    }
    text
}

#[test]
fn what_somebody_changed_in_the_pilots_stays_when_they_are_injected_again() {
    let newer = Options { image: "registry.example/pilot:next".into(), sidecar: Sidecar::Plain, ..options() };
    for options in [options(), newer] {
        let again = injected(&changed(), &options);
        for (kept, times) in [
            ("- --data-center=eu-west\n", 1),
            ("- --rack\n            - r1\n", 1),
            ("terminationGracePeriodSeconds: 1800", 1),
            ("--grace=1800s", 1),
            ("memory: 256Mi", 1),
            ("name: RUST_LOG", 1),
            ("name: POD_NAME\n", 1),
            ("            name: shared-policy", 1),
            (&format!("image: {}\n", options.image), 2),
        ] {
            assert_eq!(again.matches(kept).count(), times, "{kept} in {again}");
        }
        assert_eq!(injected(&again, &options), again);
        let back = set(&remove_file(&again, "orders.yaml", None).unwrap().after);
        let pod = ["spec", "template", "spec"];
        let grace = back.at(&pod).unwrap().at(&["terminationGracePeriodSeconds"]);
        assert_eq!(grace, Some(&Value::Whole(1800)), "it is no longer what was injected");
        assert_eq!(back.at(&pod).unwrap().list_at(&["initContainers"]).len(), 1);
    }
    let named = Options { policy: Some("another".into()), ..options() };
    let again = injected(&changed(), &named);
    assert!(
        again.contains("            name: another") && !again.contains("            name: shared-policy"),
        "{again}"
    );
}

#[test]
fn where_an_older_pilot_did_not_keep_what_it_wrote_it_is_told_what_is_written_anew() {
    let text = changed();
    let line = text.lines().find(|line| line.trim_start().starts_with("{\"version\":1")).unwrap();
    let mut kept: serde_json::Value = serde_json::from_str(line).unwrap();
    for change in kept["changes"].as_array_mut().unwrap() {
        change.as_object_mut().unwrap().remove("wrote");
    }
    let old = text.replace(line, &format!("{}{kept}", &line[..line.len() - line.trim_start().len()]));
    let done = inject_file(&old, "orders.yaml", &options()).unwrap();
    assert!(done.notes.iter().any(|note| note.starts_with("container pilot is replaced")), "{:?}", done.notes);
    assert!(!done.after.contains("RUST_LOG"), "{}", done.after);
}

#[test]
fn a_file_without_pilots_is_given_back_with_a_word() {
    let back = remove_file(BEFORE, "orders.yaml", None).unwrap();
    assert_eq!(back.before, back.after);
    assert!(back.notes[0].contains(INJECTED));
}

#[test]
fn an_annotation_that_is_not_ours_is_never_guessed_at() {
    for (from, to) in [("\"version\":1", "\"version\":9"), ("\"changes\":[", "\"changes\":[7,")] {
        let broken = injected(BEFORE, &options()).replace(from, to);
        assert!(broken.contains(to), "{broken}");
        for told in [refused(&broken, &options()), remove_file(&broken, "f", None).unwrap_err().to_string()] {
            assert!(told.contains("metadata.annotations.pilotmesh.io/injected is not readable"), "{told}");
        }
    }
}

/// One thing changed in the file, and what is said to it.
fn refusal(from: &str, to: &str, told: &str) {
    let text = BEFORE.replace(from, to);
    assert_ne!(text, BEFORE, "{from} is not in the file");
    let now = refused(&text, &options());
    assert!(now.starts_with("1 error in orders.yaml\n") && now.contains(told), "{now}\n is not\n{told}");
}

#[test]
fn each_thing_that_is_not_safe_is_refused_with_its_place_and_the_remedy() {
    refusal(
        "      terminationGracePeriodSeconds",
        "      hostNetwork: true\n      terminationGracePeriodSeconds",
        "orders.yaml:28:20: spec.template.spec.hostNetwork is true but must be false",
    );
    refusal("name: exporter", "name: pilot", "containers[pilot] is an existing container but must be absent");
    refusal("name: tune", "name: pilot-install", "initContainers[pilot-install] is an existing container");
    refusal(
        "- { name: logs, emptyDir: {} }",
        "- { name: logs, emptyDir: {} }\n        - { name: pilot-run, emptyDir: {} }",
        "volumes[pilot-run] is an existing volume",
    );
    refusal("mountPath: /var/log/cassandra", "mountPath: /var/run/pilot", "is already mounted but must be free");
    refusal("image: cassandra:5.0.6", "image: cassandra:4.0", "is \"4.0\" but must be 4.1, 5.0");
    refusal("image: cassandra:5.0.6", "image: bitnami/cassandra:5.0", "must have the official image's layout");
    refusal(
        "image: cassandra:5.0.6",
        "image: shop/db:1",
        "exporter, cassandra but must include a container with a known database image: select it with --container",
    );
    refusal(
        "image: registry.example/exporter:2",
        "image: cassandra:5.0",
        "exporter, cassandra but must include only one database container",
    );
    refusal(
        "- { name: data, mountPath: /var/lib/cassandra }",
        "- { name: logs, mountPath: /var/lib/cassandra }",
        "volumes[logs] is an emptyDir that holds the data but must be a PVC",
    );
    refusal(
        "- { name: data, mountPath: /var/lib/cassandra }",
        "- { name: x, mountPath: /data }",
        "spec.volumeClaimTemplates is missing but must give each member a PVC",
    );
    refusal(
        "  replicas: 3",
        "  persistentVolumeClaimRetentionPolicy: { whenScaled: Delete }\n  replicas: 3",
        "whenScaled is Delete but must be Retain",
    );
    refusal("  serviceName: orders\n", "", "spec.serviceName is missing but must name a Service");
    refusal(
        "  publishNotReadyAddresses: true\n",
        "",
        "spec.serviceName is Service orders, which is not headless or hides pods",
    );
    refusal(
        "- { name: cql, containerPort: 9042 }",
        "- { name: cql, containerPort: 7301 }",
        "ports is 7301 but must be another port",
    );
    refusal(
        "            - { name: MAX_HEAP_SIZE, value: 2G }",
        "            - { name: POD_UID, value: x }",
        "env[POD_UID] is something else but must be the pod's UID",
    );
    refusal(
        "          ports:\n",
        "          securityContext: { runAsUser: 0 }\n          ports:\n",
        "runAsUser is 0 but must not be root",
    );
    refusal("  name: orders\n  labels", "  name: 5orders\n  labels", "metadata.name is \"5orders\" but must be");
    refusal(
        "  labels: { app: orders }\nspec:\n  serviceName",
        "  annotations: none\nspec:\n  serviceName",
        "metadata.annotations is something else but must be a mapping",
    );
    refusal("kind: StatefulSet", "kind: Deployment", "but must contain the database's StatefulSet");
    refusal(
        "- { name: data, mountPath: /var/lib/cassandra }",
        "- { name: data, mountPath: /var/lib/cassandra, readOnly: true }",
        "must be writable",
    );
}

#[test]
fn all_reasons_are_told_together() {
    let text = BEFORE
        .replace("      terminationGracePeriodSeconds", "      hostNetwork: true\n      terminationGracePeriodSeconds")
        .replace("name: exporter", "name: pilot")
        .replace("  serviceName: orders\n", "")
        .replace("  name: orders\n  labels", "  name: orders\n  uid: 1b9c\n  labels");
    let told = refused(&text, &options());
    assert!(told.starts_with("5 errors in orders.yaml\n"), "{told}");
    for part in ["hostNetwork", "containers[pilot]", "serviceName", "metadata.uid", "--cascade=orphan"] {
        assert!(told.contains(part), "{part}: {told}");
    }
}

#[test]
fn a_set_that_runs_with_its_pilots_gets_newer_ones() {
    let live =
        injected(BEFORE, &options()).replace("  name: orders\n  labels", "  name: orders\n  uid: 1b9c\n  labels");
    let newer = Options { image: "registry.example/pilot:0.5.0".into(), ..options() };
    let done = inject_file(&live, "orders.yaml", &newer).unwrap();
    assert!(done.after.contains("pilot:0.5.0"));
    assert!(!done.notes.join("\n").contains("podManagementPolicy"), "{:?}", done.notes);
    let back = remove_file(&live, "orders.yaml", None).unwrap();
    assert!(back.notes.join("\n").contains("--cascade=orphan"), "{:?}", back.notes);
    assert_eq!(set(&back.after).at(&["metadata", "uid"]), None, "it will be another one");
}

/// As a cluster gives it back: the names in order, and its own older name of the pods' account.
fn from_a_cluster(text: &str) -> String {
    fn sorted(value: &Value) -> Value {
        match value {
            Value::Map(map) => {
                let mut entries: Vec<_> =
                    map.entries().iter().map(|entry| (&entry.key, sorted(&entry.value))).collect();
                entries.sort_by_key(|(key, _)| (*key).clone());
                let mut all = Map::default();
                for (key, value) in entries {
                    all.set(key, value);
                }
                Value::Map(all)
            }
            Value::List(items) => Value::List(items.iter().map(sorted).collect()),
            Value::Nothing | Value::Flag(_) | Value::Whole(_) | Value::Fraction(_) | Value::Text(_) => value.clone(),
        }
    }
    let Value::Map(set) = sorted(&set(text)) else { panic!("a set") };
    let text = print::document(&set).unwrap();
    text.replace(
        "      serviceAccountName: orders-pilot\n",
        "      serviceAccount: orders-pilot\n      serviceAccountName: orders-pilot\n",
    )
}

#[test]
fn what_is_no_longer_asked_for_goes_from_a_set_that_a_cluster_gave_back() {
    let said = Options { settings: Some("drv".into()), tls: Some("certs".into()), ..options() };
    let live = from_a_cluster(&injected(BEFORE, &said));
    assert!(live.contains("serviceAccount: orders-pilot") && live.contains("certs"), "{live}");
    let again = inject_file(&live, "orders.yaml", &options()).unwrap();
    assert!(again.notes.iter().any(|note| note.contains("earlier injection had --tls-secret")), "{:?}", again.notes);
    let set_again = set(&again.after);
    let pod = |path: &[&str]| set_again.list_at(&[&["spec", "template", "spec"][..], path].concat()).to_vec();
    let volumes: Vec<String> = pod(&["volumes"]).iter().filter_map(|v| v.name().map(str::to_owned)).collect();
    let claims: Vec<String> = set_again
        .list_at(&["spec", "volumeClaimTemplates"])
        .iter()
        .filter_map(|c| c.text_at(&["metadata", "name"]))
        .map(str::to_owned)
        .collect();
    for container in pod(&["initContainers"]).iter().chain(&pod(&["containers"])) {
        for mount in container.list_at(&["volumeMounts"]) {
            let name = mount.name().unwrap_or_default().to_owned();
            assert!(volumes.contains(&name) || claims.contains(&name), "{name} is mounted and not there");
        }
    }
    let back = remove_file(&live, "orders.yaml", None).unwrap().after;
    assert!(!back.contains("orders-pilot"), "{back}");
}

#[test]
fn what_is_not_plain_can_be_said() {
    let unknown =
        BEFORE.replace("image: cassandra:5.0.6", "image: shop/db:1\n          securityContext: { runAsUser: 1001 }");
    let said = Options { container: Some("cassandra".into()), known_layout: true, ..options() };
    let set = set(&injected(&unknown, &said));
    let containers = set.list_at(&["spec", "template", "spec", "initContainers"]);
    let pilot = containers.iter().find(|container| container.name() == Some("pilot")).unwrap();
    assert_eq!(pilot.at(&["securityContext", "runAsUser"]), Some(&Value::Whole(1001)), "the database's user");
    let group = set.at(&["spec", "template", "spec", "securityContext", "fsGroup"]);
    assert_eq!(group, Some(&Value::Whole(1001)), "the Secret with the keys is readable by this group only");
    let told = refused(&unknown.replace("{ runAsUser: 1001 }", "{}"), &said);
    assert!(told.contains("runAsUser is missing but must be set"), "{told}");
    let told = refused(BEFORE, &Options { container: Some("db".into()), ..options() });
    assert!(told.contains("pass one of these to --container"), "{told}");
    let told = refused(BEFORE, &Options { claim_template: Some("logs".into()), ..options() });
    assert!(told.contains("missing logs but must include the template that --claim-template names"), "{told}");
    let told = refused(BEFORE, &Options { set: Some("other".into()), ..options() });
    assert!(told.contains("must contain other: correct --set"), "{told}");
}

/// Anything that may stand somewhere in a set without being our business.
fn anything() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Nothing),
        any::<bool>().prop_map(Value::Flag),
        any::<i64>().prop_map(|number| Value::Whole(number.into())),
        "[ -~\n]{0,12}".prop_map(Value::Text),
        (0..1000_i32).prop_map(|number| Value::Fraction(f64::from(number) + 0.5)),
    ];
    leaf.prop_recursive(3, 12, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::List),
            prop::collection::btree_map("[a-zA-Z./-]{1,8}", inner, 0..4).prop_map(|entries| {
                let mut map = Map::default();
                for (key, value) in entries {
                    map.set(&key, value);
                }
                Value::Map(map)
            }),
        ]
    })
}

/// Puts something at one of the places where an injection works.
fn disturbed(place: usize, value: Value) -> String {
    let documents = read::objects(BEFORE, "orders.yaml").unwrap();
    let mut set = documents[1].object.clone().unwrap();
    fn inner<'m>(value: &'m mut Map, path: &[&str]) -> &'m mut Map {
        path.iter().fold(value, |map, key| match map.get_mut(key) {
            Some(Value::Map(inner)) => inner,
            Some(Value::List(items)) => items[1].map_mut().unwrap(),
            other => panic!("{key}: {other:?}"),
        })
    }
    let pod = ["spec", "template", "spec"];
    let (map, key): (&mut Map, &str) = match place {
        0 => (inner(&mut set, &["metadata"]), "annotations"),
        1 => (inner(&mut set, &["spec"]), "updateStrategy"),
        2 => (inner(&mut set, &["spec"]), "podManagementPolicy"),
        3 => (inner(&mut set, &pod), "affinity"),
        4 => (inner(&mut set, &pod), "terminationGracePeriodSeconds"),
        5 => (inner(&mut set, &[&pod[..], &["containers"]].concat()), "livenessProbe"),
        6 => (inner(&mut set, &[&pod[..], &["containers"]].concat()), "args"),
        7 => (inner(&mut set, &[&pod[..], &["containers"]].concat()), "command"),
        8 => (inner(&mut set, &pod), "initContainers"),
        9 => (inner(&mut set, &pod), "automountServiceAccountToken"),
        10 => (inner(&mut set, &[&pod[..], &["containers"]].concat()), "lifecycle"),
        _ => (inner(&mut set, &pod), "volumes"),
    };
    map.set(key, value);
    bootstrap::manifest::print::document(&set).unwrap()
}

/// A few seconds' worth; `PROPTEST_CASES` asks for more.
fn cases() -> u32 {
    std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok()).unwrap_or(40)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: cases(), failure_persistence: None, ..ProptestConfig::default() })]
    /// Whatever stands there: it is refused, or it comes back as it was, and injecting again changes nothing.
    #[test]
    fn what_is_injected_can_be_taken_out_to_the_letter(place in 0..12_usize, value in anything()) {
        let before = disturbed(place, value);
        if let Ok(done) = inject_file(&before, "f", &options()) {
            prop_assert_eq!(&injected(&done.after, &options()), &done.after);
            let back = remove_file(&done.after, "f", None).unwrap();
            prop_assert_eq!(&back.after, &done.before);
            prop_assert_eq!(&set(&back.after), &set(&before));
        }
    }
}

#[test]
fn a_set_that_runs_keeps_what_its_database_and_its_rolls_go_by_and_is_given_back() {
    let live = BEFORE.replace("  name: orders\n  labels", "  name: orders\n  uid: 1b9c\n  labels");
    assert!(refused(&live, &options()).contains("pass --adopt"));
    let done = inject_file(&live, "orders.yaml", &adopting()).unwrap();
    assert_eq!(
        done.notes.iter().filter(|note| note.contains("has no effect") || note.contains("is not run")).count(),
        0
    );
    let with = set(&done.after);
    let at = |path: &[&str]| with.at(path).cloned();
    assert_eq!(at(&["spec", "podManagementPolicy"]), None);
    assert_eq!(at(&["spec", "updateStrategy"]), set(BEFORE).at(&["spec", "updateStrategy"]).cloned());
    assert_eq!(at(&["spec", "minReadySeconds"]), Some(Value::Whole(20)));
    let pilots = with.list_at(&["spec", "template", "spec", "initContainers"]);
    let args = pilots.iter().find(|c| c.name() == Some("pilot")).unwrap().list_at(&["args"]);
    let args: Vec<&str> = args.iter().filter_map(Value::text).collect();
    assert!(args.contains(&"--adopt") && !args.iter().any(|a| a.starts_with("--data-center")), "{args:?}");
    assert_eq!(set(&remove_file(&done.after, "orders.yaml", None).unwrap().after), set(&live));
}

#[test]
fn who_takes_over_a_set_that_runs_is_told_the_size_that_its_file_would_give_it() {
    let told = |options: &Options| {
        let done = inject_file(BEFORE, "orders.yaml", options).unwrap();
        done.notes.iter().filter(|note| note.contains("spec.replicas is 3")).count()
    };
    assert_eq!((told(&adopting()), told(&options())), (1, 0));
}

#[test]
fn what_only_a_cluster_writes_into_a_set_does_not_go_back_to_it() {
    let of_the_cluster = "  uid: 1b9c\n  resourceVersion: \"77\"\n  generation: 4\n  creationTimestamp: \"2026-01-02T03:04:05Z\"\n  selfLink: /a\n  \
                          managedFields: [{ manager: kubectl }]\n";
    let live = BEFORE
        .replace("  name: orders\n  labels", &format!("  name: orders\n{of_the_cluster}  labels"))
        .replace("spec:\n  serviceName", "status: { replicas: 3 }\nspec:\n  serviceName");
    let adopted = inject_file(&live, "orders.yaml", &adopting()).unwrap();
    let removed = remove_file(&live, "orders.yaml", None).unwrap();
    for done in [adopted, removed] {
        let set = set(&done.after);
        assert_eq!(set.text_at(&["metadata", "uid"]), Some("1b9c"), "by it a set that is there is known");
        for gone in ["resourceVersion", "generation", "creationTimestamp", "managedFields", "selfLink"] {
            assert_eq!(set.at(&["metadata", gone]), None, "{gone}");
        }
        assert_eq!(set.at(&["status"]), None);
    }
}

#[test]
fn a_list_as_kubectl_prints_it_is_read_as_its_objects() {
    let done = inject_file(BEFORE, "orders.yaml", &options()).unwrap();
    let list = print::json(&done.objects).unwrap();
    assert!(list.contains("\"kind\": \"List\""), "{list}");
    let again = inject_file(&list, "orders.json", &options()).unwrap();
    assert_eq!(again.objects.len(), 3);
    assert_eq!(print::json(&again.objects).unwrap(), list);
    let back = remove_file(&list, "orders.json", None).unwrap();
    let read = |text: &str| -> Vec<Option<Map>> {
        read::objects(text, "f").unwrap().into_iter().map(|document| document.object).collect()
    };
    assert_eq!(read(&back.after), read(BEFORE));
    let line = list.lines().position(|line| line.contains("cassandra:5.0.6")).unwrap() + 1;
    let told = refused(&list.replace("cassandra:5.0.6", "cassandra:4.0"), &options());
    assert!(told.contains(&format!("orders.yaml:{line}:26: spec.template")), "{told}");
}

#[test]
fn the_component_names_the_init_containers_of_the_set_before_those_of_the_pilot() {
    let done = inject_file(BEFORE, "orders.yaml", &options()).unwrap();
    let set = done.objects.iter().find(|object| object.get("kind").and_then(Value::text) == Some("StatefulSet"));
    let component = Value::from(component(set.unwrap()).unwrap().unwrap());
    let patch = component.list_at(&["patches"])[0].text_at(&["patch"]).unwrap();
    let patch = Value::from(read::objects(patch, "patch").unwrap().remove(0).object.unwrap());
    let containers = patch.list_at(&["spec", "template", "spec", "initContainers"]);
    let names: Vec<&str> = containers.iter().filter_map(Value::name).collect();
    assert_eq!(names, ["tune", "pilot-install", "pilot"]);
    assert_eq!(containers[0].map().unwrap().entries().len(), 1, "nothing of it is changed");
}

#[test]
fn who_was_adopted_stays_so_in_whatever_way_its_pilots_are_injected_again() {
    let once = injected(BEFORE, &adopting());
    assert_eq!(injected(&once, &options()), once);
}

#[test]
fn what_would_keep_a_running_database_from_starting_as_before_is_refused() {
    let told = |from: &str, to: &str| {
        let text = BEFORE.replace(from, to);
        assert_ne!(text, BEFORE, "{from} is not in the file");
        refused(&text, &adopting())
    };
    let ours = told("args: [cassandra, -f, -R]", "command: [sh, -c, \"./start\"]");
    assert!(ours.contains("command is \"sh -c ./start\" but must be absent"), "{ours}");
    let options = told("args: [cassandra, -f, -R]", "args: [cassandra, -f, -Dcassandra.ignore_dc=true]");
    assert!(options.contains("JVM_EXTRA_OPTS"), "{options}");
    let jmx = told("{ name: MAX_HEAP_SIZE, value: 2G }", "{ name: LOCAL_JMX, value: \"no\" }");
    assert!(jmx.contains("env[LOCAL_JMX] is \"no\" but must be `yes`"), "{jmx}");
    let data = told("mountPath: /var/lib/cassandra }", "mountPath: /srv }");
    assert!(data.contains("at /srv while the data is in /var/lib/cassandra/data"), "{data}");
}

#[test]
fn a_database_whose_nodetool_would_need_a_password_is_refused() {
    refusal(
        "{ name: MAX_HEAP_SIZE, value: 2G }",
        "{ name: LOCAL_JMX, value: \"no\" }",
        "env[LOCAL_JMX] is \"no\" but must be `yes` or absent",
    );
}

#[test]
fn of_an_account_that_gets_the_pilots_rights_no_other_container_gets_the_token_unless_it_was_asked_for() {
    let with = |more: &str| {
        let own = format!("      serviceAccountName: shop\n{more}      terminationGracePeriodSeconds");
        let done = inject_file(&BEFORE.replace("      terminationGracePeriodSeconds", &own), "f", &options()).unwrap();
        let mounted = set(&done.after).at(&["spec", "template", "spec", "automountServiceAccountToken"]).cloned();
        (mounted, done.notes.into_iter().find(|note| note.contains("keep ServiceAccount shop")).unwrap())
    };
    for quiet in ["", "      automountServiceAccountToken: false\n"] {
        let (mounted, note) = with(quiet);
        assert_eq!(mounted, Some(Value::Flag(false)), "{quiet}");
        assert!(note.contains("only the pilot container gets the token"), "{note}");
    }
    let (mounted, note) = with("      automountServiceAccountToken: true\n");
    assert_eq!(mounted, Some(Value::Flag(true)));
    assert!(note.contains("gives them to every container"), "{note}");
}

#[test]
fn the_role_by_which_an_adopted_database_is_looked_at_comes_from_a_secret() {
    let with = injected(BEFORE, &Options { credentials: Some("who".into()), ..adopting() });
    assert!(
        with.contains("--database-credentials=/etc/pilot/credentials") && with.contains("secretName: who"),
        "{with}"
    );
}

#[test]
fn a_part_of_the_data_on_a_volume_of_its_own_is_refused_and_so_are_settings_for_who_was_adopted() {
    let data = "{ name: data, mountPath: /var/lib/cassandra }";
    let log = "{ name: log, mountPath: /var/lib/cassandra/data/store }";
    let apart = BEFORE.replace(data, &format!("{data}\n            - {log}"));
    assert_ne!(apart, BEFORE);
    assert!(refused(&apart, &options()).contains("/var/lib/cassandra/data/store"));
    let settings = Options { settings: Some("driver".to_owned()), ..adopting() };
    assert!(refused(BEFORE, &settings).contains("must have no driver settings"));
}
