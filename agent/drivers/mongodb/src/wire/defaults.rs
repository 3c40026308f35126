//! Keeps the cluster-wide defaults for reads, which an administrator sets for the applications, away from our commands.

use bson::{Document, doc};

/// The commands that take the default read concern and `defaultMaxTimeMS`.
const READS: [&str; 4] = ["find", "aggregate", "count", "distinct"];

/// Gives a read the read concern `local` and no time limit, unless it names its own.
///
/// Under a default of `majority`, a member without a primary answers with old data or not at all.
pub(super) fn override_for_reads(command: &mut Document) {
    if !command.keys().next().is_some_and(|name| READS.contains(&name.as_str())) {
        return;
    }
    if !command.contains_key("readConcern") {
        command.insert("readConcern", doc! { "level": "local" });
    }
    if !command.contains_key("maxTimeMS") {
        command.insert("maxTimeMS", 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent(mut command: Document) -> Document {
        override_for_reads(&mut command);
        command
    }

    #[test]
    fn only_a_read_without_its_own_options_gets_ours() {
        let plain = doc! { "find": "a", "readConcern": { "level": "local" }, "maxTimeMS": 0 };
        assert_eq!(sent(doc! { "find": "a" }), plain);
        let own = doc! { "find": "a", "readConcern": { "level": "majority" }, "maxTimeMS": 5 };
        assert_eq!(sent(own.clone()), own);
        assert_eq!(sent(doc! { "getMore": 1 }), doc! { "getMore": 1 });
    }
}
