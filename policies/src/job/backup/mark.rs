//! A place in the log archive, as `pilot backup drops` prints it and `--before` takes it: `TIME/POSITION[.KEPT]`.

use super::time;
use protocol::restore::log_target::{LogTarget, Mark};

/// A text that is no [`Mark`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a place in the log, such as 2030-01-31T14:05:00.123Z/3000a28: copy it from `pilot backup drops`")]
pub struct InvalidMark(String);

/// Reads what [`format_mark`] has written.
///
/// # Errors
/// If it is another text.
pub fn parse_mark(text: &str) -> Result<Mark, InvalidMark> {
    let read = || {
        let (time, place) = text.split_once('/')?;
        let (position, kept) = place.split_once('.').unwrap_or((place, "0"));
        let position = u64::from_str_radix(position, 16).ok()?;
        Some(Mark { time: time::parse(time).ok()?, position, kept: kept.parse().ok()? })
    };
    read().ok_or_else(|| InvalidMark(text.to_owned()))
}

/// A mark as one word that needs no quotes in a shell.
pub fn format_mark(Mark { time, position, kept }: Mark) -> String {
    let kept = if kept == 0 { String::new() } else { format!(".{kept}") };
    format!("{}/{position:x}{kept}", time::format(time))
}

/// The flag of `pilot restore` for this target.
pub fn target_flag(target: LogTarget) -> String {
    match target {
        LogTarget::Time(target) => format!("--to {}", time::format(target)),
        LogTarget::Before(mark) => format!("--before {}", format_mark(mark)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_mark_is_read_back() {
        for (kept, text) in [(0, "1970-01-01T00:00:01.250Z/ff"), (3, "1970-01-01T00:00:01.250Z/ff.3")] {
            let mark = Mark { time: 1_250, position: 255, kept };
            assert_eq!(format_mark(mark), text);
            assert_eq!(parse_mark(text), Ok(mark));
        }
    }

    #[test]
    fn time_alone_is_no_mark() {
        for text in ["1970-01-01T00:00:01Z", "1970-01-01T00:00:01Z/", "now/ff", "1970-01-01T00:00:01Z/ff.x"] {
            assert!(parse_mark(text).is_err(), "{text}");
        }
    }
}
