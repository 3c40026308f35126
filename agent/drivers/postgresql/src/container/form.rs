//! Builds the data of a new cluster's first member.

use super::accounts::{self, Attributes, supervisor_role};
use super::binaries::{Binaries, printed};
use super::config::Config;
use super::private::PrivateServer;
use super::{TaskError, entry_point, failed, user};
use crate::launch::Launch;
use crate::settings::UserFiles;
use crate::volume::{FORM, Staged};
use bootstrap::database::postgresql::open_rule;
use driver_core::volume::if_found;
use election::Term;
use std::fs;
use std::path::Path;

pub(super) const DEFAULT_SUPERUSER: &str = "postgres";
pub(super) const INITDB_OPTIONS: [&str; 3] = ["--data-checksums", "--auth-local=trust", "--auth-host=scram-sha-256"];
/// What `initdb` writes whatever the machine is. It would outrank the pilot's defaults.
const FIXED_SIZES: [&str; 3] = ["shared_buffers = 128MB", "max_wal_size = 1GB", "min_wal_size = 80MB"];

/// Stages an empty cluster with its accounts, and with what the image's variables and scripts add.
pub(super) async fn stage(launch: &Launch) -> Result<(), TaskError> {
    let files = &launch.files;
    let staging = files.staging_dir(FORM);
    let data = files.begin_staging(FORM).map_err(failed("create", &staging))?;
    let binaries = Binaries::for_data(launch, &data).await?;
    tracing::info!("initializing the first member with PostgreSQL {}", binaries.version);
    match entry_point::find(launch) {
        Some(script) => entry_point::run(launch, &binaries, &script, &data).await?,
        None => run_initdb(launch, &binaries, &data).await?,
    }
    if let Some(part) = linked_part(&data)? {
        return Err(TaskError::Refused(format!(
            "no cluster is initialized, because {part} is outside the data directory, where a clone cannot replace it: \
             remove --waldir from POSTGRES_INITDB_ARGS, and CREATE TABLESPACE from the scripts"
        )));
    }
    check_own_settings(launch, &binaries, &data).await?;
    edit(&data.join("postgresql.conf"), without_fixed_sizes)?;
    let timeline = enroll(launch, &binaries, FORM, &data, Attributes::Set).await?;
    files.mark_staged(FORM, &Staged::new(timeline, binaries.version.to_string())).map_err(failed("write to", &staging))
}

/// Adds the pilots' roles to data on which no server runs, and shuts it down cleanly. Returns its timeline.
///
/// Single-user mode needs no role, and it records the member's `max_connections` and `wal_level` in the control file.
pub(super) async fn enroll(
    launch: &Launch,
    binaries: &Binaries,
    kind: &str,
    data: &Path,
    attributes: Attributes,
) -> Result<Term, TaskError> {
    let config = Config::new(launch)?;
    supervisor_role::write_offline(launch, config.single_user(binaries, data)?).await?;

    let mut server = PrivateServer::start(launch, kind, data, &[], "").await?;
    let applied = accounts::apply(&server.client, launch, attributes).await;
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

async fn run_initdb(launch: &Launch, binaries: &Binaries, data: &Path) -> Result<(), TaskError> {
    let initdb = binaries.path("initdb");
    let mut command = binaries.command("initdb");
    user::provide_name(launch, &mut command)?;
    // The staged data is made durable as a whole.
    command.args(INITDB_OPTIONS).args(["--no-sync", "--encoding=UTF8", "--username", DEFAULT_SUPERUSER]);
    printed(&initdb, &command.arg("-D").arg(data).output().await.map_err(failed("run", &initdb))?)?;
    edit(&data.join("pg_hba.conf"), |rules| format!("{rules}\nhost all all all scram-sha-256\n"))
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
