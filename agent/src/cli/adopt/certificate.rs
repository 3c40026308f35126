//! What a certificate is valid for.

use std::net::IpAddr;
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::der::oid::db::rfc5280::ID_KP_CLIENT_AUTH;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{ExtendedKeyUsage, SubjectAltName};

/// Its DNS names and IP addresses.
pub(super) fn names(der: &[u8]) -> Vec<String> {
    let Ok(certificate) = Certificate::from_der(der) else { return Vec::new() };
    let Ok(Some((_, SubjectAltName(names)))) = certificate.tbs_certificate().get_extension() else { return Vec::new() };
    names.iter().filter_map(written).collect()
}

fn written(name: &GeneralName) -> Option<String> {
    if let GeneralName::DnsName(host) = name {
        return Some(host.as_str().to_ascii_lowercase());
    }
    let GeneralName::IpAddress(address) = name else { return None };
    let short = <[u8; 4]>::try_from(address.as_bytes()).map(IpAddr::from);
    let long = <[u8; 16]>::try_from(address.as_bytes()).map(IpAddr::from);
    Some(short.or(long).ok()?.to_string())
}

/// Those of `wanted` for which it is not valid, as a list, if there are any.
pub(super) fn missing_names(der: &[u8], mut wanted: Vec<String>) -> Option<String> {
    let own = names(der);
    let has_wildcard =
        |name: &str| name.split_once('.').is_some_and(|(_, domain)| own.contains(&format!("*.{domain}")));
    wanted.retain(|name| !own.contains(name) && !has_wildcard(name));
    (!wanted.is_empty()).then(|| wanted.join(", "))
}

/// Why the members with these hosts could not connect to each other with it.
pub(super) fn unfit_for_members(der: &[u8], hosts: Vec<String>) -> Option<String> {
    if let Some(names) = missing_names(der, hosts) {
        return Some(format!("is not valid for {names}: add the members' hosts to its DNS names"));
    }
    let certificate = Certificate::from_der(der).ok()?;
    let (_, ExtendedKeyUsage(usages)) = certificate.tbs_certificate().get_extension().ok()??;
    let problem = "is only for servers: issue it for client authentication too";
    (!usages.contains(&ID_KP_CLIENT_AUTH)).then(|| problem.to_owned())
}
