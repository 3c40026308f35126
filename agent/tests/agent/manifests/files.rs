//! Files as editors, shells and kubectl write them.

use super::{assert_contains, file, run, stateful_set};
use bootstrap::database::DEFAULT as CASSANDRA;
use serde_json::{Value, json};

const RESOURCE: &str = include_str!("../../../../docs/examples/orders-cluster.yaml");
const MANIFEST: &str = include_str!("../../../../docs/examples/orders.yaml");
const INJECT: &str = "inject --image pilot:1";

#[test]
fn encodings_markers_and_comments_do_not_matter() {
    for (command, text) in [("render --document", RESOURCE), (INJECT, MANIFEST)] {
        let windows = format!("\u{feff}---\n{text}").replace('\n', "\r\n");
        let expected = run(command, text).unwrap().objects;
        for variant in [
            windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            windows.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            windows.into_bytes(),
            format!("%YAML 1.1\n---\n{text}...\n---\n# the end\n").into_bytes(),
            format!("{}{text}", "# A stock file is mostly comments.\n".repeat(4000)).into_bytes(),
        ] {
            assert_eq!(run(command, variant).unwrap().objects, expected);
        }
    }
    assert_contains(&run("render", b"a: 1\n# caf\xe9\n").unwrap_err(), "line 2 is not UTF-8");
    let unmarked: Vec<u8> = RESOURCE.encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_contains(&run("render", unmarked).unwrap_err(), "it contains zero bytes: save the file as UTF-8");
}

#[test]
fn output_of_kubectl_get_keeps_only_what_the_user_wrote() {
    let mut resource: Value = serde_saphyr::from_str(RESOURCE).unwrap();
    resource["status"] = json!({ "members": 3 });
    resource["metadata"] = json!({
        "name": "orders", "uid": "1", "resourceVersion": "2", "managedFields": [], "labels": { "team": "web" },
        "annotations": { "owner": "shop", "kubectl.kubernetes.io/last-applied-configuration": "{}" },
    });
    let output = run("render --document --all", json!({ "kind": "List", "items": [resource] }).to_string()).unwrap();
    let expected = json!({ "name": "orders", "labels": { "team": "web" }, "annotations": { "owner": "shop" } });
    assert_eq!((&output.objects[0]["metadata"], output.objects[0].get("status")), (&expected, None));
    assert!(output.objects.iter().all(|object| object["metadata"]["labels"]["team"] == "web"));
    assert!(output.objects.iter().any(|object| object["kind"] == "Job"));
    assert_eq!(output.set()["spec"], run("render --document", RESOURCE).unwrap().set()["spec"]);
}

#[test]
fn merge_keys_repeated_keys_and_json_streams_work() {
    let merged = format!("{RESOURCE}  pod: {{labels: &all {{a: x, b: x}}, annotations: {{b: z, <<: *all}}}}\n");
    let output = run("render", merged).unwrap();
    let mut annotations = output.set()["spec"]["template"]["metadata"]["annotations"].clone();
    annotations.as_object_mut().unwrap().remove(bootstrap::cluster::SETTINGS);
    assert_eq!(annotations, json!({ "a": "x", "b": "z" }));

    let output = run(INJECT, MANIFEST.replace("  replicas:", "  replicas: 9\n  replicas:")).unwrap();
    assert_eq!(output.set()["spec"]["replicas"], 3);
    assert_contains(&output.notes, "sets replicas a second time");

    let objects = [json!({ "kind": "Namespace" }), stateful_set(CASSANDRA, "", "")];
    let stream = format!("{:#}\n{:#}", objects[0], objects[1]).replace("  ", "\t");
    assert_eq!(run(INJECT, stream).unwrap().objects, run(INJECT, file(&objects)).unwrap().objects);
}

#[test]
fn unusable_file_is_described_in_plain_words() {
    for (command, text, expected) in [
        ("render", MANIFEST, "StatefulSet orders (apps/v1)"),
        ("render", "members: 3\nheap: 1G", "pilot is missing"),
        (INJECT, "members: 3\nheap: 1G", "no kind (members, heap)"),
        ("render", "# nothing", "no objects"),
        ("render", &format!("{RESOURCE}---\n{RESOURCE}"), "its own file"),
        (INJECT, RESOURCE, "use `pilot render`"),
        (INJECT, &MANIFEST.replace("apps/v1", "apps/v1beta1"), "set its apiVersion"),
        (INJECT, "kind: A\nname: {{ .Release.Name }}", "helm template"),
        (INJECT, "{{- if .Values.a }}\nkind: A", "helm template"),
        (INJECT, "a:\n\tb: 1", "spaces, not tabs"),
        (INJECT, "```yaml\na: 1", "Markdown fence"),
        (INJECT, "a:\u{a0}1\nb: 2", "non-breaking space"),
        (INJECT, &file(&[stateful_set(CASSANDRA, "terminationGracePeriodSeconds: '900'", "")]), "without quotes"),
        ("render", &format!("spec:\n  settings: |\n{}    nonsense: 1", "\n".repeat(3)), ":6:1: spec.settings.nonsense"),
        (INJECT, "a: *b", "define the anchor"),
        (INJECT, "a: \"b\nc: 1", "quotation marks"),
        (INJECT, "a: [b\nc: 1", "close each"),
        (INJECT, "a: b: c", "quote a value"),
        (INJECT, "a:\n    b: 1\n  c: 2", "indentation"),
    ] {
        assert_contains(&run(command, text).unwrap_err(), expected);
    }
}

#[test]
fn one_budget_covers_all_documents() {
    let aliases = |value: &str| format!("---\na: &a {value}\nb: [{}]\n", ["*a"; 200].join(","));
    for document in [aliases(&format!("[{}]", ["x"; 100].join(","))), aliases(&"x".repeat(50_000))] {
        run("render", format!("{RESOURCE}{document}")).unwrap();
        let errors = run(INJECT, format!("{MANIFEST}{}", document.repeat(20))).unwrap_err();
        assert!(errors.contains("1 error in") && errors.contains("aliases (*name) expanded"), "{errors}");
    }
    assert_contains(&run("render", vec![b' '; 17 << 20]).unwrap_err(), "larger than 16 MiB");
}
