//! Divides a backup's SSTables among the members, so that each is downloaded once.

use super::plan::{Placement, RestorePlan};
use crate::backup::schema;
use driver_core::backup::Integrity;
use driver_core::backup::format::{File, Manifest};
use std::collections::BTreeMap;

/// One saved SSTable.
#[derive(Clone)]
pub(super) struct Sstable<'a> {
    /// The `KEYSPACE.TABLE` that it is restored into.
    pub(super) table: &'a str,
    pub(super) files: Vec<&'a File>,
    /// Whether this member downloads it.
    pub(super) is_own: bool,
}

impl Sstable<'_> {
    pub(super) fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.size).sum()
    }
}

/// Every member computes the same division, if it passes all saved members in order.
pub(super) struct Division {
    rank: usize,
    /// The bytes that each member has been given to stream.
    loads: Vec<u64>,
}

impl Division {
    pub(super) fn new(rank: usize, members: usize) -> Self {
        Self { rank, loads: vec![0; members] }
    }

    /// The usable SSTables that a saved member holds of the restored tables. Views are built again instead.
    pub(super) fn sstables<'a>(
        &mut self,
        plan: &'a RestorePlan,
        host: &str,
        manifest: &'a Manifest,
    ) -> Vec<Sstable<'a>> {
        let tables = plan.schema.tables.iter().filter(|(_, table)| table.base.is_none());
        let folders: BTreeMap<&str, &str> =
            tables.map(|(name, table)| (table.folder.as_str(), name.as_str())).collect();
        let mut components: BTreeMap<(&str, &str), Vec<&File>> = BTreeMap::new();
        for file in &manifest.files {
            let Some((folder, name)) = file.path.rsplit_once('/') else { continue };
            // Secondary indexes in folders of their own are built again too.
            let (Some(table), Some((sstable, _))) = (folders.get(folder), name.rsplit_once('-')) else { continue };
            if !is_index_file(name) || plan.uses_index_files(table) {
                components.entry((table, sstable)).or_default().push(file);
            }
        }
        let mut sstables = Vec::new();
        for ((table, _), files) in components {
            let mut sstable = Sstable { table, files, is_own: false };
            sstable.is_own = match plan.keyspaces.get(schema::split(table).0).map(|keyspace| &keyspace.placement) {
                Some(Placement::Counterpart(counterpart)) => counterpart == host,
                Some(Placement::Streamed) | None => self.assign(sstable.bytes()) == self.rank,
            };
            // Unusable ones are assigned too, as in 0.4.0, because all members must make the same division.
            let is_corrupt = sstable.files.iter().any(|file| Integrity::of(file) == Integrity::Corrupt);
            if !is_corrupt && !plan.losses.is_replaced(&plan.schema.tables[table].folder, host) {
                sstables.push(sstable);
            }
        }
        sstables
    }

    /// Gives the bytes to the member that has the fewest.
    fn assign(&mut self, bytes: u64) -> usize {
        let Some((rank, load)) = self.loads.iter_mut().enumerate().min_by_key(|(_, load)| **load) else { return 0 };
        *load += bytes;
        rank
    }
}

/// Whether it belongs to a storage-attached index.
pub(super) fn is_index_file(name: &str) -> bool {
    name.contains("-SAI+")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_sstable_goes_to_one_member_and_loads_stay_even() {
        let mut division = Division::new(0, 3);
        assert_eq!([90, 10, 10, 30, 30, 5].map(|bytes| division.assign(bytes)), [0, 1, 2, 1, 2, 1]);
    }
}
