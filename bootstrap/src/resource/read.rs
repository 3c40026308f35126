//! From a cluster document as written to one as meant: typed reading that collects every fault.

use super::reader::{Found, Reader, Section};
use super::spec::{Amounts, Apart, Clients, Keys, Metadata, Network, Pilot, Pod, Resources, Seconds, Storage};
use super::{ObjectMetadata, Quantity};
use crate::api::API_VERSION;
use crate::manifest::Map;
use crate::names::{MAX_SET_CHARS, is_image, is_label, is_service};
use crate::pod::Sidecar;
use crate::profile::Profile;
use policies::policy::Policy;
use policies::policy::fault::{FaultKind, Faults, Position};
use policies::policy::file::{Node, Written};

/// The remedy for missing `resources`.
pub(crate) const ADD_MEMORY_LIMIT: &str = "add the line \"resources: { limits: { memory: 8Gi } }\"";

/// The remedy for a missing or invalid zone.
pub(crate) const LIST_ZONES: &str = "`kubectl get nodes -L topology.kubernetes.io/zone` lists the zones";

/// Reads a resource of this database. `spec` reads its `spec`, given the cluster's name.
pub(crate) fn parse<T>(
    profile: &'static Profile,
    root: &Node,
    source: &str,
    spec: impl FnOnce(&mut Reader, &Found<'_>, &str) -> Option<T>,
) -> Result<(Metadata, T), Faults> {
    let mut reader = Reader { profile, faults: Vec::new() };
    let cluster = reader.document(root, spec);
    match (Faults::collect(source, reader.faults), cluster) {
        (None, Some(cluster)) => Ok(cluster),
        (Some(faults), _) => Err(faults),
        // Nothing was read and nothing was found to be wrong with it: a fault of ours, told as one of the file.
        (None, None) => {
            let mut reader = Reader { profile, faults: Vec::new() };
            reader.fault(
                Position::START,
                "",
                FaultKind::Missing,
                "not understood".into(),
                &format!("be a {}", profile.kind),
                "please report this bug, with the file",
            );
            Err(Faults { source: source.to_owned(), faults: reader.faults, omitted: 0 })
        }
    }
}

impl Reader {
    fn document<T>(
        &mut self,
        root: &Node,
        read_spec: impl FnOnce(&mut Self, &Found<'_>, &str) -> Option<T>,
    ) -> Option<(Metadata, T)> {
        let root = Found { path: String::new(), node: root };
        let top = self.section(&root, &["apiVersion", "kind", "metadata", "spec"])?;
        for (name, only) in [("apiVersion", API_VERSION), ("kind", self.profile.kind)] {
            if let Some(found) = self.needed(&top, name, &format!("add the line \"{name}: {only}\"")) {
                let others = self.profile.registry.all.iter().map(|profile| profile.kind).filter(|kind| *kind != only);
                let rule = match name {
                    "kind" => format!("be {only} (other databases: {})", others.collect::<Vec<_>>().join(", ")),
                    _ => format!("be {only}"),
                };
                self.text_like(&found, |text| text == only, &rule, &format!("write \"{name}: {only}\""));
            }
        }
        let metadata = self.needed(&top, "metadata", "add the line \"metadata: { name: orders }\"");
        let metadata = metadata.and_then(|found| self.metadata(&found));
        let spec = self.needed(&top, "spec", "add the section \"spec:\" with members, pilot, storage and resources");
        let spec =
            spec.and_then(|found| read_spec(self, &found, metadata.as_ref().map_or("", |metadata| &metadata.name)));
        Some((metadata?, spec?))
    }

    fn metadata(&mut self, found: &Found<'_>) -> Option<Metadata> {
        let section = self.section(found, &["name", "namespace", "labels", "annotations"])?;
        let common = self.labels_and_annotations(&section);
        let name = self.needed(&section, "name", "add the line \"name: orders\"").and_then(|found| {
            let rule = format!(
                "be 1 to {MAX_SET_CHARS} lower-case letters, digits and dashes, starting with a letter and not \
                 ending with a dash"
            );
            self.text_like(&found, |name| is_service(name) && name.len() <= MAX_SET_CHARS, &rule, "choose another name")
        });
        let namespace = section.get("namespace").map(|found| {
            let rule = "be 1 to 63 lower-case letters, digits and dashes, without a dash at either end";
            self.text_like(&found, is_label, rule, "use the name of the namespace")
        });
        Some(Metadata { name: name?, namespace: all(namespace)?, common })
    }

    pub(crate) fn image(&mut self, found: &Found<'_>) -> Option<String> {
        let rule = "be an image name";
        self.text_like(found, is_image, rule, "for example, registry.example/name:tag")
    }

    pub(crate) fn pull_policy(&mut self, found: &Found<'_>) -> Option<String> {
        let words = [("Always", "Always"), ("IfNotPresent", "IfNotPresent"), ("Never", "Never")];
        self.one_of(found, &words).map(str::to_owned)
    }

    /// The database container's resources, which must include a memory limit.
    pub(crate) fn database_resources(&mut self, found: &Found<'_>) -> Option<Resources> {
        let resources = self.resources(found)?;
        if resources.limits.as_ref().is_none_or(|limits| limits.memory.is_none()) {
            let path = format!("{}.limits.memory", found.path);
            let rule = "be set, because the Java heap size is derived from it";
            self.fault(found.node.at, &path, FaultKind::Missing, "missing".into(), rule, ADD_MEMORY_LIMIT);
        }
        Some(resources)
    }

    pub(crate) fn zone(&mut self, found: &Found<'_>) -> Option<String> {
        let is_value = |zone: &str| is_label(&zone.to_ascii_lowercase().replace(['_', '.'], "-"));
        self.text_like(found, is_value, "be a valid label value", LIST_ZONES)
    }

    pub(crate) fn apart(&mut self, found: &Found<'_>) -> Option<Apart> {
        self.one_of(found, &[("preferred", Apart::Preferred), ("required", Apart::Required), ("off", Apart::Off)])
    }

    pub(crate) fn pilot(&mut self, found: &Found<'_>) -> Option<Pilot> {
        let s = self.section(found, &["image", "resources", "sidecar"])?;
        let image = self.needed(&s, "image", "add the line \"image: registry.example/pilot:0.5.0\"");
        let image = image.and_then(|found| self.image(&found));
        let resources = s.get("resources").map(|found| self.resources(&found));
        let words = [("native", Sidecar::Native), ("plain", Sidecar::Plain)];
        let sidecar = s.get("sidecar").map(|found| self.one_of(&found, &words));
        Some(Pilot { image: image?, resources: all(resources)?, sidecar: all(sidecar)? })
    }

    pub(crate) fn storage(&mut self, found: &Found<'_>) -> Option<Storage> {
        let s = self.section(found, &["size", "class"])?;
        let size = self.needed(&s, "size", "add the line \"size: 100Gi\"").and_then(|found| {
            let size = self.quantity(&found, "100Gi")?;
            if size.units() < 1 << 30 {
                let rule = format!("be at least 1Gi, which the {} alone can fill", self.profile.volume_contents);
                self.beyond(&found, &rule, "raise it");
            }
            Some(size)
        });
        let class = s.get("class").map(|found| {
            let rule = "be the name of a StorageClass";
            self.text_like(&found, |name| name.split('.').all(is_label), rule, "`kubectl get storageclass` lists them")
        });
        Some(Storage { size: size?, class: all(class)? })
    }

    pub(crate) fn resources(&mut self, found: &Found<'_>) -> Option<Resources> {
        let s = self.section(found, &["requests", "limits"])?;
        let requests = s.get("requests").map(|found| self.amounts(&found));
        let limits = s.get("limits").map(|found| self.amounts(&found));
        let resources = Resources { requests: all(requests)?, limits: all(limits)? };
        if let (Some(requests), Some(limits)) = (&resources.requests, &resources.limits) {
            for (name, request, limit) in [
                ("cpu", &requests.cpu, &limits.cpu),
                ("memory", &requests.memory, &limits.memory),
                ("ephemeral-storage", &requests.ephemeral_storage, &limits.ephemeral_storage),
            ] {
                if let (Some(request), Some(limit)) = (request, limit)
                    && request.exceeds(limit)
                {
                    let path = format!("{}.requests.{name}", found.path);
                    let rule = format!("not exceed the limit ({limit})");
                    let (kind, remedy) = (FaultKind::Conflict, "lower it, or raise the limit");
                    self.fault(found.node.at, &path, kind, request.to_string(), &rule, remedy);
                }
            }
        }
        Some(resources)
    }

    fn amounts(&mut self, found: &Found<'_>) -> Option<Amounts> {
        let s = self.section(found, &["cpu", "memory", "ephemeral-storage"])?;
        let cpu = s.get("cpu").map(|found| self.quantity(&found, "500m"));
        let memory = s.get("memory").map(|found| self.quantity(&found, "8Gi"));
        let scratch = s.get("ephemeral-storage").map(|found| self.quantity(&found, "2Gi"));
        Some(Amounts { cpu: all(cpu)?, memory: all(memory)?, ephemeral_storage: all(scratch)? })
    }

    /// As the Java machine takes it: a whole number with one letter.
    pub(crate) fn heap(&mut self, found: &Found<'_>, resources: Option<&Resources>) -> Option<Quantity> {
        let rule = "be a whole number of mebibytes (M) or gibibytes (G)";
        let text = self.text_like(
            found,
            |text| {
                let number = text.strip_suffix(['M', 'G']).unwrap_or_default();
                number.len() <= 6 && number.parse::<u32>().is_ok_and(|number| number > 0)
            },
            rule,
            "for example, 512M or 4G",
        )?;
        // The Java machine's `M` is a mebibyte.
        let heap = Quantity::parse(&format!("{text}i"))?;
        let limit = resources.and_then(|r| r.limits.as_ref()).and_then(|limits| limits.memory.as_ref());
        if let Some(limit) = limit
            && heap.units().saturating_mul(4) > limit.units().saturating_mul(3)
        {
            let rule = format!(
                "be at most three quarters of the memory limit ({limit}), because {} also needs off-heap memory",
                self.profile.title
            );
            self.fault(
                found.node.at,
                &found.path,
                FaultKind::Conflict,
                text.clone(),
                &rule,
                "lower it, or raise the limit",
            );
        }
        Quantity::parse(&text)
    }

    pub(crate) fn grace(&mut self, found: &Found<'_>) -> Option<Seconds> {
        let rule = "be a duration in whole seconds from 60s to 24h";
        let text = self.text_like(found, |_| true, rule, "for example, 300s")?;
        let seconds = humantime::parse_duration(&text).ok().filter(|d| d.subsec_nanos() == 0).map(|d| d.as_secs());
        match seconds.filter(|seconds| (60..=86_400).contains(seconds)) {
            Some(seconds) => Some(Seconds(seconds)),
            None => {
                self.beyond(found, rule, "for example, 300s");
                None
            }
        }
    }

    /// As a policy file would be read; faults are named from here.
    pub(crate) fn policy(&mut self, found: &Found<'_>) -> Option<(Map, Policy)> {
        let (policy, faults) = Policy::parse_spec(found.node);
        let clean = faults.is_empty();
        self.faults.extend(faults.into_iter().map(|mut fault| {
            fault.path = format!("spec.policy{}", fault.path.strip_prefix("spec").unwrap_or(&fault.path));
            fault
        }));
        let crate::manifest::Value::Map(map) = crate::manifest::Value::from(found.node) else { return None };
        clean.then_some((map, policy))
    }

    /// The size that is asked for, and the sizes that the policy allows.
    pub(crate) fn bounds(
        &mut self,
        section: &Section<'_>,
        members: Option<u32>,
        policy: &Option<Option<(Map, Policy)>>,
    ) {
        let defaults = Policy::default();
        let policy = match policy {
            None => &defaults,
            Some(Some((_, policy))) => policy,
            Some(None) => return,
        };
        let found = section.get("members").or_else(|| section.get("pools"));
        let (Some(members), Some(found)) = (members, found) else { return };
        let bounds = &policy.scale.bounds;
        if members < bounds.min || members > bounds.max {
            let rule = format!("be within the policy's scale.bounds ({} to {})", bounds.min, bounds.max);
            let (kind, remedy) = (FaultKind::Conflict, "change it, or spec.policy.scale.bounds");
            let unit = if section.get("members").is_some() { "" } else { " members in all" };
            self.fault(found.node.at, &found.path, kind, format!("{members}{unit}"), &rule, remedy);
        }
    }

    pub(crate) fn keys(&mut self, found: &Found<'_>) -> Option<Keys> {
        Some(Keys { secret: self.secret(found)? })
    }

    /// A section that names a Secret and nothing else.
    pub(crate) fn secret(&mut self, found: &Found<'_>) -> Option<String> {
        let s = self.section(found, &["secret"])?;
        self.secret_of(&s)
    }

    pub(crate) fn secret_of(&mut self, section: &Section<'_>) -> Option<String> {
        self.needed(section, "secret", "name the Secret, or remove the section")
            .and_then(|found| self.name_of_secret(&found))
    }

    pub(crate) fn name_of_secret(&mut self, found: &Found<'_>) -> Option<String> {
        self.text_like(
            found,
            |name| name.split('.').all(is_label),
            "be the name of a Secret",
            "use the name of the Secret",
        )
    }

    pub(crate) fn network(&mut self, found: &Found<'_>) -> Option<Network> {
        let s = self.section(found, &["clients", "stateNamespaces"])?;
        let words = [("namespace", Clients::Namespace), ("anybody", Clients::Anybody), ("labelled", Clients::Labelled)];
        let clients = s.get("clients").map_or(Some(Clients::Namespace), |found| self.one_of(&found, &words));
        let state_namespaces = s.get("stateNamespaces").and_then(|found| self.texts(&found));
        Some(Network { clients: clients?, state_namespaces })
    }

    pub(crate) fn pod(&mut self, found: &Found<'_>) -> Option<Pod> {
        let s = self.section(
            found,
            &[
                "nodeSelector",
                "tolerations",
                "priorityClass",
                "labels",
                "annotations",
                "affinity",
                "securityContext",
                "platformIds",
                "initContainers",
                "containers",
                "volumes",
                "volumeMounts",
            ],
        )?;
        let node_selector = s.get("nodeSelector").map(|found| self.node_selector(&found));
        let tolerations = s.get("tolerations").map(|found| self.tolerations(&found));
        let priority_class = s.get("priorityClass").map(|found| {
            let rule = "be the name of a PriorityClass";
            self.text_like(&found, |name| name.split('.').all(is_label), rule, "use the name of the PriorityClass")
        });
        let ObjectMetadata { labels, annotations } = self.labels_and_annotations(&s);
        Some(Pod {
            labels,
            annotations,
            affinity: s.get("affinity").and_then(|found| self.map(&found, "affinity rules")),
            security_context: s.get("securityContext").and_then(|found| self.map(&found, "security settings")),
            platform_ids: s.get("platformIds").and_then(|found| self.flag(&found)),
            init_containers: self.maps(&s, "initContainers"),
            containers: self.maps(&s, "containers"),
            volumes: self.maps(&s, "volumes"),
            volume_mounts: self.maps(&s, "volumeMounts"),
            node_selector: all(node_selector)?,
            tolerations: all(tolerations)?,
            priority_class: all(priority_class)?,
        })
    }

    pub(crate) fn node_selector(&mut self, found: &Found<'_>) -> Option<Map> {
        let map = self.map(found, "node labels")?;
        if map.entries().iter().any(|entry| entry.value.text().is_none()) {
            self.beyond(found, "have only string values", "put numbers, true and false in quotes");
        }
        Some(map)
    }

    pub(crate) fn tolerations(&mut self, found: &Found<'_>) -> Option<Vec<Map>> {
        let Written::List(items) = &found.node.value else {
            self.beyond(found, "be a list of tolerations", "start each item with a dash");
            return None;
        };
        let mut read = Vec::new();
        for (number, node) in items.iter().enumerate() {
            let item = Found { path: format!("{}.{number}", found.path), node };
            let names = ["key", "operator", "value", "effect", "tolerationSeconds"];
            if self.section(&item, &names).is_some()
                && let crate::manifest::Value::Map(map) = crate::manifest::Value::from(node)
            {
                read.push(map);
            }
        }
        Some(read)
    }
}

/// A name that is not there is none; one that is there and has a fault makes the whole fail, whose fault is told already.
pub(crate) fn all<T>(read: Option<Option<T>>) -> Option<Option<T>> {
    match read {
        None => Some(None),
        Some(Some(value)) => Some(Some(value)),
        Some(None) => None,
    }
}
