//! The command line of the launcher.

use super::runtime::LaunchSettings;
use protocol::id::Uid;
use std::path::PathBuf;
use std::time::Duration;

/// Start and supervise the database: the entrypoint of the database container.
///
/// The launcher starts nothing until the pilot agent gives it permission for this pod.
#[derive(Debug, Clone, clap::Args)]
pub struct LaunchArgs {
    /// The socket that the agent connects to, on a volume that both containers mount.
    #[arg(long, env = "PILOT_LAUNCHER_SOCKET", default_value = "/var/run/pilot/launcher.sock")]
    pub socket: PathBuf,
    /// The directory for the launcher's state (start permission, decommission progress, crash counts), on the data
    /// volume.
    #[arg(long, env = "PILOT_LAUNCHER_STATE", default_value = "/var/lib/pilot/launcher")]
    pub state_dir: PathBuf,
    /// The pod's UID (downward API, `metadata.uid`).
    #[arg(long, env = "POD_UID")]
    pub pod_uid: String,
    /// The pod's termination grace period, counted from SIGTERM. The agent supplies the exact deadline when it knows
    /// it.
    #[arg(long, env = "PILOT_GRACE", default_value = "60s", value_parser = humantime::parse_duration)]
    pub grace: Duration,
    /// How long a terminating launcher waits for an agent before it drains and stops the database on its own.
    #[arg(long, env = "PILOT_REATTACH", default_value = "5s", value_parser = humantime::parse_duration)]
    pub reattach: Duration,
    /// A directory in which the agent may have files written before each start. May be repeated.
    #[arg(long = "files-under", env = "PILOT_FILES_UNDER", value_delimiter = ':')]
    pub files_under: Vec<PathBuf>,
    /// The command that starts the database, unless the agent supplies one.
    #[arg(last = true)]
    pub command: Vec<String>,
}

impl LaunchArgs {
    /// What the launcher is to do.
    pub fn settings(self) -> LaunchSettings {
        LaunchSettings {
            grace: self.grace,
            reattach: self.reattach,
            roots: self.files_under,
            command: self.command,
            ..LaunchSettings::new(self.socket, self.state_dir, Uid::new(self.pod_uid))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        launch: LaunchArgs,
    }

    #[test]
    fn the_command_stands_behind_two_dashes_and_keeps_its_own_flags() {
        let line = Line::try_parse_from([
            "launch",
            "--pod-uid",
            "u",
            "--grace",
            "2m",
            "--files-under",
            "/etc/a:/etc/b",
            "--",
            "cassandra",
            "-f",
        ])
        .map_err(|error| error.to_string())
        .unwrap();
        let settings = line.launch.settings();
        assert_eq!(settings.command, ["cassandra", "-f"]);
        assert_eq!(settings.grace, Duration::from_secs(120));
        assert_eq!(settings.roots.len(), 2);
    }
}
