//! The real `etcdctl`, for checks that rely on neither the pilots nor the sandbox's own client.

pub(super) use crate::scenario::sandbox::command::run_to_end as run;

use super::secrets;
use super::servers::Servers;
use crate::sandbox::engine::Sandbox;
use crate::sandbox::secrets::secret;
use crate::scenario::sandbox::{StoryError, failed};
use serde_json::Value;
use std::any::Any;
use std::net::SocketAddr;
use tokio::process::Command;

/// Runs it against all members, and returns its JSON output.
pub(super) async fn etcdctl(sandbox: &Sandbox, arguments: &str) -> Result<Value, StoryError> {
    let members = sandbox.contacts().borrow().clone();
    let output = run(command(sandbox, &members)?.arg("--write-out=json").args(arguments.split(' '))).await?;
    serde_json::from_slice(&output).map_err(|error| failed(format!("etcdctl {arguments}: {error}")))
}

/// The command with these endpoints, as the administrator.
pub(super) fn command(sandbox: &Sandbox, members: &[SocketAddr]) -> Result<Command, StoryError> {
    let layout = &sandbox.options().layout;
    let client = sandbox.database().writer_settings(layout).map_err(failed)?;
    let scheme = if client.tls.is_some() { "https" } else { "http" };
    let endpoints: Vec<String> = members.iter().map(|member| format!("{scheme}://{member}")).collect();
    let mut command = Command::new(servers(sandbox)?.current.bin.join("etcdctl"));
    // The user's own `ETCDCTL_*` variables are meant for another cluster.
    command.env_clear().arg("--endpoints").arg(endpoints.join(","));
    if client.tls.is_some() {
        for (flag, file) in [("--cacert", "ca.crt"), ("--cert", "tls.crt"), ("--key", "tls.key")] {
            command.arg(flag).arg(secret(layout, secrets::TLS).join(file));
        }
    }
    if let Some((name, password)) = &client.role {
        command.env("ETCDCTL_USER", format!("{name}:{password}"));
    }
    Ok(command)
}

pub(super) fn servers(sandbox: &Sandbox) -> Result<&Servers, StoryError> {
    let server: &dyn Any = sandbox.database();
    server.downcast_ref().ok_or_else(|| failed("the sandbox does not run etcd"))
}
