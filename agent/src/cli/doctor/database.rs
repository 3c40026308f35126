//! The checks that the members' drivers make and report.

use super::{Check, Outcome};
use crate::cli::cluster::state::PilotState;
use protocol::admin::AdminReport;
use protocol::id::PilotName;
use protocol::view::Liveness;
use std::collections::BTreeMap;

/// One check for each name that a reachable member reports.
pub(super) fn checks(state: &PilotState) -> Vec<Check> {
    let reachable = state.document.members.iter().filter(|member| member.liveness == Liveness::Live);
    merge(reachable.filter_map(|member| Some((&member.name, state.admin.get(&member.name)?.as_ref()))))
}

fn merge<'a>(reports: impl Iterator<Item = (&'a PilotName, &'a AdminReport)>) -> Vec<Check> {
    let mut warnings: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (member, report) in reports {
        for (check, warning) in &report.checks {
            let named = warning.as_ref().map(|warning| format!("{member}: {warning}"));
            warnings.entry(check.as_str()).or_default().extend(named);
        }
    }
    let mut checks = Vec::new();
    for (check, warnings) in warnings {
        let outcome = if warnings.is_empty() {
            Outcome::Ok("no member reports a problem".to_owned())
        } else {
            Outcome::Warning(warnings.join("; "))
        };
        checks.push(Check::new(check, outcome));
    }
    checks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warning_of_one_member_outweighs_a_pass_of_another() {
        let names = ["orders-0", "orders-1"].map(|name| PilotName::parse(name).expect("a name"));
        let mut passed = AdminReport::default();
        passed.checks.extend([("events".to_owned(), None), ("tables".to_owned(), None)]);
        let mut warned = AdminReport::default();
        warned.checks.insert("tables".to_owned(), Some("add a key".to_owned()));
        let checks = merge(names.iter().zip([&passed, &warned]));
        let [events, tables] = checks.as_slice() else { panic!("{checks:?}") };
        assert!(matches!(events.outcome, Outcome::Ok(_)), "{events:?}");
        assert_eq!(tables.outcome, Outcome::Warning("orders-1: add a key".to_owned()));
    }
}
