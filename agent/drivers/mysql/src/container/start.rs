//! Starts the server, closed to clients and in no group. Only its pilot bootstraps or joins one.

use super::config::{self, INIT_FILE, OPTION_FILE};
use super::{TaskError, clone, failed, form, persisted, program, unflushed, user_files, write_private};
use crate::access::SOCKET;
use crate::accounts;
use crate::launch::{Launch, MAY_CLONE, MAY_FORM, Progress};
use crate::volume::{FORM, JOIN, TLS};
use bootstrap::database::Protection;
use bootstrap::database::mysql::PROFILE;
use driver_core::credentials::Credentials;
use driver_core::health::crashes::REPLACE_MEMBER;
use driver_core::memory::memory_limit;
use driver_core::requests;
use driver_core::socket::SocketPath;
use driver_core::volume::{Volume, if_found};
use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::{env, fs, io};

/// Where the official image's clients expect the socket.
const IMAGE_SOCKET: &str = "/var/run/mysqld/mysqld.sock";

pub(crate) async fn run(launch: &Launch) -> Result<(), TaskError> {
    let files = &launch.files;
    provide_data(launch).await?;
    let member = files.member().map_err(failed("inspect", &files.data_dir))?;
    unflushed::set_aside_empty(files).map_err(failed("write to", &files.data_dir))?;
    crate::relay_logs::repair_index(files).map_err(failed("write to", &files.data_dir))?;
    persisted::remove_owned(files)?;
    files.write_note(TLS, launch.access.tls_step()).map_err(failed("write to", &files.root))?;
    user_files::provide(files);
    write_accounts(launch)?;
    prepare_directory(launch).map_err(failed("write to", &launch.config))?;
    let socket = SocketPath::inherited(&launch.config.join(SOCKET)).map_err(failed("open", &launch.config))?;
    // Adopted data without auto.cnf gets its `server_uuid` from the server.
    let options = config::live(launch, member.as_deref().unwrap_or(&launch.host), socket.text(), memory_limit());
    let option_file = write_private(&launch.config, OPTION_FILE, &options.text())?;
    Err(failed("run", Path::new("mysqld"))(program(launch, &option_file).exec()))
}

/// Initializes or clones data if the pilot has allowed that for this start, and finishes an interrupted installation.
///
/// The launcher restarts a stored program without the pilot, so a volume that has lost its data must stop here.
async fn provide_data(launch: &Launch) -> Result<(), TaskError> {
    let files = &launch.files;
    let inspect = || failed("inspect", &files.data_dir);
    let is_empty = !files.has_data().map_err(inspect())? && !files.has_stray_data().map_err(inspect())?;
    let forms = is_empty && launch.config.join(MAY_FORM).exists();
    let clones = is_empty && launch.config.join(MAY_CLONE).exists();
    check_requests(launch, forms)?;
    if forms && !files.is_installing(FORM).map_err(inspect())? {
        form::stage(launch).await?;
        files.install(FORM).map_err(failed("install the first member's data in", &files.data_dir))?;
    } else if clones
        && !files.is_installing(JOIN).map_err(inspect())?
        && let Some(member) = files.member().map_err(inspect())?
    {
        clone::stage(launch, member).await?;
    }
    for kind in [FORM, JOIN] {
        let staging = files.staging_dir(kind);
        if files.is_installing(kind).map_err(inspect())? {
            files.install(kind).map_err(failed("install the staged data in", &files.data_dir))?;
        }
        files.volume().remove_file(&staging.join("ready")).map_err(failed("remove", &staging))?;
        files.volume().remove_all(&staging).map_err(failed("remove", &staging))?;
    }
    for permit in [MAY_FORM, MAY_CLONE].map(|name| launch.config.join(name)) {
        Volume::new(&launch.config).remove_file(&permit).map_err(failed("remove", &permit))?;
    }
    if files.has_data().map_err(inspect())? {
        return Ok(());
    }
    let directory = files.data_dir.display();
    if is_empty {
        return Err(TaskError::Refused(format!("{directory} has no data, so this member must be replaced")));
    }
    Err(TaskError::Refused(format!(
        "the volume has data, but {directory} has no mysql.ibd: correct `data` in driver.yaml. Otherwise {REPLACE_MEMBER}"
    )))
}

fn check_requests(launch: &Launch, forms: bool) -> Result<(), TaskError> {
    let mut provided = vec![Protection::Passwords];
    if launch.access.tls.is_some() {
        provided.extend([Protection::ClientTls, Protection::InternodeTls]);
    }
    requests::check(&PROFILE, &requests::environment(), &provided, forms).map_err(TaskError::Refused)
}

/// The administrator's account, if a Secret has it.
pub(super) fn superuser(launch: &Launch) -> Result<Option<Credentials>, TaskError> {
    let read = launch.superuser.as_deref().map(Credentials::read).transpose();
    read.map_err(|error| TaskError::Refused(error.to_string()))
}

/// The Secrets apply at every start, so they also hold for data that was restored from another cluster.
fn write_accounts(launch: &Launch) -> Result<(), TaskError> {
    let pilot = launch.access.pilot()?;
    let superuser = match superuser(launch)? {
        Some(user) => Some(accounts::Superuser { user, host: root_host()? }),
        None => None,
    };
    let mut statements: Vec<String> = superuser.iter().map(accounts::Superuser::look_up).collect();
    statements.extend(accounts::for_member(&pilot));
    statements
        .extend(crate::live::local_account::statements(&launch.config).map_err(failed("write to", &launch.config))?);
    statements.extend(superuser.iter().flat_map(accounts::Superuser::define));
    write_private(&launch.config, INIT_FILE, &accounts::init_file(&statements))?;
    launch.access.mark_applied(&pilot).map_err(failed("write to", &launch.config))
}

/// From where the image's variables let the administrator connect. From any host if they do not say.
fn root_host() -> Result<String, TaskError> {
    let host = match env::var_os("MYSQL_ROOT_HOST_FILE").filter(|file| !file.is_empty()) {
        Some(file) => fs::read_to_string(&file).map_err(failed("read", Path::new(&file)))?.trim().to_owned(),
        None => env::var("MYSQL_ROOT_HOST").unwrap_or_default(),
    };
    Ok(if host.is_empty() { "%".to_owned() } else { host })
}

fn prepare_directory(launch: &Launch) -> io::Result<()> {
    // It holds a process ID, which the next container may have given to another process.
    if_found(fs::remove_file(launch.config.join(SOCKET).with_added_extension("lock")))?;
    link_image_socket(launch, &launch.config.join(SOCKET));
    Progress::clear(&launch.config)
}

/// Lets the image's `mysql` and `mysqladmin` find this socket without an option, if their directory is writable.
pub(super) fn link_image_socket(launch: &Launch, socket: &Path) {
    if launch.bin.is_none()
        && let Err(error) = replace_link(socket, Path::new(IMAGE_SOCKET))
    {
        tracing::info!(%error, "cannot create {IMAGE_SOCKET}, so local clients need --socket={}", socket.display());
    }
}

fn replace_link(target: &Path, link: &Path) -> io::Result<()> {
    if_found(fs::remove_file(link))?;
    symlink(target, link)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volume::{Files, Staged, new_member_id};
    use driver_core::testing::Pod;

    fn launch(pod: &Pod) -> Launch {
        let files = Files { root: pod.volume.clone(), data_dir: pod.volume.join("data") };
        Launch { files, config: pod.volume.clone(), bin: Some(pod.volume.clone()), ..Launch::example() }
    }

    #[tokio::test]
    async fn stored_program_does_not_start_on_a_wiped_or_damaged_volume() {
        let pod = Pod::new();
        assert!(provide_data(&launch(&pod)).await.unwrap_err().to_string().contains("must be replaced"));
        fs::write(pod.at("data/shop/orders.ibd"), "x").unwrap();
        fs::write(pod.at(MAY_FORM), "").unwrap();
        assert!(provide_data(&launch(&pod)).await.unwrap_err().to_string().contains("no mysql.ibd"));
    }

    #[tokio::test]
    async fn only_a_complete_clone_is_installed_and_it_uses_up_the_permit() {
        let pod = Pod::new();
        let launch = launch(&pod);
        let member = new_member_id();
        launch.files.begin_member(&member).unwrap();
        fs::write(pod.at("staged/join/data/mysql.ibd"), "x").unwrap();
        assert!(provide_data(&launch).await.is_err());
        assert!(!launch.files.has_data().unwrap());

        fs::write(pod.at("staged/join/data/mysql.ibd"), "x").unwrap();
        fs::write(pod.at(MAY_CLONE), "").unwrap();
        launch.files.mark_staged(JOIN, &Staged::new(member.clone(), "8.4.2".to_owned())).unwrap();
        provide_data(&launch).await.unwrap();
        assert!(launch.files.has_data().unwrap());
        assert_eq!(launch.files.member().unwrap(), Some(member));
        assert!(!pod.at(MAY_CLONE).exists());
    }

    #[test]
    fn root_gets_a_password_even_if_the_superuser_has_another_name() {
        let pod = Pod::new();
        let mut launch = Launch { superuser: Some(pod.at("admin")), ..launch(&pod) };
        launch.access.config = pod.volume.clone();
        launch.access.credentials = Some(pod.at("pilot"));
        for name in ["admin", "pilot"] {
            fs::write(pod.at(&format!("{name}/username")), name).unwrap();
            fs::write(pod.at(&format!("{name}/password")), "secret").unwrap();
        }
        write_accounts(&launch).unwrap();
        let text = fs::read_to_string(pod.at(INIT_FILE)).unwrap();
        let (before, after) = text.split_once("SET @hash").unwrap();
        assert!(before.contains("ALTER USER IF EXISTS 'admin'@'localhost'"));
        assert!(after.contains("PREPARE step FROM @protect"));
    }
}
