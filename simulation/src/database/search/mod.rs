//! OpenSearch and Elasticsearch.

mod bench;
mod chaos;
pub(crate) mod client;
pub mod distribution;
pub mod scenario;
mod secure;
pub mod servers;
mod tour;

use super::{ClientError, Entry, Pod, Server};
use crate::chaos::Workload;
use crate::sandbox::chapters::Tour;
use crate::sandbox::client::WriterSettings;
use crate::sandbox::distribution::{FetchError, Progress};
use crate::sandbox::engine::pilot_command;
use crate::sandbox::layout::Layout;
use async_trait::async_trait;
use client::Rest;
use distribution::{Release, ensure_search};
use driver_search::Product;
use http::Method;
use serde_json::Value;
use servers::{ADMIN_USER, Servers};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

/// OpenSearch's entry in the registry.
pub static OPENSEARCH: Entry = Entry {
    name: "opensearch",
    client_port: 9200,
    help: "OpenSearch, fetched on first use",
    acknowledged: "documents acknowledged",
    refuses_root: true,
    find_server: |progress| find_server(Release::OPENSEARCH, progress),
    connect: client::connect,
    tour: Tour { subject: "real OpenSearch", chapters: tour::CHAPTERS },
    benchmarks: Some(bench::cli::BENCHMARKS),
};

/// Elasticsearch's entry in the registry.
pub static ELASTICSEARCH: Entry = Entry {
    name: "elasticsearch",
    help: "Elasticsearch, fetched on first use",
    find_server: |progress| find_server(Release::ELASTICSEARCH, progress),
    tour: Tour { subject: "real Elasticsearch", chapters: tour::CHAPTERS },
    benchmarks: None,
    ..OPENSEARCH
};

fn find_server(release: Release, progress: Progress) -> Result<Arc<dyn Server>, FetchError> {
    if std::env::var_os("PILOT_SANDBOX_SECURE").is_some() {
        return Ok(Arc::new(secure::servers(release.product, progress)?));
    }
    Ok(Arc::new(Servers::plain(ensure_search(release, progress)?)))
}

#[async_trait]
impl Server for Servers {
    fn entry(&self) -> &'static Entry {
        match self.product() {
            Product::OpenSearch => &OPENSEARCH,
            Product::Elasticsearch => &ELASTICSEARCH,
        }
    }

    fn title(&self) -> String {
        format!("{} {}", self.profile().title, self.first.release.version)
    }

    fn driver_settings(&self, pod: &Pod<'_>) -> io::Result<Vec<u8>> {
        let mut settings = self.settings(&pod.options.layout, pod.image, pod.overrides);
        settings.volume.clone_from(&pod.data);
        settings.config.clone_from(&pod.config);
        settings.pilot = pilot_command(pod.options)?;
        Ok(serde_json::to_vec(&settings)?)
    }

    fn prepare(&self, layout: &Layout) -> io::Result<()> {
        self.prepare_directory(layout)
    }

    fn adapt_stateful_set(&self, set: &mut Value) {
        self.adapt(set);
    }

    fn chaos_workload(&self) -> Option<Arc<dyn Workload>> {
        Some(Arc::new(chaos::SearchWorkload))
    }

    fn config_maps(&self) -> Vec<Value> {
        Vec::from_iter(self.resource(&self.pools))
    }

    fn writer_settings(&self, layout: &Layout) -> io::Result<WriterSettings> {
        self.client(layout, ADMIN_USER)
    }

    async fn delete_rows(&self, contacts: &[SocketAddr], layout: &Layout) -> Result<(), ClientError> {
        let settings = self.writer_settings(layout)?;
        let index = format!("/{}", settings.keyspace);
        Rest::new(contacts, &settings).ask(Method::DELETE, &index, Value::Null).await?;
        Ok(())
    }
}
