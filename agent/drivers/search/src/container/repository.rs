//! Fits the settings of the backup destination to the server that is about to start.

use crate::settings::{Flat, flatten, joined_folders, text};
use serde_json::Value;
use std::path::Path;

const FOLDERS: &str = "path.repo";
pub(super) const ENDPOINT: &str = "s3.client.default.endpoint";
/// Each plugin, and the settings that the pilots give it.
const PLUGINS: [(&str, &[&str]); 3] = [
    (
        "repository-s3",
        &["s3.client.default.endpoint", "s3.client.default.path_style_access", "s3.client.default.region"],
    ),
    ("repository-azure", &["azure.client.default.endpoint_suffix"]),
    ("repository-gcs", &["gcs.client.default.endpoint"]),
];

/// Leaves out the settings of a plugin that is not installed. The server would refuse to start, while now only backups fail.
pub(super) fn drop_unknown_settings(home: &Path, settings: &mut Flat) {
    // An adopted image may keep the server somewhere else.
    if !home.join("modules").is_dir() {
        return;
    }
    for (plugin, names) in PLUGINS {
        let is_installed = ["modules", "plugins"].iter().any(|folder| home.join(folder).join(plugin).is_dir());
        if !is_installed && names.iter().any(|name| settings.contains_key(*name)) {
            tracing::warn!("backups will fail until the plugin {plugin} is installed: add it to `plugins`");
            settings.retain(|name, _| !names.contains(&name.as_str()));
        }
    }
}

/// Keeps the repository folders that the container's variable, or else its configuration file, already allows.
pub(super) fn keep_folders(variable: Option<String>, file: &str, settings: &mut Flat) {
    let Some(ours) = settings.get_mut(FOLDERS) else { return };
    let mut configured = Flat::new();
    flatten("", serde_saphyr::from_str(file).unwrap_or_default(), &mut configured);
    if let Some(theirs) = variable.map(Value::from).or_else(|| configured.remove(FOLDERS)) {
        *ours = joined_folders(&theirs, ours);
    }
}

/// Leaves out an endpoint that only follows from the region, if the container's variable or configuration file has its own.
pub(super) fn keep_endpoint(has_variable: bool, file: &str, settings: &mut Flat) {
    let Some(region) = settings.get("s3.client.default.region") else { return };
    let regional = format!("https://s3.{}.amazonaws.com", text(region));
    let is_derived = settings.get(ENDPOINT).is_some_and(|endpoint| text(endpoint).starts_with(&regional))
        && !settings.contains_key("s3.client.default.path_style_access");
    let mut configured = Flat::new();
    flatten("", serde_saphyr::from_str(file).unwrap_or_default(), &mut configured);
    if is_derived && (has_variable || configured.contains_key(ENDPOINT)) {
        settings.remove(ENDPOINT);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn s3_settings_need_their_plugin() {
        let home = tempfile::tempdir().unwrap();
        let kept = |folder: &str| {
            std::fs::create_dir_all(home.path().join(folder)).unwrap();
            let mut settings = Flat::from(["a.b", "s3.client.default.region"].map(|name| (name.into(), "x".into())));
            drop_unknown_settings(home.path(), &mut settings);
            settings.len()
        };
        assert_eq!(kept("modules"), 1);
        assert_eq!(kept("plugins/repository-s3"), 2);
    }

    #[test]
    fn region_does_not_replace_the_users_endpoint() {
        let has_ours = |has_variable, file, endpoint: &str| {
            let ours = [(ENDPOINT, endpoint), ("s3.client.default.region", "eu-west-1")];
            let mut settings = Flat::from(ours.map(|(name, value)| (name.into(), value.into())));
            keep_endpoint(has_variable, file, &mut settings);
            settings.contains_key(ENDPOINT)
        };
        let regional = "https://s3.eu-west-1.amazonaws.com";
        assert!(has_ours(false, "", regional));
        assert!(!has_ours(true, "", regional));
        assert!(!has_ours(false, "s3.client.default: { endpoint: minio }", regional));
        assert!(has_ours(true, "", "https://given.example"));
    }

    #[test]
    fn existing_repository_folders_stay_allowed() {
        let folders = |variable: Option<&str>, file| {
            let mut settings = Flat::from([(FOLDERS.to_owned(), "/ours".into())]);
            keep_folders(variable.map(str::to_owned), file, &mut settings);
            text(&settings[FOLDERS])
        };
        assert_eq!(folders(None, ""), "/ours");
        assert_eq!(folders(None, "path:\n  repo: [/a, /ours]"), "/a,/ours");
        assert_eq!(folders(Some("/b, /c"), "path.repo: /a"), "/b,/c,/ours");
    }
}
