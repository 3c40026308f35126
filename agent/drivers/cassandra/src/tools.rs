//! The acts that only Java's management interface offers, as programs run beside the database.

use super::settings::{Run, Settings, text};
use super::{heap, java, notes};
use protocol::launcher::Program;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long one look by `nodetool` may take: about a second on an idle machine, several on a busy one.
pub(super) const LOOK_TIMEOUT: Duration = Duration::from_secs(20);

/// `nodetool` with these arguments.
pub(super) fn nodetool(settings: &Settings, arguments: &[&str]) -> Program {
    let mut argv = command(settings);
    argv.extend(arguments.iter().map(|a| (*a).to_owned()));
    program(argv)
}

/// Prints the operation mode, also while clients are locked out.
///
/// The mode is the first line of `netstats`. The rest lists every streamed file and can take longer than [`LOOK_TIMEOUT`], so
/// `nodetool` is ended as soon as the mode is known.
pub(super) fn mode(settings: &Settings) -> Program {
    const SCRIPT: &str = r#"
sh -c 'echo $$; exec "$@" netstats' netstats "$@" | {
  read -r pid
  while read -r line; do
    case $line in "Mode: "*) echo "$line"; kill "$pid" 2>/dev/null; exit 0 ;; esac
  done
}
"#;
    let mut argv = ["sh", "-c", SCRIPT, "mode"].map(str::to_owned).to_vec();
    argv.extend(command(settings));
    program(argv)
}

/// Flushes and takes no more writes. A second drain succeeds at once.
pub(super) fn drain(settings: &Settings) -> Program {
    nodetool(settings, &["drain"])
}

/// Makes the running process use the certificates that lie there now, for new connections.
pub(super) fn reload_certificates(settings: &Settings) -> Program {
    nodetool(settings, &["reloadssl"])
}

/// Decommissions the member. Exits with 0 only if Cassandra then reports `DECOMMISSIONED`.
///
/// It can be repeated: it waits for a decommission that is still running, and succeeds at once after a finished one. Cassandra
/// refuses a decommission if a replica would be lost. `--force` is passed only while the pilot notes that this is the last member of
/// a datacenter that is being removed, whose last replica of `system_auth` Cassandra does not let anything else give up.
///
/// Cassandra skips the ranges that an earlier attempt recorded in `system.transferred_ranges_v2`, which loses whatever was written to
/// them since (CASSANDRA-16290). So that table is truncated first. This goes through JMX: the launcher runs the program without its
/// agent, and the pilot's role may not modify system tables. A truncation needs every member up, so it is skipped if the table is empty.
pub(super) fn leave(settings: &Settings) -> Program {
    const SCRIPT: &str = r#"
removal=$1
shift
mode() { "$@" netstats 2>/dev/null | sed -n 's/^Mode: //p'; }
read_table() { table=$("$@" tablestats system.transferred_ranges_v2); }
is_zero() { printf '%s\n' "$table" | grep -q "^[[:space:]]*$1: 0\$"; }
forget_earlier_attempts() {
  # Rows that are being flushed are in neither the memtable nor an SSTable, but they count as writes.
  read_table "$@" && is_zero 'SSTable count' && is_zero 'Local write count' && return
  "$@" sjk mx -mc -b org.apache.cassandra.db:type=StorageService -op truncate -a system transferred_ranges_v2 >&2
  # sjk exits with 0 even if the call failed.
  read_table "$@" && is_zero 'SSTable count' && is_zero 'Memtable cell count'
}
now=$(mode "$@")
case "$now" in
  DECOMMISSIONED) exit 0 ;;
  LEAVING) ;;
  NORMAL|DECOMMISSION_FAILED)
    if ! forget_earlier_attempts "$@"; then
      echo "decommission not started: cannot truncate system.transferred_ranges_v2, which an earlier attempt filled." \
        "Every member must be up: check nodetool status" >&2
      exit 1
    fi ;;
  *) echo "decommission not started: Cassandra's mode is ${now:-unknown}, not NORMAL" >&2; exit 1 ;;
esac
pause=2
while :; do
  # This does nothing while a decommission runs. Cassandra 4 stays in LEAVING after a failure, and then this resumes it.
  if grep -qsx last-member "$removal"; then "$@" decommission --force; else "$@" decommission; fi
  rc=$?
  now=$(mode "$@")
  [ "$now" = LEAVING ] || break
  sleep "$pause"
  pause=$((pause < 15 ? pause * 2 : 30))
done
if [ "$now" = DECOMMISSIONED ]; then exit 0; fi
echo "decommission failed: nodetool exited with $rc and Cassandra's mode is ${now:-unknown}" >&2
if [ "$rc" = 0 ]; then exit 1; fi
exit "$rc"
"#;
    let mut argv = vec!["sh".to_owned(), "-c".to_owned(), format!("{PAXOS_REPAIR_FIRST}{SCRIPT}"), "leave".to_owned()];
    argv.push(text(&settings.rendered(PAXOS_REPAIR_SKIPPED)));
    argv.push(text(&settings.volume.join(notes::REMOVAL)));
    argv.extend(command(settings));
    program(argv)
}

/// Exists in a pod whose database was started without the Paxos repair of topology changes.
const PAXOS_REPAIR_SKIPPED: &str = "paxos-repair-skipped";

/// The start of [`leave`]: it turns that repair on.
const PAXOS_REPAIR_FIRST: &str = r#"
skipped=$1
shift
paxos_skip() { "$@" -b org.apache.cassandra.db:type=StorageService -f SkipPaxosRepairOnTopologyChange; }
enable_paxos_repair() {
  shift
  paxos_skip "$@" sjk mx -ms -v false >&2
  # sjk exits with 0 even if the call failed.
  paxos_skip "$@" sjk mx -mg | grep -qx false
}
if [ -e "$skipped" ] && ! enable_paxos_repair "$@"; then
  echo "decommission not started: cannot turn on the Paxos repair, which this member's replacement skipped. Restart its pod" >&2
  exit 1
fi
"#;

/// Makes a server that skips the Paxos repair leave a file for [`leave`]. The launcher gets new programs while that process runs.
pub(super) fn noting_skipped_paxos_repair(settings: &Settings, run: Program) -> Program {
    const SCRIPT: &str = r#"mkdir -p "${1%/*}" && touch "$1"; shift; exec "$@""#;
    let mut argv = ["sh", "-c", SCRIPT, "cassandra"].map(str::to_owned).to_vec();
    argv.push(text(&settings.rendered(PAXOS_REPAIR_SKIPPED)));
    argv.extend(run.argv);
    Program { argv, env: run.env }
}

/// How `nodetool` is called here.
pub(super) fn command(settings: &Settings) -> Vec<String> {
    let port = settings.ports.jmx.to_string();
    match &settings.run {
        Run::Jars { java, lib, tool_archive, .. } => {
            let mut argv = vec![text(java), "-Xmx64M".to_owned()];
            argv.push("-XX:+UseSerialGC".to_owned());
            argv.push("-XX:TieredStopAtLevel=1".to_owned());
            if let Some(archive) = tool_archive {
                argv.push(format!("-XX:SharedArchiveFile={}", text(archive)));
                // A missing or outdated archive costs time, not the call.
                argv.push("-Xshare:auto".to_owned());
                argv.push("-Xlog:disable".to_owned());
            }
            argv.extend(java::modules());
            argv.extend(settings.jvm_options.iter().filter(|option| option.starts_with("--add-opens=")).cloned());
            argv.push(format!("-Dcassandra.storagedir={}", text(&settings.config)));
            argv.push(format!("-Dlogback.configurationFile={}", text(&settings.rendered("logback-tools.xml"))));
            argv.push("-cp".to_owned());
            argv.push(class_path(lib));
            for argument in ["org.apache.cassandra.tools.NodeTool", "-h", "127.0.0.1", "-p", &port] {
                argv.push(argument.to_owned());
            }
            argv
        }
        Run::Image { .. } | Run::EntryPoint => {
            // The container's options are the server's: an agent among them would want the port that it has there already.
            let script = format!("unset JVM_OPTS{}exec nodetool \"$@\"", heap::BOTH_SIZES);
            ["sh", "-c", &script, "nodetool", "-p", &port].map(str::to_owned).to_vec()
        }
    }
}

/// All jars of a folder, as the Java machine expands it.
pub(super) fn class_path(lib: &std::path::Path) -> String {
    format!("{}/*", text(lib))
}

pub(super) fn program(argv: Vec<String>) -> Program {
    Program { argv, env: BTreeMap::new() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::removal::{BEGUN, LAST_MEMBER};
    use std::os::unix::fs::PermissionsExt;
    use std::process::Command;

    /// What this program prints where this script is `nodetool`.
    fn printed(program: impl Fn(&Settings) -> Program, nodetool: &str) -> String {
        let folder = tempfile::tempdir().expect("folder");
        String::from_utf8(run(program, nodetool, folder.path()).stdout).expect("text")
    }

    fn run(program: impl Fn(&Settings) -> Program, nodetool: &str, folder: &std::path::Path) -> std::process::Output {
        let file = folder.join("nodetool");
        std::fs::write(&file, format!("#!/bin/sh\n{nodetool}\n")).expect("file");
        std::fs::set_permissions(&file, PermissionsExt::from_mode(0o755)).expect("mode");
        let program = program(&Settings::new(Run::EntryPoint, "/v".into(), "/r".into()));
        Command::new(&program.argv[0])
            .args(&program.argv[1..])
            .env("JVM_OPTS", "-javaagent:/metrics.jar=9500")
            .env("PATH", format!("{}:{}", folder.display(), std::env::var("PATH").expect("PATH")))
            .output()
            .expect("runs")
    }

    #[test]
    fn nodetool_runs_without_the_options_of_the_server() {
        assert_eq!(printed(drain, r#"echo "$*|${JVM_OPTS:-}""#), "-p 7199 drain|\n");
    }

    #[test]
    fn the_mode_is_printed_without_the_files_that_are_taken_over() {
        let taking_over = "echo 'Mode: JOINING'; echo '    data/a-Data.db 0/9 bytes (0%) received'";
        assert_eq!(printed(mode, taking_over), "Mode: JOINING\n");
    }

    #[test]
    fn mode_does_not_wait_for_the_rest_of_netstats() {
        let slow = r#"echo 'Mode: JOINING'; for _ in $(seq 100); do sleep 0.1; done; touch "$0.finished""#;
        let folder = tempfile::tempdir().expect("folder");
        assert_eq!(run(mode, slow, folder.path()).stdout, b"Mode: JOINING\n");
        assert!(!folder.path().join("nodetool.finished").exists());
    }

    /// A `nodetool` that logs its commands. Each `netstats` prints the next line of the file `modes`.
    const SCRIPTED_NODETOOL: &str = r#"
cd "${0%/*}"
echo "$3" >> calls
case $3 in
  netstats) echo "Mode: $(sed -n "$(grep -c netstats calls)p" modes)" ;;
  tablestats) printf '\t\tOld SSTable count: 0\n'; cat table ;;
  sjk) [ -e member-down ] || printf '\t\tSSTable count: 0\n\t\tMemtable cell count: 0\n' > table ;;
esac
"#;

    /// Runs the leave program. Returns its exit code, and its calls other than status queries.
    fn leave_with(modes: &str, [sstables, writes]: [u32; 2], all_up: bool) -> (Option<i32>, String) {
        let folder = tempfile::tempdir().expect("folder");
        let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).expect("file");
        write("modes", &modes.replace(' ', "\n"));
        write(
            "table",
            &format!("\tSSTable count: {sstables}\n\tMemtable cell count: 0\n\tLocal write count: {writes}\n"),
        );
        write("sleep", "#!/bin/sh\necho \"sleep-$1\" >> \"${0%/*}/calls\"\n");
        std::fs::set_permissions(folder.path().join("sleep"), PermissionsExt::from_mode(0o755)).expect("mode");
        if !all_up {
            write("member-down", "");
        }
        let code = run(leave, SCRIPTED_NODETOOL, folder.path()).status.code();
        let calls = std::fs::read_to_string(folder.path().join("calls")).expect("calls");
        (code, calls.lines().filter(|call| !call.ends_with("stats")).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn first_decommission_truncates_nothing() {
        assert_eq!(leave_with("NORMAL DECOMMISSIONED", [0, 0], false), (Some(0), "decommission".to_owned()));
        assert_eq!(leave_with("DECOMMISSIONED", [1, 1], true), (Some(0), String::new()));
    }

    #[test]
    fn repeated_decommission_truncates_transferred_ranges_first() {
        for modes in ["NORMAL DECOMMISSIONED", "DECOMMISSION_FAILED DECOMMISSIONED"] {
            for table in [[1, 0], [0, 3], [10, 10]] {
                assert_eq!(leave_with(modes, table, true), (Some(0), "sjk decommission".to_owned()));
            }
        }
    }

    #[test]
    fn decommission_does_not_start_if_the_truncation_failed() {
        assert_eq!(leave_with("NORMAL", [1, 0], false), (Some(1), "sjk".to_owned()));
    }

    #[test]
    fn decommission_does_not_start_before_the_mode_is_normal() {
        for modes in ["", "STARTING", "JOINING", "DRAINED"] {
            assert_eq!(leave_with(modes, [1, 0], true), (Some(1), String::new()), "{modes}");
        }
    }

    #[test]
    fn running_decommission_is_polled_less_and_less_often() {
        let (code, calls) = leave_with(&format!("{}DECOMMISSIONED", "LEAVING ".repeat(7)), [1, 1], true);
        let pauses = calls.replace("decommission", "").replace(" sleep-", "");
        assert_eq!((code, pauses.trim()), (Some(0), "2 4 8 16 30 30"));
    }

    #[test]
    fn only_the_last_member_of_a_removed_datacenter_is_forced() {
        let nodetool = r#"cd "${0%/*}"; case $3 in
            netstats) if [ -e left ]; then echo "Mode: DECOMMISSIONED"; else echo "Mode: LEAVING"; fi ;;
            decommission) touch left; echo "$3${4:+ $4}" ;;
        esac"#;
        for (note, expected) in
            [(None, "decommission\n"), (Some(BEGUN), "decommission\n"), (Some(LAST_MEMBER), "decommission --force\n")]
        {
            let volume = tempfile::tempdir().expect("folder");
            if let Some(note) = note {
                notes::write(volume.path(), notes::REMOVAL, note).expect("written");
            }
            let settings = Settings::new(Run::EntryPoint, volume.path().into(), "/r".into());
            assert_eq!(printed(|_| leave(&settings), nodetool), expected);
        }
    }

    #[test]
    fn decommission_starts_only_once_the_paxos_repair_is_on_again() {
        let nodetool = r#"cd "${0%/*}"; case "$3 $5" in
            "sjk -ms") SET ;;
            "sjk -mg") if [ -e on ]; then echo false; else echo true; fi ;;
            netstats*) if [ -e left ]; then echo "Mode: DECOMMISSIONED"; else echo "Mode: LEAVING"; fi ;;
            decommission*) touch left; echo "$3" ;;
        esac"#;
        let config = tempfile::tempdir().expect("folder");
        let settings = Settings::new(Run::EntryPoint, "/v".into(), config.path().into());
        let decommission = |set: &str| printed(|_| leave(&settings), &nodetool.replace("SET", set));
        assert_eq!(decommission(":"), "decommission\n");
        let server = noting_skipped_paxos_repair(&settings, drain(&settings));
        assert_eq!(printed(|_| server.clone(), r#"echo "$3""#), "drain\n");
        assert_eq!(decommission("touch on"), "decommission\n");
        assert_eq!(decommission(":"), "");
    }

    #[test]
    fn failed_decommission_exits_with_an_error() {
        assert_eq!(leave_with("NORMAL DECOMMISSION_FAILED", [0, 0], true), (Some(1), "decommission".to_owned()));
    }
}
