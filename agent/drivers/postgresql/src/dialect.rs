//! Which settings each major version has. A server refuses a file or a login that names an unknown one.

use std::path::{Path, PathBuf};
use std::{fs, io};

/// The oldest major version that pilots run.
pub(crate) const OLDEST: u32 = 15;
/// Supervisors that write no note run this version or a later one, and their sessions take the same settings.
const WITHOUT_NOTE: u32 = 17;

/// Whether this major version has a setting that the pilot writes.
pub(crate) fn has_setting(major: u32, name: &str) -> bool {
    match name {
        "promote_trigger_file" => major < 16,
        "reserved_connections" => major >= 16,
        "allow_alter_system"
        | "event_triggers"
        | "sync_replication_slots"
        | "synchronized_standby_slots"
        | "transaction_timeout" => major >= 17,
        "idle_replication_slot_timeout" | "max_active_replication_origins" => major >= 18,
        _ => true,
    }
}

/// The options, in the form `-c NAME=VALUE -c ...`, without those that this major version lacks.
pub(crate) fn tool_options(major: u32, options: &str) -> String {
    let mut known = Vec::new();
    for setting in options.trim_start_matches("-c ").split(" -c ") {
        if has_setting(major, setting.split('=').next().unwrap_or_default()) {
            known.push(format!("-c {setting}"));
        }
    }
    known.join(" ")
}

/// The same for a session of the pilots. Before 17, only the role `replica` turns event triggers off.
pub(crate) fn login_options(major: u32, options: &str) -> String {
    if has_setting(major, "event_triggers") {
        return tool_options(major, options);
    }
    tool_options(major, &options.replace("event_triggers=off", "session_replication_role=replica"))
}

/// Notes the major version of the server that is about to listen on this socket. A login needs it before the server answers.
pub(crate) fn note_major(socket: &Path, major: u32) -> io::Result<()> {
    fs::write(note_beside(socket), major.to_string())
}

/// The major version whose settings a login on this socket takes.
pub(crate) fn noted_major(socket: &Path) -> u32 {
    fs::read_to_string(note_beside(socket)).unwrap_or_default().parse().unwrap_or(WITHOUT_NOTE)
}

fn note_beside(socket: &Path) -> PathBuf {
    socket.with_file_name("major")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_servers_get_only_options_that_they_know() {
        let options = r"-c transaction_timeout=0 -c a=b\ c -c event_triggers=off -c d=";
        assert_eq!(login_options(17, options), options);
        assert_eq!(tool_options(16, options), r"-c a=b\ c -c d=");
        assert_eq!(login_options(16, options), r"-c a=b\ c -c session_replication_role=replica -c d=");
    }
}
