//! A bulk load with majority writes.

use super::collections::Collections;
use super::to_primary;
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::bulk::{BATCH_ROWS, Loader};
use crate::bench::voters::gap::{longest_gap, switch_over_to};
use crate::bench::voters::shape::Schemas;
use crate::database::mongodb::ENTRY;
use crate::database::mongodb::pymongo::Connection;
use crate::sandbox::client::WriterSettings;
use crate::scenario::sandbox::voters::WITHIN;
use crate::scenario::sandbox::{StoryError, failed};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::SocketAddr;

const DATABASE: &str = "bulk";
const COLLECTION: &str = "loaded";

pub(super) struct Documents(Connection);

impl Documents {
    async fn run(&self, name: &str, body: Value) -> Result<Value, StoryError> {
        self.0.command(DATABASE, name, body, WITHIN).await.map_err(failed)
    }
}

impl Loader for Documents {
    const SETTINGS: &'static str = Collections::SETTINGS;

    async fn start(mesh: &Mesh) -> Result<Self, StoryError> {
        let loader = Self(to_primary(mesh));
        loader.run("create", json!({ "create": COLLECTION })).await?;
        Ok(loader)
    }

    async fn insert(&self, batch: u32) -> Result<(), StoryError> {
        let document = |_| json!({ "batch": batch, "body": format!("{:032x}", rand::random::<u128>()).repeat(30) });
        let documents = (0..BATCH_ROWS).map(document).collect();
        self.0.insert(DATABASE, COLLECTION, documents, WITHIN).await.map_err(failed)
    }

    async fn whole_batches(&self) -> Result<BTreeSet<u64>, StoryError> {
        let pipeline = json!([
            { "$group": { "_id": "$batch", "rows": { "$sum": 1 } } },
            { "$match": { "rows": BATCH_ROWS } },
            { "$group": { "_id": null, "batches": { "$push": "$_id" } } },
        ]);
        let reply =
            self.run("aggregate", json!({ "aggregate": COLLECTION, "pipeline": pipeline, "cursor": {} })).await?;
        let batches = reply["cursor"]["firstBatch"][0]["batches"].as_array();
        Ok(batches.into_iter().flatten().filter_map(Value::as_u64).collect())
    }

    async fn remove(self) -> Result<(), StoryError> {
        self.run("dropDatabase", json!({ "dropDatabase": 1 })).await.map(drop)
    }

    async fn gap_of_switchover(mesh: &Mesh) -> Result<f64, StoryError> {
        longest_gap(&ENTRY, mesh.sandbox.contacts(), switch_over(mesh)).await.map_err(failed)
    }
}

async fn switch_over(mesh: &Mesh) -> Result<(), BenchError> {
    for pod in mesh.sandbox.pods() {
        let member = Connection::to_member(SocketAddr::new(pod.address, ENTRY.client_port), &WriterSettings::default());
        if member.admin("hello").await.map_err(failed)?["secondary"] == true {
            return Ok(switch_over_to(mesh, &pod.name).await?);
        }
    }
    Err(failed("there is no secondary").into())
}
