//! The pilot's parts of a pod: the install container, the sidecar, the launcher, their volumes.
//!
//! Made here and nowhere else: a rendered cluster and an injected StatefulSet have the same.

use crate::manifest::tree::{Map, list, map};
use crate::profile::Profile;
use policies::world::Kept;
use schemars::JsonSchema;
use serde::Deserialize;

/// The sidecar's name.
pub const PILOT: &str = "pilot";
/// The name of the database container in a rendered StatefulSet.
pub const DATABASE: &str = "database";
/// The name of the container that brings the binary.
pub const INSTALL: &str = "pilot-install";
/// Volumes: the binary, sockets and rendered files, policy, driver settings, keys, the token.
pub const BIN: &str = "pilot-bin";
/// Sockets and rendered files.
pub const RUN: &str = "pilot-run";
/// The policy.
pub const POLICY: &str = "pilot-policy";
/// Settings of the database's driver.
pub const SETTINGS: &str = "pilot-settings";
/// The mesh keys.
pub const KEYS: &str = "pilot-keys";
/// The role by which the database is looked at.
pub const CREDENTIALS: &str = "pilot-credentials";
/// The superuser that pilots make in a new cluster.
pub const SUPERUSER: &str = "pilot-superuser";
/// The key with which members authenticate each other.
pub(crate) const KEY_FILE: &str = "pilot-key-file";
/// The application's account and database.
pub(crate) const APPLICATION: &str = "pilot-application";
/// The certificate that clients are shown.
pub const CLIENT_TLS: &str = "pilot-client-tls";
/// The certificate that members show each other.
pub const INTERNODE_TLS: &str = "pilot-internode-tls";
/// Keys and certificates in the form that the database reads.
pub const TLS: &str = "pilot-tls";
/// Files of an injected database that must stay off its PVC.
pub const SCRATCH: &str = "pilot-scratch";
/// The token for the Kubernetes API.
pub const TOKEN: &str = "pilot-token";

/// Where the volumes are mounted.
pub const BIN_AT: &str = "/pilot-bin";
/// Where sockets and rendered files are.
pub const RUN_AT: &str = "/var/run/pilot";
/// Where the policy is.
pub const POLICY_AT: &str = "/etc/pilot/policy";
/// Where the driver's settings are.
pub const SETTINGS_AT: &str = "/etc/pilot/settings";
/// Where the mesh keys are.
pub const KEYS_AT: &str = "/etc/pilot/keys";
/// Where the role's name and password are.
pub const CREDENTIALS_AT: &str = "/etc/pilot/credentials";
/// Where the superuser's name and password are.
pub const SUPERUSER_AT: &str = "/etc/pilot/superuser";
/// Where the application's `username`, `password` and `database` are.
pub const APPLICATION_AT: &str = "/etc/pilot/application";
/// Where the certificate for clients is.
pub const CLIENT_TLS_AT: &str = "/etc/pilot/tls/client";
/// Where the certificate for members is.
pub const INTERNODE_TLS_AT: &str = "/etc/pilot/tls/internode";
/// Where the keystore's Secrets are mounted, each in a directory of its name.
pub const KEYSTORE_AT: &str = "/etc/pilot/keystore";
/// Where the database reads keys and certificates.
pub const TLS_AT: &str = "/var/run/pilot-tls";
/// Where every client of the Kubernetes API looks for its token.
pub const TOKEN_AT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// The endpoints, for probes, people and metrics (TCP).
pub const HTTP_PORT: u16 = 7300;
/// Streams between pilots (TCP).
pub const STREAM_PORT: u16 = 7301;
/// Gossip between pilots (UDP).
pub const GOSSIP_PORT: u16 = 7302;
/// Only the metrics and the probes, for other namespaces (TCP). No container declares it, because that would restart pods.
pub const METRICS_PORT: u16 = 7303;

/// The agent's argument that lets it take over data which no pilot has recorded.
pub const ADOPT: &str = "--adopt";

/// The agent's argument that lets it follow the cluster's document in the API.
pub const DOCUMENT: &str = "--document";

/// The agent's argument that names the database.
pub const DATABASE_FLAG: &str = "--database";

/// The agent's argument that names its member's rack.
pub const RACK: &str = "--rack";
/// The agent's argument that lists its member's roles, separated by commas.
pub const ROLES: &str = "--roles";
/// The agent's argument that names the zone of its member's pool.
pub const POOL_ZONE: &str = "--zone";
/// The variable that names the rack where there is no such argument.
pub const RACK_VARIABLE: &str = "PILOT_RACK";
/// The variable that gives the agent its pool's own `heap` and `settings`, as JSON.
pub const POOL_VARIABLE: &str = "PILOT_POOL_CONFIGURATION";
/// The prefix under which the pilot container gets copies of the database container's [`Profile::name_variables`].
pub const INHERITED: &str = "PILOT_INHERITED_";
/// The rack where neither names one.
pub const DEFAULT_RACK: &str = "rack1";

/// The annotation of a template that `kubectl rollout restart` writes.
pub const RESTARTED: &str = "kubectl.kubernetes.io/restartedAt";

/// The kind of container that the pilot runs in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Sidecar {
    /// A native sidecar: it starts before the database and stops after it.
    #[default]
    Native,
    /// A regular container, for Kubernetes versions without native sidecars.
    Plain,
}

/// In which rack a member is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rack {
    /// All members are in this one.
    Named(String),
    /// Each is in that of its node's zone. Kubernetes tells a pod its zone since 1.35 (KEP-4742).
    Zone,
}

/// The label in which a node's zone is told, and that of its pods.
pub const ZONE: &str = "topology.kubernetes.io/zone";

/// Everything the pilot's parts of a pod depend on.
#[derive(Debug, Clone, PartialEq)]
pub struct PilotParts {
    /// The StatefulSet.
    pub set: String,
    /// The pilot's image.
    pub image: String,
    /// When it is pulled, if not as Kubernetes does by itself.
    pub pull_policy: Option<String>,
    /// How the sidecar runs.
    pub sidecar: Sidecar,
    /// The headless Service of the set.
    pub service: String,
    /// The claim template of the data.
    pub claim_template: String,
    /// Where the data is mounted in the database's container, and so in the pilot's.
    pub data: String,
    /// The part of the volume that is mounted there.
    pub sub_path: Option<String>,
    /// The pod's grace period in seconds.
    pub grace: u64,
    /// The ConfigMap with `policy.yaml`.
    pub policy: String,
    /// The ConfigMap with `driver.yaml`; without one a stock image is driven.
    pub settings: Option<String>,
    /// The Secret with the mesh keys.
    pub keys: String,
    /// The Secret with the role by which the database is looked at, where it asks for one.
    pub credentials: Option<String>,
    /// The Secret with the superuser that pilots make in a new cluster, if they are to.
    pub superuser: Option<String>,
    /// The Secret with the certificate that clients are shown, where there is one.
    pub client_tls: Option<String>,
    /// The Secret with the certificate that members show each other, where there is one.
    pub internode_tls: Option<String>,
    /// The database ran before it had pilots, and they take it over: see [`policies::formation::adopt`].
    pub adopt: bool,
    /// The cluster has a document in the API, which pilots follow.
    pub document: Option<Kept>,
    /// What the database cluster is called, if not as the set.
    pub cluster_name: Option<String>,
    /// The data centre, if not the agent's default.
    pub data_center: Option<String>,
    /// The rack, if not the agent's default.
    pub rack: Option<Rack>,
    /// User and group, where they are not the pod's: the database's container's own.
    pub run_as: Map,
    /// Requests and limits of the sidecar, and of the container that brings its binary.
    pub resources: Map,
}

/// What each of the pilot's containers gets where nothing else is asked: twice what fifty pilots were measured to need each.
pub fn resources() -> Map {
    map! {
        "requests": map! { "cpu": "20m", "memory": "32Mi" },
        "limits": map! { "memory": "128Mi" },
    }
}

/// What the restricted Pod Security level asks of a container, and a root file system that nobody writes to.
pub fn restricted() -> Map {
    map! {
        "allowPrivilegeEscalation": false,
        "readOnlyRootFilesystem": true,
        "capabilities": map! { "drop": list!["ALL"] },
    }
}

/// A variable that Kubernetes fills in.
pub(crate) fn downward(name: &str, field: &str) -> Map {
    map! { "name": name, "valueFrom": map! { "fieldRef": map! { "fieldPath": field } } }
}

fn mount(name: &str, path: &str) -> Map {
    map! { "name": name, "mountPath": path }
}

pub(crate) fn reads(name: &str, path: &str) -> Map {
    map! { "name": name, "mountPath": path, "readOnly": true }
}

/// The mount of [`KEY_FILE`], in the pilot's container and in the database's.
pub(crate) fn key_file_mount() -> Map {
    reads(KEY_FILE, "/etc/pilot/key-file")
}

/// A Secret's volume with mode 0440, so that only its owner and group can read it.
pub(crate) fn secret_volume(volume: &str, name: &str) -> Map {
    map! { "name": volume, "secret": map! { "secretName": name, "defaultMode": 288 } }
}

fn asks(path: &str) -> Map {
    map! { "path": path, "port": PILOT }
}

impl Profile {
    /// Where the client and the internode certificate are mounted.
    pub fn tls_directories(&self) -> [String; 2] {
        match self.tls_dir {
            Some(directory) => [format!("{directory}/client"), format!("{directory}/internode")],
            None => [CLIENT_TLS_AT.to_owned(), INTERNODE_TLS_AT.to_owned()],
        }
    }
}

impl PilotParts {
    fn container(&self, name: &str) -> Map {
        map! { "name": name, "image": &self.image }.with("imagePullPolicy", self.pull_policy.as_ref())
    }

    pub(crate) fn security(&self) -> Map {
        let mut security = restricted();
        for entry in self.run_as.entries() {
            security.set(&entry.key, entry.value.clone());
        }
        security
    }

    /// Whether the pilot converts certificates for the database, in a volume of their own.
    fn converts_tls(&self, profile: &Profile) -> bool {
        profile.tls_dir.is_none() && (self.client_tls.is_some() || self.internode_tls.is_some())
    }

    /// The names of the Secrets with passwords and certificates.
    pub(crate) fn mounted_secrets(&self) -> Vec<&str> {
        let secrets = [&self.credentials, &self.superuser, &self.client_tls, &self.internode_tls];
        secrets.into_iter().filter_map(Option::as_deref).collect()
    }

    /// The mounts of the Secrets with passwords and certificates.
    fn secret_mounts(&self, profile: &Profile) -> Vec<Map> {
        let [client, internode] = profile.tls_directories();
        let mounts = [
            self.credentials.as_ref().map(|_| reads(CREDENTIALS, CREDENTIALS_AT)),
            self.superuser.as_ref().map(|_| reads(SUPERUSER, SUPERUSER_AT)),
            self.client_tls.as_ref().map(|_| reads(CLIENT_TLS, &client)),
            self.internode_tls.as_ref().map(|_| reads(INTERNODE_TLS, &internode)),
        ];
        mounts.into_iter().flatten().collect()
    }

    /// The init container that hands the binary to the database's container.
    pub fn install(&self) -> Map {
        let mut container = self.container(INSTALL);
        container.set("args", list!["install", BIN_AT]);
        // A quota, or the least that a LimitRange asks for, is about every container of a pod.
        container.set("resources", self.resources.clone());
        container.set("securityContext", self.security());
        container.set("volumeMounts", list![mount(BIN, BIN_AT)]);
        container.about("Copies the pilot binary to a shared volume, so that the database image needs no changes.")
    }

    /// The sidecar: the pilot's agent.
    pub fn agent(&self, profile: &Profile) -> Map {
        let native = self.sidecar == Sidecar::Native;
        let mut container = self.container(PILOT).with("restartPolicy", native.then_some("Always"));
        container.set("args", self.agent_args(profile));
        let mut env = vec![
            downward("POD_NAME", "metadata.name"),
            downward("POD_NAMESPACE", "metadata.namespace"),
            downward("POD_UID", "metadata.uid"),
            downward("POD_IP", "status.podIP"),
        ];
        if self.rack == Some(Rack::Zone) {
            env.push(downward(RACK_VARIABLE, &format!("metadata.labels['{ZONE}']")));
        }
        container.set("env", env);
        container.set(
            "ports",
            list![
                map! { "name": PILOT, "containerPort": HTTP_PORT },
                map! { "name": "stream", "containerPort": STREAM_PORT },
                map! { "name": "gossip", "containerPort": GOSSIP_PORT, "protocol": "UDP" },
            ],
        );
        container
            .set("startupProbe", map! { "httpGet": asks("/startupz"), "periodSeconds": 1, "failureThreshold": 120 });
        container.set(
            "livenessProbe",
            map! { "httpGet": asks("/livez"), "periodSeconds": 10, "timeoutSeconds": 5, "failureThreshold": 3 },
        );
        container.set("readinessProbe", map! { "httpGet": asks("/readyz"), "periodSeconds": 2, "failureThreshold": 2 });
        container.set("resources", self.resources.clone());
        container.set("securityContext", self.security());
        let mut mounts = vec![
            mount(&self.claim_template, &self.data).with("subPath", self.sub_path.as_ref()),
            mount(RUN, RUN_AT),
            reads(POLICY, POLICY_AT),
        ];
        mounts.extend(self.settings.as_ref().map(|_| reads(SETTINGS, SETTINGS_AT)));
        mounts.push(reads(KEYS, KEYS_AT));
        mounts.extend(self.secret_mounts(profile));
        mounts.extend(self.converts_tls(profile).then(|| mount(TLS, TLS_AT)));
        mounts.push(reads(TOKEN, TOKEN_AT));
        container.set("volumeMounts", mounts);
        container
            .note(
                "startupProbe",
                "Checks only the pilot, because the database container starts after this probe succeeds.",
            )
            .note("readinessProbe", "Ready when the database is serving as a member of the cluster.")
            .about(if native {
                "A native sidecar: it starts before the database and stops after it."
            } else {
                "A regular container. If it stops before the database, the launcher finishes the shutdown alone."
            })
    }

    fn agent_args(&self, profile: &Profile) -> Vec<String> {
        let mut args = vec![
            "agent".to_owned(),
            format!("--set={}", self.set),
            format!("--claim-template={}", self.claim_template),
            format!("--data-dir={}", self.data),
            format!("--state-dir={}/pilot", self.data),
            format!("--launcher-socket={RUN_AT}/launcher.sock"),
            format!("--policy={POLICY_AT}/policy.yaml"),
            format!("--keys={KEYS_AT}"),
            format!("--seed={}:{GOSSIP_PORT}", self.service),
            format!("{DATABASE_FLAG}={}", profile.name),
        ];
        let port = profile.client_port.number;
        args.extend((!profile.is_default()).then(|| format!("--client-port={port}")));
        if self.settings.is_some() {
            args.push(format!("--database-settings={SETTINGS_AT}/driver.yaml"));
        } else {
            args.push(format!("--config-dir={RUN_AT}/config"));
            args.extend(self.credentials.as_ref().map(|_| format!("--database-credentials={CREDENTIALS_AT}")));
            let has_ca = self.adopt && self.client_tls.is_some();
            args.extend(has_ca.then(|| format!("--database-tls={}", profile.tls_directories()[0])));
        }
        args.extend(self.adopt.then(|| ADOPT.to_owned()));
        args.extend(self.document.map(|kept| format!("{DOCUMENT}={}", kept.word())));
        let rack = match &self.rack {
            Some(Rack::Named(rack)) => Some(rack),
            Some(Rack::Zone) | None => None,
        };
        let names =
            [("cluster-name", self.cluster_name.as_ref()), ("data-center", self.data_center.as_ref()), ("rack", rack)];
        for (flag, value) in names {
            args.extend(value.map(|value| format!("--{flag}={value}")));
        }
        args
    }

    /// What the database's container runs instead of its image's entry point.
    pub fn launch_command(&self) -> Vec<String> {
        vec![format!("{BIN_AT}/pilot")]
    }

    /// With which arguments. The command that starts the database comes from the agent.
    pub fn launch_args(&self) -> Vec<String> {
        vec![
            "launch".to_owned(),
            format!("--socket={RUN_AT}/launcher.sock"),
            format!("--state-dir={}/launcher", self.data),
            format!("--grace={}s", self.grace),
            format!("--files-under={RUN_AT}"),
        ]
    }

    /// The variable that the launcher needs.
    pub fn launch_env(&self) -> Map {
        downward("POD_UID", "metadata.uid")
    }

    /// What the launcher mounts, beside the data.
    pub fn launch_mounts(&self, profile: &Profile) -> Vec<Map> {
        let mut mounts = vec![reads(BIN, BIN_AT), mount(RUN, RUN_AT)];
        mounts.extend(self.converts_tls(profile).then(|| reads(TLS, TLS_AT)));
        if profile.tls_dir.is_some() {
            mounts.extend(self.secret_mounts(profile));
        }
        mounts
    }

    /// The volumes of all these parts, but for the data's claim.
    pub fn volumes(&self, profile: &Profile) -> Vec<Map> {
        let config = |volume: &str, name: &str| map! { "name": volume, "configMap": map! { "name": name } };
        let mut volumes = vec![
            map! { "name": BIN, "emptyDir": map! {} },
            map! { "name": RUN, "emptyDir": map! {} },
            config(POLICY, &self.policy),
        ];
        volumes.extend(self.settings.as_ref().map(|name| config(SETTINGS, name)));
        volumes.push(secret_volume(KEYS, &self.keys));
        volumes.extend(self.credentials.as_ref().map(|name| secret_volume(CREDENTIALS, name)));
        volumes.extend(self.superuser.as_ref().map(|name| secret_volume(SUPERUSER, name)));
        volumes.extend(self.client_tls.as_ref().map(|name| secret_volume(CLIENT_TLS, name)));
        volumes.extend(self.internode_tls.as_ref().map(|name| secret_volume(INTERNODE_TLS, name)));
        let in_memory = || {
            map! { "name": TLS, "emptyDir": map! { "medium": "Memory", "sizeLimit": "1Mi" } }.about(&format!(
                "The certificates in {}'s format. In memory, so that private keys never reach the node's disk.",
                profile.title
            ))
        };
        volumes.extend(self.converts_tls(profile).then(in_memory));
        volumes.push(map! {
            "name": TOKEN,
            "projected": map! {
                "sources": list![
                    map! { "serviceAccountToken": map! { "path": "token", "expirationSeconds": 3607 } },
                    map! { "configMap": map! {
                        "name": "kube-root-ca.crt",
                        "items": list![map! { "key": "ca.crt", "path": "ca.crt" }],
                    } },
                    map! { "downwardAPI": map! { "items": list![map! {
                        "path": "namespace",
                        "fieldRef": map! { "fieldPath": "metadata.namespace" },
                    }] } },
                ],
            },
        });
        volumes
    }

    /// What is true of every set under the care of pilots: all pods at once, replaced by the coordinator, claims kept.
    pub fn set_rules() -> Map {
        map! {
            "podManagementPolicy": "Parallel",
            "updateStrategy": map! { "type": "OnDelete" },
            "persistentVolumeClaimRetentionPolicy": map! { "whenDeleted": "Retain", "whenScaled": "Retain" },
        }
        .note("podManagementPolicy", "All pods are created at once, and the pilots decide when each database starts.")
    }
}
