//! The roles, the access rules and the certificate of an injected cluster.

use super::files::{Configuration, value_of};
use crate::database::postgresql::hba;
use crate::injection::edit::keys;
use crate::injection::facts::{Judge, in_container, in_env};
use crate::injection::{Options, voters};
use crate::manifest::Map;
use crate::pod;
use crate::profile::rules::matches;

/// The variables with which the entry point gives the superuser a password.
const PASSWORD: [&str; 2] = ["POSTGRES_PASSWORD", "POSTGRES_PASSWORD_FILE"];

/// The driver appends the data directory's own rules, which a server with `hba_file` did not read.
const REJECT_OTHERS: &str = "local all,replication all reject\nhost all,replication all all reject\n";

/// The pilots need a role, and a new cluster's superuser needs a password.
pub(super) fn check_accounts(judge: &mut Judge<'_>, container: &str, options: &Options) {
    let had_credentials = judge.earlier.iter().any(|name| name == pod::CREDENTIALS);
    if options.credentials.is_none() && !had_credentials {
        let rule = "be given, because standbys and pilots log in with it";
        let remedy = "name a Secret with a new `username` and `password`, such as pilot and the output of \
                      `openssl rand -base64 24`. The pilots create that role, so do not use the superuser";
        judge.missing(&keys(&["--credentials-secret"]), rule, remedy);
    }
    let environment = judge.environment(container);
    let is_renamed = environment.variables.keys().any(|name| name.starts_with("POSTGRES_USER"));
    judge.check_new_account(container, "POSTGRES_USER", (!is_renamed).then_some("postgres"), options);
    if judge.options.superuser.is_some() {
        if judge.options.superuser == options.credentials {
            let rule = "name a Secret of its own, because the pilots' role has fewer privileges";
            let found = "the same as --credentials-secret";
            judge.conflict(&keys(&["--superuser-secret"]), found, rule, "create one with another username");
        }
        return;
    }
    let has_value = |name: &str| environment.variables.get(name).is_some_and(|value| value.as_deref() != Some(""));
    if !options.adopt && environment.unseen.is_empty() && !PASSWORD.into_iter().any(has_value) {
        let remedy = "set it, or pass --superuser-secret with a Secret that has `username` and `password`";
        judge.missing(&in_env(container, PASSWORD[0]), "be set, because passwords are always on", remedy);
    }
}

/// The value of `hba` for the rules of the container's own `hba_file`.
pub(super) fn access_rules(judge: &mut Judge<'_>, container: &str, rules: &[(u64, String)]) -> String {
    let mut text = String::new();
    for (number, line) in rules {
        if let Some(hba::Objection { rule, remedy }) = hba::objection(line) {
            let rule = format!("change that line, which must {rule}");
            judge.conflict(&in_container(container, &[]), &format!("reading line {number} of hba_file"), &rule, remedy);
        }
        text.push_str(&format!("{line}\n"));
    }
    text.push_str(REJECT_OTHERS);
    text
}

/// The volume with the certificate, if the cluster has one. A request for TLS is met or refused.
pub(super) fn tls(
    judge: &mut Judge<'_>,
    container: &str,
    configuration: &Configuration,
    options: &Options,
) -> Option<Map> {
    let given = configuration.settings.iter().map(|setting| (setting.name.clone(), Some(setting.value.clone())));
    let mut request = voters::request_for_tls(judge, container, given.collect());
    if configuration.rules.iter().flatten().any(|(_, line)| hba::requests_tls(line)) {
        request = Some("hostssl".to_owned());
    }
    let asks_for_certificate = |(_, line): &(u64, String)| matches(r"[^#]*\s(cert(\s.*)?|clientcert=.*)", line);
    if configuration.rules.iter().flatten().any(asks_for_certificate)
        && let Some(file) = value_of(&configuration.settings, "ssl_ca_file")
    {
        judge.check_authority(container, file, options);
    }
    voters::certificate(judge, container, request, options)
}
