//! `pilot inject --secure`: generated Secrets for the flags that the user has left out.

use super::companions::{identity, selects};
use super::facts::{Facts, Judge};
use super::{Injection, Options};
use crate::access::{AccessSpec, Generated};
use crate::manifest::Value;
use crate::names;
use std::collections::BTreeSet;

/// The options with the names of the generated Secrets, if the user has asked for those.
pub(super) fn with_defaults(injection: &dyn Injection, set: &Value, options: &Options) -> Options {
    let mut options = options.clone();
    if options.secure {
        let name = set.text_at(&["metadata", "name"]).unwrap_or_default();
        options.credentials.get_or_insert_with(|| Generated::PilotLogin.name(name));
        options.tls.get_or_insert_with(|| Generated::Certificate.name(name));
        options.superuser.get_or_insert_with(|| Generated::AdminLogin.name(name));
        if !injection.translates_configuration() {
            options.settings.get_or_insert_with(|| names::settings(name));
        }
    }
    options
}

/// The flag with which the user has asked for TLS.
pub(super) fn tls_flag(judge: &Judge<'_>, options: &Options) -> &'static str {
    let is_generated = judge.options.secure && options.tls == Some(Generated::Certificate.name(judge.own_name()));
    if is_generated { "--secure" } else { "--tls-secret" }
}

/// Whether the user has named the certificate, and so must see to its names.
pub(crate) fn has_own_certificate(judge: &Judge<'_>, options: &Options) -> bool {
    tls_flag(judge, options) != "--secure"
}

/// The Services that the certificate covers: ours, and every one of the input that leads to the pods.
pub(super) fn services(judge: &Judge<'_>, facts: &Facts) -> BTreeSet<String> {
    let name = &facts.set;
    let mut services = BTreeSet::from([name.clone(), names::write_service(name), names::read_service(name)]);
    for other in judge.others {
        if let ("Service", service) = identity(other)
            && let Some(selector) = other.get("spec").and_then(|spec| spec.at(&["selector"])?.map())
            && selects(selector, judge.set)
            && service != names::discovery(name)
        {
            services.insert(service.to_owned());
        }
    }
    services
}

/// What `--secure` generates.
pub(super) fn access(judge: &Judge<'_>, facts: &Facts, options: &Options) -> Option<AccessSpec> {
    if !judge.options.secure || judge.values.is_some() {
        return None;
    }
    let name = &facts.set;
    let mounted = [&options.credentials, &judge.options.superuser, &options.tls];
    let mounted: Vec<&str> = mounted.into_iter().filter_map(Option::as_deref).collect();
    let has_keys = options.keys.is_some() || judge.other("Secret", &names::keys(name)).is_some();
    Some(AccessSpec {
        database: judge.profile.name.to_owned(),
        cluster: name.clone(),
        services: services(judge, facts).into_iter().collect(),
        headless_service: judge.set.text_at(&["spec", "serviceName"]).unwrap_or(name).to_owned(),
        generated: Generated::among(name, &mounted),
        mesh_keys: (!has_keys).then(|| names::keys(name)),
        ..AccessSpec::default()
    })
}
