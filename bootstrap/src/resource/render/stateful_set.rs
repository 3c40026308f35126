//! The StatefulSet of a cluster, with its pod template and claim templates.

use super::Render;
use crate::backup::archive::SourceArchive;
use crate::backup::source::RESTORE;
use crate::manifest::merge::merge;
use crate::manifest::print::PrintError;
use crate::manifest::tree::{Map, Value, list, map};
use crate::pod::{self, DATABASE, PilotParts, Sidecar, ZONE};
use crate::resource::{Amounts, Apart, Quantity, Resources, Storage, customize, pool_pod};
use crate::{api, names};

/// The claim template of the data.
const DATA: &str = "data";
/// The label in which a node's name is told.
const NODE: &str = "kubernetes.io/hostname";

impl Render<'_> {
    pub(crate) fn parts(&self) -> PilotParts {
        let spec = self.spec();
        let mut parts = PilotParts {
            set: self.name().to_owned(),
            image: spec.pilot.image.clone(),
            pull_policy: spec.image_pull_policy.clone(),
            sidecar: spec.pilot.sidecar.unwrap_or(Sidecar::Native),
            service: names::members(self.name()),
            claim_template: DATA.to_owned(),
            data: self.cluster.profile.data_dir.to_owned(),
            sub_path: None,
            grace: self.grace(),
            policy: names::policy(self.name()),
            settings: Some(names::settings(self.name())),
            keys: self.keys(),
            credentials: None,
            superuser: None,
            client_tls: None,
            internode_tls: None,
            adopt: false,
            document: self.document.as_ref().map(|document| document.kept),
            cluster_name: spec.features.cluster_name.clone(),
            data_center: None,
            rack: None,
            run_as: Map::default(),
            resources: spec.pilot.resources.as_ref().map_or_else(pod::resources, resources),
        };
        self.cluster.database.configure(&mut parts);
        parts
    }

    pub(super) fn set(&self) -> Result<Map, PrintError> {
        let spec = self.spec();
        let parts = self.parts();
        let is_stopped = spec.features.stopped == Some(true);
        let replicas = if is_stopped { 0 } else { spec.first_replicas() };
        let storage = self.first_pool().and_then(|pool| pool.storage.as_ref()).unwrap_or(&spec.storage);
        let mut set = map! { "serviceName": names::members(self.name()), "replicas": replicas };
        for entry in PilotParts::set_rules().entries() {
            set.set(&entry.key, entry.value.clone());
        }
        set.set("selector", map! { "matchLabels": self.labels.selector() });
        let told = Some(self.pod_annotations()?).filter(|digests| !digests.is_empty());
        let metadata = map! { "labels": self.labels.object() }.with("annotations", told);
        let mut template = map! { "metadata": metadata, "spec": self.pod(&parts) };
        merge(&mut template, &self.cluster.database.pod_parts(&parts));
        customize::pod_template(&mut template, spec);
        let shared_placement = self.cluster.database.first_pool_pod().apply(&mut template);
        set.set("template", template);
        set.set("volumeClaimTemplates", list![claim_template(storage)]);
        let second = self.cluster.database.second_volume();
        set.append(
            "volumeClaimTemplates",
            second.map(|(name, storage)| claim_template(storage).with("metadata", Some(map! { "name": name }))),
        );
        if let (Some(Value::List(claims)), Some(extra)) =
            (set.get_mut("volumeClaimTemplates"), &spec.features.volume_claims)
        {
            claims.iter_mut().filter_map(Value::map_mut).for_each(|claim| customize::add_metadata(claim, extra));
        }
        let set = set.note(
            "podManagementPolicy",
            "All pods are created at once, and the pilots decide when each database starts.",
        );
        let mut object = self.object("apps/v1", "StatefulSet", self.name()).with("spec", Some(set));
        if let Some(labels) = object.get_mut("metadata").and_then(Value::map_mut).and_then(|m| m.get_mut("labels"))
            && let Some(labels) = labels.map_mut()
        {
            labels.set("app.kubernetes.io/version", self.version());
        }
        let annotations = Map::default()
            .with(api::DOCUMENT, self.document.as_ref().map(|document| &document.digest))
            .with(api::STOPPED, is_stopped.then_some("true"))
            .with(pool_pod::SHARED_PLACEMENT, shared_placement);
        if let Some(metadata) = object.get_mut("metadata").and_then(Value::map_mut).filter(|_| !annotations.is_empty())
        {
            metadata.set("annotations", annotations);
        }
        Ok(object)
    }

    fn pod(&self, parts: &PilotParts) -> Map {
        let spec = self.spec();
        let profile = self.cluster.profile;
        let pull = |names: &Vec<String>| names.iter().map(|name| map! { "name": name }).collect::<Vec<_>>();
        let mut where_to = spec.pod.clone().unwrap_or_default();
        if let Some(zone) = self.first_pool().and_then(|pool| pool.zone.as_ref()) {
            where_to.node_selector.get_or_insert_default().set(ZONE, zone);
        }
        let mut volumes = parts.volumes(profile);
        volumes.push(map! { "name": "tmp", "emptyDir": map! {} });
        volumes.extend(self.cluster.database.key_file().map(|secret| pod::secret_volume(pod::KEY_FILE, secret)));
        volumes.extend(self.database_secret_volumes());
        volumes.extend(spec.features.backup.iter().flat_map(|backup| backup.storage.volumes()));
        volumes.extend(spec.features.restore_source().iter().flat_map(|source| RESTORE.volumes(source)));
        volumes.extend(spec.clients.archive().into_iter().flat_map(SourceArchive::volumes));
        let (mut before, mut beside) = (vec![parts.install()], vec![self.database(parts)]);
        match parts.sidecar {
            Sidecar::Native => before.push(self.agent(parts)),
            Sidecar::Plain => beside.push(self.agent(parts)),
        }
        map! {
            "serviceAccountName": names::account(self.name()),
            "enableServiceLinks": false,
            "automountServiceAccountToken": false,
            "terminationGracePeriodSeconds": self.grace(),
            "securityContext": map! {
                "runAsNonRoot": true,
                "runAsUser": profile.user,
                "runAsGroup": profile.group,
                "fsGroup": profile.user,
                "fsGroupChangePolicy": "OnRootMismatch",
                "seccompProfile": map! { "type": "RuntimeDefault" },
            },
        }
        .note(
            "terminationGracePeriodSeconds",
            "Time for a decommission when the StatefulSet is scaled in. An interrupted decommission is started\n\
             again. The launcher's --grace has the same value.",
        )
        .with("imagePullSecrets", spec.image_pull_secrets.as_ref().map(pull))
        .with("priorityClassName", where_to.priority_class)
        .with("nodeSelector", where_to.node_selector)
        .with("tolerations", where_to.tolerations)
        .with("affinity", self.apart())
        .with("topologySpreadConstraints", self.spread(&self.labels.selector()))
        .with("initContainers", Some(before))
        .with("containers", Some(beside))
        .with("volumes", Some(volumes))
    }

    fn agent(&self, parts: &PilotParts) -> Map {
        let mut agent = parts.agent(self.cluster.profile);
        if let (Some(pool), Some(Value::List(args))) = (self.first_pool(), agent.get_mut("args")) {
            args.extend(pool.arguments(self.cluster.profile).into_iter().map(Value::from));
        }
        agent.append("volumeMounts", self.cluster.database.key_file().map(|_| pod::key_file_mount()));
        agent.append("volumeMounts", self.application_mount());
        let features = &self.spec().features;
        if let Some(backup) = &features.backup {
            backup.storage.add_to_pilot(&mut agent, self.cluster.profile, features.restore_from.as_ref());
            backup.options.add_to_pilot(&mut agent);
        }
        if let Some(source) = features.restore_source() {
            RESTORE.add_to_pilot(source, &mut agent);
        }
        if let Some(archive) = self.spec().clients.archive() {
            archive.add_to_pilot(&mut agent);
        }
        agent
    }

    /// The volumes with the application's account and the keystore.
    pub(crate) fn database_secret_volumes(&self) -> Vec<Map> {
        let application = self.cluster.database.application();
        let mut volumes = Vec::from_iter(application.map(|secret| pod::secret_volume(pod::APPLICATION, secret)));
        volumes.extend(self.keystore().map(|(volume, secret)| pod::secret_volume(&volume, secret)));
        volumes
    }

    /// Their mounts in the database container.
    pub(crate) fn database_secret_mounts(&self) -> Vec<Map> {
        let mut mounts = Vec::from_iter(self.application_mount());
        for (volume, secret) in self.keystore() {
            mounts.push(pod::reads(&volume, &format!("{}/{secret}", pod::KEYSTORE_AT)));
        }
        mounts
    }

    pub(crate) fn application_mount(&self) -> Option<Map> {
        self.cluster.database.application().map(|_| pod::reads(pod::APPLICATION, pod::APPLICATION_AT))
    }

    /// The keystore's volumes with their Secrets. A Secret's name may be too long for a volume, or contain dots.
    fn keystore(&self) -> impl Iterator<Item = (String, &String)> {
        let secrets = self.cluster.database.keystore().iter().enumerate();
        secrets.map(|(number, secret)| (format!("pilot-keystore-{number}"), secret))
    }

    /// One member per node. A topology spread constraint would let two share a node if there are too few nodes.
    fn apart(&self) -> Option<Map> {
        let over_nodes = self.spec().spread.nodes;
        (over_nodes == Some(Apart::Required)).then(|| {
            let members = map! {
                "topologyKey": NODE,
                "labelSelector": map! { "matchLabels": self.labels.selector() },
            };
            map! { "podAntiAffinity": map! { "requiredDuringSchedulingIgnoredDuringExecution": list![members] } }
        })
    }

    /// The topology spread constraints of the pods with these labels.
    pub(crate) fn spread(&self, selector: &Map) -> Option<Vec<Map>> {
        let spec = self.spec();
        let one = |apart: Option<Apart>, key: &str| {
            let unsatisfiable = match apart.unwrap_or(Apart::Preferred) {
                Apart::Preferred => "ScheduleAnyway",
                Apart::Required => "DoNotSchedule",
                Apart::Off => return None,
            };
            Some(map! {
                "maxSkew": 1,
                "topologyKey": key,
                "whenUnsatisfiable": unsatisfiable,
                "nodeTaintsPolicy": "Honor",
                "labelSelector": map! { "matchLabels": selector.clone() },
            })
        };
        let nodes = if self.apart().is_some() { None } else { one(spec.spread.nodes, NODE) };
        let all: Vec<Map> = [one(spec.spread.zones, ZONE), nodes].into_iter().flatten().collect();
        (!all.is_empty()).then_some(all)
    }

    fn database(&self, parts: &PilotParts) -> Map {
        let spec = self.spec();
        let profile = self.cluster.profile;
        let official = || format!("{}:{}{}", profile.image, profile.rendering.tag_prefix, self.version());
        let image = spec.image.clone().unwrap_or_else(official);
        let amounts = self.first_pool().and_then(|pool| pool.resources.as_ref()).unwrap_or(&spec.resources);
        let ports = [Some(profile.client_port), profile.separate_peer_port(), profile.rendering.metrics_port];
        let ports: Vec<Map> =
            ports.into_iter().flatten().map(|port| map! { "name": port.name, "containerPort": port.number }).collect();
        let mut mounts = parts.launch_mounts(self.cluster.profile);
        mounts.push(map! { "name": DATA, "mountPath": profile.data_dir });
        mounts.push(map! { "name": "tmp", "mountPath": "/tmp" });
        mounts.extend(profile.rendering.socket_dir.map(|path| map! { "name": "tmp", "mountPath": path }));
        mounts.extend(self.cluster.database.key_file().map(|_| pod::key_file_mount()));
        mounts.extend(self.database_secret_mounts());
        mounts.extend(spec.features.backup.as_ref().and_then(|backup| backup.storage.database_mount(profile)));
        let second = self.cluster.database.second_volume();
        mounts
            .extend(second.map(|(name, _)| map! { "name": name, "mountPath": format!("{}/{name}", profile.data_dir) }));
        map! { "name": DATABASE, "image": image }
            .with("imagePullPolicy", spec.image_pull_policy.as_ref())
            .with("command", Some(parts.launch_command()))
            .with("args", Some(parts.launch_args()))
            .with("env", Some(list![parts.launch_env()]))
            .with("ports", Some(ports))
            .with("resources", Some(resources(amounts)))
            .with("securityContext", Some(pod::restricted().with("readOnlyRootFilesystem", Some(profile.read_only_root))))
            .with("volumeMounts", Some(mounts))
            .about(
                "An unmodified image. The launcher runs as PID 1 and starts the database when the pilot allows it.\n\
                 No probes: they would kill a waiting or bootstrapping member, and the launcher restarts a crashed one.",
            )
    }
}

/// The volumeClaimTemplate of the data.
pub(crate) fn claim_template(storage: &Storage) -> Map {
    let claim = map! { "accessModes": list!["ReadWriteOnce"] }
        .with("storageClassName", storage.class.as_ref())
        .with("resources", Some(map! { "requests": map! { "storage": storage.size.as_str() } }));
    map! { "metadata": map! { "name": DATA }, "spec": claim }
}

/// A container's `resources`.
pub(crate) fn resources(resources: &Resources) -> Map {
    let amounts = |amounts: &Amounts| {
        Map::default()
            .with("cpu", amounts.cpu.as_ref().map(Quantity::as_str))
            .with("memory", amounts.memory.as_ref().map(Quantity::as_str))
            .with("ephemeral-storage", amounts.ephemeral_storage.as_ref().map(Quantity::as_str))
    };
    Map::default()
        .with("requests", resources.requests.as_ref().map(amounts))
        .with("limits", resources.limits.as_ref().map(amounts))
}
