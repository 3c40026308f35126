//! Figures and foreign texts for people.

pub(in crate::cli) use crate::http::summary::words::{ago, bytes, duration, since_unix};

/// A text from elsewhere: nothing in it moves a terminal's cursor, or mirrors the rest of the line.
pub(in crate::cli) fn quiet(text: &str) -> String {
    let steers = |c: char| c.is_control() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    text.chars().map(|c| if steers(c) { '\u{fffd}' } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_foreign_text_cannot_steer_the_terminal() {
        assert_eq!(quiet("a\u{1b}[2Jb\n"), "a\u{fffd}[2Jb\u{fffd}");
        assert_eq!(quiet("a\u{202e}b"), "a\u{fffd}b");
    }
}
