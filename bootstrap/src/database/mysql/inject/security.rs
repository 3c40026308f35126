//! The accounts and the certificate of an injected cluster.

use crate::database::mysql::Setting;
use crate::injection::edit::keys;
use crate::injection::facts::{Judge, in_env};
use crate::injection::{Options, voters};
use crate::manifest::Map;
use crate::pod;
use policies::policy::fault::quiet;

/// The variables with which the entry point gives root a password.
const ROOT_PASSWORD: [&str; 3] = ["MYSQL_ROOT_PASSWORD", "MYSQL_ROOT_PASSWORD_FILE", "MYSQL_RANDOM_ROOT_PASSWORD"];
/// The entry point takes any value of it for yes.
const NO_PASSWORD: &str = "MYSQL_ALLOW_EMPTY_PASSWORD";

/// The pilots need an account, and root needs a password.
pub(super) fn check_accounts(judge: &mut Judge<'_>, container: &str, options: &Options) {
    if options.credentials.is_none() && !judge.earlier.iter().any(|name| name == pod::CREDENTIALS) {
        let remedy = "name a Secret with a new `username` and `password`, such as pilot and the output of \
                      `openssl rand -base64 24`. The pilots create that account, so do not use root";
        judge.missing(&keys(&["--credentials-secret"]), "be given, because the pilots log in to MySQL", remedy);
    }
    judge.check_new_account(container, "MYSQL_USER", Some("root"), options);
    let environment = judge.environment(container);
    if !options.adopt && judge.variable(container, "MYSQL_USER").as_deref() == Some("root") {
        let rule = "name another account, or the image's entry point fails";
        judge.object(
            &in_env(container, "MYSQL_USER"),
            "root",
            rule,
            "remove it and MYSQL_PASSWORD if you need only root",
        );
    }
    let is_set = |name: &str| environment.variables.get(name).is_some_and(|value| value.as_deref() != Some(""));
    let has_password = ROOT_PASSWORD.into_iter().any(is_set);
    if let Some(secret) = &judge.options.superuser {
        if options.credentials.as_ref() == Some(secret) {
            let rule = "name a Secret of its own, because the pilots' account has fewer privileges";
            let remedy = "create one with another username";
            judge.conflict(&keys(&["--superuser-secret"]), "the same as --credentials-secret", rule, remedy);
        } else if has_password {
            judge.notes.push(format!("Secret {} replaces the container's variable for root's password", quiet(secret)));
        }
        return;
    }
    if has_password {
        return;
    }
    let remedy = "pass --superuser-secret with a Secret that has the username root and a password, and give that password \
                  to the clients that log in as root";
    if is_set(NO_PASSWORD) {
        let rule = "come with a password for root, because passwords are always on";
        judge.conflict(&in_env(container, NO_PASSWORD), "set", rule, remedy);
    } else if !options.adopt && environment.unseen.is_empty() {
        let remedy = format!("set it, or {remedy}");
        judge.missing(&in_env(container, ROOT_PASSWORD[0]), "be set, because passwords are always on", &remedy);
    }
}

/// The volume with the certificate, if the cluster has one. A request for TLS is met or refused.
pub(super) fn tls(judge: &mut Judge<'_>, container: &str, settings: &[Setting], options: &Options) -> Option<Map> {
    let given = settings.iter().map(|setting| (setting.name.clone(), Some(setting.text().to_owned())));
    let request = voters::request_for_tls(judge, container, given.collect());
    voters::certificate(judge, container, request, options)
}
