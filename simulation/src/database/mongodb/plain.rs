//! A replica set without pilots, to be adopted or compared with.

use super::ENTRY;
use super::pymongo::{Connection, PATIENT};
use super::servers::{SET_NAME, servers};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::engine::{MARK, Sandbox};
use crate::sandbox::process::{Signal, signal};
use crate::scenario::sandbox::voters::eventually;
use crate::scenario::sandbox::{StoryError, failed, must};
use serde_json::{Value, json};
use std::fs::{self, File};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;
use tokio::process::{Child, Command};

/// A member serves reads for 15 seconds after SIGTERM, and then flushes its data.
const EXITS_WITHIN: Duration = Duration::from_secs(120);

/// What one member is started with.
pub(super) struct Member {
    pub(super) name: String,
    pub(super) address: IpAddr,
    pub(super) data: PathBuf,
}

impl Member {
    pub(super) fn contact(&self) -> SocketAddr {
        SocketAddr::new(self.address, ENTRY.client_port)
    }

    /// The command of a standalone server with the sandbox's first version. The process is killed when it is dropped.
    pub(super) fn command(&self, sandbox: &Sandbox) -> Result<Command, StoryError> {
        let layout = &sandbox.options().layout;
        fs::create_dir_all(&self.data).map_err(failed)?;
        let log = File::create(layout.log(&self.name, "plain")).map_err(failed)?;
        let mut command = Command::new(servers(sandbox)?.first.bin.join("mongod"));
        command.env_clear().env(MARK, layout.root()).stdout(log).kill_on_drop(true);
        command.arg("--dbpath").arg(&self.data).arg(format!("--bind_ip={}", self.address));
        command.args(["--nounixsocket", "--wiredTigerCacheSizeGB=0.25"]);
        Ok(command)
    }
}

/// Its members are numbered in the order in which they were given. Their processes are killed when it is dropped.
pub(super) struct PlainSet {
    pub(super) contacts: Vec<SocketAddr>,
    processes: Vec<(Command, Child)>,
}

impl PlainSet {
    /// Starts the members, initiates the set with these `settings`, and waits until each member serves.
    pub(super) async fn form(sandbox: &Sandbox, members: &[Member], settings: Value) -> Result<Self, StoryError> {
        let mut set = Self { contacts: Vec::new(), processes: Vec::new() };
        let mut entries = Vec::new();
        for (id, member) in members.iter().enumerate() {
            let mut command = member.command(sandbox)?;
            let child = command.args(["--replSet", SET_NAME]).spawn().map_err(failed)?;
            set.contacts.push(member.contact());
            set.processes.push((command, child));
            entries.push(json!({ "_id": id, "host": member.contact() }));
        }
        for index in 0..members.len() {
            eventually(async || set.member(index).admin("ping").await.map_err(failed)).await?;
        }
        let body = json!({ "replSetInitiate": { "_id": SET_NAME, "members": entries, "settings": settings } });
        set.member(0).command("admin", "replSetInitiate", body, PATIENT).await.map_err(failed)?;
        for index in 0..members.len() {
            set.await_serving(index).await?;
        }
        set.primary().await?;
        Ok(set)
    }

    /// A client of whichever member is the primary.
    pub(super) fn connect(&self) -> Connection {
        Connection::to_primary(&self.contacts, &WriterSettings::default())
    }

    fn member(&self, index: usize) -> Connection {
        Connection::to_member(self.contacts[index], &WriterSettings::default())
    }

    /// Waits for a primary, and returns its number.
    pub(super) async fn primary(&self) -> Result<usize, StoryError> {
        let connection = self.connect();
        let hello = eventually(async || connection.admin("hello").await.map_err(failed)).await?;
        let index = self.contacts.iter().position(|contact| hello["me"] == json!(contact));
        index.ok_or_else(|| failed(format!("the primary is no member: {hello}")))
    }

    /// Waits until a member is the primary or a secondary.
    pub(super) async fn await_serving(&self, index: usize) -> Result<(), StoryError> {
        let member = self.member(index);
        eventually(async || {
            let hello = member.admin("hello").await.map_err(failed)?;
            let serves = hello["isWritablePrimary"] == true || hello["secondary"] == true;
            must(serves, format!("{} does not serve: {hello}", self.contacts[index]))
        })
        .await
    }

    /// Starts a member whose process has exited.
    pub(super) fn start(&mut self, index: usize) -> Result<(), StoryError> {
        let (command, child) = &mut self.processes[index];
        *child = command.spawn().map_err(failed)?;
        Ok(())
    }

    /// Sends SIGKILL, and waits for the exit.
    pub(super) async fn kill(&mut self, index: usize) -> Result<(), StoryError> {
        self.processes[index].1.kill().await.map_err(failed)
    }

    /// Shuts all members down at once.
    pub(super) async fn stop(mut self) -> Result<(), StoryError> {
        for pid in self.processes.iter().filter_map(|(_, child)| child.id()) {
            signal(pid, Signal::Term);
        }
        for (_, child) in &mut self.processes {
            tokio::time::timeout(EXITS_WITHIN, child.wait()).await.map_err(failed)?.map_err(failed)?;
        }
        Ok(())
    }
}
