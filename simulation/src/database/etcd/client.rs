//! Numbered rows as keys below a prefix.

use super::gateway::{Gateway, PATIENT, PUT, RANGE, below, decode, only, pair};
use crate::database::{Client, ClientError, Connecting};
use crate::sandbox::client::WriterSettings;
use async_trait::async_trait;
use serde_json::json;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

pub(super) fn connect<'a>(contacts: &'a [SocketAddr], settings: &'a WriterSettings, limit: Duration) -> Connecting<'a> {
    Box::pin(async move {
        let gateway = Gateway::new(contacts, settings);
        // This logs in and finds a member that serves, before the client replaces an older one.
        gateway.ask(RANGE, &only(&settings.keyspace), limit).await?;
        let (directory, value) = (settings.keyspace.clone(), "x".repeat(settings.row_bytes));
        let client: Box<dyn Client> = Box::new(Keys { gateway, directory, value, limit });
        Ok(client)
    })
}

struct Keys {
    gateway: Gateway,
    directory: String,
    value: String,
    limit: Duration,
}

#[async_trait]
impl Client for Keys {
    async fn write(&self, number: u64) -> Result<(), ClientError> {
        let body = pair(&format!("{}/{number}", self.directory), &self.value);
        self.gateway.ask(PUT, &body, self.limit).await?;
        Ok(())
    }

    async fn read_all(&self) -> Result<BTreeSet<u64>, ClientError> {
        let mut range = below(&self.directory);
        range["keys_only"] = json!(true);
        let answer = self.gateway.ask(RANGE, &range, PATIENT).await?;
        let keys = answer["kvs"].as_array().into_iter().flatten().filter_map(|entry| decode(&entry["key"]));
        Ok(keys.filter_map(|key| key.rsplit('/').next()?.parse().ok()).collect())
    }
}
