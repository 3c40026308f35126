//! `pilot first-size` against the API: a set that was made without a size.

use super::served::{client, post, served};
use super::support::stateful_set;
use agent::cli::hooks::first_size::give;
use serde_json::{Value, json};

const SETS: &str = "/apis/apps/v1/namespaces/default/statefulsets";

async fn set(client: &kube::Client) -> Value {
    let request = http::Request::get(format!("{SETS}/s")).body(Vec::new()).expect("a request");
    client.request(request).await.expect("the set")
}

#[tokio::test]
async fn a_set_made_without_a_size_gets_its_first_one_once() {
    let server = served().await;
    let client = client(&server, "user").await;
    let said = give(&client, "default", "s", 3, 1, false).await.expect_err("there is none");
    assert!(format!("{said:#}").contains("StatefulSet s does not exist in namespace default"), "{said:#}");

    let made = stateful_set("s", 1, |set| {
        set["spec"].as_object_mut().expect("a mapping").remove("replicas");
    });
    post(&client, SETS, &made).await;
    assert_eq!(set(&client).await["spec"]["replicas"], 1, "as Kubernetes makes it");
    let said = give(&client, "default", "s", 3, 1, false).await.expect("given");
    assert!(said.contains("1 -> 3"), "{said}");
    let now = set(&client).await;
    assert_eq!(now["spec"]["replicas"], 3);
    assert_eq!(now["metadata"]["annotations"]["pilotmesh.io/first-size"], "3");

    // Scaled by a person; run again it leaves that alone.
    let scale = json!({"spec": {"replicas": 5}}).to_string().into_bytes();
    let request = http::Request::patch(format!("{SETS}/s")).header("content-type", "application/merge-patch+json");
    client.request::<Value>(request.body(scale).expect("a request")).await.expect("scaled");
    let said = give(&client, "default", "s", 3, 1, false).await.expect("nothing to do");
    assert!(said.contains("is left unchanged"), "{said}");
    assert_eq!(set(&client).await["spec"]["replicas"], 5);
}

#[tokio::test]
async fn a_document_gets_the_first_size_as_well_and_keeps_one_that_it_has() {
    let server = served().await;
    let client = client(&server, "user").await;
    post(&client, SETS, &stateful_set("s", 1, |_| {})).await;
    let said = give(&client, "default", "s", 3, 1, true).await.expect_err("there is none");
    assert!(format!("{said:#}").contains("CassandraCluster s does not exist"), "{said:#}");
    assert_eq!(set(&client).await["spec"]["replicas"], 1, "nothing is given by halves");
}
