//! The model database, which every program that runs a sandbox has built in. Its source is `crate::model_database`.

mod chaos;
pub mod primary;

use super::{Client, ClientError, Connecting, Entry, Pod, Server};
use crate::chaos::Workload;
use crate::model_database::{Table, adoption};
use crate::sandbox::chapters::{self, Tour};
use crate::sandbox::client::WriterSettings;
use async_trait::async_trait;
use driver_model::wire::{self, Answer, Mode, Operation};
use driver_model::{Behaviour, Settings};
use protocol::database::RingStatus;
use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Its entry in the registry.
pub static ENTRY: Entry = Entry {
    name: "model",
    client_port: 9042,
    help: "A small replicated store of our own: fifty pilots fit on two cores",
    acknowledged: "rows acknowledged at QUORUM",
    refuses_root: false,
    find_server: |_progress| Ok(Arc::new(ModelServer)),
    connect,
    tour: Tour {
        subject: "the model database (a small built-in store)",
        chapters: &[
            chapters::FORM,
            chapters::WRITE,
            chapters::SCALE_OUT,
            chapters::SCALE_IN,
            chapters::KILL_DATABASE,
            chapters::SCALE_OUT_AGAIN,
            chapters::KILL_COORDINATOR,
            chapters::API_OUTAGE,
            chapters::READ_BACK,
        ],
    },
    benchmarks: None,
};

/// The same store with a primary.
pub static WITH_PRIMARY: Entry = Entry {
    name: "model-primary",
    help: "The same store with a primary, to try `pilot switchover`",
    find_server: |_progress| Ok(Arc::new(primary::ServerWithPrimary)),
    ..ENTRY
};

/// With limited streaming, a member streams this many seconds of filler. A leave of a few rows would end too soon to observe.
const BALLAST_SECONDS: u64 = 8;

#[derive(Debug)]
pub(crate) struct ModelServer;

#[async_trait]
impl Server for ModelServer {
    fn entry(&self) -> &'static Entry {
        &ENTRY
    }

    fn title(&self) -> String {
        "model database".to_owned()
    }

    fn driver_settings(&self, pod: &Pod<'_>) -> io::Result<Vec<u8>> {
        let program = vec![std::env::current_exe()?.to_string_lossy().into_owned()];
        let mut settings = Settings::new(program, pod.data.clone(), pod.config.clone());
        let limit = pod.options.streaming.map(|mebibytes| u64::from(mebibytes) << 20);
        settings.behaviour = Behaviour {
            stream_bytes_per_second: limit,
            ballast_bytes: limit.unwrap_or(0) * BALLAST_SECONDS,
            fsync: pod.overrides == Some(chaos::FSYNC),
            ..Behaviour::default()
        };
        // The databases' own gossip grows with the square of their number, and would leave no CPU for the pilots.
        if pod.options.replicas > 50 {
            let behaviour = &mut settings.behaviour;
            behaviour.gossip_ms = u64::from(pod.options.replicas) * 150;
            behaviour.silence_ms = behaviour.gossip_ms * 20;
            behaviour.request_ms = 30_000;
        }
        Ok(serde_json::to_vec(&settings)?)
    }

    fn chaos_workload(&self) -> Option<Arc<dyn Workload>> {
        Some(Arc::new(chaos::ModelWorkload))
    }

    async fn is_changing_members(&self, servers: &[SocketAddr]) -> Option<bool> {
        Some(!servers_agree(servers).await)
    }

    fn prepare_adoption(&self, data: &Path, first_pod: IpAddr) -> io::Result<()> {
        adoption::prepare(data, first_pod)
    }
}

/// Whether every server serves or has left, and each sees exactly those that serve as members.
async fn servers_agree(servers: &[SocketAddr]) -> bool {
    let mut rings = Vec::new();
    for &server in servers {
        match wire::ask(server, &Operation::Status, Duration::from_secs(1)).await {
            Ok(Answer::Status(status)) if status.mode == Mode::Normal => rings.push(status.ring),
            Ok(Answer::Status(status)) if status.mode == Mode::Left => {}
            Ok(_) | Err(_) => return false,
        }
    }
    rings.iter().all(|ring| {
        let mut members = ring.iter().filter(|member| member.status != RingStatus::Left);
        members.clone().count() == rings.len()
            && members.all(|member| member.status == RingStatus::Normal && member.up == Some(true))
    })
}

fn connect<'a>(contacts: &'a [SocketAddr], settings: &'a WriterSettings, limit: Duration) -> Connecting<'a> {
    Box::pin(async move {
        let table = Table::connect(contacts, &settings.keyspace, settings.row_bytes, limit).await?;
        let client: Box<dyn Client> = Box::new(table);
        Ok(client)
    })
}

#[async_trait]
impl Client for Table {
    async fn write(&self, number: u64) -> Result<(), ClientError> {
        Ok(Table::write(self, number).await?)
    }

    async fn read_all(&self) -> Result<BTreeSet<u64>, ClientError> {
        Ok(Table::read_all(self).await?)
    }
}
