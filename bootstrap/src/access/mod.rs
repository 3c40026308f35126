//! The generated Secrets and the declared users of a cluster, as the setup Job and the pilots read them.

pub mod client;
pub mod declared;
pub mod follow;
pub mod schema;
pub mod tls_mode;

use crate::constraint::Check;
use declared::{DeclaredDatabase, DeclaredUser};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The file with the [`AccessSpec`], beside the policy file.
pub const ACCESS_FILE: &str = "access.json";
/// The variable that has it in an injected cluster, whose policy ConfigMap belongs to the user.
pub const ACCESS_VARIABLE: &str = "PILOT_ACCESS";
/// A renewal starts with a third of the lifetime left, in which the kubelet must deliver the files.
const LIFETIME: &str = "^(([5-9]|[1-9][0-9]{1,3})m|[1-9][0-9]{0,3}h|[1-9][0-9]{0,2}d)$";
/// A DNS name, which may begin with a wildcard, or an IP address.
const HOST: &str = r"^(\*\.)?[a-z0-9:]([-a-z0-9.:]{0,251}[a-z0-9])?$";
const LIFETIME_CHECK: Check<'_> =
    Check::Pattern("be whole minutes, hours or days, from 5m to 999d", "for example, 30d");
const HOST_CHECK: Check<'_> =
    Check::Pattern("be a DNS name in lower case, or an IP address", "for example, orders.example.com");
const DEFAULT_LIFETIME: Duration = Duration::from_hours(30 * 24);

/// A Secret that `secure` creates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Generated {
    /// The pilots' `username` and `password`.
    PilotLogin,
    /// The administrator's.
    AdminLogin,
    /// The `key` with which members authenticate each other.
    MemberKey,
    /// `tls.crt`, `tls.key` and `ca.crt`.
    Certificate,
    /// The CA and its key. No pod mounts it.
    Authority,
}

impl Generated {
    /// Its name in this cluster. These differ from the names that the manual suggests for the user's own Secrets, which
    /// another controller may be about to create.
    pub fn name(self, cluster: &str) -> String {
        let suffix = match self {
            Self::PilotLogin => "pilot-login",
            Self::AdminLogin => "admin-login",
            Self::MemberKey => "member-key",
            Self::Certificate => "certificate",
            Self::Authority => "authority",
        };
        format!("{cluster}-{suffix}")
    }

    /// The names of those that a pod with these Secrets needs.
    pub(crate) fn among(cluster: &str, mounted: &[&str]) -> BTreeSet<String> {
        let all = [Self::PilotLogin, Self::AdminLogin, Self::MemberKey, Self::Certificate];
        let mut names = BTreeSet::from(all.map(|secret| secret.name(cluster)));
        names.retain(|name| mounted.contains(&name.as_str()));
        if names.contains(&Self::Certificate.name(cluster)) {
            names.insert(Self::Authority.name(cluster));
        }
        names
    }
}

/// The name of the pooler's Deployment, Service and Secret.
pub(crate) fn pooler_name(cluster: &str) -> String {
    format!("{cluster}-pooler")
}

/// The port of its Service that leads to the replicas.
pub const POOLER_READ_PORT: u16 = 5433;

/// The entry of that Secret with the [`PoolerLogins`], as JSON.
pub const POOLER_LOGINS: &str = "logins.json";

/// The users that the pooler admits, by name.
pub type PoolerLogins = BTreeMap<String, PoolerLogin>;

/// A declared user, as the database has it.
#[derive(Serialize, Deserialize)]
pub struct PoolerLogin {
    /// Its password.
    pub password: String,
    /// Its database.
    pub database: String,
}

/// The certificate that `secure` issues.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Certificates {
    /// How long it is valid, in minutes, hours or days: `5m` to `999d`. It is renewed after two thirds of that. Default:
    /// `30d`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = LIFETIME))]
    #[schemars(extend("x-check" = LIFETIME_CHECK))]
    pub lifetime: Option<String>,
    /// Further DNS names or IP addresses, such as those of a load balancer.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(inner(regex(pattern = HOST)))]
    #[schemars(extend("x-check" = HOST_CHECK))]
    pub names: Option<Vec<String>>,
}

/// Has no secret content. The chart's `_access.tpl` writes the same JSON, and 0.4.0 ignores new fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AccessSpec {
    /// The name of the database's profile.
    pub database: String,
    /// The name of the first StatefulSet.
    pub cluster: String,
    /// The name that the database itself has for the cluster.
    pub cluster_name: String,
    /// The clients' Services, beginning with those for writes and for reads.
    pub services: Vec<String>,
    /// The Service that gives the pods their DNS names.
    pub headless_service: String,
    /// The names of the [`Generated`] Secrets in use.
    pub generated: BTreeSet<String>,
    /// The Secret with the mesh key, unless the user provides it.
    pub mesh_keys: Option<String>,
    /// The Secret with the certificate that clients verify, once all members present it.
    pub client_tls: Option<String>,
    /// Whether the database admits clients without a password.
    pub optional_passwords: bool,
    /// The settings of the generated certificate.
    pub certificates: Certificates,
    /// The declared databases.
    pub databases: Vec<DeclaredDatabase>,
    /// The declared users.
    #[serde(flatten, with = "declared::two_lists")]
    pub users: Vec<DeclaredUser>,
    /// The source of an import.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub follow: Option<follow::Follow>,
    /// The other declared objects.
    #[serde(flatten)]
    pub schema: schema::DeclaredSchema,
    /// The members' datacenter, if the users' drivers need it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data_center: Option<String>,
    /// That datacenter's initial size. The chart's StatefulSet starts with one pod, which must not decide a replication factor.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub members: Option<u32>,
}

impl AccessSpec {
    /// Whether the cluster uses this generated Secret.
    pub fn generates(&self, secret: Generated) -> bool {
        self.generated.contains(&secret.name(&self.cluster))
    }

    /// The name of the pooler's Service and Secret, if there is one.
    pub fn pooler(&self) -> Option<String> {
        Some(pooler_name(&self.cluster)).filter(|name| !self.users.is_empty() && self.services.contains(name))
    }

    /// How long a generated certificate is valid.
    pub fn lifetime(&self) -> Duration {
        let given = self.certificates.lifetime.as_deref();
        given.and_then(|text| humantime::parse_duration(text).ok()).unwrap_or(DEFAULT_LIFETIME)
    }

    /// The names for which it is valid. `localhost` serves `kubectl port-forward`.
    pub fn host_names(&self, namespace: &str) -> BTreeSet<String> {
        let mut names = BTreeSet::from_iter(self.certificates.names.iter().flatten().cloned());
        names.insert("localhost".to_owned());
        names.extend(self.services.iter().cloned());
        let members = format!("*.{}", self.headless_service);
        for service in self.services.iter().chain([&members]) {
            names.extend(["", ".svc", ".svc.cluster.local"].map(|suffix| format!("{service}.{namespace}{suffix}")));
        }
        names
    }

    /// The Secrets that the pilots keep current.
    pub(crate) fn maintained_secrets(&self) -> BTreeSet<String> {
        let mut names: BTreeSet<String> = self.users.iter().map(|user| user.secret_name(&self.cluster)).collect();
        names.extend(self.pooler());
        if self.generates(Generated::Certificate) {
            names.extend([Generated::Certificate, Generated::Authority].map(|secret| secret.name(&self.cluster)));
        }
        names
    }

    /// The user's own Secrets with the passwords of declared users, and of an import's source.
    pub(crate) fn password_secrets(&self) -> BTreeSet<String> {
        let source = self.follow.iter().map(|follow| follow.server.secret.clone());
        self.users.iter().filter_map(|user| user.password_secret.clone()).chain(source).collect()
    }

    /// The JSON, with sorted keys.
    pub(crate) fn to_json(&self) -> String {
        let mut json = serde_json::json!(self);
        json.sort_all_objects();
        json.to_string()
    }

    /// The same for a container's argument or variable, in which Kubernetes would expand `$(NAME)`.
    ///
    /// Linux limits one to 128 KiB, so it leaves out what no Secret depends on.
    pub(crate) fn to_argument(&self) -> String {
        let for_secrets = Self { schema: schema::DeclaredSchema::default(), members: None, ..self.clone() };
        for_secrets.to_json().replace('$', "$$")
    }
}
