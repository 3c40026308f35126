//! The workload of OpenSearch and Elasticsearch for `sandbox chaos`. Rows and registers are documents.

use super::client::Rest;
use crate::chaos::{CallError, CasPromise, CasResult, Client, Habit, Promises, REQUEST_TIMEOUT, Replacement, Workload};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::disk::Sickness;
use async_trait::async_trait;
use bootstrap::database::search::TRANSPORT_PORT;
use http::{Method, StatusCode};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::time::Duration;

const INDEX: &str = "/chaos";
/// The server stops waiting for a primary shard before the client stops waiting for the server.
const SERVER_TIMEOUT: &str = "timeout=4s";

pub(super) struct SearchWorkload;

#[async_trait]
impl Workload for SearchWorkload {
    fn promises(&self) -> Promises {
        Promises {
            usage: "Documents have one replica. Rows use external versions, and registers use if_seq_no and if_primary_term. \
                    Reads may be stale or dirty during a fault, so only the final ones are checked.",
            current_reads: false,
            compare_and_set: CasPromise::UpdatesOnly,
            replacement: Replacement::FromCompleteReplica,
        }
    }

    fn peer_port(&self) -> Option<u16> {
        Some(TRANSPORT_PORT)
    }

    fn longest_gap(&self, _sickness: Sickness) -> Duration {
        Duration::from_secs(60)
    }

    fn habits(&self) -> &'static [Habit] {
        &[Habit::IdleTransaction, Habit::SchemaChange]
    }

    async fn hold(&self, habit: Habit, member: SocketAddr) -> Result<(), CallError> {
        let rest = rest(&[member]);
        if habit == Habit::IdleTransaction {
            let scroll = format!("{INDEX}/_search?scroll=1m&preference=_local");
            rest.ask(Method::POST, &scroll, json!({ "size": 1 })).await.map_err(CallError::failed)?;
            return std::future::pending().await;
        }
        let mapping = json!({ "_meta": { "revision": rand::random::<u32>() } });
        rest.ask(Method::PUT, &format!("{INDEX}/_mapping"), mapping).await.map(drop).map_err(CallError::unknown)
    }

    async fn prepare(&self, members: &[SocketAddr]) -> Result<(), CallError> {
        let rest = rest(members);
        if rest.ask(Method::HEAD, INDEX, Value::Null).await.is_ok() {
            return Ok(());
        }
        // `gc_deletes` keeps the version of a deleted row for the whole run.
        let settings = json!({ "number_of_shards": 4, "number_of_replicas": 1, "gc_deletes": "1d" });
        let index = json!({ "settings": settings, "mappings": { "dynamic": false } });
        rest.ask(Method::PUT, INDEX, index).await.map(drop).map_err(CallError::unknown)
    }

    async fn connect(&self, member: SocketAddr) -> Result<Box<dyn Client>, CallError> {
        let rest = rest(&[member]);
        // Elasticsearch serves `/` only with a module that the minimal distribution lacks.
        rest.ask(Method::GET, "/_nodes/_local/process", Value::Null).await.map_err(CallError::failed)?;
        Ok(Box::new(DocumentClient(rest)))
    }

    /// A member serves before its replicas have recovered, and until then a write may have only one copy.
    async fn check_redundancy(&self, members: &[SocketAddr]) -> Result<(), CallError> {
        let health =
            rest(members).ask(Method::GET, "/_cluster/health", Value::Null).await.map_err(CallError::failed)?;
        if health["status"] == "green" && health["relocating_shards"] == 0 && health["number_of_nodes"] == members.len()
        {
            Ok(())
        } else {
            Err(CallError::failed(format!("the cluster's health is {health}")))
        }
    }
}

fn rest(members: &[SocketAddr]) -> Rest {
    Rest::new(members, &WriterSettings::default())
}

struct DocumentClient(Rest);

impl DocumentClient {
    /// Nearly every error is unknown, even a version conflict: a node resends a request after a failover, and the second attempt can
    /// conflict with the first.
    async fn update(&self, method: Method, id: &str, condition: &str, body: Value) -> Result<(), CallError> {
        let path = format!("{INDEX}/_doc/{id}?{condition}&{SERVER_TIMEOUT}");
        let (status, body) = self.0.send(method, &path, body, REQUEST_TIMEOUT).await.map_err(CallError::unknown)?;
        if body["result"] == "not_found" {
            // The row was gone already, so this delete must not excuse its absence.
            return Err(CallError::failed("the row was already missing"));
        }
        if status.is_success() { Ok(()) } else { Err(CallError::unknown(describe(status, &body))) }
    }

    /// The document with its metadata. An error is a failure, because a read changes nothing.
    async fn get(&self, id: &str) -> Result<Option<Value>, CallError> {
        // The final reads go through every member, and so reach every copy.
        let path = format!("{INDEX}/_doc/{id}?preference=_local");
        let response = self.0.send(Method::GET, &path, Value::Null, REQUEST_TIMEOUT).await;
        let (status, body) = response.map_err(CallError::failed)?;
        match body["found"].as_bool() {
            Some(true) => Ok(Some(body)),
            Some(false) => Ok(None),
            None => Err(CallError::failed(describe(status, &body))),
        }
    }
}

#[async_trait]
impl Client for DocumentClient {
    async fn write(&self, key: u64) -> Result<(), CallError> {
        // With external versions, a write that a node resends cannot undo the delete.
        self.update(Method::PUT, &format!("row-{key}"), "version_type=external&version=1", json!({ "value": key }))
            .await
    }

    async fn delete(&self, key: u64) -> Result<(), CallError> {
        self.update(Method::DELETE, &format!("row-{key}"), "version_type=external&version=2", Value::Null).await
    }

    async fn read(&self, key: u64) -> Result<bool, CallError> {
        Ok(value(self.get(&format!("row-{key}")).await?.as_ref()) == Some(key))
    }

    async fn read_many(&self, keys: &[u64]) -> Result<Vec<u64>, CallError> {
        let ids: Vec<String> = keys.iter().map(|key| format!("row-{key}")).collect();
        let path = format!("{INDEX}/_mget?preference=_local");
        let answer = self.0.ask(Method::POST, &path, json!({ "ids": ids })).await.map_err(CallError::failed)?;
        let mut present = Vec::new();
        for (index, &key) in keys.iter().enumerate() {
            let document = &answer["docs"][index];
            if !document["found"].is_boolean() {
                return Err(CallError::failed(document));
            }
            if value(Some(document)) == Some(key) {
                present.push(key);
            }
        }
        Ok(present)
    }

    async fn read_register(&self, key: u64) -> Result<Option<u64>, CallError> {
        Ok(value(self.get(&format!("register-{key}")).await?.as_ref()))
    }

    async fn compare_and_set(&self, key: u64, expected: Option<u64>, new: u64) -> Result<CasResult, CallError> {
        let id = format!("register-{key}");
        let document = self.get(&id).await?;
        let found = value(document.as_ref());
        if found != expected {
            return Ok(CasResult::Rejected(found));
        }
        let condition = match document {
            Some(document) => {
                format!("if_seq_no={}&if_primary_term={}", document["_seq_no"], document["_primary_term"])
            }
            None => "op_type=create".to_owned(),
        };
        self.update(Method::PUT, &id, &condition, json!({ "value": new })).await?;
        Ok(CasResult::Applied)
    }
}

fn value(document: Option<&Value>) -> Option<u64> {
    document?["_source"]["value"].as_u64()
}

fn describe(status: StatusCode, body: &Value) -> String {
    format!("{status}: {}", body["error"]["reason"].as_str().unwrap_or("no reason"))
}
