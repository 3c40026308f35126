//! Chooses the scanner for `pilot backup drops`.

use crate::archive::BinlogScanner;
use crate::backup::Offline;
use driver_core::backup::drops::Scanner;
use driver_core::backup::format::Marker;
use driver_core::backup::offline::OfflineBackups;

/// What finds drops in the log that belongs to a backup, if this database wrote it.
pub fn drop_scanner(marker: &Marker) -> Option<Box<dyn Scanner>> {
    if !Offline.recognizes(marker) {
        return None;
    }
    Some(Box::new(BinlogScanner::default()))
}
