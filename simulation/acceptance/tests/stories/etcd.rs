//! The lines for etcd. Their scenarios run while a client puts numbered keys.

use super::{Line, SMOKE_LINE, Story};
use simulation::database::etcd::{Setup, lines};
use simulation::sandbox::distribution::Progress;

/// A line that restores into a new cluster also uses the next octet.
pub(super) const LINES: &[Line] = &[
    line("etcd", lines::SMOKE, 130, || Setup::Plain.server(Progress::Shown)),
    line("etcd-operations", lines::OPERATIONS, 131, || Setup::Plain.server(Progress::Shown)),
    line("etcd-spares", lines::SPARES, 250, || Setup::Plain.server(Progress::Shown)),
    line("etcd-recovery", lines::RECOVERY, 132, || Setup::Plain.server(Progress::Shown)),
    line("etcd-maintenance", lines::MAINTENANCE, 133, || Setup::Maintenance.server(Progress::Shown)),
    line("etcd-upgrade", lines::UPGRADE, 134, || Setup::Upgrade.server(Progress::Shown)),
    line("etcd-adopt", lines::ADOPTION, 135, || Setup::Adoption.server(Progress::Shown)),
    line("etcd-security", lines::SECURITY, 136, || Setup::Secure.server(Progress::Shown)),
    line("etcd-drill", lines::DRILL, 98, || Setup::Plain.server(Progress::Shown)),
    line("etcd-backup", lines::BACKUP, 138, || Setup::Plain.server(Progress::Shown)),
    line(API_SERVER, lines::API_SERVER, 140, || Setup::Plain.server(Progress::Shown)),
];

const API_SERVER: &str = "etcd-apiserver";

pub(super) const fn line(
    name: &'static str,
    stories: &'static [Story],
    octet: u8,
    database: super::FindServer,
) -> Line {
    Line { name, stories, database, octet, ..SMOKE_LINE }
}

/// Why the line with this name cannot run on this machine.
pub(super) fn obstacle(name: &str) -> Option<String> {
    let is_missing = name == API_SERVER && std::env::var_os(lines::KUBE_APISERVER).is_none();
    is_missing.then(|| format!("set {} to the path of a kube-apiserver", lines::KUBE_APISERVER))
}
