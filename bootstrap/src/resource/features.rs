//! The optional fields that the spec of every database has. The comments on them are the reference that people read.

use super::reader::{Found, Reader};
use crate::access::Certificates;
use crate::backup::{Backup, BackupSection, Problem, RestoreFrom, source, time_problem};
use crate::constraint::{Check, SECRET};
use crate::manifest::Map;
use policies::policy::fault::FaultKind;
use schemars::JsonSchema;
use serde::Deserialize;

/// The cluster names that every database accepts once the pilots have appended the cluster ID.
pub(crate) const CLUSTER_NAME: &str = "^[-_. A-Za-z0-9]{1,53}$";

/// The optional fields that every database's spec has.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Features {
    /// Whether to generate each password and certificate that `authentication` and `tls` do not name (docs/tasks/secure.md).
    /// With `false`, the database has only those that they name. Default: `true`, unless they name your own Secret for each.
    pub(crate) secure: Option<bool>,
    /// The certificate that `secure` issues. A change needs no restart.
    pub(crate) certificates: Option<Certificates>,
    /// Whether every deployment scales the cluster to `members` (docs/tasks/scale.md). With `false`, `kubectl scale` or an
    /// autoscaler owns the size, and `pilot render` writes `replicas`. Default: `true`. `pilot render` requires
    /// it in a file that has `secure: true` or all sizes, because an older release may have installed that.
    pub follow_members: Option<bool>,
    /// Where backups are stored. The policy sets their schedule and retention. A change starts a rolling restart.
    pub(crate) backup: Option<BackupSection>,
    /// The backup from which a new cluster gets its data. Requires `backup`.
    pub restore_from: Option<RestoreFrom>,
    /// The database's own cluster name. Unless it names a replica set, the pilots append a unique ID. Up to 53 letters, digits,
    /// spaces and `-_.`. Choose it at creation: members do not start under another. Default: the cluster's name.
    #[schemars(regex(pattern = CLUSTER_NAME))]
    #[schemars(extend("x-check" = Check::Pattern("be up to 53 letters, digits, spaces and `-_.`", "choose another name")))]
    pub cluster_name: Option<String>,
    /// Whether unknown and malformed database settings are rejected. Turn it off for a setting that is newer than this
    /// pilotmesh release. Default: `true`.
    pub check_settings: Option<bool>,
    /// Whether all members are stopped. They keep their data, and return when you unset it. It takes effect when you
    /// render and apply, or run `helm upgrade`. Default: `false`.
    pub stopped: Option<bool>,
    /// Extra variables of the database container, as in a pod.
    pub env: Option<Vec<Map>>,
    /// The database container's `envFrom`.
    pub env_from: Option<Vec<Map>>,
    /// A partial pod template that is merged over the rendered one, last (docs/tasks/customize.md).
    pub pod_template: Option<Map>,
    /// The client Service.
    pub service: Option<Service>,
    /// The headless Service.
    pub headless_service: Option<ObjectMetadata>,
    /// The pods' ServiceAccount. Its annotations can select a cloud workload identity.
    pub service_account: Option<ObjectMetadata>,
    /// Every PVC of the members. Choose it at creation, because a StatefulSet's claim templates are immutable.
    pub volume_claims: Option<ObjectMetadata>,
    /// If present, even empty, adds the Secret `NAME-binding` in the Service Binding format.
    pub binding: Option<Binding>,
}

/// Labels and annotations to add to an object.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
pub struct ObjectMetadata {
    /// Extra labels.
    pub labels: Option<Map>,
    /// Extra annotations.
    pub annotations: Option<Map>,
}

const SERVICE_TYPES: [&str; 3] = ["ClusterIP", "NodePort", "LoadBalancer"];

/// The client Service.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Service {
    /// `ClusterIP`, `NodePort` or `LoadBalancer`. Outside clients also need `network.clients: anybody`. Default:
    /// `ClusterIP`.
    #[serde(rename = "type")]
    #[schemars(extend("enum" = SERVICE_TYPES))]
    pub kind: Option<String>,
    /// The address ranges that a load balancer admits.
    pub load_balancer_source_ranges: Option<Vec<String>>,
    /// Its labels and annotations.
    #[serde(flatten)]
    pub metadata: ObjectMetadata,
}

/// The Service Binding Secret.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Binding {
    /// The Secret with the `username` and `password` that applications get. Required with `authentication`. The pilots do
    /// not create this user, unless it is the superuser.
    #[schemars(regex(pattern = crate::names::SUBDOMAIN))]
    #[schemars(extend("x-check" = SECRET))]
    pub credentials_secret: Option<String>,
}

impl Features {
    /// Whether `members` declares the size, and the pilots own `replicas`.
    pub fn follows_members(&self) -> bool {
        self.follow_members != Some(false)
    }

    pub(super) fn restore_source(&self) -> Option<&Backup> {
        self.restore_from.as_ref()?.source.as_ref()
    }
}

/// The rules for these fields. Returns the backup destination, if that can be read.
pub(super) fn validate(reader: &mut Reader, spec: &Found<'_>) -> Option<Backup> {
    if let (Some(binding), Some(_)) = (spec.get("binding"), spec.get("authentication")) {
        reader.needed(&binding, "credentialsSecret", "name the Secret with the applications' username and password");
    }
    let backup = spec.get("backup").and_then(|found| validate_backup(reader, &found));
    if let Some(found) = spec.get("restoreFrom") {
        reader.needed(spec, "backup", "restoreFrom reads from backup.destination");
        let mut problems = reader.read::<RestoreFrom>(&found).map(|from| from.problems()).unwrap_or_default();
        problems.extend(found.get("time").and_then(|time| time_problem(time.text()?, reader.profile)));
        report(reader, &found, problems);
        if let Some(source) = found.get("source") {
            validate_source(reader, &source, backup.as_ref());
        }
    }
    backup
}

fn validate_backup(reader: &mut Reader, found: &Found<'_>) -> Option<Backup> {
    if let Some(encryption) = found.get("encryption")
        && (found.get("encryptionSecret").is_some() || found.get("kmsKey").is_some())
    {
        reader.beyond(&encryption, "be omitted beside a key", "remove it, or encryptionSecret and kmsKey");
    }
    let BackupSection { storage, options, .. } = reader.read(found)?;
    let profile = reader.profile;
    report(reader, found, storage.problems(profile, profile.data_dir));
    report(reader, found, options.problems(&storage.destination, profile.backs_up_itself));
    Some(storage)
}

/// Checks a destination that is only read, beside the cluster's `own`.
pub(super) fn validate_source(reader: &mut Reader, found: &Found<'_>, own: Option<&Backup>) {
    let (Some(storage), Some(own)) = (reader.read::<Backup>(found), own) else { return };
    let problems = source::problems(&storage, own, reader.profile, reader.profile.data_dir);
    report(reader, found, problems);
}

fn report(reader: &mut Reader, section: &Found<'_>, problems: Vec<Problem>) {
    for Problem { field, rule, remedy } in problems {
        let (at, kind, found) = match section.get(field) {
            Some(found) => (found.node.at, FaultKind::OutOfBounds, "set"),
            None => (section.node.at, FaultKind::Missing, "missing"),
        };
        reader.fault(at, &format!("{}.{field}", section.path), kind, found.into(), rule, remedy);
    }
}
