//! etcd's workload for `sandbox chaos`. Rows and registers are keys.

use super::gateway::{DELETE, Gateway, PUT, RANGE, TRANSACTION, decode, encode, number, only, pair};
use super::{PEER_PORT, addresses};
use crate::chaos::{CallError, CasPromise, CasResult, Client, Promises, REQUEST_TIMEOUT, Replacement, Workload};
use crate::sandbox::client::WriterSettings;
use async_trait::async_trait;
use serde_json::{Value, json};
use std::net::{IpAddr, SocketAddr};

pub(super) struct EtcdWorkload;

#[async_trait]
impl Workload for EtcdWorkload {
    fn promises(&self) -> Promises {
        Promises {
            usage: "Rows and registers are keys. All reads are linearizable, and a compare-and-set is one transaction.",
            current_reads: true,
            compare_and_set: CasPromise::Linearizable,
            replacement: Replacement::FromCompleteReplica,
        }
    }

    fn peer_port(&self) -> Option<u16> {
        Some(PEER_PORT)
    }

    fn peer_address(&self, pod: &str, pod_address: IpAddr) -> IpAddr {
        // A pod without a peer address never starts.
        addresses::peer(pod, pod_address).unwrap_or(pod_address)
    }

    async fn prepare(&self, _members: &[SocketAddr]) -> Result<(), CallError> {
        Ok(())
    }

    async fn connect(&self, member: SocketAddr) -> Result<Box<dyn Client>, CallError> {
        let gateway = Gateway::new(&[member], &WriterSettings::default());
        // It needs no quorum, so clients also reach a member that is cut off.
        gateway.ask_once("/v3/maintenance/status", &json!({}), REQUEST_TIMEOUT).await.map_err(CallError::failed)?;
        Ok(Box::new(KeyClient(gateway)))
    }

    /// Only a voter that has caught up answers a linearizable read.
    async fn check_redundancy(&self, members: &[SocketAddr]) -> Result<(), CallError> {
        for member in members {
            self.connect(*member).await?.read(0).await?;
        }
        Ok(())
    }
}

struct KeyClient(Gateway);

impl KeyClient {
    /// Every error is unknown: a proposal can be committed after its request has failed.
    async fn update(&self, path: &str, body: Value) -> Result<Value, CallError> {
        self.0.ask_once(path, &body, REQUEST_TIMEOUT).await.map_err(CallError::unknown)
    }

    async fn get(&self, key: &str) -> Result<Option<u64>, CallError> {
        let range = self.0.ask_once(RANGE, &only(key), REQUEST_TIMEOUT).await.map_err(CallError::failed)?;
        Ok(value(&range))
    }
}

#[async_trait]
impl Client for KeyClient {
    async fn write(&self, key: u64) -> Result<(), CallError> {
        self.update(PUT, pair(&row(key), &key.to_string())).await.map(drop)
    }

    async fn delete(&self, key: u64) -> Result<(), CallError> {
        let answer = self.update(DELETE, only(&row(key))).await?;
        if number(&answer["deleted"]) == 0 {
            // This delete must not excuse the row's absence.
            return Err(CallError::failed("the row was already missing"));
        }
        Ok(())
    }

    async fn read(&self, key: u64) -> Result<bool, CallError> {
        Ok(self.get(&row(key)).await? == Some(key))
    }

    async fn read_many(&self, keys: &[u64]) -> Result<Vec<u64>, CallError> {
        let ranges: Vec<Value> = keys.iter().map(|key| json!({ "request_range": only(&row(*key)) })).collect();
        let transaction = json!({ "success": ranges });
        let answer = self.0.ask_once(TRANSACTION, &transaction, REQUEST_TIMEOUT).await.map_err(CallError::failed)?;
        let mut present = Vec::new();
        for (index, &key) in keys.iter().enumerate() {
            if value(&answer["responses"][index]["response_range"]) == Some(key) {
                present.push(key);
            }
        }
        Ok(present)
    }

    async fn read_register(&self, key: u64) -> Result<Option<u64>, CallError> {
        self.get(&register(key)).await
    }

    async fn compare_and_set(&self, key: u64, expected: Option<u64>, new: u64) -> Result<CasResult, CallError> {
        let key = register(key);
        let mut comparison = match expected {
            Some(expected) => json!({ "result": "EQUAL", "target": "VALUE", "value": encode(&expected.to_string()) }),
            None => json!({ "result": "EQUAL", "target": "CREATE", "create_revision": "0" }),
        };
        comparison["key"] = json!(encode(&key));
        let transaction = json!({
            "compare": [comparison],
            "success": [{ "request_put": pair(&key, &new.to_string()) }],
            "failure": [{ "request_range": only(&key) }],
        });
        let answer = self.update(TRANSACTION, transaction).await?;
        if answer["succeeded"] == true {
            return Ok(CasResult::Applied);
        }
        Ok(CasResult::Rejected(value(&answer["responses"][0]["response_range"])))
    }
}

fn row(key: u64) -> String {
    format!("rows/{key}")
}

fn register(key: u64) -> String {
    format!("registers/{key}")
}

fn value(range: &Value) -> Option<u64> {
    decode(&range["kvs"][0]["value"])?.parse().ok()
}
