//! The Jobs that set up a cluster. Secrets are written inside Kubernetes, so that no key or password is ever rendered.
//!
//! Each Job that writes them has its own ServiceAccount: the pilots' cannot create Secrets.

use crate::access::AccessSpec;
use crate::access::follow::follow_state_name;
use crate::labels::Labels;
use crate::manifest::digest::digest;
use crate::manifest::tree::{Map, Value, list, map};
use crate::names;
use crate::pod::{self, INSTALL};
use crate::profile::Profile;
use protocol::defaults::Field;
use serde_json::json;
use std::collections::BTreeSet;

/// Where the binding Job mounts the entries that it copies.
const SOURCES_AT: &str = "/etc/pilot/binding";

/// The cluster that a Job belongs to. The Job runs where and as whom the pilots do.
pub(crate) struct Setup<'a> {
    profile: &'a Profile,
    name: &'a str,
    namespace: Option<&'a str>,
    labels: Labels,
    pod: &'a Value,
}

impl<'a> Setup<'a> {
    /// For a StatefulSet that has pilots.
    pub(crate) fn of(profile: &'a Profile, set: &'a Map) -> Self {
        let metadata = set.get("metadata").unwrap_or(&Value::Nothing);
        let name = metadata.name().unwrap_or_default();
        let pod = set.get("spec").and_then(|spec| spec.at(&["template", "spec"])).unwrap_or(&Value::Nothing);
        Self { profile, name, namespace: metadata.text_at(&["namespace"]), labels: profile.labels(name), pod }
    }

    /// An object of the cluster that has only its metadata.
    pub(crate) fn object(&self, api: &str, kind: &str, name: &str) -> Map {
        let metadata =
            map! { "name": name }.with("namespace", self.namespace).with("labels", Some(self.labels.object()));
        map! { "apiVersion": api, "kind": kind, "metadata": metadata }
    }

    /// The objects that create the Secret with the mesh key, unless it exists.
    pub(crate) fn keys(&self) -> Vec<Map> {
        let rule = map! { "apiGroups": list![""], "resources": list!["secrets"], "verbs": list!["create"] }.about(
            "Create the mesh key. This cannot read or change any Secret. Kubernetes cannot restrict it to a name.",
        );
        let labels = format!("--labels={}", self.labels.selector_text());
        self.job("keys", vec![rule], list!["setup", "keys", names::keys(self.name), labels], Vec::new())
    }

    /// The Job that creates the generated Secrets, and the pilots' permission to keep them current. It replaces [`Self::keys`].
    /// It creates none if the default of an `omitted` field would change an existing cluster.
    pub(crate) fn access(&self, access: &AccessSpec, omitted: &[Field]) -> Vec<Map> {
        let rule = |resource: &str, verbs: Value| map! { "apiGroups": list![""], "resources": list![resource], "verbs": verbs };
        // A rule with an empty list of names would apply to all Secrets.
        let on_secrets = |names: BTreeSet<String>, verbs: Value| {
            (!names.is_empty()).then(|| rule("secrets", verbs).with("resourceNames", Some(Vec::from_iter(names))))
        };
        let mut rules = Vec::from_iter(on_secrets(access.maintained_secrets(), list!["get", "update"]));
        rules.extend(on_secrets(access.password_secrets(), list!["get"]));
        let mut objects = Vec::new();
        if !rules.is_empty() {
            let account = self.account();
            let mut own = rules.clone();
            if access.follow.is_some() {
                let state = vec![follow_state_name(&access.cluster)];
                own.push(rule("configmaps", list!["get", "update"]).with("resourceNames", Some(state)));
            }
            objects.extend(self.role(&format!("{}-secrets", self.name), own, account.unwrap_or_default()));
        }
        rules.extend(on_secrets(access.generated.iter().chain(&access.client_tls).cloned().collect(), list!["get"]));
        rules.push(rule("secrets", list!["create"]));
        rules.push(rule("persistentvolumeclaims", list!["list"]).about("Find data that new passwords would not open."));
        let mut args = vec!["create-secrets".to_owned(), access.to_argument()];
        if !omitted.is_empty() {
            rules.push(rule("configmaps", list!["get"]).with("resourceNames", Some(vec![names::record(self.name)])));
            args.push(format!("--omitted={}", Field::list(omitted)));
        }
        objects.extend(self.job("keys", rules, Value::from(args), Vec::new()));
        objects
    }

    /// The Service Binding Secret, and the objects that copy the credentials and the CA into it. `cluster` is the name
    /// that the database itself has for the cluster, and `account` lists the entries to copy from `credentials`. The
    /// Services are that for clients and the headless one.
    pub(crate) fn binding(
        &self,
        (service, headless): (&str, &str),
        credentials: Option<&String>,
        account: &[&str],
        tls: Option<&String>,
        members: u32,
        cluster: &str,
    ) -> Vec<Map> {
        let (name, kind) = (format!("{}-binding", self.name), self.profile.name);
        let host = names::service_host(service, self.namespace);
        let port = self.profile.client_port;
        let url = |host: &str| format!("http{}://{host}:{}", if tls.is_some() { "s" } else { "" }, port.number);
        let uri = url(&host);
        let entries = map! {
            "type": kind,
            "provider": "pilotmesh",
            "host": &host,
            "port": port.number.to_string(),
            "ssl": tls.is_some().to_string(),
        };
        let mut secret = self.object("v1", "Secret", &name);
        secret.set("type", format!("servicebinding.io/{kind}"));
        // Spring Cloud Bindings reads `uris` and `contact-points`.
        let domain = names::service_host(headless, self.namespace);
        let hosts = (0..members).map(|ordinal| format!("{}-{ordinal}.{domain}", self.name));
        let entries = match (port.name, self.profile.rendering.cluster_parameter) {
            (_, Some(parameter)) => {
                let addresses: Vec<String> = hosts.map(|host| format!("{host}:{}", port.number)).collect();
                let encryption = if tls.is_some() { "&tls=true" } else { "" };
                entries
                    .with("uri", Some(format!("{kind}://{}/?{parameter}={cluster}{encryption}", addresses.join(","))))
            }
            _ if self.profile.rendering.binding_lists_members => {
                let urls: Vec<String> = hosts.map(|host| url(&host)).collect();
                entries.with("uri", Some(&uri)).with("endpoints", Some(urls.join(",")))
            }
            _ if self.profile.rendering.binding_has_uri => {
                let addresses: Vec<String> = hosts.map(|host| format!("{host}:{}", port.number)).collect();
                let of_members = |query: &str| format!("{kind}://{}/?{query}", addresses.join(","));
                entries
                    .with("uri", Some(format!("{kind}://{host}:{}", port.number)))
                    .with("members-uri", self.profile.rendering.members_uri.map(of_members))
            }
            ("http", None) => entries.with("uri", Some(&uri)).with("uris", Some(&uri)),
            _ => entries.with("contact-points", Some(&host)),
        };
        secret.set("stringData", entries);
        let source = |(secret, keys): (Option<&String>, &[&str])| {
            let items: Vec<Map> = keys.iter().map(|key| map! { "key": *key, "path": *key }).collect();
            Some(map! { "secret": map! { "name": secret?, "items": items } })
        };
        let sources = [(credentials, account), (tls, &["ca.crt"][..])].into_iter().filter_map(source);
        let rule = map! {
            "apiGroups": list![""],
            "resources": list!["secrets"],
            "resourceNames": list![&name],
            "verbs": list!["patch"],
        };
        // It also runs without sources, to remove credentials that are no longer configured.
        [vec![secret], self.job("bind", vec![rule], list!["setup", "binding", &name, SOURCES_AT], sources.collect())]
            .concat()
    }

    /// The Job that runs `pilot first-size` with these arguments. The pilots' Role has the permissions for it.
    pub(crate) fn first_size(&self, args: Vec<String>, omitted: &[Field]) -> Map {
        self.sync(args, omitted)
            .about("Gives a new StatefulSet its first size. It has no `replicas`, because the pilots own that field.")
    }

    /// The Job that repairs pods in place of [`Self::first_size`], and never scales.
    pub(crate) fn repair_pods(&self, omitted: &[Field]) -> Map {
        self.sync(vec!["repair-pods".to_owned(), self.name.to_owned()], omitted)
            .about("Recreates outdated pods that have never started. There may be no running pilot to do so.")
    }

    fn sync(&self, args: Vec<String>, omitted: &[Field]) -> Map {
        let repair = map! { "name": "PILOT_REPAIR_PODS", "value": "true" };
        let account = self.account().map_or_else(|| names::account(self.name), str::to_owned);
        let mut pod = self.job_pod(&account, Value::from(args), Vec::new());
        if let Some(Value::List(containers)) = pod.get_mut("containers") {
            containers.iter_mut().filter_map(Value::map_mut).for_each(|one| one.append("env", [repair.clone()]));
        }
        self.job_of(&format!("{}-sync", self.name), pod.with("automountServiceAccountToken", Some(true)), omitted)
    }

    /// The pilots' ServiceAccount.
    fn account(&self) -> Option<&'a str> {
        let pod = self.pod;
        ["serviceAccountName", "serviceAccount"].into_iter().find_map(|field| pod.text_at(&[field]))
    }

    /// A Role, and its binding to this ServiceAccount.
    fn role(&self, name: &str, rules: Vec<Map>, account: &str) -> [Map; 2] {
        let rbac = |kind| self.object("rbac.authorization.k8s.io/v1", kind, name);
        let role = map! { "apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": name };
        let subject = map! { "kind": "ServiceAccount", "name": account }.with("namespace", self.namespace);
        [
            rbac("Role").with("rules", Some(rules)),
            rbac("RoleBinding").with("roleRef", Some(role)).with("subjects", Some(list![subject])),
        ]
    }

    fn job(&self, purpose: &str, rules: Vec<Map>, args: Value, sources: Vec<Map>) -> Vec<Map> {
        let name = format!("{}-{purpose}", self.name);
        let [role, binding] = self.role(&name, rules, &name);
        let job = self.job_of(&name, self.job_pod(&name, args, sources), &[]);
        vec![self.object("v1", "ServiceAccount", &name), role, binding, job]
    }

    fn job_of(&self, name: &str, pod: Map, omitted: &[Field]) -> Map {
        // A service mesh's proxy would keep the Job from completing.
        let metadata = map! {
            "labels": map! {
                "app.kubernetes.io/part-of": "pilotmesh",
                "pilotmesh.io/set": self.name,
                "sidecar.istio.io/inject": "false",
            },
            "annotations": map! { "linkerd.io/inject": "disabled" },
        };
        let template = map! { "metadata": metadata, "spec": pod };
        // A Job's template is immutable, so another template needs another name.
        let mut identity = json!(template);
        if !omitted.is_empty() {
            // The deployment that ends a hold must run the Job again, even if the finished one has not expired yet.
            identity["omitted"] = json!(Field::list(omitted));
        }
        let mut job = self.object("batch/v1", "Job", &format!("{name}-{:.5}", digest(&identity)));
        if let Some(metadata) = job.get_mut("metadata").and_then(Value::map_mut) {
            metadata.set("annotations", map! { "argocd.argoproj.io/hook": "Sync" });
        }
        job.with("spec", Some(map! { "ttlSecondsAfterFinished": 60, "template": template }))
    }

    /// Makes a pod run where and as whom the members do.
    pub(crate) fn placed(&self, pod: Map) -> Map {
        copy(
            pod,
            self.pod,
            &["securityContext", "imagePullSecrets", "priorityClassName", "nodeSelector", "tolerations"],
        )
    }

    fn job_pod(&self, account: &str, args: Value, sources: Vec<Map>) -> Map {
        let install = self.pod.list_at(&["initContainers"]).iter().find(|container| container.name() == Some(INSTALL));
        let container =
            map! { "name": "setup", "args": args, "env": list![pod::downward("POD_NAMESPACE", "metadata.namespace")] };
        let fields = ["image", "imagePullPolicy", "resources", "securityContext"];
        let mut container = copy(container, install.unwrap_or(&Value::Nothing), &fields);
        let spec = map! { "restartPolicy": "Never", "serviceAccountName": account, "enableServiceLinks": false };
        let mut spec = self.placed(spec);
        if !sources.is_empty() {
            container.set("volumeMounts", list![pod::reads("sources", SOURCES_AT)]);
            spec.set("volumes", list![map! { "name": "sources", "projected": map! { "sources": sources } }]);
        }
        spec.with("containers", Some(list![container]))
    }
}

fn copy(to: Map, from: &Value, fields: &[&str]) -> Map {
    fields.iter().fold(to, |to, field| to.with(field, from.at(&[field]).cloned()))
}
