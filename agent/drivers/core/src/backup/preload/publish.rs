//! The first member's part: it uploads the patch.

use super::files::{self, Comparison};
use super::{DESCRIPTION, Description, HOST, Layout, UNCHANGED, patch_name};
use crate::backup::format::Manifest;
use crate::backup::single::Task;
use crate::backup::{Backup, Meter, Repository, Result, Target, io_failure};
use crate::staging::read_ready;
use protocol::backup::Failure;
use std::time::Duration;

/// The clients wait for the upload, so the changed files may have only this size, and half of the data.
const ALWAYS_SMALL: u64 = 512 << 20;
/// For the same reason, it may take this long, and half as long as the staging.
const ALWAYS_BRIEF: Duration = Duration::from_secs(20);

/// Uploads the patch for data whose staging took `staged_in`. A failure is only logged.
pub(in crate::backup) async fn publish<D>(task: &Task<'_, D>, layout: &Layout<'_>, staged_in: Duration) {
    let work = async {
        let backup = task.backup(&task.repository()?).await?;
        let home = task.home();
        let name = patch_name(&task.run.task.id);
        upload(&Repository::open(&task.settings.storage)?, &home, &name, &backup, layout).await
    };
    let result = tokio::time::timeout(ALWAYS_BRIEF + staged_in / 2, work).await;
    if let Err(error) = result.unwrap_or_else(|_| Err(Failure::transient("the upload takes too long"))) {
        tracing::warn!(%error, "the other members cannot preload the restored data, so they will clone it");
    }
}

pub(super) async fn upload(
    repository: &Repository,
    home: &str,
    name: &str,
    backup: &Backup,
    layout: &Layout<'_>,
) -> Result<()> {
    let staging = &layout.restore;
    let data = staging.data();
    let failed = &io_failure("read", &data);
    let Comparison { directories, unchanged, changed, changed_bytes, bytes } =
        files::compare(staging, layout.is_shared).map_err(failed)?;
    if changed_bytes > ALWAYS_SMALL + bytes / 2 {
        return Err(Failure::permanent(format!("the recovery has changed files of {} MiB", changed_bytes >> 20)));
    }
    let description = Description {
        home: backup.home.clone(),
        backup: backup.marker.name.clone(),
        bytes,
        directories,
        staged: read_ready(staging.volume, &staging.directory()).map_err(failed)?,
    };
    let meter = Meter::new(None);
    let mut upload = repository.begin_live_upload(staging.volume, Target { home, name, host: HOST }, &meter).await?;
    upload.add_changing(changed.into_iter().map(Ok), &data).await?;
    upload.add_content(DESCRIPTION, &serde_json::to_vec(&description).map_err(Failure::permanent)?).await?;
    upload.add_content(UNCHANGED, unchanged.bytes()).await?;
    upload.finish(Manifest::default()).await
}
