//! Builds the data of a new cluster's first member. Nothing is logged, because every other member clones it.

use super::private::{self, PrivateServer};
use super::start::{link_image_socket, superuser};
use super::{TaskError, announce, failed, installed_version};
use crate::access::generated_password;
use crate::accounts;
use crate::launch::{Launch, VARIABLE};
use crate::volume::{FORM, Staged, new_member_id};
use driver_core::credentials::Credentials;
use driver_core::program::program_path;
use std::env;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::process::Command;

const ROOT: &str = "root";
const ROOT_PASSWORD: &str = "MYSQL_ROOT_PASSWORD";
/// The variables with which the entry point gives `root` a password.
const ROOT_VARIABLES: [&str; 3] = [ROOT_PASSWORD, "MYSQL_ROOT_PASSWORD_FILE", "MYSQL_RANDOM_ROOT_PASSWORD"];

/// Calls the functions of the official entry point, which supports being sourced, on a server that runs already.
///
/// The arguments are the entry point, the socket, and the server's command.
const SET_UP: &str = r#"
source "$1"
pilot_socket="$2"
shift 2
docker_setup_env "$@"
SOCKET="$pilot_socket"
docker_verify_minimum_env
if [ -e /docker-entrypoint-initdb.d ]; then ls /docker-entrypoint-initdb.d/ >/dev/null; fi
docker_setup_db
docker_process_init_files /docker-entrypoint-initdb.d/*
mysql_expire_root_user
"#;

/// Stages an empty server with its administrator, and with what the image's variables and scripts add.
pub(super) async fn stage(launch: &Launch) -> Result<(), TaskError> {
    let superuser = superuser(launch)?;
    let entry_point = entry_point(launch);
    let has_root_variable = ROOT_VARIABLES.iter().any(|name| env::var_os(name).is_some_and(|value| !value.is_empty()));
    if superuser.is_none() && !(entry_point.is_some() && has_root_variable) {
        return Err(TaskError::Refused(format!(
            "no cluster is initialized, because `root` would have no password: pass --superuser-secret to `pilot inject`, \
             or set {ROOT_PASSWORD} in the official image"
        )));
    }
    let version = installed_version(launch)?.to_string();
    let staging = launch.files.staging_dir(FORM);
    launch.files.volume().remove_file(&staging.join("ready")).map_err(failed("clear", &staging))?;
    announce(launch, "initializing the first member");
    private::initialize(launch, FORM, &[]).await?;
    let mut server = PrivateServer::start(launch, FORM, &[]).await?;
    if let Some(script) = entry_point {
        announce(launch, "running the image's initialization scripts");
        run_entry_point(launch, &server, &script, superuser.as_ref()).await?;
    }
    if let Some(superuser) = superuser {
        let result = secure_root(&mut server, superuser.password).await;
        server.checked(result).await?;
    }
    server.stop().await?;
    launch.files.mark_staged(FORM, &Staged::new(new_member_id(), version)).map_err(failed("write to", &staging))
}

fn entry_point(launch: &Launch) -> Option<PathBuf> {
    let path = launch.bin.as_deref().unwrap_or(Path::new("/usr/local/bin")).join("docker-entrypoint.sh");
    if path.is_file() { Some(path) } else { None }
}

async fn run_entry_point(
    launch: &Launch,
    server: &PrivateServer,
    script: &Path,
    superuser: Option<&Credentials>,
) -> Result<(), TaskError> {
    let (option_file, socket) = server.paths();
    link_image_socket(launch, Path::new(socket));
    let mut command = Command::new("bash");
    command.args(["-c", SET_UP, "entrypoint"]).arg(script).arg(socket);
    command
        .arg(program_path(launch.bin.as_deref(), "mysqld"))
        .arg(format!("--defaults-file={}", option_file.display()));
    command.env_remove(VARIABLE).env_remove("MYSQL_ALLOW_EMPTY_PASSWORD");
    if let Some(superuser) = superuser {
        for name in ROOT_VARIABLES {
            command.env_remove(name);
        }
        command.env(ROOT_PASSWORD, password_for_scripts(&superuser.password));
    }
    command.stdin(Stdio::null()).kill_on_drop(true);
    let status = command.status().await.map_err(failed("run", script))?;
    if status.success() {
        return Ok(());
    }
    Err(TaskError::Refused(format!(
        "the image's initialization ended with {status}: correct the MYSQL_* variables or the script in \
         /docker-entrypoint-initdb.d that the container's log names. The next start begins again"
    )))
}

/// The entry point puts the password into SQL without quoting it. One that would break there is set afterwards.
fn password_for_scripts(password: &str) -> String {
    if password.contains(['\'', '"', '\\', '\r']) {
        return generated_password(&rand::random::<[u8; 16]>());
    }
    password.to_owned()
}

/// Gives every account named `root` the administrator's password, even if the administrator has another name.
async fn secure_root(server: &mut PrivateServer, password: String) -> Result<(), TaskError> {
    let root = Credentials { username: ROOT.to_owned(), password };
    for row in server.client.rows("SELECT host FROM mysql.user WHERE user = 'root'").await? {
        for statement in accounts::administrator(&root, row.text(0)) {
            server.client.execute(&statement).await?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripts_get_no_password_that_would_end_its_quotes() {
        assert_eq!(password_for_scripts("a $b#"), "a $b#");
        assert!(!password_for_scripts("a'b").contains('\''));
    }

    #[tokio::test]
    async fn cluster_is_not_initialized_without_a_password_for_root() {
        let image = tempfile::tempdir().unwrap();
        let launch = Launch { bin: Some(image.path().to_owned()), ..Launch::example() };
        assert!(stage(&launch).await.unwrap_err().to_string().contains("would have no password"));
    }
}
