//! `pilot approve` against the API: a record that asks for a person's word.

use super::served::{client, post, served};
use super::support::{CLAIMS, MAPS};
use agent::cli::approve::{approve, waiting};
use serde_json::{Value, json};

/// A record as a coordinator writes it when a member's data is lost.
fn record() -> Value {
    let message = "orders-2 is a member as a1, and its volume is empty";
    let approval = json!({ "operation": "7-replace-orders-2", "claim": "data-orders-2" });
    let condition = json!({
        "type": "DataLost", "status": true, "reason": "ReplaceByApproval", "message": message, "approval": approval,
    });
    json!({
        "cluster": "k", "epoch": 4, "roster": [], "roster_revision": 1, "members": {}, "next_operation": 7,
        "conditions": [condition],
    })
}

#[tokio::test]
async fn an_approval_is_given_once_and_only_for_what_waits_for_one() {
    let server = served().await;
    let client = client(&server, "ann").await;
    assert_eq!(waiting(&client, "default", None).await.expect("read"), []);

    let labels = json!({ "app.kubernetes.io/managed-by": "pilotmesh" });
    let map = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "orders-pilots", "labels": labels },
        "data": { "record": record().to_string() },
    });
    post(&client, MAPS, &map).await;
    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": "data-orders-2" },
        "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } },
    });
    post(&client, CLAIMS, &claim).await;

    let found = waiting(&client, "default", None).await.expect("read");
    let told: Vec<(&str, &str, bool)> =
        found.iter().map(|a| (a.operation.as_str(), a.claim.as_str(), a.approved)).collect();
    assert_eq!(told, [("7-replace-orders-2", "data-orders-2", false)]);

    let refused = approve(&client, "default", "8-replace-orders-2").await.expect_err("nobody asked for that");
    assert!(format!("{refused:#}").contains("pending: 7-replace-orders-2"), "{refused:#}");
    for _ in 0..2 {
        approve(&client, "default", "7-replace-orders-2").await.expect("given");
        assert!(waiting(&client, "default", None).await.expect("read")[0].approved);
    }
}
