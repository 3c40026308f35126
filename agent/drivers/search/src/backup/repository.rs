//! The snapshot repository for a backup destination, and the server settings that it needs.

use super::Backups;
use super::api::Api;
use crate::Product;
use driver_core::backup::{Destination, Provider, Result};
use hyper::Method;
use protocol::backup::Failure;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use steps::backup::StepRun;

const BANDWIDTH: &str = "max_snapshot_bytes_per_sec";
/// The settings that say where a repository is.
const PLACE: [&str; 4] = ["location", "bucket", "container", "base_path"];
/// The most repositories of one cluster. The servers cannot list folders, so a new cluster looks for each.
const MOST: u8 = 8;

/// A folder of repositories, below the destination.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Folder(String);

impl Folder {
    /// The folder that is named after the cluster alone, without its ID.
    pub(super) fn of_name(name: &str) -> Self {
        Self(name.to_owned())
    }

    /// Credentials may be limited to the name's folder, so all others are inside it.
    pub(super) fn below(&self, name: &str) -> Self {
        Self(format!("{}/{name}", self.0))
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }
}

/// One of a cluster's repositories. It has more than one only after damage.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Repository {
    /// Whether it is the read-only repository of a restore that names its cluster.
    pub(super) is_source: bool,
    /// Whether it is a read-only repository in the shared folder, where this cluster has left backups.
    #[serde(default)]
    pub(super) is_earlier: bool,
    pub(super) number: u8,
}

impl Repository {
    pub(super) const OWN: Self = Self { is_source: false, is_earlier: false, number: 1 };
    pub(super) const SOURCE: Self = Self { is_source: true, ..Self::OWN };
    pub(super) const EARLIER: Self = Self { is_earlier: true, ..Self::OWN };

    /// All that its cluster can have.
    pub(super) fn series(self) -> impl Iterator<Item = Self> {
        (1..=MOST).map(move |number| Self { number, ..self })
    }

    pub(super) fn name(self) -> String {
        let name = if self.is_source {
            "pilotmesh-source"
        } else if self.is_earlier {
            "pilotmesh-earlier"
        } else {
            "pilotmesh"
        };
        if self.number == 1 { name.to_owned() } else { format!("{name}-{}", self.number) }
    }

    /// Its path in the API.
    pub(super) fn path(self) -> String {
        format!("/_snapshot/{}", self.name())
    }

    /// The path of one of its snapshots.
    pub(super) fn snapshot(self, name: &str) -> String {
        format!("{}/{name}", self.path())
    }

    /// Credentials may be limited to the cluster's folder, so the further repositories are inside it.
    fn folder(self, cluster: &Folder) -> Folder {
        if self.number == 1 { cluster.clone() } else { cluster.below(&format!("repository-{}", self.number)) }
    }

    /// The repository that this cluster writes to in the same place, if any.
    pub(super) async fn as_own(self, api: &mut Api) -> Result<Option<Self>> {
        if !self.is_source {
            return Ok(Some(self));
        }
        let own = Self { is_source: false, ..self };
        let read = self.read(api).await?;
        let written = own.read(api).await?;
        let is_same = |name: &&str| read["settings"][name] == written["settings"][name];
        Ok((read["type"] == written["type"] && PLACE.iter().all(is_same)).then_some(own))
    }

    /// Its type and settings. Null if it is not registered.
    async fn read(self, api: &mut Api) -> Result<Value> {
        Ok(api.get(&self.path()).await?[self.name()].take())
    }
}

pub(super) async fn names(api: &mut Api, path: &str) -> Result<Vec<String>> {
    let snapshots = api.snapshots(&format!("{path}/_all?verbose=false&filter_path=snapshots.snapshot")).await?;
    Ok(snapshots.into_iter().map(|snapshot| snapshot.snapshot).collect())
}

/// `first`, and the further repositories that the servers know. For the cluster's own, those include the earlier ones.
pub(super) async fn registered(api: &mut Api, first: Repository) -> Result<Vec<Repository>> {
    let known = api.get("/_snapshot").await?;
    let mut repositories: Vec<Repository> = first.series().collect();
    if !first.is_source {
        repositories.extend(Repository::EARLIER.series());
    }
    repositories.retain(|repository| *repository == first || known.get(repository.name()).is_some());
    Ok(repositories)
}

impl Backups {
    /// The server settings that the destination needs.
    pub(crate) fn server_settings(&self) -> Vec<(&'static str, String)> {
        let storage = &self.settings.storage;
        let Some(destination) = &storage.destination else { return Vec::new() };
        let endpoint = storage.endpoint.as_ref().map(|uri| uri.to_string().trim_end_matches('/').to_owned());
        let settings = match destination.provider {
            Provider::Folder => vec![("path.repo", Some(format!("/{}", destination.path)))],
            Provider::S3 => vec![
                ("s3.client.default.path_style_access", endpoint.as_ref().map(|_| true.to_string())),
                ("s3.client.default.endpoint", endpoint.or_else(|| self.regional_endpoint())),
                ("s3.client.default.region", storage.region.clone()),
            ],
            Provider::Gcs => vec![("gcs.client.default.endpoint", endpoint)],
            Provider::Azure => vec![("azure.client.default.endpoint_suffix", self.azure_suffix())],
        };
        settings.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
    }

    /// Without an endpoint, OpenSearch sends the requests for every region to the global one.
    fn regional_endpoint(&self) -> Option<String> {
        if self.product != Product::OpenSearch {
            return None;
        }
        let region = self.settings.storage.region.as_ref()?;
        let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
        Some(format!("https://s3.{region}.{domain}"))
    }

    /// The servers take only the part of an Azure endpoint that follows `ACCOUNT.blob.`.
    fn azure_suffix(&self) -> Option<String> {
        let (_, suffix) = self.settings.storage.endpoint.as_ref()?.host()?.split_once(".blob.")?;
        Some(suffix.to_owned())
    }

    pub(super) async fn register(
        &self,
        api: &mut Api,
        repository: Repository,
        folder: &Folder,
        run: &StepRun,
    ) -> Result<()> {
        let known = repository.read(api).await?;
        let wanted = self.definition(api, repository, folder, run).await?;
        // The server refuses to register a repository that is in use, even with the same settings.
        if known["type"] == wanted["type"] && known["settings"] == wanted["settings"] {
            return Ok(());
        }
        match api.send(Method::PUT, &repository.path(), Some(wanted)).await {
            // Elasticsearch registers it before it reads its list of snapshots. A corrupt one must not hide the others.
            Err(error) if error.permanent && error.server_text.contains("repository data") => Ok(()),
            result => result.map(drop),
        }
    }

    /// Whether the servers know it in this folder of the current destination.
    pub(super) async fn is_registered(
        &self,
        api: &mut Api,
        repository: Repository,
        folder: &Folder,
        run: &StepRun,
    ) -> Result<bool> {
        let known = repository.read(api).await?;
        let (kind, place) = self.place(repository, folder, run)?;
        let mut settings = place.as_object().into_iter().flatten();
        Ok(known["type"] == kind && settings.all(|(name, value)| known["settings"][name] == *value))
    }

    /// The request that registers it. What a user has added to the first repository applies to all.
    pub(super) async fn definition(
        &self,
        api: &mut Api,
        repository: Repository,
        folder: &Folder,
        run: &StepRun,
    ) -> Result<Value> {
        let (kind, mut own) = self.place(repository, folder, run)?;
        own["readonly"] = json!((repository.is_source || repository.is_earlier).to_string());
        own[BANDWIDTH] = json!(run.bandwidth.map(|bandwidth| format!("{bandwidth}b")));
        let first = Repository { number: 1, is_earlier: false, ..repository }.read(api).await?;
        let known = if first["type"] == kind { &first["settings"] } else { &Value::Null };
        Ok(json!({ "type": kind, "settings": merged(self.product, kind, known, &own) }))
    }

    fn place(&self, repository: Repository, folder: &Folder, run: &StepRun) -> Result<(&'static str, Value)> {
        let storage = self.settings.storage_for(&run.task.work);
        let destination = storage.destination.as_ref().ok_or_else(|| Failure::permanent("no destination is set"))?;
        if destination.provider == Provider::Azure && storage.endpoint.is_some() && self.azure_suffix().is_none() {
            let why = "the server cannot use this Azure endpoint: give one like https://ACCOUNT.blob.core.windows.net";
            return Err(Failure::permanent(why));
        }
        Ok(location(destination, repository.folder(folder).as_str()))
    }
}

/// The repository's type, and the settings that say where it is.
fn location(destination: &Destination, folder: &str) -> (&'static str, Value) {
    let path = format!("{}/{folder}", destination.path);
    let (bucket, path) = (&destination.bucket, path.trim_start_matches('/'));
    match destination.provider {
        Provider::Folder => ("fs", json!({ "location": format!("/{path}") })),
        Provider::S3 => ("s3", json!({ "bucket": bucket, "base_path": path })),
        Provider::Gcs => ("gcs", json!({ "bucket": bucket, "base_path": path })),
        Provider::Azure => ("azure", json!({ "container": bucket, "base_path": path })),
    }
}

/// The pilots' settings, over those that a user has added to the repository. A null removes a setting.
fn merged(product: Product, kind: &str, known: &Value, own: &Value) -> Value {
    let mut settings = Map::new();
    // OpenSearch 3.8 would ask for AES256, which a storage server without a key service rejects.
    if product == Product::OpenSearch && kind == "s3" {
        settings.insert("server_side_encryption_type".to_owned(), json!("bucket_default"));
    }
    for layer in [known, own] {
        settings.extend(layer.as_object().cloned().unwrap_or_default());
    }
    settings.retain(|_, value| !value.is_null());
    settings.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::backup::{BackupSettings, StorageArgs};

    fn server_settings(product: Product, destination: &str, endpoint: Option<&str>) -> Value {
        let storage = StorageArgs {
            destination: Some(destination.parse().unwrap()),
            endpoint: endpoint.map(|endpoint| endpoint.parse().unwrap()),
            region: Some("eu-central-1".to_owned()),
            ..StorageArgs::default()
        };
        let settings = BackupSettings {
            storage,
            namespace: String::new(),
            cluster: String::new(),
            pod: String::new(),
            restore_from: None,
            restore_storage: None,
            follow: None,
            workspace: "/".into(),
        };
        Backups::new(product, Default::default(), settings).server_settings().into_iter().collect()
    }

    #[test]
    fn endpoints_reach_the_server() {
        let s3 = "s3.client.default.endpoint";
        assert_eq!(server_settings(Product::OpenSearch, "s3://b", None)[s3], "https://s3.eu-central-1.amazonaws.com");
        assert_eq!(server_settings(Product::OpenSearch, "s3://b", Some("http://minio:9000"))[s3], "http://minio:9000");
        assert_eq!(server_settings(Product::Elasticsearch, "s3://b", None)[s3], Value::Null);
        assert_eq!(
            server_settings(Product::OpenSearch, "az://b", Some("https://shop.blob.core.usgovcloudapi.net")),
            json!({ "azure.client.default.endpoint_suffix": "core.usgovcloudapi.net" })
        );
    }

    #[test]
    fn settings_that_a_user_added_are_kept() {
        let own = json!({ "bucket": "new", BANDWIDTH: null });
        let first = merged(Product::OpenSearch, "s3", &Value::Null, &own);
        assert_eq!(first, json!({ "bucket": "new", "server_side_encryption_type": "bucket_default" }));
        let known = json!({ "bucket": "old", "server_side_encryption_type": "aws:kms", BANDWIDTH: "1b" });
        let later = merged(Product::OpenSearch, "s3", &known, &own);
        assert_eq!(later, json!({ "bucket": "new", "server_side_encryption_type": "aws:kms" }));
    }
}
