//! The datacenters and clients of one ring, as the fixture of a list of scenarios.

use super::members::Installation;
use super::piloted::Piloted;
use super::plain::Plain;
use super::site::Site;
use super::writer::{Contacts, Writer};
use super::{Login, Outcome};
use crate::chaos::partition::Firewall;
use crate::database::cassandra::distribution::CassandraHome;
use crate::scenario::evidence::Evidence;
use crate::scenario::runner::{Fixture, Verdict};
use crate::scenario::sandbox::rows::print_logs;
use driver_cassandra::Ports;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// The datacenter of plain processes.
pub(super) const VMS: &str = "vms";

/// The octet of plain processes is this much above the ring's own.
const PLAIN_OFFSET: u8 = 16;

pub(super) struct Ring {
    folder: PathBuf,
    home: CassandraHome,
    octet: u8,
    can_partition: bool,
    /// The superuser of datacenters that are added later.
    pub(super) superuser: Option<Login>,
    /// Their additions to `cassandra.yaml`.
    pub(super) overrides: &'static str,
    /// In the order of their installation.
    pub(super) piloted: Vec<Piloted>,
    pub(super) plain: Vec<Plain>,
    pub(super) writers: Vec<Writer>,
    /// Facts that a scenario has read for a later one to compare.
    pub(super) noted: BTreeSet<String>,
    pub(super) evidence: Evidence,
    firewall: Option<Firewall>,
}

impl Ring {
    /// A ring without nodes. Piloted datacenters take the octets from `octet` on.
    pub(super) fn new(folder: PathBuf, home: CassandraHome, octet: u8, can_partition: bool) -> Self {
        Self {
            folder,
            home,
            octet,
            can_partition,
            superuser: None,
            overrides: "",
            piloted: Vec::new(),
            plain: Vec::new(),
            writers: Vec::new(),
            noted: BTreeSet::new(),
            evidence: Evidence::default(),
            firewall: None,
        }
    }

    fn site(&self, name: &'static str, octet: u8) -> Site {
        let mut site = Site::new(name, octet, &self.folder, self.home.clone());
        site.has_group = self.can_partition;
        site.superuser.clone_from(&self.superuser);
        site.overrides = self.overrides;
        site
    }

    /// The place of the next piloted datacenter.
    pub(super) fn next_site(&self, name: &'static str) -> Outcome<Site> {
        Ok(self.site(name, self.octet + u8::try_from(self.piloted.len())?))
    }

    /// Adds a piloted datacenter, and does not wait for its pods.
    pub(super) async fn install(&mut self, name: &'static str, installation: Installation) -> Outcome {
        let datacenter = Piloted::install(self.next_site(name)?, installation).await?;
        self.piloted.push(datacenter);
        Ok(())
    }

    /// Adds the datacenter [`VMS`], without nodes.
    pub(super) fn add_vms(&mut self) -> Outcome {
        let site = self.site(VMS, self.octet + PLAIN_OFFSET);
        self.plain.push(Plain::new(site)?);
        Ok(())
    }

    /// Adds a client that writes to this keyspace in this datacenter.
    pub(super) async fn write(&mut self, keyspace: &str, role: Option<Login>, datacenter: Contacts) -> Outcome {
        self.writers.push(Writer::start(keyspace, role, datacenter).await?);
        Ok(())
    }

    fn sites(&self) -> Vec<&Site> {
        self.piloted.iter().map(Piloted::site).chain(self.plain.iter().map(|plain| &plain.site)).collect()
    }

    /// Drops all packets between the datacenters. Within each, nodes, pilots and clients still reach each other.
    pub(super) fn partition(&mut self) -> Outcome {
        let firewall = open_firewall(self.octet)?;
        for from in self.sites() {
            for to in self.sites().into_iter().filter(|to| to.name != from.name) {
                firewall.block_group(from.group(), to.octet)?;
            }
        }
        self.firewall = Some(firewall);
        Ok(())
    }

    pub(super) fn heal(&mut self) {
        self.firewall = None;
    }

    /// What the pilots of all datacenters report.
    pub(super) async fn explain(&self) -> String {
        let mut parts = Vec::new();
        for datacenter in &self.piloted {
            parts.push(datacenter.explain().await);
        }
        parts.join("\n")
    }

    /// Ends all processes. The folder stays.
    pub(super) async fn shutdown(mut self) {
        self.writers.clear();
        self.heal();
        for datacenter in self.piloted {
            datacenter.stage.sandbox.shutdown().await;
        }
    }
}

pub(super) fn open_firewall(octet: u8) -> Outcome<Firewall> {
    Ok(Firewall::open(octet, Ports::default().storage)?)
}

impl Fixture for Ring {
    type Outcome = Outcome;

    fn judge(&mut self, _name: &'static str, outcome: Outcome) -> Verdict {
        outcome.map_or_else(|error| Verdict::Failed(error.to_string()), |()| Verdict::Passed)
    }

    async fn prepare(&mut self, _members: usize, _after_failure: bool) -> Result<(), String> {
        Err("a ring has several sizes: each scenario must build on the previous one".to_owned())
    }

    async fn diagnose(&self) {
        for site in self.sites() {
            print_logs(&site.root);
        }
    }
}
