//! The driver's settings, and the user's `mongod.conf` within them.

use bootstrap::access::tls_mode::TlsMode;
use bootstrap::database::mongodb::is_owned;
use driver_core::member;
use driver_core::settings::ClientTls;
use serde_json::{Map, Value};
use std::path::PathBuf;

/// The sections of a `mongod.conf`.
pub(crate) type Overrides = Map<String, Value>;

driver_core::member_settings! {
    tls: ClientTls,
    /// The name of the replica set. Default: the cluster's name.
    replica_set: Option<String> = None,
    /// A file in a mounted Secret, with the key by which members know each other.
    key_file: Option<PathBuf> = None,
    /// Whether members and clients without a password are admitted.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    optional_passwords: bool = false,
    /// How far TLS is enforced.
    #[serde(skip_serializing_if = "TlsMode::is_required")]
    tls_mode: TlsMode = TlsMode::Require,
}

impl Settings {
    /// Checks the settings, and parses `overrides`. The error has every problem, one per line.
    pub(crate) fn validate(&self) -> Result<Overrides, String> {
        let mut errors = member::check_directories(&self.volume, &self.config);
        errors.extend(member::check_data_path(&self.data));
        errors.extend(member::check_address(self.domain.as_deref(), self.peer_address));
        let has_passwords = self.credentials.is_some();
        if self.key_file.is_some() != has_passwords || (self.superuser.is_some() && !has_passwords) {
            errors.push("passwords need both `credentials`, the pilot's own user, and `key_file`".to_owned());
        }
        let overrides = self.parse_overrides(&mut errors);
        let per_database = overrides.get("storage").and_then(|storage| storage.get("directoryPerDB"));
        if self.data.is_empty() && per_database.is_some_and(|value| *value != Value::Bool(false)) {
            errors.push(
                "with `storage.directoryPerDB`, the databases' directories would mix with the pilot's at the top of the \
                 volume: move the data into a directory, and name that as `data`"
                    .to_owned(),
            );
        }
        if errors.is_empty() { Ok(overrides) } else { Err(errors.join("\n")) }
    }

    fn parse_overrides(&self, errors: &mut Vec<String>) -> Overrides {
        let text = self.overrides.as_deref().unwrap_or_default();
        if text.trim().is_empty() {
            return Overrides::new();
        }
        match serde_saphyr::from_str::<Overrides>(text) {
            Ok(mut overrides) => {
                check_section("", &overrides, errors);
                normalize(&mut overrides);
                overrides
            }
            Err(error) => {
                errors.push(format!("`overrides` must be a YAML mapping, as in mongod.conf: {error}"));
                Overrides::new()
            }
        }
    }
}

/// The server refuses a section without a value, and reads a quoted flag as a flag.
fn normalize(section: &mut Overrides) {
    section.retain(|_, value| !value.is_null());
    for value in section.values_mut() {
        if let Value::Object(inner) = value {
            normalize(inner);
        } else if let Some(flag) = value.as_str().and_then(|text| text.parse::<bool>().ok()) {
            *value = Value::Bool(flag);
        }
    }
}

/// The user's `replication.oplogSizeMB`. The server applies it only when it creates the oplog.
pub(crate) fn oplog_megabytes(overrides: &Overrides) -> Option<i64> {
    let size = overrides.get("replication")?.get("oplogSizeMB")?;
    size.as_i64().or_else(|| size.as_str()?.parse().ok())
}

fn check_section(prefix: &str, section: &Overrides, errors: &mut Vec<String>) {
    for (key, value) in section {
        let name = format!("{prefix}{key}");
        if let Value::Object(inner) = value {
            check_section(&format!("{name}."), inner, errors);
        } else if is_owned(&name) {
            errors.push(format!("the pilot sets `{}` itself: remove it", name.escape_debug()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn valid() -> Settings {
        Settings { volume: "/v".into(), config: "/c".into(), domain: Some("m.shop.svc".into()), ..Settings::default() }
    }

    #[test]
    fn data_stays_inside_the_volume_and_apart_from_the_pilots_files() {
        for (data, is_valid) in [("", true), ("data/db", true), ("/db", false), ("a/../..", false), ("staged/a", false)]
        {
            assert_eq!(Settings { data: data.into(), ..valid() }.validate().is_ok(), is_valid, "{data}");
        }
        let per_database = Settings { overrides: Some("storage: {directoryPerDB: true}".into()), ..valid() };
        assert!(per_database.validate().is_ok());
        assert!(Settings { data: String::new(), ..per_database }.validate().is_err());
    }

    #[test]
    fn every_error_is_named_at_once() {
        let overrides = Some("net: {port: 1, maxIncomingConnections: 9}\nsecurity.authorization: disabled".into());
        let errors = Settings { overrides, credentials: Some("/s".into()), ..valid() }.validate().unwrap_err();
        assert_eq!(errors.lines().count(), 3, "{errors}");
        assert!(errors.contains("the pilot sets `net.port` itself") && errors.contains("`key_file`"), "{errors}");
    }

    #[test]
    fn overrides_are_read_as_the_server_reads_them() {
        let text = "systemLog:\n  component:\nstorage: {directoryPerDB: 'true'}\nreplication: {oplogSizeMB: '2048'}";
        let overrides = Settings { overrides: Some(text.into()), ..valid() }.validate().unwrap();
        assert_eq!(overrides["systemLog"], serde_json::json!({}));
        assert_eq!(overrides["storage"]["directoryPerDB"], true);
        assert_eq!(oplog_megabytes(&overrides), Some(2048));
    }
}
