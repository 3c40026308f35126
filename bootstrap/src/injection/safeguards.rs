//! The safe defaults of an injection, and what it must not change in a cluster that runs.
//!
//! An omitted flag selects the safe behaviour for a new cluster, and the present one for a cluster that is adopted or
//! has pilots. The command works offline, so it stops if it cannot tell which of those applies.

use super::edit::{Editor, Step, find, keys};
use super::facts::in_pod;
use super::{Companions, Options, annotation, companions, log_of, protection, size};
use crate::access::ACCESS_VARIABLE;
use crate::manifest::tree::{Map, Value, list, map};
use crate::pod;
use policies::policy::fault::{Fault, FaultKind, Position};

/// The StatefulSet's annotation with the last [`Admit`].
const ADMITS: &str = "pilotmesh.io/network-clients";
const NODE: &str = "kubernetes.io/hostname";
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";

/// The user's choices. `None` is an omitted flag.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Safeguards {
    /// Whether to generate the passwords and the certificate that no other flag names.
    pub secure: Option<bool>,
    /// Whether the pilots own `replicas`, and follow the manifest's count.
    pub follow_members: Option<bool>,
    /// Whether each member needs a node of its own.
    pub separate_nodes: Option<bool>,
    /// Whom the NetworkPolicy admits as clients.
    pub clients: Option<Admit>,
    /// The other namespaces that may read the state port.
    pub state_namespaces: Vec<String>,
    /// Whether the user accepts backups without a key.
    pub allows_plain_backups: bool,
    /// Whether the output has room for a PodDisruptionBudget and a NetworkPolicy.
    pub adds_objects: bool,
}

/// Whom the NetworkPolicy admits as clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admit {
    /// Pods in the same namespace.
    Namespace,
    /// Those among them with the label `pilotmesh.io/client-of`.
    Labelled,
    /// Any client that can reach the pods.
    Anybody,
    /// No NetworkPolicy is added.
    Unmanaged,
}

impl Admit {
    /// Every choice.
    pub const ALL: [Self; 4] = [Self::Namespace, Self::Labelled, Self::Anybody, Self::Unmanaged];

    /// The value of `--network-clients`.
    pub fn word(self) -> &'static str {
        match self {
            Self::Namespace => "namespace",
            Self::Labelled => "labelled",
            Self::Anybody => "anybody",
            Self::Unmanaged => "unmanaged",
        }
    }

    /// The choice with this [`Self::word`].
    pub fn parse(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|choice| choice.word() == word)
    }
}

/// What an injection does about each safeguard. The default is nothing.
#[derive(Debug, Default)]
pub(super) struct Decided {
    pub(super) secure: bool,
    pub(super) follows_members: bool,
    /// The terms of the pods' required anti-affinity.
    anti_affinity: Option<Value>,
    /// Whom a NetworkPolicy admits, unless the manifest has its own or the output has no room for one.
    pub(super) clients: Option<Admit>,
    /// Why the injection must stop. It reports them together with the manifest's other faults.
    pub(super) faults: Vec<Fault>,
}

/// The StatefulSet that is injected.
pub(super) struct Input<'a> {
    /// As it was given, with the pilots of an earlier injection.
    pub(super) given: &'a Map,
    /// Without those.
    pub(super) plain: &'a Value,
    pub(super) others: &'a [&'a Map],
    pub(super) options: &'a Options,
}

impl Input<'_> {
    pub(super) fn decide(&self) -> Decided {
        let Some(flags) = &self.options.safeguards else {
            return Decided { secure: self.options.secure, ..Decided::default() };
        };
        let given = Value::from(self.given.clone());
        let is_new = !self.options.adopt && annotation(self.given).is_none();
        let names_secrets = self.options.credentials.is_some() && self.options.tls.is_some();
        let secure_by_default = if is_new { !names_secrets } else { generates_secrets(&given) };
        let needs_policy = flags.adds_objects && !protection::has_own_network_policy(self.plain, self.others);
        let clients = flags.clients.or_else(|| self.default_clients(&given, is_new));
        let mut decided = Decided {
            secure: flags.secure.unwrap_or(secure_by_default),
            follows_members: flags.follow_members.unwrap_or_else(|| size::wanted(self.given).is_some()),
            anti_affinity: self.anti_affinity(flags, &given, is_new),
            clients: if needs_policy { clients } else { None },
            faults: Vec::new(),
        };

        let mut missing = Vec::new();
        if is_new && flags.follow_members.is_none() {
            decided.faults.push(self.ambiguity(flags, &decided));
            decided.secure = flags.secure == Some(true);
            return decided;
        }
        if decided.secure && self.options.companions != Companions::All {
            let own =
                "name your own Secrets with --credentials-secret and --tls-secret, or go without with --secure=false";
            missing.push(format!("--all, to generate the passwords and the certificate (or {own})"));
            decided.secure = false;
        } else if !decided.secure && flags.secure.is_none() {
            missing.extend(self.dropped_secrets(&given));
        }
        if decided.follows_members && self.options.group.is_some() {
            missing.push("--follow-members=false, because each adopted pool is scaled by its `replicas`".to_owned());
        }
        if needs_policy && clients.is_none() {
            let own = "if a NetworkPolicy of yours restricts the pods, add it to the input instead";
            missing.push(format!("--network-clients anybody, to lock no client out ({own})"));
        }
        if self.lacks_backup_key(flags) {
            let key = "or name a key with --backup-encryption-secret or --backup-kms-key";
            missing.push(format!("--backup-encryption none, to leave the backups readable ({key})"));
        }
        if !missing.is_empty() {
            let rule = "make the choices that have no safe default";
            decided.faults.push(fault("the command line", "incomplete", rule, format!("add {}", missing.join("; "))));
        }
        decided
    }

    /// A policy that admits a namespace would lock clients out. One that admits anybody would undo a policy that is not
    /// in the input. Only `pilot adopt` has seen them all.
    fn default_clients(&self, given: &Value, is_new: bool) -> Option<Admit> {
        if is_new {
            return Some(Admit::Namespace);
        }
        let earlier = given.text_at(&["metadata", "annotations", ADMITS]).and_then(Admit::parse);
        earlier.or(self.options.is_applied.then_some(Admit::Anybody))
    }

    fn anti_affinity(&self, flags: &Safeguards, given: &Value, is_new: bool) -> Option<Value> {
        let at = anti_affinity_path();
        let was_added = log_of(self.given).is_some_and(|log| log.iter().any(|change| change.at == at));
        let earlier = if was_added { find(given, &at).cloned() } else { None };
        let is_wanted = flags.separate_nodes.unwrap_or(earlier.is_some() || (is_new && !places_pods(self.plain)));
        if !is_wanted {
            return None;
        }
        if earlier.is_some() {
            return earlier;
        }
        if find(self.plain, &at).is_some() {
            return None;
        }
        let members = map! { "matchLabels": companions::selector(self.plain)?.clone() };
        Some(list![map! { "topologyKey": NODE, "labelSelector": members }])
    }

    /// `kubectl apply` resets `replicas` to 1 if the previous manifest had that field, and no pilot can prevent it. A
    /// manifest without pilots does not show whether they were injected into it before, as they are at each deployment.
    fn ambiguity(&self, flags: &Safeguards, decided: &Decided) -> Fault {
        let mut keeping = vec!["--follow-members=false"];
        if decided.secure && flags.secure.is_none() {
            keeping.push("--secure=false");
        }
        if decided.anti_affinity.is_some() && flags.separate_nodes.is_none() {
            keeping.push("--separate-nodes=false");
        }
        if decided.clients.is_some() && flags.clients.is_none() {
            keeping.push("--network-clients unmanaged");
        }
        if self.lacks_backup_key(flags) {
            keeping.push("--backup-encryption none");
        }
        let remedy = format!(
            "for a new cluster, add --follow-members. If it runs with pilotmesh 0.4.0 or older, add these flags to keep \
             it as it is: {}",
            keeping.join(" ")
        );
        let rule = "be set, because `pilot inject` cannot see whether this cluster already runs";
        fault("--follow-members", "missing", rule, remedy)
    }

    /// The flags of the earlier injection without which the server would lose a login or its certificate.
    fn dropped_secrets(&self, given: &Value) -> Vec<String> {
        let secrets = [
            (pod::CREDENTIALS, "--credentials-secret", &self.options.credentials),
            (pod::SUPERUSER, "--superuser-secret", &self.options.superuser),
            (pod::CLIENT_TLS, "--tls-secret", &self.options.tls),
        ];
        let mut dropped = Vec::new();
        for (volume, flag, named) in secrets {
            let mut at = in_pod(&["volumes"]);
            at.push(Step::named(volume));
            // A Secret that the manifest's own flags name is mounted again without a flag.
            let is_own = |name: &&str| {
                let mut volumes = self.plain.list_at(&["spec", "template", "spec", "volumes"]).iter();
                volume == pod::CLIENT_TLS && volumes.any(|own| own.text_at(&["secret", "secretName"]) == Some(name))
            };
            let mounted = find(given, &at).and_then(|volume| volume.text_at(&["secret", "secretName"]));
            if let Some(name) = mounted.filter(|name| named.is_none() && !is_own(name)) {
                dropped.push(format!("{flag} {name}, as in the earlier injection (or drop it with --secure=false)"));
            }
        }
        dropped
    }

    fn lacks_backup_key(&self, flags: &Safeguards) -> bool {
        let has_kms_key = self.options.backup_options.kms_key.is_some();
        let is_plain = self.options.backup.as_ref().is_some_and(|backup| backup.encryption_secret.is_none());
        is_plain && !has_kms_key && !flags.allows_plain_backups
    }
}

impl Decided {
    /// Makes the StatefulSet's edits.
    pub(super) fn apply(&self, editor: &mut Editor, options: &Options) {
        if let Some(terms) = &self.anti_affinity {
            editor.set(&anti_affinity_path(), terms.clone());
        }
        if let Some(clients) = self.clients {
            editor.set(&keys(&["metadata", "annotations", ADMITS]), clients.word());
        }
        if self.follows_members {
            size::hand_over(editor, options.restore_from.is_some());
        }
    }
}

fn anti_affinity_path() -> Vec<Step> {
    in_pod(&["affinity", "podAntiAffinity", REQUIRED])
}

/// Whether the manifest says how its pods share nodes.
pub(crate) fn places_pods(set: &Value) -> bool {
    let pod = set.at(&["spec", "template", "spec"]).unwrap_or(&Value::Nothing);
    let mut constraints = pod.list_at(&["topologySpreadConstraints"]).iter();
    pod.at(&["affinity", "podAntiAffinity"]).and_then(Value::map).is_some_and(|rules| !rules.is_empty())
        || constraints.any(|constraint| constraint.text_at(&["topologyKey"]) == Some(NODE))
        || pod.text_at(&["nodeSelector", NODE]).is_some()
        || pod.text_at(&["nodeName"]).is_some()
}

fn generates_secrets(set: &Value) -> bool {
    ["initContainers", "containers"].into_iter().any(|list| {
        let mut at = in_pod(&[list]);
        at.extend([Step::named(pod::PILOT), Step::key("env"), Step::named(ACCESS_VARIABLE)]);
        find(set, &at).is_some()
    })
}

fn fault(path: &str, found: &str, rule: &str, remedy: String) -> Fault {
    Fault {
        at: Position::START,
        path: path.to_owned(),
        kind: FaultKind::Missing,
        found: found.to_owned(),
        rule: rule.to_owned(),
        remedy,
    }
}
