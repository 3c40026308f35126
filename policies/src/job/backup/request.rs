//! Requests for backup tasks, which users write as annotations of the StatefulSet.

use super::mark::{format_mark, parse_mark};
use super::time;
use protocol::archive::with_target_time;
use protocol::backup::{Action, BackupsRecord, LATEST, Work, drill, retention};
use protocol::restore::log_target::Mark;
use protocol::restore::{Selection, log_target, target as restore_target};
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
    /// The cluster to restore from, as `NAME` or `NAME/CLUSTER-ID`. Default: this cluster.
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
        let request: Self = read_json(text).map_err(|error| error.to_string())?;
        check_name(&request.id)?;
        request.backup.as_deref().map_or(Ok(()), check_name)?;
        request.from.iter().flat_map(|from| from.splitn(2, '/')).try_for_each(check_name)?;
        let problem = if request.action == Action::Unknown {
            "`action` must be create, verify, drill, keep, delete, restore or replace"
        } else if request.action == Action::Create && request.backup.is_some() {
            "the pilots name new backups: remove `backup`"
        } else if request.action == Action::Delete && request.backup.as_deref().is_none_or(|name| name == LATEST) {
            "name the backup to delete; the newest one is always kept"
        } else if !request.action.restores() && (request.from.is_some() || !request.only.is_empty()) {
            "`from` and `only` apply only to a restore"
        } else if request.only.iter().any(|name| name.is_empty() || name.contains(char::is_whitespace)) {
            "a name to restore is empty or holds white space"
        } else if serde_json::json!(request.only).to_string().len() > LONGEST_SELECTION {
            SELECTION_TOO_LONG
        } else {
            return Ok(request);
        };
        Err(problem.to_owned())
    }
}

const SELECTION_TOO_LONG: &str =
    "the names to restore are longer than 350 bytes: split the restore, or use a trailing `*`";

/// A [`Request`] with the options of a restore.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ExtendedRequest {
    /// What to do.
    #[serde(flatten)]
    pub request: Request,
    /// The name under which the one keyspace, table or index in `only` is restored.
    #[serde(rename = "as", skip_serializing_if = "Option::is_none")]
    pub rename: Option<String>,
    /// Check the restore and describe the backup, but change nothing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The time to restore to, in Unix milliseconds. The annotation has it in RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "write_time")]
    pub to: Option<u64>,
    /// `latest`, if the annotation has that instead of a time.
    #[serde(rename = "to", skip_serializing_if = "Option::is_none")]
    pub(super) to_latest: Option<String>,
    /// The entry of the log before which the restore stops.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "write_mark")]
    pub(super) before: Option<Mark>,
    /// Present for a drill, which [`Request`] can only hold as a verification.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) queries: Option<Vec<String>>,
    /// Present for the action `keep`, which [`Request`] holds as a verification too. True releases the backup instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) release: Option<bool>,
}

fn write_time<S: serde::Serializer>(millis: &Option<u64>, serializer: S) -> Result<S::Ok, S::Error> {
    millis.map(time::format).serialize(serializer)
}

fn write_mark<S: serde::Serializer>(mark: &Option<Mark>, serializer: S) -> Result<S::Ok, S::Error> {
    mark.map(format_mark).serialize(serializer)
}

impl From<Request> for ExtendedRequest {
    fn from(request: Request) -> Self {
        Self { request, ..Self::default() }
    }
}

impl ExtendedRequest {
    /// Reads and validates an annotation's value.
    ///
    /// # Errors
    /// With what is wrong.
    pub fn parse(text: &str) -> Result<Self, String> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Fields {
            #[serde(rename = "as")]
            rename: Option<String>,
            #[serde(default)]
            dry_run: bool,
            to: Option<String>,
            before: Option<String>,
            queries: Option<Vec<String>>,
            release: Option<bool>,
            #[serde(flatten)]
            rest: serde_json::Value,
        }
        let Fields { rename, dry_run, mut to, before, mut queries, mut release, mut rest } =
            read_json(text).map_err(|error| error.to_string())?;
        if rest["action"] == drill::NAME {
            rest["action"] = serde_json::json!(Action::Verify);
            queries.get_or_insert_default();
        } else if rest["action"] == retention::KEEP {
            rest["action"] = serde_json::json!(Action::Verify);
            release.get_or_insert_default();
        }
        let to_latest = to.take_if(|to| to == LATEST);
        let to = to.as_deref().map(time::parse).transpose()?;
        let before = before.as_deref().map(parse_mark).transpose().map_err(|error| error.to_string())?;
        let request = Request::parse(&rest.to_string())?;
        let request = Self { request, rename, dry_run, to, to_latest, before, queries, release };
        match request.problem() {
            Some(problem) => Err(problem.to_owned()),
            None => Ok(request),
        }
    }

    fn problem(&self) -> Option<&'static str> {
        let Request { action, only, .. } = &self.request;
        if !action.restores() && (self.dry_run || self.rename.is_some()) {
            return Some("`as` and `dryRun` apply only to a restore");
        }
        if !action.restores() && (self.to.is_some() || self.to_latest.is_some()) {
            return Some("`to` applies only to a restore");
        }
        if self.release.is_some() && (*action != Action::Verify || self.queries.is_some()) {
            return Some("`release` applies only to the action `keep`, which takes no `queries`");
        }
        if self.before.is_some() && (!action.restores() || self.to.is_some() || self.to_latest.is_some()) {
            return Some("`before` applies only to a restore without `to`");
        }
        if let Some(queries) = &self.queries {
            return queries_problem(*action, queries);
        }
        let rename = self.rename.as_ref()?;
        if *action == Action::Replace {
            Some("a restore under another name replaces nothing: remove --replace or --as")
        } else if only.len() != 1 || only[0].contains('*') {
            Some("--as needs --only with one keyspace, table or index, and without `*`")
        } else if rename.is_empty() || rename.contains(|c: char| c.is_whitespace() || c == '*' || c == ',') {
            Some("--as needs one name, without `*` or white space")
        } else if *rename == only[0] {
            Some("--as needs another name than --only")
        } else if serde_json::json!(self.work().only).to_string().len() > LONGEST_SELECTION {
            Some(SELECTION_TOO_LONG)
        } else {
            None
        }
    }

    pub(super) fn work(&self) -> Work {
        let Request { action, backup, from, only, .. } = self.request.clone();
        if let Some(queries) = &self.queries {
            return drill::work(backup.as_deref().unwrap_or(LATEST), queries);
        }
        if let Some(release) = self.release {
            return retention::keeping(backup.as_deref().unwrap_or(LATEST), !release);
        }
        let only = match &self.rename {
            Some(rename) => only.iter().map(|name| Selection::renaming(name, rename)).collect(),
            None => only,
        };
        let from = match self.to {
            Some(time) => Some(with_target_time(from.as_deref(), time)),
            None if self.to_latest.is_some() => Some(restore_target::to_latest(from.as_deref())),
            None => self.before.map(|mark| log_target::before(from.as_deref(), mark)).or(from),
        };
        Work { action, backup: backup.unwrap_or_else(|| LATEST.to_owned()), from, only }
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

fn read_json<T: serde::de::DeserializeOwned>(text: &str) -> Result<T, Unreadable> {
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

    fn parse(fields: &str) -> Result<ExtendedRequest, String> {
        ExtendedRequest::parse(&format!(r#"{{"id": "1", {fields}}}"#))
    }

    #[test]
    fn new_name_reaches_the_members() {
        let request =
            parse(r#""action": "restore", "only": ["a.b"], "as": "a.c", "from": "orders/12""#).expect("valid");
        let selection = Selection::of(&request.work());
        assert_eq!((selection.only, selection.rename), (vec!["a.b".to_owned()], Some("a.c".to_owned())));
    }

    #[test]
    fn target_time_reaches_the_members_and_is_refused_by_an_older_coordinator() {
        let request = parse(r#""action": "replace", "to": "1970-01-01T01:00:02.5+01:00""#).expect("valid");
        assert_eq!(protocol::archive::target_time(&request.work()), Ok(Some(2_500)));
        let text = serde_json::json!(request).to_string();
        assert_eq!(ExtendedRequest::parse(&text), Ok(request));
        assert!(Request::parse(&text).is_err_and(|error| error.contains("unknown field `to`")));
    }

    #[test]
    fn mark_reaches_the_members_and_is_refused_by_an_older_coordinator() {
        let request = parse(r#""action": "replace", "before": "1970-01-01T00:00:02.5Z/ff""#).expect("valid");
        assert_eq!(request.work().from.as_deref(), Some("@2500:255:0"));
        let text = serde_json::json!(request).to_string();
        assert_eq!(ExtendedRequest::parse(&text), Ok(request));
        assert!(Request::parse(&text).is_err_and(|error| error.contains("unknown field `before`")));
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
