//! Builds the data of a new cluster's first member.

use super::binaries::{Binaries, printed};
use super::config::Config;
use super::exec::{self, Ending};
use super::private::PrivateServer;
use super::{TaskError, accounts, failed};
use crate::access::{DATABASE, SUPERVISOR};
use crate::launch::{Launch, VARIABLE};
use crate::settings::UserFiles;
use crate::volume::{FORM, Staged};
use bootstrap::database::postgresql::open_rule;
use driver_core::credentials::Credentials;
use driver_core::volume::if_found;
use election::Term;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::{env, fs};
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

const DEFAULT_SUPERUSER: &str = "postgres";
const INITDB_OPTIONS: [&str; 3] = ["--data-checksums", "--auth-local=trust", "--auth-host=scram-sha-256"];
/// What `initdb` writes whatever the machine is. It would outrank the pilot's defaults.
const FIXED_SIZES: [&str; 3] = ["shared_buffers = 128MB", "max_wal_size = 1GB", "min_wal_size = 80MB"];

/// Stages an empty cluster with its accounts, and with what the image's variables and scripts add.
pub(super) async fn stage(launch: &Launch) -> Result<(), TaskError> {
    let files = &launch.files;
    let staging = files.staging_dir(FORM);
    let data = files.begin_staging(FORM).map_err(failed("create", &staging))?;
    let binaries = Binaries::for_data(launch, &data).await?;
    tracing::info!("initializing the first member with PostgreSQL {}", binaries.version);
    match image_script(launch) {
        Some(script) => run_script(launch, &binaries, &script, &data).await?,
        None => run_initdb(&binaries, &data).await?,
    }
    if let Some(part) = linked_part(&data)? {
        return Err(TaskError::Refused(format!(
            "no cluster is initialized, because {part} is outside the data directory, where a clone cannot replace it: \
             remove --waldir from POSTGRES_INITDB_ARGS, and CREATE TABLESPACE from the scripts"
        )));
    }
    check_own_settings(launch, &binaries, &data).await?;
    edit(&data.join("postgresql.conf"), without_fixed_sizes)?;
    let timeline = enroll(launch, &binaries, FORM, &data).await?;
    files.mark_staged(FORM, &Staged::new(timeline, binaries.version.to_string())).map_err(failed("write to", &staging))
}

/// Adds the pilots' roles to data on which no server runs, and shuts it down cleanly. Returns its timeline.
///
/// Single-user mode needs no role, and it records the member's `max_connections` and `wal_level` in the control file.
pub(super) async fn enroll(launch: &Launch, binaries: &Binaries, kind: &str, data: &Path) -> Result<Term, TaskError> {
    let postgres = binaries.path("postgres");
    let config = Config::new(launch)?;
    let mut command = config.single_user(binaries, data)?;
    command.arg(DATABASE).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.spawn().map_err(failed("run", &postgres))?;
    let script = format!(
        "DO $$BEGIN IF to_regrole('{SUPERVISOR}') IS NULL THEN CREATE ROLE {SUPERVISOR}; END IF; END$$\n\
         ALTER ROLE {SUPERVISOR} SUPERUSER REPLICATION LOGIN PASSWORD NULL\n"
    );
    let mut written = Ok(());
    if let Some(mut input) = child.stdin.take() {
        written = input.write_all(script.as_bytes()).await;
    }
    printed(&postgres, &child.wait_with_output().await.map_err(failed("wait for", &postgres))?)?;
    written.map_err(failed("write to", &postgres))?;

    let mut server = PrivateServer::start_on(launch, kind, data, &[]).await?;
    let applied = accounts::apply(&server.client, launch).await;
    server.checked(applied).await?;
    server.stop().await?;
    let timeline = binaries.control(data).await?.timeline();
    timeline.ok_or_else(|| TaskError::Refused("pg_controldata names no timeline: use the official image".to_owned()))
}

/// The path within the data directory of the WAL or a tablespace, if that is a link.
pub(super) fn linked_part(data: &Path) -> Result<Option<String>, TaskError> {
    let tablespaces = if_found(fs::read_dir(data.join("pg_tblspc"))).map_err(failed("inspect", data))?;
    let mut parts = vec!["pg_wal".to_owned()];
    for entry in tablespaces.into_iter().flatten().flatten() {
        parts.push(format!("pg_tblspc/{}", entry.file_name().display()));
    }
    Ok(parts.into_iter().find(|part| data.join(part).is_symlink()))
}

/// Refuses data whose own rules let other pods in without a password. The user's rules come before them.
fn check_own_rules(users: &str, data: &Path) -> Result<(), TaskError> {
    let path = data.join("pg_hba.conf");
    let own = if_found(fs::read(&path)).map_err(failed("read", &path))?.unwrap_or_default();
    let Some(rule) = open_rule(&format!("{users}\n{}", String::from_utf8_lossy(&own))) else { return Ok(()) };
    Err(TaskError::Refused(format!(
        "passwords are always on, but {} has the rule `{}`: give these clients passwords, and replace `trust` with \
         scram-sha-256, in the server without a pilot or in the script that writes the rule",
        path.display(),
        rule.escape_debug()
    )))
}

/// Refuses data whose own configuration leaves it open, or protects it in a way that the pilot's would replace.
pub(super) async fn check_own_settings(launch: &Launch, binaries: &Binaries, data: &Path) -> Result<(), TaskError> {
    let users_rules = UserFiles::read(&launch.config).map(|user| user.hba).unwrap_or_default();
    check_own_rules(&users_rules, data)?;
    if !data.join("postgresql.conf").exists() {
        return Ok(());
    }
    let directory = data.display().to_string();
    let ssl = binaries.output("postgres", ["-C", "ssl", "-D", directory.as_str()]).await?;
    if ssl.trim() == "on" && launch.access.tls.is_none() {
        return Err(TaskError::Refused(format!(
            "the settings in {directory} turn on `ssl`, but the pilot has no certificate: set `tls`, or pass --tls-secret \
             to `pilot inject`"
        )));
    }
    let rules = binaries.output("postgres", ["-C", "hba_file", "-D", directory.as_str()]).await?;
    if Path::new(rules.trim()) != data.join("pg_hba.conf") && users_rules.is_empty() {
        return Err(TaskError::Refused(format!(
            "the settings in {directory} name the access rules {}, which the pilot does not read: put those rules into \
             pg_hba.conf in that directory, and remove `hba_file`",
            rules.trim()
        )));
    }
    Ok(())
}

fn image_script(launch: &Launch) -> Option<PathBuf> {
    let path = launch.bin.as_deref().unwrap_or(Path::new("/usr/local/bin")).join("docker-ensure-initdb.sh");
    if path.is_file() { Some(path) } else { None }
}

async fn run_initdb(binaries: &Binaries, data: &Path) -> Result<(), TaskError> {
    let initdb = binaries.path("initdb");
    let mut command = binaries.command("initdb");
    // The staged data is made durable as a whole.
    command.args(INITDB_OPTIONS).args(["--no-sync", "--encoding=UTF8", "--username", DEFAULT_SUPERUSER]);
    printed(&initdb, &command.arg("-D").arg(data).output().await.map_err(failed("run", &initdb))?)?;
    edit(&data.join("pg_hba.conf"), |rules| format!("{rules}\nhost all all all scram-sha-256\n"))
}

async fn run_script(launch: &Launch, binaries: &Binaries, script: &Path, data: &Path) -> Result<(), TaskError> {
    if variable("POSTGRES_INITDB_WALDIR")?.is_some() {
        return Err(TaskError::Refused(
            "no cluster is initialized, because the WAL must be in the data directory: remove POSTGRES_INITDB_WALDIR"
                .to_owned(),
        ));
    }
    let options = format!("{} {}", INITDB_OPTIONS.join(" "), variable("POSTGRES_INITDB_ARGS")?.unwrap_or_default());
    let mut command = Command::from(exec::tied(script, Ending::Kill));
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
    let status = command.stdin(Stdio::null()).kill_on_drop(true).status().await.map_err(failed("run", script))?;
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

fn edit(path: &Path, change: impl FnOnce(&str) -> String) -> Result<(), TaskError> {
    let text = fs::read_to_string(path).map_err(failed("read", path))?;
    fs::write(path, change(&text)).map_err(failed("write", path))
}

fn without_fixed_sizes(settings: &str) -> String {
    let mut text = String::new();
    for line in settings.lines() {
        if FIXED_SIZES.iter().any(|fixed| line.starts_with(fixed)) {
            text.push('#');
        }
        text.push_str(line);
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn size_that_a_script_has_chosen_is_kept() {
        let written = "shared_buffers = 128MB\t\t# min 128kB\ntimezone = UTC\nshared_buffers = 2GB\n";
        assert_eq!(without_fixed_sizes(written), format!("#{written}"));
    }

    #[test]
    fn data_that_trusts_other_pods_is_refused_unless_its_rules_are_replaced() {
        let data = tempfile::tempdir().unwrap();
        fs::write(data.path().join("pg_hba.conf"), "local all all trust\nhost all all all trust\n").unwrap();
        assert!(check_own_rules("", data.path()).unwrap_err().to_string().contains("`host all all all trust`"));
        check_own_rules("host all,replication all all reject\n", data.path()).unwrap();
    }
}
