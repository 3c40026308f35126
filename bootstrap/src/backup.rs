//! Where backups go and which one a new cluster restores, and what that adds to a pod.
//!
//! The comments on the fields are the reference that people read.

pub(crate) mod archive;
mod options;
pub(crate) mod source;
mod time;

pub use archive::SourceArchive;
pub(crate) use options::BackupSection;
pub use options::{WriteOptions, is_archive_class};
pub(crate) use time::time_problem;

use crate::manifest::digest::digest;
use crate::manifest::tree::{Map, map};
use crate::names::{self, is_subdomain};
use crate::pod;
use crate::profile::Profile;
use policies::job::backup::time::PATTERN;
use protocol::backup::LATEST;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use std::path::Path;

/// The pod annotation with a digest of [`Backup`]. A change to the pilot container alone would restart no pod.
pub const DIGEST: &str = "pilotmesh.io/backup";
/// Where the pilot container mounts [`Backup::credentials_secret`].
pub const CREDENTIALS_AT: &str = "/etc/pilot/backup-credentials";
/// Where the pilot container mounts [`Backup::encryption_secret`].
pub const KEYS_AT: &str = "/etc/pilot/backup-keys";

const CREDENTIALS: &str = "pilot-backup-credentials";
const KEYS: &str = "pilot-backup-keys";
const CLAIM: &str = "pilot-backup";

/// Where backups are stored.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Backup {
    /// `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX` or `file:///PATH`. The prefix is optional.
    #[schemars(length(max = 512), regex(pattern = r"^((s3|gs|az):/|file://)(/[A-Za-z0-9_][-A-Za-z0-9_.=]*)+/?$"))]
    #[schemars(extend("x-missing" = "add the line \"destination: s3://backups/shop\""))]
    pub destination: String,
    /// The `http` or `https` URL of the object store. Default: the cloud's own.
    #[schemars(regex(pattern = r"^https?://[A-Za-z0-9\[][-A-Za-z0-9_.:/\[\]]*$"))]
    pub endpoint: Option<String>,
    /// The bucket's region.
    #[schemars(regex(pattern = r"^[A-Za-z0-9_][-A-Za-z0-9_.=]*$"))]
    pub region: Option<String>,
    /// The Secret with the object store's credentials. Search servers take them from `keystore` instead.
    #[schemars(regex(pattern = names::SUBDOMAIN))]
    pub credentials_secret: Option<String>,
    /// The Secret with the keys that encrypt backups. Not available for search servers.
    #[schemars(regex(pattern = names::SUBDOMAIN))]
    pub encryption_secret: Option<String>,
    /// Whether credentials may come from the cloud's workload identity or metadata service. Default: `false`.
    pub ambient_credentials: Option<bool>,
    /// An existing PVC that all members can mount at once. It is mounted at the path of a `file://` destination, which
    /// requires it.
    #[schemars(regex(pattern = names::SUBDOMAIN))]
    pub claim: Option<String>,
}

/// The backup from which a new cluster gets its data.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct RestoreFrom {
    /// The name of the cluster that wrote the backup.
    #[schemars(length(max = 63), regex(pattern = r"^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    #[schemars(extend("x-missing" = "name the cluster that wrote the backup"))]
    pub cluster: String,
    /// The backup's name. Default: `latest`, the newest complete one.
    #[schemars(regex(pattern = r"^[A-Za-z0-9_][-A-Za-z0-9_.=]*$"))]
    pub backup: Option<String>,
    /// The time up to which the log archive is replayed, such as `2030-01-31T14:05:00Z`, or `latest` for all of it. The
    /// default backup is then the newest before it. A database without a log archive accepts only `latest`.
    #[schemars(regex(pattern = format!("{PATTERN}|^{LATEST}$")))]
    pub time: Option<String>,
    /// Where the backup is stored, if not in `backup.destination`. It is only read, and inherits nothing from `backup`.
    pub source: Option<Backup>,
}

/// A field that breaks a rule. It does not repeat the value, because a URL may contain a password.
pub(crate) struct Problem {
    pub(crate) field: &'static str,
    pub(crate) rule: &'static str,
    pub(crate) remedy: &'static str,
}

impl Problem {
    /// The flag that sets this field of `backup`.
    pub(crate) fn flag(&self) -> String {
        let mut flag = "--backup-".to_owned();
        for letter in self.field.chars() {
            if letter.is_ascii_uppercase() {
                flag.push('-');
            }
            flag.push(letter.to_ascii_lowercase());
        }
        flag
    }
}

impl Backup {
    /// The directory of a `file://` destination.
    fn directory(&self) -> Option<&str> {
        self.destination.strip_prefix("file://").map(|path| path.trim_end_matches('/'))
    }

    /// Everything that is wrong with it, for a database whose data is mounted at `data`.
    pub(crate) fn problems(&self, profile: &Profile, data: &str) -> Vec<Problem> {
        let mut problems = Vec::new();
        let mut require = |holds: bool, field, rule, remedy| {
            problems.extend((!holds).then_some(Problem { field, rule, remedy }));
        };
        let is_valid = is_destination(&self.destination);
        let rule = "be an s3://, gs://, az:// or file:/// URL whose path has only letters, digits and `-_.=`";
        require(is_valid, "destination", rule, "for example, s3://backups/shop");
        let rule = "be an http or https URL without a user or query";
        require(self.endpoint.as_deref().is_none_or(is_endpoint), "endpoint", rule, "for example, https://s3.example");
        require(self.region.as_deref().is_none_or(is_segment), "region", "be a region", "for example, eu-west-1");
        for (field, name) in [
            ("credentialsSecret", &self.credentials_secret),
            ("encryptionSecret", &self.encryption_secret),
            ("claim", &self.claim),
        ] {
            let remedy = "use lower-case letters, digits, dashes and dots";
            require(name.as_deref().is_none_or(is_subdomain), field, "be the name of a Kubernetes object", remedy);
        }
        if profile.backs_up_itself {
            let rule = "be omitted, because the server writes its own snapshots";
            require(
                self.credentials_secret.is_none(),
                "credentialsSecret",
                rule,
                "put the credentials in its keystore",
            );
            require(self.encryption_secret.is_none(), "encryptionSecret", rule, "use the object store's encryption");
        }
        let is_ambient = self.ambient_credentials == Some(true);
        match self.directory() {
            _ if !is_valid => {}
            Some(directory) => {
                let remedy = "name a ReadWriteMany PVC";
                require(self.claim.is_some(), "claim", "be set for a file:// destination", remedy);
                let overlaps =
                    |other: &str| Path::new(other).starts_with(directory) || Path::new(directory).starts_with(other);
                let is_free = ![data, "/etc", "/pilot", pod::BIN_AT, "/tmp", "/var/run"].into_iter().any(overlaps);
                let rule = "not overlap the data directory or the pod's other mounts";
                require(is_free, "destination", rule, "for example, file:///backups");
                for (field, is_set) in [
                    ("endpoint", self.endpoint.is_some()),
                    ("region", self.region.is_some()),
                    ("credentialsSecret", self.credentials_secret.is_some() && !profile.backs_up_itself),
                    ("ambientCredentials", is_ambient),
                ] {
                    require(!is_set, field, "be omitted for a file:// destination", "remove it");
                }
            }
            None => {
                require(self.claim.is_none(), "claim", "be omitted unless the destination is file://", "remove it");
                let has_credentials = profile.backs_up_itself || is_ambient || self.credentials_secret.is_some();
                let remedy = "name a Secret, or enable ambient credentials to use the pod's cloud identity";
                require(has_credentials, "credentialsSecret", "be set for an object store", remedy);
            }
        }
        problems
    }

    /// The value of the annotation [`DIGEST`].
    pub(crate) fn digest(&self, options: &WriteOptions) -> String {
        let fields =
            self.fields().with("kmsKey", options.kms_key.as_ref()).with("storageClass", options.storage_class.as_ref());
        digest(&json!(fields))
    }

    /// The fields that are set.
    fn fields(&self) -> Map {
        map! { "destination": &self.destination }
            .with("endpoint", self.endpoint.as_ref())
            .with("region", self.region.as_ref())
            .with("credentialsSecret", self.credentials_secret.as_ref())
            .with("encryptionSecret", self.encryption_secret.as_ref())
            .with("ambientCredentials", self.ambient_credentials.filter(|is_on| *is_on))
            .with("claim", self.claim.as_ref())
    }

    /// Adds the variables and mounts to the pilot container.
    pub(crate) fn add_to_pilot(&self, pilot: &mut Map, profile: &Profile, restore: Option<&RestoreFrom>) {
        let time = restore.and_then(|from| from.time.as_ref()).map(|time| format!("@{time}")).unwrap_or_default();
        let source =
            restore.map(|from| format!("{}/{}{time}", from.cluster, from.backup.as_deref().unwrap_or("latest")));
        let variables = [
            ("PILOT_BACKUP_DESTINATION", Some(self.destination.as_str())),
            ("PILOT_BACKUP_ENDPOINT", self.endpoint.as_deref()),
            ("PILOT_BACKUP_REGION", self.region.as_deref()),
            ("PILOT_BACKUP_AMBIENT_CREDENTIALS", (self.ambient_credentials == Some(true)).then_some("true")),
            ("PILOT_BACKUP_CREDENTIALS", self.credentials_secret.as_ref().map(|_| CREDENTIALS_AT)),
            ("PILOT_BACKUP_ENCRYPTION_KEYS", self.encryption_secret.as_ref().map(|_| KEYS_AT)),
            ("PILOT_RESTORE_FROM", source.as_deref()),
        ];
        pilot.append(
            "env",
            variables.into_iter().filter_map(|(name, value)| Some(map! { "name": name, "value": value? })),
        );
        pilot.append("volumeMounts", self.credentials_secret.as_ref().map(|_| pod::reads(CREDENTIALS, CREDENTIALS_AT)));
        pilot.append("volumeMounts", self.encryption_secret.as_ref().map(|_| pod::reads(KEYS, KEYS_AT)));
        pilot.append("volumeMounts", self.claim_mount().filter(|_| !profile.backs_up_itself));
    }

    /// The mount that the database container needs, if any.
    pub(crate) fn database_mount(&self, profile: &Profile) -> Option<Map> {
        self.claim_mount().filter(|_| profile.backs_up_itself)
    }

    fn claim_mount(&self) -> Option<Map> {
        Some(map! { "name": CLAIM, "mountPath": self.directory()? })
    }

    /// The pod's additional volumes.
    pub(crate) fn volumes(&self) -> Vec<Map> {
        let claim = |name| map! { "name": CLAIM, "persistentVolumeClaim": map! { "claimName": name } };
        let volumes = [
            self.credentials_secret.as_ref().map(|name| pod::secret_volume(CREDENTIALS, name)),
            self.encryption_secret.as_ref().map(|name| pod::secret_volume(KEYS, name)),
            self.claim.as_ref().map(claim),
        ];
        volumes.into_iter().flatten().collect()
    }
}

impl RestoreFrom {
    /// Everything that is wrong with it.
    pub(crate) fn problems(&self) -> Vec<Problem> {
        let mut problems = Vec::new();
        if !names::is_service(&self.cluster) {
            problems.push(Problem { field: "cluster", rule: "name a cluster", remedy: "for example, orders" });
        }
        if !self.backup.as_deref().is_none_or(is_segment) {
            problems.push(Problem { field: "backup", rule: "name a backup", remedy: "omit the name for the latest" });
        }
        problems
    }
}

/// Adds the CEL rules to the CRD's schema of `spec`.
pub(crate) fn add_validations(spec: &mut Value, profile: &Profile) {
    let credentials = if profile.backs_up_itself {
        json!({
            "rule": "!has(self.credentialsSecret) && !has(self.encryptionSecret)",
            "message": "credentialsSecret and encryptionSecret are not available for this database: use keystore",
        })
    } else {
        json!({
            "rule": "has(self.claim) || has(self.credentialsSecret) || has(self.ambientCredentials) && self.ambientCredentials",
            "message": "an object store needs credentials: set credentialsSecret or ambientCredentials",
        })
    };
    spec["properties"]["backup"]["x-kubernetes-validations"] = json!([credentials, {
        "rule": "has(self.claim) == self.destination.startsWith('file://')",
        "message": "claim must be set for a file:// destination, and for no other",
    }]);
    if let Some(rules) = spec["properties"]["backup"]["x-kubernetes-validations"].as_array_mut() {
        rules.extend(options::validations(profile));
    }
    time::add_validation(spec, profile);
    archive::add_validations(spec);
    if let Some(rules) = spec["x-kubernetes-validations"].as_array_mut() {
        rules.push(json!({
            "rule": "!has(self.restoreFrom) || has(self.backup)",
            "message": "restoreFrom needs backup.destination, where the backup is stored",
        }));
    }
}

fn is_destination(url: &str) -> bool {
    let path = ["s3://", "gs://", "az://", "file:///"].iter().find_map(|scheme| url.strip_prefix(scheme));
    url.len() <= 512 && path.is_some_and(|path| path.strip_suffix('/').unwrap_or(path).split('/').all(is_segment))
}

fn is_segment(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.=".contains(c))
}

fn is_endpoint(url: &str) -> bool {
    url.strip_prefix("https://").or_else(|| url.strip_prefix("http://")).is_some_and(|rest| {
        rest.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '[')
            && rest.chars().all(|c| c.is_ascii_alphanumeric() || "-_.:/[]".contains(c))
    })
}
