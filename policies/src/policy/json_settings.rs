//! The settings that are lists or flags, which [`Value`](super::setting::Value) cannot hold.
//!
//! The parser, the hash, the printed policy, the schema and the reference all walk [`ALL`], so none can miss a setting.

use super::file::Node;
use super::read::Reader;
use super::{Policy, accepted_risks, backup_exclusions, disposable_tables, exclusions, protection, scaling};
use serde_json::Value;

/// Every such setting, in the order in which they are hashed.
pub(super) const ALL: &[JsonSetting] = &[
    exclusions::NAMES,
    exclusions::TIME_WINDOW_TABLES,
    protection::DRILL_QUERIES,
    backup_exclusions::SETTING,
    scaling::SCHEDULE,
    disposable_tables::SETTING,
    accepted_risks::SETTING,
];

/// The declaration of a list or flag.
pub(crate) struct JsonSetting {
    /// Its place in the file.
    pub(super) path: &'static str,
    /// What it means.
    pub(super) doc: &'static str,
    /// Its type and limits, in the reference.
    pub(super) kind: fn() -> String,
    /// Its JSON schema, without the description.
    pub(super) schema: fn() -> Value,
    /// Its value, as a file would have it.
    pub(super) get: fn(&Policy) -> Value,
    /// Stores it in the reader's policy, or reports what is wrong.
    pub(super) read: fn(&mut Reader, &Node),
}

/// Those that are directly in a section.
pub(super) fn in_section(section: &str) -> impl Iterator<Item = &'static JsonSetting> {
    ALL.iter().filter(move |setting| setting.path.rsplit_once('.').is_some_and(|(parent, _)| parent == section))
}

impl JsonSetting {
    pub(super) fn name(&self) -> &'static str {
        self.path.rsplit('.').next().unwrap_or(self.path)
    }

    pub(super) fn default(&self) -> Value {
        (self.get)(&Policy::default())
    }
}

/// The path and value of each such setting.
pub fn json_settings(policy: &Policy) -> Vec<(&'static str, Value)> {
    ALL.iter().map(|setting| (setting.path, (setting.get)(policy))).collect()
}

/// Those that differ from their defaults. Only these are hashed and written, so older pilots can read the rest.
pub fn changed_json_settings(policy: &Policy) -> Vec<(&'static str, Value)> {
    let defaults = json_settings(&Policy::default());
    json_settings(policy).into_iter().filter(|setting| !defaults.contains(setting)).collect()
}
