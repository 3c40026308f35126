//! MongoDB replica sets.

mod bench;
mod chaos;
mod client;
mod distribution;
mod large_transaction;
mod life;
mod plain;
mod pymongo;
mod scenario;
mod servers;
mod tour;

pub(crate) use life::LIFE;
pub use scenario::lines;
pub use servers::Setup;

use super::Entry;
use crate::sandbox::chapters::Tour;

pub(crate) static ENTRY: Entry = Entry {
    name: "mongodb",
    client_port: 27017,
    help: "MongoDB, fetched on first use",
    acknowledged: "documents acknowledged by a majority",
    refuses_root: false,
    find_server: |progress| Setup::Plain.server(progress),
    connect: client::connect,
    tour: Tour { subject: "real MongoDB", chapters: tour::CHAPTERS },
    benchmarks: Some(bench::BENCHMARKS),
};
