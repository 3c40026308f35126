//! Starts the server. It never forms a replica set: the first member's data is built before, by a private server.

use super::error::{TaskError, failed};
use super::program::{cache_gigabytes, program};
use super::seeds::seeds;
use super::{config, oplog, preload, stage};
use crate::certificate::{Bundle, PRIVATE};
use crate::launch::{Launch, MAY_FORM};
use crate::primary::{Primary, refuse_alias};
use crate::volume::{FORM, SYNCING, identity};
use bootstrap::database::Protection;
use bootstrap::database::mongodb::PROFILE;
use driver_core::health::crashes::REPLACE_MEMBER;
use driver_core::requests;
use driver_core::volume::Volume;
use std::fs;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use steps::database::mongodb::membership::{self, Next, ReplicaSet};

pub(super) async fn run(launch: &Launch) -> Result<(), TaskError> {
    let files = &launch.files;
    let inspect = || failed("inspect", &files.data_dir);
    preload::clean_up(launch)?;
    let permit = launch.config.join(MAY_FORM);
    let forms = permit.exists() && !files.has_data().map_err(inspect())?;
    check_requests(launch, forms)?;
    let is_staged = files.is_installing(FORM).map_err(inspect())?;
    if forms && !is_staged {
        stage::form(launch).await?;
    }
    if forms || is_staged {
        files.install(FORM).map_err(failed("install the first member's data in", &files.data_dir))?;
        let staging = files.staging_dir(FORM);
        files.volume().remove_all(&staging).map_err(failed("remove", &staging))?;
    }
    Volume::new(&launch.config).remove_file(&permit).map_err(failed("remove", &permit))?;
    if !files.has_data().map_err(inspect())? || files.note(SYNCING).map_err(inspect())?.is_some() {
        prove_no_vote(launch).await?;
        files.write_note(SYNCING, "true").map_err(failed("write to", &files.root))?;
        files.volume().create_directories(&files.data_dir).map_err(failed("create", &files.data_dir))?;
        preload::take_or_discard(launch).await?;
    }
    oplog::replace_if_sealed(launch).await?;
    let path = write_files(launch)?;
    Err(failed("run", Path::new("mongod"))(program(launch).arg("--config").arg(path).exec()))
}

/// The launcher restarts a stored program without asking the pilot, so this check is made at every start.
async fn prove_no_vote(launch: &Launch) -> Result<(), TaskError> {
    let files = &launch.files;
    let directory = files.data_dir.display().to_string();
    let inspect = || failed("inspect", &files.data_dir);
    if !files.has_data().map_err(inspect())? && files.has_stray_data().map_err(inspect())? {
        return Err(TaskError::Refused(format!(
            "the volume has data, but {directory} has no WiredTiger.turtle: correct `data` in driver.yaml. Otherwise {REPLACE_MEMBER}"
        )));
    }
    let Some(member) = files.member().map_err(inspect())? else {
        return Err(TaskError::Refused(format!("{directory} has no data, so this member must be replaced")));
    };
    let id = identity(member);
    let is_listed = |set: &ReplicaSet| {
        let next = refuse_alias(set, launch).unwrap_or_else(|| membership::join(set, &id, &launch.host));
        if matches!(next, Next::Call(_)) { Next::Refuse(format!("the member {id} is not listed")) } else { next }
    };
    let primary = Primary { launch, contacts: seeds(launch) };
    primary.follow(&is_listed).await.and_then(|progress| progress.require_done()).map_err(|error| {
        TaskError::Refused(format!(
            "{directory} lacks data, and the primary has not confirmed that this member has no vote ({error})"
        ))
    })
}

/// Writes the key, the certificate and `mongod.conf`, and returns the path of that.
fn write_files(launch: &Launch) -> Result<PathBuf, TaskError> {
    let directory = Volume::new(&launch.config);
    if let Some(source) = &launch.access.key_file {
        let key = fs::read(source).map_err(failed("read", source))?;
        let path = launch.config.join(config::KEY);
        directory.replace(&path, &key, PRIVATE).map_err(failed("write", &path))?;
    }
    if let Some(secret) = &launch.access.tls {
        let bundle = Bundle::read(secret).map_err(failed("read", secret))?;
        bundle.write(&launch.config).map_err(failed("write to", &launch.config))?;
        bundle.mark_loaded(&launch.config).map_err(failed("write to", &launch.config))?;
    }
    let path = launch.config.join("mongod.conf");
    // JSON is YAML.
    let text = format!("{:#}\n", config::build(launch, cache_gigabytes()));
    directory.replace(&path, text.as_bytes(), PRIVATE).map_err(failed("write", &path))?;
    Ok(path)
}

fn check_requests(launch: &Launch, forms: bool) -> Result<(), TaskError> {
    let has_passwords = launch.access.credentials.is_some();
    if forms && has_passwords && launch.superuser.is_none() {
        let problem =
            "no replica set is formed, because it would have no administrator: set `superuser` in driver.yaml";
        return Err(TaskError::Refused(problem.to_owned()));
    }
    let mut provided = Vec::new();
    if has_passwords {
        provided.push(Protection::Passwords);
    }
    if launch.access.tls.is_some() {
        provided.extend([Protection::ClientTls, Protection::InternodeTls]);
    }
    requests::check_mount(bootstrap::pod::CREDENTIALS_AT, has_passwords, forms).map_err(TaskError::Refused)?;
    requests::check(&PROFILE, &requests::environment(), &provided, forms).map_err(TaskError::Refused)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volume::Files;
    use driver_core::testing::Pod;

    #[tokio::test]
    async fn stored_program_does_not_start_on_a_wiped_or_damaged_volume() {
        let pod = Pod::new();
        let files = Files { root: pod.volume.clone(), data_dir: pod.volume.join("data") };
        let launch = Launch { files, config: pod.volume.clone(), bin: Some(pod.volume.clone()), ..Launch::example() };
        assert!(run(&launch).await.unwrap_err().to_string().contains("must be replaced"));
        fs::write(pod.at("data/collection-0.wt"), "x").unwrap();
        assert!(run(&launch).await.unwrap_err().to_string().contains("no WiredTiger.turtle"));
    }
}
