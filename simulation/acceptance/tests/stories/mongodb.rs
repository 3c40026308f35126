//! The lines for MongoDB. Their scenarios run while pymongo inserts numbered documents.

use super::Line;
use super::etcd::line;
use simulation::database::mongodb::{Setup, lines};
use simulation::sandbox::distribution::Progress;

/// A line that restores into a new cluster also uses the next octet.
pub(super) const LINES: &[Line] = &[
    line("mongodb", lines::SMOKE, 141, || Setup::Plain.server(Progress::Shown)),
    line("mongodb-operations", lines::OPERATIONS, 142, || Setup::Plain.server(Progress::Shown)),
    line("mongodb-large", lines::LARGE, 143, || Setup::Plain.server(Progress::Shown)),
    line("mongodb-spares", lines::SPARES, 251, || Setup::Plain.server(Progress::Shown)),
    line("mongodb-recovery", lines::RECOVERY, 144, || Setup::Plain.server(Progress::Shown)),
    line("mongodb-sync", lines::SYNC, 145, || Setup::Sync.server(Progress::Shown)),
    line("mongodb-upgrade", lines::UPGRADE, 146, || Setup::Upgrade.server(Progress::Shown)),
    line("mongodb-adopt", lines::ADOPTION, 147, || Setup::Adoption.server(Progress::Shown)),
    line("mongodb-security", lines::SECURITY, 148, || Setup::Secure.server(Progress::Shown)),
    line("mongodb-drill", lines::DRILL, 97, || Setup::Plain.server(Progress::Shown)),
    line("mongodb-backup", lines::BACKUP, 150, || Setup::Plain.server(Progress::Shown)),
    line("mongodb-drops", lines::DROPS, 78, || Setup::Plain.server(Progress::Shown)),
    line("mongodb-archive", lines::ARCHIVE, 152, || Setup::Plain.server(Progress::Shown)),
];
