//! What the resources of databases of voters share.

use super::reader::{Found, Reader};
use super::{Metadata, validate};
use crate::manifest::Map;
use crate::manifest::node::NodeExt;
use crate::manifest::tree::map;
use crate::names;
use crate::pod;
use crate::profile::Profile;
use crate::profile::rules::matches;

/// Why most of them require the namespace.
pub(crate) const NAMESPACE_RULE: &str = "be set, because it is part of the members' host names";
/// The remedy for a `tls` without its one certificate.
pub(crate) const ADD_CLIENT: &str = "add the line \"client: { secret: orders-tls }\", which members use too";

/// Checks the version, the policy and the number of members.
pub(crate) fn validate(reader: &mut Reader, spec: &Found<'_>, version_remedy: &str) {
    let versions = reader.profile.versions;
    let rule = format!("be {}", versions.description);
    validate::version(reader, spec, |version| matches(versions.pattern, version), &rule, version_remedy);
    let members = validate::members(reader, spec);
    validate::policy(reader, spec, members);
}

/// The DNS name of the cluster's headless Service.
pub(crate) fn domain(metadata: &Metadata) -> String {
    names::service_host(&names::members(&metadata.name), metadata.namespace.as_deref())
}

/// The start of `driver.yaml` for a data volume at this path.
pub(crate) fn directories(volume: &str) -> Map {
    map! { "volume": volume, "config": format!("{}/config", pod::RUN_AT) }
}

/// The `tls` section of `driver.yaml` for a database with one certificate.
pub(crate) fn one_certificate(profile: &Profile) -> Map {
    let [certificate, _] = profile.tls_directories();
    map! { "client": map! { "secret": certificate } }
}

/// The warning for an even number of voters.
pub(crate) fn even_size_warning(field: &str, members: u32) -> Option<String> {
    if members == 0 || !members.is_multiple_of(2) {
        return None;
    }
    Some(format!("{field} is {members}, which tolerates no more failures than {}: use an odd number", members - 1))
}

/// Warns of an even `members`.
pub(crate) fn warn_of_even_size(spec: &Found<'_>, warnings: &mut Vec<String>) {
    let members = spec.node.scalar_at("members").and_then(|members| members.parse().ok());
    warnings.extend(members.and_then(|members| even_size_warning("spec.members", members)));
}
