//! The lines for PostgreSQL. Their scenarios run while a client inserts numbered rows through a multi-host connection string.

use super::Line;
use super::etcd::line;
use simulation::database::postgresql::{self, DJANGO, SCHEDULES, Setup, lines};
use simulation::sandbox::distribution::Progress;

const DEBIAN: &str = "postgresql-debian";

/// A line that restores into a new cluster also uses the next octet.
pub(super) const LINES: &[Line] = &[
    line("postgresql", lines::SMOKE, 200, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-17", lines::SEVENTEEN, 202, || Setup::Seventeen.server(Progress::Shown)),
    line("postgresql-failover", lines::FAILOVER, 204, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-outage", lines::OUTAGE, 206, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-django", DJANGO, 246, || Setup::Plain.server(Progress::Shown)),
    line(DEBIAN, postgresql::DEBIAN, 248, || Setup::Seventeen.server(Progress::Shown)),
    line("postgresql-operations", lines::OPERATIONS, 208, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-settings", lines::SETTINGS, 210, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-scale", lines::SCALE, 212, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-spares", lines::SPARES, 253, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-recovery", lines::RECOVERY, 214, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-slots", lines::SLOTS, 216, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-security", lines::SECURITY, 218, || Setup::Secure.server(Progress::Shown)),
    line("postgresql-drill", lines::DRILL, 95, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-backup", lines::BACKUP, 220, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-restore", lines::RESTORE, 222, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-drops", lines::DROPS, 76, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-archive", lines::ARCHIVE, 224, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-pitr", lines::POINT_IN_TIME, 226, || Setup::Plain.server(Progress::Shown)),
    line("postgresql-minor-upgrade", lines::MINOR_UPGRADE, 228, || Setup::MinorUpgrade.server(Progress::Shown)),
    line("postgresql-major-upgrade", lines::MAJOR_UPGRADE, 230, || Setup::MajorUpgrade.server(Progress::Shown)),
    line("postgresql-upgrade-faults", lines::MAJOR_UPGRADE_FAULTS, 231, || Setup::MajorUpgrade.server(Progress::Shown)),
    line("postgresql-adopt", lines::ADOPTION, 232, || Setup::Adoption.server(Progress::Shown)),
    line("postgresql-schedules", SCHEDULES, 234, || Setup::Adoption.server(Progress::Shown)),
];

/// Why the line with this name cannot run on this machine.
pub(super) fn obstacle(name: &str) -> Option<String> {
    let is_debian = std::env::var("PILOT_E2E_POSTGRESQL_17").is_ok_and(|bin| bin == "/usr/lib/postgresql/17/bin");
    (name == DEBIAN && !is_debian).then(|| format!("run `cargo e2e --shard {DEBIAN}` as root, with debootstrap"))
}
