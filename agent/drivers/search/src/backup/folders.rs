//! Gives each cluster a folder of its own, because two writers corrupt a snapshot repository.
//!
//! That folder is `NAME/CLUSTER-ID`. Repositories directly in `NAME` can hold backups of several clusters of that name. They
//! belong to the cluster that has the newest backup there. It goes on writing to them, because the pilots of 0.4.0 look
//! nowhere else after a rollback. Every other cluster only reads them.
//!
//! The servers cannot list folders, and the pilots have no access to the destination. So each cluster also enters its ID in the
//! *directory*: a repository with one empty snapshot for each cluster.

use super::Backups;
use super::api::Api;
use super::catalog::{self, Catalog};
use super::repository::{Folder, Repository};
use super::rotation::{self, PROBE};
use driver_core::backup::Result;
use hyper::Method;
use protocol::backup::Failure;
use serde_json::{Value, json};
use std::time::Duration;
use steps::backup::StepRun;

/// The directory's folder, beside those of the clusters.
const DIRECTORY: &str = "clusters";
/// How often a cluster tries to enter itself. Another one may be doing the same.
const ENTRY_ATTEMPTS: usize = 3;

/// What a folder holds, as read from the storage and not from the servers' cache.
#[derive(Default)]
pub(super) struct Survey {
    pub(super) catalog: Catalog,
    /// Why one of its repositories cannot be read.
    pub(super) failure: Option<Failure>,
}

impl Backups {
    /// The folder of the name that the task is about.
    pub(super) fn shared_folder(&self, run: &StepRun) -> Folder {
        Folder::of_name(run.task.work.source().cluster.as_deref().unwrap_or(&self.settings.cluster))
    }

    fn folder_by_id(&self, run: &StepRun) -> Folder {
        self.shared_folder(run).below(run.task.cluster.as_str())
    }

    /// Registers all repositories that can have this cluster's backups. Returns the folder that it writes to.
    pub(super) async fn open_own(&self, api: &mut Api, run: &StepRun) -> Result<Folder> {
        let by_id = self.folder_by_id(run);
        let folder = if self.is_registered(api, Repository::OWN, &by_id, run).await? {
            by_id
        } else {
            self.choose_folder(api, run).await?
        };
        self.open(api, Repository::OWN, &folder, run).await?;
        Ok(folder)
    }

    /// If the cluster leaves the shared folder, this registers the repositories that have its backups there as read-only.
    async fn choose_folder(&self, api: &mut Api, run: &StepRun) -> Result<Folder> {
        let id = run.task.cluster.as_str();
        let shared = self.shared_folder(run);
        let catalog = self.survey(api, Repository::OWN, &shared, run).await?.catalog;
        let was_written = self.is_registered(api, Repository::OWN, &shared, run).await?;
        let is_owner = catalog.last_writer().map_or(was_written, |writer| writer == id);
        // After a rollback, a cluster can have backups in both folders.
        let entered = self.directory(api, Repository::OWN, run).await?.unwrap_or_default();
        let stays = is_owner && !entered.iter().any(|entry| entry == id);
        for earlier in Repository::EARLIER.series() {
            if !stays && catalog.has_backup_of(id, earlier.number) {
                self.register(api, earlier, &shared, run).await?;
            } else if !api.get(&earlier.path()).await?.is_null() {
                api.delete(&earlier.path()).await?;
            }
        }
        Ok(if stays { shared } else { self.folder_by_id(run) })
    }

    /// Reads every repository of a folder, with the settings of `first`.
    pub(super) async fn survey(
        &self,
        api: &mut Api,
        first: Repository,
        folder: &Folder,
        run: &StepRun,
    ) -> Result<Survey> {
        let mut survey = Survey::default();
        for repository in first.series() {
            let definition = self.definition(api, repository, folder, run).await?;
            rotation::register_probe(api, definition.clone(), true).await?;
            let listing = catalog::list(api, PROBE).await;
            api.delete(PROBE).await?;
            match listing {
                Ok(listing) => survey.catalog.add(repository, listing),
                Err(error) if rotation::is_missing_folder(&definition, &error) => {}
                Err(error) if rotation::is_unreadable(&error) => survey.failure = Some(error),
                Err(error) => return Err(error),
            }
        }
        Ok(survey)
    }

    /// The IDs of the clusters that have a folder. The inner error means that the directory is damaged.
    pub(super) async fn directory(
        &self,
        api: &mut Api,
        first: Repository,
        run: &StepRun,
    ) -> Result<Result<Vec<String>>> {
        let definition = self.definition(api, first, &self.shared_folder(run).below(DIRECTORY), run).await?;
        match rotation::stored_names(api, definition.clone()).await? {
            Err(error) if rotation::is_missing_folder(&definition, &error) => Ok(Ok(Vec::new())),
            Err(error) if !rotation::is_unreadable(&error) => Err(error),
            result => Ok(result),
        }
    }

    /// Makes sure that a successor would find this cluster's folder.
    pub(super) async fn enter_in_directory(&self, api: &mut Api, run: &StepRun) -> Result<()> {
        if !self.is_registered(api, Repository::OWN, &self.folder_by_id(run), run).await? {
            return Ok(());
        }
        let id = run.task.cluster.as_str();
        let folder = self.shared_folder(run).below(DIRECTORY);
        let definition = self.definition(api, Repository::OWN, &folder, run).await?;
        let empty = json!({ "indices": "pilotmesh-no-such-index-*", "include_global_state": false });
        let mut failure = Failure::transient(format!("the repository {} does not list this cluster", folder.as_str()));
        for _ in 0..ENTRY_ATTEMPTS {
            match self.directory(api, Repository::OWN, run).await? {
                Ok(entered) if entered.iter().any(|entry| entry == id) => return Ok(()),
                Ok(_) => {}
                // The backup is still worth taking. A restore that needs the directory says how to do without it.
                Err(error) => {
                    tracing::warn!(%error, "a new cluster will need the ID {id} to find this one's backups");
                    return Ok(());
                }
            }
            let path = format!("{id}?wait_for_completion=true");
            if let Err(error) = write_once(api, definition.clone(), Method::PUT, &path, Some(empty.clone())).await {
                failure = error;
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        }
        Err(failure)
    }

    /// Deletes a backup that this cluster has left in the shared folder, unless another cluster now writes there.
    pub(super) async fn delete_earlier(&self, api: &mut Api, repository: Repository, run: &StepRun) -> Result<()> {
        let name = run.task.work.backup();
        let shared = self.shared_folder(run);
        let catalog = self.survey(api, Repository::OWN, &shared, run).await?.catalog;
        if catalog.last_writer() != Some(run.task.cluster.as_str()) {
            tracing::warn!("the snapshot {name} stays in {}, to which another cluster writes", shared.as_str());
            return Ok(());
        }
        let definition = self.definition(api, repository, &shared, run).await?;
        write_once(api, definition, Method::DELETE, name, None).await
    }
}

/// Makes one request for a snapshot of a repository that does not stay registered, so that the servers cache nothing of it.
async fn write_once(api: &mut Api, definition: Value, method: Method, path: &str, body: Option<Value>) -> Result<()> {
    rotation::register_probe(api, definition, false).await?;
    let result = api.send(method, &format!("{PROBE}/{path}"), body).await;
    api.delete(PROBE).await?;
    result.map(drop)
}
