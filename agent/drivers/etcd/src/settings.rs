//! The driver's settings, and the user's flags within them.

use bootstrap::database::etcd::{is_flag_name, is_owned};
use driver_core::member;
use driver_core::settings::Tls;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;

/// Flags of etcd without their dashes, and their values.
pub(crate) type Flags = BTreeMap<String, String>;

driver_core::member_settings! {
    tls: Tls,
    /// The interval between comparisons of the members' hashes. Default: `10m`.
    compare_every: String = "10m".to_owned(),
    /// A member is defragmented once this many MiB, and a third of its file, are unused. Default: 64.
    defragment_above_mib: u32 = 64,
}

/// What [`Settings::validate`] has parsed.
pub(crate) struct Parsed {
    pub(crate) flags: Flags,
    pub(crate) compare_every: Duration,
}

impl Default for Parsed {
    fn default() -> Self {
        Self { flags: Flags::new(), compare_every: Duration::from_secs(600) }
    }
}

impl Settings {
    /// Checks the settings. The error has every problem, one per line.
    pub(crate) fn validate(&self) -> Result<Parsed, String> {
        let mut errors = member::check_directories(&self.volume, &self.config);
        if self.data.contains('/')
            || [".", "..", "pilot", "launcher", "retired", "staged"].contains(&self.data.as_str())
        {
            errors.push(format!("`data` is `{}`, but must be empty or the name of a directory of its own", self.data));
        }
        errors.extend(member::check_address(self.domain.as_deref(), self.peer_address));
        if self.superuser.is_some() && self.credentials.is_none() {
            errors.push("`superuser` needs `credentials`, the pilot's own user".to_owned());
        }
        let compare_every = humantime::parse_duration(&self.compare_every).unwrap_or_default();
        if compare_every < Duration::from_secs(1) {
            errors.push(format!("`compare_every` is `{}`, but must be a duration such as `10m`", self.compare_every));
        }
        let flags = self.flags(&mut errors);
        if errors.is_empty() { Ok(Parsed { flags, compare_every }) } else { Err(errors.join("\n")) }
    }

    fn flags(&self, errors: &mut Vec<String>) -> Flags {
        let mut flags = Flags::new();
        let text = self.overrides.as_deref().unwrap_or_default();
        if text.trim().is_empty() {
            return flags;
        }
        let given: BTreeMap<String, Value> = match serde_saphyr::from_str(text) {
            Ok(given) => given,
            Err(error) => {
                errors.push(format!("`overrides` must be a YAML mapping of flags to values: {error}"));
                return flags;
            }
        };
        for (name, value) in given {
            if !is_flag_name(&name) {
                errors.push(format!(
                    "`{}` is not a flag of etcd: write its name without dashes in front",
                    name.escape_debug()
                ));
            } else if is_owned(&name) {
                errors.push(format!("the pilot sets `{name}` itself: remove it"));
            } else if let Some(value) = flag_value(&value) {
                flags.insert(name, value);
            } else {
                errors.push(format!("`{name}` must be a text, a number, a boolean or a list of them"));
            }
        }
        flags
    }
}

fn flag_value(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        Value::Array(items) => Some(items.iter().map(flag_value).collect::<Option<Vec<String>>>()?.join(",")),
        Value::Null | Value::Object(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_overrides(overrides: &str) -> Settings {
        Settings {
            volume: "/v".into(),
            config: "/c".into(),
            domain: Some("kv-members.shop.svc".into()),
            overrides: Some(overrides.into()),
            ..Settings::default()
        }
    }

    #[test]
    fn flags_keep_large_numbers_and_join_lists() {
        let parsed = with_overrides("quota-backend-bytes: 8589934592\ncipher-suites: [a, b]").validate().unwrap();
        assert_eq!(parsed.flags["quota-backend-bytes"], "8589934592");
        assert_eq!(parsed.flags["cipher-suites"], "a,b");
    }

    #[test]
    fn every_error_is_named_at_once() {
        let settings = Settings { data: "a/b".into(), ..with_overrides("force-new-cluster: true\n--name: x") };
        let errors = settings.validate().err().unwrap();
        assert_eq!(errors.lines().count(), 3, "{errors}");
        assert!(errors.contains("the pilot sets `force-new-cluster` itself"));
    }
}
