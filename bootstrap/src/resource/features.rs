//! The optional fields that the spec of every database has. The comments on them are the reference that people read.

use super::access::ClientFields;
use super::pooler::Pooler;
use super::reader::{Found, Reader, Section};
use super::transition::Transition;
use crate::access::Certificates;
use crate::access::schema::DeclaredSchema;
use crate::backup::{
    Backup, BackupSection, Encryption, Problem, RestoreFrom, RestoreSection, WriteOptions, source, time_problem,
};
use crate::manifest::Map;
use crate::profile::rules::matches;
use crate::ring::Ring;
use policies::policy::fault::FaultKind;
use protocol::defaults::Field;
use schemars::JsonSchema;

/// The names of the fields of [`Features`].
pub(crate) const FIELDS: &[&str] = &[
    "secure",
    "certificates",
    "followMembers",
    "backup",
    "restoreFrom",
    "clusterName",
    "checkSettings",
    "stopped",
    "env",
    "envFrom",
    "podTemplate",
    "service",
    "headlessService",
    "serviceAccount",
    "volumeClaims",
    "binding",
];

/// The names of the fields of [`Backup`].
pub(super) const DESTINATION_FIELDS: &[&str] =
    &["destination", "endpoint", "region", "credentialsSecret", "encryptionSecret", "ambientCredentials", "claim"];

/// The cluster names that every database accepts once the pilots have appended the cluster ID.
pub(crate) const CLUSTER_NAME: &str = "^[-_. A-Za-z0-9]{1,53}$";

/// The optional fields that every database's spec has.
#[derive(Debug, Clone, Default, PartialEq, JsonSchema)]
#[schemars(rename_all = "camelCase")]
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
    /// The fields that have their default only because the spec omits them.
    #[schemars(skip)]
    pub(crate) omitted: Vec<Field>,
    /// Only a database that has these fields has them in its schema.
    #[schemars(skip)]
    pub(crate) clients: ClientFields,
    /// The same holds for this one.
    #[schemars(skip)]
    pub(crate) pooler: Option<Pooler>,
    /// The declared objects, which each family reads itself.
    #[schemars(skip)]
    pub(crate) schema: DeclaredSchema,
    /// The fields `tls.mode` and `authentication.optional`.
    #[schemars(skip)]
    pub(crate) transition: Transition,
    /// Where backups are stored. The policy sets their schedule and retention. A change starts a rolling restart.
    #[schemars(with = "Option<BackupSection>")]
    pub backup: Option<Backup>,
    /// The fields of `backup` that choose how objects are written.
    #[schemars(skip)]
    pub backup_options: WriteOptions,
    /// The backup from which a new cluster gets its data. Requires `backup`.
    #[schemars(with = "Option<RestoreSection>")]
    pub restore_from: Option<RestoreFrom>,
    /// The field `time` of `restoreFrom`, in RFC 3339.
    #[schemars(skip)]
    pub restore_time: Option<String>,
    /// The field `source` of `restoreFrom`.
    #[schemars(skip)]
    pub(crate) restore_source: Option<Backup>,
    /// The database's own cluster name. Unless it names a replica set, the pilots append a unique ID. Up to 53 letters, digits,
    /// spaces and `-_.`. Choose it at creation: members do not start under another. Default: the cluster's name.
    #[schemars(regex(pattern = CLUSTER_NAME))]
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
    /// The section `ring`. Only a database that can span datacenters reads it and has it in its schema.
    #[schemars(skip)]
    pub ring: Option<Ring>,
}

/// Labels and annotations to add to an object.
#[derive(Debug, Clone, Default, PartialEq, JsonSchema)]
pub struct ObjectMetadata {
    /// Extra labels.
    pub labels: Option<Map>,
    /// Extra annotations.
    pub annotations: Option<Map>,
}

const SERVICE_TYPES: [&str; 3] = ["ClusterIP", "NodePort", "LoadBalancer"];

/// The client Service.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub struct Service {
    /// `ClusterIP`, `NodePort` or `LoadBalancer`. Outside clients also need `network.clients: anybody`. Default:
    /// `ClusterIP`.
    #[schemars(rename = "type", extend("enum" = SERVICE_TYPES))]
    pub kind: Option<String>,
    /// The address ranges that a load balancer admits.
    pub load_balancer_source_ranges: Option<Vec<String>>,
    /// Its labels and annotations.
    #[schemars(flatten)]
    pub metadata: ObjectMetadata,
}

/// The Service Binding Secret.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub struct Binding {
    /// The Secret with the `username` and `password` that applications get. Required with `authentication`. The pilots do
    /// not create this user, unless it is the superuser.
    #[schemars(regex(pattern = crate::names::SUBDOMAIN))]
    pub credentials_secret: Option<String>,
}

impl Features {
    /// Whether `members` declares the size, and the pilots own `replicas`.
    pub fn follows_members(&self) -> bool {
        self.follow_members != Some(false)
    }
}

impl Reader {
    /// Reads the [`Features`] of a spec. An invalid field is reported and left out.
    pub(crate) fn features(&mut self, spec: &Section<'_>) -> Features {
        if spec.get("restoreFrom").is_some() {
            self.needed(spec, "backup", "restoreFrom reads from backup.destination");
        }
        let (backup, backup_options) = spec.get("backup").and_then(|found| self.backup(&found)).unzip();
        let (restore_from, restore_time) = spec.get("restoreFrom").and_then(|found| self.restore_from(&found)).unzip();
        let source = spec.get("restoreFrom").and_then(|found| found.find("source"));
        let restore_source = source.and_then(|found| self.restore_source(&found, backup.as_ref()));
        Features {
            secure: spec.get("secure").and_then(|found| self.flag(&found)),
            certificates: self.certificates(spec),
            follow_members: spec.get("followMembers").and_then(|found| self.flag(&found)),
            omitted: Vec::new(),
            clients: self.client_fields(spec, backup.as_ref()),
            pooler: Pooler::read(self, spec),
            schema: DeclaredSchema::default(),
            transition: Transition::read(self, spec),
            backup,
            restore_source,
            backup_options: backup_options.unwrap_or_default(),
            restore_from,
            restore_time: restore_time.flatten(),
            cluster_name: spec.get("clusterName").and_then(|found| {
                let rule = "be up to 53 letters, digits, spaces and `-_.`";
                self.text_like(&found, |name| matches(CLUSTER_NAME, name), rule, "choose another name")
            }),
            check_settings: spec.get("checkSettings").and_then(|found| self.flag(&found)),
            stopped: spec.get("stopped").and_then(|found| self.flag(&found)),
            env: self.maps(spec, "env"),
            env_from: self.maps(spec, "envFrom"),
            pod_template: spec.get("podTemplate").and_then(|found| self.map(&found, "metadata and spec")),
            service: spec.get("service").and_then(|found| self.service(&found)),
            headless_service: spec.get("headlessService").and_then(|found| self.object_metadata(&found)),
            service_account: spec.get("serviceAccount").and_then(|found| self.object_metadata(&found)),
            volume_claims: spec.get("volumeClaims").and_then(|found| self.object_metadata(&found)),
            binding: spec.get("binding").and_then(|found| self.binding(&found, spec)),
            ring: None,
        }
    }

    pub(super) fn labels_and_annotations(&mut self, section: &Section<'_>) -> ObjectMetadata {
        let mut read = |name| section.get(name).and_then(|found| self.map(&found, name));
        ObjectMetadata { labels: read("labels"), annotations: read("annotations") }
    }

    fn object_metadata(&mut self, found: &Found<'_>) -> Option<ObjectMetadata> {
        let s = self.section(found, &["labels", "annotations"])?;
        Some(self.labels_and_annotations(&s))
    }

    pub(super) fn service(&mut self, found: &Found<'_>) -> Option<Service> {
        let s = self.section(found, &["type", "loadBalancerSourceRanges", "labels", "annotations"])?;
        let kind = s.get("type").and_then(|found| self.one_of(&found, &SERVICE_TYPES.map(|kind| (kind, kind))));
        Some(Service {
            kind: kind.map(str::to_owned),
            load_balancer_source_ranges: s.get("loadBalancerSourceRanges").and_then(|found| self.texts(&found)),
            metadata: self.labels_and_annotations(&s),
        })
    }

    fn binding(&mut self, found: &Found<'_>, spec: &Section<'_>) -> Option<Binding> {
        let s = self.section(found, &["credentialsSecret"])?;
        if spec.get("authentication").is_some() {
            self.needed(&s, "credentialsSecret", "name the Secret with the applications' username and password");
        }
        Some(Binding { credentials_secret: s.get("credentialsSecret").and_then(|found| self.name_of_secret(&found)) })
    }

    fn backup(&mut self, found: &Found<'_>) -> Option<(Backup, WriteOptions)> {
        let fields = [DESTINATION_FIELDS, &["kmsKey", "storageClass", "encryption"]].concat();
        let s = self.section(found, &fields)?;
        let mut text = |name| s.get(name).and_then(|found| self.text(&found));
        let options = WriteOptions::new(text("kmsKey"), text("storageClass"));
        if let Some(encryption) = s.get("encryption") {
            self.one_of(&encryption, &[("none", Encryption::None)]);
            if s.get("encryptionSecret").is_some() || s.get("kmsKey").is_some() {
                self.beyond(&encryption, "be omitted beside a key", "remove it, or encryptionSecret and kmsKey");
            }
        }
        let backup = self.destination(&s)?;
        self.report(found, &s, backup.problems(self.profile, self.profile.data_dir));
        self.report(found, &s, options.problems(&backup.destination, self.profile.backs_up_itself));
        Some((backup, options))
    }

    fn restore_source(&mut self, found: &Found<'_>, own: Option<&Backup>) -> Option<Backup> {
        let s = self.section(found, DESTINATION_FIELDS)?;
        let source = self.destination(&s)?;
        self.report(found, &s, source::problems(&source, own?, self.profile, self.profile.data_dir));
        Some(source)
    }

    pub(super) fn destination(&mut self, s: &Section<'_>) -> Option<Backup> {
        self.needed(s, "destination", "add the line \"destination: s3://backups/shop\"");
        let ambient_credentials = s.get("ambientCredentials").and_then(|found| self.flag(&found));
        let mut text = |name| s.get(name).and_then(|found| self.text(&found));
        Some(Backup {
            endpoint: text("endpoint"),
            region: text("region"),
            credentials_secret: text("credentialsSecret"),
            encryption_secret: text("encryptionSecret"),
            ambient_credentials,
            claim: text("claim"),
            destination: text("destination")?,
        })
    }

    fn restore_from(&mut self, found: &Found<'_>) -> Option<(RestoreFrom, Option<String>)> {
        let s = self.section(found, &["cluster", "backup", "time", "source"])?;
        let time = s.get("time").and_then(|found| self.text(&found));
        let problem = time.as_deref().and_then(|time| time_problem(time, self.profile));
        self.report(found, &s, Vec::from_iter(problem));
        let backup = s.get("backup").and_then(|found| self.text(&found));
        let cluster = self.needed(&s, "cluster", "name the cluster that wrote the backup")?;
        let from = RestoreFrom { cluster: self.text(&cluster)?, backup };
        self.report(found, &s, from.problems());
        Some((from, time))
    }

    pub(super) fn report(&mut self, parent: &Found<'_>, section: &Section<'_>, problems: Vec<Problem>) {
        for Problem { field, rule, remedy } in problems {
            let (at, kind, found) = match section.get(field) {
                Some(found) => (found.node.at, FaultKind::OutOfBounds, "set"),
                None => (parent.node.at, FaultKind::Missing, "missing"),
            };
            self.fault(at, &format!("{}.{field}", parent.path), kind, found.into(), rule, remedy);
        }
    }
}
