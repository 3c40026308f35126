//! Passwords and TLS that a manifest asks for. Each request is met or refused.
//!
//! Members with and without a key, or with and without TLS, cannot communicate. So a running cluster keeps what it has.

use super::command::Starter;
use super::launch::{Launch, text};
use super::{key, scripts};
use crate::database::mongodb::PROFILE;
use crate::injection::Options;
use crate::injection::edit::keys;
use crate::injection::facts::{Judge, in_container};
use crate::injection::secure;
use crate::injection::start::is_known;
use crate::manifest::Map;
use crate::pod;
use crate::profile::Protection;
use policies::policy::fault::quiet;

const ADD_KEY: &str =
    "add --keyFile with the same key for all members, keep --auth and the variables, and roll that out first";
/// Only for members that enforce no passwords, because `--transitionToAuth` admits any client.
const ENABLE_PASSWORDS: &str = "if you want passwords, create the users, and roll out --keyFile with --transitionToAuth. Once \
                                every client logs in, roll out the removal of --transitionToAuth. To stay without passwords, \
                                remove what asks for them";
const ENABLE_TLS: &str = "if you want TLS, first roll out allowTLS, preferTLS and requireTLS with your current tooling. \
                          To stay without it, omit --tls-secret, and remove only what has no effect so far";

/// The volume with the key file, if the cluster has passwords.
pub(super) fn passwords(judge: &mut Judge<'_>, launch: &Launch<'_>, options: &Options) -> Option<Map> {
    let request = password_request(judge, launch);
    let uses_certificates = check_member_authentication(judge, launch);
    if options.adopt && launch.get("security.keyFile").is_none() {
        // The remedies for these two cases add the key file.
        if uses_certificates || launch.replica_set().is_none() {
            return None;
        }
        let request = request.or_else(|| options.credentials.as_ref().map(|_| "--credentials-secret".to_owned()))?;
        let (rule, remedy) = if enforces_passwords(launch) {
            ("come with a key file, without which mongod does not start in a replica set", ADD_KEY)
        } else {
            ("come with a key file, without which the running members do not enforce passwords", ENABLE_PASSWORDS)
        };
        refuse(judge, launch, &format!("passwords ({request})"), rule, remedy);
        return None;
    }
    let Some(credentials) = &options.credentials else {
        let remedy = if options.adopt {
            "pass --credentials-secret with a new username and password, for a user that the pilots then create"
        } else {
            "pass --credentials-secret and --superuser-secret"
        };
        let rule = "come with a Secret for the pilot, which would otherwise leave MongoDB open";
        let request = request.or_else(|| launch.get("security.keyFile").map(|_| "security.keyFile".to_owned()))?;
        refuse(judge, launch, &format!("passwords ({request})"), rule, remedy);
        return None;
    };
    if !options.adopt && judge.options.superuser.is_none() {
        let rule = "be given with --credentials-secret, because the image's scripts create no user";
        let remedy = "name the Secret with your administrator's username and password";
        judge.missing(&keys(&["--superuser-secret"]), rule, remedy);
    }
    if !options.adopt && judge.had_pilots && !had(judge, pod::CREDENTIALS) {
        let rule = "be omitted as in the earlier injection, because members with and without a key cannot communicate";
        judge.conflict(&keys(&["--credentials-secret"]), "new", rule, "restore a backup into a new cluster");
    }
    Some(key::volume(judge, launch, credentials))
}

/// What in the input asks for passwords.
fn password_request(judge: &Judge<'_>, launch: &Launch<'_>) -> Option<String> {
    let creates_user = || scripts::text(judge).contains("createUser").then(|| "a script with createUser".to_owned());
    request(launch, Protection::Passwords).or_else(creates_user)
}

/// Whether mongod runs with `--auth`, which the images' scripts add if the administrator has a password.
pub(super) fn enforces_passwords(launch: &Launch<'_>) -> bool {
    let variable = match launch.command.starter {
        Starter::Command => None,
        Starter::EntryPoint => Some("MONGO_INITDB_ROOT_PASSWORD"),
        Starter::Bitnami => Some("MONGODB_ROOT_PASSWORD"),
    };
    let is_set = |name: &str| launch.variable(name).or(launch.variable(&format!("{name}_FILE"))).is_some();
    variable.is_some_and(is_set) || launch.get("security.authorization").is_some_and(|value| value != "disabled")
}

/// Refuses what is not a plain key file, and returns whether the members authenticate with certificates.
fn check_member_authentication(judge: &mut Judge<'_>, launch: &Launch<'_>) -> bool {
    let mut uses_certificates = false;
    for setting in ["security.clusterAuthMode", "setParameter.clusterAuthMode"] {
        if launch.get(setting).is_some_and(|mode| mode != "keyFile") {
            let remedy = "add --keyFile, and roll out the modes sendX509, sendKeyFile and keyFile one after another, because \
                          members that are two steps apart reject each other";
            launch.refuse(judge, setting, "use keyFile, which is how members authenticate under a pilot", remedy);
            uses_certificates = true;
        }
    }
    if launch.get("security.transitionToAuth").is_some_and(|value| value != "false") {
        let rule = "be absent, because clients without a password would be locked out";
        launch.refuse(judge, "security.transitionToAuth", rule, "finish the transition, and remove it");
    }
    uses_certificates
}

/// The volume with the certificate, if the cluster has TLS.
pub(super) fn tls(judge: &mut Judge<'_>, launch: &Launch<'_>, options: &Options) -> Option<Map> {
    let request = request(launch, Protection::ClientTls);
    for setting in ["net.ssl.mode", "net.ssl.CAFile", "net.tls.clusterCAFile"] {
        if launch.get(setting).is_some_and(|value| value != "disabled") {
            let rule = "use the settings of net.tls, with one CA for clients and members";
            launch.refuse(judge, setting, rule, "change it, and roll that out first");
        }
    }
    if options.adopt && launch.get("net.tls.mode").as_deref() != Some("requireTLS") {
        let request = request.or_else(|| options.tls.as_ref().map(|_| "--tls-secret".to_owned()))?;
        let rule = "come with the mode requireTLS, because a member with a pilot accepts nothing else";
        refuse(judge, launch, &format!("TLS ({request})"), rule, ENABLE_TLS);
        return None;
    }
    for setting in ["net.tls.allowInvalidCertificates", "net.tls.allowInvalidHostnames"] {
        if options.adopt && launch.get(setting).is_some_and(|value| value != "false") {
            let rule = "verify the other members' certificates, as a member with a pilot does";
            let remedy =
                "give all members a certificate that is valid for their hosts, remove this, and roll that out first";
            launch.refuse(judge, setting, rule, remedy);
        }
    }
    if let Some(file) = launch.get("net.tls.CAFile") {
        judge.check_authority(&launch.name, &file, options);
    }
    if let Some(secret) = &options.tls {
        if secure::has_own_certificate(judge, options) {
            judge.notes.push(format!(
                "clients and members must use TLS. The certificate in Secret {} must be valid for every member's host, for \
                 both server and client authentication, and any running members must trust its CA",
                quiet(secret)
            ));
        }
        return Some(pod::secret_volume(pod::CLIENT_TLS, secret));
    }
    if let Some(request) = request {
        let rule = "come with a Secret for the pilot, which would otherwise leave the traffic unencrypted";
        let remedy = "pass --tls-secret with a Secret that has tls.crt, tls.key and ca.crt";
        refuse(judge, launch, &format!("TLS ({request})"), rule, remedy);
    } else if had(judge, pod::CLIENT_TLS) {
        let rule = "be given as in the earlier injection, or the cluster would lose TLS";
        judge.missing(&keys(&["--tls-secret"]), rule, "repeat the flag");
    }
    None
}

/// The first setting or variable that asks for this protection.
fn request(launch: &Launch<'_>, wanted: Protection) -> Option<String> {
    let settings = launch.settings.iter().map(|(name, value)| (name, text(value)));
    let variables = launch.command.variables.iter().map(|(name, value)| (name, value.clone()));
    for (name, value) in settings.chain(variables) {
        let unmet = PROFILE.unmet_requests(name, Some(value.as_str()).filter(|value| is_known(value)), &[]);
        if unmet.iter().any(|(_, needs)| *needs == wanted) {
            return Some(quiet(name));
        }
    }
    None
}

fn refuse(judge: &mut Judge<'_>, launch: &Launch<'_>, what: &str, rule: &str, remedy: &str) {
    judge.conflict(&in_container(&launch.name, &[]), &format!("a request for {what}"), rule, remedy);
}

/// Whether an earlier injection added this volume.
fn had(judge: &Judge<'_>, volume: &str) -> bool {
    judge.earlier.iter().any(|name| name == volume)
}
