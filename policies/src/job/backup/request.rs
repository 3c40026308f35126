//! Requests for backup tasks, which users write as annotations of the StatefulSet.

use super::mark::{format_mark, parse_mark};
use super::time;
use protocol::backup::{Action, BackupTask, BackupsRecord, LATEST, drill, retention};
use protocol::restore::log_target::{LogTarget, Mark};
use protocol::restore::{RestoreTarget, Selection, Source};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// The annotation that holds a [`Request`] as JSON. A request runs once, however often it is written.
pub const ANNOTATION: &str = "request.pilotmesh.io/backup";
/// The annotation that names a task to cancel.
pub const CANCEL_ANNOTATION: &str = "request.pilotmesh.io/backup-cancel";
/// The annotation that names a restore that did not finish, to accept the data as it is.
pub const RELEASE_ANNOTATION: &str = "request.pilotmesh.io/backup-release";
pub(super) const KEY: &str = "backup";
pub(super) const CANCEL_KEY: &str = "backup-cancel";
pub(super) const RELEASE_KEY: &str = "backup-release";

/// The limit for `only` as JSON, in bytes. An assignment must fit one gossip value.
const LONGEST_SELECTION: usize = 350;
/// The same for the queries of a drill.
const LONGEST_QUERIES: usize = 500;
/// The limit for a request, in bytes.
const LONGEST_REQUEST: usize = 1024;

const SELECTION_TOO_LONG: &str =
    "the names to restore are longer than 350 bytes: split the restore, or use a trailing `*`";

/// A request for a backup task. Its JSON is hashed into a stored fingerprint, so it must not change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Request {
    /// Tells this request from earlier ones.
    pub id: String,
    /// What to do. It is a verification for the actions `drill` and `keep`, which `queries` and `release` tell apart.
    pub action: Action,
    /// The backup's name. Default: the newest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<String>,
    /// The cluster to restore from, as `NAME` or `NAME/CLUSTER-ID`. Default: this cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The keyspaces, tables or indices to restore. Default: all.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<String>,
    /// The name under which the one keyspace, table or index in `only` is restored.
    #[serde(rename = "as", skip_serializing_if = "Option::is_none")]
    pub rename: Option<String>,
    /// Check the restore and describe the backup, but change nothing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The time to restore to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<RequestedTime>,
    /// The entry of the log before which the restore stops.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "write_mark")]
    pub before: Option<Mark>,
    /// Present for a drill.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queries: Option<Vec<String>>,
    /// Present for the action `keep`. True releases the backup instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release: Option<bool>,
}

/// The time that a restore is to reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestedTime {
    /// This one, in Unix milliseconds. The annotation has it in RFC 3339.
    At(u64),
    /// The end of the log archive.
    Latest,
}

impl RequestedTime {
    fn parse(text: &str) -> Result<Self, String> {
        if text == LATEST { Ok(Self::Latest) } else { time::parse(text).map(Self::At) }
    }
}

impl Serialize for RequestedTime {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::At(millis) => time::format(*millis).serialize(serializer),
            Self::Latest => LATEST.serialize(serializer),
        }
    }
}

fn write_mark<S: serde::Serializer>(mark: &Option<Mark>, serializer: S) -> Result<S::Ok, S::Error> {
    mark.map(format_mark).serialize(serializer)
}

/// The annotation as a user writes it.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Annotation {
    id: String,
    action: String,
    backup: Option<String>,
    from: Option<String>,
    #[serde(default)]
    only: Vec<String>,
    #[serde(rename = "as")]
    rename: Option<String>,
    #[serde(default)]
    dry_run: bool,
    to: Option<String>,
    before: Option<String>,
    queries: Option<Vec<String>>,
    release: Option<bool>,
}

impl Request {
    /// Reads and validates an annotation's value.
    ///
    /// # Errors
    /// With what is wrong.
    pub fn parse(text: &str) -> Result<Self, String> {
        let Annotation { id, action, backup, from, only, rename, dry_run, to, before, mut queries, mut release } =
            read_json(text).map_err(|error| error.to_string())?;
        let action = if action == drill::NAME {
            queries.get_or_insert_default();
            Action::Verify
        } else if action == retention::KEEP {
            release.get_or_insert_default();
            Action::Verify
        } else {
            serde_json::from_value(action.into()).unwrap_or(Action::Unknown)
        };
        let to = to.as_deref().map(RequestedTime::parse).transpose()?;
        let before = before.as_deref().map(parse_mark).transpose().map_err(|error| error.to_string())?;
        check_name(&id)?;
        backup.as_deref().map_or(Ok(()), check_name)?;
        from.iter().flat_map(|from| from.splitn(2, '/')).try_for_each(check_name)?;
        let request = Self { id, action, backup, from, only, rename, dry_run, to, before, queries, release };
        match request.problem() {
            Some(problem) => Err(problem.to_owned()),
            None => Ok(request),
        }
    }

    fn problem(&self) -> Option<&'static str> {
        let Self { action, backup, only, .. } = self;
        if *action == Action::Unknown {
            Some("`action` must be create, verify, drill, keep, delete, restore or replace")
        } else if *action == Action::Create && backup.is_some() {
            Some("the pilots name new backups: remove `backup`")
        } else if *action == Action::Delete && backup.as_deref().is_none_or(|name| name == LATEST) {
            Some("name the backup to delete; the newest one is always kept")
        } else if !action.restores() && (self.from.is_some() || !only.is_empty()) {
            Some("`from` and `only` apply only to a restore")
        } else if only.iter().any(|name| name.is_empty() || name.contains(char::is_whitespace)) {
            Some("a name to restore is empty or holds white space")
        } else if serde_json::json!(only).to_string().len() > LONGEST_SELECTION {
            Some(SELECTION_TOO_LONG)
        } else if !action.restores() && (self.dry_run || self.rename.is_some()) {
            Some("`as` and `dryRun` apply only to a restore")
        } else if !action.restores() && self.to.is_some() {
            Some("`to` applies only to a restore")
        } else if self.release.is_some() && (*action != Action::Verify || self.queries.is_some()) {
            Some("`release` applies only to the action `keep`, which takes no `queries`")
        } else if self.before.is_some() && (!action.restores() || self.to.is_some()) {
            Some("`before` applies only to a restore without `to`")
        } else if let Some(queries) = &self.queries {
            queries_problem(*action, queries)
        } else {
            self.rename_problem()
        }
    }

    fn rename_problem(&self) -> Option<&'static str> {
        let rename = self.rename.as_ref()?;
        let only = &self.only;
        if self.action == Action::Replace {
            Some("a restore under another name replaces nothing: remove --replace or --as")
        } else if only.len() != 1 || only[0].contains('*') {
            Some("--as needs --only with one keyspace, table or index, and without `*`")
        } else if rename.is_empty() || rename.contains(|c: char| c.is_whitespace() || c == '*' || c == ',') {
            Some("--as needs one name, without `*` or white space")
        } else if *rename == only[0] {
            Some("--as needs another name than --only")
        } else if self.selection().stored_bytes() > LONGEST_SELECTION {
            Some(SELECTION_TOO_LONG)
        } else {
            None
        }
    }

    /// The task that it asks for.
    pub fn task(&self) -> BackupTask {
        let backup = self.backup.as_deref().unwrap_or(LATEST).to_owned();
        if let Some(queries) = &self.queries {
            return BackupTask::drill(backup, queries);
        }
        if let Some(release) = self.release {
            return BackupTask::Keep { backup, keeps: !release };
        }
        match self.action {
            Action::Create => BackupTask::create(backup),
            Action::Verify => BackupTask::verify(backup),
            Action::Delete => BackupTask::delete(backup),
            Action::Restore | Action::Replace => {
                let replaces = self.action == Action::Replace;
                BackupTask::Restore { backup, source: self.source(), selection: self.selection(), replaces }
            }
            Action::Unknown => BackupTask::invalid(),
        }
    }

    fn selection(&self) -> Selection {
        Selection { only: self.only.clone(), rename: self.rename.clone() }
    }

    fn source(&self) -> Source {
        let target = match self.to {
            Some(RequestedTime::At(millis)) => Some(RestoreTarget::time(millis)),
            Some(RequestedTime::Latest) => Some(RestoreTarget::Latest),
            None => self.before.map(|mark| RestoreTarget::Log(LogTarget::Before(mark))),
        };
        Source { target, ..self.from.as_deref().map(Source::from).unwrap_or_default() }
    }
}

fn queries_problem(action: Action, queries: &[String]) -> Option<&'static str> {
    if action != Action::Verify {
        Some("`queries` applies only to a drill")
    } else if queries.iter().any(|query| query.trim().is_empty()) {
        Some("a query is empty: remove it")
    } else if serde_json::json!(queries).to_string().len() > LONGEST_QUERIES {
        Some("the queries are longer than 500 bytes: put them into `backup.drillQueries` in the policy")
    } else {
        None
    }
}

/// Why an annotation's value is no request.
#[derive(Debug, thiserror::Error)]
enum Unreadable {
    #[error("the request has {0} bytes, but at most {LONGEST_REQUEST} are allowed")]
    TooLong(usize),
    #[error(r#"{0}; a request looks like {{"id": "1", "action": "create"}}"#)]
    Json(serde_json::Error),
}

fn read_json(text: &str) -> Result<Annotation, Unreadable> {
    if text.len() > LONGEST_REQUEST {
        return Err(Unreadable::TooLong(text.len()));
    }
    serde_json::from_str(text).map_err(Unreadable::Json)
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

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(fields: &str) -> Result<Request, String> {
        Request::parse(&format!(r#"{{"id": "1", {fields}}}"#))
    }

    #[test]
    fn new_name_reaches_the_members() {
        let request =
            parse(r#""action": "restore", "only": ["a.b"], "as": "a.c", "from": "orders/12""#).expect("valid");
        let selection = request.task().selection().clone();
        assert_eq!((selection.only, selection.rename), (vec!["a.b".to_owned()], Some("a.c".to_owned())));
    }

    #[test]
    fn target_time_reaches_the_members() {
        let request = parse(r#""action": "replace", "to": "1970-01-01T01:00:02.5+01:00""#).expect("valid");
        assert_eq!(request.task().target_time(), Ok(Some(2_500)));
        let text = serde_json::json!(request).to_string();
        assert_eq!(Request::parse(&text), Ok(request));
    }

    #[test]
    fn mark_reaches_the_members() {
        let request = parse(r#""action": "replace", "before": "1970-01-01T00:00:02.5Z/ff""#).expect("valid");
        assert_eq!(request.task().source().to_string(), "@2500:255:0");
        let text = serde_json::json!(request).to_string();
        assert_eq!(Request::parse(&text), Ok(request));
    }

    #[test]
    fn unclear_restore_is_refused() {
        for (fields, error) in [
            (r#""action": "replace", "only": ["a"], "as": "b""#, "replaces nothing"),
            (r#""action": "restore", "as": "b""#, "needs --only"),
            (r#""action": "restore", "only": ["a*"], "as": "b""#, "needs --only"),
            (r#""action": "restore", "only": ["a"], "as": "a""#, "another name"),
            (r#""action": "replace", "only": ["a as b"]"#, "white space"),
            (r#""action": "restore", "from": "a/../b""#, "not a valid name"),
            (r#""action": "restore", "from": "a@5""#, "not a valid name"),
            (r#""action": "restore", "to": "2030-01-01T00:00:00""#, "a zone"),
            (r#""action": "verify", "to": "2030-01-01T00:00:00Z""#, "only to a restore"),
            (r#""action": "restore", "before": "2030-01-01T00:00:00Z""#, "pilot backup drops"),
            (r#""action": "restore", "before": "2030-01-01T00:00:00Z/1", "to": "latest""#, "without `to`"),
            (r#""action": "create", "dryRun": true"#, "only to a restore"),
            (r#""action": "create", "release": true"#, "only to the action `keep`"),
            (r#""action": "restore", "dryrun": true"#, "unknown field"),
        ] {
            assert!(parse(fields).is_err_and(|found| found.contains(error)), "{fields}");
        }
    }
}
