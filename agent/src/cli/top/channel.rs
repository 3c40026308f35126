//! The way to a pilot's socket: `kubectl exec` runs a relay in its container, so Kubernetes authorizes and audits the access.

use super::view::escaped;
use crate::cli::cluster::member::Member;
use crate::runtime::top::{Reply, Request, socket_beside};
use anyhow::Context;
use driver_core::top::Snapshot;
use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Stdio;
use std::sync::mpsc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, Command};

const RELAY: &str = "top-relay";
const ANSWER_WITHIN: Duration = Duration::from_secs(30);
const LONGEST_REPLY: u64 = 32 << 20;
/// A container runtime lets the relay outlive a lost connection.
const LONGEST_SILENCE: Duration = Duration::from_secs(180);

#[derive(Debug, thiserror::Error)]
enum ChannelError {
    #[error("cannot reach the pilot of {pod}: {reason}")]
    Exec { pod: String, reason: String },
    #[error("the pilot of {0} did not answer in time: see `pilot status`")]
    TimedOut(String),
    #[error("{pod}: {reason}")]
    Failed { pod: String, reason: String },
}

/// A running relay. After an error, open another.
pub(super) struct Channel {
    pod: String,
    relay: Child,
}

impl Channel {
    pub(super) fn open(member: &Member) -> anyhow::Result<Self> {
        let relay = match member.sandbox_socket() {
            Some(socket) => {
                let mut pilot = Command::new(std::env::current_exe()?);
                pilot.arg0("pilot").arg(RELAY).arg(socket).kill_on_drop(true);
                pilot.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?
            }
            None => {
                let container = member.agent()["name"].as_str().unwrap_or_default();
                let program = member.agent()["command"][0].as_str().unwrap_or("/pilot");
                let arguments = ["--container", container, "--stdin", "--", program, RELAY, member.launcher_socket()];
                member.kubectl().spawn("exec", &arguments)?
            }
        };
        Ok(Self { pod: member.name().to_owned(), relay })
    }

    pub(super) async fn ask(&mut self, request: &Request) -> anyhow::Result<Snapshot> {
        let pod = self.pod.clone();
        match tokio::time::timeout(ANSWER_WITHIN, self.exchange(request)).await {
            Ok(reply) => Ok(reply?.map_err(|reason| ChannelError::Failed { pod, reason: escaped(&reason) })?),
            Err(_) => Err(ChannelError::TimedOut(pod).into()),
        }
    }

    async fn exchange(&mut self, request: &Request) -> anyhow::Result<Reply> {
        let Child { stdin: Some(input), stdout: Some(output), stderr: Some(errors), .. } = &mut self.relay else {
            anyhow::bail!("the relay has no pipes");
        };
        // If the relay has failed, its own message says more.
        let _ = input.write_all(format!("{}\n", serde_json::to_string(request)?).as_bytes()).await;
        let mut line = String::new();
        if BufReader::new(output.take(LONGEST_REPLY)).read_line(&mut line).await? > 0 {
            return serde_json::from_str(&line).context("cannot parse the pilot's answer");
        }
        let mut reason = String::new();
        errors.read_to_string(&mut reason).await?;
        Err(ChannelError::Exec { pod: self.pod.clone(), reason: escaped(&reason) }.into())
    }
}

/// Passes each line of standard input to the agent, and prints its reply.
pub(in crate::cli) fn relay(launcher_socket: &Path) -> anyhow::Result<()> {
    let (sender, lines) = mpsc::channel();
    std::thread::spawn(move || std::io::stdin().lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
    while let Ok(line) = lines.recv_timeout(LONGEST_SILENCE) {
        let mut agent = UnixStream::connect(socket_beside(launcher_socket)).context("the agent is not listening")?;
        agent.set_read_timeout(Some(ANSWER_WITHIN))?;
        writeln!(agent, "{line}")?;
        // The reply is read whole, so that a slow viewer does not hold up the agent.
        let mut reply = Vec::new();
        agent.take(LONGEST_REPLY).read_to_end(&mut reply)?;
        anyhow::ensure!(reply.ends_with(b"\n"), "the agent's answer is incomplete");
        std::io::stdout().write_all(&reply)?;
    }
    Ok(())
}
