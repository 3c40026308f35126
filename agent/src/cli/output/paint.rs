//! Colour, only where a person looks.

use anstyle::{AnsiColor, Style};
use std::io::IsTerminal;

/// Whether words are coloured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::cli) enum Paint {
    /// As they are.
    Plain,
    /// With the terminal's colours.
    Colours,
}

/// What a word means for its reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::cli) enum Tone {
    /// Nothing to say about it.
    Plain,
    /// As it should be.
    Good,
    /// On its way.
    Busy,
    /// Somebody should look.
    Bad,
    /// Of little weight.
    Dim,
}

impl Paint {
    /// For the standard output: none where it is no terminal, `NO_COLOR` is set or the terminal is a dumb one.
    pub(in crate::cli) fn for_stdout() -> Self {
        Self::of(std::io::stdout().is_terminal())
    }

    /// The same for the standard error.
    pub(in crate::cli) fn for_stderr() -> Self {
        Self::of(std::io::stderr().is_terminal())
    }

    fn of(terminal: bool) -> Self {
        let set = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
        let dumb = set("TERM").is_none_or(|term| term == "dumb");
        if terminal && !dumb && set("NO_COLOR").is_none() { Self::Colours } else { Self::Plain }
    }

    /// Whether there are any.
    pub(in crate::cli) fn colours(self) -> bool {
        self == Self::Colours
    }

    /// The text in its tone.
    pub(in crate::cli) fn tone(self, tone: Tone, text: &str) -> String {
        let style = match tone {
            Tone::Plain => Style::new(),
            Tone::Good => AnsiColor::Green.on_default(),
            Tone::Busy => AnsiColor::Yellow.on_default(),
            Tone::Bad => AnsiColor::Red.on_default().bold(),
            Tone::Dim => Style::new().dimmed(),
        };
        if self.colours() && !text.is_empty() { format!("{style}{text}{style:#}") } else { text.to_owned() }
    }
}
