//! A database server on this machine, as the sandbox, the scenarios and the benchmarks use it.

use super::{ClientError, Entry};
use crate::chaos::Workload;
use crate::sandbox::client::WriterSettings;
use crate::sandbox::engine::Options;
use crate::sandbox::layout::Layout;
use async_trait::async_trait;
use serde_json::Value;
use std::any::Any;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The pod that driver settings are written for.
#[derive(Debug)]
pub struct Pod<'a> {
    /// What the sandbox was started with.
    pub options: &'a Options,
    /// The pod's name, which stays when the pod is recreated.
    pub name: &'a str,
    /// The pod's own loopback address. All pods share the machine's network, so the server must listen on no other.
    pub address: IpAddr,
    /// The image of its database container, `NAME:VERSION`.
    pub image: &'a str,
    /// The user's own server settings, from the pod template.
    pub overrides: Option<&'a str>,
    /// The data directory on its volume.
    pub data: PathBuf,
    /// The directory for the server's configuration files.
    pub config: PathBuf,
}

/// A server that is installed on this machine. The first three methods are enough to run it.
#[async_trait]
pub trait Server: Any + Debug + Send + Sync {
    /// Its entry in the registry, which has its name, port and test client.
    fn entry(&self) -> &'static Entry;

    /// The product and version, for the screen.
    fn title(&self) -> String;

    /// The content of a pod's driver settings file: program, paths, memory and ports.
    ///
    /// # Errors
    /// If a file or program that the settings name cannot be found.
    fn driver_settings(&self, pod: &Pod<'_>) -> io::Result<Vec<u8>>;

    /// Prepares the sandbox's directory, such as Secrets and permissions. Called at every start.
    ///
    /// # Errors
    /// If the server cannot run in this directory.
    fn prepare(&self, _layout: &Layout) -> io::Result<()> {
        Ok(())
    }

    /// Changes the StatefulSet of a new cluster.
    fn adapt_stateful_set(&self, _set: &mut Value) {}

    /// The command that starts a container of this pod, given the usual one. It can change the user.
    ///
    /// # Errors
    /// If the pod's directories cannot be prepared for it.
    fn container_command(&self, _pod: &Pod<'_>, command: Vec<String>) -> io::Result<Vec<String>> {
        Ok(command)
    }

    /// The ConfigMaps that a new cluster needs.
    fn config_maps(&self) -> Vec<Value> {
        Vec::new()
    }

    /// The `tracing` targets of its client library that the sandbox's log leaves out.
    fn muted_log_targets(&self) -> &'static [&'static str] {
        &[]
    }

    /// The settings of the tour's client.
    ///
    /// # Errors
    /// If its credentials cannot be read.
    fn writer_settings(&self, _layout: &Layout) -> io::Result<WriterSettings> {
        Ok(WriterSettings::default())
    }

    /// Its promises and its client for `sandbox chaos`.
    fn chaos_workload(&self) -> Option<Arc<dyn Workload>> {
        None
    }

    /// Deletes the table of the tour's client, before a restore.
    async fn delete_rows(&self, _contacts: &[SocketAddr], _layout: &Layout) -> Result<(), ClientError> {
        Err(format!("the sandbox cannot delete the data of {}", self.entry().name).into())
    }

    /// Whether a child of the launcher with this command line is the server, and not one of its tools.
    fn is_server_process(&self, _command_line: &str) -> bool {
        true
    }

    /// The names of the client's tables that have files in this data directory. Scenarios that check for lost data fail on none.
    fn stored_tables(&self, _data: &Path) -> BTreeSet<String> {
        BTreeSet::new()
    }

    /// What reports call the cleanup after a scale-out, if the driver has one.
    fn cleanup_name(&self) -> &'static str {
        "cleanup"
    }

    /// Whether these running servers are busy with a join or a removal. With `None`, `bench` infers it from ports and processes.
    async fn is_changing_members(&self, _servers: &[SocketAddr]) -> Option<bool> {
        None
    }

    /// Fills a data directory so that the server starts as a member of a cluster with this first pod, for `bench --adopt`.
    ///
    /// # Errors
    /// If the directory cannot be written, or the server cannot start that way.
    fn prepare_adoption(&self, _data: &Path, _first_pod: IpAddr) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
