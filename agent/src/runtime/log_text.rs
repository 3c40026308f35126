//! Plain text for log fields, so that no Rust debug output reaches a log.

use crate::gossip::Cut;
use protocol::id::PilotName;
use protocol::launcher::ToolOutcome;
use serde::Serialize;
use std::time::Duration;
use steps::effect::{JoinCleanup, LocalAct, StartAs};

/// The name of a fieldless variant, spelled as in `/state` and in metric labels.
pub(super) fn word(value: &impl Serialize) -> String {
    match serde_json::to_value(value) {
        Ok(serde_json::Value::String(word)) => word,
        Ok(_) | Err(_) => "unknown".to_owned(),
    }
}

/// What an action does to this pod's database.
pub(super) fn action(act: &LocalAct) -> String {
    match act {
        LocalAct::Start { role: StartAs::Founder, .. } => "start as the first member of a new cluster".to_owned(),
        LocalAct::Start { role: StartAs::Joiner, replaces: Some(lost), .. } => {
            format!("start as the replacement for host ID {lost}")
        }
        LocalAct::Start { role: StartAs::Joiner, replaces: None, .. } => "start as a new member".to_owned(),
        LocalAct::Start { role: StartAs::Returner, .. } => "run on the existing data".to_owned(),
        LocalAct::Start { role: StartAs::Adoptee, .. } => {
            "start with the configuration from before adoption".to_owned()
        }
        LocalAct::Leave { operation } => format!("decommission (operation {operation})"),
        LocalAct::EndAfterLeave { operation } => format!("stop after decommission (operation {operation})"),
        LocalAct::DrainAndStop => "drain and stop".to_owned(),
        LocalAct::Stop => "stop".to_owned(),
        LocalAct::Restart => "restart".to_owned(),
        LocalAct::CleanUpJoin(JoinCleanup::Check) => "look for data of an unfinished bootstrap".to_owned(),
        LocalAct::CleanUpJoin(JoinCleanup::Stop) => "stop before retrying the bootstrap".to_owned(),
        LocalAct::CleanUpJoin(JoinCleanup::Discard) => "delete the data of an unfinished bootstrap, if any".to_owned(),
        LocalAct::TellSeeds { .. } => "reload seeds".to_owned(),
        LocalAct::Administer(goal) => format!("admin call ({goal})"),
        LocalAct::Switchover(successor) => format!("switch over to {}", successor.name),
        LocalAct::Call(call) => format!("admin call ({call})"),
        LocalAct::Deadline(left) => {
            format!("set the shutdown deadline: {} s of the grace period remain", Duration::from(*left).as_secs())
        }
        LocalAct::MoveAside { data, operation } => format!("move old data {data} aside (operation {operation})"),
    }
}

/// The peers that a fault test has cut off.
pub(super) fn peers(cut: &Cut) -> String {
    match cut {
        Cut::Nobody => "none".to_owned(),
        Cut::From(names) => names.iter().map(PilotName::as_str).collect::<Vec<_>>().join(","),
        Cut::All => "all".to_owned(),
    }
}

/// How a tool ended, as the predicate of a sentence.
pub(super) fn exit(outcome: &ToolOutcome) -> String {
    match outcome.code {
        _ if outcome.timed_out => "timed out".to_owned(),
        Some(code) => format!("exited with code {code}"),
        None => "was killed or could not be started".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use policies::plan::Verdict;
    use protocol::database::DatabasePhase;
    use protocol::id::DatabaseIdentity;
    use protocol::time::Millis;

    #[test]
    fn phases_and_verdicts_are_spelled_as_in_the_state() {
        assert_eq!(word(&DatabasePhase::CrashLooping), "crash-looping");
        assert_eq!(word(&Verdict::Refuse), "refuse");
    }

    #[test]
    fn actions_are_plain_text() {
        let deadline = action(&LocalAct::Deadline(Millis(44_998)));
        assert_eq!(deadline, "set the shutdown deadline: 44 s of the grace period remain");
        let replaces = Some(DatabaseIdentity::new("0f2b"));
        let start = LocalAct::Start {
            role: StartAs::Joiner,
            identity: None,
            begun_under: None,
            cluster: None,
            replaces,
            storage_mode: None,
        };
        assert_eq!(action(&start), "start as the replacement for host ID 0f2b");
    }

    #[test]
    fn a_timeout_is_distinguished_from_a_failure() {
        let ended =
            |code, timed_out| exit(&ToolOutcome { code, stdout: String::new(), stderr: String::new(), timed_out });
        assert_eq!(ended(Some(2), false), "exited with code 2");
        assert_eq!(ended(None, true), "timed out");
        assert_eq!(ended(None, false), "was killed or could not be started");
    }
}
