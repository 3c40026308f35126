//! Finds and reads the backups in a destination.

use super::fetch::Source;
use super::file_list::{FileList, StoredManifest};
use super::format::{Manifest, Marker, VERSION};
use super::keys::{Cipher, Keys};
use super::meter::REQUESTS;
use super::store::Store;
use super::{Result, StorageArgs};
use futures_util::future::try_join_all;
use policies::job::backup::request::check_name;
use protocol::backup::{Assignment, BackupTask, Failure, LATEST};
use protocol::cause::bad_object;
use protocol::restore::RestoreStep;
use protocol::restore::log_target::LogTarget;
use serde::Serialize;
use std::io::{BufReader, BufWriter, Read, Write};

/// The limit for a decompressed manifest, in bytes. In format 1, a terabyte of data needs about 20 MB.
const LARGEST_MANIFEST: u64 = 256 << 20;

/// A backup destination with its keys.
///
/// Each cluster writes to a folder of its own, its *home*: `NAME/CLUSTER-ID`.
pub struct Repository {
    pub(super) store: Store,
    pub(super) keys: Keys,
}

/// A complete backup.
#[derive(Debug, Clone)]
pub struct Backup {
    /// The folder of the cluster that took it.
    pub home: String,
    /// What it consists of.
    pub marker: Marker,
}

impl Backup {
    /// The ID of the cluster that took it.
    pub fn cluster_id(&self) -> &str {
        self.home.rsplit('/').next().unwrap_or_default()
    }

    /// Tells its cluster from others of the same name.
    pub fn describe_as_newest(&self) -> String {
        let Marker { name, namespace, .. } = &self.marker;
        format!("{} in namespace {namespace} has backup {name} of {} KiB", self.home, self.marker.summary().bytes >> 10)
    }
}

impl Repository {
    /// Reads the credentials and keys. It makes no request yet.
    ///
    /// # Errors
    /// If they are missing or invalid.
    pub fn open(args: &StorageArgs) -> Result<Self> {
        Ok(Self { store: Store::open(args)?, keys: Keys::read(args.encryption_keys.as_deref())? })
    }

    /// The complete backups of one cluster, oldest first.
    ///
    /// # Errors
    /// If one of their markers cannot be read.
    pub async fn list(&self, home: &str) -> Result<Vec<Backup>> {
        let mut backups = Vec::new();
        for names in self.store.names(&format!("{home}/complete")).await?.chunks(REQUESTS) {
            let reads = names.iter().map(|name| self.read_marker(home, name.trim_end_matches(".json")));
            backups.extend(try_join_all(reads).await?.into_iter().flatten());
        }
        backups.sort_by_key(|backup| backup.marker.generation);
        Ok(backups)
    }

    /// The homes of all clusters that have had this name.
    ///
    /// # Errors
    /// If the destination cannot be listed.
    pub async fn homes(&self, cluster: &str) -> Result<Vec<String>> {
        Ok(self.store.folders(cluster).await?.iter().map(|id| format!("{cluster}/{id}")).collect())
    }

    /// A backup by name, or the newest, in one of these homes.
    ///
    /// # Errors
    /// If there is none, or if several clusters have one.
    pub async fn find(&self, homes: &[String], name: &str) -> Result<Backup> {
        let mut found = Vec::new();
        for home in homes {
            found.extend(if name == LATEST {
                self.list(home).await?.pop()
            } else {
                self.read_marker(home, name).await?
            });
        }
        let destination = &self.store.destination;
        if found.len() > 1 {
            found.sort_by_key(|backup| std::cmp::Reverse(backup.marker.created));
            let clusters: Vec<String> = found.iter().map(Backup::describe_as_newest).collect();
            return Err(Failure::permanent(format!(
                "`{name}` is ambiguous, because {} clusters have had that name: name the backup, or the cluster as \
                 NAME/CLUSTER-ID. {}",
                found.len(),
                clusters.join("; ")
            )));
        }
        found.pop().ok_or_else(|| {
            Failure::permanent(format!(
                "{destination} has no complete backup `{name}` of that cluster: check both names with `pilot backup list`"
            ))
        })
    }

    /// The backup that a task of the cluster with this name is about. A name may be that of an earlier cluster's backup,
    /// unless this cluster has one of that name: two datacenters with the same schedule name their backups alike.
    ///
    /// # Errors
    /// As [`Self::find`], if its key is not configured, or if the log archive does not lead to the task's target time.
    pub async fn find_for(&self, own_cluster: &str, task: &Assignment) -> Result<Backup> {
        let work = &task.work;
        let name = work.backup();
        let source = work.source();
        let cluster = source.cluster.as_deref().unwrap_or(own_cluster);
        let own_home = format!("{own_cluster}/{}", task.cluster);
        let is_own = source.cluster.is_none()
            && source.id.is_none()
            && (name == LATEST || self.read_marker(&own_home, name).await?.is_some());
        let homes = match &source.id {
            Some(id) => vec![format!("{cluster}/{id}")],
            None if is_own => vec![own_home],
            None => self.homes(cluster).await?,
        };
        let backup = self.find(&homes, name).await?;
        // The plan has found the way through the log, which takes many requests. The replay checks it again.
        let is_planned = matches!(work, BackupTask::Restore { .. }) && task.restore_step() > Some(RestoreStep::Plan);
        if is_planned && name != LATEST {
            return self.check_key(&backup).map(|()| backup);
        }
        match work.log_target()? {
            Some(LogTarget::Time(target)) => self.find_base(&backup.home, name, target).await,
            Some(LogTarget::Before(mark)) => self.find_base_before(&backup.home, name, mark).await,
            None => self.check_key(&backup).map(|()| backup),
        }
    }

    /// A backup's schema and roles, without its files. The roles are those of the first member that could read them.
    ///
    /// # Errors
    /// As [`Self::manifest`].
    pub async fn catalog(&self, backup: &Backup) -> Result<Manifest> {
        let mut catalog = Manifest::default();
        for host in backup.marker.members.keys() {
            (catalog, _) = self.open_manifest(&backup.home, &backup.marker.name, host, self.cipher(backup)?).await?;
            if !catalog.roles.is_empty() {
                break;
            }
        }
        Ok(catalog)
    }

    pub(super) async fn read_marker(&self, home: &str, name: &str) -> Result<Option<Backup>> {
        let key = format!("{home}/complete/{name}.json");
        let Some(json) = self.store.get(&key).await? else { return Ok(None) };
        let corrupt = || {
            Failure::permanent(format!("{key} is corrupt: recover it, or remove it from {}", self.store.destination))
        };
        let json: serde_json::Value = serde_json::from_slice(&json).map_err(|_| corrupt())?;
        if let Some(format) = json["format"].as_u64().filter(|format| !(1..=u64::from(VERSION)).contains(format)) {
            return Err(Failure::permanent(format!(
                "{key} has format {format}, but this pilot reads up to {VERSION}: upgrade it"
            )));
        }
        let marker: Marker = serde_json::from_value(json).map_err(|_| corrupt())?;
        let names = marker.members.iter().flat_map(|(host, summary)| [host, &summary.member.pod]).chain([&marker.name]);
        if marker.name != name || marker.members.is_empty() || names.into_iter().any(|name| check_name(name).is_err()) {
            return Err(corrupt());
        }
        Ok(Some(Backup { home: home.to_owned(), marker }))
    }

    pub(super) fn cipher(&self, backup: &Backup) -> Result<Cipher<'_>> {
        self.keys.find(backup.marker.key_id.as_deref())
    }

    /// Where a member's chunks are read from.
    pub(super) fn source<'a>(&'a self, backup: &'a Backup, host: &'a str) -> Result<Source<'a>> {
        Ok(Source { store: &self.store, cipher: self.cipher(backup)?, home: &backup.home, host })
    }

    /// Checks that a backup's key is configured.
    ///
    /// # Errors
    /// If it is not.
    pub(crate) fn check_key(&self, backup: &Backup) -> Result<()> {
        self.cipher(backup).map(drop)
    }

    /// One member's manifest, with all its files in memory.
    ///
    /// # Errors
    /// If it is missing or corrupt, or its key is not configured.
    pub async fn manifest(&self, backup: &Backup, host: &str) -> Result<Manifest> {
        self.read_manifest(&backup.home, &backup.marker.name, host, self.cipher(backup)?).await
    }

    pub(super) async fn read_manifest(
        &self,
        home: &str,
        name: &str,
        host: &str,
        cipher: Cipher<'_>,
    ) -> Result<Manifest> {
        let (mut manifest, list) = self.open_manifest(home, name, host, cipher).await?;
        let mut sections = Source { store: &self.store, cipher, home, host }.sections(list.sections);
        while let Some(loaded) = sections.next_intact().await? {
            manifest.files.extend(loaded.section.into_files());
        }
        Ok(manifest)
    }

    pub(super) async fn file_list(&self, backup: &Backup, host: &str) -> Result<FileList> {
        let (_, list) = self.open_manifest(&backup.home, &backup.marker.name, host, self.cipher(backup)?).await?;
        Ok(list)
    }

    /// A manifest without its files, and their list.
    pub(super) async fn open_manifest(
        &self,
        home: &str,
        name: &str,
        host: &str,
        cipher: Cipher<'_>,
    ) -> Result<(Manifest, FileList)> {
        let key = format!("manifests/{name}/{host}");
        let decode = |stored: Vec<u8>| {
            let compressed = cipher.decrypt(key.as_bytes(), stored)?;
            let json = zstd::Decoder::new(compressed.as_slice()).ok()?.take(LARGEST_MANIFEST);
            let manifest: StoredManifest = serde_json::from_reader(BufReader::new(json)).ok()?;
            manifest.split()
        };
        let manifest = self.store.get(&format!("{home}/{key}")).await?.and_then(decode);
        manifest.ok_or_else(|| bad_object(format!("{home}/{key} is missing or corrupt, so backup {name} is unusable")))
    }

    pub(super) async fn write_manifest(
        &self,
        home: &str,
        name: &str,
        host: &str,
        manifest: &impl Serialize,
    ) -> Result<()> {
        let compress = || {
            let mut encoder = zstd::Encoder::new(Vec::new(), 1)?;
            encoder.include_checksum(true)?;
            let mut writer = BufWriter::new(&mut encoder);
            serde_json::to_writer(&mut writer, manifest)?;
            writer.flush()?;
            drop(writer);
            encoder.finish()
        };
        let key = format!("manifests/{name}/{host}");
        let stored = self.keys.current().encrypt(key.as_bytes(), compress().map_err(Failure::transient)?)?;
        self.store.put(&format!("{home}/{key}"), stored).await
    }
}
