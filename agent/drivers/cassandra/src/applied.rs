//! Whether the server runs with the declared settings.
//!
//! Cassandra does not start with a setting that it cannot read. But `nodetool` and JVM options override settings without a trace, and
//! a changed `driver.yaml` waits for a restart. A value that cannot be compared with certainty counts as applied.

use crate::base::is_true;
use crate::cql::rows;
use crate::renamed::current_name;
use crate::settings::{Run, Settings};
use crate::wire::{Connection, CqlError};
use crate::yaml::{effective_overrides, is_tls};
use protocol::tolerance::SettingsCheck;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::path::Path;

const REMEDY: &str = "restart the member with `pilot restart`, which also undoes a change by `nodetool`. If the difference \
                      stays, look for a JVM option that overrides the setting";
const REMEDY_IF_ADOPTED: &str =
    "an adopted member reads only its own cassandra.yaml, so set the value there and restart it";

/// The server replaces the first with the mode that it has chosen. The pilots change the others while it runs.
const NOT_COMPARED: [&str; 3] = ["disk_access_mode", "storage_compatibility_mode", "stream_throughput_outbound"];

/// Each unit in lower case, with what it measures and its size.
const UNITS: [(&str, Dimension, f64); 16] = [
    ("", Dimension::Number, 1.0),
    ("ns", Dimension::Time, 1e-9),
    ("us", Dimension::Time, 1e-6),
    ("µs", Dimension::Time, 1e-6),
    ("ms", Dimension::Time, 1e-3),
    ("s", Dimension::Time, 1.0),
    ("m", Dimension::Time, 60.0),
    ("h", Dimension::Time, 3_600.0),
    ("d", Dimension::Time, 86_400.0),
    ("b", Dimension::Size, 1.0),
    ("kib", Dimension::Size, 1_024.0),
    ("mib", Dimension::Size, 1_048_576.0),
    ("gib", Dimension::Size, 1_073_741_824.0),
    ("b/s", Dimension::Rate, 1.0),
    ("kib/s", Dimension::Rate, 1_024.0),
    ("mib/s", Dimension::Rate, 1_048_576.0),
];
/// The server keeps some fractions in single precision.
const ROUNDING: f64 = 1e-6;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Dimension {
    Number,
    Time,
    Size,
    Rate,
}

/// The settings as the file has them now, or else as the pilot has started with them.
pub(crate) fn latest(started_with: &Settings, file: Option<&Path>) -> Settings {
    let text = file.and_then(|file| std::fs::read_to_string(file).ok());
    text.and_then(|text| serde_saphyr::from_str(&text).ok()).unwrap_or_else(|| started_with.clone())
}

/// Compares the user's settings with the server's. `None` if they are no mapping, which the next start reports.
pub(crate) async fn check(connection: &mut Connection, settings: &Settings) -> Result<Option<SettingsCheck>, CqlError> {
    let Ok(overrides) = effective_overrides(settings) else { return Ok(None) };
    let declared = comparable(&overrides);
    if declared.is_empty() {
        return Ok(Some(SettingsCheck::default()));
    }
    let names: Vec<String> = declared.keys().flat_map(|name| row_names(name)).map(|name| format!("'{name}'")).collect();
    let statement = format!("SELECT name, value FROM system_views.settings WHERE name IN ({})", names.join(", "));
    let running = rows::<(String, Option<String>)>(connection, &statement).await?.into_iter().collect();
    let differing = differing(&declared, &running);
    if differing.is_empty() {
        return Ok(Some(SettingsCheck::default()));
    }
    let remedy = if settings.run == Run::EntryPoint { REMEDY_IF_ADOPTED } else { REMEDY };
    Ok(Some(SettingsCheck { differing, remedy: remedy.to_owned() }))
}

/// Since 5.0, a class that is written as one word has a row for each of its parts.
fn row_names(name: &str) -> [String; 2] {
    [name.to_owned(), format!("{name}.class_name")]
}

/// The single values, by their names in `system_views.settings`. The TLS options are merged with the pilot's, and so left out.
fn comparable(overrides: &Map<String, Value>) -> BTreeMap<String, &Value> {
    let mut declared = BTreeMap::new();
    let mut open: Vec<(String, &Value)> = overrides.iter().map(|(name, value)| (name.clone(), value)).collect();
    while let Some((name, value)) = open.pop() {
        let group = name.split('.').next().unwrap_or_default();
        // The server hides passwords, and a name goes into a statement.
        let is_hidden = name.contains("password") || !is_word(&name);
        if is_hidden || is_tls(group) || NOT_COMPARED.contains(&current_name(&name).as_str()) {
            continue;
        }
        match value {
            Value::Object(nested) => open.extend(nested.iter().map(|(key, value)| (format!("{name}.{key}"), value))),
            Value::Bool(_) | Value::Number(_) | Value::String(_) => {
                declared.insert(name, value);
            }
            Value::Null | Value::Array(_) => {}
        }
    }
    declared
}

fn differing(declared: &BTreeMap<String, &Value>, running: &BTreeMap<String, Option<String>>) -> Vec<String> {
    let mut names = Vec::new();
    for (name, value) in declared {
        if let Some(row) = row_names(name).iter().find_map(|row| running.get(row))
            && differs(value, row.as_deref())
        {
            names.push(name.clone());
        }
    }
    names
}

/// Whether the two are known to differ. `running` is null if the server has no value.
fn differs(declared: &Value, running: Option<&str>) -> bool {
    if let Some(flag) = running.and_then(|text| text.parse::<bool>().ok()) {
        return is_true(declared) != flag;
    }
    let text = declared.as_str().map_or_else(|| declared.to_string(), str::to_owned);
    if let Some((dimension, amount)) = quantity(&text) {
        // For many settings, zero and less let the server choose.
        if amount <= 0.0 && dimension != Dimension::Rate {
            return false;
        }
        let Some(running) = running else { return amount > 0.0 };
        let is_other =
            |(kind, other): (Dimension, f64)| kind == dimension && (other - amount).abs() > amount * ROUNDING;
        return quantity(running).is_some_and(is_other);
    }
    // The server rewrites paths and lists. A class may be written with or without its package.
    let last_part = |word: &str| word.rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
    is_word(&text) && running.is_none_or(|running| is_word(running) && last_part(running) != last_part(&text))
}

fn is_word(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '.')
}

/// A number, or an amount such as `10s` or `64MiB/s` in its base unit.
fn quantity(text: &str) -> Option<(Dimension, f64)> {
    let text = text.to_lowercase();
    UNITS.iter().find_map(|(unit, dimension, size)| {
        let number: f64 = text.strip_suffix(unit)?.parse().ok()?;
        number.is_finite().then_some((*dimension, number * size))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_a_value_that_is_certainly_another_differs() {
        for (declared, running, expected) in [
            (json!(64), Some("64"), false),
            (json!(64), Some("32"), true),
            (json!("10s"), Some("10000ms"), false),
            (json!("10s"), Some("10ms"), true),
            (json!("4h"), Some("14400"), false),
            (json!("1GiB"), Some("1024MiB"), false),
            (json!("64MiB/s"), Some("67108864B/s"), false),
            (json!("0MiB/s"), Some("16MiB/s"), true),
            (json!("100MiB"), None, true),
            (json!(0.000_1), Some("1.0E-4"), false),
            (json!(0), Some("2"), false),
            (json!(-1), None, false),
            (json!("yes"), Some("true"), false),
            (json!(true), Some("false"), true),
            (json!("batch"), Some("periodic"), true),
            (json!("org.apache.cassandra.auth.PasswordAuthenticator"), Some("PasswordAuthenticator"), false),
            (json!("ddl, dml"), Some("DDL,DML"), false),
            (json!(""), None, false),
        ] {
            assert_eq!(differs(&declared, running), expected, "{declared} and {running:?}");
        }
    }

    #[test]
    fn nested_settings_and_classes_are_found_and_the_pilots_are_skipped() {
        let overrides = json!({
            "audit_logging_options": { "enabled": true },
            "authorizer": "CassandraAuthorizer",
            "client_encryption_options": { "optional": true },
            "jmx_encryption_options": { "keystore_password": "secret" },
            "not_in_this_version": 1,
            "stream_throughput_outbound_megabits_per_sec": 200,
            "x') --": 1,
        });
        let declared = comparable(overrides.as_object().unwrap());
        assert_eq!(
            Vec::from_iter(declared.keys()),
            ["audit_logging_options.enabled", "authorizer", "not_in_this_version"]
        );
        let running = [("audit_logging_options.enabled", "false"), ("authorizer.class_name", "AllowAllAuthorizer")];
        let running = running.map(|(name, value)| (name.to_owned(), Some(value.to_owned())));
        assert_eq!(differing(&declared, &running.into()), ["audit_logging_options.enabled", "authorizer"]);
    }

    #[test]
    fn changed_file_counts_before_the_pilot_restarts() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("driver.yaml");
        let started_with = Settings::new(Run::EntryPoint, "/v".into(), "/c".into());
        assert_eq!(latest(&started_with, Some(&file)), started_with);
        std::fs::write(&file, "{run: entry-point, volume: /v, config: /c, overrides: 'a: 1'}").unwrap();
        assert_eq!(latest(&started_with, Some(&file)).overrides.as_deref(), Some("a: 1"));
    }
}
