//! What `--values` adds to an injection. Rendering makes every part, and this module fits them to the user's StatefulSet.

mod objects;
mod settings;

pub(super) use settings::Settings;

use super::edit::{find, keys};
use super::facts::{Facts, Judge, in_container, in_pod};
use super::{Admit, Companions, Injection, Options, Safeguards, Work, companions, size};
use crate::manifest::{Map, Value};
use crate::names;
use crate::pod::{self, PilotParts};
use crate::resource::render::Render;
use crate::resource::{Apart, Clients, Cluster, Resource, guard};
use policies::policy::fault::quoted;
use policies::policy::file::Node;

/// The annotation of a StatefulSet that was injected with values.
const WITH_VALUES: [&str; 3] = ["metadata", "annotations", "pilotmesh.io/with-values"];

/// Valid values that agree with the StatefulSet.
pub(crate) struct Values {
    pub(crate) cluster: Cluster,
    pub(crate) resource: &'static dyn Resource,
    /// The normalized resource that `cluster` was read from.
    pub(crate) root: Node,
    /// The values without defaults, and with those that only the chart has.
    pub(crate) written: Value,
    pub(crate) warnings: Vec<String>,
}

impl Values {
    fn render(&self) -> Render<'_> {
        Render::of(&self.cluster)
    }

    /// The flags that these values stand for, beside the `given` ones that find the database.
    pub(crate) fn options(&self, injection: &dyn Injection, given: &Options) -> Options {
        let spec = &self.cluster.spec;
        let features = &spec.features;
        let parts = self.render().parts();
        let is_translated = injection.translates_configuration();
        // Such a server takes passwords only together with a certificate, which may be for the members alone.
        let for_members = parts.internode_tls.filter(|_| injection.security_is_fixed() && !is_translated);
        let network = spec.network.as_ref();
        let safeguards = Safeguards {
            secure: Some(features.secure == Some(true)),
            follow_members: Some(features.follows_members()),
            separate_nodes: Some(spec.spread.nodes == Some(Apart::Required)),
            clients: Some(self.clients()),
            state_namespaces: network.and_then(|network| network.state_namespaces.clone()).unwrap_or_default(),
            // The values' own check has required a choice.
            allows_plain_backups: true,
            adds_objects: true,
        };
        Options {
            set: given.set.clone(),
            container: given.container.clone(),
            claim_template: given.claim_template.clone(),
            known_layout: given.known_layout,
            profile: Some(self.cluster.profile),
            image: parts.image,
            pull_policy: parts.pull_policy,
            sidecar: parts.sidecar,
            settings: parts.settings.filter(|_| !is_translated),
            keys: spec.keys.as_ref().map(|keys| keys.secret.clone()),
            credentials: parts.credentials,
            superuser: parts.superuser,
            tls: parts.client_tls.or(for_members),
            backup: features.backup.as_ref().map(|backup| backup.storage.clone()),
            backup_options: features.backup.as_ref().map(|backup| backup.options.clone()).unwrap_or_default(),
            restore_from: features.restore_from.clone(),
            follow: spec.clients.archive().cloned(),
            safeguards: Some(safeguards),
            companions: Companions::All,
            platform_ids: spec.pod.as_ref().is_some_and(|pod| pod.platform_ids == Some(true)),
            ..Options::default()
        }
    }

    fn clients(&self) -> Admit {
        if self.written.at(&["networkPolicy"]) == Some(&Value::Flag(false)) {
            return Admit::Unmanaged;
        }
        match self.cluster.spec.network.as_ref().and_then(|network| network.clients) {
            None | Some(Clients::Namespace) => Admit::Namespace,
            Some(Clients::Labelled) => Admit::Labelled,
            Some(Clients::Anybody) => Admit::Anybody,
        }
    }

    /// Gives a StatefulSet without pilots the `members` of the values, if they have any.
    pub(super) fn resize(&self, set: &mut Map) {
        if self.written.at(&["members"]).is_some()
            && let Some(spec) = set.get_mut("spec").and_then(Value::map_mut)
        {
            spec.set("replicas", self.cluster.spec.members);
        }
    }

    /// Whether the members accept TLS without using it yet, which is how a running cluster gets it.
    pub(super) fn offers_tls(&self) -> bool {
        self.written.text_at(&["tls", "mode"]) == Some("offer")
    }

    pub(super) fn has_internode_tls(&self) -> bool {
        self.render().parts().internode_tls.is_some()
    }

    /// Refuses what the rest of the input contradicts.
    pub(super) fn check(&self, judge: &mut Judge<'_>, facts: &Facts) {
        let has = |path: &[&str]| self.written.at(path).is_some();
        let namespace = keys(&["metadata", "namespace"]);
        if has(&["monitoring"]) && find(judge.set, &namespace).is_none() {
            judge.missing(&namespace, "be set for `monitoring`, whose alerts select it", "add it to the StatefulSet");
        }
        if let Some(account) = facts.account.as_ref().filter(|_| has(&["serviceAccount"])) {
            let rule = "be absent, because the values have `serviceAccount`";
            let remedy = "move that value's labels and annotations to your own ServiceAccount";
            judge.conflict(&in_pod(&["serviceAccountName"]), &quoted(account), rule, remedy);
        }
        let own = judge.injection.datacenter(judge, &facts.container);
        if let Some(named) = self.written.text_at(&["dataCenter"]).filter(|named| own.as_deref() != Some(*named)) {
            let rule = format!("name the same datacenter as the values' `dataCenter`, {}", quoted(named));
            let found = own.map_or_else(|| "without a datacenter".to_owned(), |own| format!("in {}", quoted(&own)));
            judge.conflict(&in_container(&facts.container, &[]), &found, &rule, "change one of the two");
        }
        if has(&["network"]) && super::protection::has_own_network_policy(judge.set, judge.others) {
            let rule = "be omitted, because a NetworkPolicy of the input restricts the pods";
            judge.conflict(&keys(&["the value `network`"]), "set", rule, "remove one of the two");
        }
        let had_it = judge.earlier.iter().any(|volume| volume == pod::INTERNODE_TLS);
        if judge.had_pilots && facts.translation.is_some() && self.has_internode_tls() && !had_it {
            let rule = "be off as in the earlier injection, because members with and without it cannot communicate";
            let remedy = "keep the earlier flags, or set `secure: false` and leave `tls.internode` out";
            judge.conflict(&keys(&["TLS between the members"]), "new", rule, remedy);
        }
        let scales = has(&["policy", "scale", "target"]) || has(&["policy", "scale", "schedule"]);
        let replicas = keys(&["spec", "replicas"]);
        if scales && !self.cluster.spec.features.follows_members() && find(judge.set, &replicas).is_some() {
            let rule = "be left to the pilots, because the policy scales, and `kubectl apply` would undo that";
            judge.conflict(&replicas, "set", rule, "remove `followMembers: false` from the values");
        }
    }

    /// Makes the pod mount the certificates that the values name.
    pub(super) fn add_certificates(&self, facts: &mut Facts) {
        let Some(translation) = &mut facts.translation else { return };
        if let Some(secret) = &self.render().parts().internode_tls {
            translation.internode_tls = Some(pod::secret_volume(pod::INTERNODE_TLS, secret));
        }
    }

    /// Completes the pilot's parts, after the database has.
    pub(super) fn configure(&self, facts: &Facts, parts: &mut PilotParts) {
        let rendered = self.render().parts();
        parts.settings = Some(names::settings(&parts.set));
        parts.resources = rendered.resources;
        if facts.translation.is_none() {
            parts.client_tls = rendered.client_tls;
            parts.internode_tls = rendered.internode_tls;
        }
    }

    /// Makes the StatefulSet's remaining edits, and completes the pilot's container.
    pub(super) fn bring(&self, work: &mut Work, agent: &mut Map) {
        let render = self.render();
        agent.append("volumeMounts", render.application_mount());
        for mount in render.database_secret_mounts() {
            work.editor.append(&in_container(&work.container, &["volumeMounts"]), "mountPath", mount);
        }
        for volume in render.database_secret_volumes() {
            work.bring_volume(volume);
        }
        let selector = companions::selector(work.editor.root()).cloned().unwrap_or_default();
        if let Some(constraints) = render.spread(&selector) {
            work.editor.set(&in_pod(&["topologySpreadConstraints"]), constraints);
        }
        work.editor.set(&keys(&WITH_VALUES), "true");
        for entry in guard::annotations(&self.cluster.spec).entries() {
            work.editor.set(&size::annotation(&entry.key), entry.value.clone());
        }
    }
}

/// Flags would take away what the earlier values declared.
pub(super) fn check_not_forgotten(judge: &mut Judge<'_>, given: &Value) {
    if judge.values.is_none() && given.at(&WITH_VALUES).is_some() {
        let rule = "be given as in the earlier injection, or the cluster would lose its settings and users";
        judge.missing(&keys(&["--values"]), rule, "pass the same file");
    }
}
