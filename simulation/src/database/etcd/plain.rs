//! An etcd cluster without pilots, to be adopted or compared with.

use super::etcdctl::servers;
use super::gateway::{Gateway, PATIENT, RANGE, only};
use super::{ENTRY, PEER_PORT, addresses};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::engine::{MARK, Sandbox};
use crate::sandbox::process::{Signal, signal};
use crate::scenario::sandbox::{StoryError, failed};
use std::fs::File;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use tokio::process::{Child, Command};

/// What one member is started with.
pub(super) struct Member {
    pub(super) name: String,
    pub(super) peer_address: IpAddr,
    pub(super) data: PathBuf,
}

/// Its processes are killed when it is dropped.
pub(super) struct PlainCluster {
    pub(super) contacts: Vec<SocketAddr>,
    processes: Vec<(Command, Child)>,
}

impl PlainCluster {
    /// Starts all members at once on spare addresses of the sandbox, and waits until each serves.
    pub(super) async fn start(sandbox: &Sandbox, members: &[Member]) -> Result<Self, StoryError> {
        let options = sandbox.options();
        let peer_url = |member: &Member| format!("http://{}:{PEER_PORT}", member.peer_address);
        let all: Vec<String> = members.iter().map(|member| format!("{}={}", member.name, peer_url(member))).collect();
        let mut cluster = Self { contacts: Vec::new(), processes: Vec::new() };
        for (member, number) in members.iter().zip(0_u8..) {
            let contact = SocketAddr::new(addresses::spare(options.octet, number), ENTRY.client_port);
            let log = File::create(options.layout.log(&member.name, "plain")).map_err(failed)?;
            let mut command = Command::new(servers(sandbox)?.first.bin.join("etcd"));
            command.env_clear().env(MARK, options.layout.root()).stderr(log).kill_on_drop(true);
            command.arg("--data-dir").arg(&member.data).args([
                format!("--name={}", member.name),
                format!("--listen-client-urls=http://{contact}"),
                format!("--advertise-client-urls=http://{contact}"),
                format!("--listen-peer-urls={}", peer_url(member)),
                format!("--initial-advertise-peer-urls={}", peer_url(member)),
                format!("--initial-cluster={}", all.join(",")),
            ]);
            let child = command.spawn().map_err(failed)?;
            cluster.contacts.push(contact);
            cluster.processes.push((command, child));
        }
        for contact in &cluster.contacts {
            await_serving(*contact).await?;
        }
        Ok(cluster)
    }

    /// Restarts the members as a StatefulSet does: from the highest ordinal down, each once the previous one serves.
    pub(super) async fn restart(&mut self) -> Result<(), StoryError> {
        for ((command, child), contact) in self.processes.iter_mut().zip(&self.contacts).rev() {
            terminate(child).await?;
            *child = command.spawn().map_err(failed)?;
            await_serving(*contact).await?;
        }
        Ok(())
    }

    pub(super) async fn stop(mut self) -> Result<(), StoryError> {
        for (_, child) in &mut self.processes {
            terminate(child).await?;
        }
        Ok(())
    }
}

async fn terminate(child: &mut Child) -> Result<(), StoryError> {
    if let Some(pid) = child.id() {
        signal(pid, Signal::Term);
    }
    tokio::time::timeout(PATIENT, child.wait()).await.map_err(failed)?.map(drop).map_err(failed)
}

async fn await_serving(member: SocketAddr) -> Result<(), StoryError> {
    let answer = Gateway::new(&[member], &WriterSettings::default()).ask(RANGE, &only("any"), PATIENT).await;
    answer.map(drop).map_err(|error| failed(format!("{member} does not serve: {error}")))
}
