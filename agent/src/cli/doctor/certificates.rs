//! Checks when the TLS certificates expire.

use super::{Outcome, Template};
use crate::access::authority::Parsed;
use crate::access::expiry::{self, AUTHORITIES, CERTIFICATE};
use crate::cli::cluster::Cluster;
use crate::cli::cluster::objects::items;
use base64::prelude::{BASE64_STANDARD, Engine};
use bootstrap::pod::{CLIENT_TLS, INTERNODE_TLS};
use std::time::{Duration, SystemTime};

/// cert-manager renews a 90-day certificate 30 days before its end, so less than this means that the renewal is late.
const WARN_BEFORE: Duration = Duration::from_hours(21 * 24);

pub(super) async fn check(cluster: &Cluster, template: Template<'_>, now: SystemTime) -> anyhow::Result<Outcome> {
    let volumes =
        items(&template.0["spec"]["volumes"]).filter(|v| v["name"] == CLIENT_TLS || v["name"] == INTERNODE_TLS);
    let mut ends = Vec::new();
    for name in volumes.filter_map(|volume| volume["secret"]["secretName"].as_str()) {
        let Some(secret) = cluster.read(&format!("secrets/{name}")).await? else {
            return Ok(Outcome::Failed(format!("Secret {name} does not exist, so no new pod can start: create it")));
        };
        for key in [CERTIFICATE, AUTHORITIES] {
            let Some(encoded) = secret["data"][key].as_str() else { continue };
            let Some(end) = expiry::of_entry(key, &BASE64_STANDARD.decode(encoded).unwrap_or_default()) else {
                return Ok(Outcome::Failed(format!("{key} in Secret {name} is not a PEM certificate: replace it")));
            };
            ends.push((end - warn_before(encoded), end, format!("{key} in Secret {name}")));
        }
    }
    let Some((late, end, what)) = ends.into_iter().min() else {
        return Ok(Outcome::Skipped("the pilots have no TLS certificates".to_owned()));
    };
    let date = humantime::format_rfc3339_seconds(end);
    Ok(match end.duration_since(now) {
        Err(_) => Outcome::Failed(format!("{what} expired at {date}: renew it, and restart no member until then")),
        Ok(_) if now > late => Outcome::Warning(format!("{what} expires at {date}: renew it")),
        Ok(_) => Outcome::Ok(format!("the first to expire is {what}, at {date}")),
    })
}

/// The pilots renew a generated certificate with a third of its lifetime left.
fn warn_before(encoded: &str) -> Duration {
    let text = String::from_utf8(BASE64_STANDARD.decode(encoded).unwrap_or_default()).unwrap_or_default();
    let generated = Parsed::of(&text).filter(Parsed::is_generated);
    generated
        .and_then(|parsed| parsed.expires.duration_since(parsed.issued).ok())
        .map_or(WARN_BEFORE, |lifetime| lifetime / 4)
}
