//! Keeps a member that is down ahead of the problems that have nothing to do with it.

use super::admin::AdminView;
use super::{Finding, Level, Task, phase};
use policies::plan::Rule;
use protocol::admin::HealthLevel;
use protocol::database::DatabasePhase;
use protocol::view::Liveness;
use steps::pilot::state::StateDocument;

/// The conditions that explain no outage, but can explain why a member is missing.
const MEMBER_CONDITIONS: [&str; 8] = [
    "CommitsStalled",
    "GroupTooSmall",
    "LoginRefused",
    "MemberDiverged",
    "MemberDown",
    "MemberRetired",
    "Stalled",
    "VolumeUnhealthy",
];
/// What these rules refuse or delay is a change of size.
const SIZE_RULES: [Rule; 3] = [Rule::PolicyRule, Rule::Bounds, Rule::ReplicasKeepHomes];

/// Whether a member does not serve, or the database lacks copies of its data.
pub(super) fn is_degraded(state: &StateDocument, admin: &AdminView) -> bool {
    let missing =
        state.members.iter().filter(|it| it.liveness != Liveness::Live || phase(it) != DatabasePhase::Serving);
    let mut missing = missing.map(|member| &member.name);
    missing.any(|name| state.roster.iter().any(|voter| voter.name == *name))
        || admin.health.as_ref().is_some_and(|health| health.level > HealthLevel::Healthy)
}

/// Whether this cannot be the reason why a member is down, nor its consequence.
pub(super) fn is_unrelated(finding: &Finding) -> bool {
    let Some(notice) = &finding.notice else { return false };
    match notice.condition.as_deref() {
        Some(condition) => finding.is_background() && !MEMBER_CONDITIONS.contains(&condition),
        None => SIZE_RULES.iter().any(|rule| rule.word() == notice.rule),
    }
}

/// The verdict for a finding that needs the user. If a member is missing for another reason, that comes first.
pub(super) fn needs_you(
    state: &StateDocument,
    admin: &AdminView,
    urgent: &Finding,
    findings: &[Finding],
    tasks: &[Task],
) -> String {
    let verdict = format!("needs you: {}", urgent.first_sentence());
    if !is_degraded(state, admin) || !is_unrelated(urgent) {
        return verdict;
    }
    // The operation is the first task.
    if let (Some(_), Some(task)) = (&state.operation, tasks.first()) {
        return format!("is working: {}; it also {verdict}", task.title);
    }
    match findings.iter().find(|finding| finding.level == Level::Working && !is_unrelated(finding)) {
        Some(wait) => format!("is waiting: {}; it also {verdict}", wait.first_sentence()),
        None => verdict,
    }
}

/// A message up to its first period. Names may contain periods, so one counts only outside quotes and before a capital or a command.
pub(super) fn first_sentence(message: &str) -> &str {
    for (index, separator) in message.match_indices(". ") {
        let before = &message[..index];
        let after = &message[index + separator.len()..];
        let quotes = before.matches('"').count() - before.matches("\\\"").count();
        let is_quoted = quotes % 2 == 1;
        if !is_quoted && after.starts_with(|next: char| next.is_uppercase() || next == '`') {
            return before;
        }
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::sample::{healthy, overview};
    use crate::http::summary::Summary;
    use protocol::overview::Notice;

    fn summary(notice: Notice, change: impl FnOnce(&mut StateDocument)) -> Summary {
        let mut state = healthy();
        overview(&mut state).notices.push(notice);
        change(&mut state);
        Summary::of(&state, &AdminView::of(&state, &protocol::admin::AdminReports::new()), None)
    }

    fn condition(name: &str) -> Notice {
        Notice { condition: Some(name.to_owned()), message: name.to_owned(), ..Notice::default() }
    }

    #[test]
    fn member_that_is_down_outranks_unrelated_problems() {
        let refusal = Notice { rule: Rule::PolicyRule.word().to_owned(), refused: true, ..Notice::default() };
        for notice in [condition("UsersNotApplied"), condition("OfANewerRelease"), refusal] {
            let down = summary(notice, |state| state.members[2].liveness = Liveness::Silent);
            assert_eq!(down.headline, "orders needs you: the pilot of orders-2 is unreachable");
        }
    }

    #[test]
    fn condition_that_explains_the_member_leads() {
        let down = summary(condition("MemberDiverged"), |state| state.members[2].liveness = Liveness::Silent);
        assert_eq!(down.headline, "orders needs you: MemberDiverged");
    }

    #[test]
    fn member_that_needs_no_help_is_named_before_the_problem_that_does() {
        let away = summary(condition("UsersNotApplied"), |state| state.members[2].liveness = Liveness::Departed);
        let expected = "orders is waiting: the pilot of orders-2 has shut down; it also needs you: UsersNotApplied";
        assert_eq!(away.headline, expected);
        assert_eq!(away.level, Level::Attention);
    }

    #[test]
    fn period_in_a_name_does_not_end_the_sentence() {
        assert_eq!(first_sentence("a`b`c. d is read-only. Fix it"), "a`b`c. d is read-only");
        assert_eq!(first_sentence("\"St. Louis\" is read-only. Fix it"), "\"St. Louis\" is read-only");
        assert_eq!(first_sentence("it is read-only"), "it is read-only");
    }
}
