//! The checks of a cluster that shares its ring with other datacenters.

use super::{Check, Outcome};
use crate::cli::cluster::source::Source;
use crate::cli::cluster::state::PilotState;
use crate::cli::output::text::quiet;
use crate::http::summary::phase;
use crate::http::summary::ring::describe;
use protocol::database::DatabasePhase;
use protocol::datacenter::{DatacenterReport, RingDetails, Statement};
use protocol::id::PilotName;

const REPLICATION: &str = "datacenter-replicas";

/// No checks for a cluster that neither lists nor sees another datacenter.
pub(super) async fn checks(source: &Source, state: &PilotState) -> Vec<Check> {
    // Before a join, only the pilot of the first member may know of the ring.
    if state.ring.is_none() && state.document.members.iter().any(|member| phase(member) == DatabasePhase::Serving) {
        return Vec::new();
    }
    let details = source.ring_details().await;
    let report = state.ring.as_ref().and_then(|ring| ring.datacenters.as_ref());
    // Gossip has only the start of a message.
    let whole = details.as_ref().ok().and_then(|details| details.problem.as_ref());
    let brief = state.admin.values().find_map(|report| report.datacenters.as_ref()?.problem.as_ref());
    let mut checks = Vec::new();
    if let Some(found) = whole.or(brief) {
        checks.push(problem(&found.message));
    }
    if let Some(report) = report.filter(|report| !report.others.is_empty()) {
        checks.push(Check::new("datacenters", others(report)));
        checks.push(match details {
            Ok(details) => replicas(details, unbuilt_member(state)),
            Err(error) => Check::new(REPLICATION, Outcome::Skipped(format!("{error:#}"))),
        });
    }
    checks
}

/// The first line of the message has the problem and the remedy. Statements and comments follow.
fn problem(message: &str) -> Check {
    let mut lines = message.lines();
    let outcome = Outcome::Failed(lines.next().unwrap_or_default().to_owned());
    let statements = lines.map(|line| Statement::new("", line)).collect();
    Check { statements, ..Check::new("ring", outcome) }
}

fn others(report: &DatacenterReport) -> Outcome {
    let mut failures = Vec::new();
    let mut warnings = Vec::new();
    for other in &report.others {
        let found = describe(other);
        if !other.listed {
            failures.push(format!("{found}. Add it there, because operations wait until then"));
        } else if other.nodes.is_unreachable() {
            failures
                .push(format!("{found}. Check its nodes, the network between the datacenters and `ring.peerCidrs`"));
        } else if other.nodes.down > 0 {
            warnings.push(format!("{found}. Start the others, because repairs wait for them"));
        } else if other.nodes.total() == 0 {
            warnings.push(format!("{found}. If it was removed, take it out of `ring.datacenters`"));
        }
    }
    if report.omitted > 0 {
        warnings.push(format!("{} more datacenters were not checked: see `pilot datacenter list`", report.omitted));
    }
    if !failures.is_empty() {
        failures.append(&mut warnings);
        return Outcome::Failed(failures.join("; "));
    }
    if !warnings.is_empty() {
        return Outcome::Warning(warnings.join("; "));
    }
    Outcome::Ok(report.others.iter().map(describe).collect::<Vec<_>>().join("; "))
}

/// A member that has yet to rebuild something. The details describe only the member that was queried.
fn unbuilt_member(state: &PilotState) -> Option<&PilotName> {
    state.admin.iter().find_map(|(name, report)| {
        let summary = report.datacenters.as_ref()?.keyspaces.as_ref()?;
        if summary.unbuilt.count > 0 { Some(name) } else { None }
    })
}

fn replicas(details: RingDetails, unbuilt_member: Option<&PilotName>) -> Check {
    let RingDetails { datacenter, keyspaces: replicated, missing, .. } = details;
    let Some(replicated) = replicated else {
        return Check::new(REPLICATION, Outcome::Skipped("the pilot has not read the schema yet".to_owned()));
    };
    let unbuilt: Vec<&str> = replicated.iter().filter(|one| one.unbuilt).map(|one| one.name.as_str()).collect();
    let rebuild = "run `pilot job start rebuild --from DATACENTER` (after the first rebuild, with `--only NAME`)";
    let outcome = if !missing.is_empty() {
        let names: Vec<&str> = missing.iter().map(|statement| statement.keyspace.as_str()).collect();
        Outcome::Warning(format!(
            "{datacenter} lacks replicas of {}: run the statements below, then {rebuild}. To leave one out, list it in \
             `ring.excludedKeyspaces`",
            first_few(&names)
        ))
    } else if !unbuilt.is_empty() {
        Outcome::Warning(format!("{datacenter} has yet to copy the data of {}: {rebuild}", first_few(&unbuilt)))
    } else if let Some(member) = unbuilt_member {
        Outcome::Warning(format!("{member} has yet to copy the data that its `/ring` marks as `unbuilt`: {rebuild}"))
    } else {
        Outcome::Ok(format!("{datacenter} has replicas of everything that is not excluded"))
    };
    Check { statements: missing, ..Check::new(REPLICATION, outcome) }
}

fn first_few(names: &[&str]) -> String {
    let (first, rest) = names.split_at(names.len().min(3));
    if rest.is_empty() { first.join(", ") } else { format!("{} and {} more", first.join(", "), rest.len()) }
}

/// The statements as a script: one on each line, after its warning as a comment.
pub(in crate::cli) fn script(statements: &[Statement]) -> String {
    let mut script = String::new();
    for statement in statements {
        if let Some(warning) = &statement.warning {
            script.push_str(&format!("-- {}\n", quiet(warning)));
        }
        if !statement.text.is_empty() {
            script.push_str(&format!("{}\n", quiet(&statement.text)));
        }
    }
    script
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::datacenter::{NodeCounts, OtherDatacenter};

    fn outcome(listed: bool, up: u32, down: u32) -> Outcome {
        let report = DatacenterReport {
            others: vec![OtherDatacenter::new("dc1", listed, NodeCounts::new(up, down))],
            ..DatacenterReport::default()
        };
        others(&report)
    }

    #[test]
    fn unlisted_or_unreachable_datacenter_fails_the_check() {
        assert_eq!(outcome(true, 3, 0), Outcome::Ok("dc1: 3 of 3 nodes up".to_owned()));
        assert!(matches!(outcome(true, 2, 1), Outcome::Warning(text) if text.contains("repairs wait")));
        assert!(matches!(outcome(true, 0, 0), Outcome::Warning(text) if text.starts_with("dc1: no nodes")));
        assert!(matches!(outcome(true, 1, 2), Outcome::Failed(text) if text.contains("ring.peerCidrs")));
        assert!(matches!(outcome(false, 3, 0), Outcome::Failed(text) if text.contains("ring.datacenters")));
    }

    #[test]
    fn unread_schema_is_not_a_pass() {
        assert!(matches!(replicas(RingDetails::default(), None).outcome, Outcome::Skipped(_)));
    }

    #[test]
    fn one_rebuilt_member_does_not_speak_for_the_others() {
        let details = RingDetails { keyspaces: Some(Vec::new()), ..RingDetails::default() };
        let check = replicas(details, Some(&PilotName::parse("orders-2").expect("a name")));
        assert!(matches!(check.outcome, Outcome::Warning(text) if text.starts_with("orders-2 has yet to copy")));
    }

    #[test]
    fn warning_cannot_leave_its_comment() {
        let mut statement = Statement::new("shop", "");
        statement.warning = Some("a\nDROP KEYSPACE shop;".to_owned());
        assert_eq!(script(&[statement]), "-- a\u{fffd}DROP KEYSPACE shop;\n");
    }
}
