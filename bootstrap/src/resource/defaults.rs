//! What a spec means by the fields that it omits. The chart's `_defaults.tpl` applies the same defaults to values.

use super::reader::Reader;
use super::secure;
use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use policies::policy::fault::{Fault, FaultKind, Position};
use policies::policy::file::{Entry, Node, Written};
use protocol::defaults::Field;

/// An omitted field that would change a cluster from 0.4.0, or is required since.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Omitted {
    /// The chart's `database`, with the name of the database that it stood for.
    Database(&'static str),
    /// `secure`, in a spec that leaves a password or certificate to be generated.
    Secure,
    /// `followMembers`.
    FollowMembers,
    /// `spread.nodes`.
    SpreadNodes,
    /// `backup.encryption`, in a destination without a key.
    BackupEncryption,
}

impl Omitted {
    /// The line that keeps such a cluster as it is.
    pub fn line(self) -> String {
        match self {
            Self::Database(name) => format!("database: {name}"),
            Self::Secure => Field::Secure.keeping_line().to_owned(),
            Self::FollowMembers => Field::FollowMembers.keeping_line().to_owned(),
            Self::SpreadNodes => Field::SpreadNodes.keeping_line().to_owned(),
            Self::BackupEncryption => "backup: { encryption: none }".to_owned(),
        }
    }
}

/// What a spec has left out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Omissions {
    /// The fields, in the order in which messages list them.
    pub fields: Vec<Omitted>,
    /// Whether the spec has all that 0.4.0 required, so that a cluster of that release may run with it.
    may_be_running: bool,
}

impl Omissions {
    /// Those that have a default, which the pilots and the Jobs check against the cluster.
    pub(crate) fn with_defaults(&self) -> Vec<Field> {
        let with_default = |omitted: &Omitted| match omitted {
            Omitted::Secure => Some(Field::Secure),
            Omitted::FollowMembers => Some(Field::FollowMembers),
            Omitted::SpreadNodes => Some(Field::SpreadNodes),
            Omitted::Database(_) | Omitted::BackupEncryption => None,
        };
        self.fields.iter().filter_map(with_default).collect()
    }

    /// Why manifests must not be printed for this spec.
    ///
    /// `kubectl apply` resets `replicas` to 1 if the previous manifest had that field, and no pilot can prevent it. 0.4.0 refused
    /// `followMembers` in a resource, so a file that has it was written for these defaults.
    pub fn objection_to_manifests(&self) -> Option<String> {
        if !self.may_be_running || !self.fields.contains(&Omitted::FollowMembers) {
            return None;
        }
        let lines: Vec<String> = self.fields.iter().map(|field| field.line()).collect();
        Some(format!(
            "spec.followMembers must be set, because `pilot render` cannot see whether this cluster already runs: for a new \
             cluster, add `followMembers: true`.\n\
             If it was installed with pilotmesh 0.4.0 or older, merge these lines into its spec to keep it as it is:\n  {}",
            lines.join("\n  ")
        ))
    }
}

fn is_secure(spec: &Node) -> bool {
    spec.find("secure").is_some_and(|secure| secure.value == Written::Flag(true))
}

fn has_what_was_required(profile: &Profile, spec: &Node) -> bool {
    let has = |path| spec.find(path).is_some();
    let has_sizes = (has("members") || has("pools")) && has("storage.size") && has("resources.limits.memory");
    let always_has_passwords = profile.security.has_users && !profile.security.has_key_file;
    is_secure(spec) || (has_sizes && (has("authentication") || !always_has_passwords))
}

/// Fills in what a spec leaves out, so that the rest of the code sees a complete one.
pub(super) fn add(profile: &Profile, cluster: &str, spec: &mut Node) -> Omissions {
    let may_be_running = has_what_was_required(profile, spec);
    let mut omitted = Vec::new();
    if spec.find("secure").is_none() && secure::lacks_secrets(profile, cluster, spec) {
        omitted.push(Omitted::Secure);
        set_default(spec, "secure", Written::Flag(true));
    }
    // It is not written out, so that a CRD without this field still takes the resource.
    if spec.find("followMembers").is_none() {
        omitted.push(Omitted::FollowMembers);
    }
    if spec.find("spread.nodes").is_none() {
        omitted.push(Omitted::SpreadNodes);
        set_default(spec, "spread.nodes", Written::Text("required".to_owned()));
    }
    let choices = ["backup.encryptionSecret", "backup.kmsKey", "backup.encryption"];
    if spec.find("backup.destination").is_some() && choices.iter().all(|path| spec.find(path).is_none()) {
        omitted.push(Omitted::BackupEncryption);
    }
    add_sizes(profile, spec);
    if is_secure(spec) {
        secure::add_defaults(profile, cluster, spec);
    }
    Omissions { fields: omitted, may_be_running }
}

/// Sizes for a trial.
fn add_sizes(profile: &Profile, spec: &mut Node) {
    if spec.find("pools").is_none() {
        set_default(spec, "members", Written::Whole(3));
    }
    // A spec with a memory limit and without `secure` may have running pods, which a new request would restart.
    let may_add_request = is_secure(spec) || spec.find("resources.limits.memory").is_none();
    let memory = spec.scalar_at("resources.requests.memory").unwrap_or_else(|| profile.security.memory.to_owned());
    set_default(spec, "resources.limits.memory", Written::Text(memory));
    // Without a request, a busy node gives the database a tenth of its pilot's share.
    if may_add_request && spec.find("resources.limits.cpu").is_none() {
        set_default(spec, "resources.requests.cpu", Written::Text("100m".to_owned()));
    }
    set_default(spec, "storage.size", Written::Text("10Gi".to_owned()));
}

/// A parent of the wrong type is left for the reader to report.
pub(crate) fn set_default(node: &mut Node, path: &str, value: Written) {
    if let Some((parent, rest)) = path.split_once('.') {
        set_default(node, parent, Written::Map(Vec::new()));
        if let Some(parent) = node.find_mut(parent) {
            set_default(parent, rest, value);
        }
        return;
    }
    let at = node.at;
    if node.find(path).is_none()
        && let Written::Map(entries) = &mut node.value
    {
        entries.push(Entry { key: Node { at, value: Written::Text(path.to_owned()) }, value: Node { at, value } });
    }
}

/// The errors for those that are required. The first lists the other lines too, so that an upgrade is not refused twice.
pub(crate) fn missing(profile: &'static Profile, root: &Node, omitted: &[Omitted]) -> Vec<Fault> {
    let mut reader = Reader { profile, faults: Vec::new() };
    let at_backup = root.find("spec.backup").map_or(Position::START, |backup| backup.at);
    let mut report = |at, path, rule, remedy: &str| {
        reader.fault(at, path, FaultKind::Missing, "missing".to_owned(), rule, remedy);
    };
    for field in omitted {
        match field {
            Omitted::Database(_) => {
                let names: Vec<&str> = profile.registry.all.iter().map(|profile| profile.name).collect();
                report(Position::START, "spec.database", "be set", &format!("choose one of {}", names.join(", ")));
            }
            Omitted::BackupEncryption if profile.backs_up_itself => report(
                at_backup,
                "spec.backup.encryption",
                "be set, because the pilots cannot encrypt the snapshots that the server writes",
                "turn on the encryption of the bucket or volume, and write `encryption: none` under backup",
            ),
            Omitted::BackupEncryption => report(
                at_backup,
                "spec.backup.encryptionSecret",
                "be set, or anyone who can read the destination can read all data",
                "name a Secret with a key (docs/tasks/backup.md), set backup.kmsKey, or write `encryption: none` under backup",
            ),
            Omitted::Secure | Omitted::FollowMembers | Omitted::SpreadNodes => {}
        }
    }
    if let Some(first) = reader.faults.first_mut() {
        let lines: Vec<String> = omitted.iter().map(|field| format!("`{}`", field.line())).collect();
        first.remedy = format!(
            "{}. If the cluster was installed with pilotmesh 0.4.0 or older, merge in these lines to keep it as it is: {}",
            first.remedy,
            lines.join(", ")
        );
    }
    reader.faults
}
