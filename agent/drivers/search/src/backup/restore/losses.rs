//! The indices whose files in the backup are lost or corrupt. A restore or drill goes on without them, and names them.

use super::plan::{Index, Plan};
use super::{Restore, Restored, indices, some_of};
use crate::backup::damage;
use driver_core::backup::{Result, Workspace};
use hyper::Method;
use protocol::backup::{Failure, findings};
use protocol::cause::bad_object;
use std::collections::BTreeMap;

const LOST: &str = "lost";

/// The server's reason for each index or data stream, by its name in the backup.
pub(super) struct Losses(BTreeMap<String, String>);

impl Losses {
    /// Stands for the index with the definitions. No index has such a name.
    pub(super) const DEFINITIONS: &str = "the templates and pipelines";

    pub(super) fn load(workspace: Workspace<'_>) -> Result<Self> {
        Ok(Self(workspace.load(LOST)?.unwrap_or_default()))
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// A damaged backing index stays in the plan, because the server restores a data stream only with all of them.
    pub(super) fn remove_from(&self, plan: &mut Plan) {
        plan.indices.retain(|index| !self.has(index.stream.as_ref().unwrap_or(&index.name)));
        plan.streams.retain(|stream| !self.has(stream));
    }

    pub(super) fn failure(&self) -> Option<Failure> {
        let reason = self.0.values().next()?;
        Some(bad_object(format!("the backup has lost or corrupt files of {}: {reason}", some_of(self.0.keys()))))
    }

    /// What the user should know before approving. The switch can still add backing indices.
    pub(super) fn warning(&self) -> Option<String> {
        let names = some_of(self.0.keys());
        let warning = format!("the backup has lost or corrupt files, so the restore leaves out {names}");
        (!self.0.is_empty()).then(|| bad_object(warning).message)
    }

    /// The notes that end the restore as partial.
    pub(super) fn notes(&self) -> Vec<String> {
        let Some(warning) = self.warning() else { return Vec::new() };
        let names = some_of(self.0.keys());
        vec![findings::partial(format!("it leaves out {names}: restore that from another backup")), warning]
    }
}

impl Restore<'_> {
    /// Records the loss of an index or data stream if this failure shows damage, and otherwise returns the failure.
    pub(super) async fn lose(&mut self, name: &str, failure: Failure) -> Result<()> {
        if !damage::is_damage(&failure) {
            return Err(failure);
        }
        tracing::warn!(%failure, "the backup's copy of {name} is damaged");
        if let Some(repository) = self.plan.own_repository {
            damage::mark(self.api, repository, &[name.to_owned()]).await?;
        }
        let mut losses = Losses::load(self.workspace)?;
        losses.0.insert(name.to_owned(), failure.message);
        self.workspace.save(LOST, &losses.0)
    }

    /// Deletes the backing indices whose restore has failed, which keep the cluster red. Returns a note if one stays.
    pub(super) async fn delete_lost(&mut self) -> Result<Option<String>> {
        let losses = Losses::load(self.workspace)?;
        let mut left = Vec::new();
        for index in self.plan.indices.iter().filter(|index| index.stream.is_some() && losses.has(&index.name)) {
            // It is downloaded twice, and the second attempt may have worked.
            if self.workspace.load::<Restored>(&index.entry("restored"))?.is_some() {
                continue;
            }
            match self.delete_failed(index).await {
                Err(error) if error.permanent => {
                    tracing::warn!(%error, "cannot delete the damaged index {}", index.target);
                    left.push(&index.target);
                }
                result => result?,
            }
        }
        Ok((!left.is_empty()).then(|| format!("roll the data stream over, and delete the red index {}", some_of(left))))
    }

    async fn delete_failed(&mut self, index: &Index) -> Result<()> {
        let path = indices::path(&index.target);
        match (self.api.delete(&path).await, &index.stream) {
            (Err(error), Some(stream)) if error.server_text.contains("write index") => {
                let rollover = format!("{}/_rollover", indices::path(self.plan.target(stream)));
                self.api.send(Method::POST, &rollover, None).await?;
                self.api.delete(&path).await
            }
            (result, _) => result,
        }
    }
}
