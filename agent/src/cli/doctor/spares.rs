//! Suggests the policy that replaces a dead member.

use super::{Check, Outcome};
use crate::cli::cluster::source::Source;
use crate::cli::cluster::state::PilotState;
use policies::policy::Policy;

/// `None` if the cluster could get no spare, or its policy cannot be read.
pub(super) async fn check(source: &Source, state: &PilotState) -> Option<Check> {
    if state.document.roster.len() < 3 {
        return None;
    }
    let policy = Policy::parse(&source.text("/policy").await.ok()?, "/policy").ok()?;
    let outcome = match policy.replace.delay() {
        Some(delay) => {
            Outcome::Ok(format!("a member that is down for {} gets a spare", humantime::format_duration(delay)))
        }
        None => Outcome::Warning(
            "a member on a dead node stays down until you act: set `replace: { after: 10m }` in the policy".to_owned(),
        ),
    };
    Some(Check::new("replace", outcome))
}
