//! The rules of `pg_hba.conf`. The chart's `_postgresql.tpl` has the same patterns.

use crate::profile::rules::matches;

/// A database, user or address: words, quoted names and lists of them.
const FIELD: &str = r##"("[^"]*"|,\s*|[^\s"#,])+"##;
const METHODS: &str = "trust|reject|scram-sha-256|md5|password|gss|ident|peer|ldap|radius|cert|pam|oauth";
/// The addresses from which only the pod itself connects.
const LOOPBACK: &str = r"127\.0\.0\.1(/32|\s+255\.255\.255\.255)|::1/128|localhost";

/// An IP address without a mask, or with one that is too long.
const WRONG_MASK: &str =
    r"[0-9.]+(/(3[3-9]|[4-9][0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:.]*|\S+/(129|1[3-9][0-9]|[2-9][0-9][0-9])";
// A final backslash would continue the rule on the next line of the file.
const ENDING: &str = r"([\s#](.*[^\\])?)?";

/// Why a rule is refused.
pub(super) struct Objection {
    /// Completes "must".
    pub(super) rule: &'static str,
    pub(super) remedy: &'static str,
}

/// What is wrong with a rule, if anything.
pub(super) fn objection(line: &str) -> Option<Objection> {
    let remote = remote();
    let address = address();
    if !matches(&format!(r"(local(\s+{FIELD}){{2}}|{remote}{address})\s+({METHODS}){ENDING}"), line) {
        return Some(Objection {
            rule: "be a rule of pg_hba.conf",
            remedy: "write TYPE DATABASE USER ADDRESS METHOD, such as `host orders shop 10.0.0.0/8 scram-sha-256`",
        });
    }
    if matches(r"[^#]*[\s,]@.*", line) {
        return Some(Objection { rule: "not take names from a file", remedy: "write them out, separated by commas" });
    }
    if matches(&format!(r"{remote}({WRONG_MASK})\s+({METHODS}){ENDING}"), line) {
        return Some(Objection {
            rule: "have a valid mask after its IP address",
            remedy: "for one host, add /32 or /128",
        });
    }
    if trusts(line, &address) && !trusts(line, LOOPBACK) {
        return Some(Objection {
            rule: "not trust other pods, because passwords are always on",
            remedy: "give these clients passwords, and use scram-sha-256",
        });
    }
    None
}

/// The first rule of a `pg_hba.conf` that admits other hosts without a password. Includes are not followed.
pub fn open_rule(text: &str) -> Option<String> {
    let own_host = format!(r"{LOOPBACK}|samehost|127\.0\.0\.0/8");
    let lines = rules(text).into_iter().map(|(_, line)| line);
    let mut reachable = lines.take_while(|line| !matches(r"host\s+all,replication\s+all\s+all\s+reject\s*", line));
    reachable.find(|line| trusts(line, &address()) && !trusts(line, &own_host))
}

/// The pattern of what precedes the address in a rule.
fn remote() -> String {
    format!(r"host(ssl|nossl|gssenc|nogssenc)?(\s+{FIELD}){{2}}\s+")
}

fn address() -> String {
    format!(r"{FIELD}(\s+[0-9a-fA-F.:]+)?")
}

fn trusts(line: &str, addresses: &str) -> bool {
    matches(&format!(r"{}({addresses})\s+trust{ENDING}", remote()), line)
}

/// Whether a rule applies only to connections with TLS.
pub(super) fn requests_tls(line: &str) -> bool {
    matches(r"hostssl\s.*", line)
}

/// The rules of a file, each with the number of its first line.
pub(super) fn rules(text: &str) -> Vec<(u64, String)> {
    let mut all: Vec<(u64, String)> = Vec::new();
    for (number, line) in (1_u64..).zip(text.lines()) {
        if let Some((_, continued)) = all.last_mut().filter(|(_, rule)| rule.ends_with('\\')) {
            continued.pop();
            continued.push_str(line);
        } else {
            all.push((number, line.trim_start().to_owned()));
        }
    }
    all.retain(|(_, rule)| !rule.is_empty() && !rule.starts_with('#'));
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reachable_trust_in_other_hosts_is_open() {
        let stock = "local all all trust\nhost  all  all  127.0.0.1/32  trust\nhost replication all ::1/128 trust\n";
        assert_eq!(open_rule(&format!("{stock}# host all all all trust\nhost all all all scram-sha-256\n")), None);
        assert_eq!(open_rule(&format!("{stock}host all all all trust\n")).as_deref(), Some("host all all all trust"));
        assert_eq!(open_rule("host all,replication all all reject\nhost all all all trust\n"), None);
    }
}
