//! A server on staged data that only this process can reach.
//!
//! It listens on one Unix socket in a closed directory. Its `--init-file` adds an account with a random password, so it can be
//! administered whatever accounts its data has.

use super::config::{self, INIT_FILE, OPTION_FILE, Options};
use super::{TaskError, clone_fixup, failed, program, write_private};
use crate::access::{SOCKET, generated_password};
use crate::accounts::{self, PRIVATE_USER};
use crate::launch::Launch;
use crate::sql::{Connection, Endpoint, Security, SqlError, UNLIMITED};
use driver_core::credentials::Credentials;
use driver_core::socket::SocketPath;
use driver_core::volume::if_found;
use protocol::cause::bad_data;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::{self, DirBuilder, OpenOptions};
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio::time::timeout;

const POLL_EVERY: Duration = Duration::from_millis(50);
/// How long after its connections a dying server may end.
const EXIT_WITHIN: Duration = Duration::from_secs(2);

/// The running server. Dropping it kills it.
pub(super) struct PrivateServer {
    /// A session with all privileges and no deadline, which is not logged.
    pub(super) client: Connection,
    process: Child,
    home: Home,
    user: Credentials,
}

/// The directory with a private server's socket and settings.
struct Home {
    path: PathBuf,
    socket: SocketPath,
    /// It is beside the staging directory, which is removed after a failure.
    log: PathBuf,
    data: PathBuf,
}

/// Makes the staging directory of this kind hold a new, empty server, whose `root@localhost` has no password.
pub(super) async fn initialize(launch: &Launch, kind: &str, options: &[String]) -> Result<(), TaskError> {
    let home = Home::create(launch, kind)?;
    launch.files.volume().remove_all(&home.data).map_err(failed("remove", &home.data))?;
    launch.files.volume().create_directories(&home.data).map_err(failed("create", &home.data))?;
    let mut arguments = vec!["--initialize-insecure".to_owned()];
    arguments.extend_from_slice(options);
    let mut process = home.spawn(launch, &home.options(launch).loose(), &arguments)?;
    let status = wait(&mut process).await?;
    if status.success() { Ok(()) } else { Err(home.ended(status)) }
}

impl PrivateServer {
    /// Starts a server on the staged data of this kind, and waits until it answers. Crash recovery may take any time.
    pub(super) async fn start(launch: &Launch, kind: &str, options: &[String]) -> Result<Self, TaskError> {
        let volume = launch.files.volume();
        let home = Home::create(launch, kind)?;
        let data = home.data.clone();
        let log = home.log.clone();
        let mut server = match Self::start_in(home, launch, options).await {
            Ok(server) => server,
            Err(error) => {
                let log = fs::read(log).unwrap_or_default();
                if !clone_fixup::take_over(volume, &data, &String::from_utf8_lossy(&log))? {
                    return Err(error);
                }
                Self::start_in(Home::create(launch, kind)?, launch, options).await?
            }
        };
        clone_fixup::finish(volume, &data, &mut server.client).await?;
        Ok(server)
    }

    async fn start_in(home: Home, launch: &Launch, options: &[String]) -> Result<Self, TaskError> {
        let password = generated_password(&rand::random::<[u8; 16]>());
        let user = Credentials { username: PRIVATE_USER.to_owned(), password };
        let script = accounts::init_file(&accounts::administrator(&user, "localhost"));
        let init_file = write_private(&home.path, INIT_FILE, &script)?;
        let mut arguments = vec![format!("--init-file={}", init_file.display())];
        arguments.extend_from_slice(options);
        let mut process = home.spawn(launch, &home.options(launch), &arguments)?;
        loop {
            match home.connect(&user).await {
                Ok(client) => return Ok(Self { client, process, home, user }),
                Err(SqlError::Unreachable(_) | SqlError::TimedOut) => {}
                Err(error) => return Err(TaskError::Refused(format!("{error}: see {}", home.log.display()))),
            }
            if let Ok(status) = timeout(POLL_EVERY, wait(&mut process)).await {
                return Err(home.ended(status?));
            }
        }
    }

    /// Another session like [`Self::client`].
    pub(super) async fn connect(&self) -> Result<Connection, SqlError> {
        self.home.connect(&self.user).await
    }

    /// A session of another account, without a deadline.
    pub(super) async fn connect_as(&self, user: &Credentials) -> Result<Connection, SqlError> {
        let mut client = Connection::open(&Endpoint::Unix(self.home.path.join(SOCKET)), user, &Security::Plain).await?;
        client.set_deadline(UNLIMITED);
        Ok(client)
    }

    /// The server's option file, and its socket as the programs that this process runs must name it.
    pub(super) fn paths(&self) -> (PathBuf, &str) {
        (self.home.path.join(OPTION_FILE), self.home.socket.text())
    }

    /// Reports the server's exit instead of the lost connection that it has caused.
    pub(super) async fn checked<T>(&mut self, result: Result<T, TaskError>) -> Result<T, TaskError> {
        if matches!(result, Err(TaskError::Sql(SqlError::Unreachable(_))))
            && let Ok(status) = timeout(EXIT_WITHIN, wait(&mut self.process)).await
        {
            return Err(self.home.ended(status?));
        }
        result
    }

    /// Shuts the server down, and fails unless it has written everything.
    pub(super) async fn stop(mut self) -> Result<(), TaskError> {
        if let Some(pid) = self.process.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?)) {
            kill_process(pid, Signal::TERM).map_err(|error| failed("stop", Path::new("mysqld"))(error.into()))?;
        }
        self.client.close().await;
        let status = wait(&mut self.process).await?;
        if status.success() { Ok(()) } else { Err(self.home.ended(status)) }
    }

    /// Kills a server whose data is of no more use, and waits until its files are closed.
    pub(super) async fn kill(mut self) {
        // It fails only if the server has ended.
        let _ = self.process.kill().await;
    }
}

impl Home {
    fn create(launch: &Launch, kind: &str) -> Result<Self, TaskError> {
        let path = launch.config.join(format!("private-{kind}"));
        if_found(fs::remove_dir_all(&path)).map_err(failed("remove", &path))?;
        DirBuilder::new().recursive(true).mode(0o700).create(&path).map_err(failed("create", &path))?;
        let socket = SocketPath::inherited(&path.join(SOCKET)).map_err(failed("open", &path))?;
        let staging = launch.files.staging_dir(kind);
        launch.files.volume().create_directories(&staging).map_err(failed("create", &staging))?;
        Ok(Self { path, socket, log: staging.with_extension("log"), data: staging.join("data") })
    }

    fn options(&self, launch: &Launch) -> Options {
        config::private(launch, &self.data, &self.path, self.socket.text(), &self.log)
    }

    fn spawn(&self, launch: &Launch, options: &Options, arguments: &[String]) -> Result<Child, TaskError> {
        let option_file = write_private(&self.path, OPTION_FILE, &options.text())?;
        fs::write(&self.log, "").map_err(failed("write", &self.log))?;
        let errors = OpenOptions::new().append(true).open(&self.log).map_err(failed("write", &self.log))?;
        let mut command = Command::from(program(launch, &option_file));
        if !arguments.iter().any(|argument| argument.starts_with("--log-bin")) {
            command.arg("--skip-log-bin");
        }
        command.args(arguments).stdin(Stdio::null()).stdout(Stdio::null()).stderr(errors).kill_on_drop(true);
        command.spawn().map_err(failed("run", Path::new("mysqld")))
    }

    async fn connect(&self, user: &Credentials) -> Result<Connection, SqlError> {
        let mut client = Connection::open(&Endpoint::Unix(self.path.join(SOCKET)), user, &Security::Plain).await?;
        client.set_deadline(UNLIMITED);
        client.execute("SET SESSION sql_log_bin = 0, wait_timeout = 31536000, max_execution_time = 0").await?;
        Ok(client)
    }

    /// The container's log gets the server's errors, which may quote data and so stay out of the message.
    fn ended(&self, status: ExitStatus) -> TaskError {
        let log = fs::read(&self.log).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        for line in log.lines().filter(|line| line.contains("[ERROR]")).take(10) {
            tracing::error!("{line}");
        }
        let is_corrupt = log.contains("page corruption");
        let remedy = match status.signal() {
            _ if is_corrupt => "a page is corrupt, so use another backup or member",
            Some(_) => "check that the container has 384 MiB of memory to spare",
            None => "check the free space, the version and the server's settings",
        };
        let log = self.log.display();
        let message = format!("MySQL ended with {status} on the staged data: {remedy}. Its log is {log}");
        if is_corrupt { bad_data(message).into() } else { TaskError::Refused(message) }
    }
}

async fn wait(process: &mut Child) -> Result<ExitStatus, TaskError> {
    process.wait().await.map_err(failed("wait for", Path::new("mysqld")))
}
