//! Cron schedules with a time zone. The zone database is compiled in, so nothing here reads a file or a clock.

use super::automation::sample::LocalTime;
use super::text::SyntaxError;
use croner::parser::{CronParser, FixedTimeRule, Seconds, Year};
use derive_more::Display;
use jiff::tz::{AmbiguousOffset, TimeZone, TimeZoneDatabase};
use jiff::{Timestamp, ZonedDateTime};

/// A valid cron expression: five fields, or a nickname such as `@daily`.
#[derive(Debug, Clone, Display)]
#[display("{text}")]
pub struct Cron {
    text: String,
    parsed: croner::Cron,
}

impl Cron {
    /// Parses an expression.
    ///
    /// # Errors
    /// With the remedy, if the expression is malformed or matches no date.
    pub fn parse(text: &str) -> Result<Self, String> {
        Self::from_text(text).map_err(|error| error.to_string())
    }

    pub(super) fn from_text(text: &str) -> Result<Self, SyntaxError> {
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let parser = CronParser::builder()
            .seconds(Seconds::Disallowed)
            .year(Year::Disallowed)
            .sloppy_ranges(true)
            .fixed_time_rule(FixedTimeRule::NoWildcard)
            .build();
        if !text.is_ascii() {
            return Err(SyntaxError::Cron);
        }
        let parsed = parser.parse(&text).map_err(|_| SyntaxError::Cron)?;
        match parsed.find_next_occurrence(&ZonedDateTime::new(Timestamp::UNIX_EPOCH, TimeZone::UTC), true) {
            Ok(_) => Ok(Self { text, parsed }),
            Err(_) => Err(SyntaxError::CronWithoutDate),
        }
    }

    /// The expression's times in this zone.
    pub fn in_zone(&self, zone: &Zone) -> Schedule {
        Schedule { cron: self.clone(), zone: zone.clone() }
    }
}

impl PartialEq for Cron {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Cron {}

/// An IANA time zone. The default is UTC.
#[derive(Debug, Clone, PartialEq, Eq, Display)]
#[display("{}", self.0.iana_name().unwrap_or("UTC"))]
pub struct Zone(TimeZone);

impl Zone {
    /// Looks up a zone by name.
    ///
    /// # Errors
    /// With the remedy, if there is no such zone.
    pub fn parse(name: &str) -> Result<Self, String> {
        Self::named(name).map_err(|error| error.to_string())
    }

    pub(super) fn named(name: &str) -> Result<Self, SyntaxError> {
        if name.eq_ignore_ascii_case("UTC") {
            return Ok(Self::default());
        }
        let zone = TimeZoneDatabase::bundled().get(name).ok().filter(|zone| zone.iana_name().is_some());
        zone.map(Self).ok_or(SyntaxError::Zone)
    }
}

impl Zone {
    /// The date that these Unix seconds have in this zone.
    pub(crate) fn date(&self, unix: u64) -> Option<jiff::civil::Date> {
        Some(self.0.to_datetime(timestamp(unix)?).date())
    }

    /// The hours since 1970 that a clock in this zone shows at these Unix seconds.
    pub(crate) fn local_hour(&self, unix: u64) -> Option<u64> {
        let offset = self.0.to_offset(timestamp(unix)?).seconds();
        Some(unix.checked_add_signed(offset.into())? / 3_600)
    }

    /// The time of day that these Unix seconds have in this zone, such as `08:30`.
    pub fn time_of_day(&self, unix: u64) -> Option<String> {
        Some(self.0.to_datetime(timestamp(unix)?).strftime("%H:%M").to_string())
    }

    /// The day and time that these Unix seconds have in this zone. It stands still while the clocks repeat an hour, so that
    /// no period begins or ends twice.
    pub(crate) fn local_time(&self, unix: u64) -> Option<LocalTime> {
        let now = timestamp(unix)?;
        let shown = self.0.to_datetime(now);
        let before_change = self.before_last_change(now).map(|before| self.0.to_datetime(before));
        minute_of_week(before_change.map_or(shown, |before| before.max(shown)))
    }

    /// The time that the clocks would show if they had not just gone forward, as long as that is a time that they skipped.
    pub(crate) fn skipped_time(&self, unix: u64) -> Option<LocalTime> {
        let now = timestamp(unix)?;
        let unchanged = self.0.to_offset(self.before_last_change(now)?).to_datetime(now);
        let is_skipped = matches!(self.0.to_ambiguous_timestamp(unchanged).offset(), AmbiguousOffset::Gap { .. });
        let went_forward = unchanged < self.0.to_datetime(now);
        if went_forward && is_skipped { minute_of_week(unchanged) } else { None }
    }

    /// The last second before the latest change of the clocks.
    fn before_last_change(&self, now: Timestamp) -> Option<Timestamp> {
        let change = self.0.preceding(Timestamp::from_second(now.as_second() + 1).ok()?).next()?;
        Timestamp::from_second(change.timestamp().as_second() - 1).ok()
    }
}

fn minute_of_week(time: jiff::civil::DateTime) -> Option<LocalTime> {
    Some(LocalTime {
        weekday: time.weekday().to_monday_one_offset().try_into().ok()?,
        minutes: u16::try_from(time.hour()).ok()? * 60 + u16::try_from(time.minute()).ok()?,
    })
}

impl Default for Zone {
    fn default() -> Self {
        Self(TimeZone::UTC)
    }
}

/// The times that a cron expression names in a time zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Schedule {
    cron: Cron,
    zone: Zone,
}

impl Schedule {
    /// The first scheduled time that is later than `unix`. Both are Unix seconds.
    ///
    /// A fixed time of day occurs once on a day on which daylight saving time starts or ends.
    pub fn next_after(&self, unix: u64) -> Option<u64> {
        let from = ZonedDateTime::new(timestamp(unix)?, self.zone.0.clone());
        let next = self.cron.parsed.find_next_occurrence(&from, false).ok()?;
        u64::try_from(next.timestamp().as_second()).ok()
    }
}

/// Formats Unix seconds for a message, for example `2026-03-01T03:00:00Z`.
pub fn rfc3339(unix: u64) -> String {
    timestamp(unix).map_or_else(|| unix.to_string(), |time| time.to_string())
}

/// Parses what [`rfc3339`] writes.
pub fn parse_rfc3339(text: &str) -> Option<u64> {
    u64::try_from(text.parse::<Timestamp>().ok()?.as_second()).ok()
}

fn timestamp(unix: u64) -> Option<Timestamp> {
    Timestamp::from_second(i64::try_from(unix).ok()?).ok()
}
