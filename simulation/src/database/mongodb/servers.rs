//! MongoDB in a sandbox.

use super::ENTRY;
use super::chaos::MongoWorkload;
use super::distribution::{BEFORE, CLIENT, CURRENT, Installation};
use super::pymongo::{Connection, PATIENT};
use crate::chaos::Workload;
use crate::database::{ClientError, Entry, Pod, Server};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::distribution::{FetchError, Progress};
use crate::sandbox::engine::{Sandbox, pilot_command};
use crate::sandbox::layout::Layout;
use crate::sandbox::secrets::{self, ADMIN_USER, PILOT_USER, secret};
use crate::sandbox::{addresses, manifests};
use crate::scenario::sandbox::voters::items;
use crate::scenario::sandbox::{StoryError, failed};
use async_trait::async_trait;
use driver_core::member::Certificate;
use driver_mongodb::Settings;
use serde_json::{Value, json};
use std::any::Any;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::{fs, io};

/// The data directory within the database's folder on a volume.
pub(super) const DATA: &str = "data";
/// The name of the replica set.
pub(super) const SET_NAME: &str = "mongodb";
/// With [`Setup::Sync`], the initial sync of the fourth member pauses at this fail point until a client turns it off.
pub(super) const SYNC_FAIL_POINT: &str = "initialSyncHangAfterDataCloning";
const SYSTEM_DATABASES: [&str; 3] = ["admin", "config", "local"];

/// How a sandbox's replica set is configured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Setup {
    /// The defaults.
    Plain,
    /// Passwords, a key file and TLS.
    Secure,
    /// An oplog of 1 MB, and a fourth member whose initial sync pauses.
    Sync,
    /// It starts on the previous major version.
    Upgrade,
    /// It starts without pods, and its pilots adopt the data that they find.
    Adoption,
}

impl Setup {
    /// The server for this setup. It and its client are downloaded on first use. Blocks.
    ///
    /// # Errors
    /// If MongoDB or pymongo is not on this machine and cannot be fetched.
    pub fn server(self, progress: Progress) -> Result<Arc<dyn Server>, FetchError> {
        let current = CURRENT.find(progress)?;
        let first = if self == Self::Upgrade { BEFORE.find(progress)? } else { current.clone() };
        CLIENT.find(progress)?;
        Ok(Arc::new(Servers { setup: self, first, current }))
    }

    /// The `mongod.conf` of a small server on a shared machine. Elections keep their default timing.
    fn configuration(self, pod: &str) -> Value {
        let mut configuration = json!({
            "storage": { "wiredTiger": { "engineConfig": { "cacheSizeGB": 0.25 } } },
            "replication": { "oplogSizeMB": 2048 },
            "setParameter": { "diagnosticDataCollectionEnabled": false, "shutdownTimeoutMillisForSignaledShutdown": 0 },
        });
        if self != Self::Sync {
            return configuration;
        }
        configuration["replication"]["oplogSizeMB"] = json!(1);
        // The oplog drops no entry that is newer than the last checkpoint.
        configuration["storage"]["syncPeriodSecs"] = json!(1);
        if pod.ends_with("-3") {
            let parameters = &mut configuration["setParameter"];
            parameters["enableTestCommands"] = json!(true);
            parameters[format!("failpoint.{SYNC_FAIL_POINT}")] = json!(r#"{"mode": "alwaysOn"}"#);
        }
        configuration
    }
}

#[derive(Debug)]
pub(super) struct Servers {
    setup: Setup,
    /// The version that a new cluster runs.
    pub(super) first: Installation,
    /// The version that pods run if their image has its tag.
    pub(super) current: Installation,
}

#[async_trait]
impl Server for Servers {
    fn entry(&self) -> &'static Entry {
        &ENTRY
    }

    fn title(&self) -> String {
        format!("MongoDB {}", self.first.version)
    }

    fn driver_settings(&self, pod: &Pod<'_>) -> io::Result<Vec<u8>> {
        let Some(peer_address) = addresses::peer(pod.name, pod.address) else {
            return Err(io::Error::other(format!("{} has no peer address: use at most 50 members", pod.name)));
        };
        let mut configuration = self.setup.configuration(pod.name);
        if let Some(own) = pod.overrides {
            merge(
                &mut configuration,
                serde_saphyr::from_str(own).map_err(|error| io::Error::other(error.to_string()))?,
            );
        }
        let is_current = pod.image.ends_with(&format!(":{}", self.current.version));
        let installation = if is_current { &self.current } else { &self.first };
        let mut settings = Settings::default();
        settings.volume.clone_from(&pod.data);
        settings.data = DATA.to_owned();
        settings.config.clone_from(&pod.config);
        settings.bin = Some(installation.bin.clone());
        settings.pilot = pilot_command(pod.options)?;
        settings.peer_address = Some(peer_address);
        settings.replica_set = Some(SET_NAME.to_owned());
        settings.overrides = Some(configuration.to_string());
        let layout = &pod.options.layout;
        if self.setup == Setup::Secure {
            // `prepare` does not know the sandbox's addresses, which the certificates need.
            secrets::create(layout, pod.options.octet)?;
            settings.tls.client = Some(Certificate::new(secret(layout, secrets::TLS)));
        }
        if secrets::has_passwords(layout) {
            settings.credentials = Some(secret(layout, PILOT_USER));
            settings.superuser = Some(secret(layout, ADMIN_USER));
            settings.key_file = Some(key_file(layout)?);
        }
        Ok(serde_json::to_vec(&settings)?)
    }

    fn adapt_stateful_set(&self, set: &mut Value) {
        manifests::set_client_port(set, ENTRY.client_port);
        if self.setup == Setup::Adoption {
            manifests::await_adoption(set);
        }
    }

    fn writer_settings(&self, layout: &Layout) -> io::Result<WriterSettings> {
        secrets::writer_settings(layout, self.setup == Setup::Secure)
    }

    fn chaos_workload(&self) -> Option<Arc<dyn Workload>> {
        Some(Arc::new(MongoWorkload::default()))
    }

    /// Drops every database, because a restore without `--replace` needs a replica set that has none.
    async fn delete_rows(&self, contacts: &[SocketAddr], layout: &Layout) -> Result<(), ClientError> {
        let connection = Connection::to_primary(contacts, &self.writer_settings(layout)?);
        let list = connection.admin("listDatabases").await?;
        for database in items(&list["databases"]) {
            let name = database["name"].as_str().unwrap_or_default();
            if !SYSTEM_DATABASES.contains(&name) {
                let body = json!({ "dropDatabase": 1, "writeConcern": { "w": contacts.len() } });
                connection.command(name, "dropDatabase", body, PATIENT).await?;
            }
        }
        Ok(())
    }

    fn is_server_process(&self, command_line: &str) -> bool {
        command_line.split('\0').next().is_some_and(|program| program.ends_with("mongod"))
    }
}

pub(super) fn servers(sandbox: &Sandbox) -> Result<&Servers, StoryError> {
    let server: &dyn Any = sandbox.database();
    server.downcast_ref().ok_or_else(|| failed("the sandbox does not run MongoDB"))
}

/// The members' key, which is created on first use.
fn key_file(layout: &Layout) -> io::Result<PathBuf> {
    let directory = secret(layout, "key-file");
    let file = directory.join("key");
    if !file.exists() {
        fs::create_dir_all(&directory)?;
        fs::write(&file, format!("{:032x}", rand::random::<u128>()))?;
    }
    Ok(file)
}

/// Adds the user's own settings, which win over the sandbox's.
fn merge(configuration: &mut Value, own: Value) {
    match own {
        Value::Object(section) if configuration.is_object() => {
            for (name, value) in section {
                merge(&mut configuration[name], value);
            }
        }
        Value::Null => {}
        Value::Object(_) | Value::Array(_) | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            *configuration = own
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_settings_replace_only_the_leaves_that_they_name() {
        let mut configuration = json!({ "storage": { "a": 1, "b": 2 } });
        merge(&mut configuration, json!({ "storage": { "b": 3 }, "net": { "c": 4 } }));
        assert_eq!(configuration, json!({ "storage": { "a": 1, "b": 3 }, "net": { "c": 4 } }));
    }
}
