//! What of a StatefulSet decides whether pilots may be brought into it, and every reason why not.

use super::companions::{can_discover, identity, selector};
use super::database::Data;
use super::edit::{Step, find, keys, written};
use super::translation::Translation;
use super::values::Values;
use super::{Companions, INJECTED, Injection, Options};
use crate::manifest::tree::{Map, Value};
use crate::names;
use crate::pod;
use crate::profile::Profile;
use policies::policy::fault::{Fault, FaultKind, Position, quiet, quoted};

/// What a Service must do for the pilots.
const DISCOVERY: &str = "select the pods and have clusterIP: None and publishNotReadyAddresses: true, so that pilots find each other before any pod is ready";

/// A set into which pilots may be brought.
pub(crate) struct Facts {
    /// Its name, or that of the first pool.
    pub(crate) set: String,
    /// The roles of its members, if it is a pool.
    pub(crate) roles: Vec<String>,
    /// Its headless Service.
    pub(crate) service: Option<String>,
    /// The database's container.
    pub(crate) container: String,
    /// Whether the pilots need a Service of their own.
    pub(crate) needs_discovery: bool,
    pub(crate) data: Data,
    /// User and group that the database's container and the pilot's get for themselves.
    pub(crate) run_as: Map,
    /// The grace period that it has.
    pub(crate) grace: Option<u64>,
    /// The account that it has, if one of its own.
    pub(crate) account: Option<String>,
    /// The group that its volumes get, where its pod names none: the Secret with the keys is readable by it only.
    pub(crate) volume_group: Option<Value>,
    /// The driver's settings, if they are derived from the container.
    pub(crate) translation: Option<Translation>,
}

/// Collects reasons.
pub(crate) struct Judge<'a> {
    /// The database that the set runs.
    pub(crate) profile: &'static Profile,
    pub(crate) injection: &'static dyn Injection,
    pub(crate) options: &'a Options,
    /// The values that the options stand for, if the user has given any.
    pub(crate) values: Option<&'a Values>,
    pub(crate) set: &'a Value,
    /// The objects in the same file.
    pub(crate) others: &'a [&'a Map],
    /// Where something of the set stands in the file.
    pub(crate) place: &'a dyn Fn(&[Step]) -> Position,
    /// Pilots were injected before.
    pub(crate) had_pilots: bool,
    /// The containers and volumes that they brought.
    pub(crate) earlier: &'a [String],
    /// The `driver.yaml` that they derived from the container.
    pub(crate) earlier_driver: Option<&'a Value>,
    pub(crate) faults: Vec<Fault>,
    pub(crate) notes: Vec<String>,
}

/// The command that deletes a StatefulSet and keeps its pods.
pub(crate) fn orphan_command(set: &Value) -> String {
    let name = quiet(set.text_at(&["metadata", "name"]).unwrap_or_default());
    let namespace = set.text_at(&["metadata", "namespace"]).map_or("NAMESPACE".to_owned(), quiet);
    format!("kubectl -n {namespace} delete statefulset {name} --cascade=orphan")
}

/// Steps into the pod template's spec.
pub(crate) fn in_pod(names: &[&str]) -> Vec<Step> {
    let mut steps = keys(&["spec", "template", "spec"]);
    steps.extend(keys(names));
    steps
}

/// Steps into a container.
pub(crate) fn in_container(container: &str, names: &[&str]) -> Vec<Step> {
    let mut steps = in_pod(&["containers"]);
    steps.push(Step::named(container));
    steps.extend(keys(names));
    steps
}

/// Steps to an environment variable of a container.
pub(crate) fn in_env(container: &str, variable: &str) -> Vec<Step> {
    let mut steps = in_container(container, &["env"]);
    steps.push(Step::named(variable));
    steps
}

/// What there must be, if there is anything.
enum Shape {
    Mapping,
    List,
    Number,
}

impl Judge<'_> {
    pub(crate) fn refuse(&mut self, at: &[Step], kind: FaultKind, found: &str, rule: &str, remedy: &str) {
        self.faults.push(Fault {
            at: (self.place)(at),
            path: written(at),
            kind,
            found: found.into(),
            rule: rule.into(),
            remedy: remedy.into(),
        });
    }

    pub(crate) fn conflict(&mut self, at: &[Step], found: &str, rule: &str, remedy: &str) {
        self.refuse(at, FaultKind::Conflict, found, rule, remedy);
    }

    pub(crate) fn missing(&mut self, at: &[Step], rule: &str, remedy: &str) {
        self.refuse(at, FaultKind::Missing, "missing", rule, remedy);
    }

    /// The facts; none where there is a reason against it, and then the reasons are collected.
    pub(crate) fn judge(&mut self, options: &Options) -> Option<Facts> {
        self.shapes(&[
            (keys(&["metadata"]), Shape::Mapping),
            (keys(&["metadata", "annotations"]), Shape::Mapping),
            (keys(&["spec"]), Shape::Mapping),
            (keys(&["spec", "template"]), Shape::Mapping),
            (in_pod(&[]), Shape::Mapping),
            (in_pod(&["securityContext"]), Shape::Mapping),
            (in_pod(&["containers"]), Shape::List),
            (in_pod(&["initContainers"]), Shape::List),
            (in_pod(&["volumes"]), Shape::List),
            (keys(&["spec", "minReadySeconds"]), Shape::Number),
            (in_pod(&["terminationGracePeriodSeconds"]), Shape::Number),
        ]);
        if !options.adopt {
            self.running();
        }
        if options.adopt && options.settings.is_some() {
            let rule = "have no driver settings, because an adopted cluster keeps its own configuration";
            let remedy = "omit --settings-configmap and change the StatefulSet's own configuration";
            self.conflict(&keys(&["metadata", "annotations", INJECTED]), "from an adopted cluster", rule, remedy);
        }
        if options.adopt && options.tls.is_some() && self.profile.tls_dir.is_none() {
            let found = "to be adopted with --tls-secret";
            let rule = format!("be adopted without it, which is all that pilots support for {}", self.profile.title);
            self.refuse(&keys(&["metadata"]), FaultKind::Unsupported, found, &rule, "omit --tls-secret");
        }
        self.earlier_secrets(options);
        self.foreign_names();
        self.network(options);
        self.retention();
        let set = self.name(options).map(|own| self.options.group.as_ref().map_or(own, |group| group.first.clone()));
        let (service, needs_discovery) = self.service();
        let container = self.container(options);
        let data = container.as_deref().and_then(|container| self.data(container, options));
        let run_as = container.as_deref().and_then(|container| self.run_as(container, options));
        let mut translation = None;
        if let Some(container) = &container {
            self.shapes(&[
                (in_container(container, &["securityContext"]), Shape::Mapping),
                (in_container(container, &["env"]), Shape::List),
                (in_container(container, &["volumeMounts"]), Shape::List),
            ]);
            self.in_the_way(container);
            self.check_pinned(container, options);
            self.check_pool(container, options);
            let injection = self.injection;
            injection.check_container(self, container, data.as_ref().map(|data| data.path.as_str()), options);
            // Without a claim template, the rest is still checked, so that one run reports every obstacle.
            let plain = self.plain_claims(container).first().map(|(_, path)| *path);
            let usual = if options.adopt { None } else { Some(self.profile.data_dir) };
            if let Some(path) = data.as_ref().map(|data| data.path.as_str()).or(plain).or(usual) {
                translation = injection.translate(self, container, path, options);
            }
            if options.adopt {
                self.whole_cluster(container, options);
            } else if !injection.translates_configuration() {
                self.requests(container, options);
            }
        }
        let grace = find(self.set, &in_pod(&["terminationGracePeriodSeconds"])).and_then(Value::whole);
        let account =
            ["serviceAccountName", "serviceAccount"].iter().find_map(|field| find(self.set, &in_pod(&[field]))?.text());
        let facts = Facts {
            set: set?,
            roles: self.injection.roles(self, container.as_deref()?),
            service,
            needs_discovery,
            container: container?,
            data: data?,
            run_as: run_as.as_ref()?.0.clone(),
            grace: grace.and_then(|grace| u64::try_from(grace).ok()),
            account: account.filter(|account| !account.is_empty() && *account != "default").map(str::to_owned),
            volume_group: run_as?.1,
            translation,
        };
        self.faults.is_empty().then_some(facts)
    }

    /// Where something is put in, there is room for it: nothing yet, or a mapping or list as Kubernetes has it.
    fn shapes(&mut self, places: &[(Vec<Step>, Shape)]) {
        for (at, shape) in places {
            let rule = match (find(self.set, at), shape) {
                (None | Some(Value::Nothing | Value::Map(_)), Shape::Mapping) => continue,
                (None | Some(Value::Nothing | Value::List(_)), Shape::List) => continue,
                (None | Some(Value::Nothing | Value::Whole(_)), Shape::Number) => continue,
                (Some(_), Shape::Number) => "be a whole number without quotes",
                (Some(_), Shape::Mapping) => "be a mapping",
                (Some(_), Shape::List) => "be a list",
            };
            let found = "something else";
            self.refuse(at, FaultKind::WrongType, found, rule, "fix it; Kubernetes would reject it too");
        }
    }

    fn name(&mut self, options: &Options) -> Option<String> {
        let at = keys(&["metadata", "name"]);
        match find(self.set, &at).and_then(Value::text) {
            Some(name) if names::is_service(name) && name.len() <= names::MAX_SET_CHARS => Some(name.to_owned()),
            Some(name) => {
                let rule = format!(
                    "be 1 to {} lower-case letters, digits and dashes, starting with a letter",
                    names::MAX_SET_CHARS
                );
                let found = quoted(name);
                let remedy = if options.adopt {
                    format!(
                        "do not rename it, which gives the pods empty volumes. Leave it running, and {}",
                        self.injection.data_transfer()
                    )
                } else {
                    "choose another name".to_owned()
                };
                self.refuse(&at, FaultKind::OutOfBounds, &found, &rule, &remedy);
                None
            }
            None => {
                self.missing(&at, "be set, because the pilots' objects are named after it", "name the StatefulSet");
                None
            }
        }
    }

    /// A set that is in the cluster already.
    fn running(&mut self) {
        let at = keys(&["metadata", "uid"]);
        if self.had_pilots || find(self.set, &at).is_none() {
            return;
        }
        self.conflict(
            &at,
            "set (the StatefulSet already exists)",
            "be absent, because pilots initialize a cluster only on empty volumes",
            "pass --adopt to take over the running database and its data",
        );
        let at = keys(&["spec", "podManagementPolicy"]);
        if find(self.set, &at).and_then(Value::text) != Some("Parallel") {
            let remedy =
                format!("run `{}`, which keeps pods and PVCs, then apply the injected file", orphan_command(self.set));
            self.conflict(
                &at,
                "not Parallel in the existing StatefulSet",
                "be Parallel, and the field is immutable",
                &remedy,
            );
        }
    }

    /// Containers and volumes that have our names without being ours.
    fn foreign_names(&mut self) {
        for kind in ["initContainers", "containers"] {
            for name in [pod::PILOT, pod::INSTALL] {
                let mut at = in_pod(&[kind]);
                at.push(Step::named(name));
                if find(self.set, &at).is_some() {
                    self.conflict(
                        &at,
                        "an existing container",
                        "be absent, because a pilot container has this name",
                        "rename it",
                    );
                }
            }
        }
        for name in [
            pod::BIN,
            pod::RUN,
            pod::POLICY,
            pod::SETTINGS,
            pod::KEYS,
            pod::CREDENTIALS,
            pod::SUPERUSER,
            pod::KEY_FILE,
            pod::CLIENT_TLS,
            pod::INTERNODE_TLS,
            pod::TLS,
            pod::SCRATCH,
            pod::TOKEN,
        ] {
            if name == pod::KEY_FILE && !self.injection.may_mount_key_file() {
                continue;
            }
            let mut at = in_pod(&["volumes"]);
            at.push(Step::named(name));
            if find(self.set, &at).is_some() {
                self.conflict(
                    &at,
                    "an existing volume",
                    "be absent, because a pilot volume has this name",
                    "rename it",
                );
            }
        }
    }

    fn network(&mut self, options: &Options) {
        let at = in_pod(&["hostNetwork"]);
        if find(self.set, &at) == Some(&Value::Flag(true)) {
            let rule = format!(
                "be false, because two pilots on one node would need the same ports ({}, {}, {})",
                pod::HTTP_PORT,
                pod::STREAM_PORT,
                pod::GOSSIP_PORT
            );
            let remedy = if options.adopt {
                "first make sure that no member or client uses a node's address. Then remove it, and roll that out"
            } else {
                "remove it"
            };
            self.conflict(&at, "true", &rule, remedy);
        }
        for kind in ["initContainers", "containers"] {
            for container in self.set.list_at(&["spec", "template", "spec", kind]) {
                for port in container.list_at(&["ports"]) {
                    let number = port.at(&["containerPort"]).and_then(Value::whole);
                    let ours = [pod::HTTP_PORT, pod::STREAM_PORT, pod::GOSSIP_PORT, pod::METRICS_PORT];
                    if let Some(number) = number.filter(|number| ours.iter().any(|port| i128::from(*port) == *number)) {
                        let mut at = in_pod(&[kind]);
                        at.push(Step::named(container.name().unwrap_or_default()));
                        at.push(Step::key("ports"));
                        let found = number.to_string();
                        self.conflict(
                            &at,
                            &found,
                            "be another port, because the pilot listens on this one",
                            "choose a different one",
                        );
                    }
                }
            }
        }
    }

    fn retention(&mut self) {
        for when in ["whenDeleted", "whenScaled"] {
            let at = keys(&["spec", "persistentVolumeClaimRetentionPolicy", when]);
            if find(self.set, &at).and_then(Value::text) == Some("Delete") {
                let remedy = "set it to Retain, and delete unused PVCs yourself";
                self.conflict(
                    &at,
                    "Delete",
                    "be Retain, because an interrupted decommission resumes from its data",
                    remedy,
                );
            }
        }
    }

    /// The StatefulSet's Service, and whether the pilots need another.
    fn service(&mut self) -> (Option<String>, bool) {
        // No Service of one pool lists the pods of the others.
        if self.options.group.is_some() {
            return (None, true);
        }
        let at = keys(&["spec", "serviceName"]);
        let name = find(self.set, &at).and_then(Value::text).filter(|name| !name.is_empty());
        let is_suitable = name.map_or(Some(false), |name| Some(can_discover(self.other("Service", name)?, self.set)));
        let needs_discovery = match (is_suitable, self.options.companions) {
            (Some(true), _) => false,
            (None, Companions::None | Companions::Required) => {
                self.notes.push(format!(
                    "Service {} is not in the input: unless you {}, it must {DISCOVERY}",
                    name.unwrap_or_default(),
                    self.options.companions.way_to_all()
                ));
                false
            }
            // These members need the Service for their own names, and its check has the remedy for that.
            (Some(false), Companions::None) if self.injection.translates_configuration() => false,
            (Some(false), Companions::None) => {
                let remedy = &format!("set both, or {} to get a second Service", self.options.companions.way_to_all());
                match name {
                    Some(name) => {
                        let found = format!("Service {name}, which is not headless or hides pods that are not ready,");
                        self.conflict(&at, &found, DISCOVERY, remedy);
                    }
                    None => self.missing(&at, &format!("name a Service, which must {DISCOVERY}"), remedy),
                }
                false
            }
            (_, Companions::Required | Companions::Discovery | Companions::All) => true,
        };
        if needs_discovery && selector(self.set).is_none() {
            self.missing(&keys(&["spec", "selector"]), "select the pods", "label them; Kubernetes requires it too");
        }
        (name.map(str::to_owned), needs_discovery)
    }

    /// What of the database's container stands where ours must, or keeps the pilot from its database.
    fn in_the_way(&mut self, container: &str) {
        for path in [pod::BIN_AT, pod::RUN_AT] {
            let mut at = in_container(container, &["volumeMounts"]);
            at.push(Step::item("mountPath", path));
            if find(self.set, &at).is_some() {
                self.conflict(&at, "already mounted", "be free for a pilot volume", "choose a different one");
            }
        }
        let mut at = in_container(container, &["env"]);
        at.push(Step::named("POD_UID"));
        if let Some(variable) = find(self.set, &at)
            && variable.text_at(&["valueFrom", "fieldRef", "fieldPath"]) != Some("metadata.uid")
        {
            let remedy = "take it from metadata.uid through the downward API, or rename your variable";
            self.conflict(&at, "something else", "be the pod's UID, which the launcher needs", remedy);
        }
    }

    /// Pilots gave the database names that its image's entry point does not know.
    pub(super) fn founded(&mut self) {
        let at = keys(&["metadata", "annotations", INJECTED]);
        let rule = "be absent with --adopt (the image's entry point cannot start this cluster's members)";
        let remedy = "omit --adopt, or run `pilot inject --remove` first";
        self.conflict(&at, "from a cluster that pilots initialized", rule, remedy);
    }
}

impl<'a> Judge<'a> {
    pub(crate) fn in_database(&self, container: &str, list: &str) -> &'a [Value] {
        find(self.set, &in_container(container, &[list])).map(|list| list.list_at(&[])).unwrap_or_default()
    }

    /// An object of the input that can be in the StatefulSet's namespace.
    pub(crate) fn other(&self, kind: &str, name: &str) -> Option<&'a Map> {
        self.others.iter().copied().find(|object| identity(object) == (kind, name))
    }

    pub(crate) fn mount_at(&self, container: &str, path: &str) -> Option<&'a Value> {
        let is_there =
            |mount: &&Value| mount.text_at(&["mountPath"]).is_some_and(|own| own.trim_end_matches('/') == path);
        self.in_database(container, "volumeMounts").iter().find(is_there)
    }

    pub(crate) fn mount_paths(&self, container: &str) -> Vec<&'a str> {
        self.in_database(container, "volumeMounts").iter().filter_map(|mount| mount.text_at(&["mountPath"])).collect()
    }

    /// The name and the mount path of each PVC that a container mounts and that comes from no claim template.
    pub(super) fn plain_claims(&self, container: &str) -> Vec<(&'a str, &'a str)> {
        let volumes = self.set.list_at(&["spec", "template", "spec", "volumes"]);
        let mut claims = Vec::new();
        for mount in self.in_database(container, "volumeMounts") {
            let volume = volumes.iter().find(|volume| volume.name() == mount.name());
            let claim = volume.and_then(|volume| volume.text_at(&["persistentVolumeClaim", "claimName"]));
            claims.extend(claim.zip(mount.text_at(&["mountPath"]).map(|path| path.trim_end_matches('/'))));
        }
        claims
    }

    pub(crate) fn claim_templates(&self) -> Vec<&'a str> {
        let templates = self.set.list_at(&["spec", "volumeClaimTemplates"]);
        templates.iter().filter_map(|template| template.text_at(&["metadata", "name"])).collect()
    }

    /// The content of a file in a mount's volume, if that is a ConfigMap in the same manifest.
    pub(crate) fn config_map_entry(&self, mount: &Value, file: &str) -> Option<&'a str> {
        let volumes = self.set.list_at(&["spec", "template", "spec", "volumes"]);
        let source = volumes.iter().find(|volume| volume.name() == mount.name())?.at(&["configMap"])?;
        let key = match source.list_at(&["items"]) {
            [] => file,
            items => items.iter().find(|item| item.text_at(&["path"]) == Some(file))?.text_at(&["key"])?,
        };
        self.other("ConfigMap", source.name()?)?.get("data")?.text_at(&[key])
    }
}
