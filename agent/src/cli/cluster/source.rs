//! Chooses the pilot that a command reads: one at a URL, or one behind the API server's pod proxy.

use super::fetch::{self, AskArgs};
use super::kubectl::Forwarding;
use super::objects::{self, name_of};
use super::{Cluster, KubeArgs, istio, obstacles};
use crate::cli::cluster;
use anyhow::{Context, anyhow};
use bootstrap::pod::HTTP_PORT;
use futures_util::{StreamExt, stream};
use protocol::admin::{AdminReports, MemberRole};
use protocol::datacenter::RingDetails;
use protocol::id::PilotName;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::time::Duration;

/// How many pilots are queried at once, so that a dead node does not delay the answer.
const PARALLEL: usize = 4;

/// The part of `/state` that has the roles.
#[derive(Deserialize)]
struct Roles {
    #[serde(default)]
    admin: AdminReports,
}

/// One pilot's HTTP endpoints.
#[derive(Clone)]
pub(in crate::cli) enum Source {
    Url(AskArgs),
    Pod { cluster: Cluster, pod: String, port: u16, timeout: Duration },
}

impl Source {
    /// The pilot at `--url`, unless the user has named a cluster or where it is.
    pub(in crate::cli) async fn of(kube: &KubeArgs, name: Option<&str>, ask: &AskArgs) -> anyhow::Result<Self> {
        if name.is_some() || kube.is_given() {
            Self::connect(kube, name, ask.timeout).await
        } else {
            Ok(Self::Url(ask.clone()))
        }
    }

    /// The best pilot of the cluster that `name` belongs to.
    pub(in crate::cli) async fn connect(
        kube: &KubeArgs,
        name: Option<&str>,
        timeout: Duration,
    ) -> anyhow::Result<Self> {
        Self::best(&obstacles::connect(kube, name).await?, timeout).await
    }

    /// The coordinator if it answers, otherwise any pilot that does.
    pub(in crate::cli) async fn best(cluster: &Cluster, timeout: Duration) -> anyhow::Result<Self> {
        let pods = cluster.pods().await?;
        match Self::best_of(cluster, pods.clone(), |pod| Self::pod(cluster, pod, timeout)).await {
            Ok(source) => Ok(source),
            Err(error) => match obstacles::find(cluster, &pods).await.as_slice() {
                [] => Err(error),
                found => Err(anyhow!("no pilot of {} answers. Kubernetes reports: {}", cluster.name, found.join("; "))),
            },
        }
    }

    /// The same among these pods, each reached in this way.
    pub(in crate::cli) async fn best_of(
        cluster: &Cluster,
        mut pods: Vec<Value>,
        reach: impl Fn(&Value) -> Self,
    ) -> anyhow::Result<Self> {
        pods.retain(|pod| cluster::agent(pod).is_some() && pod["status"]["podIP"].is_string());
        pods.sort_by_key(|pod| !cluster::is_ready(pod));
        let query = async |pod: &Value| {
            let source = reach(pod);
            let state = source.get::<Value>("/state").await;
            state.map(|state| (source, state)).map_err(|error| istio::explain(error, pod, http_port(pod)))
        };
        let mut answers = stream::iter(&pods).map(&query).buffer_unordered(PARALLEL);
        let mut best = Err(anyhow!(
            "cluster {} has no running pilot: it is stopped or still starting; see `kubectl -n {} get pods`",
            cluster.name,
            cluster.namespace
        ));
        while let Some(answer) = answers.next().await {
            match answer {
                Err(error) => best = best.or(Err(fetch::without_advice(error))),
                Ok((source, state)) => match pods.iter().find(|pod| state["coordinator"]["pilot"] == name_of(pod)) {
                    Some(pod) if state["self"]["name"] == name_of(pod) => return Ok(source),
                    Some(pod) => return Ok(query(pod).await.map_or(source, |(coordinator, _)| coordinator)),
                    // This pilot may be cut off from a coordinator that the others know.
                    None => best = Ok(source),
                },
            }
        }
        best
    }

    /// The pilot in this pod.
    pub(in crate::cli) fn pod(cluster: &Cluster, pod: &Value, timeout: Duration) -> Self {
        Self::Pod { cluster: cluster.clone(), pod: name_of(pod).to_owned(), port: http_port(pod), timeout }
    }

    /// The same over the pod network, which needs no permission for pods/proxy.
    pub(in crate::cli) fn direct(pod: &Value, timeout: Duration) -> Self {
        let address = pod["status"]["podIP"].as_str().unwrap_or_default();
        let host = if address.contains(':') { format!("[{address}]") } else { address.to_owned() };
        Self::Url(AskArgs { url: format!("http://{host}:{}", http_port(pod)), timeout })
    }

    /// The cluster, if it was found through the kubeconfig.
    pub(in crate::cli) fn cluster(&self) -> Option<&Cluster> {
        match self {
            Self::Url(_) => None,
            Self::Pod { cluster, .. } => Some(cluster),
        }
    }

    /// The cluster's namespace. In the pilot's container, the environment names it.
    pub(in crate::cli) fn namespace(&self) -> Option<String> {
        self.cluster().map(|cluster| cluster.namespace.clone()).or_else(|| std::env::var("POD_NAMESPACE").ok())
    }

    /// Its URL or its pod, which distinguishes it from the cluster's other pilots.
    pub(in crate::cli) fn address(&self) -> String {
        match self {
            Self::Url(ask) => ask.url.clone(),
            Self::Pod { pod, .. } => pod.clone(),
        }
    }

    /// Reads a JSON endpoint.
    pub(in crate::cli) async fn get<T: DeserializeOwned>(&self, endpoint: &str) -> anyhow::Result<T> {
        match self {
            Self::Url(ask) => fetch::get(ask, endpoint).await,
            Self::Pod { pod, .. } => fetch::parse(self.text(endpoint).await?.as_bytes(), &format!("pod {pod}")),
        }
    }

    /// The member that reports to be the primary, in the highest term.
    pub(in crate::cli) async fn primary(&self) -> anyhow::Result<PilotName> {
        let roles: Roles = self.get("/state").await?;
        let claims = roles.admin.into_iter().filter(|(_, report)| report.role == Some(MemberRole::Primary));
        match claims.max_by_key(|(_, report)| report.term) {
            Some((name, _)) => Ok(name),
            None => Err(anyhow!("no member reports to be the primary: this database has none, or is electing one")),
        }
    }

    /// Reads `/ring`. If this pilot's database does not answer, the cluster's other pilots are queried. If none does, the
    /// details may have only the reason.
    pub(in crate::cli) async fn ring_details(&self) -> anyhow::Result<RingDetails> {
        let is_complete =
            |answer: &anyhow::Result<RingDetails>| answer.as_ref().is_ok_and(|it| !it.datacenter.is_empty());
        let mut best = self.get::<RingDetails>("/ring").await;
        let Self::Pod { cluster, pod: asked, timeout, .. } = self else { return best };
        if is_complete(&best) {
            return best;
        }
        let mut pods = cluster.pods().await?;
        pods.retain(|pod| name_of(pod) != asked.as_str() && pod["status"]["podIP"].is_string());
        let query = async |pod: &Value| Self::pod(cluster, pod, *timeout).get::<RingDetails>("/ring").await;
        let mut answers = stream::iter(&pods).map(&query).buffer_unordered(PARALLEL);
        while let Some(answer) = answers.next().await {
            if is_complete(&answer) {
                return answer;
            }
            if answer.is_ok() {
                best = answer;
            }
        }
        best
    }

    /// Reads any endpoint.
    pub(in crate::cli) async fn text(&self, endpoint: &str) -> anyhow::Result<String> {
        match self {
            Self::Url(ask) => {
                String::from_utf8(fetch::bytes(ask, endpoint).await?.into()).context("the answer is not UTF-8")
            }
            Self::Pod { cluster, pod, port, timeout } => {
                let forwarding = cluster.forwarding.as_deref();
                let forwarded = async || forwarding?.get(&cluster.namespace, pod, *port, endpoint, *timeout).await;
                let prefers_forwarding = forwarding.is_some_and(Forwarding::is_preferred);
                if prefers_forwarding && let Some(text) = forwarded().await {
                    return Ok(text);
                }
                let path = cluster.path(&format!("pods/{pod}:{port}/proxy{endpoint}"));
                let answer = tokio::time::timeout(*timeout, objects::read_proxied(&cluster.client, &path)).await;
                let late = |_| Err(anyhow!("no answer within {}", humantime::format_duration(*timeout)));
                let answer = answer.unwrap_or_else(late);
                if answer.is_err()
                    && !prefers_forwarding
                    && let Some(text) = forwarded().await
                {
                    return Ok(text);
                }
                answer.map_err(|why| {
                    anyhow!(
                        "cannot read the pilot of {pod}: {why:#}. That pilot may be down. If it runs, you need \
                         permission to get pods/proxy, and the API server must reach port {port} of the pods, or \
                         `kubectl port-forward` must work. Otherwise run `kubectl -n {} exec {pod} -c pilot -- /pilot status`",
                        cluster.namespace
                    )
                })
            }
        }
    }
}

pub(in crate::cli) fn http_port(pod: &Value) -> u16 {
    let listen = cluster::agent(pod).and_then(|agent| cluster::flag(agent, "--http-listen", "PILOT_HTTP_LISTEN"));
    listen.and_then(|address| address.rsplit(':').next()?.parse().ok()).unwrap_or(HTTP_PORT)
}
