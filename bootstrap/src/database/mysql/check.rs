//! A well-formed spec that MySQL would not run as written. The chart's `_mysql.tpl` makes the same checks.

use crate::profile::rules::matches;
use crate::resource::check::given::{self, Given};
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::{FaultKind, quiet};

/// Where images look for option files.
pub(super) const OPTION_PATHS: &str = r"/etc/(my\.cnf.*|mysql(/|/my\.cnf|/(mysql\.)?conf\.d(/.*)?)?)";

/// The entry point's variables for the password of root.
const ROOT_VARIABLES: &str = "MYSQL_(ROOT_PASSWORD(_FILE)?|RANDOM_ROOT_PASSWORD|ALLOW_EMPTY_PASSWORD)";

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
