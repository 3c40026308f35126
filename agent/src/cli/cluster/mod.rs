//! Finds a cluster's StatefulSets and pods with the user's kubeconfig.

pub(super) mod admission;
pub(super) mod fetch;
mod istio;
pub(super) mod kubectl;
pub(super) mod live_state;
pub(super) mod member;
pub(super) mod objects;
pub(super) mod obstacles;
mod patch_stream;
pub(super) mod pod_world;
pub(super) mod request;
pub(super) mod source;
pub(super) mod state;

use super::output::text::quiet;
use crate::access::secrets::{IfMissing, Secrets};
use crate::machine::kube_client::ApiError;
use crate::runtime::api;
use anyhow::{Context, Error, anyhow, bail};
use bootstrap::access::{ACCESS_FILE, ACCESS_VARIABLE, AccessSpec};
use bootstrap::database::Profile;
use clap::Args;
use kubectl::Forwarding;
use objects::{items, name_of};
use protocol::id::PilotName;
use protocol::record::{ClusterState, entry};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// Which Kubernetes cluster and namespace to use.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct KubeArgs {
    /// The cluster's namespace. Default: the namespace of the kubeconfig context.
    #[arg(short, long, global = true, value_name = "NAME")]
    pub(super) namespace: Option<String>,
    /// The kubeconfig file. Default: the one that `kubectl` uses.
    #[arg(long, global = true, value_name = "FILE")]
    pub(super) kubeconfig: Option<PathBuf>,
    /// The kubeconfig context. Default: the current context.
    #[arg(long, global = true, value_name = "NAME")]
    pub(super) context: Option<String>,
}

impl KubeArgs {
    /// The user's client, and the chosen namespace or else that of the context.
    pub(super) async fn client(&self) -> Result<(kube::Client, String), ApiError> {
        let (client, default) = api::client_of_a_person(self.kubeconfig.as_deref(), self.context.as_deref()).await?;
        Ok((client, self.namespace.clone().unwrap_or(default)))
    }

    /// Whether the user passed any of these flags.
    pub(super) fn is_given(&self) -> bool {
        self.namespace.is_some() || self.kubeconfig.is_some() || self.context.is_some()
    }
}

/// A database cluster, reached through the Kubernetes API.
#[derive(Clone)]
pub(super) struct Cluster {
    pub(super) client: kube::Client,
    pub(super) namespace: String,
    pub(super) name: String,
    /// One StatefulSet for each rack or pool.
    pub(super) sets: Vec<Value>,
    /// Set if the cluster was found through a kubeconfig.
    pub(super) forwarding: Option<Arc<Forwarding>>,
}

impl Cluster {
    /// Finds the cluster that `wanted` names or has as a StatefulSet or pod. Without a name, the namespace must hold only one.
    pub(super) async fn connect(args: &KubeArgs, wanted: Option<&str>) -> anyhow::Result<Self> {
        let (client, namespace) = args.client().await?;
        Ok(Self { forwarding: Some(Forwarding::new(args)), ..Self::find(client, namespace, wanted).await? })
    }

    /// A cluster that need not exist yet. Its StatefulSets are not read.
    pub(super) async fn expected(args: &KubeArgs, name: &str) -> anyhow::Result<Self> {
        let (client, namespace) = args.client().await?;
        let forwarding = Some(Forwarding::new(args));
        Ok(Self { client, namespace, name: name.to_owned(), sets: Vec::new(), forwarding })
    }

    pub(super) async fn find(client: kube::Client, namespace: String, wanted: Option<&str>) -> anyhow::Result<Self> {
        let mut clusters = by_cluster(objects::list(&client, &sets_in(&namespace)?).await?);
        let name = choose(&namespace, &clusters, wanted)?;
        let sets = clusters.remove(&name).unwrap_or_default();
        Ok(Self { client, namespace, name, sets, forwarding: None })
    }

    /// The clusters of one namespace, or of all.
    pub(super) async fn all(args: &KubeArgs, everywhere: bool) -> anyhow::Result<Vec<Self>> {
        let (client, namespace) = args.client().await?;
        let path = if everywhere { "/apis/apps/v1/statefulsets".to_owned() } else { sets_in(&namespace)? };
        let mut namespaces: BTreeMap<String, Vec<Value>> = BTreeMap::new();
        for set in objects::list(&client, &path).await? {
            namespaces.entry(objects::text(&set, "/metadata/namespace")?).or_default().push(set);
        }
        let mut clusters = Vec::new();
        for (namespace, sets) in namespaces {
            for (name, sets) in by_cluster(sets) {
                clusters.push(Self {
                    client: client.clone(),
                    namespace: namespace.clone(),
                    name,
                    sets,
                    forwarding: Some(Forwarding::new(args)),
                });
            }
        }
        Ok(clusters)
    }

    pub(super) fn profile(&self) -> &'static Profile {
        bootstrap::database::of_stateful_set(self.sets.first().unwrap_or(&Value::Null))
    }

    /// Its Secrets, with what it generates and declares.
    pub(super) async fn secrets(&self) -> anyhow::Result<Secrets> {
        let policy =
            self.read(&format!("configmaps/{}", bootstrap::names::policy(&self.name))).await?.unwrap_or_default();
        let mut variables =
            self.sets.iter().filter_map(|set| agent(&set["spec"]["template"])).flat_map(|agent| items(&agent["env"]));
        let injected = variables
            .find(|variable| variable["name"] == ACCESS_VARIABLE)
            .and_then(|variable| variable["value"].as_str());
        let spec = match policy["data"][ACCESS_FILE].as_str().or(injected) {
            Some(json) => serde_json::from_str(json).with_context(|| format!("cannot parse {ACCESS_FILE}"))?,
            None => AccessSpec {
                database: self.profile().name.to_owned(),
                cluster: self.name.clone(),
                ..AccessSpec::default()
            },
        };
        Secrets::new(&self.client, &self.namespace, spec, IfMissing::Fail).map_err(Error::msg)
    }

    /// The API path of a core resource in the cluster's namespace, such as `pods/orders-0`.
    pub(super) fn path(&self, resource: &str) -> String {
        format!("/api/v1/namespaces/{}/{resource}", self.namespace)
    }

    /// The path of the first StatefulSet, which holds the requests.
    pub(super) fn set_path(&self) -> String {
        format!("/apis/apps/v1/namespaces/{}/statefulsets/{}", self.namespace, self.name)
    }

    /// Reads a core object of the namespace, if it exists.
    pub(super) async fn read(&self, resource: &str) -> anyhow::Result<Option<Value>> {
        objects::read(&self.client, &self.path(resource)).await
    }

    /// The pods of all StatefulSets.
    pub(super) async fn pods(&self) -> anyhow::Result<Vec<Value>> {
        let mut pods = Vec::new();
        for set in &self.sets {
            let labels = set["spec"]["selector"]["matchLabels"].as_object().into_iter().flatten();
            let selector: Vec<String> =
                labels.map(|(key, value)| format!("{key}%3D{}", value.as_str().unwrap_or_default())).collect();
            let path = self.path(&format!("pods?labelSelector={}", selector.join(",")));
            // The first StatefulSet's selector also matches the pods of the other racks.
            let listed = objects::list(&self.client, &path).await?;
            pods.extend(listed.into_iter().filter(|pod| owns(set, name_of(pod))));
        }
        Ok(pods)
    }

    /// The cluster state, if the cluster has one. It is an error if any part of it is unreadable.
    pub(super) async fn record(&self) -> anyhow::Result<Option<ClusterState>> {
        let Some(record) = self.unchecked_record().await? else { return Ok(None) };
        match entry::check(&record) {
            Ok(()) => Ok(Some(record)),
            Err(error) => Err(anyhow!("this CLI {error}: use the release that wrote it, or undo the manual edit")),
        }
    }

    /// The cluster state, for a command that needs none of the [entries](entry) that may be unreadable.
    pub(super) async fn unchecked_record(&self) -> anyhow::Result<Option<ClusterState>> {
        let name = format!("{}-pilots", self.name);
        let Some(object) = self.read(&format!("configmaps/{name}")).await? else { return Ok(None) };
        let record = ClusterState::decode(&objects::text(&object, "/data/record")?)
            .with_context(|| format!("cannot parse the cluster state in ConfigMap {name}"))?;
        Ok(Some(record))
    }
}

/// The API path of a namespace's StatefulSets.
fn sets_in(namespace: &str) -> anyhow::Result<String> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    if namespace.is_empty() || !namespace.chars().all(is_allowed) {
        bail!("`{}` is not a namespace: use lowercase letters, digits and `-`", quiet(namespace));
    }
    Ok(format!("/apis/apps/v1/namespaces/{namespace}/statefulsets"))
}

/// Those of one namespace's StatefulSets that have pilots.
fn by_cluster(sets: Vec<Value>) -> BTreeMap<String, Vec<Value>> {
    let mut clusters: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    for set in sets {
        if let Some(name) = agent(&set["spec"]["template"]).and_then(|agent| flag(agent, "--set", "PILOT_SET")) {
            clusters.entry(name.to_owned()).or_default().push(set);
        }
    }
    clusters
}

fn choose(namespace: &str, clusters: &BTreeMap<String, Vec<Value>>, wanted: Option<&str>) -> anyhow::Result<String> {
    let names = clusters.keys().map(|name| quiet(name)).collect::<Vec<_>>().join(", ");
    let Some(first) = clusters.keys().next() else {
        bail!("namespace {namespace} has no StatefulSet with pilots: choose another with --namespace or --context");
    };
    match wanted {
        None if clusters.len() == 1 => Ok(first.clone()),
        None => Err(anyhow!("namespace {namespace} has several clusters: name one of {names}")),
        Some(wanted) if clusters.contains_key(wanted) => Ok(wanted.to_owned()),
        Some(wanted) => clusters
            .iter()
            .find(|(_, sets)| sets.iter().any(|set| name_of(set) == wanted || owns(set, wanted)))
            .map(|(name, _)| name.clone())
            .with_context(|| {
                format!("namespace {namespace} has no cluster or member `{}`: its clusters are {names}", quiet(wanted))
            }),
    }
}

/// Whether a pod of this name belongs to the StatefulSet.
pub(super) fn owns(set: &Value, pod: &str) -> bool {
    PilotName::parse(pod).is_ok_and(|pod| pod.ordinal().is_some() && pod.set() == name_of(set))
}

/// The container of a pod or pod template that runs `pilot agent`.
pub(super) fn agent(pod: &Value) -> Option<&Value> {
    let mut containers = items(&pod["spec"]["initContainers"]).chain(items(&pod["spec"]["containers"]));
    containers.find(|container| {
        words(container).any(|word| word == "agent") && flag(container, "--set", "PILOT_SET").is_some()
    })
}

/// The name of a pod's container that runs the launcher.
pub(super) fn database(pod: &Value) -> Option<&str> {
    items(&pod["spec"]["containers"]).find(|container| words(container).nth(1) == Some("launch"))?["name"].as_str()
}

fn words(container: &Value) -> impl Iterator<Item = &str> {
    items(&container["command"]).chain(items(&container["args"])).filter_map(Value::as_str)
}

/// The value of one of a container's flags, or else of the flag's environment variable.
pub(super) fn flag<'a>(container: &'a Value, flag: &str, variable: &str) -> Option<&'a str> {
    let joined = words(container).find_map(|word| word.strip_prefix(flag)?.strip_prefix('='));
    let separate = words(container).skip_while(|word| *word != flag).nth(1);
    let variable = items(&container["env"]).find(|entry| entry["name"] == variable);
    joined.or(separate).or_else(|| variable?["value"].as_str())
}

/// Whether a pod or node has the condition `Ready`.
pub(super) fn is_ready(object: &Value) -> bool {
    items(&object["status"]["conditions"])
        .any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answered::answered;
    use serde_json::json;

    async fn found(namespace: &str, wanted: Option<&str>) -> Result<(String, usize), String> {
        let set = |name: &str, args: Value| json!({ "metadata": { "name": name }, "spec": { "template": { "spec": { "containers": [{ "args": args }] } } } });
        let sets = json!({ "items": [
            set("orders", json!(["agent", "--set=orders"])),
            set("orders-b", json!(["agent", "--set=orders"])),
            set("orders-7", json!(["agent", "--set", "orders-7"])),
            set("consul", json!(["agent", "-server"])),
        ] });
        let client = answered(move |path, _| if path.contains("/shop/") { sets.clone() } else { json!({}) });
        let cluster =
            Cluster::find(client, namespace.to_owned(), wanted).await.map_err(|error| format!("{error:#}"))?;
        Ok((cluster.name, cluster.sets.len()))
    }

    #[tokio::test]
    async fn cluster_is_found_by_its_name_a_rack_or_a_member() {
        for name in ["orders", "orders-2", "orders-b", "orders-b-0"] {
            assert_eq!(found("shop", Some(name)).await, Ok(("orders".to_owned(), 2)), "{name}");
        }
        assert_eq!(found("shop", Some("orders-7")).await, Ok(("orders-7".to_owned(), 1)));
    }

    #[tokio::test]
    async fn wrong_name_is_answered_with_what_the_namespace_holds() {
        for (namespace, name, expected) in [
            ("shop", None, "name one of orders, orders-7"),
            ("shop", Some("consul"), "its clusters are orders, orders-7"),
            ("empty", None, "has no StatefulSet with pilots"),
            ("shop/pods", None, "is not a namespace"),
        ] {
            let error = found(namespace, name).await.expect_err(expected);
            assert!(error.contains(expected), "{error}");
        }
    }
}
