//! Finds a cluster's repositories, and chooses the one for the next backup.
//!
//! The snapshots of a repository share files, and the servers never read a file before they reuse it. So after damage,
//! backups go to an empty repository. The damaged one still restores what is whole, until retention has emptied it.

use super::api::Api;
use super::catalog::{self, Catalog};
use super::repository::{Folder, Repository, names, registered};
use super::{Backups, damage};
use driver_core::backup::Result;
use hyper::Method;
use protocol::backup::Failure;
use protocol::cause::bad_object;
use serde_json::Value;
use steps::backup::StepRun;

/// A repository that is registered only for a moment, to read a folder without the servers' cache.
pub(super) const PROBE: &str = "/_snapshot/pilotmesh-probe";
/// How often a list of snapshots is read before it counts as lost. Another tool's snapshot can replace it during a reading.
const LIST_READINGS: usize = 3;
/// The servers' words for a folder whose files they cannot list.
const CANNOT_LIST: &str = "Could not determine repository generation";

/// The folder that this cluster writes to, and what all its repositories hold.
pub(super) struct Own {
    folder: Folder,
    pub(super) catalog: Catalog,
}

impl Backups {
    /// Registers `first` and the further repositories in this folder.
    pub(super) async fn open(&self, api: &mut Api, first: Repository, folder: &Folder, run: &StepRun) -> Result<()> {
        // `first` is registered last, so that an interrupted search starts again.
        if first.is_source || !self.is_registered(api, first, folder, run).await? {
            for repository in first.series().skip(1) {
                if self.has_snapshots(api, repository, folder, run).await? {
                    self.register(api, repository, folder, run).await?;
                } else if !api.get(&repository.path()).await?.is_null() {
                    api.delete(&repository.path()).await?;
                }
            }
        }
        for repository in registered(api, first).await?.into_iter().filter(|repository| !repository.is_earlier) {
            self.register(api, repository, folder, run).await?;
        }
        Ok(())
    }

    /// The request that registers one of the repositories with this cluster's backups.
    async fn own_definition(&self, api: &mut Api, repository: Repository, own: &Own, run: &StepRun) -> Result<Value> {
        let folder = if repository.is_earlier { &self.shared_folder(run) } else { &own.folder };
        self.definition(api, repository, folder, run).await
    }

    /// Fails unless a new cluster would find this snapshot.
    pub(super) async fn require_listed(&self, api: &mut Api, own: &Own, name: &str, run: &StepRun) -> Result<()> {
        let lists = self.stored_lists(api, own, run).await?;
        if lists.iter().flatten().any(|listed| listed == name) {
            return Ok(());
        }
        Err(bad_object(format!(
            "no list of snapshots has `{name}`, so a new cluster would not find this backup: check its name, or take \
             another. Now {}",
            catalog::holdings(&lists)
        )))
    }

    /// The names in each repository's list of snapshots, as a new cluster would read them. This one uses its cache.
    pub(super) async fn stored_lists(&self, api: &mut Api, own: &Own, run: &StepRun) -> Result<Vec<Vec<String>>> {
        let mut lists = Vec::new();
        for repository in registered(api, Repository::OWN).await? {
            lists.push(self.stored_list(api, repository, own, run).await?);
        }
        Ok(lists)
    }

    /// Marks the repository if its list lacks a cached backup. The cache stays, because it can still restore that one.
    async fn stored_list(
        &self,
        api: &mut Api,
        repository: Repository,
        own: &Own,
        run: &StepRun,
    ) -> Result<Vec<String>> {
        let cached = own.catalog.backups_in(repository);
        let definition = self.own_definition(api, repository, own, run).await?;
        let mut names = Vec::new();
        for _ in 0..LIST_READINGS {
            names = match stored_names(api, definition.clone()).await? {
                Ok(names) => names,
                Err(error) if !error.permanent => return Err(error),
                Err(error) => {
                    tracing::debug!(%error, "cannot read the list of snapshots in {}", repository.name());
                    Vec::new()
                }
            };
            if cached.iter().all(|name| names.contains(name)) {
                return Ok(names);
            }
            // An outage of the storage ends here.
            api.send(Method::POST, &format!("{}/_verify", repository.path()), None).await?;
        }
        tracing::warn!("the list of snapshots in repository {} is lost or corrupt", repository.name());
        damage::mark(api, repository, &[]).await?;
        Ok(names)
    }

    async fn has_snapshots(
        &self,
        api: &mut Api,
        repository: Repository,
        folder: &Folder,
        run: &StepRun,
    ) -> Result<bool> {
        let definition = self.definition(api, repository, folder, run).await?;
        match stored_names(api, definition.clone()).await? {
            Ok(names) => Ok(!names.is_empty()),
            Err(error) if is_missing_folder(&definition, &error) => Ok(false),
            Err(error) if is_unreadable(&error) => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Registers and reads the repositories with this cluster's backups.
    pub(super) async fn own(&self, api: &mut Api, run: &StepRun) -> Result<Own> {
        let folder = self.open_own(api, run).await?;
        let repositories = registered(api, Repository::OWN).await?;
        match Catalog::read(api, &repositories).await {
            Ok(catalog) if catalog.is_whole() => return Ok(Own { folder, catalog }),
            Err(error) if !error.permanent => return Err(error),
            Ok(_) | Err(_) => {}
        }
        let mut own = Own { folder, catalog: Catalog::default() };
        for repository in &repositories {
            self.inspect(api, *repository, &own, run).await?;
        }
        own.catalog = Catalog::read(api, &repositories).await?;
        Ok(own)
    }

    /// Marks a repository whose list of snapshots does not match its files, and makes the servers read it again.
    async fn inspect(&self, api: &mut Api, repository: Repository, own: &Own, run: &StepRun) -> Result<()> {
        match catalog::list(api, &repository.path()).await {
            Ok(listing) if listing.unreadable.is_empty() => return Ok(()),
            Err(error) if !error.permanent => return Err(error),
            Ok(_) | Err(_) => {}
        }
        // The servers cache the list, and disable a repository that has changed, until it is registered again. That also
        // tests the storage, so an outage ends here and is not taken for damage.
        let definition = self.own_definition(api, repository, own, run).await?;
        api.delete(&repository.path()).await?;
        api.send(Method::PUT, &format!("{}?verify=false", repository.path()), Some(definition)).await?;
        api.send(Method::POST, &format!("{}/_verify", repository.path()), None).await?;
        damage::mark(api, repository, &[]).await
    }

    /// The repository of the newest backup, or an empty one if that is damaged.
    pub(super) async fn choose(&self, api: &mut Api, own: &Own, run: &StepRun) -> Result<Repository> {
        let current = own.catalog.repository_of_newest(run.task.cluster.as_str()).unwrap_or(Repository::OWN);
        let mut damaged = Vec::new();
        for repository in registered(api, Repository::OWN).await? {
            if !repository.is_earlier && damage::marked(api, repository).await?.is_some() {
                damaged.push(repository);
            }
        }
        // The cluster state may name damage that a release before 0.4.0 has found, and has not marked.
        if damaged.is_empty() && run.task.work.scope().fresh {
            damage::mark(api, current, &[]).await?;
        } else if !damaged.contains(&current) {
            return Ok(current);
        }
        for repository in Repository::OWN.series() {
            self.register(api, repository, &own.folder, run).await?;
            match names(api, &repository.path()).await {
                Ok(names) if names.is_empty() => return damage::clear(api, repository).await.map(|()| repository),
                Err(error) if !error.permanent => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        Err(Failure::permanent(format!(
            "the snapshot repository {} is damaged, and all others still hold snapshots: check the storage, then remove \
             the oldest backups with `pilot backup delete`, or set another destination",
            current.name()
        )))
    }
}

/// Reads the names of a repository's snapshots from the storage. The inner result is that of the reading itself.
pub(super) async fn stored_names(api: &mut Api, definition: Value) -> Result<Result<Vec<String>>> {
    register_probe(api, definition, true).await?;
    let listed = names(api, PROBE).await;
    api.delete(PROBE).await?;
    Ok(listed)
}

pub(super) async fn register_probe(api: &mut Api, mut definition: Value, is_read_only: bool) -> Result<()> {
    definition["settings"]["readonly"] = is_read_only.to_string().into();
    api.send(Method::PUT, &format!("{PROBE}?verify=false"), Some(definition)).await.map(drop)
}

/// OpenSearch cannot list a folder that does not exist.
pub(super) fn is_missing_folder(definition: &Value, error: &Failure) -> bool {
    definition["type"] == "fs" && error.server_text.contains(CANNOT_LIST)
}

/// Whether the storage answers, and the repository has a list of snapshots that cannot be read.
pub(super) fn is_unreadable(error: &Failure) -> bool {
    error.permanent && !error.server_text.contains(CANNOT_LIST)
}

/// The repository that has this snapshot, or else one that can say that it does not.
pub(super) async fn locate(api: &mut Api, first: Repository, name: &str) -> Result<Repository> {
    let repositories = registered(api, first).await?;
    if let [only] = repositories[..] {
        return Ok(only);
    }
    let mut fallback = first;
    let mut failure = None;
    for repository in repositories {
        match names(api, &repository.path()).await {
            Ok(names) if names.iter().any(|known| known == name) => return Ok(repository),
            Ok(_) => fallback = repository,
            Err(error) if error.permanent && damage::marked(api, repository).await?.is_some() => {}
            Err(error) => failure = Some(error),
        }
    }
    failure.map_or(Ok(fallback), Err)
}
