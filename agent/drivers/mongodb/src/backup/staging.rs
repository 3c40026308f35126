//! The directories `staged/KIND`.

use crate::volume::Files;

pub(crate) use driver_core::backup::staging::Staging;

/// The kind of staged data that is a backup's copy.
pub(crate) const BACKUP: &str = "backup";

impl Files {
    pub(crate) fn staging(&self, kind: &'static str) -> Staging<'_> {
        Staging::new(self.volume(), self.staging_dir(kind), kind)
    }
}
