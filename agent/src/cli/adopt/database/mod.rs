//! The databases of which a single server is adopted, and the work on their volumes.

mod mongodb;
mod mysql;
mod postgresql;

use bootstrap::internal::Survey;

const ALL: [&Tasks; 3] = [&mongodb::TASKS, &mysql::TASKS, &postgresql::TASKS];

pub(super) struct Tasks {
    database: &'static str,
    /// The functions that `check.sh` calls.
    pub(super) check: &'static str,
    /// The functions that `prelude.sh` calls.
    pub(super) script: &'static str,
    /// Present if the tasks apply only to a standalone server, which they convert.
    pub(super) replication: Option<Replication>,
}

/// The server's flags for the cluster's name and for the members' key file.
pub(super) struct Replication {
    pub(super) name_flag: &'static str,
    pub(super) key_flag: &'static str,
    /// What changes for clients.
    pub(super) note: &'static str,
}

impl Tasks {
    /// What `prepare` does.
    pub(super) fn purpose(&self) -> &'static str {
        match self.replication {
            Some(_) => "turn on replication, while no client can connect",
            None => "give the directories above the data to the server's user",
        }
    }
}

pub(super) fn tasks(survey: &Survey) -> Option<&'static Tasks> {
    let tasks = ALL.into_iter().find(|tasks| tasks.database == survey.profile.name)?;
    (tasks.replication.is_some() == survey.needs.replication).then_some(tasks)
}
