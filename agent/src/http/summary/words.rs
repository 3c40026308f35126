//! Sizes and times for people.

use std::time::Duration;

/// Bytes in the greatest unit that gives at least one.
#[allow(clippy::cast_precision_loss, reason = "one digit behind the point is shown")]
pub(crate) fn bytes(count: u64) -> String {
    let mut value = count as f64;
    let mut unit = 0;
    while value >= 1024.0 && unit < UNITS.len() - 1 {
        value /= 1024.0;
        unit += 1;
    }
    if unit == 0 { format!("{count} B") } else { format!("{value:.1} {}", UNITS[unit]) }
}

const UNITS: [&str; 6] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

/// How long ago, in its two greatest units.
pub(crate) fn ago(age: Duration) -> String {
    format!("{} ago", duration(age.as_secs()))
}

/// How long ago a Unix time was, in whole minutes.
pub(crate) fn since_unix(time: u64) -> String {
    match std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().saturating_sub(time) / 60 {
        0 => "less than a minute ago".to_owned(),
        minutes => format!("{} ago", duration(minutes * 60)),
    }
}

/// A number of seconds in its two greatest units.
pub(crate) fn duration(seconds: u64) -> String {
    match (seconds / 86_400, seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60) {
        (0, 0, 0, seconds) => format!("{seconds} s"),
        (0, 0, minutes, 0) => format!("{minutes} min"),
        (0, 0, minutes, seconds) => format!("{minutes} min {seconds} s"),
        (0, hours, minutes, _) => format!("{hours} h {minutes} min"),
        (days, hours, _, _) => format!("{days} d {hours} h"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_short() {
        assert_eq!(bytes(0), "0 B");
        assert_eq!(bytes(1023), "1023 B");
        assert_eq!(bytes(1_288_490_189), "1.2 GiB");
        assert_eq!(ago(Duration::from_secs(59)), "59 s ago");
        assert_eq!(ago(Duration::from_secs(3_700)), "1 h 1 min ago");
        assert_eq!(ago(Duration::from_secs(90_000)), "1 d 1 h ago");
    }
}
