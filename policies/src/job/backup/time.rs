//! The target time of a restore, as users write and read it.

use jiff::Timestamp;

/// The form of a target time, for schemas: RFC 3339.
pub const PATTERN: &str =
    r"^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}(\.[0-9]{1,9})?(Z|[-+][0-9]{2}:[0-9]{2})$";

/// Reads a time in RFC 3339 as Unix milliseconds. Further digits are cut.
///
/// # Errors
/// If it is no such time. One without a zone is refused, because a guess could be hours off.
pub fn parse(text: &str) -> Result<u64, String> {
    let time = text.parse::<Timestamp>().ok();
    let has_seconds = text.as_bytes().get(16) == Some(&b':');
    let millis = time.filter(|_| has_seconds).and_then(|time| u64::try_from(time.as_millisecond()).ok());
    millis.ok_or_else(|| {
        format!("{text:?} is not a time with seconds and a zone: write it as 2030-01-31T14:05:00Z or 2030-01-31T15:05:00+01:00")
    })
}

/// Unix milliseconds in RFC 3339, in UTC.
pub fn format(millis: u64) -> String {
    let time = i64::try_from(millis).ok().and_then(|millis| Timestamp::from_millisecond(millis).ok());
    format!("{:.3}", time.unwrap_or(Timestamp::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_is_read_in_its_zone_and_cut_to_milliseconds() {
        assert_eq!(parse("1970-01-01T01:00:01.2509+01:00"), Ok(1_250));
        assert_eq!(format(1_250), "1970-01-01T00:00:01.250Z");
        assert_eq!(parse(&format(1_893_456_000_000)), Ok(1_893_456_000_000));
    }

    #[test]
    fn unclear_time_is_refused() {
        for text in ["2030-01-31T14:05:00", "2030-01-31T14Z", "2030-02-31T14:05:00Z", "1969-01-01T00:00:00Z", "now", ""]
        {
            assert!(parse(text).is_err_and(|error| error.contains("a zone")), "{text}");
        }
    }
}
