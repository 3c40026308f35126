//! What of a set that runs already would keep its database from starting under a pilot as it started without one.

use super::edit::find;
use super::facts::{Judge, in_container};
use crate::manifest::tree::Value;
use policies::fault::quoted;

/// The image's entry point, as it may be written out.
const ENTRY_POINT: [&str; 2] = ["docker-entrypoint.sh", "/usr/local/bin/docker-entrypoint.sh"];
/// Where the official image keeps everything that must last.
const DATA_AT: &str = "/var/lib/cassandra";

impl Judge<'_> {
    /// Pilots gave the database names that its image's entry point does not know.
    pub(super) fn founded(&mut self) {
        let at = super::edit::keys(&["metadata", "annotations", super::INJECTED]);
        let rule = "be absent with --adopt (the image's entry point cannot start this cluster's members)";
        let remedy = "omit --adopt, or run `pilot inject --remove` first";
        self.conflict(&at, "from a cluster that pilots initialized", rule, remedy);
    }

    /// The launcher runs the image's entry point, with what the image gives it by default.
    pub(super) fn starts_as_before(&mut self, container: &str) {
        let words = |what: &str| -> Vec<String> {
            match find(self.set, &in_container(container, &[what])) {
                Some(Value::List(words)) => words.iter().filter_map(Value::text).map(str::to_owned).collect(),
                Some(_) | None => Vec::new(),
            }
        };
        let (command, args) = (words("command"), words("args"));
        let entry = command.is_empty() || matches!(command.as_slice(), [one] if ENTRY_POINT.contains(&one.as_str()));
        if !entry {
            let rule = "be absent (an adopted database is started by the image's entry point)";
            let remedy = "move its settings to environment variables (CASSANDRA_*, JVM_EXTRA_OPTS) or an init container, and \
             roll that out first";
            self.conflict(&in_container(container, &["command"]), &quoted(&command.join(" ")), rule, remedy);
        }
        // `-R` lets it run as root, which it does not.
        let args: Vec<String> = args.into_iter().filter(|word| word != "-R").collect();
        let usual = [&["cassandra", "-f"][..], &["-f"], &["cassandra"], &[]];
        if entry && !usual.iter().any(|usual| args == *usual) {
            let rule = "be absent or `cassandra -f`, which is what the launcher passes to the entry point";
            let remedy = "move the options to JVM_EXTRA_OPTS, and roll that out first";
            self.conflict(&in_container(container, &["args"]), &quoted(&args.join(" ")), rule, remedy);
        }
    }

    /// The data lies where a pilot looks for it.
    pub(super) fn lies_as_before(&mut self, data: &str) {
        if data != DATA_AT {
            let rule = format!("be {DATA_AT}, with data, commitlog, hints and saved_caches on that one PVC");
            let remedy = "this layout cannot be adopted; migrate the data to a new StatefulSet, for example as a second \
             datacenter";
            let at = super::edit::keys(&["spec", "volumeClaimTemplates"]);
            self.conflict(&at, &format!("mounted at {data}"), &rule, remedy);
        }
    }
}
