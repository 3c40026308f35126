//! Every backup task is stored in the four fields of a restore.
//!
//! | Task | `action` | `backup` | `from` | `only` |
//! |---|---|---|---|---|
//! | Backup | `create` | | | `-EXCLUDED`, `?UNREPAIRED`, `(fresh)` |
//! | Thinning | `delete` | `(log)` | | The held backup |
//! | Drill | `unknown` | | | `drill`, and the queries |
//! | Keeping | `unknown` | | | `keep` or `release` |
//! | Restore | `restore`, `replace` | | `NAME@TARGET/ID` | The names, or `NAME as OTHER` |
//! | Promotion | `replace` | `(standby)` | The approval's serial | |

use super::{schema_of, split_off, stored_as, stored_as_text};
use crate::backup::retention::KEEP;
use crate::backup::scope::Scope;
use crate::backup::task::{ONLY_LOG, STANDBY_COPY};
use crate::backup::{Action, BackupTask, LATEST, UnknownTask, drill};
use crate::restore::log_target::{LogTarget, Mark};
use crate::restore::{RestoreFrom, RestoreTarget, Selection, Source};
use schemars::JsonSchema;
use serde::de::value::{Error, StrDeserializer};
use serde::{Deserialize, Serialize};
use std::fmt;

const RELEASE: &str = "release";
const FRESH: &str = "(fresh)";
const EXCLUDED: char = '-';
const UNREPAIRED: char = '?';
/// Separates the two names of a renaming restore. Neither can hold a space.
const AS: &str = " as ";

/// What to do, and with which backup.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "BackupWork")]
struct StoredTask {
    /// What to do.
    #[schemars(with = "Action")]
    action: String,
    /// The backup's name, or `latest` until it has been looked up.
    backup: String,
    /// The name of the cluster that took the backup, if that is another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    from: Option<String>,
    /// The keyspaces, tables or indices to restore. Empty means all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    only: Vec<String>,
}

stored_as!(BackupTask, StoredTask);
schema_of!(BackupTask, StoredTask);

impl BackupTask {
    /// Stands for the task in the outcome of an invalid request.
    pub fn invalid() -> Self {
        let action = word(Action::Unknown).to_owned();
        StoredTask { action, backup: String::new(), from: None, only: Vec::new() }.into()
    }
}

fn word(action: Action) -> &'static str {
    match action {
        Action::Create => "create",
        Action::Verify => "verify",
        Action::Delete => "delete",
        Action::Restore => "restore",
        Action::Replace => "replace",
        Action::Unknown => "unknown",
    }
}

impl From<BackupTask> for StoredTask {
    fn from(task: BackupTask) -> Self {
        let action = word(task.action()).to_owned();
        let backup = task.backup().to_owned();
        let mut from = Some(task.source().to_string()).filter(|from| !from.is_empty());
        let only = match task {
            BackupTask::Create { scope, .. } => write_scope(&scope),
            BackupTask::Verify { .. } => Vec::new(),
            BackupTask::Delete { counted_on, .. } => counted_on,
            BackupTask::Thin { after } => vec![after],
            BackupTask::Drill { queries, .. } => [vec![drill::NAME.to_owned()], queries].concat(),
            BackupTask::Keep { keeps: true, .. } => vec![KEEP.to_owned()],
            BackupTask::Keep { keeps: false, .. } => vec![RELEASE.to_owned()],
            BackupTask::Restore { selection, .. } => write_selection(&selection),
            BackupTask::Promote { serial } => {
                from = Some(serial.to_string());
                Vec::new()
            }
            BackupTask::Unknown(UnknownTask { word, from, only, .. }) => {
                return Self { action: word, backup, from, only };
            }
        };
        Self { action, backup, from, only }
    }
}

impl From<StoredTask> for BackupTask {
    fn from(stored: StoredTask) -> Self {
        let action = Action::deserialize(StrDeserializer::<Error>::new(&stored.action)).unwrap_or(Action::Unknown);
        // A task that would be written back differently has parts that this pilot does not understand.
        if let Some(task) = read_task(action, &stored)
            && StoredTask::from(task.clone()) == stored
        {
            return task;
        }
        let StoredTask { action: word, backup, from, only } = stored;
        Self::Unknown(UnknownTask { action, word, backup, from, only })
    }
}

fn read_task(action: Action, stored: &StoredTask) -> Option<BackupTask> {
    let backup = stored.backup.clone();
    let from = stored.from.as_deref().unwrap_or_default();
    let only = stored.only.as_slice();
    if backup == STANDBY_COPY {
        return Some(BackupTask::Promote { serial: from.parse().ok()? });
    }
    match action {
        Action::Create => Some(BackupTask::Create { backup, scope: read_scope(only) }),
        Action::Verify => Some(BackupTask::Verify { backup }),
        Action::Delete if backup == ONLY_LOG => Some(BackupTask::Thin { after: only.first()?.clone() }),
        Action::Delete => Some(BackupTask::Delete { backup, counted_on: only.to_vec() }),
        Action::Restore | Action::Replace => {
            let replaces = action == Action::Replace;
            Some(BackupTask::Restore { backup, source: from.into(), selection: read_selection(only), replaces })
        }
        Action::Unknown => {
            let (verb, queries) = only.split_first()?;
            match verb.as_str() {
                drill::NAME => Some(BackupTask::Drill { backup, queries: queries.to_vec(), source: from.into() }),
                KEEP => Some(BackupTask::Keep { backup, keeps: true }),
                RELEASE => Some(BackupTask::Keep { backup, keeps: false }),
                _ => None,
            }
        }
    }
}

fn write_scope(scope: &Scope) -> Vec<String> {
    let mut entries: Vec<String> = scope.exclude.iter().map(|name| format!("{EXCLUDED}{name}")).collect();
    entries.extend(scope.unrepaired.iter().map(|name| format!("{UNREPAIRED}{name}")));
    if scope.fresh {
        entries.push(FRESH.to_owned());
    }
    entries
}

fn read_scope(entries: &[String]) -> Scope {
    Scope {
        fresh: entries.iter().any(|entry| entry == FRESH),
        exclude: entries.iter().filter_map(|entry| entry.strip_prefix(EXCLUDED)).map(str::to_owned).collect(),
        unrepaired: entries.iter().find_map(|entry| entry.strip_prefix(UNREPAIRED)).map(str::to_owned),
    }
}

fn write_selection(selection: &Selection) -> Vec<String> {
    match &selection.rename {
        Some(rename) => selection.only.iter().map(|name| format!("{name}{AS}{rename}")).collect(),
        None => selection.only.clone(),
    }
}

fn read_selection(entries: &[String]) -> Selection {
    if let [entry] = entries
        && let Some((name, rename)) = entry.split_once(AS)
    {
        return Selection { only: vec![name.to_owned()], rename: Some(rename.to_owned()) };
    }
    Selection { only: entries.to_vec(), rename: None }
}

impl Selection {
    /// The bytes that it takes in an assignment, which must fit one gossip value.
    pub fn stored_bytes(&self) -> usize {
        serde_json::Value::from(write_selection(self)).to_string().len()
    }
}

impl fmt::Display for Selection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&write_selection(self).join(", "))
    }
}

/// Reads `NAME@TARGET/ID`, in which each part is optional.
impl From<&str> for Source {
    fn from(text: &str) -> Self {
        let (rest, id) = split_off(text, '/');
        let (cluster, target) = split_off(rest, '@');
        Self {
            cluster: (!cluster.is_empty()).then(|| cluster.to_owned()),
            id: id.map(str::to_owned),
            target: target.map(read_target),
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.cluster.as_deref().unwrap_or_default())?;
        match &self.target {
            None => {}
            Some(RestoreTarget::Log(LogTarget::Time(time))) => write!(f, "@{time}")?,
            Some(RestoreTarget::Log(LogTarget::Before(mark))) => {
                write!(f, "@{}:{}:{}", mark.time, mark.position, mark.kept)?;
            }
            Some(RestoreTarget::Latest) => write!(f, "@{LATEST}")?,
            Some(RestoreTarget::Unknown(text)) => write!(f, "@{text}")?,
        }
        self.id.iter().try_for_each(|id| write!(f, "/{id}"))
    }
}

fn read_target(text: &str) -> RestoreTarget {
    let numbers: Option<Vec<u64>> = text.split(':').map(|number| number.parse().ok()).collect();
    match numbers.as_deref() {
        Some(&[time]) => RestoreTarget::time(time),
        Some(&[time, position, kept]) => RestoreTarget::Log(LogTarget::Before(Mark { time, position, kept })),
        _ if text == LATEST => RestoreTarget::Latest,
        _ => RestoreTarget::Unknown(text.to_owned()),
    }
}

stored_as_text!(RestoreFrom);
schema_of!(RestoreFrom, String);

/// Reads `NAME@TARGET/BACKUP`. Without a backup, it means the latest.
impl From<&str> for RestoreFrom {
    fn from(text: &str) -> Self {
        let (source, backup) = split_off(text, '/');
        Self { source: source.into(), backup: backup.unwrap_or(LATEST).to_owned() }
    }
}

impl From<String> for RestoreFrom {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl fmt::Display for RestoreFrom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.source, self.backup)
    }
}
