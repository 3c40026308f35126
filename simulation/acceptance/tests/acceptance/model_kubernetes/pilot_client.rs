//! The pilot's API client against the model API server: paging, label filters and `Retry-After`.

use super::support::stateful_set;
use agent::machine::Clock;
use agent::runtime::api::Api;
use kube::client::Body;
use policies::world::{ObjectRead, ResourceVersion};
use protocol::epoch::Epoch;
use protocol::id::{PilotName, Uid};
use serde_json::{Value, json};
use simulation::kubernetes::server::real_now;
use simulation::kubernetes::{ModelApi, Request, controllers};
use std::convert::Infallible;
use std::future::{Ready, ready};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll};
use std::time::{Duration, SystemTime};
use steps::kubernetes::call::{Answer, Call, Failure, TIMEOUT};
use steps::kubernetes::translate::Names;

const PVCS: &str = "/api/v1/namespaces/default/persistentvolumeclaims";
const SETS: &str = "/apis/apps/v1/namespaces/default/statefulsets";

struct State {
    api: ModelApi,
    clock: Duration,
    /// Path and query of each request.
    requests: Vec<String>,
    /// Runs before each request for a later page.
    between_pages: fn(&mut ModelApi),
    /// Answers every request with this status and body, and `Retry-After: 7`.
    overloaded: Option<(u16, Value)>,
}

#[derive(Clone)]
struct Server(Arc<Mutex<State>>);

impl Server {
    /// A namespace with the StatefulSet `orders` of two pods, and `foreign` PVCs that sort between its two.
    fn with_foreign_pvcs(foreign: usize) -> (Self, Api) {
        let mut api = ModelApi::new(1);
        controllers::register_node(&mut api, real_now(), "node", "a").expect("a node");
        create(&mut api, SETS, stateful_set("orders", 2, |_| {}));
        while controllers::reconcile_all(&mut api, real_now()) {}
        for number in 0..foreign {
            create_pvc(&mut api, &format!("data-orders-0-copy{number}"));
        }
        let state = State { api, clock: Duration::ZERO, requests: Vec::new(), between_pages: |_| {}, overloaded: None };
        let server = Self(Arc::new(Mutex::new(state)));
        let names = Names {
            namespace: "default".to_owned(),
            set: "orders".to_owned(),
            claim_template: "data".to_owned(),
            pod: PilotName::parse("orders-0").expect("a name"),
        };
        let client = Api::new(
            kube::Client::new(server.clone(), "default"),
            names,
            bootstrap::database::DEFAULT,
            Arc::new(server.clone()),
        );
        (server, client)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("not poisoned")
    }

    /// Lists as a reconcile pass does. Returns the members found, and for each request whether it had the selector.
    async fn list(&self, client: &Api, call: &Call) -> (String, Vec<bool>) {
        client.send(&Call::GetSet, TIMEOUT).await.expect("the StatefulSet");
        self.state().requests.clear();
        let answer = client.send(call, TIMEOUT).await.expect("a list");
        let members: Vec<&str> = if let Answer::Claims(claims, _) = &answer {
            claims.keys().map(PilotName::as_str).collect()
        } else if let Answer::Pods(pods, _) = &answer {
            pods.keys().map(PilotName::as_str).collect()
        } else {
            panic!("not pods or PVCs: {answer:?}")
        };
        (members.join(" "), self.state().requests.iter().map(|request| request.contains("app%3Dorders")).collect())
    }
}

impl Clock for Server {
    fn boot(&self) -> Duration {
        self.state().clock
    }

    fn wall(&self) -> SystemTime {
        SystemTime::now()
    }
}

impl tower_service::Service<http::Request<Body>> for Server {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Ready<Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let (path, state) = (request.uri().to_string(), &mut *self.state());
        if path.contains("continue=") {
            (state.between_pages)(&mut state.api);
        }
        let mut response = http::Response::builder();
        let (status, body) = match state.overloaded.clone() {
            Some(answer) => {
                response = response.header("Retry-After", "7");
                answer
            }
            None => {
                let answer = state.api.handle(real_now(), Request::get("pilot", &path));
                (answer.status, answer.value())
            }
        };
        state.requests.push(path);
        ready(Ok(response.status(status).body(Body::from(body.to_string().into_bytes())).expect("a response")))
    }
}

fn create(api: &mut ModelApi, path: &str, object: Value) {
    let response = api.handle(real_now(), Request::post("admin", path, object));
    assert!(response.is_success(), "{}", response.value());
}

/// Without labels, as if restored from a snapshot.
fn create_pvc(api: &mut ModelApi, name: &str) {
    let spec = json!({ "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } });
    create(api, PVCS, json!({ "metadata": { "name": name }, "spec": spec }));
}

fn found(members: &str, filtered: &[bool]) -> (String, Vec<bool>) {
    (members.to_owned(), filtered.to_vec())
}

#[tokio::test]
async fn paged_list_is_one_snapshot() {
    let (server, client) = Server::with_foreign_pvcs(600);
    server.state().between_pages = |api| create_pvc(api, "data-orders-2");
    assert_eq!(server.list(&client, &Call::ListClaims).await, found("orders-0 orders-1", &[false, false]));
}

#[tokio::test]
async fn expired_snapshot_fails_the_whole_list() {
    let (server, client) = Server::with_foreign_pvcs(600);
    server.state().between_pages = |api| {
        create_pvc(api, "other");
        api.compact(api.store().revision());
    };
    let result = client.send(&Call::ListClaims, TIMEOUT).await.map_err(|failed| failed.failure);
    assert!(matches!(&result, Err(Failure::Ambiguous(why)) if why.contains("410")), "{result:?}");
}

#[tokio::test]
async fn small_namespace_is_listed_without_a_filter() {
    let (server, client) = Server::with_foreign_pvcs(10);
    for _ in 0..2 {
        assert_eq!(server.list(&client, &Call::ListClaims).await, found("orders-0 orders-1", &[false]));
    }
}

#[tokio::test]
async fn large_namespace_is_filtered_and_unlabelled_pvcs_are_still_found() {
    let (server, client) = Server::with_foreign_pvcs(100);
    let list = async || server.list(&client, &Call::ListClaims).await;
    assert_eq!(list().await, found("orders-0 orders-1", &[false]));
    assert_eq!(list().await, found("orders-0 orders-1", &[true]));
    create_pvc(&mut server.state().api, "data-orders-2");
    server.state().clock += Duration::from_secs(60);
    let all = "orders-0 orders-1 orders-2";
    assert_eq!(list().await, found(all, &[false]));
    assert_eq!(list().await, found(all, &[true, false]), "the filtered list lacked one");
    assert_eq!(list().await, found(all, &[false]), "the filter is not tried again at once");
}

#[tokio::test]
async fn pods_of_other_statefulsets_are_filtered_out_by_the_server() {
    let (server, client) = Server::with_foreign_pvcs(0);
    create(&mut server.state().api, SETS, stateful_set("other", 100, |_| {}));
    while controllers::reconcile_all(&mut server.state().api, real_now()) {}
    assert_eq!(server.list(&client, &Call::ListPods).await, found("orders-0 orders-1", &[false]));
    assert_eq!(server.list(&client, &Call::ListPods).await, found("orders-0 orders-1", &[true]));
}

#[tokio::test]
async fn retry_after_is_passed_on_unless_a_pdb_sent_it() {
    let (server, client) = Server::with_foreign_pvcs(0);
    let version = ResourceVersion("1".to_owned());
    let pod = ObjectRead { name: "orders-0".to_owned(), uid: Uid::new("uid"), version, stamp: Epoch(1) };
    let evict = Call::EvictPod(pod.target(Epoch(1)).expect("a target"));
    let by_pdb = json!({ "details": { "causes": [{ "reason": "DisruptionBudget" }] } });
    for (call, status, body, seconds) in [
        (&Call::GetSet, 429, json!({}), Some(7)),
        (&Call::ListPods, 503, json!({}), Some(7)),
        (&evict, 429, json!({}), Some(7)),
        (&evict, 429, by_pdb, None),
    ] {
        server.state().overloaded = Some((status, body));
        let failed = client.send(call, TIMEOUT).await.expect_err("a failure");
        assert_eq!(failed.retry_after, seconds.map(Duration::from_secs), "{call:?}");
    }
}
