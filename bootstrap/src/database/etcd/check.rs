//! A well-formed spec that etcd would not run, or not run well. The chart's `_etcd.tpl` makes the same checks.

use super::flags::{CLIENT_CERT_AUTH, flag_of, is_off, is_owned};
use crate::manifest::node::NodeExt;
use crate::resource::check::given::{self, Given};
use crate::resource::reader::{Found, Reader};
use crate::resource::voters::even_size_warning;
use policies::policy::fault::{FaultKind, quiet};

/// The largest cluster that etcd's documentation recommends.
const LARGEST: u32 = 7;

/// Why client certificates and passwords exclude each other.
pub(super) const GATEWAY_RULE: &str = "not be combined with passwords, because etcd's gateway, which the pilots use, then \
                                       rejects certificates that have a Common Name";

/// The warning for a cluster of this size, if it deserves one.
pub(super) fn size_warning(field: &str, members: u32) -> Option<String> {
    if members > LARGEST {
        return Some(format!(
            "{field} is {members}: more than {LARGEST} members slow down every write, so use 3, 5 or 7"
        ));
    }
    even_size_warning(field, members)
}

pub(super) fn size(spec: &Found<'_>, warnings: &mut Vec<String>) {
    if let Some(members) = spec.node.scalar_at("members").and_then(|members| members.parse::<u32>().ok()) {
        warnings.extend(size_warning("spec.members", members));
    }
}

pub(super) fn version(reader: &mut Reader, spec: &Found<'_>, version: &str, warnings: &mut Vec<String>) {
    if version.starts_with("3.4") {
        warnings.push(
            "etcd 3.4 is out of support, and its backups can be restored only after an upgrade to 3.5".to_owned(),
        );
    }
    if !version.starts_with("3.7") || spec.node.scalar_at("checkSettings").as_deref() == Some("false") {
        return;
    }
    for Given { found, name, .. } in given::settings(spec, "settings") {
        if name.starts_with("experimental-") {
            let remedy = "use the flag or the entry of feature-gates that replaced it in 3.6";
            reader.beyond(&found, "be omitted, because etcd 3.7 has no experimental flags", remedy);
        }
    }
}

pub(super) fn client_certificates(reader: &mut Reader, spec: &Found<'_>) {
    if spec.find("authentication").is_none() {
        return;
    }
    let mut all = given::settings(spec, "settings");
    all.extend(given::variables(spec));
    for Given { found, name, value } in all {
        let flag = flag_of(&name).unwrap_or(name);
        if flag == CLIENT_CERT_AUTH && !value.as_deref().is_some_and(is_off) {
            let remedy = "remove either it or spec.authentication";
            reader.fault(
                found.node.at,
                &found.path,
                FaultKind::Conflict,
                CLIENT_CERT_AUTH.into(),
                GATEWAY_RULE,
                remedy,
            );
        }
    }
}

pub(super) fn variables(spec: &Found<'_>, warnings: &mut Vec<String>) {
    for Given { name, .. } in given::variables(spec) {
        if flag_of(&name).is_some_and(|flag| is_owned(&flag)) {
            warnings.push(format!("variable {} has no effect: the pilot manages that flag", quiet(&name)));
        } else if name.starts_with("ETCD_ROOT_PASSWORD") {
            warnings.push(format!("variable {} has no effect: root gets the superuser's password", quiet(&name)));
        }
    }
}
