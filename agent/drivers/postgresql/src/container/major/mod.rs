//! `pg_upgrade`, from the member's data into a staged copy. The old data stays whole until that copy is installed.

mod findings;
mod login;
mod own_files;
mod staged;
pub(crate) mod statistics;
mod survey;

pub(crate) use login::{revoke as revoke_login, rule as login_rule};

use super::accounts::Attributes;
use super::{TaskError, failed, form};
use crate::launch::Launch;
use crate::volume::Files;
use driver_core::member::unblocked;
use driver_core::standby::{FENCE, is_fenced};
use login::Login;
use staged::Staged;
use std::path::PathBuf;
use std::time::Duration;
use survey::Survey;

/// The kind of staged data that a check compares the old data with.
const CHECK: &str = "upgrade-check";
/// The kind of the converted data, and of the old data after the installation.
const UPGRADE: &str = "upgrade";
/// `pg_upgrade`, and the programs that it runs. Those are not tied to the supervisor.
pub(crate) const PROGRAMS: [&str; 10] = [
    "pg_upgrade",
    "sh",
    "pg_ctl",
    "pg_dump",
    "pg_dumpall",
    "pg_restore",
    "pg_resetwal",
    "psql",
    "vacuumdb",
    "postgres",
];
/// Measuring the databases reads every directory.
const SURVEY_WITHIN: Duration = Duration::from_secs(120);
/// These outrank what users have set for a role or a database.
const SESSION_OPTIONS: &str = "-c statement_timeout=0 -c lock_timeout=0 -c transaction_timeout=0 \
     -c idle_session_timeout=0 -c idle_in_transaction_session_timeout=0 -c event_triggers=off -c role=none";

/// Fails with the findings unless the running primary's data can be converted. It changes none of that data.
///
/// Returns which indexes may give wrong results after the conversion, if any.
pub(crate) async fn check(launch: &Launch) -> Result<Option<String>, TaskError> {
    if is_fenced(launch.files.volume(), &launch.files.staging_dir(FENCE)) {
        let problem = "this site is a standby or demoted, and cannot be converted. Once the primary site is upgraded, delete \
                       this cluster and its volumes, and install it again as a standby on the new version";
        return Err(TaskError::Refused(problem.to_owned()));
    }
    let mut session = launch.access.supervisor().await?;
    session.set_deadline(SURVEY_WITHIN);
    let survey = Survey::read(&session).await?;
    survey.check(launch.files.disk())?;
    let _login = Login::allow(launch, &session, &survey.superuser).await?;
    let staged = Staged::create(launch, CHECK, survey.superuser.clone()).await?;
    staged.drop_unusable_function(&session).await?;
    let mut warnings = Vec::from_iter(survey.stale_indexes(staged.new.major));
    warnings.extend(staged.check().await?);
    if warnings.is_empty() { Ok(None) } else { Ok(Some(findings::shortened(&warnings.join(". ")))) }
}

/// A conversion that is ready to run.
pub(crate) struct Conversion {
    staged: Staged,
    /// The size of the databases, in bytes.
    pub(crate) size: u64,
}

impl Conversion {
    /// Does all that needs the running primary.
    pub(crate) async fn prepare(launch: &Launch) -> Result<Self, TaskError> {
        let mut session = launch.access.supervisor().await?;
        session.set_deadline(SURVEY_WITHIN);
        let survey = Survey::read(&session).await?;
        let staged = Staged::create(launch, UPGRADE, survey.superuser).await?;
        staged.drop_unusable_function(&session).await?;
        statistics::mark_due(&session, staged.new.major).await?;
        Ok(Self { staged, size: survey.size })
    }

    /// Converts the data of the stopped primary, and proves that the copy starts with the member's settings. It is then durable.
    pub(crate) async fn run(self, launch: &Launch) -> Result<(), TaskError> {
        let files = &launch.files;
        self.staged.convert().await?;
        form::enroll(launch, &self.staged.new, UPGRADE, &files.staged_data(UPGRADE), Attributes::Keep).await?;
        let synced = unblocked(files.clone(), |files| files.volume().sync_file_system(&files.root)).await;
        synced.map_err(failed("write to", &files.root))
    }
}

/// Exchanges the data for the converted copy, provided that no other member can win an election with unconverted data.
pub(crate) fn install(files: &Files) -> Result<(), TaskError> {
    let memory = files.pilot_memory().map_err(failed("read the voters in", &files.root))?;
    if !memory.voters.members.iter().eq([&memory.id]) {
        return Err(TaskError::Refused("another member has been given a vote meanwhile".to_owned()));
    }
    files.exchange_data(UPGRADE).map_err(failed("install the converted data in", &files.data_dir))
}

/// Where [`PROGRAMS`] work, apart from the server on the old data.
pub(crate) fn working_directories(files: &Files) -> [PathBuf; 4] {
    [files.staging_dir(CHECK), files.staged_data(CHECK), files.staging_dir(UPGRADE), files.staged_data(UPGRADE)]
}

/// Deletes what a check or conversion has staged, or the old data after an installation.
pub(crate) async fn discard(files: &Files) -> Result<(), TaskError> {
    for kind in [CHECK, UPGRADE] {
        let cleared = unblocked(files.clone(), move |files| files.clear_staging(kind)).await;
        cleared.map_err(failed("remove", &files.staging_dir(kind)))?;
    }
    Ok(())
}

/// An error as part of a condition's message.
pub(crate) fn describe(error: &TaskError) -> String {
    findings::shortened(&error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;
    use election::{Term, VoterId};
    use std::fs;
    use steps::database::postgresql::Lineage;

    #[test]
    fn converted_data_is_installed_only_on_the_only_voter() {
        let pod = Pod::new();
        let files = Files::new(&pod.volume, "data");
        files.begin_founder(VoterId(1), Lineage(1), Term(4)).unwrap();
        fs::write(pod.at("data/PG_VERSION"), "17").unwrap();
        fs::write(pod.at("staged/upgrade/data/PG_VERSION"), "18").unwrap();
        let alone = files.pilot_memory().unwrap();
        let mut joined = alone.clone();
        joined.voters.members.insert(VoterId(2));

        files.write_pilot_memory(&joined).unwrap();
        assert!(install(&files).is_err());
        assert_eq!(files.major().unwrap(), Some(17));
        files.write_pilot_memory(&alone).unwrap();
        install(&files).unwrap();
        assert_eq!(files.major().unwrap(), Some(18));
    }
}
