//! Keeps a member from replaying blank commit log segments, or those of the member that it replaces.
//!
//! A commit log or hints on a volume of their own outlive the data volume. Only the database container mounts them, so they are
//! moved aside there, before Cassandra starts.

use super::settings::{Run, Settings, text};
use driver_core::{StartContext, StartKind};
use protocol::launcher::Program;

/// Cassandra flushes `system.local` before it accepts any write. Without that table, these files are therefore another member's.
/// The second argument is not empty if the container's own `cassandra.yaml` may name other directories.
const MOVE_ASIDE: &str = r#"
(
  set -e
  for table in "$1"/data/system/local-*/*-Data.db; do if [ -e "$table" ]; then exit 0; fi; done
  yaml=${CASSANDRA_CONF:-/etc/cassandra}/cassandra.yaml
  for part in commitlog hints; do
    own=
    if [ -n "$2" ] && [ -r "$yaml" ]; then own=$(sed -n "s/^${part}_directory: *[\"']*\([^\"'[:space:]]*\).*/\1/p" "$yaml" | tail -n 1); fi
    directory=${own:-$1/$part}
    for file in "$directory"/CommitLog-*.log "$directory"/*.hints "$directory"/*.crc32; do
      [ -f "$file" ] || continue
      mkdir -p "$directory/retired"
      mv "$file" "$directory/retired/"
      echo "moved $file, which belongs to an earlier member, to $directory/retired"
      sync "$directory"
    done
  done
)
[ $? = 0 ] || exit 78
shift 2
exec "$@"
"#;

/// Runs `server` after that check, if this is a member's first start in an image.
pub(super) fn without_foreign_files(settings: &Settings, context: &StartContext, server: Program) -> Program {
    let own_file = match (context.kind, &settings.run) {
        (StartKind::Adopt | StartKind::Return, _) | (_, Run::Jars { .. }) => return server,
        (StartKind::Found | StartKind::Join, Run::Image { .. }) => "",
        (StartKind::Found | StartKind::Join, Run::EntryPoint) => "own",
    };
    let check = ["sh", "-c", MOVE_ASIDE, "cassandra", &text(&settings.volume), own_file].map(str::to_owned);
    Program { argv: check.into_iter().chain(server.argv).collect(), env: server.env }
}

/// A power cut or a full volume leaves files that were created but never written. Cassandra tolerates damage only in the last
/// segment, so a blank one after a torn or another blank one stops every start. Only files with nothing but zeros are removed.
const REMOVE_BLANK: &str = r#"
for file in "$1"/commitlog/CommitLog-*.log "$1"/hints/*.hints; do
  [ -f "$file" ] && size=$(wc -c < "$file") && cmp -s -n "$size" "$file" /dev/zero || continue
  rm -f "$file" && echo "removed $file, which was never written"
done
shift
exec "$@"
"#;

/// Runs `server` after removing those files. The launcher repeats that with every restart.
pub(super) fn without_blank_files(settings: &Settings, server: Program) -> Program {
    let removal = ["sh", "-c", REMOVE_BLANK, "cassandra", &text(&settings.volume)].map(str::to_owned);
    Program { argv: removal.into_iter().chain(server.argv).collect(), env: server.env }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::process::Command;

    const SEGMENT: &str = "commitlog/CommitLog-7-1.log";

    /// Joins on a volume with these files. Returns the volume, or nothing if the server was not started.
    fn join(run: Run, files: &[&str]) -> Option<tempfile::TempDir> {
        let volume = tempfile::tempdir().expect("a directory");
        let at = |file: &str| volume.path().join(file);
        for file in files {
            fs::create_dir_all(at(file).parent().expect("a parent")).expect("a directory");
            fs::write(at(file), "").expect("a file");
        }
        fs::write(at("cassandra.yaml"), format!("commitlog_directory: '{}' # fast\n", text(&at("log"))))
            .expect("a file");
        let server = Program { argv: vec!["true".to_owned()], env: [].into() };
        let context = StartContext::example(StartKind::Join, &[]);
        let Program { argv, .. } = without_foreign_files(&Settings::new(run, at(""), at("run")), &context, server);
        let output = Command::new(&argv[0]).args(&argv[1..]).env("CASSANDRA_CONF", volume.path()).output();
        output.expect("a shell").status.success().then_some(volume)
    }

    fn image() -> Run {
        Run::Image { conf: "conf".into() }
    }

    #[test]
    fn files_without_their_data_are_moved_aside() {
        for (run, file) in [(image(), SEGMENT), (image(), "hints/a.hints"), (Run::EntryPoint, "log/CommitLog-7-1.log")]
        {
            let volume = join(run, &[file]).expect("started");
            assert!(!volume.path().join(file).exists() && volume.path().join(file.replace('/', "/retired/")).exists());
        }
    }

    #[test]
    fn member_that_restarts_keeps_its_commit_log() {
        let volume = join(image(), &[SEGMENT, "data/system/local-1/nb-1-big-Data.db"]).expect("started");
        assert!(volume.path().join(SEGMENT).exists());
    }

    #[test]
    fn only_segments_without_any_data_are_removed() {
        let volume = tempfile::tempdir().expect("a directory");
        let segment = volume.path().join(SEGMENT);
        fs::create_dir(volume.path().join("commitlog")).expect("a directory");
        let settings = Settings::new(image(), volume.path().into(), volume.path().into());
        let server = Program { argv: vec!["true".to_owned()], env: [].into() };
        let Program { argv, .. } = without_blank_files(&settings, server);
        for (content, is_kept) in [("", false), ("\0\0\0", false), ("\0\0\n", true)] {
            fs::write(&segment, content).expect("a file");
            assert!(Command::new(&argv[0]).args(&argv[1..]).output().expect("a shell").status.success());
            assert_eq!(segment.exists(), is_kept, "{content:?}");
        }
    }

    #[test]
    fn server_does_not_start_if_the_move_fails() {
        assert!(join(image(), &[SEGMENT, "commitlog/retired"]).is_none());
    }
}
