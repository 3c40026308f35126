//! Initializes the first member with the image's entry point, so that its variables and the user's scripts work as without a pilot.

use super::binaries::Binaries;
use super::exec::{self, Ending};
use super::form::{DEFAULT_SUPERUSER, INITDB_OPTIONS};
use super::{TaskError, failed};
use crate::launch::{Launch, VARIABLE};
use crate::settings::UserFiles;
use driver_core::credentials::Credentials;
use driver_core::volume::if_found;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::{env, fs, io};
use tokio::process::Command;

/// The image's script treats an unset variable as an error, and so would the user's scripts that it sources. Its entry point
/// does not.
const STRICT: &str = "\nset -Eeuo pipefail\n";
const AS_ENTRY_POINT: &str = "\nset -Eeo pipefail\n";
/// The files that scripts commonly edit by their usual path.
const EDITED: [&str; 4] = ["postgresql.conf", "postgresql.auto.conf", "pg_hba.conf", "pg_ident.conf"];

/// The image's script that initializes the data, and leaves no server running.
pub(super) fn find(launch: &Launch) -> Option<PathBuf> {
    let path = launch.bin.as_deref().unwrap_or(Path::new("/usr/local/bin")).join("docker-ensure-initdb.sh");
    if path.is_file() { Some(path) } else { None }
}

/// Runs that script on the staged `data`.
pub(super) async fn run(launch: &Launch, binaries: &Binaries, script: &Path, data: &Path) -> Result<(), TaskError> {
    if variable("POSTGRES_INITDB_WALDIR")?.is_some() {
        return Err(TaskError::Refused(
            "no cluster is initialized, because the WAL must be in the data directory: remove POSTGRES_INITDB_WALDIR"
                .to_owned(),
        ));
    }
    let options = format!("{} {}", INITDB_OPTIONS.join(" "), variable("POSTGRES_INITDB_ARGS")?.unwrap_or_default());
    let lenient = lenient_arguments(script);
    let program = if lenient.is_some() { Path::new("bash") } else { script };
    let mut command = Command::from(exec::tied(program, Ending::Kill));
    command.args(lenient.into_iter().flatten());
    command.env("PGDATA", data).env_remove(VARIABLE).env("POSTGRES_HOST_AUTH_METHOD", "scram-sha-256");
    command.env("POSTGRES_INITDB_ARGS", options).env_remove("POSTGRES_INITDB_ARGS_FILE");
    if variable("POSTGRES_PASSWORD")?.is_none() {
        command.env("POSTGRES_PASSWORD", first_password(launch)?).env_remove("POSTGRES_PASSWORD_FILE");
    }
    // A script may create a logical slot, or an extension that must be preloaded.
    command.args(["postgres", "-c", "wal_level=logical"]);
    for (name, value) in UserFiles::read(&launch.config).map_err(failed("read", &launch.config))?.settings {
        command.arg("-c").arg(format!("{name}={value}"));
    }
    let mut usual = env::var_os("PGDATA").map(PathBuf::from).filter(|path| path.starts_with(&launch.files.root));
    if let Some(error) = usual.as_deref().and_then(|usual| link_edited(usual, data).err()) {
        tracing::warn!(%error, "scripts must name the data directory as $PGDATA, because its usual path is not writable");
        usual = None;
    }
    let status = command.stdin(Stdio::null()).kill_on_drop(true).status().await.map_err(failed("run", script))?;
    if let Some(usual) = &usual {
        collect_edited(usual, data).map_err(failed("take the edited configuration files from", usual))?;
    }
    if status.success() {
        return Ok(());
    }
    // The script leaves its temporary server running when one of the user's scripts fails.
    if data.join("postmaster.pid").exists() {
        let mut stop = binaries.command("pg_ctl");
        stop.args(["stop", "--mode=immediate", "-D"]).arg(data).status().await.map_err(failed("stop", data))?;
    }
    Err(TaskError::Refused(format!(
        "the image's initialization ended with {status}: correct the POSTGRES_* variable or the script in \
         /docker-entrypoint-initdb.d that the container's log names. The next start begins again"
    )))
}

/// The image demands a password. If no Secret has one for its superuser, that role is only usable inside the pod.
fn first_password(launch: &Launch) -> Result<String, TaskError> {
    let name = variable("POSTGRES_USER")?.unwrap_or_else(|| DEFAULT_SUPERUSER.to_owned());
    let secret = launch.superuser.as_deref().map(Credentials::read).transpose();
    match secret.map_err(|error| TaskError::Refused(error.to_string()))? {
        Some(superuser) if superuser.username == name => Ok(superuser.password),
        Some(_) | None => Ok(hex::encode(rand::random::<[u8; 16]>())),
    }
}

/// One of the image's variables, which may also be given as `NAME_FILE`.
fn variable(name: &str) -> Result<Option<String>, TaskError> {
    let set = |name: &str| env::var(name).ok().filter(|value| !value.is_empty());
    let Some(file) = set(&format!("{name}_FILE")) else { return Ok(set(name)) };
    let text = fs::read_to_string(&file).map_err(failed("read", Path::new(&file)))?;
    Ok(Some(text.trim_end_matches('\n').to_owned()))
}

/// The shell's arguments that run the script without `set -u`, if it has that.
fn lenient_arguments(script: &Path) -> Option<[String; 3]> {
    let text = fs::read_to_string(script).ok().filter(|text| text.contains(STRICT))?;
    Some(["-c".to_owned(), text.replacen(STRICT, AS_ENTRY_POINT, 1), script.display().to_string()])
}

/// Makes the configuration files in the container's own `PGDATA`, where no data is yet, lead to the staged ones.
fn link_edited(usual: &Path, data: &Path) -> io::Result<()> {
    fs::create_dir_all(usual)?;
    for name in EDITED {
        let path = usual.join(name);
        if path.is_symlink() {
            fs::remove_file(&path)?;
        }
        if_found(fs::rename(&path, path.with_added_extension("old")))?;
        symlink(data.join(name), &path)?;
    }
    Ok(())
}

/// Removes those links. `sed -i` replaces a link with the edited file.
fn collect_edited(usual: &Path, data: &Path) -> io::Result<()> {
    for name in EDITED {
        let path = usual.join(name);
        if path.is_symlink() {
            fs::remove_file(&path)?;
        }
        if_found(fs::rename(&path, data.join(name)))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sourced_script_may_test_an_unset_variable() {
        let directory = tempfile::tempdir().unwrap();
        let script = directory.path().join("ensure.sh");
        fs::write(&script, format!("#!/bin/bash{STRICT}[ -z \"$OPTIONAL_AND_UNSET\" ] && echo \"$1\"\n")).unwrap();
        let arguments = lenient_arguments(&script).unwrap();
        let output = std::process::Command::new("bash").args(arguments).arg("postgres").output().unwrap();
        assert_eq!(output.stdout, b"postgres\n", "{output:?}");
    }

    #[test]
    fn edits_by_the_usual_path_reach_the_staged_files() {
        let volume = tempfile::tempdir().unwrap();
        let (usual, data) = (volume.path(), volume.path().join("staged"));
        fs::create_dir(&data).unwrap();
        link_edited(usual, &data).unwrap();
        fs::write(data.join("postgresql.conf"), "a = 1\n").unwrap();
        fs::write(data.join("pg_hba.conf"), "host trust\n").unwrap();
        let script = "echo 'b = 2' >> postgresql.conf && sed -i s/trust/reject/ pg_hba.conf";
        assert!(std::process::Command::new("sh").args(["-c", script]).current_dir(usual).status().unwrap().success());
        collect_edited(usual, &data).unwrap();
        assert_eq!(fs::read_to_string(data.join("postgresql.conf")).unwrap(), "a = 1\nb = 2\n");
        assert_eq!(fs::read_to_string(data.join("pg_hba.conf")).unwrap(), "host reject\n");
        assert_eq!(fs::read_dir(usual).unwrap().count(), 1);
    }
}
