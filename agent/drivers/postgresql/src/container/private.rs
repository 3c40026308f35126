//! A server that only this process can reach, on data that no member is running.
//!
//! It listens on one Unix socket in a closed directory, and has only the settings that its caller passes. So it fits beside the
//! member's server, and no subscription or event trigger runs in it.

use super::accounts::supervisor_role;
use super::binaries::Binaries;
use super::config::{limits, make_private};
use super::{TaskError, failed};
use crate::access::{DATABASE, SUPERVISOR, as_supervisor, socket_in};
use crate::dialect;
use crate::launch::Launch;
use crate::sql::{Connection, Endpoint, Login, SqlError, UNLIMITED, parse_lsn};
use bootstrap::database::postgresql::PORT;
use driver_core::server_text::withhold;
use driver_core::socket::SocketPath;
use driver_core::volume::if_found;
use protocol::backup::Failure;
use rustix::process::{Pid, Signal, kill_process};
use std::convert::Infallible;
use std::fs::{self, File};
use std::future::pending;
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio::time::timeout;

/// The role that runs the queries of a drill. It exists only in the copy.
pub(crate) const READER: &str = "pilotmesh_drill";
const POLL_EVERY: Duration = Duration::from_millis(25);
/// How long after its connections a dying server may end.
const EXIT_WITHIN: Duration = Duration::from_secs(2);
/// So many bytes at the end of the log are searched for the cause of a failure.
const LOG_TAIL: u64 = 16 << 10;
/// The remedy for WAL records that only an extension can replay.
const LACKS_LIBRARY: &str = "add the extension that has written this WAL to shared_preload_libraries, or ";
/// The errors of a recovery that say nothing about the WAL.
const CIRCUMSTANCES: [&str; 5] =
    ["No space left", "quota exceeded", "out of memory", "Input/output error", "Too many open files"];

const SETTINGS: &[(&str, &str)] = &[
    ("listen_addresses", ""),
    ("shared_buffers", "32MB"),
    ("huge_pages", "off"),
    ("session_preload_libraries", ""),
    ("max_logical_replication_workers", "0"),
    ("autovacuum", "off"),
    ("event_triggers", "off"),
    ("archive_mode", "off"),
    ("primary_conninfo", ""),
    ("synchronous_standby_names", ""),
    ("restart_after_crash", "off"),
    // By default, a recovery first opens and flushes each file by itself.
    ("recovery_init_sync_method", "syncfs"),
    ("wal_level", "logical"),
    ("wal_log_hints", "on"),
    // A server does not start with more slots on disk than this.
    ("max_replication_slots", "1000"),
    ("max_active_replication_origins", "1000"),
];

/// The running server. Dropping it shuts it down immediately.
pub(crate) struct PrivateServer {
    /// A superuser's session without a deadline.
    pub(crate) client: Connection,
    pub(crate) binaries: Binaries,
    process: Process,
    home: PathBuf,
    socket: SocketPath,
}

struct Process {
    child: Child,
    /// It is beside the staging directory, which is removed after a failure.
    log: PathBuf,
}

impl PrivateServer {
    /// Starts a server on a data directory of the volume, and waits until it answers. A recovery may take any time.
    ///
    /// `file` is the text of its `postgresql.conf`, which has the lowest rank.
    pub(crate) async fn start(
        launch: &Launch,
        kind: &str,
        data: &Path,
        settings: &[(&str, &str)],
        file: &str,
    ) -> Result<Self, TaskError> {
        let Ok(server) = Self::start_unless(launch, kind, data, settings, file, pending::<Infallible>()).await?;
        Ok(server)
    }

    /// As [`Self::start`]. If `give_up` ends first, it shuts the server down cleanly, and returns that output.
    pub(crate) async fn start_unless<T>(
        launch: &Launch,
        kind: &str,
        data: &Path,
        settings: &[(&str, &str)],
        file: &str,
        give_up: impl Future<Output = T>,
    ) -> Result<Result<Self, T>, TaskError> {
        let binaries = Binaries::for_data(launch, data).await?;
        let home = launch.config.join(format!("private-{kind}"));
        if_found(fs::remove_dir_all(&home)).map_err(failed("remove", &home))?;
        make_private(&home)?;
        make_private(data)?;
        let socket = SocketPath::inherited(&socket_in(&home)).map_err(failed("open", &home))?;

        let mut arguments = vec!["-D".to_owned(), data.display().to_string(), format!("--port={PORT}")];
        arguments.push(format!("--unix_socket_directories=\"{}\"", socket.directory()));
        let rules = format!("local all {SUPERVISOR},{READER} trust\n");
        for (setting, name, text) in
            [("config_file", "postgresql.conf", file), ("hba_file", "pg_hba.conf", rules.as_str())]
        {
            let path = home.join(name);
            fs::write(&path, text).map_err(failed("write", &path))?;
            arguments.push(format!("--{setting}={}", path.display()));
        }
        arguments.extend(limits::as_recorded(&binaries.control(data).await?));
        for (name, value) in SETTINGS.iter().chain(settings) {
            if dialect::has_setting(binaries.major, name) {
                arguments.push(format!("--{name}={value}"));
            }
        }
        dialect::note_major(&socket_in(&home), binaries.major).map_err(failed("write to", &home))?;

        let spawn = || {
            let mut command = binaries.server();
            command.args(&arguments);
            Process::spawn(launch, kind, command)
        };
        let mut process = spawn()?;
        let mut login = tokio::select! {
            biased;
            login = process.await_login(&home) => login?,
            output = give_up => {
                process.stop().await?;
                return Ok(Err(output));
            }
        };
        // The data may be of a moment at which the supervisor's role was dropped or locked.
        if login.as_ref().is_err_and(SqlError::is_refused_login) {
            process.stop().await?;
            let mut command = binaries.command("postgres");
            command.arg("--single").args(&arguments);
            supervisor_role::write_offline(launch, command).await?;
            process = spawn()?;
            login = process.await_login(&home).await?;
        }
        let client = login.map_err(|error| TaskError::Refused(format!("{error}: see {}", process.log.display())))?;
        Ok(Ok(Self { client, binaries, process, home, socket }))
    }

    /// Another session like [`Self::client`].
    pub(crate) async fn connect(&self, database: &str) -> Result<Connection, SqlError> {
        connect(&self.home, database).await
    }

    /// A session of [`READER`] without a deadline.
    pub(crate) async fn connect_reader(&self, database: &str) -> Result<Connection, SqlError> {
        let login = Login { user: READER, password: None, database, is_superuser: false, major: self.binaries.major };
        let mut client = Connection::open(Endpoint::Unix(&socket_in(&self.home)), login).await?;
        client.set_deadline(UNLIMITED);
        Ok(client)
    }

    /// A client such as `pg_dump`, which connects to this server by default.
    pub(crate) fn tool(&self, name: &str) -> Command {
        let mut command = self.binaries.command(name);
        command.env("PGHOST", self.socket.directory()).env("PGPORT", PORT.to_string()).env("PGUSER", SUPERVISOR);
        command
    }

    /// Reports the server's exit instead of the lost connection that it has caused.
    pub(crate) async fn checked<T>(&mut self, result: Result<T, TaskError>) -> Result<T, TaskError> {
        if !matches!(result, Err(TaskError::Sql(SqlError::Unreachable(_)))) {
            return result;
        }
        match timeout(EXIT_WITHIN, self.process.wait()).await {
            Ok(status) => Err(self.process.ended(status?)),
            Err(_) => result,
        }
    }

    /// Shuts the server down, and fails unless it has written everything.
    pub(crate) async fn stop(self) -> Result<(), TaskError> {
        let Self { client, mut process, socket: _socket, .. } = self;
        drop(client);
        process.stop().await
    }

    /// Ends a server whose data is of no more use, and waits until its files are closed.
    pub(crate) async fn kill(mut self) {
        self.process.signal(Signal::QUIT);
        if let Err(error) = self.process.wait().await {
            tracing::warn!(%error, "the temporary instance may still be running");
        }
    }
}

async fn connect(home: &Path, database: &str) -> Result<Connection, SqlError> {
    let mut client = as_supervisor(&socket_in(home), database).await?;
    client.set_deadline(UNLIMITED);
    Ok(client)
}

impl Process {
    fn spawn(launch: &Launch, kind: &str, mut command: Command) -> Result<Self, TaskError> {
        let log = launch.files.staging_dir(kind).with_added_extension("log");
        let volume = launch.files.volume();
        volume.create_directories(log.parent().unwrap_or(&log)).map_err(failed("create", &log))?;
        let errors = volume.create(&log, crate::access::PRIVATE).map_err(failed("write", &log))?;
        command.stdout(Stdio::null()).stderr(errors);
        Ok(Self { child: command.spawn().map_err(failed("run", Path::new("postgres")))?, log })
    }

    /// Waits until the server accepts or refuses a login. It fails if the server exits.
    async fn await_login(&mut self, home: &Path) -> Result<Result<Connection, SqlError>, TaskError> {
        loop {
            match connect(home, DATABASE).await {
                Err(SqlError::Unreachable(_) | SqlError::NotAccepting(_) | SqlError::TimedOut) => {}
                login => return Ok(login),
            }
            if let Ok(status) = timeout(POLL_EVERY, self.wait()).await {
                return Err(self.ended(status?));
            }
        }
    }

    async fn stop(&mut self) -> Result<(), TaskError> {
        self.signal(Signal::INT);
        let status = self.wait().await?;
        if status.success() { Ok(()) } else { Err(self.ended(status)) }
    }

    fn signal(&self, signal: Signal) {
        let Some(pid) = self.child.id().and_then(|id| Pid::from_raw(id.cast_signed())) else { return };
        if let Err(error) = kill_process(pid, signal) {
            tracing::warn!(%error, "cannot signal the temporary instance");
        }
    }

    async fn wait(&mut self) -> Result<ExitStatus, TaskError> {
        self.child.wait().await.map_err(failed("wait for", Path::new("postgres")))
    }

    fn ended(&self, status: ExitStatus) -> TaskError {
        let tail = self.log_tail().unwrap_or_default();
        let tail = String::from_utf8_lossy(&tail);
        let cause = cause(&tail).unwrap_or_else(|| status.to_string());
        let log = self.log.display();
        let remedy = if cause.contains("resource manager") { LACKS_LIBRARY } else { "" };
        let cause = withhold(cause);
        let message = format!("PostgreSQL has stopped on the data that is being prepared ({cause}): {remedy}see {log}");
        // The server may name no record for a missing library. Then nothing after the backup counts as replayable.
        match refused_record(&tail).or((remedy == LACKS_LIBRARY).then_some(0)) {
            Some(lsn) => Failure { refused_after: Some(lsn), ..Failure::permanent(message) }.into(),
            None => TaskError::Refused(message),
        }
    }

    fn log_tail(&self) -> std::io::Result<Vec<u8>> {
        let mut file = File::open(&self.log)?;
        let start = file.metadata()?.len().saturating_sub(LOG_TAIL);
        file.seek(SeekFrom::Start(start))?;
        let mut tail = Vec::new();
        file.read_to_end(&mut tail)?;
        Ok(tail)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.signal(Signal::QUIT);
    }
}

/// The last fatal error in a log, other than the refusal of a connection that came too early.
fn cause(log: &str) -> Option<String> {
    let errors = log.lines().filter_map(|line| line.split_once("FATAL:").or_else(|| line.split_once("PANIC:")));
    let mut messages = errors.map(|(_, message)| message.trim());
    messages.rfind(|message| !message.starts_with("the database system is")).map(str::to_owned)
}

/// The LSN of the WAL record at which a recovery has failed, unless the machine was the cause.
fn refused_record(log: &str) -> Option<u64> {
    // These come between an error and its context.
    let lines: Vec<&str> =
        log.lines().filter(|line| !line.contains(" DETAIL:  ") && !line.contains(" HINT:  ")).collect();
    lines.windows(2).find_map(|pair| {
        let (_, context) = pair[1].split_once("CONTEXT:  WAL redo at ")?;
        let error = cause(pair[0])?;
        if CIRCUMSTANCES.iter().any(|words| error.contains(words)) {
            return None;
        }
        Some(parse_lsn(context.split(' ').next()?)?.0)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_is_blamed_only_for_its_own_fatal_error() {
        let record =
            |error: &str| refused_record(&format!("[7] {error}\n[7] CONTEXT:  WAL redo at 1/A8 for Heap/INSERT\n"));
        assert_eq!(record("PANIC:  invalid max offset number"), Some(0x1_0000_00A8));
        assert_eq!(record("FATAL:  could not extend file: No space left on device"), None);
        assert_eq!(record("WARNING:  page 3 of relation base/5/16384 is uninitialized"), None);
    }

    #[test]
    fn early_connections_are_not_the_cause_of_a_failure() {
        let log = "[7] FATAL:  WAL ends before end of online backup\n[9] FATAL:  the database system is starting up\n";
        assert_eq!(cause(log).unwrap(), "WAL ends before end of online backup");
        assert_eq!(cause("[7] LOG:  shutting down\n"), None);
    }
}
