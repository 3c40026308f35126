//! The description of a start, which the agent hands to `pilot search` in the database's container.

use super::client::Endpoint;
use super::security::Security;
use super::settings::{Archive, Flat, joined_folders};
use super::{Product, Search};
use bootstrap::database::search::{HTTP_PORT, TRANSPORT_PORT};
use driver_core::{RenderError, StartContext, StartKind};
use protocol::launcher::Program;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

/// The variable that carries a [`Launch`] as JSON.
pub(super) const VARIABLE: &str = "PILOT_SEARCH";
/// The pool role that stands for a node without roles.
const COORDINATING: &str = "coordinating";

/// Everything that `pilot search` needs. It contains paths of Secrets, never their content, because the launcher stores it.
///
/// The reader is the launcher's binary, which may be older than the agent: add fields only with a default, and change none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Launch {
    pub(super) product: Product,
    pub(super) adopted: bool,
    pub(super) archive: Option<Archive>,
    pub(super) volume: PathBuf,
    /// With `archive`, the directory for everything that the server writes except its data.
    pub(super) scratch: PathBuf,
    pub(super) server: Flat,
    pub(super) seeds: Vec<SocketAddr>,
    pub(super) heap: Option<String>,
    pub(super) jvm_options: Vec<String>,
    pub(super) plugins: Vec<String>,
    pub(super) keystore: Vec<PathBuf>,
    pub(super) endpoint: Endpoint,
    pub(super) security: Option<Security>,
}

impl Launch {
    /// The directory that the server runs from. Plugins are installed into it, so a shared archive is copied if there are any.
    pub(super) fn home(&self) -> PathBuf {
        match &self.archive {
            None => self.product.image_home(),
            Some(archive) if self.plugins.is_empty() => archive.home.clone(),
            Some(_) => self.scratch.join("home"),
        }
    }

    /// The server's configuration directory.
    pub(super) fn config(&self) -> PathBuf {
        let parent = if self.archive.is_some() { self.scratch.clone() } else { self.home() };
        parent.join("config")
    }
}

impl Search {
    /// The description for tasks that start nothing.
    pub(super) fn launch_at(&self, address: IpAddr) -> Launch {
        let settings = &self.settings;
        Launch {
            product: self.product,
            adopted: self.member.adopted,
            archive: settings.archive.clone(),
            volume: settings.volume.clone(),
            scratch: settings.config.clone(),
            server: Flat::new(),
            seeds: Vec::new(),
            heap: settings.heap.clone(),
            jvm_options: settings.jvm_options.clone(),
            plugins: settings.plugins.clone(),
            keystore: settings.keystore.clone(),
            endpoint: self.endpoint(address),
            security: Security::of(settings),
        }
    }

    pub(super) fn launch(&self, context: &StartContext) -> Result<Launch, RenderError> {
        let others = context.seeds.iter().filter(|seed| **seed != context.address);
        let seeds: Vec<SocketAddr> = others.map(|seed| SocketAddr::new(*seed, TRANSPORT_PORT)).collect();
        if context.kind == StartKind::Join && seeds.is_empty() {
            return Err(RenderError::NobodyToJoin { address: context.address });
        }
        let mut server = if self.member.adopted { Flat::new() } else { self.server_settings(context) };
        for (name, value) in self.backups.iter().flat_map(|backups| backups.server_settings()) {
            let value = Value::from(value);
            match server.get_mut(name) {
                Some(given) if name == "path.repo" => *given = joined_folders(given, &value),
                Some(_) => {}
                None => drop(server.insert(name.to_owned(), value)),
            }
        }
        if context.kind == StartKind::Found {
            server.insert(self.product.initial_managers().to_owned(), json!(self.member.name));
        }
        Ok(Launch { server, seeds, ..self.launch_at(context.address) })
    }

    /// `pilot search TASK` with this description.
    pub(super) fn command(&self, task: &str, launch: &Launch) -> Result<Program, RenderError> {
        let mut argv = self.settings.pilot.clone();
        if argv.is_empty() {
            argv.push(format!("{}/pilot", bootstrap::pod::BIN_AT));
        }
        argv.extend(["search".to_owned(), task.to_owned()]);
        let json = serde_json::to_string(launch).map_err(|e| RenderError::Overrides { reason: e.to_string() })?;
        Ok(Program { argv, env: BTreeMap::from([(VARIABLE.to_owned(), json)]) })
    }

    pub(super) fn endpoint(&self, address: IpAddr) -> Endpoint {
        Endpoint {
            address: SocketAddr::new(address, HTTP_PORT),
            tls: self.settings.tls.client.as_ref().map(|certificate| certificate.secret.clone()),
            credentials: self.settings.credentials.clone(),
        }
    }

    fn server_settings(&self, context: &StartContext) -> Flat {
        let mut server = self.overrides.clone();
        let roles = &self.member.roles;
        if !roles.is_empty() {
            let names: Vec<&str> = roles.iter().map(String::as_str).filter(|role| *role != COORDINATING).collect();
            let value = if names.is_empty() { Value::Array(Vec::new()) } else { names.join(",").into() };
            server.insert("node.roles".to_owned(), value);
        }
        let mut set = |name: &str, value: &dyn ToString| server.insert(name.to_owned(), value.to_string().into());
        set("cluster.name", &context.cluster_name);
        set("node.name", &self.member.name);
        set("node.attr.pool", &context.rack);
        if let Some(zone) = &self.member.zone {
            set("node.attr.zone", zone);
        }
        set("path.data", &self.settings.volume.display());
        set("http.port", &HTTP_PORT);
        set("transport.port", &TRANSPORT_PORT);
        set("network.publish_host", &context.address);
        // The server rereads this file, so that new addresses need no restart.
        set("discovery.seed_providers", &"file");
        if !self.settings.seed_hosts.is_empty() {
            set("discovery.seed_hosts", &self.settings.seed_hosts.join(","));
        }
        if self.settings.archive.is_some() {
            // Members that run from an archive may share a network namespace.
            set("network.host", &context.address);
            set("path.logs", &self.settings.config.join("logs").display());
        } else {
            // `kubectl port-forward` connects to the loopback address.
            set("network.host", &if context.address.is_ipv6() { "::" } else { "0.0.0.0" });
        }
        server
    }
}
