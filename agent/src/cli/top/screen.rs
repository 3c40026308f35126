//! The terminal of the live view. The last frame stays on it, so that a session's name can be copied.

use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};
use std::io::{self, Read, Write, stdin, stdout};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;

const HOME: &str = "\x1b[H";
const CLEAR_BELOW: &str = "\x1b[J";

pub(super) struct Size {
    pub(super) columns: usize,
    rows: usize,
}

pub(super) fn size() -> Option<Size> {
    let size = tcgetwinsize(stdout()).ok().filter(|size| size.ws_col > 0 && size.ws_row > 0)?;
    Some(Size { columns: size.ws_col.into(), rows: size.ws_row.into() })
}

/// Reads single keys until it is dropped.
pub(super) struct Screen {
    original: Option<Termios>,
    interrupts: Signal,
    terminations: Signal,
}

impl Screen {
    pub(super) fn open() -> io::Result<Self> {
        let screen = Self {
            original: tcgetattr(stdin()).ok(),
            interrupts: signal(SignalKind::interrupt())?,
            terminations: signal(SignalKind::terminate())?,
        };
        if let Some(mut modes) = screen.original.clone() {
            modes.local_modes.remove(LocalModes::ICANON | LocalModes::ECHO);
            tcsetattr(stdin(), OptionalActions::Now, &modes)?;
        }
        // What the terminal shows moves into its history, instead of being overwritten.
        write!(stdout(), "{}", "\n".repeat(size().map_or(0, |size| size.rows)))?;
        Ok(screen)
    }

    /// Completes when the user ends the view.
    pub(super) async fn quit(&mut self) {
        let (sender, pressed) = oneshot::channel();
        std::thread::spawn(move || sender.send(stdin().lock().bytes().map_while(Result::ok).any(|key| key == b'q')));
        tokio::select! {
            Ok(true) = pressed => {}
            _ = self.interrupts.recv() => {}
            _ = self.terminations.recv() => {}
        }
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        if let Some(modes) = &self.original {
            // This fails only if the terminal is gone.
            let _ = tcsetattr(stdin(), OptionalActions::Now, modes);
        }
    }
}

/// Draws the fullest frame that fits. `render` takes the number of rows for each section.
pub(super) fn draw(render: impl Fn(usize) -> String) -> io::Result<()> {
    // The rest is for the footer, and for long notes, which wrap.
    let height = size().map_or(24, |size| size.rows).saturating_sub(4).max(1);
    let mut frames = [40, 20, 10, 6, 4].into_iter().map(&render);
    let frame = frames.find(|frame| frame.lines().count() <= height).unwrap_or_else(|| render(3));
    let lines: Vec<&str> = frame.lines().take(height).collect();
    let text = format!("{HOME}{CLEAR_BELOW}{}\nq quits; `-o wide` shows everything\n", lines.join("\n"));
    stdout().write_all(text.as_bytes())
}
