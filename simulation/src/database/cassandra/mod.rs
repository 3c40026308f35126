//! Apache Cassandra.

mod bench;
mod chaos;
mod client;
pub mod datacenters;
pub(crate) mod distribution;
pub(crate) mod fuzz;
pub(crate) mod scenario;
pub(crate) mod tunnels;

use super::{ClientError, Entry, Pod, Server};
use crate::chaos::Workload;
use crate::sandbox::chapters::{self, Tour};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::ip_family;
use crate::sandbox::layout::Layout;
use crate::sandbox::process;
use crate::sandbox::secrets::{ADMIN_USER, PILOT_USER, create_passwords, has_passwords, secret};
use async_trait::async_trait;
use distribution::{CassandraHome, ensure_cassandra};
use driver_cassandra::{Ports, Run, Settings, Timing};
use scylla::client::session_builder::SessionBuilder;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

/// Its entry in the registry.
pub static ENTRY: Entry = Entry {
    name: "cassandra",
    client_port: 9042,
    help: "Apache Cassandra, fetched on first use",
    acknowledged: "rows acknowledged at QUORUM",
    refuses_root: false,
    find_server: |progress| Ok(Arc::new(ensure_cassandra(progress)?)),
    connect: client::connect,
    tour: Tour {
        subject: "real Apache Cassandra",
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
            chapters::RESTORE,
        ],
    },
    benchmarks: Some(bench::BENCHMARKS),
};

const MAIN_CLASS: &str = "CassandraDaemon";

/// The Cassandra servers among a launcher's children. The others are tools.
pub fn databases(launcher: u32) -> Vec<u32> {
    process::servers(launcher, |command_line| command_line.contains(MAIN_CLASS))
}

#[async_trait]
impl Server for CassandraHome {
    fn entry(&self) -> &'static Entry {
        &ENTRY
    }

    fn title(&self) -> String {
        format!("Apache Cassandra {}", self.version)
    }

    fn driver_settings(&self, pod: &Pod<'_>) -> io::Result<Vec<u8>> {
        let options = pod.options;
        let tagged = options.images.iter().find(|other| pod.image == format!("{}:{}", ENTRY.name, other.version));
        let home = tagged.unwrap_or(self);
        if std::env::var_os("PILOT_SANDBOX_SECURE").is_some() && !has_passwords(&options.layout) {
            create_passwords(&options.layout)?;
        }
        let existing_secret = |user| Some(secret(&options.layout, user)).filter(|secret| secret.exists());
        let mut settings = small_settings(home, pod.address, pod.data.clone(), pod.config.clone());
        settings.credentials = existing_secret(PILOT_USER);
        settings.superuser = existing_secret(ADMIN_USER);
        settings.overrides = pod.overrides.map(str::to_owned);
        settings.timing = if options.stock_timing { Timing::Stock } else { Timing::Short };
        if let Some(limit) = options.streaming {
            settings.overrides = Some(format!(
                "stream_throughput_outbound: {limit}MiB/s\nentire_sstable_stream_throughput_outbound: {limit}MiB/s\n"
            ));
        }
        Ok(serde_json::to_vec(&settings)?)
    }

    fn chaos_workload(&self) -> Option<Arc<dyn Workload>> {
        Some(Arc::new(chaos::CassandraWorkload::default()))
    }

    fn muted_log_targets(&self) -> &'static [&'static str] {
        &["scylla"]
    }

    async fn delete_rows(&self, contacts: &[SocketAddr], layout: &Layout) -> Result<(), ClientError> {
        let keyspace = self.writer_settings(layout)?.keyspace;
        let session = SessionBuilder::new().known_nodes_addr(contacts).disallow_shard_aware_port(true).build().await?;
        session.query_unpaged(format!("DROP KEYSPACE IF EXISTS {keyspace}"), &[]).await?;
        Ok(())
    }

    fn is_server_process(&self, command_line: &str) -> bool {
        command_line.contains(MAIN_CLASS)
    }

    fn stored_tables(&self, data: &Path) -> BTreeSet<String> {
        let keyspace = data.join("data").join(WriterSettings::default().keyspace);
        let tables = fs::read_dir(keyspace).into_iter().flatten().flatten();
        tables
            .filter(|table| fs::read_dir(table.path()).is_ok_and(|mut files| files.next().is_some()))
            .map(|table| table.file_name().to_string_lossy().into_owned())
            .collect()
    }

    fn cleanup_name(&self) -> &'static str {
        "nodetool cleanup"
    }
}

/// The settings of a server with a small heap, which shares this machine with others.
fn small_settings(home: &CassandraHome, address: IpAddr, data: PathBuf, config: PathBuf) -> Settings {
    let run = Run::Jars {
        java: home.java.clone(),
        lib: home.lib.clone(),
        jamm: home.jamm.clone(),
        tool_archive: home.tool_archive.clone(),
        server_archive: None,
    };
    let mut settings = Settings::new(run, data, config);
    settings.ports = Ports { jmx: jmx_port(address), ..Ports::default() };
    settings.heap = Some("256M".to_owned());
    settings.frugal = true;
    settings.jvm_options.clone_from(&home.jvm_options);
    settings
}

/// JMX listens on 127.0.0.1 whatever the pod's address is, so each pod needs a port of its own.
/// All are below 32768, where Linux begins to assign ports to outgoing connections.
fn jmx_port(address: IpAddr) -> u16 {
    let [octet, high, low] = ip_family::suffix(address);
    let number = u16::from(octet % 16) * 1024 + u16::from(high % 4) * 256 + u16::from(low);
    16_000 + number
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jmx_ports_are_not_ephemeral() {
        let highest = (0..=u8::MAX).map(|octet| jmx_port(IpAddr::from([127, octet, 255, 255]))).max();
        assert!(highest < Some(32_768), "{highest:?}");
    }
}
