//! `pilot inject` on a manual's StatefulSet with a single server.

use super::adopt::has_pilot;
use crate::Outcome;
use crate::cluster::kubectl;
use crate::observe::View;
use crate::site::Site;
use simulation::scenario::must;

pub(crate) const FIRST: &str = "orders-0";
const INIT_SCRIPT: &str = "CREATE TABLE products (id INT PRIMARY KEY); INSERT INTO products VALUES (7);";

/// Writes the example to `server.yaml`, with these replacements, small sizes and an initialization script.
///
/// The example must have `volumes` after the replacements.
pub(crate) fn prepare(site: &Site, example: &str, replacements: &[(&str, &str)]) -> Outcome {
    let namespace = site.cluster.namespace.as_str();
    // The image's entry point starts as root.
    kubectl(&["label", "--overwrite", "namespace", namespace, "pod-security.kubernetes.io/enforce=baseline"], None)?;
    site.cluster.kubectl(&["create", "configmap", "orders-init", &format!("--from-literal=a.sql={INIT_SCRIPT}")])?;
    site.types("kubectl -n shop create secret generic orders-pilot-user ")?;

    let in_namespace = format!("namespace: {namespace}");
    let common = [
        ("namespace: shop", in_namespace.as_str()),
        ("limits: { memory: 4Gi }", "{ requests: { cpu: 10m, memory: 256Mi }, limits: { memory: 1Gi } }"),
        ("storage: 50Gi", "storage: 1Gi"),
        ("volumeMounts:\n", "volumeMounts:\n            - { name: init, mountPath: /docker-entrypoint-initdb.d }\n"),
        ("volumes:\n", "volumes:\n        - { name: init, configMap: { name: orders-init } }\n"),
    ];
    let mut manifest = example.to_owned();
    for (from, to) in replacements.iter().copied().chain(common) {
        must(manifest.contains(from), format!("the example no longer contains {from:?}"))?;
        manifest = manifest.replace(from, to);
    }
    Ok(site.shell.write("server.yaml", &manifest)?)
}

pub(crate) fn apply_without_pilots(site: &Site) -> Outcome {
    site.shell.run("kubectl apply -f server.yaml")?;
    Ok(())
}

pub(crate) fn add_pilots(site: &Site, flags: &str) -> Outcome {
    let choices = "--follow-members=false --secure=false --separate-nodes=false --network-clients anybody";
    let common = format!("--all --credentials-secret orders-pilot-user --image {} {choices}", site.pilot_image);
    site.shell.run(&format!("pilot inject -f server.yaml {flags} {common} > adopted.yaml"))?;
    site.types("kubectl -n shop apply -f adopted.yaml")?;
    Ok(())
}

/// Adds the pilots to the running server, and waits for its new pod.
pub(crate) async fn adopt(site: &Site) -> Outcome {
    add_pilots(site, "--adopt")?;
    await_pod(site, "a pod with a pilot", true).await
}

/// Removes the pilots from the only member, and waits for its new pod.
pub(crate) async fn remove_pilots(site: &Site) -> Outcome {
    site.types("pilot inject -f adopted.yaml --remove ")?;
    await_pod(site, "a pod without a pilot", false).await
}

async fn await_pod(site: &Site, what: &str, with_pilot: bool) -> Outcome {
    let is_done = |view: &View| view.ready() == 1 && view.pods.values().all(|pod| has_pilot(pod) == with_pilot);
    site.until(what, is_done).await.map(drop)
}
