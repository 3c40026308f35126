//! The finding for a cluster that was restored over copies of its volumes.

use super::{Finding, Level, cluster_name};
use policies::assess::copies::{GUIDE, RECOGNIZED, operation};
use steps::pilot::state::StateDocument;

/// `namespace` is the flag for the suggested command.
pub(super) fn finding(state: &StateDocument, namespace: &str) -> Option<Finding> {
    let message = state.me.trouble.as_ref().filter(|trouble| trouble.starts_with(RECOGNIZED))?;
    let operation = operation(cluster_name(state));
    let action = if message.contains(operation.as_str()) {
        format!("pilot approve{namespace} {operation}")
    } else {
        format!("follow the message; {GUIDE} has the steps")
    };
    Some(Finding::new(Level::Attention, message, action))
}

#[cfg(test)]
mod tests {
    use crate::http::sample::healthy;
    use crate::http::summary::Summary;
    use crate::http::summary::admin::AdminView;
    use policies::assess::copies::{Obstacle, describe};

    fn actions(verdict: &Result<(), Obstacle>) -> Vec<String> {
        let mut state = healthy();
        state.coordinator = None;
        state.me.trouble = Some(describe("orders", verdict));
        let summary = Summary::of(&state, &AdminView::of(&state, &Default::default()), Some("shop"));
        assert_eq!(summary.headline, "orders needs you: all volumes were restored onto new PVCs");
        summary.findings.into_iter().map(|finding| finding.action).collect()
    }

    #[test]
    fn approval_is_the_only_advice_for_copies() {
        assert_eq!(actions(&Ok(())), ["pilot approve -n shop 0-accept-copies-orders"]);
    }

    #[test]
    fn refused_copies_get_no_command() {
        assert!(!actions(&Err(Obstacle::UnknownNamespace)).concat().contains("pilot approve"));
    }
}
