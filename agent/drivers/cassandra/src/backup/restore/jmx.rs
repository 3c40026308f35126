//! Runs `Calls.java` beside the database, for the calls that only JMX offers.

use crate::backup::session::TOOL_TIMEOUT;
use crate::backup::task::Task;
use crate::calls;
use crate::job::server::output;
use crate::settings::text;
use driver_core::backup::{Result, io_failure};
use protocol::backup::Failure;
use std::path::PathBuf;

const HEAP_MEBIBYTES: u32 = 32;
/// The class's exit code if Cassandra rejects files.
const REJECTED: i32 = 3;
/// What the class prints if Cassandra cannot open a file that it is to stream. JMX cannot send the exception
/// itself, because that holds the file.
const CORRUPT: &str = "NotSerializableException: org.apache.cassandra.io.util.File";
/// The most calls in one command line.
const MOST_CALLS: usize = 200;

pub(super) enum Call<'a> {
    /// Moves a folder's SSTables into a table of this member.
    Import {
        keyspace: &'a str,
        table: &'a str,
        folder: PathBuf,
        verify: bool,
    },
    /// Sends a folder's rows to all their replicas, and fails if that takes fewer bytes. The path names the table.
    Stream {
        folder: PathBuf,
        least_bytes: u64,
    },
    Snapshot {
        tag: &'a str,
        keyspace: &'a str,
    },
}

impl Call<'_> {
    fn arguments(&self) -> Vec<String> {
        match self {
            Self::Import { keyspace, table, folder, verify } => {
                ["import", keyspace, table, &text(folder), &verify.to_string()].map(str::to_owned).to_vec()
            }
            Self::Stream { folder, least_bytes } => vec!["stream".to_owned(), text(folder), least_bytes.to_string()],
            Self::Snapshot { tag, keyspace } => ["snapshot", tag, keyspace].map(str::to_owned).to_vec(),
        }
    }
}

/// Makes the calls in order, and stops at the first that fails.
pub(super) async fn run(task: &Task<'_>, calls: &[Call<'_>]) -> Result<()> {
    let settings = task.server.settings;
    let folder = task.workspace.0.join("java");
    calls::install(task.workspace.volume(), &folder).map_err(io_failure("write to", &folder))?;
    for chunk in calls.chunks(MOST_CALLS) {
        let arguments = chunk.iter().flat_map(Call::arguments).collect();
        let program = calls::program(settings, &folder, HEAP_MEBIBYTES, arguments);
        let outcome = task.server.context.tools.run(&program, TOOL_TIMEOUT).await.map_err(Failure::transient)?;
        let streams = chunk.iter().any(|call| matches!(call, Call::Stream { .. }));
        let is_rejected = outcome.code == Some(REJECTED) || (streams && outcome.stderr.contains(CORRUPT));
        // A Cassandra that is shutting down rejects every import.
        let permanent = is_rejected && task.server.session().await.is_ok();
        output(outcome)
            .map_err(|why| Failure { permanent, ..Failure::permanent(format!("{why}: see the database's log")) })?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::path::PathBuf;
    use std::process::Command;

    /// Another version would write other bytes.
    fn find_javac_17() -> Option<PathBuf> {
        let installed = fs::read_dir("/usr/lib/jvm").into_iter().flatten().flatten();
        let mut candidates = vec![PathBuf::from("javac")];
        candidates.extend(installed.map(|jdk| jdk.path().join("bin/javac")));
        candidates.into_iter().find(|javac| {
            let version = Command::new(javac).arg("-version").output();
            version.is_ok_and(|version| version.stdout.starts_with(b"javac 17"))
        })
    }

    #[test]
    fn embedded_class_is_built_from_its_source() {
        let folder = tempfile::tempdir().expect("a folder");
        fs::write(folder.path().join("Calls.java"), include_str!("Calls.java")).expect("the source");
        let Some(javac) = find_javac_17() else {
            return summary::missing_tool("the embedded class", "put javac 17 first in PATH");
        };
        let mut javac = Command::new(javac);
        javac.args(["--release", "8", "-g:none", "Calls.java"]).current_dir(&folder);
        assert!(javac.status().expect("javac runs").success());
        assert!(fs::read(folder.path().join("Calls.class")).expect("the class") == calls::CLASS, "rebuild Calls.class");
    }
}
