//! What of a set that runs already would keep its database from starting under a pilot as it started without one.

use crate::injection::edit::find;
use crate::injection::facts::{Judge, in_container};
use crate::manifest::tree::Value;
use policies::policy::fault::quoted;

/// The image's entry point, as it may be written out.
const ENTRY_POINT: [&str; 2] = ["docker-entrypoint.sh", "/usr/local/bin/docker-entrypoint.sh"];

/// The launcher runs the image's entry point, with what the image gives it by default.
pub(super) fn starts_as_before(judge: &mut Judge<'_>, container: &str) {
    let words = |what: &str| -> Vec<String> {
        match find(judge.set, &in_container(container, &[what])) {
            Some(Value::List(words)) => words.iter().filter_map(Value::text).map(str::to_owned).collect(),
            Some(_) | None => Vec::new(),
        }
    };
    let (command, args) = (words("command"), words("args"));
    let entry = command.is_empty() || matches!(command.as_slice(), [one] if ENTRY_POINT.contains(&one.as_str()));
    if !entry {
        let rule = "be absent (an adopted database is started by the image's entry point)";
        let remedy = "move all its settings, also those for passwords and TLS, to environment variables (CASSANDRA_*, \
         JVM_EXTRA_OPTS) or an init container, and roll that out first";
        judge.conflict(&in_container(container, &["command"]), &quoted(&command.join(" ")), rule, remedy);
    }
    // `-R` lets it run as root, which it does not.
    let args: Vec<String> = args.into_iter().filter(|word| word != "-R").collect();
    let usual = [&["cassandra", "-f"][..], &["-f"], &["cassandra"], &[]];
    if entry && !usual.iter().any(|usual| args == *usual) {
        let rule = "be absent or `cassandra -f`, which is what the launcher passes to the entry point";
        let remedy = "move the options to JVM_EXTRA_OPTS, and roll that out first";
        judge.conflict(&in_container(container, &["args"]), &quoted(&args.join(" ")), rule, remedy);
    }
}
