//! Finds the backup that a restore asks for, among those of all clusters that have had one name.

use super::Backups;
use super::api::{Api, no_such_backup};
use super::catalog::Catalog;
use super::repository::{Folder, Repository};
use driver_core::backup::Result;
use protocol::backup::{Failure, LATEST};
use steps::backup::StepRun;

impl Backups {
    /// Registers the folder that has the task's backup as [`Repository::SOURCE`], and returns the backup's name.
    pub(super) async fn open_source(&self, api: &mut Api, run: &StepRun) -> Result<String> {
        let work = &run.task.work;
        let wanted = work.source().id.as_deref();
        let mut all = Catalog::default();
        let mut failure = None;
        let mut contents = Vec::new();
        for folder in self.folders_to_search(api, run).await? {
            let survey = self.survey(api, Repository::SOURCE, &folder, run).await?;
            failure = failure.or(survey.failure);
            contents.push((folder, survey.catalog.names()));
            all.merge(survey.catalog);
        }
        let name = match work.backup() {
            LATEST => all.latest_unless_unreadable(wanted, run.task.cluster.as_str(), failure.clone())?,
            name => name.to_owned(),
        };
        contents.retain(|(_, names)| names.contains(&name));
        let folder = match &contents[..] {
            [] => return Err(failure.unwrap_or_else(|| no_such_backup(&name))),
            [(folder, _)] => folder,
            [(folder, _), ..] if wanted.is_some() => folder,
            several => {
                let folders: Vec<&str> = several.iter().map(|(folder, _)| folder.as_str()).collect();
                return Err(Failure::permanent(format!(
                    "several clusters have a backup named {name}: choose one with `pilot restore --from \
                     NAME/CLUSTER-ID`. They are in {}",
                    folders.join(", ")
                )));
            }
        };
        self.open(api, Repository::SOURCE, folder, run).await?;
        Ok(name)
    }

    /// The folders of single clusters, and then the shared one.
    async fn folders_to_search(&self, api: &mut Api, run: &StepRun) -> Result<Vec<Folder>> {
        let shared = self.shared_folder(run);
        let ids = match run.task.work.source().id.as_deref() {
            Some(id) => vec![id.to_owned()],
            None => self.directory(api, Repository::SOURCE, run).await?.map_err(|error| {
                Failure::permanent(format!(
                    "the list of the clusters in {name} cannot be read: run `pilot restore` with `--from \
                     {name}/CLUSTER-ID`. Each ID is the name of a folder there ({error})",
                    name = shared.as_str()
                ))
            })?,
        };
        let mut folders: Vec<Folder> = ids.iter().map(|id| shared.below(id)).collect();
        folders.push(shared);
        Ok(folders)
    }
}
