//! The lines that restore the backups of earlier releases.

use super::etcd::line;
use super::{Line, SMOKE_LINE, Story};
use simulation::database::{etcd, mongodb, mysql, postgresql};
use simulation::sandbox::distribution::Progress;
use simulation::scenario::runner::Needs::{Members, Setup};
use simulation::scenario::sandbox::{released, steps};

pub(super) const LINES: &[Line] = &[
    Line { name: "cassandra-released", stories: &[FORM_RING, RESTORE], octet: 21, ..SMOKE_LINE },
    line("etcd-released", ETCD, 22, || etcd::Setup::Plain.server(Progress::Shown)),
    line("mongodb-released", mongodb::lines::RELEASED, 23, || mongodb::Setup::Plain.server(Progress::Shown)),
    line("mysql-released", mysql::lines::RELEASED, 24, || mysql::Setup::Plain.server(Progress::Shown)),
    line("postgresql-released", postgresql::lines::RELEASED, 25, || postgresql::Setup::Plain.server(Progress::Shown)),
];

const FORM_RING: Story = (Setup, "three_members_form", |s| Box::pin(steps::form(s, 3)));
const RESTORE: Story =
    (Members(3), "backups_of_earlier_releases_restore", |s| Box::pin(released::released_backups_restore(s)));

// The first scenario of the smoke test forms the cluster.
const ETCD: &[Story] = &[etcd::lines::SMOKE[0], RESTORE];
