//! What the objects of one cluster are called, derived from its set's name.

use protocol::id::PilotName;

/// The longest name of a set: that of a pod, with a dash and an ordinal of up to four digits, must be a DNS label of at
/// most 63 characters, and Kubernetes adds a dash and ten more to it as the label of a set's revision.
pub const MAX_SET_CHARS: usize = 52;

/// On a PVC that is mounted as the data directory itself, the subdirectory with everything else. No database uses this name.
pub const SIDE_DIRECTORY: &str = ".pilotmesh";

/// The account the pilots of a set run under; their Role and its binding have the same name.
pub fn account(set: &str) -> String {
    format!("{set}-pilot")
}

/// The Lease of the coordinator.
pub fn lease(set: &str) -> String {
    format!("{set}-pilots")
}

/// The ConfigMap with the record of the cluster.
pub fn record(set: &str) -> String {
    format!("{set}-pilots")
}

/// The ConfigMap with the cluster's document, where it is no object of its own kind.
pub fn document(set: &str) -> String {
    format!("{set}-cluster")
}

/// The ConfigMap with the policy file.
pub fn policy(set: &str) -> String {
    format!("{set}-policy")
}

/// The ConfigMap with the settings of the database's driver.
pub fn settings(set: &str) -> String {
    format!("{set}-settings")
}

/// The Secret with the mesh keys, where no other is named.
pub fn keys(set: &str) -> String {
    format!("{set}-mesh-keys")
}

/// The command that makes the Secret with the mesh keys. It names the key to send with: without that one that is added would send at
/// once, before all pilots have it.
pub fn make_keys(secret: &str) -> String {
    format!(
        "kubectl create secret generic {secret} --from-literal=first=\"$(openssl rand -base64 32)\" --from-literal=primary=first"
    )
}

/// The StatefulSet of a further rack. That of the first has the cluster's name.
pub fn rack(set: &str, rack: &str) -> String {
    format!("{set}-{rack}")
}

/// The further rack whose set has this name, if it can be one of this cluster.
pub fn rack_of<'a>(set: &str, name: &'a str) -> Option<&'a str> {
    name.strip_prefix(set)?.strip_prefix('-').filter(|rack| is_service(rack))
}

/// Whether this can be a pod of this cluster, by its name. It may be one of a neighbour whose name begins alike.
pub fn may_be_pod_of(set: &str, pod: &PilotName) -> bool {
    pod.ordinal().is_some() && (pod.set() == set || rack_of(set, pod.set()).is_some())
}

/// Whether this can be the StatefulSet of an adopted pool: it starts like the first up to that one's last dash, as the official
/// charts name their node groups, or with its whole name.
pub fn may_be_adopted_pool(first: &str, name: &str) -> bool {
    let stem = first.rsplit_once('-').map_or(first, |(stem, _)| stem);
    name != first && name.strip_prefix(stem).is_some_and(|rest| rest.starts_with('-'))
}

/// The headless Service through which members and pilots find each other.
pub fn members(set: &str) -> String {
    format!("{set}-members")
}

/// The DNS name of a Service. Without a namespace, it resolves only in the Service's own.
pub(crate) fn service_host(service: &str, namespace: Option<&str>) -> String {
    match namespace {
        Some(namespace) => format!("{service}.{namespace}.svc"),
        None => service.to_owned(),
    }
}

/// The Service that leads to the caught-up secondaries of a database with a primary.
pub fn read_service(set: &str) -> String {
    format!("{set}-read")
}

/// The Service that leads to the primary of an injected StatefulSet, whose own name the user's Service may have.
pub(crate) fn write_service(set: &str) -> String {
    format!("{set}-primary")
}

/// The Service that `pilot inject` adds if the StatefulSet's own hides pods that are not ready.
pub fn discovery(set: &str) -> String {
    format!("{set}-discovery")
}

/// Whether Kubernetes takes this as the name of an object whose name becomes a DNS label.
pub fn is_label(name: &str) -> bool {
    let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    !name.is_empty() && name.len() <= 63 && name.chars().all(allowed) && !name.starts_with('-') && !name.ends_with('-')
}

/// The same, and not beginning with a digit: what a Service demands.
pub fn is_service(name: &str) -> bool {
    is_label(name) && name.starts_with(|c: char| c.is_ascii_lowercase())
}

/// Whether this can be an image: registry, path, and a tag or digest.
pub fn is_image(name: &str) -> bool {
    name.chars().all(|c| c.is_ascii_alphanumeric() || "._-/:@".contains(c))
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
}

/// A regular expression for [`is_subdomain`].
pub(crate) const SUBDOMAIN: &str = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$";

/// Whether this can be the name of a Secret, a ConfigMap or a PVC.
pub fn is_subdomain(name: &str) -> bool {
    name.len() <= 253 && name.split('.').all(is_label)
}
