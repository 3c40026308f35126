//! Requests for backup tasks, which users write as annotations of the StatefulSet.

use protocol::backup::{Action, BackupsRecord, LATEST, Work};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// The annotation that holds a [`Request`] as JSON. Each new value is carried out once.
pub const ANNOTATION: &str = "request.pilotmesh.io/backup";
/// The annotation that names a task to cancel.
pub const CANCEL_ANNOTATION: &str = "request.pilotmesh.io/backup-cancel";
pub(super) const KEY: &str = "backup";
pub(super) const CANCEL_KEY: &str = "backup-cancel";

/// The limit for `only` as JSON, in bytes. An assignment must fit one gossip value.
const LONGEST_SELECTION: usize = 350;

/// A request for a backup task.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Request {
    /// Tells this request from earlier ones.
    pub id: String,
    /// What to do.
    pub action: Action,
    /// The backup's name. Default: the newest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<String>,
    /// The name of the cluster to restore from. Default: this cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The keyspaces, tables or indices to restore. Default: all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<String>,
}

impl Request {
    /// Reads and validates an annotation's value.
    ///
    /// # Errors
    /// With what is wrong.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > 1024 {
            return Err(format!("the request has {} bytes, but at most 1024 are allowed", text.len()));
        }
        let request: Self = serde_json::from_str(text)
            .map_err(|error| format!(r#"{error}; a request looks like {{"id": "1", "action": "create"}}"#))?;
        [&request.id].into_iter().chain(&request.backup).chain(&request.from).try_for_each(|name| check_name(name))?;
        let problem = if request.action == Action::Unknown {
            "`action` must be create, verify, delete, restore or replace"
        } else if request.action == Action::Create && request.backup.is_some() {
            "the pilots name new backups: remove `backup`"
        } else if request.action == Action::Delete && request.backup.as_deref().is_none_or(|name| name == LATEST) {
            "name the backup to delete; the newest one is always kept"
        } else if !request.action.restores() && (request.from.is_some() || !request.only.is_empty()) {
            "`from` and `only` apply only to a restore"
        } else if serde_json::json!(request.only).to_string().len() > LONGEST_SELECTION {
            "the list of names to restore is longer than 350 bytes: split the restore, or use a trailing `*`"
        } else {
            return Ok(request);
        };
        Err(problem.to_owned())
    }

    pub(super) fn work(&self) -> Work {
        let backup = self.backup.as_deref().unwrap_or(LATEST).to_owned();
        Work { action: self.action, backup, from: self.from.clone(), only: self.only.clone() }
    }
}

/// Checks the name of a backup or cluster, which becomes part of paths and URLs.
///
/// # Errors
/// If it is not a plain name.
pub fn check_name(name: &str) -> Result<(), String> {
    let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    if is_plain && name.len() <= 63 && name.starts_with(|c: char| c.is_ascii_alphanumeric()) {
        return Ok(());
    }
    Err(format!(
        "{name:?} is not a valid name: use up to 63 letters, digits, `-`, `_` and `.`, starting with a letter or digit"
    ))
}

/// Whether the coordinator has yet to take up this value of [`ANNOTATION`].
pub fn is_pending(state: &BackupsRecord, text: &str) -> bool {
    state.request != Some(digest(text))
}

pub(super) fn digest(text: &str) -> String {
    Sha256::digest(text).iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}
