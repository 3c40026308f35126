//! The servers' texts, which the pilots keep out of their messages.

use super::{Stage, StoryError, failed, must};
use driver_core::server_text::Texts;

/// What a message has in place of a server's text.
pub(crate) const DIRECTIONS: &str = "/pilot errors";

/// Fails unless the message lacks these words of the server, and `pilot errors` would print them in some pod.
pub(crate) fn must_hold(stage: &Stage, message: &str, words: &str) -> Result<(), StoryError> {
    let is_withheld = message.contains(DIRECTIONS) && !message.contains(words);
    must(is_withheld, format!("the message does not withhold {words:?}: {message}"))?;
    let mut kept = Vec::new();
    for pod in stage.sandbox.pods() {
        let socket = stage.sandbox.options().layout.launcher_socket(&pod.uid);
        kept.extend(Texts::beside(&socket).read().map_err(failed)?.into_iter().map(|(_, text)| text));
    }
    must(kept.iter().any(|text| text.contains(words)), format!("no pod has kept {words:?}: {kept:?}"))
}
