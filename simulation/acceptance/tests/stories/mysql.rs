//! The lines for MySQL. Their scenarios run while PyMySQL inserts numbered rows.

use super::Line;
use super::etcd::line;
use simulation::database::mysql::{DJANGO, Setup, lines};
use simulation::sandbox::distribution::Progress;

/// The octets are even, because a line that restores into a new cluster also uses the next one.
pub(super) const LINES: &[Line] = &[
    line("mysql", lines::SMOKE, 160, || Setup::Plain.server(Progress::Shown)),
    line("mysql-9", lines::NEXT, 162, || Setup::Next.server(Progress::Shown)),
    line("mysql-django", DJANGO, 244, || Setup::Plain.server(Progress::Shown)),
    line("mysql-operations", lines::OPERATIONS, 164, || Setup::Plain.server(Progress::Shown)),
    line("mysql-scale", lines::SCALE, 166, || Setup::Plain.server(Progress::Shown)),
    line("mysql-large", lines::LARGE, 168, || Setup::Plain.server(Progress::Shown)),
    line("mysql-clone", lines::CLONE, 170, || Setup::Plain.server(Progress::Shown)),
    line("mysql-outage", lines::OUTAGE, 172, || Setup::Plain.server(Progress::Shown)),
    line("mysql-spares", lines::SPARES, 252, || Setup::Plain.server(Progress::Shown)),
    line("mysql-recovery", lines::RECOVERY, 174, || Setup::Plain.server(Progress::Shown)),
    line("mysql-rejoin", lines::REJOIN, 176, || Setup::Plain.server(Progress::Shown)),
    line("mysql-replica", lines::REPLICA, 178, || Setup::Plain.server(Progress::Shown)),
    line("mysql-upgrade", lines::UPGRADE, 180, || Setup::Upgrade.server(Progress::Shown)),
    line("mysql-adopt", lines::ADOPTION, 182, || Setup::Adoption.server(Progress::Shown)),
    line("mysql-security", lines::SECURITY, 184, || Setup::Secure.server(Progress::Shown)),
    line("mysql-drill", lines::DRILL, 96, || Setup::Plain.server(Progress::Shown)),
    line("mysql-backup", lines::BACKUP, 186, || Setup::Plain.server(Progress::Shown)),
    line("mysql-restore", lines::RESTORE, 188, || Setup::Plain.server(Progress::Shown)),
    line("mysql-drops", lines::DROPS, 77, || Setup::Plain.server(Progress::Shown)),
    line("mysql-archive", lines::ARCHIVE, 190, || Setup::Plain.server(Progress::Shown)),
    line("mysql-pitr", lines::POINT_IN_TIME, 192, || Setup::Plain.server(Progress::Shown)),
    line("mysql-sessions", lines::SESSIONS, 194, || Setup::Plain.server(Progress::Shown)),
];
