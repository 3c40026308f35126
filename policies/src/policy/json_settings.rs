//! The settings that are lists or flags, which [`Value`](super::setting::Value) cannot hold.
//!
//! The parser, the hash, the printed policy, the schema and the reference all walk [`ALL`], so none can miss a setting.

use super::file::Node;
use super::read::{Reader, drills, exclusions, name_lists};
use super::{Policy, scaling};
use serde_json::Value;

/// Every such setting, in the order in which they are hashed.
pub(super) const ALL: &[JsonSetting] = &[
    exclusions::NAMES,
    exclusions::TIME_WINDOW_TABLES,
    drills::DRILL_QUERIES,
    name_lists::BACKUP_EXCLUDE,
    scaling::SCHEDULE,
    name_lists::DISPOSABLE_TABLES,
    name_lists::ACCEPTED_RISKS,
    scaling::LEARN,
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

impl Policy {
    /// The path and value of each setting that is a list or a flag.
    pub fn json_settings(&self) -> Vec<(&'static str, Value)> {
        ALL.iter().map(|setting| (setting.path, (setting.get)(self))).collect()
    }

    /// Those that differ from their defaults. Only these are hashed, so a policy that uses none keeps its hash in a new release.
    pub fn changed_json_settings(&self) -> Vec<(&'static str, Value)> {
        let defaults = Self::default().json_settings();
        self.json_settings().into_iter().filter(|setting| !defaults.contains(setting)).collect()
    }
}
