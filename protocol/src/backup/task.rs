//! What a backup task does.

use crate::backup::scope::Scope;
use crate::backup::{Action, Failure, Step, drill};
use crate::restore::log_target::LogTarget;
use crate::restore::{RestoreTarget, Selection, Source};

/// Stands for the backup of a [`BackupTask::Thin`]. No backup has this name, so the deletion removes none.
pub(crate) const ONLY_LOG: &str = "(log)";
/// Stands for the backup of a [`BackupTask::Promote`]. No request can name it.
pub(crate) const STANDBY_COPY: &str = "(standby)";

static PLAIN_SCOPE: Scope = Scope { fresh: false, exclude: Vec::new(), unrepaired: None };
static OWN_SOURCE: Source = Source { cluster: None, id: None, target: None };
static EVERYTHING: Selection = Selection { only: Vec::new(), rename: None };

/// What to do, and with which backup. A backup's name is `latest` until it has been looked up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackupTask {
    /// Takes a backup.
    Create {
        /// Its name.
        backup: String,
        /// How it is taken. Only an assignment has other than the default.
        scope: Scope,
    },
    /// Reads a backup back and checks it.
    Verify {
        /// Its name.
        backup: String,
    },
    /// Deletes a backup.
    Delete {
        /// Its name.
        backup: String,
        /// The backups that must be good for the deletion to go ahead. The member fills this in for its driver.
        counted_on: Vec<String>,
    },
    /// Deletes the log that only one held backup needs.
    Thin {
        /// That backup's name.
        after: String,
    },
    /// Restores a backup beside the live data, and checks that copy.
    Drill {
        /// Its name.
        backup: String,
        /// What to run on the copy. If there are none, the member runs those of its policy.
        queries: Vec<String>,
        /// The member fills this in once it has found the backup.
        source: Source,
    },
    /// Keeps or releases a backup. The coordinator grants that at once, so it has an outcome but no steps.
    Keep {
        /// Its name.
        backup: String,
        /// False for a release.
        keeps: bool,
    },
    /// Loads a backup's data into the cluster.
    Restore {
        /// Its name.
        backup: String,
        /// Whose it is, and how much of its log is replayed.
        source: Source,
        /// What is restored.
        selection: Selection,
        /// True if it replaces the cluster's data, after an approval.
        replaces: bool,
    },
    /// Makes a standby's copy the cluster's data.
    Promote {
        /// The [`Promotion::serial`](crate::standby::Promotion::serial) of its approval.
        serial: u64,
    },
    /// A task of a newer pilot, or the outcome of an invalid request. It is never run.
    Unknown(UnknownTask),
}

/// A task as it was read, to be written back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnknownTask {
    pub(crate) action: Action,
    /// The word for `action`, which may be one that this pilot does not know.
    pub(crate) word: String,
    pub(crate) backup: String,
    pub(crate) from: Option<String>,
    pub(crate) only: Vec<String>,
}

impl Default for BackupTask {
    fn default() -> Self {
        Self::create("")
    }
}

impl BackupTask {
    /// Taking a backup of this name.
    pub fn create(backup: impl Into<String>) -> Self {
        Self::Create { backup: backup.into(), scope: Scope::default() }
    }

    /// The verification of this backup.
    pub fn verify(backup: impl Into<String>) -> Self {
        Self::Verify { backup: backup.into() }
    }

    /// The deletion of this backup.
    pub fn delete(backup: impl Into<String>) -> Self {
        Self::Delete { backup: backup.into(), counted_on: Vec::new() }
    }

    /// A drill of this backup.
    pub fn drill(backup: impl Into<String>, queries: &[String]) -> Self {
        Self::Drill { backup: backup.into(), queries: queries.to_vec(), source: Source::default() }
    }

    /// The restore of all of this cluster's backup, which replaces nothing.
    pub fn restore(backup: impl Into<String>) -> Self {
        Self::whole_restore(backup.into(), false)
    }

    /// The same in place of the cluster's data.
    pub fn replace(backup: impl Into<String>) -> Self {
        Self::whole_restore(backup.into(), true)
    }

    fn whole_restore(backup: String, replaces: bool) -> Self {
        Self::Restore { backup, source: Source::default(), selection: Selection::default(), replaces }
    }

    /// The same restore or drill, from this source.
    #[must_use]
    pub fn with_source(mut self, source: Source) -> Self {
        if let Some(own) = self.source_mut() {
            *own = source;
        }
        self
    }

    /// The same restore, of only these names.
    #[must_use]
    pub fn with_only(mut self, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        if let Self::Restore { selection, .. } = &mut self {
            *selection = Selection { only: names.into_iter().map(Into::into).collect(), rename: None };
        }
        self
    }

    /// The backup's name, or what stands for it in a task that has none.
    pub fn backup(&self) -> &str {
        match self {
            Self::Create { backup, .. }
            | Self::Verify { backup }
            | Self::Delete { backup, .. }
            | Self::Drill { backup, .. }
            | Self::Keep { backup, .. }
            | Self::Restore { backup, .. }
            | Self::Unknown(UnknownTask { backup, .. }) => backup,
            Self::Thin { .. } => ONLY_LOG,
            Self::Promote { .. } => STANDBY_COPY,
        }
    }

    /// Replaces the backup's name, if the task has one.
    pub fn set_backup(&mut self, name: impl Into<String>) {
        match self {
            Self::Create { backup, .. }
            | Self::Verify { backup }
            | Self::Delete { backup, .. }
            | Self::Drill { backup, .. }
            | Self::Keep { backup, .. }
            | Self::Restore { backup, .. } => *backup = name.into(),
            Self::Thin { .. } | Self::Promote { .. } | Self::Unknown(_) => {}
        }
    }

    /// The word under which it is shown in JSON. The last outcome for each word is kept.
    pub fn action(&self) -> Action {
        match self {
            Self::Create { .. } => Action::Create,
            Self::Verify { .. } => Action::Verify,
            Self::Delete { .. } | Self::Thin { .. } => Action::Delete,
            Self::Restore { replaces: false, .. } => Action::Restore,
            Self::Restore { replaces: true, .. } | Self::Promote { .. } => Action::Replace,
            Self::Drill { .. } | Self::Keep { .. } => Action::Unknown,
            Self::Unknown(task) => task.action,
        }
    }

    /// Whether it takes a backup.
    pub fn is_backup(&self) -> bool {
        self.action() == Action::Create
    }

    /// Whether it loads data into the cluster.
    pub fn restores(&self) -> bool {
        self.action().restores()
    }

    /// Whether it replaces the cluster's data.
    pub fn replaces(&self) -> bool {
        self.action() == Action::Replace
    }

    /// How a backup is taken. Other tasks have the default.
    pub fn scope(&self) -> &Scope {
        if let Self::Create { scope, .. } = self { scope } else { &PLAIN_SCOPE }
    }

    /// What a restore covers. Other tasks cover everything.
    pub fn selection(&self) -> &Selection {
        if let Self::Restore { selection, .. } = self { selection } else { &EVERYTHING }
    }

    /// Whether it covers everything.
    pub fn is_whole(&self) -> bool {
        self.selection().only.is_empty()
    }

    /// The source of a restore or drill. Other tasks have the default.
    pub fn source(&self) -> &Source {
        let (Self::Restore { source, .. } | Self::Drill { source, .. }) = self else { return &OWN_SOURCE };
        source
    }

    /// The source of a restore or drill, to change it.
    pub fn source_mut(&mut self) -> Option<&mut Source> {
        let (Self::Restore { source, .. } | Self::Drill { source, .. }) = self else { return None };
        Some(source)
    }

    /// Limits a restore or drill to the backups of the cluster with this ID.
    pub fn pin(&mut self, cluster_id: impl Into<String>) {
        if let Some(source) = self.source_mut() {
            source.id = Some(cluster_id.into());
        }
    }

    /// Replaces or removes the target of a restore or drill.
    pub fn set_target(&mut self, target: Option<RestoreTarget>) {
        if let Some(source) = self.source_mut() {
            source.target = target;
        }
    }

    /// Whether its target is the end of the log archive, and has yet to be looked up.
    pub fn is_to_latest(&self) -> bool {
        self.source().target == Some(RestoreTarget::Latest)
    }

    /// Where its replay stops, or `None` if it restores a backup as it was taken.
    ///
    /// # Errors
    /// If the target has yet to be looked up, or is one of a newer pilot.
    pub fn log_target(&self) -> Result<Option<LogTarget>, Failure> {
        match &self.source().target {
            None => Ok(None),
            Some(RestoreTarget::Log(target)) => Ok(Some(*target)),
            Some(RestoreTarget::Latest | RestoreTarget::Unknown(_)) => {
                Err(Failure::permanent("this pilot cannot read the restore's target: upgrade the pilot image"))
            }
        }
    }

    /// The time of that target.
    ///
    /// # Errors
    /// As [`Self::log_target`].
    pub fn target_time(&self) -> Result<Option<u64>, Failure> {
        Ok(self.log_target()?.map(LogTarget::time))
    }

    /// What it is called in messages, such as "verification" or "drill".
    pub fn noun(&self) -> &'static str {
        if let Self::Drill { .. } = self { drill::NAME } else { self.action().noun() }
    }

    /// What the members do in this step.
    pub fn describe_step(&self, step: Step) -> String {
        if let (Self::Drill { .. }, drill::STEP) = (self, step) {
            return "restoring and checking a copy".to_owned();
        }
        step.to_string()
    }
}
