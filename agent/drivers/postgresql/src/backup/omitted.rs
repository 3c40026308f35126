//! Downloads a part without the large files of other tables and databases.
//!
//! Zeros take their place. The replay works on those, because the first change of each page logs all of it. Only the replayed
//! catalog knows which files the part has, so the database's container checks that before it reads a row. If one was left
//! out, the staging is repeated with it.

use super::description::Description;
use super::handover::{LACKING, OMITTED};
use super::part::Part;
use driver_core::backup::format::{CHUNK_SIZE, File};
use driver_core::backup::staging::{OPENED, Staging};
use driver_core::backup::{DatabaseFiles, Result, io_failure};
use driver_core::volume::{ORDINARY, Volume, if_found};
use std::cell::RefCell;
use std::collections::BTreeSet;

/// Lower numbers are those of the catalogs' first files.
const FIRST_USER_FILE: u32 = 16_384;

/// What the attempts of one staging leave out.
pub(super) struct Omissions {
    part: Part,
    saved: Description,
    /// The numbers of the files that an attempt has lacked. A number counts in every database, because `CREATE DATABASE` may
    /// have copied the zeros.
    wanted: BTreeSet<u32>,
    /// The path and size of each file that the present attempt has left out, with its number.
    files: RefCell<Vec<(u32, String, u64)>>,
}

impl Omissions {
    pub(super) fn new(part: Part, saved: Description) -> Self {
        Self { part, saved, wanted: BTreeSet::new(), files: RefCell::default() }
    }

    /// Decides on one file of the download.
    pub(super) fn leaves_out(&self, file: &File) -> bool {
        let (Some(database), Some(number)) = (self.saved.database(&file.path), file_number(&file.path)) else {
            return false;
        };
        let is_needed = self.part.names_database(&database) || self.wanted.contains(&number);
        if is_needed || number < FIRST_USER_FILE || file.size < CHUNK_SIZE as u64 {
            return false;
        }
        self.files.borrow_mut().push((number, file.path.clone(), file.size));
        true
    }

    /// Puts zeros in the place of what the download has left out. Returns whether there was any.
    pub(super) fn fill(&self, volume: Volume<'_>, staging: &Staging<'_>) -> Result<bool> {
        let files = self.files.borrow();
        let data = staging.data();
        let failed = &io_failure("write to", &data);
        if files.is_empty() {
            return volume.remove_file(&staging.path(OMITTED)).map(|()| false).map_err(failed);
        }
        // Another attempt must not take the zeros for a finished download.
        staging.save(OPENED, &true).map_err(failed)?;
        for (_, path, size) in files.iter() {
            volume.create(&data.join(path), ORDINARY).and_then(|file| file.set_len(*size)).map_err(failed)?;
        }
        let numbers: BTreeSet<u32> = files.iter().map(|(number, ..)| *number).collect();
        volume.remove_file(&staging.path(LACKING)).map_err(failed)?;
        staging.save(OMITTED, &numbers).map_err(failed)?;
        Ok(true)
    }

    /// After a failed attempt, wants the files that may be the cause. Returns whether there are any.
    pub(super) fn take_back(&mut self, staging: &Staging<'_>) -> Result<bool> {
        let lacking = if_found(staging.load::<BTreeSet<u32>>(LACKING));
        let lacking = lacking.map_err(io_failure("read", &staging.path(LACKING)))?;
        let omitted = self.files.take().into_iter().map(|(number, ..)| number);
        let known = self.wanted.len();
        self.wanted.extend(omitted.filter(|number| lacking.as_ref().is_none_or(|lacking| lacking.contains(number))));
        Ok(self.wanted.len() > known)
    }
}

/// The number of the relation's file at a path such as `base/5/16400.1`. `None` for any fork but the main one.
fn file_number(path: &str) -> Option<u32> {
    let (_, name) = path.rsplit_once('/')?;
    name.split('.').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;
    use protocol::backup::BackupTask;

    const SAVED: &str = r#"{"major":17,"systemIdentifier":7,"start":40,"end":{"position":96,"term":3,"time":7},
        "databases":[],"directories":[],"namesByOid":{"5":"postgres","7":"shop","8":"billing"}}"#;
    const LARGE: [&str; 7] = [
        "base/5/20000",
        "base/7/2613",
        "base/7/20001",
        "base/7/20001.1",
        "base/7/20001_fsm",
        "base/8/20002",
        "global/20003",
    ];

    fn omissions(only: &str) -> Omissions {
        let part = Part::of(&BackupTask::restore("b").with_only([only])).unwrap();
        Omissions::new(part, serde_json::from_str(SAVED).unwrap())
    }

    fn left_out(omissions: &Omissions) -> Vec<&'static str> {
        let file = |path: &str, size| File { path: path.to_owned(), size, stamp: String::new(), chunks: Vec::new() };
        assert!(!omissions.leaves_out(&file("base/8/20009", 8192)));
        LARGE.into_iter().filter(|path| omissions.leaves_out(&file(path, 1 << 30))).collect()
    }

    #[test]
    fn only_large_files_of_users_relations_outside_a_named_database_are_left_out() {
        assert_eq!(left_out(&omissions("shop")), ["base/8/20002"]);
        assert_eq!(left_out(&omissions("shop.items")), ["base/7/20001", "base/7/20001.1", "base/8/20002"]);
    }

    #[test]
    fn next_attempt_has_what_was_lacking_or_else_everything() {
        let pod = Pod::new();
        let staging = Staging::new(Volume::new(&pod.volume), pod.volume.clone(), "restore");
        let mut omissions = omissions("shop.items");
        left_out(&omissions);
        staging.save(LACKING, &[0_u32; 0]).unwrap();
        assert_eq!(omissions.take_back(&staging), Ok(false));
        left_out(&omissions);
        staging.save(LACKING, &[20_001]).unwrap();
        assert_eq!(omissions.take_back(&staging), Ok(true));
        assert_eq!(left_out(&omissions), ["base/8/20002"]);
        std::fs::remove_file(staging.path(LACKING)).unwrap();
        assert_eq!(omissions.take_back(&staging), Ok(true));
        assert!(left_out(&omissions).is_empty());
    }
}
