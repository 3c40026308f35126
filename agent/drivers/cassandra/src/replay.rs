//! Replays the commit log one write at a time, after a start that did not get through it.
//!
//! A vector index admits about as many writers as there are CPUs, and a replay uses `concurrent_writes` of them. So after one
//! crash, every start would fail (CASSANDRA-21644). Other starts keep the faster parallel replay.

use super::settings::{Settings, text};
use protocol::launcher::Program;

/// The file with the oldest segment that the last start found.
const NOTE: &str = "oldest-commit-log-segment";

/// A replay that has finished deletes its segments. So if the oldest is still the same, the last one has not.
const SERIAL_IF_REPEATED: &str = r#"
for oldest in "$1"/commitlog/CommitLog-*.log; do break; done
if [ -f "$oldest" ]; then
  if [ "$oldest" = "$(cat "$2" 2>/dev/null)" ]; then
    echo "the last start did not finish replaying $oldest, so this one replays one write at a time"
    export JDK_JAVA_OPTIONS="$JDK_JAVA_OPTIONS -Dcassandra.commitlog_max_outstanding_replay_count=0"
  else
    echo "$oldest" > "$2"
  fi
fi
shift 2
exec "$@"
"#;

/// Runs `server` after that check. The launcher repeats it with every restart.
pub(super) fn serial_if_repeated(settings: &Settings, server: Program) -> Program {
    let note = text(&settings.config.join(NOTE));
    let check = ["sh", "-c", SERIAL_IF_REPEATED, "cassandra", &text(&settings.volume), &note].map(str::to_owned);
    Program { argv: check.into_iter().chain(server.argv).collect(), env: server.env }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Run;
    use std::fs;
    use std::process::Command;

    #[test]
    fn only_a_repeated_replay_of_the_same_segments_is_serial() {
        let volume = tempfile::tempdir().expect("a directory");
        let segment = |number: u32| volume.path().join(format!("commitlog/CommitLog-7-{number}.log"));
        fs::create_dir(volume.path().join("commitlog")).expect("a directory");
        let settings = Settings::new(Run::EntryPoint, volume.path().into(), volume.path().into());
        let server = Program { argv: vec!["env".to_owned()], env: [].into() };
        let Program { argv, .. } = serial_if_repeated(&settings, server);
        let is_serial = || {
            let output = Command::new(&argv[0]).args(&argv[1..]).output().expect("a shell");
            assert!(output.status.success());
            String::from_utf8_lossy(&output.stdout).contains("replay_count=0")
        };
        assert_eq!([is_serial(), is_serial()], [false, false]);
        fs::write(segment(1), "writes").expect("a file");
        assert!(!is_serial());
        fs::write(segment(2), "of the failed start").expect("a file");
        assert_eq!([is_serial(), is_serial()], [true, true]);
        fs::remove_file(segment(1)).expect("removed");
        assert!(!is_serial());
    }
}
