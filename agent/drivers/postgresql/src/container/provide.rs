//! Makes sure that the volume is a voter's before the supervisor starts.

use super::{TaskError, adopt, failed, form};
use crate::launch::{Launch, MAY_ADOPT, MAY_FORM};
use crate::volume::{FORM, TLS};
use bootstrap::database::Protection;
use bootstrap::database::postgresql::PROFILE;
use driver_core::health::crashes::REPLACE_MEMBER;
use driver_core::requests;
use driver_core::volume::Volume;

/// Initializes or adopts data if the pilot has allowed that for this start, and finishes an interrupted installation.
///
/// The launcher restarts a stored program without the pilot, so a volume that has lost its data or its state must stop here.
pub(crate) async fn run(launch: &Launch) -> Result<(), TaskError> {
    let files = &launch.files;
    let inspect = || failed("inspect", &files.root);
    files.tidy_staging().map_err(failed("tidy", &files.root))?;
    let forms = launch.config.join(MAY_FORM).exists() && !files.has_any_data().map_err(inspect())?;
    check_requests(launch, forms)?;
    if forms && !files.is_installing(FORM).map_err(inspect())? {
        form::stage(launch).await?;
    }
    if forms || files.is_installing(FORM).map_err(inspect())? {
        files.install(FORM).map_err(failed("install the first member's data in", &files.data_dir))?;
    }
    if launch.config.join(MAY_ADOPT).exists() && !files.was_member().map_err(inspect())? {
        adopt::run(launch).await?;
    }
    for permit in [MAY_FORM, MAY_ADOPT].map(|name| launch.config.join(name)) {
        Volume::new(&launch.config).remove_file(&permit).map_err(failed("remove", &permit))?;
    }
    files.clear_staging(FORM).map_err(failed("remove", &files.staging_dir(FORM)))?;
    check_volume(launch)?;
    files.write_note(TLS, launch.access.tls_step()).map_err(failed("write to", &files.root))
}

pub(crate) fn refuse_root() -> Result<(), TaskError> {
    if !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    Err(TaskError::Refused(
        "PostgreSQL does not run as root: set `runAsUser` of both containers to the owner of the data, which is 999 in the \
         official image and 70 on Alpine"
            .to_owned(),
    ))
}

fn check_requests(launch: &Launch, forms: bool) -> Result<(), TaskError> {
    let all = [Protection::Passwords, Protection::ClientTls, Protection::InternodeTls];
    let provided = if launch.access.tls.is_some() { &all[..] } else { &all[..1] };
    requests::check(&PROFILE, &requests::environment(), provided, forms).map_err(TaskError::Refused)
}

fn check_volume(launch: &Launch) -> Result<(), TaskError> {
    let files = &launch.files;
    let inspect = || failed("inspect", &files.root);
    let directory = files.data_dir.display();
    let is_member = files.member().map_err(inspect())?.is_some();
    let awaits_clone = is_member && !files.gate_memory().map_err(inspect())?.intact;
    let has_data = files.has_data().map_err(inspect())?;
    if awaits_clone || (is_member && has_data) {
        return Ok(());
    }
    let problem = if has_data {
        "the volume has lost its identity or its votes, so this member must be replaced".to_owned()
    } else if files.has_any_data().map_err(inspect())? {
        format!(
            "the volume has data, but {directory} has no PG_VERSION: correct `data` in driver.yaml. Otherwise {REPLACE_MEMBER}"
        )
    } else {
        format!("{directory} has no data, so this member must be replaced")
    };
    Err(TaskError::Refused(problem))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volume::Staged;
    use driver_core::testing::Pod;
    use election::Term;
    use std::fs;

    #[tokio::test]
    async fn stored_program_starts_only_on_a_whole_volume() {
        let pod = Pod::new();
        let launch = Launch::example_in(&pod.volume);
        let files = &launch.files;
        assert!(run(&launch).await.unwrap_err().to_string().contains("has no data"));
        files.begin_joiner().unwrap();
        run(&launch).await.unwrap();
        fs::write(pod.at("data/PG_VERSION"), "18").unwrap();
        files.disown().unwrap();
        fs::write(pod.at(&format!("config/{MAY_FORM}")), "").unwrap();
        assert!(run(&launch).await.unwrap_err().to_string().contains("lost its identity"));
    }

    #[tokio::test]
    async fn interrupted_formation_is_finished_without_a_permit() {
        let pod = Pod::new();
        let launch = Launch::example_in(&pod.volume);
        let staged = Staged::new(Term(1), "18.6");
        fs::write(pod.at("staged/form/data/PG_VERSION"), "18").unwrap();
        launch.files.mark_staged(FORM, &staged).unwrap();
        launch.files.begin_founder(staged.id, staged.lineage, staged.timeline).unwrap();
        run(&launch).await.unwrap();
        assert!(launch.files.has_data().unwrap());
        assert!(!launch.files.staging_dir(FORM).exists());
    }
}
