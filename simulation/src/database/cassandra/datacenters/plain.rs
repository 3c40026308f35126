//! A datacenter of Cassandra processes without pilots, as on VMs. The driver only renders their configuration.

use super::Outcome;
use super::cql::Cql;
use super::site::Site;
use super::wait::{Deadline, PATIENCE};
use super::writer::Contacts;
use crate::database::cassandra::ENTRY;
use crate::database::cassandra::scenario::tools::nodetool_for;
use crate::sandbox::addresses;
use crate::sandbox::direct::Member;
use crate::scenario::sandbox::command::run_to_end;
use driver_cassandra::{Cassandra, Settings};
use driver_core::{StartContext, StartKind};
use rustix::process::Signal;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::sync::watch;

/// The name of a ring that pilots did not found, or that the user has named.
pub(super) const CLUSTER_NAME: &str = "Shop Ring";

const PASSWORDS: &str = "authenticator: PasswordAuthenticator\nauthorizer: CassandraAuthorizer\n";

struct Node {
    process: Member,
    settings: Settings,
}

/// Its processes are killed when it is dropped.
pub(super) struct Plain {
    pub(super) site: Site,
    /// The last byte of the first node's address, from which its JMX port derives.
    pub(super) first_host: u8,
    nodes: Vec<Node>,
    contacts: watch::Sender<Vec<SocketAddr>>,
}

impl Plain {
    /// A datacenter without nodes.
    pub(super) fn new(mut site: Site) -> Outcome<Self> {
        site.home.java = site.wrap("java", &[site.home.java.to_string_lossy().into_owned()])?;
        std::fs::create_dir_all(site.root.join("logs"))?;
        Ok(Self { site, first_host: 1, nodes: Vec::new(), contacts: watch::channel(Vec::new()).0 })
    }

    /// Starts one more node, and waits until it accepts clients.
    ///
    /// [`StartKind::Join`] bootstraps. With [`StartKind::Return`] the node is its own seed too, and so joins without data.
    pub(super) async fn add(&mut self, kind: StartKind, seeds: Vec<IpAddr>) -> Outcome {
        let volume = self.site.root.join(format!("node-{}", self.nodes.len()));
        self.add_on(volume, kind, seeds).await
    }

    /// As [`Self::add`], with its data in this directory.
    pub(super) async fn add_on(&mut self, volume: PathBuf, kind: StartKind, seeds: Vec<IpAddr>) -> Outcome {
        let number = u8::try_from(self.nodes.len())?;
        let address = addresses::spare(self.site.octet, self.first_host + number);
        std::fs::create_dir_all(&volume)?;
        let mut settings = self.site.settings(address, volume, self.site.root.join(format!("config-{number}")));
        if self.site.superuser.is_some() {
            settings.overrides.get_or_insert_default().push_str(PASSWORDS);
        }
        let log = self.site.root.join("logs").join(format!("node-{number}.log"));
        let context = start_context(&self.site, kind, address, seeds);
        let mut process = Member::new(Arc::new(Cassandra::new(settings.clone())), context, log.clone());
        if settings.tls.internode.is_some() {
            // This writes the key stores.
            process.prepare().await?;
        }
        process.start()?;
        let contact = SocketAddr::new(address, ENTRY.client_port);
        let deadline = Deadline::new(&format!("{address} to start: see {}", log.display()), PATIENCE);
        while TcpStream::connect(contact).await.is_err() {
            if let Ok(status) = process.ending(Duration::from_millis(400)).await {
                return Err(format!("{address} exited with {status}: see {}", log.display()).into());
            }
            deadline.pause().await?;
        }
        self.nodes.push(Node { process, settings });
        self.contacts.send_modify(|contacts| contacts.push(contact));
        Ok(())
    }

    pub(super) fn addresses(&self) -> Vec<IpAddr> {
        self.contacts.borrow().iter().map(SocketAddr::ip).collect()
    }

    pub(super) fn contacts(&self) -> Contacts {
        self.contacts.subscribe()
    }

    /// A session as the superuser.
    pub(super) async fn cql(&self) -> Outcome<Cql> {
        let contacts = self.contacts.borrow().clone();
        Cql::connect(&contacts, self.site.superuser.as_ref()).await
    }

    /// Runs `nodetool` against the node that was started last.
    pub(super) async fn nodetool(&self, arguments: &[&str]) -> Outcome {
        let node = self.nodes.last().ok_or("the datacenter has no node")?;
        nodetool(&nodetool_for(node.settings.clone())?, arguments).await
    }

    /// Shuts down the node that was started last. Its data stays.
    pub(super) async fn stop_last(&mut self) -> Outcome {
        let mut node = self.nodes.pop().ok_or("the datacenter has no node")?;
        self.contacts.send_modify(|contacts| contacts.truncate(self.nodes.len()));
        node.process.end(Signal::TERM).await?;
        Ok(())
    }
}

/// What the configuration of a node without a pilot is rendered from.
pub(super) fn start_context(site: &Site, kind: StartKind, address: IpAddr, seeds: Vec<IpAddr>) -> StartContext {
    StartContext {
        kind,
        cluster_name: CLUSTER_NAME.to_owned(),
        address,
        seeds,
        data_center: site.name.to_owned(),
        rack: bootstrap::pod::DEFAULT_RACK.to_owned(),
        racks: BTreeSet::new(),
        replaces: None,
    }
}

/// Runs a `nodetool` command with these arguments.
pub(super) async fn nodetool(command: &[String], arguments: &[&str]) -> Outcome {
    let (program, options) = command.split_first().ok_or("nodetool has no command")?;
    let mut command = Command::new(program);
    command.args(options).args(arguments);
    run_to_end(&mut command).await.map_err(|error| format!("nodetool {}: {error}", arguments.join(" ")))?;
    Ok(())
}
