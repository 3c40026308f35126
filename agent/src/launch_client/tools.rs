//! Runs tools and tasks in the database's container.

use super::LauncherClient;
use crate::driver::registry;
use driver_core::{BoxFuture, ToolError, ToolRunner};
use protocol::launcher::{Ask, LauncherStatus, Program, Reply, ToolOutcome};
use protocol::time::Millis;
use std::io;
use std::sync::Arc;
use std::time::Duration;

impl ToolRunner for LauncherClient {
    fn run<'a>(&'a self, program: &'a Program, timeout: Duration) -> BoxFuture<'a, Result<ToolOutcome, ToolError>> {
        Box::pin(async move {
            let ask = Ask::Tool { program: program.clone(), timeout: Millis::from(timeout) };
            let Reply::Tool(outcome) = self.ask_for(program, ask).await? else {
                return Err(refused(program, "unexpected reply"));
            };
            Ok(outcome)
        })
    }

    fn run_task<'a>(
        &'a self,
        program: &'a Program,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<ToolOutcome, ToolError>> {
        Box::pin(async move {
            let Reply::Status(launcher) = self.ask_for(program, Ask::Watch).await? else {
                return Err(refused(program, "unexpected reply"));
            };
            if is_own_version(&launcher) {
                return self.run(program, timeout).await;
            }
            let task = self.on_own_binary(program).await.map_err(|error| {
                let path = self.own_binary.path().display();
                refused(
                    program,
                    &format!("it is of another version, and the pilot cannot copy itself to {path}: {error}"),
                )
            })?;
            self.run(&task, timeout).await
        })
    }

    fn has_own_version(&self) -> BoxFuture<'_, bool> {
        Box::pin(async { matches!(self.ask(Ask::Watch).await, Ok(Reply::Status(status)) if is_own_version(&status)) })
    }
}

fn is_own_version(launcher: &LauncherStatus) -> bool {
    launcher.version.as_deref() == Some(env!("CARGO_PKG_VERSION"))
}

impl LauncherClient {
    async fn ask_for(&self, program: &Program, ask: Ask) -> Result<Reply, ToolError> {
        match self.ask(ask).await {
            Ok(Reply::Refused(reason)) => Err(refused(program, &reason)),
            Ok(Reply::Unsupported) => Err(refused(program, "the launcher is too old for this request")),
            Ok(reply @ (Reply::Tool(_) | Reply::Status(_) | Reply::Accepted)) => Ok(reply),
            Err(error) => Err(ToolError::NoLauncher { program: name(program), reason: error.to_string() }),
        }
    }

    /// The task, with the copy of this binary in the place of the command that runs `pilot`.
    async fn on_own_binary(&self, task: &Program) -> io::Result<Program> {
        let binary = Arc::clone(&self.own_binary);
        tokio::task::spawn_blocking(move || binary.provide()).await??;
        let path = self.own_binary.path().to_str().ok_or(io::ErrorKind::InvalidFilename)?;
        let mut argv = vec![path.to_owned()];
        // A program that has the pilot built in takes that name as its first argument.
        if std::env::args_os().nth(1).is_some_and(|first| first == "pilot") {
            argv.push("pilot".to_owned());
        }
        argv.extend(task.argv.iter().skip(1).skip_while(|word| !registry::is_container_command(word)).cloned());
        Ok(Program { argv, env: task.env.clone() })
    }
}

fn name(program: &Program) -> String {
    program.argv.first().cloned().unwrap_or_default()
}

fn refused(program: &Program, reason: &str) -> ToolError {
    ToolError::Refused { program: name(program), reason: reason.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::Host;
    use protocol::launcher::{Line, Request};
    use serde_json::json;
    use std::collections::BTreeMap;
    use std::path::Path;
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::UnixListener;

    /// A launcher of this version, which prints a tool's command instead of running it.
    async fn launcher(listener: UnixListener, version: Option<&str>) {
        let status = json!({
            "protocol": 1, "revision": 0, "life": 1, "process": "held", "terminating": false, "permission": null,
            "leave": null, "starts": 0, "unintended_ends": 0, "ends": [], "version": version,
        });
        let (read, mut write) = listener.accept().await.unwrap().0.into_split();
        let mut lines = BufReader::new(read).lines();
        while let Some(line) = lines.next_line().await.unwrap() {
            let Request { id, ask } = serde_json::from_str(&line).unwrap();
            let reply = if let Ask::Tool { program, .. } = ask {
                let stdout = format!("{} {}", program.env["LAUNCH"], program.argv.join(" "));
                Reply::Tool(ToolOutcome { code: Some(0), stdout, stderr: String::new(), timed_out: false })
            } else {
                Reply::Status(serde_json::from_value(status.clone()).unwrap())
            };
            write.write_all(format!("{}\n", json!(Line::Reply { id, reply })).as_bytes()).await.unwrap();
        }
    }

    /// The command of a drill, as a launcher of this version gets it.
    async fn drill(directory: &Path, version: Option<&'static str>) -> Result<String, ToolError> {
        let socket = directory.join("launcher.sock");
        tokio::spawn(launcher(UnixListener::bind(&socket).unwrap(), version));
        let (client, mut events) = LauncherClient::connect(Host, socket);
        events.recv().await.unwrap();
        let argv = ["/pilot-bin/pilot", "postgresql", "drill"].map(str::to_owned).into();
        let task = Program { argv, env: BTreeMap::from([("LAUNCH".to_owned(), "{}".to_owned())]) };
        Ok(client.run_task(&task, Duration::from_secs(60)).await?.stdout)
    }

    #[tokio::test]
    async fn launcher_of_this_version_runs_a_task_without_a_copy() {
        let directory = tempfile::tempdir().unwrap();
        let command = drill(directory.path(), Some(env!("CARGO_PKG_VERSION"))).await.unwrap();
        assert_eq!(command, "{} /pilot-bin/pilot postgresql drill");
        assert!(!directory.path().join("agent").exists());
    }

    #[tokio::test]
    async fn launcher_of_another_version_runs_the_copy() {
        for version in [None, Some("99.0.0")] {
            let directory = tempfile::tempdir().unwrap();
            let copy = directory.path().join("agent/pilot");
            let command = drill(directory.path(), version).await.unwrap();
            assert_eq!(command, format!("{{}} {} postgresql drill", copy.display()));
            assert_eq!(copy.metadata().unwrap().len(), std::env::current_exe().unwrap().metadata().unwrap().len());
        }
    }

    #[tokio::test]
    async fn task_is_not_run_if_the_copy_fails() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("agent"), "").unwrap();
        let error = drill(directory.path(), None).await.unwrap_err().to_string();
        assert!(error.contains("cannot copy itself to") && error.contains("agent/pilot"), "{error}");
    }
}
