//! `pg_hba.conf`, which is the gate for clients. The first rule that matches a connection decides.

use crate::access::SUPERVISOR;
use std::path::Path;

/// The rules that admit the supervisor and the pilots. Without further rules, every client is refused.
pub(super) fn own_rules(pilot: &str, requires_tls: bool) -> String {
    let pilot = quoted(pilot);
    let mut rules = format!("local all,replication {SUPERVISOR},{pilot} trust\n");
    rules.push_str(&format!("host all,replication {SUPERVISOR} all reject\n"));
    if requires_tls {
        rules.push_str("hostnossl all,replication all all reject\n");
    }
    rules.push_str(&format!("host all,replication {pilot} all scram-sha-256\n"));
    rules
}

/// The name in [`GATE_RULE`]. No role or database has it.
pub(crate) const GATE: &str = "pilotmesh_gate";
/// Precedes the clients' rules. The server asks this name for a password only once it has loaded them.
pub(crate) const GATE_RULE: &str = "local pilotmesh_gate pilotmesh_gate scram-sha-256\n";
/// Precedes the clients' rules until a promoted server's term is open. A login for physical replication cannot be held.
pub(super) const NO_REPLICATION: &str = "local replication all reject\nhost replication all all reject\n";
/// The name of the file, also in the data directory.
pub(super) const FILE: &str = "pg_hba.conf";

/// The rules for clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Rules {
    /// The user's `hba`, which comes first.
    pub(super) users: String,
    /// The data directory's file, with those that it includes and the names in its lists. Names may have any encoding.
    pub(super) data: Vec<u8>,
}

/// The line that stands for the data directory's file.
pub(super) fn include(data: &Path) -> String {
    format!("include_if_exists {}\n", quoted(&data.join(FILE).to_string_lossy()))
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tls_is_demanded_before_any_rule_with_a_password() {
        let rules = own_rules("a \"b", true);
        assert!(rules.ends_with("all all reject\nhost all,replication \"a \"\"b\" all scram-sha-256\n"), "{rules}");
        assert!(!own_rules("pilot", false).contains("hostnossl"));
    }
}
