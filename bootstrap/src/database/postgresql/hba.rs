//! The rules of `pg_hba.conf`. The chart's `_postgresql.tpl` has the same patterns.

use crate::profile::rules::matches;

/// A database, user or address: words, quoted names and lists of them.
const FIELD: &str = r##"("[^"]*"|,\s*|[^\s"#,])+"##;
const METHODS: &str = "trust|reject|scram-sha-256|md5|password|gss|ident|peer|ldap|radius|cert|pam|oauth";
/// The addresses from which only the pod itself connects.
const LOOPBACK: &str = r"127\.0\.0\.1(/32|\s+255\.255\.255\.255)|::1/128|localhost";

/// Why a rule is refused.
pub(super) struct Objection {
    /// Completes "must".
    pub(super) rule: &'static str,
    pub(super) remedy: &'static str,
}

/// What is wrong with a rule, if anything.
pub(super) fn objection(line: &str) -> Option<Objection> {
    let remote = format!(r"host(ssl|nossl|gssenc|nogssenc)?(\s+{FIELD}){{2}}\s+");
    let address = format!(r"{FIELD}(\s+[0-9a-fA-F.:]+)?");
    // A final backslash would continue the rule on the next line of the file.
    let ending = r"([\s#](.*[^\\])?)?";
    if !matches(&format!(r"(local(\s+{FIELD}){{2}}|{remote}{address})\s+({METHODS}){ending}"), line) {
        return Some(Objection {
            rule: "be a rule of pg_hba.conf",
            remedy: "write TYPE DATABASE USER ADDRESS METHOD, such as `host orders shop 10.0.0.0/8 scram-sha-256`",
        });
    }
    if matches(r"[^#]*[\s,]@.*", line) {
        return Some(Objection { rule: "not take names from a file", remedy: "write them out, separated by commas" });
    }
    let trusts = |address: &str| matches(&format!(r"{remote}({address})\s+trust{ending}"), line);
    if trusts(&address) && !trusts(LOOPBACK) {
        return Some(Objection {
            rule: "not trust other pods, because passwords are always on",
            remedy: "give these clients passwords, and use scram-sha-256",
        });
    }
    None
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
