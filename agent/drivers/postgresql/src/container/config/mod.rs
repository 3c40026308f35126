//! The server's configuration. It lies outside the data directory, so no clone, rewind or restore brings another member's.

mod accepted;
pub(super) mod altered;
pub(super) mod extensions;
pub(crate) mod hba;
mod hba_copy;
mod hba_includes;
mod hba_names;
mod hba_tokens;
pub(super) mod limits;
pub(super) mod raw;
mod secrets;
mod settings;
mod verdicts;

use super::binaries::{Binaries, direct, printed};
use super::{TaskError, failed, statements};
use crate::access::PRIVATE;
use crate::dialect;
use crate::launch::Launch;
use crate::settings::UserFiles;
use accepted::{Accepted, LARGEST_RULES};
use bootstrap::database::postgresql::SOCKET_DIR;
use driver_core::memory::memory_limit;
use driver_core::socket::SocketPath;
use driver_core::volume::if_found;
use extensions::Extensions;
use limits::Limits;
use rustix::fs::Access;
use secrets::{Copies, TLS_FILES};
use settings::{Lines, UNMATCHED};
use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, Write};
use std::net::IpAddr;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use tokio::process::Command;
use verdicts::{Verdicts, Written};

const SETTINGS_FILE: &str = "postgresql.conf";
/// The file in which settings are tried before the server gets them.
const TRIAL_FILE: &str = "trial.conf";
/// A standby's old WAL sender holds its slot until this has passed.
const SENDER_OPTIONS: &str = "options='-c wal_sender_timeout=10s'";

/// What the gate wants of the server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Wanted {
    pub(crate) stage: Stage,
    pub(crate) upstream: Option<Stream>,
    pub(crate) synchronous_standby_names: String,
    pub(crate) admits_clients: bool,
    /// Whether the member is not of the primary site.
    pub(crate) is_fenced: bool,
    /// With `None`, senders of logical failover slots wait.
    pub(crate) synchronized_standby_slots: Option<String>,
    /// Whether a standby copies its upstream's logical failover slots.
    pub(crate) syncs_slots: bool,
}

/// How far a server is on its way to being the primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    Standby,
    /// It is being promoted, or its term is not open yet. A failover may still erase commits that it has inherited.
    Promoted,
    Leading,
}

/// Where a standby streams from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stream {
    pub(crate) address: IpAddr,
    pub(crate) slot: String,
    /// Its `application_name`.
    pub(crate) name: String,
}

impl Wanted {
    /// No upstream, no client, and no commit without a standby that does not exist.
    pub(crate) fn sealed() -> Self {
        Self {
            stage: Stage::Standby,
            upstream: None,
            synchronous_standby_names: UNMATCHED.to_owned(),
            admits_clients: false,
            is_fenced: false,
            synchronized_standby_slots: None,
            syncs_slots: false,
        }
    }
}

/// Writes the files. A fault in the user's settings or Secrets never keeps the gate's settings from the server.
pub(crate) struct Config {
    launch: Launch,
    directory: PathBuf,
    socket: SocketPath,
    copies: Copies,
    /// What the pilot has last passed on.
    user: UserFiles,
    /// The user's last settings that the server has accepted. It ignores a whole file that has an unknown one.
    accepted: Option<Vec<(String, String)>>,
    /// The user's settings that it has refused, and why.
    refused: Option<(Vec<(String, String)>, String)>,
    /// What is on the volume for later starts.
    stored: Accepted,
    secret_problem: Option<String>,
    rules_problem: Option<String>,
    verdicts: Verdicts,
    started: Option<Started>,
}

/// The last start.
#[derive(Clone)]
struct Started {
    binaries: Binaries,
    limits: Limits,
    /// The lines for the limits that are higher than the user's.
    raised: String,
    /// Whether the pilots have added the library that counts statements.
    counts_statements: bool,
}

impl Config {
    /// Copies the Secrets, so that [`Self::conninfo`] works before any start.
    pub(crate) fn new(launch: &Launch) -> Result<Self, TaskError> {
        let directory = launch.access.private_directory();
        make_private(&directory)?;
        let stored = Accepted::read(&launch.files);
        let mut config = Self {
            socket: SocketPath::inherited(&launch.access.socket()).map_err(failed("open", &directory))?,
            copies: Copies::new(&launch.access),
            user: UserFiles::read(&launch.config).map_err(failed("read the pilot's settings in", &launch.config))?,
            launch: launch.clone(),
            directory,
            accepted: None,
            refused: None,
            secret_problem: None,
            rules_problem: None,
            verdicts: Verdicts::after(stored.hba.clone(), stored.data_hba.clone()),
            stored,
            started: None,
        };
        config.copy_secrets()?;
        for file in door_files(&launch.access) {
            put(&file, b"")?;
        }
        Ok(config)
    }

    /// The path of `postgresql.conf`.
    pub(crate) fn file(&self) -> PathBuf {
        self.directory.join(SETTINGS_FILE)
    }

    /// The directory of the server's socket, as the programs that this process runs must name it.
    pub(crate) fn socket_directory(&self) -> &str {
        self.socket.directory()
    }

    /// A connection string for the member at this address. It holds no password.
    pub(crate) fn conninfo(&self, address: IpAddr) -> String {
        self.copies.conninfo(address)
    }

    /// Why a change of the user's is not in effect.
    pub(crate) fn problem(&self) -> Option<String> {
        let refused = self.refused.as_ref().map(|(_, problem)| problem.clone());
        refused
            .or_else(|| self.verdicts.problem(&self.user.hba))
            .or_else(|| self.rules_problem.clone())
            .or_else(|| self.secret_problem.clone())
    }

    /// Prepares the files and the data directory for a start, and returns the server's command. No server may be running.
    pub(crate) async fn start(&mut self, binaries: &Binaries, wanted: &Wanted) -> Result<Command, TaskError> {
        let data = self.launch.files.data_dir.clone();
        prepare_data(&data)?;
        altered::forbid(&data, binaries.major).map_err(failed("turn ALTER SYSTEM off in", &data))?;
        dialect::note_major(&self.launch.access.socket(), binaries.major)
            .map_err(failed("write to", &self.directory))?;
        // Each holds a process ID, which may belong to another process by now.
        for directory in self.socket_directories() {
            let lock = crate::access::socket_in(Path::new(&directory)).with_added_extension("lock");
            if_found(fs::remove_file(&lock)).map_err(failed("remove", &lock))?;
        }
        self.read_user_files();
        self.refused = None;
        self.try_settings(binaries);
        let Some(accepted) = &self.accepted else {
            return Err(TaskError::Refused(self.problem().unwrap_or_default()));
        };
        let trial = self.write_trial(binaries, &data, accepted)?;
        let wants_statements = Extensions::of(&data, accepted).with_statements().is_some();
        // Only the trial of the library locks the data directory.
        let (counts_statements, asked, control) = tokio::join!(
            async { wants_statements && statements::can_preload(binaries, &data).await },
            read_limits(binaries.clone(), data.clone(), trial),
            binaries.control(&data),
        );
        let asked = asked?;
        let limits = asked.raised_to(&control?);
        let raised = limits.lines(&asked);
        if !raised.is_empty() {
            tracing::info!(
                "a member needs higher limits than the settings have: {}",
                raised.trim().replace('\n', ", ")
            );
        }
        self.started = Some(Started { binaries: binaries.clone(), limits, raised, counts_statements });
        self.write(wanted)?;
        if wanted.is_fenced {
            put(&self.launch.access.fence_marker(), b"")?;
        }
        let mut command = binaries.server();
        command.args(arguments(&data, &self.file()));
        Ok(command)
    }

    /// `postgres --single` with the member's settings, on data that no server runs on. The caller adds the database.
    pub(crate) fn single_user(&self, binaries: &Binaries, data: &Path) -> Result<Command, TaskError> {
        prepare_data(data)?;
        let users = self.accepted.as_ref().unwrap_or(&self.user.settings);
        let mut text = self.text(binaries.major, data, users, &Wanted::sealed());
        if let Some(Started { raised, .. }) = &self.started {
            text.push_str(raised);
        }
        let trial = self.directory.join(TRIAL_FILE);
        put(&trial, text.as_bytes())?;
        let mut command = binaries.command("postgres");
        command.arg("--single").args(arguments(data, &trial));
        Ok(command)
    }

    /// Writes the files, with the user's current settings and Secrets. Returns whether the server must reload them.
    ///
    /// It blocks for one run of `postgres -C` when the user's settings have changed.
    pub(crate) fn write(&mut self, wanted: &Wanted) -> Result<bool, TaskError> {
        let copied = self.copy_secrets();
        self.secret_problem = copied.as_ref().err().map(|error| format!("a changed Secret is not applied: {error}"));
        self.read_user_files();
        let Some(Started { binaries, raised, counts_statements, .. }) = self.started.clone() else { return Ok(false) };
        self.try_settings(&binaries);

        let data = &self.launch.files.data_dir;
        let users = self.accepted.as_deref().unwrap_or_default();
        let mut settings = self.text(binaries.major, data, users, wanted);
        settings.push_str(&raised);
        if counts_statements {
            settings.push_str(&Extensions::of(data, users).with_statements().unwrap_or_default());
        }
        let mut doors = Lines::default();
        for file in door_files(&self.launch.access) {
            doors.set_path("include_if_exists", &file);
        }
        settings.push_str(&doors.0);
        let requires_tls = self.launch.access.tls.is_some() && self.launch.access.tls_mode.is_required();
        let mut rules = hba::own_rules(&self.copies.pilot, requires_tls).into_bytes();
        self.rules_problem = None;
        if wanted.admits_clients && wanted.stage == Stage::Promoted {
            rules.extend(hba::NO_REPLICATION.bytes());
        }
        let written = wanted.admits_clients.then(|| self.add_client_rules(binaries.major, &mut rules));
        if !wanted.is_fenced {
            let marker = self.launch.access.fence_marker();
            if_found(fs::remove_file(&marker)).map_err(failed("remove", &marker))?;
        }
        let has_new_rules = put(&self.directory.join(hba::FILE), &rules)?;
        let has_new_settings = put(&self.file(), settings.as_bytes())?;
        self.verdicts.written(written, &self.launch.access, &self.launch.files.data_dir);
        let accepted = Accepted {
            settings: self.accepted.clone(),
            hba: self.verdicts.accepted_users(),
            data_hba: self.verdicts.accepted_data().filter(|rules| rules.len() <= LARGEST_RULES),
        };
        if accepted != self.stored {
            accepted.write(&self.launch.files);
            self.stored = accepted;
        }
        Ok(has_new_rules || has_new_settings || copied.unwrap_or(false))
    }

    /// Appends the user's rules and then those in the data directory, as far as the server has not refused them.
    fn add_client_rules(&mut self, major: u32, file: &mut Vec<u8>) -> Written {
        let data = &self.launch.files.data_dir;
        let (present, origins) = match hba_includes::read(data, major) {
            Ok(expanded) => (Some(expanded.rules), expanded.origins),
            Err(error) => {
                let path = data.join(hba::FILE);
                let path = path.display();
                self.rules_problem = Some(format!("cannot read the rules in {path} ({error}): make the file readable"));
                (None, Vec::new())
            }
        };
        let of_data = present.clone().or_else(|| self.verdicts.accepted_data()).unwrap_or_default();
        let rules = self.verdicts.usable(&hba::Rules { users: self.user.hba.clone(), data: of_data });
        if major < 16 && self.rules_problem.is_none() {
            self.rules_problem = hba_copy::problem_on_15(&rules.users);
        }
        file.extend(hba::GATE_RULE.bytes());
        file.extend(super::major::login_rule(&self.launch).bytes());
        // The empty line ends a last rule that has a backslash at its end.
        file.extend(format!("{}\n\n", rules.users).bytes());
        let lines_before_data = file.iter().filter(|byte| **byte == b'\n').count();
        if major >= 16 && present.as_ref() == Some(&rules.data) {
            file.extend(hba::include(data).bytes());
        } else {
            file.extend(hba_copy::copy(&rules.data, data));
        }
        Written { rules, lines_before_data, origins }
    }

    /// Whether the primary has raised a limit above this server's. Replay then waits for a restart.
    pub(crate) async fn is_outgrown(&self, binaries: &Binaries) -> bool {
        let Some(Started { limits, .. }) = &self.started else { return false };
        binaries.control(&self.launch.files.data_dir).await.is_ok_and(|control| limits.is_below(&control))
    }

    /// Returns whether the certificate has changed.
    fn copy_secrets(&mut self) -> Result<bool, TaskError> {
        self.copies.copy_password(&self.launch.access)?;
        match &self.launch.access.tls {
            Some(secret) => self.copies.copy_certificate(secret),
            None => Ok(false),
        }
    }

    fn read_user_files(&mut self) {
        match UserFiles::read(&self.launch.config) {
            Ok(user) => self.user = user,
            Err(error) => tracing::debug!(%error, "cannot read the pilot's settings, so the last ones apply"),
        }
    }

    /// Has the server check the user's settings, if it has not seen them yet.
    fn try_settings(&mut self, binaries: &Binaries) {
        let settings = self.user.settings.clone();
        if self.refused.as_ref().is_some_and(|(refused, _)| *refused == settings) {
            return;
        }
        self.refused = None;
        let data = &self.launch.files.data_dir;
        // A clone or rewind may be under way, so the next start checks them.
        let is_unusable = !data.join("global/pg_control").exists() && self.accepted.is_some();
        if is_unusable || self.accepted.as_ref() == Some(&settings) {
            return;
        }
        match self.write_trial(binaries, data, &settings).and_then(|trial| show(binaries, data, &trial, "port")) {
            Ok(_) => self.accepted = Some(settings),
            Err(error @ TaskError::Io { .. }) if self.accepted.is_some() => {
                tracing::warn!(%error, "cannot check the changed settings yet");
            }
            Err(error) => {
                let problem =
                    format!("the server refuses the settings, so they are not applied ({error}): correct them");
                tracing::warn!("{problem}");
                self.refused = Some((settings, problem));
                if self.accepted.is_none() {
                    self.accepted.clone_from(&self.stored.settings);
                }
            }
        }
    }

    fn write_trial(&self, binaries: &Binaries, data: &Path, users: &[(String, String)]) -> Result<PathBuf, TaskError> {
        let path = self.directory.join(TRIAL_FILE);
        put(&path, self.text(binaries.major, data, users, &Wanted::sealed()).as_bytes())?;
        Ok(path)
    }

    fn text(&self, major: u32, data: &Path, users: &[(String, String)], wanted: &Wanted) -> String {
        let launch = &self.launch;
        let mut lines = Lines::defaults(major, memory_limit(), launch.files.disk().map(|disk| disk.total));
        lines.add_users(data, users);
        lines.add_owned(major);
        lines.set_path("data_directory", data);
        lines.set_path("hba_file", &self.directory.join(hba::FILE));
        lines.set("listen_addresses", &launch.peer_address.map_or_else(|| "*".to_owned(), |own| own.to_string()));
        let sockets: Vec<String> = self.socket_directories().iter().map(|path| format!("\"{path}\"")).collect();
        lines.set("unix_socket_directories", &sockets.join(","));
        lines.set("ssl", if launch.access.tls.is_some() { "on" } else { "off" });
        if launch.access.tls.is_some() {
            for (setting, name) in TLS_FILES {
                lines.set_path(setting, &self.directory.join(name));
            }
        }
        let conninfo = wanted.upstream.as_ref().map(|stream| {
            let name = secrets::quoted(&stream.name);
            format!("{} application_name={name} {SENDER_OPTIONS}", self.conninfo(stream.address))
        });
        lines.add_wanted(major, wanted, conninfo.as_deref().unwrap_or_default());
        lines.0
    }

    /// The pilots' directory, and the one in which the image's clients look.
    fn socket_directories(&self) -> Vec<String> {
        let mut directories = vec![self.socket_directory().to_owned()];
        if self.launch.bin.is_none() && rustix::fs::access(SOCKET_DIR, Access::WRITE_OK).is_ok() {
            directories.push(SOCKET_DIR.to_owned());
        }
        directories
    }
}

/// Two empty files that the settings include in this order. The supervisor stops backends there, to close their sessions.
pub(crate) fn door_files(access: &crate::access::Access) -> [PathBuf; 2] {
    ["first-door.conf", "second-door.conf"].map(|name| access.private_directory().join(name))
}

/// Whether `pg_hba.conf` has no rule for clients. The agent may call this.
pub(crate) fn admits_no_client(access: &crate::access::Access, pilot: &str) -> bool {
    let directory = access.private_directory();
    let rules =
        driver_core::volume::Volume::around(&directory, 1).read(&directory.join(hba::FILE), 4096).unwrap_or_default();
    [false, true].into_iter().any(|requires_tls| rules == hba::own_rules(pilot, requires_tls).as_bytes())
}

/// Whether `pg_hba.conf` has the clients' rules, and the one that shows if they are loaded. The agent may call this.
pub(crate) fn has_gate_rule(access: &crate::access::Access) -> bool {
    let directory = access.private_directory();
    let volume = driver_core::volume::Volume::around(&directory, 1);
    let rules = volume.read(&directory.join(hba::FILE), 4 << 20).unwrap_or_default();
    String::from_utf8_lossy(&rules).contains(hba::GATE_RULE)
}

fn arguments(data: &Path, file: &Path) -> [String; 3] {
    ["-D".to_owned(), data.display().to_string(), format!("--config_file={}", file.display())]
}

async fn read_limits(binaries: Binaries, data: PathBuf, file: PathBuf) -> Result<Limits, TaskError> {
    let read =
        tokio::task::spawn_blocking(move || Limits::read(binaries.major, |name| show(&binaries, &data, &file, name)));
    read.await.map_err(|error| TaskError::Refused(error.to_string()))?
}

/// The value of a numeric setting. It fails if the file has any error.
fn show(binaries: &Binaries, data: &Path, file: &Path, name: &str) -> Result<u32, TaskError> {
    let postgres = binaries.path("postgres");
    let mut command = direct(&postgres);
    // Without a time, the same error is the same message.
    command.args(["-C", name, "--log_line_prefix="]).args(arguments(data, file));
    let text = printed(&postgres, &command.output().map_err(failed("run", &postgres))?)?;
    text.trim().parse().map_err(|_| TaskError::Refused(format!("`postgres -C {name}` prints no number")))
}

fn prepare_data(data: &Path) -> Result<(), TaskError> {
    // The kubelet's `fsGroup` adds permissions with which the server does not start.
    fs::set_permissions(data, Permissions::from_mode(0o700)).map_err(failed("set the permissions of", data))?;
    altered::set_aside(data).map_err(failed("empty postgresql.auto.conf in", data))
}

/// Creates a directory that only this user can enter, or closes an existing one.
pub(super) fn make_private(directory: &Path) -> Result<(), TaskError> {
    fs::create_dir_all(directory).map_err(failed("create", directory))?;
    fs::set_permissions(directory, Permissions::from_mode(0o700)).map_err(failed("set the permissions of", directory))
}

/// Replaces a file atomically, and returns whether that has changed it. Every start writes it again, so it is not synced.
fn put(path: &Path, content: &[u8]) -> Result<bool, TaskError> {
    if fs::read(path).is_ok_and(|present| present == content) {
        return Ok(false);
    }
    let new = path.with_added_extension("new");
    let replace = || -> io::Result<()> {
        OpenOptions::new().write(true).create(true).truncate(true).mode(PRIVATE).open(&new)?.write_all(content)?;
        fs::rename(&new, path)
    };
    replace().map_err(failed("write", path))?;
    Ok(true)
}
