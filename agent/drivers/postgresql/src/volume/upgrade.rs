//! The record of a major upgrade. Only the supervisor uses it.

use super::{Files, state_file};
use driver_core::volume::if_found;
use std::io;
use steps::database::postgresql::upgrade::Record;

pub(super) const UPGRADE: &str = "postgresql-upgrade";

impl Files {
    /// The default if this member has begun no upgrade.
    pub(crate) fn upgrade_record(&self) -> io::Result<Record> {
        Ok(if_found(state_file::read(self.volume(), &self.root.join(UPGRADE)))?.unwrap_or_default())
    }

    /// Only the first write needs free space, so a conversion that has filled the volume can be given up.
    pub(crate) fn write_upgrade_record(&self, record: &Record) -> io::Result<()> {
        let path = self.root.join(UPGRADE);
        if *record == Record::default() {
            self.remove_note(UPGRADE)
        } else if self.volume().exists(&path)? {
            state_file::update(self.volume(), &path, record)
        } else {
            state_file::create(self.volume(), &path, record)
        }
    }
}
