//! The roles of the servers in a StatefulSet that gets pilots.

use super::inject::Configuration;
use super::pools::COORDINATING;
use crate::injection::facts::Judge;
use policies::policy::fault::quoted;
use protocol::search::{Roles, is_manager_eligible};

const ROLES: &str = "node.roles";

/// The roles as a pool lists them. Empty if the server has the default ones.
pub(super) fn of(configuration: &Configuration) -> Vec<String> {
    let listed = configuration.get(ROLES).unwrap_or_default().trim();
    if listed == "[]" {
        return vec![COORDINATING.to_owned()];
    }
    let roles = listed.split(',').map(|role| role.trim_matches([' ', '[', ']', '"']));
    roles.filter(|role| !role.is_empty()).map(str::to_owned).collect()
}

pub(super) fn check(judge: &mut Judge<'_>, container: &str, configuration: &Configuration, adopts: bool) {
    if judge.options.group.is_some() {
        check_pool(judge, container, configuration);
    } else {
        check_whole_cluster(judge, container, configuration, adopts);
    }
}

/// A StatefulSet with only some roles is one group of a larger cluster. With pilots, it would form a cluster of its own.
fn check_whole_cluster(judge: &mut Judge<'_>, container: &str, configuration: &Configuration, adopts: bool) {
    let rule = "include data, and master or cluster_manager, because this must be one StatefulSet with all roles";
    let remedy = if adopts {
        "leave the roles as they are. Put all the cluster's StatefulSets into the input, name the managers' with --set and \
         each other with --pool, and pass --all"
    } else {
        "inject pilots only if this StatefulSet is the whole cluster, and then remove the setting"
    };
    let roles = of(configuration);
    let has = |role: &str| roles.iter().any(|own| own == role);
    if configuration.has(ROLES) && !(has("data") && (has("master") || has("cluster_manager"))) {
        let found = quoted(configuration.get(ROLES).unwrap_or_default());
        judge.conflict(&configuration.place(container, ROLES), &found, rule, remedy);
    }
    for name in ["node.master", "node.data"] {
        if adopts && configuration.get(name) == Some("false") {
            judge.conflict(&configuration.place(container, name), &format!("{name}: false"), rule, remedy);
        }
    }
}

/// The pilots count managers and data nodes by the roles that the manifest shows.
fn check_pool(judge: &mut Judge<'_>, container: &str, configuration: &Configuration) {
    let (at, roles) = (configuration.place(container, ROLES), Roles::from_iter(of(configuration)));
    let remedy = "write the roles that `GET _nodes?filter_path=nodes.*.roles` shows as a plain value of node.roles. For no \
                  roles, put `node.roles: []` into the configuration file. Roll that out first";
    if configuration.has(ROLES) && roles.is_empty() {
        judge.conflict(&at, "empty, or from another object", "list the pool's roles", remedy);
    }
    for name in ["node.master", "node.data"].into_iter().filter(|name| configuration.has(name)) {
        judge.conflict(&configuration.place(container, name), "set", "be replaced by node.roles", remedy);
    }
    if !judge.is_additional_pool() && !is_manager_eligible(&roles) {
        let rule = "include master or cluster_manager in the StatefulSet that --set names";
        let remedy = "leave the roles as they are: name the managers' StatefulSet with --set, and this one with --pool";
        judge.conflict(&at, &quoted(configuration.get(ROLES).unwrap_or_default()), rule, remedy);
    }
}
