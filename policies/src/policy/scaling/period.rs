//! The entries of `scale.schedule`.

use crate::policy::SCALE_MAX;
use crate::policy::json_settings::JsonSetting;
use crate::policy::read::Reader;
use serde_json::{Value, json};
use std::fmt;

pub(crate) const MAX_PERIODS: usize = 10;
const DAY_NAMES: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
const MINUTES_PER_DAY: u16 = 24 * 60;

pub(crate) const SCHEDULE: JsonSetting = JsonSetting {
    path: "spec.scale.schedule",
    doc: "Weekly periods in which the cluster has at least `min` members, such as `{ min: 5, days: Mon-Fri, from: \"08:00\", \
          to: \"18:00\" }`. The times are in `scale.timeZone`. `days` may list several, as in `Mon,Wed,Fri-Sun`. By default, a \
          period covers every day, from 00:00 to 24:00. One whose `to` is before its `from` ends on the next day.",
    kind: || format!("list of at most {MAX_PERIODS} periods"),
    schema,
    get: |policy| policy.scale.schedule.iter().map(Period::to_json).collect(),
    read: Reader::schedule,
};

/// A time in each week in which the cluster has a minimum size.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Period {
    pub(crate) min: u32,
    pub(crate) days: Days,
    pub(crate) from: TimeOfDay,
    pub(crate) to: TimeOfDay,
}

impl Period {
    fn to_json(&self) -> Value {
        // In alphabetical order, so that the policy's hash does not depend on the features of `serde_json`.
        json!({ "days": self.days.to_string(), "from": self.from.to_string(), "min": self.min, "to": self.to.to_string() })
    }
}

fn schema() -> Value {
    let time = json!({ "type": "string", "pattern": "^[0-9]{1,2}:[0-9]{2}$" });
    let properties = json!({
        "min": { "type": "integer", "minimum": 1, "maximum": SCALE_MAX.max },
        "days": { "type": "string" },
        "from": time,
        "to": time,
    });
    let period =
        json!({ "type": "object", "additionalProperties": false, "required": ["min"], "properties": properties });
    json!({ "type": "array", "maxItems": MAX_PERIODS, "items": period })
}

/// Minutes since midnight.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TimeOfDay(pub(crate) u16);

impl TimeOfDay {
    pub(crate) const START: Self = Self(0);
    pub(crate) const END: Self = Self(MINUTES_PER_DAY);

    /// Parses a time such as `08:30`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (hour, minute) = text.split_once(':')?;
        let hour: u8 = hour.parse().ok()?;
        let minute: u8 = minute.parse().ok()?;
        let time = Self(u16::from(hour) * 60 + u16::from(minute));
        (minute < 60 && time <= Self::END).then_some(time)
    }
}

impl fmt::Display for TimeOfDay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:02}:{:02}", self.0 / 60, self.0 % 60)
    }
}

/// Some days of the week, from Monday on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Days([bool; 7]);

impl Days {
    pub(crate) const ALL: Self = Self([true; 7]);

    /// Parses a list such as `Mon,Wed,Fri-Sun`. A range may run past Sunday.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let index = |name: &str| DAY_NAMES.iter().position(|day| day.eq_ignore_ascii_case(name.trim()));
        let mut days = [false; 7];
        for part in text.split(',') {
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            let first = index(first)?;
            let length = (index(last)? + 7 - first) % 7;
            for offset in 0..=length {
                days[(first + offset) % 7] = true;
            }
        }
        Some(Self(days))
    }

    /// The day after each of these.
    pub(crate) fn next(mut self) -> Self {
        self.0.rotate_right(1);
        self
    }

    /// The first and last of each run of days, with 1 for Monday.
    pub(crate) fn ranges(self) -> Vec<(u8, u8)> {
        let mut ranges: Vec<(u8, u8)> = Vec::new();
        for (day, _) in (1..).zip(self.0).filter(|(_, is_included)| *is_included) {
            match ranges.last_mut() {
                Some((_, last)) if *last + 1 == day => *last = day,
                Some(_) | None => ranges.push((day, day)),
            }
        }
        ranges
    }
}

impl fmt::Display for Days {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |day: u8| DAY_NAMES[usize::from(day) - 1];
        let range = |(first, last): (u8, u8)| {
            if first == last { name(first).to_owned() } else { format!("{}-{}", name(first), name(last)) }
        };
        f.write_str(&self.ranges().into_iter().map(range).collect::<Vec<_>>().join(","))
    }
}
