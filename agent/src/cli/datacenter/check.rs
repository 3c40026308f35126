//! `pilot datacenter check`: what still depends on a datacenter, and the steps that remove it.

use super::list::{self, Row};
use crate::cli::doctor::datacenters::script;
use crate::cli::output::text::quiet;
use anyhow::bail;
use policies::plan::condition::{DATACENTER_REMOVAL, REBUILD_NEEDED, REPAIR_AFTER_REBUILD};
use protocol::datacenter::{KeyspaceDetails, NodeCounts, RingDetails, Statement};
use serde::Serialize;
use std::collections::BTreeMap;

/// The messages of the cluster's conditions, by type.
pub(super) type Conditions = BTreeMap<String, String>;

/// The result of the check.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Check {
    datacenter: String,
    /// True if its nodes can be decommissioned without losing a replica of user data.
    pub(super) removable: bool,
    /// Why not, each with its remedy.
    problems: Vec<String>,
    /// What remains to do, in order.
    steps: Vec<Step>,
}

#[derive(Debug, Serialize)]
struct Step {
    text: String,
    statements: Vec<Statement>,
}

impl Step {
    fn new(text: impl Into<String>) -> Self {
        Self::with(text, Vec::new())
    }

    fn with(text: impl Into<String>, statements: Vec<Statement>) -> Self {
        Self { text: text.into(), statements }
    }
}

impl Check {
    /// Checks the datacenter `name`. `conditions` are those of the cluster that `details` come from.
    pub(super) fn of(name: &str, details: &RingDetails, conditions: Option<&Conditions>) -> anyhow::Result<Self> {
        let Some(all) = details.keyspaces.as_deref() else {
            bail!("the pilot has not read the schema yet: try again when its member is serving");
        };
        let (mut found, others): (Vec<Row>, Vec<Row>) =
            list::rows(details).into_iter().partition(|row| row.name == name);
        let row = match found.pop() {
            Some(row) => row,
            // Its nodes have left, and entries for it remain.
            None if all.iter().any(|one| one.replicas.contains_key(name)) => {
                Row::new(details, name, false, NodeCounts::default())
            }
            None => {
                let names: Vec<&str> = others.iter().map(|other| other.name.as_str()).collect();
                let names = names.join(", ");
                bail!(quiet(&format!("the ring has no datacenter `{name}`: its datacenters are {names}")));
            }
        };
        let remaining: Vec<&str> =
            others.iter().filter(|other| other.nodes.total() > 0).map(|other| other.name.as_str()).collect();
        if remaining.is_empty() {
            let problem = "it is the ring's only datacenter: all data would be lost with it".to_owned();
            return Ok(Self { datacenter: row.name, removable: false, problems: vec![problem], steps: Vec::new() });
        }
        let mut problems = replica_problems(&row, all, &remaining);
        if row.nodes.total() > 0 {
            let unreachable = others.iter().filter(|other| other.nodes.is_unreachable());
            problems.extend(unreachable.map(|other| format!("{} would remain, but is unreachable", other.name)));
        }
        if details.schema_agreed != Some(true) {
            problems.push("the nodes do not agree on the schema, so this check may be outdated: try again".to_owned());
        }
        if !row.own && row.nodes.total() > 0 {
            problems.extend(rebuild_problems(&details.datacenter, all, conditions));
        }
        let steps = steps(&row, details, all, conditions);
        Ok(Self { datacenter: row.name, removable: problems.is_empty(), problems, steps })
    }

    pub(super) fn render(&self) -> String {
        let name = quiet(&self.datacenter);
        let mut out = if self.removable {
            format!("No user data depends on datacenter {name}.\n")
        } else {
            format!("Datacenter {name} cannot be removed yet:\n")
        };
        for problem in &self.problems {
            out.push_str(&format!("  - {}\n", quiet(problem)));
        }
        for (number, step) in (1..).zip(&self.steps) {
            out.push_str(&format!("\n{number}. {}\n", quiet(&step.text)));
            for line in script(&step.statements).lines() {
                out.push_str(&format!("   {line}\n"));
            }
        }
        out
    }
}

/// `remaining` are the other datacenters that have nodes. An entry for any other one holds no data.
fn replica_problems(row: &Row, all: &[KeyspaceDetails], remaining: &[&str]) -> Vec<String> {
    let dependent = row.keyspaces.as_deref().unwrap_or_default();
    let mut problems = Vec::new();
    let mut replicated = Vec::new();
    for one in all.iter().filter(|one| dependent.contains(&one.name)) {
        if one.replicas.is_empty() {
            problems.push(format!("{} has a strategy that ignores datacenters, so any node may hold it", one.name));
        } else if remaining.iter().any(|other| one.replicas.contains_key(*other)) {
            replicated.push(one.name.as_str());
        } else {
            problems.push(format!(
                "{} exists ONLY in this datacenter: replicate it in another and rebuild that, or drop it",
                one.name
            ));
        }
    }
    for one in all.iter().filter(|one| one.system && one.replicas.contains_key(&row.name)) {
        if !remaining.iter().any(|other| one.replicas.contains_key(*other)) {
            problems.push(format!(
                "{} exists ONLY in this datacenter: replicate it in the others, then repair it",
                one.name
            ));
        }
    }
    if !replicated.is_empty() {
        problems.push(format!("it has replicas of {}", replicated.join(", ")));
    }
    problems
}

/// Why the queried cluster's datacenter, `own`, may lack data that the other one has.
fn rebuild_problems(own: &str, all: &[KeyspaceDetails], conditions: Option<&Conditions>) -> Vec<String> {
    let Some(conditions) = conditions else {
        return vec![format!("{own} has no coordinator, so it is not known whether it was rebuilt and repaired")];
    };
    let mut problems = Vec::new();
    if conditions.contains_key(REBUILD_NEEDED.name) || all.iter().any(|one| one.unbuilt) {
        problems.push(format!("{own} has not been rebuilt completely: see `pilot doctor`"));
    }
    if conditions.contains_key(REPAIR_AFTER_REBUILD.name) {
        problems.push(format!("no repair has finished since {own} was rebuilt: see `pilot job list`"));
    }
    problems
}

fn steps(row: &Row, details: &RingDetails, all: &[KeyspaceDetails], conditions: Option<&Conditions>) -> Vec<Step> {
    let name = &row.name;
    let statements = details.removal.get(name).cloned().unwrap_or_default();
    let is_system = |statement: &Statement| all.iter().any(|one| one.system && one.name == statement.keyspace);
    let (mut system, user): (Vec<Statement>, Vec<Statement>) = statements.into_iter().partition(is_system);
    let mut steps = Vec::new();
    if row.nodes.total() == 0 {
        let statements: Vec<Statement> = user.into_iter().chain(system).collect();
        if !statements.is_empty() {
            steps.push(Step::with(format!("{name} has no nodes. Remove its entries:"), statements));
        }
    } else if row.own {
        if !conditions.is_some_and(|conditions| conditions.contains_key(DATACENTER_REMOVAL.name)) {
            steps.push(Step::new("Move its clients to another datacenter, then run `pilot datacenter remove`."));
        }
        if !user.is_empty() {
            steps.push(Step::with("When `pilot status` shows that the repair has finished, run:", user));
        }
        steps.push(Step::new("Run `pilot approve`. The pilots then decommission the members, one at a time."));
        steps.extend(last_step(system.pop()));
    } else {
        let last = system.pop();
        if !user.is_empty() {
            steps.push(Step::new("Move its clients to another datacenter."));
            steps.push(Step::new("Run `pilot job start repair`, and wait until it has finished."));
            steps.push(Step::with("Remove its replicas:", user));
        } else {
            steps.push(Step::new(
                "This check cannot see whether a repair ran before its replicas were removed. If none did, give it its \
                 replicas back and repair first.",
            ));
        }
        if !system.is_empty() {
            steps.push(Step::with("If it has no pilots, run:", system));
        }
        steps.push(Step::new(
            "If it has pilots, run `pilot datacenter remove` there. Otherwise decommission its nodes one at a time. The \
             last one needs `--force`.",
        ));
        steps.extend(last_step(last));
    }
    steps.push(Step::new(format!("Remove {name} and its seeds from the `ring` section of the remaining datacenters.")));
    steps
}

fn last_step(statement: Option<Statement>) -> Option<Step> {
    let text = "As soon as its last node has left, run this in a remaining datacenter:";
    Some(Step::with(text, vec![statement?]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::datacenter::OtherDatacenter;

    fn keyspace(name: &str, datacenters: &[&str]) -> KeyspaceDetails {
        KeyspaceDetails {
            name: name.to_owned(),
            system: name.starts_with("system"),
            replicas: datacenters.iter().map(|datacenter| ((*datacenter).to_owned(), 3)).collect(),
            ..KeyspaceDetails::default()
        }
    }

    /// The view from `new`, beside the datacenter `old`.
    fn ring(user: Vec<KeyspaceDetails>) -> RingDetails {
        let mut all = user;
        all.push(keyspace("system_auth", &["new", "old"]));
        let in_old = all.iter().filter(|one| one.replicas.contains_key("old"));
        let statements = in_old.map(|one| Statement::new(&one.name, format!("ALTER {};", one.name))).collect();
        RingDetails {
            datacenter: "new".to_owned(),
            nodes: NodeCounts::new(3, 0),
            others: vec![OtherDatacenter::new("old", true, NodeCounts::new(3, 0))],
            schema_agreed: Some(true),
            removal: BTreeMap::from([("old".to_owned(), statements)]),
            keyspaces: Some(all),
            ..RingDetails::default()
        }
    }

    fn check(name: &str, details: &RingDetails) -> Check {
        Check::of(name, details, Some(&Conditions::new())).expect("a datacenter of the ring")
    }

    #[test]
    fn statements_are_printed_around_the_decommission() {
        let found = check("old", &ring(vec![keyspace("shop", &["new", "old"])]));
        assert_eq!(found.problems, ["it has replicas of shop"]);
        let text = found.render();
        let places = ["start repair", "ALTER shop;", "decommission", "ALTER system_auth;"].map(|part| text.find(part));
        assert!(places[0].is_some() && places.is_sorted(), "{text}");
    }

    #[test]
    fn datacenter_without_user_replicas_is_removable() {
        let details = ring(vec![keyspace("shop", &["new"])]);
        assert!(check("old", &details).removable);
        assert!(!check("new", &details).removable);
    }

    #[test]
    fn entry_of_a_datacenter_without_nodes_is_no_second_copy() {
        let found = check("old", &ring(vec![keyspace("logs", &["old", "misspelt"])]));
        assert!(found.problems[0].starts_with("logs exists ONLY"), "{found:?}");
    }

    #[test]
    fn strategy_without_datacenters_depends_on_each() {
        let mut simple = keyspace("legacy", &[]);
        simple.simple_factor = Some(2);
        assert!(!check("old", &ring(vec![simple])).removable);
    }

    #[test]
    fn source_stays_until_the_repair_after_the_rebuild() {
        let details = ring(vec![keyspace("shop", &["new"])]);
        let unrepaired = Conditions::from([(REPAIR_AFTER_REBUILD.name.to_owned(), String::new())]);
        for conditions in [Some(&unrepaired), None] {
            assert!(!Check::of("old", &details, conditions).expect("checked").removable);
        }
    }

    #[test]
    fn only_datacenter_stays_and_leftover_entries_are_shown() {
        let mut details = ring(Vec::new());
        details.others.clear();
        assert!(check("new", &details).problems[0].contains("only datacenter"));
        assert!(check("old", &details).render().contains("ALTER system_auth;"));
        let unknown = format!("{:#}", Check::of("dc9", &details, None).expect_err("no such datacenter"));
        assert!(unknown.ends_with("its datacenters are new"), "{unknown}");
    }

    #[test]
    fn roles_need_a_copy_in_a_reachable_datacenter() {
        let only_there = ring(vec![keyspace("system_roles", &["old"])]);
        assert!(check("old", &only_there).problems[0].starts_with("system_roles exists ONLY"));
        let mut cut_off = ring(Vec::new());
        cut_off.others[0].nodes = NodeCounts::new(0, 3);
        assert_eq!(check("new", &cut_off).problems, ["old would remain, but is unreachable"]);
    }
}
