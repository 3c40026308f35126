//! The connection pooler's objects.

use super::Cluster;
use super::pooler::{PoolMode, Pooler};
use super::render::resources;
use crate::access::{AccessSpec, POOLER_READ_PORT, pooler_name};
use crate::manifest::tree::{Map, Value, list, map};
use crate::network::{CLIENT_OF, tcp};
use crate::pod::{self, PilotParts};
use crate::setup::Setup;

const LOGINS: &str = "pilot-logins";
const LOGINS_AT: &str = "/etc/pilot/logins";

impl Pooler {
    /// `clients` is the rule by which the members' NetworkPolicy admits clients.
    pub(super) fn objects(
        &self,
        cluster: &Cluster,
        parts: &PilotParts,
        access: &AccessSpec,
        set: &Map,
        mut clients: Map,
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
            "terminationGracePeriodSeconds": self.grace(),
            "topologySpreadConstraints": list![spread],
            "initContainers": list![parts.install()],
            "containers": list![self.container(cluster, parts, access)],
            "volumes": volumes,
        });
        let template =
            map! { "metadata": map! { "labels": selector.clone().with(CLIENT_OF, Some(&parts.set)) }, "spec": pod };
        let replicas = if cluster.spec.features.stopped == Some(true) { 0 } else { self.replicas.unwrap_or(2) };
        let port = cluster.profile.client_port;
        let ports =
            list![map! { "name": port.name, "port": port.number }, map! { "name": "read", "port": POOLER_READ_PORT }];
        clients.set("ports", list![tcp(port.number), tcp(POOLER_READ_PORT)]);
        [
            (
                "apps/v1",
                "Deployment",
                map! { "replicas": replicas, "selector": matching.clone(), "template": template },
            ),
            ("v1", "Service", map! { "selector": selector, "ports": ports }),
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

    fn grace(&self) -> u64 {
        self.grace.map_or(60, |grace| grace.0)
    }

    fn container(&self, cluster: &Cluster, parts: &PilotParts, access: &AccessSpec) -> Map {
        let read_service = access.services.get(1).unwrap_or(&parts.service);
        let mut args = vec![
            cluster.profile.name.to_owned(),
            "pooler".to_owned(),
            // A copy of these objects in another namespace must not reach the original.
            format!("--members={}.$(POD_NAMESPACE).svc", parts.service),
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
            args.extend(cluster.spec.transition.tls_mode.is_required().then(|| "--require-tls".to_owned()));
            mounts.push(pod::reads(pod::CLIENT_TLS, pod::CLIENT_TLS_AT));
        }
        let port = Value::from(cluster.profile.client_port.number);
        // After a rollback, the previous release ignores these, whereas it would refuse an argument.
        let variables = list![
            pod::downward("POD_NAMESPACE", "metadata.namespace"),
            map! { "name": "POOLER_REPLICAS", "value": format!("{read_service}.$(POD_NAMESPACE).svc") },
            map! { "name": "POOLER_GRACE", "value": format!("{}s", self.grace()) },
        ];
        let container = map! {
            "name": "pooler",
            "image": &self.image,
            "command": parts.launch_command(),
            "args": args,
            "env": variables,
            "readinessProbe": map! { "tcpSocket": map! { "port": port }, "periodSeconds": 2 },
            "resources": self.resources.as_ref().map_or_else(|| parts.resources.clone(), resources),
            "securityContext": parts.security(),
            "volumeMounts": mounts,
        };
        container.with("imagePullPolicy", parts.pull_policy.as_ref())
    }
}
