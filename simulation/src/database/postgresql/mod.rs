//! PostgreSQL, whose primary the pilots elect.

mod bench;
mod chaos;
mod client;
mod distribution;
mod life;
mod plain;
mod scenario;
mod schedules;
mod servers;
mod sql;
mod tour;

pub(crate) use life::LIFE;
pub use scenario::debian::DEBIAN;
pub use scenario::django::DJANGO;
pub use scenario::lines;
pub use schedules::SCHEDULES;
pub use servers::Setup;

use super::Entry;
use crate::sandbox::chapters::Tour;

pub(crate) static ENTRY: Entry = Entry {
    name: "postgresql",
    client_port: 5432,
    help: "PostgreSQL with quorum commit, fetched on first use",
    acknowledged: "rows committed on a majority",
    refuses_root: true,
    find_server: |progress| Setup::Plain.server(progress),
    connect: client::connect,
    tour: Tour { subject: "real PostgreSQL", chapters: tour::CHAPTERS },
    benchmarks: Some(bench::BENCHMARKS),
};
