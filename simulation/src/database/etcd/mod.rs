//! etcd.

mod bench;
mod chaos;
mod client;
mod distribution;
mod etcdctl;
mod gateway;
mod plain;
mod scenario;
mod servers;
mod tour;

pub use scenario::lines;
pub use servers::Setup;

use super::Entry;
use crate::sandbox::chapters::Tour;
use crate::sandbox::{addresses, secrets};

const PEER_PORT: u16 = 2380;

pub(crate) static ENTRY: Entry = Entry {
    name: "etcd",
    client_port: 2379,
    help: "etcd, fetched on first use",
    acknowledged: "keys acknowledged",
    refuses_root: false,
    find_server: |progress| Setup::Plain.server(progress),
    connect: client::connect,
    tour: Tour { subject: "real etcd", chapters: tour::CHAPTERS },
    benchmarks: Some(bench::BENCHMARKS),
};
