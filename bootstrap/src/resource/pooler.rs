//! The connection pooler's objects. The comments on the fields are the reference that people read.

use super::reader::{Reader, Section};
use super::render::resources;
use super::{Cluster, Resources};
use crate::access::{AccessSpec, pooler_name};
use crate::manifest::tree::{Map, Value, list, map};
use crate::names;
use crate::network::CLIENT_OF;
use crate::pod::{self, PilotParts};
use crate::setup::Setup;
use schemars::JsonSchema;

const LOGINS: &str = "pilot-logins";
const LOGINS_AT: &str = "/etc/pilot/logins";

/// For how long a client keeps a connection to the primary.
#[derive(Debug, Clone, Copy, PartialEq, JsonSchema)]
#[schemars(rename_all = "camelCase")]
enum PoolMode {
    /// Until its transaction ends.
    Transaction,
    /// Until it disconnects.
    Session,
}

/// A pool of connections to the primary.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub(crate) struct Pooler {
    /// An image with PgBouncer 1.18 or later in `PATH`, and 1.21 or later for prepared statements. Its entry point is not run.
    image: String,
    /// With `session`, `SET` and `LISTEN` work, but a switchover closes the connections. Default: `transaction`.
    mode: Option<PoolMode>,
    /// The number of pods. Default: `2`.
    #[schemars(range(min = 1, max = 20))]
    replicas: Option<u32>,
    /// The connections that each pod opens to the primary, for all users of one database together. Default: `20`.
    #[schemars(range(min = 1, max = 1000))]
    pool_size: Option<u32>,
    /// The clients that each pod admits. Default: `1000`.
    #[schemars(range(min = 1, max = 50000))]
    max_clients: Option<u32>,
    /// Adds a disruption budget, so that drains evict one pod at a time. Default: `false`.
    disruption_budget: Option<bool>,
    /// Each pod's resources. Default: those of the pilot.
    resources: Option<Resources>,
}

impl Pooler {
    pub(super) fn read(reader: &mut Reader, spec: &Section<'_>) -> Option<Self> {
        let found = spec.get("pooler")?;
        if spec.get("users").is_none_or(|users| users.items().is_empty()) {
            reader.beyond(&found, "come with `users`, because it admits only those", "declare one");
        }
        let section = reader.section(
            &found,
            &["image", "mode", "replicas", "poolSize", "maxClients", "disruptionBudget", "resources"],
        )?;
        let image = reader.needed(&section, "image", "name an image that has the pooler");
        let modes = [("transaction", PoolMode::Transaction), ("session", PoolMode::Session)];
        Some(Self {
            mode: section.get("mode").and_then(|found| reader.one_of(&found, &modes)),
            replicas: section.get("replicas").and_then(|found| reader.count(&found, 1, 20)),
            pool_size: section.get("poolSize").and_then(|found| reader.count(&found, 1, 1000)),
            max_clients: section.get("maxClients").and_then(|found| reader.count(&found, 1, 50_000)),
            disruption_budget: section.get("disruptionBudget").and_then(|found| reader.flag(&found)),
            resources: section.get("resources").and_then(|found| reader.resources(&found)),
            image: reader.image(&image?)?,
        })
    }

    /// `clients` is the rule by which the members' NetworkPolicy admits clients.
    pub(super) fn objects(
        &self,
        cluster: &Cluster,
        parts: &PilotParts,
        access: &AccessSpec,
        set: &Map,
        clients: Map,
    ) -> Vec<Map> {
        let setup = Setup::of(cluster.profile, set);
        let name = pooler_name(&parts.set);
        let selector = map! { "pilotmesh.io/pooler-of": &parts.set };
        let matching = map! { "matchLabels": selector.clone() };
        let spread = map! {
            "maxSkew": 1,
            "topologyKey": "kubernetes.io/hostname",
            "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": matching.clone(),
        };
        let mut volumes = Vec::from([pod::BIN, pod::RUN].map(|name| map! { "name": name, "emptyDir": map! {} }));
        volumes.push(pod::secret_volume(LOGINS, &name));
        volumes.extend(access.client_tls.as_ref().map(|secret| pod::secret_volume(pod::CLIENT_TLS, secret)));
        let pod = setup.placed(map! {
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "topologySpreadConstraints": list![spread],
            "initContainers": list![parts.install()],
            "containers": list![self.container(cluster, parts, access)],
            "volumes": volumes,
        });
        let template =
            map! { "metadata": map! { "labels": selector.clone().with(CLIENT_OF, Some(&parts.set)) }, "spec": pod };
        let replicas = if cluster.spec.features.stopped == Some(true) { 0 } else { self.replicas.unwrap_or(2) };
        let port = cluster.profile.client_port;
        [
            (
                "apps/v1",
                "Deployment",
                map! { "replicas": replicas, "selector": matching.clone(), "template": template },
            ),
            (
                "v1",
                "Service",
                map! { "selector": selector, "ports": list![map! { "name": port.name, "port": port.number }] },
            ),
            (
                "policy/v1",
                "PodDisruptionBudget",
                map! { "maxUnavailable": 1, "unhealthyPodEvictionPolicy": "AlwaysAllow", "selector": matching.clone() },
            ),
            ("networking.k8s.io/v1", "NetworkPolicy", map! { "podSelector": matching, "ingress": list![clients] }),
        ]
        .into_iter()
        .filter(|(_, kind, _)| *kind != "PodDisruptionBudget" || self.disruption_budget == Some(true))
        .map(|(api, kind, spec)| setup.object(api, kind, &name).with("spec", Some(spec)))
        .collect()
    }

    fn container(&self, cluster: &Cluster, parts: &PilotParts, access: &AccessSpec) -> Map {
        let mut args = vec![
            cluster.profile.name.to_owned(),
            "pooler".to_owned(),
            // A copy of these objects in another namespace must not reach the original.
            format!("--members={}.$(POD_NAMESPACE).svc", names::members(&parts.set)),
            format!("--logins={LOGINS_AT}"),
            format!("--pool-size={}", self.pool_size.unwrap_or(20)),
            format!("--max-clients={}", self.max_clients.unwrap_or(1000)),
        ];
        args.extend((self.mode == Some(PoolMode::Session)).then(|| "--mode=session".to_owned()));
        let mut mounts = vec![
            pod::reads(pod::BIN, pod::BIN_AT),
            map! { "name": pod::RUN, "mountPath": pod::RUN_AT },
            pod::reads(LOGINS, LOGINS_AT),
        ];
        if access.client_tls.is_some() {
            args.push(format!("--tls={}", pod::CLIENT_TLS_AT));
            args.extend(cluster.spec.features.transition.tls_mode.is_required().then(|| "--require-tls".to_owned()));
            mounts.push(pod::reads(pod::CLIENT_TLS, pod::CLIENT_TLS_AT));
        }
        let port = Value::from(cluster.profile.client_port.number);
        let container = map! {
            "name": "pooler",
            "image": &self.image,
            "command": parts.launch_command(),
            "args": args,
            "env": list![pod::downward("POD_NAMESPACE", "metadata.namespace")],
            "readinessProbe": map! { "tcpSocket": map! { "port": port }, "periodSeconds": 2 },
            "resources": self.resources.as_ref().map_or_else(|| parts.resources.clone(), resources),
            "securityContext": pod::restricted(),
            "volumeMounts": mounts,
        };
        container.with("imagePullPolicy", parts.pull_policy.as_ref())
    }
}
