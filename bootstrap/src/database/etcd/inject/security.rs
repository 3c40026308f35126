//! Passwords and TLS that a manifest asks for. Each request is met or refused.

use super::launch::Launch;
use super::layout::MIGRATE;
use crate::database::etcd::PROFILE;
use crate::database::etcd::check::GATEWAY_RULE;
use crate::database::etcd::flags::CLIENT_CERT_AUTH;
use crate::injection::Options;
use crate::injection::edit::keys;
use crate::injection::facts::{Judge, in_container};
use crate::injection::secure;
use crate::injection::start::{is_known, secret_entry};
use crate::manifest::tree::{Map, Value, list, map};
use crate::pod;
use crate::profile::Protection;
use crate::profile::rules::matches;
use policies::policy::fault::quiet;

const CLIENT_FLAGS: [&str; 5] = ["auto-tls", "cert-file", "key-file", "trusted-ca-file", CLIENT_CERT_AUTH];
const CLIENT_URLS: [&str; 3] = ["listen-client-urls", "listen-client-http-urls", "advertise-client-urls"];
const PEER_FLAGS: [&str; 5] =
    ["peer-auto-tls", "peer-cert-file", "peer-key-file", "peer-trusted-ca-file", "peer-client-cert-auth"];
const PEER_URLS: [&str; 2] = ["listen-peer-urls", "initial-advertise-peer-urls"];
/// Members with these flags could not exchange certificates with a member that has a pilot.
const UNADOPTABLE: [&str; 4] = [
    "peer-auto-tls",
    "peer-client-cert-file",
    "peer-skip-client-san-verification",
    "experimental-peer-skip-client-san-verification",
];

const FROM_SECRETS: &str = "come with a certificate, its key and its CA from Secrets, the same for all members";
const PASS_SECRET: &str = "pass --tls-secret with a Secret that has tls.crt, tls.key and ca.crt";
const REMOVE_UNUSED: &str = "remove the flag, which has no effect on http URLs";

pub(super) fn check_passwords(judge: &mut Judge<'_>, launch: &Launch, options: &Options) {
    let at = in_container(&launch.container, &[]);
    let request = password_request(judge, launch);
    if options.credentials.is_none() {
        if let Some(request) = request {
            let remedy = if options.adopt {
                "pass --credentials-secret with the username and password of a user that has the role root"
            } else {
                "pass --credentials-secret and --superuser-secret"
            };
            let rule = "come with a Secret for the pilot, which could otherwise not log in or would leave etcd open";
            judge.conflict(&at, &format!("a request for passwords ({request})"), rule, remedy);
        }
        return;
    }
    if !options.adopt && judge.options.superuser.is_none() {
        let rule = "be given with --credentials-secret, because its password becomes that of root";
        judge.missing(
            &keys(&["--superuser-secret"]),
            rule,
            "name the Secret with your administrator's username and password",
        );
    }
    if options.adopt && request.is_none() {
        judge.notes.push(
            "warning: if authentication is off, the pilots enable it, and every client then needs a user".to_owned(),
        );
    }
    if requires_client_certificates(launch) {
        let flag = if launch.is_on(CLIENT_CERT_AUTH) { CLIENT_CERT_AUTH } else { "trusted-ca-file" };
        let remedy = "give every client a password, and check that `etcdctl auth status` shows authentication as on. Only then \
                      remove client-cert-auth and trusted-ca-file, and pass --tls-secret";
        launch.refuse(judge, flag, GATEWAY_RULE, remedy);
    }
}

/// What asks for passwords: a variable, or a script in the pod or in a Job that enables them.
fn password_request(judge: &Judge<'_>, launch: &Launch) -> Option<String> {
    for (name, value) in &launch.variables {
        let unmet = PROFILE.unmet_requests(name, Some(value.as_str()).filter(|value| is_known(value)), &[]);
        if unmet.iter().any(|(_, needs)| *needs == Protection::Passwords) {
            return Some(quiet(name));
        }
    }
    let jobs = judge.others.iter().filter(|object| object.get("kind").and_then(Value::text) == Some("Job"));
    let mut texts = vec![launch.script.clone(), serde_json::json!(judge.set).to_string()];
    texts.extend(jobs.map(|job| serde_json::json!(job).to_string()));
    let enables = |text: &String| text.contains("auth enable") || text.contains(r#""auth","enable""#);
    texts.iter().any(enables).then(|| "etcdctl auth enable".to_owned())
}

/// etcd requires a certificate from clients as soon as it has a CA for them.
pub(super) fn requires_client_certificates(launch: &Launch) -> bool {
    launch.is_on(CLIENT_CERT_AUTH) || launch.is_on("trusted-ca-file")
}

/// The volume with the certificate for clients, if they use TLS.
pub(super) fn client_volume(judge: &mut Judge<'_>, launch: &Launch, options: &Options) -> Option<Map> {
    let https = CLIENT_URLS.into_iter().find(|flag| has_https(launch, flag));
    let request = CLIENT_FLAGS.into_iter().find(|flag| launch.is_on(flag)).or(https);
    if options.adopt && https.is_none() {
        if let Some(flag) = request {
            launch.refuse(judge, flag, "come with https URLs for clients", REMOVE_UNUSED);
        } else if options.tls.is_some() && !judge.had_pilots {
            let rule = "be omitted, because the running members serve their clients without TLS";
            judge.conflict(&keys(&["--tls-secret"]), "given", rule, "adopt the cluster first, and add it afterwards");
        }
    }
    if https.is_some() && judge.is_first_adoption(options) {
        check_plain_clients(judge, launch);
    }
    if let Some(file) = launch.get("trusted-ca-file") {
        judge.check_authority(&launch.container, file, options);
    }
    let given = options.tls.as_ref().map(|secret| pod::secret_volume(pod::CLIENT_TLS, secret));
    let volume = given.or_else(|| from_flags(judge, launch, "", pod::CLIENT_TLS));
    match (&volume, request) {
        (Some(_), _) if !secure::has_own_certificate(judge, options) => {}
        (Some(_), _) => judge.notes.push(
            "all client URLs use TLS. The pilots connect with the server's certificate and ca.crt, so that CA must have signed \
             it, for the members' DNS names and for client authentication too"
                .to_owned(),
        ),
        (None, Some(flag)) => launch.refuse(judge, flag, FROM_SECRETS, PASS_SECRET),
        (None, None) if had(judge, pod::CLIENT_TLS) => {
            let rule = "be given as in the earlier injection, or clients would lose TLS";
            judge.missing(&keys(&["--tls-secret"]), rule, "repeat the flag. To drop TLS, inject the original manifest instead");
        }
        (None, None) => {}
    }
    volume
}

/// Refuses a cluster with TLS that other pods reach only without it.
fn check_plain_clients(judge: &mut Judge<'_>, launch: &Launch) {
    let urls = launch.get("listen-client-urls").unwrap_or_default().split(',').map(str::trim);
    let outer = Vec::from_iter(urls.filter(|url| !matches(r".*//(localhost|127\.0\.0\.1|\[::1\]):.*", url)));
    if !outer.is_empty() && outer.iter().all(|url| url.starts_with("http://")) {
        let rule = "serve other pods over https, because a member with a certificate refuses clients without TLS";
        launch.refuse(judge, "listen-client-urls", rule, "move those clients to https, and roll that out first");
    }
}

/// The volume with the certificate for members, if they use TLS.
pub(super) fn peer_volume(judge: &mut Judge<'_>, launch: &Launch, options: &Options) -> Option<Map> {
    let https = PEER_URLS.into_iter().find(|flag| has_https(launch, flag));
    let request = PEER_FLAGS.into_iter().find(|flag| launch.is_on(flag)).or(https);
    let request = request.or(judge.options.secure.then_some("peer-cert-file"));
    if judge.had_pilots && request.is_some() != had(judge, pod::INTERNODE_TLS) {
        let rule = "keep peer TLS as it was, because it is part of the members' URLs";
        launch.refuse(judge, "peer-cert-file", rule, "undo the change, or restore a backup into a new cluster");
    }
    let flag = request?;
    if options.adopt && !has_https(launch, "initial-advertise-peer-urls") {
        launch.refuse(judge, flag, "come with an https peer URL", REMOVE_UNUSED);
        return None;
    }
    if let Some(flag) = UNADOPTABLE.into_iter().find(|flag| options.adopt && launch.is_on(flag)) {
        launch.refuse(judge, flag, "be absent, because members verify one shared certificate under a pilot", MIGRATE);
        return None;
    }
    let given = options.tls.as_ref().map(|secret| pod::secret_volume(pod::INTERNODE_TLS, secret));
    let own = from_flags(judge, launch, "peer-", pod::INTERNODE_TLS);
    if own.is_none()
        && let Some(file) = launch.get("peer-trusted-ca-file")
    {
        judge.check_authority(&launch.container, file, options);
    }
    let volume = own.or(given);
    if volume.is_none() {
        launch.refuse(judge, flag, FROM_SECRETS, PASS_SECRET);
    }
    volume
}

fn has_https(launch: &Launch, flag: &str) -> bool {
    launch.get(flag).is_some_and(|urls| urls.contains("https://"))
}

/// Whether an earlier injection added this volume.
fn had(judge: &Judge<'_>, volume: &str) -> bool {
    judge.earlier.iter().any(|name| name == volume)
}

/// A volume with the files that the flags with this prefix name, under the names that the driver expects.
fn from_flags(judge: &Judge<'_>, launch: &Launch, prefix: &str, volume: &str) -> Option<Map> {
    let mounts = judge.in_database(&launch.container, "volumeMounts");
    let mut sources = Vec::new();
    for (flag, path) in [("cert-file", "tls.crt"), ("key-file", "tls.key"), ("trusted-ca-file", "ca.crt")] {
        let (secret, key) = secret_entry(judge, mounts, launch.get(&format!("{prefix}{flag}"))?)?;
        let item = map! { "key": key, "path": path };
        sources.push(map! { "secret": map! { "name": secret, "items": list![item] } });
    }
    // Mode 0440, like the pilot's other Secrets.
    Some(map! { "name": volume, "projected": map! { "sources": sources, "defaultMode": 288 } })
}
