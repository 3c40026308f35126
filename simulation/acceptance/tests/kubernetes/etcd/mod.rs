//! etcd, with the commands of `docs/databases/etcd/`. Results are checked with the image's `etcdctl`.

mod adopt;
mod etcdctl;
mod install;

use crate::voters::{PERMITTED, READ, SET, WRITE, backup, operations, power};
use crate::{Line, Part};
use etcdctl::Etcdctl;
use simulation::scenario::runner::Needs::{Members, Nothing, Previous, Setup};

const INSTALL: Part = (Setup, "helm_installs_three_members", |s| Box::pin(install::with_helm(s)));
const SCALE: Part = (Members(3), "member_joins_and_leaves", |s| Box::pin(operations::scale_out_and_in::<Etcdctl>(s)));

const RENDER: &[Part] = &[
    (Setup, "rendered_example_forms_three_members", |s| Box::pin(install::with_render(s))),
    (Nothing, "etcdctl_function_reads_what_it_wrote", |s| Box::pin(install::greet(s))),
    PERMITTED,
];

const HELM: &[Part] = &[
    INSTALL,
    WRITE,
    (Nothing, "clients_need_tls_and_a_password", |s| Box::pin(install::check_security(s))),
    SCALE,
    (Members(3), "switchover_moves_the_leadership", |s| Box::pin(operations::switch_over::<Etcdctl>(s))),
    (Members(3), "leader_returns_after_a_node_drain", |s| Box::pin(operations::drain_node::<Etcdctl>(s))),
    (Members(3), "members_return_after_all_pods_were_deleted", |s| Box::pin(operations::delete_all_pods::<Etcdctl>(s))),
    PERMITTED,
    READ,
];

/// The lost majority is last, because it leaves all members on one node.
const POWER: &[Part] = &[
    INSTALL,
    WRITE,
    (Members(3), "writes_continue_during_the_leaders_power_cut", |s| Box::pin(power::cut_leader::<Etcdctl>(s))),
    (Members(3), "lost_majority_is_recovered_after_an_approval", |s| Box::pin(power::lose_majority::<Etcdctl>(s))),
    PERMITTED,
    READ,
];

const SPARES: &[Part] = &[
    (Setup, "helm_installs_a_cluster_that_allows_a_spare", |s| Box::pin(install::with_spares(s))),
    WRITE,
    (Members(3), "two_nodes_die_in_a_row", |s| Box::pin(power::lose_two_nodes_in_a_row::<Etcdctl>(s))),
    PERMITTED,
    READ,
];

const BACKUP: &[Part] = &[
    (Setup, "helm_installs_three_members_with_backups", |s| Box::pin(install::with_backups(s))),
    WRITE,
    (Members(3), "restore_returns_to_the_keys_of_the_backup", |s| Box::pin(backup::back_up_and_restore::<Etcdctl>(s))),
    PERMITTED,
    READ,
];

const ADOPT: &[Part] = &[
    (Setup, "members_run_without_pilots", |s| Box::pin(adopt::install(s))),
    WRITE,
    (Setup, "pilots_adopt_the_same_members", |s| Box::pin(adopt::add_pilots(s))),
    (Members(3), "members_move_to_the_official_image", |s| Box::pin(adopt::change_image(s))),
    (Previous, "adopted_cluster_scales_on_the_official_image", |s| {
        Box::pin(operations::scale_out_and_in::<Etcdctl>(s))
    }),
    PERMITTED,
    (Members(3), "members_run_on_without_pilots", |s| Box::pin(adopt::remove_pilots(s))),
    READ,
];

pub(crate) fn lines() -> Vec<Line> {
    let database = simulation::database::named("etcd").expect("etcd is registered");
    let line = |name, parts, variable| Line { database, name, set: SET, parts, variable };
    vec![
        line("render", RENDER, None),
        line("helm", HELM, None),
        line("backup", BACKUP, None),
        line("adopt", ADOPT, Some(adopt::STAND_IN)),
        line("spares", SPARES, Some(power::NODE_POWER)),
        line("power", POWER, Some(power::NODE_POWER)),
    ]
}
