//! Every object of a cluster, from its document: ready for `kubectl apply`.

use super::quantity::Quantity;
use super::spec::{Amounts, Apart, CassandraCluster, Clients, Racks, Resources, Seconds, Spec};
use super::{PlainText, Tls};
use crate::cassandra::CQL_PORT;
use crate::labels::Labels;
use crate::manifest::print::{self, PrintError};
use crate::manifest::tree::{Map, Value, list, map};
use crate::owned::rendered;
use crate::pod::{self, GOSSIP_PORT, HTTP_PORT, PilotParts, Rack, STREAM_PORT, Sidecar, ZONE};
use crate::rbac::{self, Subject};
use crate::{cluster, names};
use policies::document::Kept;
use policies::racks;

/// The claim template of the data.
const DATA: &str = "data";
/// The database's container.
const DATABASE: &str = "database";
/// Where the data is mounted.
const DATA_AT: &str = "/var/lib/cassandra";
/// For the members of the database among themselves.
const INTRA_PORT: u16 = 7000;
/// User and group of the official image.
const CASSANDRA_USER: u32 = 999;
/// The grace period where the document does not say: a leave on little data, and the policy's time to drain many times.
const GRACE: Seconds = Seconds(300);
/// The label in which a node's name is told.
const NODE: &str = "kubernetes.io/hostname";
/// The label that pods carry which may connect under `clients: labelled`.
const CLIENT_OF: &str = "pilotmesh.io/client-of";

/// The objects, in the order in which they are applied.
///
/// # Errors
/// When policy or settings cannot be written as YAML.
pub fn render(cluster: &CassandraCluster) -> Result<Vec<Map>, PrintError> {
    objects(cluster, None)
}

/// The same, and before them the document itself, which pilots follow and tell their user in. As an object it needs the definition
/// ([`cluster::definition`]) in the Kubernetes that it goes to.
///
/// # Errors
/// As [`render`].
pub fn render_with_document(cluster: &CassandraCluster, mut document: Map, kept: Kept) -> Result<Vec<Map>, PrintError> {
    name_what_is_off(&mut document);
    for part in ["resources", "storage", "pilot"] {
        let part = document.get_mut("spec").and_then(Value::map_mut).and_then(|spec| spec.get_mut(part));
        part.into_iter().for_each(write_fractions_out);
    }
    let spec = document.get("spec").map(serde_json::to_value).transpose().map_err(|error| PrintError::new(&error))?;
    let digest = cluster::digests(&spec.unwrap_or_default()).to_string();
    let mut objects = objects(cluster, Some(Document { kept, digest }))?;
    let mut document = match kept {
        Kept::Object => document,
        Kept::ConfigMap => {
            let name = &cluster.metadata.name;
            let metadata = map! { "name": names::document(name) }
                .with("namespace", cluster.metadata.namespace.as_ref())
                .with("labels", Some(Labels::cassandra(name).object()));
            let mut data = Map::default();
            data.set(cluster::TEXT, print::document(&document)?);
            map! { "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data }
        }
    };
    document.why = objects.first_mut().and_then(|first| first.why.take());
    objects.insert(0, document);
    Ok(objects)
}

/// `off` without quotes is a truth value to YAML, and so to the Kubernetes API, which wants the word.
fn name_what_is_off(document: &mut Map) {
    let spread = document.get_mut("spec").and_then(Value::map_mut).and_then(|spec| spec.get_mut("spread"));
    let Some(spread) = spread.and_then(Value::map_mut) else { return };
    for over in ["nodes", "zones"] {
        if spread.get(over) == Some(&Value::Flag(false)) {
            spread.set(over, "off");
        }
    }
}

/// The Kubernetes API takes an amount as a text or as a whole number, and nothing else: `cpu: 0.5` becomes `cpu: "0.5"`.
fn write_fractions_out(value: &mut Value) {
    match value {
        Value::Fraction(number) => {
            let text = number.to_string();
            *value = text.parse().map_or(Value::Text(text), Value::Whole);
        }
        Value::Map(map) => map.values_mut().for_each(write_fractions_out),
        Value::Nothing | Value::Flag(_) | Value::Whole(_) | Value::Text(_) | Value::List(_) => {}
    }
}

/// A document that pilots follow.
struct Document {
    kept: Kept,
    /// Its [`cluster::digest`].
    digest: String,
}

fn objects(cluster: &CassandraCluster, document: Option<Document>) -> Result<Vec<Map>, PrintError> {
    let subject = Subject {
        set: cluster.metadata.name.clone(),
        namespace: cluster.metadata.namespace.clone(),
        account: None,
        racks: cluster.spec.racks.is_some(),
        document: document.as_ref().map(|document| document.kept),
    };
    let render = Render { cluster, labels: Labels::cassandra(&cluster.metadata.name), document };
    let mut objects = rbac::objects(&subject, &render.labels);
    objects.push(render.policy()?);
    objects.push(render.settings()?);
    objects.extend(rendered::objects(&subject.set, subject.namespace.as_ref()).map(|(_, object)| object));
    objects.push(render.network());
    objects.push(render.set()?);
    if let Some(first) = objects.first_mut() {
        first.why = Some(format!(
            "Generated by `pilot render`. To change it, edit the CassandraCluster file and render again.\n\n\
             Before you apply it, make sure that both images can be pulled, and create the Secret with the mesh keys:\n  {}",
            names::make_keys(&render.keys())
        ));
    }
    Ok(objects)
}

struct Render<'a> {
    cluster: &'a CassandraCluster,
    labels: Labels,
    /// The document, where pilots follow it.
    document: Option<Document>,
}

impl Render<'_> {
    fn spec(&self) -> &Spec {
        &self.cluster.spec
    }

    fn name(&self) -> &str {
        &self.cluster.metadata.name
    }

    fn keys(&self) -> String {
        self.spec().keys.as_ref().map_or_else(|| names::keys(self.name()), |keys| keys.secret.clone())
    }

    /// The one that is rendered. Pilots make the others after it.
    fn first_rack(&self) -> Option<&racks::Rack> {
        self.spec().racks.as_ref()?.first()
    }

    fn grace(&self) -> u64 {
        self.spec().grace.unwrap_or(GRACE).0
    }

    fn object(&self, api: &str, kind: &str, name: &str) -> Map {
        let metadata = map! { "name": name }
            .with("namespace", self.cluster.metadata.namespace.as_ref())
            .with("labels", Some(self.labels.object()));
        map! { "apiVersion": api, "kind": kind, "metadata": metadata }
    }

    fn policy(&self) -> Result<Map, PrintError> {
        let spec = self.spec().policy.clone().unwrap_or_default();
        let policy = map! {
            "apiVersion": cluster::API_VERSION,
            "kind": "ClusterPolicy",
            "metadata": map! { "name": self.name() },
            "spec": spec,
        };
        let object = self.object("v1", "ConfigMap", &names::policy(self.name()));
        Ok(object
            .with("data", Some(map! { "policy.yaml": print::document(&policy)? }))
            .about("What the pilots may do without approval. Changes apply without a restart, in about a minute."))
    }

    fn settings(&self) -> Result<Map, PrintError> {
        let mut driver = map! {
            "run": map! { "image": map! { "conf": "/etc/cassandra" } },
            "volume": DATA_AT,
            "config": format!("{}/config", pod::RUN_AT),
        };
        if let Some(heap) = self.heap() {
            driver.set("heap", heap);
        }
        if let Some(authentication) = &self.spec().authentication {
            driver.set("credentials", pod::CREDENTIALS_AT);
            if authentication.superuser.is_some() {
                driver.set("superuser", pod::SUPERUSER_AT);
            }
        }
        if let Some(tls) = self.spec().tls.as_ref().and_then(driver_tls) {
            driver.set("tls", tls);
        }
        if let Some(settings) = self.spec().settings.as_ref().filter(|settings| !settings.is_empty()) {
            driver.set("overrides", print::document(settings)?);
        }
        if let Some(options) = &self.spec().jvm_options {
            driver.set("jvm_options", options.clone());
        }
        let object = self.object("v1", "ConfigMap", &names::settings(self.name()));
        Ok(object.with("data", Some(map! { "driver.yaml": print::document(&driver)? })).about(
            "How Cassandra is run. `overrides` is merged over the image's cassandra.yaml and the pilot's defaults. A change is read\n\
             when a pilot starts and takes effect at the database's next start.",
        ))
    }

    /// A digest of what the document says and only the driver's settings tell. Not of all that they tell: what another version of this
    /// program writes there besides is no reason to restart a database. `None` where it says nothing.
    fn settings_digest(&self) -> Result<Option<String>, PrintError> {
        let spec = self.spec();
        let said = Map::default()
            .with("heap", spec.heap.as_ref().map(Quantity::to_string))
            .with("jvmOptions", spec.jvm_options.clone().filter(|options| !options.is_empty()))
            .with("settings", spec.settings.clone().filter(|settings| !settings.entries().is_empty()))
            .with("tls", spec.tls.as_ref().and_then(driver_tls));
        let said = serde_json::to_value(said).map_err(|error| PrintError::new(&error))?;
        Ok(said.as_object().is_some_and(|said| !said.is_empty()).then(|| super::definition::digest(&said)))
    }

    /// What the document says, or a part of the memory limit.
    fn heap(&self) -> Option<String> {
        let spec = self.spec();
        let limit = || spec.resources.limits.as_ref()?.memory.as_ref();
        spec.heap.as_ref().map(Quantity::to_string).or_else(|| limit().map(usual_heap))
    }

    fn network(&self) -> Map {
        let tcp = |port: u16| map! { "port": port, "protocol": "TCP" };
        let own = map! { "podSelector": map! { "matchLabels": self.labels.selector() } };
        let clients = match self.spec().network.as_ref().map(|network| network.clients) {
            None | Some(Clients::Namespace) => {
                map! { "from": list![map! { "podSelector": map! {} }], "ports": list![tcp(CQL_PORT)] }
            }
            Some(Clients::Anybody) => map! { "ports": list![tcp(CQL_PORT)] },
            Some(Clients::Labelled) => {
                let mut labels = Map::default();
                labels.set(CLIENT_OF, self.name());
                map! {
                    "from": list![map! { "podSelector": map! { "matchLabels": labels } }],
                    "ports": list![tcp(CQL_PORT)],
                }
            }
        };
        self.object("networking.k8s.io/v1", "NetworkPolicy", self.name()).with(
            "spec",
            Some(map! {
                "podSelector": map! { "matchLabels": self.labels.selector() },
                "policyTypes": list!["Ingress"],
                "ingress": list![
                    map! {
                        "from": list![own],
                        "ports": list![
                            tcp(INTRA_PORT),
                            tcp(CQL_PORT),
                            tcp(STREAM_PORT),
                            map! { "port": GOSSIP_PORT, "protocol": "UDP" },
                        ],
                    }
                    .about("Between members: Cassandra, and the pilots' control connections and gossip."),
                    clients.about("CQL clients."),
                    map! { "ports": list![tcp(HTTP_PORT)] }
                        .about("Probes, metrics and status. These endpoints are read-only."),
                ],
            }),
        )
    }

    fn parts(&self) -> PilotParts {
        let spec = self.spec();
        PilotParts {
            set: self.name().to_owned(),
            image: spec.pilot.image.clone(),
            pull_policy: spec.image_pull_policy.clone(),
            sidecar: spec.pilot.sidecar.unwrap_or(Sidecar::Native),
            service: names::members(self.name()),
            claim_template: DATA.to_owned(),
            data: DATA_AT.to_owned(),
            sub_path: None,
            grace: self.grace(),
            policy: names::policy(self.name()),
            settings: Some(names::settings(self.name())),
            keys: self.keys(),
            credentials: spec.authentication.as_ref().map(|authentication| authentication.secret.clone()),
            superuser: spec.authentication.as_ref().and_then(|authentication| authentication.superuser.clone()),
            client_tls: spec.tls.as_ref().and_then(|tls| tls.client.as_ref()).map(|client| client.secret.clone()),
            internode_tls: spec.tls.as_ref().and_then(|tls| tls.internode.as_ref()).map(|side| side.secret.clone()),
            adopt: false,
            document: self.document.as_ref().map(|document| document.kept),
            cluster_name: None,
            data_center: spec.data_center.clone(),
            rack: match spec.spread.and_then(|spread| spread.racks) {
                Some(Racks::Zones) => Some(Rack::Zone),
                Some(Racks::One) | None => {
                    self.first_rack().map(|rack| &rack.name).or(spec.rack.as_ref()).cloned().map(Rack::Named)
                }
            },
            run_as: Map::default(),
            resources: spec.pilot.resources.as_ref().map_or_else(pod::resources, resources),
        }
    }

    fn set(&self) -> Result<Map, PrintError> {
        let spec = self.spec();
        let parts = self.parts();
        let replicas = racks::share(spec.members, spec.racks.as_ref().map_or(1, Vec::len), 0);
        let mut set = map! { "serviceName": names::members(self.name()), "replicas": replicas };
        for entry in PilotParts::set_rules().entries() {
            set.set(&entry.key, entry.value.clone());
        }
        set.set("selector", map! { "matchLabels": self.labels.selector() });
        let told = self.settings_digest()?.map(|digest| Map::default().with(cluster::SETTINGS, Some(digest)));
        let metadata = map! { "labels": self.labels.object() }.with("annotations", told);
        set.set("template", map! { "metadata": metadata, "spec": self.pod(&parts) });
        let claim = map! {
            "accessModes": list!["ReadWriteOnce"],
        }
        .with("storageClassName", spec.storage.class.as_ref())
        .with("resources", Some(map! { "requests": map! { "storage": spec.storage.size.as_str() } }));
        set.set("volumeClaimTemplates", list![map! { "metadata": map! { "name": DATA }, "spec": claim }]);
        let set = set.note(
            "podManagementPolicy",
            "All pods are created at once, and the pilots decide when each database starts.",
        );
        let mut object = self.object("apps/v1", "StatefulSet", self.name()).with("spec", Some(set));
        let version = spec.version.as_deref().unwrap_or("5.0");
        if let Some(labels) = object.get_mut("metadata").and_then(Value::map_mut).and_then(|m| m.get_mut("labels"))
            && let Some(labels) = labels.map_mut()
        {
            labels.set("app.kubernetes.io/version", version);
        }
        if let Some(Document { digest, .. }) = &self.document
            && let Some(metadata) = object.get_mut("metadata").and_then(Value::map_mut)
        {
            let mut annotations = Map::default();
            annotations.set(cluster::DOCUMENT, digest.as_str());
            metadata.set("annotations", annotations);
        }
        Ok(object)
    }

    fn pod(&self, parts: &PilotParts) -> Map {
        let spec = self.spec();
        let pull = |names: &Vec<String>| names.iter().map(|name| map! { "name": name }).collect::<Vec<_>>();
        let mut where_to = spec.pod.clone().unwrap_or_default();
        if let Some(rack) = self.first_rack() {
            where_to.node_selector.get_or_insert_default().set(ZONE, &rack.zone);
        }
        let mut volumes = parts.volumes();
        volumes.push(map! { "name": "tmp", "emptyDir": map! {} });
        let (mut before, mut beside) = (vec![parts.install()], vec![self.database(parts)]);
        match parts.sidecar {
            Sidecar::Native => before.push(parts.agent()),
            Sidecar::Plain => beside.push(parts.agent()),
        }
        map! {
            "serviceAccountName": names::account(self.name()),
            "enableServiceLinks": false,
            "automountServiceAccountToken": false,
            "terminationGracePeriodSeconds": self.grace(),
            "securityContext": map! {
                "runAsNonRoot": true,
                "runAsUser": CASSANDRA_USER,
                "runAsGroup": CASSANDRA_USER,
                "fsGroup": CASSANDRA_USER,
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
        .with("topologySpreadConstraints", self.spread())
        .with("initContainers", Some(before))
        .with("containers", Some(beside))
        .with("volumes", Some(volumes))
    }

    /// One member per node. A topology spread constraint would let two share a node if there are too few nodes.
    fn apart(&self) -> Option<Map> {
        let over_nodes = self.spec().spread.and_then(|spread| spread.nodes);
        (over_nodes == Some(Apart::Required)).then(|| {
            let members = map! {
                "topologyKey": NODE,
                "labelSelector": map! { "matchLabels": self.labels.selector() },
            };
            map! { "podAntiAffinity": map! { "requiredDuringSchedulingIgnoredDuringExecution": list![members] } }
        })
    }

    fn spread(&self) -> Option<Vec<Map>> {
        let spread = self.spec().spread.unwrap_or_default();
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
                "labelSelector": map! { "matchLabels": self.labels.selector() },
            })
        };
        let nodes = if self.apart().is_some() { None } else { one(spread.nodes, NODE) };
        let all: Vec<Map> = [one(spread.zones, ZONE), nodes].into_iter().flatten().collect();
        (!all.is_empty()).then_some(all)
    }

    fn database(&self, parts: &PilotParts) -> Map {
        let spec = self.spec();
        let version = spec.version.as_deref().unwrap_or("5.0");
        let image = spec.image.clone().unwrap_or_else(|| format!("cassandra:{version}"));
        let mut mounts = parts.launch_mounts();
        mounts.push(map! { "name": DATA, "mountPath": DATA_AT });
        mounts.push(map! { "name": "tmp", "mountPath": "/tmp" });
        map! { "name": DATABASE, "image": image }
            .with("imagePullPolicy", spec.image_pull_policy.as_ref())
            .with("command", Some(parts.launch_command()))
            .with("args", Some(parts.launch_args()))
            .with("env", Some(list![parts.launch_env()]))
            .with(
                "ports",
                Some(list![
                    map! { "name": "cql", "containerPort": CQL_PORT },
                    map! { "name": "intra", "containerPort": INTRA_PORT },
                ]),
            )
            .with("resources", Some(resources(&spec.resources)))
            .with("securityContext", Some(pod::restricted()))
            .with("volumeMounts", Some(mounts))
            .about(
                "An unmodified image. The launcher runs as PID 1 and starts the database when the pilot allows it.\n\
                 No probes: they would kill a waiting or bootstrapping member, and the launcher restarts a crashed one.",
            )
    }
}

fn resources(resources: &Resources) -> Map {
    let amounts = |amounts: &Amounts| {
        Map::default()
            .with("cpu", amounts.cpu.as_ref().map(Quantity::as_str))
            .with("memory", amounts.memory.as_ref().map(Quantity::as_str))
    };
    Map::default()
        .with("requests", resources.requests.as_ref().map(amounts))
        .with("limits", resources.limits.as_ref().map(amounts))
}

/// TLS as the driver is told of it.
fn driver_tls(tls: &Tls) -> Option<Map> {
    let client = tls.client.as_ref().map(|client| {
        map! { "secret": pod::CLIENT_TLS_AT }
            .with("optional", client.optional)
            .with("require_client_certificate", client.require_client_certificate)
    });
    let internode = tls.internode.as_ref().map(|internode| {
        map! { "secret": pod::INTERNODE_TLS_AT }.with("plain_text", internode.plain_text.map(PlainText::word))
    });
    (client.is_some() || internode.is_some())
        .then(|| map! { "folder": pod::TLS_AT }.with("client", client).with("internode", internode))
}

/// The heap for a memory limit: half of it, up to 31 GiB, which is Cassandra 5.0's own rule.
fn usual_heap(limit: &Quantity) -> String {
    let mebibytes = limit.units() >> 20;
    let heap = (mebibytes / 2).clamp(1, 31 << 10);
    if heap.is_multiple_of(1024) { format!("{}G", heap / 1024) } else { format!("{heap}M") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_heap_goes_by_the_memory_limit() {
        for (limit, heap) in [
            ("1Gi", "512M"),
            ("2Gi", "1G"),
            ("4Gi", "2G"),
            ("8Gi", "4G"),
            ("32Gi", "16G"),
            ("256Gi", "31G"),
            ("1M", "1M"),
        ] {
            assert_eq!(usual_heap(&Quantity::parse(limit).unwrap()), heap, "{limit}");
        }
    }
}
