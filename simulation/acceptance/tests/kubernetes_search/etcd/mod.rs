//! etcd, with the commands of `docs/databases/etcd/`. Results are checked with the image's `etcdctl`.

mod adopt;
mod backup;
mod etcdctl;
mod install;
mod keys;
mod operations;
mod power;

use crate::observe::View;
use crate::site::Site;
use crate::{Line, Part};
use simulation::scenario::runner::Needs::{Check, Members, Nothing, Previous, Setup};
use simulation::scenario::{Database, ScenarioError, Target};
use std::time::{Duration, Instant};

const SET: &str = "orders";
const RETRY_AFTER: Duration = Duration::from_secs(2);

const INSTALL: Part = (Setup, "helm_installs_three_members", |s| Box::pin(install::with_helm(s)));
const WRITE: Part = (Setup, "client_writes_from_here_on", |s| Box::pin(keys::start(s, "keys")));
const SCALE: Part = (Members(3), "member_joins_and_leaves", |s| Box::pin(operations::scale_out_and_in(s)));
const PERMITTED: Part = (Check, "no_request_was_forbidden", |s| Box::pin(s.nothing_was_forbidden()));
const READ: Part = (Check, "every_acknowledged_key_is_found", |s| Box::pin(keys::stop(s)));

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
    (Members(3), "switchover_moves_the_leadership", |s| Box::pin(operations::switch_over(s))),
    (Members(3), "leader_returns_after_a_node_drain", |s| Box::pin(operations::drain_node(s))),
    (Members(3), "members_return_after_all_pods_were_deleted", |s| Box::pin(operations::delete_all_pods(s))),
    PERMITTED,
    READ,
];

/// The lost majority is last, because it leaves all members on one node.
const POWER: &[Part] = &[
    INSTALL,
    WRITE,
    (Members(3), "writes_continue_during_the_leaders_power_cut", |s| Box::pin(power::cut_leader(s))),
    (Members(3), "lost_majority_is_recovered_after_an_approval", |s| Box::pin(power::lose_majority(s))),
    PERMITTED,
    READ,
];

const BACKUP: &[Part] = &[
    (Setup, "helm_installs_three_members_with_backups", |s| Box::pin(backup::install(s))),
    WRITE,
    (Members(3), "restore_returns_to_the_keys_of_the_backup", |s| Box::pin(backup::back_up_and_restore(s))),
    PERMITTED,
    READ,
];

const ADOPT: &[Part] = &[
    (Setup, "members_run_without_pilots", |s| Box::pin(adopt::install(s))),
    WRITE,
    (Setup, "pilots_adopt_the_same_members", |s| Box::pin(adopt::add_pilots(s))),
    (Members(3), "members_move_to_the_official_image", |s| Box::pin(adopt::change_image(s))),
    (Previous, "adopted_cluster_scales_on_the_official_image", |s| Box::pin(operations::scale_out_and_in(s))),
    PERMITTED,
    (Members(3), "members_run_on_without_pilots", |s| Box::pin(adopt::remove_pilots(s))),
    READ,
];

pub(crate) fn lines() -> Vec<Line> {
    let database = Database::of(simulation::database::named("etcd").expect("etcd is registered"));
    let line = |name, parts, variable| Line { database, name, set: SET, parts, variable };
    vec![
        line("render", RENDER, None),
        line("helm", HELM, None),
        line("backup", BACKUP, None),
        line("adopt", ADOPT, Some(adopt::STAND_IN)),
        line("power", POWER, Some(power::NODE_POWER)),
    ]
}

/// Repeats an attempt until it succeeds. If it does not in time, its last error is returned.
async fn eventually<T>(mut attempt: impl FnMut() -> Result<T, ScenarioError>) -> Result<T, ScenarioError> {
    let begun = Instant::now();
    loop {
        match attempt() {
            Err(_) if begun.elapsed() < Site::TIMEOUT => tokio::time::sleep(RETRY_AFTER).await,
            result => return result,
        }
    }
}

/// Runs a command line of `pilot`, which may otherwise wait without a limit.
fn run_pilot(site: &Site, line: &str) -> Result<String, String> {
    site.shell.run(&format!("timeout {} {line}", Site::TIMEOUT.as_secs()))
}

/// The `pilot approve` command that another command has printed.
fn approval_in(output: &str) -> Result<String, String> {
    let line = output.lines().map(str::trim).find(|line| line.starts_with("pilot approve "));
    line.map(str::to_owned).ok_or_else(|| format!("no approval is offered in: {output}"))
}

fn node_of<'a>(view: &'a View, pod: &str) -> Result<&'a str, String> {
    let node = view.pods.get(pod).and_then(|pod| pod["spec"]["nodeName"].as_str());
    node.ok_or_else(|| format!("{pod} has no node"))
}
