//! MySQL with Group Replication.

mod bench;
mod chaos;
mod client;
mod distribution;
mod life;
mod own_address;
mod plain;
mod pymysql;
mod scenario;
mod servers;
mod tour;

pub(crate) use life::LIFE;
pub use scenario::django::DJANGO;
pub use scenario::lines;
pub use servers::Setup;

use super::Entry;
use crate::sandbox::chapters::Tour;

pub(crate) static ENTRY: Entry = Entry {
    name: "mysql",
    client_port: 3306,
    help: "MySQL with Group Replication, fetched on first use",
    acknowledged: "rows committed by the group",
    refuses_root: false,
    find_server: |progress| Setup::Plain.server(progress),
    connect: client::connect,
    tour: Tour { subject: "real MySQL", chapters: tour::CHAPTERS },
    benchmarks: Some(bench::BENCHMARKS),
};
