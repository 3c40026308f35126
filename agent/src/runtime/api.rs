//! Sends calls to the Kubernetes API, once each, in time.

mod list;
mod oidc;

use crate::machine::SharedClock;
use crate::machine::kube_client::{ApiError, SILENT, choose, connect, given};
use crate::runtime::rights::may_read;
use bootstrap::database::Profile;
use http_body_util::BodyExt;
use hyper::body::Bytes;
use kube::client::Body;
use list::Filters;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use steps::kubernetes::call::{Answer, Call, Failure, TIMEOUT};
use steps::kubernetes::translate::{HttpCall, Names, encode, read};

/// The longest answer that is read, in bytes: a page of 500 pods has about 5 MB.
const LONGEST: usize = 32 << 20;

/// A person's client, found as `kubectl` finds its own, and the namespace that goes with it.
///
/// # Errors
/// When there is no kubeconfig, or it cannot be used.
pub async fn client_of_a_person(
    kubeconfig: Option<&Path>,
    context: Option<&str>,
) -> Result<(kube::Client, String), ApiError> {
    let mut config = config_of_a_person(kubeconfig, context).await?;
    if config.auth_info.auth_provider.as_ref().is_some_and(|provider| provider.name == "oidc") {
        oidc::refresh(Path::new("kubectl"), kubeconfig, context).await;
        config = config_of_a_person(kubeconfig, context).await?;
    }
    let namespace = config.default_namespace.clone();
    Ok((connect(config, SILENT)?, namespace))
}

async fn config_of_a_person(kubeconfig: Option<&Path>, context: Option<&str>) -> Result<kube::Config, ApiError> {
    match (kubeconfig, context) {
        (Some(path), _) => given(path, context).await,
        (None, Some(_)) => {
            kube::Config::from_kubeconfig(&choose(context)).await.map_err(|e| ApiError::Person(e.to_string()))
        }
        (None, None) => kube::Config::infer().await.map_err(|e| ApiError::Person(e.to_string())),
    }
}

/// Speaks with the Kubernetes API, and never sends anything twice.
#[derive(Clone)]
pub struct Api {
    client: kube::Client,
    names: Names,
    pub(super) profile: &'static Profile,
    clock: SharedClock,
    filters: Arc<Mutex<Filters>>,
}

/// A failed call, with the pause that the API server asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failed {
    /// How the call failed.
    pub failure: Failure,
    /// The response's `Retry-After`, if the server was overloaded or unavailable.
    pub retry_after: Option<Duration>,
}

impl From<Failure> for Failed {
    fn from(failure: Failure) -> Self {
        Self { failure, retry_after: None }
    }
}

struct Response {
    status: u16,
    retry_after: Option<Duration>,
    body: Bytes,
}

impl Response {
    fn failed(&self, failure: Failure) -> Failed {
        // An eviction that a PodDisruptionBudget refuses has the header too, but that is no reason to pause other calls.
        let retry_after = self.retry_after.filter(|_| matches!(failure, Failure::Ambiguous(_)));
        Failed { failure, retry_after }
    }
}

impl Api {
    /// Speaks through a client.
    pub fn new(client: kube::Client, names: Names, profile: &'static Profile, clock: SharedClock) -> Self {
        Self { client, names, profile, clock, filters: Arc::default() }
    }

    /// Sends a call once. No answer in time is a failure that says nothing of what was done.
    ///
    /// # Errors
    /// As [`Failure`] tells them apart.
    pub async fn send(&self, call: &Call, within: Duration) -> Result<Answer, Failed> {
        match tokio::time::timeout(within, self.exchange(call)).await {
            Ok(result) => result,
            Err(_) => Err(Failure::Ambiguous(format!("timed out after {within:?}")).into()),
        }
    }

    /// Opens a watch on the object that `read` gets. The error of a refusal is its status code.
    pub(super) async fn watch(&self, read: &Call) -> anyhow::Result<Body> {
        let path = encode(self.profile, &self.names, read, "")?.path;
        let (collection, name) = path.rsplit_once('/').unwrap_or_default();
        let uri = format!("{collection}?watch=true&fieldSelector=metadata.name%3D{name}");
        let request = http::Request::get(uri).header("accept", "application/json").body(Body::empty())?;
        let response = tokio::time::timeout(TIMEOUT, self.client.send(request)).await??;
        anyhow::ensure!(response.status().is_success(), response.status());
        Ok(response.into_body())
    }

    async fn exchange(&self, call: &Call) -> Result<Answer, Failed> {
        if matches!(call, Call::GetOutside(_)) && !may_read(&self.client, self.profile, call.access()).await {
            return Err(Failure::Unreadable(
                "no permission to read nodes and PVs (`pilot rbac --nodes` prints it)".to_owned(),
            )
            .into());
        }
        let wall = humantime::format_rfc3339_micros(self.clock.wall()).to_string();
        let http = encode(self.profile, &self.names, call, &wall)?;
        if call.is_list() {
            return self.list(call, &http).await;
        }
        let response = self.request(&http).await?;
        let answer = read(&self.names, call, response.status, &response.body).map_err(|e| response.failed(e))?;
        if matches!(answer, Answer::Set(_)) {
            self.filters().learn_selector(&response.body);
        }
        Ok(answer)
    }

    async fn request(&self, http: &HttpCall) -> Result<Response, Failure> {
        let unreadable = |what: &str, e: &dyn std::fmt::Display| Failure::Unreadable(format!("{what}: {e}"));
        let bytes = match &http.body {
            Some(body) => serde_json::to_vec(body).map_err(|e| unreadable("cannot build the request", &e))?,
            None => Vec::new(),
        };
        let request = http::Request::builder()
            .method(http.method)
            .uri(&http.path)
            .header("content-type", http.content_type)
            .header("accept", "application/json")
            .body(Body::from(bytes))
            .map_err(|e| unreadable("cannot build the request", &e))?;
        let response = self.client.send(request).await.map_err(|e| Failure::Ambiguous(e.to_string()))?;
        let status = response.status().as_u16();
        // Kubernetes sends whole seconds, never the header's other form, a date.
        let retry_after = response.headers().get(http::header::RETRY_AFTER);
        let retry_after = retry_after.and_then(|value| value.to_str().ok()?.parse().ok()).map(Duration::from_secs);
        let body = http_body_util::Limited::new(response.into_body(), LONGEST)
            .collect()
            .await
            .map_err(|e| Failure::Ambiguous(format!("incomplete response: {e}")))?
            .to_bytes();
        Ok(Response { status, retry_after, body })
    }
}
