//! A well-formed spec that MongoDB would not run as written. The chart's `_mongodb.tpl` makes the same checks.

use crate::manifest::node::NodeExt;
use crate::profile::rules::matches;
use crate::resource::check::given::{self, Given};
use crate::resource::reader::{Found, Reader};
use crate::resource::voters::even_size_warning;
use policies::policy::fault::{FaultKind, quiet};

/// Further members have no vote.
const MOST_VOTERS: u32 = 7;

/// The warning for a replica set of this size, if it deserves one.
pub(super) fn size_warning(field: &str, members: u32) -> Option<String> {
    if members > MOST_VOTERS {
        return None;
    }
    even_size_warning(field, members)
}

pub(super) fn size(spec: &Found<'_>, warnings: &mut Vec<String>) {
    if let Some(members) = spec.node.scalar_at("members").and_then(|members| members.parse::<u32>().ok()) {
        warnings.extend(size_warning("spec.members", members));
    }
}

pub(super) fn name(reader: &mut Reader, spec: &Found<'_>) {
    let Some(found) = spec.find("clusterName") else { return };
    if found.node.scalar().is_some_and(|name| name.contains(' ')) {
        reader.beyond(&found, "have no spaces, because it is part of connection strings", "choose another name");
    }
}

pub(super) fn variables(reader: &mut Reader, spec: &Found<'_>, warnings: &mut Vec<String>) {
    for Given { found, name, .. } in given::variables(spec) {
        if matches(r"MONGO(DB)?_\w*(FLAGS|ARGS)(_FILE)?", &name) {
            let rule = "be omitted, because the image's scripts are not run, and its flags would have no effect";
            let remedy = "use `settings`, `authentication` and `tls`";
            reader.fault(found.node.at, &found.path, FaultKind::Conflict, quiet(&name), rule, remedy);
        } else if matches(r"MONGO_INITDB_\w+|MONGODB_\w+", &name) {
            warnings.push(format!("variable {} has no effect: the image's scripts are not run", quiet(&name)));
        }
    }
}
