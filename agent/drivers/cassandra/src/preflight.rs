//! Loads the base `cassandra.yaml` before a start, and blocks the start if the file needs something that the pod lacks.
//!
//! Authentication or TLS that the file turns on is never turned off to make a start possible.

use super::base::{Base, class_name, enables_tls, is_true};
use super::settings::{Run, Settings};
use super::{Cassandra, certificates, tools, yaml};
use anyhow::{Error, bail};
use bootstrap::database::Protection;
use bootstrap::database::cassandra::{CLIENT_TLS, INTERNODE_TLS, PROFILE};
use bootstrap::pod;
use driver_core::credentials::Credentials;
use driver_core::{StartContext, StartKind, ToolRunner, requests};
use serde_json::{Map, Value};
use std::sync::{MutexGuard, PoisonError};

/// Prints the arguments that are not readable files.
const UNREADABLE: &str = r#"for file in "$@"; do [ -f "$file" ] && [ -r "$file" ] || printf '%s\n' "$file"; done"#;

/// Prints the variables that can ask for security, without the values of passwords.
const VARIABLES: &str =
    r"env | grep -iE '^(cassandra|[a-z_]*(opts|options)=)' | sed -E 's/([Pp][Aa][Ss][Ss][Ww][A-Za-z]*=)[^ ].*/\1set/'";

impl Cassandra {
    /// The base file as it was loaded for the last start.
    pub(super) fn base(&self) -> MutexGuard<'_, Base> {
        self.base.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads and checks the base file, and keeps it for rendering. Only [`Run::Image`] has one.
    ///
    /// # Errors
    /// If the member must not start with it; the message names the setting and the remedy.
    pub(super) async fn load_base(&self, context: &StartContext, runner: &dyn ToolRunner) -> anyhow::Result<()> {
        let Run::Image { conf } = &self.settings.run else { return Ok(()) };
        let mut base = Base::read(conf, runner).await?;
        check_requests(&self.settings, context, runner).await?;
        let inherited = yaml::inherited(&self.settings, &base)?;
        // The launcher has replaced the bytes that are not UTF-8, which could change a password.
        let is_changed = |value: &Value| value.to_string().contains(char::REPLACEMENT_CHARACTER);
        if let Some((name, _)) = inherited.iter().find(|(_, value)| is_changed(value)) {
            bail!("`{name}` in {} of the database container is not UTF-8 text: save the file as UTF-8", base.path);
        }
        let mut missing = Vec::new();
        missing.extend(missing_credentials(&self.settings, &inherited));
        missing.extend(missing_client_certificate(&self.settings, &inherited));
        missing.extend(missing_stores(&self.settings, &inherited, runner).await?);
        if !missing.is_empty() {
            bail!("{} {}", base.path, missing.join("; it also "));
        }
        if inherited.get(INTERNODE_TLS).is_some_and(encrypts_everything) {
            let plain = certificates::members_without_tls(self, context).await;
            if !plain.is_empty() {
                bail!(
                    "{} requires TLS between members, but {plain} accept only plain text, so this member would be isolated. In \
                     {INTERNODE_TLS}, roll out `internode_encryption: none` with `optional: true` first, then `all`, then \
                     `optional: false`",
                    base.path
                );
            }
        }
        self.keep_layout(&mut base, context).await?;
        let replaced = yaml::replaced(&self.settings, &base)?;
        tracing::info!(file = %base.path, replaced = %replaced.join(","), "merging the pilot's settings over cassandra.yaml");
        *self.base() = base;
        Ok(())
    }
}

/// Checks the database container's variables and the JVM options for requests that have no effect.
async fn check_requests(settings: &Settings, context: &StartContext, runner: &dyn ToolRunner) -> anyhow::Result<()> {
    let initializes = context.kind == StartKind::Found;
    let program = tools::program(["sh", "-c", VARIABLES].map(str::to_owned).to_vec());
    let printed = match runner.run(&program, tools::LOOK_TIMEOUT).await {
        Ok(outcome) if outcome.code == Some(0) => outcome.stdout,
        _ if initializes => bail!("cannot read the variables of the database container"),
        _ => String::new(),
    };
    let variables = printed.lines().filter_map(|line| line.split_once('='));
    let mut given = Vec::from_iter(variables.map(|(name, value)| (name.to_owned(), Some(value.to_owned()))));
    given.push(("jvmOptions".to_owned(), Some(settings.jvm_options.join(" "))));
    let mut provided = Vec::new();
    provided.extend(settings.credentials.as_ref().map(|_| Protection::Passwords));
    provided.extend(settings.tls.client.as_ref().map(|_| Protection::ClientTls));
    provided.extend(settings.tls.internode.as_ref().map(|_| Protection::InternodeTls));
    requests::check_mount(pod::CREDENTIALS_AT, settings.credentials.is_some(), initializes).map_err(Error::msg)?;
    let uses_tls = settings.tls.client.is_some() || settings.tls.internode.is_some();
    requests::check_mount(pod::CLIENT_TLS_AT, uses_tls, initializes).map_err(Error::msg)?;
    requests::check(&PROFILE, &given, &provided, initializes).map_err(Error::msg)
}

fn missing_credentials(settings: &Settings, inherited: &Map<String, Value>) -> Option<String> {
    let class =
        class_name(inherited.get("authenticator")?).filter(|class| !class.ends_with("AllowAllAuthenticator"))?;
    let Some(folder) = &settings.credentials else {
        return Some(format!(
            "sets `authenticator: {class}`, but the pilot has no credentials: create a Secret with `username` and `password` and \
             pass it to `pilot inject --credentials-secret` (if you have a driver.yaml, add `credentials: /etc/pilot/credentials`), \
             or set `authentication.secret` in the CassandraCluster or the chart values"
        ));
    };
    let error = Credentials::read(folder).err()?;
    Some(format!("sets `authenticator: {class}`, but the pilot's credentials are unusable: {error}"))
}

fn missing_client_certificate(settings: &Settings, inherited: &Map<String, Value>) -> Option<String> {
    let options = inherited.get(CLIENT_TLS).filter(|options| enables_tls(options))?;
    // With a second port for TLS, the first one stays plain text.
    let second_port = inherited.get("native_transport_port_ssl").and_then(Value::as_u64);
    let accepts_plain =
        is_true(&options["optional"]) || second_port.is_some_and(|port| port != u64::from(settings.ports.native));
    (!accepts_plain && settings.tls.client.is_none()).then(|| {
        format!(
            "requires TLS from clients ({CLIENT_TLS}), but the pilot has no certificates: create a Secret with `ca.crt`, \
             `tls.crt` and `tls.key`, pass it to `pilot inject --tls-secret` and add `tls.client.secret: /etc/pilot/tls/client` to \
             driver.yaml, or set `tls.client.secret` in the CassandraCluster or the chart values"
        )
    })
}

/// Checks the keystores and truststores that Cassandra would open.
async fn missing_stores(
    settings: &Settings,
    inherited: &Map<String, Value>,
    runner: &dyn ToolRunner,
) -> anyhow::Result<Vec<String>> {
    let mut stores = Vec::new();
    for (side, pilot_has) in [(CLIENT_TLS, settings.tls.client.is_some()), (INTERNODE_TLS, false)] {
        // A custom factory may take its keys from anywhere.
        let uses_files = |options: &&Value| enables_tls(options) && options["ssl_context_factory"].is_null();
        let Some(options) = inherited.get(side).filter(uses_files) else { continue };
        if pilot_has && options["keystore"].is_null() {
            continue;
        }
        stores.push((format!("{side}.keystore"), options["keystore"].as_str().unwrap_or("conf/.keystore")));
        if side == INTERNODE_TLS || is_true(&options["require_client_auth"]) {
            stores.push((format!("{side}.truststore"), options["truststore"].as_str().unwrap_or("conf/.truststore")));
        }
    }
    if stores.is_empty() {
        return Ok(Vec::new());
    }
    let argv = ["sh", "-c", UNREADABLE, "check-keystores"].into_iter().chain(stores.iter().map(|(_, file)| *file));
    let program = tools::program(argv.map(str::to_owned).collect());
    let outcome = runner.run(&program, tools::LOOK_TIMEOUT).await?;
    stores.retain(|(_, file)| outcome.stdout.lines().any(|line| line == *file));
    let message = |(setting, file)| {
        format!(
            "needs {setting} `{file}`, which the database container cannot read: mount it there or correct the path"
        )
    };
    Ok(stores.into_iter().map(message).collect())
}

/// Whether a member with these options can talk to no member that lacks TLS.
fn encrypts_everything(options: &Value) -> bool {
    options["internode_encryption"].as_str().is_some_and(|scope| scope.eq_ignore_ascii_case("all"))
        && !is_true(&options["optional"])
}

#[cfg(test)]
mod tests;
