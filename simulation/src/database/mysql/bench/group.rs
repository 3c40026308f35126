//! Three servers without pilots, in a group with the default failure detection.

use super::OWN_STATE;
use crate::bench::voters::MEMBERS;
use crate::database::mysql::plain::PlainServer;
use crate::database::mysql::servers::{ROOT, password};
use crate::sandbox::addresses;
use crate::sandbox::engine::Sandbox;
use crate::scenario::sandbox::voters::{WITHIN, eventually};
use crate::scenario::sandbox::{StoryError, failed, must};
use std::net::SocketAddr;

const OPTIONS: [&str; 8] = [
    "--gtid-mode=ON",
    "--enforce-gtid-consistency=ON",
    "--plugin-load-add=group_replication.so",
    "--group-replication-group-name=00000000-0000-4000-8000-000000000001",
    "--group-replication-start-on-boot=OFF",
    // The default stack would listen on all of the host's addresses. The pilots' group uses the same three settings.
    "--group-replication-communication-stack=MYSQL",
    "--group-replication-ssl-mode=REQUIRED",
    "--group-replication-recovery-use-ssl=ON",
];
const BOOTSTRAP: &str = "SET GLOBAL group_replication_bootstrap_group = ON; START GROUP_REPLICATION; \
                         SET GLOBAL group_replication_bootstrap_group = OFF";

/// Its servers are killed when this is dropped.
pub(super) struct PlainGroup {
    servers: Vec<PlainServer>,
    password: String,
    killed: Option<usize>,
}

impl PlainGroup {
    /// The name of a member, and of its volume.
    pub(super) fn volume(number: u8) -> String {
        format!("plain-{number}")
    }

    pub(super) async fn form(sandbox: &Sandbox) -> Result<Self, StoryError> {
        let options = sandbox.options();
        let mut servers = Vec::new();
        for number in (0..).take(MEMBERS) {
            let name = Self::volume(number);
            let address = addresses::spare(options.octet, number);
            servers.push(PlainServer::new(sandbox, &name, address, options.layout.volume(&name))?);
        }
        tokio::try_join!(servers[0].initialize(), servers[1].initialize(), servers[2].initialize())?;
        let mut group = Self { servers, password: password(&options.layout, ROOT).map_err(failed)?, killed: None };
        group.start(0, BOOTSTRAP).await?;
        for index in 1..MEMBERS {
            group.start(index, "START GROUP_REPLICATION").await?;
        }
        Ok(group)
    }

    pub(super) fn contacts(&self) -> Vec<SocketAddr> {
        self.servers.iter().map(PlainServer::contact).collect()
    }

    pub(super) async fn kill_primary(&mut self) -> Result<(), StoryError> {
        for (index, server) in self.servers.iter_mut().enumerate() {
            if server.connect().value("SELECT @@read_only").await? == 0 {
                self.killed = Some(index);
                return server.kill().await;
            }
        }
        Err(failed("the group without pilots has no primary"))
    }

    /// Brings the killed member back, if there is one.
    pub(super) async fn rejoin(&mut self) -> Result<(), StoryError> {
        let Some(index) = self.killed.take() else { return Ok(()) };
        self.start(index, "START GROUP_REPLICATION").await
    }

    /// Starts a server, runs the statements that put it into the group, and waits until it is online.
    async fn start(&mut self, index: usize, join: &str) -> Result<(), StoryError> {
        let seeds: Vec<String> = self.contacts().iter().map(SocketAddr::to_string).collect();
        let server = &mut self.servers[index];
        let own = [
            format!("--server-id={}", index + 1),
            format!("--report-host={}", server.contact().ip()),
            format!("--group-replication-local-address={}", server.contact()),
            format!("--group-replication-group-seeds={}", seeds.join(",")),
        ];
        let mut options: Vec<&str> = OPTIONS.to_vec();
        options.extend(own.iter().map(String::as_str));
        server.start(&options).await?;
        let client = server.connect();
        let channel = format!(
            "CHANGE REPLICATION SOURCE TO SOURCE_USER = '{ROOT}', SOURCE_PASSWORD = '{}' \
             FOR CHANNEL 'group_replication_recovery'",
            self.password
        );
        client.execute(&channel).await?;
        client.run(join, WITHIN).await.map_err(failed)?;
        eventually(async || {
            let state = client.text(OWN_STATE).await?;
            must(state == "ONLINE", format!("plain-{index} is {state}"))
        })
        .await
    }
}
