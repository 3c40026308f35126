//! An empty cluster of the new version beside the old data, and the runs of `pg_upgrade` between the two.

use super::{SESSION_OPTIONS, findings, own_files};
use crate::access::socket_in;
use crate::container::binaries::{Binaries, printed};
use crate::container::config::{altered, limits, make_private};
use crate::container::control::Control;
use crate::container::{TaskError, failed, statements, user};
use crate::dialect;
use crate::launch::Launch;
use crate::settings::UserFiles;
use crate::sql::Connection;
use bootstrap::database::postgresql::{PORT, Setting};
use driver_core::member::unblocked;
use driver_core::server_text::withhold;
use driver_core::socket::SocketPath;
use driver_core::volume::if_found;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

const OLD_SETTINGS: &str = "old.conf";
const NEW_SETTINGS: &str = "new.conf";
const RULES: &str = "pg_hba.conf";
/// How many seconds `pg_ctl` waits for a start or a shutdown checkpoint.
const PG_CTL_WAITS: &str = "86400";

/// These follow the user's settings, which are there for preloaded libraries and so that the new version checks them.
const SETTINGS: &[(&str, &str)] = &[
    ("archive_mode", "off"),
    ("external_pid_file", ""),
    ("huge_pages", "off"),
    ("idle_replication_slot_timeout", "0"),
    ("log_destination", "stderr"),
    ("logging_collector", "off"),
    ("max_active_replication_origins", "1000"),
    ("max_replication_slots", "1000"),
    ("max_slot_wal_keep_size", "-1"),
    // A check runs beside the member's server, under the same memory limit.
    ("shared_buffers", "32MB"),
    ("ssl", "off"),
    ("synchronized_standby_slots", ""),
    ("synchronous_standby_names", ""),
    ("unix_socket_group", ""),
    ("wal_level", "logical"),
    ("wal_log_hints", "on"),
];

pub(super) struct Staged {
    launch: Launch,
    pub(super) new: Binaries,
    old: Binaries,
    old_data: PathBuf,
    new_data: PathBuf,
    /// The working directory of `pg_upgrade`, which holds the new data.
    staging: PathBuf,
    /// The closed directory with the servers' settings and socket.
    home: PathBuf,
    superuser: String,
    /// The arguments for both servers.
    limits: String,
}

impl Staged {
    /// Replaces whatever is staged as `kind`.
    pub(super) async fn create(launch: &Launch, kind: &'static str, superuser: String) -> Result<Self, TaskError> {
        let files = &launch.files;
        let old = Binaries::for_data(launch, &files.data_dir).await?;
        let control = old.control(&files.data_dir).await?;
        let staging = files.staging_dir(kind);
        let staged = Self {
            launch: launch.clone(),
            new: Binaries::installed(launch).await?,
            old,
            old_data: files.data_dir.clone(),
            new_data: files.begin_staging(kind).map_err(failed("create", &staging))?,
            staging,
            home: launch.config.join(kind),
            superuser,
            // No preloaded library gets a background worker.
            limits: format!("{} --max_worker_processes=0", limits::as_recorded(&control).join(" ")),
        };
        staged.initialize(&control).await?;
        let copied =
            unblocked(files.clone(), move |files| own_files::carry_over(&files.data_dir, &files.staged_data(kind)));
        copied.await.map_err(failed("copy the configuration files in", &files.data_dir))?;
        let user = UserFiles::read(&launch.config).map_err(failed("read the pilot's settings in", &launch.config))?;
        staged.configure(&altered::without_outranked(&files.data_dir, &user.settings))?;
        Ok(staged)
    }

    /// Keeps the pilots' own function from blocking an upgrade to an image without its library.
    pub(super) async fn drop_unusable_function(&self, session: &Connection) -> Result<(), TaskError> {
        if !statements::can_preload(&self.new, &self.new_data).await {
            statements::drop_function(session).await?;
        }
        Ok(())
    }

    /// Compares with the running primary, and returns the warnings.
    pub(super) async fn check(&self) -> Result<Option<String>, TaskError> {
        let (mut command, _socket) = self.command()?;
        // Without --retain, it deletes the lists that its warnings refer to.
        command.args(["--check", "--retain"]).arg(format!("--old-port={PORT}"));
        // pg_upgrade starts the old server if it is down. Only the gate may do that, so its settings do not exist.
        command.arg(format!("--old-options={}", self.server_options("absent.conf")));
        let printed = self.run(command, false).await?;
        Ok(findings::warnings(&printed, &self.new_data))
    }

    /// Copies the data of the stopped primary. The copy is not durable yet.
    pub(super) async fn convert(&self) -> Result<(), TaskError> {
        let (mut command, _socket) = self.command()?;
        command.arg(format!("--old-options={}", self.server_options(OLD_SETTINGS)));
        self.run(command, true).await?;
        if let Ok(script) = fs::read_to_string(self.staging.join("update_extensions.sql")) {
            tracing::info!("extensions have newer versions. To update them, run in psql:\n{}", script.trim());
        }
        // After the installation, this script would delete the new data.
        let script = self.staging.join("delete_old_cluster.sh");
        if_found(fs::remove_file(&script)).map(drop).map_err(failed("remove", &script))
    }

    /// Each database keeps its own locale and encoding, so only what the control file records must match.
    async fn initialize(&self, control: &Control) -> Result<(), TaskError> {
        let checksums: Option<u32> = control.number("Data page checksum version");
        let segment: Option<u64> = control.number("Bytes per WAL segment");
        let (Some(checksums), Some(segment)) = (checksums, segment) else {
            return Err(TaskError::Refused("pg_controldata prints unknown labels: use the official image".to_owned()));
        };
        let initdb = self.new.path("initdb");
        let mut command = self.new.command("initdb");
        user::provide_name(&self.launch, &mut command)?;
        command.args(["--no-sync", "--locale=C", "--encoding=UTF8", "--auth=trust"]);
        if checksums != 0 {
            command.arg("--data-checksums");
        } else if self.new.major >= 18 {
            command.arg("--no-data-checksums");
        }
        command.arg(format!("--wal-segsize={}", segment >> 20)).arg(format!("--username={}", self.superuser));
        command.arg("-D").arg(&self.new_data);
        printed(&initdb, &command.output().await.map_err(failed("run", &initdb))?).map(drop)
    }

    fn configure(&self, users: &[(String, String)]) -> Result<(), TaskError> {
        make_private(&self.home)?;
        let files = [
            (RULES, "local all all trust\n".to_owned()),
            (OLD_SETTINGS, self.settings(self.old.major, &self.old_data, users)),
            (NEW_SETTINGS, self.settings(self.new.major, &self.new_data, users)),
        ];
        for (name, text) in files {
            let path = self.home.join(name);
            fs::write(&path, text).map_err(failed("write", &path))?;
        }
        Ok(())
    }

    fn settings(&self, major: u32, data: &Path, users: &[(String, String)]) -> String {
        let line = |name: &str, value: &str| format!("{}\n", Setting::new(name, value));
        let mut text = line("include_if_exists", &data.join("postgresql.conf").to_string_lossy());
        text.extend(users.iter().map(|(name, value)| line(name, value)));
        let known = SETTINGS.iter().filter(|(name, _)| dialect::has_setting(major, name));
        text.extend(known.map(|(name, value)| line(name, value)));
        text.push_str(&line("data_directory", &data.to_string_lossy()));
        text.push_str(&line("hba_file", &self.home.join(RULES).to_string_lossy()));
        text
    }

    /// A shell reads these.
    fn server_options(&self, settings: &str) -> String {
        format!("--config_file='{}' {}", self.home.join(settings).display(), self.limits)
    }

    /// The command names its socket's directory by a path that is valid while the second value lives.
    fn command(&self) -> Result<(Command, SocketPath), TaskError> {
        let socket = SocketPath::inherited(&socket_in(&self.home)).map_err(failed("open", &self.home))?;
        let mut command = self.new.command("pg_upgrade");
        user::provide_name(&self.launch, &mut command)?;
        command.arg("--old-bindir").arg(self.old.path(""));
        command.arg("--old-datadir").arg(&self.old_data).arg("--new-datadir").arg(&self.new_data);
        command.arg(format!("--new-options={}", self.server_options(NEW_SETTINGS)));
        command.arg(format!("--username={}", self.superuser)).arg(format!("--socketdir={}", socket.directory()));
        command.arg("--no-sync").current_dir(&self.staging);
        command.env("PGCTLTIMEOUT", PG_CTL_WAITS);
        command.env("PGOPTIONS", dialect::tool_options(self.old.major, SESSION_OPTIONS));
        Ok((command, socket))
    }

    /// Returns the lines that it has printed.
    async fn run(&self, mut command: Command, shows_progress: bool) -> Result<Vec<String>, TaskError> {
        let program = self.new.path("pg_upgrade");
        let mut child = command.stdout(Stdio::piped()).spawn().map_err(failed("run", &program))?;
        let mut lines = Vec::new();
        if let Some(output) = child.stdout.take() {
            // Names in its messages have the encoding of their database.
            let mut output = BufReader::new(output).split(b'\n');
            while let Some(bytes) = output.next_segment().await.map_err(failed("read from", &program))? {
                let line = String::from_utf8_lossy(&bytes).into_owned();
                if shows_progress && line.ends_with(" ok") {
                    tracing::info!("pg_upgrade: {}", line.trim_end_matches(" ok").trim_end());
                }
                lines.push(line);
            }
        }
        let status = child.wait().await.map_err(failed("wait for", &program))?;
        if status.success() {
            return Ok(lines);
        }
        let findings = findings::gather(&lines, &self.new_data);
        if findings.is_empty() {
            return Err(TaskError::Refused(format!("pg_upgrade ended with {status}")));
        }
        Err(TaskError::Refused(format!("pg_upgrade reports: {}", withhold(findings))))
    }
}
