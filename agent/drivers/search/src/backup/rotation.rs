//! Finds a cluster's repositories, and chooses the one for the next backup.
//!
//! The snapshots of a repository share files, and the servers never read a file before they reuse it. So after damage,
//! backups go to an empty repository. The damaged one still restores what is whole, until retention has emptied it.

use super::api::Api;
use super::catalog::{self, Catalog};
use super::repository::Repository;
use super::{Backups, damage};
use driver_core::backup::Result;
use hyper::Method;
use protocol::backup::Failure;
use protocol::internal::backup_scope::Scope;
use protocol::internal::cause::bad_object;
use serde_json::Value;
use steps::backup::StepRun;

/// A read-only repository that shows which snapshots a folder has.
const PROBE: &str = "/_snapshot/pilotmesh-probe";
/// How often a list of snapshots is read before it counts as lost. Another tool's snapshot can replace it during a reading.
const LIST_READINGS: usize = 3;

impl Backups {
    /// Registers `first` and the further repositories at its destination, and returns them all.
    pub(super) async fn open(&self, api: &mut Api, first: Repository, run: &StepRun) -> Result<Vec<Repository>> {
        // `first` is registered last, so that an interrupted search starts again.
        if first.is_source || !self.is_registered(api, first, run).await? {
            for repository in first.series().skip(1) {
                if self.has_snapshots(api, repository, run).await? {
                    self.register(api, repository, run).await?;
                } else if !api.get(&repository.path()).await?.is_null() {
                    api.delete(&repository.path()).await?;
                }
            }
        }
        let repositories = registered(api, first).await?;
        for repository in &repositories {
            self.register(api, *repository, run).await?;
        }
        Ok(repositories)
    }

    /// Fails unless a new cluster would find this snapshot.
    pub(super) async fn require_listed(
        &self,
        api: &mut Api,
        catalog: &Catalog,
        name: &str,
        run: &StepRun,
    ) -> Result<()> {
        let lists = self.stored_lists(api, catalog, run).await?;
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
    pub(super) async fn stored_lists(
        &self,
        api: &mut Api,
        catalog: &Catalog,
        run: &StepRun,
    ) -> Result<Vec<Vec<String>>> {
        let mut lists = Vec::new();
        for repository in registered(api, Repository::OWN).await? {
            lists.push(self.stored_list(api, repository, &catalog.backups_in(repository), run).await?);
        }
        Ok(lists)
    }

    /// Marks the repository if its list lacks a `cached` backup. The cache stays, because it can still restore that one.
    async fn stored_list(
        &self,
        api: &mut Api,
        repository: Repository,
        cached: &[&String],
        run: &StepRun,
    ) -> Result<Vec<String>> {
        let definition = self.definition(api, repository, run).await?;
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

    async fn has_snapshots(&self, api: &mut Api, repository: Repository, run: &StepRun) -> Result<bool> {
        let definition = self.definition(api, repository, run).await?;
        let is_folder = definition["type"] == "fs";
        match stored_names(api, definition).await? {
            Ok(names) => Ok(!names.is_empty()),
            Err(error) if error.server_text.contains("Could not determine repository generation") => {
                // OpenSearch cannot list a folder that does not exist.
                if is_folder { Ok(false) } else { Err(error) }
            }
            // It has a list of snapshots, which cannot be read.
            Err(error) if error.permanent => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// The contents of the repositories that this cluster writes to.
    pub(super) async fn own_catalog(&self, api: &mut Api, run: &StepRun) -> Result<Catalog> {
        let repositories = self.open(api, Repository::OWN, run).await?;
        match Catalog::read(api, &repositories).await {
            Ok(catalog) if catalog.is_whole() => return Ok(catalog),
            Err(error) if !error.permanent => return Err(error),
            Ok(_) | Err(_) => {}
        }
        for repository in &repositories {
            self.inspect(api, *repository, run).await?;
        }
        Catalog::read(api, &repositories).await
    }

    /// Marks a repository whose list of snapshots does not match its files, and makes the servers read it again.
    async fn inspect(&self, api: &mut Api, repository: Repository, run: &StepRun) -> Result<()> {
        match catalog::list(api, repository).await {
            Ok(listing) if listing.unreadable.is_empty() => return Ok(()),
            Err(error) if !error.permanent => return Err(error),
            Ok(_) | Err(_) => {}
        }
        // The servers cache the list, and disable a repository that has changed, until it is registered again. That also
        // tests the storage, so an outage ends here and is not taken for damage.
        let definition = self.definition(api, repository, run).await?;
        api.delete(&repository.path()).await?;
        api.send(Method::PUT, &format!("{}?verify=false", repository.path()), Some(definition)).await?;
        api.send(Method::POST, &format!("{}/_verify", repository.path()), None).await?;
        damage::mark(api, repository, &[]).await
    }

    /// The repository of the newest backup, or an empty one if that is damaged.
    pub(super) async fn choose(&self, api: &mut Api, catalog: &Catalog, run: &StepRun) -> Result<Repository> {
        let current = catalog.repository_of_newest(run.task.cluster.as_str()).unwrap_or(Repository::OWN);
        let mut damaged = Vec::new();
        for repository in registered(api, Repository::OWN).await? {
            if damage::marked(api, repository).await?.is_some() {
                damaged.push(repository);
            }
        }
        // The coordinator also knows what an older pilot has found.
        if damaged.is_empty() && Scope::of(&run.task.work).fresh {
            damage::mark(api, current, &[]).await?;
        } else if !damaged.contains(&current) {
            return Ok(current);
        }
        for repository in Repository::OWN.series() {
            self.register(api, repository, run).await?;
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
async fn stored_names(api: &mut Api, mut definition: Value) -> Result<Result<Vec<String>>> {
    definition["settings"]["readonly"] = "true".into();
    api.send(Method::PUT, &format!("{PROBE}?verify=false"), Some(definition)).await?;
    let listed = names(api, PROBE).await;
    api.delete(PROBE).await?;
    Ok(listed)
}

pub(super) async fn names(api: &mut Api, path: &str) -> Result<Vec<String>> {
    let snapshots = api.snapshots(&format!("{path}/_all?verbose=false&filter_path=snapshots.snapshot")).await?;
    Ok(snapshots.into_iter().map(|snapshot| snapshot.snapshot).collect())
}

/// `first`, and the further repositories at its destination that the servers know.
async fn registered(api: &mut Api, first: Repository) -> Result<Vec<Repository>> {
    let known = api.get("/_snapshot").await?;
    Ok(first.series().filter(|repository| *repository == first || known.get(repository.name()).is_some()).collect())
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
