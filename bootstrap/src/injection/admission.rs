//! Whether a first adoption would change which clients are admitted, as far as the input shows.

use super::Options;
use super::edit::keys;
use super::facts::Judge;
use super::start::{mounted_file, secret_entry};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use policies::policy::fault::{quiet, quoted};
use std::collections::BTreeSet;

const AUTHORITY: &str = "ca.crt";
const USERNAME: &str = "username";

impl Judge<'_> {
    pub(crate) fn is_first_adoption(&self, options: &Options) -> bool {
        options.adopt && !self.had_pilots
    }

    /// Refuses a `--credentials-secret` that names `administrator`, or the account in `variable`.
    pub(crate) fn check_new_account(
        &mut self,
        container: &str,
        variable: &str,
        administrator: Option<&str>,
        options: &Options,
    ) {
        let Some(secret) = &options.credentials else { return };
        if !self.is_first_adoption(options) {
            return;
        }
        let source = self.secret_reference(container, variable);
        let account =
            self.variable(container, variable).or_else(|| source.and_then(|(name, key)| self.secret_text(name, key)));
        let is_taken = |name: String| [account.as_deref(), administrator].contains(&Some(name.as_str()));
        if source == Some((secret, USERNAME)) || self.secret_text(secret, USERNAME).is_some_and(is_taken) {
            let found = format!("Secret {}, which names an account of yours,", quiet(secret));
            let rule = "name a new account, because the pilots set its password and rights";
            self.conflict(&keys(&["--credentials-secret"]), &found, rule, "create a Secret with another username");
        }
    }

    /// Compares the CA in `file`, whose certificates the server admits, with that of `--tls-secret`, which replaces it.
    pub(crate) fn check_authority(&mut self, container: &str, file: &str, options: &Options) {
        let Some(secret) = &options.tls else { return };
        let source = secret_entry(self, self.in_database(container, "volumeMounts"), file);
        if !self.is_first_adoption(options) || source == Some((secret, AUTHORITY.to_owned())) {
            return;
        }
        let present = match source {
            Some((name, key)) => self.secret_text(name, &key),
            None => mounted_file(self, container, file)
                .and_then(|(mount, key)| self.config_map_entry(mount, &key))
                .map(str::to_owned),
        };
        let (Some(present), Some(next)) = (present, self.secret_text(secret, AUTHORITY)) else {
            self.notes.push(format!(
                "warning: ca.crt of Secret {} replaces {}, which decides whose certificates are admitted: check that both \
                 have the same content",
                quiet(secret),
                quoted(file)
            ));
            return;
        };
        if certificates(&present) != certificates(&next) {
            let found = format!("a Secret whose ca.crt differs from {}", quoted(file));
            let rule = "have the same CA, or other certificates would be admitted than now";
            self.conflict(
                &keys(&["--tls-secret"]),
                &found,
                rule,
                "copy that file into ca.crt, and change the CA after the adoption",
            );
        }
    }

    /// The Secret and the entry from which a variable comes.
    fn secret_reference(&self, container: &str, variable: &str) -> Option<(&str, &str)> {
        let variable = self.in_database(container, "env").iter().rfind(|own| own.name() == Some(variable))?;
        let reference = variable.at(&["valueFrom", "secretKeyRef"])?;
        Some((reference.name()?, reference.text_at(&["key"])?))
    }

    /// An entry of a Secret in the input, without its final line break.
    fn secret_text(&self, name: &str, key: &str) -> Option<String> {
        let secret = self.other("Secret", name)?;
        let entry = |field: &str| secret.get(field)?.text_at(&[key]);
        let text = match entry("stringData") {
            Some(text) => text.to_owned(),
            None => String::from_utf8(STANDARD.decode(entry("data")?).ok()?).ok()?,
        };
        Some(text.trim_end_matches(['\r', '\n']).to_owned())
    }
}

/// The certificates of a PEM file, whatever their order, line breaks and comments.
fn certificates(text: &str) -> BTreeSet<String> {
    let bodies = text.split("-----BEGIN CERTIFICATE-----").skip(1).filter_map(|rest| rest.split('-').next());
    bodies.map(|body| body.split_whitespace().collect()).collect()
}
