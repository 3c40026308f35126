//! `pilot render` on Helm values.

use super::run;

const VALUES: &str = "database: postgresql\npilot: {image: 'pilot:1'}\n";
const RENDER: &str = "render -n shop orders";

#[test]
fn values_give_the_manifests_of_their_resource() {
    let fields =
        "pilot: {image: 'pilot:1'}, members: 5, followMembers: true, users: [{name: a, database: a, access: owner}]";
    let head = "apiVersion: pilotmesh.io/v1alpha1, kind: PostgreSQLCluster, metadata: {name: orders, namespace: shop}";
    let of_resource = run("render --all", format!("{{{head}, spec: {{{fields}}}}}")).unwrap();
    let values = format!("{{database: postgresql, {fields}}}");
    assert_eq!(run(RENDER, &values).unwrap().objects, of_resource.objects);
    assert_eq!(run("-n shop render orders", &values).unwrap().objects, of_resource.objects);
}

#[test]
fn values_without_a_release_are_only_checked() {
    let checked = run("render", VALUES).unwrap();
    assert!(checked.objects.is_empty() && checked.notes.contains("pilot render -n shop orders"), "{}", checked.notes);
    for incomplete in ["render orders", "render -n shop", "render --all"] {
        assert!(run(incomplete, VALUES).unwrap_err().contains("namespace and name"), "{incomplete}");
    }
    assert!(run("render -n shop Orders", VALUES).unwrap_err().contains("\"Orders\" but must be"));
    assert!(run("render -n shop", format!("{VALUES}name: orders")).unwrap().set().is_object());
}

#[test]
fn the_charts_own_values_apply_or_are_refused() {
    let own = "networkPolicy: false\nresizeInPlace: true\nmonitoring: {podMonitor: true}\nwait: 4m\ndocument: true";
    let output = run(RENDER, format!("{VALUES}{own}")).unwrap();
    assert!(output.object("NetworkPolicy", "orders").is_null());
    assert!(output.object("Role", "orders-pilot").to_string().contains("pods/resize"));
    assert!(
        output.object("PodMonitor", "orders").is_object() && output.object("PostgreSQLCluster", "orders").is_object()
    );
    assert!(output.notes.contains("pilot wait -n shop orders"), "{}", output.notes);
    let error = run(RENDER, format!("{VALUES}egress: {{apiServer: [10.0.0.1/32]}}")).unwrap_err();
    assert!(error.contains("only the chart renders egress"), "{error}");
}

#[test]
fn pools_imply_the_cluster_resource() {
    let values = "database: opensearch\npilot: {image: 'pilot:1'}\npools: [{name: all, members: 3}]";
    assert!(run(RENDER, values).unwrap().object("OpenSearchCluster", "orders").is_object());
}
