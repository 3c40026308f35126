//! The Secrets that are generated for a cluster and its declared users.

use super::Cluster;
use super::reader::{Found, Reader};
use crate::access::tls_mode::TlsMode;
use crate::access::{AccessSpec, Generated, pooler_name};
use crate::names;
use crate::pod::PilotParts;
use std::collections::BTreeSet;

/// Checks that each declared user has a Secret of its own.
pub(super) fn check_secret_names(reader: &mut Reader, spec: &Found<'_>, cluster: &Cluster) {
    let users = cluster.spec.clients.users.as_deref().unwrap_or_default();
    let mut taken: BTreeSet<String> = users.iter().filter_map(|user| user.password_secret.clone()).collect();
    for (user, found) in users.iter().zip(spec.find("users").iter().flat_map(Found::items)) {
        let secret = user.secret_name(&cluster.metadata.name);
        if !names::is_subdomain(&secret) || !taken.insert(secret) {
            reader.beyond(&found, "have a Secret of its own with a valid name", "name one in its field `secret`");
        }
    }
}

/// What the setup Job and the pilots need, unless the cluster neither generates nor declares anything.
pub(super) fn spec_of(cluster: &Cluster, parts: &PilotParts) -> Option<AccessSpec> {
    let name = &cluster.metadata.name;
    let spec = &cluster.spec;
    let features = &spec.features;
    let is_secure = features.secure == Some(true);
    let databases = spec.clients.databases.clone().unwrap_or_default();
    let users = spec.clients.users.clone().unwrap_or_default();
    let follow = spec.clients.import();
    let schema = spec.schema.clone();
    if !is_secure && databases.is_empty() && users.is_empty() && follow.is_none() && schema.objects().is_empty() {
        return None;
    }
    let mut mounted = parts.mounted_secrets();
    mounted.extend(cluster.database.key_file());
    let mut services = vec![name.clone()];
    services.extend(cluster.profile.has_primary.then(|| names::read_service(name)));
    services.extend(spec.pooler.is_some().then(|| pooler_name(name)));
    let declarations = cluster.profile.security.declarations.filter(|_| !users.is_empty());
    let default_datacenter = declarations.and_then(|declarations| declarations.default_datacenter);
    Some(AccessSpec {
        database: cluster.profile.name.to_owned(),
        cluster: name.clone(),
        cluster_name: features.cluster_name.clone().unwrap_or_else(|| name.clone()),
        services,
        headless_service: names::members(name),
        generated: if is_secure { Generated::among(name, &mounted) } else { BTreeSet::new() },
        mesh_keys: cluster.spec.keys.is_none().then(|| names::keys(name)),
        client_tls: if spec.transition.tls_mode == TlsMode::Offer { None } else { parts.client_tls.clone() },
        optional_passwords: spec.transition.optional_passwords,
        certificates: features.certificates.clone().unwrap_or_default(),
        databases,
        users,
        follow,
        schema,
        data_center: default_datacenter.map(|default| parts.data_center.as_deref().unwrap_or(default).to_owned()),
        members: default_datacenter.map(|_| cluster.spec.members),
    })
}
