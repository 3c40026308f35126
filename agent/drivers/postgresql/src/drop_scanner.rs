//! Chooses the scanner for `pilot backup drops`.

use crate::archive::WalScanner;
use crate::backup::Offline;
use driver_core::backup::drops::Scanner;
use driver_core::backup::format::Marker;
use driver_core::backup::offline::OfflineBackups;
use driver_core::backup::single::only_member;

/// What finds drops in the log that belongs to a backup, if this database wrote it.
pub fn drop_scanner(marker: &Marker) -> Option<Box<dyn Scanner>> {
    let (_, summary) = only_member(marker).ok().filter(|_| Offline.recognizes(marker))?;
    let major = summary.member.version.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()?;
    Some(Box::new(WalScanner::new(major)))
}
