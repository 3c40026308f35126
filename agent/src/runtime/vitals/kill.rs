//! Kills a server whose volume is sick.
//!
//! The launcher persists a request to stop before it acts, which a sick volume prevents. So the request goes to its kill socket.
//! An older launcher has none, but runs a tool without a write.

use crate::launch::kill_socket;
use crate::launch_client::LauncherClient;
use protocol::launcher::{Ask, Program, Reply};
use protocol::time::Millis;
use std::collections::BTreeMap;

const TIMEOUT: Millis = Millis(3_000);

/// Sends SIGKILL to the process group `pid` in the database's container. The launcher then restarts it as after a crash.
pub(in crate::runtime) async fn kill_database(launcher: LauncherClient, pid: u32) {
    if let Err(error) = kill_socket::request(launcher.socket(), pid) {
        tracing::debug!(%error, "cannot use the launcher's kill socket");
        kill_with_tool(&launcher, pid).await;
    }
}

async fn kill_with_tool(launcher: &LauncherClient, pid: u32) {
    // To `kill`, these are not process groups but all processes.
    if pid <= 1 {
        return;
    }
    let argv = vec!["/bin/sh".to_owned(), "-c".to_owned(), format!("kill -9 -{pid}")];
    let program = Program { argv, env: BTreeMap::new() };
    let reply = match launcher.ask(Ask::Tool { program, timeout: TIMEOUT }).await {
        // The shell has run. It fails only if the server has already exited.
        Ok(Reply::Tool(outcome)) if outcome.code.is_some() => return,
        // The image has no shell. A restart sends SIGTERM, and SIGKILL after `restart.stopTimeout`.
        Ok(_) => launcher.ask(Ask::Restart).await,
        Err(error) => Err(error),
    };
    match reply {
        Ok(Reply::Refused(reason)) => tracing::warn!(pid, %reason, "the launcher refused to stop the database"),
        Ok(_) => {}
        Err(error) => tracing::warn!(pid, %error, "cannot kill the database"),
    }
}
