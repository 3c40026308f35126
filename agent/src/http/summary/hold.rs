//! Explains a [hold](protocol::defaults::hold), which a coordinator of 0.4.0 reports as a pause that `pilot resume` should end.

use super::{Finding, Level};
use policies::plan::Rule;
use policies::plan::condition::PAUSED;
use protocol::defaults::{WouldChange, quoted_hold};

/// What to do about omitted values.
pub(super) const REMEDY: &str = "change the values as the message says, and deploy again";

/// Puts the lines to add first, in place of the findings that the hold causes.
pub(super) fn explain(findings: &mut Vec<Finding>) {
    let Some(would_change) = findings.iter().find_map(refusal) else { return };
    findings.retain(|finding| !follows_from_hold(finding));
    findings.insert(0, Finding::new(Level::Attention, would_change.to_string(), REMEDY));
}

fn refusal(finding: &Finding) -> Option<WouldChange> {
    let pause = finding.notice.as_ref().filter(|notice| notice.condition.as_deref() == Some(PAUSED.name))?;
    quoted_hold(&pause.message)
}

/// The pilots already read the default user in the new manifests, but their pods have no certificate to give it.
fn follows_from_hold(finding: &Finding) -> bool {
    let Some(notice) = &finding.notice else { return false };
    let condition = notice.condition.as_deref();
    notice.rule == Rule::Paused.word() || condition == Some(PAUSED.name) || condition == Some("UsersNotApplied")
}
