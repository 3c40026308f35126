//! A well-formed spec that MySQL would not run as written. The chart's `_mysql.tpl` makes the same checks.

use crate::manifest::node::NodeExt;
use crate::profile::rules::matches;
use crate::resource::check::given::{self, Given};
use crate::resource::reader::{Found, Reader};
use crate::resource::voters::even_size_warning;
use policies::fault::{FaultKind, quiet};

/// Where images look for option files.
pub(super) const OPTION_PATHS: &str = r"/etc/(my\.cnf.*|mysql(/|/my\.cnf|/(mysql\.)?conf\.d(/.*)?)?)";

/// The entry point's variables for the password of root.
const ROOT_VARIABLES: &str = "MYSQL_(ROOT_PASSWORD(_FILE)?|RANDOM_ROOT_PASSWORD|ALLOW_EMPTY_PASSWORD)";

pub(super) fn size(spec: &Found<'_>, warnings: &mut Vec<String>) {
    let members = spec.node.scalar_at("members").and_then(|members| members.parse().ok());
    warnings.extend(members.and_then(|members| even_size_warning("spec.members", members)));
}

/// One Secret for two accounts would make them one account, with the privileges of both.
pub(super) fn secrets(reader: &mut Reader, spec: &Found<'_>) {
    let mut seen = Vec::new();
    for field in ["secret", "superuser", "application"] {
        let Some(found) = spec.find(&format!("authentication.{field}")) else { continue };
        let Some(name) = found.node.scalar() else { continue };
        if seen.contains(&name) {
            let rule = "name a Secret of its own, because each account has other privileges";
            reader.beyond(&found, rule, "create one with another username");
        }
        seen.push(name);
    }
}

pub(super) fn option_files(reader: &mut Reader, spec: &Found<'_>) {
    for Given { found, name, .. } in given::mounts(spec) {
        if matches(OPTION_PATHS, &name) {
            let what = format!("a mount at {}", quiet(&name));
            let rule = "be omitted, because the server reads only the pilot's option file";
            let remedy = "put the file's text in `settings`";
            reader.fault(found.node.at, &found.path, FaultKind::Conflict, what, rule, remedy);
        }
    }
}

pub(super) fn variables(spec: &Found<'_>, warnings: &mut Vec<String>) {
    for Given { name, .. } in given::variables(spec) {
        if matches(ROOT_VARIABLES, &name) {
            let name = quiet(&name);
            warnings.push(format!("variable {name} has no effect: the password is that of authentication.superuser"));
        }
    }
}
